//! Memory accounting for buffered input: partial messages and queued requests.

use std::sync::Arc;

use samyama_api::ReceiveMemory;

/// Untracked allowance per connection, so short messages incur no accounting cost.
const BYTES_FREE: usize = 64 << 10;
/// The reservation granularity beyond the allowance.
const STEP_BYTES: usize = 256 << 10;

/// One connection's reservation, released on drop.
pub(super) struct Received {
    memory: Option<Arc<dyn ReceiveMemory>>,
    taken: usize,
}

impl Received {
    pub fn new(memory: Option<Arc<dyn ReceiveMemory>>) -> Self {
        Self { memory, taken: 0 }
    }

    /// Resizes the reservation to `bytes`. Returns false if the budget is exhausted.
    pub fn hold(&mut self, bytes: usize) -> bool {
        let needed = bytes.saturating_sub(BYTES_FREE).next_multiple_of(STEP_BYTES);
        if needed != self.taken && self.memory.as_ref().is_some_and(|memory| !memory.hold(needed)) {
            return false;
        }
        self.taken = needed;
        true
    }
}

impl Drop for Received {
    fn drop(&mut self) {
        self.hold(0);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use super::*;

    struct Purse(AtomicUsize);

    impl ReceiveMemory for Purse {
        fn hold(&self, bytes: usize) -> bool {
            (4 * STEP_BYTES).checked_sub(bytes).map(|left| self.0.store(left, Ordering::Relaxed)).is_some()
        }
    }

    #[test]
    fn what_is_held_is_counted_and_given_back() {
        let purse = Arc::new(Purse(AtomicUsize::new(4 * STEP_BYTES)));
        let left = || purse.0.load(Ordering::Relaxed) / STEP_BYTES;
        let mut received = Received::new(Some(Arc::<Purse>::clone(&purse)));
        assert!(received.hold(BYTES_FREE));
        assert_eq!(left(), 4, "a short message takes nothing");
        assert!(received.hold(BYTES_FREE + 3 * STEP_BYTES));
        assert_eq!(left(), 1);
        assert!(!received.hold(BYTES_FREE + 5 * STEP_BYTES), "more than there is");
        assert!(received.hold(BYTES_FREE + 1));
        assert_eq!(left(), 3);
        drop(received);
        assert_eq!(left(), 4);
    }
}
