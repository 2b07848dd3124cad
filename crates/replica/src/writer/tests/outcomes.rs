//! Covers every combination of proposal result and eventual entry outcome.
//!
//! The reported outcome must be accurate, and retryable only if nothing was committed.

use samyama_api::codes;

use super::*;
use crate::writer::failures::of_refusal;

/// The entry's eventual outcome.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Then {
    /// It is in the log of a later leader.
    Committed,
    /// It is not in the log of a later leader.
    Gone,
    /// This node never learns of a later leader.
    Silence,
}

/// The outcome reported to the client.
#[derive(Clone, Copy, Debug, PartialEq)]
enum ClientAnswer {
    Done,
    /// A failure with this code.
    Failed(&'static str),
}

fn is_retried(code: &str) -> bool {
    code.starts_with("Neo.TransientError.") || code.starts_with("Neo.ClientError.Cluster.NotALeader")
}

/// Columns: proposal result, eventual outcome, and the responses to an auto-commit write and to a COMMIT.
const TABLE: [(Fortune, Then, ClientAnswer, ClientAnswer); 20] = [
    (Fortune::Accept, Then::Committed, ClientAnswer::Done, ClientAnswer::Done),
    // Rejected before being appended. An auto-commit write is rerun, but a transaction has lost its base
    // snapshot.
    (Fortune::Refuse, Then::Gone, ClientAnswer::Done, ClientAnswer::Failed(codes::LEASE_EXPIRED)),
    (Fortune::Refuse, Then::Silence, ClientAnswer::Done, ClientAnswer::Failed(codes::LEASE_EXPIRED)),
    (Fortune::RefuseNotLeader, Then::Gone, ClientAnswer::Done, ClientAnswer::Failed(codes::LEASE_EXPIRED)),
    (Fortune::RefuseNotLeader, Then::Silence, ClientAnswer::Done, ClientAnswer::Failed(codes::LEASE_EXPIRED)),
    // It would be rejected again, so the client must back off.
    (
        Fortune::RefuseNoRoom,
        Then::Gone,
        ClientAnswer::Failed(codes::UNAVAILABLE),
        ClientAnswer::Failed(codes::UNAVAILABLE),
    ),
    (
        Fortune::RefuseNoRoom,
        Then::Silence,
        ClientAnswer::Failed(codes::UNAVAILABLE),
        ClientAnswer::Failed(codes::UNAVAILABLE),
    ),
    // Discarded because of a bug, which would happen again.
    (
        Fortune::RefuseBroken,
        Then::Gone,
        ClientAnswer::Failed(codes::UNKNOWN_ERROR),
        ClientAnswer::Failed(codes::UNKNOWN_ERROR),
    ),
    (
        Fortune::RefuseBroken,
        Then::Silence,
        ClientAnswer::Failed(codes::UNKNOWN_ERROR),
        ClientAnswer::Failed(codes::UNKNOWN_ERROR),
    ),
    // Committed but fenced, so every node ignores it.
    (Fortune::Fence, Then::Gone, ClientAnswer::Done, ClientAnswer::Failed(codes::LEASE_EXPIRED)),
    (Fortune::Fence, Then::Silence, ClientAnswer::Done, ClientAnswer::Failed(codes::LEASE_EXPIRED)),
    // Appended, and leadership was lost.
    (Fortune::Lose, Then::Committed, ClientAnswer::Done, ClientAnswer::Done),
    (Fortune::Lose, Then::Gone, ClientAnswer::Done, ClientAnswer::Failed(codes::LEASE_EXPIRED)),
    (
        Fortune::Lose,
        Then::Silence,
        ClientAnswer::Failed(codes::COMMIT_FAILED),
        ClientAnswer::Failed(codes::COMMIT_FAILED),
    ),
    // Appended, and the node failed. Other members that have the entry may still commit it.
    (Fortune::Fail, Then::Committed, ClientAnswer::Done, ClientAnswer::Done),
    (Fortune::Fail, Then::Gone, ClientAnswer::Done, ClientAnswer::Failed(codes::LEASE_EXPIRED)),
    (
        Fortune::Fail,
        Then::Silence,
        ClientAnswer::Failed(codes::COMMIT_FAILED),
        ClientAnswer::Failed(codes::COMMIT_FAILED),
    ),
    // Appended, and no majority acknowledges it. The log may never report an outcome.
    (Fortune::Hold, Then::Committed, ClientAnswer::Done, ClientAnswer::Done),
    (Fortune::Hold, Then::Gone, ClientAnswer::Done, ClientAnswer::Failed(codes::LEASE_EXPIRED)),
    (
        Fortune::Hold,
        Then::Silence,
        ClientAnswer::Failed(codes::COMMIT_FAILED),
        ClientAnswer::Failed(codes::COMMIT_FAILED),
    ),
];

#[test]
fn the_table_has_every_error_of_a_proposal() {
    let fortune = |error: &ProposeError| match error {
        ProposeError::NotLeader { .. } => Fortune::RefuseNotLeader,
        ProposeError::NoQuorum => Fortune::Refuse,
        ProposeError::NoSpace(_) => Fortune::RefuseNoRoom,
        ProposeError::Panicked(_) => Fortune::RefuseBroken,
        ProposeError::Unknown => Fortune::Lose,
        ProposeError::Fatal(_) => Fortune::Fail,
    };
    for error in [
        ProposeError::NotLeader { leader: None },
        ProposeError::NoQuorum,
        ProposeError::NoSpace("on purpose".into()),
        ProposeError::Panicked(PanicId::default()),
        ProposeError::Unknown,
        ProposeError::Fatal(String::new()),
    ] {
        let rows = TABLE.iter().filter(|(ends, ..)| *ends == fortune(&error)).count();
        let is_appended = matches!(error, ProposeError::Unknown | ProposeError::Fatal(_));
        assert_eq!(rows, if is_appended { 3 } else { 2 }, "{error:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn what_the_client_is_told_is_true() {
    for (fortune, then, of_write, of_commit) in TABLE {
        for is_commit in [false, true] {
            let bench = Arc::new(Bench::new(1).await);
            let transaction = if is_commit { bench.step(None, increment(0)).await.ok() } else { None };
            bench.next(&[fortune]);
            let kind = match transaction {
                Some(transaction) => JobKind::Commit { transaction, forward: None },
                None => JobKind::Write { statement: statement(increment(0)) },
            };
            let client = tokio::spawn({
                let bench = Arc::clone(&bench);
                async move { bench.writer.run(kind).await }
            });
            bench.until("it to be proposed", |log| log.fortunes.is_empty()).await;
            tokio::time::sleep(Duration::from_millis(1)).await;
            after(&bench, fortune, then);
            let told = match client.await.expect("ends") {
                Reply::Answer(answer) if answer.outcome.is_ok() => ClientAnswer::Done,
                Reply::Refused(refusal) => ClientAnswer::Failed(code_of(&refusal)),
                _ => panic!("neither done nor refused"),
            };
            let what = format!("{} {fortune:?}, then {then:?}", if is_commit { "COMMIT" } else { "a write" });
            assert_eq!(told, if is_commit { of_commit } else { of_write }, "{what}");
            let count = bench.counter(0);
            match told {
                ClientAnswer::Done => assert_eq!(count, 1, "{what}: acknowledged, and there"),
                ClientAnswer::Failed(code) if is_retried(code) => {
                    assert_eq!(count, 0, "{what}: a driver runs it again, and it is there already");
                    assert_ne!(then, Then::Committed, "{what}: it may come later");
                }
                ClientAnswer::Failed(codes::UNKNOWN_ERROR) => assert_eq!(count, 0, "{what}: it is there"),
                ClientAnswer::Failed(_) => assert_eq!(then, Then::Silence, "{what}: nobody could know"),
            }
            bench.check_replica();
        }
    }
}

/// Simulates the entry's eventual outcome.
fn after(bench: &Bench, fortune: Fortune, then: Then) {
    match (fortune, then) {
        (Fortune::Accept, _) => {}
        (_, Then::Committed) => bench.elect(2, Some(true)),
        (_, Then::Gone) => bench.elect(2, Some(false)),
        // A fenced entry took no effect, so the next leadership of this node can run its statements again.
        (Fortune::Fence, Then::Silence) => bench.elect(2, None),
        (_, Then::Silence) => {
            let mut state = bench.log.state.lock();
            let leader = state.leader;
            let index = state.index;
            state.default = Fortune::Accept;
            drop(state);
            bench.log.ready.send_replace(None);
            if matches!(
                fortune,
                Fortune::Refuse | Fortune::RefuseNotLeader | Fortune::RefuseNoRoom | Fortune::RefuseBroken
            ) {
                bench.log.ready.send_replace(Some((leader, index)));
            }
        }
    }
}

fn code_of(refusal: &Refusal) -> &'static str {
    let code = of_refusal(refusal).code;
    [codes::LEASE_EXPIRED, codes::UNAVAILABLE, codes::COMMIT_FAILED, codes::UNKNOWN_ERROR]
        .into_iter()
        .find(|known| *known == code)
        .unwrap_or("another code")
}

/// A rejection with a retryable code must guarantee that nothing was committed.
#[test]
fn no_refusal_that_is_retried_leaves_a_doubt() {
    let all = [
        Refusal::NotLeader,
        Refusal::LostBase,
        Refusal::Outdated("it".into()),
        Refusal::Deadlock,
        Refusal::LockTimeout,
        Refusal::IdleTimeout,
        Refusal::TimedOut,
        Refusal::Cancelled,
        Refusal::Overloaded,
        Refusal::NoTurn,
        Refusal::KeyStale,
        Refusal::KeysFull,
        Refusal::ReadOnly,
        Refusal::Failed(samyama_exec::ExecError::forbidden("it")),
        Refusal::TooLarge { what: "it".into() },
        Refusal::NoRoom("it".into()),
        Refusal::Behind,
        Refusal::Panicked(PanicId::default()),
        Refusal::Unknown,
    ];
    for refusal in &all {
        // Exhaustive on purpose: add new variants here and to the list above.
        let (may_be_committed, retried) = match refusal {
            Refusal::Unknown => (true, false),
            Refusal::NotLeader
            | Refusal::LostBase
            | Refusal::Outdated(_)
            | Refusal::Deadlock
            | Refusal::LockTimeout
            | Refusal::IdleTimeout
            | Refusal::Overloaded
            | Refusal::NoTurn
            | Refusal::KeysFull
            | Refusal::NoRoom(_)
            | Refusal::Behind => (false, true),
            // These also commit nothing, but a limit, cancellation or bug would recur, and only other members
            // see a stale key.
            Refusal::TimedOut
            | Refusal::Cancelled
            | Refusal::TooLarge { .. }
            | Refusal::KeyStale
            | Refusal::ReadOnly
            | Refusal::Failed(_)
            | Refusal::Panicked(_) => (false, false),
        };
        let code = of_refusal(refusal).code;
        assert_eq!(is_retried(&code), retried, "{refusal:?} becomes {code}");
        assert!(!(may_be_committed && retried));
    }
}
