//! The operator that changes users, roles, privileges, databases and aliases. Like a schema command, it is the only operator
//! below ProduceResults. All its expressions are literals and parameters.

use std::sync::Arc;

use serde::Deserialize;

use samyama_graph::Value;

use super::{Expression, Info, Operator, Plan, text};
use crate::{ExecError, Parameters};

/// Changes users, roles, privileges, databases or aliases.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Administer {
    #[serde(default)]
    pub info: Info,
    pub command: AccountCommand,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AccountKind {
    User,
    Role,
}

/// What happens if a user or role with the name exists, or does not exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DefineMode {
    /// It must not exist.
    Create,
    /// Nothing happens if it exists.
    CreateMissing,
    Replace,
    /// It must exist.
    Alter,
    /// Nothing happens if it does not exist.
    AlterExisting,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PrivilegeChange {
    Grant,
    Deny,
    /// Removes granted and denied privileges.
    Revoke,
    RevokeGrant,
    RevokeDeny,
}

/// A privilege as SHOW PRIVILEGES shows it. With `user`, the segment is `USER(name)`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PrivilegeRow {
    pub action: Arc<str>,
    pub resource: Arc<str>,
    pub graph: Expression,
    pub segment: Arc<str>,
    #[serde(default)]
    pub user: Option<Expression>,
}

/// What [`Administer`] does. `python/samyama/cypher/plan.py` describes the kinds and their fields.
#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "op", deny_unknown_fields)]
pub enum AccountCommand {
    DefineUser(Box<DefineUser>),
    SetOwnPassword {
        old: Expression,
        new: Expression,
    },
    DefineRole {
        mode: DefineMode,
        name: Expression,
        copy_of: Option<Expression>,
    },
    DropAccount {
        kind: AccountKind,
        name: Expression,
        if_exists: bool,
    },
    RenameAccount {
        kind: AccountKind,
        name: Expression,
        to: Expression,
        if_exists: bool,
    },
    AssignRoles {
        roles: Vec<Expression>,
        users: Vec<Expression>,
        revoke: bool,
    },
    ChangePrivileges {
        change: PrivilegeChange,
        rows: Vec<PrivilegeRow>,
        roles: Vec<Expression>,
    },
    DefineDatabase(Box<DefineDatabase>),
    DropDatabase(Box<DropDatabase>),
    RunDatabase {
        name: Expression,
        is_stopped: bool,
        wait_seconds: Option<Expression>,
    },
    DefineAlias {
        mode: DefineMode,
        name: Expression,
        /// None leaves the database as it is.
        target: Option<Expression>,
        /// None leaves the properties as they are, and gives a new alias none.
        #[serde(default)]
        properties: Option<Expression>,
    },
    DropAlias {
        name: Expression,
        if_exists: bool,
    },
}

/// Creates or alters a database. What is None gets its default value, or stays as it is.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DefineDatabase {
    pub mode: DefineMode,
    pub name: Expression,
    pub is_composite: bool,
    pub primaries: Option<Expression>,
    pub secondaries: Option<Expression>,
    pub is_read_only: Option<bool>,
    pub wait_seconds: Option<Expression>,
    /// The id of the seed with which the new database begins.
    pub seed: Option<Expression>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DropDatabase {
    pub name: Expression,
    pub if_exists: bool,
    pub is_composite: bool,
    /// Removes its aliases too. Otherwise there must be none.
    pub drops_aliases: bool,
    pub wait_seconds: Option<Expression>,
}

/// Creates or alters a user. What is None gets its default value, or stays as it is.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DefineUser {
    pub mode: DefineMode,
    pub name: Expression,
    pub password: Option<Expression>,
    /// The password is a hash already.
    pub is_encrypted: bool,
    pub must_change_password: Option<bool>,
    pub is_suspended: Option<bool>,
    pub home_database: Option<Expression>,
    pub removes_home_database: bool,
}

impl AccountCommand {
    /// Returns all expressions of the command.
    pub fn expressions(&self) -> Vec<&Expression> {
        match self {
            AccountCommand::DefineUser(user) => {
                std::iter::once(&user.name).chain(&user.password).chain(&user.home_database).collect()
            }
            AccountCommand::SetOwnPassword { old, new } => vec![old, new],
            AccountCommand::DefineRole { name, copy_of, .. } => {
                std::iter::once(name).chain(copy_of).collect()
            }
            AccountCommand::DropAccount { name, .. } => vec![name],
            AccountCommand::RenameAccount { name, to, .. } => vec![name, to],
            AccountCommand::AssignRoles { roles, users, .. } => roles.iter().chain(users).collect(),
            AccountCommand::ChangePrivileges { rows, roles, .. } => {
                let of_rows = rows.iter().flat_map(|row| std::iter::once(&row.graph).chain(&row.user));
                of_rows.chain(roles).collect()
            }
            AccountCommand::DefineDatabase(database) => {
                let DefineDatabase { name, primaries, secondaries, wait_seconds, seed, .. } = &**database;
                std::iter::once(name)
                    .chain(primaries)
                    .chain(secondaries)
                    .chain(wait_seconds)
                    .chain(seed)
                    .collect()
            }
            AccountCommand::DropDatabase(database) => {
                std::iter::once(&database.name).chain(&database.wait_seconds).collect()
            }
            AccountCommand::RunDatabase { name, wait_seconds, .. } => {
                std::iter::once(name).chain(wait_seconds).collect()
            }
            AccountCommand::DefineAlias { name, target, properties, .. } => {
                std::iter::once(name).chain(target).chain(properties).collect()
            }
            AccountCommand::DropAlias { name, .. } => vec![name],
        }
    }

    /// Returns the name of the database that the command changes, and how long the session waits afterwards
    /// until that is done everywhere.
    fn awaited(&self) -> Option<(&Expression, &Expression)> {
        let (name, wait) = match self {
            AccountCommand::DefineDatabase(database) => (&database.name, &database.wait_seconds),
            AccountCommand::DropDatabase(database) => (&database.name, &database.wait_seconds),
            AccountCommand::RunDatabase { name, wait_seconds, .. } => (name, wait_seconds),
            _ => return None,
        };
        Some((name, wait.as_ref()?))
    }
}

impl Plan {
    /// Returns the database for which the session has to wait after the statement, and for how many seconds at
    /// most.
    ///
    /// # Errors
    /// The name is no string, or the time is no number of seconds.
    pub fn awaited_database(&self, parameters: &Parameters) -> Result<Option<(Arc<str>, u64)>, ExecError> {
        let Operator::Administer(administer) = &self.root.input else { return Ok(None) };
        let Some((name, wait)) = administer.command.awaited() else { return Ok(None) };
        let seconds = number(wait, parameters, "time to wait")?;
        Ok(Some((text(name, parameters, "name")?.to_lowercase().into(), u64::from(seconds))))
    }
}

/// Returns the value of a literal or parameter that must be a whole number and not negative. `what` says in errors
/// what it is.
pub(crate) fn number(expression: &Expression, parameters: &Parameters, what: &str) -> Result<u32, ExecError> {
    match expression.given(parameters) {
        Some(Value::Integer(number)) if u32::try_from(*number).is_ok() => Ok(*number as u32),
        _ => {
            let message = format!("A {what} must be a whole number that is not negative");
            Err(ExecError::type_error("InvalidArgumentValue", message))
        }
    }
}
