//! The passwords in a statement. They are hashed before the statement runs, so that neither the writer nor the
//! log sees them.
//!
//! The session asks the plan for the passwords, hashes them, and runs the plan with the parameters that
//! [`Plan::with_hashes`] returns. These contain the hashes instead of the passwords. A statement that is
//! passed on to another node can be sent as [`Plan::without_passwords`] writes it, with the same parameters.

use std::sync::Arc;

use samyama_graph::Value;

use super::{AccountCommand, Expression, Operator, Plan, PlanMode};
use crate::{ExecError, Parameters};

/// The name of the parameter with the stored hash against which the session has checked the old password of
/// `ALTER CURRENT USER SET PASSWORD`.
pub const CURRENT_PASSWORD: &str = "\0current password";

/// What stands for a password in [`Plan::without_passwords`].
const HIDDEN: &str = "'******'";

/// The least length of a new password, in characters. Neo4j has the same by default.
const PASSWORD_CHARACTERS_MIN: usize = 8;

/// Returns the name of the parameter that contains the hash of the password with this number.
pub fn password_parameter(index: usize) -> Arc<str> {
    format!("\0password {index}").into()
}

impl Plan {
    fn account_command(&self) -> Option<&AccountCommand> {
        match &self.root.input {
            Operator::Administer(administer) if self.mode != PlanMode::Explain => Some(&administer.command),
            _ => None,
        }
    }

    /// Returns the old and the new password, if the plan has them and they are not hashed.
    fn plain_passwords(&self) -> (Option<&Expression>, Option<&Expression>) {
        match self.account_command() {
            Some(AccountCommand::DefineUser(user)) if !user.is_encrypted => (None, user.password.as_ref()),
            Some(AccountCommand::SetOwnPassword { old, new }) => (Some(old), Some(new)),
            _ => (None, None),
        }
    }

    /// Returns the plain texts of the passwords that the statement sets. The caller hashes them. Passwords
    /// whose hashes are among the parameters already are left out.
    ///
    /// # Errors
    /// A password is too short or no string.
    pub fn passwords(&self, parameters: &Parameters) -> Result<Vec<Arc<str>>, ExecError> {
        let (old, new) = self.plain_passwords();
        let Some(new) = new.filter(|_| !parameters.named.contains_key(&password_parameter(0))) else {
            return Ok(Vec::new());
        };
        let password = text(new, parameters, "password")?;
        let refused = |message: &str| Err(ExecError::account_error("22N05", message));
        if password.is_empty() {
            return refused("A password cannot be empty.");
        }
        if password.chars().count() < PASSWORD_CHARACTERS_MIN {
            return refused("A password must be at least 8 characters.");
        }
        if let Some(old) = old
            && text(old, parameters, "password")? == password
        {
            let message = "Old password and new password cannot be the same.";
            return Err(ExecError::account_error("22N89", message));
        }
        Ok(vec![password])
    }

    /// Returns the old password that the user has given in `ALTER CURRENT USER SET PASSWORD`, as plain text.
    /// The caller checks it against the stored hash. Returns None for other statements, and if the parameters
    /// say that it was checked already.
    ///
    /// # Errors
    /// The password is no string.
    pub fn current_password(&self, parameters: &Parameters) -> Result<Option<Arc<str>>, ExecError> {
        let (old, _) = self.plain_passwords();
        old.filter(|_| !parameters.named.contains_key(CURRENT_PASSWORD))
            .map(|old| text(old, parameters, "password"))
            .transpose()
    }

    /// Returns the parameters with which the plan runs. They contain the hashes of the new passwords and, if
    /// the old password was checked, the hash that it fits. The plain texts are replaced by nulls.
    pub fn with_hashes(
        &self,
        parameters: &Parameters,
        hashes: &[Arc<str>],
        current: Option<&Arc<str>>,
    ) -> Parameters {
        let mut safe = parameters.clone();
        let named = Arc::make_mut(&mut safe.named);
        let (old, new) = self.plain_passwords();
        for password in old.into_iter().chain(new) {
            match password {
                Expression::Parameter { name } => {
                    named.insert(Arc::clone(name), Value::Null);
                }
                Expression::AutoParameter { index } => {
                    safe.literals.get_mut(*index).map(std::mem::take);
                }
                _ => {}
            }
        }
        for (index, hash) in hashes.iter().enumerate() {
            named.insert(password_parameter(index), Value::String(Arc::clone(hash)));
        }
        // A password that the client has hashed is hidden in the text as well, so another node needs it from here.
        if let Some(AccountCommand::DefineUser(user)) = self.account_command()
            && let Some(hash) = user.password.as_ref().filter(|_| user.is_encrypted)
            && let Some(hash @ Value::String(_)) = hash.given(parameters)
            && !named.contains_key(&password_parameter(0))
        {
            named.insert(password_parameter(0), hash.clone());
        }
        if let Some(current) = current {
            named.insert(CURRENT_PASSWORD.into(), Value::String(Arc::clone(current)));
        }
        safe
    }

    /// Returns the text of the statement with `'******'` in place of each password, for logs and lists of
    /// transactions. Returns None if the text contains no password. `text` must be the text from which this
    /// plan was made.
    pub fn without_passwords(&self, text: &str) -> Option<String> {
        if self.secrets.is_empty() {
            return None;
        }
        let mut hidden = String::with_capacity(text.len());
        for (at, character) in text.chars().enumerate() {
            match self.secrets.iter().find(|(start, end)| (*start..*end).contains(&at)) {
                Some((start, _)) if *start == at => hidden.push_str(HIDDEN),
                Some(_) => {}
                None => hidden.push(character),
            }
        }
        Some(hidden)
    }
}

/// Returns the value of a literal or parameter that must be a string. `what` says in errors what it is.
pub(crate) fn text(
    expression: &Expression,
    parameters: &Parameters,
    what: &str,
) -> Result<Arc<str>, ExecError> {
    match (expression.given(parameters), expression) {
        (Some(Value::String(text)), _) => Ok(Arc::clone(text)),
        (Some(other), Expression::Parameter { name }) => Err(ExecError::type_error(
            "InvalidArgumentType",
            format!("Expected parameter ${name} to have type String but was {}", other.type_name()),
        )),
        (Some(other), _) => Err(ExecError::type_error(
            "InvalidArgumentType",
            format!("A {what} must be a String, got {}", other.type_name()),
        )),
        (None, Expression::Parameter { name }) => Err(ExecError::missing_parameter(name)),
        (None, _) => Err(ExecError::internal(format!("the {what} is neither a literal nor a parameter"))),
    }
}
