//! The runtime of simulated nodes. Each task belongs to a process ([`crate::platform::process`]).

use std::io;
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::{Duration, Instant};

use openraft_rt::{AsyncRuntime, OptionalSend};
use openraft_rt_tokio::{TokioMpsc, TokioMutex, TokioOneshot};
use rand::rngs::SmallRng;
use samyama_raft::Runtime;
use samyama_raft::log::WriterLoop;

use super::process::{self, Join, JoinError};
use super::time::{Elapsed, Sleep, Timeout, VirtualInstant, now, sleep, sleep_until, timeout};
use super::watch::FifoWatch;
use crate::executor::{self, Executor};

/// The runtime for openraft.
#[derive(Debug)]
pub struct ProcessRuntime(Executor);

impl AsyncRuntime for ProcessRuntime {
    type JoinError = JoinError;
    type JoinHandle<T: OptionalSend + 'static> = Join<T>;
    type Sleep = Sleep;
    type Instant = VirtualInstant;
    type TimeoutError = Elapsed;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = Timeout<T>;
    type ThreadLocalRng = SmallRng;
    type Mpsc = TokioMpsc;
    type Watch = FifoWatch;
    type Oneshot = TokioOneshot;
    type Mutex<T: OptionalSend + 'static> = TokioMutex<T>;

    fn spawn<T>(future: T) -> Join<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        process::spawn(future)
    }

    fn sleep(duration: Duration) -> Sleep {
        sleep(duration)
    }

    fn sleep_until(deadline: VirtualInstant) -> Sleep {
        sleep_until(deadline.0)
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> Timeout<F> {
        timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(
        deadline: VirtualInstant,
        future: F,
    ) -> Timeout<F> {
        timeout(deadline.0 - now(), future)
    }

    fn is_panic(error: &JoinError) -> bool {
        matches!(error, JoinError::Panic(_))
    }

    fn thread_rng() -> SmallRng {
        executor::fork_random()
    }

    fn new(_threads: usize) -> Self {
        ProcessRuntime(Executor::new(0, false))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        let mut future = pin!(future);
        loop {
            if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                return output;
            }
            assert!(self.0.step(Duration::MAX), "deadlock: no task is runnable, and no timer is set");
        }
    }

    /// Runs on the executor, because a thread would finish at a different time in each run.
    fn spawn_blocking<F, T>(work: F) -> impl Future<Output = Result<T, io::Error>> + Send
    where
        F: FnOnce() -> T + Send + 'static,
        T: Send + 'static,
    {
        let task = process::spawn(async move { work() });
        async { task.await.map_err(io::Error::other) }
    }
}

/// The runtime for `crates/raft`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Simulated;

impl Runtime for Simulated {
    type Rt = ProcessRuntime;

    fn now() -> Instant {
        now()
    }

    fn lease_clock() -> Duration {
        let rate = process::current().map_or(1.0, |process| process.clock_rate);
        // No clock begins at zero.
        Duration::from_secs(1_000) + executor::elapsed().mul_f64(rate)
    }

    fn system_time() -> Duration {
        executor::elapsed()
    }

    fn set_epochs(_: samyama_base::clock::Epochs) {}

    fn offload(work: Box<dyn FnOnce() + Send>) {
        drop(process::spawn(async move {
            if let Some(process) = process::current() {
                process.drive.wait().await;
            }
            work();
        }));
    }

    fn run_on_pool(work: Box<dyn FnOnce() + Send>) {
        drop(process::spawn(async move {
            let elapsed = process::current().map(|process| process.world.delay(Duration::from_millis(2)));
            sleep(elapsed.unwrap_or_default()).await;
            work();
        }));
    }

    fn run_writer(writer: WriterLoop, _is_alone: impl Fn() -> bool + Send + Sync + 'static) {
        let wait_for_disk = || async {
            if let Some(process) = process::current() {
                process.drive.wait().await;
            }
            true
        };
        drop(process::spawn(async move { drop(writer.run_as_task::<Self::Rt, _>(wait_for_disk).await) }));
    }
}
