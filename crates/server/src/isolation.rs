//! Keeps client tasks that block a serving thread from starving all other tasks (decision 0912).
//!
//! A watchdog detects long polls. For a while after one, each poll of a client task first hands its Tokio worker to another
//! thread, and the tasks that turn out to be expensive take turns.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use samyama_base::clock::thread_cpu_time;
use samyama_base::shards::Sharded;
use samyama_base::ticks::Ticker;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

/// A poll that spans a whole period is a stall. This is longer than the time slice of cooperative work.
const PERIOD: Duration = Duration::from_millis(50);
/// Isolation lasts several times as long as the stalls that caused it, which bounds their share of the time.
const PERIODS_PER_STALL: u32 = 10;
const PERIODS_MAX: u32 = 200;
/// An isolated poll that uses more CPU time than this is expensive.
const CHEAP_POLL_TIME_MAX: Duration = Duration::from_millis(10);
/// After an expensive poll, a task needs turns for this many times as long. So its wait depends on its own cost, not on that of others.
const THROTTLE_FACTOR: u32 = 16;
const THROTTLE_TIME_MAX: Duration = Duration::from_secs(10);

pub struct Isolation {
    is_active: AtomicBool,
    period: AtomicUsize,
    /// The polls that occupy a worker, by the parity of the period in which they began.
    running: [Sharded; 2],
    /// Limits concurrent polls of expensive tasks to the number of workers, so that consensus still gets CPU time.
    turns: Semaphore,
}

/// Counts a poll until it returns or unwinds.
struct RunningPoll<'a>(&'a Sharded);

impl Drop for RunningPoll<'_> {
    fn drop(&mut self) {
        self.0.subtract(1);
    }
}

impl Isolation {
    pub fn new(runtime: &Handle) -> Arc<Self> {
        Arc::new(Self {
            is_active: AtomicBool::new(false),
            period: AtomicUsize::new(0),
            running: Default::default(),
            turns: Semaphore::new(runtime.metrics().num_workers()),
        })
    }

    /// Starts the watchdog, which runs until the result is dropped.
    pub fn watch(self: Arc<Self>, runtime: Handle) -> io::Result<Ticker> {
        let mut periods_left = 0_u32;
        Ticker::every("samyama-watch", PERIOD, move || {
            let next = (self.period.load(Ordering::Relaxed) + 1) % 2;
            if self.running[next].sum() > 0 {
                periods_left = (periods_left + PERIODS_PER_STALL).min(PERIODS_MAX);
                self.is_active.store(true, Ordering::Relaxed);
                // If the stalled worker was the one that polls sockets and timers, this wakes another (tokio#4730).
                runtime.spawn(async {});
            } else {
                periods_left = periods_left.saturating_sub(1);
                self.is_active.store(periods_left > 0, Ordering::Relaxed);
            }
            self.period.store(next, Ordering::Relaxed);
        })
    }

    /// Spawns a task whose work depends on the input of a client.
    pub fn spawn(self: &Arc<Self>, task: impl Future<Output = ()> + Send + 'static) {
        tokio::spawn(Arc::clone(self).run(Box::pin(task)));
    }

    async fn run(self: Arc<Self>, mut task: Pin<Box<dyn Future<Output = ()> + Send>>) {
        let (mut throttled_until, mut waiting) = (None, None);
        poll_fn(|cx| {
            if !self.is_active.load(Ordering::Relaxed) {
                (throttled_until, waiting) = (None, None);
                let _running = self.count_poll();
                return task.as_mut().poll(cx);
            }
            let _turn = match throttled_until.filter(|until| Instant::now() < *until) {
                Some(until) => {
                    let turn =
                        waiting.get_or_insert_with(|| Box::pin(timeout_at(until, self.turns.acquire())));
                    ready!(turn.as_mut().poll(cx)).ok()
                }
                None => None,
            };
            waiting = None;
            let before = thread_cpu_time();
            let polled = poll_off_worker(task.as_mut(), cx);
            let cost = thread_cpu_time().saturating_sub(before);
            if cost > CHEAP_POLL_TIME_MAX {
                throttled_until = Some(Instant::now() + (THROTTLE_FACTOR * cost).min(THROTTLE_TIME_MAX));
            }
            polled
        })
        .await;
    }

    fn count_poll(&self) -> RunningPoll<'_> {
        let count = &self.running[self.period.load(Ordering::Relaxed)];
        count.add(1);
        RunningPoll(count)
    }
}

fn poll_off_worker(task: Pin<&mut (dyn Future<Output = ()> + Send)>, cx: &mut Context<'_>) -> Poll<()> {
    // `block_on` restores the cooperative budget, without which a task with a busy socket would never return.
    tokio::task::block_in_place(|| Handle::current().block_on(async { task.poll(cx) }))
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use tokio::runtime::{Builder, Runtime};

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(60);

    fn two_workers() -> (Runtime, Arc<Isolation>) {
        let runtime = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
        let isolation = Isolation::new(runtime.handle());
        (runtime, isolation)
    }

    fn becomes(isolation: &Isolation, is_active: bool) -> bool {
        (0..PATIENCE.as_millis()).any(|_| {
            std::thread::sleep(Duration::from_millis(1));
            isolation.is_active.load(Ordering::Relaxed) == is_active
        })
    }

    #[test]
    fn a_task_runs_while_more_tasks_block_than_there_are_workers() {
        let (runtime, isolation) = two_workers();
        let _watchdog = Arc::clone(&isolation).watch(runtime.handle().clone()).unwrap();
        let _entered = runtime.enter();
        let (started, starts) = mpsc::channel();
        let mut releases = Vec::new();
        for _ in 0..8 {
            let ((release, released), started) = (mpsc::channel::<()>(), started.clone());
            releases.push(release);
            isolation.spawn(async move {
                tokio::time::sleep(Duration::from_millis(1)).await;
                started.send(()).unwrap();
                released.recv().unwrap_err();
            });
            starts.recv_timeout(PATIENCE).unwrap();
            assert!(becomes(&isolation, true));
        }
        drop(releases);
        assert!(becomes(&isolation, false));
    }

    #[test]
    fn an_expensive_task_waits_for_a_turn_but_not_forever() {
        let (runtime, isolation) = two_workers();
        let _entered = runtime.enter();
        isolation.is_active.store(true, Ordering::Relaxed);
        let _all_turns = isolation.turns.try_acquire_many(2).unwrap();
        let ((finished, waits), cost) = (mpsc::channel(), 2 * CHEAP_POLL_TIME_MAX);
        isolation.spawn(async move {
            let end = thread_cpu_time() + cost;
            while thread_cpu_time() < end {}
            let yielded = Instant::now();
            tokio::task::yield_now().await;
            finished.send(yielded.elapsed()).unwrap();
        });
        assert!(waits.recv_timeout(PATIENCE).unwrap() >= THROTTLE_FACTOR * cost);
    }
}
