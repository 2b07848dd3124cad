//! The compiler threads, scheduled so that slow queries do not block quick ones.
//!
//! A query starts in the *quick* queue and is compiled in-process. Once it uses `QUICK_CPU_MAX` of CPU time,
//! it is interrupted and restarted in the *slow* queue, where long queries go directly. That queue has
//! separate threads, which on a server only wait for worker processes. Each user gets at most one of them.
//! One thread per queue is reserved for short statements from administrators.
//!
//! A compilation is also interrupted if it is abandoned or exceeds `COMPILE_TIMEOUT`. A watchdog thread
//! checks these conditions while compilations are running.

use std::collections::{BTreeMap, HashSet, VecDeque};
use std::hash::BuildHasher;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use rustc_hash::FxBuildHasher;
use samyama_api::{codes, gql};
use samyama_base::failpoints::{self, Failpoint};
use samyama_base::panics;
use samyama_exec::{CancelFlag, ErrorKind, ExecError, Plan};
use samyama_replica::engine::contained::panic_message;
use tokio::sync::oneshot;

use super::frontend::{CompileError, CompileRequest, Frontend};
use super::memory::reserve;
use crate::limits::{
    COMPILATIONS_WAITING_MAX, COMPILE_TIMEOUT, PLAN_BYTES_BASE, PLAN_BYTES_PER_BYTE, PLAN_BYTES_PER_TEXT_BYTE,
};

const THREADS_PER_QUEUE: usize = 3;
/// An administrator's statement of at most this size may use the last thread of a queue.
const URGENT_TEXT_BYTES_MAX: usize = 1024;
/// The CPU budget in the quick queue. A handwritten query takes about one millisecond.
const QUICK_CPU_MAX: Duration = Duration::from_millis(50);
/// Longer queries go directly to the slow queue.
const QUICK_TEXT_BYTES_MAX: usize = 16 * 1024;
/// The number of known slow queries tracked so that they skip the quick queue.
const SLOW_TEXTS_MAX: usize = 10_000;
/// The watchdog's polling interval.
const WATCH_INTERVAL: Duration = Duration::from_millis(10);
/// The stack of a compiling thread. Python's parser and planner are recursive for nested expressions.
const STACK_BYTES: usize = 64 << 20;

/// A plan and its encoded form.
pub struct Compiled {
    pub plan: Arc<Plan>,
    pub document: Arc<[u8]>,
}

type CompileReply = Result<Compiled, CompileError>;

/// Compilation state shared between the caller and the planner threads.
#[derive(Default)]
struct Ticket {
    has_started: AtomicBool,
    /// Set when the caller stops waiting.
    abandoned: CancelFlag,
}

/// Held by the waiting caller. Cancels the compilation on drop.
struct CancelOnDrop(Arc<Ticket>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.abandoned.raise();
    }
}

/// A queued compilation.
struct CompileJob {
    id: u64,
    request: CompileRequest,
    ticket: Arc<Ticket>,
    response: oneshot::Sender<CompileReply>,
}

struct RunningCompilation {
    id: u64,
    ticket: Arc<Ticket>,
    is_quick: bool,
    is_urgent: bool,
    user: Option<Arc<str>>,
    started: Instant,
    /// The thread's CPU clock, if available.
    clock: Option<CpuClock>,
    is_interrupted: bool,
}

impl RunningCompilation {
    /// Returns whether the compilation was abandoned or exceeded the quick queue's budget.
    fn should_interrupt(&self) -> bool {
        self.ticket.abandoned.is_raised() || (self.is_quick && !self.is_within_quick_budget())
    }

    fn is_within_quick_budget(&self) -> bool {
        // Fall back to wall-clock time if CPU time is unavailable.
        let used = || self.clock.as_ref().and_then(CpuClock::used);
        let elapsed = self.started.elapsed();
        elapsed <= QUICK_CPU_MAX || used().unwrap_or(elapsed) <= QUICK_CPU_MAX
    }
}

#[derive(Default)]
struct PlannerState {
    last_id: u64,
    /// The number of jobs that have left the quick queue.
    quick_started: u64,
    quick: VecDeque<CompileJob>,
    /// The slow queue, ordered by query length and then job id, shortest first.
    slow: BTreeMap<(usize, u64), CompileJob>,
    running: Vec<RunningCompilation>,
    /// The hashes of known slow queries.
    slow_texts: HashSet<u64, FxBuildHasher>,
    /// Whether the watchdog is awake.
    is_watched: bool,
    is_closed: bool,
}

impl PlannerState {
    fn push_slow(&mut self, job: CompileJob) {
        self.slow.insert((job.request.input_bytes(), job.id), job);
    }

    fn pop(&mut self, is_quick: bool) -> Option<CompileJob> {
        let non_urgent = self
            .running
            .iter()
            .filter(|compilation| compilation.is_quick == is_quick && !compilation.is_urgent)
            .count();
        let may_start = |job: &CompileJob| non_urgent + 1 < THREADS_PER_QUEUE || is_urgent(&job.request);
        if is_quick {
            return self
                .quick
                .remove(self.quick.iter().position(may_start)?)
                .inspect(|_| self.quick_started += 1);
        }
        let has_thread = |user: &Option<Arc<str>>| {
            user.is_some()
                && self.running.iter().any(|compilation| !compilation.is_quick && compilation.user == *user)
        };
        let key = *self.slow.iter().find(|(_, job)| may_start(job) && !has_thread(&job.request.user))?.0;
        self.slow.remove(&key)
    }
}

/// Uses `std` synchronization primitives. `parking_lot` lists waiting threads in a global table. In a forked
/// child, that table would point into the stacks of threads that do not exist, and the child would crash.
struct SharedPlanner {
    frontend: Arc<dyn Frontend>,
    state: Mutex<PlannerState>,
    /// Signals work in the quick queue.
    quick: Condvar,
    /// Signals work in the slow queue.
    slow: Condvar,
    /// Wakes the watchdog when a compilation starts.
    watch: Condvar,
}

/// Stops the threads when the last planner handle is dropped.
struct PlannerThreads(Arc<SharedPlanner>);

impl Drop for PlannerThreads {
    fn drop(&mut self) {
        self.0.lock().is_closed = true;
        for waiting in [&self.0.quick, &self.0.slow, &self.0.watch] {
            waiting.notify_all();
        }
    }
}

/// Compiles queries, each on one of a few threads. Cheap to clone.
#[derive(Clone)]
pub struct Planner {
    threads: Arc<PlannerThreads>,
}

impl Planner {
    pub fn start(frontend: Arc<dyn Frontend>) -> std::io::Result<Self> {
        let shared = Arc::new(SharedPlanner {
            frontend,
            state: Mutex::default(),
            quick: Condvar::new(),
            slow: Condvar::new(),
            watch: Condvar::new(),
        });
        let planner = Self { threads: Arc::new(PlannerThreads(Arc::clone(&shared))) };
        for id in 0..2 * THREADS_PER_QUEUE {
            let shared = Arc::clone(&shared);
            let work = move || shared.work(id < THREADS_PER_QUEUE);
            panics::spawn_thread_with_stack("samyama-planner", STACK_BYTES, work)?;
        }
        panics::spawn_thread("samyama-planwatch", move || shared.watch())?;
        Ok(planner)
    }

    /// While quick compilations are waiting, returns a number that changes whenever one starts. Never blocks.
    pub fn progress(&self) -> Option<u64> {
        let state = self.threads.0.state.try_lock();
        state.map_or(Some(u64::MAX), |state| (!state.quick.is_empty()).then_some(state.quick_started))
    }

    pub fn queue_length(&self) -> u64 {
        let state = self.threads.0.lock();
        (state.quick.len() + state.slow.len()) as u64
    }

    /// Compiles a query. Dropping the future cancels the compilation.
    pub async fn compile(&self, request: CompileRequest) -> CompileReply {
        let (sender, response) = oneshot::channel();
        let guard = CancelOnDrop(Arc::default());
        self.threads.0.enqueue(request, Arc::clone(&guard.0), sender)?;
        match tokio::time::timeout(COMPILE_TIMEOUT, response).await {
            Ok(Ok(compiled)) => compiled,
            Ok(Err(_)) => Err(CompileError::internal("the planner has stopped")),
            Err(_) if guard.0.has_started.load(Ordering::Relaxed) => Err(CompileError {
                code: codes::TIMED_OUT.into(),
                gql_status: gql::UNEXPECTED_ERROR.into(),
                message: format!(
                    "the query was not compiled within {COMPILE_TIMEOUT:?}: split it, or pass long values as parameters"
                )
                .into(),
                ..CompileError::internal("")
            }),
            Err(_) => Err(CompileError::queued(format!(
                "the query was not compiled within {COMPILE_TIMEOUT:?}: it is queued behind slow \
                 compilations"
            ))),
        }
    }
}

impl SharedPlanner {
    fn lock(&self) -> MutexGuard<'_, PlannerState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn enqueue(
        &self,
        request: CompileRequest,
        ticket: Arc<Ticket>,
        response: oneshot::Sender<CompileReply>,
    ) -> Result<(), CompileError> {
        let mut state = self.lock();
        // An abandoned job still holds its query, which is no longer charged to anyone.
        state.slow.retain(|_, job| !job.ticket.abandoned.is_raised());
        state.quick.retain(|job| !job.ticket.abandoned.is_raised());
        // Administrators have a separate limit, which other users cannot exhaust.
        let is_same_class = |job: &&CompileJob| is_urgent(&job.request) == is_urgent(&request);
        if state.quick.iter().chain(state.slow.values()).filter(is_same_class).count()
            >= COMPILATIONS_WAITING_MAX
        {
            return Err(CompileError::queued(format!(
                "{COMPILATIONS_WAITING_MAX} queries are waiting to be compiled; use parameters, so that \
                 queries share a plan"
            )));
        }
        state.last_id += 1;
        let is_slow = request.input_bytes() > QUICK_TEXT_BYTES_MAX
            || (!state.slow_texts.is_empty() && state.slow_texts.contains(&hash(&request)));
        let job = CompileJob { id: state.last_id, request, ticket, response };
        if is_slow {
            state.push_slow(job);
            self.slow.notify_one();
        } else {
            state.quick.push_back(job);
            self.quick.notify_one();
        }
        Ok(())
    }

    /// The compiler thread loop. Exits when the planner is closed.
    fn work(&self, is_quick: bool) {
        while let Some(job) = self.take(is_quick) {
            // Unwind-safe because the front end has no cross-query state that could be left inconsistent.
            let compiled = panics::contained(|| {
                failpoints::hit(Failpoint::Planner);
                decode_plan(self.compile(&job, is_quick), &job.request)
            });
            let compiled = compiled.unwrap_or_else(|id| Err(CompileError::internal(panic_message(id))));
            let is_interrupted = self.finish(job.id);
            if compiled.is_err() && is_interrupted && !job.ticket.abandoned.is_raised() {
                self.requeue_as_slow(job);
                continue;
            }
            // The caller may have stopped waiting.
            drop(job.response.send(compiled));
        }
    }

    fn compile(&self, job: &CompileJob, is_quick: bool) -> Result<Vec<u8>, CompileError> {
        let CompileJob { id, request, ticket, .. } = job;
        if is_quick {
            return self.frontend.compile(*id, request);
        }
        request.memory.with_limit(|bytes| self.frontend.compile_slow(*id, request, bytes, &ticket.abandoned))
    }

    /// Waits for the next job and returns it. Returns None when the planner is closed.
    fn take(&self, is_quick: bool) -> Option<CompileJob> {
        // The clock can be read before waiting, because a blocked thread uses no CPU time.
        let clock = CpuClock::for_current_thread();
        let mut state = self.lock();
        loop {
            if state.is_closed {
                return None;
            }
            match state.pop(is_quick) {
                Some(job) if job.ticket.abandoned.is_raised() => {}
                Some(job) => {
                    job.ticket.has_started.store(true, Ordering::Relaxed);
                    let (id, ticket) = (job.id, Arc::clone(&job.ticket));
                    let started = Instant::now();
                    state.running.push(RunningCompilation {
                        id,
                        ticket,
                        is_quick,
                        is_urgent: is_urgent(&job.request),
                        user: job.request.user.clone(),
                        started,
                        clock,
                        is_interrupted: false,
                    });
                    if !state.is_watched {
                        state.is_watched = true;
                        self.watch.notify_one();
                    }
                    return Some(job);
                }
                None => {
                    let queued = if is_quick { &self.quick } else { &self.slow };
                    state = queued.wait(state).unwrap_or_else(PoisonError::into_inner);
                }
            }
        }
    }

    /// Unregisters a finished compilation. Returns whether it was interrupted.
    fn finish(&self, id: u64) -> bool {
        let mut state = self.lock();
        let position = state.running.iter().position(|running| running.id == id);
        position.is_some_and(|position| state.running.swap_remove(position).is_interrupted)
    }

    fn requeue_as_slow(&self, mut job: CompileJob) {
        let mut state = self.lock();
        // Assign a new id so that a late interrupt cannot cancel the second attempt.
        state.last_id += 1;
        job.id = state.last_id;
        if state.slow_texts.len() >= SLOW_TEXTS_MAX {
            state.slow_texts.clear();
        }
        state.slow_texts.insert(hash(&job.request));
        state.push_slow(job);
        self.slow.notify_one();
    }

    /// The watchdog loop. Repeatedly interrupts overdue compilations until they stop, even after the planner
    /// is closed.
    fn watch(&self) {
        let mut state = self.lock();
        while !(state.is_closed && state.running.is_empty()) {
            if state.running.is_empty() {
                state.is_watched = false;
                state = self.watch.wait(state).unwrap_or_else(PoisonError::into_inner);
                continue;
            }
            (state, _) =
                self.watch.wait_timeout(state, WATCH_INTERVAL).unwrap_or_else(PoisonError::into_inner);
            let mut overdue = Vec::new();
            for running in &mut state.running {
                if running.should_interrupt() || self.frontend.is_closed() {
                    running.is_interrupted = true;
                    overdue.push(running.id);
                }
            }
            if !overdue.is_empty() {
                // The front end may have to wait for the interpreter, so the lock is released meanwhile.
                drop(state);
                overdue.into_iter().for_each(|id| self.frontend.interrupt(id));
                state = self.lock();
            }
        }
    }
}

fn is_urgent(request: &CompileRequest) -> bool {
    request.user.is_none() && request.text.len() <= URGENT_TEXT_BYTES_MAX
}

fn hash(request: &CompileRequest) -> u64 {
    FxBuildHasher.hash_one(&request.text)
}

fn decode_plan(compiled: Result<Vec<u8>, CompileError>, request: &CompileRequest) -> CompileReply {
    let bytes = compiled?;
    let bytes_max = PLAN_BYTES_BASE + PLAN_BYTES_PER_TEXT_BYTE * request.text.len();
    if bytes.len() > bytes_max {
        let reason = format!(
            "The plan of this query has more than {bytes_max} bytes. Split the query, or use fewer variables."
        );
        return Err(CompileError::from_limit_error(&ExecError::memory_limit(reason)));
    }
    let _reserved = reserve(request.memory.tenant.as_ref(), bytes.len() * PLAN_BYTES_PER_BYTE)?;
    failpoints::hit(Failpoint::Plan);
    match Plan::decode(&bytes) {
        Ok(plan) => Ok(Compiled { plan: Arc::new(plan), document: bytes.into() }),
        // The query exceeded a plan limit such as depth, which is not an internal error.
        Err(error) if error.kind == ErrorKind::MemoryLimit => Err(CompileError::from_limit_error(&error)),
        Err(error) => Err(CompileError::internal(format!("the planner produced an invalid plan: {error}"))),
    }
}

/// A thread's CPU clock, readable from other threads. Excludes time spent waiting for the GIL or the
/// scheduler.
struct CpuClock {
    /// The procfs file that reports the thread's CPU time.
    file: PathBuf,
    /// The CPU time at creation.
    before: Duration,
}

impl CpuClock {
    /// Returns None if CPU time is unavailable.
    fn for_current_thread() -> Option<Self> {
        thread_local! {
            static FILE: Option<PathBuf> = std::fs::read_link("/proc/thread-self")
                .ok()
                .map(|thread| PathBuf::from("/proc").join(thread).join("schedstat"));
        }
        let file = FILE.with(Clone::clone)?;
        let before = Self::read(&file)?;
        Some(Self { file, before })
    }

    fn read(file: &Path) -> Option<Duration> {
        let text = std::fs::read_to_string(file).ok()?;
        text.split(' ').next()?.parse().ok().map(Duration::from_nanos)
    }

    /// Returns the CPU time used since creation.
    fn used(&self) -> Option<Duration> {
        Some(Self::read(&self.file)?.saturating_sub(self.before))
    }
}

#[cfg(test)]
mod tests;
