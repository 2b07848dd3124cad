//! Keeps Rust code from running Python code while the interpreter shuts down.
//!
//! Python blocks a thread forever if it waits for the GIL during shutdown, with whatever locks it holds. This
//! affects engine threads and the application's daemon threads.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use pyo3::prelude::*;

/// After a fork, [`ACTIVE_CALLS`] may count threads that do not exist.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);
const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(1);

static IS_CLOSED: AtomicBool = AtomicBool::new(false);
/// The number of threads on which Rust code may be calling Python code.
static ACTIVE_CALLS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    /// Whether this thread is already counted in [`ACTIVE_CALLS`], or is the one that shuts the interpreter
    /// down.
    static IS_ADMITTED: Cell<bool> = const { Cell::new(false) };
}

/// Counts this thread in [`ACTIVE_CALLS`] until it is dropped.
struct Admission;

impl Admission {
    fn new() -> Self {
        ACTIVE_CALLS.fetch_add(1, Ordering::SeqCst);
        IS_ADMITTED.set(true);
        Self
    }
}

impl Drop for Admission {
    fn drop(&mut self) {
        IS_ADMITTED.set(false);
        ACTIVE_CALLS.fetch_sub(1, Ordering::SeqCst);
    }
}

/// Runs `work`, delaying shutdown until it returns. Returns None if shutdown has begun.
fn with_admission<T>(work: impl FnOnce() -> T) -> Option<T> {
    if IS_ADMITTED.get() {
        return Some(work());
    }
    let _admission = Admission::new();
    (!is_closed()).then(work)
}

pub fn is_closed() -> bool {
    IS_CLOSED.load(Ordering::SeqCst)
}

/// Runs `work` with the GIL on an engine thread. Returns None if the interpreter is shutting down.
pub fn attach<T>(work: impl FnOnce(Python<'_>) -> T) -> Option<T> {
    with_admission(|| Python::try_attach(work)).flatten()
}

/// Runs `work`, which calls Python code, on an application thread. If the interpreter is shutting down, this
/// is a daemon thread. It then sleeps until the process exits, as it would in Python 3.14.
pub fn call_back<T>(py: Python<'_>, work: impl FnOnce() -> T) -> T {
    if let Some(result) = with_admission(work) {
        return result;
    }
    loop {
        py.detach(thread::park);
    }
}

/// Waits for all other threads to return from their calls into Python and blocks new calls. Runs at
/// interpreter exit.
#[pyfunction]
pub fn close_interpreter(py: Python<'_>) {
    IS_ADMITTED.set(true);
    IS_CLOSED.store(true, Ordering::SeqCst);
    let deadline = Instant::now() + EXIT_TIMEOUT;
    py.detach(|| {
        while ACTIVE_CALLS.load(Ordering::SeqCst) > 0 && Instant::now() < deadline {
            thread::sleep(EXIT_POLL_INTERVAL);
        }
    });
}
