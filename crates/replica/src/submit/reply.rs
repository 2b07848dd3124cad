//! Interprets the reply of the local writer, for sessions and for the simulator.

use samyama_api::Failure;

use super::AttemptError;
use crate::keys::AppliedTransaction;
use crate::writer::failures::{no_leader, of_refusal, unknown};
use crate::writer::{Answer, Refusal, Reply};

/// A job that the writer did not reject.
pub enum Completion {
    Executed(Box<Answer>),
    /// A transaction with the same key was applied earlier.
    Duplicate(AppliedTransaction),
}

/// # Errors
/// The job was rejected. Only after [`AttemptError::Unknown`] may it still commit.
pub fn interpret(reply: Reply) -> Result<Completion, AttemptError<Failure>> {
    match reply {
        Reply::Answer(answer) => Ok(Completion::Executed(answer)),
        Reply::Repeated(applied) => Ok(Completion::Duplicate(applied)),
        Reply::Refused(Refusal::NotLeader) => Err(AttemptError::NotDone),
        Reply::Refused(Refusal::KeyStale) => Err(AttemptError::KeyStale),
        Reply::Refused(Refusal::Unknown) => Err(AttemptError::Unknown),
        Reply::Refused(refusal) => Err(AttemptError::Failed(of_refusal(&refusal))),
    }
}

impl AttemptError<Failure> {
    /// Returns the failure to report if there is no other attempt.
    pub fn into_failure(self) -> Failure {
        match self {
            Self::NotDone => no_leader(),
            Self::KeyStale => of_refusal(&Refusal::KeyStale),
            Self::Unknown => unknown(),
            Self::Failed(failure) | Self::Final(failure) => failure,
        }
    }
}
