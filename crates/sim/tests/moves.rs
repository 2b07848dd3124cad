//! Scripted scenarios for the replica lifecycle. Every third seed of `make long NAME=simulation` runs a
//! random one.

use std::sync::Arc;
use std::time::Duration;

use samyama_raft::replicas::ReplicaStatus;
use samyama_raft::{Change, GroupId, MemberId};
use samyama_sim::cluster::{Cluster, CrashKind, wait_until};
use samyama_sim::platform::time::{now, sleep};
use samyama_sim::run::moves::{
    LARGE_BYTES, begin, heal_and_verify, operator, serving_member, wait_converged, write, write_bytes,
};
use samyama_sim::run::run_scenario;
use samyama_sim::setup::Setup;

const GROUP: GroupId = GroupId(1);
const TIMEOUT: Duration = Duration::from_secs(20);

fn check_scenario<F: Future<Output = ()> + Send + 'static>(nodes: u64, scenario: fn(Arc<Cluster>) -> F) {
    for seed in 1..=3 {
        let report = run_scenario(seed, false, move |world| async move {
            let cluster = begin(&world, Setup { has_moves: true, ..Setup::fixed(nodes) }).await.unwrap();
            scenario(Arc::clone(&cluster)).await;
            heal_and_verify(&cluster).await;
        });
        assert!(report.violations.is_empty(), "seed {seed}: {:#?}", report.violations);
    }
}

/// Places the database on these primaries.
async fn place(cluster: &Cluster, primaries: &[MemberId]) {
    operator::change(cluster, |catalog| {
        let database = catalog.databases.get_mut(&GROUP).unwrap();
        (database.preferred, database.primaries, database.secondaries) =
            (primaries.to_vec(), primaries.len(), 0);
    })
    .await;
}

/// Makes node 1 the only primary, and node 2 a secondary.
async fn place_primary_and_secondary(cluster: &Cluster) {
    operator::change(cluster, |catalog| {
        let database = catalog.databases.get_mut(&GROUP).unwrap();
        (database.preferred, database.primaries, database.secondaries) = (vec![1, 2], 1, 1);
    })
    .await;
}

fn state(cluster: &Cluster, node: MemberId) -> Option<ReplicaStatus> {
    cluster.running(node)?.replicas?.state(GROUP)
}

#[test]
fn a_database_moves_to_every_node_and_back() {
    check_scenario(3, |cluster| async move {
        for primaries in [&[1][..], &[2], &[3], &[1, 2, 3], &[2], &[1]] {
            place(&cluster, primaries).await;
            wait_converged(&cluster).await;
        }
    });
}

#[test]
fn a_database_that_was_moved_while_it_was_stopped_gets_a_leader() {
    check_scenario(3, |cluster| async move {
        place(&cluster, &[1]).await;
        wait_converged(&cluster).await;
        operator::change(&cluster, |catalog| catalog.databases.get_mut(&GROUP).unwrap().is_stopped = true)
            .await;
        assert!(wait_until(TIMEOUT, || state(&cluster, 1) == Some(ReplicaStatus::Stopped)).await);
        place(&cluster, &[2, 3]).await;
    });
}

/// Node 1 misses its removal and counts nodes 2 and 3 as voters. They have deleted their replicas, and have new ones.
#[test]
fn empty_replicas_do_not_elect_a_node_that_has_missed_its_removal() {
    check_scenario(5, |cluster| async move {
        place(&cluster, &[2, 1, 3]).await;
        wait_converged(&cluster).await;
        cluster.crash(1, CrashKind::Killed);
        place(&cluster, &[4]).await;
        assert!(wait_until(TIMEOUT, || [2, 3].iter().all(|node| state(&cluster, *node).is_none())).await);
        assert!(write(&cluster, GROUP).await.is_some());
        cluster.crash(4, CrashKind::Killed);
        place(&cluster, &[1, 2, 3]).await;
        cluster.start(1);
        sleep(Duration::from_secs(10)).await;
        assert_eq!(write(&cluster, GROUP).await, None, "only node 4 has all writes");
    });
}

#[test]
fn a_rejoining_node_does_not_lead_while_replaying_a_sole_voter_membership() {
    check_scenario(3, |cluster| async move {
        place(&cluster, &[1]).await;
        wait_converged(&cluster).await;
        for _ in 0..6 {
            assert!(write_bytes(&cluster, GROUP, LARGE_BYTES).await.is_some());
        }
        place(&cluster, &[2]).await;
        wait_converged(&cluster).await;
        place(&cluster, &[1]).await;
    });
}

/// A replica behind its tombstone does not vote. If the majority needed it, no leader could be elected to bring it up to date.
#[test]
fn a_returning_node_is_promoted_only_when_it_can_vote() {
    check_scenario(3, |cluster| async move {
        place(&cluster, &[1]).await;
        wait_converged(&cluster).await;
        for _ in 0..12 {
            assert!(write_bytes(&cluster, GROUP, LARGE_BYTES).await.is_some());
        }
        place(&cluster, &[2]).await;
        wait_converged(&cluster).await;
        let leader = serving_member(&cluster.running(2).unwrap(), GROUP).unwrap();
        place(&cluster, &[2, 1]).await;
        let deadline = now() + Duration::from_secs(30);
        while !leader.status().members.iter().any(|member| member.id == 1 && member.voter) {
            assert!(now() < deadline, "node 1 was not promoted");
            drop(leader.change_members(Change::Promote { id: 1, instead_of: None }));
            sleep(Duration::from_micros(200)).await;
        }
        // The promotion becomes durable on the leader, while node 1 receives nothing more.
        cluster.crash(1, CrashKind::Killed);
        sleep(Duration::from_millis(100)).await;
        drop(leader);
        cluster.crash(2, CrashKind::Killed);
    });
}

#[test]
fn a_diverged_replica_is_quarantined_and_rebuilt() {
    check_scenario(3, |cluster| async move {
        // The first of them leads.
        for victim in [1, 2] {
            place(&cluster, &[1, 2, 3]).await;
            wait_converged(&cluster).await;
            cluster.running(victim).unwrap().host.unwrap().corrupt(GROUP);
            while write(&cluster, GROUP).await.is_none() {
                sleep(Duration::from_millis(20)).await;
            }
            let replicas = cluster.running(victim).unwrap().replicas.unwrap();
            assert!(wait_until(TIMEOUT, || replicas.quarantines() > 0).await);
            assert!(wait_until(TIMEOUT, || state(&cluster, victim) != Some(ReplicaStatus::Online)).await);
            drop(replicas);
            cluster.crash(victim, CrashKind::PowerLost);
            cluster.start(victim);
            wait_converged(&cluster).await;
        }
    });
}

/// A secondary requests no votes, so only node-level heartbeats can wake its leader.
#[test]
fn a_secondary_that_restarts_catches_up_with_an_idle_leader() {
    check_scenario(3, |cluster| async move {
        place_primary_and_secondary(&cluster).await;
        for _ in 0..10 {
            wait_converged(&cluster).await;
            // The secondary has flushed the last entry, but not its commit index.
            cluster.crash(2, CrashKind::PowerLost);
            let primary = serving_member(&cluster.running(1).unwrap(), GROUP).unwrap();
            sleep(Duration::from_millis(500)).await;
            assert_eq!(primary.status().quorum_acked_ms_ago, Some(0), "the only primary is its own quorum");
            assert!(wait_until(TIMEOUT, || primary.status().is_idle).await);
            cluster.start(2);
        }
    });
}

#[test]
fn the_only_primary_of_an_idle_database_does_not_wait_for_a_dead_secondary() {
    check_scenario(3, |cluster| async move {
        place_primary_and_secondary(&cluster).await;
        wait_converged(&cluster).await;
        let primary = serving_member(&cluster.running(1).unwrap(), GROUP).unwrap();
        assert!(wait_until(TIMEOUT, || primary.status().is_idle).await);
        cluster.crash(2, CrashKind::Killed);
        sleep(Duration::from_secs(1)).await;
        let started = now();
        assert!(write(&cluster, GROUP).await.is_some());
        assert!(now() - started < Duration::from_millis(100), "{:?} of simulated time", now() - started);
    });
}
