//! Recent leader changes observed by a member, for diagnostics.

use std::collections::VecDeque;
use std::time::Instant;

use parking_lot::Mutex;

use crate::{MemberId, Term};

/// The number of changes that are retained.
const CHANGES_MAX: usize = 32;

/// Why a member became leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reason {
    /// There was no previous leader.
    Initial,
    /// The leader's process exited.
    LeaderExited,
    /// The leader was unresponsive for an election timeout.
    LeaderTimeout,
    /// The leader transferred leadership.
    Transfer,
}

/// A change of leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Election {
    /// When this member noticed it, by the clock of its runtime.
    pub at: Instant,
    pub term: Term,
    /// None if the group became leaderless.
    pub leader: Option<MemberId>,
    /// None if another member won, because only the winner knows the reason.
    pub reason: Option<Reason>,
}

#[derive(Default)]
pub(crate) struct Elections(Mutex<ElectionState>);

#[derive(Default)]
struct ElectionState {
    /// Oldest first.
    changes: VecDeque<Election>,
    /// The reason for an election that this member started without waiting for the timeout.
    campaign_reason: Option<Reason>,
    /// Whether a leader has been known since this member started.
    has_known_leader: bool,
}

impl Elections {
    /// Records that this member is about to start an election.
    pub(crate) fn record_campaign(&self, reason: Reason) {
        self.0.lock().campaign_reason = Some(reason);
    }

    /// Records a leader change.
    pub(crate) fn record(&self, at: Instant, term: Term, leader: Option<MemberId>, local_id: MemberId) {
        let mut state = self.0.lock();
        let campaign_reason = state.campaign_reason.take_if(|_| leader.is_some());
        let default_reason = if state.has_known_leader { Reason::LeaderTimeout } else { Reason::Initial };
        let reason = (leader == Some(local_id)).then(|| campaign_reason.unwrap_or(default_reason));
        state.has_known_leader |= leader.is_some();
        if state.changes.len() == CHANGES_MAX {
            state.changes.pop_front();
        }
        state.changes.push_back(Election { at, term, leader, reason });
    }

    /// Returns the changes, oldest first.
    pub(crate) fn recent(&self) -> Vec<Election> {
        self.0.lock().changes.iter().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_winner_records_the_election_reason() {
        let (elections, now) = (Elections::default(), Instant::now());
        let last_reason = || elections.recent().last().and_then(|change| change.reason);
        elections.record(now, 1, Some(1), 1);
        assert_eq!(last_reason(), Some(Reason::Initial));
        // An election that another member wins changes nothing for the next one.
        elections.record_campaign(Reason::LeaderExited);
        elections.record(now, 2, Some(2), 1);
        assert_eq!(last_reason(), None);
        elections.record(now, 3, Some(1), 1);
        assert_eq!(last_reason(), Some(Reason::LeaderTimeout));
        elections.record_campaign(Reason::Transfer);
        elections.record(now, 3, None, 1);
        elections.record(now, 4, Some(1), 1);
        assert_eq!(last_reason(), Some(Reason::Transfer));
    }

    #[test]
    fn old_elections_are_evicted() {
        let (elections, now) = (Elections::default(), Instant::now());
        (1..100).for_each(|term| elections.record(now, term, Some(term % 3), 1));
        let terms: Vec<Term> = elections.recent().iter().map(|change| change.term).collect();
        assert_eq!(terms, (100 - CHANGES_MAX as Term..100).collect::<Vec<_>>());
    }
}
