//! Creates, alters, drops and renames users.

use std::sync::Arc;

use samyama_graph::{User, Value};

use super::{failed, set_user, status, text};
use crate::ExecError;
use crate::expression::Context;
use crate::plan::{CURRENT_PASSWORD, DefineMode, DefineUser, password_parameter};

/// How the hashes of passwords begin, in the PHC format.
const HASH_PREFIX: &str = "$argon2id$";

fn current_user(context: &Context<'_>) -> Option<Arc<str>> {
    context.caller.security.user.clone()
}

/// Returns the value of a parameter that the session has added.
fn from_session(parameter: &str, context: &Context<'_>) -> Result<Arc<str>, ExecError> {
    match context.parameters.named.get(parameter) {
        Some(Value::String(hash)) => Ok(Arc::clone(hash)),
        _ => Err(ExecError::internal("the password was not hashed before the statement ran")),
    }
}

/// Refuses names that clients could not log on with, or that GRANT could not name.
fn check_name(name: &str) -> Result<(), ExecError> {
    if name.is_empty() {
        return Err(ExecError::account_error(status::INVALID, "The provided username is empty."));
    }
    if name == "*" || name.chars().any(|c| !c.is_ascii_graphic() || matches!(c, ',' | ':')) {
        let message = format!(
            "Username '{name}' contains illegal characters. Use ascii characters that are not ',', ':' or whitespaces."
        );
        return Err(ExecError::account_error(status::INVALID, message));
    }
    Ok(())
}

/// Runs CREATE USER and ALTER USER.
pub(super) fn define(command: &DefineUser, context: &mut Context<'_>) -> Result<u64, ExecError> {
    let name = text(&command.name, context)?;
    let existing = context.graph().accounts().user(&name).cloned();
    let is_altered = matches!(command.mode, DefineMode::Alter | DefineMode::AlterExisting);
    let is_own = current_user(context).as_deref() == Some(&*name);
    let verb = if is_altered { "alter" } else { "create" };
    let refuse = |status, why| Err(failed(status, verb, "user", &name, why));
    match (command.mode, &existing) {
        (DefineMode::Create, Some(_)) => return refuse(status::USER_EXISTS, "User already exists."),
        (DefineMode::Alter, None) => return refuse(status::NO_SUCH_USER, "User does not exist."),
        (DefineMode::CreateMissing, Some(_)) | (DefineMode::AlterExisting, None) => return Ok(0),
        (DefineMode::Replace, Some(_)) if is_own => {
            return Err(failed(
                status::INVALID,
                "replace",
                "user",
                &name,
                "Deleting yourself is not allowed.",
            ));
        }
        _ => {}
    }
    let mut user = existing.as_deref().filter(|_| is_altered).cloned().unwrap_or_default();
    if !is_altered {
        check_name(&name)?;
    }
    if command.password.is_some() {
        // Who had no password has to choose one, unless the command says otherwise.
        user.must_change_password |= user.password.is_none();
        user.password = Some(hash(command, context)?);
    }
    if let Some(must_change) = command.must_change_password {
        user.must_change_password = must_change;
    }
    if let Some(is_suspended) = command.is_suspended {
        if is_own && is_suspended != user.is_suspended {
            return refuse(status::INVALID, "Changing your own activation status is not allowed.");
        }
        user.is_suspended = is_suspended;
    }
    if command.removes_home_database {
        user.home_database = None;
    }
    if let Some(database) = &command.home_database {
        user.home_database = Some(text(database, context)?.to_lowercase().into());
    }
    set_user(&name, Some(user), context)?;
    // Neo4j counts a replacement as a deletion and a creation.
    Ok(1 + u64::from(existing.is_some() && !is_altered))
}

/// Returns the hash of the new password.
fn hash(command: &DefineUser, context: &Context<'_>) -> Result<Arc<str>, ExecError> {
    let Some(password) = command.password.as_ref().filter(|_| command.is_encrypted) else {
        return from_session(&password_parameter(0), context);
    };
    // The session passes on only a string. For anything else, `text` says what is wrong.
    let hash = from_session(&password_parameter(0), context).or_else(|_| text(password, context))?;
    if !hash.starts_with(HASH_PREFIX) || hash.split('$').count() != 6 || !hash.is_ascii() {
        let message = format!(
            "An encrypted password has the form {HASH_PREFIX}v=19$m=...,t=...,p=...$salt$hash. Passwords that Neo4j has encrypted \
             cannot be used."
        );
        return Err(ExecError::account_error(status::INVALID, message));
    }
    Ok(hash)
}

/// Runs ALTER CURRENT USER SET PASSWORD.
pub(super) fn set_own_password(context: &mut Context<'_>) -> Result<u64, ExecError> {
    let name = current_user(context).unwrap_or_default();
    let Some(user) = context.graph().accounts().user(&name).cloned() else {
        let message = format!(
            "User '{name}' failed to alter their own password: Only a user who is logged on with a password can do this."
        );
        return Err(ExecError::account_error(status::NEEDS_LOGIN, message));
    };
    if user.password != Some(from_session(CURRENT_PASSWORD, context)?) {
        // The password was changed after the session had checked the old one.
        return Err(ExecError::wrong_current_password(&name));
    }
    let password = Some(from_session(&password_parameter(0), context)?);
    set_user(&name, Some(User { password, must_change_password: false, ..(*user).clone() }), context)?;
    Ok(1)
}

pub(super) fn drop(name: &Arc<str>, if_exists: bool, context: &mut Context<'_>) -> Result<u64, ExecError> {
    if context.graph().accounts().user(name).is_none() {
        let missing = failed(status::NO_SUCH_USER, "delete", "user", name, "User does not exist.");
        return if if_exists { Ok(0) } else { Err(missing) };
    }
    if current_user(context).as_ref() == Some(name) {
        return Err(failed(status::INVALID, "delete", "user", name, "Deleting yourself is not allowed."));
    }
    set_user(name, None, context)?;
    Ok(1)
}

pub(super) fn rename(
    name: &Arc<str>,
    to: &Arc<str>,
    if_exists: bool,
    context: &mut Context<'_>,
) -> Result<u64, ExecError> {
    let accounts = Arc::clone(context.graph().accounts());
    let refuse = |status, why: &str| {
        Err(ExecError::account_error(
            status,
            format!("Failed to rename the specified user '{name}' to '{to}': {why}"),
        ))
    };
    let missing = format!("The user '{name}' does not exist.");
    let Some(user) = accounts.user(name) else {
        return if if_exists { Ok(0) } else { refuse(status::NO_SUCH_USER, &missing) };
    };
    if accounts.user(to).is_some() {
        return refuse(status::USER_EXISTS, &format!("User '{to}' already exists."));
    }
    check_name(to)?;
    set_user(name, None, context)?;
    set_user(to, Some(user.as_ref().clone()), context)?;
    Ok(1)
}
