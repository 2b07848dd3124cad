//! Exposes Python functions as procedures.
//!
//! Each call runs on its own Python thread (`samyama._engine.procedures.host`) and sends requests to the
//! statement's thread. Python therefore never holds a reference to the graph, and the statement can finish
//! while the function is still running.

use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::types::PyCFunction;
use samyama_api::{RecordSink, codes, gql};
use samyama_exec::procedure::{Declaration, ProcedureContext, ProcedureRows, RowCursor};
use samyama_exec::{CompiledText, Entity, ExecError, InnerOutcome, Read};
use samyama_graph::{Map, Value};
use samyama_procedures::NamedQuery;
use samyama_replica::entities::GraphEntities;
use samyama_session::failures::intern;
use samyama_session::node::procedures::{ProcedureRegistry, SessionProcedure, Sessionless};
use samyama_session::node::resources::SessionState;
use samyama_session::run::relay::LeaderProcedure;

use crate::algorithms::{AlgorithmReply, AlgorithmRequest, AlgorithmStep};
use crate::convert::{Collected, Opaque, from_procedure, rows_to_python};
use crate::footprint::{Footprint, fits_in_engine};
use crate::{interpreter, lookups};

/// How often a statement checks for cancellation while waiting for its procedure.
const CANCEL_POLL_INTERVAL_S: f64 = 0.02;

const STREAM_BATCH_BYTES: usize = 256 * 1024;
/// A larger request is converted only after its memory is reserved.
const REQUEST_BYTES_FREE: usize = 256 * 1024;

/// Returns the registry of all built-in procedures, Rust and Python.
pub fn built_in(py: Python<'_>) -> PyResult<ProcedureRegistry> {
    let mut all = samyama_session::procedures::native();
    let host = py.import("samyama._engine.procedures.host")?;
    all.extend(named_queries(&host.call_method0("queries")?.extract::<Vec<u8>>()?)?);
    all.extend(from_entries(&host.call_method0("library")?, true)?);
    ProcedureRegistry::new(all).map_err(invalid)
}

/// Returns the user-defined procedures. `definitions` is a `samyama._engine.procedures.defined.Definitions`.
pub fn user_defined(definitions: &Bound<'_, PyAny>) -> PyResult<Vec<Arc<dyn SessionProcedure>>> {
    let mut all = named_queries(&definitions.getattr("queries")?.extract::<Vec<u8>>()?)?;
    all.extend(from_entries(&definitions.getattr("hosted")?, false)?);
    Ok(all)
}

/// Converts a list of `samyama._engine.procedures.host.Entry`.
fn from_entries(entries: &Bound<'_, PyAny>, is_built_in: bool) -> PyResult<Vec<Arc<dyn SessionProcedure>>> {
    let mut all = Vec::<Arc<dyn SessionProcedure>>::new();
    for entry in entries.try_iter()? {
        let (declaration, start, is_on_leader, engine_arguments): (Vec<u8>, _, bool, _) = entry?.extract()?;
        let declaration = rmp_serde::from_slice(&declaration).map_err(invalid)?;
        let procedure = Arc::new(PythonProcedure { declaration, start, engine_arguments, is_built_in });
        all.push(if is_on_leader { Arc::new(LeaderProcedure(procedure)) } else { procedure });
    }
    Ok(all)
}

/// Decodes procedures that are defined by queries.
fn named_queries(document: &[u8]) -> PyResult<Vec<Arc<dyn SessionProcedure>>> {
    let queries: Vec<NamedQuery> = rmp_serde::from_slice(document).map_err(invalid)?;
    Ok(queries.into_iter().map(|query| Arc::new(Sessionless(query)) as _).collect())
}

fn too_many_calls() -> ExecError {
    let reason = "Too many Python procedure calls are open on this node. Read their results, or try again.";
    ExecError::database_error(codes::NO_THREADS_AVAILABLE, gql::LIMIT_REACHED, reason)
}

fn invalid(error: impl ToString) -> PyErr {
    PyValueError::new_err(error.to_string())
}

struct PythonProcedure {
    declaration: Declaration,
    /// Takes the id of a session, the UUID of its database, and a function that returns whether the statement
    /// is cancelled. Returns a new `samyama._engine.procedures.host.Call`.
    start: Py<PyAny>,
    /// The arguments for which Python gets None.
    engine_arguments: Vec<String>,
    is_built_in: bool,
}

/// A `samyama._engine.procedures.host.Call`. Dropping it interrupts the function.
struct PythonCall {
    call: Py<PyAny>,
    session: Arc<SessionState>,
    /// The reply that resumes the function. None once it has returned.
    reply: Option<HostReply>,
    footprint: Footprint,
    stream: Option<(CompiledText, Box<dyn RowCursor>)>,
    /// Rows that the engine emits on the function's behalf before resuming it.
    emitted: Option<Box<dyn RowCursor>>,
    engine_arguments: Vec<(Arc<str>, Value)>,
    /// The size of the streamed rows that Python still references.
    held_bytes: Arc<AtomicUsize>,
    _permit: Option<Box<dyn Any + Send + Sync>>,
}

/// The counterpart of the classes in `samyama._engine.procedures.requests`.
enum HostRequest {
    Rows {
        rows: ProcedureRows,
        is_last: bool,
    },
    Columns(HostQuery),
    Run(HostQuery),
    Stream(HostQuery),
    /// The next batch of the open stream.
    Fetch,
    Commit(HostQuery),
    /// Python is about to allocate this many bytes for the statement.
    Allocate(usize),
    Call {
        name: String,
        arguments: Vec<Value>,
    },
    Algorithm(AlgorithmRequest),
    Fail(String),
    /// A failure with a specific status code.
    Reject(ExecError),
}

struct HostQuery {
    text: Arc<str>,
    parameters: Arc<Map>,
}

enum HostReply {
    Nothing,
    Table { columns: Vec<String>, rows: Collected },
    Opaque(Vec<Opaque>),
    Message(String),
    Committed(Option<i64>, Vec<(&'static str, u64)>),
    Algorithm(AlgorithmReply),
}

fn failed(context: &dyn ProcedureContext, reason: &str) -> ExecError {
    let Declaration { name, is_function, .. } = context.declaration();
    ExecError::call_failed(if *is_function { "function" } else { "procedure" }, name, reason)
}

fn in_python<T>(
    context: &dyn ProcedureContext,
    work: impl FnOnce(Python<'_>) -> PyResult<T>,
) -> Result<T, ExecError> {
    let result = interpreter::attach(|py| work(py).map_err(|error| failed(context, &error.to_string())));
    result.unwrap_or_else(|| Err(failed(context, "the Python interpreter is shutting down")))
}

impl SessionProcedure for PythonProcedure {
    fn declaration(&self) -> &Declaration {
        &self.declaration
    }

    fn open(
        &self,
        arguments: &[Value],
        session: &Arc<SessionState>,
        context: &mut dyn ProcedureContext,
    ) -> Result<Box<dyn RowCursor>, ExecError> {
        if let Some(rows) = lookups::cached(arguments, context) {
            return rows;
        }
        let (mut arguments, mut engine_arguments) = (arguments.to_vec(), Vec::new());
        for (field, argument) in self.declaration.arguments.iter().zip(&mut arguments) {
            if self.engine_arguments.iter().any(|name| *name == *field.name) {
                engine_arguments.push((Arc::clone(&field.name), std::mem::take(argument)));
            }
        }
        context.ensure_copy(std::slice::from_ref(&arguments))?;
        // Neither the writer nor a serving thread may wait for the interpreter.
        if !context.wait_limits().may_wait {
            return Err(ExecError::budget_exceeded());
        }
        // User calls must not starve administration commands. Commands run to completion, so the pool bounds
        // their number.
        let is_command = self.declaration.is_internal && self.declaration.mode.may_write();
        let scheduler = context.caller().resources.scheduler.as_ref().filter(|_| !is_command);
        let _permit =
            scheduler.map(|scheduler| scheduler.reserve_call().ok_or_else(too_many_calls)).transpose()?;
        let mut footprint = Footprint::new(self.is_built_in);
        let reply = Some(HostReply::table(&[], &[arguments], &mut footprint, context)?);
        let resources = context.caller().resources;
        let session_id = session.transaction.client_session();
        let cancel = context.wait_limits().cancel;
        // The call may open a socket to a worker process.
        samyama_base::directory::reserve_standard_streams();
        let call = in_python(context, |py| {
            let is_cancelled = PyCFunction::new_closure(py, None, None, move |_, _| cancel.is_raised())?;
            self.start.call1(py, (session_id, &*resources.database_uuid, is_cancelled))
        })?;
        Ok(Box::new(PythonCall {
            call,
            session: Arc::clone(session),
            reply,
            footprint,
            stream: None,
            emitted: None,
            engine_arguments,
            held_bytes: Arc::default(),
            _permit,
        }))
    }
}

impl HostQuery {
    fn compile(&self, context: &dyn ProcedureContext) -> Result<CompiledText, ExecError> {
        context.compile(&self.text, &self.parameters)
    }

    fn commit(&self, context: &dyn ProcedureContext) -> Result<HostReply, ExecError> {
        Ok(match context.commit(self.compile(context)?)? {
            InnerOutcome::Committed { first_column_sum, mut counters } => HostReply::Committed(
                first_column_sum,
                counters.by_name().into_iter().map(|(name, count)| (name, *count)).collect(),
            ),
            InnerOutcome::RolledBack(reason) => HostReply::Message(reason),
        })
    }
}

impl HostReply {
    /// Copies rows with the content of their nodes and relationships, and records these as read.
    fn table(
        columns: &[Arc<str>],
        values: &[Vec<Value>],
        footprint: &mut Footprint,
        context: &dyn ProcedureContext,
    ) -> Result<Self, ExecError> {
        context.ensure_copy(values)?;
        let entities = GraphEntities {
            graph: context.graph_for(Read::Names),
            uuid: &context.caller().resources.database_uuid,
        };
        let mut rows = Collected::default();
        values.iter().for_each(|row| rows.record(row, &entities));
        for id in rows.entities.nodes.keys().filter(|id| id.as_label().is_none()) {
            context.graph_for(Read::Content(Entity::Node(*id)));
        }
        for id in rows.entities.relationships.keys().filter(|id| id.as_pattern().is_none()) {
            context.graph_for(Read::Content(Entity::Relationship(*id)));
        }
        footprint.add_table(columns, &rows, context)?;
        Ok(Self::Table { columns: columns.iter().map(ToString::to_string).collect(), rows })
    }

    fn into_python(self, py: Python<'_>) -> PyResult<Bound<'_, PyAny>> {
        Ok(match self {
            Self::Nothing => py.None().into_bound(py),
            Self::Table { columns, rows } => {
                (columns, rows_to_python(py, &rows)?).into_pyobject(py)?.into_any()
            }
            Self::Opaque(values) => values.into_pyobject(py)?,
            Self::Committed(first_column_sum, counters) => {
                (first_column_sum, counters).into_pyobject(py)?.into_any()
            }
            Self::Algorithm(reply) => reply.into_python(py)?,
            Self::Message(text) => text.into_pyobject(py)?.into_any(),
        })
    }
}

impl HostRequest {
    fn from_python(request: &Bound<'_, PyAny>) -> PyResult<Self> {
        let field = |name: &str| request.getattr(name);
        let values = |list: &Bound<'_, PyAny>| list.try_iter()?.map(|item| from_procedure(&item?)).collect();
        let query = || match from_procedure(&field("parameters")?)? {
            Value::Map(parameters) => {
                Ok(HostQuery { text: field("query")?.extract::<String>()?.into(), parameters })
            }
            _ => Err(invalid("the parameters of a query must be a dictionary")),
        };
        Ok(match request.get_type().name()?.to_str()? {
            "Yield" => Self::Rows {
                rows: field("rows")?.try_iter()?.map(|row| values(&row?)).collect::<PyResult<_>>()?,
                is_last: field("is_last")?.extract()?,
            },
            "Columns" => Self::Columns(query()?),
            "Run" => Self::Run(query()?),
            "OpenStream" => Self::Stream(query()?),
            "Fetch" => Self::Fetch,
            "Allocate" => Self::Allocate(field("size_bytes")?.extract()?),
            "Commit" => Self::Commit(query()?),
            "CallProcedure" => {
                Self::Call { name: field("name")?.extract()?, arguments: values(&field("arguments")?)? }
            }
            "Fail" => {
                let message: String = field("message")?.extract()?;
                match field("status")?.extract::<Option<(String, String)>>()? {
                    Some((code, status)) => {
                        Self::Reject(ExecError::database_error(intern(&code), intern(&status), message))
                    }
                    None => Self::Fail(message),
                }
            }
            _ => Self::Algorithm(AlgorithmRequest::from_python(request)?),
        })
    }
}

impl PythonCall {
    /// Returns the next rows of the open stream. Those that the function still holds count towards the memory of the statement.
    fn fetch(&mut self, context: &mut dyn ProcedureContext) -> Result<HostReply, ExecError> {
        let (mut rows, held_before) = (Vec::new(), self.held_bytes.load(Ordering::Relaxed));
        while let Some((query, cursor)) = &mut self.stream
            && self.held_bytes.load(Ordering::Relaxed) < held_before + STREAM_BATCH_BYTES
        {
            let Some(batch) = cursor.next(context)? else {
                self.stream = None;
                break;
            };
            context.ensure_copy(&batch)?;
            let as_map = |row: Vec<Value>| Map::from_pairs(query.fields.iter().cloned().zip(row)).into();
            rows.extend(batch.into_iter().map(|row| Opaque::new(&as_map(row), &self.held_bytes)));
            context.ensure_memory(self.held_bytes.load(Ordering::Relaxed))?;
        }
        Ok(HostReply::Opaque(rows))
    }

    /// Sends a reply, and waits for the next request as long as the statement may run.
    fn exchange(&self, reply: HostReply, context: &dyn ProcedureContext) -> Result<HostRequest, ExecError> {
        let (mut reply, mut oversized, mut covered_bytes) =
            (Some(reply), None::<Py<PyAny>>, REQUEST_BYTES_FREE);
        loop {
            context.check()?;
            let received = in_python(context, |py| {
                if let Some(reply) = reply.take() {
                    self.call.call_method1(py, "reply", (reply.into_python(py)?,))?;
                }
                let request = match oversized.take() {
                    Some(request) => request.into_bound(py),
                    None => self.call.bind(py).call_method1("next_request", (CANCEL_POLL_INTERVAL_S,))?,
                };
                if !fits_in_engine(&request, covered_bytes) {
                    oversized = Some(request.unbind());
                    return Ok(None);
                }
                (!request.is_none()).then(|| HostRequest::from_python(&request)).transpose()
            });
            if let Some(request) = received? {
                return Ok(request);
            }
            // A reservation may wait for other statements, so it is made without the GIL.
            if oversized.is_some() {
                covered_bytes *= 2;
                context.ensure_memory(covered_bytes)?;
            }
        }
    }
}

impl RowCursor for PythonCall {
    fn next(&mut self, context: &mut dyn ProcedureContext) -> Result<Option<ProcedureRows>, ExecError> {
        loop {
            if let Some(rows) =
                self.emitted.as_mut().map(|cursor| cursor.next(context)).transpose()?.flatten()
            {
                return Ok(Some(rows));
            }
            self.emitted = None;
            let Some(reply) = self.reply.take() else { break };
            self.reply = Some(match self.exchange(reply, context)? {
                HostRequest::Rows { rows, is_last } => {
                    self.reply = (!is_last).then_some(HostReply::Nothing);
                    return Ok(Some(rows));
                }
                HostRequest::Columns(query) => {
                    HostReply::table(&query.compile(context)?.fields, &[], &mut self.footprint, context)?
                }
                HostRequest::Run(query) => {
                    let query = query.compile(context)?;
                    HostReply::table(
                        &query.fields,
                        &context.fetch_all(&query)?,
                        &mut self.footprint,
                        context,
                    )?
                }
                HostRequest::Stream(_) if self.stream.is_some() => {
                    return Err(failed(context, "it did not consume its previous stream"));
                }
                HostRequest::Stream(query) => {
                    let query = query.compile(context)?;
                    let cursor = context.query(&query)?;
                    self.stream = Some((query, cursor));
                    HostReply::Nothing
                }
                HostRequest::Fetch => self.fetch(context)?,
                HostRequest::Allocate(bytes) => {
                    self.footprint.add(bytes, context).map(|()| HostReply::Nothing)?
                }
                HostRequest::Commit(query) => query.commit(context)?,
                HostRequest::Call { name, arguments } => {
                    let callee = context.caller().resources.procedure(&name);
                    let callee = callee.ok_or_else(|| ExecError::procedure_not_found(&name))?;
                    let columns: Vec<_> =
                        callee.declaration().columns.iter().map(|column| Arc::clone(&column.name)).collect();
                    let rows = context.call_procedure(&*callee, &arguments)?;
                    HostReply::table(&columns, &rows, &mut self.footprint, context)?
                }
                HostRequest::Algorithm(request) => {
                    match request.perform(&self.engine_arguments, &self.session, context)? {
                        AlgorithmStep::Reply(reply) => HostReply::Algorithm(reply),
                        AlgorithmStep::Rows(cursor) => {
                            self.emitted = Some(cursor);
                            HostReply::Nothing
                        }
                    }
                }
                HostRequest::Reject(error) => return Err(error),
                HostRequest::Fail(reason) => return Err(failed(context, &reason)),
            });
            context.step()?;
        }
        self.close(context);
        Ok(None)
    }

    fn close(&mut self, context: &mut dyn ProcedureContext) {
        if let Some((_, mut cursor)) = self.stream.take() {
            cursor.close(context);
        }
    }
}

impl Drop for PythonCall {
    fn drop(&mut self) {
        if let Some(Err(error)) = interpreter::attach(|py| self.call.call_method0(py, "close")) {
            tracing::warn!(%error, "a Python procedure could not be interrupted");
        }
    }
}
