//! Converts panics to Python exceptions.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};

use pyo3::exceptions::PyRuntimeError;
use pyo3::prelude::*;

use crate::interpreter;

/// Runs `work` without the GIL. A panic becomes an exception.
pub fn detached<T: Send>(py: Python<'_>, work: impl FnOnce() -> T + Send) -> PyResult<T> {
    py.detach(|| catch_unwind(AssertUnwindSafe(work))).map_err(|panic| panic_to_exception(&*panic))
}

/// Runs a value conversion with the GIL held. A panic becomes a RuntimeError, because `except Exception` does
/// not catch PyO3's panic exception. This is unwind-safe: the partial result is dropped and the input is
/// read-only.
pub fn catch_panic<T>(py: Python<'_>, work: impl FnOnce() -> PyResult<T>) -> PyResult<T> {
    let done = interpreter::call_back(py, || catch_unwind(AssertUnwindSafe(work)));
    done.unwrap_or_else(|panic| Err(panic_to_exception(&*panic)))
}

fn panic_to_exception(panic: &(dyn Any + Send)) -> PyErr {
    let message = panic
        .downcast_ref::<&str>()
        .map(|text| (*text).to_owned())
        .or_else(|| panic.downcast_ref::<String>().cloned())
        .unwrap_or_else(|| "no message".into());
    PyRuntimeError::new_err(format!("the engine panicked, which is a bug: {message}"))
}
