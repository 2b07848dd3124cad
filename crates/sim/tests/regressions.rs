//! Regression tests for bugs that the simulation found, each described in its test's comment. The setups are
//! spelled out, so that changes to the random generator do not change what is tested.

use std::time::Duration;

use samyama_replica::writer::WriterLimits;
use samyama_sim::run::{Options, run_seed, run_setup};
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
