//! Tests the policy in virtual time, with a leader whose answers each test sets.

use std::collections::VecDeque;
use std::time::Duration;

use parking_lot::Mutex;

use super::*;
use crate::limits::RELAY_RETRY_PAUSE;

/// A cluster whose leader is always node 2. Nothing is applied on this node.
struct Scripted {
    shared: Arc<Shared>,
    keys: Arc<KeyRing>,
    /// The leader's answers to the next requests to settle a key.
    settles: Mutex<VecDeque<Option<Settled>>>,
}

impl Scripted {
    fn new(settles: impl IntoIterator<Item = Option<Settled>>) -> Self {
        let shared = Shared::new();
        let keys = KeyRing::new(1, Arc::clone(&shared));
        Self { shared, keys, settles: Mutex::new(settles.into_iter().collect()) }
    }
}

impl Leader for Scripted {
    type Failure = &'static str;

    fn shared(&self) -> &Shared {
        &self.shared
    }

    fn keys(&self) -> &Arc<KeyRing> {
        &self.keys
    }

    fn leader(&self) -> Option<MemberId> {
        Some(2)
    }

    async fn leader_change(&self) {
        tokio::time::sleep(RELAY_RETRY_PAUSE).await;
    }

    async fn settle(&self, _: RelayKey) -> Option<Settled> {
        self.settles.lock().pop_front().flatten()
    }
}

/// Repeats an attempt without an answer until it is given up. Returns why, and after how long.
async fn until_given_up(
    leader: &Scripted,
    submission: &mut Submission,
    undone: impl Fn() -> Undone<&'static str>,
) -> (GivenUp<&'static str>, Duration) {
    let began = leader.shared.host().now();
    loop {
        if let Err(given_up) = again(leader, submission, Some(2), undone()).await {
            return (given_up, leader.shared.host().now() - began);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_write_that_nobody_takes_is_given_up_as_not_done() {
    let leader = Scripted::new([]);
    let mut submission = Submission::once(None);
    let (given_up, after) = until_given_up(&leader, &mut submission, || Undone::NotDone).await;
    assert_eq!(given_up, GivenUp::NotDone);
    assert!((LEADER_WAIT..LEADER_WAIT * 2).contains(&after), "{after:?}");
}

#[tokio::test(start_paused = true)]
async fn a_write_whose_leader_is_lost_is_sent_again_under_its_key() {
    let leader = Scripted::new([]);
    let mut submission = Submission::once(None);
    let first = submission.note(leader.keys());
    assert!(!first.is_again);
    assert_eq!(again(&leader, &mut submission, Some(2), Undone::Unknown).await, Ok(()));
    let second = submission.note(leader.keys());
    assert_eq!((second.key, second.is_again), (first.key, true));
    let (given_up, after) = until_given_up(&leader, &mut submission, || Undone::NotDone).await;
    assert_eq!(given_up, GivenUp::Unknown, "the lost attempt may have succeeded");
    // The time counts from the loss, a moment before this measurement began.
    assert!((RESOLVE_TIMEOUT - LEADER_WAIT..RESOLVE_TIMEOUT * 2).contains(&after), "{after:?}");
}

#[tokio::test(start_paused = true)]
async fn a_failure_is_told_when_no_earlier_attempt_can_have_succeeded() {
    let leader = Scripted::new([None, Some(Settled::Never)]);
    let mut submission = Submission::once(None);
    let failed = || Undone::Failed("division by zero");
    let told = Err(GivenUp::Failed("division by zero"));
    assert_eq!(again(&leader, &mut submission, Some(2), failed()).await, told);
    submission.note(leader.keys());
    assert_eq!(again(&leader, &mut submission, Some(2), Undone::Unknown).await, Ok(()));
    assert_eq!(again(&leader, &mut submission, Some(2), failed()).await, told);
    assert!(leader.settles.lock().is_empty(), "the key is settled before the client is told");
}

#[tokio::test(start_paused = true)]
async fn a_failure_is_not_told_when_an_earlier_attempt_has_succeeded() {
    let leader = Scripted::new(std::iter::repeat_n(Some(Settled::Applied(7)), 10_000));
    let mut submission = Submission::once(None);
    submission.note(leader.keys());
    assert_eq!(again(&leader, &mut submission, Some(2), Undone::Unknown).await, Ok(()));
    let (given_up, _) = until_given_up(&leader, &mut submission, || Undone::Failed("overloaded")).await;
    assert_eq!(given_up, GivenUp::Unknown, "a client that hears of the failure would write again");
}

#[tokio::test(start_paused = true)]
async fn a_stale_key_is_replaced_only_before_anything_was_sent_under_it() {
    let leader = Scripted::new([]);
    let mut submission = Submission::once(None);
    let first = submission.note(leader.keys());
    assert_eq!(again(&leader, &mut submission, Some(2), Undone::KeyStale).await, Ok(()));
    let second = submission.note(leader.keys());
    assert_ne!(second.key, first.key);
    assert_eq!(again(&leader, &mut submission, Some(2), Undone::Unknown).await, Ok(()));
    assert_eq!(again(&leader, &mut submission, Some(2), Undone::KeyStale).await, Err(GivenUp::Unknown));
}

/// A transaction for which the test sets how each COMMIT ends.
struct Payment {
    leader: Scripted,
    commits: VecDeque<Result<LogIndex, Undone<&'static str>>>,
    sent: Vec<RelayKey>,
    runs: u32,
}

impl Leader for Payment {
    type Failure = &'static str;

    fn shared(&self) -> &Shared {
        self.leader.shared()
    }

    fn keys(&self) -> &Arc<KeyRing> {
        self.leader.keys()
    }

    fn leader(&self) -> Option<MemberId> {
        self.leader.leader()
    }

    async fn leader_change(&self) {
        self.leader.leader_change().await;
    }

    async fn settle(&self, key: RelayKey) -> Option<Settled> {
        self.leader.settle(key).await
    }
}

impl Transaction for Payment {
    async fn commit(&mut self, note: RelayNote) -> Result<LogIndex, Undone<&'static str>> {
        self.sent.push(note.key);
        self.commits.pop_front().unwrap_or(Err(Undone::Told("no more commits are expected")))
    }

    async fn run_again(&mut self) -> Result<(), Undone<&'static str>> {
        self.runs += 1;
        Ok(())
    }
}

fn payment<const N: usize>(
    commits: [Result<LogIndex, Undone<&'static str>>; N],
    settles: impl IntoIterator<Item = Option<Settled>>,
) -> Payment {
    Payment { leader: Scripted::new(settles), commits: commits.into(), sent: Vec::new(), runs: 0 }
}

#[tokio::test(start_paused = true)]
async fn a_transaction_runs_again_only_if_it_was_certainly_not_committed() {
    let mut lost = payment([Err(Undone::Unknown), Ok(9)], [Some(Settled::Never)]);
    assert_eq!((commit(&mut lost).await, lost.runs), (Ok(9), 1));
    assert_ne!(lost.sent[0], lost.sent[1], "a key that is settled must not be used again");

    let mut done = payment([Err(Undone::Unknown)], [None, Some(Settled::Applied(5))]);
    assert_eq!((commit(&mut done).await, done.runs), (Ok(5), 0));

    let mut unknown = payment([Err(Undone::Unknown)], []);
    assert_eq!((commit(&mut unknown).await, unknown.runs), (Err(GivenUp::Unknown), 0));

    let mut refused = payment([Err(Undone::Failed("outdated"))], []);
    assert_eq!((commit(&mut refused).await, refused.runs), (Err(GivenUp::Failed("outdated")), 0));
}

#[tokio::test(start_paused = true)]
async fn a_statement_that_the_leader_refuses_every_time_is_given_up() {
    let (mut payment, mut until) = (payment([], []), None);
    let began = payment.shared().host().now();
    let attempts_max = 2 * RESOLVE_TIMEOUT.as_millis() / RELAY_RETRY_PAUSE.as_millis();
    while resume(&mut payment, &mut until).await.is_ok() {
        assert!(u128::from(payment.runs) < attempts_max, "the attempts have no pause or no end");
    }
    assert!(payment.shared().host().now() - began >= RESOLVE_TIMEOUT);
}
