//! Memory accounting for buffered input: partial messages and queued requests.

use std::sync::Arc;

use samyama_api::ReceiveMemory;

/// Untracked allowance per connection, so short messages incur no accounting cost.
const UNTRACKED_BYTES: usize = 64 << 10;
/// The reservation granularity beyond the allowance.
const STEP_BYTES: usize = 256 << 10;

/// One connection's reservation, released on drop.
pub(super) struct InputReservation {
    memory: Option<Arc<dyn ReceiveMemory>>,
    reserved: usize,
}

impl InputReservation {
    pub fn new(memory: Option<Arc<dyn ReceiveMemory>>) -> Self {
        Self { memory, reserved: 0 }
    }

    /// Resizes the reservation to `bytes`. Returns false if the budget is exhausted.
    pub fn hold(&mut self, bytes: usize) -> bool {
        let needed = bytes.saturating_sub(UNTRACKED_BYTES).next_multiple_of(STEP_BYTES);
        if needed != self.reserved && self.memory.as_ref().is_some_and(|memory| !memory.hold(needed)) {
            return false;
        }
        self.reserved = needed;
        true
    }
}

impl Drop for InputReservation {
    fn drop(&mut self) {
        self.hold(0);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    struct TestBudget(AtomicUsize);

    impl ReceiveMemory for TestBudget {
        fn hold(&self, bytes: usize) -> bool {
            (4 * STEP_BYTES)
                .checked_sub(bytes)
                .map(|remaining| self.0.store(remaining, Ordering::Relaxed))
                .is_some()
        }
    }

    #[test]
    fn buffered_bytes_are_reserved_and_released() {
        let budget = Arc::new(TestBudget(AtomicUsize::new(4 * STEP_BYTES)));
        let remaining = || budget.0.load(Ordering::Relaxed) / STEP_BYTES;
        let mut received = InputReservation::new(Some(Arc::<TestBudget>::clone(&budget)));
        assert!(received.hold(UNTRACKED_BYTES));
        assert_eq!(remaining(), 4, "a short message reserves nothing");
        assert!(received.hold(UNTRACKED_BYTES + 3 * STEP_BYTES));
        assert_eq!(remaining(), 1);
        assert!(!received.hold(UNTRACKED_BYTES + 5 * STEP_BYTES), "exceeds the budget");
        assert!(received.hold(UNTRACKED_BYTES + 1));
        assert_eq!(remaining(), 3);
        drop(received);
        assert_eq!(remaining(), 4);
    }
}
