//! Closes a healthy replica and opens it again, on one member of its group at a time.

use std::time::Duration;

use openraft::AsyncRuntime;

use super::{ReplicaStatus, Replicas};
use crate::GroupId;
use crate::member::Member;
use crate::runtime::Runtime;

/// The members of a group take turns of this length by the wall clock, so that each notices if another has begun.
/// Wrong clocks affect only availability.
const TURN_MS: u64 = 2_000;
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(1);
const SNAPSHOT_TIMEOUT: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

impl<T: Runtime> Replicas<T> {
    /// Takes a snapshot, and waits for this node's turn. Returns false if a replica of the group is not online, this
    /// node is loading another one, or it runs work that cannot fail over.
    pub async fn prepare_reload(&self, group: GroupId) -> bool {
        let Some(member) = self.0.open.lock().get(&group).cloned() else { return false };
        if T::Rt::timeout(SNAPSHOT_TIMEOUT, take_snapshot(&member)).await.ok() != Some(true) {
            return false;
        }
        let members: Vec<_> = member.status().members.iter().map(|member| member.id).collect();
        let earlier = members.iter().filter(|id| **id < self.0.id()).count() as u64;
        let round_ms = TURN_MS * members.len().max(1) as u64;
        let into_round_ms = T::system_time().as_millis() as u64 % round_ms;
        T::Rt::sleep(Duration::from_millis((earlier * TURN_MS + round_ms - into_round_ms) % round_ms)).await;
        let reports = self.0.fetch_reports().await;
        members.iter().all(|id| reports.state(*id, group) == Some(&ReplicaStatus::Online))
            && !self.0.states.lock().values().any(|state| *state == ReplicaStatus::Starting)
            && !member.is_leadership_pinned()
    }

    /// Reloads a replica from its files. Returns when it is online, or has failed or was stopped.
    pub async fn reload(&self, group: GroupId) {
        let Some(member) = self.0.open.lock().get(&group).cloned() else { return };
        // This fails at once on a follower, and on the only voter.
        drop(member.transfer_leadership(None, TRANSFER_TIMEOUT).await);
        drop(member);
        self.0.requests.lock().reload.insert(group);
        self.reconcile_now();
        while self.0.requests.lock().reload.contains(&group)
            || self.state(group) == Some(ReplicaStatus::Starting)
        {
            T::Rt::sleep(POLL_INTERVAL).await;
        }
    }
}

/// Replaying deletions would leave the same holes again. Returns false if the member has stopped.
async fn take_snapshot<T: Runtime>(member: &Member<T>) -> bool {
    let applied_index = member.status().applied_index;
    // A request is ignored while an older snapshot is being written.
    while member.status().snapshot_index < applied_index {
        if member.trigger_snapshot().await.is_err() {
            return false;
        }
        T::Rt::sleep(POLL_INTERVAL).await;
    }
    true
}
