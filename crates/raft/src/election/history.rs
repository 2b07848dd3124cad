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
    First,
    /// The leader's process exited.
    ProcessEnded,
    /// The leader had sent nothing for an election timeout.
    Silence,
    /// The leader transferred leadership.
    HandedOver,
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
    membership_state: Option<Reason>,
    /// Whether a leader has been known since this member started.
    has_known_leader: bool,
}

impl Elections {
    /// Records that this member is about to start an election.
    pub(crate) fn stand(&self, reason: Reason) {
        self.0.lock().membership_state = Some(reason);
    }

    /// Records a leader change.
    pub(crate) fn record(&self, at: Instant, term: Term, leader: Option<MemberId>, own: MemberId) {
        let mut state = self.0.lock();
        let membership_state = state.membership_state.take_if(|_| leader.is_some());
        let otherwise = if state.has_known_leader { Reason::Silence } else { Reason::First };
        let reason = (leader == Some(own)).then(|| membership_state.unwrap_or(otherwise));
        state.has_known_leader |= leader.is_some();
        if state.changes.len() == CHANGES_MAX {
            state.changes.pop_front();
        }
        state.changes.push_back(Election { at, term, leader, reason });
    }

    /// Returns the changes, oldest first.
    pub(crate) fn newest(&self) -> Vec<Election> {
        self.0.lock().changes.iter().copied().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_winner_knows_why_it_leads() {
        let (elections, now) = (Elections::default(), Instant::now());
        let newest = || elections.newest().last().and_then(|change| change.reason);
        elections.record(now, 1, Some(1), 1);
        assert_eq!(newest(), Some(Reason::First));
        // An election that another member wins changes nothing for the next one.
        elections.stand(Reason::ProcessEnded);
        elections.record(now, 2, Some(2), 1);
        assert_eq!(newest(), None);
        elections.record(now, 3, Some(1), 1);
        assert_eq!(newest(), Some(Reason::Silence));
        elections.stand(Reason::HandedOver);
        elections.record(now, 3, None, 1);
        elections.record(now, 4, Some(1), 1);
        assert_eq!(newest(), Some(Reason::HandedOver));
    }

    #[test]
    fn only_the_newest_are_kept() {
        let (elections, now) = (Elections::default(), Instant::now());
        (1..100).for_each(|term| elections.record(now, term, Some(term % 3), 1));
        let terms: Vec<Term> = elections.newest().iter().map(|change| change.term).collect();
        assert_eq!(terms, (100 - CHANGES_MAX as Term..100).collect::<Vec<_>>());
    }
}
