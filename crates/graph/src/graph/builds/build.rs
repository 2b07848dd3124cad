//! One build, which all versions of a graph on one node share. It is not replicated state.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, TryLockError};

use super::content::{BuildTarget, BuiltContent};
use crate::{ApplyError, Graph, IndexDefinition};

/// A build has caught up when it lacks this many changed entities for each round so far. The allowance grows, so that a stream
/// of large transactions cannot starve it.
const LAG_ENTITIES_PER_ROUND: usize = 512;

/// The population of an index, or the validation of a constraint.
pub struct SchemaBuild {
    pub(super) target: BuildTarget,
    content: Mutex<Option<Arc<BuiltContent>>>,
    /// Held by the thread that runs a round.
    worker: Mutex<()>,
    rounds: AtomicUsize,
    percent: AtomicU8,
    /// The transaction number at which it had caught up.
    pub(super) ready_at: OnceLock<u64>,
    is_scheduled: AtomicBool,
    reservation: Mutex<Option<Box<dyn Send>>>,
}

/// The outcome of [`SchemaBuild::run_round`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BuildRound {
    Done,
    /// Another thread is running one.
    Busy,
    Interrupted,
}

/// These locks only guard pointers, so a panic cannot leave them inconsistent.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl SchemaBuild {
    pub(super) fn new(target: BuildTarget) -> Self {
        let (content, worker, rounds, percent, ready_at, is_scheduled, reservation) = Default::default();
        Self { target, content, worker, rounds, percent, ready_at, is_scheduled, reservation }
    }

    pub fn index(&self) -> Option<&IndexDefinition> {
        self.target.index.as_ref()
    }

    /// Returns whether it validates a constraint, which has to happen before the commit.
    pub fn is_validation(&self) -> bool {
        self.target.constraint.is_some()
    }

    /// Brings the content to a version of the graph. The first round scans; later ones only read what has changed.
    ///
    /// # Errors
    /// That version violates the constraint. The content stays as it was.
    pub fn run_round(&self, graph: &Graph, proceed: &dyn Fn() -> bool) -> Result<BuildRound, ApplyError> {
        let worker = self.worker.try_lock();
        if matches!(worker, Err(TryLockError::WouldBlock)) {
            return Ok(BuildRound::Busy);
        }
        let (earlier, is_running) = (self.content(), Cell::new(true));
        let built = self.target.build(graph, earlier.as_deref(), &|done| {
            self.percent.fetch_max((done * 99.0) as u8, Ordering::Relaxed);
            is_running.set(is_running.get() && proceed());
            is_running.get()
        });
        if !is_running.get() {
            return Ok(BuildRound::Interrupted);
        }
        *lock(&self.content) = Some(Arc::new(built?));
        self.rounds.fetch_add(1, Ordering::Relaxed);
        self.reserve(None);
        Ok(BuildRound::Done)
    }

    pub fn has_content(&self) -> bool {
        self.content().is_some()
    }

    /// Returns whether bringing the content to this version is a short step.
    pub fn is_close_to(&self, graph: &Graph) -> bool {
        let lag_max = LAG_ENTITIES_PER_ROUND * self.rounds.load(Ordering::Relaxed);
        self.content()
            .is_some_and(|content| content.source.changed_in(&self.target.source_in(graph)).len() <= lag_max)
    }

    /// Lets [`Draft::install_ready_indexes`](crate::Draft::install_ready_indexes) install it.
    pub fn set_ready(&self, transaction: u64) {
        self.ready_at.get_or_init(|| transaction);
    }

    /// Returns whether the index is populating in the newest committed graph of this node.
    pub fn is_scheduled(&self) -> bool {
        self.is_scheduled.load(Ordering::Acquire)
    }

    pub fn set_scheduled(&self, is_scheduled: bool) {
        if !is_scheduled {
            self.reserve(None);
        }
        self.is_scheduled.store(is_scheduled, Ordering::Release);
    }

    /// Keeps a memory reservation until the index has allocated its memory or is dropped.
    pub fn reserve(&self, reservation: Option<Box<dyn Send>>) {
        *lock(&self.reservation) = reservation;
    }

    /// Returns a fraction below 1.
    pub fn progress(&self) -> f64 {
        f64::from(self.percent.load(Ordering::Relaxed)) / 100.0
    }

    pub(super) fn is_running(&self) -> bool {
        matches!(self.worker.try_lock(), Err(TryLockError::WouldBlock))
    }

    pub(super) fn content(&self) -> Option<Arc<BuiltContent>> {
        lock(&self.content).clone()
    }

    /// Returns a private copy of the content for a version of the graph.
    pub(super) fn content_for(&self, graph: &Graph) -> Result<BuiltContent, ApplyError> {
        self.target.build(graph, self.content().as_deref(), &|_| true)
    }
}
