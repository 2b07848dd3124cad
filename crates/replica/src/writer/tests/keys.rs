//! A keyed transaction takes effect exactly once across retries and failures.

use super::*;
use crate::keys::ForwardKey;
use crate::stored_results;

fn forward_key(sequence: u64) -> ForwardKey {
    ForwardKey { node: 2, incarnation: 7, sequence, low_watermark: 0 }
}

fn forwarded(sequence: u64) -> TransactionKeys {
    TransactionKeys { forward: Some(forward_key(sequence)), client: None }
}

fn client_keys(key: &str) -> TransactionKeys {
    TransactionKeys { forward: None, client: Some(Arc::from(key)) }
}

/// Returns a statement that runs a script under these keys, with this digest.
fn keyed_statement(
    script: impl Fn(&mut Draft) -> Result<WriteResult, Failed> + Send + Sync + 'static,
    keys: TransactionKeys,
    digest: u128,
) -> Arc<Statement> {
    let claims_key = keys.client.is_some();
    let script: Script = Box::new(move |draft, _| script(draft));
    Arc::new(Statement { keys, claims_key, digest, ..plain_statement(script) })
}

fn write(fixture: &Arc<Fixture>, statement: Arc<Statement>) -> tokio::task::JoinHandle<Reply> {
    let fixture = Arc::clone(fixture);
    tokio::spawn(async move { fixture.writer.run(JobKind::Write { statement }).await })
}

/// `SET n.k = n.k + 1 RETURN n.k`.
fn increment_returning(
    node: u64,
) -> impl Fn(&mut Draft) -> Result<WriteResult, Failed> + Send + Sync + 'static {
    move |draft| {
        let mut result = increment(node)(draft)?;
        let values = vec![Value::Integer(integer(draft, NodeId(node)))];
        result.rows = vec![samyama_exec::Batch { width: 1, values, rows: 1, ..Default::default() }];
        result.counters.properties_set = 1;
        Ok(result)
    }
}

/// Returns the integer and statement digest of a replayed result.
fn replayed_value(reply: Reply) -> (i64, u128) {
    let Reply::Duplicate(applied) = reply else { panic!("expected a replay") };
    let stored_results = stored_results::read(&applied.stored_results).expect("valid encoding");
    let [stored] = stored_results.as_slice() else { panic!("expected one statement") };
    assert_eq!(stored.counters.properties_set, 1);
    match stored.rows.as_ref().map(|rows| rows.values.as_slice()) {
        Some([Value::Integer(integer)]) => (*integer, stored.digest),
        other => panic!("unexpected rows: {other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_duplicate_key_replays_the_result() {
    let fixture = Arc::new(Fixture::new(1).await);
    for keys in [forwarded(1), client_keys("order 7")] {
        let before = fixture.counter(0);
        let first = expect_response(
            write(&fixture, keyed_statement(increment_returning(0), keys.clone(), 5))
                .await
                .expect("task completes"),
        );
        assert!(first.outcome.is_ok());
        expect_response(fixture.write(increment(0)).await);
        for _ in 0..3 {
            let retried = write(&fixture, keyed_statement(increment_returning(0), keys.clone(), 6))
                .await
                .expect("task completes");
            assert_eq!(replayed_value(retried), (before + 1, 5), "the original value and digest");
        }
        assert_eq!(fixture.counter(0), before + 2, "nothing was executed");
    }
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn concurrent_attempts_apply_once() {
    let fixture = Arc::new(Fixture::new(1).await);
    fixture.set_default(ProposalScript::Hold);
    let first = write(&fixture, keyed_statement(increment_returning(0), forwarded(1), 0));
    fixture.wait_until("the first to be proposed", |log| log.held.len() == 1).await;
    let second = write(&fixture, keyed_statement(increment_returning(0), forwarded(1), 0));
    tokio::time::sleep(Duration::from_millis(50)).await;
    assert!(!second.is_finished(), "the first outcome is unknown");
    fixture.set_default(ProposalScript::Accept);
    fixture.release();
    assert!(matches!(first.await.expect("task completes"), Reply::Response(_)));
    assert_eq!(replayed_value(second.await.expect("task completes")).0, 1);
    assert_eq!(fixture.counter(0), 1);
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_retry_after_failover_applies_once() {
    for committed in [true, false] {
        let fixture = Arc::new(Fixture::new(1).await);
        fixture.next(&[ProposalScript::Lose]);
        // This client disconnects before the response.
        write(&fixture, keyed_statement(increment_returning(0), forwarded(1), 0)).abort();
        let first = write(&fixture, keyed_statement(increment_returning(0), forwarded(1), 0));
        fixture.wait_until("the proposal to be lost", |log| log.lost.len() == 1).await;
        first.abort();
        fixture.elect(2, Some(committed));
        let retried = write(&fixture, keyed_statement(increment_returning(0), forwarded(1), 0))
            .await
            .expect("task completes");
        match retried {
            // It was run again, by this attempt or the one before.
            Reply::Response(_) => assert!(!committed, "the lost entry had it already"),
            repeated => assert_eq!(replayed_value(repeated).0, 1),
        }
        assert_eq!(fixture.counter(0), 1, "once, whether the lost entry was committed ({committed}) or not");
        fixture.check_replica();
    }
}

async fn resolve(fixture: &Fixture, sequence: u64) -> Result<bool, Rejection> {
    match fixture.writer.run(JobKind::Resolve { key: forward_key(sequence) }).await {
        Reply::Response(_) => Ok(false),
        Reply::Duplicate(applied) => Ok(!applied.is_abandoned),
        Reply::Rejected(rejection) => Err(rejection),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_resolved_key_cannot_take_effect_later() {
    let fixture = Arc::new(Fixture::new(1).await);
    assert_eq!(resolve(&fixture, 1).await, Ok(false), "the key is unused");
    let late = write(&fixture, keyed_statement(increment(0), forwarded(1), 0)).await.expect("task completes");
    assert!(matches!(late, Reply::Duplicate(applied) if applied.is_abandoned));
    let transaction = fixture.exec(None, increment(0)).await.expect("no conflict");
    let forward = Some(forward_key(1));
    let late = fixture.writer.run(JobKind::Commit { transaction, forward }).await;
    assert!(matches!(late, Reply::Rejected(Rejection::Outdated(_))), "late COMMIT");
    assert_eq!(fixture.counter(0), 0);
    assert_eq!(resolve(&fixture, 1).await, Ok(false), "resolution is idempotent");
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_commit_with_a_lost_response_is_resolved() {
    for (behavior, committed) in
        [(ProposalScript::Accept, true), (ProposalScript::Lose, true), (ProposalScript::Lose, false)]
    {
        let fixture = Arc::new(Fixture::new(1).await);
        let transaction = fixture.exec(None, increment(0)).await.expect("no conflict");
        fixture.next(&[behavior]);
        let commit = tokio::spawn({
            let (fixture, forward) = (Arc::clone(&fixture), Some(forward_key(1)));
            async move { fixture.writer.run(JobKind::Commit { transaction, forward }).await }
        });
        if behavior == ProposalScript::Lose {
            fixture.wait_until("the proposal to be lost", |log| log.lost.len() == 1).await;
            fixture.elect(2, Some(committed));
        } else {
            fixture.wait_until("it to be committed", |log| log.committed.len() >= 3).await;
        }
        assert_eq!(resolve(&fixture, 1).await, Ok(committed));
        assert_eq!(fixture.counter(0), i64::from(committed));
        commit.abort();
        fixture.check_replica();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn keys_below_the_watermark_are_rejected() {
    let fixture = Arc::new(Fixture::new(1).await);
    let key = |incarnation, sequence, low_watermark| TransactionKeys {
        forward: Some(ForwardKey { node: 2, incarnation, sequence, low_watermark }),
        client: None,
    };
    expect_response(
        write(&fixture, keyed_statement(increment(0), key(7, 5, 4), 0)).await.expect("task completes"),
    );
    for late in [key(7, 3, 0), key(6, 9, 0)] {
        let reply = write(&fixture, keyed_statement(increment(0), late, 0)).await.expect("task completes");
        assert!(matches!(reply, Reply::Rejected(Rejection::StaleKey)));
    }
    assert_eq!(fixture.counter(0), 1);
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_no_op_claims_its_idempotency_key() {
    let fixture = Arc::new(Fixture::new(1).await);
    let first =
        write(&fixture, keyed_statement(merge(0), client_keys("k"), 1)).await.expect("task completes");
    let index = expect_response(first).index;
    let retried =
        write(&fixture, keyed_statement(merge(9), client_keys("k"), 2)).await.expect("task completes");
    let Reply::Duplicate(applied) = retried else { panic!("expected a replay") };
    assert_eq!(applied.index, index);
    assert_eq!(fixture.replica.published().view.node_count(), 1);
    // A no-op statement does not claim its forwarding key, because it is safe to rerun.
    let before = fixture.log.state.lock().committed.len();
    expect_response(
        write(&fixture, keyed_statement(merge(0), forwarded(1), 0)).await.expect("task completes"),
    );
    assert_eq!(fixture.log.state.lock().committed.len(), before, "nothing was proposed");
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_failed_statement_leaves_its_key_free() {
    let fixture = Arc::new(Fixture::new(1).await);
    let fails = |_: &mut Draft| Err(failed(ErrorKind::ConstraintViolation, "taken"));
    let reply = write(&fixture, keyed_statement(fails, client_keys("k"), 1)).await.expect("task completes");
    assert!(expect_response(reply).outcome.is_err());
    let reply =
        write(&fixture, keyed_statement(increment(0), client_keys("k"), 1)).await.expect("task completes");
    assert!(expect_response(reply).outcome.is_ok());
    assert_eq!(fixture.counter(0), 1);
}

/// Runs the statements of an explicit transaction with an idempotency key, without its COMMIT.
async fn open(fixture: &Fixture, key: &str, count: u128) -> Result<Box<Transaction>, Reply> {
    let mut transaction = None;
    for digest in 0..count {
        let statement = keyed_statement(increment_returning(0), client_keys(key), digest);
        match fixture.writer.run(JobKind::Run { statement, transaction }).await {
            Reply::Response(response) => transaction = response.transaction,
            other => return Err(other),
        }
    }
    Ok(transaction.expect("at least one statement"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_keyed_transaction_replays_each_result() {
    let fixture = Fixture::new(1).await;
    let transaction = open(&fixture, "k", 3).await.ok().expect("unused key");
    fixture.commit(transaction).await.expect("no conflict");
    assert_eq!(fixture.counter(0), 3);
    let Err(Reply::Duplicate(applied)) = open(&fixture, "k", 1).await else { panic!("expected a replay") };
    let stored_results = stored_results::read(&applied.stored_results).expect("valid encoding");
    let reported: Vec<_> = stored_results
        .iter()
        .map(|a| (a.digest, a.rows.as_ref().map(|rows| as_integer(&rows.values[0]))))
        .collect();
    assert_eq!(reported, [(0, Some(1)), (1, Some(2)), (2, Some(3))]);
    assert_eq!(fixture.counter(0), 3);
    fixture.check_replica();
}

fn as_integer(value: &Value) -> i64 {
    match value {
        Value::Integer(integer) => *integer,
        other => panic!("expected an integer, got {other:?}"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn only_one_transaction_per_key_commits() {
    let fixture = Fixture::new(2).await;
    let reader =
        |draft: &mut Draft| apply_effects(draft, ReadSet::default(), vec![create(draft.next_node_id(), 1)]);
    let mut open = Vec::new();
    for _ in 0..2 {
        let statement = keyed_statement(reader, client_keys("k"), 0);
        let reply = fixture.writer.run(JobKind::Run { statement, transaction: None }).await;
        open.push(expect_response(reply).transaction.expect("open transaction"));
    }
    let second = open.pop().expect("two items");
    fixture.commit(open.pop().expect("one item")).await.expect("no conflict");
    let rejection = fixture.commit(second).await.expect_err("the key is taken");
    assert!(matches!(rejection, Rejection::Outdated(_)), "{rejection:?}: a retry replays the stored result");
    assert_eq!(fixture.replica.published().view.node_count(), 3);
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_pool_statement_rechecks_its_key() {
    let fixture = Arc::new(Fixture::new(1).await);
    let slow = || {
        let script: Script = Box::new(|draft, budget| {
            if budget.is_some() {
                return Err(failed(ErrorKind::BudgetExceeded, "too long"));
            }
            std::thread::sleep(Duration::from_millis(30));
            increment_returning(0)(draft)
        });
        Arc::new(Statement { keys: forwarded(1), ..plain_statement(script) })
    };
    let both = [write(&fixture, slow()), write(&fixture, slow())];
    let mut done = 0;
    for client in both {
        match client.await.expect("task completes") {
            Reply::Response(_) => done += 1,
            repeated => assert_eq!(replayed_value(repeated).0, 1),
        }
    }
    assert_eq!((done, fixture.counter(0)), (1, 1));
    fixture.check_replica();
}
