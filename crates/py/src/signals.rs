//! Lets Ctrl-C interrupt a call into Rust.
//!
//! Python runs signal handlers on the main thread, so none can run while that thread is blocked in Rust.
//! Blocking calls therefore poll for signals.

use std::pin::pin;
use std::time::Duration;

use pyo3::prelude::*;
use samyama_server::Node;
use tokio::runtime::Runtime;

/// How often a waiting call lets Python's signal handlers run.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Runs `work` on this thread. If a signal handler raises, calls `interrupt` once and waits for `work` to
/// finish. Returns the result (None if the node stopped) and the exception, if any.
///
/// The handler runs outside of the node's runtime, because it may close the database or run a statement.
pub fn run_interruptible<T>(
    node: &Node,
    work: impl Future<Output = T>,
    interrupt: impl Fn(),
) -> (Option<T>, Option<PyErr>) {
    let mut exception = None;
    let result = node.block_on(work, POLL_INTERVAL, || {
        if exception.is_none() {
            exception = poll_signals().inspect(|_| interrupt());
        }
    });
    (result, exception)
}

/// Runs `work`. If a signal's handler raises an exception, drops `work` and returns the exception.
///
/// As in [`run_interruptible`], the handler runs outside the runtime.
pub fn unless_interrupted<T>(runtime: &Runtime, work: impl Future<Output = T>) -> PyResult<T> {
    let mut work = pin!(work);
    loop {
        match runtime.block_on(async { tokio::time::timeout(POLL_INTERVAL, work.as_mut()).await }) {
            Ok(result) => return Ok(result),
            Err(_) => poll_signals().map_or(Ok(()), Err)?,
        }
    }
}

fn poll_signals() -> Option<PyErr> {
    Python::try_attach(|py| py.check_signals())?.err()
}
