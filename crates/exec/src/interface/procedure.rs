//! The interface of all procedures.
//!
//! A procedure declares itself, and returns a cursor over batches of rows for each call. The compiler, SHOW PROCEDURES, the
//! privilege check and the reference page all read its [`Declaration`]. `samyama-procedures`
//! implements the interface for Rust, and `crates/py` for Python.

use std::any::Any;
use std::borrow::Cow;
use std::sync::Arc;
use std::time::Duration;

use samyama_graph::{Action, Copied, CopiedNode, Graph, IndexId, Map, NodeId, RelationshipId, Value};
use serde::{Deserialize, Serialize};

use super::resources::{CompiledText, InnerOutcome};
use super::{Caller, WaitLimits};
use crate::{ExecError, Read};

/// Rows, each with one value for each declared column.
pub type ProcedureRows = Vec<Vec<Value>>;

/// What a procedure may change. Its context rejects everything else.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "UPPERCASE")]
pub enum ProcedureMode {
    Read,
    /// Operates on the server and modifies no graph.
    Dbms,
    /// It may change nodes and relationships.
    Write,
    /// It may also change indexes and constraints.
    Schema,
}

impl ProcedureMode {
    pub fn may_write(self) -> bool {
        matches!(self, Self::Write | Self::Schema)
    }
}

/// An argument or a column.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Field {
    pub name: Arc<str>,
    /// A Cypher type, such as `LIST<STRING>`.
    #[serde(rename = "type")]
    pub type_name: String,
    /// The default value, as a Cypher literal.
    pub default: Option<String>,
}

/// A procedure's signature and attributes. `samyama._cypher.procedures.Procedure` has the same fields.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Declaration {
    pub name: String,
    pub arguments: Vec<Field>,
    pub columns: Vec<Field>,
    pub description: String,
    pub mode: ProcedureMode,
    /// The actions that a caller needs besides `execute`, such as `show_index`.
    pub privileges: Vec<Action>,
    /// Whether the rows depend only on the arguments and the graph. Only then can the caller use the column runtime.
    pub is_deterministic: bool,
    /// Whether it writes in its own transactions ([`ProcedureContext::commit`]) instead of the caller's.
    pub commits: bool,
    /// Whether it builds a graph projection. A call that is relayed to the leader then reads the caller's snapshot.
    pub projects_graph: bool,
    /// Whether only the plans of commands and built-in procedures can call it. It is hidden from CALL and
    /// SHOW PROCEDURES.
    pub is_internal: bool,
    /// Whether it is a built-in query, whose nested procedure and function calls need no `execute` privilege.
    pub is_built_in_query: bool,
    /// Whether it is called from expressions instead of CALL. [`Procedure::open`] then receives a batch of
    /// argument lists and returns one single-value row for each.
    pub is_function: bool,
}

pub trait Procedure: Send + Sync {
    fn declaration(&self) -> &Declaration;

    /// Begins a call. There is one value for each declared argument, and it is null or has the declared type.
    ///
    /// # Errors
    /// Any error fails the statement. On `BudgetExceeded`, the statement restarts on a thread that may block.
    fn open(
        &self,
        arguments: &[Value],
        context: &mut dyn ProcedureContext,
    ) -> Result<Box<dyn RowCursor>, ExecError>;
}

/// The rows of one call. A read-only statement may drop the cursor early.
pub trait RowCursor {
    /// Returns the next batch, or None at the end.
    ///
    /// # Errors
    /// The same as for [`Procedure::open`].
    fn next(&mut self, context: &mut dyn ProcedureContext) -> Result<Option<ProcedureRows>, ExecError>;

    /// Closes the cursor early while the statement continues. Nested cursors must be closed too.
    fn close(&mut self, _: &mut dyn ProcedureContext) {}
}

impl RowCursor for ProcedureRows {
    fn next(&mut self, _: &mut dyn ProcedureContext) -> Result<Option<ProcedureRows>, ExecError> {
        Ok((!self.is_empty()).then(|| std::mem::take(self)))
    }
}

/// A procedure's access to the calling transaction, subject to the user's privileges.
///
/// Reads are recorded for conflict detection. A procedure must propagate every error from these methods,
/// because the graph may be partially modified.
pub trait ProcedureContext {
    fn declaration(&self) -> &Declaration;

    fn caller(&self) -> Caller<'_>;

    /// Returns whether the statement uses a column. One that it does not use may be null.
    fn is_yielded(&self, column: &str) -> bool;

    /// Returns the graph for any kind of read. A transaction that writes then conflicts with every other write.
    fn graph(&self) -> &Graph {
        self.graph_for(Read::Everything)
    }

    /// Returns the graph for reading only what `read` names, which causes fewer conflicts than [`Self::graph`].
    fn graph_for(&self, read: Read) -> &Graph;

    /// Returns the graph with an index installed, waiting if it is still populating. Records no read.
    fn graph_with_index(&self, index: IndexId) -> Result<Cow<'_, Graph>, ExecError>;

    /// Returns whether the calling statement has changed the graph.
    fn has_changes(&self) -> bool;

    /// Counts a step of a loop, and calls [`Self::check`] periodically.
    fn step(&mut self) -> Result<(), ExecError>;

    /// Fails if the statement was terminated or timed out.
    fn check(&self) -> Result<(), ExecError>;

    /// Calls [`Self::check`] about every 20 ms. It is cheap enough for an inner loop.
    fn check_if_ticked(&self) -> Result<(), ExecError>;

    /// Call before reading a label or type count, which requires a scan if entities are hidden from the user.
    fn check_before_count(&self) -> Result<(), ExecError>;

    /// Fails if the statement may not use this much more memory.
    fn ensure_memory(&self, bytes: usize) -> Result<(), ExecError>;

    /// Fails if the statement has no memory for a copy of these rows in Python, where no part is shared and each node has its properties.
    fn ensure_copy(&self, rows: &[Vec<Value>]) -> Result<(), ExecError>;

    fn wait_limits(&self) -> WaitLimits;

    fn sleep(&self, time: Duration) -> Result<(), ExecError> {
        self.caller().waits.sleep(time, &self.wait_limits())
    }

    /// Opens a file or URL under the same rules as LOAD CSV.
    fn open_file(&self, url: &str) -> Result<Box<dyn std::io::Read + Send>, ExecError>;

    fn create_node(&mut self, labels: &[Arc<str>], properties: &Map) -> Result<NodeId, ExecError>;

    fn create_relationship(
        &mut self,
        start: NodeId,
        type_name: &Arc<str>,
        end: NodeId,
        properties: &Map,
    ) -> Result<RelationshipId, ExecError>;

    /// Equivalent to `SET entity += properties`.
    fn set_properties(&mut self, entity: &Value, properties: &Map) -> Result<(), ExecError>;

    fn add_labels(&mut self, node: NodeId, labels: &[Arc<str>]) -> Result<(), ExecError>;

    /// Adds to the metadata that the history records for the transaction.
    fn add_metadata(&mut self, extra: &Map);

    /// Calls a Cypher function by its lowercase name.
    fn call_function(&mut self, name: &str, arguments: &[Value]) -> Result<Value, ExecError>;

    /// Returns all rows of another read-only procedure. Its privileges are not checked, so the caller must
    /// declare those needed for the data it exposes.
    fn call_procedure(
        &mut self,
        procedure: &dyn Procedure,
        arguments: &[Value],
    ) -> Result<ProcedureRows, ExecError>;

    /// Compiles a query, and checks that both the user and the mode of the procedure allow it.
    fn compile(&self, text: &Arc<str>, parameters: &Arc<Map>) -> Result<CompiledText, ExecError>;

    /// Starts a query within the calling statement. It runs lazily if the statement is read-only, and eagerly
    /// otherwise.
    fn query(&mut self, query: &CompiledText) -> Result<Box<dyn RowCursor>, ExecError>;

    /// Runs a query, and returns all its rows. They count towards the memory limit of the statement.
    fn fetch_all(&mut self, query: &CompiledText) -> Result<ProcedureRows, ExecError>;

    /// For internal use by the cursors returned from [`Self::query`].
    #[doc(hidden)]
    fn advance_query(
        &mut self,
        query: &mut dyn Any,
        is_closing: bool,
    ) -> Result<Option<ProcedureRows>, ExecError>;

    /// Runs a query in a separate transaction, whose changes the caller does not see. See
    /// [`Declaration::commits`].
    fn commit(&self, query: CompiledText) -> Result<InnerOutcome, ExecError>;
}

/// Returns a copy of a node as the statement sees it. A node that does not exist there has only its id.
pub fn copy_of_node(id: i64, context: &dyn ProcedureContext) -> Copied {
    let (node, uuid) = (NodeId(id.cast_unsigned()), Arc::clone(&context.caller().resources.database_uuid));
    let graph = context.graph_for(Read::Content(crate::Entity::Node(node)));
    let mut copy = CopiedNode { graph: uuid, id, labels: Vec::new(), properties: Arc::default() };
    if graph.node_exists(node) {
        copy.labels.extend(graph.labels(node).map(|label| Arc::clone(graph.label_name(label))));
        let named =
            graph.node_properties(node).map(|(key, value)| (Arc::clone(graph.property_key_name(key)), value));
        copy.properties = Arc::new(Map::from_pairs(named));
    }
    Copied::Node(copy)
}

/// The procedures that a statement can call.
pub trait ProcedureSource: Send + Sync {
    /// Names are not case-sensitive.
    fn find(self: Arc<Self>, name: &str) -> Option<Arc<dyn Procedure>>;
}
