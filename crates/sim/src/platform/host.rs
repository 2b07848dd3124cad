//! The environment of a simulated node's writer: virtual time, tasks that belong to the node's process, and
//! random numbers from the seed.

use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_replica::host::{Boxed, Host};

use super::process::{self, SimProcess};
use super::time::{now, sleep, sleep_until};
use crate::executor;

/// 1 January 2026.
const EPOCH_NS: i128 = 1_767_225_600_000_000_000;
/// The clock skew between consecutive nodes.
const CLOCK_SKEW_NS: i128 = 400_000_000;
const NEVER: Duration = Duration::from_secs(10 * 365 * 24 * 3600);

pub struct SimHost {
    pub process: Arc<SimProcess>,
    /// The probability that a statement takes too long for the writer.
    pub overrun_probability: f64,
}

impl SimHost {
    fn run_later(&self, work: Box<dyn FnOnce() + Send>, mean_delay: Duration, counter: &'static str) {
        let delay = self.process.world.delay(mean_delay);
        self.process.world.count(counter);
        drop(process::spawn(async move {
            sleep(delay).await;
            work();
        }));
    }
}

impl Host for SimHost {
    fn now(&self) -> Instant {
        now()
    }

    fn now_ns(&self) -> i128 {
        let elapsed = executor::elapsed();
        EPOCH_NS + elapsed.as_nanos() as i128 - i128::from(self.process.node) * CLOCK_SKEW_NS
    }

    fn random(&self) -> u64 {
        self.process.world.random_u64()
    }

    fn sleep_until(&self, at: Instant) -> Boxed<()> {
        Box::pin(sleep_until(at))
    }

    fn spawn(&self, task: Boxed<()>) {
        drop(process::spawn(task));
    }

    fn yield_now(&self) -> Boxed<()> {
        let mut has_yielded = false;
        Box::pin(std::future::poll_fn(move |context| {
            if std::mem::replace(&mut has_yielded, true) {
                return std::task::Poll::Ready(());
            }
            context.waker().wake_by_ref();
            std::task::Poll::Pending
        }))
    }

    fn spawn_blocking(&self, work: Box<dyn FnOnce() + Send>) {
        self.run_later(work, Duration::from_millis(10), "statements on the pool");
    }

    fn spawn_background(&self, work: Box<dyn FnOnce() + Send>) {
        // Long enough for elections and restarts in between.
        self.run_later(work, Duration::from_millis(500), "background jobs");
    }

    /// [`Host::spawn_background`] delays the next round anyway.
    fn pause(&self, _: Duration) {}

    fn in_place(&self, work: &mut dyn FnMut()) {
        work();
    }

    fn budget(&self) -> Instant {
        // The executor compares this with the real clock, so return a deadline that has expired or never
        // will.
        let real = Instant::now();
        if self.process.world.chance(self.overrun_probability) {
            real.checked_sub(Duration::from_secs(1)).unwrap_or(real)
        } else {
            real + NEVER
        }
    }
}
