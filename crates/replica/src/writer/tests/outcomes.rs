//! Covers every combination of proposal result and eventual entry outcome.
//!
//! The reported outcome must be accurate, and retryable only if nothing was committed.

use samyama_api::codes;

use super::*;
use crate::state::WriteOptions;
use crate::writer::failures::from_rejection;

/// The entry's eventual outcome.
#[derive(Clone, Copy, Debug, PartialEq)]
enum EntryOutcome {
    /// It is in the log of a later leader.
    Committed,
    /// It is not in the log of a later leader.
    Discarded,
    /// This node never learns of a later leader.
    Unknown,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum ClientOutcome {
    Done,
    /// A failure with this code.
    Failed(&'static str),
}

fn is_retried(code: &str) -> bool {
    code.starts_with("Neo.TransientError.") || code.starts_with("Neo.ClientError.Cluster.NotALeader")
}

/// Columns: proposal result, eventual outcome, and the responses to an auto-commit write and to a COMMIT.
const TABLE: [(ProposalScript, EntryOutcome, ClientOutcome, ClientOutcome); 18] = [
    (ProposalScript::Accept, EntryOutcome::Committed, ClientOutcome::Done, ClientOutcome::Done),
    // Rejected before being appended. An auto-commit write is rerun, but a transaction has lost its base
    // snapshot.
    (
        ProposalScript::Reject,
        EntryOutcome::Discarded,
        ClientOutcome::Done,
        ClientOutcome::Failed(codes::LEASE_EXPIRED),
    ),
    (
        ProposalScript::Reject,
        EntryOutcome::Unknown,
        ClientOutcome::Done,
        ClientOutcome::Failed(codes::LEASE_EXPIRED),
    ),
    (
        ProposalScript::RejectNotLeader,
        EntryOutcome::Discarded,
        ClientOutcome::Done,
        ClientOutcome::Failed(codes::LEASE_EXPIRED),
    ),
    (
        ProposalScript::RejectNotLeader,
        EntryOutcome::Unknown,
        ClientOutcome::Done,
        ClientOutcome::Failed(codes::LEASE_EXPIRED),
    ),
    // It would be rejected again, so the client must back off.
    (
        ProposalScript::RejectNoSpace,
        EntryOutcome::Discarded,
        ClientOutcome::Failed(codes::UNAVAILABLE),
        ClientOutcome::Failed(codes::UNAVAILABLE),
    ),
    (
        ProposalScript::RejectNoSpace,
        EntryOutcome::Unknown,
        ClientOutcome::Failed(codes::UNAVAILABLE),
        ClientOutcome::Failed(codes::UNAVAILABLE),
    ),
    // Discarded because of a bug, which would happen again.
    (
        ProposalScript::RejectPanicked,
        EntryOutcome::Discarded,
        ClientOutcome::Failed(codes::UNKNOWN_ERROR),
        ClientOutcome::Failed(codes::UNKNOWN_ERROR),
    ),
    (
        ProposalScript::RejectPanicked,
        EntryOutcome::Unknown,
        ClientOutcome::Failed(codes::UNKNOWN_ERROR),
        ClientOutcome::Failed(codes::UNKNOWN_ERROR),
    ),
    // Committed but fenced, so every node ignores it.
    (
        ProposalScript::Fence,
        EntryOutcome::Discarded,
        ClientOutcome::Done,
        ClientOutcome::Failed(codes::LEASE_EXPIRED),
    ),
    (
        ProposalScript::Fence,
        EntryOutcome::Unknown,
        ClientOutcome::Done,
        ClientOutcome::Failed(codes::LEASE_EXPIRED),
    ),
    // Appended, and leadership was lost.
    (ProposalScript::Lose, EntryOutcome::Committed, ClientOutcome::Done, ClientOutcome::Done),
    (
        ProposalScript::Lose,
        EntryOutcome::Discarded,
        ClientOutcome::Done,
        ClientOutcome::Failed(codes::LEASE_EXPIRED),
    ),
    (
        ProposalScript::Lose,
        EntryOutcome::Unknown,
        ClientOutcome::Failed(codes::COMMIT_FAILED),
        ClientOutcome::Failed(codes::COMMIT_FAILED),
    ),
    // Appended, and the node failed. Other members that have the entry may still commit it.
    // A member that has stopped applies nothing more, so it reports an unknown outcome without waiting.
    (
        ProposalScript::Fail,
        EntryOutcome::Unknown,
        ClientOutcome::Failed(codes::COMMIT_FAILED),
        ClientOutcome::Failed(codes::COMMIT_FAILED),
    ),
    // Appended, and no majority acknowledges it. The log may never report an outcome.
    (ProposalScript::Hold, EntryOutcome::Committed, ClientOutcome::Done, ClientOutcome::Done),
    (
        ProposalScript::Hold,
        EntryOutcome::Discarded,
        ClientOutcome::Done,
        ClientOutcome::Failed(codes::LEASE_EXPIRED),
    ),
    (
        ProposalScript::Hold,
        EntryOutcome::Unknown,
        ClientOutcome::Failed(codes::COMMIT_FAILED),
        ClientOutcome::Failed(codes::COMMIT_FAILED),
    ),
];

#[test]
fn the_table_covers_every_proposal_error() {
    let behavior = |error: &ProposeError| match error {
        ProposeError::NotLeader { .. } => ProposalScript::RejectNotLeader,
        ProposeError::NoQuorum => ProposalScript::Reject,
        ProposeError::NoSpace(_) => ProposalScript::RejectNoSpace,
        ProposeError::Panicked(_) => ProposalScript::RejectPanicked,
        ProposeError::Unknown => ProposalScript::Lose,
        ProposeError::Fatal(_) => ProposalScript::Fail,
    };
    for error in [
        ProposeError::NotLeader { leader: None },
        ProposeError::NoQuorum,
        ProposeError::NoSpace("injected".into()),
        ProposeError::Panicked(PanicId::default()),
        ProposeError::Unknown,
        ProposeError::Fatal(String::new()),
    ] {
        let rows = TABLE.iter().filter(|(script, ..)| *script == behavior(&error)).count();
        let outcomes = match error {
            ProposeError::Unknown => 3,
            ProposeError::Fatal(_) => 1,
            _ => 2,
        };
        assert_eq!(rows, outcomes, "{error:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn reported_outcomes_are_accurate() {
    for (behavior, eventual, write_outcome, commit_outcome) in TABLE {
        for is_commit in [false, true] {
            let fixture = Arc::new(Fixture::new(1).await);
            let transaction = if is_commit { fixture.exec(None, increment(0)).await.ok() } else { None };
            fixture.next(&[behavior]);
            let kind = match transaction {
                Some(transaction) => JobKind::Commit { transaction, forward: None },
                None => JobKind::Write { statement: statement(increment(0)) },
            };
            let client = tokio::spawn({
                let fixture = Arc::clone(&fixture);
                async move { fixture.writer.run(kind).await }
            });
            fixture.wait_until("it to be proposed", |log| log.behaviors.is_empty()).await;
            tokio::time::sleep(Duration::from_millis(1)).await;
            resolve_entry(&fixture, behavior, eventual);
            let reported = match client.await.expect("task completes") {
                Reply::Response(response) if response.outcome.is_ok() => ClientOutcome::Done,
                Reply::Rejected(rejection) => ClientOutcome::Failed(error_code(&rejection)),
                _ => panic!("neither completed nor rejected"),
            };
            let description =
                format!("{} {behavior:?}, then {eventual:?}", if is_commit { "COMMIT" } else { "a write" });
            assert_eq!(reported, if is_commit { commit_outcome } else { write_outcome }, "{description}");
            let count = fixture.counter(0);
            match reported {
                ClientOutcome::Done => {
                    assert_eq!(count, 1, "{description}: an acknowledged write is missing")
                }
                ClientOutcome::Failed(code) if is_retried(code) => {
                    assert_eq!(count, 0, "{description}: a driver would retry a committed write");
                    assert_ne!(eventual, EntryOutcome::Committed, "{description}: may still commit");
                }
                ClientOutcome::Failed(codes::UNKNOWN_ERROR) => {
                    assert_eq!(count, 0, "{description}: a failed write was applied")
                }
                ClientOutcome::Failed(_) => {
                    assert_eq!(eventual, EntryOutcome::Unknown, "{description}: the outcome can be known")
                }
            }
            fixture.check_replica();
        }
    }
}

/// Simulates the entry's eventual outcome.
fn resolve_entry(fixture: &Fixture, behavior: ProposalScript, eventual: EntryOutcome) {
    match (behavior, eventual) {
        (ProposalScript::Accept, _) => {}
        (_, EntryOutcome::Committed) => fixture.elect(2, Some(true)),
        (_, EntryOutcome::Discarded) => fixture.elect(2, Some(false)),
        // A fenced entry took no effect, so the next leadership of this node can run its statements again.
        (ProposalScript::Fence, EntryOutcome::Unknown) => fixture.elect(2, None),
        (_, EntryOutcome::Unknown) => {
            let mut state = fixture.log.state.lock();
            let leader = state.leader;
            let index = state.index;
            state.default = ProposalScript::Accept;
            drop(state);
            fixture.log.ready.send_replace(None);
            if matches!(
                behavior,
                ProposalScript::Reject
                    | ProposalScript::RejectNotLeader
                    | ProposalScript::RejectNoSpace
                    | ProposalScript::RejectPanicked
            ) {
                fixture.log.ready.send_replace(Some((leader, index)));
            }
        }
    }
}

fn error_code(rejection: &Rejection) -> &'static str {
    let code = from_rejection(rejection).code;
    [codes::LEASE_EXPIRED, codes::UNAVAILABLE, codes::COMMIT_FAILED, codes::UNKNOWN_ERROR]
        .into_iter()
        .find(|known| *known == code)
        .unwrap_or("another code")
}

/// A rejection with a retryable code must guarantee that nothing was committed.
#[test]
fn retryable_rejections_never_commit() {
    let all = [
        Rejection::NotLeader,
        Rejection::SnapshotLost,
        Rejection::Outdated("it".into()),
        Rejection::Deadlock,
        Rejection::LockTimeout,
        Rejection::IdleTimeout,
        Rejection::TimedOut,
        Rejection::TimedOutWaiting,
        Rejection::Cancelled,
        Rejection::Overloaded,
        Rejection::QueueTimeout,
        Rejection::ReplicationTimeout,
        Rejection::StaleKey,
        Rejection::KeysFull,
        Rejection::ReadOnly,
        Rejection::Failed(samyama_exec::ExecError::forbidden("it")),
        Rejection::TooLarge { message: "it".into() },
        Rejection::NoSpace("it".into()),
        Rejection::Skipped,
        Rejection::Panicked(PanicId::default()),
        Rejection::Unknown,
    ];
    for rejection in &all {
        // Exhaustive on purpose: add new variants here and to the list above.
        let (may_be_committed, retried) = match rejection {
            Rejection::Unknown => (true, false),
            Rejection::NotLeader
            | Rejection::SnapshotLost
            | Rejection::Outdated(_)
            | Rejection::Deadlock
            | Rejection::LockTimeout
            | Rejection::IdleTimeout
            | Rejection::Overloaded
            | Rejection::QueueTimeout
            | Rejection::ReplicationTimeout
            | Rejection::KeysFull
            | Rejection::NoSpace(_)
            | Rejection::Skipped => (false, true),
            // These also commit nothing, but a limit, cancellation or bug would recur, and only other members
            // see a stale key.
            Rejection::TimedOut
            | Rejection::TimedOutWaiting
            | Rejection::Cancelled
            | Rejection::TooLarge { .. }
            | Rejection::StaleKey
            | Rejection::ReadOnly
            | Rejection::Failed(_)
            | Rejection::Panicked(_) => (false, false),
        };
        let code = from_rejection(rejection).code;
        assert_eq!(is_retried(&code), retried, "{rejection:?} becomes {code}");
        assert!(!(may_be_committed && retried));
    }
}

#[tokio::test(start_paused = true)]
async fn nothing_commits_once_the_database_may_be_closed() {
    let fixture = Fixture::new(1).await;
    let transaction = fixture.exec(None, increment(0)).await.expect("the database is open");
    fixture.replica.set_write_options_source(|| WriteOptions { may_be_closed: true, ..Default::default() });
    assert_eq!(fixture.commit(transaction).await, Err(Rejection::NotLeader));
    assert!(matches!(fixture.write(increment(0)).await, Reply::Rejected(Rejection::NotLeader)));
    assert_eq!(fixture.counter(0), 0);
}
