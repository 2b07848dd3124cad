//! Privilege actions and their hierarchy.

use std::fmt;

use serde::de::value::{Error, StrDeserializer};
use serde::{Deserialize, Serialize};

/// An action. It is stored and shown in snake case, as in the `action` column of Neo4j's SHOW PRIVILEGES.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    Traverse,
    Read,
    Match,
    CreateElement,
    DeleteElement,
    SetLabel,
    RemoveLabel,
    SetProperty,
    Write,
    Merge,
    GraphActions,
    CreateIndex,
    DropIndex,
    ShowIndex,
    Index,
    CreateConstraint,
    DropConstraint,
    ShowConstraint,
    Constraint,
    CreateLabel,
    CreateReltype,
    CreatePropertykey,
    Token,
    Access,
    DatabaseActions,
    ShowTransaction,
    TerminateTransaction,
    ShowConnection,
    TransactionManagement,
    SetPasswords,
    SetAuth,
    SetUserStatus,
    SetUserHomeDatabase,
    AlterUser,
    ShowUser,
    CreateUser,
    RenameUser,
    DropUser,
    UserManagement,
    ShowRole,
    CreateRole,
    RenameRole,
    DropRole,
    AssignRole,
    RemoveRole,
    RoleManagement,
    ShowPrivilege,
    AssignPrivilege,
    RemovePrivilege,
    PrivilegeManagement,
    CreateCompositeDatabase,
    DropCompositeDatabase,
    CompositeDatabaseManagement,
    SetDatabaseAccess,
    AlterDatabase,
    CreateDatabase,
    DropDatabase,
    DatabaseManagement,
    CreateAlias,
    DropAlias,
    AlterAlias,
    ShowAlias,
    AliasManagement,
    ShowServer,
    ServerManagement,
    Backup,
    Impersonate,
    ShowSetting,
    Execute,
    ExecuteBoosted,
    ExecuteAdmin,
    Load,
    ExecuteFunction,
    DbmsActions,
    StartDatabase,
    StopDatabase,
}

impl Action {
    /// Returns the action with this name in snake case.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::deserialize(StrDeserializer::<Error>::new(name)).ok()
    }

    /// Returns whether this action is `other`, or contains it. `GraphActions` contains `Match`, and therefore `Traverse`.
    pub fn contains(self, other: Action) -> bool {
        use Action::*;
        let parts: &[Action] = match self {
            Match => &[Traverse, Read],
            Write => &[CreateElement, DeleteElement, SetLabel, RemoveLabel, SetProperty],
            Merge => &[Match, CreateElement, SetProperty],
            GraphActions => &[Match, Write],
            Index => &[CreateIndex, DropIndex, ShowIndex],
            Constraint => &[CreateConstraint, DropConstraint, ShowConstraint],
            Token => &[CreateLabel, CreateReltype, CreatePropertykey],
            DatabaseActions => &[Access, Index, Constraint, Token],
            TransactionManagement => &[ShowTransaction, TerminateTransaction, ShowConnection],
            SetAuth => &[SetPasswords],
            AlterUser => &[SetAuth, SetUserStatus, SetUserHomeDatabase],
            UserManagement => &[ShowUser, CreateUser, RenameUser, DropUser, AlterUser],
            RoleManagement => &[ShowRole, CreateRole, RenameRole, DropRole, AssignRole, RemoveRole],
            PrivilegeManagement => &[ShowPrivilege, AssignPrivilege, RemovePrivilege],
            CompositeDatabaseManagement => &[CreateCompositeDatabase, DropCompositeDatabase],
            AlterDatabase => &[SetDatabaseAccess],
            DatabaseManagement => &[CreateDatabase, DropDatabase, AlterDatabase, CompositeDatabaseManagement],
            AliasManagement => &[CreateAlias, DropAlias, AlterAlias, ShowAlias],
            ServerManagement | Backup => &[ShowServer],
            DbmsActions => &[
                UserManagement,
                RoleManagement,
                PrivilegeManagement,
                DatabaseManagement,
                AliasManagement,
                ServerManagement,
                Backup,
                Impersonate,
                ShowSetting,
                Execute,
                ExecuteBoosted,
                ExecuteAdmin,
                ExecuteFunction,
            ],
            _ => &[],
        };
        self == other || parts.iter().any(|part| part.contains(other))
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

#[cfg(test)]
mod tests {
    use super::Action::*;

    #[test]
    fn action_containment_is_transitive() {
        assert!(GraphActions.contains(Traverse) && DbmsActions.contains(SetPasswords));
        assert!(!Traverse.contains(Match) && !Write.contains(Read));
        assert!(!DbmsActions.contains(TerminateTransaction) && !DatabaseActions.contains(StartDatabase));
    }
}
