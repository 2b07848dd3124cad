//! Entries that were proposed and are not resolved yet, in the order of their proposals, with the jobs that
//! wait for them.
//!
//! The outcomes are handled in that order, because each entry rests on those before it. There are two
//! exceptions. A refusal is certain whatever becomes of the other entries, so it is handled at once. And an
//! entry that has had no outcome for too long is given up, because a leader that is cut off may never get
//! one. A given-up entry keeps its place until its outcome comes.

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

/// An entry on its way through the log.
pub struct InFlightEntry {
    pub header: EntryHeader,
    proposed: Instant,
    bytes: usize,
    pub waiters: Vec<Waiter>,
    /// The value of [`InFlight::awake`] when the entry was proposed.
    since: Duration,
    state: EntryState,
}

enum EntryState {
    /// The outcome has not come yet.
    Awaited,
    /// The entry was given up. Nobody waits for it any more, but its outcome is still to come.
    GivenUp,
    /// The outcome is known, and waits for those of the entries before it.
    Arrived(Outcome),
    /// The entry was refused, and its jobs have been taken care of.
    Refused,
}

/// All entries on their way through the log.
pub struct InFlight {
    entries: VecDeque<InFlightEntry>,
    /// The number of the first of `entries`. Entries are numbered in the order of their proposals.
    first: u64,
    /// The outcomes that are still to come.
    outcomes: FuturesUnordered<Pin<Box<dyn Future<Output = Arrival> + Send>>>,
    bytes: usize,
    /// How long the writer has run, counted by its ticks. Time in which the whole process was stopped does not
    /// count: the log was stopped as well, and could not commit anything.
    awake: Duration,
    /// When the last tick was.
    ticked: Instant,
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
            awake: Duration::ZERO,
            ticked: now,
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

    /// Returns when an entry that is held back is proposed at the latest, or None if nothing is in flight.
    ///
    /// Long commits mean distant members or busy nodes. Distant members call for more entries in flight, and busy nodes
    /// for fewer. A distance of half a commit serves both: about three are in flight, as long as a commit takes at
    /// most two ticks of the writer.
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
        let (since, state) = (self.awake, EntryState::Awaited);
        self.entries.push_back(InFlightEntry { header, proposed: now, bytes, waiters, since, state });
        self.bytes += bytes;
        self.outcomes.push(Box::pin(async move { (number, proposal.await) }));
    }

    /// Waits for the next outcome. Returns None if nothing is in flight.
    pub async fn arrival(&mut self) -> Option<Arrival> {
        self.outcomes.next().await
    }

    /// Notes an outcome. If it is a refusal, returns the entry's epoch and the jobs that waited for it,
    /// with the reason.
    pub fn note(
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
                entry.state = EntryState::Refused;
                Some((entry.header.epoch, std::mem::take(&mut entry.waiters), error))
            }
            outcome => {
                self.commit_time = now.saturating_duration_since(entry.proposed);
                entry.state = EntryState::Arrived(outcome);
                None
            }
        }
    }

    /// Removes and returns the oldest entry if its outcome is known. Refused entries are removed on the way.
    pub fn resolved(&mut self) -> Option<(InFlightEntry, Outcome)> {
        while let Some(mut entry) = self.entries.pop_front() {
            match std::mem::replace(&mut entry.state, EntryState::Refused) {
                state @ (EntryState::Awaited | EntryState::GivenUp) => {
                    entry.state = state;
                    self.entries.push_front(entry);
                    return None;
                }
                EntryState::Arrived(outcome) => {
                    self.leave(&entry);
                    return Some((entry, outcome));
                }
                EntryState::Refused => self.leave(&entry),
            }
        }
        None
    }

    fn leave(&mut self, entry: &InFlightEntry) {
        self.first += 1;
        self.bytes -= entry.bytes;
    }

    /// Notes that ticks begin again after a time without entries.
    pub fn resume(&mut self, now: Instant) {
        self.ticked = now;
    }

    /// Notes that time has passed. Returns the entries that have been in flight for `limit`, oldest first,
    /// with the jobs that wait for them. Each entry is returned only once.
    pub fn tick(&mut self, now: Instant, limit: Duration) -> Vec<(EntryHeader, Vec<Waiter>)> {
        self.awake += now.saturating_duration_since(self.ticked).min(4 * WRITER_TICK);
        self.ticked = now;
        let mut overdue = Vec::new();
        for entry in &mut self.entries {
            if matches!(entry.state, EntryState::Awaited) && self.awake - entry.since >= limit {
                entry.state = EntryState::GivenUp;
                overdue.push((entry.header, std::mem::take(&mut entry.waiters)));
            }
        }
        overdue
    }

    /// Returns all jobs that wait, those of the oldest entry first.
    pub fn into_waiters(self) -> impl Iterator<Item = Waiter> {
        self.entries.into_iter().flat_map(|entry| entry.waiters)
    }
}
