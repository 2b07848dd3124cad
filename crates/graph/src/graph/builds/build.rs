//! One build, which all versions of a graph on one node share. It is not replicated state.

use std::cell::Cell;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError, TryLockError};
use std::time::{Duration, Instant};

use super::content::{BuildTarget, BuiltContent};
use crate::graph::size::property_bytes;
use crate::{ApplyError, Graph, IndexDefinition, IndexId};

/// The lag allowed per completed round for a build to count as caught up. The allowance grows so that a
/// stream of large transactions cannot starve the build.
const LAG_ENTITIES_PER_ROUND: usize = 512;
/// This many bytes of old and new values count as one additional entity.
const LAG_BYTES_PER_ENTITY: u64 = 128;
/// Updating an entity takes about as long as indexing this many in a scan.
const SCANS_PER_UPDATE: usize = 8;
const RESERVATION_BYTES_MIN: usize = 256 << 10;
/// A memory check reads several files, and a build allocates only a few megabytes in this time.
const CHECK_INTERVAL: Duration = Duration::from_millis(4);

/// Owns the memory that a build has yet to allocate. Calling it changes the amount.
type ReservedMemory = Box<dyn FnMut(usize) + Send>;

/// The population of an index, or the validation of a constraint.
pub struct SchemaBuild {
    pub(super) target: BuildTarget,
    /// Follows the committed graph.
    shared: ContentSlot,
    /// The last result for any other version, such as an old snapshot or a draft.
    private: ContentSlot,
    rounds: AtomicUsize,
    percent: AtomicU8,
    /// The transaction number at which it caught up.
    pub(super) ready_at: OnceLock<u64>,
    is_scheduled: AtomicBool,
    reservations: Mutex<Reservations>,
    unreserved_bytes: AtomicUsize,
}

/// The memory for entries that no round has allocated yet.
#[derive(Default)]
struct Reservations {
    /// For the running round. Between rounds, an empty one remains for a rescan to resize.
    current: Vec<ReservedMemory>,
    later: Vec<ReservedMemory>,
    /// See [`SchemaBuild::charge_if_orphaned`].
    charge: Option<ReservedMemory>,
    admission: Admission,
}

/// Whether a build has the memory for its whole index. Until it does, the entries of writes are part of that.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Admission {
    /// This node has yet to reserve the memory, or is measuring the index.
    #[default]
    Pending,
    /// Like `Pending`, after a load has left the index unbuilt for lack of memory.
    Postponed,
    /// The index does not fit at present.
    Paused,
    Admitted,
}

impl Reservations {
    fn resize_current(&mut self, bytes: usize) {
        self.current.truncate(1);
        self.current.iter_mut().for_each(|resize| resize(bytes));
    }
}

#[derive(Default)]
struct ContentSlot {
    content: Mutex<Option<Arc<BuiltContent>>>,
    /// Held by the thread that runs a round.
    worker: Mutex<()>,
}

impl ContentSlot {
    fn get(&self) -> Option<Arc<BuiltContent>> {
        lock(&self.content).clone()
    }

    fn set(&self, content: BuiltContent) {
        let _freed_without_lock = lock(&self.content).replace(Arc::new(content));
    }
}

/// The outcome of [`SchemaBuild::run_round`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BuildRound {
    Done,
    /// Another thread is running a round.
    Busy,
    Interrupted,
}

/// These locks only guard pointers, so a panic cannot leave them inconsistent.
pub(super) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl SchemaBuild {
    pub(super) fn new(target: BuildTarget) -> Self {
        let (shared, private, rounds, percent, ready_at, is_scheduled, reservations, unreserved_bytes) =
            Default::default();
        Self {
            target,
            shared,
            private,
            rounds,
            percent,
            ready_at,
            is_scheduled,
            reservations,
            unreserved_bytes,
        }
    }

    pub fn index(&self) -> Option<&IndexDefinition> {
        self.target.index.as_ref()
    }

    /// Returns its index if that enforces a constraint.
    pub fn unique_index(&self) -> Option<IndexId> {
        self.index().filter(|index| index.owner.is_some()).map(|index| index.id)
    }

    /// Returns whether it validates a constraint, which has to happen before the commit.
    pub fn is_validation(&self) -> bool {
        self.target.constraint.is_some()
    }

    /// Catches up to a graph version. The first round scans; later rounds apply the diff if it is small.
    ///
    /// # Errors
    /// That version violates the constraint. The content is unchanged.
    pub fn run_round(&self, graph: &Graph, proceed: &dyn Fn() -> bool) -> Result<BuildRound, ApplyError> {
        let _worker = lock(&self.shared.worker);
        let source = self.target.source_in(graph);
        if self
            .content()
            .is_some_and(|old| old.source.changed_in(&source).len() * SCANS_PER_UPDATE > source.len())
        {
            // The rescan reuses the old content's memory, so reserve it against other statements.
            let bytes = self.index().map_or(0, |index| graph.build_bytes(index));
            lock(&self.reservations).resize_current(bytes);
            self.free_content();
        }
        self.run_in(&self.shared, graph, proceed)
    }

    /// Like [`SchemaBuild::run_round`], but stops at the first error of `check`, which is called every few milliseconds.
    pub fn run_checked_round<E>(
        &self,
        graph: &Graph,
        check: &dyn Fn() -> Result<(), E>,
    ) -> Result<Result<(), ApplyError>, E> {
        let (failure, due_at) = (Cell::new(None), Cell::new(Instant::now()));
        let round = self.run_round(graph, &|| {
            if Instant::now() < due_at.get() {
                return true;
            }
            let checked = check().map(|()| due_at.set(Instant::now() + CHECK_INTERVAL));
            checked.map_err(|error| failure.set(Some(error))).is_ok()
        });
        failure.into_inner().map_or(Ok(round.map(drop)), Err)
    }

    /// Runs a checked round and makes the index ready. A violated constraint is reported when it is installed.
    pub fn make_ready<E>(&self, graph: &Graph, check: &dyn Fn() -> Result<(), E>) -> Result<(), E> {
        self.run_checked_round(graph, check).map(|_| self.set_ready(graph))
    }

    /// Like [`SchemaBuild::run_round`], for a statement. It never blocks, and an old version does not regress
    /// the build.
    pub fn run_private_round(
        &self,
        graph: &Graph,
        proceed: &dyn Fn() -> bool,
    ) -> Result<BuildRound, ApplyError> {
        let slot = if self.content().is_none() { &self.shared } else { &self.private };
        match slot.worker.try_lock() {
            Err(TryLockError::WouldBlock) => Ok(BuildRound::Busy),
            _worker => self.run_in(slot, graph, proceed),
        }
    }

    fn run_in(
        &self,
        slot: &ContentSlot,
        graph: &Graph,
        proceed: &dyn Fn() -> bool,
    ) -> Result<BuildRound, ApplyError> {
        let is_shared = std::ptr::eq(slot, &self.shared);
        if is_shared {
            let Reservations { current, later, .. } = &mut *lock(&self.reservations);
            current.append(later);
        }
        let (earlier, is_running) = (self.nearest(graph).map(|(_, content)| content), Cell::new(true));
        let built = self.target.build(graph, earlier.as_deref(), &|done| {
            self.percent.fetch_max((done * 99.0) as u8, Ordering::Relaxed);
            is_running.set(is_running.get() && proceed());
            is_running.get()
        });
        if !is_running.get() {
            return Ok(BuildRound::Interrupted);
        }
        slot.set(built?);
        if is_shared {
            self.rounds.fetch_add(1, Ordering::Relaxed);
            lock(&self.reservations).resize_current(0);
        }
        Ok(BuildRound::Done)
    }

    /// Returns the number of completed rounds, without private ones after the first.
    pub fn rounds(&self) -> usize {
        self.rounds.load(Ordering::Relaxed)
    }

    /// Returns whether catching up to this version is cheap.
    pub fn is_caught_up(&self, graph: &Graph) -> bool {
        self.nearest(graph).is_some_and(|(lag, _)| lag <= LAG_ENTITIES_PER_ROUND * self.rounds())
    }

    /// Returns the content that is closest to a version, with its lag.
    fn nearest(&self, graph: &Graph) -> Option<(usize, Arc<BuiltContent>)> {
        let source = self.target.source_in(graph);
        let with_lag = |slot: &ContentSlot| {
            let content = slot.get()?;
            let bytes =
                |id| content.source.values(id).chain(source.values(id)).map(property_bytes).sum::<u64>();
            let lag: u64 = content
                .source
                .changed_in(&source)
                .into_iter()
                .map(|id| 1 + bytes(id) / LAG_BYTES_PER_ENTITY)
                .sum();
            Some((lag as usize, content))
        };
        match with_lag(&self.private) {
            Some(close @ (..=LAG_ENTITIES_PER_ROUND, _)) => Some(close),
            private => with_lag(&self.shared).into_iter().chain(private).min_by_key(|(lag, _)| *lag),
        }
    }

    /// Lets [`Draft::install_ready_indexes`](crate::Draft::install_ready_indexes) install it.
    pub fn set_ready(&self, graph: &Graph) {
        // Any old snapshot may replace the private content.
        self.nearest(graph)
            .into_iter()
            .for_each(|(_, content)| self.shared.set(BuiltContent::clone(&content)));
        self.ready_at.get_or_init(|| graph.transaction_number());
    }

    /// Returns whether the index is populating in the newest committed graph of this node.
    pub fn is_scheduled(&self) -> bool {
        self.is_scheduled.load(Ordering::Acquire)
    }

    pub fn set_scheduled(&self, is_scheduled: bool) {
        if !is_scheduled {
            self.release_memory();
        }
        self.is_scheduled.store(is_scheduled, Ordering::Release);
    }

    pub fn admission(&self) -> Admission {
        lock(&self.reservations).admission
    }

    pub fn set_admission(&self, admission: Admission) {
        lock(&self.reservations).admission = admission;
    }

    /// Reserves the memory for the whole index. See [`SchemaBuild::reserve`].
    pub fn admit<E>(
        &self,
        bytes: usize,
        take: impl FnOnce(usize) -> Result<ReservedMemory, E>,
    ) -> Result<(), E> {
        self.reserve(bytes, take).map(|()| self.set_admission(Admission::Admitted))
    }

    /// Reserves memory until a round has allocated it or the index is dropped. Small amounts add up before `take` is called.
    pub fn reserve<E>(
        &self,
        bytes: usize,
        take: impl FnOnce(usize) -> Result<ReservedMemory, E>,
    ) -> Result<(), E> {
        let before = self.unreserved_bytes.fetch_add(bytes, Ordering::Relaxed);
        if before + bytes >= RESERVATION_BYTES_MIN {
            let reservation = take(self.unreserved_bytes.swap(0, Ordering::Relaxed))
                .inspect_err(|_| self.unreserved_bytes.store(before, Ordering::Relaxed))?;
            lock(&self.reservations).later.push(reservation);
        }
        Ok(())
    }

    /// Keeps the result of `take` for as long as the content, if only old versions have this index.
    pub fn charge_if_orphaned<E>(&self, take: impl FnOnce() -> Result<ReservedMemory, E>) -> Result<(), E> {
        // An admitted build that is not scheduled belongs to a transaction that has yet to commit.
        let is_orphaned =
            !self.is_scheduled() && self.ready_at.get().is_none() && self.admission() != Admission::Admitted;
        if is_orphaned && lock(&self.reservations).charge.is_none() {
            let charge = take()?;
            lock(&self.reservations).charge = Some(charge);
        }
        Ok(())
    }

    /// Estimates the size of its index. It visits the entities.
    pub fn size_bytes(&self, graph: &Graph) -> usize {
        // The peak of a build is twice its result.
        self.index().map_or(0, |index| graph.build_bytes(index) / 2)
    }

    /// Frees what it has built. It must be neither ready nor running.
    pub fn reset(&self) {
        self.free_content();
        self.rounds.store(0, Ordering::Relaxed);
        self.percent.store(0, Ordering::Relaxed);
    }

    fn free_content(&self) {
        drop([&self.shared, &self.private].map(|slot| lock(&slot.content).take()));
    }

    pub fn release_memory(&self) {
        *lock(&self.reservations) = Reservations::default();
    }

    /// Returns a fraction below 1.
    pub fn progress(&self) -> f64 {
        f64::from(self.percent.load(Ordering::Relaxed)) / 100.0
    }

    /// Returns whether a shared round is running.
    pub fn is_running(&self) -> bool {
        matches!(self.shared.worker.try_lock(), Err(TryLockError::WouldBlock))
    }

    pub(super) fn content(&self) -> Option<Arc<BuiltContent>> {
        self.shared.get()
    }

    pub(super) fn content_for(&self, graph: &Graph) -> Result<BuiltContent, ApplyError> {
        let earlier = self.nearest(graph).map(|(_, content)| content);
        self.target
            .build(graph, earlier.as_deref(), &|_| true)
            .inspect(|content| self.private.set(content.clone()))
    }
}
