//! The state of a group's log apart from its entries. It is derived from the records written so far. The
//! writer keeps a current one, recovery computes one, and each segment begins with one for every group. All
//! three use [`Checkpoint::track`].

use borsh::{BorshDeserialize, BorshSerialize};

use super::format::LogRecord;
use super::types::{LogId, Vote};
use crate::LogIndex;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Checkpoint {
    pub vote: Option<Vote>,
    /// A snapshot covers all entries up to and including this one.
    pub purged: Option<LogId>,
    pub committed: Option<LogId>,
    /// The last entry, or `purged` if that is later.
    pub last: Option<LogId>,
}

impl Checkpoint {
    /// Returns the index that the next entry must have. Returns None for a log that has never held anything,
    /// which may begin at any index.
    pub(super) fn next_index(&self) -> Option<LogIndex> {
        self.last.map(|last| last.index + 1)
    }

    /// Updates the state for one more record.
    pub(super) fn track(&mut self, record: &LogRecord) {
        match record {
            LogRecord::Entry(entry) => self.last = Some(entry.id),
            LogRecord::Vote(vote) => self.vote = Some(*vote),
            LogRecord::TruncateAfter(keep) => {
                if self.last.is_some_and(|last| keep.is_none_or(|keep| keep.index < last.index)) {
                    self.last = *keep;
                }
            }
            LogRecord::PurgeUpTo(id) => {
                self.purged = Some(*id);
                if self.last.is_none_or(|last| last.index < id.index) {
                    self.last = Some(*id);
                }
            }
            LogRecord::Committed(id) => self.committed = Some(*id),
            LogRecord::State { state, is_rewrite } => {
                *self = *state;
                if *is_rewrite {
                    // The entries follow.
                    self.last = self.purged;
                }
            }
            LogRecord::Seal | LogRecord::DropGroup => {}
        }
    }
}
