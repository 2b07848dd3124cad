//! Tests the retry policy in virtual time against a scripted leader.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;

use super::*;
use crate::limits::FORWARD_RETRY_DELAY;

/// A cluster whose leader is always node 2. Nothing is applied on this node.
struct Scripted {
    replica: Arc<ReplicaState>,
    keys: Arc<KeyAllocator>,
    /// The scripted responses to key resolution requests.
    resolutions: Mutex<VecDeque<Option<Resolution>>>,
}

impl Scripted {
    fn new(resolutions: impl IntoIterator<Item = Option<Resolution>>) -> Self {
        let replica = ReplicaState::new();
        let keys = KeyAllocator::new(1, Arc::clone(&replica));
        Self { replica, keys, resolutions: Mutex::new(resolutions.into_iter().collect()) }
    }
}

impl Leader for Scripted {
    type Failure = &'static str;

    fn replica(&self) -> &ReplicaState {
        &self.replica
    }

    fn keys(&self) -> &Arc<KeyAllocator> {
        &self.keys
    }

    fn leader(&self) -> Option<MemberId> {
        Some(2)
    }

    async fn leader_change(&self) {
        tokio::time::sleep(FORWARD_RETRY_DELAY).await;
    }

    async fn resolve(&self, _: ForwardKey) -> Option<Resolution> {
        self.resolutions.lock().pop_front().flatten()
    }
}

/// Retries a failing attempt until the policy stops. Returns the error and the elapsed time.
async fn retry_until_error(
    leader: &Scripted,
    submission: &mut Submission,
    attempt_error: impl Fn() -> AttemptError<&'static str>,
) -> (SubmitError<&'static str>, Duration) {
    let started = leader.replica.host().now();
    loop {
        if let Err(error) = prepare_retry(leader, submission, Some(2), attempt_error()).await {
            return (error, leader.replica.host().now() - started);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn an_unaccepted_write_times_out_with_no_effect() {
    let leader = Scripted::new([]);
    let mut submission = Submission::auto_commit(None);
    let (error, elapsed) = retry_until_error(&leader, &mut submission, || AttemptError::NoEffect).await;
    assert_eq!(error, SubmitError::NoEffect);
    assert!((LEADER_WAIT..LEADER_WAIT * 2).contains(&elapsed), "{elapsed:?}");
}

#[tokio::test(start_paused = true)]
async fn a_write_is_retried_with_its_key_after_failover() {
    let leader = Scripted::new([]);
    let mut submission = Submission::auto_commit(None);
    let first = submission.forward_metadata(leader.keys());
    assert!(!first.is_retry);
    assert_eq!(prepare_retry(&leader, &mut submission, Some(2), AttemptError::Unknown).await, Ok(()));
    let second = submission.forward_metadata(leader.keys());
    assert_eq!((second.key, second.is_retry), (first.key, true));
    let (error, elapsed) = retry_until_error(&leader, &mut submission, || AttemptError::NoEffect).await;
    assert_eq!(error, SubmitError::Unknown, "the lost attempt may have succeeded");
    // The timeout started at the loss, just before this measurement.
    assert!((RESOLVE_TIMEOUT - LEADER_WAIT..RESOLVE_TIMEOUT * 2).contains(&elapsed), "{elapsed:?}");
}

#[tokio::test(start_paused = true)]
async fn a_failure_is_reported_if_no_earlier_attempt_succeeded() {
    let leader = Scripted::new([None, Some(Resolution::NotApplied)]);
    let mut submission = Submission::auto_commit(None);
    let failed = || AttemptError::Failed("division by zero");
    let reported = Err(SubmitError::Failed("division by zero"));
    assert_eq!(prepare_retry(&leader, &mut submission, Some(2), failed()).await, reported);
    submission.forward_metadata(leader.keys());
    assert_eq!(prepare_retry(&leader, &mut submission, Some(2), AttemptError::Unknown).await, Ok(()));
    assert_eq!(prepare_retry(&leader, &mut submission, Some(2), failed()).await, reported);
    assert!(leader.resolutions.lock().is_empty(), "the key is resolved before responding");
}

#[tokio::test(start_paused = true)]
async fn a_failure_is_suppressed_if_an_earlier_attempt_succeeded() {
    let leader = Scripted::new(std::iter::repeat_n(Some(Resolution::Applied(7)), 10_000));
    let mut submission = Submission::auto_commit(None);
    submission.forward_metadata(leader.keys());
    assert_eq!(prepare_retry(&leader, &mut submission, Some(2), AttemptError::Unknown).await, Ok(()));
    let (error, _) = retry_until_error(&leader, &mut submission, || AttemptError::Failed("overloaded")).await;
    assert_eq!(error, SubmitError::Unknown, "reporting the failure would cause a duplicate write");
}

#[tokio::test(start_paused = true)]
async fn a_stale_key_is_replaced_only_before_anything_was_sent_under_it() {
    let leader = Scripted::new([]);
    let mut submission = Submission::auto_commit(None);
    let first = submission.forward_metadata(leader.keys());
    assert_eq!(prepare_retry(&leader, &mut submission, Some(2), AttemptError::StaleKey).await, Ok(()));
    let second = submission.forward_metadata(leader.keys());
    assert_ne!(second.key, first.key);
    assert_eq!(prepare_retry(&leader, &mut submission, Some(2), AttemptError::Unknown).await, Ok(()));
    assert_eq!(
        prepare_retry(&leader, &mut submission, Some(2), AttemptError::StaleKey).await,
        Err(SubmitError::Unknown)
    );
}

/// A transaction with scripted COMMIT outcomes.
struct ScriptedTransaction {
    leader: Scripted,
    commits: VecDeque<Result<LogIndex, AttemptError<&'static str>>>,
    sent: Vec<ForwardKey>,
    runs: u32,
}

impl Leader for ScriptedTransaction {
    type Failure = &'static str;

    fn replica(&self) -> &ReplicaState {
        self.leader.replica()
    }

    fn keys(&self) -> &Arc<KeyAllocator> {
        self.leader.keys()
    }

    fn leader(&self) -> Option<MemberId> {
        self.leader.leader()
    }

    async fn leader_change(&self) {
        self.leader.leader_change().await;
    }

    async fn resolve(&self, key: ForwardKey) -> Option<Resolution> {
        self.leader.resolve(key).await
    }
}

impl Transaction for ScriptedTransaction {
    async fn commit(&mut self, forwarding: ForwardMetadata) -> Result<LogIndex, AttemptError<&'static str>> {
        self.sent.push(forwarding.key);
        self.commits.pop_front().unwrap_or(Err(AttemptError::Final("no more commits are expected")))
    }

    async fn replay(&mut self) -> Result<(), AttemptError<&'static str>> {
        self.runs += 1;
        Ok(())
    }
}

fn transaction<const N: usize>(
    commits: [Result<LogIndex, AttemptError<&'static str>>; N],
    resolutions: impl IntoIterator<Item = Option<Resolution>>,
) -> ScriptedTransaction {
    ScriptedTransaction {
        leader: Scripted::new(resolutions),
        commits: commits.into(),
        sent: Vec::new(),
        runs: 0,
    }
}

#[tokio::test(start_paused = true)]
async fn a_transaction_is_replayed_only_if_it_did_not_commit() {
    let mut lost = transaction([Err(AttemptError::Unknown), Ok(9)], [Some(Resolution::NotApplied)]);
    assert_eq!((commit(&mut lost).await, lost.runs), (Ok(9), 1));
    assert_ne!(lost.sent[0], lost.sent[1], "a key that is resolved must not be used again");

    let mut done = transaction([Err(AttemptError::Unknown)], [None, Some(Resolution::Applied(5))]);
    assert_eq!((commit(&mut done).await, done.runs), (Ok(5), 0));

    let mut unknown = transaction([Err(AttemptError::Unknown)], []);
    assert_eq!((commit(&mut unknown).await, unknown.runs), (Err(SubmitError::Unknown), 0));

    let mut rejected = transaction([Err(AttemptError::Failed("outdated"))], []);
    assert_eq!((commit(&mut rejected).await, rejected.runs), (Err(SubmitError::Failed("outdated")), 0));
}

#[tokio::test(start_paused = true)]
async fn retries_of_a_rejected_statement_are_bounded() {
    let (mut transaction, mut until) = (transaction([], []), None);
    let started = transaction.replica().host().now();
    let attempts_max = 2 * RESOLVE_TIMEOUT.as_millis() / FORWARD_RETRY_DELAY.as_millis();
    while resume(&mut transaction, &mut until).await.is_ok() {
        assert!(u128::from(transaction.runs) < attempts_max, "retries must be delayed and bounded");
    }
    assert!(transaction.replica().host().now() - started >= RESOLVE_TIMEOUT);
}
