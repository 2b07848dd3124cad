//! Replays the stored results of a transaction that already committed under the same key, without executing
//! it.

use samyama_api::{Failure, codes, gql};
use samyama_raft::LogIndex;
use samyama_replica::answer::{self, StoredResult};
use samyama_replica::keys::AppliedTransaction;

use super::statement::{Pending, Running, digest};
use crate::failures;

/// An explicit transaction that already committed.
pub(super) struct RepeatedTransaction {
    key: String,
    /// The results not yet replayed, in reverse order.
    answers: Vec<StoredResult>,
    /// The log index at which the transaction was committed.
    index: LogIndex,
}

/// Decodes the results stored with a key.
pub(super) fn answers(applied: &AppliedTransaction) -> Result<Vec<StoredResult>, Failure> {
    if applied.is_abandoned {
        return Err(failures::abandoned());
    }
    answer::read(&applied.answers).ok_or_else(|| {
        Failure::new(
            codes::UNKNOWN_ERROR,
            gql::UNEXPECTED_ERROR,
            "Could not decode the result stored under this key; this is a bug.",
        )
    })
}

impl RepeatedTransaction {
    pub fn new(key: &str, applied: &AppliedTransaction) -> Result<Self, Failure> {
        let mut answers = answers(applied)?;
        answers.reverse();
        Ok(Self { key: key.to_owned(), answers, index: applied.index })
    }

    /// Returns the next stored result. Fails if the statement differs from the original.
    pub fn run(&mut self, pending: &Pending) -> Result<Running, Failure> {
        let digest = digest(&pending.admitted);
        match self.answers.pop_if(|answered| answered.digest == digest) {
            Some(answered) => Ok(pending.replayed(answered, self.index)),
            None => Err(failures::key_misused(&self.key)),
        }
    }

    /// Returns the log index at which the transaction was committed. Fails if some of its statements were not
    /// resent.
    pub fn commit(&self) -> Result<LogIndex, Failure> {
        if self.answers.is_empty() { Ok(self.index) } else { Err(failures::key_misused(&self.key)) }
    }
}
