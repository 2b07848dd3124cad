//! The messages between nodes and their encoding (`docs/format/peer_frames.md`): one byte for the kind, then
//! the fields in order. The two nodes agree on the protocol's version when they connect. Nothing of
//! openraft's formats is sent.

pub(crate) mod reports;

use std::io;

use bytes::Bytes;
use samyama_bytes::{FormatError, ReadBytes, WriteBytes, malformed};

use self::reports::{ConfirmedMembers, NodeReport};
use crate::log::{EntryKind, LogEntry, LogId, Vote};
use crate::{GroupId, LogIndex, MemberId, NodeAddress, Term};

/// One piece of a snapshot.
#[derive(Clone, Debug, PartialEq, Eq)]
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
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LedGroup {
    pub group: GroupId,
    pub term: Term,
    /// The index of its last entry.
    pub last: LogIndex,
}

/// Writes the members of a group, each with whether it votes.
pub(crate) fn put_members(members: &[(MemberId, bool)], out: &mut Vec<u8>) {
    out.put_u32(members.len() as u32);
    for (id, votes) in members {
        out.put_u64(*id);
        out.put_u8(u8::from(*votes));
    }
}

pub(crate) fn take_members(input: &mut &[u8]) -> Result<Vec<(MemberId, bool)>, FormatError> {
    (0..input.take_count32(9)?).map(|_| Ok((input.take_u64()?, input.take_u8()? != 0))).collect()
}

/// A request to another node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// A leader sends entries to a follower. Without entries this is a heartbeat.
    Append {
        vote: Vote,
        previous: Option<LogId>,
        committed: Option<LogId>,
        entries: Vec<LogEntry>,
        /// Whether the leader asks the voter to promise that it votes for nobody for a while.
        wants_promise: bool,
    },
    /// A candidate asks for a vote. `transfer` means that the leader has handed leadership to the candidate,
    /// so the voters do not wait until the leader's lease ends.
    Vote {
        vote: Vote,
        last: Option<LogId>,
        transfer: bool,
    },
    /// Like `Vote`, but only asks whether the vote would be granted. It changes nothing.
    PreVote {
        vote: Vote,
        last: Option<LogId>,
        transfer: bool,
    },
    /// A leader hands leadership to node `to`.
    Transfer {
        from: Vote,
        to: MemberId,
        last: Option<LogId>,
    },
    SnapshotChunk(SnapshotChunk),
    /// A follower asks for a linearizable read index.
    ReadIndex,
    /// Asks whether the disk of the node has room. A leader with a full disk looks for a successor this way.
    Room,
    /// A member that has moved asks the leader to record its new address.
    Moved {
        address: NodeAddress,
    },
    /// A heartbeat for all idle groups that the sender leads. They are listed if the receiver does not know this
    /// version of the list.
    Beat {
        version: u64,
        led: Option<Vec<LedGroup>>,
    },
    /// Asks a node about its replicas of all groups.
    Report,
    /// Asks the leader to confirm the members of the group. With `leave`, it removes the sender first.
    Members {
        leave: bool,
    },
    /// Asks for the fingerprint of the state after an entry.
    Fingerprint {
        index: LogIndex,
    },
    /// Asks for an answer when the receiver has applied an entry.
    Applied {
        index: LogIndex,
    },
    /// A follower that wants to stand for election asks whether the leader is silent towards this voter too.
    Silence {
        leader: MemberId,
    },
}

/// The answer to a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// The request was refused. The text says why, for example: not the leader, no quorum, damaged snapshot.
    Refused(String),
    /// The entries are stored. For so many milliseconds the voter votes for nobody; 0 if it promises nothing.
    AppendSuccess {
        promise_ms: u32,
    },
    /// The follower has stored the entries only up to this one.
    AppendPartial(Option<LogId>),
    /// The follower's log does not contain the entry before the first one sent.
    AppendConflict,
    AppendHigherVote(Vote),
    Vote {
        vote: Vote,
        granted: bool,
        last: Option<LogId>,
    },
    TransferTaken,
    TransferVoteChanged {
        expected: Vote,
        actual: Vote,
    },
    TransferNotFlushed {
        expected: Option<LogId>,
        actual: Option<LogId>,
    },
    SnapshotChunk {
        received: u64,
    },
    SnapshotDone {
        vote: Vote,
    },
    ReadIndex {
        index: u64,
    },
    Room {
        has_room: bool,
    },
    AddressRecorded,
    /// The version of the list that is known now, or 0. The member of a group that is `busy` cannot be idle yet.
    Beat {
        version: u64,
        busy: Vec<GroupId>,
    },
    Report(NodeReport),
    Members(ConfirmedMembers),
    Fingerprint(u128),
    /// Whether the leader has been silent for the shortest election timeout, and the last entry in the voter's log.
    Silence {
        is_silent: bool,
        last: Option<LogId>,
    },
}

fn from_peer(error: FormatError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("a message from a peer: {error}"))
}

impl Request {
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        match self {
            Request::Append { vote, previous, committed, entries, wants_promise } => {
                out.put_u8(1);
                vote.put(&mut out);
                LogId::put_optional(previous.as_ref(), &mut out);
                LogId::put_optional(committed.as_ref(), &mut out);
                out.put_u32(entries.len() as u32);
                for entry in entries {
                    entry.id.put(&mut out);
                    out.put_u8(entry.kind as u8);
                    out.put_bytes32(&entry.payload);
                }
                // Nodes of earlier versions ignore what follows the entries.
                if *wants_promise {
                    out.put_u8(1);
                }
            }
            Request::Vote { vote, last, transfer } | Request::PreVote { vote, last, transfer } => {
                out.put_u8(if matches!(self, Request::Vote { .. }) { 2 } else { 3 });
                vote.put(&mut out);
                LogId::put_optional(last.as_ref(), &mut out);
                out.put_u8(u8::from(*transfer));
            }
            Request::Transfer { from, to, last } => {
                out.put_u8(4);
                from.put(&mut out);
                out.put_u64(*to);
                LogId::put_optional(last.as_ref(), &mut out);
            }
            Request::SnapshotChunk(chunk) => {
                out.put_u8(5);
                chunk.vote.put(&mut out);
                out.put_text32(&chunk.name);
                out.put_u64(chunk.offset);
                out.put_u64(chunk.total);
                out.put_bytes32(&chunk.data);
            }
            Request::ReadIndex => out.put_u8(6),
            Request::Room => out.put_u8(7),
            Request::Moved { address } => {
                out.put_u8(8);
                [&address.peer, &address.bolt, &address.http].into_iter().for_each(|at| out.put_text32(at));
            }
            Request::Report => out.put_u8(13),
            Request::Members { leave } => {
                out.put_u8(14);
                out.put_u8(u8::from(*leave));
            }
            Request::Fingerprint { index } => {
                out.put_u8(15);
                out.put_u64(*index);
            }
            Request::Applied { index } => {
                out.put_u8(16);
                out.put_u64(*index);
            }
            Request::Silence { leader } => {
                out.put_u8(12);
                out.put_u64(*leader);
            }
            Request::Beat { version, led } => {
                out.put_u8(9);
                out.put_u64(*version);
                out.put_u8(u8::from(led.is_some()));
                if let Some(led) = led {
                    out.put_u32(led.len() as u32);
                    for LedGroup { group, term, last } in led {
                        out.put_u32(group.0);
                        out.put_u64(*term);
                        out.put_u64(*last);
                    }
                }
            }
        }
        out.into()
    }

    /// Decodes a request.
    ///
    /// # Errors
    /// When the bytes are not a request.
    pub fn decode(message: Bytes) -> io::Result<Request> {
        Self::take(&message).map_err(from_peer)
    }

    /// Payloads are not copied: they are slices of the message.
    fn take(message: &Bytes) -> Result<Request, FormatError> {
        let input = &mut &message[..];
        Ok(match input.take_u8()? {
            1 => {
                let (vote, previous, committed) =
                    (Vote::take(input)?, LogId::take_optional(input)?, LogId::take_optional(input)?);
                let mut entries = Vec::new();
                for _ in 0..input.take_count32(29)? {
                    let id = LogId::take(input)?;
                    let kind = EntryKind::take(input)?;
                    entries.push(LogEntry { id, kind, payload: message.slice_ref(input.take_bytes32()?) });
                }
                let wants_promise = !input.is_empty() && input.take_u8()? != 0;
                Request::Append { vote, previous, committed, entries, wants_promise }
            }
            kind @ (2 | 3) => {
                let (vote, last, transfer) =
                    (Vote::take(input)?, LogId::take_optional(input)?, input.take_u8()? != 0);
                if kind == 2 {
                    Request::Vote { vote, last, transfer }
                } else {
                    Request::PreVote { vote, last, transfer }
                }
            }
            4 => Request::Transfer {
                from: Vote::take(input)?,
                to: input.take_u64()?,
                last: LogId::take_optional(input)?,
            },
            5 => Request::SnapshotChunk(SnapshotChunk {
                vote: Vote::take(input)?,
                name: input.take_text32()?.to_owned(),
                offset: input.take_u64()?,
                total: input.take_u64()?,
                data: message.slice_ref(input.take_bytes32()?),
            }),
            6 => Request::ReadIndex,
            7 => Request::Room,
            8 => Request::Moved {
                address: NodeAddress {
                    peer: input.take_text32()?.to_owned(),
                    bolt: input.take_text32()?.to_owned(),
                    http: input.take_text32()?.to_owned(),
                },
            },
            9 => {
                let version = input.take_u64()?;
                let count = if input.take_u8()? == 0 { None } else { Some(input.take_count32(20)?) };
                let led = count.map(|count| (0..count).map(|_| take_led_group(input)).collect());
                Request::Beat { version, led: led.transpose()? }
            }
            12 => Request::Silence { leader: input.take_u64()? },
            13 => Request::Report,
            14 => Request::Members { leave: input.take_u8()? != 0 },
            15 => Request::Fingerprint { index: input.take_u64()? },
            16 => Request::Applied { index: input.take_u64()? },
            kind => return malformed(format!("a request of the unknown kind {kind}")),
        })
    }
}

fn take_led_group(input: &mut &[u8]) -> Result<LedGroup, FormatError> {
    Ok(LedGroup { group: GroupId(input.take_u32()?), term: input.take_u64()?, last: input.take_u64()? })
}

impl Response {
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        match self {
            Response::Refused(why) => {
                out.put_u8(0);
                out.put_text32(why);
            }
            Response::AppendSuccess { promise_ms } => {
                out.put_u8(1);
                if *promise_ms > 0 {
                    out.put_u32(*promise_ms);
                }
            }
            Response::AppendPartial(last) => {
                out.put_u8(2);
                LogId::put_optional(last.as_ref(), &mut out);
            }
            Response::AppendConflict => out.put_u8(3),
            Response::AppendHigherVote(vote) => {
                out.put_u8(4);
                vote.put(&mut out);
            }
            Response::Vote { vote, granted, last } => {
                out.put_u8(5);
                vote.put(&mut out);
                out.put_u8(u8::from(*granted));
                LogId::put_optional(last.as_ref(), &mut out);
            }
            Response::TransferTaken => out.put_u8(6),
            Response::TransferVoteChanged { expected, actual } => {
                out.put_u8(7);
                expected.put(&mut out);
                actual.put(&mut out);
            }
            Response::TransferNotFlushed { expected, actual } => {
                out.put_u8(8);
                LogId::put_optional(expected.as_ref(), &mut out);
                LogId::put_optional(actual.as_ref(), &mut out);
            }
            Response::SnapshotChunk { received } => {
                out.put_u8(9);
                out.put_u64(*received);
            }
            Response::SnapshotDone { vote } => {
                out.put_u8(10);
                vote.put(&mut out);
            }
            Response::ReadIndex { index } => {
                out.put_u8(11);
                out.put_u64(*index);
            }
            Response::Room { has_room } => {
                out.put_u8(12);
                out.put_u8(u8::from(*has_room));
            }
            Response::AddressRecorded => out.put_u8(13),
            Response::Beat { version, busy } => {
                out.put_u8(14);
                out.put_u64(*version);
                out.put_u32(busy.len() as u32);
                busy.iter().for_each(|group| out.put_u32(group.0));
            }
            Response::Silence { is_silent, last } => {
                out.put_u8(17);
                out.put_u8(u8::from(*is_silent));
                LogId::put_optional(last.as_ref(), &mut out);
            }
            Response::Report(report) => {
                out.put_u8(18);
                report.put(&mut out);
            }
            Response::Members(ConfirmedMembers { committed, members }) => {
                out.put_u8(19);
                committed.put(&mut out);
                put_members(members, &mut out);
            }
            Response::Fingerprint(fingerprint) => {
                out.put_u8(20);
                out.put_slice(&fingerprint.to_le_bytes());
            }
        }
        out.into()
    }

    /// Decodes an answer.
    ///
    /// # Errors
    /// When the bytes are not an answer.
    pub fn decode(message: Bytes) -> io::Result<Response> {
        Self::take(&message).map_err(from_peer)
    }

    fn take(message: &[u8]) -> Result<Response, FormatError> {
        let input = &mut &message[..];
        Ok(match input.take_u8()? {
            0 => Response::Refused(input.take_text32()?.to_owned()),
            1 => Response::AppendSuccess { promise_ms: if input.is_empty() { 0 } else { input.take_u32()? } },
            2 => Response::AppendPartial(LogId::take_optional(input)?),
            3 => Response::AppendConflict,
            4 => Response::AppendHigherVote(Vote::take(input)?),
            5 => Response::Vote {
                vote: Vote::take(input)?,
                granted: input.take_u8()? != 0,
                last: LogId::take_optional(input)?,
            },
            6 => Response::TransferTaken,
            7 => Response::TransferVoteChanged { expected: Vote::take(input)?, actual: Vote::take(input)? },
            8 => Response::TransferNotFlushed {
                expected: LogId::take_optional(input)?,
                actual: LogId::take_optional(input)?,
            },
            9 => Response::SnapshotChunk { received: input.take_u64()? },
            10 => Response::SnapshotDone { vote: Vote::take(input)? },
            11 => Response::ReadIndex { index: input.take_u64()? },
            12 => Response::Room { has_room: input.take_u8()? != 0 },
            13 => Response::AddressRecorded,
            14 => {
                let version = input.take_u64()?;
                let busy = (0..input.take_count32(4)?).map(|_| input.take_u32().map(GroupId));
                Response::Beat { version, busy: busy.collect::<Result<_, _>>()? }
            }
            17 => Response::Silence { is_silent: input.take_u8()? != 0, last: LogId::take_optional(input)? },
            18 => Response::Report(NodeReport::take(input)?),
            19 => Response::Members(ConfirmedMembers {
                committed: LogId::take(input)?,
                members: take_members(input)?,
            }),
            20 => Response::Fingerprint(u128::from_le_bytes(input.take_array()?)),
            kind => return malformed(format!("an answer of the unknown kind {kind}")),
        })
    }
}
