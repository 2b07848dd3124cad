//! Collects and reads the entities of an export, subject to the user's privileges.

use std::collections::BTreeSet;
use std::sync::Arc;

use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{CompiledText, Entity, ExecError, Read};
use samyama_graph::{Map, NodeId, RelationshipId, Value};

use crate::native::failed;

/// Distinct entities in id order.
#[derive(Default)]
pub struct Subgraph {
    /// The first word of the `source` column.
    pub origin: &'static str,
    pub nodes: BTreeSet<NodeId>,
    pub relationships: BTreeSet<RelationshipId>,
}

impl Subgraph {
    pub fn source(&self) -> String {
        format!("{}: nodes({}), rels({})", self.origin, self.nodes.len(), self.relationships.len())
    }

    /// Adds all nodes and relationships within a value.
    pub fn add(&mut self, value: &Value, context: &mut dyn ProcedureContext) -> Result<(), ExecError> {
        context.step()?;
        match value {
            Value::Node(id) => _ = self.nodes.insert(*id),
            Value::Relationship(id) => _ = self.relationships.insert(*id),
            Value::Path(path) => {
                self.nodes.insert(path.start);
                self.nodes.extend(path.steps.iter().map(|step| step.node));
                self.relationships.extend(path.steps.iter().map(|step| step.relationship));
            }
            Value::List(items) => items.iter().try_for_each(|item| self.add(item, context))?,
            Value::Map(map) => map.iter().try_for_each(|(_, item)| self.add(item, context))?,
            Value::Copied(_) | Value::VirtualRelationship(_) => return Err(not_stored(context)),
            _ => {}
        }
        context.ensure_memory(0)
    }

    pub fn add_result(
        &mut self,
        query: &CompiledText,
        context: &mut dyn ProcedureContext,
    ) -> Result<(), ExecError> {
        let mut cursor = context.query(query)?;
        while let Some(rows) = cursor.next(context)? {
            rows.iter().flatten().try_for_each(|value| self.add(value, context))?;
        }
        Ok(())
    }

    /// Adds the start and the end of each relationship.
    pub fn add_ends(&mut self, context: &mut dyn ProcedureContext) -> Result<(), ExecError> {
        for id in &self.relationships {
            let relationship = ExportedRelationship::read(*id, context)?;
            self.nodes.extend([relationship.start, relationship.end]);
        }
        context.ensure_memory(0)
    }
}

pub fn not_stored(context: &dyn ProcedureContext) -> ExecError {
    failed(context, "a node or relationship is deleted, virtual, or belongs to another database")
}

pub struct ExportedNode {
    /// Sorted.
    pub labels: Vec<Arc<str>>,
    pub properties: Map,
}

impl ExportedNode {
    pub fn read(id: NodeId, context: &mut dyn ProcedureContext) -> Result<Self, ExecError> {
        context.step()?;
        let graph = context.graph_for(Read::Content(Entity::Node(id)));
        if !graph.node_exists(id) {
            return Err(not_stored(context));
        }
        context.ensure_memory(graph.unpacked_bytes(&Value::Node(id)))?;
        let mut labels: Vec<_> = graph.labels(id).map(|label| Arc::clone(graph.label_name(label))).collect();
        labels.sort();
        let named =
            graph.node_properties(id).map(|(key, value)| (Arc::clone(graph.property_key_name(key)), value));
        Ok(Self { labels, properties: Map::from_pairs(named) })
    }

    /// Formats labels for CSV and GraphML: `:A:B`.
    pub fn joined_labels(&self) -> String {
        self.labels.iter().flat_map(|label| [":", label]).collect()
    }
}

pub struct ExportedRelationship {
    pub start: NodeId,
    pub end: NodeId,
    pub type_name: Arc<str>,
    pub properties: Map,
}

impl ExportedRelationship {
    pub fn read(id: RelationshipId, context: &mut dyn ProcedureContext) -> Result<Self, ExecError> {
        context.step()?;
        let graph = context.graph_for(Read::Content(Entity::Relationship(id)));
        let ends = graph.relationship(id).ok_or_else(|| not_stored(context))?;
        context.ensure_memory(graph.unpacked_bytes(&Value::Relationship(id)))?;
        let named = graph
            .relationship_properties(id)
            .map(|(key, value)| (Arc::clone(graph.property_key_name(key)), value));
        let type_name = Arc::clone(graph.relationship_type_name(ends.type_id));
        Ok(Self { start: ends.start, end: ends.end, type_name, properties: Map::from_pairs(named) })
    }
}
