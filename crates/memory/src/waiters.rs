//! Keeps statements that wait for each other's memory from all timing out together.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;

/// The statements of a process that wait for shared memory, or that have timed out and not freed theirs yet.
#[derive(Default)]
pub struct MemoryWaiters(Arc<Mutex<WaiterTable>>);

#[derive(Default)]
struct WaiterTable {
    ranks: BTreeSet<WaiterRank>,
    next_id: u64,
}

/// The waiter with the most work to lose ranks highest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct WaiterRank {
    is_waiting: bool,
    held_bytes: usize,
    id: u64,
}

/// One statement's entry in [`MemoryWaiters`], until it is dropped.
pub struct MemoryWaiter {
    table: Arc<Mutex<WaiterTable>>,
    rank: WaiterRank,
}

impl MemoryWaiters {
    pub fn join(&self, held_bytes: usize) -> MemoryWaiter {
        let mut table = self.0.lock();
        let rank = WaiterRank { is_waiting: true, held_bytes, id: table.next_id };
        table.next_id += 1;
        table.ranks.insert(rank);
        MemoryWaiter { table: Arc::clone(&self.0), rank }
    }

    pub fn count(&self) -> usize {
        self.0.lock().ranks.len()
    }
}

impl MemoryWaiter {
    /// Returns whether it should keep waiting, because the others are about to free their memory.
    pub fn should_keep_waiting(&self) -> bool {
        let table = self.table.lock();
        let mut ranks = table.ranks.iter().rev();
        ranks.next() == Some(&self.rank) && ranks.any(|other| other.held_bytes > 0)
    }

    pub fn time_out(&mut self) {
        let mut table = self.table.lock();
        table.ranks.remove(&self.rank);
        self.rank.is_waiting = false;
        table.ranks.insert(self.rank);
    }
}

impl Drop for MemoryWaiter {
    fn drop(&mut self) {
        self.table.lock().ranks.remove(&self.rank);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_largest_waiter_stays_until_the_others_have_freed_their_memory() {
        let waiters = MemoryWaiters::default();
        let [mut large, medium, empty] = [30, 20, 0].map(|held_bytes| waiters.join(held_bytes));
        assert_eq!([&large, &medium, &empty].map(MemoryWaiter::should_keep_waiting), [true, false, false]);
        large.time_out();
        assert!(medium.should_keep_waiting());
        drop(large);
        assert!(!medium.should_keep_waiting(), "nothing is left to wait for");
    }
}
