//! The procedures behind SHOW of users, roles and privileges. `python/samyama/cypher/procedures/accounts.py`
//! contains the queries that call them.

use std::sync::Arc;

use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{ExecError, Read, SecurityContext};
use samyama_graph::{Accounts, User, Value};
use samyama_procedures::native::{Native, Opened, rows};
use samyama_raft::GroupId;

use super::session;
use crate::resources::SessionState;

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "samyama.show.users(onlyCurrent :: BOOLEAN) :: (user :: STRING, roles :: LIST<STRING>, \
            passwordChangeRequired :: BOOLEAN, suspended :: BOOLEAN, home :: STRING)",
        description: "All users, or only the one who asks.",
        privileges: &["show_user"],
        ..Native::read(show_users)
    },
    Native {
        signature: "samyama.show.roles() :: (role :: STRING, members :: LIST<STRING>)",
        description: "All roles, with the users who have them.",
        privileges: &["show_role", "show_user"],
        ..Native::read(show_roles)
    },
    Native {
        signature: "samyama.show.privileges() :: (access :: STRING, action :: STRING, resource :: STRING, \
            graph :: STRING, segment :: STRING, role :: STRING)",
        description: "The privileges of all roles.",
        privileges: &["show_privilege"],
        ..Native::read(show_privileges)
    },
];

/// Returns the users and roles. They may be in another graph than that of the statement.
fn accounts(context: &dyn ProcedureContext) -> Result<Arc<Accounts>, ExecError> {
    let SessionState { node_context, database, .. } = session(context)?;
    Ok(if database.group == GroupId::FIRST {
        Arc::clone(context.graph_for(Read::Accounts).accounts())
    } else {
        Arc::clone(node_context.home().published().view.accounts())
    })
}

fn string(text: &Arc<str>) -> Value {
    Value::String(Arc::clone(text))
}

/// Returns all users, or only the one who runs the statement.
fn show_users(arguments: &[Value], context: &mut dyn ProcedureContext) -> Opened {
    let security = context.caller().security;
    let only_current = matches!(arguments, [Value::Boolean(true)]);
    let row = |(name, user): (&Arc<str>, &Arc<User>)| {
        let mut roles: Vec<_> = user.roles.iter().map(string).collect();
        roles.push(Accounts::PUBLIC.into());
        vec![
            string(name),
            roles.into(),
            user.password.as_ref().map_or(Value::Null, |_| user.must_change_password.into()),
            user.is_suspended.into(),
            user.home_database.as_ref().map_or(Value::Null, string),
        ]
    };
    let accounts = &accounts(context)?;

    if !only_current {
        return rows(accounts.users().map(row).collect());
    }
    let own =
        security.user.clone().and_then(|name| Some((with_external_roles(&name, security, accounts)?, name)));
    rows(own.iter().map(|(user, name)| row((name, user))).collect())
}

/// Returns the user who runs the statement, with the roles from the user's token. Returns None if the graph has no
/// such user, and there is no token either.
fn with_external_roles(name: &str, security: &SecurityContext, accounts: &Accounts) -> Option<Arc<User>> {
    let external = security.external.as_ref().map_or(&[][..], |external| &external.roles);
    let user = accounts.user(name);
    if external.is_empty() {
        return user.cloned();
    }
    let mut user = user.map(|user| user.as_ref().clone()).unwrap_or_default();
    user.roles.extend(external.iter().filter(|role| accounts.role(role).is_some()).cloned());
    user.roles.sort_unstable();
    user.roles.dedup();
    Some(Arc::new(user))
}

/// Returns all roles with their members.
fn show_roles(_: &[Value], context: &mut dyn ProcedureContext) -> Opened {
    let accounts = &accounts(context)?;
    let row = |role: &Arc<str>| {
        let is_member = |user: &User| role.as_ref() == Accounts::PUBLIC || user.roles.contains(role);
        let members: Vec<_> =
            accounts.users().filter(|(_, user)| is_member(user)).map(|(name, _)| string(name)).collect();
        vec![string(role), members.into()]
    };
    rows(accounts.roles().map(|(role, _)| row(role)).collect())
}

/// Returns the privileges of all roles.
fn show_privileges(_: &[Value], context: &mut dyn ProcedureContext) -> Opened {
    let mut found = Vec::new();
    for (name, role) in accounts(context)?.roles() {
        found.extend(role.privileges.iter().map(|one| {
            let access = if one.is_denied { "DENIED" } else { "GRANTED" };
            let texts = [&one.action, &one.resource, &one.graph, &one.segment, name];
            std::iter::once(access.into()).chain(texts.map(string)).collect()
        }));
    }
    rows(found)
}
