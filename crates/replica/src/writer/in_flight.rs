//! Unresolved proposals, in order, with the jobs waiting for them.
//!
//! Outcomes are handled in order because each entry depends on its predecessors, with two exceptions. A
//! rejection is final regardless of other entries, so it is handled immediately. An entry with no outcome
//! eventually times out, because a partitioned leader may never get one; it stays in the queue until the
//! outcome arrives.

use std::collections::VecDeque;
use std::pin::Pin;
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use samyama_raft::{Applied, LogIndex, ProposeError};

use super::epoch::Waiter;
use crate::entry::{EntryHeader, WriterEpoch};
use crate::limits::{ENTRY_SPACING_MIN, WRITER_TICK};

pub type Outcome = Result<(LogIndex, Applied), ProposeError>;
pub type Proposal = Pin<Box<dyn Future<Output = Outcome> + Send>>;

/// The outcome of the proposal with this number.
pub type Arrival = (u64, Outcome);

pub struct InFlightEntry {
    pub header: EntryHeader,
    proposed: Instant,
    bytes: usize,
    pub waiters: Vec<Waiter>,
    /// The value of [`InFlight::uptime`] when the entry was proposed.
    since: Duration,
    state: EntryState,
}

enum EntryState {
    /// The outcome has not arrived yet.
    Pending,
    /// The entry timed out. It has no waiters, but its outcome is still pending.
    TimedOut,
    /// The outcome is known, but earlier entries are unresolved.
    Arrived(Outcome),
    /// The entry was rejected and its jobs were handled.
    Rejected,
}

pub struct InFlight {
    entries: VecDeque<InFlightEntry>,
    /// The number of the first of `entries`. Entries are numbered in the order of their proposals.
    first: u64,
    /// The pending outcomes.
    outcomes: FuturesUnordered<Pin<Box<dyn Future<Output = Arrival> + Send>>>,
    bytes: usize,
    /// The writer's running time, measured in ticks. Excludes process pauses, during which the log could not
    /// commit either.
    uptime: Duration,
    last_tick: Instant,
    /// The time from the proposal of the last committed entry to its outcome.
    commit_time: Duration,
}

impl InFlight {
    pub fn new(now: Instant) -> Self {
        Self {
            entries: VecDeque::new(),
            first: 0,
            outcomes: FuturesUnordered::new(),
            bytes: 0,
            uptime: Duration::ZERO,
            last_tick: now,
            commit_time: Duration::ZERO,
        }
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the deadline for proposing a delayed entry, or None if nothing is in flight.
    ///
    /// Slow commits mean distant members or busy nodes. Distant members call for more entries in flight, and
    /// busy nodes for fewer. Spacing entries by half the commit latency suits both: about three are in
    /// flight, as long as a commit takes at most two ticks of the writer.
    pub fn next_proposal_at(&self) -> Option<Instant> {
        let spacing = (self.commit_time / 2).clamp(ENTRY_SPACING_MIN, WRITER_TICK);
        self.entries.back().map(|newest| newest.proposed + spacing)
    }

    pub fn newest_mut(&mut self) -> Option<&mut InFlightEntry> {
        self.entries.back_mut()
    }

    /// Adds an entry that has just been proposed.
    pub fn push(
        &mut self,
        header: EntryHeader,
        bytes: usize,
        waiters: Vec<Waiter>,
        proposal: Proposal,
        now: Instant,
    ) {
        let number = self.first + self.entries.len() as u64;
        let (since, state) = (self.uptime, EntryState::Pending);
        self.entries.push_back(InFlightEntry { header, proposed: now, bytes, waiters, since, state });
        self.bytes += bytes;
        self.outcomes.push(Box::pin(async move { (number, proposal.await) }));
    }

    /// Waits for the next outcome. Returns None if nothing is in flight.
    pub async fn arrival(&mut self) -> Option<Arrival> {
        self.outcomes.next().await
    }

    /// Records an outcome. For a rejection, returns the entry's epoch, its waiters and the reason.
    pub fn record(
        &mut self,
        (number, outcome): Arrival,
        now: Instant,
    ) -> Option<(WriterEpoch, Vec<Waiter>, ProposeError)> {
        let entry = self.entries.get_mut((number - self.first) as usize)?;
        match outcome {
            Err(
                error @ (ProposeError::NotLeader { .. }
                | ProposeError::NoQuorum
                | ProposeError::NoSpace(_)
                | ProposeError::Panicked(_)),
            ) => {
                entry.state = EntryState::Rejected;
                Some((entry.header.epoch, std::mem::take(&mut entry.waiters), error))
            }
            outcome => {
                self.commit_time = now.saturating_duration_since(entry.proposed);
                entry.state = EntryState::Arrived(outcome);
                None
            }
        }
    }

    /// Removes and returns the oldest entry if its outcome is known. Skips and removes rejected entries.
    pub fn resolved(&mut self) -> Option<(InFlightEntry, Outcome)> {
        while let Some(mut entry) = self.entries.pop_front() {
            match std::mem::replace(&mut entry.state, EntryState::Rejected) {
                state @ (EntryState::Pending | EntryState::TimedOut) => {
                    entry.state = state;
                    self.entries.push_front(entry);
                    return None;
                }
                EntryState::Arrived(outcome) => {
                    self.retire(&entry);
                    return Some((entry, outcome));
                }
                EntryState::Rejected => self.retire(&entry),
            }
        }
        None
    }

    fn retire(&mut self, entry: &InFlightEntry) {
        self.first += 1;
        self.bytes -= entry.bytes;
    }

    /// Restarts the tick clock after an idle period.
    pub fn resume(&mut self, now: Instant) {
        self.last_tick = now;
    }

    /// Advances the clock. Returns the entries that have been in flight for `limit`, oldest first, with the
    /// jobs that wait for them. Each entry is returned only once.
    pub fn tick(&mut self, now: Instant, limit: Duration) -> Vec<(EntryHeader, Vec<Waiter>)> {
        self.uptime += now.saturating_duration_since(self.last_tick).min(4 * WRITER_TICK);
        self.last_tick = now;
        let mut overdue = Vec::new();
        for entry in &mut self.entries {
            if matches!(entry.state, EntryState::Pending) && self.uptime - entry.since >= limit {
                entry.state = EntryState::TimedOut;
                overdue.push((entry.header, std::mem::take(&mut entry.waiters)));
            }
        }
        overdue
    }

    /// Returns all waiters, oldest entry first.
    pub fn into_waiters(self) -> impl Iterator<Item = Waiter> {
        self.entries.into_iter().flat_map(|entry| entry.waiters)
    }
}
