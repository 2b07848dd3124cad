//! Reads on a leader's lease while clocks drift and leaders are replaced as early as the rules allow. A stale
//! read shows as a history that is not linearizable.

use std::time::Duration;

use samyama_raft::GroupId;
use samyama_sim::report::Report;
use samyama_sim::run::run_setup;
use samyama_sim::setup::{Defect, Fault, Setup};

/// Returns a setup in which most reads want a lease, and leaders are often presumed dead. The clocks drift as
/// much as leases allow.
fn leasing(nodes: u64) -> Setup {
    Setup {
        clients: 6,
        think: Duration::from_millis(2),
        leases: 0.9,
        clock_rates: vec![1.0, 1.1, 1.0, 1.1, 1.05],
        faults: vec![
            Fault::PresumedDead,
            Fault::PresumedDead,
            Fault::Pause,
            Fault::Kill,
            Fault::Transfer,
            Fault::Halves,
        ],
        between_faults: Duration::from_millis(400),
        safety: Duration::from_secs(5),
        ..Setup::plain(nodes)
    }
}

/// Checks that nothing was found, and that enough reads could have found something.
fn check(reports: impl Iterator<Item = Report>) {
    let (mut seeds, mut reads) = (0, 0);
    for report in reports {
        assert!(report.findings.is_empty(), "seed {}: {:#?}", report.seed, report.findings);
        seeds += 1;
        reads += report.count("reads on a lease");
    }
    assert!(reads > 20 * seeds, "only {reads} reads in {seeds} runs were on a lease");
}

#[test]
fn no_read_on_a_lease_is_stale() {
    check((1..=8).map(|seed| run_setup(seed, leasing([3, 5][seed as usize % 2]))));
}

#[test]
fn no_read_on_a_lease_is_stale_in_a_group_that_is_often_idle() {
    let setup = Setup { group: GroupId(5), has_pauses: true, safety: Duration::from_secs(12), ..leasing(3) };
    let mut idle = 0;
    check((1..=3).map(|seed| {
        let report = run_setup(seed, setup.clone());
        idle += report.count("idle members seen");
        report
    }));
    assert!(idle > 0, "the group was never idle");
}

/// Runs seeds until one finds something, which must be a stale read.
fn finds_a_stale_read(setup: &Setup) {
    let reports = (1..=30).map(|seed| run_setup(seed, setup.clone()));
    let Some(report) = reports.into_iter().find(|report| !report.findings.is_empty()) else {
        panic!("30 seeds found nothing")
    };
    let stale = ["is not linearizable", "did not see it", "a client saw index"];
    let found = report.findings.join("\n");
    assert!(stale.iter().any(|what| found.contains(what)), "seed {}: {found}", report.seed);
}

#[test]
fn voters_that_do_not_keep_their_promises_are_found() {
    finds_a_stale_read(&Setup { defect: Some(Defect::UnkeptPromises), ..leasing(3) });
}
