//! Lets the threads of statements enter Python, and keeps them out of it while the interpreter shuts down.
//!
//! Python ends a thread that waits for the GIL during its shutdown by unwinding its stack. With Rust frames on that stack, the
//! process aborts.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::RwLock;
use pyo3::prelude::*;

/// After a fork, the lock may be held by threads that do not exist.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(2);

static IS_CLOSED: AtomicBool = AtomicBool::new(false);
/// Each thread holds this for reading while it is in Python.
static INSIDE: RwLock<()> = RwLock::new(());

/// Runs `work` with the GIL. Returns None if the interpreter is shutting down.
pub fn attach<T>(work: impl FnOnce(Python<'_>) -> T) -> Option<T> {
    let _inside = INSIDE.read();
    if IS_CLOSED.load(Ordering::SeqCst) { None } else { Python::try_attach(work) }
}

/// Waits until the engine's threads have left Python, and lets none enter again. Python calls this when it exits.
#[pyfunction]
pub fn close_interpreter(py: Python<'_>) {
    IS_CLOSED.store(true, Ordering::SeqCst);
    py.detach(|| drop(INSIDE.try_write_for(LEAVE_TIMEOUT)));
}
