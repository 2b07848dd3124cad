//! Counts the memory of bytes that have arrived and belong to no running request yet: parts of messages, and
//! requests that wait for their turn.

use std::sync::Arc;

use samyama_api::ReceiveMemory;

/// A connection may hold this many bytes without counting them, so that short messages cost nothing.
const BYTES_FREE: usize = 64 << 10;
/// More is counted in steps of this size.
const STEP_BYTES: usize = 256 << 10;

/// What one connection has taken. Dropping it gives everything back.
pub(super) struct Received {
    memory: Option<Arc<dyn ReceiveMemory>>,
    taken: usize,
}

impl Received {
    pub fn new(memory: Option<Arc<dyn ReceiveMemory>>) -> Self {
        Self { memory, taken: 0 }
    }

    /// Notes that the connection holds `bytes` now. Returns false if they are not left.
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
