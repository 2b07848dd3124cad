//! The guard that holds memory for a consumer.

use std::sync::Arc;

use crate::Consumer;

/// Estimates may saturate. A charge of this size exceeds any limit, and overflows no counter.
const BYTES_MAX: usize = usize::MAX >> 4;

/// A source of memory: the pool, or a tenant's share of it.
pub trait Budget: Send + Sync {
    /// Reserves `bytes`. Returns false and reserves nothing if they are not available.
    fn take(&self, consumer: Consumer, bytes: usize) -> bool;
    /// Reserves memory even if that exceeds the limit, or releases it.
    fn adjust(&self, consumer: Consumer, change_bytes: isize);
    /// Counts a request that failed for lack of memory.
    fn record_rejection(&self);
}

/// Reserved memory, released on drop. The default has no limit.
#[derive(Default)]
pub struct Reservation {
    budget: Option<Arc<dyn Budget>>,
    consumer: Consumer,
    free_bytes: usize,
    step_mask: usize,
    bytes: usize,
}

impl Reservation {
    pub fn empty(budget: Arc<dyn Budget>, consumer: Consumer) -> Self {
        Self::in_steps(Some(budget), consumer, 0, 1)
    }

    /// Returns an empty reservation that charges only what exceeds `free_bytes`, in multiples of `step_bytes`, which is
    /// rounded up to a power of two. Each charge measures the process, which small requests cannot afford.
    pub fn in_steps(
        budget: Option<Arc<dyn Budget>>,
        consumer: Consumer,
        free_bytes: usize,
        step_bytes: usize,
    ) -> Self {
        Self { budget, consumer, free_bytes, step_mask: step_bytes.next_power_of_two() - 1, bytes: 0 }
    }

    /// Returns None if the memory is not available.
    pub fn new(budget: Arc<dyn Budget>, consumer: Consumer, bytes: usize) -> Option<Self> {
        let mut reservation = Self::empty(budget, consumer);
        reservation.try_resize(bytes).then_some(reservation)
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns what the budget is charged.
    pub fn charged_bytes(&self) -> usize {
        self.charge_for(self.bytes)
    }

    fn charge_for(&self, bytes: usize) -> usize {
        (bytes.saturating_sub(self.free_bytes).min(BYTES_MAX) + self.step_mask) & !self.step_mask
    }

    /// Returns false and changes nothing if the additional memory is not available.
    #[must_use]
    pub fn try_resize(&mut self, bytes: usize) -> bool {
        if let (Some(budget), missing @ 1..) = (&self.budget, self.change_to(bytes)) {
            if !budget.take(self.consumer, missing.cast_unsigned()) {
                return false;
            }
            self.bytes = bytes;
        }
        self.resize(bytes);
        true
    }

    /// Like [`Reservation::try_resize`], but never shrinks.
    #[must_use]
    pub fn try_cover(&mut self, bytes: usize) -> bool {
        bytes <= self.bytes || self.try_resize(bytes)
    }

    /// Like [`Reservation::try_resize`], for a request that fails without the memory.
    #[must_use]
    pub fn require(&mut self, bytes: usize) -> bool {
        let fits = self.try_resize(bytes);
        self.budget.iter().filter(|_| !fits).for_each(|budget| budget.record_rejection());
        fits
    }

    /// Changes the size even if that exceeds the limit.
    pub fn resize(&mut self, bytes: usize) {
        let change_bytes = self.change_to(bytes);
        if let Some(budget) = self.budget.as_ref().filter(|_| change_bytes != 0) {
            budget.adjust(self.consumer, change_bytes);
        }
        self.bytes = bytes;
    }

    fn change_to(&self, bytes: usize) -> isize {
        self.charge_for(bytes).cast_signed() - self.charged_bytes().cast_signed()
    }

    /// Wraps [`Reservation::resize`] for an index build, whose crate does not know the pool.
    pub fn into_resizer(mut self) -> Box<dyn FnMut(usize) + Send> {
        Box::new(move |bytes| self.resize(bytes))
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.resize(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemoryPool;

    #[test]
    fn the_pool_lists_a_reservation_until_it_is_dropped() {
        let pool = MemoryPool::new(1 << 40);
        let mut held = Reservation::new(pool.clone(), Consumer::History, 100).expect("it fits");
        assert!(!held.try_resize(1 << 40));
        assert_eq!(pool.holdings(), [((None, Consumer::History), 100)]);
        held.resize(1 << 40);
        assert!(Reservation::new(pool.clone(), Consumer::Query, 1).is_none());
        assert!(held.try_resize(5));
        assert_eq!(pool.stats().reserved_bytes, 5);
        drop(held);
        assert_eq!((pool.holdings(), pool.stats().reserved_bytes), (Vec::new(), 0));
    }

    #[test]
    fn only_whole_steps_beyond_the_allowance_are_charged() {
        let pool = MemoryPool::new(1 << 39);
        let mut held = Reservation::in_steps(Some(pool.clone()), Consumer::Request, 64, 256);
        for (bytes, charged) in [(64, 0), (65, 256), (64 + 3 * 256, 768), (320, 256), (0, 0), (321, 512)] {
            assert!(held.require(bytes));
            assert_eq!(pool.stats().reserved_bytes, charged, "{bytes}");
        }
        assert!(held.try_cover(1) && !held.try_cover(usize::MAX) && !held.require(1 << 40));
        assert_eq!((held.bytes(), pool.stats().reserved_bytes, pool.stats().rejected), (321, 512, 1));
        drop(held);
        assert_eq!(pool.stats().reserved_bytes, 0);
        assert!(Reservation::default().require(usize::MAX));
    }
}
