//! The Python class for an in-process session. It wraps the same session type that Bolt clients use, but
//! converts rows to Python objects.

use std::sync::Arc;

use parking_lot::Mutex;
use pyo3::exceptions::{PyException, PyRuntimeError, PyValueError};
use pyo3::prelude::*;
use pyo3::types::PyDict;
use samyama_api::{Failure, PullReply, Session as _, TransactionOptions};
use samyama_graph::Value;
use samyama_server::Node as ServerNode;
use samyama_session::run::ContainedSession;

use crate::arrow::RowSink;
use crate::convert::{self, Collected, PullResult, to_exception};
use crate::panics::detached;
use crate::signals::run_interruptible;

/// The stack that the engine needs to walk the most deeply nested value on the caller's thread.
const STACK_BYTES_MIN: usize = 96 << 10;

/// A session. Concurrent calls are serialized.
#[pyclass(frozen, module = "samyama._core")]
pub struct Session {
    node: Arc<ServerNode>,
    session: Mutex<Option<ContainedSession>>,
    /// Interrupts the running call without waiting for it.
    interrupt: Arc<dyn Fn() + Send + Sync>,
    /// The process that opened the database.
    process: u32,
    _owner: Py<PyAny>,
}

impl Drop for Session {
    /// A forked child has no engine threads and may inherit locks that are never released, so it leaks the
    /// session and the node.
    fn drop(&mut self) {
        if std::process::id() != self.process {
            std::mem::forget(self.session.get_mut().take());
            std::mem::forget(Arc::clone(&self.node));
        }
    }
}

impl Session {
    pub fn new(node: Arc<ServerNode>, session: ContainedSession, process: u32, owner: Py<PyAny>) -> Self {
        let interrupt = session.interrupter();
        Self { node, session: Mutex::new(Some(session)), interrupt, process, _owner: owner }
    }

    fn check_process(&self) -> PyResult<()> {
        if std::process::id() == self.process { Ok(()) } else { Err(fork_error()) }
    }

    /// Runs `work` with the session, on the serving runtime and without the GIL. If a signal's handler raises
    /// an exception, interrupts `work` and returns the exception.
    fn with_session<T: Send>(
        &self,
        py: Python<'_>,
        work: impl AsyncFnOnce(&mut ContainedSession) -> Result<T, Failure> + Send,
    ) -> PyResult<T> {
        let done = self.if_open(py, work)?;
        done.ok_or_else(|| PyRuntimeError::new_err("the database or the session is closed"))
    }

    /// Returns the exception for a result that cannot be converted to Python objects.
    fn conversion_error(&self, py: Python<'_>, error: PyErr) -> PyErr {
        if !error.is_instance_of::<PyException>(py) {
            return error;
        }
        let cause = Failure::invalid_request(error.to_string());
        match self.with_session(py, async |session| Ok(session.delivery_failure(cause))) {
            Ok(failure) if failure.reports_commit() => {
                let committed = to_exception(py, &failure);
                committed.set_cause(py, Some(error));
                committed
            }
            _ => error,
        }
    }

    /// Like [`Session::with_session`], but returns None if the session or its database is closed.
    fn if_open<T: Send>(
        &self,
        py: Python<'_>,
        work: impl AsyncFnOnce(&mut ContainedSession) -> Result<T, Failure> + Send,
    ) -> PyResult<Option<T>> {
        self.check_process()?;
        let done = detached(py, || {
            let mut session = self.session.lock();
            let Some(session) = session.as_mut() else { return (None, None) };
            run_interruptible(&self.node, work(session), || (self.interrupt)())
        })?;
        match done {
            (_, Some(exception)) => Err(exception),
            (done, None) => done.transpose().map_err(|failure| to_exception(py, &failure)),
        }
    }
}

/// Returns the error for a call in a forked child.
pub fn fork_error() -> PyErr {
    PyRuntimeError::new_err("the database was opened before this process was forked: open it in the child")
}

pub fn read_options(options: Option<&Bound<'_, PyDict>>) -> PyResult<TransactionOptions> {
    let mut read = TransactionOptions::default();
    for (key, value) in options.into_iter().flatten() {
        match key.extract::<String>()?.as_str() {
            "bookmarks" => {
                read.bookmarks = value.extract::<Vec<String>>()?.into_iter().map(Arc::from).collect()
            }
            "timeout_ms" => read.timeout_ms = value.extract()?,
            "read_only" => read.read_only = value.extract()?,
            "database" => read.database = value.extract::<Option<String>>()?.map(Arc::from),
            "impersonated_user" => {
                read.impersonated_user = value.extract::<Option<String>>()?.map(Arc::from);
            }
            "metadata" => read.metadata = Arc::new(convert::map_to_rust(value.cast::<PyDict>()?)?),
            other => return Err(PyValueError::new_err(format!("unknown option `{other}`"))),
        }
    }
    Ok(read)
}

#[pymethods]
impl Session {
    /// Begins an explicit transaction. The options are `bookmarks`, `timeout_ms`, `read_only`, `database`,
    /// `impersonated_user` and `metadata`.
    fn begin(&self, py: Python<'_>, options: Option<&Bound<'_, PyDict>>) -> PyResult<()> {
        let options = read_options(options)?;
        self.with_session(py, async move |session| session.begin(options).await.map(|_| ()))
    }

    /// Compiles a statement and returns its column names and result id.
    fn run(
        &self,
        py: Python<'_>,
        query: &str,
        parameters: &Bound<'_, PyDict>,
        options: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<(Vec<String>, i64)> {
        convert::require_stack(STACK_BYTES_MIN, "the stack of this thread is too small to run a statement")?;
        let parameters = Arc::new(convert::map_to_rust(parameters)?);
        let options = options.map(|options| read_options(Some(options))).transpose()?;
        let query: Arc<str> = Arc::from(query);
        let reply =
            self.with_session(py, async move |session| session.run(query, parameters, options).await)?;
        Ok((reply.fields.iter().map(|field| field.to_string()).collect(), reply.qid.unwrap_or(-1)))
    }

    /// Returns up to `n` rows (all if None), plus the summary once the result is exhausted. If `into` is
    /// given, it receives the rows instead.
    fn pull<'py>(
        &self,
        py: Python<'py>,
        qid: i64,
        n: Option<u64>,
        discard: bool,
        into: Option<RowSink>,
    ) -> PyResult<PullResult<'py>> {
        let into = into.as_ref();
        let failed = |error| self.conversion_error(py, error);
        convert::require_stack(STACK_BYTES_MIN, "the stack of this thread is too small to fetch rows")
            .map_err(failed)?;
        let (collected, reply) = self.with_session(py, async move |session| {
            let mut collected = Collected::default();
            let qid = (qid >= 0).then_some(qid);
            let reply = match into {
                Some(mut sink) => session.pull(qid, n, discard, &mut sink).await?,
                None => session.pull(qid, n, discard, &mut collected).await?,
            };
            Ok((collected, reply))
        })?;
        let rows = convert::rows_to_python(py, &collected).map_err(failed)?;
        let summary = match reply {
            PullReply::HasMore => None,
            PullReply::Done(summary) => {
                Some(convert::plain_to_python(py, &Value::from(summary)).map_err(failed)?)
            }
        };
        Ok((rows, summary))
    }

    /// Commits the transaction. Returns the bookmark.
    fn commit(&self, py: Python<'_>) -> PyResult<String> {
        self.with_session(py, async |session| {
            session.commit(Value::Null).await.map(|reply| reply.bookmark.to_string())
        })
    }

    fn rollback(&self, py: Python<'_>) -> PyResult<()> {
        self.if_open(py, async |session| session.rollback().await).map(drop)
    }

    /// Interrupts the call running on another thread without waiting for it. All calls fail until `reset`.
    fn interrupt(&self) -> PyResult<()> {
        self.check_process()?;
        (self.interrupt)();
        Ok(())
    }

    /// Stops producing an abandoned result. Never blocks, because the garbage collector calls it. If another
    /// thread is using the session, the next statement drops the result instead.
    fn abandon(&self, qid: i64) {
        if std::process::id() == self.process
            && let Some(mut session) = self.session.try_lock()
            && let Some(session) = session.as_mut()
        {
            session.abandon((qid >= 0).then_some(qid));
        }
    }

    /// Drops all results and the transaction, and clears an interrupt. Waits for a running call. A closed session
    /// has nothing to drop.
    fn reset(&self, py: Python<'_>) -> PyResult<()> {
        let done = self.if_open(py, async |session| {
            session.reset().await;
            Ok(())
        });
        done.map(drop)
    }

    fn close(&self, py: Python<'_>) -> PyResult<()> {
        self.check_process()?;
        detached(py, || drop(self.session.lock().take()))
    }
}
