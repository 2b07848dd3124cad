//! Decommissions a node. Its replicas move to other nodes first, because their groups may have no majority
//! without it.

use futures_util::future::{BoxFuture, join_all};

use super::{ReplicaManager, Replicas, Wanted};
use crate::member::change::{Change, ChangeError};
use crate::runtime::Runtime;
use crate::{MemberId, Role};

impl<T: Runtime> Replicas<T> {
    /// Executes one step of a change of the cluster's members, on the leader of the system group. A step that
    /// removes a node fails with [`ChangeError::NotNow`] until no group counts on that node's vote, and has
    /// to be repeated.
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
        let wanted = self.wanted_by_leader().await?;
        if wanted.groups.is_empty() {
            return system.change_members(change).await;
        }
        check_running(&wanted)?;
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
        self.check_left(leaving).await?;
        system.change_members(Change::Remove { id: leaving }).await
    }

    /// Returns the current list if this node leads the system group. A new leader may not have applied all of
    /// it yet.
    async fn wanted_by_leader(&self) -> Result<Wanted, ChangeError> {
        let status = self.system.status();
        if status.role != Role::Leader {
            return Err(ChangeError::NotLeader { leader: status.leader });
        }
        let why = "the leader cannot reach a quorum: restore the missing nodes, or wait for a new leader";
        self.wanted_now().await.ok_or_else(|| ChangeError::NotNow(why.into()))
    }

    /// Checks that the leader of every group confirms that a node has no vote there.
    async fn check_left(&self, leaving: MemberId) -> Result<(), ChangeError> {
        let wanted = self.wanted_by_leader().await?;
        check_running(&wanted)?;
        let responses =
            join_all(wanted.groups.keys().map(|group| self.confirmed_members(*group, false))).await;
        let staying = wanted.groups.values().zip(responses).filter_map(|(desired, confirmed)| {
            confirmed
                .is_none_or(|confirmed| {
                    confirmed.members.contains(&(leaving, true)) || desired.primaries.contains(&leaving)
                })
                .then_some(&*desired.name)
        });
        let staying: Vec<&str> = staying.collect();
        if staying.is_empty() {
            return Ok(());
        }
        Err(ChangeError::NotNow(format!(
            "these databases have not moved off node {leaving} yet: {}. Keep it running until this is done. \
             A database hosted only on a lost node can be dropped",
            staying.join(", ")
        )))
    }
}

fn check_running(wanted: &Wanted) -> Result<(), ChangeError> {
    let Some(stopped) = wanted.groups.values().find(|desired| desired.is_stopped) else { return Ok(()) };
    let name = &stopped.name;
    Err(ChangeError::Rejected(format!(
        "the database {name} is stopped, and only a running one can be moved off a node: START DATABASE \
         {name} first, or drop it"
    )))
}
