//! The state of a group's log apart from its entries. It follows from the records written so far. The writer
//! keeps a current one, recovery computes one, and each segment begins with the one of every group. All three
//! use [`Checkpoint::note`].

use samyama_bytes::{FormatError, ReadBytes, WriteBytes};

use super::format::LogRecord;
use super::types::{LogId, Vote};
use crate::LogIndex;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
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
    pub(super) fn due(&self) -> Option<LogIndex> {
        self.last.map(|last| last.index + 1)
    }

    /// Updates the state for one more record.
    pub(super) fn note(&mut self, record: &LogRecord) {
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
            LogRecord::State { state, is_repeated } => {
                *self = *state;
                if *is_repeated {
                    // The entries follow.
                    self.last = self.purged;
                }
            }
            LogRecord::Seal | LogRecord::Forget => {}
        }
    }

    pub(super) fn write(&self, out: &mut Vec<u8>) {
        out.put_u8(u8::from(self.vote.is_some()));
        if let Some(vote) = &self.vote {
            vote.put(out);
        }
        for id in [&self.purged, &self.committed, &self.last] {
            LogId::put_optional(id.as_ref(), out);
        }
    }

    /// Reads what [`Self::write`] has written.
    pub(super) fn read(bytes: &mut &[u8]) -> Result<Checkpoint, FormatError> {
        Ok(Checkpoint {
            vote: if bytes.take_u8()? == 0 { None } else { Some(Vote::take(bytes)?) },
            purged: LogId::take_optional(bytes)?,
            committed: LogId::take_optional(bytes)?,
            last: LogId::take_optional(bytes)?,
        })
    }
}
