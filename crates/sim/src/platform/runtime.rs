//! The runtime of simulated nodes. It is the simulated runtime of openraft, except that each task belongs to
//! a process ([`crate::platform::process`]).

use std::future::Future;
use std::io;
use std::sync::LazyLock;
use std::time::{Duration, Instant};

use openraft_rt::{AsyncRuntime, Instant as _, OptionalSend};
use openraft_rt_sim::{Elapsed, SimInstant, SimJoinError, SimRuntime, SimSleep, SimTimeout};
use samyama_raft::Runtime;
use samyama_raft::log::WriterLoop;

use super::process::{self, Join};

/// The `Instant` at which virtual time begins. Only differences between instants are used, so the value is
/// arbitrary.
static BASE: LazyLock<Instant> = LazyLock::new(Instant::now);

pub fn now() -> Instant {
    *BASE + SimInstant::now().elapsed_since_start()
}

pub async fn sleep(duration: Duration) {
    SimRuntime::sleep(duration).await;
}

pub fn sleep_until(at: Instant) -> SimSleep {
    SimRuntime::sleep(at.saturating_duration_since(now()))
}

/// The runtime for openraft.
#[derive(Debug)]
pub struct ProcessRuntime(SimRuntime);

impl AsyncRuntime for ProcessRuntime {
    type JoinError = SimJoinError;
    type JoinHandle<T: OptionalSend + 'static> = Join<T>;
    type Sleep = SimSleep;
    type Instant = SimInstant;
    type TimeoutError = Elapsed;
    type Timeout<R, T: Future<Output = R> + OptionalSend> = SimTimeout<T>;
    type ThreadLocalRng = <SimRuntime as AsyncRuntime>::ThreadLocalRng;
    type Mpsc = <SimRuntime as AsyncRuntime>::Mpsc;
    type Watch = <SimRuntime as AsyncRuntime>::Watch;
    type Oneshot = <SimRuntime as AsyncRuntime>::Oneshot;
    type Mutex<T: OptionalSend + 'static> = <SimRuntime as AsyncRuntime>::Mutex<T>;

    fn spawn<T>(future: T) -> Join<T::Output>
    where
        T: Future + OptionalSend + 'static,
        T::Output: OptionalSend + 'static,
    {
        process::spawn(future)
    }

    fn sleep(duration: Duration) -> SimSleep {
        SimRuntime::sleep(duration)
    }

    fn sleep_until(deadline: SimInstant) -> SimSleep {
        SimRuntime::sleep_until(deadline)
    }

    fn timeout<R, F: Future<Output = R> + OptionalSend>(duration: Duration, future: F) -> SimTimeout<F> {
        SimRuntime::timeout(duration, future)
    }

    fn timeout_at<R, F: Future<Output = R> + OptionalSend>(deadline: SimInstant, future: F) -> SimTimeout<F> {
        SimRuntime::timeout_at(deadline, future)
    }

    fn is_panic(error: &SimJoinError) -> bool {
        SimRuntime::is_panic(error)
    }

    fn thread_rng() -> Self::ThreadLocalRng {
        SimRuntime::thread_rng()
    }

    fn new(threads: usize) -> Self {
        ProcessRuntime(SimRuntime::new(threads))
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, future: F) -> T {
        self.0.block_on(future)
    }

    fn spawn_blocking<F, T>(work: F) -> impl Future<Output = Result<T, io::Error>> + Send
    where
        F: FnOnce() -> T + Send + 'static,
        T: Send + 'static,
    {
        SimRuntime::spawn_blocking(work)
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
        Duration::from_secs(1_000) + (now() - *BASE).mul_f64(rate)
    }

    fn system_time() -> Duration {
        now() - *BASE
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
