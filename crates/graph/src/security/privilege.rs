//! Privileges, and what a statement requires.

use std::sync::Arc;

use super::actions::Action;

/// One privilege on one database.
///
/// Example: `GRANT READ {name} ON GRAPH films NODES Person` has the action `Read`, the segment `Nodes(Some("Person"))` and the
/// resource `Property("name")`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Privilege {
    /// Whether this is a DENY, which overrides any grant.
    pub is_denied: bool,
    pub action: Action,
    pub segment: Segment,
    pub resource: Resource,
}

/// The objects that a privilege applies to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Segment {
    /// Everything to which the action can apply.
    All,
    /// The nodes with a label, or all nodes.
    Nodes(Option<Arc<str>>),
    /// The relationships of a type, or all relationships.
    Relationships(Option<Arc<str>>),
    /// Procedures, functions or settings matching a case-insensitive glob with `*` and `?`.
    Glob(Arc<str>),
    /// The user with exactly this name.
    User(Arc<str>),
}

/// The part of a node or relationship that a privilege applies to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Resource {
    All,
    Property(Arc<str>),
    Label(Arc<str>),
}

/// A privilege that a statement needs, other than for reading and writing entities. The planner lists the
/// requirements of a plan, and the server checks them before the plan runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Requirement {
    pub action: Action,
    /// The target procedure, function or user. Empty if the action has no target.
    pub name: Arc<str>,
}

impl From<Action> for Requirement {
    fn from(action: Action) -> Self {
        Self { action, name: Arc::default() }
    }
}
