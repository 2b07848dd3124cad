//! Operators that change the graph.

use std::sync::Arc;

use serde::Deserialize;

use super::{Expression, Info, Operator};

/// A node that [`Create`] or [`Merge`] creates.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateNode {
    pub slot: u32,
    pub labels: Vec<Arc<str>>,
    pub properties: Option<Expression>,
    /// Dynamic labels. Each expression evaluates to a name or a list of names.
    pub label_values: Vec<Expression>,
}

impl CreateNode {
    pub fn expressions(&self) -> impl Iterator<Item = &Expression> {
        self.label_values.iter().chain(&self.properties)
    }
}

/// A relationship that [`Create`] or [`Merge`] creates. Its type is either `type_name` or the value of
/// `type_value`, which is a name or a list of one name.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CreateRelationship {
    pub slot: u32,
    #[serde(rename = "type")]
    pub type_name: Option<Arc<str>>,
    pub start: u32,
    pub end: u32,
    pub properties: Option<Expression>,
    pub type_value: Option<Expression>,
}

impl CreateRelationship {
    pub fn expressions(&self) -> impl Iterator<Item = &Expression> {
        self.type_value.iter().chain(&self.properties)
    }
}

/// For each input row, creates the nodes in order, then the relationships in order. The expressions for the
/// properties can use what was created before.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Create {
    pub info: Info,
    pub input: Operator,
    pub nodes: Vec<CreateNode>,
    pub relationships: Vec<CreateRelationship>,
}

/// One item of SET or REMOVE.
#[derive(Clone, Debug, Deserialize)]
#[serde(tag = "op", deny_unknown_fields)]
pub enum SetItem {
    /// Consecutive `entity.key = value` items for the same entity. All values are evaluated before the first
    /// property is set. Each key is a constant string; it is an expression because the plan cache may have
    /// extracted the string from the query text.
    SetProperty {
        entity: Expression,
        keys: Vec<Expression>,
        values: Vec<Expression>,
    },
    /// `entity = map` (with `replace`) or `entity += map`.
    SetProperties {
        entity: Expression,
        value: Expression,
        replace: bool,
    },
    /// Adds `labels` and the dynamic labels in `values`, as in [`CreateNode`].
    SetLabels {
        entity: Expression,
        labels: Vec<Arc<str>>,
        values: Vec<Expression>,
    },
    RemoveProperty {
        entity: Expression,
        key: Arc<str>,
    },
    /// Removes `labels` and the dynamic labels in `values`.
    RemoveLabels {
        entity: Expression,
        labels: Vec<Arc<str>>,
        values: Vec<Expression>,
    },
}

impl SetItem {
    pub fn for_each_expression<'a>(&'a self, visit: &mut dyn FnMut(&'a Expression)) {
        match self {
            SetItem::SetProperty { entity, keys, values } => {
                visit(entity);
                keys.iter().chain(values).for_each(visit);
            }
            SetItem::SetProperties { entity, value, .. } => {
                visit(entity);
                visit(value);
            }
            SetItem::SetLabels { entity, values, .. } | SetItem::RemoveLabels { entity, values, .. } => {
                visit(entity);
                values.iter().for_each(visit);
            }
            SetItem::RemoveProperty { entity, .. } => visit(entity),
        }
    }
}

/// For each input row, returns the matches that `right` finds and applies `on_match` to each. If there is
/// none, creates the pattern of `nodes` and `relationships` and applies `on_create`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Merge {
    pub info: Info,
    pub input: Operator,
    pub right: Operator,
    pub nodes: Vec<CreateNode>,
    pub relationships: Vec<CreateRelationship>,
    pub on_match: Vec<SetItem>,
    pub on_create: Vec<SetItem>,
    /// The property values of the pattern. If one of them is null, the statement fails with the
    /// SemanticError `MergeReadOwnWrites`.
    pub not_null: Vec<Expression>,
}

/// Applies the items of a SET or REMOVE clause to each input row, from left to right.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Set {
    pub info: Info,
    pub input: Operator,
    pub items: Vec<SetItem>,
}

/// Deletes the nodes, relationships and paths in `targets`; null is ignored. Without `detach`, the statement
/// fails at its end if a deleted node still has relationships.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Delete {
    pub info: Info,
    pub input: Operator,
    pub targets: Vec<Expression>,
    pub detach: bool,
    /// Dead slots, omitted from buffered rows.
    pub dead: Vec<u32>,
}

/// For each input row and each element of `list`, runs `body` to completion, with the element in `slot`.
/// Returns each input row once.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Foreach {
    pub info: Info,
    pub input: Operator,
    pub slot: u32,
    pub list: Expression,
    pub body: Operator,
}
