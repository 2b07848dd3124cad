//! The Cypher front end as this crate sees it.
//!
//! The compiler is written in Python (`samyama._cypher.compile`), and `crates/py` implements [`Frontend`] with
//! it. Only the threads of the [`Planner`](crate::compile::planner::Planner) call it, so a query whose plan is cached
//! never runs Python.

use std::sync::Arc;

use samyama_api::{codes, gql};
use samyama_exec::{CancelFlag, ExecError};

use super::memory::CompileMemory;

/// What the front end gets to compile a query.
#[derive(Clone)]
pub struct CompileRequest {
    pub text: Arc<str>,
    /// The user who may have only one of the threads for slow texts. None if no share applies.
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
    /// Returns the size of everything in the request that the client has written.
    pub(super) fn input_bytes(&self) -> usize {
        self.text.len() + self.parameter_types.iter().map(|(name, _)| name.len()).sum::<usize>()
    }
}

/// Why a query does not compile, in the words that clients are shown. Offsets count characters from 0; lines
/// and columns count from 1.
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
    /// The query has run into a limit of the engine.
    pub fn of_limit(error: &ExecError) -> Self {
        Self {
            code: error.code.into(),
            gql_status: error.gql_status.into(),
            message: error.message.clone().into(),
            ..Self::internal("")
        }
    }

    /// The error of a query that was not compiled because too many others were before it. The client may try
    /// again.
    pub(crate) fn queued(message: String) -> Self {
        Self {
            code: codes::NO_THREADS_AVAILABLE.into(),
            gql_status: gql::LIMIT_REACHED.into(),
            message: message.into(),
            ..Self::internal("")
        }
    }

    /// An error that the query has not caused.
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
    /// Compiles one query, which may take long. `number` identifies this compilation.
    fn compile(&self, number: u64, request: &CompileRequest) -> Result<Vec<u8>, CompileError>;

    /// Compiles a long or slow query. A server does so in a worker process, which it kills when `cancel` is raised.
    /// Returns None if the worker needs more than `memory_bytes_max`.
    fn compile_slow(
        &self,
        number: u64,
        request: &CompileRequest,
        _memory_bytes_max: usize,
        _cancel: &CancelFlag,
    ) -> Result<Option<Vec<u8>>, CompileError> {
        self.compile(number, request).map(Some)
    }

    /// Ends a compilation that another thread is running, so that its `compile` returns an error soon. Other
    /// compilations are not affected, even if this one ends at the same moment. A front end that cannot do
    /// this lets the compilation run to its end.
    fn interrupt(&self, _number: u64) {}

    /// Returns true if the process is about to exit. The planner then interrupts all compilations.
    fn is_closed(&self) -> bool {
        false
    }
}
