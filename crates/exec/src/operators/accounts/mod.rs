//! Runs the commands that change users, roles, privileges, databases and aliases. `users.rs` contains those about
//! users, `roles.rs` those about roles and privileges, and `databases.rs` those about databases and aliases.

mod databases;
mod roles;
mod users;

use std::sync::Arc;

use samyama_graph::{Accounts, Effect, Requirement, Rights, Role, User, Value};

use super::RowOperator;
use crate::expression::Context;
use crate::plan::{AccountCommand, AccountKind};
use crate::{ExecError, Read};

/// The GQL statuses of errors about users and roles.
mod status {
    pub const NO_SUCH_USER: &str = "42N09";
    pub const NO_SUCH_ROLE: &str = "42N10";
    pub const USER_EXISTS: &str = "42N12";
    pub const ROLE_EXISTS: &str = "42N13";
    pub const INVALID: &str = "22N05";
    pub const NEEDS_LOGIN: &str = "51N2A";
}

/// Runs one [`AccountCommand`]. It returns no rows.
pub(super) struct Administer {
    pub(super) command: AccountCommand,
    pub(super) is_done: bool,
}

impl RowOperator for Administer {
    fn restart(&mut self, _: &mut Context<'_>) {
        self.is_done = false;
    }

    fn next(&mut self, _: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        if !std::mem::replace(&mut self.is_done, true) {
            context.note(|| Read::Accounts);
            let before = Arc::clone(context.graph().accounts());
            let changes = run(&self.command, context)?;
            context.statement.counters.system_updates += changes;
            if changes > 0 && !has_manager(context.graph().accounts()) && has_manager(&before) {
                return Err(ExecError::account_error(
                    status::INVALID,
                    "This would leave no active user who may manage users and roles. Give these privileges to another user first.",
                ));
            }
        }
        Ok(false)
    }
}

/// Runs a command and returns the number of its changes.
fn run(command: &AccountCommand, context: &mut Context<'_>) -> Result<u64, ExecError> {
    match command {
        AccountCommand::DefineUser(user) => users::define(user, context),
        AccountCommand::SetOwnPassword { .. } => users::set_own_password(context),
        AccountCommand::DropAccount { kind: AccountKind::User, name, if_exists } => {
            users::drop(&text(name, context)?, *if_exists, context)
        }
        AccountCommand::RenameAccount { kind: AccountKind::User, name, to, if_exists } => {
            users::rename(&text(name, context)?, &text(to, context)?, *if_exists, context)
        }
        AccountCommand::DefineRole { mode, name, copy_of } => {
            let copy_of = copy_of.as_ref().map(|other| text(other, context)).transpose()?;
            roles::define(*mode, &text(name, context)?, copy_of.as_ref(), context)
        }
        AccountCommand::DropAccount { kind: AccountKind::Role, name, if_exists } => {
            roles::drop(&text(name, context)?, *if_exists, context)
        }
        AccountCommand::RenameAccount { kind: AccountKind::Role, name, to, if_exists } => {
            roles::rename(&text(name, context)?, &text(to, context)?, *if_exists, context)
        }
        AccountCommand::AssignRoles { roles, users, revoke } => {
            roles::assign(&texts(roles, context)?, &texts(users, context)?, *revoke, context)
        }
        AccountCommand::ChangePrivileges { change, rows, roles } => {
            roles::change_privileges(*change, rows, &texts(roles, context)?, context)
        }
        AccountCommand::DefineDatabase(database) => databases::define(database, context),
        AccountCommand::DropDatabase(database) => databases::drop(database, context),
        AccountCommand::RunDatabase { name, is_stopped, .. } => databases::run(name, *is_stopped, context),
        AccountCommand::DefineAlias { mode, name, target, properties } => {
            databases::define_alias(*mode, name, target.as_ref(), properties.as_ref(), context)
        }
        AccountCommand::DropAlias { name, if_exists } => databases::drop_alias(name, *if_exists, context),
    }
}

/// Returns whether an active user may create users and give them roles.
fn has_manager(accounts: &Accounts) -> bool {
    let needed =
        ["create_user", "assign_role"].map(|action| Requirement { action: action.into(), name: "".into() });
    accounts.users().filter(|(_, user)| !user.is_suspended).any(|(name, _)| {
        // These privileges are the same for all databases.
        let rights = Rights::of(accounts, name, "", false);
        rights.is_some_and(|rights| needed.iter().all(|one| rights.allow(one)))
    })
}

/// Returns the name that a literal or parameter gives.
fn text(name: &crate::plan::Expression, context: &Context<'_>) -> Result<Arc<str>, ExecError> {
    crate::plan::text(name, context.parameters, "name")
}

fn texts(names: &[crate::plan::Expression], context: &Context<'_>) -> Result<Vec<Arc<str>>, ExecError> {
    names.iter().map(|name| text(name, context)).collect()
}

/// Returns an error about an operation on one user or role. Example: `failed("create", "user", "ada", ...)`
/// begins with "Failed to create the specified user 'ada': ".
fn failed(status: &'static str, verb: &str, kind: &str, name: &str, why: &str) -> ExecError {
    ExecError::account_error(status, format!("Failed to {verb} the specified {kind} '{name}': {why}"))
}

fn set_user(name: &Arc<str>, user: Option<User>, context: &mut Context<'_>) -> Result<(), ExecError> {
    context.apply(Effect::SetUser { name: Arc::clone(name), user: user.map(Arc::new) })
}

fn set_role(name: &Arc<str>, role: Option<Role>, context: &mut Context<'_>) -> Result<(), ExecError> {
    context.apply(Effect::SetRole { name: Arc::clone(name), role: role.map(Arc::new) })
}

/// Returns the users with this role, by name.
fn members(role: &str, accounts: &Accounts) -> Vec<(Arc<str>, User)> {
    let has_role = |user: &User| user.roles.iter().any(|one| one.as_ref() == role);
    let found = accounts.users().filter(|(_, user)| has_role(user));
    found.map(|(name, user)| (Arc::clone(name), user.as_ref().clone())).collect()
}
