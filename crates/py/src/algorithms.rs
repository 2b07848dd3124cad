//! Lets Python procedures run the operations of `samyama-algorithms`. `samyama._engine.gds.requests` declares the requests.
//!
//! Python only holds the arrays. Each operation runs on the thread of the statement, without the interpreter.

use std::any::Any;
use std::ffi::{c_int, c_void};
use std::sync::Arc;

use pyo3::exceptions::PyTypeError;
use pyo3::prelude::*;
use pyo3::types::{PyMemoryView, PyTuple};
use pyo3::{IntoPyObjectExt, ffi};
use samyama_algorithms::rows::{PathRows, TableRows};
use samyama_algorithms::{AlgorithmOperation, Array, Computation, OPERATIONS, Operand, TaskProgress};
use samyama_base::allocator::untracked;
use samyama_exec::ExecError;
use samyama_exec::procedure::{ProcedureContext, RowCursor};
use samyama_graph::Value;
use samyama_memory::{Consumer, Reservation};
use samyama_session::node::resources::{SessionState, UndoLog};
use samyama_session::procedures::may_terminate;
use samyama_session::run::relay::{await_committed, is_on_leader, leader_state};
use tokio::runtime::Handle;

use crate::convert::{Opaque, from_procedure, plain_to_python};
use crate::interpreter;
use crate::lookups::{self, PropertyLookup};

/// The approximate number of values per transaction in `write` mode, small enough to delay other writes by
/// only milliseconds.
const WRITE_BATCH_VALUES: usize = 8192;

/// The fixed charge per array, covering its name and configuration in Python.
const ARRAY_OVERHEAD_BYTES: usize = 64 << 10;

/// An array or adjacency structure, charged to the user who created it.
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
    _charge: Option<Reservation>,
}

impl EngineArray {
    /// Returns the memory of the values, or of the offsets and the targets of an adjacency. Lists of varying length have none.
    fn regions(&self) -> Vec<(*const c_void, usize)> {
        fn region<T>(items: &[T]) -> (*const c_void, usize) {
            (items.as_ptr().cast(), size_of_val(items))
        }
        match &self.operand {
            Operand::Adjacency(adjacency) => vec![region(adjacency.offsets()), region(adjacency.targets())],
            Operand::Array(array) => match &**array {
                Array::Integers(items) => vec![region(items)],
                Array::Floats(items) => vec![region(items)],
                Array::Embeddings { coordinates, .. } => vec![region(coordinates)],
                Array::Values(_) => Vec::new(),
            },
            Operand::Value(_) | Operand::List(_) => Vec::new(),
        }
    }
}

#[pymethods]
impl EngineArray {
    /// Returns read-only views of its memory, which keep it alive.
    fn buffers<'py>(this: &Bound<'py, Self>) -> PyResult<Vec<Bound<'py, PyMemoryView>>> {
        let view = |region| {
            PyMemoryView::from(
                &ArrayRegion { array: this.clone().unbind(), region }.into_bound_py_any(this.py())?,
            )
        };
        (0..this.get().regions().len()).map(view).collect()
    }
}

/// Exports one of [`EngineArray::regions`] through the buffer protocol.
#[pyclass(frozen, module = "samyama._core")]
struct ArrayRegion {
    array: Py<EngineArray>,
    region: usize,
}

#[pymethods]
impl ArrayRegion {
    unsafe fn __getbuffer__(this: Bound<'_, Self>, view: *mut ffi::Py_buffer, flags: c_int) -> PyResult<()> {
        let (start, size_bytes) = this.get().array.get().regions()[this.get().region];
        // SAFETY: Python passes a valid view. It gets a reference to `this`, which owns the array, whose memory is initialized and
        // never changes or moves. The view is read-only, so a request for a writable one fails.
        let status = unsafe {
            ffi::PyBuffer_FillInfo(view, this.as_ptr(), start.cast_mut(), size_bytes.cast_signed(), 1, flags)
        };
        if status == 0 { Ok(()) } else { Err(PyErr::fetch(this.py())) }
    }
}

/// The name of an operation, its fields with their types, and the type of its output.
type OperationSignature = (&'static str, Vec<(&'static str, String)>, String);

/// Returns the signatures from which `samyama._engine.gds.operations` is generated.
#[pyfunction]
pub fn algorithm_operations() -> Vec<OperationSignature> {
    OPERATIONS
        .iter()
        .map(|operation| (operation.name, operation.fields.clone(), operation.output_type.clone()))
        .collect()
}

/// The progress of a call's current operation.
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

/// A user's read access. A projection retains its creator's scope.
#[pyclass(frozen, module = "samyama._core")]
pub struct ReadScope(samyama_graph::ReadScope);

#[pymethods]
impl ReadScope {
    fn covers(&self, earlier: &Self) -> bool {
        self.0.covers(earlier.0)
    }
}

/// Frees a Python object immediately instead of the next time a thread takes the GIL.
pub struct OwnedObject(Option<Py<PyAny>>);

impl Drop for OwnedObject {
    fn drop(&mut self) {
        interpreter::attach(|_| drop(self.0.take()));
    }
}

/// A `samyama._engine.gds.undo._TransactionLog`. It is freed in the background, because a serving thread must not wait for
/// the GIL.
struct PythonUndoLog(Option<Arc<OwnedObject>>, Handle);

impl PythonUndoLog {
    fn call(&self, method: &str) {
        let Some(OwnedObject(Some(log))) = self.0.as_deref() else { return };
        if let Some(Err(error)) = interpreter::attach(|py| log.call_method0(py, method).map(drop)) {
            tracing::warn!(%error, "could not undo the changes to projections");
        }
    }
}

impl UndoLog for PythonUndoLog {
    fn undo(&self) {
        self.call("undo");
    }

    fn undo_statement(&self) {
        self.call("undo_statement");
    }
}

impl Drop for PythonUndoLog {
    fn drop(&mut self) {
        let object = self.0.take();
        self.1.spawn_blocking(move || drop(object));
    }
}

pub enum AlgorithmRequest {
    /// The argument is the catalog for a leader that has none yet.
    Caller(Py<PyAny>),
    /// The argument is the undo log for a transaction that has none yet.
    UndoLog(OwnedObject),
    IsOnLeader,
    MayTerminate(String),
    IsYielded(String),
    AwaitCommitted,
    Compute {
        operation: &'static AlgorithmOperation,
        operands: Vec<Operand>,
        memory_bytes: usize,
        threads: usize,
        progress: Arc<TaskProgress>,
    },
    Emit(Box<dyn RowCursor>),
    Lookup(PropertyLookup),
    Batch(TableRows),
}

pub enum AlgorithmReply {
    Value(Value),
    Array(EngineArray),
    Opaque(Opaque),
    Scope(ReadScope),
    Shared(Arc<dyn Any + Send + Sync>),
    List(Vec<AlgorithmReply>),
}

pub enum AlgorithmStep {
    Reply(AlgorithmReply),
    /// The procedure returns these rows before it continues.
    Rows(Box<dyn RowCursor>),
}

fn to_operand(object: &Bound<'_, PyAny>) -> PyResult<Operand> {
    if let Ok(array) = object.cast::<EngineArray>() {
        Ok(array.get().operand.clone())
    } else if object.is_instance_of::<PyTuple>() {
        object.try_iter()?.map(|item| to_operand(&item?)).collect::<PyResult<_>>().map(Operand::List)
    } else {
        from_procedure(object).map(Operand::Value)
    }
}

impl AlgorithmRequest {
    pub fn from_python(request: &Bound<'_, PyAny>) -> PyResult<Self> {
        let field = |name: &str| request.getattr(name);
        let table = |end| -> PyResult<_> {
            let columns = field("columns")?.try_iter()?.map(|column| to_operand(&column?));
            Ok(TableRows::new(columns.collect::<PyResult<_>>()?, field("first")?.extract()?, end))
        };
        Ok(match request.get_type().name()?.to_str()? {
            "DescribeCaller" => Self::Caller(field("new_catalog")?.unbind()),
            "GetUndoLog" => Self::UndoLog(OwnedObject(Some(field("new_log")?.unbind()))),
            "IsOnLeader" => Self::IsOnLeader,
            "MayTerminate" => Self::MayTerminate(field("user")?.extract()?),
            "IsYielded" => Self::IsYielded(field("column")?.extract()?),
            "AwaitCommitted" => Self::AwaitCommitted,
            "Compute" => {
                let input = field("operation")?;
                let name = input.get_type().name()?;
                let operation = OPERATIONS.iter().find(|operation| name == operation.name);
                let operation =
                    operation.ok_or_else(|| PyTypeError::new_err(format!("unknown operation {name}")))?;
                let operands = operation.fields.iter().map(|(name, _)| to_operand(&input.getattr(*name)?));
                Self::Compute {
                    operation,
                    operands: operands.collect::<PyResult<_>>()?,
                    memory_bytes: field("memory_bytes")?.extract()?,
                    threads: field("threads")?.extract()?,
                    progress: Arc::clone(&field("gauge")?.cast::<ProgressGauge>()?.get().0),
                }
            }
            "EmitTable" => Self::Emit(Box::new(table(field("end")?.extract()?)?)),
            "EmitPaths" => Self::Emit(Box::new(PathRows::new(
                to_operand(&field("forest")?)?,
                field("is_traversal")?.extract()?,
                field("are_stored")?.extract()?,
            ))),
            "EmitLookup" => Self::Lookup(PropertyLookup {
                arguments: field("arguments")?
                    .try_iter()?
                    .map(|item| from_procedure(&item?))
                    .collect::<PyResult<_>>()?,
                ids: to_operand(&field("ids")?)?,
                members: field("members")?
                    .try_iter()?
                    .map(|item| to_operand(&item?))
                    .collect::<PyResult<_>>()?,
                values: to_operand(&field("values")?)?,
            }),
            "TakeBatch" => Self::Batch(table(None)?),
            name => return Err(PyTypeError::new_err(format!("unknown request {name}"))),
        })
    }

    /// `retained` holds the call arguments that stayed in the engine. They override operands with the same names.
    pub fn perform(
        self,
        retained: &[(Arc<str>, Value)],
        session: &SessionState,
        context: &mut dyn ProcedureContext,
    ) -> Result<AlgorithmStep, ExecError> {
        Ok(AlgorithmStep::Reply(match self {
            Self::Caller(catalog) => caller(catalog, session, context)?,
            Self::UndoLog(new) => undo_log(new, session, context),
            Self::IsOnLeader => AlgorithmReply::Value(is_on_leader(session, context)?.into()),
            Self::MayTerminate(user) => AlgorithmReply::Value(may_terminate(session, context, &user)?.into()),
            Self::IsYielded(column) => AlgorithmReply::Value(context.is_yielded(&column).into()),
            Self::AwaitCommitted => {
                await_committed(session, context).map(|()| AlgorithmReply::Value(Value::Null))?
            }
            Self::Emit(rows) => return Ok(AlgorithmStep::Rows(rows)),
            Self::Lookup(lookup) => return lookup.emit(context).map(AlgorithmStep::Rows),
            Self::Batch(mut table) => {
                let batch = table.take(WRITE_BATCH_VALUES);
                let count = AlgorithmReply::Value(Value::Integer(batch.len() as i64));
                let rows: Vec<Value> = batch.into_iter().map(Value::from).collect();
                AlgorithmReply::List(vec![
                    AlgorithmReply::Opaque(Opaque::new(&rows.into(), &Arc::default())),
                    count,
                ])
            }
            // The arrays outlive the statement, so they count toward the node's memory limit rather than the
            // statement's.
            Self::Compute { operation, mut operands, memory_bytes, threads, progress } => untracked(|| {
                for ((field, _), operand) in operation.fields.iter().zip(&mut operands) {
                    if let Some((_, value)) = retained.iter().find(|(name, _)| **name == **field) {
                        *operand = Operand::Value(value.clone());
                    }
                }
                let mut job = Computation::new(context, &progress, threads);
                job.grow_by(memory_bytes)?;
                let output = (operation.run)(&operands, &mut job)?;
                drop(job);
                AlgorithmReply::from_operand(output, session)
            })?,
        }))
    }
}

/// Returns the catalog, the user's read scope, the name of the database, the id and the name of the user, and the memory limit of
/// the node.
fn caller(
    catalog: Py<PyAny>,
    session: &SessionState,
    context: &dyn ProcedureContext,
) -> Result<AlgorithmReply, ExecError> {
    let security = context.caller().security;
    if security.is_on_system || session.database.is_composite() {
        let reason = "it needs a database with a graph. Choose one, for example with `USE neo4j`";
        return Err(ExecError::call_failed("procedure", &context.declaration().name, reason));
    }
    let scope = AlgorithmReply::Scope(ReadScope(security.read_scope()));
    let fields = [
        Value::String(Arc::clone(&session.database.name)),
        Value::String(security.user_id.clone().unwrap_or_default()),
        Value::String(security.user.clone().unwrap_or_default()),
        Value::Integer(session.node_context.memory.thresholds.limit.min(i64::MAX as u64).cast_signed()),
    ];
    let catalog = leader_state(session, context, || Arc::new(OwnedObject(Some(catalog))))?;
    Ok(AlgorithmReply::List(
        [AlgorithmReply::Shared(catalog), scope]
            .into_iter()
            .chain(fields.map(AlgorithmReply::Value))
            .collect(),
    ))
}

/// Returns the undo log of the transaction, the number of the query, and its [`samyama_exec::RunPosition`]. Every call begins with this.
fn undo_log(new: OwnedObject, session: &SessionState, context: &dyn ProcedureContext) -> AlgorithmReply {
    lookups::invalidate(context);
    let new = PythonUndoLog(Some(Arc::new(new)), Handle::current());
    let (log, query) = session.transaction.undo_log(Arc::new(new));
    let object = (&*log as &dyn Any).downcast_ref().and_then(|PythonUndoLog(object, _)| object.clone());
    let run = &context.caller().waits.run;
    run.set_undo(move || log.undo_statement());
    let log = object.map_or(AlgorithmReply::Value(Value::Null), |object| AlgorithmReply::Shared(object));
    let values = [Value::Integer(query.cast_signed()), run.begin_call().to_value()];
    AlgorithmReply::List([log].into_iter().chain(values.map(AlgorithmReply::Value)).collect())
}

impl AlgorithmReply {
    fn from_operand(operand: Operand, session: &SessionState) -> Result<Self, ExecError> {
        let (count, memory_bytes, type_name) = match operand {
            Operand::Value(value) => return Ok(Self::Value(value)),
            Operand::List(items) => {
                return items
                    .into_iter()
                    .map(|item| Self::from_operand(item, session))
                    .collect::<Result<_, _>>()
                    .map(Self::List);
            }
            Operand::Array(ref array) => (array.len(), array.memory_bytes(), array.type_name()),
            Operand::Adjacency(ref adjacency) => {
                (adjacency.relationship_count(), adjacency.memory_bytes(), "Adjacency")
            }
        };
        let _charge = session
            .memory
            .as_ref()
            .map(|memory| memory.reserve(Consumer::Projection, memory_bytes + ARRAY_OVERHEAD_BYTES))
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
            Self::List(items) => PyTuple::new(
                py,
                items.into_iter().map(|item| item.into_python(py)).collect::<PyResult<Vec<_>>>()?,
            )?
            .into_bound_py_any(py),
        }
    }
}
