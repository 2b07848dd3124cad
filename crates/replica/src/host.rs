//! The runtime abstraction for the writer, read indexes and view waiters: time, tasks, threads and
//! randomness.
//!
//! [`Tokio`] is the production host. `crates/sim` provides a deterministic one with virtual time, so code
//! below the session layer must not use tokio or the system clock directly
//! (`docs/architecture/simulation.md`).

use std::cell::Cell;
use std::pin::Pin;
use std::time::{Duration, Instant};

use futures_util::future::{Either, select};
use rand::RngExt;
use samyama_base::clock::now_ns;
use samyama_base::panics;
use samyama_base::ticks::TimeSlice;
use tokio::runtime::{Handle, RuntimeFlavor};

use crate::limits::WRITER_BUDGET;

pub type Boxed<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// The writer's runtime environment.
pub trait Host: Send + Sync + 'static {
    fn now(&self) -> Instant;
    /// Returns the time that statements see, in nanoseconds since the epoch, UTC.
    fn now_ns(&self) -> i128;
    /// Returns the seed for the random numbers of one statement.
    fn random(&self) -> u64;
    fn sleep_until(&self, at: Instant) -> Boxed<()>;
    fn spawn(&self, task: Boxed<()>);
    /// Yields to other ready tasks.
    fn yield_now(&self) -> Boxed<()>;
    /// Runs blocking work on a pool thread.
    fn spawn_blocking(&self, work: Box<dyn FnOnce() + Send>);
    /// Runs blocking work at a low priority. Any thread may call it, and shutdown does not wait for it.
    fn spawn_background(&self, work: Box<dyn FnOnce() + Send>);
    /// Delays the end of background work that is about to be repeated.
    fn pause(&self, time: Duration);
    /// Runs blocking work on this thread after migrating its other tasks.
    fn in_place(&self, work: &mut dyn FnMut());
    /// Returns the deadline for a statement starting now on the writer.
    fn budget(&self) -> Instant;
}

thread_local! {
    static PINS_TASKS: Cell<bool> = const { Cell::new(false) };
}

/// Makes [`Host::in_place`] block this thread without migrating its tasks, so that its runtime never gains a
/// thread.
pub fn pin_tasks_to_thread() {
    PINS_TASKS.set(true);
}

/// The production host.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tokio;

impl Host for Tokio {
    fn now(&self) -> Instant {
        tokio::time::Instant::now().into_std()
    }

    fn now_ns(&self) -> i128 {
        now_ns()
    }

    fn random(&self) -> u64 {
        rand::rng().random()
    }

    fn sleep_until(&self, at: Instant) -> Boxed<()> {
        Box::pin(tokio::time::sleep_until(at.into()))
    }

    fn spawn(&self, task: Boxed<()>) {
        tokio::spawn(task);
    }

    fn yield_now(&self) -> Boxed<()> {
        Box::pin(tokio::task::yield_now())
    }

    fn spawn_blocking(&self, work: Box<dyn FnOnce() + Send>) {
        tokio::task::spawn_blocking(work);
    }

    fn spawn_background(&self, work: Box<dyn FnOnce() + Send>) {
        let spawned = panics::spawn_thread("samyama-build", move || {
            lower_priority();
            work();
        });
        if let Err(error) = spawned {
            tracing::warn!(%error, "could not start a background thread; retrying after the next write");
        }
    }

    fn pause(&self, time: Duration) {
        std::thread::sleep(time);
    }

    fn in_place(&self, work: &mut dyn FnMut()) {
        match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
            Ok(RuntimeFlavor::MultiThread) if !PINS_TASKS.get() => tokio::task::block_in_place(work),
            _ => work(),
        }
    }

    fn budget(&self) -> Instant {
        Instant::now() + WRITER_BUDGET
    }
}

/// Lowers this thread's priority below statements and heartbeats. Linux only: elsewhere it would affect the
/// whole process.
fn lower_priority() {
    #[cfg(target_os = "linux")]
    {
        const BACKGROUND_NICENESS: i32 = 5;
        use rustix::process::{getpid, getpriority_process, setpriority_process};
        // Relative to the main thread, because threads inherit their parent's priority.
        let lowered = getpriority_process(Some(getpid()))
            .and_then(|normal| setpriority_process(None, normal + BACKGROUND_NICENESS));
        if let Err(error) = lowered {
            tracing::debug!(%error, "could not lower the priority of a background thread");
        }
    }
}

/// Calls [`Host::in_place`], and returns the result of `work`.
pub fn in_place<T>(host: &dyn Host, work: impl FnOnce() -> T) -> T {
    let (mut work, mut result) = (Some(work), None);
    host.in_place(&mut || result = work.take().map(|work| work()));
    result.unwrap_or_else(|| unreachable!("a host runs its work exactly once"))
}

/// Like [`Iterator::find_map`], but migrates this thread's other tasks after a time slice. The simulator has
/// no ticks.
pub fn find_in_place<T, F>(
    mut items: impl Iterator<Item = T>,
    mut test: impl FnMut(T) -> Option<F>,
) -> Option<F> {
    let slice = TimeSlice::start();
    while !slice.is_over() {
        if let Some(found) = test(items.next()?) {
            return Some(found);
        }
    }
    in_place(&Tokio, || items.find_map(test))
}

/// Returns the result of `work`, or None if it takes longer than `limit`.
pub async fn with_timeout<T>(host: &dyn Host, limit: Duration, work: impl Future<Output = T>) -> Option<T> {
    let work = std::pin::pin!(work);
    match select(work, host.sleep_until(host.now() + limit)).await {
        Either::Left((done, _)) => Some(done),
        Either::Right(((), _)) => None,
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn background_work_that_starts_more_keeps_its_priority() {
        let (sender, priorities) = mpsc::channel();
        let report = move || sender.send(rustix::process::getpriority_process(None)).expect("the test waits");
        Tokio.spawn_background(Box::new(move || {
            report();
            Tokio.spawn_background(Box::new(report));
        }));
        assert_eq!(priorities.recv(), priorities.recv());
    }
}
