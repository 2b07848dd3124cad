//! Raises exceptions in other Python threads.
//!
//! The garbage collector runs the finalizers of the host program on any thread. An exception would abort such a
//! finalizer and then be lost, so it is deferred until the collection has ended.

use parking_lot::Mutex;
use pyo3::exceptions::PyRuntimeError;
use pyo3::prelude::*;
use pyo3::sync::PyOnceLock;
use pyo3::types::PyType;

/// The garbage collection in progress. It is only locked while the GIL is held.
static COLLECTION: Mutex<Option<Collection>> = Mutex::new(None);

struct Collection {
    thread: u64,
    deferred: Option<Py<PyType>>,
}

struct Functions {
    get_ident: Py<PyAny>,
    /// `PyThreadState_SetAsyncExc`, which makes a thread raise an exception at its next instruction.
    set_async_exception: Py<PyAny>,
}

static FUNCTIONS: PyOnceLock<Functions> = PyOnceLock::new();

/// Starts to track the garbage collector. Must precede all other calls, and may be repeated.
pub fn prepare(py: Python<'_>) -> PyResult<()> {
    let (ctypes, threading) = (py.import("ctypes")?, py.import("threading")?);
    let raise = ctypes.getattr("pythonapi")?.getattr("PyThreadState_SetAsyncExc")?;
    raise.setattr("argtypes", (ctypes.getattr("c_ulong")?, ctypes.getattr("py_object")?))?;
    let get_ident = threading.getattr("get_ident")?.unbind();
    if FUNCTIONS.set(py, Functions { get_ident, set_async_exception: raise.unbind() }).is_ok() {
        let callback = wrap_pyfunction!(track_collection, py)?;
        py.import("gc")?.getattr("callbacks")?.call_method1("append", (callback,))?;
    }
    Ok(())
}

fn functions(py: Python<'_>) -> PyResult<&'static Functions> {
    FUNCTIONS.get(py).ok_or_else(|| PyRuntimeError::new_err("no node has been started"))
}

/// Returns the id by which [`interrupt_thread`] finds the calling thread.
pub fn current_thread(py: Python<'_>) -> PyResult<u64> {
    functions(py)?.get_ident.call0(py)?.extract(py)
}

/// Makes a thread raise an exception at its next instruction outside the garbage collector. Runs no Python code.
#[pyfunction]
pub fn interrupt_thread(thread: u64, exception: &Bound<'_, PyType>) -> PyResult<()> {
    if let Some(collection) = COLLECTION.lock().as_mut().filter(|collection| collection.thread == thread) {
        collection.deferred = Some(exception.clone().unbind());
        return Ok(());
    }
    let py = exception.py();
    functions(py)?.set_async_exception.call1(py, (thread, exception)).map(drop)
}

/// A member of `gc.callbacks`. One that is written in Python could be interrupted itself.
#[pyfunction]
fn track_collection(phase: &str, details: &Bound<'_, PyAny>) -> PyResult<()> {
    let py = details.py();
    let started = (phase == "start").then(|| current_thread(py)).transpose()?;
    let started = started.map(|thread| Collection { thread, deferred: None });
    let ended = std::mem::replace(&mut *COLLECTION.lock(), started);
    match ended {
        Some(Collection { thread, deferred: Some(exception) }) if phase == "stop" => {
            interrupt_thread(thread, exception.bind(py))
        }
        _ => Ok(()),
    }
}
