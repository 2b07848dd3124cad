//! Keeps the process below its memory limit to avoid the OOM killer.
//!
//! Tracking every allocation is impractical in a process that also runs Python, so the pool measures
//! actual usage (`meter`) and adds outstanding reservations. Statements, buffered results and partially
//! received messages reserve memory before using it, and fail if too little is left.
//!
//! Log entries are always applied, because a follower that rejected one would diverge.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use samyama_base::allocator;
use samyama_base::os_memory::ProcessMemory;

use crate::meter::{anonymous_bytes, worker_bytes};
use crate::{Allocation, Budget, Consumer, MemoryWaiters, Thresholds, limit_bytes};

/// A statement that has added less than this to the graph relies on the last measurement.
const GROWTH_UNMEASURED_BYTES: usize = 1 << 20;
const MEASURE_INTERVAL: Duration = Duration::from_millis(100);
/// The allocator retains freed memory for a second. It is purged once per this many measurements.
const MEASUREMENTS_PER_PURGE: u64 = 12;

/// Under memory pressure, freed memory is returned at most this often.
const PURGE_INTERVAL: Duration = Duration::from_millis(10);

#[derive(Debug, Default)]
struct Accounting {
    holdings: BTreeMap<Holder, u64>,
    /// The last measured usage.
    resident: u64,
    /// Outstanding reservations.
    reserved: u64,
    /// Reservations that are known not to be in use.
    promised: u64,
    /// Released memory that the allocator still holds.
    released: u64,
    /// An estimate of unreserved usage: the graph, log, caches and program.
    unreserved: u64,
    purged_at: Option<Instant>,
    /// The peak number of nodes and relationships since memory pressure began.
    entities_peak: u64,
    /// Whether there are fewer now.
    may_refill: bool,
    rejected: u64,
    growth_rejected: u64,
}

impl Accounting {
    /// Records a measurement.
    ///
    /// Reserved memory may not be in use yet, and released memory may still be resident. A measurement
    /// therefore only bounds `unreserved`, which is clamped to those bounds.
    fn measure(&mut self, resident: u64) {
        self.released = self.released.saturating_sub(self.resident.saturating_sub(resident));
        self.released = self.released.min(resident.saturating_sub(self.unreserved + self.reserved));
        self.resident = resident;
        let lower_bound = resident.saturating_sub(self.reserved + self.released);
        self.unreserved = self.unreserved.clamp(lower_bound, resident);
    }

    fn used(&self) -> u64 {
        self.unreserved + self.reserved + self.promised
    }

    fn adjust(&mut self, holder: Holder, change_bytes: i64) {
        match holder.1.allocation() {
            Allocation::Before => {}
            Allocation::Permanently if change_bytes < 0 => {
                self.reserved = self.reserved.saturating_add_signed(change_bytes);
                self.unreserved = self.resident.min(self.unreserved + change_bytes.unsigned_abs());
            }
            Allocation::WhileHeld | Allocation::Permanently => {
                self.reserved = self.reserved.saturating_add_signed(change_bytes);
                self.released = self.released.saturating_sub_signed(change_bytes);
            }
            Allocation::AfterRelease => self.promised = self.promised.saturating_add_signed(change_bytes),
        }
        match self.holdings.get(&holder).unwrap_or(&0).saturating_add_signed(change_bytes) {
            0 => self.holdings.remove(&holder),
            bytes => self.holdings.insert(holder, bytes),
        };
    }
}

/// The database on whose behalf a consumer holds memory, if any, and the consumer.
type Holder = (Option<Arc<str>>, Consumer);

/// The memory budget of the process.
pub struct MemoryPool {
    pub thresholds: Thresholds,
    process: ProcessMemory,
    /// The usage of the process before it loaded any data.
    initial_bytes: u64,
    stats: Mutex<Accounting>,
    /// See [`MemoryPool::headroom`].
    headroom: AtomicI64,
    /// See [`MemoryPool::idle_headroom`].
    idle_headroom: AtomicU64,
    pub waiters: MemoryWaiters,
    is_started: AtomicBool,
    pub(crate) are_indexes_postponed: AtomicBool,
    pub(crate) claimed_bytes: AtomicU64,
    /// The number of measurements by all loads, and the time of the last one.
    pub(crate) load_checks: Mutex<(u64, Option<Instant>)>,
}

/// The values for `/metrics`.
#[derive(Clone, Copy, Debug)]
pub struct MemoryStats {
    pub used_bytes: u64,
    pub reserved_bytes: u64,
    pub rejected: u64,
    pub growth_rejected: u64,
}

impl MemoryPool {
    /// A `bytes_max` of 0 derives the limit from the machine or container.
    pub fn new(bytes_max: u64) -> Arc<Self> {
        let process = ProcessMemory::open(None);
        let pool = Self {
            thresholds: Thresholds::new(limit_bytes(bytes_max)),
            initial_bytes: anonymous_bytes(&process),
            process,
            stats: Mutex::default(),
            headroom: AtomicI64::new(0),
            idle_headroom: AtomicU64::new(0),
            waiters: MemoryWaiters::default(),
            is_started: AtomicBool::new(false),
            are_indexes_postponed: AtomicBool::new(false),
            claimed_bytes: AtomicU64::new(0),
            load_checks: Mutex::default(),
        };
        pool.with_measurement(|_| ());
        Arc::new(pool)
    }

    /// Takes a measurement, then gives access to the accounting state.
    fn with_measurement<T>(&self, read: impl FnOnce(&mut Accounting) -> T) -> T {
        let mut stats = self.stats.lock();
        let resident = || anonymous_bytes(&self.process) + worker_bytes();
        let mut resident_bytes = resident();
        if resident_bytes + stats.reserved + stats.promised > self.thresholds.pressure
            && stats.purged_at.is_none_or(|at| at.elapsed() >= PURGE_INTERVAL)
        {
            allocator::purge();
            (stats.purged_at, stats.released, resident_bytes) = (Some(Instant::now()), 0, resident());
        }
        stats.measure(resident_bytes);
        let result = read(&mut stats);
        let bytes_max = if stats.may_refill { self.thresholds.refill } else { self.thresholds.growth };
        let idle_headroom = bytes_max.saturating_sub(stats.unreserved + stats.promised);
        self.idle_headroom.store(idle_headroom, Ordering::Relaxed);
        self.headroom
            .store(bytes_max.checked_signed_diff(stats.used()).unwrap_or(i64::MAX), Ordering::Relaxed);
        result
    }

    /// Records the total number of nodes and relationships. `count` is only called under memory pressure.
    fn record_entity_count(&self, count: impl FnOnce() -> u64) {
        let is_tracked = self.stats.lock().unreserved > self.thresholds.pressure;
        let count = is_tracked.then(count);
        let mut stats = self.stats.lock();
        stats.may_refill = count.is_some_and(|count| count < stats.entities_peak);
        stats.entities_peak = count.map_or(0, |count| count.max(stats.entities_peak));
    }

    /// Like [`Budget::take`], on behalf of a database.
    pub fn take_for(&self, database: Option<&Arc<str>>, consumer: Consumer, bytes: usize) -> bool {
        self.with_measurement(|stats| {
            let fits = stats.used().saturating_add(bytes as u64) <= self.thresholds.limit;
            stats.adjust((database.cloned(), consumer), if fits { bytes as i64 } else { 0 });
            fits
        })
    }

    /// Like [`Budget::adjust`], on behalf of a database.
    pub fn adjust_for(&self, database: Option<&Arc<str>>, consumer: Consumer, change_bytes: isize) {
        self.stats.lock().adjust((database.cloned(), consumer), change_bytes as i64);
    }

    /// Returns whether the databases have loaded at startup. Until then, caches must leave the memory to them.
    pub fn is_started(&self) -> bool {
        self.is_started.load(Ordering::Relaxed)
    }

    pub fn finish_startup(&self) {
        self.are_indexes_postponed.store(false, Ordering::Relaxed);
        self.is_started.store(true, Ordering::Relaxed);
    }

    /// Returns the memory of the interpreter and the engine, and of the worker processes.
    pub fn program_bytes(&self) -> u64 {
        self.initial_bytes + worker_bytes()
    }

    /// Returns the bytes that each consumer holds.
    pub fn holdings(&self) -> Vec<(Holder, u64)> {
        self.stats.lock().holdings.clone().into_iter().collect()
    }

    /// Returns the usage without reservations, which are short-lived.
    pub(crate) fn stored_bytes(&self) -> u64 {
        self.with_measurement(|stats| stats.unreserved)
    }

    /// Returns whether memory that the node could not refuse, such as applied entries, has taken it past its limit.
    pub fn is_above_limit(&self) -> bool {
        self.is_full() && self.stored_bytes() > self.thresholds.limit
    }

    /// Returns whether writes that grow the graph are rejected, as of the last measurement.
    pub fn is_full(&self) -> bool {
        self.headroom() < 0
    }

    /// Returns the bytes left below the growth threshold, as of the last measurement. May be negative.
    pub fn headroom(&self) -> i64 {
        self.headroom.load(Ordering::Relaxed)
    }

    /// Returns how much a new database may take. The existing ones must still be able to grow.
    pub fn seed_headroom(&self) -> u64 {
        (self.headroom().max(0).cast_unsigned()).saturating_sub(self.thresholds.seed_reserve)
    }

    /// Returns the headroom once all reservations are released.
    pub fn idle_headroom(&self) -> u64 {
        self.idle_headroom.load(Ordering::Relaxed)
    }

    pub fn measure_headroom(&self) -> i64 {
        self.with_measurement(|_| ());
        self.headroom()
    }

    /// Returns whether a graph may grow. `bytes` is what the statement has added so far.
    pub fn may_grow(&self, bytes: usize) -> bool {
        // The added data is already in use. Logging it needs the same amount again.
        bytes < GROWTH_UNMEASURED_BYTES && !self.is_full()
            || u64::try_from(self.measure_headroom()).is_ok_and(|headroom| bytes as u64 <= headroom)
    }

    pub fn record_growth_rejection(&self) {
        self.stats.lock().growth_rejected += 1;
    }

    pub fn stats(&self) -> MemoryStats {
        self.with_measurement(|_| ());
        self.last_stats()
    }

    /// Like [`MemoryPool::stats`], as of the last measurement.
    pub fn last_stats(&self) -> MemoryStats {
        let stats = self.stats.lock();
        MemoryStats {
            used_bytes: stats.used(),
            reserved_bytes: stats.reserved + stats.promised,
            rejected: stats.rejected,
            growth_rejected: stats.growth_rejected,
        }
    }
}

impl Budget for MemoryPool {
    fn take(&self, consumer: Consumer, bytes: usize) -> bool {
        self.take_for(None, consumer, bytes)
    }

    fn adjust(&self, consumer: Consumer, change_bytes: isize) {
        self.adjust_for(None, consumer, change_bytes);
    }

    fn record_rejection(&self) {
        self.stats.lock().rejected += 1;
    }
}

/// Measures periodically until the node stops. `trim_caches` runs before freed memory is returned.
pub async fn run_measurements(pool: Arc<MemoryPool>, entity_count: impl Fn() -> u64, trim_caches: fn()) {
    for round in 1..=u64::MAX {
        pool.record_entity_count(&entity_count);
        tokio::time::sleep(MEASURE_INTERVAL).await;
        // Memory that the allocator has not released after a few seconds has been reused.
        pool.with_measurement(|stats| stats.released -= stats.released / 32);
        if round.is_multiple_of(MEASUREMENTS_PER_PURGE) {
            // Startup, bulk writes and deletes all free unreserved memory, so the pool cannot tell whether there is any.
            // Periodic tasks go to the pool's idle threads in turn. That keeps them alive, and lets each release its pages.
            drop(tokio::task::spawn_blocking(move || {
                trim_caches();
                allocator::collect();
            }));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reservations_are_counted_exactly_once() {
        let mut stats = Accounting::default();
        stats.measure(1_000);
        assert_eq!(stats.used(), 1_000);
        stats.adjust((None, Consumer::Query), 250);
        stats.measure(1_000);
        assert_eq!(stats.used(), 1_250, "the reservation is still unused");
        stats.measure(1_250);
        assert_eq!(stats.used(), 1_250, "all of it is in use");
        stats.measure(1_400);
        assert_eq!(stats.used(), 1_400, "the graph has grown meanwhile");
    }

    #[test]
    fn memory_held_by_the_allocator_is_available() {
        let mut stats = Accounting::default();
        stats.measure(1_000);
        stats.adjust((None, Consumer::Query), 500);
        stats.measure(1_500);
        stats.adjust((None, Consumer::Query), -500);
        stats.measure(1_500);
        assert_eq!(stats.used(), 1_000, "the allocator has not returned it yet");
        stats.adjust((None, Consumer::Query), 500);
        stats.measure(1_500);
        assert_eq!(stats.used(), 1_500);
        stats.adjust((None, Consumer::Query), -500);
        stats.measure(1_000);
        assert_eq!((stats.used(), stats.released), (1_000, 0), "it has been returned");
    }

    #[test]
    fn unused_reservations_do_not_hide_growth() {
        let mut stats = Accounting::default();
        stats.measure(1_000);
        stats.adjust((None, Consumer::Query), 500);
        stats.adjust((None, Consumer::Query), -500);
        stats.measure(1_000);
        stats.measure(1_300);
        assert_eq!(stats.used(), 1_300);
    }

    #[test]
    fn the_next_reservation_does_not_hide_a_finished_index() {
        let mut stats = Accounting::default();
        stats.measure(1_000);
        stats.adjust((None, Consumer::IndexBuild), 800);
        stats.measure(1_400);
        stats.adjust((None, Consumer::IndexBuild), -800);
        stats.adjust((None, Consumer::IndexBuild), 400);
        stats.measure(1_400);
        assert_eq!(stats.used(), 1_800);
    }

    #[test]
    fn a_promise_does_not_hide_growth() {
        let mut stats = Accounting::default();
        stats.adjust((None, Consumer::VectorBuild), 500);
        stats.measure(1_000);
        assert_eq!(stats.used(), 1_500);
    }

    #[test]
    fn an_oversized_reservation_reserves_nothing() {
        let pool = MemoryPool::new(u64::MAX / 2);
        assert!(pool.take(Consumer::Query, 1 << 30));
        assert!(!pool.take(Consumer::Query, usize::MAX));
        assert!(pool.may_grow(1 << 30));
        let small = MemoryPool::new(1);
        assert!(!small.take(Consumer::Query, 1));
        assert!(!small.may_grow(1), "the process uses more than that already");
    }
}
