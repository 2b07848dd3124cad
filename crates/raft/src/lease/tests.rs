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

fn advance_clock(ms: u64) {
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
fn leader_lease(sets: &[&[MemberId]]) -> Lease {
    let lease = Lease::new(1, true, Some(leadership(3)), clock);
    assert_eq!(lease.read_index(), None, "there is no lease before there is a leader");
    lease.become_leader(leadership(3), 10, Some(id(1, 0)), || voters(sets));
    lease
}

/// Simulates a member's promise in response to a request sent now.
fn promise(lease: &Lease, from: MemberId) {
    let sent_at = lease.begin_request(leadership(3)).unwrap();
    lease.record_promise(from, leadership(3), sent_at, Duration::from_millis(110));
}

#[test]
fn a_lease_expires_with_the_promises_of_a_majority() {
    let lease = leader_lease(&[&[1, 2, 3, 4, 5]]);
    promise(&lease, 2);
    assert_eq!(lease.read_index(), None, "two of five are not a majority");
    advance_clock(50);
    promise(&lease, 3);
    assert_eq!(lease.read_index(), Some(10));
    advance_clock(49);
    assert_eq!(lease.read_index(), Some(10));
    advance_clock(1);
    assert_eq!(lease.read_index(), None, "node 2 is bound for 110 ms on its clock, which may be 100 ms here");
    promise(&lease, 4);
    lease.record_commit_sent(17);
    assert_eq!(lease.read_index(), Some(17), "others may have seen that entry");
}

#[test]
fn a_joint_configuration_needs_both_majorities() {
    let lease = leader_lease(&[&[1, 2, 3], &[1, 4, 5]]);
    promise(&lease, 2);
    assert_eq!(lease.read_index(), None);
    promise(&lease, 5);
    assert_eq!(lease.read_index(), Some(10));
    lease.record_membership(id(3, 12));
    assert_eq!(lease.read_index(), None, "another membership counts from now on");
    lease.become_leader(leadership(3), 12, Some(id(3, 11)), || voters(&[&[1, 2, 3]]));
    promise(&lease, 2);
    assert_eq!(lease.read_index(), None, "the caller did not know the newest membership");
    lease.become_leader(leadership(3), 12, Some(id(3, 12)), || voters(&[&[1, 4, 5]]));
    promise(&lease, 2);
    assert_eq!(lease.read_index(), Some(10), "node 5 is still bound");
}

#[test]
fn a_non_voting_leader_does_not_count_itself() {
    let lease = leader_lease(&[&[2, 3]]);
    promise(&lease, 2);
    assert_eq!(lease.read_index(), None);
    promise(&lease, 3);
    assert_eq!(lease.read_index(), Some(10));
}

#[test]
fn a_lease_ends_on_a_new_vote_or_when_relinquished() {
    let endings: [fn(&Lease); 2] =
        [|lease| lease.record_vote(leadership(4)), |lease| lease.relinquish(leadership(3))];
    for end in endings {
        let lease = leader_lease(&[&[1, 2, 3]]);
        promise(&lease, 2);
        assert_eq!(lease.read_index(), Some(10));
        let sent_at = lease.begin_request(leadership(3)).unwrap();
        end(&lease);
        assert_eq!(lease.read_index(), None);
        // Late promises are ignored.
        lease.record_promise(3, leadership(3), sent_at, Duration::from_secs(9));
        lease.become_leader(leadership(3), 10, Some(id(1, 0)), || voters(&[&[1, 2, 3]]));
        lease.record_promise(3, leadership(3), sent_at, Duration::from_secs(9));
        assert_eq!(lease.read_index(), None);
    }
}

#[test]
fn promises_are_requested_only_on_demand() {
    let lease = Lease::new(1, true, None, clock);
    assert!(lease.begin_request(leadership(3)).is_none());
    assert_eq!(lease.read_index(), None);
    assert!(lease.begin_request(leadership(3)).is_some());
    advance_clock(10_001);
    assert!(lease.begin_request(leadership(3)).is_none());
    let disabled = Lease::new(1, false, None, clock);
    assert_eq!(disabled.read_index(), None);
    assert!(disabled.begin_request(leadership(3)).is_none());
}

const DURATION: Duration = Duration::from_millis(100);

/// Waits until promises of this duration can be granted.
async fn wait_until_persisted(record: &Arc<PromiseRecord>) {
    while !PromiseRecord::covers::<Tokio>(record, DURATION) {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

#[tokio::test]
async fn a_promise_delays_votes_and_a_vote_prevents_a_promise() {
    let directory = tempfile::tempdir().unwrap();
    let disk = Arc::new(RealDisk::new(directory.path()).unwrap());
    let record = Arc::new(PromiseRecord::load(disk).unwrap());
    let promises = Promises::new(DURATION, true, Arc::clone(&record), Tokio::lease_clock);
    let before = promises.begin_request();
    assert!(promises.grant::<Tokio>(leadership(3), before).is_zero(), "the duration is not persisted yet");
    wait_until_persisted(&record).await;
    promises.wait_to_vote::<Tokio>().await;
    assert!(promises.grant::<Tokio>(leadership(3), before).is_zero(), "this node has voted since");
    let sent_at = Tokio::lease_clock();
    assert_eq!(promises.grant::<Tokio>(leadership(3), promises.begin_request()), DURATION);
    promises.wait_to_vote::<Tokio>().await;
    assert!(Tokio::lease_clock() - sent_at >= DURATION, "it voted too early");
}

#[tokio::test]
async fn a_leader_cannot_release_a_promise_to_a_later_leader() {
    let directory = tempfile::tempdir().unwrap();
    let record = Arc::new(PromiseRecord::load(Arc::new(RealDisk::new(directory.path()).unwrap())).unwrap());
    wait_until_persisted(&record).await;
    let promises = Promises::new(DURATION, false, Arc::clone(&record), clock);
    assert_eq!(promises.grant::<Tokio>(leadership(3), promises.begin_request()), DURATION);
    promises.release(leadership(2));
    assert!(promises.remaining().is_some());
    promises.release(leadership(3));
    promises.wait_to_vote::<Tokio>().await;
    assert!(
        promises.grant::<Tokio>(leadership(3), promises.begin_request()).is_zero(),
        "it relinquished its lease"
    );
    assert_eq!(promises.grant::<Tokio>(leadership(4), promises.begin_request()), DURATION);
}

#[tokio::test]
async fn a_restarted_voter_waits_as_long_as_its_longest_promise() {
    let directory = tempfile::tempdir().unwrap();
    let load = || Arc::new(PromiseRecord::load(Arc::new(RealDisk::new(directory.path()).unwrap())).unwrap());
    assert_eq!(load().longest(), Duration::ZERO);
    wait_until_persisted(&load()).await;
    let record = load();
    assert_eq!(record.longest(), DURATION);
    // Leases may have been disabled since.
    let restarted = Promises::new(Duration::ZERO, true, Arc::clone(&record), clock);
    assert_eq!(restarted.remaining(), Some(DURATION));
    let new_group = Promises::new(Duration::ZERO, false, record, clock);
    assert_eq!(new_group.remaining(), None);
    std::fs::write(directory.path().join("PROMISES"), "SAMYPROM").unwrap();
    assert!(PromiseRecord::load(Arc::new(RealDisk::new(directory.path()).unwrap())).is_err());
}
