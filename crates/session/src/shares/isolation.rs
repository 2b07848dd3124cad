//! Keeps the tasks of ordinary users from starving administrators, logins and the node's own tasks
//! (`docs/architecture/resource_limits.md`).
//!
//! A watchdog detects stalls of the serving runtime. For a while after one, those tasks run on a second runtime.

use std::future::poll_fn;
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use samyama_base::fair_queue::{FairQueue, woken};
use samyama_base::scoped_task;
use samyama_base::shards::ShardedCounter;
use samyama_base::ticks::Ticker;
use samyama_replica::host::Boxed;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

/// A poll or a scheduling delay that spans a whole period is a stall. This is longer than a time slice of cooperative work.
const PERIOD: Duration = Duration::from_millis(50);
/// Isolation lasts this long after the last stall of either runtime.
const PERIODS_ISOLATED: u32 = 40;

/// The kind of client that a task is currently serving.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientClass {
    /// Unauthenticated, from this network.
    Anonymous(Option<IpAddr>),
    Ordinary,
    /// Also any client of a node without authentication.
    Administrator,
}

pub struct Isolation {
    serving: Handle,
    /// Only polls tasks. Their sockets, timers and subtasks stay with `serving`.
    isolated: Handle,
    is_active: AtomicBool,
    period: AtomicUsize,
    /// The running polls, by the parity of the period in which they began.
    running: [ShardedCounter; 2],
    /// Schedules anonymous tasks during isolation. They may belong to administrators, so they stay on
    /// `serving`.
    anonymous: FairQueue,
}

struct ClientTask {
    future: Boxed<()>,
    class: Box<dyn Fn() -> ClientClass + Send + Sync>,
}

/// Counts a poll until it returns or unwinds.
struct RunningPoll<'a>(&'a ShardedCounter);

impl Drop for RunningPoll<'_> {
    fn drop(&mut self) {
        self.0.subtract(1);
    }
}

impl Isolation {
    pub fn new(serving: Handle, isolated: Handle) -> Arc<Self> {
        Arc::new(Self {
            serving,
            isolated,
            is_active: AtomicBool::new(false),
            period: AtomicUsize::new(0),
            running: Default::default(),
            anonymous: Default::default(),
        })
    }

    /// Starts the watchdog, which runs until the result is dropped.
    ///
    /// # Errors
    /// The system cannot start a thread.
    pub fn watch(self: Arc<Self>) -> io::Result<Ticker> {
        let (mut periods_left, mut probes) = (0_u32, Vec::<JoinHandle<()>>::new());
        Ticker::every("samyama-watch", PERIOD, move || {
            let next = (self.period.load(Ordering::Relaxed) + 1) % 2;
            probes.retain(|probe| !probe.is_finished());
            let is_stalled = self.running[next].sum() > 0 || !probes.is_empty();
            periods_left = if is_stalled { PERIODS_ISOLATED } else { periods_left.saturating_sub(1) };
            self.is_active.store(periods_left > 0, Ordering::Relaxed);
            self.period.store(next, Ordering::Relaxed);
            // A probe also wakes a sleeping worker if the one that polled sockets and timers is blocked (tokio#4730).
            if probes.is_empty() && self.running.iter().any(|polls| polls.sum() > 0) {
                probes.extend(
                    [&self.serving, &self.isolated].map(|runtime| runtime.spawn(tokio::task::yield_now())),
                );
            }
        })
    }

    /// Runs a client's task, moving it between the runtimes as needed. Dropping the future cancels it.
    pub async fn supervise(
        self: Arc<Self>,
        class: impl Fn() -> ClientClass + Send + Sync + 'static,
        future: Boxed<()>,
    ) {
        let mut task = ClientTask { future, class: Box::new(class) };
        while let Some(moved) = Arc::clone(&self).run(task, false).await {
            let isolated = scoped_task::run_on(&self.isolated, Arc::clone(&self).run(moved, true));
            let Some(Some(returned)) = isolated.await else { return };
            task = returned;
        }
    }

    /// Spawns a task on behalf of a client.
    pub fn spawn(
        self: &Arc<Self>,
        class: impl Fn() -> ClientClass + Send + Sync + 'static,
        future: impl Future<Output = ()> + Send + 'static,
    ) -> JoinHandle<()> {
        self.serving.spawn(Arc::clone(self).supervise(class, Box::pin(future)))
    }

    /// Runs a task to completion, or returns it as soon as it belongs on the other runtime.
    async fn run(self: Arc<Self>, mut task: ClientTask, is_isolated: bool) -> Option<ClientTask> {
        loop {
            let class = self.is_active.load(Ordering::Relaxed).then(&task.class);
            if is_isolated != (class == Some(ClientClass::Ordinary)) {
                return Some(task);
            }
            let mut poll = |cx: &mut Context<'_>| {
                let _running = self.count_poll();
                let _entered = is_isolated.then(|| self.serving.enter());
                task.future.as_mut().poll(cx)
            };
            let polled = if let Some(ClientClass::Anonymous(network)) = class {
                self.anonymous.poll(network, poll).await
            } else {
                poll_fn(|cx| Poll::Ready(poll(cx))).await
            };
            if polled.is_ready() {
                return None;
            }
            woken().await;
        }
    }

    fn count_poll(&self) -> RunningPoll<'_> {
        let polls = &self.running[self.period.load(Ordering::Relaxed)];
        polls.add(1);
        RunningPoll(polls)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use tokio::runtime::Builder;

    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(60);

    fn wait_for_state(isolation: &Isolation, is_active: bool) -> bool {
        (0..TIMEOUT.as_millis()).any(|_| {
            std::thread::sleep(Duration::from_millis(1));
            isolation.is_active.load(Ordering::Relaxed) == is_active
        })
    }

    #[test]
    fn an_administrator_is_served_while_more_tasks_block_than_there_are_workers() {
        let serving = Builder::new_multi_thread().worker_threads(2).enable_all().build().unwrap();
        let isolated = Builder::new_multi_thread().worker_threads(2).build().unwrap();
        let isolation = Isolation::new(serving.handle().clone(), isolated.handle().clone());
        let _watchdog = Arc::clone(&isolation).watch().unwrap();
        let (finished, finishes) = mpsc::channel();
        let spawn = |class: ClientClass| {
            let ((release, released), finished) = (mpsc::channel::<()>(), finished.clone());
            let task = async move {
                released.recv().unwrap_err();
                tokio::time::sleep(Duration::from_millis(1)).await;
                finished.send(class).unwrap();
            };
            isolation.spawn(move || class, task);
            release
        };
        let mut releases = vec![spawn(ClientClass::Ordinary)];
        assert!(wait_for_state(&isolation, true));
        releases.extend([ClientClass::Ordinary; 8].map(spawn));
        drop(spawn(ClientClass::Administrator));
        assert_eq!(finishes.recv_timeout(TIMEOUT), Ok(ClientClass::Administrator));
        drop(releases);
        assert!((0..9).all(|_| finishes.recv_timeout(TIMEOUT).is_ok()));
        assert!(wait_for_state(&isolation, false));
    }
}
