//! Moves the groups that this node leads towards their desired placement, one step at a time.
//!
//! A group gets its new replicas before it loses an old one. In the end the preferred primary leads, unless that node is
//! slow.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use parking_lot::Mutex;

use super::{BUSY_INTERVAL, IDLE_INTERVAL, ReplicaManager, ReplicaStatus, Reports, Wanted, WantedGroup};
use crate::member::Member;
use crate::member::change::{Change, ChangeError};
use crate::runtime::Runtime;
use crate::{GroupId, MemberId, MemberStatus, NodeAddress};

/// A leadership transfer target must have responded within this many milliseconds.
const RESPONDED_MS_MAX: u64 = 200;
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
/// A node with this much event loop lag transfers its groups to nodes with `FASTER` times less.
const SLOW: Duration = Duration::from_millis(50);
const FASTER: u32 = 8;
/// For this long after a change of the list, the task polls frequently, because other nodes are about to
/// offer empty replicas.
const OFFERS_EXPECTED: Duration = Duration::from_millis(500);

/// A step towards the wanted placement of a group.
#[derive(Debug, PartialEq)]
enum RebalanceStep {
    Change(Change),
    HandOver(MemberId),
}

/// The groups in which a step is being taken.
type Busy = Arc<Mutex<BTreeSet<GroupId>>>;

pub(super) async fn run<T: Runtime>(node: Arc<ReplicaManager<T>>) {
    let (mut changes, busy) = (node.host.changes(), Busy::default());
    let mut changed_at = T::now();
    loop {
        changes.mark_seen();
        let is_needed = !node.wanted().groups.is_empty();
        if is_needed {
            begin_steps(&node, &busy).await;
        }
        let is_busy = !busy.lock().is_empty() || is_needed && T::now() - changed_at < OFFERS_EXPECTED;
        match T::Rt::timeout(if is_busy { BUSY_INTERVAL } else { IDLE_INTERVAL }, changes.changed()).await {
            Ok(Ok(())) => changed_at = T::now(),
            Ok(Err(_)) => return,
            Err(_) => {}
        }
    }
}

/// Begins at most one step for each group that this node leads.
async fn begin_steps<T: Runtime>(node: &ReplicaManager<T>, busy: &Busy) {
    let reports = node.ask_for_reports().await;
    if due_steps(node, &node.wanted(), &reports, busy).is_empty() {
        return;
    }
    let Some(wanted) = node.wanted_now().await else { return };
    for (member, step) in due_steps(node, &wanted, &reports, busy) {
        let busy = Arc::clone(busy);
        busy.lock().insert(member.group());
        // A step can take long, and other groups must not wait for it.
        drop(T::Rt::spawn(async move {
            take(&member, step).await;
            busy.lock().remove(&member.group());
        }));
    }
}

fn due_steps<T: Runtime>(
    node: &ReplicaManager<T>,
    wanted: &Wanted,
    reports: &Reports,
    busy: &Busy,
) -> Vec<(Member<T>, RebalanceStep)> {
    let (own, cluster) = (node.id(), node.system.status().members);
    let lag = reports.0.iter().map(|(id, report)| (*id, Duration::from_micros(report.lag_us.into())));
    let lag: BTreeMap<_, _> = lag.collect();
    let due = |member: Member<T>| {
        let group = member.group();
        let leads = member.current_leader() == Some(own) && !busy.lock().contains(&group);
        let wanted = wanted.groups.get(&group).filter(|candidate| leads && !candidate.is_stopped)?;
        let can_be_added = |id| {
            let is_open =
                matches!(reports.state(id, group), Some(ReplicaStatus::Starting | ReplicaStatus::Online));
            cluster.iter().find(|node| is_open && node.id == id).map(|node| node.address.clone())
        };
        let members = member.status().members;
        // The placement may be older than the membership of the cluster. A node that is leaving must not get a vote.
        let votes = |id: &MemberId| cluster.iter().any(|node| node.id == *id && node.voter);
        let step =
            next_step(own, &members, wanted, can_be_added).filter(|_| wanted.primaries.iter().all(votes));
        let can_lead = |id: &MemberId| {
            reports.state(*id, group) == Some(&ReplicaStatus::Online)
                && members.iter().any(|member| member.id == *id && member.voter)
        };
        let successors: Vec<_> = wanted.primaries.iter().copied().filter(can_lead).collect();
        Some((member, avoid_slow_nodes(step, own, &successors, &lag)?))
    };
    node.members().into_iter().filter_map(due).collect()
}

async fn take<T: Runtime>(member: &Member<T>, step: RebalanceStep) {
    let is_rejected = match step {
        RebalanceStep::Change(change) => {
            matches!(member.change_members(change).await, Err(ChangeError::Rejected(_)))
        }
        RebalanceStep::HandOver(to) => member.transfer_leadership(Some(to), TRANSFER_TIMEOUT).await.is_err(),
    };
    if is_rejected {
        // The same step would be rejected again immediately.
        T::Rt::sleep(IDLE_INTERVAL).await;
    }
}

/// Returns what the leader of a group has to do next. `can_be_added` returns the address of a node that has opened a replica.
fn next_step(
    leader: MemberId,
    members: &[MemberStatus],
    wanted: &WantedGroup,
    can_be_added: impl Fn(MemberId) -> Option<NodeAddress>,
) -> Option<RebalanceStep> {
    let WantedGroup { primaries, secondaries, .. } = wanted;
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
    if let Some(id) = primaries.iter().copied().find(|id| member(*id).is_some_and(|member| !member.voter)) {
        return Some(RebalanceStep::Change(Change::Promote { id, instead_of: None }));
    }
    // A voter loses its vote only when all primaries have theirs. The leader is the last, so that it
    // transfers leadership to one of them.
    let obsolete = members.iter().filter(|member| member.voter && !primaries.contains(&member.id));
    if let Some(voter) = obsolete.min_by_key(|voter| voter.id == leader) {
        return missing(primaries)
            .is_empty()
            .then_some(RebalanceStep::Change(Change::Demote { id: voter.id }));
    }
    let has_all_copies = missing(primaries).is_empty() && missing(secondaries).is_empty();
    if let Some(learner) = members.iter().find(|member| has_all_copies && !wanted.includes(member.id)) {
        return Some(RebalanceStep::Change(Change::Remove { id: learner.id }));
    }
    let first = member(wanted.leader?).filter(|candidate| candidate.voter)?;
    let is_able = first.lag_entries == Some(0)
        && first.last_contact_ms.is_some_and(|ago_ms| ago_ms <= RESPONDED_MS_MAX);
    (first.id != leader && is_able).then_some(RebalanceStep::HandOver(first.id))
}

/// Changes the step of a leader so that a slow node neither keeps nor gets a leadership. A node gets its groups back only when
/// it is clearly faster than when it gave them away, so that they do not move back and forth. `successors` are the primaries that
/// could lead.
fn avoid_slow_nodes(
    step: Option<RebalanceStep>,
    leader: MemberId,
    successors: &[MemberId],
    lag: &BTreeMap<MemberId, Duration>,
) -> Option<RebalanceStep> {
    let own = lag.get(&leader).copied().unwrap_or_default();
    let is_below = |id: &MemberId, limit: Duration| {
        successors.contains(id) && lag.get(id).is_some_and(|other| *other < limit)
    };
    match &step {
        Some(RebalanceStep::Change(_)) => step,
        Some(RebalanceStep::HandOver(first)) if is_below(first, (SLOW / 2).max(2 * own)) => step,
        _ if own >= SLOW => {
            successors.iter().copied().find(|id| is_below(id, own / FASTER)).map(RebalanceStep::HandOver)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slow_node_gives_its_groups_away_and_gets_them_back_when_it_has_recovered() {
        let step = |leader, lag_ms: [u64; 3]| {
            let lag = (1..).zip(lag_ms.map(Duration::from_millis)).collect();
            avoid_slow_nodes((leader != 1).then_some(RebalanceStep::HandOver(1)), leader, &[1, 2, 3], &lag)
        };
        assert_eq!(step(1, [40, 1, 1]), None);
        assert_eq!(step(1, [90, 60, 70]), None, "all nodes are overloaded");
        assert_eq!(step(1, [90, 60, 1]), Some(RebalanceStep::HandOver(3)));
        assert_eq!(step(3, [40, 1, 1]), None);
        assert_eq!(step(3, [20, 1, 1]), Some(RebalanceStep::HandOver(1)));
    }

    #[test]
    fn a_move_adds_replicas_before_removing_any() {
        let wanted = WantedGroup {
            primaries: vec![2, 3],
            secondaries: vec![4],
            leader: Some(2),
            ..WantedGroup::default()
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
        let without = |down, leader, members: &[(MemberId, bool)]| {
            let members: Vec<_> = members.iter().map(member).collect();
            next_step(leader, &members, &wanted, |id| (id != down).then(NodeAddress::default))
        };
        let step = |leader, members: &[(MemberId, bool)]| without(0, leader, members);
        let change = |change| Some(RebalanceStep::Change(change));
        let added = |id| change(Change::Add { id, address: NodeAddress::default() });
        assert_eq!(step(1, &[(1, true), (2, true)]), added(3));
        assert_eq!(step(1, &[(1, true), (2, true), (3, false)]), added(4));
        assert_eq!(without(3, 1, &[(1, true), (2, true), (4, false)]), None);
        let promoted = change(Change::Promote { id: 3, instead_of: None });
        assert_eq!(step(1, &[(1, true), (2, true), (3, false), (4, false)]), promoted);
        assert_eq!(step(1, &[(1, true), (2, true), (3, true), (4, true)]), change(Change::Demote { id: 4 }));
        assert_eq!(step(1, &[(1, true), (2, true), (3, true), (4, false)]), change(Change::Demote { id: 1 }));
        assert_eq!(without(4, 2, &[(1, false), (2, true), (3, true)]), None);
        assert_eq!(
            step(2, &[(1, false), (2, true), (3, true), (4, false)]),
            change(Change::Remove { id: 1 })
        );
        let all = [(2, true), (3, true), (4, false)];
        assert_eq!((step(3, &all), step(2, &all)), (Some(RebalanceStep::HandOver(2)), None));
    }
}
