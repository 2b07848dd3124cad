//! Regression tests for bugs that the simulation found, each described in its test's comment. The setups are
//! spelled out, so that changes to the random generator do not change what is tested.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use samyama_graph::Value;
use samyama_replica::writer::WriterLimits;
use samyama_sim::cluster::{ready_leadership, wait_until};
use samyama_sim::plans::statement;
use samyama_sim::platform::time::sleep;
use samyama_sim::run::{Options, begin, run_scenario, run_seed, run_setup};
use samyama_sim::sessions::run_write;
use samyama_sim::setup::{Fault, Setup};

fn assert_no_violations(setup: &Setup, seeds: std::ops::RangeInclusive<u64>) {
    for seed in seeds {
        let report = run_setup(seed, setup.clone());
        assert!(report.violations.is_empty(), "seed {seed}: {:#?}", report.violations);
        assert!(report.count("writes acknowledged") > 0, "seed {seed} did nothing: {:?}", report.counts);
    }
}

fn busy(nodes: u64) -> Setup {
    Setup {
        clients: 6,
        think_time: Duration::from_millis(2),
        fault_duration: Duration::from_secs(5),
        ..Setup::fixed(nodes)
    }
}

/// If the queue exceeded the limit on uncommitted data, the writer busy-looped until an entry was applied,
/// using a whole core during each flush.
#[test]
fn a_full_writer_waits_for_in_flight_entries() {
    let setup = Setup {
        limits: WriterLimits {
            uncommitted_bytes_max: 1,
            entity_id_min: 0,
            retained_bytes_max: 64 << 20,
            commit_timeout: Duration::from_secs(5),
            locks: Default::default(),
        },
        disk_latency: Duration::from_millis(5),
        faults: vec![Fault::SlowDisk],
        fault_interval: Duration::from_millis(300),
        ..busy(1)
    };
    assert_no_violations(&setup, 1..=4);
}

/// A leader that is isolated rejects proposals immediately. The writer reopened immediately and proposed
/// again, so that it and consensus kept two cores busy until the next election.
#[test]
fn the_writer_backs_off_after_a_rejected_proposal() {
    let setup = Setup {
        faults: vec![Fault::Isolate, Fault::Partition],
        fault_interval: Duration::from_millis(400),
        ..busy(3)
    };
    assert_no_violations(&setup, 1..=4);
}

/// A node crashed after it had sealed a segment and before it had written the header of the next one.
/// Recovery began the next segment with a batch number that did not follow, and the start after that mistook
/// it for corruption.
#[test]
#[ignore = "long: make long NAME=simulation"]
fn a_crash_between_two_segments() {
    let setup = Setup {
        segment_bytes: 4096,
        faults: vec![Fault::CrashDuringIo],
        fault_interval: Duration::from_millis(100),
        fault_duration: Duration::from_secs(10),
        ..busy(3)
    };
    assert_no_violations(&setup, 1..=6);
}

/// A process is killed between a write and its sync. At the next start, recovery reads what was written, and
/// the node acknowledges it. A power failure then loses it, so recovery must sync everything that it reports.
#[test]
#[ignore = "long: make long NAME=simulation"]
fn a_kill_before_sync_followed_by_power_loss() {
    let setup = Setup {
        faults: vec![Fault::CrashDuringIo, Fault::Kill, Fault::PowerLoss, Fault::ClusterPowerLoss],
        fault_interval: Duration::from_millis(150),
        disk_latency: Duration::from_millis(2),
        fault_duration: Duration::from_secs(10),
        ..busy(3)
    };
    assert_no_violations(&setup, 1..=8);
}

/// After a single read error, the leader skipped a history file and sent the snapshot. The error must hit one
/// particular read, so this test keeps the seed that found it.
#[test]
fn a_read_error_during_a_history_transfer() {
    let report = run_seed(5_800_751, Options::default());
    assert!(report.violations.is_empty(), "{:#?}", report.violations);
}

/// A write that changed nothing waited for an earlier entry, and took its commit as proof that the node still led.
/// But the next leader had committed that entry, and others after it.
#[test]
fn a_deposed_leader_does_not_fail_a_compare_and_set_on_stale_data() {
    for seed in 1..=8 {
        let report = run_scenario(seed, false, move |world| async move {
            let workload = begin(&world, Setup::fixed(3)).await.unwrap();
            let (cluster, plans) = (&workload.cluster, &workload.plans);
            let send = |node, plan, values: &[(&str, i64)]| {
                let values = values.iter().map(|(name, value)| (*name, Value::Integer(*value)));
                let parameters: Vec<_> = values.chain([("key", Value::from("r"))]).collect();
                let (cluster, (statement, _)) = (Arc::clone(cluster), statement(plan, &parameters));
                async move {
                    cluster.client_call(node, 0.0, |running| run_write(running, statement)).await.ok()?.ok()
                }
            };
            let old = cluster.leader().unwrap();
            let process = cluster.process(old).unwrap();
            // Its entry reaches the followers, but their responses are lost.
            cluster.ids().into_iter().for_each(|other| cluster.network.block(other, old));
            let in_flight = send(old, &plans.put, &[("value", 1)]);
            world.spawn(async { drop(in_flight.await) });
            sleep(Duration::from_millis(10)).await;
            process.pause();
            let new = || {
                let mut others = cluster.all_running().into_iter().filter(|(id, _)| *id != old);
                others.find(|(_, running)| ready_leadership(running).is_some()).map(|(id, _)| id)
            };
            assert!(wait_until(Duration::from_secs(5), || new().is_some()).await);
            assert!(send(new().unwrap(), &plans.put, &[("value", 2)]).await.is_some());

            let stale = send(old, &plans.compare_and_set, &[("old", 2), ("new", 3)]);
            let (response, ()) = join(stale, async {
                sleep(Duration::from_millis(10)).await;
                process.resume();
                sleep(Duration::from_millis(1)).await;
                cluster.network.unblock_all();
            })
            .await;
            assert!(response.is_none_or(|done| !done.rows.is_empty()), "the value was 2");
        });
        assert!(report.violations.is_empty(), "seed {seed}: {:#?}", report.violations);
    }
}
