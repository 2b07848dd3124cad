//! A simulated operator that changes databases and members at random, without waiting for moves to finish.

use std::time::Duration;

use bytes::Bytes;
use samyama_raft::{Change, GroupId, MemberId, RaftStatus};

use crate::cluster::Cluster;
use crate::platform::time::{self, sleep};
use crate::replicas::catalog::{Catalog, Database};

const DATABASES_MAX: usize = 4;
const STEP_TIMEOUT: Duration = Duration::from_secs(2);
/// A membership change is abandoned, half complete, after this many attempts.
const ATTEMPTS_MAX: usize = 30;

/// Issues commands until the task is dropped.
pub async fn operate(cluster: &Cluster) {
    let world = &cluster.world;
    let interval = Duration::from_millis([100, 700, 2_000][world.random_range(0, 2) as usize]);
    loop {
        sleep(world.delay(interval)).await;
        let catalog = cluster.moves.catalogs.newest();
        let groups: Vec<GroupId> = catalog.databases.keys().copied().collect();
        let group = world.pick(&groups).copied();
        match (world.random_range(0, 19), group) {
            (_, None) => create(cluster).await,
            (0..=1, _) if groups.len() < DATABASES_MAX => create(cluster).await,
            (2, Some(group)) => {
                change(cluster, |catalog| drop(catalog.databases.remove(&group))).await;
                world.count("databases dropped");
            }
            (3, _) => add_node(cluster).await,
            (4, _) => remove_node(cluster).await,
            (number, Some(group)) => {
                let mut database = catalog.databases[&group].clone();
                if number <= 6 || database.is_stopped && number <= 12 {
                    database.is_stopped = !database.is_stopped;
                    world.count("databases stopped or started");
                } else {
                    place(cluster, &mut database);
                    world.count("placements changed");
                }
                change(cluster, |catalog| drop(catalog.databases.insert(group, database))).await;
            }
        }
    }
}

/// Generates a random placement.
fn place(cluster: &Cluster, database: &mut Database) {
    let (world, mut ids) = (&cluster.world, cluster.ids());
    database.preferred.clear();
    while !ids.is_empty() {
        database.preferred.push(ids.remove(world.random_range(0, ids.len() as u64 - 1) as usize));
    }
    database.primaries = [1, 1, 1, 2, 3, 3, 5][world.random_range(0, 6) as usize];
    database.secondaries = [0, 0, 1, 4][world.random_range(0, 3) as usize];
}

pub async fn create(cluster: &Cluster) {
    let mut database = Database::default();
    place(cluster, &mut database);
    let group = GroupId(cluster.moves.catalogs.newest().last_group + 1);
    commit(cluster, |catalog, status| {
        let primaries = database.desired(group, status).primaries;
        let initial_members = status.members.iter().filter(|member| primaries.contains(&member.id));
        database.initial_members =
            initial_members.map(|member| (member.id, member.address.clone())).collect();
        catalog.databases.insert(group, database);
        catalog.last_group = group.0;
    })
    .await;
    cluster.world.count("databases created");
}

/// Updates the catalog.
pub async fn change(cluster: &Cluster, edit: impl FnOnce(&mut Catalog)) {
    commit(cluster, |catalog, _| edit(catalog)).await;
}

/// Commits an entry of the system group, and publishes a new version of the catalog at its index.
async fn commit(cluster: &Cluster, edit: impl FnOnce(&mut Catalog, &RaftStatus)) {
    let (index, status) = loop {
        if let Some(leader) = cluster.leader() {
            let proposing = cluster.client_call(leader, 0.0, |running| async move {
                let (index, _) = running.member.propose(Bytes::new()).await.ok()?;
                Some((index, running.member.status()))
            });
            if let Ok(Ok(Some(committed))) = time::timeout(STEP_TIMEOUT, proposing).await {
                break committed;
            }
        }
        sleep(Duration::from_millis(50)).await;
    };
    let mut catalog = Catalog::clone(&cluster.moves.catalogs.newest());
    edit(&mut catalog, &status);
    cluster.world.trace(|| format!("list at {index}: {:?}", catalog.desired(&status)));
    cluster.moves.catalogs.add(index, catalog);
}

fn status(cluster: &Cluster) -> Option<RaftStatus> {
    Some(cluster.running(cluster.leader()?)?.member.status())
}

async fn add_node(cluster: &Cluster) {
    let Some(id) = status(cluster).map(|status| status.next_id) else { return };
    let Some(address) = cluster.address(id) else { return };
    if step(cluster, Change::Add { id, address }).await
        && step(cluster, Change::Promote { id, instead_of: None }).await
    {
        cluster.world.count("nodes added");
    }
}

/// Removes a node from the cluster, and shuts it down permanently as soon as that is acknowledged.
async fn remove_node(cluster: &Cluster) {
    let members: Vec<MemberId> =
        status(cluster).iter().flat_map(|status| &status.members).map(|entry| entry.id).collect();
    let Some(id) = cluster.world.pick(&members).copied().filter(|_| members.len() > 2) else { return };
    change(cluster, |catalog| catalog.databases.values_mut().for_each(|entry| entry.is_stopped = false))
        .await;
    if step(cluster, Change::Remove { id }).await {
        cluster.retire(id);
        cluster.world.count("nodes removed");
    }
}

/// Retries one step of a membership change. Returns whether it succeeded.
async fn step(cluster: &Cluster, change: Change) -> bool {
    cluster.world.trace(|| format!("operator: {change}"));
    for _ in 0..ATTEMPTS_MAX {
        if let Some(leader) = cluster.leader() {
            let change = change.clone();
            let request = cluster.client_call(leader, 0.0, |running| async move {
                running.replicas?.change_cluster(change).await.ok()
            });
            if let Ok(Ok(Some(()))) = time::timeout(STEP_TIMEOUT, request).await {
                return true;
            }
        }
        sleep(Duration::from_millis(100)).await;
    }
    false
}
