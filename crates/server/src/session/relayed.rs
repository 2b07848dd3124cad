//! Passes on the result of an auto-commit write that another member runs.

use samyama_bolt::{Failure, PullReply, Records};

use super::BoltSession;
use super::statement::{Pending, ResultState};
use crate::failures::{self, NOT_A_LEADER};
use crate::forward::{Relay, RelayError, Seen};
use crate::submit::Undone;

/// A statement that was sent to the leader. It is also kept here, so that it can be sent to the next leader.
pub(super) struct Relayed {
    relay: Relay,
    pending: Pending,
    /// The rows that have come over this connection.
    came: Seen,
}

impl Relayed {
    pub fn new(relay: Relay, pending: Pending) -> Self {
        Self { relay, pending, came: Seen::default() }
    }

    /// Returns the number of rows that the client has received.
    pub fn sent(&self) -> u64 {
        self.pending.seen.count
    }

    pub fn into_relay(self) -> Relay {
        self.relay
    }
}

impl BoltSession {
    /// Sends rows of the result to the client. Returns None if the leader was lost and the statement is
    /// pending again.
    pub(super) async fn pull_relayed<R: Records>(
        &mut self,
        qid: i64,
        mut relayed: Box<Relayed>,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
    ) -> Result<Option<PullReply>, Failure> {
        let Relayed { relay, pending, came } = &mut *relayed;
        let pulling = Box::pin(relay.pull(0, n, discard, records, came, pending.seen));
        let Ok(outcome) = self.interrupt.guard(pulling).await else {
            self.results.insert(qid, ResultState::Relayed(relayed));
            return Err(self.interrupted());
        };
        if !pending.is_many() && came.count > pending.seen.count {
            pending.seen = *came;
        }
        let error = match outcome {
            Ok(reply) => {
                pending.submission.answered();
                self.results.insert(qid, ResultState::Relayed(relayed));
                return Ok(Some(reply));
            }
            Err(error) => error,
        };
        let node = relay.node();
        let mut pending = relayed.pending;
        let undone = match error {
            error if pending.is_many() => of_many(node, error),
            RelayError::Differs => Undone::Told(failures::rows_lost(pending.seen.count)),
            error => self.undone(node, error),
        };
        self.again(&mut pending, Some(node), undone).await?;
        self.results.insert(qid, ResultState::Pending(Box::new(pending)));
        Ok(None)
    }
}

/// Returns what the failure of `CALL { } IN TRANSACTIONS` at another member means. It is many transactions,
/// and some of them may be committed.
fn of_many(node: u64, error: RelayError) -> Undone<Failure> {
    match error {
        RelayError::Answered(failure) if failure.code == NOT_A_LEADER => Undone::NotDone,
        RelayError::Lost(why) => Undone::Told(failures::unknown_batches(node, &why)),
        error => Undone::Told(error.into_failure(node)),
    }
}
