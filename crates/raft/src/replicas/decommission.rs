//! Decommissions a node. Its replicas move to other nodes first, because their groups may have no majority
//! without it.

use futures_util::future::{BoxFuture, join_all};

use super::{DesiredState, ReplicaManager, Replicas};
use crate::member::change::{Change, ChangeError};
use crate::runtime::Runtime;
use crate::{MemberId, Role};

impl<T: Runtime> Replicas<T> {
    /// Executes one step of a change of the cluster's members, on the leader of the system group. A step that
    /// removes a node fails with [`ChangeError::Retryable`] until no group depends on that node's vote, and
    /// has to be retried.
    pub fn change_cluster(&self, change: Change) -> BoxFuture<'static, Result<(), ChangeError>> {
        let replicas = self.clone();
        Box::pin(async move { replicas.0.change_cluster(change).await })
    }
}

impl<T: Runtime> ReplicaManager<T> {
    async fn change_cluster(&self, change: Change) -> Result<(), ChangeError> {
        let system = &self.system;
        let leaving = match &change {
            Change::Remove { id } => Some(*id),
            Change::Promote { instead_of, .. } => *instead_of,
            _ => None,
        };
        let Some(leaving) = leaving else { return system.change_members(change).await };
        let desired = self.desired_on_leader().await?;
        if desired.groups.is_empty() {
            return system.change_members(change).await;
        }
        check_running(&desired)?;
        if let Change::Promote { id, .. } = change {
            if id == leaving {
                return system.change_members(change).await;
            }
            system.change_members(Change::Promote { id, instead_of: None }).await?;
            if !system.status().members.iter().any(|member| member.id == leaving) {
                return Ok(());
            }
        }
        // A group's voters are a subset of the cluster's, so the placement policy now moves groups off this
        // node.
        system.change_members(Change::Demote { id: leaving }).await?;
        self.check_drained(leaving).await?;
        system.change_members(Change::Remove { id: leaving }).await
    }

    /// Returns the current catalog if this node leads the system group. A new leader may not have applied all of
    /// it yet.
    async fn desired_on_leader(&self) -> Result<DesiredState, ChangeError> {
        let status = self.system.status();
        if status.role != Role::Leader {
            return Err(ChangeError::NotLeader { leader: status.leader });
        }
        self.latest_desired().await.ok_or_else(ChangeError::no_quorum)
    }

    /// Checks that the leader of every group confirms that a node has no vote there.
    async fn check_drained(&self, leaving: MemberId) -> Result<(), ChangeError> {
        let desired = self.desired_on_leader().await?;
        check_running(&desired)?;
        let responses =
            join_all(desired.groups.keys().map(|group| self.confirmed_members(*group, false))).await;
        let remaining = desired.groups.values().zip(responses).filter_map(|(database, confirmed)| {
            confirmed
                .is_none_or(|confirmed| {
                    confirmed.members.contains(&(leaving, true)) || database.primaries.contains(&leaving)
                })
                .then_some(&*database.name)
        });
        let remaining: Vec<&str> = remaining.collect();
        if remaining.is_empty() {
            return Ok(());
        }
        Err(ChangeError::Retryable(format!(
            "these databases have not moved off node {leaving} yet: {}. Keep it running until this is done. \
             A database that has lost its quorum cannot move: `samyama cluster promote` a surviving \
             replica, or drop it",
            remaining.join(", ")
        )))
    }
}

fn check_running(desired: &DesiredState) -> Result<(), ChangeError> {
    let Some(stopped) = desired.groups.values().find(|database| database.is_stopped) else { return Ok(()) };
    let name = &stopped.name;
    Err(ChangeError::Rejected(format!(
        "the database {name} is stopped, and only a running one can be moved off a node: START DATABASE \
         {name} first, or drop it"
    )))
}
