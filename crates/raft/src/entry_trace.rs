//! Records when an entry passed each stage of a write: proposed, on this node's disk, on each follower's
//! disk, committed, applied.
//!
//! A node keeps these timestamps for its newest entries in a ring buffer, so that operators can see where the
//! time of a write goes (`/log/INDEX`, `make demo`). Only a leader has follower timestamps. A stage is
//! recorded once for a whole batch, so the cost does not grow with the number of entries in it. All
//! timestamps are from this node's clock. A follower replies after its own flush, and its time is when that
//! response arrived here.

use std::collections::VecDeque;
use std::time::Instant;

use parking_lot::Mutex;

use crate::{LogIndex, MemberId};

/// The number of batches that are kept. At full load they cover a few seconds.
const BATCHES_MAX: usize = 4_096;

/// The timestamps of one entry. All fields that end in `_us` are microseconds since `proposed`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntryTrace {
    pub index: LogIndex,
    pub term: u64,
    /// When the entry was submitted to the log, by this node's clock.
    pub proposed: Instant,
    pub flushed_us: Option<u64>,
    /// When each follower had persisted the entry.
    pub followers_us: Vec<(MemberId, u64)>,
    pub committed_us: Option<u64>,
    pub applied_us: Option<u64>,
}

/// The timestamps of entries that were appended together.
struct TimedBatch {
    first: LogIndex,
    last: LogIndex,
    term: u64,
    proposed: Instant,
    flushed: Option<Instant>,
    followers: Vec<(MemberId, Instant)>,
    committed: Option<Instant>,
    applied: Option<Instant>,
}

/// The ring buffer.
pub(crate) struct EntryTraces {
    batches: Mutex<VecDeque<TimedBatch>>,
    clock: fn() -> Instant,
}

impl EntryTraces {
    pub(crate) fn new(clock: fn() -> Instant) -> Self {
        EntryTraces { batches: Mutex::default(), clock }
    }

    pub(crate) fn record_appended(&self, first: LogIndex, last: LogIndex, term: u64) {
        let mut batches = self.batches.lock();
        // Entries that a new leader replaced are discarded.
        while batches.back().is_some_and(|batch| batch.last >= first) {
            batches.pop_back();
        }
        if batches.len() == BATCHES_MAX {
            batches.pop_front();
        }
        let proposed = (self.clock)();
        let (flushed, committed, applied) = (None, None, None);
        batches.push_back(TimedBatch {
            first,
            last,
            term,
            proposed,
            flushed,
            followers: Vec::new(),
            committed,
            applied,
        });
    }

    pub(crate) fn record_flushed(&self, last: LogIndex) {
        self.record(last, |batch| batch.flushed.is_some(), |batch, now| batch.flushed = Some(now));
    }

    pub(crate) fn record_follower(&self, follower: MemberId, last: LogIndex) {
        self.record(
            last,
            |batch| batch.followers.iter().any(|(id, _)| *id == follower),
            |batch, now| batch.followers.push((follower, now)),
        );
    }

    pub(crate) fn record_committed(&self, last: LogIndex) {
        self.record(last, |batch| batch.committed.is_some(), |batch, now| batch.committed = Some(now));
    }

    pub(crate) fn record_applied(&self, last: LogIndex) {
        self.record(last, |batch| batch.applied.is_some(), |batch, now| batch.applied = Some(now));
    }

    /// Records a stage for all batches that end at `last` or earlier and have not passed it yet. Entries pass
    /// each stage in the order of the log, so the search can end at the first batch that has passed it.
    fn record(
        &self,
        last: LogIndex,
        is_recorded: impl Fn(&TimedBatch) -> bool,
        record: impl Fn(&mut TimedBatch, Instant),
    ) {
        let now = (self.clock)();
        let mut batches = self.batches.lock();
        for batch in batches.iter_mut().rev().skip_while(|batch| batch.last > last) {
            if is_recorded(batch) {
                break;
            }
            record(batch, now);
        }
    }

    /// Returns the trace of an entry, or None if it is too old or was not appended on this node.
    pub(crate) fn get(&self, index: LogIndex) -> Option<EntryTrace> {
        let batches = self.batches.lock();
        let batch = batches.iter().rev().find(|batch| batch.first <= index && index <= batch.last)?;
        let since = |instant: Instant| instant.duration_since(batch.proposed).as_micros() as u64;
        Some(EntryTrace {
            index,
            term: batch.term,
            proposed: batch.proposed,
            flushed_us: batch.flushed.map(since),
            followers_us: batch.followers.iter().map(|(id, instant)| (*id, since(*instant))).collect(),
            committed_us: batch.committed.map(since),
            applied_us: batch.applied.map(since),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stage_is_recorded_once_for_all_earlier_entries() {
        let traces = EntryTraces::new(Instant::now);
        traces.record_appended(1, 2, 1);
        traces.record_appended(3, 3, 1);
        traces.record_follower(2, 3);
        let first = traces.get(1);
        traces.record_follower(2, 3);
        assert_eq!(traces.get(1), first);
        assert_eq!(first.map(|trace| trace.followers_us.len()), Some(1));
        assert_eq!(traces.get(3).map(|trace| trace.followers_us.len()), Some(1));
        assert_eq!(traces.get(4), None);
    }

    #[test]
    fn a_replaced_entry_has_the_trace_of_its_successor() {
        let traces = EntryTraces::new(Instant::now);
        traces.record_appended(1, 5, 1);
        traces.record_appended(4, 4, 2);
        assert_eq!(traces.get(4).map(|trace| trace.term), Some(2));
        assert_eq!(traces.get(5), None);
    }

    #[test]
    fn the_oldest_traces_are_evicted() {
        let traces = EntryTraces::new(Instant::now);
        for index in 1..=BATCHES_MAX as u64 + 1 {
            traces.record_appended(index, index, 1);
        }
        assert_eq!(traces.get(1), None);
        assert!(traces.get(2).is_some());
    }
}
