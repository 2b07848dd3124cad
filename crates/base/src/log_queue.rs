//! Writes logs on background threads, so that a full pipe or a stalled disk never blocks a node (decision 0910).
//!
//! Each destination has a queue that is bounded in bytes. A line that does not fit, or cannot be written, is dropped and counted.

use std::collections::VecDeque;
use std::io::{self, Write};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Condvar, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::allocator::untracked;

const QUEUED_BYTES_MAX: usize = 4 << 20;
/// Memory overhead per queued line.
const LINE_OVERHEAD_BYTES: usize = 96;
/// Maximum time to wait for a flush.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);
/// The thread of a queue exits after this time without a line.
const IDLE_TIMEOUT: Duration = Duration::from_millis(100);

/// The queue of the standard error stream.
pub static STDERR: LazyLock<Arc<LogQueue>> = LazyLock::new(Arc::default);

type WriteLine = Box<dyn FnOnce() -> io::Result<()> + Send>;

/// The pending writes to one destination. It uses the locks of `std`, because those of `parking_lot` do not survive a fork.
#[derive(Default)]
pub struct LogQueue {
    state: Mutex<QueueState>,
    changed: Condvar,
    dropped_lines: AtomicU64,
}

#[derive(Default)]
struct QueueState {
    lines: VecDeque<(usize, WriteLine)>,
    /// Includes the line that is being written.
    bytes: usize,
    /// The process in which the thread runs, if there is one.
    writer: Option<u32>,
}

impl LogQueue {
    fn lock(&self) -> MutexGuard<'_, QueueState> {
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        if state.writer.is_some_and(|process| process != std::process::id()) {
            // A forked child has no such thread, and its parent writes these lines.
            *state = QueueState::default();
        }
        state
    }

    /// Queues a function that writes one line of `bytes` bytes. Never waits for the destination.
    pub fn push(self: &Arc<Self>, bytes: usize, write: impl FnOnce() -> io::Result<()> + Send + 'static) {
        let (mut state, bytes) = (self.lock(), bytes + LINE_OVERHEAD_BYTES);
        // One oversized line is accepted, so that a client cannot hide an event by making it large.
        if state.bytes < QUEUED_BYTES_MAX {
            state.bytes += bytes;
            state.lines.push_back((bytes, Box::new(write)));
        } else {
            self.dropped_lines.fetch_add(1, Ordering::Relaxed);
        }
        if state.writer.is_none() {
            let queue = Arc::clone(self);
            let spawned =
                std::thread::Builder::new().name("samyama-logging".into()).spawn(move || queue.drain());
            state.writer = spawned.is_ok().then(std::process::id);
        }
        drop(state);
        self.changed.notify_all();
    }

    fn drain(&self) {
        loop {
            let waited =
                self.changed.wait_timeout_while(self.lock(), IDLE_TIMEOUT, |state| state.lines.is_empty());
            let (mut state, _) = waited.unwrap_or_else(PoisonError::into_inner);
            let Some((bytes, write)) = state.lines.pop_front() else {
                *state = QueueState::default();
                return;
            };
            drop(state);
            if write().is_err() {
                self.dropped_lines.fetch_add(1, Ordering::Relaxed);
            }
            self.lock().bytes -= bytes;
            self.changed.notify_all();
        }
    }

    /// Waits until the queue is empty, but only briefly. Call it before the process exits.
    pub fn flush(&self) {
        drop(self.changed.wait_timeout_while(self.lock(), FLUSH_TIMEOUT, |state| state.bytes > 0));
    }

    pub fn queued_bytes(&self) -> u64 {
        self.lock().bytes as u64
    }

    pub fn dropped_lines(&self) -> u64 {
        self.dropped_lines.load(Ordering::Relaxed)
    }
}

/// Queues complete lines for the standard error stream.
pub fn write_stderr(lines: &[u8]) {
    // Another thread frees the copy, so it must not count as memory of a running statement.
    untracked(|| {
        let lines = lines.to_vec();
        STDERR.push(lines.len(), move || io::stderr().write_all(&lines));
    });
}

/// Adapts [`write_stderr`] to `tracing`, which writes each event with one call.
pub struct QueuedStderr;

impl Write for QueuedStderr {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        write_stderr(line);
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
