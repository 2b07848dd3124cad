//! A partitioned leader responds to its clients even though its proposals never resolve.

use super::*;
use crate::limits::{LEADER_WAIT, WRITER_TICK};

/// Returns a fixture with a partitioned leader, and the client of a newly proposed increment.
async fn partitioned_leader() -> (Arc<Fixture>, tokio::task::JoinHandle<Reply>) {
    let fixture = Arc::new(Fixture::new(2).await);
    fixture.set_default(ProposalScript::Hold);
    let first = spawn_job(&fixture, JobKind::Write { statement: statement(increment(0)) });
    fixture.wait_until("it to be proposed", |log| log.held.len() == 1).await;
    (fixture, first)
}

fn spawn_job(fixture: &Arc<Fixture>, kind: JobKind) -> tokio::task::JoinHandle<Reply> {
    let fixture = Arc::clone(fixture);
    tokio::spawn(async move { fixture.writer.run(kind).await })
}

async fn expect_rejection(client: tokio::task::JoinHandle<Reply>) -> Rejection {
    match client.await.expect("task completes") {
        Reply::Rejected(rejection) => rejection,
        Reply::Response(_) | Reply::Duplicate(_) => panic!("nothing was committed yet"),
    }
}

/// After the partition heals, checks that the writer reopens on the resolved state and accepts writes.
async fn assert_recovers(fixture: &Fixture, counts: (i64, i64)) {
    fixture.set_default(ProposalScript::Accept);
    for node in [0, 1] {
        assert!(matches!(fixture.write(increment(node)).await, Reply::Response(_)));
    }
    assert_eq!((fixture.counter(0), fixture.counter(1)), (counts.0 + 1, counts.1 + 1));
    fixture.check_replica();
}

#[tokio::test(start_paused = true)]
async fn a_commit_timeout_reports_an_unknown_outcome() {
    let (fixture, first) = partitioned_leader().await;
    let started = tokio::time::Instant::now();
    assert_eq!(expect_rejection(first).await, Rejection::Unknown);
    let waited = started.elapsed();
    assert!(waited <= COMMIT_TIMEOUT + 2 * WRITER_TICK, "{waited:?}");
    // No other write runs while the outcome is unknown, but none waits forever.
    let started = tokio::time::Instant::now();
    assert!(matches!(fixture.write(increment(1)).await, Reply::Rejected(Rejection::NotLeader)));
    let waited = started.elapsed();
    assert!(waited <= LEADER_WAIT + 2 * WRITER_TICK, "{waited:?}");
    assert_eq!(fixture.log.state.lock().held.len(), 1, "nothing was proposed on top of it");
    // The entry eventually commits.
    fixture.release();
    assert_recovers(&fixture, (1, 0)).await;
}

#[tokio::test(start_paused = true)]
async fn a_timed_out_entry_may_be_lost() {
    let (fixture, first) = partitioned_leader().await;
    assert_eq!(expect_rejection(first).await, Rejection::Unknown);
    fixture.elect(2, Some(false));
    assert_recovers(&fixture, (0, 0)).await;
}

#[tokio::test(start_paused = true)]
async fn a_timed_out_entry_may_commit_under_a_later_leader() {
    let (fixture, first) = partitioned_leader().await;
    assert_eq!(expect_rejection(first).await, Rejection::Unknown);
    fixture.elect(2, Some(true));
    assert_recovers(&fixture, (1, 0)).await;
}

/// The proposal is unresolved, but an applied entry from a later leader determines the transaction's outcome.
#[tokio::test(start_paused = true)]
async fn an_outcome_known_at_the_timeout_is_reported() {
    for is_committed in [true, false] {
        let (fixture, first) = partitioned_leader().await;
        {
            let mut state = fixture.log.state.lock();
            if is_committed {
                let payload = state.held[0].0.clone();
                state.commit(payload);
            }
            state.leader = Leadership { term: 2, node: 1 };
            state.commit(Bytes::new());
        }
        fixture.log.ready.send_replace(None);
        tokio::time::sleep(COMMIT_TIMEOUT + WRITER_TICK).await;
        let reported = first.await.expect("task completes");
        match is_committed {
            true => assert!(expect_response(reported).is_leader_confirmed),
            // The writer would rerun it, but there is no leader.
            false => assert!(matches!(reported, Reply::Rejected(Rejection::NotLeader))),
        }
        assert_eq!(fixture.counter(0), i64::from(is_committed));
    }
}

/// A COMMIT has an unknown outcome, like a write. A transaction that never sent COMMIT is aborted and its
/// locks are released.
#[tokio::test(start_paused = true)]
async fn open_transactions_abort_with_their_epoch() {
    let fixture = Arc::new(Fixture::new(2).await);
    let committing = fixture.exec(None, increment(0)).await.expect("runs");
    let open = fixture.exec(None, increment(1)).await.expect("runs");
    fixture.set_default(ProposalScript::Hold);
    let commit = spawn_job(&fixture, JobKind::Commit { transaction: committing, forward: None });
    fixture.wait_until("it to be proposed", |log| log.held.len() == 1).await;
    let job =
        spawn_job(&fixture, JobKind::Run { statement: statement(increment(1)), transaction: Some(open) });
    assert_eq!(expect_rejection(commit).await, Rejection::Unknown);
    assert_eq!(expect_rejection(job).await, Rejection::SnapshotLost);
    fixture.release();
    assert_recovers(&fixture, (1, 0)).await;
}

/// A rejection is final regardless of earlier proposals.
#[tokio::test(start_paused = true)]
async fn a_rejection_does_not_wait_for_earlier_proposals() {
    let (fixture, first) = partitioned_leader().await;
    fixture.set_default(ProposalScript::Reject);
    let started = tokio::time::Instant::now();
    let second = spawn_job(&fixture, JobKind::Write { statement: statement(increment(1)) });
    assert_eq!(expect_rejection(second).await, Rejection::NotLeader);
    assert!(started.elapsed() < COMMIT_TIMEOUT);
    assert!(!first.is_finished(), "the first may still commit");
    fixture.release();
    assert!(expect_response(first.await.expect("task completes")).is_leader_confirmed);
    assert_recovers(&fixture, (1, 0)).await;
}

/// Some parts of a large entry are in flight, but not the last one. An entry takes effect with its last part,
/// so this one never does.
#[tokio::test(start_paused = true)]
async fn in_flight_parts_time_out() {
    for explicit in [false, true] {
        let fixture = Arc::new(Fixture::new(2).await);
        fixture.set_default(ProposalScript::Hold);
        let queued = async {
            fixture
                .wait_until("the first parts", |log| log.held.len() == crate::limits::PARTS_IN_FLIGHT_MAX)
                .await;
            expect_rejection(spawn_job(&fixture, JobKind::Write { statement: statement(increment(0)) })).await
        };
        let outcomes = tokio::join!(super::large::write_large(&fixture, explicit), queued);
        assert_eq!(outcomes, (Err(Rejection::ReplicationTimeout), Rejection::NotLeader));
        fixture.release();
        assert_recovers(&fixture, (0, 0)).await;
    }
}

/// Process pauses do not count, because the writer could not have received an outcome.
#[test]
fn process_pauses_do_not_count_toward_the_timeout() {
    use super::super::in_flight::InFlight;
    let epoch = crate::entry::WriterEpoch { leader: Leadership { term: 1, node: 1 }, opened_at: 1 };
    let header = crate::entry::EntryHeader { epoch, first: 1, count: 1, has_keys: false, parts: 1 };
    let start = Instant::now();
    let mut in_flight = InFlight::new(start);
    in_flight.push(header, 1, Vec::new(), Box::pin(std::future::pending()), start);
    let woken = start + Duration::from_secs(3_600);
    assert!(in_flight.tick(woken, COMMIT_TIMEOUT).is_empty());
    let mut now = woken;
    while now < woken + COMMIT_TIMEOUT {
        now += WRITER_TICK;
        if !in_flight.tick(now, COMMIT_TIMEOUT).is_empty() {
            break;
        }
    }
    assert!(now > woken + COMMIT_TIMEOUT - 5 * WRITER_TICK, "{:?}", now - woken);
    assert!(now < woken + COMMIT_TIMEOUT, "the entry eventually times out");
}
