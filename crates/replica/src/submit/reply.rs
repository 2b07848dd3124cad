//! Interprets the reply of the local writer, for sessions and for the simulator.

use samyama_api::Failure;

use super::AttemptError;
use crate::keys::AppliedTransaction;
use crate::writer::failures::{from_rejection, no_leader, timed_out, unknown};
use crate::writer::{JobResponse, Rejection, Reply};

/// A job that the writer did not reject.
pub enum Completion {
    Executed(Box<JobResponse>),
    /// A transaction with the same key was applied earlier.
    Duplicate(AppliedTransaction),
}

/// `client_timeout` is true if the client, rather than the configuration, set the timeout.
///
/// # Errors
/// The job was rejected. Only after [`AttemptError::Unknown`] may it still commit.
pub fn interpret(reply: Reply, client_timeout: bool) -> Result<Completion, AttemptError<Failure>> {
    match reply {
        Reply::Response(response) => Ok(Completion::Executed(response)),
        Reply::Duplicate(applied) => Ok(Completion::Duplicate(applied)),
        Reply::Rejected(Rejection::NotLeader) => Err(AttemptError::NoEffect),
        Reply::Rejected(Rejection::StaleKey) => Err(AttemptError::StaleKey),
        Reply::Rejected(Rejection::Unknown) => Err(AttemptError::Unknown),
        Reply::Rejected(Rejection::TimedOut) => Err(AttemptError::Failed(timed_out(client_timeout))),
        Reply::Rejected(rejection) => Err(AttemptError::Failed(from_rejection(&rejection))),
    }
}

impl AttemptError<Failure> {
    /// Returns the failure to report if there is no other attempt.
    pub fn into_failure(self) -> Failure {
        match self {
            Self::NoEffect => no_leader(),
            Self::StaleKey => from_rejection(&Rejection::StaleKey),
            Self::Unknown => unknown(),
            Self::Failed(failure) | Self::Final(failure) => failure,
        }
    }
}
