//! Replaces passwords with hashes before a statement reaches the writer, the log, other members, transaction
//! listings or the slow query log.

use std::sync::Arc;

use samyama_api::{Failure, codes, gql};
use samyama_exec::plan::{Administration, Expression};
use samyama_exec::{Parameters, PlanMode};
use samyama_graph::{Map, Value};

use super::Admitted;
use super::client::ClientContext;
use crate::failures::from_exec_error;
use crate::limits::PASSWORD_CHARACTERS_MIN;
use crate::security::redaction::MASK;
use crate::security::{HashingFailed, LoginOrigin};

/// The parameters that carry the new password's hash and the stored hash that the old password matched.
const HASH_PARAMETERS: [&str; 2] = ["\0password", "\0old_password"];

impl ClientContext {
    pub(crate) fn origin(&self) -> LoginOrigin {
        LoginOrigin { address: self.info.peer, is_forwarded: self.identity.is_forwarded() }
    }

    /// Returns a statement that changes users, with hashes in place of passwords. Checks the old password in
    /// `ALTER CURRENT USER SET PASSWORD`.
    pub(crate) async fn hash_passwords(&self, admitted: Admitted) -> Result<Admitted, Failure> {
        let plan = Arc::clone(&admitted.prepared.plan);
        let Some(command) = plan.administration() else { return Ok(admitted) };
        let mut bound = admitted.prepared.bind(&admitted.parameters);
        let hashes = if plan.mode() == PlanMode::Explain {
            Default::default()
        } else {
            self.hashes(command, &bound, admitted.security.user.as_ref()).await?
        };
        // An unused parameter may be a password under a misspelled name.
        let used = bound.named.iter().filter(|(name, _)| plan.parameters().contains(name));
        bound.named = Arc::new(Map::from_pairs(used.map(|(name, value)| (Arc::clone(name), value.clone()))));
        let named = Arc::make_mut(&mut bound.named);
        for password in command.password.iter().chain(&command.old_password) {
            match password {
                Expression::Parameter { name } => named.insert(Arc::clone(name), Value::Null),
                Expression::AutoParameter { index } => {
                    drop(bound.literals.get_mut(*index).map(std::mem::take))
                }
                _ => {}
            }
        }
        for (name, hash) in HASH_PARAMETERS.into_iter().zip(hashes) {
            named.insert(name.into(), hash.map_or(Value::Null, Value::String));
        }
        let mut text: Vec<char> = admitted.query.chars().collect();
        for (start, end) in command.secrets.iter().rev() {
            text.splice(start..end, MASK.chars());
        }
        Ok(admitted.without_passwords(text.into_iter().collect(), bound))
    }

    /// Returns the values of [`HASH_PARAMETERS`].
    async fn hashes(
        &self,
        command: &Administration,
        bound: &Parameters,
        user: Option<&Arc<str>>,
    ) -> Result<[Option<Arc<str>>; 2], Failure> {
        let string = |password: &Option<Expression>| {
            let value = password.as_ref().map(|password| password.constant_string(bound, "password"));
            value.transpose().map_err(|error| from_exec_error(&error, false))
        };
        let rejected = |status, reason: &str| Err(Failure::new(codes::ARGUMENT_ERROR, status, reason));
        let (new, old) = match (string(&command.password)?, string(&command.old_password)?) {
            (None, _) => return Ok([None, None]),
            (hash, _) if command.is_encrypted => return Ok([hash, None]),
            (Some(new), _) if new.is_empty() => {
                return rejected(gql::INPUT_FAILED_VALIDATION, "A password cannot be empty.");
            }
            (Some(new), _) if new.chars().count() < PASSWORD_CHARACTERS_MIN => {
                return rejected(gql::INPUT_FAILED_VALIDATION, "A password must be at least 8 characters.");
            }
            (new, old) if new == old => {
                return rejected(
                    gql::PASSWORD_UNCHANGED,
                    "Old password and new password cannot be the same.",
                );
            }
            (Some(new), old) => (new, old),
        };
        let (security, mut stored) = (&self.node_context.security, None);
        if let (Some(old), Some(user)) = (old, user) {
            match security.check_password(user, &old, self.origin()).await {
                // The command's procedure rejects it.
                Err(failure) if failure.code == codes::UNAUTHORIZED => return Ok([None, None]),
                checked => stored = Some(checked?),
            }
        }
        Ok([Some(security.hash(&new, self.origin()).await.map_err(|error| hashing_failed(&error))?), stored])
    }
}

pub fn hashing_failed(error: &HashingFailed) -> Failure {
    Failure::new(codes::UNKNOWN_ERROR, gql::INTERNAL_ERROR, format!("Nothing was done: {error}."))
}
