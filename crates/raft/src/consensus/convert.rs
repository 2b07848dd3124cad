//! Converts between the types of openraft and those of this crate. It also encodes memberships, which are
//! stored in log entries and in snapshots.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use bytes::Bytes;
use openraft::entry::EntryPayload;
use openraft::{Entry, LogId as OpenraftLogId, Membership, Vote as OpenraftVote};
use samyama_bytes::{ReadBytes, to_borsh};

use super::types::*;
use crate::Leadership;
use crate::log::{EntryKind, LogEntry, LogId, Vote};
use crate::types::MemberRecord;

const MEMBERSHIP_VERSION: u8 = 2;

pub(crate) type LeaderId = openraft::impls::leader_id_adv::LeaderId<u64, u64>;

pub(crate) fn leadership(leader: &LeaderId) -> Leadership {
    Leadership { term: leader.term, node: leader.node_id }
}

pub(crate) fn leader_id(leader: Leadership) -> LeaderId {
    LeaderId { term: leader.term, node_id: leader.node }
}

pub(crate) fn log_id<T: Runtime>(id: &OLogId<T>) -> LogId {
    LogId { leader: leadership(id.committed_leader_id()), index: id.index() }
}

pub(crate) fn to_openraft_log_id<T: Runtime>(id: LogId) -> OLogId<T> {
    OpenraftLogId::new(leader_id(id.leader), id.index)
}

pub(crate) fn vote<T: Runtime>(vote: &OVote<T>) -> Vote {
    Vote { leader: leadership(&vote.leader_id), committed: vote.committed }
}

pub(crate) fn to_openraft_vote<T: Runtime>(vote: Vote) -> OVote<T> {
    OpenraftVote { leader_id: leader_id(vote.leader), committed: vote.committed }
}

pub(crate) fn log_entry<T: Runtime>(entry: OEntry<T>) -> LogEntry {
    let id = log_id::<T>(&entry.log_id);
    match entry.payload {
        EntryPayload::Blank => LogEntry { id, kind: EntryKind::Blank, payload: Bytes::new() },
        EntryPayload::Normal(proposal) => LogEntry { id, kind: EntryKind::Normal, payload: proposal.0 },
        EntryPayload::Membership(membership) => {
            LogEntry { id, kind: EntryKind::Membership, payload: encode_membership(&membership) }
        }
    }
}

/// Converts a log entry to an openraft entry.
///
/// # Errors
/// When a membership cannot be decoded, because the log is corrupt or was written by a newer version.
pub(crate) fn to_openraft_entry<T: Runtime>(entry: LogEntry) -> io::Result<OEntry<T>> {
    let payload = match entry.kind {
        EntryKind::Blank => EntryPayload::Blank,
        EntryKind::Normal => EntryPayload::Normal(Proposal(entry.payload)),
        EntryKind::Membership => EntryPayload::Membership(decode_membership(&entry.payload)?),
    };
    Ok(Entry { log_id: to_openraft_log_id::<T>(entry.id), payload })
}

/// Encodes a membership as `version u8 | configs | nodes`. Each config is a set of voters. Each node is its
/// id, its incarnation and three addresses.
pub(crate) fn encode_membership(membership: &Membership<u64, MemberRecord>) -> Bytes {
    let nodes: BTreeMap<_, _> = membership.nodes().collect();
    to_borsh(&(MEMBERSHIP_VERSION, membership.get_joint_config(), nodes)).into()
}

/// Decodes a membership.
///
/// # Errors
/// When the bytes are not a membership.
pub(crate) fn decode_membership(bytes: &Bytes) -> io::Result<Membership<u64, MemberRecord>> {
    let input = &mut &bytes[..];
    let version = input.take_u8()?;
    if version != MEMBERSHIP_VERSION {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!("membership format {version}; this program reads {MEMBERSHIP_VERSION}"),
        ));
    }
    let (configs, nodes): (Vec<BTreeSet<u64>>, BTreeMap<u64, MemberRecord>) = input.take_borsh()?;
    Membership::new(configs, nodes)
        .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error.to_string()))
}
