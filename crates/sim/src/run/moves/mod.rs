//! Runs in which databases are created, moved, stopped, started and dropped, and nodes join and leave, while faults occur.
//!
//! Each node runs the real lifecycle of replicas ([`samyama_raft::replicas`]) for a [`host`] of the
//! simulation. An [`operator`] changes the [`catalog`] of databases at random, including ill-advised changes.
//! The state of each database is a [`checksum`] of its log. These properties must hold:
//!
//! - A group is bootstrapped once: all nodes, across restarts and replicas, apply the same entries.
//! - Acknowledged writes survive every move: no linearizable read misses one.
//! - When the faults have ended, every database gets a leader again, and moves to the nodes that should have it.
//!   Their replicas catch up without another write.
//! - Disk space is reclaimed: nothing is left of a replica that has moved away, or of a dropped database.

pub mod operator;

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{join_all, select};
use samyama_raft::replicas::{DesiredGroup, ReplicaStatus};
use samyama_raft::{GroupId, LogIndex, Member, MemberId};

use crate::cluster::{Cluster, Running, wait_until};
use crate::faults::inject_faults;
use crate::platform::runtime::Simulated;
use crate::platform::time::{self, now, sleep};
use crate::setup::Setup;
use crate::world::World;

/// The time limit for a healed cluster to reach the desired placement.
const CONVERGENCE_TIMEOUT: Duration = Duration::from_secs(120);
const CLIENT_TIMEOUT: Duration = Duration::from_secs(1);
const CLIENTS: usize = 3;
/// A few such entries fill a request, so a new replica gets the log in batches and passes through old
/// memberships.
pub const LARGE_BYTES: usize = 700 << 10;

/// The rebalancing scenario.
pub async fn random_scenario(world: Arc<World>, setup: Setup) {
    let Some(cluster) = begin(&world, setup).await else { return };
    let clients = join_all((0..CLIENTS).map(|_| client(&cluster)));
    let (operating, faults) = (operator::operate(&cluster), inject_faults(Arc::clone(&cluster)));
    let all = futures_util::future::join3(clients, operating, faults);
    drop(time::timeout(3 * cluster.setup.fault_duration, all).await);
    heal_and_verify(&cluster).await;
}

/// Starts a cluster, and creates its first database. Returns None if that fails.
pub async fn begin(world: &Arc<World>, setup: Setup) -> Option<Arc<Cluster>> {
    let cluster = Cluster::new(Arc::clone(world), setup);
    cluster.ids().into_iter().for_each(|id| cluster.start(id));
    if !wait_until(CONVERGENCE_TIMEOUT, || cluster.leader().is_some()).await {
        world.report_violation("the new cluster elects no leader");
        return None;
    }
    // The other nodes can join now that the cluster has an id.
    cluster.ids().into_iter().for_each(|id| cluster.start(id));
    operator::create(&cluster).await;
    while cluster.moves.acknowledged.lock().is_empty() {
        write(&cluster, GroupId(1)).await;
        sleep(Duration::from_millis(20)).await;
    }
    Some(cluster)
}

/// Heals everything and starts all databases, which must then reach their desired placement. Then drops them.
pub async fn heal_and_verify(cluster: &Arc<Cluster>) {
    // The groups that still have a majority become idle before their other members return.
    if cluster.world.chance(0.5) {
        sleep(Duration::from_secs(3)).await;
    }
    crate::run::heal_nodes(cluster, &cluster.ids()).await;
    let restarting = async {
        loop {
            cluster.ids().into_iter().for_each(|id| cluster.start(id));
            sleep(Duration::from_millis(50)).await;
        }
    };
    let verifying = async {
        operator::change(cluster, |catalog| {
            catalog.databases.values_mut().for_each(|entry| entry.is_stopped = false)
        })
        .await;
        if wait_converged(cluster).await {
            operator::change(cluster, |catalog| catalog.databases.clear()).await;
            wait_converged(cluster).await;
        }
    };
    select(std::pin::pin!(restarting), std::pin::pin!(verifying)).await;
}

/// Returns the member through which clients can use a database on a node.
pub fn serving_member(running: &Running, group: GroupId) -> Option<Member<Simulated>> {
    let replicas = running.replicas.as_ref().filter(|all| all.state(group) == Some(ReplicaStatus::Online))?;
    replicas.members().into_iter().find(|member| member.group() == group)
}

/// Returns the nodes that consider themselves the leader of a group.
fn leaders(cluster: &Cluster, group: GroupId) -> Vec<MemberId> {
    let leads = |running: &Running| {
        serving_member(running, group).is_some_and(|member| member.writer_ready().borrow().is_some())
    };
    cluster.all_running().into_iter().filter(|(_, running)| leads(running)).map(|(id, _)| id).collect()
}

async fn client(cluster: &Cluster) {
    let world = &cluster.world;
    loop {
        sleep(world.delay(4 * cluster.setup.think_time + Duration::from_millis(20))).await;
        let groups: Vec<GroupId> = cluster.moves.catalogs.newest().databases.keys().copied().collect();
        match world.pick(&groups) {
            Some(group) if world.chance(0.5) => drop(write(cluster, *group).await),
            Some(group) => read(cluster, *group).await,
            None => {}
        }
        if cluster.setup.has_pauses && world.chance(0.01) {
            sleep(Duration::from_secs(4)).await;
        }
    }
}

/// Writes to any node that considers itself the leader. Returns the index of the entry if it was
/// acknowledged.
pub async fn write(cluster: &Cluster, group: GroupId) -> Option<LogIndex> {
    let world = &cluster.world;
    write_bytes(
        cluster,
        group,
        if world.chance(0.01) { LARGE_BYTES } else { world.random_range(8, 500) as usize },
    )
    .await
}

/// Like [`write`], with an entry of about this size.
pub async fn write_bytes(cluster: &Cluster, group: GroupId, size_bytes: usize) -> Option<LogIndex> {
    let world = &cluster.world;
    let node = *world.pick(&leaders(cluster, group))?;
    let payload = Bytes::from(world.random_u64().to_le_bytes().repeat(size_bytes / 8));
    let writing = cluster.client_call(node, 0.0, move |running| async move {
        serving_member(&running, group)?.propose(payload).await.ok()
    });
    let (index, _) = time::timeout(CLIENT_TIMEOUT, writing).await.ok()?.ok()??;
    world.count("writes acknowledged");
    let mut acknowledged = cluster.moves.acknowledged.lock();
    let highest = acknowledged.entry(group).or_default();
    *highest = index.max(*highest);
    Some(index)
}

async fn read(cluster: &Cluster, group: GroupId) {
    let Some(node) = cluster.world.pick(&cluster.ids()).copied() else { return };
    let before = cluster.moves.acknowledged.lock().get(&group).copied().unwrap_or(0);
    let reading = cluster.client_call(node, 0.0, move |running| async move {
        let member = serving_member(&running, group)?;
        match member.can_read_locally() {
            true => Some(member.commit_index_sent().max(*member.applied().borrow())),
            false => member.read_index(CLIENT_TIMEOUT).await.ok(),
        }
    });
    let Ok(Ok(Some(index))) = time::timeout(2 * CLIENT_TIMEOUT, reading).await else { return };
    cluster.world.count("reads during rebalancing");
    if index < before {
        cluster.world.report_violation(format!(
            "node {node} reads group {group} at {index}, after a write at {before} was acknowledged"
        ));
    }
}

/// Waits until every database is writable and correctly placed, and no obsolete replica remains on disk.
pub async fn wait_converged(cluster: &Cluster) -> bool {
    let started = now();
    loop {
        let Err(message) = check_converged(cluster).await else { return true };
        if now() - started > CONVERGENCE_TIMEOUT {
            cluster
                .world
                .report_violation(format!("after {CONVERGENCE_TIMEOUT:?} without faults, {message}"));
            return false;
        }
        sleep(Duration::from_millis(500)).await;
    }
}

async fn check_converged(cluster: &Cluster) -> Result<(), String> {
    let leader =
        cluster.leader().and_then(|id| cluster.running(id)).ok_or("the system group has no leader")?;
    let (status, catalog) = (leader.member.status(), cluster.moves.catalogs.newest());
    let desired = catalog.desired(&status);
    for (group, entry) in &desired.groups {
        check_placed(cluster, *group, entry)
            .await
            .map_err(|message| format!("group {group} {message}: {entry:?}"))?;
    }
    for node in status.members.iter().map(|member| member.id) {
        let is_obsolete =
            |group: &GroupId| !desired.groups.get(group).is_some_and(|entry| entry.includes(node));
        let on_disk = cluster.groups_on_disk(node, catalog.last_group).map_err(|error| error.to_string())?;
        if let Some(group) = on_disk.into_iter().find(is_obsolete) {
            return Err(format!("node {node} still has data of group {group}"));
        }
    }
    Ok(())
}

async fn check_placed(cluster: &Cluster, group: GroupId, desired: &DesiredGroup) -> Result<(), String> {
    // A write would wake an idle group, and so hide a replica that does not catch up by itself.
    let acknowledged = cluster.moves.acknowledged.lock().get(&group).copied().unwrap_or(0);
    check_replicas(cluster, group, desired, acknowledged)?;
    let index = write(cluster, group).await.ok_or("accepts no write")?;
    sleep(Duration::from_millis(200)).await;
    check_replicas(cluster, group, desired, index)
}

/// Checks that the desired nodes serve a group, know each other as its members, and have applied the entry
/// `index`.
fn check_replicas(
    cluster: &Cluster,
    group: GroupId,
    desired: &DesiredGroup,
    index: LogIndex,
) -> Result<(), String> {
    let voters = desired.primaries.iter().map(|node| (*node, true));
    let mut expected: Vec<_> = voters.chain(desired.secondaries.iter().map(|node| (*node, false))).collect();
    expected.sort_unstable();
    for (node, _) in &expected {
        let member = cluster.running(*node).and_then(|running| serving_member(&running, group));
        let status = member.ok_or_else(|| format!("is not served by node {node}"))?.status();
        let members: Vec<_> = status.members.iter().map(|member| (member.id, member.voter)).collect();
        if members != expected || status.applied_index < index {
            return Err(format!(
                "has the members {members:?} on node {node}, at {} of {index}",
                status.applied_index
            ));
        }
    }
    Ok(())
}
