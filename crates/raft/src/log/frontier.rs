//! Coordinates the two threads that write to one segment: the log's writer, and the helper thread that writes
//! zeros ahead of it.

use std::ops::Range;

use crate::threads::{Condvar, Mutex};

/// The writer's position in a segment, and which part the helper thread is filling with zeros. The two must
/// never write the same bytes: the zeros could overwrite acknowledged records.
pub(super) struct Frontier {
    state: Mutex<FrontierState>,
    released: Condvar,
}

struct FrontierState {
    /// The writer has written, or is about to write, everything below this offset.
    writer_until: u64,
    /// The part that is being filled with zeros. The writer must not write there until the part is released.
    zeroing: Range<u64>,
}

impl Frontier {
    pub(super) fn at(offset: u64) -> Self {
        let state = FrontierState { writer_until: offset, zeroing: 0..0 };
        Frontier { state: Mutex::new(state), released: Condvar::new() }
    }

    /// Claims everything below `until` for the writer. Waits if a part of that is being filled with zeros.
    pub(super) fn advance(&self, until: u64) {
        let mut state = self.state.lock();
        state.writer_until = state.writer_until.max(until);
        while !state.zeroing.is_empty() && state.zeroing.start < state.writer_until {
            self.released.wait(&mut state);
        }
    }

    /// Claims a part for zeros. It begins at `from`, or at the writer's position if that is higher. Returns
    /// None if nothing is left below `until`.
    pub(super) fn claim(&self, from: u64, until: u64, bytes_max: u64) -> Option<Range<u64>> {
        let mut state = self.state.lock();
        let start = from.max(state.writer_until);
        if start >= until {
            return None;
        }
        state.zeroing = start..until.min(start + bytes_max);
        Some(state.zeroing.clone())
    }

    /// Ends the claim on the part that was filled with zeros.
    pub(super) fn release(&self) {
        self.state.lock().zeroing = 0..0;
        self.released.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::time::Duration;

    use super::*;

    #[test]
    fn zeros_are_never_claimed_below_the_write_position() {
        let frontier = Frontier::at(512);
        assert_eq!(frontier.claim(0, 4096, 1024), Some(512..1536));
        frontier.release();
        frontier.advance(9000);
        assert_eq!(frontier.claim(1536, 4096, 1024), None);
        assert_eq!(frontier.claim(1536, 10_000, 4096), Some(9000..10_000));
    }

    #[test]
    fn the_writer_waits_for_overlapping_zero_fills() {
        let frontier = Arc::new(Frontier::at(512));
        assert_eq!(frontier.claim(1024, 4096, 1024), Some(1024..2048));
        frontier.advance(1024);
        let writer = Arc::clone(&frontier);
        let (sender, receiver) = std::sync::mpsc::channel();
        let writing = std::thread::spawn(move || {
            writer.advance(3000);
            let _ = sender.send(());
        });
        assert!(
            receiver.recv_timeout(Duration::from_millis(50)).is_err(),
            "the writer wrote over a claimed range"
        );
        frontier.release();
        assert!(receiver.recv_timeout(Duration::from_secs(10)).is_ok());
        assert!(writing.join().is_ok());
    }
}
