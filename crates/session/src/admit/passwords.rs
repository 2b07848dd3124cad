//! Replaces the passwords in a statement by their hashes before anything else gets to see it: the writer, the log,
//! other members, the list of transactions and the log of slow queries.

use std::sync::Arc;

use samyama_api::Failure;
use samyama_exec::{ExecError, Parameters};

use super::Admitted;
use super::client::ClientContext;
use crate::failures::{self, of_execution};
use crate::security::{HashingFailed, LogonOrigin};

impl ClientContext {
    /// Returns where the requests of this session come from.
    pub(crate) fn origin(&self) -> LogonOrigin {
        LogonOrigin { address: self.info.peer, is_forwarded: self.identity.is_forwarded() }
    }

    /// Returns a statement that changes users, with hashes in place of passwords. Checks the old password in
    /// `ALTER CURRENT USER SET PASSWORD`.
    pub(crate) async fn hash_passwords(&self, admitted: Admitted) -> Result<Admitted, Failure> {
        let plan = Arc::clone(&admitted.prepared.plan);
        let refused = |error: ExecError| of_execution(&error, false);
        let given = Parameters {
            named: Arc::clone(&admitted.parameters),
            literals: admitted.prepared.literals.to_vec(),
        };
        let security = &self.node_context.security;
        let passwords = plan.passwords(&given).map_err(refused)?;
        let current = match (plan.current_password(&given).map_err(refused)?, &admitted.security.user) {
            (Some(password), Some(user)) => {
                let home = self.node_context.home();
                let checked = security.check_password(home, user, &password, self.origin()).await;
                let is_wrong = |failure: Failure| {
                    if failure.code == failures::UNAUTHORIZED {
                        refused(ExecError::wrong_current_password(user))
                    } else {
                        failure
                    }
                };
                Some(checked.map_err(is_wrong)?)
            }
            _ => None,
        };
        let mut hashes = Vec::new();
        for password in &passwords {
            hashes.push(security.passwords.hash(password).await.map_err(|error| not_hashed(&error))?);
        }
        let safe = plan.with_hashes(&given, &hashes, current.as_ref());
        let text = plan.without_passwords(&admitted.query);
        Ok(admitted.without_passwords(text, safe))
    }
}

/// Returns the failure for a password that could not be hashed.
pub fn not_hashed(error: &HashingFailed) -> Failure {
    Failure::new("Neo.DatabaseError.General.UnknownError", "50N00", format!("Nothing was done: {error}."))
}
