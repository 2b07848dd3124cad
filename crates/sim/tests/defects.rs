//! Injects bugs, and verifies that the intended check detects each one.

use std::time::Duration;

use samyama_sim::run::{Options, run_seed};
use samyama_sim::setup::Defect;

const SEEDS_MAX: u64 = 100;

/// Substrings of the violations caused by acknowledging data before it is durable.
const NOT_DURABLE: [&str; 4] =
    ["durable on a majority", "votes never regress", "failed to start", "would not start"];

/// Substrings of the violations caused by a write that is applied twice, or applied but reported as failed.
const NOT_EXACTLY_ONCE: [&str; 9] = [
    " times",
    "definitely failed",
    "a reader saw a write twice",
    "both returned",
    "increments were acknowledged",
    "is not linearizable",
    "partially applied",
    "was acknowledged and has",
    "balances",
];

/// Runs seeds until one has a violation that contains one of the `expected` strings. Other violations do not
/// end the search: a defect has many symptoms, and any change to the timing of the cluster changes which one
/// a seed shows first.
fn assert_detected(defect: Defect, expected: &[&str]) {
    assert_detected_from(1, defect, expected);
}

/// Begins with a seed that is known to show a rare defect. If the timing has changed, the search only takes longer.
fn assert_detected_from(first_seed: u64, defect: Defect, expected: &[&str]) {
    let options = Options { defect: Some(defect), is_traced: false };
    let mut others = Vec::new();
    for seed in first_seed..first_seed + SEEDS_MAX {
        let violations = run_seed(seed, options).violations;
        if let Some(found) = violations.iter().find(|found| expected.iter().any(|name| found.contains(name)))
        {
            return println!("{defect:?}: seed {seed}: {found}");
        }
        others.extend(violations.into_iter().next());
    }
    panic!("{SEEDS_MAX} seeds did not find {defect:?} as one of {expected:?}. They found: {others:#?}");
}

#[test]
fn dropped_syncs_are_detected() {
    assert_detected_from(6, Defect::DroppedSyncs(200), &NOT_DURABLE);
}

#[test]
fn an_unsynced_vote_is_detected() {
    assert_detected(Defect::UnsyncedVotes, &["votes never regress"]);
}

#[test]
fn acknowledging_before_syncing_is_detected() {
    assert_detected(Defect::NoSync, &NOT_DURABLE);
}

#[test]
fn a_skipped_entry_is_detected() {
    assert_detected(Defect::LostEntry(300), &["equal states", "committed entries never change"]);
}

#[test]
fn reads_without_a_read_index_are_detected() {
    assert_detected(Defect::LocalReads, &["is not linearizable", "did not see it", "a client saw index"]);
}

#[test]
fn treating_a_timeout_as_a_rejection_is_detected() {
    let expected = [
        "exists 2 times",
        "definitely failed",
        "a reader saw a write twice",
        "both returned",
        "is not linearizable",
        "partially applied",
    ];
    assert_detected_from(5, Defect::TimeoutAsRejection(Duration::from_millis(30)), &expected);
}

#[test]
fn retrying_under_another_key_is_detected() {
    assert_detected(Defect::NewKeyOnRetry, &NOT_EXACTLY_ONCE);
}

#[test]
fn treating_an_unknown_outcome_as_failed_is_detected() {
    assert_detected_from(64, Defect::UnknownAsFailure, &NOT_EXACTLY_ONCE);
}

#[test]
fn resolving_a_key_too_early_is_detected() {
    assert_detected_from(20, Defect::ResolvedTooEarly, &NOT_EXACTLY_ONCE);
}
