//! A simulated process, which owns a node's tasks from startup until it stops or crashes.
//!
//! Every task that is spawned while a task of a process runs belongs to that process. So a crash is one call:
//! it drops the futures of all these tasks at their current await points, including openraft's. No peer is
//! notified and nothing is flushed. While a process is paused, its tasks are not polled. Its timers expire
//! meanwhile and are noticed when it resumes, as after SIGSTOP.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::Future;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Waker};

use futures_util::FutureExt;
use parking_lot::Mutex;
use samyama_base::panics::Fatal;
use samyama_raft::MemberId;

use super::disk::Drive;
use crate::executor::{self, Work};
use crate::panics;
use crate::world::World;

thread_local! {
    static CURRENT: RefCell<Option<Arc<SimProcess>>> = const { RefCell::new(None) };
}

/// One run of a node's process.
pub struct SimProcess {
    pub node: MemberId,
    /// The number of this process. The first one is 1.
    pub number: u32,
    pub world: Arc<World>,
    pub drive: Arc<Drive>,
    /// The probability that a runnable task yields.
    yield_probability: f64,
    /// The rate of the node's lease clock.
    pub clock_rate: f64,
    is_dead: AtomicBool,
    /// Whether the process ends as soon as the poll of the current task returns.
    is_crashing: AtomicBool,
    /// Whether the node was asked to stop.
    is_stopping: AtomicBool,
    state: Mutex<ProcessState>,
}

#[derive(Default)]
struct ProcessState {
    is_paused: bool,
    /// The wakers of the tasks that were due while the process was paused.
    waiting: Vec<Waker>,
    next_task: u64,
    tasks: BTreeMap<u64, Arc<Slot>>,
}

/// The future of a task. It is kept here and not in the executor, so that a crash can drop it.
#[derive(Default)]
struct Slot {
    work: Mutex<Option<Work>>,
    waker: Mutex<Option<Waker>>,
}

/// Returns the process whose task is being polled.
pub fn current() -> Option<Arc<SimProcess>> {
    CURRENT.with(|current| current.borrow().clone())
}

/// Makes a process the current one until it is dropped.
struct Scope(Option<Arc<SimProcess>>);

impl Scope {
    fn enter(process: &Arc<SimProcess>) -> Scope {
        Scope(CURRENT.with(|current| current.replace(Some(Arc::clone(process)))))
    }
}

impl Drop for Scope {
    fn drop(&mut self) {
        let before = self.0.take();
        CURRENT.with(|current| *current.borrow_mut() = before);
    }
}

impl SimProcess {
    pub fn new(
        node: MemberId,
        number: u32,
        world: Arc<World>,
        drive: Arc<Drive>,
        yield_probability: f64,
        clock_rate: f64,
    ) -> Arc<SimProcess> {
        Arc::new(SimProcess {
            node,
            number,
            world,
            drive,
            yield_probability,
            clock_rate,
            is_dead: AtomicBool::new(false),
            is_crashing: AtomicBool::new(false),
            is_stopping: AtomicBool::new(false),
            state: Mutex::default(),
        })
    }

    pub fn is_dead(&self) -> bool {
        self.is_dead.load(Ordering::Relaxed)
    }

    /// Returns whether the process has terminated or is about to. It then has no external effects.
    pub fn is_terminating(&self) -> bool {
        self.is_dead() || self.is_crashing.load(Ordering::Relaxed)
    }

    /// Crashes the node in the middle of the current task.
    pub fn schedule_crash(&self) {
        self.is_crashing.store(true, Ordering::Relaxed);
    }

    /// Ends the process after a fatal error, as a real server would. That is a violation, unless the node was
    /// asked to stop or its disk has failed.
    pub fn fail(&self, reason: &Fatal) {
        self.world.trace(|| format!("node {}: stops: {reason}", self.node));
        if !self.is_stopping() {
            self.world.count("fatal errors");
            if !self.drive.has_failed() {
                self.world
                    .report_violation(format!("node {} stopped without a disk fault: {reason}", self.node));
            }
        }
        self.schedule_crash();
    }

    /// Records that the node was asked to stop.
    pub fn request_stop(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
    }

    pub fn is_stopping(&self) -> bool {
        self.is_stopping.load(Ordering::Relaxed)
    }

    /// Spawns a task in this process, or drops it if the process has terminated.
    pub fn spawn(self: &Arc<Self>, work: Work) {
        if self.is_terminating() {
            return;
        }
        let slot = Arc::new(Slot { work: Mutex::new(Some(work)), waker: Mutex::default() });
        let id = {
            let mut state = self.state.lock();
            state.next_task += 1;
            let id = state.next_task;
            state.tasks.insert(id, Arc::clone(&slot));
            id
        };
        executor::spawn(Box::pin(ProcessTask { process: Arc::clone(self), slot, id, has_yielded: false }));
    }

    /// Terminates the process and drops all its tasks.
    pub fn terminate(self: &Arc<Self>) {
        if self.is_dead.swap(true, Ordering::Relaxed) {
            return;
        }
        let _scope = Scope::enter(self);
        loop {
            let tasks = std::mem::take(&mut self.state.lock().tasks);
            if tasks.is_empty() {
                break;
            }
            for slot in tasks.into_values() {
                let work = slot.work.lock().take();
                drop(work);
                let waker = slot.waker.lock().take();
                if let Some(waker) = waker {
                    waker.wake();
                }
            }
        }
    }

    pub fn pause(&self) {
        self.state.lock().is_paused = true;
    }

    pub fn resume(&self) {
        let waiting = {
            let mut state = self.state.lock();
            state.is_paused = false;
            std::mem::take(&mut state.waiting)
        };
        for waker in waiting {
            waker.wake();
        }
    }

    pub fn is_paused(&self) -> bool {
        self.state.lock().is_paused
    }
}

/// The executor's handle to a task.
struct ProcessTask {
    process: Arc<SimProcess>,
    slot: Arc<Slot>,
    id: u64,
    has_yielded: bool,
}

impl Future for ProcessTask {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let process = Arc::clone(&self.process);
        if process.is_dead() {
            return Poll::Ready(());
        }
        {
            let mut state = process.state.lock();
            if state.is_paused {
                state.waiting.push(context.waker().clone());
                return Poll::Pending;
            }
        }
        if !self.has_yielded && process.world.chance(process.yield_probability) {
            self.has_yielded = true;
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        self.has_yielded = false;
        let Some(mut work) = self.slot.work.lock().take() else { return Poll::Ready(()) };
        *self.slot.waker.lock() = Some(context.waker().clone());
        let polled = {
            let _scope = Scope::enter(&process);
            let polled = work.as_mut().poll(context);
            if polled.is_ready() || process.is_terminating() {
                drop(work);
            } else {
                *self.slot.work.lock() = Some(work);
            }
            polled
        };
        if process.is_terminating() {
            process.terminate();
            return Poll::Ready(());
        }
        if polled.is_ready() {
            process.state.lock().tasks.remove(&self.id);
        }
        polled
    }
}

/// Spawns a task that belongs to the current process, or to no process if there is none. A panic of a node's
/// task is a violation, even if the task is awaited.
pub fn spawn<F>(future: F) -> Join<F::Output>
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    let (sender, receiver) = tokio::sync::oneshot::channel();
    let process = current();
    let owner = process.clone();
    let work = async move {
        let outcome = AssertUnwindSafe(future).catch_unwind().await.map_err(|payload| {
            let message = panics::describe(&*payload);
            if let Some(process) = &owner {
                process.world.report_violation(format!("node {} panicked: {message}", process.node));
            }
            JoinError::Panic(message)
        });
        drop(sender.send(outcome));
    };
    match process {
        Some(process) => process.spawn(Box::pin(work)),
        None => executor::spawn(Box::pin(work)),
    }
    Join(receiver)
}

/// Why a task has no result.
#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    #[error("the task panicked: {0}")]
    Panic(String),
    #[error("the process of the task has ended")]
    Cancelled,
}

/// A future that returns the result of a task. If it is dropped, the task continues.
pub struct Join<T>(tokio::sync::oneshot::Receiver<Result<T, JoinError>>);

impl<T> Future for Join<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(context).map(|received| received.unwrap_or(Err(JoinError::Cancelled)))
    }
}
