//! A statement panic fails only that statement, and the writer reopens after an internal panic. Reported
//! outcomes stay accurate.

use samyama_api::codes;

use super::*;

fn code_of(reply: Reply) -> &'static str {
    match reply {
        Reply::Answer(answer) => answer.outcome.err().map_or("done", |error| error.code),
        Reply::Repeated(_) | Reply::Refused(_) => panic!("a panic of a statement is its own outcome"),
    }
}

/// Panics after partially modifying the draft.
fn broken(draft: &mut Draft) -> Result<WriteResult, Failed> {
    done(draft, ReadSet::default(), vec![create(draft.next_node_id(), 1)])?;
    panic!("on purpose, in a statement")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_statement_that_panics_changes_nothing_and_the_writer_goes_on() {
    let bench = Bench::new(1).await;
    let (before, epochs) = (bench.replica.published().view.fingerprint(), epochs(&bench));
    for _ in 0..3 {
        assert_eq!(code_of(bench.write(broken).await), codes::UNKNOWN_ERROR);
    }
    assert_eq!(bench.replica.published().view.fingerprint(), before);
    answer(bench.write(increment(0)).await);
    assert_eq!((bench.counter(0), epochs_since(&bench, epochs)), (1, 0));
    bench.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn what_panics_on_the_pool_ends_like_what_panics_on_the_writer() {
    let bench = Bench::new(1).await;
    let statement = timed_statement(Box::new(|draft, budget| match budget {
        Some(_) => Err(failed(ErrorKind::BudgetSpent, "too long")),
        None => broken(draft),
    }));
    assert_eq!(code_of(bench.writer.run(JobKind::Write { statement }).await), codes::UNKNOWN_ERROR);
    answer(bench.write(increment(0)).await);
    bench.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_transaction_whose_statement_panics_gives_back_what_it_held() {
    let bench = Arc::new(Bench::new(1).await);
    let transaction = bench.step(None, increment(0)).await.expect("alone");
    // This write waits for the lock that the transaction holds.
    let other = tokio::spawn({
        let bench = Arc::clone(&bench);
        async move { bench.write(increment(0)).await }
    });
    tokio::task::yield_now().await;
    let step = JobKind::Step { statement: statement(broken), transaction: Some(transaction) };
    let ended = answer(bench.writer.run(step).await);
    assert!(ended.outcome.is_err() && ended.transaction.is_none());
    answer(other.await.expect("ends"));
    assert_eq!(bench.counter(0), 1, "only the other one");
    bench.check_replica();
}

fn epochs(bench: &Bench) -> u64 {
    bench.writer.metrics.epochs.load(std::sync::atomic::Ordering::Relaxed)
}

fn epochs_since(bench: &Bench, before: u64) -> u64 {
    epochs(bench) - before
}

/// The writer's own code panics around a proposal: once before the log has the entry, and once after.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_writer_that_panics_opens_again_and_says_that_it_does_not_know() {
    for (fortune, count) in [(Fortune::Panic, 0), (Fortune::AcceptAndPanic, 1)] {
        let bench = Bench::new(2).await;
        let (before, transaction) = (epochs(&bench), bench.step(None, increment(1)).await.expect("alone"));
        bench.next(&[fortune]);
        let reply = bench.write(increment(0)).await;
        assert!(matches!(reply, Reply::Refused(Refusal::Unknown)), "{fortune:?}");
        answer(bench.write(increment(0)).await);
        assert_eq!((bench.counter(0), epochs_since(&bench, before)), (count + 1, 1), "{fortune:?}");
        let refusal = bench.commit(transaction).await.expect_err("the head that it rests on is gone");
        assert_eq!(refusal, Refusal::LostBase);
        bench.check_replica();
    }
}

/// The writer panics on every attempt and must eventually stop.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_writer_that_only_panics_gives_up() {
    let bench = Bench::new(1).await;
    for _ in 0..=crate::limits::WRITER_PANICS_MAX {
        // The empty entry between two epochs is accepted.
        bench.next(&[Fortune::Panic, Fortune::Accept]);
        assert!(matches!(bench.write(increment(0)).await, Reply::Refused(_)));
    }
    let before = epochs(&bench);
    assert!(matches!(bench.write(increment(0)).await, Reply::Refused(_)), "its task has ended");
    assert_eq!(epochs_since(&bench, before), 0);
}
