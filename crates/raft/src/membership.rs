//! The members of the cluster, its former members, and who may communicate with this node.
//!
//! An id is never used twice. A node that was removed may have missed entries, and a node that lost its disk
//! has lost its votes. Under a new id it is a different node with no history. Two facts are enough to enforce
//! this rule. All nodes agree on both, because both come from the log:
//!
//! - The highest id that any member has ever had. It is updated when a committed membership is applied, and
//!   stored in snapshots.
//! - The incarnation of each member (see [`crate::identity`]). It is stored in the membership, by the leader
//!   that added the member.
//!
//! The incarnation of a node that is not in the log yet is stored in the file `PEERS` on first contact. A new
//! cluster gets its first database only when all members have connected to each other.
//!
//! If the last committed membership does not contain a node, and the node's id is not higher than the highest
//! id ever used, the node was removed permanently. It is notified when it connects. It can neither vote nor
//! be elected, so it cannot disturb the cluster.
//!
//! Each group has a membership, because each has its own members. The connections to peers consult the
//! membership of the system group, whose members are the members of the cluster. A member can leave another
//! group and rejoin it under its id, because it keeps its replica or a tombstone meanwhile
//! ([`crate::replicas`]).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::Membership;
use parking_lot::Mutex;
use samyama_base::log_throttle::LogThrottle;
use tokio::sync::Notify;

use crate::identity::{Identity, KnownPeers};
use crate::limits::{BOOTSTRAP_PROBATION, DISPLACEMENT_TTL};
use crate::types::MemberRecord;
use crate::{ClusterId, MemberId, MembershipState};

/// The members of a group as far as this node knows them. The state machine and the log of the group update
/// it when they see a membership.
pub(crate) struct ClusterMembership {
    /// The identity of this node.
    me: Identity,
    /// The peers seen so far.
    pub(crate) known_peers: Arc<KnownPeers>,
    /// Whether a removed member can rejoin with the same id.
    may_rejoin: bool,
    state: Mutex<MembershipTable>,
    /// Notified when this node learns that it has bootstrapped a new cluster in place of a member that has
    /// lost its disk.
    pub(crate) wiped: Notify,
    warnings: LogThrottle,
}

#[derive(Default)]
struct MembershipTable {
    /// The members in the last committed membership that was applied here. Empty before the first one.
    members: BTreeSet<MemberId>,
    /// The highest id that was ever in a committed membership.
    ids_max: MemberId,
    /// The members in the newest membership in the log, committed or not.
    effective: BTreeSet<MemberId>,
    /// Whether this node is the only voter in the newest membership in the log. Then no node can have been
    /// added without its knowledge.
    is_sole_voter: bool,
    /// The incarnations in all memberships seen so far. An incarnation is a fact about a disk, so it is true
    /// even if the entry is never committed.
    incarnations: BTreeMap<MemberId, u64>,
    /// The nodes whose last response came from a different incarnation.
    rejected: BTreeSet<MemberId>,
    /// The message from a peer that reported this node's removal.
    removal: Option<String>,
    /// When this process created the data directory, if it did.
    created_at: Option<Instant>,
    has_leader: bool,
    /// Whether this node leads the group, and a quorum responds to it.
    has_quorum: bool,
    /// When a leader with a quorum last expected an older disk in place of this node.
    displaced_at: Option<Instant>,
    /// Whether that leader had the cluster id of this node.
    is_cluster_displaced: bool,
}

/// The status of another node according to the local log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SenderStatus {
    Member,
    /// The node was removed, or is not a member and cannot have been added without this node.
    NonMember,
    /// The node has a higher id than every member so far. It may be a member whose addition has not reached
    /// this node yet, for example because this node was offline.
    MaybeMember,
    /// This node does not know any member yet, because it waits to be added itself.
    Unknown,
}

/// Why a peer may not communicate with this node. The message is for the operator of the peer.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum PeerRejection {
    Removed(String),
    Other(String),
}

impl PeerRejection {
    pub(crate) fn into_message(self) -> String {
        match self {
            PeerRejection::Removed(reason) | PeerRejection::Other(reason) => reason,
        }
    }
}

impl ClusterMembership {
    pub(crate) fn new(me: Identity, known_peers: Arc<KnownPeers>) -> Self {
        ClusterMembership {
            me,
            known_peers,
            may_rejoin: false,
            state: Mutex::default(),
            wiped: Notify::new(),
            warnings: LogThrottle::default(),
        }
    }

    /// Creates the membership of a group other than `system`. `is_initial_member` indicates whether this node
    /// is one of the initial members of the group.
    pub(crate) fn for_group(&self, is_initial_member: bool) -> Self {
        let me = Identity { initial_member: is_initial_member, ..self.me };
        ClusterMembership { may_rejoin: true, ..Self::new(me, Arc::clone(&self.known_peers)) }
    }

    /// Returns whether a new member may have this id.
    pub(crate) fn is_available(&self, id: MemberId) -> bool {
        self.may_rejoin || id > self.ids_max()
    }

    pub(crate) fn identity(&self) -> &Identity {
        &self.me
    }

    /// Records a membership in the log or in a snapshot, committed or not.
    pub(crate) fn record_known(&self, membership: &Membership<MemberId, MemberRecord>) {
        let mut state = self.state.lock();
        state.effective = membership.nodes().map(|(id, _)| *id).collect();
        state.is_sole_voter = membership.voter_ids().eq([self.me.node]);
        for (id, record) in membership.nodes().filter(|(_, record)| record.incarnation != 0) {
            state.incarnations.insert(*id, record.incarnation);
        }
    }

    /// Records a committed membership. Must be called in the order of the log.
    pub(crate) fn record_committed(&self, membership: &Membership<MemberId, MemberRecord>) {
        self.record_known(membership);
        let mut state = self.state.lock();
        state.members = membership.nodes().map(|(id, _)| *id).collect();
        state.ids_max = state.ids_max.max(state.members.last().copied().unwrap_or(0));
    }

    /// Records the membership in a snapshot, and the highest id that was used up to it.
    pub(crate) fn restore(&self, membership: &Membership<MemberId, MemberRecord>, ids_max: MemberId) {
        self.record_committed(membership);
        let mut state = self.state.lock();
        state.ids_max = state.ids_max.max(ids_max);
    }

    pub(crate) fn ids_max(&self) -> MemberId {
        self.state.lock().ids_max
    }

    /// Returns the incarnation of a node, or None if it is unknown.
    pub(crate) fn incarnation(&self, id: MemberId) -> Option<u64> {
        if id == self.me.node {
            return Some(self.me.incarnation);
        }
        let logged = self.state.lock().incarnations.get(&id).copied();
        logged.or_else(|| self.known_peers.get(id))
    }

    pub(crate) fn record_creation(&self, at: Instant) {
        self.state.lock().created_at = Some(at);
    }

    /// Records the leader of the group, and whether a quorum has acknowledged this node.
    pub(crate) fn record_leader(&self, leader: Option<MemberId>, is_acknowledged: bool) {
        let mut state = self.state.lock();
        (state.has_leader, state.has_quorum) =
            (leader.is_some(), leader == Some(self.me.node) && is_acknowledged);
        self.stop_if_displaced(&state);
    }

    /// A displaced initial member must not have a leader: that was elected by others that have lost their disks.
    fn stop_if_displaced(&self, state: &MembershipTable) {
        if state.has_leader && self.me.initial_member && is_within(DISPLACEMENT_TTL, state.displaced_at) {
            self.wiped.notify_one();
        }
    }

    /// Returns whether the whole cluster of this node was bootstrapped in place of an older one. With another cluster id,
    /// that may be an unrelated cluster that shares the secret and once used this address.
    pub(crate) fn is_cluster_displaced(&self) -> bool {
        self.state.lock().is_cluster_displaced
    }

    /// Returns whether this node leads the group, and a quorum responds to it.
    pub(crate) fn has_quorum(&self) -> bool {
        self.state.lock().has_quorum
    }

    /// Records which incarnation an authenticated caller expects of the node `to` of its cluster; 0 means any. Of two
    /// clusters with the same secret, only the newer one stops.
    ///
    /// A node with peers usually leaves it to them to check its incarnation. A node that has always been standalone
    /// must trust the caller. After its probation, it trusts only a leader with a quorum: any other caller may be a
    /// remnant of the cluster that this node was restored to replace.
    pub(crate) fn record_expected(
        &self,
        (cluster, to): (ClusterId, MemberId),
        expected: u64,
        caller_has_quorum: bool,
    ) {
        if to != self.me.node || [0, self.me.incarnation].contains(&expected) {
            return;
        }
        // A directory that was just created is the newer one, whatever the clock said.
        let is_on_probation = is_within(BOOTSTRAP_PROBATION, self.state.lock().created_at);
        if expected > self.me.incarnation && !is_on_probation {
            if caller_has_quorum && self.warnings.due().is_some() {
                tracing::error!(
                    "a newer cluster with the same secret has a quorum, and expects another disk in place of this \
                     node. Stop one of the two clusters"
                );
            }
            return;
        }
        if caller_has_quorum {
            let mut state = self.state.lock();
            state.displaced_at = Some(Instant::now());
            state.is_cluster_displaced = cluster == self.me.cluster;
            self.stop_if_displaced(&state);
        }
        if !(self.me.initial_member && self.others().is_empty() && self.known_peers.is_empty()) {
            return;
        }
        if caller_has_quorum || is_on_probation {
            self.wiped.notify_one();
        } else if self.warnings.due().is_some() {
            tracing::warn!(
                "this node runs in place of a member of a cluster with the same secret, and will stop if that cluster \
                 regains its quorum. If it is obsolete, stop its nodes"
            );
        }
    }

    /// Records which incarnation has responded at the address of a node. Returns false if another one was expected.
    pub(crate) fn record_response(&self, id: MemberId, incarnation: u64) -> bool {
        let is_expected = self.incarnation(id).is_none_or(|known| known == incarnation);
        if is_expected {
            self.state.lock().rejected.remove(&id);
        } else {
            self.state.lock().rejected.insert(id);
        }
        is_expected
    }

    /// Returns whether another incarnation responded to the last call to a node.
    pub(crate) fn is_rejected(&self, id: MemberId) -> bool {
        self.state.lock().rejected.contains(&id)
    }

    /// Creates the file `PEERS` before one of several initial members writes its first entry. From then on,
    /// the file is required until the log names the incarnations of all members.
    ///
    /// # Errors
    /// When the file is lost, or cannot be written.
    pub(crate) fn require_peers_file(&self, initial_ids: usize) -> std::io::Result<()> {
        if self.me.initial_member && initial_ids > 1 && self.membership_state() == MembershipState::Waiting {
            return self.known_peers.create();
        }
        self.others().into_iter().try_for_each(|id| self.check_peers_file(id))
    }

    /// Checks that the incarnation of a node cannot have been lost with the file `PEERS`.
    fn check_peers_file(&self, id: MemberId) -> std::io::Result<()> {
        let needs_file = self.me.initial_member && self.is_member(id) && self.incarnation(id).is_none();
        if needs_file { self.known_peers.require_file() } else { Ok(()) }
    }

    /// Returns whether the committed log shows that the node was permanently removed.
    pub(crate) fn was_removed(&self, id: MemberId) -> bool {
        !self.may_rejoin && self.state.lock().was_removed(id)
    }

    /// Returns whether a membership that this node knows contains the node.
    pub(crate) fn is_member(&self, id: MemberId) -> bool {
        self.state.lock().is_member(id)
    }

    /// Returns whether the last committed membership that was applied here contains this node.
    pub(crate) fn is_committed_member(&self) -> bool {
        self.state.lock().members.contains(&self.me.node)
    }

    /// Returns the sender's membership status according to the log.
    pub(crate) fn sender(&self, id: MemberId) -> SenderStatus {
        let state = self.state.lock();
        if state.is_member(id) {
            SenderStatus::Member
        } else if state.effective.is_empty() && state.members.is_empty() {
            SenderStatus::Unknown
        } else if state.is_sole_voter || (!self.may_rejoin && state.was_removed(id)) {
            SenderStatus::NonMember
        } else {
            SenderStatus::MaybeMember
        }
    }

    /// Returns all other members that this node knows.
    pub(crate) fn others(&self) -> BTreeSet<MemberId> {
        let state = self.state.lock();
        state.members.union(&state.effective).copied().filter(|id| *id != self.me.node).collect()
    }

    /// Checks whether this node may communicate with a peer that has connected to it.
    ///
    /// Non-members are not recorded. Otherwise one could block an id that a future member will use.
    ///
    /// # Errors
    /// The reason for the rejection.
    pub(crate) fn admit(&self, id: MemberId, incarnation: u64) -> Result<(), PeerRejection> {
        if self.is_member(id) || self.incarnation(id).is_some() || self.was_removed(id) {
            return self.check(id, incarnation);
        }
        Ok(())
    }

    /// Checks whether this node may communicate with a peer that it has called, or that is a member. Records
    /// the peer's incarnation on first contact.
    ///
    /// # Errors
    /// The reason for the rejection.
    pub(crate) fn check(&self, id: MemberId, incarnation: u64) -> Result<(), PeerRejection> {
        let known = {
            let state = self.state.lock();
            if !self.may_rejoin && state.was_removed(id) {
                return Err(PeerRejection::Removed(format!(
                    "node {id} was removed from this cluster, and ids cannot be reused. Stop it; to rejoin, \
                     start it with an empty directory and a new id ({} or higher), and add it again",
                    state.ids_max + 1
                )));
            }
            state.incarnations.get(&id).copied()
        };
        match known {
            Some(known) if known == incarnation => Ok(()),
            Some(_) => Err(PeerRejection::Other(KnownPeers::disk_changed_message(id))),
            None => {
                // Consensus can call a peer before the start is rejected, and that must not create a new
                // file.
                self.check_peers_file(id).map_err(|error| PeerRejection::Other(error.to_string()))?;
                self.known_peers.check(id, incarnation).map_err(PeerRejection::Other)
            }
        }
    }

    /// Records that a peer reported that this node was removed. The peer knows it from the committed log.
    pub(crate) fn record_removal(&self, message: &str) {
        let mut state = self.state.lock();
        if state.removal.is_none() {
            tracing::error!("this node was removed: {message}");
            state.removal = Some(message.to_owned());
        }
    }

    pub(crate) fn membership_state(&self) -> MembershipState {
        let state = self.state.lock();
        if let Some(removal) = &state.removal {
            return MembershipState::Removed(removal.clone());
        }
        if !self.may_rejoin && state.was_removed(self.me.node) {
            return MembershipState::Removed(format!(
                "node {} was removed from its cluster: stop it; its id cannot be reused",
                self.me.node
            ));
        }
        let is_listed = state.members.contains(&self.me.node) || state.effective.contains(&self.me.node);
        if is_listed { MembershipState::Member } else { MembershipState::Waiting }
    }
}

fn is_within(duration: Duration, at: Option<Instant>) -> bool {
    at.is_some_and(|at| at.elapsed() < duration)
}

impl MembershipTable {
    fn is_member(&self, id: MemberId) -> bool {
        self.members.contains(&id) || self.effective.contains(&id)
    }

    fn was_removed(&self, id: MemberId) -> bool {
        id <= self.ids_max && !self.members.contains(&id)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use futures_util::FutureExt;

    use super::*;

    fn membership(ids: &[(MemberId, u64)]) -> Membership<MemberId, MemberRecord> {
        let record = |incarnation| MemberRecord { incarnation, ..MemberRecord::default() };
        let nodes: BTreeMap<_, _> = ids.iter().map(|(id, incarnation)| (*id, record(*incarnation))).collect();
        Membership::new(vec![nodes.keys().copied().collect()], nodes).unwrap()
    }

    fn cluster_membership(node: MemberId) -> ClusterMembership {
        ClusterMembership::new(
            Identity { cluster: [7; 16], node, incarnation: 9, initial_member: true },
            Arc::new(KnownPeers::load(None).unwrap()),
        )
    }

    #[test]
    fn removal_is_permanent_and_does_not_affect_higher_ids() {
        let cluster_membership = cluster_membership(1);
        assert_eq!(cluster_membership.membership_state(), MembershipState::Waiting);
        assert_eq!(cluster_membership.check(4, 5), Ok(()), "an unknown node may be joining");
        cluster_membership.record_committed(&membership(&[(1, 0), (2, 0), (3, 0)]));
        assert_eq!(cluster_membership.membership_state(), MembershipState::Member);
        cluster_membership.record_committed(&membership(&[(1, 0), (2, 0)]));
        assert!(
            matches!(cluster_membership.check(3, 1), Err(PeerRejection::Removed(reason)) if reason.contains("(4 or higher)"))
        );
        assert_eq!(cluster_membership.check(4, 5), Ok(()));
        assert!(
            matches!(cluster_membership.check(4, 6), Err(PeerRejection::Other(_))),
            "same id, different disk"
        );
        cluster_membership.restore(&membership(&[(2, 0)]), 8);
        assert!(cluster_membership.was_removed(7), "the snapshot says that ids up to 8 were used");
        assert!(matches!(cluster_membership.membership_state(), MembershipState::Removed(_)));
    }

    #[test]
    fn after_its_probation_only_a_leader_with_a_quorum_stops_a_standalone_node() {
        let is_stopped = |age, caller_has_quorum| {
            let cluster_membership = cluster_membership(1);
            cluster_membership.record_creation(Instant::now() - age);
            cluster_membership.record_expected(([7; 16], 1), 5, caller_has_quorum);
            cluster_membership.wiped.notified().now_or_never().is_some()
        };
        assert!(is_stopped(Duration::ZERO, false));
        assert!(!is_stopped(BOOTSTRAP_PROBATION, false));
        assert!(is_stopped(BOOTSTRAP_PROBATION, true));
    }

    #[test]
    fn only_a_member_of_the_newer_of_two_working_clusters_stops() {
        let is_stopped = |expected, leader| {
            let cluster_membership = cluster_membership(1);
            cluster_membership.record_committed(&membership(&[(1, 0), (2, 0), (3, 0)]));
            cluster_membership.record_expected(([7; 16], 1), expected, true);
            cluster_membership.record_leader(leader, true);
            cluster_membership.wiped.notified().now_or_never().is_some()
        };
        for leader in [1, 3] {
            assert_eq!(
                [0, 5, 9, 11].map(|expected| is_stopped(expected, Some(leader))),
                [false, true, false, false]
            );
        }
        assert!(!is_stopped(5, None), "its peers reject a single wiped member");
    }

    #[test]
    fn a_new_directory_is_displaced_although_its_clock_was_behind() {
        let cluster_membership = cluster_membership(1);
        cluster_membership.record_creation(Instant::now());
        cluster_membership.record_expected(([7; 16], 1), 11, true);
        assert!(cluster_membership.wiped.notified().now_or_never().is_some());
    }

    #[test]
    fn a_caller_with_another_cluster_id_does_not_displace_the_peers_of_a_node() {
        for (cluster, expected) in [([7; 16], true), ([8; 16], false)] {
            let cluster_membership = cluster_membership(1);
            cluster_membership.record_expected((cluster, 1), 5, true);
            assert_eq!(cluster_membership.is_cluster_displaced(), expected);
        }
    }

    #[test]
    fn a_non_member_cannot_block_an_id() {
        let cluster_membership = cluster_membership(1);
        cluster_membership.record_committed(&membership(&[(1, 0), (2, 0)]));
        assert_eq!(cluster_membership.admit(3, 66), Ok(()));
        assert_eq!(cluster_membership.admit(3, 5), Ok(()), "the earlier non-member was not recorded");
        assert_eq!(cluster_membership.check(3, 5), Ok(()), "this node dials the joining node");
        assert!(matches!(cluster_membership.admit(3, 66), Err(PeerRejection::Other(_))));
        assert_eq!(cluster_membership.admit(2, 7), Ok(()));
        assert!(
            matches!(cluster_membership.admit(2, 8), Err(PeerRejection::Other(_))),
            "a member is recorded"
        );
    }

    #[test]
    fn the_log_determines_sender_status() {
        let cluster_membership = cluster_membership(1);
        assert_eq!(cluster_membership.sender(1), SenderStatus::Unknown);
        cluster_membership.record_committed(&membership(&[(1, 0), (2, 0), (3, 0)]));
        cluster_membership.record_committed(&membership(&[(1, 0), (2, 0)]));
        cluster_membership.record_known(&membership(&[(1, 0), (2, 0), (4, 0)]));
        let senders = [2, 3, 4, 5].map(|id| cluster_membership.sender(id));
        assert_eq!(
            senders,
            [SenderStatus::Member, SenderStatus::NonMember, SenderStatus::Member, SenderStatus::MaybeMember]
        );
        cluster_membership.record_committed(&membership(&[(1, 0)]));
        assert_eq!(
            cluster_membership.sender(5),
            SenderStatus::NonMember,
            "only this node could have added it"
        );
    }

    #[test]
    fn the_logged_incarnation_overrides_first_contact() {
        let cluster_membership = cluster_membership(1);
        cluster_membership.check(2, 5).unwrap();
        assert_eq!(cluster_membership.incarnation(2), Some(5));
        cluster_membership.record_known(&membership(&[(1, 9), (2, 6)]));
        assert_eq!(cluster_membership.incarnation(2), Some(6));
        assert_eq!(cluster_membership.check(2, 6), Ok(()));
        assert!(
            matches!(cluster_membership.check(2, 5), Err(PeerRejection::Other(reason)) if reason.contains("a different disk"))
        );
        assert_eq!(cluster_membership.incarnation(1), Some(9), "its own");
    }
}
