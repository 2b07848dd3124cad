//! Privileges, and what a statement requires.

use std::sync::Arc;

use super::actions::Action;

/// One privilege on one database.
///
/// Example: `GRANT READ {name} ON GRAPH films NODES Person` has the action `Read`, the segment `Nodes(Some("Person"))` and the
/// resource `Property("name")`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Privilege {
    /// Whether it was made by DENY. A denied privilege wins over every granted one.
    pub is_denied: bool,
    pub action: Action,
    pub segment: Segment,
    pub resource: Resource,
}

/// The objects that a privilege is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Segment {
    /// Everything to which the action can apply.
    All,
    /// The nodes with a label, or all nodes.
    Nodes(Option<Arc<str>>),
    /// The relationships of a type, or all relationships.
    Relationships(Option<Arc<str>>),
    /// The procedures, functions or settings whose names match a pattern with `*` and `?`, in upper or lower case.
    Glob(Arc<str>),
    /// The user with exactly this name.
    User(Arc<str>),
}

/// The part of a node or relationship that a privilege is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Resource {
    All,
    Property(Arc<str>),
    Label(Arc<str>),
}

/// Something that a statement does for which a user needs a privilege, apart from reading and changing nodes
/// and relationships. The planner lists the requirements of a plan, and the server checks them before the plan
/// runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Requirement {
    pub action: Action,
    /// The name of the procedure, function or user that the action is about. Empty if the action needs none.
    pub name: Arc<str>,
}

impl From<Action> for Requirement {
    fn from(action: Action) -> Self {
        Self { action, name: Arc::default() }
    }
}
