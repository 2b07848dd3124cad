//! The guard that holds memory for a consumer.

use std::sync::Arc;

use crate::Consumer;

/// A source of memory: the pool, or a tenant's share of it.
pub trait Budget: Send + Sync {
    /// Reserves `bytes`. Returns false and reserves nothing if they are not available.
    fn take(&self, consumer: Consumer, bytes: usize) -> bool;
    /// Reserves memory even if that exceeds the limit, or releases it.
    fn adjust(&self, consumer: Consumer, change_bytes: isize);
}

/// Reserved memory, released on drop.
pub struct Reservation {
    budget: Arc<dyn Budget>,
    consumer: Consumer,
    bytes: usize,
}

impl Reservation {
    pub fn empty(budget: Arc<dyn Budget>, consumer: Consumer) -> Self {
        Self { budget, consumer, bytes: 0 }
    }

    /// Returns None if the memory is not available.
    pub fn new(budget: Arc<dyn Budget>, consumer: Consumer, bytes: usize) -> Option<Self> {
        let mut reservation = Self::empty(budget, consumer);
        reservation.try_resize(bytes).then_some(reservation)
    }

    /// Grows an optional reservation to at least `bytes`. It is created only when it is needed, so that most
    /// statements do not touch the budget.
    #[must_use]
    pub fn try_grow(slot: &mut Option<Self>, bytes: usize, create: impl FnOnce() -> Self) -> bool {
        bytes <= slot.as_ref().map_or(0, Self::bytes) || slot.get_or_insert_with(create).try_resize(bytes)
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns false and changes nothing if the additional memory is not available.
    #[must_use]
    pub fn try_resize(&mut self, bytes: usize) -> bool {
        if bytes > self.bytes {
            if !self.budget.take(self.consumer, bytes - self.bytes) {
                return false;
            }
            self.bytes = bytes;
        }
        self.resize(bytes);
        true
    }

    /// Changes the size even if that exceeds the limit.
    pub fn resize(&mut self, bytes: usize) {
        if bytes != self.bytes {
            self.budget.adjust(self.consumer, bytes.wrapping_sub(self.bytes).cast_signed());
        }
        self.bytes = bytes;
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
}
