//! Detached copies of nodes, relationships and paths, as a composite query receives from its constituents or
//! a client from its server. Virtual nodes and the paths of graph algorithms have this form too.

use std::cmp::Ordering;
use std::sync::Arc;

use crate::{Map, Value};

/// A self-contained copy of a node, relationship or path.
#[derive(Clone, Debug)]
pub enum Copied {
    Node(CopiedNode),
    Relationship(CopiedRelationship),
    /// Alternating nodes and relationships, starting and ending with a node.
    Path(Vec<Arc<Copied>>),
}

#[derive(Clone, Debug)]
pub struct CopiedNode {
    /// The UUID of the database, which is the middle part of the element id.
    pub graph: Arc<str>,
    pub id: i64,
    pub labels: Vec<Arc<str>>,
    pub properties: Arc<Map>,
}

#[derive(Clone, Debug)]
pub struct CopiedRelationship {
    /// See [`CopiedNode::graph`].
    pub graph: Arc<str>,
    /// Negative if the relationship is virtual.
    pub id: i64,
    /// The ids of the nodes at both ends.
    pub start: i64,
    pub end: i64,
    /// Empty if the transaction that returned the relationship had deleted it.
    pub type_name: Arc<str>,
    pub properties: Arc<Map>,
}

impl Copied {
    /// Returns the element id of a node or relationship. Returns None for a path.
    pub fn element_id(&self) -> Option<String> {
        match self {
            Copied::Node(node) => Some(format!("4:{}:{}", node.graph, node.id)),
            Copied::Relationship(relationship) => {
                Some(format!("5:{}:{}", relationship.graph, relationship.id))
            }
            Copied::Path(_) => None,
        }
    }

    /// Returns the id, which is unique among the nodes or relationships of one graph only. Returns None for a path.
    pub fn id(&self) -> Option<i64> {
        match self {
            Copied::Node(node) => Some(node.id),
            Copied::Relationship(relationship) => Some(relationship.id),
            Copied::Path(_) => None,
        }
    }

    /// Returns the properties. Returns None for a path.
    pub fn properties(&self) -> Option<&Arc<Map>> {
        match self {
            Copied::Node(node) => Some(&node.properties),
            Copied::Relationship(relationship) => Some(&relationship.properties),
            Copied::Path(_) => None,
        }
    }

    /// Returns the labels of a node, or the type of a relationship.
    pub fn names(&self) -> impl Iterator<Item = &Arc<str>> {
        let names = match self {
            Copied::Node(node) => &node.labels[..],
            Copied::Relationship(relationship) => std::slice::from_ref(&relationship.type_name),
            Copied::Path(_) => &[],
        };
        names.iter()
    }

    /// Returns whether a node has this label, or a relationship this type.
    pub fn has_label(&self, name: &str) -> bool {
        self.names().any(|label| **label == *name)
    }

    /// Returns the identifying graph and ids.
    pub(crate) fn identity(&self) -> (&str, Vec<i64>) {
        match self {
            Copied::Node(node) => (&node.graph, vec![node.id]),
            Copied::Relationship(relationship) => (&relationship.graph, vec![relationship.id]),
            Copied::Path(parts) => {
                let graph = parts.first().map_or("", |first| first.identity().0);
                (graph, parts.iter().filter_map(|part| part.id()).collect())
            }
        }
    }

    /// Orders copies of the same kind by graph and id.
    pub(crate) fn order(&self, other: &Self) -> Ordering {
        self.identity().cmp(&other.identity())
    }
}

impl From<Copied> for Value {
    fn from(copied: Copied) -> Self {
        Value::Copied(Arc::new(copied))
    }
}
