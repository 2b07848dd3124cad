//! Tombstones make it safe to delete a replica and later create an empty one under the same node id.
//!
//! Raft assumes that a node never loses a vote or an entry that it has acknowledged. Nodes that missed the
//! removal of a replica still count it as a voter, and so does the new replica itself while it replays old
//! memberships. Three rules protect the group from both:
//!
//! 1. A replica is deleted only if the leader confirms its removal *after* the replica has stopped
//!    responding. So no leader relies on anything that the old replica has acknowledged.
//! 2. The next replica begins with the old one's vote, or the confirming leader's if that is later. So it
//!    accepts no deposed leader, and never votes twice.
//! 3. The next replica takes no part in elections until its log contains the removal. From then on it has
//!    everything that was committed with the help of the old one. The leader does not promote it before that.

use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::{ReadPolicy, ServerState};

use super::{RESPONSE_TIMEOUT, ReplicaManager};
use crate::consensus::convert::{log_id, vote};
use crate::member::change::Change;
use crate::member::state::MemberState;
use crate::messages::reports::ConfirmedMembers;
use crate::messages::{Request, Response};
use crate::network::{Channel, GroupRequest};
use crate::runtime::Runtime;
use crate::{GroupId, MemberId};

impl ConfirmedMembers {
    pub(super) fn contains(&self, node: MemberId) -> bool {
        self.members.iter().any(|(member, _)| *member == node)
    }
}

impl<T: Runtime> MemberState<T> {
    /// Returns whether this member replaces a deleted replica, and its log does not contain that replica's removal yet.
    pub(crate) fn is_behind_tombstone(&self) -> bool {
        self.removed_by.is_some_and(|removed_by| self.log.bounds().1 < Some(removed_by))
    }

    /// Handles [`Request::Members`]. `leaving` is a member that wants to be removed first.
    ///
    /// # Errors
    /// When this node does not lead, or the members are being changed.
    pub(crate) async fn confirm_members(
        &self,
        leaving: Option<MemberId>,
    ) -> Result<ConfirmedMembers, String> {
        if *self.watched.leader.borrow() != Some(self.id) {
            return Err("this node is not the leader".into());
        }
        if let Some(id) = leaving.filter(|id| self.cluster_membership.is_member(*id)) {
            self.change_members(Change::Remove { id }).await.map_err(|error| error.to_string())?;
        }
        let confirmed = self.raft.get_read_linearizer(ReadPolicy::ReadIndex).await;
        // A step that has not reached the log yet may be based on an older catalog.
        let is_changing = self.watched.change.lock().is_some();
        let read_index = confirmed.map_err(|error| error.to_string())?.read_log_id().index();
        let members = self.raft.with_raft_state(move |state| {
            let committed = log_id::<T>(state.local_committed()?);
            let newest = state.membership_state.effective();
            let is_settled = !is_changing
                && state.server_state == ServerState::Leader
                && committed.leader == vote::<T>(state.vote_ref()).leader
                && committed.index >= read_index
                && newest.log_id().as_ref().is_some_and(|id| id.index() <= committed.index)
                && newest.membership().get_joint_config().len() == 1;
            let voters: Vec<_> = newest.voter_ids().collect();
            let members = newest.membership().nodes().map(|(id, _)| (*id, voters.contains(id))).collect();
            is_settled.then_some(ConfirmedMembers { committed, members })
        });
        members
            .await
            .map_err(|error| error.to_string())?
            .ok_or_else(|| "a membership change is in progress".into())
    }
}

impl<T: Runtime> ReplicaManager<T> {
    /// Asks the leader of a group for its members. All nodes are asked, because a replica that was removed
    /// does not learn of later leaders. With `leave`, the leader removes this node first. Returns None if no
    /// leader confirms anything.
    pub(super) async fn confirmed_members(&self, group: GroupId, leave: bool) -> Option<ConfirmedMembers> {
        let local = self.open.lock().get(&group).map(|member| Arc::clone(&member.inner));
        if let Some(local) = local.filter(|local| *local.watched.leader.borrow() == Some(local.id)) {
            let confirmed =
                <T::Rt as openraft::AsyncRuntime>::timeout(RESPONSE_TIMEOUT, local.confirm_members(None));
            return confirmed.await.ok()?.ok();
        }
        let request = GroupRequest { group, bytes: Request::Members { leave }.encode() };
        let call =
            |node| self.environment.transport.call(node, Channel::Read, request.clone(), RESPONSE_TIMEOUT);
        let mut responses: FuturesUnordered<_> =
            self.environment.cluster_membership.others().into_iter().map(call).collect();
        while let Some(reply) = responses.next().await {
            if let Ok(Ok(Response::Members(confirmed))) = reply.map(Response::decode) {
                return Some(confirmed);
            }
        }
        None
    }
}
