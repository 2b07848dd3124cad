//! Lease reads while clocks drift and leaders are replaced as early as the rules allow. A stale read shows as
//! a history that is not linearizable.

use std::time::Duration;

use samyama_raft::GroupId;
use samyama_sim::report::Report;
use samyama_sim::run::run_setup;
use samyama_sim::setup::{Defect, Fault, Setup};

/// Returns a setup in which most reads use a lease, and leaders are often presumed dead. The clocks drift as
/// much as leases allow.
fn lease_setup(nodes: u64) -> Setup {
    Setup {
        clients: 6,
        think_time: Duration::from_millis(2),
        lease_probability: 0.9,
        clock_rates: vec![1.0, 1.1, 1.0, 1.1, 1.05],
        faults: vec![
            Fault::FalseLeaderExit,
            Fault::FalseLeaderExit,
            Fault::Pause,
            Fault::Kill,
            Fault::Transfer,
            Fault::Partition,
        ],
        fault_interval: Duration::from_millis(400),
        fault_duration: Duration::from_secs(5),
        ..Setup::fixed(nodes)
    }
}

/// Checks that there were no violations, and enough lease reads to expose one.
fn check(reports: impl Iterator<Item = Report>) {
    let (mut seeds, mut reads) = (0, 0);
    for report in reports {
        assert!(report.violations.is_empty(), "seed {}: {:#?}", report.seed, report.violations);
        seeds += 1;
        reads += report.count("lease reads");
    }
    assert!(reads > 20 * seeds, "only {reads} reads in {seeds} runs used a lease");
}

#[test]
fn lease_reads_are_never_stale() {
    check((1..=8).map(|seed| run_setup(seed, lease_setup([3, 5][seed as usize % 2]))));
}

#[test]
fn lease_reads_are_never_stale_in_a_mostly_idle_group() {
    let setup = Setup {
        group: GroupId(5),
        has_pauses: true,
        fault_duration: Duration::from_secs(12),
        ..lease_setup(3)
    };
    let mut idle = 0;
    check((1..=3).map(|seed| {
        let report = run_setup(seed, setup.clone());
        idle += report.count("idle members seen");
        report
    }));
    assert!(idle > 0, "the group was never idle");
}

/// Runs seeds until one fails, which must be due to a stale read.
fn assert_stale_read_detected(setup: &Setup) {
    let reports = (1..=30).map(|seed| run_setup(seed, setup.clone()));
    let Some(report) = reports.into_iter().find(|report| !report.violations.is_empty()) else {
        panic!("30 seeds found nothing")
    };
    let stale = ["is not linearizable", "did not see it", "a client saw index"];
    let found = report.violations.join("\n");
    assert!(stale.iter().any(|name| found.contains(name)), "seed {}: {found}", report.seed);
}

#[test]
fn overstated_leases_are_detected() {
    assert_stale_read_detected(&Setup { defect: Some(Defect::OverstatedLeases), ..lease_setup(3) });
}
