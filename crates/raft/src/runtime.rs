//! The runtime on which consensus runs: time, tasks, random numbers and threads. Disk and network are
//! separate traits.
//!
//! Tasks, timers and random numbers come from openraft's own runtime trait, so that openraft and this crate
//! use the same time. [`Tokio`] is the runtime in production. `crates/sim` has a runtime with one thread and
//! virtual time, in which the same seed gives the same run. For this reason, code that a simulation runs must
//! not use `tokio::time`, `tokio::spawn`, `tokio::fs`, `Instant::now`, an unbiased `select!` or
//! `tokio::sync::watch`, and must not depend on the order of a `HashMap`
//! (`docs/architecture/simulation.md`).

use std::fmt::Debug;
use std::io;
use std::time::{Duration, Instant};

use openraft::AsyncRuntime;
use samyama_base::clock;
use samyama_base::panics::{self, Fatal};
use tokio::sync::oneshot;

use crate::log::WriterLoop;

/// The runtime of a member: openraft's runtime, and the work that needs its own thread in production.
pub trait Runtime: Debug + Clone + Copy + Default + Eq + Ord + Send + Sync + 'static {
    /// openraft's runtime: tasks, timers and random numbers.
    type Rt: AsyncRuntime;

    /// Returns the time of the monotonic clock that `Rt`'s timers follow.
    fn now() -> Instant;

    /// Returns the time of a clock that keeps running during system suspend. Only differences count. The
    /// clocks of two nodes may run at slightly different rates.
    fn lease_clock() -> Duration;

    /// Returns the system clock, as the time since the Unix epoch.
    fn system_time() -> Duration;

    /// Publishes other clocks, as their times at which [`Runtime::lease_clock`] was zero.
    fn set_epochs(epochs: clock::Epochs);

    /// Runs long work that must not delay consensus, for example building or reading a snapshot.
    fn offload(work: Box<dyn FnOnce() + Send>);

    /// Runs work that must not delay consensus, but for which clients wait. It has the usual priority, and starts soon.
    fn run_on_pool(work: Box<dyn FnOnce() + Send>);

    /// Runs the log's writer until the log is closed or dropped. `is_standalone` indicates whether the node
    /// knows of no other member.
    fn run_writer(writer: WriterLoop, is_standalone: impl Fn() -> bool + Send + Sync + 'static);
}

/// Runs `work` with [`Runtime::offload`] and returns its result. A panic in `work` is contained. That is safe
/// because `work` owns what it uses, which is dropped with it, and because a file that it writes has a
/// temporary name until the file is complete.
///
/// # Errors
/// When `work` panicked, or no thread could be started for it.
pub(crate) async fn offloaded<T: Runtime, R: Send + 'static>(
    work: impl FnOnce() -> R + Send + 'static,
) -> io::Result<R> {
    let (sender, receiver) = oneshot::channel();
    T::offload(Box::new(move || drop(sender.send(panics::contained(work)))));
    match receiver.await {
        Ok(Ok(done)) => Ok(done),
        Ok(Err(id)) => Err(io::Error::other(format!("internal error; see {id} in the server log"))),
        Err(_) => Err(io::Error::other("could not start a thread for a blocking task")),
    }
}

/// Runs `work` with [`Runtime::run_on_pool`] and returns its result. A panic in `work` is not contained.
///
/// # Errors
/// When `work` panicked, or the runtime is being shut down.
pub(crate) async fn pooled<T: Runtime, R: Send + 'static>(
    work: impl FnOnce() -> R + Send + 'static,
) -> io::Result<R> {
    let (sender, receiver) = oneshot::channel();
    T::run_on_pool(Box::new(move || drop(sender.send(work()))));
    receiver.await.map_err(|_| io::Error::other("a background task ended without a result"))
}

/// The niceness of threads that run offloaded work, so that building a snapshot does not slow down writes.
#[cfg(target_os = "linux")]
const OFFLOADED_NICENESS: i32 = 5;

/// The runtime in production: tokio, and a new thread for each offloaded job.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tokio;

impl Runtime for Tokio {
    type Rt = openraft_rt_tokio::TokioRuntime;

    fn now() -> Instant {
        Instant::now()
    }

    fn lease_clock() -> Duration {
        clock::since_boot()
    }

    fn system_time() -> Duration {
        clock::system_time()
    }

    fn set_epochs(epochs: clock::Epochs) {
        clock::set_epochs(epochs);
    }

    fn offload(work: Box<dyn FnOnce() + Send>) {
        // If no thread can be started, `work` is dropped, and `offloaded` reports that as an error.
        let spawned = std::thread::Builder::new().name("samyama-offload".into()).spawn(|| {
            // Only Linux has a priority for each thread.
            #[cfg(target_os = "linux")]
            if let Err(error) =
                rustix::process::setpriority_process(Some(rustix::thread::gettid()), OFFLOADED_NICENESS)
            {
                tracing::debug!("could not lower thread priority: {error}");
            }
            work();
        });
        drop(spawned);
    }

    fn run_on_pool(work: Box<dyn FnOnce() + Send>) {
        drop(tokio::task::spawn_blocking(panics::with_current_handler(work)));
    }

    /// A standalone node flushes on the consensus thread, which saves each write two wake-ups of threads. A
    /// slow disk then delays nothing but writes. With other members it would delay heartbeats too, so the
    /// writer moves to its own thread as soon as there are any.
    fn run_writer(mut writer: WriterLoop, is_standalone: impl Fn() -> bool + Send + Sync + 'static) {
        writer.start_helpers();
        // A panic in the writer is not contained: the file's content after the last flush is unknown, so the
        // node stops.
        tokio::spawn(async move {
            let should_continue = || async {
                // The writes of the last flush are acknowledged before the next one blocks this thread.
                tokio::task::yield_now().await;
                is_standalone()
            };
            let Some(mut writer) = writer.run_as_task::<Self::Rt, _>(should_continue).await else { return };
            let mut batches = writer.delegate_callbacks();
            if let Err(error) = panics::spawn_thread("samyama-log", move || writer.run()) {
                panics::stop_node(Fatal::Internal(format!("could not start the log writer thread: {error}")));
            }
            while let Some(flushed) = batches.recv().await {
                flushed.notify();
            }
        });
    }
}
