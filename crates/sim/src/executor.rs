//! Runs tasks on one thread in virtual time.
//!
//! Tasks are polled in the order in which they were woken. When none is runnable, the clock advances to the next
//! timer. Timers with the same deadline fire in the order in which they were created.

use std::cell::RefCell;
use std::collections::{BTreeMap, VecDeque};
use std::marker::PhantomData;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use rand::SeedableRng;
use rand::rngs::SmallRng;

/// More polls than this without progress of the clock are a livelock.
const POLLS_PER_INSTANT_MAX: u64 = 100_000;

pub type Work = Pin<Box<dyn Future<Output = ()> + Send>>;
/// A timer's deadline and id.
pub(crate) type TimerKey = (Duration, u64);
type RunQueue = Mutex<VecDeque<Arc<TaskWaker>>>;

thread_local! {
    static STATE: RefCell<Option<State>> = const { RefCell::new(None) };
}

struct State {
    elapsed: Duration,
    /// The number of polls since the clock last advanced.
    polls: u64,
    last_id: u64,
    random: SmallRng,
    tasks: BTreeMap<u64, Work>,
    runnable: Arc<RunQueue>,
    timers: BTreeMap<TimerKey, Waker>,
    trace: Option<Vec<String>>,
}

struct TaskWaker {
    id: u64,
    is_queued: AtomicBool,
    runnable: Weak<RunQueue>,
}

impl Wake for TaskWaker {
    fn wake(self: Arc<Self>) {
        if !self.is_queued.swap(true, Ordering::Relaxed)
            && let Some(runnable) = self.runnable.upgrade()
        {
            runnable.lock().push_back(self);
        }
    }
}

/// `access` must not poll or drop a future, which may use the state itself.
fn with_state<T>(access: impl FnOnce(&mut State) -> T) -> T {
    STATE.with_borrow_mut(|state| match state {
        Some(state) => access(state),
        None => panic!("this thread has no executor"),
    })
}

/// Returns the virtual time since the start of the run, or zero outside of one.
pub fn elapsed() -> Duration {
    STATE.with_borrow(|state| state.as_ref().map_or(Duration::ZERO, |state| state.elapsed))
}

pub(crate) fn next_id() -> u64 {
    with_state(|state| {
        state.last_id += 1;
        state.last_id
    })
}

pub(crate) fn fork_random() -> SmallRng {
    with_state(|state| SmallRng::from_rng(&mut state.random))
}

pub fn spawn(work: Work) {
    let id = next_id();
    with_state(|state| {
        state.tasks.insert(id, work);
        Arc::new(TaskWaker { id, is_queued: false.into(), runnable: Arc::downgrade(&state.runnable) }).wake();
    });
}

pub(crate) fn set_timer(key: TimerKey, waker: &Waker) {
    with_state(|state| state.timers.insert(key, waker.clone()));
}

pub(crate) fn cancel_timer(key: TimerKey) {
    STATE.with_borrow_mut(|state| state.as_mut().map(|state| state.timers.remove(&key)));
}

/// The executor of this thread. Dropping it drops all tasks.
#[derive(Debug)]
pub struct Executor(PhantomData<*const ()>);

impl Executor {
    pub fn new(seed: u64, is_traced: bool) -> Executor {
        let state = State {
            elapsed: Duration::ZERO,
            polls: 0,
            last_id: 0,
            random: SmallRng::seed_from_u64(seed),
            tasks: BTreeMap::new(),
            runnable: Arc::default(),
            timers: BTreeMap::new(),
            trace: is_traced.then(Vec::new),
        };
        STATE.set(Some(state));
        Executor(PhantomData)
    }

    /// Runs the tasks until the clock has advanced by `duration`.
    ///
    /// # Panics
    /// If a task panics, or after a livelock.
    pub fn run_for(&self, duration: Duration) {
        let end = elapsed() + duration;
        while self.step(end) {}
        with_state(|state| state.elapsed = end);
    }

    /// Polls one task, or fires the next timers unless they are after `end`. Returns false if it did neither.
    pub(crate) fn step(&self, end: Duration) -> bool {
        let Some(task) = with_state(|state| state.runnable.lock().pop_front()) else {
            return with_state(|state| state.fire_timers(end));
        };
        task.is_queued.store(false, Ordering::Relaxed);
        let id = task.id;
        if let Some(mut work) = with_state(|state| state.begin_poll(id))
            && work.as_mut().poll(&mut Context::from_waker(&task.into())).is_pending()
        {
            with_state(|state| state.tasks.insert(id, work));
        }
        true
    }

    /// Returns the scheduling decisions since the last call.
    pub fn take_trace(&self) -> Vec<String> {
        with_state(|state| state.trace.as_mut().map(std::mem::take).unwrap_or_default())
    }
}

impl Drop for Executor {
    fn drop(&mut self) {
        // A task may spawn another while it is dropped.
        while let Some(task) = with_state(|state| state.tasks.pop_first()) {
            drop(task);
        }
        STATE.set(None);
    }
}

impl State {
    /// Returns None if the task has finished.
    fn begin_poll(&mut self, id: u64) -> Option<Work> {
        self.polls += 1;
        assert!(
            self.polls <= POLLS_PER_INSTANT_MAX,
            "livelock: task {id} runs, but the clock does not advance"
        );
        if let Some(trace) = &mut self.trace {
            trace.push(format!("{:?} poll {id}", self.elapsed));
        }
        self.tasks.remove(&id)
    }

    fn fire_timers(&mut self, end: Duration) -> bool {
        let next = self.timers.first_key_value().map(|((deadline, _), _)| *deadline);
        let Some(deadline) = next.filter(|deadline| *deadline <= end) else { return false };
        (self.elapsed, self.polls) = (deadline, 0);
        while let Some(timer) = self.timers.first_entry().filter(|timer| timer.key().0 == deadline) {
            timer.remove().wake();
        }
        true
    }
}
