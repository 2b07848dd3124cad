//! Calls the Cypher front end, `samyama.cypher.compile.compile`, from the planner's threads.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use pyo3::exceptions::PyBaseException;
use pyo3::prelude::*;
use pyo3::sync::MutexExt;
use pyo3::types::{PyBytes, PyDict, PyList};
use samyama_session::compile::frontend::{CompileError, CompileRequest, Frontend};

use crate::interpreter;

pyo3::create_exception!(samyama._core, Interrupted, PyBaseException, "This compilation has to end.");

/// Python's garbage collector is disabled while a text longer than this is compiled. The syntax tree has so
/// many objects that one run of the collector would stop every thread for longer than a short query may wait.
/// The tree has no cycles, so its memory is freed without the collector.
const LARGE_TEXT_BYTES: usize = 16 * 1024;

pub struct PythonFrontend {
    /// The function `samyama.cypher.compile.compile`.
    compile: Py<PyAny>,
    /// Python's module `gc`.
    gc: Py<PyModule>,
    /// The function `threading.get_ident`, which returns the id of the calling thread.
    thread: Py<PyAny>,
    /// The function `PyThreadState_SetAsyncExc`. It makes the thread with a given id raise an exception at
    /// its next step in Python.
    raise_in: Py<PyAny>,
    /// The function `samyama.cypher.compile.do_nothing`.
    do_nothing: Py<PyAny>,
    /// The running compilations. The lock is held while an exception is raised in a thread, so that it hits
    /// the compilation for which it is meant, or none.
    running: Mutex<Compilations>,
}

#[derive(Default)]
struct Compilations {
    by_number: HashMap<u64, CompilationThread>,
    /// The number of running compilations of large texts. The garbage collector is disabled while there are
    /// any.
    large: usize,
    /// Whether the garbage collector was enabled before it was disabled here.
    is_collecting: bool,
}

/// The thread on which a compilation runs, and whether an exception was raised in it.
struct CompilationThread {
    thread: u64,
    is_interrupted: bool,
}

impl PythonFrontend {
    /// Imports the front end now, so that an error in it is reported when the node starts.
    pub fn new(py: Python<'_>) -> PyResult<Self> {
        let module = py.import("samyama.cypher.compile")?;
        let ctypes = py.import("ctypes")?;
        let raise_in = ctypes.getattr("pythonapi")?.getattr("PyThreadState_SetAsyncExc")?;
        raise_in.setattr("argtypes", (ctypes.getattr("c_ulong")?, ctypes.getattr("py_object")?))?;
        Ok(Self {
            compile: module.getattr("compile")?.unbind(),
            gc: py.import("gc")?.unbind(),
            thread: py.import("threading")?.getattr("get_ident")?.unbind(),
            raise_in: raise_in.unbind(),
            do_nothing: module.getattr("do_nothing")?.unbind(),
            running: Mutex::default(),
        })
    }

    /// Locks the running compilations. While it waits for the lock, this thread releases the GIL, which the
    /// holder of the lock may need.
    fn running(&self, py: Python<'_>) -> MutexGuard<'_, Compilations> {
        self.running.lock_py_attached(py).unwrap_or_else(PoisonError::into_inner)
    }

    /// Compiles a text. `interrupt` can end this compilation, but not what runs on this thread after it.
    fn call(&self, py: Python<'_>, number: u64, request: &CompileRequest) -> PyResult<Vec<u8>> {
        let thread = self.thread.bind(py).call0()?.extract()?;
        let is_large = request.text.len() > LARGE_TEXT_BYTES;
        self.begin(py, number, CompilationThread { thread, is_interrupted: false }, is_large)?;
        let compiled = self.call_bare(py, request);
        let ended = self.end(py, number, is_large)?;
        if ended.is_some_and(|running| running.is_interrupted) {
            // The compilation may have ended before the thread has raised the exception. It is raised now,
            // because a thread does so when it enters a function. `PyThreadState_SetAsyncExc` could also remove
            // the exception, but then Python would look for it at every call in every thread from then on.
            drop(self.do_nothing.bind(py).call0());
        }
        compiled
    }

    fn begin(&self, py: Python<'_>, number: u64, running: CompilationThread, is_large: bool) -> PyResult<()> {
        let mut compilations = self.running(py);
        compilations.by_number.insert(number, running);
        if is_large {
            compilations.large += 1;
            if compilations.large == 1 {
                compilations.is_collecting = self.gc.bind(py).call_method0("isenabled")?.extract()?;
                self.gc.bind(py).call_method0("disable")?;
            }
        }
        Ok(())
    }

    fn end(&self, py: Python<'_>, number: u64, is_large: bool) -> PyResult<Option<CompilationThread>> {
        let mut compilations = self.running(py);
        if is_large {
            compilations.large -= 1;
            if compilations.large == 0 && compilations.is_collecting {
                self.gc.bind(py).call_method0("enable")?;
            }
        }
        Ok(compilations.by_number.remove(&number))
    }

    fn call_bare(&self, py: Python<'_>, request: &CompileRequest) -> PyResult<Vec<u8>> {
        let literals = PyList::new(py, &request.literals)?;
        let types = PyDict::new(py);
        for (name, class) in &request.parameter_types {
            types.set_item(name.as_ref(), *class)?;
        }
        let catalog = PyBytes::new(py, &request.catalog);
        let procedures = PyBytes::new(py, &request.procedures);
        let plan =
            self.compile.bind(py).call1((request.text.as_ref(), literals, types, catalog, procedures))?;
        Ok(plan.cast::<PyBytes>()?.as_bytes().to_vec())
    }

    fn raise(&self, py: Python<'_>, number: u64) -> PyResult<()> {
        let mut compilations = self.running(py);
        if let Some(running) = compilations.by_number.get_mut(&number) {
            running.is_interrupted = true;
            self.raise_in.bind(py).call1((running.thread, py.get_type::<Interrupted>()))?;
        }
        Ok(())
    }
}

impl Frontend for PythonFrontend {
    fn compile(&self, number: u64, request: &CompileRequest) -> Result<Vec<u8>, CompileError> {
        let attached = interpreter::attach(|py| {
            self.call(py, number, request).map_err(|error| of_exception(py, &error))
        });
        attached.unwrap_or_else(|| Err(CompileError::internal("the Python interpreter is shutting down")))
    }

    fn interrupt(&self, number: u64) {
        // An error can be ignored, because the caller repeats the interrupt as long as the compilation runs.
        // This runs no Python code, so it is allowed while the shutdown of the interpreter waits for the compilation.
        let _ = Python::try_attach(|py| self.raise(py, number));
    }

    fn is_closed(&self) -> bool {
        interpreter::is_closed()
    }
}

/// Converts an exception to a compile error. A `samyama.cypher.errors.CypherError` has everything that the
/// client is shown. Any other exception is a bug of the front end.
fn of_exception(py: Python<'_>, error: &PyErr) -> CompileError {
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
