//! The types of what the log holds. They are independent of openraft, so nothing of openraft's formats
//! reaches the disk. Records, segment headers, snapshots and messages between nodes contain them in the form
//! that `put` writes here.

use bytes::Bytes;
use samyama_bytes::{FormatError, ReadBytes, WriteBytes, malformed};

use crate::{Leadership, LogIndex};

/// The index of an entry, and the leadership under which it was appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogId {
    pub leader: Leadership,
    pub index: LogIndex,
}

impl Leadership {
    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        out.put_u64(self.term);
        out.put_u64(self.node);
    }

    pub(crate) fn take(bytes: &mut &[u8]) -> Result<Leadership, FormatError> {
        Ok(Leadership { term: bytes.take_u64()?, node: bytes.take_u64()? })
    }
}

impl LogId {
    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        self.leader.put(out);
        out.put_u64(self.index);
    }

    pub(crate) fn take(bytes: &mut &[u8]) -> Result<LogId, FormatError> {
        let (leader, index) = (Leadership::take(bytes)?, bytes.take_u64()?);
        // No log gets this far, and everything that computes with indexes relies on that.
        if index > i64::MAX.cast_unsigned() {
            return malformed(format!("the log index {index}"));
        }
        Ok(LogId { leader, index })
    }

    pub(crate) fn put_optional(id: Option<&LogId>, out: &mut Vec<u8>) {
        out.put_u8(u8::from(id.is_some()));
        if let Some(id) = id {
            id.put(out);
        }
    }

    pub(crate) fn take_optional(bytes: &mut &[u8]) -> Result<Option<LogId>, FormatError> {
        if bytes.take_u8()? == 0 { Ok(None) } else { LogId::take(bytes).map(Some) }
    }
}

/// What an entry contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    /// The first entry of a new leader. It has no payload.
    Blank,
    /// A proposal, as bytes for the state machine.
    Normal,
    /// The members of the cluster, encoded by `consensus::convert`.
    Membership,
}

impl EntryKind {
    pub(crate) fn take(bytes: &mut &[u8]) -> Result<EntryKind, FormatError> {
        match bytes.take_u8()? {
            0 => Ok(EntryKind::Blank),
            1 => Ok(EntryKind::Normal),
            2 => Ok(EntryKind::Membership),
            kind => malformed(format!("a log entry of the unknown kind {kind}")),
        }
    }
}

/// One entry of the Raft log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogEntry {
    pub id: LogId,
    pub kind: EntryKind,
    pub payload: Bytes,
}

/// The candidate for whom this node voted. `committed` is true if that candidate is known to have won.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Vote {
    pub leader: Leadership,
    pub committed: bool,
}

impl Vote {
    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        self.leader.put(out);
        out.put_u8(u8::from(self.committed));
    }

    pub(crate) fn take(bytes: &mut &[u8]) -> Result<Vote, FormatError> {
        Ok(Vote { leader: Leadership::take(bytes)?, committed: bytes.take_u8()? != 0 })
    }
}
