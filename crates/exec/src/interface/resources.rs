//! Optional resources that the node provides to a session's statements, each behind its own trait.

use std::any::Any;
use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use samyama_graph::{Graph, Map, Value};
use samyama_memory::{Budget, Consumer, MemoryWaiters, Reservation};

use super::WaitLimits;
use super::procedure::{Procedure, ProcedureSource};
use super::security::SecurityContext;
use super::waits::Downloads;
use crate::{Counters, ExecError, Parameters, Plan};

/// The resources of one session on one database. The default has none, and can still run any plain query.
#[derive(Clone, Default)]
pub struct Resources {
    /// The middle part of every element id.
    pub database_uuid: Arc<str>,
    pub procedures: Option<Arc<dyn ProcedureSource>>,
    /// None if statements have no common memory limit.
    pub memory: Option<Arc<dyn SharedMemory>>,
    /// None for single-threaded execution.
    pub cores: Option<&'static dyn SpareCores>,
    /// None if CPU time is not limited.
    pub scheduler: Option<Arc<dyn Scheduler>>,
    /// None if statements may not write rows to disk.
    pub spill: Option<Arc<dyn SpillSpace>>,
    pub files: Option<Arc<dyn FileSource>>,
    pub compiler: Option<Arc<dyn QueryCompiler>>,
    pub database_names: Option<Arc<dyn DatabaseNames>>,

    /// Set only for composite databases.
    pub constituents: Option<Arc<dyn Constituents>>,
    /// None unless the statement calls a procedure that commits its own transactions.
    pub transactions: Option<Arc<dyn InnerTransactions>>,
}

impl Resources {
    pub fn procedure(&self, name: &str) -> Option<Arc<dyn Procedure>> {
        self.procedures.clone()?.find(name)
    }
}

/// Opens files and URLs, for LOAD CSV and procedures.
pub trait FileSource: Send + Sync {
    /// With `downloads`, a URL is fetched only once, and later calls return the same bytes without waiting.
    ///
    /// # Errors
    /// Access is denied or the file is unreadable. `BudgetExceeded` means that the statement must not block
    /// here.
    fn open(
        &self,
        url: &str,
        wait_limits: &WaitLimits,
        downloads: Option<&Downloads>,
    ) -> Result<Box<dyn Read + Send>, ExecError>;
}

/// Compiles the queries that procedures run.
pub trait QueryCompiler: Send + Sync {
    /// # Errors
    /// The query is invalid; the message names `procedure` as its source. `BudgetExceeded` means that its plan
    /// is not cached, and that the statement must not block here.
    fn compile(
        &self,
        procedure: &str,
        text: &Arc<str>,
        parameters: &Arc<Map>,
        wait_limits: &WaitLimits,
    ) -> Result<CompiledText, ExecError>;
}

pub trait DatabaseNames: Send + Sync {
    /// Returns the name of the database with a UUID, if the user may access it.
    fn name_of(&self, uuid: &str, security: &SecurityContext) -> Option<Arc<str>>;
}

/// The graphs of a composite database.
pub trait Constituents: Send + Sync {
    /// Returns the name and the properties of each graph that the user may access.
    fn list(&self, security: &SecurityContext) -> Vec<(Arc<str>, Arc<Map>)>;

    /// Starts a statement on one graph without waiting for its rows.
    ///
    /// # Errors
    /// There is no such graph. `BudgetExceeded` means that the statement must not block here.
    fn run(&self, query: GraphQuery, wait_limits: &WaitLimits) -> Result<Box<dyn GraphRows>, ExecError>;
}

/// Runs queries in separate transactions.
pub trait InnerTransactions: Send + Sync {
    /// # Errors
    /// The calling statement must abort, for example because the outcome is unknown.
    fn commit(&self, query: CompiledText) -> Result<InnerOutcome, ExecError>;
}

#[derive(Clone, Debug)]
pub enum InnerOutcome {
    Committed {
        /// The sum of the first column of its result, if that has only integers.
        first_column_sum: Option<i64>,
        counters: Counters,
    },
    /// Failed with this message and is known to have changed nothing.
    RolledBack(String),
}

/// A query compiled at run time.
#[derive(Clone)]
pub struct CompiledText {
    pub plan: Arc<Plan>,
    /// The names of its columns.
    pub fields: Arc<[Arc<str>]>,
    pub parameters: Parameters,
}

/// A statement sent from a composite database to a constituent graph.
#[derive(Clone, Debug)]
pub struct GraphQuery {
    /// The name of the graph or, with `by_element_id`, the element id of something in it.
    pub graph: Arc<str>,
    pub by_element_id: bool,
    /// The size of the parameters copied for this query, not yet charged to any budget.
    pub copied_bytes: usize,
    pub text: Arc<str>,
    pub parameters: Arc<Map>,
    pub writes: bool,
    pub uses_projections: bool,
}

impl GraphQuery {
    /// The parameter with the statement clock and the transaction clock of the composite statement, in nanoseconds.
    pub const CLOCKS: &str = "\0clocks";

    pub fn clocks_ns(parameters: &Map) -> Option<(i128, i128)> {
        let Value::List(clocks) = parameters.get(Self::CLOCKS)? else { return None };
        let [Value::Integer(statement), Value::Integer(transaction)] = clocks[..] else { return None };
        Some((statement.into(), transaction.into()))
    }
}

/// The rows of a [`GraphQuery`]. Dropping this cancels the statement if it is still running.
pub trait GraphRows: Send {
    /// Waits for the next rows and returns them. Returns None at the end.
    ///
    /// # Errors
    /// The remote statement failed, or the caller cannot wait any longer.
    fn next(&mut self, wait_limits: &WaitLimits) -> Result<Option<Vec<Vec<Value>>>, ExecError>;
}

/// Extra cores available to large reads.
pub trait SpareCores: Sync {
    fn free(&self) -> usize;

    /// Runs `main_task` on this thread and `helper_task` on up to `helpers` idle cores, passing each its index. Waits for
    /// all of them and returns each helper's run time.
    fn share(
        &self,
        helpers: usize,
        helper_task: &(dyn Fn(usize) + Sync),
        main_task: &mut dyn FnMut(),
    ) -> Vec<Duration>;
}

/// Enforces a session's CPU and thread quotas.
pub trait Scheduler: Send + Sync {
    /// Starts measuring this thread's CPU time for a statement.
    fn begin_run(&self);
    /// Charges the time that this thread used since the last call. Returns how long the statement should
    /// pause.
    fn checkpoint(&self) -> Duration;
    /// Charges the rest of the time.
    fn end_run(&self);
    /// Reserves a thread for a call of a Python procedure, until the result is dropped. Returns None if none is left.
    fn reserve_call(&self) -> Option<Box<dyn Any + Send + Sync>>;
}

/// The disk space for rows that do not fit into memory.
pub trait SpillSpace: Send + Sync {
    /// # Errors
    /// The file cannot be created.
    fn create(&self) -> Result<Box<dyn SpillFile>, ExecError>;
}

/// A file of blocks, which are numbered from 0. It is deleted when it is dropped.
pub trait SpillFile {
    /// # Errors
    /// The spill space is full, or an I/O error occurred.
    fn write(&mut self, block: &[u8]) -> Result<(), ExecError>;

    /// # Errors
    /// An I/O error occurred.
    fn read(&self, block: usize) -> Result<Vec<u8>, ExecError>;
}

/// A statement's request to grow a graph.
#[derive(Clone, Copy)]
pub struct Growth<'g> {
    /// The graph, with the changes of the transaction so far.
    pub graph: &'g Graph,
    /// The statement's growth so far, plus its allowance until the next check.
    pub statement_bytes: usize,
    /// The size of its next change.
    pub next_bytes: usize,
}

/// The memory that all statements of a process share. The server implements it.
pub trait SharedMemory: Budget {
    /// # Errors
    /// The graph may not grow by that much.
    fn check_growth(&self, growth: Growth<'_>) -> Result<(), ExecError>;
    /// Returns whether a value may be replaced by one that is not larger, even though the graph may not grow.
    /// That can still take memory, because other entities or older views may share the old value, and index
    /// pages may split.
    fn may_overwrite(&self, graph: &Graph) -> bool;
    /// Returns what to keep free beside a change that takes `bytes` on a follower. The leaders of other databases
    /// may commit as much at the same moment, and this node cannot refuse what it follows.
    fn followed_bytes(&self, bytes: usize) -> usize;
    /// Counts a failed reservation and returns the error for it.
    fn rejection(&self) -> ExecError;
    fn waiters(&self) -> &MemoryWaiters;
}

impl dyn SharedMemory {
    /// # Errors
    /// Not enough memory is available.
    pub fn reserve(self: &Arc<Self>, consumer: Consumer, bytes: usize) -> Result<Reservation, ExecError> {
        Reservation::new(Arc::<Self>::clone(self), consumer, bytes).ok_or_else(|| self.rejection())
    }
}
