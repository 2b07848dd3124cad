//! Injects bugs, and verifies that the intended check detects each one.

use std::time::Duration;

use samyama_sim::run::{Options, run_seed};
use samyama_sim::setup::Defect;

const SEEDS_MAX: u64 = 100;

/// Parts of the messages for something that was acknowledged before it was on a disk.
const NOT_DURABLE: [&str; 4] =
    ["durable on a majority", "votes never go back", "does not start", "would not start"];

/// Parts of the messages for a write that was done twice, or was done although it was reported as failed.
const DONE_TWICE_OR_DENIED: [&str; 9] = [
    " times",
    "certainly failed",
    "a reader saw a write twice",
    "both returned",
    "increments are certain",
    "is not linearizable",
    "partially applied",
    "was acknowledged and has",
    "balances",
];

/// Runs seeds until one has a finding that contains one of the `expected` strings. Other findings do not end
/// the search: a defect has many symptoms, and any change to the timing of the cluster changes which one a
/// seed shows first.
fn assert_found(defect: Defect, expected: &[&str]) {
    assert_found_from(1, defect, expected);
}

/// Begins with a seed that is known to show a rare defect. If the timing has changed, the search only takes longer.
fn assert_found_from(first_seed: u64, defect: Defect, expected: &[&str]) {
    let options = Options { defect: Some(defect), is_traced: false };
    let mut others = Vec::new();
    for seed in first_seed..first_seed + SEEDS_MAX {
        let findings = run_seed(seed, options).findings;
        if let Some(found) = findings.iter().find(|found| expected.iter().any(|what| found.contains(what))) {
            return println!("{defect:?}: seed {seed}: {found}");
        }
        others.extend(findings.into_iter().next());
    }
    panic!("{SEEDS_MAX} seeds did not find {defect:?} as one of {expected:?}. They found: {others:#?}");
}

#[test]
fn a_disk_that_lies_about_syncing_is_found() {
    assert_found(Defect::LyingDisk(200), &NOT_DURABLE);
}

#[test]
fn a_vote_that_is_not_synced_is_found() {
    assert_found(Defect::UnsyncedVotes, &["votes never go back"]);
}

#[test]
fn acknowledging_before_syncing_is_found() {
    assert_found(Defect::NoSync, &NOT_DURABLE);
}

#[test]
fn an_entry_that_one_node_does_not_apply_is_found() {
    assert_found(Defect::LostEntry(300), &["equal states", "committed entries never change"]);
}

#[test]
fn reads_that_do_not_ask_the_leader_are_found() {
    assert_found(Defect::LocalReads, &["is not linearizable", "did not see it", "a client saw index"]);
}

#[test]
fn calling_an_unknown_outcome_certain_is_found() {
    let expected = [
        "exists 2 times",
        "certainly failed",
        "a reader saw a write twice",
        "both returned",
        "is not linearizable",
        "partially applied",
    ];
    assert_found(Defect::LateIsRejected(Duration::from_millis(30)), &expected);
}

#[test]
fn retrying_under_another_key_is_found() {
    assert_found(Defect::AnotherKeyEachTime, &DONE_TWICE_OR_DENIED);
}

#[test]
fn treating_an_unknown_outcome_as_failed_is_found() {
    assert_found_from(52, Defect::UnknownIsNotDone, &DONE_TWICE_OR_DENIED);
}

#[test]
fn resolving_a_key_too_early_is_found() {
    assert_found(Defect::ResolvedTooEarly, &DONE_TWICE_OR_DENIED);
}
