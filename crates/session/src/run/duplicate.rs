//! Replays the stored results of a transaction that already committed under the same key, without executing
//! it.

use samyama_api::{Failure, codes, gql};
use samyama_raft::LogIndex;
use samyama_replica::keys::AppliedTransaction;
use samyama_replica::stored_results::{self, StoredResult};

use super::statement::{Pending, Running, digest};
use crate::failures;

/// An explicit transaction that already committed.
pub(super) struct DuplicateTransaction {
    key: String,
    /// The results not yet replayed, in reverse order.
    stored_results: Vec<StoredResult>,
    /// The log index at which the transaction was committed.
    index: LogIndex,
}

/// Decodes the results stored with a key.
pub(super) fn decode_results(applied: &AppliedTransaction) -> Result<Vec<StoredResult>, Failure> {
    if applied.is_abandoned {
        return Err(failures::abandoned());
    }
    stored_results::read(&applied.stored_results).ok_or_else(|| {
        Failure::new(
            codes::UNKNOWN_ERROR,
            gql::UNEXPECTED_ERROR,
            "Could not decode the result stored under this key; this is a bug.",
        )
    })
}

impl DuplicateTransaction {
    pub fn new(key: &str, applied: &AppliedTransaction) -> Result<Self, Failure> {
        let mut stored_results = decode_results(applied)?;
        stored_results.reverse();
        Ok(Self { key: key.to_owned(), stored_results, index: applied.index })
    }

    /// Returns the next stored result. Fails if the statement differs from the original.
    pub fn run(&mut self, pending: &Pending) -> Result<Running, Failure> {
        let digest = digest(&pending.admitted);
        match self.stored_results.pop_if(|stored| stored.digest == digest) {
            Some(stored) => Ok(pending.replay(stored, self.index)),
            None => Err(failures::key_reused(&self.key)),
        }
    }

    /// Returns the log index at which the transaction was committed. Fails if some of its statements were not
    /// resent.
    pub fn commit(&self) -> Result<LogIndex, Failure> {
        if self.stored_results.is_empty() { Ok(self.index) } else { Err(failures::key_reused(&self.key)) }
    }
}
