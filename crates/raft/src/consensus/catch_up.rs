//! Tracks the entries that were committed without this member, and checks that they fit in its memory.
//!
//! A replica that outgrows the memory while it applies them is closed. It applies any other entry regardless: the
//! quorum may have depended on it, and a spike on several members must not cost the group its quorum.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

use parking_lot::Mutex;

use crate::{CatchUpStage, LogIndex};

/// How far a replica catches up while its node still loads others.
const EARLY_BYTES_MAX: u64 = 16 << 20;
/// The slower follower of a busy group often misses a few entries. These are not worth a check.
const UNCHECKED_BYTES_MAX: u64 = 1 << 20;

/// The missed entries that are not applied yet, in log order.
#[derive(Default)]
pub(super) struct MissedEntries(Mutex<VecDeque<RangeInclusive<LogIndex>>>);

impl MissedEntries {
    /// Records that the leader sent the entries from `first` when its commit index was `committed`.
    pub(super) fn record_append(&self, first: LogIndex, committed: LogIndex) {
        if first > committed {
            return;
        }
        let (mut ranges, mut missed) = (self.0.lock(), first..=committed);
        while let Some(last) = ranges.pop_back_if(|last| *missed.start() <= last.end() + 1) {
            missed = *missed.start().min(last.start())..=*missed.end().max(last.end());
        }
        ranges.push_back(missed);
    }

    /// Returns None if a batch has no missed entry, or else whether it completes a sequence of them. Forgets the
    /// earlier ones.
    fn advance_to(&self, batch: &RangeInclusive<LogIndex>) -> Option<bool> {
        let mut ranges = self.0.lock();
        while ranges.pop_front_if(|range| range.end() < batch.start()).is_some() {}
        ranges.front().filter(|range| range.start() <= batch.end()).map(|range| range.end() <= batch.end())
    }
}

/// The catch-up of one member, as the task that applies entries sees it.
#[derive(Default)]
pub(super) struct CatchUp {
    /// The size of what the current catch-up has applied. None between catch-ups.
    bytes: Option<u64>,
    /// Whether the current batch ends it.
    is_complete: bool,
    /// Whether the member has been up to date since it was opened.
    was_current: bool,
}

impl CatchUp {
    /// Returns whether a batch is part of a catch-up.
    pub(super) fn begin_batch(&mut self, missed: &MissedEntries, batch: &RangeInclusive<LogIndex>) -> bool {
        let is_complete = missed.advance_to(batch);
        self.bytes = is_complete.map(|_| self.bytes.unwrap_or(0));
        self.is_complete = is_complete.unwrap_or(true);
        is_complete.is_some()
    }

    /// Returns the check that is due after the batch, if any.
    pub(super) fn end_batch(&mut self, batch_bytes: u64, is_voter: bool) -> Option<CatchUpStage> {
        let (final_stage, bytes) = (self.final_stage(is_voter), self.bytes.map(|bytes| bytes + batch_bytes));
        self.bytes = bytes.filter(|_| !self.is_complete);
        self.was_current |= self.is_complete;
        let stage = if self.is_complete { final_stage } else { CatchUpStage::Behind };
        (bytes? > UNCHECKED_BYTES_MAX || stage == CatchUpStage::Joined).then_some(stage)
    }

    pub(super) fn final_stage(&self, is_voter: bool) -> CatchUpStage {
        if is_voter || self.was_current { CatchUpStage::CaughtUp } else { CatchUpStage::Joined }
    }

    pub(super) fn is_large(&self) -> bool {
        self.bytes.is_some_and(|bytes| bytes > EARLY_BYTES_MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::CatchUpStage::{Behind, CaughtUp, Joined};

    #[test]
    fn only_entries_that_arrive_after_their_commit_are_checked() {
        let (missed, mut catch_up) = (MissedEntries::default(), CatchUp::default());
        // The third request is repeated, and the fourth arrives in time.
        for (first, committed) in [(1, 3), (3, 4), (3, 4), (5, 4), (7, 7), (9, 9)] {
            missed.record_append(first, committed);
        }
        let large = 2 * UNCHECKED_BYTES_MAX;
        let batches = [(1..=3, large), (4..=4, 0), (5..=6, large), (7..=8, large), (9..=9, 1)];
        let checks = batches
            .map(|(batch, bytes)| (catch_up.begin_batch(&missed, &batch), catch_up.end_batch(bytes, false)));
        let expected =
            [(true, Some(Behind)), (true, Some(Joined)), (false, None), (true, Some(CaughtUp)), (true, None)];
        assert_eq!(checks, expected);
    }
}
