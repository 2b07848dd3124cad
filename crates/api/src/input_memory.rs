//! Memory accounting for buffered input: partial messages, queued requests and HTTP bodies.

use std::sync::Arc;

/// Untracked allowance per connection, so short messages incur no accounting cost.
const UNTRACKED_BYTES: usize = 64 << 10;
/// The reservation granularity beyond the allowance.
const STEP_BYTES: usize = 256 << 10;

/// Accounts for a client's pipelined and partially received messages.
pub trait ReceiveMemory: Send + Sync {
    /// Sets how many bytes the connection holds. Returns false, and changes nothing, if they are not
    /// available.
    fn hold(&self, bytes: usize) -> bool;
}

/// The input that a connection holds, until this is dropped.
pub struct InputMemory {
    memory: Option<Arc<dyn ReceiveMemory>>,
    bytes: usize,
}

impl InputMemory {
    pub fn new(memory: Option<Arc<dyn ReceiveMemory>>) -> Self {
        Self { memory, bytes: 0 }
    }

    /// Sets the size of the input. Returns false if the budget is exhausted.
    pub fn hold(&mut self, bytes: usize) -> bool {
        let [before, needed] = [self.bytes, bytes]
            .map(|bytes| bytes.saturating_sub(UNTRACKED_BYTES).next_multiple_of(STEP_BYTES));
        if needed != before && self.memory.as_ref().is_some_and(|memory| !memory.hold(needed)) {
            return false;
        }
        self.bytes = bytes;
        true
    }

    /// Like [`InputMemory::hold`], for `bytes` more.
    pub fn add(&mut self, bytes: usize) -> bool {
        self.hold(self.bytes + bytes)
    }
}

impl Drop for InputMemory {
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
        let mut received = InputMemory::new(Some(Arc::<TestBudget>::clone(&budget)));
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
