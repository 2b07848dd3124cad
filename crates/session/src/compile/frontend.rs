//! The interface to the Cypher front end.
//!
//! The compiler is written in Python (`samyama._cypher.compile`), and `crates/py` implements [`Frontend`] with
//! it. Only the threads of the [`Planner`](crate::compile::planner::Planner) call it, so a query whose plan is cached
//! never runs Python.

use std::sync::Arc;

use samyama_api::{codes, gql};
use samyama_exec::{CancelFlag, ExecError};

use super::memory::CompileMemory;

#[derive(Clone)]
pub struct CompileRequest {
    pub text: Arc<str>,
    /// The user, who is limited to one slow-query thread. None if no share applies.
    pub user: Option<Arc<str>>,
    /// The positions, in characters, of the literals to which the plan refers as `AutoParameter(i)`, in
    /// order.
    pub literals: Vec<(usize, usize)>,
    /// The type class of each parameter that was given.
    pub parameter_types: Vec<(Arc<str>, &'static str)>,
    /// Labels, types, keys, indexes, constraints and counts, as MessagePack (`crate::compile::catalog`).
    pub catalog: Arc<[u8]>,
    /// The declarations of all procedures of this node, as MessagePack.
    pub procedures: Arc<[u8]>,
    pub memory: CompileMemory,
}

impl CompileRequest {
    /// Returns the size of the client-supplied input.
    pub(super) fn input_bytes(&self) -> usize {
        self.text.len() + self.parameter_types.iter().map(|(name, _)| name.len()).sum::<usize>()
    }
}

/// A client-facing compile error. Offsets are 0-based character counts; lines and columns are 1-based.
#[derive(Clone, Debug, Default)]
pub struct CompileError {
    pub code: Box<str>,
    pub gql_status: Box<str>,
    pub error_type: Box<str>,
    pub phase: Box<str>,
    pub detail: Box<str>,
    pub message: Box<str>,
    pub offset: i64,
    pub line: i64,
    pub column: i64,
}

impl CompileError {
    /// The query exceeded an engine limit.
    pub fn from_limit_error(error: &ExecError) -> Self {
        Self {
            code: error.code.into(),
            gql_status: error.gql_status.into(),
            message: error.message.clone().into(),
            ..Self::internal("")
        }
    }

    /// A retryable error for an overloaded compile queue.
    pub(crate) fn queued(message: String) -> Self {
        Self {
            code: codes::NO_THREADS_AVAILABLE.into(),
            gql_status: gql::LIMIT_REACHED.into(),
            message: message.into(),
            ..Self::internal("")
        }
    }

    /// An error not caused by the query.
    pub fn internal(message: impl Into<Box<str>>) -> Self {
        Self {
            code: codes::UNKNOWN_ERROR.into(),
            gql_status: gql::INTERNAL_ERROR.into(),
            phase: "compile time".into(),
            message: message.into(),
            ..Self::default()
        }
    }
}

/// Compiles queries to encoded plans. It is called only from the planner's threads.
pub trait Frontend: Send + Sync + 'static {
    /// Compiles one query, which may be slow. `id` identifies this compilation.
    fn compile(&self, id: u64, request: &CompileRequest) -> Result<Vec<u8>, CompileError>;

    /// Compiles a long or slow query. A server does so in a worker process, which it kills when `cancel` is raised.
    /// Returns None if the worker needs more than `memory_bytes_max`.
    fn compile_slow(
        &self,
        id: u64,
        request: &CompileRequest,
        _memory_bytes_max: usize,
        _cancel: &CancelFlag,
    ) -> Result<Option<Vec<u8>>, CompileError> {
        self.compile(id, request).map(Some)
    }

    /// Interrupts a compilation on another thread so that its `compile` fails promptly. Must not affect other
    /// compilations, even if this one finishes concurrently. Implementations may ignore it.
    fn interrupt(&self, _id: u64) {}

    /// Returns true if the process is about to exit. The planner then interrupts all compilations.
    fn is_closed(&self) -> bool {
        false
    }
}
