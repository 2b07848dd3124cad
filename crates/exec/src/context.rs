//! What the caller gives to an execution: access to the graph, limits, a cancel flag, clock and random seed,
//! and the services of the server.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use samyama_graph::{Draft, Graph, Map, Value, View};

use crate::expression::Context;
use crate::{ExecError, Parameters, Plan, SharedMemory};

/// The graph that an execution works on: a view for reads, a draft for writes.
pub enum Access<'a> {
    Read(&'a Graph),
    Write(&'a mut Draft),
}

impl Access<'_> {
    pub fn graph(&self) -> &Graph {
        match self {
            Access::Read(graph) => graph,
            Access::Write(draft) => draft,
        }
    }
}

/// A flag that another task raises to cancel an execution. The execution checks it at every
/// batch and during long loops.
#[derive(Clone, Debug, Default)]
pub struct CancelFlag(Arc<AtomicBool>);

impl CancelFlag {
    pub fn raise(&self) {
        self.0.store(true, Ordering::Release);
    }
    pub fn is_raised(&self) -> bool {
        self.0.load(Ordering::Acquire)
    }
    pub fn clear(&self) {
        self.0.store(false, Ordering::Release);
    }
}

/// Clock and random seed of a statement. The caller (for a write: the leader) determines them once per
/// statement, so that the execution itself is deterministic.
#[derive(Clone, Debug)]
pub struct ClockAndSeed {
    pub random_seed: u64,
    /// When the statement began, in nanoseconds since the Unix epoch (UTC).
    pub statement_ns: i128,
    /// When the transaction began, in the same unit.
    pub transaction_ns: i128,
}

/// Limits of one execution. An execution that exceeds one fails with an error that names it.
#[derive(Clone, Debug)]
pub struct Limits {
    pub memory_bytes_max: usize,
    pub deadline: Option<Instant>,
    /// When set, `Execution::next` returns an error of kind `BudgetSpent` at the first
    /// check after this moment.
    pub budget: Option<Instant>,
    /// Whether the thread may wait, for example for the network. If false, `Execution::next` returns an error
    /// of kind `BudgetSpent` where the statement would have to wait.
    pub may_wait: bool,
}

/// How long a statement may wait for something outside the executor, for example while
/// it opens or reads a file.
#[derive(Clone, Debug)]
pub struct WaitLimits {
    /// Whether it may wait at all. If false, an operation that would wait fails with an
    /// error of kind `BudgetSpent`.
    pub may_wait: bool,
    /// The deadline of the statement.
    pub until: Option<Instant>,
    pub cancel: CancelFlag,
}

/// How long a waiting thread sleeps before it checks the cancel flag again.
const NAP: Duration = Duration::from_millis(20);

impl WaitLimits {
    /// Takes the deadline, the cancel flag and `may_wait` from the statement's context.
    pub(crate) fn of(context: &Context<'_>) -> Self {
        Self {
            may_wait: context.limits.may_wait,
            until: context.limits.deadline,
            cancel: context.cancel.clone(),
        }
    }

    /// Blocks the thread for `time`.
    ///
    /// # Errors
    /// The statement was cancelled or has reached its deadline, or it may not wait here (kind `BudgetSpent`).
    pub fn wait(&self, time: Duration) -> Result<(), ExecError> {
        self.check()?;
        if !self.may_wait {
            return if time.is_zero() { Ok(()) } else { Err(ExecError::budget_spent()) };
        }
        let Some(end) = Instant::now().checked_add(time) else { return Err(ExecError::timed_out()) };
        loop {
            self.check()?;
            match end.saturating_duration_since(Instant::now()) {
                left if left.is_zero() => return Ok(()),
                left => std::thread::sleep(left.min(NAP)),
            }
        }
    }

    /// Checks whether the statement may go on. Code that waits in several steps calls this between them.
    ///
    /// # Errors
    /// The statement was cancelled or has reached its deadline.
    pub fn check(&self) -> Result<(), ExecError> {
        if self.cancel.is_raised() {
            return Err(ExecError::cancelled());
        }
        match self.until {
            Some(until) if Instant::now() >= until => Err(ExecError::timed_out()),
            _ => Ok(()),
        }
    }
}

/// The changes that a statement made, under the names that Bolt uses in result summaries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    pub nodes_created: u64,
    pub nodes_deleted: u64,
    pub relationships_created: u64,
    pub relationships_deleted: u64,
    pub properties_set: u64,
    pub labels_added: u64,
    pub labels_removed: u64,
    pub indexes_added: u64,
    pub indexes_removed: u64,
    pub constraints_added: u64,
    pub constraints_removed: u64,
    /// Changes of users, roles and privileges.
    pub system_updates: u64,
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
    pub text: Arc<str>,
    pub parameters: Arc<Map>,
    /// Whether the statement changes the graph.
    pub writes: bool,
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

/// The disk space for rows that do not fit into memory.
pub trait SpillSpace {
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

/// The rows of a procedure that the server answers.
pub type ServerRows = Result<Vec<Vec<Value>>, ExecError>;

/// What statements need from the server: files, waiting, and the procedures that the engine's own
/// table leaves to the server.
pub trait ServerServices: Send + Sync {
    /// Returns what answers the calls of those methods that this type does not implement itself.
    fn inner(&self) -> Option<&dyn ServerServices> {
        None
    }

    /// Returns the name of the user who runs the statement. Returns None if nobody is logged in, for example in
    /// an embedded database.
    fn current_user(&self) -> Option<Arc<str>> {
        self.inner()?.current_user()
    }

    /// Returns the roles that the user has because of a token, and not in the graph.
    fn external_roles(&self) -> &[Arc<str>] {
        self.inner().map_or(&[], |inner| inner.external_roles())
    }

    /// Returns the database's UUID, which is the middle part of every element id.
    fn database_uuid(&self) -> Arc<str> {
        self.inner().map_or_else(|| Arc::from(""), |inner| inner.database_uuid())
    }

    /// Returns the graph with the users and the list of databases, if that is another one than the statement's.
    fn cluster_graph(&self) -> Option<View> {
        self.inner()?.cluster_graph()
    }

    /// Returns the memory that the statement shares with the others of the process. None if there is no
    /// common limit.
    fn shared_memory(&self) -> Option<&dyn SharedMemory> {
        self.inner()?.shared_memory()
    }

    /// Returns None if a statement has only its own thread.
    fn spare_cores(&self) -> Option<&dyn SpareCores> {
        self.inner()?.spare_cores()
    }

    /// Returns None if statements may not write rows to disk.
    fn spill_space(&self) -> Option<&dyn SpillSpace> {
        self.inner()?.spill_space()
    }

    /// Opens a file for LOAD CSV.
    ///
    /// # Errors
    /// The statement is not allowed to read the file, or the file cannot be read.
    fn open_csv(
        &self,
        url: &str,
        wait_limits: &WaitLimits,
    ) -> Result<Box<dyn std::io::Read + Send>, ExecError> {
        match self.inner() {
            Some(inner) => inner.open_csv(url, wait_limits),
            None => Err(ExecError::argument_error("InvalidArgumentValue", "LOAD CSV is not available here")),
        }
    }

    /// The plan of a query text, for `apoc.cypher.run`.
    ///
    /// # Errors
    /// The text is wrong. Of kind `BudgetSpent`: it has to be compiled first, and the statement runs where nothing may wait.
    fn compile(
        &self,
        text: &Arc<str>,
        parameters: &Arc<Map>,
        graph: &Graph,
        wait_limits: &WaitLimits,
    ) -> Result<CompiledText, ExecError> {
        match self.inner() {
            Some(inner) => inner.compile(text, parameters, graph, wait_limits),
            None => {
                let what = "apoc.cypher.run is not available here";
                Err(ExecError::argument_error("InvalidArgumentValue", what))
            }
        }
    }

    /// Begins to run a statement on another graph. Does not wait for its rows.
    ///
    /// # Errors
    /// There is no such graph, or this is no composite database. Of kind `BudgetSpent`: the statement runs where
    /// nothing may wait.
    fn run_on_graph(
        &self,
        query: GraphQuery,
        wait_limits: &WaitLimits,
    ) -> Result<Box<dyn GraphRows>, ExecError> {
        match self.inner() {
            Some(inner) => inner.run_on_graph(query, wait_limits),
            None => Err(ExecError::only_on_composite("USE of several graphs")),
        }
    }

    /// Waits for `time`, for the procedure `apoc.util.sleep`.
    ///
    /// # Errors
    /// The same as for [`WaitLimits::wait`].
    fn sleep(&self, time: Duration, wait_limits: &WaitLimits) -> Result<(), ExecError> {
        match self.inner() {
            Some(inner) => inner.sleep(time, wait_limits),
            None => wait_limits.wait(time),
        }
    }

    /// Calls a procedure and returns its rows, with the values in the order of `columns`. Returns None if
    /// there is no such procedure.
    fn call(&self, name: &str, arguments: &[Value], columns: &[Arc<str>]) -> Option<ServerRows> {
        self.inner()?.call(name, arguments, columns)
    }
}
