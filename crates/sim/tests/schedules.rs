//! Runs sequences of events that have broken other systems. They are written by hand, and each runs under
//! several seeds, which choose the delays.
//!
//! Three known problems cannot be replayed exactly. openraft#1802 and #1795 require altering individual
//! messages inside the library, and #1808 needs a membership change while a snapshot is installed. The
//! invariants look for their effects in every seed of `make long NAME=simulation`.

use std::sync::Arc;
use std::time::Duration;

use samyama_raft::MemberId;
use samyama_sim::clients::Workload;
use samyama_sim::cluster::{Cluster, CrashKind, ready_leadership, wait_until};
use samyama_sim::platform::time::{self, now, sleep};
use samyama_sim::run::{begin, heal_and_verify, run_scenario};
use samyama_sim::setup::Setup;
use samyama_sim::world::World;

const SEEDS: std::ops::RangeInclusive<u64> = 1..=8;
const TIMEOUT: Duration = Duration::from_secs(10);

/// Runs a scenario under each seed, and fails on any violation.
fn check_scenario<F>(setup: Setup, scenario: impl Fn(Arc<Workload>) -> F + Clone + Send + Sync + 'static)
where
    F: Future<Output = ()> + Send + 'static,
{
    for seed in SEEDS {
        let (setup, scenario) = (setup.clone(), scenario.clone());
        let report = run_scenario(seed, false, move |world: Arc<World>| async move {
            let Some(workload) = begin(&world, setup).await else { return };
            scenario(Arc::clone(&workload)).await;
            heal_and_verify(&workload).await;
        });
        assert!(report.violations.is_empty(), "seed {seed}: {:#?}", report.violations);
    }
}

/// Waits until one of these nodes leads and is ready to accept writes.
async fn leader(cluster: &Arc<Cluster>, candidates: &[MemberId]) -> Option<MemberId> {
    let leads = |id: &MemberId| {
        cluster.running(*id).is_some_and(|running| running.member.writer_ready().borrow().is_some())
    };
    if !wait_until(TIMEOUT, || candidates.iter().any(leads)).await {
        cluster.world.report_violation(format!("none of {candidates:?} leads after {TIMEOUT:?}"));
    }
    candidates.iter().find(|id| leads(id)).copied()
}

/// Blocks all links between two groups of nodes.
fn partition(cluster: &Cluster, left: &[MemberId], other: &[MemberId]) {
    for a in left {
        for b in other {
            cluster.network.block(*a, *b);
            cluster.network.block(*b, *a);
        }
    }
}

/// Returns the nodes that are not in `excluded`.
fn except(ids: &[MemberId], excluded: &[MemberId]) -> Vec<MemberId> {
    ids.iter().copied().filter(|id| !excluded.contains(id)).collect()
}

/// Lets a minority try to write. It cannot commit the write, which is left in its logs.
async fn write_on_minority(workload: &Arc<Workload>, nodes: &[MemberId], timeout: Duration) {
    let writing = workload.write_to_any(nodes);
    if time::timeout(timeout, writing).await.is_ok() {
        workload.cluster.world.report_violation(format!("{nodes:?}, a minority, acknowledged a write"));
    }
}

/// openraft#2080: an old leader can reach only one node, the bridge, which can reach all others. It keeps the
/// bridge from voting forever, unless it steps down.
#[test]
fn a_leader_that_sees_only_the_bridge_steps_down() {
    check_scenario(Setup::fixed(5), |workload| async move {
        let cluster = &workload.cluster;
        let ids = cluster.ids();
        let Some(old) = leader(cluster, &ids).await else { return };
        let rest = except(&ids, &[old]);
        let (bridge, crashed) = (rest[0], rest[3]);
        cluster.crash(crashed, CrashKind::Killed);
        partition(cluster, &[old], &[rest[1], rest[2]]);
        // Four nodes are up, and three of them can reach each other. They are a majority of five.
        let reachable = [bridge, rest[1], rest[2]];
        let served = || workload.write_to_any(&reachable);
        if time::timeout(TIMEOUT, served()).await.is_err() {
            cluster.world.report_violation(format!("{reachable:?} accepted no write in {TIMEOUT:?}"));
        }
    });
}

/// openraft#1828: a follower comes back after all entries that it needs next were purged.
#[test]
fn a_follower_behind_a_purged_log_catches_up() {
    let setup = Setup { snapshot_entries: 10, snapshot_chunk_bytes: 512, ..Setup::fixed(3) };
    check_scenario(setup, |workload| async move {
        let cluster = &workload.cluster;
        let ids = cluster.ids();
        let Some(leads) = leader(cluster, &ids).await else { return };
        let offline = except(&ids, &[leads])[0];
        cluster.crash(offline, CrashKind::PowerLost);
        let others = except(&ids, &[offline]);
        for _ in 0..100 {
            workload.write_to_any(&others).await;
        }
        let purged = || {
            let leading = others.iter().filter_map(|id| cluster.running(*id));
            leading.into_iter().any(|running| running.member.status().purged_index > 60)
        };
        if !wait_until(TIMEOUT, purged).await {
            cluster.world.report_violation("the log was not purged");
        }
        cluster.start(offline);
        let has_caught_up = || {
            cluster.running(offline).is_some_and(|running| {
                *running.member.applied().borrow() > 90 && running.member.status().snapshot_index > 60
            })
        };
        if !wait_until(TIMEOUT, has_caught_up).await {
            cluster.world.report_violation("the follower did not catch up from a snapshot");
        }
    });
}

/// openraft#1808, without the membership change: a node that was brought up to date by a snapshot knows the
/// other members. So it must not consider itself a majority when it is alone after a restart.
#[test]
fn a_node_restored_from_a_snapshot_is_not_a_majority_alone() {
    let setup = Setup { snapshot_entries: 10, ..Setup::fixed(3) };
    check_scenario(setup, |workload| async move {
        let cluster = &workload.cluster;
        let ids = cluster.ids();
        let Some(leads) = leader(cluster, &ids).await else { return };
        let offline = except(&ids, &[leads])[0];
        let others = except(&ids, &[offline]);
        cluster.crash(offline, CrashKind::PowerLost);
        for _ in 0..60 {
            workload.write_to_any(&others).await;
        }
        cluster.start(offline);
        let installed =
            || cluster.running(offline).is_some_and(|running| running.member.status().snapshot_index > 30);
        if !wait_until(TIMEOUT, installed).await {
            cluster.world.report_violation("no snapshot was installed");
        }
        cluster.crash(offline, CrashKind::PowerLost);
        partition(cluster, &[offline], &others);
        cluster.start(offline);
        write_on_minority(&workload, &[offline], Duration::from_secs(3)).await;
    });
}

/// Figure 8 of the Raft paper, several times: a leader leaves an entry on a minority and crashes. Another
/// node leads in a later term and crashes too, and the first one comes back. The entries that were left
/// behind may be committed or lost, but nothing that was committed may be lost.
#[test]
fn uncommitted_entries_of_crashed_leaders() {
    check_scenario(Setup::fixed(5), |workload| async move {
        let cluster = &workload.cluster;
        let ids = cluster.ids();
        for _ in 0..6 {
            let Some(first) = leader(cluster, &ids).await else { return };
            let follower = except(&ids, &[first])[0];
            let others = except(&ids, &[first, follower]);
            partition(cluster, &[first, follower], &others);
            write_on_minority(&workload, &[first], Duration::from_millis(120)).await;
            cluster.crash(first, CrashKind::PowerLost);
            cluster.crash(follower, CrashKind::PowerLost);
            let Some(second) = leader(cluster, &others).await else { return };
            partition(cluster, &[second], &except(&others, &[second]));
            write_on_minority(&workload, &[second], Duration::from_millis(80)).await;
            cluster.crash(second, CrashKind::PowerLost);
            cluster.network.unblock_all();
            cluster.start(first);
            cluster.start(follower);
            sleep(cluster.world.delay(Duration::from_millis(400))).await;
            cluster.start(second);
            workload.write_to_any(&ids).await;
        }
    });
}

/// The effect of openraft#1802: two of five nodes never commit anything, whatever they have acknowledged
/// before and however often.
#[test]
fn two_of_five_commit_nothing() {
    let mut setup = Setup::fixed(5);
    setup.link_quality.duplication = 0.5;
    setup.is_ordered = false;
    check_scenario(setup, |workload| async move {
        let cluster = &workload.cluster;
        let ids = cluster.ids();
        let Some(old) = leader(cluster, &ids).await else { return };
        let minority = [old, except(&ids, &[old])[0]];
        partition(cluster, &minority, &except(&ids, &minority));
        write_on_minority(&workload, &minority, Duration::from_secs(2)).await;
        workload.write_to_any(&except(&ids, &minority)).await;
    });
}

/// openraft#2088: the leader transfers leadership to a node that cannot be reached. It has already stopped
/// accepting writes.
#[test]
fn the_cluster_recovers_from_a_failed_leadership_transfer() {
    check_scenario(Setup::fixed(3), |workload| async move {
        let cluster = &workload.cluster;
        let ids = cluster.ids();
        let Some(old) = leader(cluster, &ids).await else { return };
        let lost = except(&ids, &[old])[0];
        partition(cluster, &[lost], &except(&ids, &[lost]));
        let transfer = cluster.client_call(old, 0.0, move |running| {
            Box::pin(async move {
                drop(running.member.transfer_leadership(Some(lost), Duration::from_secs(1)).await);
            })
        });
        let _ = transfer.await;
        let reachable = except(&ids, &[lost]);
        if time::timeout(TIMEOUT, workload.write_to_any(&reachable)).await.is_err() {
            cluster
                .world
                .report_violation(format!("no write in {TIMEOUT:?} after a transfer to an unreachable node"));
        }
    });
}

/// A leader that is isolated does not know the outcome of its in-flight writes, and reports that in bounded
/// time. It rejects new ones. After the partition heals it works again, and each of its proposals has taken
/// effect on all nodes or on none.
#[test]
fn an_isolated_leader_responds_in_bounded_time() {
    check_scenario(Setup::fixed(3), |workload| async move {
        let cluster = &workload.cluster;
        let ids = cluster.ids();
        for _ in 0..3 {
            let Some(old) = leader(cluster, &ids).await else { return };
            let others = except(&ids, &[old]);
            partition(cluster, &[old], &others);
            // If no other node becomes leader, the abandoned writes are committed after the partition heals.
            // Otherwise they are lost.
            let is_replaced = cluster.world.chance(0.5);
            if !is_replaced {
                partition(cluster, &others[..1], &others[1..]);
            }
            let writes = (0..6).map(|number: u64| {
                let workload = Arc::clone(&workload);
                // Writes arrive before the lease expires, after it expires, and after the leader has lost all
                // contact.
                async move {
                    sleep(Duration::from_millis(number * 120)).await;
                    let sent_at = now();
                    let done = workload.try_write(old).await;
                    (done, now() - sent_at)
                }
            });
            for (done, elapsed) in futures_util::future::join_all(writes).await {
                if done {
                    cluster.world.report_violation(format!("node {old}, alone, acknowledged a write"));
                }
                if elapsed > Duration::from_millis(7_500) {
                    cluster.world.report_violation(format!(
                        "node {old}, alone, responded to a write after {elapsed:?}"
                    ));
                }
            }
            if is_replaced {
                workload.write_to_any(&others).await;
            }
            cluster.network.unblock_all();
            workload.write_to_any(&ids).await;
        }
    });
}

/// An initial member campaigns when it first starts, without a pre-vote.
#[test]
fn a_late_initial_member_does_not_depose_the_leader() {
    for (seed, late) in SEEDS.zip([1, 2, 3].into_iter().cycle()) {
        let report = run_scenario(seed, false, move |world: Arc<World>| async move {
            let cluster = Cluster::new(world, Setup::fixed(3));
            let early = except(&cluster.ids(), &[late]);
            early.iter().for_each(|id| cluster.start(*id));
            let Some(first) = leader(&cluster, &early).await else { return };
            let leadership = || cluster.running(first).and_then(|running| ready_leadership(&running));
            let before = leadership();
            cluster.start(late);
            sleep(Duration::from_secs(2)).await;
            if leadership() != before {
                cluster.world.report_violation(format!("node {late} ended the leadership {before:?}"));
            }
        });
        assert!(report.violations.is_empty(), "seed {seed}: {:#?}", report.violations);
    }
}
