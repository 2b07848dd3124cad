//! Admission control for peer requests.
//!
//! The handshake proves that the sender knows a cluster secret, but the sender may not be a member yet, may
//! have been removed, or may be faulty. A request is therefore accepted only if:
//!
//! - the vote in it is the sender's own vote, with a term that a correct node can have reached,
//! - no log id in it belongs to a later leader than that vote, and its entries are consecutive,
//! - the sender is a member, or can be one as far as this node knows.
//!
//! The last rule needs care. A node that was offline does not know the members added in the meantime. One of
//! them may now be the leader, and this node must accept its entries to learn about it. It may also have to
//! vote for one of them to form a majority. So a node with a higher id than all known members is accepted if
//! its log is ahead of the local log, which is never true of a node that was not added. A sole voter knows
//! all members, because none can be added without it.
//!
//! A node waiting to be added knows no members. It accepts entries and snapshots, but it does not vote. The same
//! holds for a replica that replaces a deleted one, until it has caught up ([`crate::replicas::tombstone`]).

use openraft::async_runtime::WatchReceiver;

use super::state::MemberState;
use crate::consensus::serve::LOST_WRITES;
use crate::limits::TERMS_AHEAD_MAX;
use crate::log::{LogId, Vote};
use crate::membership::SenderStatus;
use crate::messages::Request;
use crate::runtime::Runtime;
use crate::{MemberId, Term};

impl<T: Runtime> MemberState<T> {
    /// Returns the request if this node accepts it from the node `from`.
    ///
    /// # Errors
    /// The reason for the rejection.
    pub(crate) fn admit(&self, from: MemberId, request: Request) -> Result<Request, String> {
        let is_trusted = match request {
            Request::Health(_) => true,
            Request::Vote { .. } | Request::PreVote { .. } => self.health.may_vote_with(from),
            _ => self.health.refusal().is_none(),
        };
        if !is_trusted {
            return Err("the disk of this node may have been rolled back".into());
        }
        let sender = match self.cluster_membership.sender(from) {
            // This node is one of the initial members and has not written its first entry yet.
            SenderStatus::Unknown if self.initial_members.contains_key(&from) => SenderStatus::Member,
            // The memberships in the log are older than the removal of this node's last replica, so they prove nothing.
            _ if self.is_behind_tombstone() => SenderStatus::Unknown,
            sender => sender,
        };
        check_sender(from, sender, &request, || self.log.bounds().1)?;
        let term = || match sender {
            // A new node has seen no term yet, and the cluster may be in any.
            SenderStatus::Unknown => Term::MAX / 2,
            _ => self.raft.metrics().borrow_watched().current_term,
        };
        check_vote(from, &request, term)?;
        self.check_committed(&request)?;
        Ok(request)
    }

    /// Fails if the leader's log contradicts a committed entry, which openraft assumes it never does.
    fn check_committed(&self, request: &Request) -> Result<(), String> {
        let Request::Append { vote, previous, entries, .. } = request else { return Ok(()) };
        let Some(committed) = self.log.committed() else { return Ok(()) };
        let mut ids = previous.iter().copied().chain(entries.iter().map(|entry| entry.id));
        let conflicts = |id: LogId| {
            id.index <= committed.index
                && self.log.id_at(id.index).map_or(id.leader > committed.leader, |local| local != id)
        };
        // A deposed leader may have other entries, and is rejected for its term.
        let is_current = || self.log.vote().is_some_and(|local| local.leader <= vote.leader);
        if ids.any(conflicts) && is_current() { Err(LOST_WRITES.into()) } else { Ok(()) }
    }
}

/// Checks that a node may send this request. `last` returns the id of the last entry in the log of this node.
fn check_sender(
    from: MemberId,
    sender: SenderStatus,
    request: &Request,
    last: impl Fn() -> Option<LogId>,
) -> Result<(), String> {
    let is_allowed = match (sender, request) {
        // A leader sends this before it adds a node.
        (_, Request::DiskSpace) | (SenderStatus::Member, _) => true,
        // A removed node checks this before it deletes its replica.
        (_, Request::Members { .. }) => true,
        (SenderStatus::Unknown | SenderStatus::MaybeMember, Request::Health(_)) => true,
        (
            SenderStatus::Unknown | SenderStatus::MaybeMember,
            Request::Append { .. } | Request::SnapshotChunk(_) | Request::HistoryChunk(_),
        ) => true,
        (
            SenderStatus::MaybeMember,
            Request::Vote { last: other, .. } | Request::PreVote { last: other, .. },
        ) => *other > last(),
        (SenderStatus::MaybeMember, Request::Transfer { .. }) => true,
        (SenderStatus::NonMember | SenderStatus::Unknown | SenderStatus::MaybeMember, _) => false,
    };
    if is_allowed { Ok(()) } else { Err(format!("node {from} is not a known member")) }
}

/// Checks the vote and the log ids in a request. `term` returns the current term of this node.
fn check_vote(from: MemberId, request: &Request, term: impl Fn() -> Term) -> Result<(), String> {
    let (vote, ids) = match request {
        Request::Append { vote, previous, entries, .. } => {
            let mut before = *previous;
            for entry in entries {
                let next = before.map_or(Some(0), |before| before.index.checked_add(1));
                if next != Some(entry.id.index)
                    || before.is_some_and(|before| before.leader > entry.id.leader)
                {
                    return Err("the entries are not consecutive".into());
                }
                before = Some(entry.id);
            }
            (vote, before)
        }
        Request::Vote { vote, last, .. } | Request::PreVote { vote, last, .. } => (vote, *last),
        Request::Transfer { from, last, .. } => (from, *last),
        Request::SnapshotChunk(chunk) | Request::HistoryChunk(chunk) => (&chunk.vote, None),
        Request::ReadIndex
        | Request::DiskSpace
        | Request::UpdateAddress { .. }
        | Request::Heartbeat { .. }
        | Request::Report
        | Request::Crashing
        | Request::Displaced
        | Request::Health(_)
        | Request::Matched
        | Request::History { .. }
        | Request::Members { .. }
        | Request::Fingerprint { .. }
        | Request::Applied { .. }
        | Request::LeaderTimeout { .. } => {
            return Ok(());
        }
    };
    let Vote { leader, .. } = *vote;
    if leader.node != from {
        return Err(format!("node {from} sent a vote of node {}", leader.node));
    }
    // The current term is only read if the vote could exceed the limit.
    if leader.term > TERMS_AHEAD_MAX && leader.term > term().saturating_add(TERMS_AHEAD_MAX) {
        return Err(format!("term {} is too far ahead of this node's term", leader.term));
    }
    if ids.is_some_and(|last| last.leader > leader) {
        return Err(format!("node {from} sent a log id of a later leader than itself"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use bytes::Bytes;

    use super::*;
    use crate::Leadership;
    use crate::log::{EntryKind, LogEntry};
    use crate::messages::SnapshotChunk;

    fn vote(term: Term, node: MemberId) -> Vote {
        Vote { leader: Leadership { term, node }, committed: false }
    }

    fn id(term: Term, index: u64) -> LogId {
        LogId { leader: Leadership { term, node: 1 }, index }
    }

    fn append(vote: Vote, previous: Option<LogId>, ids: &[LogId]) -> Request {
        let entry = |id: &LogId| LogEntry { id: *id, kind: EntryKind::Blank, payload: Bytes::new() };
        let entries = ids.iter().map(entry).collect();
        Request::Append { vote, previous, committed: None, entries, requests_promise: false }
    }

    #[test]
    fn only_members_and_possible_members_are_admitted() {
        let vote_request = |last| Request::Vote { vote: vote(3, 4), last, transfer: None };
        let chunk =
            SnapshotChunk { vote: vote(3, 4), name: String::new(), offset: 0, total: 0, data: Bytes::new() };
        let requests = [
            append(vote(3, 4), None, &[]),
            Request::SnapshotChunk(chunk),
            vote_request(Some(id(2, 10))),
            vote_request(Some(id(2, 9))),
            vote_request(None),
            Request::ReadIndex,
            Request::DiskSpace,
        ];
        for (sender, expected) in [
            (SenderStatus::Member, [true, true, true, true, true, true, true]),
            (SenderStatus::MaybeMember, [true, true, true, false, false, false, true]),
            (SenderStatus::Unknown, [true, true, false, false, false, false, true]),
            (SenderStatus::NonMember, [false, false, false, false, false, false, true]),
        ] {
            let admitted = requests
                .each_ref()
                .map(|request| check_sender(4, sender, request, || Some(id(2, 9))).is_ok());
            assert_eq!(admitted, expected, "{sender:?}");
        }
    }

    #[test]
    fn a_vote_must_belong_to_the_sender_and_have_a_plausible_term() {
        let vote_request = |vote, last| Request::Vote { vote, last, transfer: None };
        let far = 7 + TERMS_AHEAD_MAX;
        for (request, reason) in [
            (vote_request(vote(far, 2), Some(id(9, 1))), ""),
            (vote_request(vote(far + 1, 2), None), "too far ahead"),
            (vote_request(vote(Term::MAX, 2), None), "too far ahead"),
            (vote_request(vote(8, 3), None), "node 2 sent a vote of node 3"),
            (vote_request(vote(8, 2), Some(id(9, 1))), "a later leader"),
            (append(vote(8, 2), None, &[id(1, 0), id(1, 1), id(8, 2)]), ""),
            (append(vote(8, 2), Some(id(2, 6)), &[id(2, 7)]), ""),
            (append(vote(8, 2), Some(id(2, 6)), &[id(2, 8)]), "not consecutive"),
            (append(vote(8, 2), Some(id(2, 6)), &[id(1, 7)]), "not consecutive"),
            (append(vote(8, 2), Some(id(2, u64::MAX)), &[id(2, 0)]), "not consecutive"),
            (append(vote(8, 2), None, &[id(9, 0)]), "a later leader"),
        ] {
            let failure = check_vote(2, &request, || 7).err().unwrap_or_default();
            assert!(
                if reason.is_empty() { failure.is_empty() } else { failure.contains(reason) },
                "{request:?}: {failure}"
            );
        }
    }
}
