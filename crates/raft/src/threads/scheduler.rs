//! Runs a test with several threads many times, each time with another interleaving that a seed determines.
//!
//! Only one thread runs at a time. It can be interrupted wherever it takes a lock, uses a channel or calls
//! the in-memory disk. The scheduler is PCT (Burckhardt et al., ASPLOS 2010): the runnable thread with the
//! highest priority runs, and at a few random points the running thread gets the lowest priority. So one
//! thread can fall far behind another, as it does during a slow `fdatasync`.

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use parking_lot::{Condvar, Mutex};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

/// A run with more scheduling points than this makes no progress.
const STEPS_MAX: i64 = 200_000;

/// Identifies what a thread waits for. It is the address of a lock, a channel or a thread.
pub(super) type Resource = usize;

thread_local! {
    /// The scheduler of this thread and the thread's number, during an exploration.
    static CURRENT: RefCell<Option<(Arc<Scheduler>, usize)>> = const { RefCell::new(None) };
}

struct Scheduler {
    state: Mutex<SchedulerState>,
    /// Notified when another thread may run, or the run is over.
    changed: Condvar,
}

struct SchedulerState {
    random: SmallRng,
    threads: Vec<Thread>,
    running: usize,
    steps: i64,
    /// The mean number of scheduling points between two changes of priority.
    change_every: u32,
    outcome: Option<Result<(), String>>,
}

struct Thread {
    priority: i64,
    waits_for: Option<Resource>,
    is_finished: bool,
}

impl SchedulerState {
    fn add_thread(&mut self) -> usize {
        let priority = self.random.random_range(1..1_000);
        self.threads.push(Thread { priority, waits_for: None, is_finished: false });
        self.threads.len() - 1
    }

    /// Chooses the thread that runs next, or ends the run if none can.
    fn choose(&mut self) {
        let runnable = |(_, thread): &(usize, &Thread)| !thread.is_finished && thread.waits_for.is_none();
        let next = self.threads.iter().enumerate().filter(runnable).max_by_key(|(_, thread)| thread.priority);
        let outcome = match next {
            Some(_) if self.steps > STEPS_MAX => Err("the threads make no progress".into()),
            Some((next, _)) => return self.running = next,
            None if self.threads.iter().all(|thread| thread.is_finished) => Ok(()),
            None => Err("deadlock: all threads are blocked".into()),
        };
        self.outcome.get_or_insert(outcome);
    }
}

impl Scheduler {
    /// Updates the state and blocks until thread `id` is scheduled again, which never happens after a
    /// failure.
    fn switch(&self, id: usize, change: impl FnOnce(&mut SchedulerState)) {
        let mut state = self.state.lock();
        state.steps += 1;
        change(&mut state);
        state.choose();
        if state.running != id || state.outcome.is_some() {
            self.changed.notify_all();
            self.changed.wait_while(&mut state, |state| state.running != id || state.outcome.is_some());
        }
    }

    /// Runs `work` as thread `id` once it is scheduled.
    fn run_thread(self: Arc<Self>, id: usize, work: impl FnOnce()) {
        CURRENT.set(Some((Arc::clone(&self), id)));
        self.changed.wait_while(&mut self.state.lock(), |state| state.running != id);
        let result = catch_unwind(AssertUnwindSafe(work));
        let mut state = self.state.lock();
        if result.is_err() {
            state.outcome.get_or_insert(Err("a thread has panicked, see above".into()));
        }
        state.threads[id].is_finished = true;
        state.choose();
        self.changed.notify_all();
    }
}

fn current() -> Option<(Arc<Scheduler>, usize)> {
    CURRENT.with_borrow(Clone::clone)
}

pub(super) fn is_exploring() -> bool {
    CURRENT.with_borrow(Option::is_some)
}

/// A scheduling point: another thread may run before this call returns.
pub(super) fn schedule_point() {
    let Some((scheduler, id)) = current() else { return };
    scheduler.switch(id, |state| {
        if state.random.random_ratio(1, state.change_every) {
            state.threads[id].priority = -state.steps;
        }
    });
}

/// Lets all other threads run first.
pub(super) fn yield_now() {
    let Some((scheduler, id)) = current() else { return };
    scheduler.switch(id, |state| state.threads[id].priority = -state.steps);
}

/// Waits until another thread calls [`wake`] for the resource.
pub(super) fn wait_for(resource: Resource) {
    let Some((scheduler, id)) = current() else { return };
    scheduler.switch(id, |state| state.threads[id].waits_for = Some(resource));
}

pub(super) fn wake(resource: Resource) {
    let Some((scheduler, _)) = current() else { return };
    for thread in &mut scheduler.state.lock().threads {
        thread.waits_for.take_if(|awaited| *awaited == resource);
    }
}

/// Returns `work` for a new thread, which takes part in the exploration if the current thread does.
pub(super) fn scheduled(work: impl FnOnce() + Send + 'static) -> Box<dyn FnOnce() + Send> {
    let Some((scheduler, _)) = current() else { return Box::new(work) };
    let id = scheduler.state.lock().add_thread();
    Box::new(move || scheduler.run_thread(id, work))
}

/// Returns a number below `bound` that the seed of the exploration determines.
pub(crate) fn draw(bound: u64) -> u64 {
    let Some((scheduler, _)) = current() else { panic!("no exploration is running") };
    scheduler.state.lock().random.random_range(0..bound)
}

/// Runs `test` once for each of `runs` seeds. The environment variable `SAMYAMA_INTERLEAVINGS` gives other
/// seeds, as `FIRST..END`.
///
/// # Panics
/// With the seed, if a thread panics or the threads wait for each other. The other threads of that run stay parked.
pub(crate) fn explore(runs: u64, test: fn()) {
    let seeds = std::env::var("SAMYAMA_INTERLEAVINGS").map_or(0..runs, |text| {
        let range =
            text.split_once("..").and_then(|(first, end)| Some(first.parse().ok()?..end.parse().ok()?));
        range.unwrap_or_else(|| panic!("SAMYAMA_INTERLEAVINGS is `{text}`; expected a range such as 0..1000"))
    });
    let started = std::time::Instant::now();
    for seed in seeds {
        let mut random = SmallRng::seed_from_u64(seed);
        let change_every = 2 << random.random_range(0..7);
        let mut state =
            SchedulerState { random, threads: Vec::new(), running: 0, steps: 0, change_every, outcome: None };
        let id = state.add_thread();
        let scheduler = Arc::new(Scheduler { state: Mutex::new(state), changed: Condvar::new() });
        let first = Arc::clone(&scheduler);
        std::thread::spawn(move || first.run_thread(id, test));
        let mut state = scheduler.state.lock();
        scheduler.changed.wait_while(&mut state, |state| state.outcome.is_none());
        if let Some(Err(reason)) = &state.outcome {
            let (end, elapsed) = (seed + 1, started.elapsed());
            panic!("{reason}. Found after {elapsed:.1?}; SAMYAMA_INTERLEAVINGS={seed}..{end} reproduces it");
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::threads::{Mutex, spawn_thread};

    #[test]
    #[should_panic(expected = "a thread has panicked")]
    fn a_lost_update_is_detected() {
        explore(200, || {
            let counter = Arc::new(Mutex::new(0));
            let increment = move || {
                let before = *counter.lock();
                *counter.lock() = before + 1;
                before
            };
            let other = spawn_thread("other", increment.clone()).unwrap();
            assert_ne!(increment(), other.join().unwrap());
        });
    }

    #[test]
    #[should_panic(expected = "deadlock")]
    fn a_deadlock_is_detected() {
        explore(200, || {
            let locks = Arc::new([Mutex::new(()), Mutex::new(())]);
            let shared = Arc::clone(&locks);
            spawn_thread("other", move || drop((shared[1].lock(), shared[0].lock()))).unwrap();
            drop((locks[0].lock(), locks[1].lock()));
        });
    }
}
