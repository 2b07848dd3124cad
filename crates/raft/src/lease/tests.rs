#![allow(clippy::unwrap_used)]

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::*;
use crate::disk::RealDisk;
use crate::log::LogId;
use crate::runtime::Tokio;
use crate::{Leadership, MemberId};

thread_local! {
    static NOW_MS: Cell<u64> = const { Cell::new(1_000) };
}

fn clock() -> Duration {
    Duration::from_millis(NOW_MS.get())
}

/// Advances the clock.
fn pass(ms: u64) {
    NOW_MS.set(NOW_MS.get() + ms);
}

fn leadership(term: u64) -> Leadership {
    Leadership { term, node: 1 }
}

fn id(term: u64, index: u64) -> LogId {
    LogId { leader: leadership(term), index }
}

fn voters(sets: &[&[MemberId]]) -> Vec<BTreeSet<MemberId>> {
    sets.iter().map(|set| set.iter().copied().collect()).collect()
}

/// Returns the lease of node 1, which leads these voters in term 3 and has applied index 10.
fn leading(sets: &[&[MemberId]]) -> Lease {
    let lease = Lease::new(1, true, Some(leadership(3)), clock);
    assert_eq!(lease.read_index(), None, "there is no lease before there is a leader");
    lease.lead(leadership(3), 10, Some(id(1, 0)), || voters(sets));
    lease
}

/// Simulates a member's promise in response to a request sent now.
fn promise(lease: &Lease, from: MemberId) {
    let begun = lease.begin_request(leadership(3)).unwrap();
    lease.record_promise(from, leadership(3), begun, Duration::from_millis(110));
}

#[test]
fn a_lease_lasts_as_long_as_a_majority_is_bound() {
    let lease = leading(&[&[1, 2, 3, 4, 5]]);
    promise(&lease, 2);
    assert_eq!(lease.read_index(), None, "two of five are not a majority");
    pass(50);
    promise(&lease, 3);
    assert_eq!(lease.read_index(), Some(10));
    pass(49);
    assert_eq!(lease.read_index(), Some(10));
    pass(1);
    assert_eq!(lease.read_index(), None, "node 2 is bound for 110 ms on its clock, which may be 100 ms here");
    promise(&lease, 4);
    lease.record_commit_sent(17);
    assert_eq!(lease.read_index(), Some(17), "others may have seen that entry");
}

#[test]
fn old_and_new_voters_have_to_promise_while_the_members_change() {
    let lease = leading(&[&[1, 2, 3], &[1, 4, 5]]);
    promise(&lease, 2);
    assert_eq!(lease.read_index(), None);
    promise(&lease, 5);
    assert_eq!(lease.read_index(), Some(10));
    lease.record_membership(id(3, 12));
    assert_eq!(lease.read_index(), None, "another membership counts from now on");
    lease.lead(leadership(3), 12, Some(id(3, 11)), || voters(&[&[1, 2, 3]]));
    promise(&lease, 2);
    assert_eq!(lease.read_index(), None, "the caller did not know the newest membership");
    lease.lead(leadership(3), 12, Some(id(3, 12)), || voters(&[&[1, 4, 5]]));
    promise(&lease, 2);
    assert_eq!(lease.read_index(), Some(10), "node 5 is still bound");
}

#[test]
fn a_leader_without_a_vote_needs_a_majority_of_others() {
    let lease = leading(&[&[2, 3]]);
    promise(&lease, 2);
    assert_eq!(lease.read_index(), None);
    promise(&lease, 3);
    assert_eq!(lease.read_index(), Some(10));
}

#[test]
fn a_lease_ends_with_a_vote_for_another_or_when_it_is_given_up() {
    let endings: [fn(&Lease); 2] =
        [|lease| lease.record_vote(leadership(4)), |lease| lease.relinquish(leadership(3))];
    for ends in endings {
        let lease = leading(&[&[1, 2, 3]]);
        promise(&lease, 2);
        assert_eq!(lease.read_index(), Some(10));
        let begun = lease.begin_request(leadership(3)).unwrap();
        ends(&lease);
        assert_eq!(lease.read_index(), None);
        // Late promises are ignored.
        lease.record_promise(3, leadership(3), begun, Duration::from_secs(9));
        lease.lead(leadership(3), 10, Some(id(1, 0)), || voters(&[&[1, 2, 3]]));
        lease.record_promise(3, leadership(3), begun, Duration::from_secs(9));
        assert_eq!(lease.read_index(), None);
    }
}

#[test]
fn promises_are_asked_for_only_while_reads_want_a_lease() {
    let lease = Lease::new(1, true, None, clock);
    assert!(lease.begin_request(leadership(3)).is_none());
    assert_eq!(lease.read_index(), None);
    assert!(lease.begin_request(leadership(3)).is_some());
    pass(10_001);
    assert!(lease.begin_request(leadership(3)).is_none());
    let forbidden = Lease::new(1, false, None, clock);
    assert_eq!(forbidden.read_index(), None);
    assert!(forbidden.begin_request(leadership(3)).is_none());
}

const LENGTH: Duration = Duration::from_millis(100);

/// Waits until promises of this length can be given.
async fn recorded(record: &Arc<PromiseRecord>) {
    while !PromiseRecord::covers::<Tokio>(record, LENGTH) {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

#[tokio::test]
async fn a_promise_is_kept_and_a_vote_that_has_begun_prevents_it() {
    let directory = tempfile::tempdir().unwrap();
    let disk = Arc::new(RealDisk::new(directory.path()).unwrap());
    let record = Arc::new(PromiseRecord::load(disk).unwrap());
    let promises = Promises::new(LENGTH, true, Arc::clone(&record), Tokio::lease_clock);
    let before = promises.begin_request();
    assert!(promises.give::<Tokio>(leadership(3), before).is_zero(), "the duration is not persisted yet");
    recorded(&record).await;
    promises.wait_to_vote::<Tokio>().await;
    assert!(promises.give::<Tokio>(leadership(3), before).is_zero(), "this node has voted since");
    let begun = Tokio::lease_clock();
    assert_eq!(promises.give::<Tokio>(leadership(3), promises.begin_request()), LENGTH);
    promises.wait_to_vote::<Tokio>().await;
    assert!(Tokio::lease_clock() - begun >= LENGTH, "it voted too early");
}

#[tokio::test]
async fn a_leader_releases_from_its_own_promise_and_from_no_later_one() {
    let directory = tempfile::tempdir().unwrap();
    let record = Arc::new(PromiseRecord::load(Arc::new(RealDisk::new(directory.path()).unwrap())).unwrap());
    recorded(&record).await;
    let long = Promises::new(LENGTH, false, Arc::clone(&record), clock);
    assert_eq!(long.give::<Tokio>(leadership(3), long.begin_request()), LENGTH);
    long.release(leadership(2));
    assert!(long.left().is_some());
    long.release(leadership(3));
    long.wait_to_vote::<Tokio>().await;
    assert!(long.give::<Tokio>(leadership(3), long.begin_request()).is_zero(), "it relinquished its lease");
    assert_eq!(long.give::<Tokio>(leadership(4), long.begin_request()), LENGTH);
}

#[tokio::test]
async fn a_restarted_voter_waits_as_long_as_its_longest_promise() {
    let directory = tempfile::tempdir().unwrap();
    let load = || Arc::new(PromiseRecord::load(Arc::new(RealDisk::new(directory.path()).unwrap())).unwrap());
    assert_eq!(load().longest(), Duration::ZERO);
    recorded(&load()).await;
    let record = load();
    assert_eq!(record.longest(), LENGTH);
    // Leases may have been disabled since.
    let again = Promises::new(Duration::ZERO, true, Arc::clone(&record), clock);
    assert_eq!(again.left(), Some(LENGTH));
    let new_group = Promises::new(Duration::ZERO, false, record, clock);
    assert_eq!(new_group.left(), None);
    std::fs::write(directory.path().join("PROMISES"), "SAMYPROM").unwrap();
    assert!(PromiseRecord::load(Arc::new(RealDisk::new(directory.path()).unwrap())).is_err());
}
