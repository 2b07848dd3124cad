//! The threads that compile queries, and the rules that keep slow texts from blocking quick ones.
//!
//! A text is treated as *quick*, and compiled in the interpreter of this process, until it has used `QUICK_CPU_MAX` of
//! processor time. Then it is interrupted, and compiled again among the *slow* ones, where long texts go from the start.
//! Those have threads of their own, which on a server only wait for worker processes. One user gets only
//! one of these threads. One thread of each kind is reserved for the short statements of administrators.
//!
//! A compilation is also interrupted when nobody waits for it any more, or when it has taken longer than
//! `COMPILE_TIMEOUT`. One more thread looks for all these cases while something is compiled, and sleeps
//! otherwise.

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
use samyama_replica::engine::contained::unchanged_message;
use tokio::sync::oneshot;

use super::frontend::{CompileError, CompileRequest, Frontend};
use super::memory::reserve;
use crate::limits::{
    COMPILATIONS_WAITING_MAX, COMPILE_TIMEOUT, PLAN_BYTES_BESIDE_TEXT, PLAN_BYTES_PER_BYTE,
    PLAN_BYTES_PER_TEXT_BYTE,
};

/// The number of threads for quick texts, and that for slow ones.
const THREADS_PER_QUEUE: usize = 3;
/// An administrator's statement of at most this size may use the last thread of a queue.
const URGENT_TEXT_BYTES_MAX: usize = 1024;
/// The processor time that a quick text may use. A query that a person has written takes about one
/// millisecond.
const QUICK_CPU_MAX: Duration = Duration::from_millis(50);
/// A text longer than this is treated as slow from the beginning.
const QUICK_TEXT_BYTES_MAX: usize = 16 * 1024;
/// The number of slow texts that are remembered, so that they are not tried among the quick ones again.
const SLOW_TEXTS_MAX: usize = 10_000;
/// The interval at which the watching thread looks for compilations that have to end.
const WATCH_INTERVAL: Duration = Duration::from_millis(10);
/// The stack of a compiling thread. Python's parser and planner are recursive for nested expressions.
const STACK_BYTES: usize = 64 << 20;

/// A plan, and the encoded document from which it was read.
pub struct Compiled {
    pub plan: Arc<Plan>,
    pub document: Arc<[u8]>,
}

type CompileAnswer = Result<Compiled, CompileError>;

/// What the asker and the planner's threads tell each other about one compilation.
#[derive(Default)]
struct Ticket {
    /// Whether a thread has begun to compile.
    has_begun: AtomicBool,
    /// Whether nobody waits for the answer any more.
    abandoned: CancelFlag,
}

/// Held by the asker while it waits. When it is dropped, for whatever reason, the compilation ends as well.
struct Asker(Arc<Ticket>);

impl Drop for Asker {
    fn drop(&mut self) {
        self.0.abandoned.raise();
    }
}

/// A text that waits to be compiled.
struct CompileJob {
    number: u64,
    request: CompileRequest,
    ticket: Arc<Ticket>,
    answer: oneshot::Sender<CompileAnswer>,
}

/// A compilation that one of the threads is running.
struct RunningCompilation {
    number: u64,
    ticket: Arc<Ticket>,
    is_quick: bool,
    is_urgent: bool,
    user: Option<Arc<str>>,
    began: Instant,
    /// The processor time of the thread, if the system tells it.
    clock: Option<CpuClock>,
    /// Whether the compilation was told to end.
    is_interrupted: bool,
}

impl RunningCompilation {
    /// Returns true if nobody waits for the compilation, or if it is too slow for the quick ones.
    fn has_to_end(&self) -> bool {
        self.ticket.abandoned.is_raised() || (self.is_quick && !self.is_within_quick_time())
    }

    fn is_within_quick_time(&self) -> bool {
        // If the system does not tell the processor time, the elapsed time counts.
        let used = || self.clock.as_ref().and_then(CpuClock::used);
        let passed = self.began.elapsed();
        passed <= QUICK_CPU_MAX || used().unwrap_or(passed) <= QUICK_CPU_MAX
    }
}

#[derive(Default)]
struct PlannerState {
    /// The number of the latest job.
    numbers: u64,
    quick: VecDeque<CompileJob>,
    /// The slow texts that wait, by length and then by number, so that the shortest one is compiled first.
    slow: BTreeMap<(usize, u64), CompileJob>,
    running: Vec<RunningCompilation>,
    /// The hashes of texts that have proved to be slow.
    slow_texts: HashSet<u64, FxBuildHasher>,
    /// Whether the watching thread is awake.
    is_watched: bool,
    is_closed: bool,
}

impl PlannerState {
    fn waiting(&self) -> usize {
        self.quick.len() + self.slow.len()
    }

    fn push_slow(&mut self, job: CompileJob) {
        self.slow.insert((job.request.input_bytes(), job.number), job);
    }

    fn pop(&mut self, is_quick: bool) -> Option<CompileJob> {
        let ordinary = self.running.iter().filter(|one| one.is_quick == is_quick && !one.is_urgent).count();
        let may_start = |job: &CompileJob| ordinary + 1 < THREADS_PER_QUEUE || is_urgent(&job.request);
        if is_quick {
            return self.quick.remove(self.quick.iter().position(may_start)?);
        }
        let has_thread = |user: &Option<Arc<str>>| {
            user.is_some() && self.running.iter().any(|one| !one.is_quick && one.user == *user)
        };
        let key = *self.slow.iter().find(|(_, job)| may_start(job) && !has_thread(&job.request.user))?.0;
        self.slow.remove(&key)
    }
}

/// The threads wait with the types of `std`. `parking_lot` lists waiting threads in one table for the process. In a
/// forked child, that table would point into the stacks of threads that do not exist, and the child would crash.
struct SharedPlanner {
    frontend: Arc<dyn Frontend>,
    state: Mutex<PlannerState>,
    /// Signals that a quick text waits.
    quick: Condvar,
    /// Signals that a slow text waits.
    slow: Condvar,
    /// Signals that a compilation has begun and has to be watched.
    watch: Condvar,
}

/// Tells the threads to end when the last handle of the planner is dropped.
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
        for number in 0..2 * THREADS_PER_QUEUE {
            let shared = Arc::clone(&shared);
            let work = move || shared.work(number < THREADS_PER_QUEUE);
            panics::spawn_thread_with_stack("samyama-planner", STACK_BYTES, work)?;
        }
        panics::spawn_thread("samyama-planwatch", move || shared.watch())?;
        Ok(planner)
    }

    /// Returns the number of compilations that wait for a thread.
    pub fn queue_length(&self) -> u64 {
        self.threads.0.lock().waiting() as u64
    }

    /// Compiles a query. If the future is dropped, the compilation ends.
    pub async fn compile(&self, request: CompileRequest) -> CompileAnswer {
        let (sender, answer) = oneshot::channel();
        let asker = Asker(Arc::default());
        self.threads.0.ask(request, Arc::clone(&asker.0), sender)?;
        match tokio::time::timeout(COMPILE_TIMEOUT, answer).await {
            Ok(Ok(compiled)) => compiled,
            Ok(Err(_)) => Err(CompileError::internal("the planner has stopped")),
            Err(_) if asker.0.has_begun.load(Ordering::Relaxed) => Err(CompileError {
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

    /// Puts a request into the queue of quick texts or of slow ones.
    fn ask(
        &self,
        request: CompileRequest,
        ticket: Arc<Ticket>,
        answer: oneshot::Sender<CompileAnswer>,
    ) -> Result<(), CompileError> {
        let mut state = self.lock();
        // An abandoned job still holds its text, for which nobody is charged any more.
        state.slow.retain(|_, job| !job.ticket.abandoned.is_raised());
        state.quick.retain(|job| !job.ticket.abandoned.is_raised());
        // Administrators have a limit of their own, which other users cannot exhaust.
        let is_peer = |job: &&CompileJob| is_urgent(&job.request) == is_urgent(&request);
        if state.quick.iter().chain(state.slow.values()).filter(is_peer).count() >= COMPILATIONS_WAITING_MAX {
            return Err(CompileError::queued(format!(
                "{COMPILATIONS_WAITING_MAX} queries are waiting to be compiled; use parameters, so that \
                 queries share a plan"
            )));
        }
        state.numbers += 1;
        let is_slow = request.input_bytes() > QUICK_TEXT_BYTES_MAX
            || (!state.slow_texts.is_empty() && state.slow_texts.contains(&hash(&request)));
        let job = CompileJob { number: state.numbers, request, ticket, answer };
        if is_slow {
            state.push_slow(job);
            self.slow.notify_one();
        } else {
            state.quick.push_back(job);
            self.quick.notify_one();
        }
        Ok(())
    }

    /// The loop of a compiling thread. Ends when the planner is closed.
    fn work(&self, is_quick: bool) {
        while let Some(job) = self.take(is_quick) {
            // A panic can be contained here, because the front end keeps nothing between queries that could
            // be left half done.
            let compiled = panics::contained(|| {
                failpoints::pass(Failpoint::Planner);
                decoded(self.compile(&job, is_quick), &job.request)
            });
            let compiled = compiled.unwrap_or_else(|id| Err(CompileError::internal(unchanged_message(id))));
            let is_interrupted = self.end(job.number);
            if compiled.is_err() && is_interrupted && !job.ticket.abandoned.is_raised() {
                self.compile_slowly(job);
                continue;
            }
            // This fails if nobody waits any more.
            drop(job.answer.send(compiled));
        }
    }

    fn compile(&self, job: &CompileJob, is_quick: bool) -> Result<Vec<u8>, CompileError> {
        let CompileJob { number, request, ticket, .. } = job;
        if is_quick {
            return self.frontend.compile(*number, request);
        }
        request
            .memory
            .with_limit(|bytes| self.frontend.compile_slow(*number, request, bytes, &ticket.abandoned))
    }

    /// Waits for the next job and returns it. Returns None when the planner is closed.
    fn take(&self, is_quick: bool) -> Option<CompileJob> {
        // The clock may be read before the wait, because a thread that waits uses no processor time.
        let clock = CpuClock::of_this_thread();
        let mut state = self.lock();
        loop {
            if state.is_closed {
                return None;
            }
            match state.pop(is_quick) {
                Some(job) if job.ticket.abandoned.is_raised() => {}
                Some(job) => {
                    job.ticket.has_begun.store(true, Ordering::Relaxed);
                    let (number, ticket) = (job.number, Arc::clone(&job.ticket));
                    let began = Instant::now();
                    state.running.push(RunningCompilation {
                        number,
                        ticket,
                        is_quick,
                        is_urgent: is_urgent(&job.request),
                        user: job.request.user.clone(),
                        began,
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

    /// Removes a compilation that has ended from those that run. Returns true if it was told to end.
    fn end(&self, number: u64) -> bool {
        let mut state = self.lock();
        let place = state.running.iter().position(|running| running.number == number);
        place.is_some_and(|place| state.running.swap_remove(place).is_interrupted)
    }

    /// Queues a job again, among the slow texts.
    fn compile_slowly(&self, mut job: CompileJob) {
        let mut state = self.lock();
        // The job gets a new number, so that an interruption that comes late cannot end the second try.
        state.numbers += 1;
        job.number = state.numbers;
        if state.slow_texts.len() >= SLOW_TEXTS_MAX {
            state.slow_texts.clear();
        }
        state.slow_texts.insert(hash(&job.request));
        state.push_slow(job);
        self.slow.notify_one();
    }

    /// The loop of the watching thread. It interrupts the compilations that have to end, again and again
    /// until each has ended, also after the planner was closed.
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
            let mut ended = Vec::new();
            for running in &mut state.running {
                if running.has_to_end() || self.frontend.is_closed() {
                    running.is_interrupted = true;
                    ended.push(running.number);
                }
            }
            if !ended.is_empty() {
                // The front end may have to wait for the interpreter, so the lock is released meanwhile.
                drop(state);
                ended.into_iter().for_each(|number| self.frontend.interrupt(number));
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

/// Decodes the plan that the front end has made.
fn decoded(compiled: Result<Vec<u8>, CompileError>, request: &CompileRequest) -> CompileAnswer {
    let bytes = compiled?;
    let bytes_max = PLAN_BYTES_BESIDE_TEXT + PLAN_BYTES_PER_TEXT_BYTE * request.text.len();
    if bytes.len() > bytes_max {
        let why = format!(
            "The plan of this query has more than {bytes_max} bytes. Split the query, or use fewer variables."
        );
        return Err(CompileError::of_limit(&ExecError::memory_limit(why)));
    }
    let _reserved = reserve(request.memory.payer.as_ref(), bytes.len() * PLAN_BYTES_PER_BYTE)?;
    failpoints::pass(Failpoint::Plan);
    match Plan::decode(&bytes) {
        Ok(plan) => Ok(Compiled { plan: Arc::new(plan), document: bytes.into() }),
        // The query has run into a limit of plans, such as their depth. That is no bug.
        Err(error) if error.kind == ErrorKind::MemoryLimit => Err(CompileError::of_limit(&error)),
        Err(error) => Err(CompileError::internal(format!("the planner produced an invalid plan: {error}"))),
    }
}

/// Measures the processor time of one thread, for other threads to read. A thread that waits for the
/// interpreter, or for a processor, uses none.
struct CpuClock {
    /// The file in which Linux tells the processor time of the thread.
    file: PathBuf,
    /// The processor time at the beginning.
    before: Duration,
}

impl CpuClock {
    /// Returns None if the system does not tell the processor time.
    fn of_this_thread() -> Option<Self> {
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

    /// Returns the processor time that the thread has used since the beginning.
    fn used(&self) -> Option<Duration> {
        Some(Self::read(&self.file)?.saturating_sub(self.before))
    }
}

#[cfg(test)]
mod tests;
