//! A smoke test of `make long NAME=simulation`: a few seeds, and a determinism check.

use std::sync::{Arc, Weak};

use samyama_sim::report::Summary;
use samyama_sim::run::{Options, begin, heal_and_verify, run_scenario, run_seed};
use samyama_sim::setup::Setup;

const SEEDS: std::ops::RangeInclusive<u64> = 9_001..=9_010;

#[test]
fn ten_seeds_pass_and_none_is_vacuous() {
    let mut total = Summary::default();
    for seed in SEEDS {
        let report = run_seed(seed, Options::default());
        assert!(
            report.violations.is_empty(),
            "seed {seed} (samyama-sim --seed {seed}): {:#?}",
            report.violations
        );
        assert!(!report.is_vacuous(), "seed {seed} proves nothing: {:?}", report.counts);
        total.add(&report);
    }
    println!("{total}");
}

#[test]
fn the_same_seed_gives_the_same_run_byte_for_byte() {
    let options = Options { is_traced: true, ..Options::default() };
    let (original, replay, other) =
        (run_seed(9_003, options), run_seed(9_003, options), run_seed(9_004, options));
    assert!(original.trace.len() > 100_000, "the trace holds what happened: {} bytes", original.trace.len());
    assert!(original.trace == replay.trace, "two runs of one seed differ");
    assert_eq!(original.counts, replay.counts);
    assert!(original.trace != other.trace, "different seeds produce different runs");
}

#[test]
fn tracing_changes_nothing() {
    let plain = run_seed(9_005, Options::default());
    let traced = run_seed(9_005, Options { is_traced: true, ..Options::default() });
    assert_eq!(plain.counts, traced.counts);
    assert_eq!(plain.elapsed, traced.elapsed);
}

/// Every node, disk and network refers to the world. If they stayed in memory, a few hundred seeds would fill it.
#[test]
fn a_run_is_freed_when_it_has_ended() {
    let mut observed = Weak::new();
    let report = run_scenario(1, false, |world| {
        observed = Arc::downgrade(&world);
        async move { heal_and_verify(&begin(&world, Setup::fixed(3)).await.unwrap()).await }
    });
    assert!(report.violations.is_empty(), "{:#?}", report.violations);
    assert_eq!(observed.strong_count(), 0, "references to the world are left");
}
