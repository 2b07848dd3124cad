//! Moves the groups that this node leads towards their desired placement, one step at a time.
//!
//! A group gets its new replicas before it loses an old one. In the end the preferred primary leads, unless
//! that node is slow.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use parking_lot::Mutex;

use super::{
    BUSY_INTERVAL, DesiredGroup, DesiredState, IDLE_INTERVAL, ReplicaManager, ReplicaStatus, Reports,
};
use crate::member::Member;
use crate::member::change::{Change, ChangeError};
use crate::runtime::Runtime;
use crate::{GroupId, MemberId, MemberStatus, NodeAddress};

/// A leadership transfer target must have responded within this many milliseconds.
const CONTACT_AGE_MS_MAX: u64 = 200;
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
/// A node with this much event loop lag transfers leadership to nodes whose lag is `LAG_RATIO` times lower.
const SLOW_LAG: Duration = Duration::from_millis(50);
const LAG_RATIO: u32 = 8;
/// For this long after a catalog change, the task polls frequently, because other nodes are about to create
/// empty replicas.
const FAST_POLL_WINDOW: Duration = Duration::from_millis(500);

/// A step toward a group's desired placement.
#[derive(Debug, PartialEq)]
enum RebalanceStep {
    Change(Change),
    TransferLeader(MemberId),
}

/// The groups with a step in progress.
type Busy = Arc<Mutex<BTreeSet<GroupId>>>;

pub(super) async fn run<T: Runtime>(node: Arc<ReplicaManager<T>>) {
    let (mut changes, busy) = (node.host.changes(), Busy::default());
    let mut changed_at = T::now();
    loop {
        changes.mark_seen();
        let is_needed = !node.desired().groups.is_empty();
        if is_needed {
            start_steps(&node, &busy).await;
        }
        let is_busy = !busy.lock().is_empty() || is_needed && T::now() - changed_at < FAST_POLL_WINDOW;
        match T::Rt::timeout(if is_busy { BUSY_INTERVAL } else { IDLE_INTERVAL }, changes.changed()).await {
            Ok(Ok(())) => changed_at = T::now(),
            Ok(Err(_)) => return,
            Err(_) => {}
        }
    }
}

/// Begins at most one step for each group that this node leads.
async fn start_steps<T: Runtime>(node: &ReplicaManager<T>, busy: &Busy) {
    let reports = node.fetch_reports().await;
    if due_steps(node, &node.desired(), &reports, busy).is_empty() {
        return;
    }
    let Some(desired) = node.latest_desired().await else { return };
    for (member, step) in due_steps(node, &desired, &reports, busy) {
        let busy = Arc::clone(busy);
        busy.lock().insert(member.group());
        // A step can be slow, and other groups must not wait for it.
        drop(T::Rt::spawn(async move {
            execute(&member, step).await;
            busy.lock().remove(&member.group());
        }));
    }
}

fn due_steps<T: Runtime>(
    node: &ReplicaManager<T>,
    desired: &DesiredState,
    reports: &Reports,
    busy: &Busy,
) -> Vec<(Member<T>, RebalanceStep)> {
    let (local, cluster) = (node.id(), node.system.status().members);
    let lag = reports.lag();
    let due = |member: Member<T>| {
        let group = member.group();
        let leads = member.current_leader() == Some(local) && !busy.lock().contains(&group);
        let desired = desired.groups.get(&group).filter(|candidate| leads && !candidate.is_stopped)?;
        let can_be_added = |id| {
            let is_open =
                matches!(reports.state(id, group), Some(ReplicaStatus::Starting | ReplicaStatus::Online));
            cluster.iter().find(|node| is_open && node.id == id).map(|node| node.address.clone())
        };
        let members = member.status().members;
        // The placement may be older than the membership of the cluster. A node that is leaving must not get a vote.
        let is_voter = |id: &MemberId| cluster.iter().any(|node| node.id == *id && node.voter);
        let step = next_step(local, &members, desired, can_be_added)
            .filter(|_| desired.primaries.iter().all(is_voter));
        let can_lead = |id: &MemberId| {
            reports.state(*id, group) == Some(&ReplicaStatus::Online)
                && reports.0[id].is_loaded
                && !member.is_leadership_pinned()
                && !node.environment.health.is_on_probation::<T>(*id)
                && members.iter().any(|member| member.id == *id && member.voter)
        };
        let transferees: Vec<_> = desired.primaries.iter().copied().filter(can_lead).collect();
        Some((member, avoid_slow_nodes(step, local, &transferees, &lag)?))
    };
    node.members().into_iter().filter_map(due).collect()
}

async fn execute<T: Runtime>(member: &Member<T>, step: RebalanceStep) {
    let is_rejected = match step {
        RebalanceStep::Change(change) => {
            matches!(member.change_members(change).await, Err(ChangeError::Rejected(_)))
        }
        RebalanceStep::TransferLeader(to) => {
            member.transfer_leadership(Some(to), TRANSFER_TIMEOUT).await.is_err()
        }
    };
    if is_rejected {
        // The same step would be rejected again immediately.
        T::Rt::sleep(IDLE_INTERVAL).await;
    }
}

/// Returns the leader's next step. `can_be_added` returns a node's address if its replica is open.
fn next_step(
    leader: MemberId,
    members: &[MemberStatus],
    desired: &DesiredGroup,
    can_be_added: impl Fn(MemberId) -> Option<NodeAddress>,
) -> Option<RebalanceStep> {
    let DesiredGroup { primaries, secondaries, .. } = desired;
    if primaries.is_empty() {
        return None;
    }
    let member = |id: MemberId| members.iter().find(|member| member.id == id);
    let missing =
        |ids: &[MemberId]| -> Vec<_> { ids.iter().copied().filter(|id| member(*id).is_none()).collect() };
    let add = |id| Some(RebalanceStep::Change(Change::Add { id, address: can_be_added(id)? }));
    if let Some(step) = missing(primaries).into_iter().chain(missing(secondaries)).find_map(add) {
        return Some(step);
    }
    // A learner that is down must not block the others.
    let learners = primaries.iter().filter_map(|id| member(*id)).filter(|member| !member.voter);
    if let Some(&MemberStatus { id, .. }) = learners.min_by_key(|learner| can_be_added(learner.id).is_none())
    {
        return Some(RebalanceStep::Change(Change::Promote { id, instead_of: None }));
    }
    // A voter is demoted only after all primaries are promoted. The leader goes last, so that it transfers
    // leadership to one of them.
    let obsolete = members.iter().filter(|member| member.voter && !primaries.contains(&member.id));
    if let Some(voter) = obsolete.min_by_key(|voter| voter.id == leader) {
        return missing(primaries)
            .is_empty()
            .then_some(RebalanceStep::Change(Change::Demote { id: voter.id }));
    }
    let has_all_replicas = missing(primaries).is_empty() && missing(secondaries).is_empty();
    if let Some(learner) = members.iter().find(|member| has_all_replicas && !desired.includes(member.id)) {
        return Some(RebalanceStep::Change(Change::Remove { id: learner.id }));
    }
    let preferred = member(desired.leader?).filter(|candidate| candidate.voter)?;
    let is_eligible = preferred.lag_entries == Some(0)
        && preferred.last_contact_ms.is_some_and(|age_ms| age_ms <= CONTACT_AGE_MS_MAX);
    (preferred.id != leader && is_eligible).then_some(RebalanceStep::TransferLeader(preferred.id))
}

/// Adjusts a step so that a slow node neither keeps nor gains leadership. Hysteresis prevents leadership from
/// flapping. `transferees` are the primaries that could lead.
fn avoid_slow_nodes(
    step: Option<RebalanceStep>,
    leader: MemberId,
    transferees: &[MemberId],
    lag: &BTreeMap<MemberId, Duration>,
) -> Option<RebalanceStep> {
    let local = lag.get(&leader).copied().unwrap_or_default();
    let is_below = |id: &MemberId, limit: Duration| {
        transferees.contains(id) && lag.get(id).is_some_and(|other| *other < limit)
    };
    match &step {
        Some(RebalanceStep::Change(_)) => step,
        Some(RebalanceStep::TransferLeader(preferred))
            if is_below(preferred, (SLOW_LAG / 2).max(2 * local)) =>
        {
            step
        }
        _ if local >= SLOW_LAG => transferees
            .iter()
            .copied()
            .find(|id| is_below(id, local / LAG_RATIO))
            .map(RebalanceStep::TransferLeader),
        _ => None,
    }
}

impl Reports {
    fn lag(&self) -> BTreeMap<MemberId, Duration> {
        self.0.iter().map(|(id, report)| (*id, Duration::from_micros(report.lag_us.into()))).collect()
    }

    /// Returns whether a group's leader is about to transfer leadership to the preferred leader.
    pub fn is_transfer_due(&self, group: GroupId, preferred: Option<MemberId>) -> bool {
        let Some(((leader, _), target)) = self.leader(group).zip(preferred) else { return false };
        let transfer = Some(RebalanceStep::TransferLeader(target));
        leader != target
            && self.state(target, group) == Some(&ReplicaStatus::Online)
            && avoid_slow_nodes(transfer, leader, &[target], &self.lag()).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::messages::reports::{NodeReport, ReplicaReport};

    #[test]
    fn a_transfer_is_due_if_the_preferred_leader_is_a_responsive_follower() {
        let group = GroupId(2);
        let report = |(node, lag_us)| {
            let replica = ReplicaReport {
                state: ReplicaStatus::Online,
                led: (node == 1).then(Vec::new),
                is_frozen: false,
                is_empty: false,
            };
            (node, NodeReport { lag_us, replicas: [(group, replica)].into(), ..NodeReport::default() })
        };
        let reports = Reports([(1, 0), (2, 0), (3, 90_000)].map(report).into());
        assert!(reports.is_transfer_due(group, Some(2)));
        for (preferred, reason) in
            [(Some(1), "leader"), (Some(3), "slow"), (Some(4), "down"), (None, "unset")]
        {
            assert!(!reports.is_transfer_due(group, preferred), "{reason}");
        }
    }

    #[test]
    fn a_slow_node_sheds_leadership_until_it_recovers() {
        let step = |leader, lag_ms: [u64; 3]| {
            let lag = (1..).zip(lag_ms.map(Duration::from_millis)).collect();
            avoid_slow_nodes(
                (leader != 1).then_some(RebalanceStep::TransferLeader(1)),
                leader,
                &[1, 2, 3],
                &lag,
            )
        };
        assert_eq!(step(1, [40, 1, 1]), None);
        assert_eq!(step(1, [90, 60, 70]), None, "all nodes are overloaded");
        assert_eq!(step(1, [90, 60, 1]), Some(RebalanceStep::TransferLeader(3)));
        assert_eq!(step(3, [40, 1, 1]), None);
        assert_eq!(step(3, [20, 1, 1]), Some(RebalanceStep::TransferLeader(1)));
    }

    #[test]
    fn a_move_adds_replicas_before_removing_any() {
        let desired = DesiredGroup {
            primaries: vec![2, 3],
            secondaries: vec![4],
            leader: Some(2),
            ..DesiredGroup::default()
        };
        let member = |(id, voter): &(MemberId, bool)| MemberStatus {
            id: *id,
            address: NodeAddress::default(),
            voter: *voter,
            matched: None,
            lag_entries: Some(0),
            lag_ms: None,
            last_contact_ms: Some(10),
            snapshot_bytes: None,
        };
        let step_without = |down, leader, members: &[(MemberId, bool)]| {
            let members: Vec<_> = members.iter().map(member).collect();
            next_step(leader, &members, &desired, |id| (id != down).then(NodeAddress::default))
        };
        let step = |leader, members: &[(MemberId, bool)]| step_without(0, leader, members);
        let change = |change| Some(RebalanceStep::Change(change));
        let added = |id| change(Change::Add { id, address: NodeAddress::default() });
        assert_eq!(step(1, &[(1, true), (2, true)]), added(3));
        assert_eq!(step(1, &[(1, true), (2, true), (3, false)]), added(4));
        assert_eq!(step_without(3, 1, &[(1, true), (2, true), (4, false)]), None);
        let promoted = change(Change::Promote { id: 3, instead_of: None });
        assert_eq!(step(1, &[(1, true), (2, true), (3, false), (4, false)]), promoted);
        assert_eq!(step_without(2, 1, &[(1, true), (2, false), (3, false), (4, false)]), promoted);
        assert_eq!(step(1, &[(1, true), (2, true), (3, true), (4, true)]), change(Change::Demote { id: 4 }));
        assert_eq!(step(1, &[(1, true), (2, true), (3, true), (4, false)]), change(Change::Demote { id: 1 }));
        assert_eq!(step_without(4, 2, &[(1, false), (2, true), (3, true)]), None);
        assert_eq!(
            step(2, &[(1, false), (2, true), (3, true), (4, false)]),
            change(Change::Remove { id: 1 })
        );
        let all = [(2, true), (3, true), (4, false)];
        assert_eq!((step(3, &all), step(2, &all)), (Some(RebalanceStep::TransferLeader(2)), None));
    }
}
