//! Keeps each database on the members of the cluster where it belongs. The node that leads a database adds and
//! removes its members, and hands the leadership to the one that should have it. That is the first of its
//! primaries, unless that node is slow.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use samyama_graph::{DatabaseRecord, Placement};
use samyama_raft::{Change, MemberId, MemberStatus, NodeAddress, RaftStatus};

use crate::database::Database;
use crate::process::Process;

/// A member to which the leadership is handed must have answered this recently, in milliseconds.
const ANSWERED_MS_MAX: u64 = 200;
const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
/// A node whose timers fire this late gives its databases to nodes that are `FASTER` times as punctual.
const SLOW: Duration = Duration::from_millis(50);
const FASTER: u32 = 8;
/// How long a node may take to say how slow it is.
const LATENESS_TIMEOUT: Duration = Duration::from_millis(300);

/// Returns where a database belongs. `cluster` is the status of the home database, whose members are those of the
/// cluster.
pub fn placement(record: &DatabaseRecord, cluster: &RaftStatus) -> Placement {
    let members: Vec<_> = cluster.members.iter().map(|member| (member.id, member.voter)).collect();
    record.placement(&members)
}

/// Returns the members and the leader that a database should have, for a node that does not keep it.
pub fn expected(record: &DatabaseRecord, cluster: &RaftStatus) -> RaftStatus {
    let Placement { primaries, secondaries } = placement(record, cluster);
    let mut status = cluster.clone();
    status.members.retain(|member| primaries.contains(&member.id) || secondaries.contains(&member.id));
    for member in &mut status.members {
        member.voter = primaries.contains(&member.id);
        // This is known of the home database only.
        member.lag_entries = None;
    }
    RaftStatus { leader: primaries.first().copied(), ..status }
}

/// Begins at most one step for each database that this node leads. Returns whether there was one, or still is.
pub async fn look_after(process: &Arc<Process>) -> bool {
    let home = process.home();
    let cluster = home.raft.status();
    if cluster.members.len() < 2 {
        return false;
    }
    let mut is_changing = false;
    let view = home.published().view.clone();
    let mut led = Vec::new();
    for database in process.databases() {
        let Some(record) = view.databases().get(&database.name) else { continue };
        if record.is_composite {
            continue;
        }
        is_changing |= database.is_changing();
        let status = database.raft.status();
        if status.leader == Some(status.id) && !database.is_changing() {
            let placement = placement(record, &cluster);
            led.push((database, next_step(&status, &cluster, &placement), placement.primaries));
        }
    }
    let mut lateness = process.lateness(std::iter::once(cluster.id), LATENESS_TIMEOUT).await;
    let is_slow = lateness.values().any(|own| *own >= SLOW);
    // The other nodes are asked only if a leadership may move.
    let mut asked = BTreeSet::new();
    for (_, step, primaries) in &led {
        match step {
            _ if is_slow => asked.extend(primaries),
            Some(Step::HandOver(to)) => asked.extend([to]),
            _ => {}
        }
    }
    lateness.extend(process.lateness(asked.into_iter(), LATENESS_TIMEOUT).await);
    for (database, step, primaries) in led {
        let Some(step) = avoid_slow_nodes(step, cluster.id, &primaries, &lateness) else { continue };
        is_changing = true;
        // A step can take long, and other databases must not wait for it.
        tokio::spawn(async move { database.change(take(&database, step)).await });
    }
    is_changing
}

/// A step towards the placement of a database.
#[derive(Debug, PartialEq)]
enum Step {
    Change(Change),
    HandOver(MemberId),
}

async fn take(database: &Database, step: Step) {
    let outcome = match &step {
        Step::Change(change) => {
            database.raft.change_members(change.clone()).await.map_err(|error| error.to_string())
        }
        Step::HandOver(to) => {
            let handed = database.raft.transfer_leadership(Some(*to), TRANSFER_TIMEOUT).await;
            handed.map(drop).map_err(|error| error.to_string())
        }
    };
    if let Err(error) = outcome {
        tracing::debug!(database = %database.name, ?step, "not done yet: {error}");
    }
}

/// Returns what the leader of a database has to do next.
fn next_step(status: &RaftStatus, cluster: &RaftStatus, placement: &Placement) -> Option<Step> {
    let Placement { primaries, secondaries } = placement;
    let member = |id: MemberId| status.members.iter().find(|member| member.id == id);
    let address = |id: MemberId| -> Option<NodeAddress> {
        cluster.members.iter().find(|member| member.id == id).map(|member| member.address.clone())
    };
    if let Some(id) = primaries.iter().chain(secondaries).copied().find(|id| member(*id).is_none()) {
        return Some(Step::Change(Change::Add { id, address: address(id)? }));
    }
    if let Some(id) = primaries.iter().copied().find(|id| member(*id).is_some_and(|member| !member.voter)) {
        return Some(Step::Change(Change::Promote { id, instead_of: None }));
    }
    // A voter that should only follow leaves, and is added again without a vote.
    let is_superfluous = |member: &&MemberStatus| {
        !primaries.contains(&member.id) && (member.voter || !secondaries.contains(&member.id))
    };
    if let Some(member) = status.members.iter().find(is_superfluous) {
        return Some(Step::Change(Change::Remove { id: member.id }));
    }
    let first = member(*primaries.first()?)?;
    let is_able =
        first.lag_entries == Some(0) && first.answered_ms_ago.is_some_and(|ago_ms| ago_ms <= ANSWERED_MS_MAX);
    (first.id != status.id && is_able).then_some(Step::HandOver(first.id))
}

/// Changes the step of a leader so that a slow node neither keeps nor gets a leadership. A node gets its databases back
/// only when it is clearly faster than when it gave them away, so that they do not move back and forth.
fn avoid_slow_nodes(
    step: Option<Step>,
    leader: MemberId,
    primaries: &[MemberId],
    lateness: &BTreeMap<MemberId, Duration>,
) -> Option<Step> {
    let own = lateness.get(&leader).copied().unwrap_or_default();
    let is_below = |id: &MemberId, limit: Duration| lateness.get(id).is_some_and(|other| *other < limit);
    match &step {
        Some(Step::Change(_)) => step,
        Some(Step::HandOver(first)) if is_below(first, (SLOW / 2).max(2 * own)) => step,
        _ if own >= SLOW => {
            primaries.iter().copied().find(|id| is_below(id, own / FASTER)).map(Step::HandOver)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::consensus::Alone;
    use crate::machine::Machine;
    use crate::shared::Shared;

    fn status(leader: MemberId, members: &[(MemberId, bool)]) -> RaftStatus {
        let alone =
            Alone::new(leader, NodeAddress::default(), String::new(), Machine::new(Shared::new(), false));
        let like = alone.status();
        let member = |(id, voter): &(MemberId, bool)| MemberStatus {
            id: *id,
            voter: *voter,
            answered_ms_ago: Some(10),
            ..like.members[0].clone()
        };
        RaftStatus { members: members.iter().map(member).collect(), ..like }
    }

    #[test]
    fn a_slow_node_gives_its_databases_away_and_gets_them_back_when_it_has_recovered() {
        let step = |leader, lateness_ms: [u64; 3]| {
            let lateness = (1..).zip(lateness_ms.map(Duration::from_millis)).collect();
            avoid_slow_nodes((leader != 1).then_some(Step::HandOver(1)), leader, &[1, 2, 3], &lateness)
        };
        assert_eq!(step(1, [40, 1, 1]), None);
        assert_eq!(step(1, [90, 60, 70]), None, "all nodes are overloaded");
        assert_eq!(step(1, [90, 60, 1]), Some(Step::HandOver(3)));
        assert_eq!(step(3, [40, 1, 1]), None);
        assert_eq!(step(3, [20, 1, 1]), Some(Step::HandOver(1)));
    }

    #[test]
    fn a_database_comes_to_its_members_step_by_step_and_never_loses_a_copy_first() {
        let cluster = status(1, &[(1, true), (2, true), (3, true), (4, false)]);
        let placement = Placement { primaries: vec![2, 3], secondaries: vec![4] };
        let address = NodeAddress::default;
        let step = |members: &[(MemberId, bool)]| next_step(&status(1, members), &cluster, &placement);
        let added = |id| Some(Step::Change(Change::Add { id, address: address() }));
        assert_eq!(step(&[(1, true), (2, true)]), added(3));
        assert_eq!(step(&[(1, true), (2, true), (3, false)]), added(4));
        let promoted = Some(Step::Change(Change::Promote { id: 3, instead_of: None }));
        assert_eq!(step(&[(1, true), (2, true), (3, false), (4, false)]), promoted);
        let removed = Some(Step::Change(Change::Remove { id: 1 }));
        assert_eq!(step(&[(1, true), (2, true), (3, true), (4, false)]), removed);
        let all = [(2, true), (3, true), (4, false)];
        assert_eq!(next_step(&status(3, &all), &cluster, &placement), Some(Step::HandOver(2)));
        assert_eq!(next_step(&status(2, &all), &cluster, &placement), None);
    }
}
