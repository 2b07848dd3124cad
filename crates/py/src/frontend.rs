//! Calls the Cypher front end, `samyama._cypher.compile.compile`, from the planner's threads: in this process or in a worker.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use pyo3::exceptions::PyBaseException;
use pyo3::prelude::*;
use pyo3::sync::MutexExt;
use pyo3::types::{PyBytes, PyCFunction, PyDict, PyList, PyTuple};
use samyama_exec::CancelFlag;
use samyama_session::compile::frontend::{CompileError, CompileRequest, Frontend};

use crate::interpreter;
use crate::interrupts::{self, current_thread, interrupt_thread};

pyo3::create_exception!(samyama._core, Interrupted, PyBaseException, "The compilation was cancelled.");

pub struct PythonFrontend {
    /// The function `samyama._cypher.compile.compile`.
    compile: Py<PyAny>,
    /// The `samyama._engine.workers.compiler.CompilerPool` of a server.
    workers: Option<Py<PyAny>>,
    /// The function `samyama._cypher.compile.do_nothing`.
    do_nothing: Py<PyAny>,
    /// The running compilations. The lock is held while raising an exception in a thread, so that it cannot
    /// hit the wrong compilation.
    running: Mutex<Compilations>,
}

type Compilations = HashMap<u64, CompilationThread>;

/// The thread on which a compilation runs, and whether an exception was raised in it.
struct CompilationThread {
    thread: u64,
    is_interrupted: bool,
}

impl PythonFrontend {
    /// Imports the front end now, so that an error in it is reported when the node starts.
    pub fn new(py: Python<'_>, workers: Option<Py<PyAny>>) -> PyResult<Self> {
        let module = py.import("samyama._cypher.compile")?;
        interrupts::prepare(py)?;
        Ok(Self {
            compile: module.getattr("compile")?.unbind(),
            workers,
            do_nothing: module.getattr("do_nothing")?.unbind(),
            running: Mutex::default(),
        })
    }

    /// Locks the running compilations. While it waits for the lock, this thread releases the GIL, which the
    /// holder of the lock may need.
    fn running(&self, py: Python<'_>) -> MutexGuard<'_, Compilations> {
        self.running.lock_py_attached(py).unwrap_or_else(PoisonError::into_inner)
    }

    /// Compiles a query. `interrupt` can cancel this compilation but not later work on the thread.
    fn call(&self, py: Python<'_>, id: u64, request: &CompileRequest) -> PyResult<Vec<u8>> {
        let thread = current_thread(py)?;
        let arguments = arguments(py, request)?;
        self.running(py).insert(id, CompilationThread { thread, is_interrupted: false });
        let compiled = self.compile.bind(py).call1(arguments);
        let ended = self.running(py).remove(&id);
        if ended.is_some_and(|running| running.is_interrupted) {
            // The compilation may have finished with the exception still pending. Entering a Python function
            // triggers it. `PyThreadState_SetAsyncExc` could clear it instead, but Python would then keep
            // checking for it on every call in every thread.
            drop(self.do_nothing.bind(py).call0());
        }
        document(&compiled?)
    }

    fn raise(&self, py: Python<'_>, id: u64) -> PyResult<()> {
        let mut compilations = self.running(py);
        if let Some(running) = compilations.get_mut(&id) {
            running.is_interrupted = true;
            interrupt_thread(running.thread, &py.get_type::<Interrupted>())?;
        }
        Ok(())
    }
}

impl Frontend for PythonFrontend {
    fn compile(&self, id: u64, request: &CompileRequest) -> Result<Vec<u8>, CompileError> {
        in_python(|py| self.call(py, id, request))
    }

    fn compile_slow(
        &self,
        id: u64,
        request: &CompileRequest,
        memory_bytes_max: usize,
        cancel: &CancelFlag,
    ) -> Result<Option<Vec<u8>>, CompileError> {
        let Some(workers) = &self.workers else { return self.compile(id, request).map(Some) };
        let cancel = cancel.clone();
        in_python(|py| {
            let is_cancelled = PyCFunction::new_closure(py, None, None, move |_, _| cancel.is_raised())?;
            let plan = workers
                .bind(py)
                .call_method1("compile", (arguments(py, request)?, memory_bytes_max, is_cancelled))?;
            (!plan.is_none()).then(|| document(&plan)).transpose()
        })
    }

    fn interrupt(&self, id: u64) {
        // An error can be ignored, because the caller repeats the interrupt as long as the compilation runs.
        // This runs no Python code, so it is allowed while the shutdown of the interpreter waits for the compilation.
        let _ = Python::try_attach(|py| self.raise(py, id));
    }

    fn is_closed(&self) -> bool {
        interpreter::is_closed()
    }
}

fn in_python<T>(work: impl FnOnce(Python<'_>) -> PyResult<T>) -> Result<T, CompileError> {
    let attached = interpreter::attach(|py| work(py).map_err(|error| to_compile_error(py, &error)));
    attached.unwrap_or_else(|| Err(CompileError::internal("the Python interpreter is shutting down")))
}

/// Returns the arguments of `samyama._cypher.compile.compile`.
fn arguments<'py>(py: Python<'py>, request: &CompileRequest) -> PyResult<Bound<'py, PyTuple>> {
    let literals = PyList::new(py, &request.literals)?;
    let types = PyDict::new(py);
    for (name, class) in &request.parameter_types {
        types.set_item(name.as_ref(), *class)?;
    }
    let catalog = PyBytes::new(py, &request.catalog);
    let procedures = PyBytes::new(py, &request.procedures);
    (request.text.as_ref(), literals, types, catalog, procedures).into_pyobject(py)
}

fn document(plan: &Bound<'_, PyAny>) -> PyResult<Vec<u8>> {
    Ok(plan.cast::<PyBytes>()?.as_bytes().to_vec())
}

/// Converts an exception to a compile error. A `samyama._cypher.errors.CypherError`, whether local or from a
/// worker, carries all client-visible details. Any other exception is a front-end bug.
fn to_compile_error(py: Python<'_>, error: &PyErr) -> CompileError {
    let value = error.value(py);
    let text = |name: &str| value.getattr(name).and_then(|v| v.extract::<String>()).unwrap_or_default();
    let number = |name: &str| value.getattr(name).and_then(|v| v.extract::<i64>()).unwrap_or_default();
    let code = text("code");
    if !code.starts_with("Neo.") {
        let kind = error.get_type(py).name().map(|name| name.to_string()).unwrap_or_default();
        return CompileError::internal(format!(
            "the planner failed on this query, which is a bug: {kind}: {value}"
        ));
    }
    CompileError {
        code: code.into(),
        gql_status: text("gql_status").into(),
        error_type: text("error_type").into(),
        phase: text("phase").into(),
        detail: text("detail").into(),
        message: text("message").into(),
        offset: number("offset"),
        line: number("line"),
        column: number("column"),
    }
}
