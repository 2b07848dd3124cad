//! Readers for one property or one label of many entities. The executor reads its batches with them.
//!
//! A reader borrows values instead of cloning them, and it hides what the graph's user may not see.

use std::sync::Arc;

use crate::{Graph, KeyId, LabelId, NodeId, RelationshipId, Value};

/// A borrowed value. The most common types are unpacked, and are never `Other`.
#[derive(Clone, Copy, Debug)]
pub enum ValueRef<'a> {
    Null,
    Integer(i64),
    Float(f64),
    String(&'a Arc<str>),
    Other(&'a Value),
}

impl<'a> From<&'a Value> for ValueRef<'a> {
    #[inline]
    fn from(value: &'a Value) -> Self {
        match value {
            Value::Null => ValueRef::Null,
            Value::Integer(number) => ValueRef::Integer(*number),
            Value::Float(number) => ValueRef::Float(*number),
            Value::String(text) => ValueRef::String(text),
            other => ValueRef::Other(other),
        }
    }
}

impl ValueRef<'_> {
    #[inline]
    pub fn to_value(self) -> Value {
        match self {
            ValueRef::Null => Value::Null,
            ValueRef::Integer(number) => Value::Integer(number),
            ValueRef::Float(number) => Value::Float(number),
            ValueRef::String(text) => Value::String(Arc::clone(text)),
            ValueRef::Other(value) => value.clone(),
        }
    }
}

/// Reads one property of many nodes, or of many relationships.
pub struct PropertyReader<'a> {
    graph: &'a Graph,
    key: KeyId,
    of_nodes: bool,
}

impl<'a> PropertyReader<'a> {
    /// Returns null if the entity does not exist or does not have the property.
    #[inline]
    pub fn get(&mut self, id: u64) -> ValueRef<'a> {
        let (graph, key) = (self.graph, self.key);
        let list = if self.of_nodes {
            let node = graph.seen_node(NodeId(id));
            node.filter(|node| graph.reads_node_key(NodeId(id), node, key)).map(|node| &node.properties)
        } else {
            let list = graph.relationship_properties.get(id);
            list.filter(|_| graph.reads_relationship_key(RelationshipId(id), key))
        };
        let found = list.and_then(|list| list.as_ref()?.iter().find(|(own, _)| *own == key));
        found.map_or(ValueRef::Null, |(_, value)| value.into())
    }
}

/// Tests many nodes for one label.
pub struct LabelReader<'a> {
    graph: &'a Graph,
    label: LabelId,
}

impl LabelReader<'_> {
    /// Returns false if the node does not exist.
    #[inline]
    pub fn has(&mut self, id: NodeId) -> bool {
        self.graph.has_label(id, self.label)
    }
}

impl Graph {
    pub fn node_property_reader(&self, key: KeyId) -> PropertyReader<'_> {
        PropertyReader { graph: self, key, of_nodes: true }
    }

    pub fn relationship_property_reader(&self, key: KeyId) -> PropertyReader<'_> {
        PropertyReader { graph: self, key, of_nodes: false }
    }

    pub fn label_reader(&self, label: LabelId) -> LabelReader<'_> {
        LabelReader { graph: self, label }
    }
}
