//! The types stored in the log. They are independent of openraft, so none of openraft's formats reach the
//! disk. Records, segment headers, snapshots and messages between nodes contain them in the Borsh encoding.

use std::io::{self, Read};

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use samyama_bytes::FormatError;

use crate::{Leadership, LogIndex};

/// The index of an entry, and the leadership under which it was appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, BorshSerialize, BorshDeserialize)]
pub struct LogId {
    pub leader: Leadership,
    #[borsh(deserialize_with = "read_index")]
    pub index: LogIndex,
}

/// Rejects impossibly large indexes, so that index arithmetic cannot overflow.
fn read_index(input: &mut impl Read) -> io::Result<LogIndex> {
    LogIndex::try_from(i64::deserialize_reader(input)?)
        .map_err(|_| FormatError("a log index of 2^63 or more".into()).into())
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub enum EntryKind {
    /// The first entry of a new leader. It has no payload.
    Blank,
    /// A proposal, as bytes for the state machine.
    Normal,
    /// The members of the cluster, encoded by `consensus::convert`.
    Membership,
}

/// One entry of the Raft log.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct LogEntry {
    pub id: LogId,
    pub kind: EntryKind,
    pub payload: Bytes,
}

/// The candidate for whom this node voted. `committed` is true if that candidate is known to have won.
#[derive(Clone, Copy, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Vote {
    pub leader: Leadership,
    pub committed: bool,
}
