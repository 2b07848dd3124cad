//! The messages between nodes and their encoding (`docs/format/peer_frames.md`): one byte for the kind, then
//! the fields in order. The two nodes agree on the protocol's version when they connect. None of openraft's
//! formats are sent.

pub(crate) mod reports;

use std::io;

use borsh::{BorshDeserialize, BorshSerialize};
use bytes::Bytes;
use samyama_bytes::{FormatError, ReadBytes, to_borsh};

use self::reports::{ConfirmedMembers, HealthReport, NodeReport};
use crate::log::{LogEntry, LogId, Vote};
use crate::{GroupId, Leadership, LogIndex, MemberId, NodeAddress, Term};

/// One chunk of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct SnapshotChunk {
    /// The vote of the leader that sends the snapshot.
    pub vote: Vote,
    /// The name of the snapshot's file.
    pub name: String,
    pub offset: u64,
    /// The size of the whole snapshot in bytes.
    pub total: u64,
    pub data: Bytes,
}

/// A group that the sender of a heartbeat leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct LedGroup {
    pub group: GroupId,
    pub term: Term,
    /// The index of its last entry.
    pub last: LogIndex,
}

/// A request to another node.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
#[borsh(use_discriminant = true)]
#[repr(u8)]
pub enum Request {
    /// A leader sends entries to a follower. Without entries this is a heartbeat.
    Append {
        vote: Vote,
        previous: Option<LogId>,
        committed: Option<LogId>,
        entries: Vec<LogEntry>,
        /// Whether the leader requests a promise not to vote, for its lease.
        requests_promise: bool,
    } = 1,
    /// A candidate asks for a vote. `transfer` is the leadership that was transferred to the candidate. Its
    /// followers do not wait until its lease ends.
    Vote {
        vote: Vote,
        last: Option<LogId>,
        transfer: Option<Leadership>,
    } = 2,
    /// Like `Vote`, but only asks whether the vote would be granted. It changes nothing.
    PreVote {
        vote: Vote,
        last: Option<LogId>,
        transfer: bool,
    } = 3,
    /// A leader transfers leadership to node `to`.
    Transfer {
        from: Vote,
        to: MemberId,
        last: Option<LogId>,
    } = 4,
    SnapshotChunk(SnapshotChunk) = 5,
    /// A chunk of a history file. The response is that of a snapshot chunk.
    HistoryChunk(SnapshotChunk) = 18,
    /// A follower asks for a linearizable read index.
    ReadIndex = 6,
    /// Asks whether the disk of the node has space. A leader with a full disk looks for a successor this way.
    DiskSpace = 7,
    /// A member that has moved asks the leader to record its new address.
    UpdateAddress {
        address: NodeAddress,
    } = 8,
    /// A heartbeat for all idle groups that the sender leads. They are listed if the receiver does not know
    /// this version of the list.
    Heartbeat {
        version: u64,
        led: Option<Vec<LedGroup>>,
    } = 9,
    /// Requests a report on all of the receiver's replicas.
    Report = 13,
    /// Asks the leader to confirm the members of the group. With `leave`, it removes the sender first.
    Members {
        leave: bool,
    } = 14,
    /// Asks for the fingerprint of the state after an entry.
    Fingerprint {
        index: LogIndex,
    } = 15,
    /// Requests a response once the receiver has applied an entry.
    Applied {
        index: LogIndex,
    } = 16,
    /// The sender has received a fatal signal, and is about to terminate.
    Crashing = 17,
    /// The sender runs in place of a member of an older cluster, so its whole cluster must stop.
    Displaced = 22,
    Health(HealthReport) = 19,
    /// Asks the leader for the last index that the sender has acknowledged.
    Matched = 20,
    /// Asks the receiver to send its history files with the transactions of this one.
    History {
        name: String,
    } = 21,
    /// A follower that wants to start an election asks whether this voter has also lost contact with the
    /// leader.
    LeaderTimeout {
        leader: MemberId,
    } = 12,
}

/// The response to a request.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
#[borsh(use_discriminant = true)]
#[repr(u8)]
pub enum Response {
    /// The request was rejected. The message explains why, for example: not the leader, no quorum, corrupt
    /// snapshot.
    Rejected(String) = 0,
    /// The entries are stored. The voter promises not to vote for this many milliseconds, which may be 0.
    AppendSuccess {
        promise_ms: u32,
    } = 1,
    /// The follower's log does not contain the entry before the first one sent.
    AppendConflict = 3,
    AppendHigherVote(Vote) = 4,
    Vote {
        vote: Vote,
        granted: bool,
        last: Option<LogId>,
    } = 5,
    TransferAccepted = 6,
    TransferVoteChanged {
        expected: Vote,
        actual: Vote,
    } = 7,
    TransferNotFlushed {
        expected: Option<LogId>,
        actual: Option<LogId>,
    } = 8,
    SnapshotChunk {
        received: u64,
    } = 9,
    SnapshotDone {
        vote: Vote,
    } = 10,
    ReadIndex {
        index: u64,
    } = 11,
    DiskSpace {
        has_space: bool,
    } = 12,
    AddressRecorded = 13,
    /// The receiver's version of the idle group list, or 0. The member of a group that is `busy` cannot be
    /// idle yet.
    Heartbeat {
        version: u64,
        busy: Vec<GroupId>,
    } = 14,
    Report(NodeReport) = 18,
    Members(ConfirmedMembers) = 19,
    Fingerprint(u128) = 20,
    Accepted = 21,
    Health(HealthReport) = 22,
    Matched {
        leader: Leadership,
        index: LogIndex,
    } = 23,
    /// Whether the leader has been silent for the minimum election timeout, and the last entry in the voter's log.
    LeaderTimeout {
        is_silent: bool,
        last: Option<LogId>,
    } = 17,
}

/// Bytes after the message are ignored, so that a later version can add fields.
fn decode<M: BorshDeserialize>(mut message: &[u8]) -> io::Result<M> {
    message.take_borsh().map_err(|error| FormatError(format!("invalid message from a peer: {error}")).into())
}

impl Request {
    pub fn encode(&self) -> Bytes {
        to_borsh(self).into()
    }

    pub fn decode(message: Bytes) -> io::Result<Self> {
        decode(&message)
    }
}

impl Response {
    pub fn encode(&self) -> Bytes {
        to_borsh(self).into()
    }

    pub fn decode(message: Bytes) -> io::Result<Self> {
        decode(&message)
    }
}
