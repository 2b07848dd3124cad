//! Looks up the nodes and relationships to which the rows of a result refer.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use samyama_exec::schema_graph;
use samyama_graph::entity_records::{Entities, NodeRecord, RelationshipRecord};
use samyama_graph::{Graph, LabelId, NodeId, RelationshipId, TypeId};

use crate::host::{Tokio, in_place};

/// Looks entities up in the graph that the result was computed on.
pub struct GraphEntities<'a> {
    pub graph: &'a Graph,
    pub uuid: &'a str,
    pub schema_cache: &'a SchemaCache,
}

/// The entities of the schema graph that one result has read so far.
#[derive(Default)]
pub struct SchemaCache(Mutex<BTreeMap<(LabelId, Option<TypeId>), schema_graph::Properties>>);

impl GraphEntities<'_> {
    /// Returns the properties of a node of the schema graph, or with a type those of a relationship.
    fn schema_properties(&self, label: LabelId, type_id: Option<TypeId>) -> schema_graph::Properties {
        let read = || match type_id {
            None => schema_graph::node_properties(self.graph, label),
            Some(type_id) => schema_graph::relationship_properties(self.graph, label, type_id),
        };
        if !self.graph.is_restricted() {
            return read();
        }
        // The count scans the label. Doing so once costs less than the procedure did, which ran under the limits of the statement.
        self.schema_cache.0.lock().entry((label, type_id)).or_insert_with(|| in_place(&Tokio, read)).clone()
    }
}

impl Entities for GraphEntities<'_> {
    fn node(&self, id: NodeId) -> NodeRecord {
        if let Some(label) = id.as_label() {
            let properties = self.schema_properties(label, None);
            return NodeRecord { labels: vec![Arc::clone(self.graph.label_name(label))], properties };
        }
        let labels = self.graph.labels(id).map(|label| Arc::clone(self.graph.label_name(label)));
        let properties = self
            .graph
            .node_properties(id)
            .map(|(key, value)| (Arc::clone(self.graph.property_key_name(key)), value));
        NodeRecord { labels: labels.collect(), properties: properties.collect() }
    }

    fn relationship(&self, id: RelationshipId) -> Option<RelationshipRecord> {
        if let Some((start, type_id, end)) = id.as_pattern() {
            let properties = self.schema_properties(start, Some(type_id));
            let type_name = Arc::clone(self.graph.relationship_type_name(type_id));
            let (start, end) = (NodeId::of_label(start), NodeId::of_label(end));
            return Some(RelationshipRecord { start, end, type_name, properties });
        }
        let ends = self.graph.relationship(id)?;
        let properties = self
            .graph
            .relationship_properties(id)
            .map(|(key, value)| (Arc::clone(self.graph.property_key_name(key)), value));
        Some(RelationshipRecord {
            start: ends.start,
            end: ends.end,
            type_name: Arc::clone(self.graph.relationship_type_name(ends.type_id)),
            properties: properties.collect(),
        })
    }

    fn database_uuid(&self) -> &str {
        self.uuid
    }
}
