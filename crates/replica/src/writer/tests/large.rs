//! Multipart entries and the limit on uncommitted data.

use super::*;
use crate::limits::{ENTRIES_IN_FLIGHT_MAX, PART_BYTES_MAX, WRITER_WAIT_MAX};

/// Returns a statement whose effects span at least `parts` log records.
fn create_many(parts: usize) -> impl Fn(&mut Draft) -> Result<WriteResult, Failed> + Send + Sync + 'static {
    move |draft| {
        let text = Value::from("x".repeat(10_000));
        let first = draft.next_node_id().0;
        let create = |id| Effect::CreateNode {
            id: NodeId(id),
            labels: vec![LABEL],
            properties: vec![(KEY, text.clone())],
        };
        let nodes = (parts * PART_BYTES_MAX / 10_000) as u64;
        apply_effects(draft, ReadSet::default(), (first..first + nodes).map(create).collect())
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_large_transaction_applies_atomically_and_in_order() {
    let fixture = Arc::new(Fixture::new(1).await);
    let before = fixture.log.state.lock().committed.len();
    let mut writers = Vec::new();
    for large in [false, true, false] {
        let fixture = Arc::clone(&fixture);
        writers.push(tokio::spawn(async move {
            if large { fixture.write(create_many(20)).await } else { fixture.write(increment(0)).await }
        }));
    }
    for writer in writers {
        let index = expect_response(writer.await.expect("task completes")).index;
        assert!(
            index <= fixture.replica.published().index,
            "a response arrived before its index was applied"
        );
    }
    let committed = fixture.log.state.lock().committed[before..].to_vec();
    assert!(committed.len() >= 20, "{} entries", committed.len());
    assert!(committed.iter().all(|entry| entry.payload.len() < PART_BYTES_MAX + 100));
    assert_eq!(fixture.counter(0), 2);
    assert!(fixture.replica.published().view.node_count() > 1_500);
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_large_transaction_is_all_or_nothing_whichever_part_fails() {
    for behavior in [ProposalScript::Reject, ProposalScript::Lose] {
        for at in [0, 1, 5, 10, 19, 20] {
            let fixture = Arc::new(Fixture::new(0).await);
            let behaviors =
                std::iter::repeat_n(ProposalScript::Accept, at).chain([behavior]).collect::<Vec<_>>();
            fixture.next(&behaviors);
            if behavior == ProposalScript::Lose {
                // The log appends nothing after the lost part.
                fixture.set_default(ProposalScript::RejectNotLeader);
            }
            let write = tokio::spawn({
                let fixture = Arc::clone(&fixture);
                async move { fixture.write(create_many(20)).await }
            });
            if behavior == ProposalScript::Lose {
                fixture.wait_until("a part to be lost", |log| log.lost.len() == 1).await;
                assert_eq!(
                    fixture.replica.published().view.node_count(),
                    0,
                    "partial effects are visible after losing part {at}"
                );
                fixture.set_default(ProposalScript::Accept);
                // Whether the lost part was committed matters only if it is the last one.
                fixture.elect(2, Some(true));
            }
            expect_response(write.await.expect("task completes"));
            let nodes = (20 * PART_BYTES_MAX / 10_000) as u64;
            assert_eq!(
                fixture.replica.published().view.node_count(),
                nodes,
                "part {at} failed: must apply exactly once"
            );
            fixture.check_replica();
        }
    }
}

/// Writes a large transaction, as one auto-commit write or with BEGIN and COMMIT.
pub(super) async fn write_large(fixture: &Fixture, explicit: bool) -> Result<(), Rejection> {
    if explicit {
        let transaction = fixture.exec(None, create_many(20)).await?;
        return fixture.commit(transaction).await;
    }
    match fixture.write(create_many(20)).await {
        Reply::Response(_) => Ok(()),
        Reply::Rejected(rejection) => Err(rejection),
        Reply::Duplicate(_) => panic!("it has no key"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_full_disk_rejects_a_partly_proposed_transaction() {
    for at in [0, 1, 5, 10, 19, 20] {
        for explicit in [false, true] {
            let fixture = Arc::new(Fixture::new(1).await);
            fixture.next(&vec![ProposalScript::Accept; at]);
            fixture.set_default(ProposalScript::RejectNoSpace);
            let mut small = Vec::new();
            let large = {
                let fixture = Arc::clone(&fixture);
                tokio::spawn(async move { write_large(&fixture, explicit).await })
            };
            for _ in 0..3 {
                let fixture = Arc::clone(&fixture);
                small.push(tokio::spawn(async move { fixture.write(increment(0)).await }));
            }
            let reported = tokio::time::timeout(Duration::from_secs(20), large);
            let reported =
                reported.await.unwrap_or_else(|_| panic!("part {at}: no response")).expect("task completes");
            assert!(matches!(reported, Err(Rejection::NoSpace(_))), "part {at}: {reported:?}");
            let mut incremented = 0;
            for writer in small {
                match writer.await.expect("task completes") {
                    Reply::Response(_) => incremented += 1,
                    Reply::Rejected(Rejection::NoSpace(_)) => {}
                    Reply::Rejected(other) => panic!("part {at}: another writer got {other:?}"),
                    Reply::Duplicate(_) => panic!("it has no key"),
                }
            }
            fixture.set_default(ProposalScript::Accept);
            expect_response(fixture.write(increment(0)).await);
            assert_eq!(fixture.counter(0), incremented + 1, "part {at}: other clients got accurate outcomes");
            assert_eq!(fixture.replica.published().view.node_count(), 1, "part {at}: nothing was applied");
            write_large(&fixture, explicit).await.expect("disk space is available");
            fixture.check_replica();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_briefly_full_disk_gives_a_definite_outcome() {
    for at in [0, 1, 5, 10, 19, 20] {
        for explicit in [false, true] {
            let fixture = Fixture::new(1).await;
            fixture.next(&vec![ProposalScript::Accept; at]);
            fixture.next(&[ProposalScript::RejectNoSpace]);
            let reported = write_large(&fixture, explicit).await;
            let is_dropped = async {
                while fixture.replica.has_partial_entry.load(std::sync::atomic::Ordering::Relaxed) {
                    tokio::time::sleep(Duration::from_millis(5)).await;
                }
            };
            let is_dropped = tokio::time::timeout(Duration::from_secs(20), is_dropped).await.is_ok();
            assert!(is_dropped, "part {at}: the parts wait for another write");
            expect_response(fixture.write(increment(0)).await);
            let nodes = if reported.is_ok() { (20 * PART_BYTES_MAX / 10_000) as u64 } else { 0 };
            assert_eq!(
                fixture.replica.published().view.node_count(),
                1 + nodes,
                "part {at}: the client got {reported:?}"
            );
            fixture.check_replica();
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn uncommitted_bytes_are_bounded() {
    let fixture = Arc::new(Fixture::with_uncommitted_max(1, 50_000).await);
    fixture.set_default(ProposalScript::Hold);
    let text = |draft: &mut Draft| {
        let properties = vec![(KEY, Value::from("x".repeat(20_000)))];
        let effect = Effect::CreateNode { id: draft.next_node_id(), labels: vec![LABEL], properties };
        apply_effects(draft, ReadSet::default(), vec![effect])
    };
    let mut writers = Vec::new();
    for _ in 0..20 {
        let fixture = Arc::clone(&fixture);
        writers.push(tokio::spawn(async move { fixture.write(text).await }));
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    let held: usize = fixture.log.state.lock().held.iter().map(|(payload, _)| payload.len()).sum();
    assert!(
        (50_000..80_000).contains(&held),
        "{held} bytes are held, and no more than one statement above the bound"
    );
    assert!(fixture.log.state.lock().held.len() < ENTRIES_IN_FLIGHT_MAX);
    fixture.set_default(ProposalScript::Accept);
    fixture.release();
    for writer in writers {
        expect_response(writer.await.expect("task completes"));
    }
    assert_eq!(fixture.replica.published().view.node_count(), 21);
    fixture.check_replica();
}

#[tokio::test]
async fn queued_jobs_time_out() {
    let mut core = core::Core::new(ReplicaState::new(), Arc::default());
    let late = JobKind::Write { statement: statement(increment(0)) };
    let (job, mut reply) = job::Job::new(late);
    core.push(job);
    let now = Instant::now();
    core.tick(now);
    core.tick(now + WRITER_WAIT_MAX - Duration::from_secs(1));
    assert!(reply.try_recv().is_err(), "not timed out yet");
    core.tick(now + WRITER_WAIT_MAX + Duration::from_secs(1));
    assert!(matches!(reply.try_recv(), Ok(Reply::Rejected(Rejection::QueueTimeout))));
    assert!(!core.has_work(), "the job was dropped");
}
