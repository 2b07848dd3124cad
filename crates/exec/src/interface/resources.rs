//! What the node provides to the statements of a session. Each resource has an interface of its own, and any may be missing.

use std::any::Any;
use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use samyama_graph::{Graph, Map, Value};

use super::WaitLimits;
use super::procedure::ProcedureRegistry;
use super::security::SecurityContext;
use super::waits::Downloads;
use crate::{Counters, ExecError, MemoryWaiters, Parameters, Plan};

/// The resources of one session on one database. The default has none, and can still run any plain query.
#[derive(Clone, Default)]
pub struct Resources {
    /// The middle part of every element id.
    pub database_uuid: Arc<str>,
    pub procedures: Arc<ProcedureRegistry>,
    /// None if statements have no common memory limit.
    pub memory: Option<Arc<dyn SharedMemory>>,
    /// None if a statement has only its own thread.
    pub cores: Option<&'static dyn SpareCores>,
    /// None if the statement shares the processor with nobody.
    pub scheduler: Option<Arc<dyn Scheduler>>,
    /// None if statements may not write rows to disk.
    pub spill: Option<Arc<dyn SpillSpace>>,
    pub files: Option<Arc<dyn FileSource>>,
    pub compiler: Option<Arc<dyn QueryCompiler>>,
    pub database_names: Option<Arc<dyn DatabaseNames>>,

    /// None unless the database is a composite one.
    pub constituents: Option<Arc<dyn Constituents>>,
    /// None unless the statement calls a procedure that commits transactions of its own.
    pub transactions: Option<Arc<dyn InnerTransactions>>,
    /// The state that procedures about the session and the node read. The crate that defines them knows its type.
    pub session: Option<Arc<dyn Any + Send + Sync>>,
}

/// Opens files and web addresses, for LOAD CSV and procedures.
pub trait FileSource: Send + Sync {
    /// With `downloads`, a web address is read only once, and later calls return the same bytes without waiting.
    ///
    /// # Errors
    /// The file may not be read, or cannot be. The kind `BudgetSpent` means that the statement must not wait here.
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
    /// The query is wrong; the message names `procedure` as its source. The kind `BudgetSpent` means that its plan is not
    /// cached, and that the statement must not wait here.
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

    /// Begins to run a statement on one graph, and does not wait for its rows.
    ///
    /// # Errors
    /// There is no such graph. The kind `BudgetSpent` means that the statement must not wait here.
    fn run(&self, query: GraphQuery, wait_limits: &WaitLimits) -> Result<Box<dyn GraphRows>, ExecError>;
}

/// Runs queries as transactions of their own.
pub trait InnerTransactions: Send + Sync {
    /// # Errors
    /// The calling statement has to end, for example because the outcome is unknown.
    fn commit(&self, query: CompiledText) -> Result<InnerOutcome, ExecError>;
}

/// How a transaction of [`InnerTransactions`] has ended.
#[derive(Clone, Debug)]
pub enum InnerOutcome {
    Committed {
        /// The sum of the first column of its result, if that has only integers.
        first_column_sum: Option<i64>,
        counters: Counters,
    },
    /// It has failed with this message, and has certainly changed nothing.
    RolledBack(String),
}

/// A query text that was compiled while a statement runs.
#[derive(Clone)]
pub struct CompiledText {
    pub plan: Arc<Plan>,
    /// The names of its columns.
    pub fields: Arc<[Arc<str>]>,
    pub parameters: Parameters,
}

/// A statement for another graph, which a statement on a composite database runs.
#[derive(Clone, Debug)]
pub struct GraphQuery {
    /// The name of the graph or, with `by_element_id`, the element id of something in it.
    pub graph: Arc<str>,
    pub by_element_id: bool,
    /// The memory of the parameters that were copied for this query alone. Nobody is charged for it yet.
    pub copied_bytes: usize,
    pub text: Arc<str>,
    pub parameters: Arc<Map>,
    /// Whether the statement changes the graph.
    pub writes: bool,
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

/// The rows of a [`GraphQuery`]. Its statement may still run, and ends if this is dropped.
pub trait GraphRows: Send {
    /// Waits for the next rows and returns them. Returns None at the end.
    ///
    /// # Errors
    /// The statement has failed there, or the waiting one may not wait any longer.
    fn next(&mut self, wait_limits: &WaitLimits) -> Result<Option<Vec<Vec<Value>>>, ExecError>;
}

/// The cores that a large read may use beside its own.
pub trait SpareCores: Sync {
    fn free(&self) -> usize;

    /// Runs `own` on this thread. Beside it, runs `help` on another thread for each number below `helpers` for which
    /// a core is still free. Waits for all of them, and returns how long each of these helpers has worked.
    fn share(&self, helpers: usize, help: &(dyn Fn(usize) + Sync), own: &mut dyn FnMut()) -> Vec<Duration>;
}

/// Keeps the statements of a session within their share of the processor and of threads.
pub trait Scheduler: Send + Sync {
    /// Begins to measure the processor time of this thread, on which a statement starts.
    fn begin_run(&self);
    /// Charges the time that this thread has used since the last call. Returns how long the statement should pause.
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
    /// The space is used up, or the disk fails.
    fn write(&mut self, block: &[u8]) -> Result<(), ExecError>;

    /// # Errors
    /// The disk fails.
    fn read(&self, block: usize) -> Result<Vec<u8>, ExecError>;
}

/// How much a statement wants to add to a graph.
#[derive(Clone, Copy)]
pub struct Growth<'g> {
    /// The graph, with the changes of the transaction so far.
    pub graph: &'g Graph,
    /// What the statement has added, with what it may add before it asks again.
    pub statement_bytes: usize,
    /// What its next change adds.
    pub next_bytes: usize,
}

/// Shared memory that is taken before it is used. Dropping it gives the memory back.
pub struct Reservation {
    memory: Arc<dyn SharedMemory>,
    bytes: usize,
}

impl Reservation {
    /// # Errors
    /// That much is not left.
    pub fn new(memory: Arc<dyn SharedMemory>, bytes: usize) -> Result<Self, ExecError> {
        if memory.take(bytes) { Ok(Self { memory, bytes }) } else { Err(memory.refusal()) }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.memory.give_back(self.bytes);
    }
}

/// The memory that all statements of a process share. The server implements it.
pub trait SharedMemory: Send + Sync {
    /// Takes `bytes` until they are given back. Returns false, and takes nothing, if they are not left.
    fn take(&self, bytes: usize) -> bool;
    fn give_back(&self, bytes: usize);
    /// # Errors
    /// The graph may not grow by that much.
    fn check_growth(&self, growth: Growth<'_>) -> Result<(), ExecError>;
    /// Returns whether a value may be replaced by one that is not larger, although the graph may not grow. That can still take
    /// memory, because other entities or older views may share the old value, and pages of indexes split.
    fn may_overwrite(&self, graph: &Graph) -> bool;
    /// Counts a statement that fails because `take` gave it nothing, and returns its error.
    fn refusal(&self) -> ExecError;
    fn waiters(&self) -> &MemoryWaiters;
}
