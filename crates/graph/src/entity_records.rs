//! Materializes the nodes and relationships referenced by a result.

use std::collections::{BTreeMap, btree_map};
use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};

use crate::{NodeId, RelationshipId, Value};

#[derive(Clone, Debug, BorshSerialize, BorshDeserialize)]
pub struct NodeRecord {
    pub labels: Vec<Arc<str>>,
    pub properties: Vec<(Arc<str>, Value)>,
}

#[derive(Clone, Debug, BorshSerialize, BorshDeserialize)]
pub struct RelationshipRecord {
    pub start: NodeId,
    pub end: NodeId,
    pub type_name: Arc<str>,
    pub properties: Vec<(Arc<str>, Value)>,
}

/// The content of referenced entities, as of when each was first captured.
#[derive(Clone, Debug, Default, BorshSerialize, BorshDeserialize)]
pub struct EntityRecords {
    pub nodes: BTreeMap<NodeId, NodeRecord>,
    pub relationships: BTreeMap<RelationshipId, RelationshipRecord>,
}

impl EntityRecords {
    /// Captures every node and relationship that a value references.
    pub fn capture(&mut self, value: &Value, entities: &dyn Entities) {
        match value {
            Value::Node(id) => self.capture_node(*id, entities),
            Value::Relationship(id) => self.capture_relationship(*id, entities),
            Value::VirtualRelationship(relationship) => {
                self.capture_node(relationship.start, entities);
                self.capture_node(relationship.end, entities);
                relationship.properties.iter().for_each(|(_, item)| self.capture(item, entities));
            }
            Value::Path(path) => {
                self.capture_node(path.start, entities);
                for step in &path.steps {
                    self.capture_relationship(step.relationship, entities);
                    self.capture_node(step.node, entities);
                }
            }
            Value::List(items) => items.iter().for_each(|item| self.capture(item, entities)),
            Value::Map(map) => map.iter().for_each(|(_, item)| self.capture(item, entities)),
            _ => {}
        }
    }

    fn capture_node(&mut self, id: NodeId, entities: &dyn Entities) {
        self.nodes.entry(id).or_insert_with(|| entities.node(id));
    }

    fn capture_relationship(&mut self, id: RelationshipId, entities: &dyn Entities) {
        if let btree_map::Entry::Vacant(position) = self.relationships.entry(id)
            && let Some(record) = entities.relationship(id)
        {
            position.insert(record);
        }
    }
}

/// Looks up the nodes and relationships that result values refer to, in the graph from which the result was
/// computed. A deleted node is returned without labels and properties, a deleted relationship as None.
pub trait Entities {
    fn node(&self, id: NodeId) -> NodeRecord;
    fn relationship(&self, id: RelationshipId) -> Option<RelationshipRecord>;
    /// Returns the UUID of the database. It is part of every element id: `4:<database uuid>:<id>` for nodes,
    /// `5:<database uuid>:<id>` for relationships.
    fn database_uuid(&self) -> &str;
}

/// For values without nodes and relationships: parameters, summaries and rows of plain values. A node or
/// relationship would be written without its content.
pub struct NoEntities;

impl Entities for NoEntities {
    fn node(&self, _id: NodeId) -> NodeRecord {
        NodeRecord { labels: Vec::new(), properties: Vec::new() }
    }
    fn relationship(&self, _id: RelationshipId) -> Option<RelationshipRecord> {
        None
    }
    fn database_uuid(&self) -> &str {
        ""
    }
}
