//! Lets Python procedures run the operations of `samyama-algorithms`. `samyama._engine.gds.engine` explains the requests.
//!
//! Python only holds the arrays. Each operation runs on the thread of the statement, without the interpreter.

use std::any::Any;
use std::sync::Arc;

use pyo3::IntoPyObjectExt;
use pyo3::prelude::*;
use pyo3::types::{PyDict, PyList, PyTuple};
use samyama_algorithms::rows::{self, TableRows};
use samyama_algorithms::{Array, Computation, Operand, Operands, TaskProgress};
use samyama_base::allocator::untracked;
use samyama_exec::ExecError;
use samyama_exec::procedure::{ProcedureContext, RowCursor};
use samyama_graph::{NodeId, Value};
use samyama_session::procedures::may_terminate;
use samyama_session::resources::SessionState;
use samyama_session::run::relay::{is_on_leader, leader_state};
use samyama_session::shares::memory::Charge;

use crate::convert::{Opaque, from_procedure, plain_to_python};
use crate::interpreter;

/// A transaction of the mode `write` has about this many numbers, so that it holds up other writes only for milliseconds.
const WRITE_BATCH_VALUES: usize = 8192;

/// What is charged for an array beside its values. It covers the array's name and configuration in Python. The charges of a session
/// are rounded down to this size, so a smaller one would be free for whoever opens a session for each array.
const ARRAY_OVERHEAD_BYTES: usize = 64 << 10;

/// An array or an adjacency. Its memory counts towards the share of the user who has made it.
#[pyclass(frozen, module = "samyama._core")]
pub struct EngineArray {
    operand: Operand,
    /// The number of values, or of relationships.
    #[pyo3(get)]
    count: usize,
    #[pyo3(get)]
    memory_bytes: usize,
    /// The type of the values as GDS names it.
    #[pyo3(get)]
    type_name: &'static str,
    _charge: Option<Charge>,
}

#[pymethods]
impl EngineArray {
    /// Returns the address and the size in bytes of each buffer: the values, or the offsets and the targets of an adjacency. Lists of
    /// any lengths have none. The buffers never change or move, and live as long as this object.
    fn buffers(&self) -> Vec<(usize, usize)> {
        fn buffer<T>(items: &[T]) -> (usize, usize) {
            (items.as_ptr().expose_provenance(), size_of_val(items))
        }
        match &self.operand {
            Operand::Adjacency(adjacency) => vec![buffer(adjacency.offsets()), buffer(adjacency.targets())],
            Operand::Array(array) => match &**array {
                Array::Integers(items) => vec![buffer(items)],
                Array::Floats(items) => vec![buffer(items)],
                Array::Embeddings { coordinates, .. } => vec![buffer(coordinates)],
                Array::Values(_) => Vec::new(),
            },
            Operand::Value(_) | Operand::List(_) => Vec::new(),
        }
    }
}

/// The progress of the operation that a call runs at present.
#[pyclass(frozen, module = "samyama._core")]
pub struct ProgressGauge(Arc<TaskProgress>);

#[pymethods]
impl ProgressGauge {
    #[new]
    fn new() -> Self {
        Self(Arc::default())
    }

    fn fraction(&self) -> f32 {
        self.0.fraction()
    }
}

/// What a user may read. A projection keeps that of its creator.
#[pyclass(frozen, module = "samyama._core")]
pub struct ReadScope(samyama_graph::ReadScope);

#[pymethods]
impl ReadScope {
    fn covers(&self, earlier: &Self) -> bool {
        self.0.covers(earlier.0)
    }
}

/// Frees a Python object at once, and not when some thread next enters the interpreter.
struct OwnedObject(Option<Py<PyAny>>);

impl Drop for OwnedObject {
    fn drop(&mut self) {
        interpreter::attach(|_| drop(self.0.take()));
    }
}

pub enum AlgorithmRequest {
    /// The argument is the catalog for a leader that has none yet.
    Caller(Py<PyAny>),
    IsOnLeader,
    MayTerminate(String),
    IsYielded(String),
    /// The argument is an array of node ids in ascending order.
    HasNewNodes(Operand),
    Compute {
        name: String,
        operands: Vec<(String, Operand)>,
        memory_bytes: usize,
        threads: usize,
        progress: Arc<TaskProgress>,
    },
    Emit {
        name: String,
        operands: Operands,
    },
    /// The first `id_columns` of the `columns` have node ids.
    Batch {
        operands: Operands,
        id_columns: usize,
    },
}

pub enum AlgorithmReply {
    Value(Value),
    Array(EngineArray),
    Opaque(Opaque),
    Scope(ReadScope),
    Shared(Arc<dyn Any + Send + Sync>),
    List(Vec<AlgorithmReply>),
}

/// What becomes of a request.
pub enum Performed {
    Reply(AlgorithmReply),
    /// The procedure returns these rows before it goes on.
    Rows(Box<dyn RowCursor>),
}

fn operand_of(object: &Bound<'_, PyAny>) -> PyResult<Operand> {
    if let Ok(array) = object.cast::<EngineArray>() {
        Ok(array.get().operand.clone())
    } else if object.is_instance_of::<PyTuple>() {
        object.try_iter()?.map(|item| operand_of(&item?)).collect::<PyResult<_>>().map(Operand::List)
    } else {
        from_procedure(object).map(Operand::Value)
    }
}

fn operands_of<T: FromIterator<(String, Operand)>>(named: &Bound<'_, PyAny>) -> PyResult<T> {
    named.cast::<PyDict>()?.iter().map(|(name, object)| Ok((name.extract()?, operand_of(&object)?))).collect()
}

impl AlgorithmRequest {
    /// Returns None if there is no such kind of request.
    pub fn from_python(kind: &str, name: String, data: &Bound<'_, PyAny>) -> PyResult<Option<Self>> {
        Ok(Some(match kind {
            "caller" => Self::Caller(data.clone().unbind()),
            "is on leader" => Self::IsOnLeader,
            "may terminate" => Self::MayTerminate(name),
            "is yielded" => Self::IsYielded(name),
            "has new nodes" => Self::HasNewNodes(operand_of(data)?),
            "compute" => {
                let (named, memory_bytes, threads, gauge): (
                    Bound<'_, PyAny>,
                    _,
                    _,
                    Bound<'_, ProgressGauge>,
                ) = data.extract()?;
                Self::Compute {
                    name,
                    operands: operands_of(&named)?,
                    memory_bytes,
                    threads,
                    progress: Arc::clone(&gauge.get().0),
                }
            }
            "emit" => Self::Emit { name, operands: operands_of(data)? },
            "batch" => Self::Batch {
                operands: operands_of(data)?,
                id_columns: data.get_item("id_columns")?.extract()?,
            },
            _ => return Ok(None),
        }))
    }

    /// `kept` are the arguments of the call that have stayed in the engine. An operation gets them as further operands.
    pub fn perform(
        self,
        kept: &[(Arc<str>, Value)],
        context: &mut dyn ProcedureContext,
    ) -> Result<Performed, ExecError> {
        Ok(Performed::Reply(match self {
            Self::Caller(catalog) => caller(catalog, context)?,
            Self::IsOnLeader => AlgorithmReply::Value(is_on_leader(context)?.into()),
            Self::MayTerminate(user) => AlgorithmReply::Value(may_terminate(context, &user)?.into()),
            Self::IsYielded(column) => AlgorithmReply::Value(context.is_yielded(&column).into()),
            Self::HasNewNodes(ids) => {
                let last_and_first = ids.integers()?.last().zip(context.first_created_node());
                let has_new = last_and_first.is_some_and(|(last, first)| *last >= first.0.cast_signed());
                AlgorithmReply::Value(has_new.into())
            }
            Self::Emit { name, operands } => return rows::open(&name, operands).map(Performed::Rows),
            Self::Batch { operands, id_columns } => {
                let taken = TableRows::new(&operands)?.take(WRITE_BATCH_VALUES);
                let count = AlgorithmReply::Value(Value::Integer(taken.len() as i64));
                let is_node = |id| context.graph_for(samyama_exec::Read::Node(id)).node_exists(id);
                let exists =
                    |id: &Value| matches!(id, Value::Integer(id) if is_node(NodeId(id.cast_unsigned())));
                let rows: Vec<Value> = taken
                    .into_iter()
                    .filter(|row| row.iter().take(id_columns).all(exists))
                    .map(Value::from)
                    .collect();
                AlgorithmReply::List(vec![
                    AlgorithmReply::Opaque(Opaque::new(&rows.into(), &Arc::default())),
                    count,
                ])
            }
            // The arrays outlive the statement, so they count towards the memory of the node and not towards its limit.
            Self::Compute { name, operands, memory_bytes, threads, progress } => untracked(|| {
                let kept = kept.iter().map(|(name, value)| (name.to_string(), Operand::Value(value.clone())));
                let operands = operands.into_iter().chain(kept).collect();
                let mut job = Computation::new(context, &progress, threads);
                job.grow_by(memory_bytes)?;
                let outputs = samyama_algorithms::run(&name, &operands, &mut job)?;
                drop(job);
                AlgorithmReply::of(Operand::List(outputs), SessionState::of(context.caller().resources)?)
            })?,
        }))
    }
}

/// Returns the catalog, the user's read scope, the name of the database, the id and the name of the user, and the memory limit of
/// the node.
fn caller(catalog: Py<PyAny>, context: &dyn ProcedureContext) -> Result<AlgorithmReply, ExecError> {
    let (security, state) = (context.caller().security, SessionState::of(context.caller().resources)?);
    if security.is_on_system || state.database.is_composite() {
        let why = "it needs a database with a graph. Choose one, for example with `USE neo4j`";
        return Err(ExecError::call_failed("procedure", &context.declaration().name, why));
    }
    let scope = AlgorithmReply::Scope(ReadScope(security.read_scope()));
    let facts = [
        Value::String(Arc::clone(&state.database.name)),
        Value::String(security.user_id.clone().unwrap_or_default()),
        Value::String(security.user.clone().unwrap_or_default()),
        Value::Integer(state.node_context.memory.bytes_max.min(i64::MAX as u64).cast_signed()),
    ];
    let catalog = leader_state(context, || Arc::new(OwnedObject(Some(catalog))))?;
    Ok(AlgorithmReply::List(
        [AlgorithmReply::Shared(catalog), scope]
            .into_iter()
            .chain(facts.map(AlgorithmReply::Value))
            .collect(),
    ))
}

impl AlgorithmReply {
    fn of(operand: Operand, state: &SessionState) -> Result<Self, ExecError> {
        let (count, memory_bytes, type_name) = match operand {
            Operand::Value(value) => return Ok(Self::Value(value)),
            Operand::List(items) => {
                return items
                    .into_iter()
                    .map(|item| Self::of(item, state))
                    .collect::<Result<_, _>>()
                    .map(Self::List);
            }
            Operand::Array(ref array) => (array.len(), array.memory_bytes(), array.type_name()),
            Operand::Adjacency(ref adjacency) => {
                (adjacency.relationship_count(), adjacency.memory_bytes(), "Adjacency")
            }
        };
        let _charge = state
            .memory
            .as_ref()
            .map(|memory| memory.charge(memory_bytes + ARRAY_OVERHEAD_BYTES))
            .transpose()?;
        Ok(Self::Array(EngineArray { operand, count, memory_bytes, type_name, _charge }))
    }

    pub fn into_python(self, py: Python<'_>) -> PyResult<Bound<'_, PyAny>> {
        match self {
            Self::Value(value) => plain_to_python(py, &value),
            Self::Array(array) => array.into_bound_py_any(py),
            Self::Opaque(opaque) => opaque.into_bound_py_any(py),
            Self::Scope(scope) => scope.into_bound_py_any(py),
            Self::Shared(shared) => {
                shared.downcast_ref().and_then(|OwnedObject(object)| object.as_ref()).into_bound_py_any(py)
            }
            Self::List(items) => PyList::new(
                py,
                items.into_iter().map(|item| item.into_python(py)).collect::<PyResult<Vec<_>>>()?,
            )?
            .into_bound_py_any(py),
        }
    }
}
