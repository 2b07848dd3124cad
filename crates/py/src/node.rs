//! The Python class for a node.

use std::hint::black_box;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use pyo3::exceptions::{PyOSError, PyRuntimeError, PyValueError};
use pyo3::prelude::*;
use pyo3::types::PyDict;
use samyama_api::ConnectionInfo;
use samyama_base::panics::Fatal;
use samyama_config::Config;
use samyama_replica::catalog::DEFAULT_DATABASE;
use samyama_server::Node as ServerNode;
use samyama_session::node::databases::DatabaseLookup;
use samyama_session::run::ContainedSession;

use crate::backup::LoadedGraph;
use crate::convert::map_to_rust;
use crate::frontend::PythonFrontend;
use crate::panics::{catch_panic, detached};
use crate::procedures::{built_in, user_defined};
use crate::session::{Session, fork_error};

/// A running node: a server, or an embedded database if it has no listeners.
#[pyclass(frozen, module = "samyama._core")]
pub struct Node {
    inner: Arc<ServerNode>,
    /// The process that started the node. The node's threads do not survive a fork.
    process: u32,
}

impl Drop for Node {
    /// Stopping the node would join threads that a forked child does not have, so the child leaks a reference
    /// instead.
    fn drop(&mut self) {
        if std::process::id() != self.process {
            std::mem::forget(Arc::clone(&self.inner));
        }
    }
}

impl Node {
    fn check_process(&self) -> PyResult<()> {
        if std::process::id() == self.process { Ok(()) } else { Err(fork_error()) }
    }
}

#[pymethods]
impl Node {
    /// Starts a node. `config` is `samyama._engine.config.Settings` as JSON; an empty address disables its
    /// listener. `procedures` holds the initial procedures, as for `define_procedures`. `console` is the
    /// directory of console assets. Given a `samyama._engine.workers.compiler.CompilerPool`, the node
    /// compiles long and slow queries in worker processes.
    #[staticmethod]
    #[pyo3(signature = (config, procedures, console=None, compilers=None, *, read_only=false))]
    fn start(
        py: Python<'_>,
        config: &str,
        procedures: &Bound<'_, PyAny>,
        console: Option<PathBuf>,
        compilers: Option<Py<PyAny>>,
        read_only: bool,
    ) -> PyResult<Self> {
        let mut config =
            Config::from_json(config).map_err(|error| PyValueError::new_err(error.to_string()))?;
        (config.console, config.is_read_only) = (console, read_only);
        let (registry, frontend) = catch_panic(py, || {
            let registry = built_in(py)?;
            registry.define(user_defined(procedures)?).map_err(PyValueError::new_err)?;
            config.procedures_hash = procedures.getattr("hash")?.extract()?;
            config.metric_help =
                Arc::new(py.import("samyama._engine.observability.metrics")?.getattr("HELP")?.extract()?);
            Ok((registry, Arc::new(PythonFrontend::new(py, compilers)?)))
        })?;
        let started = detached(py, || ServerNode::start(&config, frontend, Arc::new(registry)))?;
        let inner = started.map_err(|error| PyOSError::new_err(error.to_string()))?;
        Ok(Self { inner: Arc::new(inner), process: std::process::id() })
    }

    /// Waits up to `timeout_s` for the node to stop. Returns False if it is still running. Raises OSError
    /// after a disk failure, ValueError if the cluster version is too new, and RuntimeError after any other failure.
    fn wait(&self, py: Python<'_>, timeout_s: f64) -> PyResult<bool> {
        let timeout = Duration::try_from_secs_f64(timeout_s)
            .map_err(|error| PyValueError::new_err(error.to_string()))?;
        match detached(py, || self.inner.wait(timeout))? {
            None => Ok(false),
            Some(Ok(())) => Ok(true),
            Some(Err(Fatal::Disk(reason))) => Err(PyOSError::new_err(reason)),
            Some(Err(Fatal::Outdated(reason))) => Err(PyValueError::new_err(reason)),
            Some(Err(Fatal::Internal(reason))) => Err(PyRuntimeError::new_err(reason)),
        }
    }

    /// Whether the node passes its liveness probe.
    #[getter]
    fn is_live(&self) -> bool {
        self.inner.node_context().lifecycle.liveness_failure().is_none()
    }

    /// Whether the log of `system` has no more than the initial membership, so that the node has no data.
    #[getter]
    fn is_empty(&self) -> bool {
        self.inner.node_context().cluster_status().last_log_index == 0
    }

    /// Stops the node. With `drain`, first lets open transactions finish and transfers leadership.
    fn stop(&self, py: Python<'_>, drain: bool) -> PyResult<()> {
        self.check_process()?;
        detached(py, || self.inner.stop(drain))
    }

    /// Serves an embedded database on loopback. Returns the Bolt and HTTP ports.
    fn listen(&self, py: Python<'_>, bolt_port: u16, http_port: u16) -> PyResult<[u16; 2]> {
        self.check_process()?;
        let listen = || self.inner.block_on(self.inner.listen(bolt_port, http_port), Duration::MAX, || ());
        let addresses =
            detached(py, listen)?.ok_or_else(|| PyRuntimeError::new_err("the database is closed"))?;
        Ok(addresses?.map(|address| address.port()))
    }

    /// Returns the host:port to which Bolt clients can connect, or None if the node does not listen.
    #[getter]
    fn bolt_address(&self) -> Option<String> {
        self.inner.addresses().bolt.map(|address| address.to_string())
    }

    #[getter]
    fn http_address(&self) -> Option<String> {
        self.inner.addresses().http.map(|address| address.to_string())
    }

    /// Replaces the user-defined procedures with a `samyama._engine.procedures.defined.Definitions`.
    fn define_procedures(&self, procedures: &Bound<'_, PyAny>) -> PyResult<()> {
        self.inner.node_context().define_procedures(user_defined(procedures)?).map_err(PyValueError::new_err)
    }

    /// For benchmarks: returns the mean time in nanoseconds to find the plan of a query that was run before,
    /// over `rounds` lookups. Returns None if no plan is found.
    fn plan_hit_ns(
        &self,
        py: Python<'_>,
        query: &str,
        parameters: &Bound<'_, PyDict>,
        rounds: u32,
    ) -> PyResult<Option<f64>> {
        let (query, parameters) = (Arc::<str>::from(query), map_to_rust(parameters)?);
        let DatabaseLookup::Open(database) = self.inner.node_context().database(DEFAULT_DATABASE) else {
            return Ok(None);
        };
        detached(py, || {
            let published = database.published();
            let started = Instant::now();
            for _ in 0..rounds.max(1) {
                black_box(database.plans.cached(&query, &parameters, &published.view)?);
            }
            Some(started.elapsed().as_nanos() as f64 / f64::from(rounds.max(1)))
        })
    }

    fn members(&self) -> PyResult<Vec<u64>> {
        self.check_process()?;
        Ok(self.inner.node_context().system().raft.status().members.iter().map(|member| member.id).collect())
    }

    /// Returns the committed graph of the default database.
    fn graph(&self) -> PyResult<LoadedGraph> {
        self.check_process()?;
        let DatabaseLookup::Open(database) = self.inner.node_context().database(DEFAULT_DATABASE) else {
            return Err(PyRuntimeError::new_err("the default database is not open"));
        };
        Ok(LoadedGraph(database.published().view.clone()))
    }

    /// Opens a session without a socket, which keeps `owner` alive.
    fn session(&self, owner: Py<PyAny>) -> PyResult<Session> {
        self.check_process()?;
        let info = ConnectionInfo {
            peer: None,
            version: (samyama_bolt::Version::NEWEST.major, samyama_bolt::Version::NEWEST.minor),
            utc_datetimes: true,
            user_agent: Arc::from("samyama-embedded"),
            routing: None,
            forwarded_by: None,
        };
        let session = ContainedSession::new(self.inner.backend().connect_embedded(info));
        Ok(Session::new(Arc::clone(&self.inner), session, self.process, owner))
    }
}

/// Returns the effective value of `limits.memory_bytes_max`.
#[pyfunction]
pub fn memory_limit_bytes(configured: u64) -> u64 {
    samyama_memory::limit_bytes(configured)
}
