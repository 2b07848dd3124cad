//! Keeps a database that is being loaded within the memory limit.
//!
//! A load passes through the database's past, when it may have been larger and the others smaller. A database that
//! shrinks takes a snapshot, which bounds that excess. So only the final size must be within the limit itself.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::{MemoryPool, meter};

/// A database of this size always opens, so that a full node keeps serving its small ones.
pub const SMALL_DATABASE_BYTES: u64 = 16 * MIB;
/// How long it takes for a graph to be freed, such as the one that a load replaces.
const WAIT_MAX: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
const MIB: u64 = 1 << 20;

/// What a load still needs, in bytes.
#[derive(Clone, Copy)]
pub enum Demand {
    /// A lower bound on what it will keep.
    Stored(u64),
    /// An estimate of what the next step takes briefly. Only the machine must have that much.
    Transient(u64),
    /// Nothing: it has added a part that it could do without, which gets no allowance.
    Optional,
    /// Nothing: the replica is about to be used.
    Final,
    /// Nothing: a replica that is already in use has caught up.
    CaughtUp,
}

/// The loading of one replica, including what it later catches up on.
pub struct Load {
    pool: Arc<MemoryPool>,
    /// How far the node may exceed its limit until the load is complete.
    allowance_bytes: u64,
    /// How far it may exceed it in the end.
    final_allowance_bytes: u64,
    claim: Mutex<Claim>,
    /// The node's usage without the database.
    others_bytes: AtomicU64,
    /// What [`MemoryPool::load_checks`] would be if no other database had loaded since this one began.
    checks_if_alone: AtomicU64,
    rejection: OnceLock<Shortage>,
    /// The part of [`Shortage::total_bytes`] that was the database's.
    needed_bytes: OnceLock<u64>,
    /// Set once the replica is in use. Readers can then pin memory that reopening it would not need.
    is_open: AtomicBool,
    is_cancelled: AtomicBool,
}

/// The memory of a graph that was freed but will be loaded again. Paused indexes must not take it.
#[derive(Clone, Copy, Default)]
pub struct Claim {
    pub bytes: u64,
    /// Whether the graph had a paused index itself, which reloading must not resume at the expense of other claims.
    pub has_paused_index: bool,
}

struct Shortage {
    at: Instant,
    /// The node's usage plus the demand. None if that says little about the size of the database.
    total_bytes: Option<u64>,
    message: String,
}

impl Shortage {
    fn error(&self) -> io::Error {
        io::Error::new(io::ErrorKind::OutOfMemory, &*self.message)
    }
}

impl Load {
    /// `shrink_bytes` is how far a small database may shrink without taking a snapshot. A replica that `was_serving`
    /// when the node stopped gets the restart allowance.
    pub fn begin(pool: &Arc<MemoryPool>, shrink_bytes: u64, was_serving: bool) -> Self {
        Self {
            pool: Arc::clone(pool),
            allowance_bytes: pool.thresholds.load_allowance.saturating_add(shrink_bytes),
            final_allowance_bytes: if was_serving { pool.thresholds.restart_allowance } else { 0 },
            claim: Mutex::default(),
            others_bytes: pool.stored_bytes().into(),
            checks_if_alone: pool.load_checks.lock().0.into(),
            rejection: OnceLock::new(),
            needed_bytes: OnceLock::new(),
            is_open: AtomicBool::new(false),
            is_cancelled: AtomicBool::new(false),
        }
    }

    /// Raises the claim of this database.
    pub fn claim(&self, other: Claim) {
        let mut claim = self.claim.lock();
        self.pool.claimed_bytes.fetch_add(other.bytes.saturating_sub(claim.bytes), Ordering::Relaxed);
        claim.bytes = claim.bytes.max(other.bytes);
        claim.has_paused_index |= other.has_paused_index;
    }

    pub fn end_claim(&self) {
        let claim = std::mem::take(&mut *self.claim.lock());
        self.pool.claimed_bytes.fetch_sub(claim.bytes, Ordering::Relaxed);
    }

    /// Takes over the claim of the previous load of the database.
    pub fn succeed(&self, previous: &Self) {
        self.claim(*previous.claim.lock());
        previous.end_claim();
    }

    /// Starts again, after the previous state of the database was dropped.
    pub fn restart(&self) {
        self.others_bytes.store(self.pool.stored_bytes(), Ordering::Relaxed);
    }

    /// Makes the next check fail.
    pub fn cancel(&self) {
        self.is_cancelled.store(true, Ordering::Relaxed);
    }

    /// Checks that the load may continue. Blocks briefly if it may not.
    ///
    /// # Errors
    /// `OutOfMemory`, with what to do about it, or another error if the load was cancelled.
    pub fn admit(&self, demand: Demand) -> io::Result<()> {
        if let Some(shortage) = self.find_shortage(demand)? {
            return Err(self.rejection.get_or_init(|| shortage).error());
        }
        self.is_open.fetch_or(matches!(demand, Demand::Final), Ordering::Relaxed);
        Ok(())
    }

    /// Like [`Load::admit`], for a part that the database can open without. Later checks may still succeed.
    pub fn has_room(&self, demand: Demand) -> bool {
        let claim = *self.claim.lock();
        let is_postponed = self.pool.are_indexes_postponed.load(Ordering::Relaxed)
            || claim.has_paused_index && self.pool.claimed_bytes() > claim.bytes;
        !is_postponed && matches!(self.find_shortage(demand), Ok(None))
    }

    /// Returns the usage of the node.
    pub fn stored_bytes(&self) -> u64 {
        self.pool.stored_bytes()
    }

    /// Returns the memory below the limit, without any allowance.
    pub fn free_bytes(&self) -> u64 {
        self.pool.thresholds.limit.saturating_sub(self.stored_bytes())
    }

    /// Returns the weight of deleted bytes in the replay cost. A snapshot file repeats shared strings, so it can be
    /// several times the memory limit. Unweighted, deletions could exceed the load allowance before they trigger a snapshot.
    pub fn shrink_weight(&self, graph_bytes: u64) -> u64 {
        graph_bytes.div_ceil(self.pool.thresholds.limit.max(1))
    }

    /// Blocks briefly while the node is above its limit and memory `may_be_freed`.
    pub fn wait_above_limit(&self, may_be_freed: impl Fn() -> bool) {
        let deadline = Instant::now() + WAIT_MAX;
        while may_be_freed()
            && self.pool.stored_bytes() > self.pool.thresholds.limit
            && Instant::now() < deadline
        {
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    fn find_shortage(&self, demand: Demand) -> io::Result<Option<Shortage>> {
        if self.is_cancelled.load(Ordering::Relaxed) {
            return Err(io::Error::other("the load was cancelled"));
        }
        self.rejection.get().map_or(Ok(()), |shortage| Err(shortage.error()))?;
        let deadline = Instant::now() + WAIT_MAX;
        let (remaining_bytes, allowance_bytes) = match demand {
            Demand::Stored(bytes) => (bytes, self.allowance_bytes),
            Demand::Transient(bytes) => (bytes, self.allowance_bytes.saturating_add(bytes)),
            Demand::Optional => (0, 0),
            Demand::Final => (0, self.final_allowance_bytes),
            Demand::CaughtUp => (0, self.pool.thresholds.restart_allowance),
        };
        loop {
            let checks = self.pool.count_load_check();
            let is_alone = self.checks_if_alone.fetch_add(1, Ordering::Relaxed) == checks;
            let total_bytes = self.pool.stored_bytes().saturating_add(remaining_bytes);
            let own_bytes = total_bytes.saturating_sub(self.others_bytes.load(Ordering::Relaxed));
            let exceeded = (own_bytes > SMALL_DATABASE_BYTES)
                .then(|| self.exceeded_limit(total_bytes.saturating_sub(allowance_bytes), remaining_bytes));
            let Some(limit) = exceeded.flatten() else { return Ok(None) };
            if Instant::now() >= deadline {
                let message = format!(
                    "the database does not fit in memory: this node needs more than {} MiB, and {limit}. Add \
                     memory, stop another database, or drop one of its indexes. No data was lost",
                    total_bytes / MIB
                );
                let total_bytes = (is_alone && !self.is_open.load(Ordering::Relaxed)).then_some(total_bytes);
                return Ok(Some(Shortage { at: Instant::now(), total_bytes, message }));
            }
            std::thread::sleep(POLL_INTERVAL);
        }
    }

    /// Returns why a check has failed. All later ones fail too.
    pub fn rejection(&self) -> Option<&str> {
        self.rejection.get().map(|shortage| &*shortage.message)
    }

    /// Returns whether another attempt could succeed. A futile one would make the other databases reject writes
    /// while it lasts.
    ///
    /// Call it regularly. The usage just after the database was freed shows its size, even if others grew while it
    /// loaded.
    pub fn may_fit_now(&self) -> bool {
        let Some(Shortage { at, total_bytes: Some(rejected_bytes), .. }) = self.rejection.get() else {
            return true;
        };
        if at.elapsed() < WAIT_MAX {
            return false;
        }
        let others_bytes = self.pool.stored_bytes();
        let needed_bytes = *self.needed_bytes.get_or_init(|| {
            rejected_bytes.saturating_sub(others_bytes.max(self.others_bytes.load(Ordering::Relaxed)))
        });
        self.exceeded_limit(others_bytes.saturating_add(needed_bytes), needed_bytes).is_none()
    }

    fn exceeded_limit(&self, total_bytes: u64, remaining_bytes: u64) -> Option<String> {
        let limit_bytes = self.pool.thresholds.limit;
        if total_bytes > limit_bytes {
            return Some(format!("limits.memory_bytes_max is {} MiB", limit_bytes / MIB));
        }
        meter::exceeded_limit(remaining_bytes).map(|limit| limit.to_string())
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        self.end_claim();
    }
}

impl MemoryPool {
    /// Makes databases open without their optional indexes until startup ends. Returns false if they already do.
    pub fn postpone_indexes(&self) -> bool {
        !self.are_indexes_postponed.swap(true, Ordering::Relaxed)
    }

    /// Returns the sum of all [claims](Claim).
    pub fn claimed_bytes(&self) -> u64 {
        self.claimed_bytes.load(Ordering::Relaxed)
    }

    /// Returns whether the node is above its limit, other than by a load, which ends by itself if it does not fit.
    pub fn is_overloaded(&self) -> bool {
        let (_, checked_at) = *self.load_checks.lock();
        self.is_above_limit() && checked_at.is_none_or(|at| at.elapsed() > WAIT_MAX)
    }

    /// Returns the number of earlier checks.
    fn count_load_check(&self) -> u64 {
        let checks = &mut *self.load_checks.lock();
        std::mem::replace(checks, (checks.0 + 1, Some(Instant::now()))).0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rejected_load_is_retried_at_once_if_it_overlapped_with_another_or_had_opened() {
        let pool = MemoryPool::new(1 << 40);
        let may_retry = |completed: Option<usize>| {
            let loads = [(); 2].map(|()| Load::begin(&pool, 0, false));
            completed.iter().for_each(|at| loads[*at].admit(Demand::Final).expect("it is empty"));
            let [load, _] = loads;
            assert!(load.admit(Demand::Stored(1 << 41)).is_err() && load.rejection().is_some());
            load.may_fit_now()
        };
        assert_eq!([None, Some(0), Some(1)].map(may_retry), [false, true, true]);
    }

    #[test]
    fn only_a_database_that_was_serving_may_end_above_the_limit() {
        let pool = MemoryPool::new(MemoryPool::new(0).stored_bytes() + 8 * MIB);
        let loads = [false, true].map(|was_serving| Load::begin(&pool, 0, was_serving));
        let _graph = std::hint::black_box(vec![1_u8; 32 << 20]);
        assert_eq!(loads.map(|load| load.admit(Demand::Final).is_ok()), [false, true]);
    }
}
