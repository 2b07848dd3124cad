//! Looks up the nodes and relationships to which the rows of a result refer.

use std::sync::Arc;

use samyama_exec::schema_graph;
use samyama_graph::entity_records::{Entities, NodeRecord, RelationshipRecord};
use samyama_graph::{Graph, NodeId, RelationshipId};

/// Looks entities up in the graph that the result was computed on.
pub struct GraphEntities<'a> {
    pub graph: &'a Graph,
    pub uuid: &'a str,
}

impl Entities for GraphEntities<'_> {
    fn node(&self, id: NodeId) -> NodeRecord {
        if let Some(label) = id.as_label() {
            let properties = schema_graph::node_properties(self.graph, label);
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
            let properties = schema_graph::relationship_properties(self.graph, start, type_id);
            let type_name = Arc::clone(self.graph.relationship_type_name(type_id));
            let (start, end) = (NodeId::for_label(start), NodeId::for_label(end));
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
