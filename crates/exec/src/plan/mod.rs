//! The plan: the document that the planner (`python/samyama/_cypher/plan.py`) writes and the executor runs.
//!
//! It is a tree of operators. All operators work on rows with a fixed number of slots, one value per slot. An
//! operator writes the slots that it names and leaves the others as its input set them. Every variable of the
//! query has a slot, also the local variables of comprehensions.
//!
//! The document is MessagePack, with maps by field name. serde decodes it into the types of this module,
//! and [`Plan::decode`] validates it once. An unknown field, operator or version is an error that names
//! it. Labels, types, property keys and functions are stored by name, not by id, so a plan stays valid
//! when the graph gets new names.
//!
//! This module does not optimize or run plans.

mod administration;
mod describe;
mod expression;
mod literal;
mod operator;
mod read;
mod rows;
mod schema;
mod slots;
mod validate;
mod write;

use std::hash::BuildHasher;
use std::num::NonZeroUsize;
use std::sync::Arc;
use std::time::Duration;

use rustc_hash::FxBuildHasher;
use samyama_graph::{Action, Requirement};
use serde::Deserialize;

use crate::limits::{PLAN_BYTES_MAX, PLAN_DEPTH_MAX, SHOWN_OPERATORS_MAX};
use crate::stack::ensure_stack;
use crate::{ExecError, Parameters};

pub use administration::Administration;
pub use describe::ProfileFields;
pub(crate) use describe::runtime_name;
pub use expression::{
    BinaryOperator, ComparisonOperator, Expression, LabelExpression, QuantifierKind, SubplanKind,
    UnaryOperator,
};
pub use operator::{Info, Operator};
pub use read::*;
pub use rows::*;
pub use schema::*;
pub(crate) use slots::SlotSet;
pub use write::*;

/// Minimum encoded size of one nesting level, so a document's length bounds its depth.
const LEVEL_BYTES_MIN: usize = 8;

/// The version of the plan document that this executor reads.
pub const IR_VERSION: u64 = 1;

/// The query type, with the letters used in Bolt result summaries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum PlanKind {
    #[serde(rename = "r")]
    Read,
    /// Writes, and returns columns.
    #[serde(rename = "rw")]
    ReadWrite,
    /// Writes, and returns no columns.
    #[serde(rename = "w")]
    Write,
    /// Changes indexes or constraints, or users, roles and privileges.
    #[serde(rename = "s")]
    Schema,
}

/// Whether the plan runs, is only shown (EXPLAIN), or runs and is shown with measurements (PROFILE).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PlanMode {
    Run,
    Explain,
    Profile,
}

/// How the column runtime runs a plan.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ChunkOptions {
    /// The number of rows of a full chunk.
    pub rows: NonZeroUsize,
    pub threads: Parallelism,
}

/// When a read uses spare cores.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Parallelism {
    One,
    IfLarge,
    Always,
}

/// The column runtime accepts plans up to this depth, which fit on the stack of any thread.
const CHUNKS_LEVELS_MAX: usize = if cfg!(debug_assertions) { 24 } else { 100 };

/// Part of a column name: fixed text, or the index of an extracted literal whose source text goes here.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
pub enum TextPart {
    Text(Arc<str>),
    Literal(usize),
}

/// A warning that is sent with every result of the plan. `offset` counts characters from 0; `line`
/// and `column` count from 1.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Notification {
    pub code: Arc<str>,
    pub title: Arc<str>,
    pub description: Arc<str>,
    pub severity: Arc<str>,
    pub category: Arc<str>,
    pub gql_status: Arc<str>,
    pub offset: i64,
    pub line: i64,
    pub column: i64,
    /// If set, the warning applies only as long as the graph does not have this name.
    pub unknown: Option<UnknownName>,
}

/// A label, relationship type or property key that the graph did not have when the plan was made.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UnknownName {
    pub kind: NameKind,
    pub name: Arc<str>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NameKind {
    Label,
    Type,
    Key,
}

fn yes() -> bool {
    true
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ResultColumn {
    name: Vec<TextPart>,
}

/// The plan document as the planner encodes it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    #[serde(rename = "version")]
    _version: u64,
    kind: PlanKind,
    mode: PlanMode,
    slots: u32,
    columns: Vec<ResultColumn>,
    parameters: Vec<Arc<str>>,
    root: Operator,
    #[serde(default)]
    notifications: Vec<Notification>,
    #[serde(default = "yes")]
    cacheable: bool,
    #[serde(default = "yes")]
    fits_other_literals: bool,
    #[serde(default)]
    requires: Vec<(Action, Arc<str>)>,
    administration: Option<Box<Administration>>,
    #[serde(default)]
    uses_graph: bool,
    #[serde(default)]
    reads_system: bool,
    #[serde(default)]
    is_node_local: bool,
    #[serde(default)]
    uses_projections: bool,
    #[serde(default)]
    stages: Vec<BatchedDocument>,
    database: Option<Arc<str>>,
    #[serde(default)]
    graphs: Vec<UsedGraph>,
    chunks: Option<ChunkOptions>,
    names_read: Option<NamesRead>,
}

/// The property keys and relationship types that a plan may read. None means any name.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NamesRead {
    pub(crate) keys: Option<Arc<[Arc<str>]>>,
    pub(crate) types: Option<Vec<Arc<str>>>,
}

/// A graph reference as written in a USE clause.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UsedGraph {
    pub name: Arc<str>,
    /// Whether a function names the graph, which only composite databases allow.
    pub is_dynamic: bool,
}

/// [`Batched`] as the planner encodes it.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct BatchedDocument {
    outer: Document,
    inner: Option<Document>,
    rows: Expression,
    on_error: OnError,
    retry_seconds: Option<Expression>,
    status: bool,
    per_row: bool,
}

/// The error policy of CALL { } IN TRANSACTIONS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OnError {
    /// The query fails.
    Fail,
    /// The next batches still run.
    Continue,
    /// The next batches do not run, but the query succeeds.
    Break,
}

/// One stage of a query with CALL { } IN TRANSACTIONS.
///
/// The caller splits the rows of `outer` into batches and runs `inner` on each batch, in a separate
/// transaction. Then it runs the next stage, or the plan itself, on all rows that `inner` returned. Rows are
/// passed from plan to plan as lists, in the parameter [`ROWS`].
#[derive(Debug)]
pub struct Batched {
    pub outer: Arc<Plan>,
    /// None if `outer` writes, or calls a procedure that commits its own transactions. Its rows are then
    /// passed through unchanged.
    pub inner: Option<Arc<Plan>>,
    /// The number of rows per batch: a literal or a parameter.
    rows: Expression,
    pub on_error: OnError,
    /// How long a batch is retried after transient errors: a literal or a parameter.
    retry_seconds: Option<Expression>,
    /// Whether to append a column with the batch's status map.
    pub status: bool,
    /// Whether `outer` runs once for each input row, so that it sees what was committed for the earlier ones.
    /// Consecutive stages of this kind form a pipeline.
    pub per_row: bool,
}

/// Name of the parameter that passes rows from one plan to the next.
pub const ROWS: &str = "\0rows";

impl Batched {
    /// Returns how long a batch is retried after transient errors, which is zero without ON ERROR RETRY.
    ///
    /// # Errors
    /// The given value is not a number, or is negative.
    pub fn retry_time(&self, parameters: &Parameters) -> Result<Duration, ExecError> {
        let seconds = match self.retry_seconds.as_ref().map(|seconds| seconds.constant_value(parameters)) {
            None => 0.0,
            Some(value) => value.and_then(samyama_graph::Value::as_f64).unwrap_or(f64::NAN),
        };
        Duration::try_from_secs_f64(seconds).map_err(|_| {
            ExecError::syntax_error(
                "InvalidArgumentType",
                "The RETRY duration must be a non-negative number of seconds",
            )
        })
    }

    /// Returns the number of rows per batch.
    ///
    /// # Errors
    /// The given value is not a positive integer.
    pub fn rows(&self, parameters: &Parameters) -> Result<usize, ExecError> {
        match self.rows.constant_value(parameters) {
            Some(samyama_graph::Value::Integer(rows)) if *rows > 0 => Ok(*rows as usize),
            _ => Err(ExecError::syntax_error(
                "InvalidArgumentType",
                "The number of rows per transaction must be a positive integer",
            )),
        }
    }
}

/// Decoded first, so that an incompatible plan reports a version mismatch instead of an unknown field.
#[derive(Deserialize)]
struct PlanVersion {
    version: u64,
}

/// A decoded and validated plan. It is immutable, and all executions of the query share it.
#[derive(Debug)]
pub struct Plan {
    /// How deep operators and expressions nest. The stack that an execution needs depends on it.
    levels: usize,
    kind: PlanKind,
    mode: PlanMode,
    slots: usize,
    columns: Vec<Vec<TextPart>>,
    parameters: Vec<Arc<str>>,
    root: Box<ProduceResults>,
    notifications: Vec<Notification>,
    cacheable: bool,
    fits_other_literals: bool,
    requirements: Vec<Requirement>,
    administration: Option<Box<Administration>>,
    uses_graph: bool,
    reads_system: bool,
    is_node_local: bool,
    uses_projections: bool,
    /// The size of the document that contained this plan.
    pub(crate) document_bytes: usize,
    stages: Vec<Batched>,
    database: Option<Arc<str>>,
    graphs: Vec<UsedGraph>,
    chunks: Option<ChunkOptions>,
    pub(crate) names_read: NamesRead,
    /// Recognizes the plan when it is compiled again. Only for heuristics, because hashes can collide.
    pub document_hash: u64,
}

impl Plan {
    /// Decodes and validates the planner's document.
    pub fn decode(bytes: &[u8]) -> Result<Plan, ExecError> {
        if bytes.len() > PLAN_BYTES_MAX {
            return Err(invalid_plan(format!("{} bytes exceed the limit of {PLAN_BYTES_MAX}", bytes.len())));
        }
        let version = read::<PlanVersion>(bytes)?.version;
        if version != IR_VERSION {
            return Err(invalid_plan(format!("version {version}; this executor reads version {IR_VERSION}")));
        }
        ensure_stack(PLAN_DEPTH_MAX.min(bytes.len() / LEVEL_BYTES_MIN), || {
            let mut plan = Self::from_document(read::<Document>(bytes)?, bytes.len())?;
            plan.document_hash = FxBuildHasher.hash_one(bytes);
            Ok(plan)
        })
    }

    fn from_document(document: Document, document_bytes: usize) -> Result<Plan, ExecError> {
        validate::document(&document).map_err(invalid_plan)?;
        let Operator::ProduceResults(root) = document.root else {
            return Err(invalid_plan("the root is not ProduceResults".to_owned()));
        };
        if document.mode != PlanMode::Run && root.input.height() > SHOWN_OPERATORS_MAX {
            return Err(ExecError::memory_limit(format!(
                "EXPLAIN and PROFILE show at most {SHOWN_OPERATORS_MAX} levels of operators. Analyze a \
                 smaller part of the query."
            )));
        }
        let levels = root.input.levels();
        let supports_columns = document.kind == PlanKind::Read
            && levels <= CHUNKS_LEVELS_MAX
            && document.slots as usize <= SlotSet::SLOTS_MAX;
        Ok(Plan {
            levels,
            document_bytes,
            chunks: document.chunks.filter(|_| supports_columns),
            names_read: document.names_read.unwrap_or_default(),
            document_hash: 0,
            kind: document.kind,
            mode: document.mode,
            slots: document.slots as usize,
            columns: document.columns.into_iter().map(|column| column.name).collect(),
            parameters: document.parameters,
            root,
            notifications: document.notifications,
            cacheable: document.cacheable,
            fits_other_literals: document.fits_other_literals,
            requirements: document
                .requires
                .into_iter()
                .map(|(action, name)| Requirement { action, name })
                .collect(),
            administration: document.administration,
            uses_graph: document.uses_graph,
            reads_system: document.reads_system,
            is_node_local: document.is_node_local,
            uses_projections: document.uses_projections,
            stages: document
                .stages
                .into_iter()
                .map(|stage| Self::batched_from(stage, document_bytes))
                .collect::<Result<_, _>>()?,
            database: document.database,
            graphs: document.graphs,
        })
    }

    fn batched_from(document: BatchedDocument, document_bytes: usize) -> Result<Batched, ExecError> {
        let BatchedDocument { outer, inner, rows, on_error, retry_seconds, status, per_row } = document;
        let outer = Arc::new(Self::from_document(outer, document_bytes)?);
        let inner = inner.map(|inner| Self::from_document(inner, document_bytes)).transpose()?.map(Arc::new);
        if inner.as_ref().is_some_and(|inner| inner.columns.len() < outer.columns.len()) {
            return Err(invalid_plan("the inner batch plan returns too few columns".to_owned()));
        }
        Ok(Batched { outer, inner, rows, on_error, retry_seconds, status, per_row })
    }

    /// Fails if a required parameter is missing.
    pub(crate) fn check_parameters(&self, parameters: &Parameters) -> Result<(), ExecError> {
        let missing = self.parameters().iter().find(|name| !parameters.named.contains_key(name));
        missing.map_or(Ok(()), |name| Err(ExecError::missing_parameter(name)))
    }

    /// Returns the plans that run before this one, if the query runs in several transactions.
    pub fn stages(&self) -> &[Batched] {
        &self.stages
    }

    /// Returns whether the query runs in several transactions.
    pub fn is_batched(&self) -> bool {
        !self.stages.is_empty()
    }

    /// Returns None unless the statement is a command that changes the `system` database.
    pub fn administration(&self) -> Option<&Administration> {
        self.administration.as_deref()
    }

    /// Returns whether the statement has a pattern or LOAD CSV, or changes the graph or the schema of its database.
    pub fn uses_graph(&self) -> bool {
        self.uses_graph || self.kind != PlanKind::Read && self.administration.is_none()
    }

    /// Returns whether the statement shows users, roles, privileges, databases or aliases.
    pub fn reads_system(&self) -> bool {
        self.reads_system
    }

    /// Returns whether the statement reads only the state of the node that runs it.
    pub fn is_node_local(&self) -> bool {
        self.is_node_local
    }

    /// Returns whether the statement uses the graph projections of GDS, which only the leader has.
    pub fn uses_projections(&self) -> bool {
        self.uses_projections
    }

    /// Returns None if the plan runs row by row.
    pub fn chunks(&self) -> Option<ChunkOptions> {
        self.chunks
    }

    /// Returns the database that the statement names with USE.
    pub fn database(&self) -> Option<&Arc<str>> {
        self.database.as_ref()
    }

    /// Returns the graphs named by later USE clauses. The plan is valid only if they all refer to its own
    /// database.
    pub fn graphs(&self) -> &[UsedGraph] {
        &self.graphs
    }

    /// Runs `work` with enough stack to recurse through this plan, for example to profile and drop its execution.
    pub fn with_stack<T>(&self, work: impl FnOnce() -> T) -> T {
        ensure_stack(self.levels, work)
    }

    pub(crate) fn levels(&self) -> usize {
        self.levels
    }
    pub fn kind(&self) -> PlanKind {
        self.kind
    }
    pub fn mode(&self) -> PlanMode {
        self.mode
    }
    pub fn slots(&self) -> usize {
        self.slots
    }
    pub fn root(&self) -> &ProduceResults {
        &self.root
    }
    pub fn columns(&self) -> &[Vec<TextPart>] {
        &self.columns
    }
    pub fn parameters(&self) -> &[Arc<str>] {
        &self.parameters
    }
    pub fn notifications(&self) -> &[Notification] {
        &self.notifications
    }
    /// Returns the privileges needed to run the plan, other than for reading and writing entities.
    pub fn requirements(&self) -> &[Requirement] {
        &self.requirements
    }
    pub fn cacheable(&self) -> bool {
        self.cacheable
    }
    /// Whether the plan is valid for any values of the extracted literals. False if the planner unified two
    /// of them because they were equal.
    pub fn fits_other_literals(&self) -> bool {
        self.fits_other_literals
    }
}

impl Drop for Plan {
    fn drop(&mut self) {
        let placeholder = Operator::Argument(Box::new(Argument { info: Info::default() }));
        let input = std::mem::replace(&mut self.root.input, placeholder);
        ensure_stack(self.levels, || drop(input));
    }
}

fn read<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, ExecError> {
    let mut reader = rmp_serde::Deserializer::from_read_ref(bytes);
    reader.set_max_depth(PLAN_DEPTH_MAX);
    T::deserialize(&mut reader).map_err(|error| match error {
        rmp_serde::decode::Error::DepthLimitExceeded => ExecError::too_deep(format!(
            "The query nests more than {PLAN_DEPTH_MAX} levels deep. Split it into several clauses or queries."
        )),
        error => invalid_plan(error.to_string()),
    })
}

fn invalid_plan(reason: String) -> ExecError {
    ExecError::internal(format!("invalid plan: {reason}"))
}
