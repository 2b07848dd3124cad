//! Regression tests for bugs that the simulation found, each described in its test's comment. The setups are
//! spelled out, so that changes to the random generator do not change what is tested.

use std::time::Duration;

use samyama_replica::writer::Bounds;
use samyama_sim::run::run_setup;
use samyama_sim::setup::{Fault, Setup};

/// Checks that no seed finds a problem with this setup.
fn is_clean(setup: &Setup, seeds: std::ops::RangeInclusive<u64>) {
    for seed in seeds {
        let report = run_setup(seed, setup.clone());
        assert!(report.findings.is_empty(), "seed {seed}: {:#?}", report.findings);
        assert!(report.count("writes acknowledged") > 0, "seed {seed} did nothing: {:?}", report.counts);
    }
}

fn busy(nodes: u64) -> Setup {
    Setup {
        clients: 6,
        think: Duration::from_millis(2),
        safety: Duration::from_secs(5),
        ..Setup::plain(nodes)
    }
}

/// If more was queued than may be uncommitted, the writer woke itself repeatedly until an entry was applied.
/// This kept a processor busy for the time of a flush.
#[test]
fn a_writer_that_is_full_waits_for_what_is_in_flight() {
    let setup = Setup {
        bounds: Bounds {
            uncommitted_bytes_max: 1,
            entity_id_min: 0,
            retained_bytes_max: 64 << 20,
            commit_timeout: Duration::from_secs(5),
            locks: Default::default(),
        },
        disk_latency: Duration::from_millis(5),
        faults: vec![Fault::SlowDisk],
        between_faults: Duration::from_millis(300),
        ..busy(1)
    };
    is_clean(&setup, 1..=4);
}

/// A leader that is isolated rejects proposals immediately. The writer reopened immediately and proposed
/// again, so that it and consensus kept two processors busy until the next election.
#[test]
fn a_writer_whose_proposals_are_rejected_pauses() {
    let setup = Setup {
        faults: vec![Fault::Isolate, Fault::Halves],
        between_faults: Duration::from_millis(400),
        ..busy(3)
    };
    is_clean(&setup, 1..=4);
}

/// A node crashed after it had sealed a segment and before it had written the header of the next one.
/// Recovery began the next segment with a batch number that did not follow, and the start after that mistook
/// it for corruption.
#[test]
fn a_crash_between_two_segments() {
    let setup = Setup {
        segment_bytes: 4096,
        faults: vec![Fault::CrashInsideCall],
        between_faults: Duration::from_millis(100),
        safety: Duration::from_secs(10),
        ..busy(3)
    };
    is_clean(&setup, 1..=6);
}

/// A process is killed between a write and its sync. At the next start, recovery reads what was written, and
/// the node acknowledges it. When the power fails, it is gone. So recovery has to make everything durable
/// that it reports.
#[test]
fn killed_before_a_sync_and_then_without_power() {
    let setup = Setup {
        faults: vec![Fault::CrashInsideCall, Fault::Kill, Fault::PowerLoss, Fault::PowerLossEverywhere],
        between_faults: Duration::from_millis(150),
        disk_latency: Duration::from_millis(2),
        safety: Duration::from_secs(10),
        ..busy(3)
    };
    is_clean(&setup, 1..=8);
}
