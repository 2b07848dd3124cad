//! Statements and transactions: each takes effect once, in order, and in isolation.

use super::*;

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn writes_take_effect_once_and_in_order() {
    let fixture = Arc::new(Fixture::new(1).await);
    let writers = (0..200).map(|_| {
        let fixture = Arc::clone(&fixture);
        tokio::spawn(async move { expect_response(fixture.write(increment(0)).await).index })
    });
    for writer in writers.collect::<Vec<_>>() {
        let index = writer.await.expect("the writer ends");
        assert!(
            index <= fixture.replica.published().index,
            "a response arrived before its index was applied"
        );
    }
    assert_eq!(fixture.counter(0), 200);
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn responses_wait_until_their_dependencies_are_applied() {
    let fixture = Arc::new(Fixture::new(1).await);
    fixture.set_default(ProposalScript::Hold);
    let spawn = |script: Script| {
        let fixture = Arc::clone(&fixture);
        let statement = timed_statement(script);
        tokio::spawn(async move { fixture.writer.run(JobKind::Write { statement }).await })
    };
    let write = spawn(Box::new(|draft, _| increment(0)(draft)));
    fixture.wait_until("the write to be proposed", |log| log.held.len() == 1).await;
    // This statement reads the write and changes nothing. Both it and the failing statement must wait for the
    // write to commit.
    let read = spawn(Box::new(|draft, _| {
        assert_eq!(integer(draft, NodeId(0)), 1, "it runs on the head");
        apply_effects(draft, ReadSet::default(), Vec::new())
    }));
    let violation = spawn(Box::new(|_, _| Err(failed(ErrorKind::ConstraintViolation, "taken"))));
    tokio::time::sleep(Duration::from_millis(100)).await;
    assert!(
        !write.is_finished() && !read.is_finished() && !violation.is_finished(),
        "a response was sent too early"
    );
    fixture.release();
    let index = expect_response(write.await.expect("task completes")).index;
    let read = expect_response(read.await.expect("task completes"));
    assert!(read.index >= index, "it waited for the commit of what it saw");
    let violation = expect_response(violation.await.expect("task completes"));
    assert!(violation.outcome.is_err());
    assert!(
        !read.is_leader_confirmed && !violation.is_leader_confirmed,
        "a later leader may have committed the write, and others, before these statements ran"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_rejected_proposal_invalidates_its_successors() {
    let fixture = Arc::new(Fixture::new(1).await);
    // The log rejects the second entry but accepts the third, which was computed on top of the second.
    fixture.next(&[
        ProposalScript::Hold,
        ProposalScript::RejectLate,
        ProposalScript::Accept,
        ProposalScript::Reject,
    ]);
    let mut writers = Vec::new();
    for left in [3, 2, 1] {
        writers.push(tokio::spawn({
            let fixture = Arc::clone(&fixture);
            async move { fixture.write(increment(0)).await }
        }));
        fixture.wait_until("it to be proposed", |log| log.behaviors.len() == left).await;
    }
    assert!(writers.iter().all(|writer| !writer.is_finished()), "the first is not committed");
    fixture.release();
    for writer in writers {
        expect_response(writer.await.expect("task completes"));
    }
    assert_eq!(fixture.counter(0), 3, "every statement took effect once");
    fixture.check_replica();
}

/// Returns each statement's success or rejection, in order.
async fn outcomes(receivers: job::Receivers) -> Vec<Result<bool, Rejection>> {
    let mut all = Vec::new();
    for receiver in receivers {
        all.push(match receiver.await.expect("every statement has a reply") {
            Reply::Response(response) => Ok(response.outcome.is_ok()),
            Reply::Duplicate(_) => panic!("they have no keys"),
            Reply::Rejected(rejection) => Err(rejection),
        });
    }
    all
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn pipelined_statements_share_an_entry() {
    let fixture = Fixture::new(1).await;
    let before = fixture.log.state.lock().committed.len();
    let statements = (0..16).map(|_| statement(increment(0))).collect();
    let all = outcomes(fixture.writer.run_pipelined(statements)).await;
    assert_eq!(all, vec![Ok(true); 16]);
    assert_eq!(fixture.counter(0), 16);
    let entries = fixture.log.state.lock().committed.len() - before;
    assert_eq!(entries, 1, "together they cost one flush");
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn statements_pipelined_after_a_failure_do_not_run() {
    let fixture = Fixture::new(1).await;
    let fails = statement(|draft: &mut Draft| {
        draft.apply(&create(draft.next_node_id(), 9)).expect("within the size limit");
        Err(failed(ErrorKind::ConstraintViolation, "injected"))
    });
    let statements = vec![statement(increment(0)), fails, statement(increment(0)), statement(increment(0))];
    let all = outcomes(fixture.writer.run_pipelined(statements)).await;
    assert_eq!(all, [Ok(true), Ok(false), Err(Rejection::Skipped), Err(Rejection::Skipped)]);
    assert_eq!(fixture.counter(0), 1, "only writes before the failure took effect");
    // A statement that moves to the pool has not failed, but its successor must still be resubmitted.
    let long = timed_statement(Box::new(|draft, budget| match budget {
        Some(_) => Err(failed(ErrorKind::BudgetExceeded, "too long")),
        None => increment(0)(draft),
    }));
    let all = outcomes(fixture.writer.run_pipelined(vec![long, statement(increment(0))])).await;
    assert_eq!(all, [Ok(true), Err(Rejection::Skipped)]);
    assert_eq!(fixture.counter(0), 2);
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn the_writer_never_reruns_pipelined_successors() {
    for behavior in [ProposalScript::Reject, ProposalScript::Lose] {
        let fixture = Arc::new(Fixture::new(1).await);
        fixture.next(&[behavior]);
        let statements = vec![statement(increment(0)), statement(increment(0))];
        let receivers = fixture.writer.run_pipelined(statements);
        if behavior == ProposalScript::Lose {
            fixture.wait_until("the proposal to be lost", |log| log.lost.len() == 1).await;
            fixture.elect(2, Some(false));
        }
        let all = outcomes(receivers).await;
        assert_eq!(
            all,
            [Ok(true), Err(Rejection::Skipped)],
            "the writer reruns the first, and the session must resubmit the second"
        );
        assert_eq!(fixture.counter(0), 1);
        fixture.check_replica();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_no_op_write_is_not_rerun_after_its_successors() {
    let fixture = Arc::new(Fixture::new(1).await);
    fixture.next(&[ProposalScript::Lose]);
    // It has an effect only if it runs after the increments.
    let late = || {
        statement(|draft: &mut Draft| match integer(draft, NodeId(0)) {
            2 => increment(0)(draft),
            _ => apply_effects(draft, ReadSet::default(), Vec::new()),
        })
    };
    let receivers =
        fixture.writer.run_pipelined(vec![late(), statement(increment(0)), late(), statement(increment(0))]);
    fixture.wait_until("the proposal to be lost", |log| log.lost.len() == 1).await;
    fixture.elect(2, Some(true));
    assert_eq!(outcomes(receivers).await, [Ok(true), Ok(true), Ok(true), Ok(true)]);
    assert_eq!(fixture.counter(0), 2);
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_unknown_outcome_is_resolved() {
    for committed in [true, false] {
        let fixture = Arc::new(Fixture::new(1).await);
        fixture.next(&[ProposalScript::Lose]);
        let write = tokio::spawn({
            let fixture = Arc::clone(&fixture);
            async move { fixture.write(increment(0)).await }
        });
        fixture.wait_until("the proposal to be lost", |log| log.lost.len() == 1).await;
        fixture.elect(2, Some(committed));
        expect_response(write.await.expect("task completes"));
        assert_eq!(
            fixture.counter(0),
            1,
            "exactly once, whether the lost entry was committed ({committed}) or not"
        );
        fixture.check_replica();
    }
}

#[tokio::test(start_paused = true)]
async fn an_unresolvable_outcome_is_reported_as_unknown() {
    let fixture = Fixture::new(1).await;
    fixture.next(&[ProposalScript::Lose]);
    fixture.log.ready.send_replace(None);
    fixture
        .log
        .ready
        .send_replace(Some((Leadership { term: 1, node: 1 }, fixture.replica.published().index)));
    match fixture.write(increment(0)).await {
        Reply::Rejected(rejection) => assert_eq!(rejection, Rejection::Unknown),
        _ => panic!("the outcome cannot be known"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn single_statement_transactions_on_one_counter_are_serialized() {
    let fixture = Arc::new(Fixture::new(1).await);
    let clients: Vec<_> = (0..64)
        .map(|_| {
            let fixture = Arc::clone(&fixture);
            tokio::spawn(async move {
                for _ in 0..5 {
                    let transaction = fixture.exec(None, increment(0)).await.expect("it waits its turn");
                    // Simulate client latency before COMMIT.
                    tokio::task::yield_now().await;
                    fixture.commit(transaction).await.expect("it holds a lock");
                }
            })
        })
        .collect();
    for client in clients {
        client.await.expect("no conflict reaches a client");
    }
    assert_eq!(fixture.counter(0), 320);
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn concurrent_merges_create_one_node_per_key_without_conflicts() {
    let fixture = Arc::new(Fixture::new(0).await);
    let clients: Vec<_> = (0..64)
        .map(|client| {
            let fixture = Arc::clone(&fixture);
            tokio::spawn(async move {
                for round in 0..20 {
                    let key = (client * 7 + round * 13) % 50;
                    let transaction = fixture.exec(None, merge(key)).await.expect("it waits its turn");
                    tokio::task::yield_now().await;
                    fixture.commit(transaction).await.expect("it holds a lock");
                }
            })
        })
        .collect();
    for client in clients {
        client.await.expect("no conflict reaches a client");
    }
    assert_eq!(fixture.replica.published().view.node_count(), 50);
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn auto_commit_statements_respect_locks() {
    let fixture = Arc::new(Fixture::new(1).await);
    let transaction = fixture.exec(None, increment(0)).await.expect("no conflict");
    let other = tokio::spawn({
        let fixture = Arc::clone(&fixture);
        async move { fixture.write(increment(0)).await }
    });
    // A statement with no lock conflict proceeds.
    expect_response(fixture.write(create_node(5)).await);
    assert!(!other.is_finished());
    fixture.commit(transaction).await.expect("the lock protected it");
    expect_response(other.await.expect("task completes"));
    assert_eq!(fixture.counter(0), 2);
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn ids_returned_by_a_transaction_remain_valid() {
    let fixture = Fixture::new(1).await;
    let transaction = fixture.exec(None, create_node(10)).await.expect("no conflict");
    expect_response(fixture.write(create_node(20)).await);
    let transaction =
        fixture.exec(Some(transaction), create_node(11)).await.expect("nothing it read has changed");
    expect_response(fixture.write(create_node(21)).await);
    let abandoned = fixture.exec(None, create_node(30)).await.expect("no conflict");
    fixture.commit(transaction).await.expect("no conflict");
    fixture.writer.end(abandoned.id());
    expect_response(fixture.write(create_node(22)).await);
    let view = fixture.replica.published().view.clone();
    let found: Vec<(u64, i64)> = (0..7)
        .filter(|id| view.node_exists(NodeId(*id)))
        .map(|id| (id, integer(&view, NodeId(id))))
        .collect();
    assert_eq!(
        found,
        [(0, 0), (1, 10), (2, 20), (3, 11), (4, 21), (6, 22)],
        "id 5 was reserved but never used"
    );
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn invalidated_reads_abort_the_transaction() {
    let fixture = Fixture::new(2).await;
    let reader =
        |draft: &mut Draft| apply_effects(draft, reads([Read::Content(Entity::Node(NodeId(0)))]), Vec::new());
    let transaction = fixture.exec(None, reader).await.expect("no conflict");
    expect_response(fixture.write(increment(0)).await);
    let rejection =
        fixture.exec(Some(transaction), increment(1)).await.err().expect("stale read of the counter");
    assert!(matches!(rejection, Rejection::Outdated(_)), "{rejection:?}");
    assert_eq!(fixture.counter(1), 0, "fully rolled back");
    // Data that the transaction has not read may change.
    let transaction = fixture.exec(None, reader).await.expect("no conflict");
    expect_response(fixture.write(increment(1)).await);
    let transaction = fixture.exec(Some(transaction), increment(1)).await.expect("node 0 is unchanged");
    fixture.commit(transaction).await.expect("no conflict");
    assert_eq!(fixture.counter(1), 2);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_deadlock_aborts_one_transaction() {
    let fixture = Arc::new(Fixture::new(2).await);
    let first = fixture.exec(None, increment(0)).await.expect("no conflict");
    let second = fixture.exec(None, increment(1)).await.expect("another node");
    let waiting = tokio::spawn({
        let fixture = Arc::clone(&fixture);
        async move { fixture.exec(Some(first), increment(1)).await }
    });
    tokio::time::sleep(Duration::from_millis(20)).await;
    let rejection = fixture.exec(Some(second), increment(0)).await.err().expect("deadlock");
    assert_eq!(rejection, Rejection::Deadlock);
    let first = waiting.await.expect("task completes").expect("no longer blocked");
    fixture.commit(first).await.expect("no conflict");
    assert_eq!((fixture.counter(0), fixture.counter(1)), (1, 1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_transaction_ends_with_its_leadership() {
    let fixture = Fixture::new(1).await;
    let transaction = fixture.exec(None, increment(0)).await.expect("no conflict");
    fixture.elect(2, None);
    let rejection = fixture.commit(transaction).await.expect_err("its base may be gone");
    assert_eq!(rejection, Rejection::SnapshotLost);
    assert_eq!(fixture.counter(0), 0);
    expect_response(fixture.write(increment(0)).await);
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_failed_statement_has_no_effect() {
    let fixture = Fixture::new(1).await;
    let before = fixture.replica.published().view.fingerprint();
    for _ in 0..3 {
        let reply = fixture.write(|draft| {
            apply_effects(draft, ReadSet::default(), vec![create(draft.next_node_id(), 1)])?;
            Err(failed(ErrorKind::Query, "midway"))
        });
        assert!(expect_response(reply.await).outcome.is_err());
    }
    assert_eq!(fixture.replica.published().view.fingerprint(), before);
    expect_response(fixture.write(create_node(3)).await);
    assert_eq!(fixture.replica.published().view.node_count(), 2);
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_long_statement_commits_from_the_pool() {
    let fixture = Arc::new(Fixture::new(1).await);
    // This takes too long for the writer. On the pool it is slow enough for other writes to interleave.
    let slow = timed_statement(Box::new(|draft, budget| {
        if budget.is_some() {
            apply_effects(draft, ReadSet::default(), vec![create(draft.next_node_id(), 1)])?;
            return Err(failed(ErrorKind::BudgetExceeded, "too long"));
        }
        std::thread::sleep(Duration::from_millis(30));
        let id = draft.next_node_id();
        let value = Value::Integer(integer(draft, NodeId(0)) + 100);
        let effects = vec![create(id, 7), Effect::SetNodeProperty { id: NodeId(0), key: KEY, value }];
        apply_effects(draft, reads([Read::Content(Entity::Node(NodeId(0)))]), effects)
    }));
    let long = tokio::spawn({
        let fixture = Arc::clone(&fixture);
        async move { fixture.writer.run(JobKind::Write { statement: slow }).await }
    });
    let mut short = 0;
    while !long.is_finished() {
        expect_response(fixture.write(increment(0)).await);
        short += 1;
        tokio::time::sleep(Duration::from_millis(2)).await;
    }
    expect_response(long.await.expect("task completes"));
    assert_eq!(fixture.counter(0), 100 + short, "no increment was lost");
    assert_eq!(fixture.replica.published().view.node_count(), 2);
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_closed_session_releases_its_locks() {
    let fixture = Arc::new(Fixture::new(1).await);
    let transaction = fixture.exec(None, increment(0)).await.expect("no conflict");
    let parked = tokio::spawn({
        let fixture = Arc::clone(&fixture);
        async move { fixture.exec(None, increment(0)).await }
    });
    tokio::time::sleep(Duration::from_millis(20)).await;
    parked.abort();
    fixture.writer.end(transaction.id());
    let next = fixture.exec(None, increment(0)).await.expect("the counter is unlocked");
    fixture.commit(next).await.expect("no conflict");
    assert_eq!(fixture.counter(0), 1);
}

/// A lock deduplicates lookups across statements. With too many it would escalate to the whole index.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_long_transaction_locks_only_its_lookups() {
    let fixture = Fixture::new(1).await;
    let mut transaction = None;
    for value in 0..150 {
        transaction = Some(fixture.exec(transaction, merge(value)).await.expect("no lock conflict"));
    }
    let passes = tokio::time::timeout(Duration::from_secs(1), fixture.write(create_node(1_000))).await;
    assert!(expect_response(passes.expect("it waited for a lock on another value")).outcome.is_ok());
    fixture
        .commit(transaction.expect("open transaction"))
        .await
        .expect("nothing that it has read has changed");
    fixture.check_replica();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn new_tokens_do_not_invalidate_their_own_transaction() {
    let fixture = Fixture::new(0).await;
    let name_and_create = |draft: &mut Draft| {
        let name = Effect::CreateToken { kind: TokenKind::PropertyKey, id: 1, name: Arc::from("new") };
        apply_effects(draft, reads([Read::AllNodes]), vec![name, create(draft.next_node_id(), 1)])
    };
    let transaction = fixture.exec(None, name_and_create).await.expect("no conflict");
    assert!(
        fixture.replica.published().view.property_key("new").is_some(),
        "tokens are committed immediately"
    );
    fixture.commit(transaction).await.expect("only its own tokens were committed");
    let retried = |draft: &mut Draft| {
        let name = Effect::CreateToken { kind: TokenKind::PropertyKey, id: 2, name: Arc::from("newer") };
        apply_effects(draft, reads([Read::AllNodes]), vec![name, create(draft.next_node_id(), 1)])
    };
    let abandoned = fixture.exec(None, retried).await.expect("no conflict");
    fixture.writer.end(abandoned.id());
    expect_response(fixture.write(create_node(2)).await);
    let view = fixture.replica.published().view.clone();
    assert!(
        view.property_key("newer").is_some() && view.node_count() == 2,
        "the token remains, but the node is not created"
    );
    fixture.check_replica();
}

/// Whether a write moves to the pool depends on the speed of the machine, but its transaction number must
/// not.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_pool_write_commits_its_new_tokens_in_the_same_transaction() {
    for other_writes in [0, 1] {
        let fixture = Arc::new(Fixture::new(1).await);
        let before = fixture.replica.published().view.transaction_number();
        let on_pool = Arc::new(std::sync::Barrier::new(2));
        let rendezvous = || {
            let on_pool = Arc::clone(&on_pool);
            tokio::task::spawn_blocking(move || on_pool.wait())
        };
        let statement = timed_statement(Box::new({
            let on_pool = Arc::clone(&on_pool);
            move |draft, budget| {
                if budget.is_some() {
                    return Err(failed(ErrorKind::BudgetExceeded, "too long"));
                }
                on_pool.wait();
                on_pool.wait();
                let name =
                    Effect::CreateToken { kind: TokenKind::PropertyKey, id: 1, name: Arc::from("new") };
                apply_effects(draft, ReadSet::default(), vec![name, create(draft.next_node_id(), 1)])
            }
        }));
        let long = tokio::spawn({
            let fixture = Arc::clone(&fixture);
            async move { fixture.writer.run(JobKind::Write { statement }).await }
        });
        rendezvous().await.expect("the statement has begun on the pool");
        for _ in 0..other_writes {
            expect_response(fixture.write(increment(0)).await);
        }
        rendezvous().await.expect("the statement continues");
        expect_response(long.await.expect("task completes"));
        let view = fixture.replica.published().view.clone();
        assert!(view.property_key("new").is_some() && view.node_count() == 2);
        assert_eq!(view.transaction_number(), before + other_writes + 1);
        fixture.check_replica();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_reopened_writer_does_not_reuse_ids() {
    let fixture = Fixture::new(0).await;
    let lost = fixture.exec(None, create_node(1)).await.expect("no conflict");
    // The rejection makes the writer reopen under the same leader and rerun the write.
    fixture.next(&[ProposalScript::Reject]);
    expect_response(fixture.write(create_node(2)).await);
    assert!(matches!(fixture.commit(lost).await, Err(Rejection::SnapshotLost)));
    let view = fixture.replica.published().view.clone();
    assert!(view.node_count() == 1 && !view.node_exists(NodeId(0)), "the lost transaction had the id 0");
    fixture.check_replica();
}
