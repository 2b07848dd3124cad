//! A statement panic fails only that statement, and the writer reopens after an internal panic. Reported
//! outcomes stay accurate.

use samyama_api::codes;

use super::*;

fn error_code(reply: Reply) -> &'static str {
    match reply {
        Reply::Response(response) => response.outcome.err().map_or("done", |error| error.code),
        Reply::Duplicate(_) | Reply::Rejected(_) => panic!("a panic becomes a statement error"),
    }
}

/// Panics after partially modifying the draft.
fn panic_midway(draft: &mut Draft) -> Result<WriteResult, Failed> {
    apply_effects(draft, ReadSet::default(), vec![create(draft.next_node_id(), 1)])?;
    panic!("injected statement panic")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_statement_panic_changes_nothing_and_the_writer_continues() {
    let fixture = Fixture::new(1).await;
    let (before, epochs) = (fixture.replica.published().view.fingerprint(), epochs(&fixture));
    for _ in 0..3 {
        assert_eq!(error_code(fixture.write(panic_midway).await), codes::UNKNOWN_ERROR);
    }
    assert_eq!(fixture.replica.published().view.fingerprint(), before);
    expect_response(fixture.write(increment(0)).await);
    assert_eq!((fixture.counter(0), epochs_since(&fixture, epochs)), (1, 0));
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn pool_panics_are_handled_like_inline_panics() {
    let fixture = Fixture::new(1).await;
    let statement = timed_statement(Box::new(|draft, budget| match budget {
        Some(_) => Err(failed(ErrorKind::BudgetExceeded, "too long")),
        None => panic_midway(draft),
    }));
    assert_eq!(error_code(fixture.writer.run(JobKind::Write { statement }).await), codes::UNKNOWN_ERROR);
    expect_response(fixture.write(increment(0)).await);
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_statement_panic_releases_locks() {
    let fixture = Arc::new(Fixture::new(1).await);
    let transaction = fixture.exec(None, increment(0)).await.expect("no conflict");
    // This write waits for the lock that the transaction holds.
    let other = tokio::spawn({
        let fixture = Arc::clone(&fixture);
        async move { fixture.write(increment(0)).await }
    });
    tokio::task::yield_now().await;
    let job = JobKind::Run { statement: statement(panic_midway), transaction: Some(transaction) };
    let ended = expect_response(fixture.writer.run(job).await);
    assert!(ended.outcome.is_err() && ended.transaction.is_none());
    expect_response(other.await.expect("task completes"));
    assert_eq!(fixture.counter(0), 1, "only the other one");
    fixture.check_replica();
}

fn epochs(fixture: &Fixture) -> u64 {
    fixture.writer.metrics.epochs.load(std::sync::atomic::Ordering::Relaxed)
}

fn epochs_since(fixture: &Fixture, before: u64) -> u64 {
    epochs(fixture) - before
}

/// The writer's own code panics around a proposal: once before the log has the entry, and once after.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn the_writer_reopens_after_a_panic_and_reports_an_unknown_outcome() {
    for (behavior, count) in [(ProposalScript::Panic, 0), (ProposalScript::AcceptAndPanic, 1)] {
        let fixture = Fixture::new(2).await;
        let (before, transaction) =
            (epochs(&fixture), fixture.exec(None, increment(1)).await.expect("no conflict"));
        fixture.next(&[behavior]);
        let reply = fixture.write(increment(0)).await;
        assert!(matches!(reply, Reply::Rejected(Rejection::Unknown)), "{behavior:?}");
        expect_response(fixture.write(increment(0)).await);
        assert_eq!((fixture.counter(0), epochs_since(&fixture, before)), (count + 1, 1), "{behavior:?}");
        let rejection = fixture.commit(transaction).await.expect_err("its base was discarded");
        assert_eq!(rejection, Rejection::SnapshotLost);
        fixture.check_replica();
    }
}

/// The writer panics on every attempt and must eventually stop.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn repeated_panics_stop_the_writer() {
    let fixture = Fixture::new(1).await;
    for _ in 0..=crate::limits::WRITER_PANICS_MAX {
        // The empty entry between two epochs is accepted.
        fixture.next(&[ProposalScript::Panic, ProposalScript::Accept]);
        assert!(matches!(fixture.write(increment(0)).await, Reply::Rejected(_)));
    }
    let before = epochs(&fixture);
    assert!(matches!(fixture.write(increment(0)).await, Reply::Rejected(_)), "its task has ended");
    assert_eq!(epochs_since(&fixture, before), 0);
}
