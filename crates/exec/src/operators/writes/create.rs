//! Creates nodes and relationships, for CREATE, and for MERGE when it finds no match.

use std::sync::Arc;

use samyama_graph::{Effect, KeyId, Map, NodeId, RelationshipId, Value};

use super::effects::make_storable;
use super::names::DynamicNames;
use crate::ExecError;
use crate::expression::{Context, Expression, ExpressionNode, entity_properties};
use crate::operators::walk::node_at;
use crate::operators::{PerRowOperator, Source};

/// A node to create; see [`crate::plan::CreateNode`].
pub(crate) struct NewNode {
    pub(crate) slot: usize,
    pub(crate) labels: DynamicNames,
    pub(crate) properties: Option<Expression>,
}

/// A relationship to create; see [`crate::plan::CreateRelationship`].
pub(crate) struct NewRelationship {
    pub(crate) slot: usize,
    pub(crate) type_name: DynamicNames,
    pub(crate) start: usize,
    pub(crate) end: usize,
    pub(crate) properties: Option<Expression>,
}

/// The nodes and relationships that are created for each row.
pub(crate) struct Pattern {
    pub(crate) nodes: Vec<NewNode>,
    pub(crate) relationships: Vec<NewRelationship>,
}

/// Evaluates the expression of a CREATE pattern's properties.
fn properties_of(
    expression: &Option<Expression>,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<Vec<(KeyId, Value)>, ExecError> {
    let Some(expression) = expression else { return Ok(Vec::new()) };
    if let ExpressionNode::Map(entries) = &expression.0
        && let Some(mut properties) = known_keys(entries, context)
    {
        for ((_, value), (_, node)) in properties.iter_mut().zip(entries) {
            *value = node.evaluate(row, context)?;
        }
        properties.iter_mut().try_for_each(|(_, value)| make_storable(value))?;
        properties.retain(|(_, value)| !value.is_null());
        properties.sort_unstable_by_key(|(key, _)| *key);
        return Ok(properties);
    }
    let value = expression.evaluate(row, context)?;
    let map = map_of(&value, context)?;
    to_storable(&map, context)
}

/// Returns the keys of a map literal, each with null, so that its values can be stored without building the map.
/// Returns None if a key is new or occurs twice.
fn known_keys(entries: &[(Arc<str>, ExpressionNode)], context: &Context<'_>) -> Option<Vec<(KeyId, Value)>> {
    let mut properties = Vec::with_capacity(entries.len());
    for (name, _) in entries {
        let key = context.graph().property_key(name)?;
        properties.push((key, Value::Null));
    }
    let mut keys: smallvec::SmallVec<KeyId, 16> = properties.iter().map(|(key, _)| *key).collect();
    keys.sort_unstable();
    keys.is_sorted_by(|a, b| a < b).then_some(properties)
}

/// Returns the properties of a map, node or relationship. Any other value is an error.
pub(crate) fn map_of(value: &Value, context: &Context<'_>) -> Result<Arc<Map>, ExecError> {
    entity_properties(value, context)?.ok_or_else(|| {
        let message =
            format!("Expected a Map, Node or Relationship with properties but got {}", value.type_name());
        ExecError::type_error("InvalidArgumentType", message)
    })
}

/// Converts a map to storable properties, omitting nulls and creating missing keys.
pub(crate) fn to_storable(map: &Map, context: &mut Context<'_>) -> Result<Vec<(KeyId, Value)>, ExecError> {
    let mut properties = Vec::with_capacity(map.len());
    for (key, value) in map.iter().filter(|(_, value)| !value.is_null()) {
        let mut value = value.clone();
        make_storable(&mut value)?;
        properties.push((context.intern_key(key)?, value));
    }
    properties.sort_by_key(|(key, _)| *key);
    Ok(properties)
}

impl Pattern {
    pub(crate) fn create(&self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        for node in &self.nodes {
            let properties = properties_of(&node.properties, row, context)?;
            let labels = node.labels.evaluate(row, context)?;
            row[node.slot] = Value::Node(create_node(&labels, properties, context)?);
        }
        for relationship in &self.relationships {
            relationship.create(row, context)?;
        }
        Ok(())
    }
}

pub(crate) fn create_node(
    names: &[Arc<str>],
    properties: Vec<(KeyId, Value)>,
    context: &mut Context<'_>,
) -> Result<NodeId, ExecError> {
    let mut labels = Vec::with_capacity(names.len());
    for name in names {
        labels.push(context.intern_label(name)?);
    }
    labels.sort_unstable();
    labels.dedup();
    let id = context.statement.ids.as_mut().map_or(context.access.graph().next_node_id(), |ids| ids.node());
    context.statement.counters.nodes_created += 1;
    context.statement.counters.labels_added += labels.len() as u64;
    context.statement.counters.properties_set += properties.len() as u64;
    context.apply(Effect::CreateNode { id, labels, properties })?;
    Ok(id)
}

pub(crate) fn create_relationship(
    (start, end): (NodeId, NodeId),
    type_name: &Arc<str>,
    properties: Vec<(KeyId, Value)>,
    context: &mut Context<'_>,
) -> Result<RelationshipId, ExecError> {
    let type_id = context.intern_type(type_name)?;
    let id = context
        .statement
        .ids
        .as_mut()
        .map_or(context.access.graph().next_relationship_id(), |ids| ids.relationship());
    context.statement.counters.relationships_created += 1;
    context.statement.counters.properties_set += properties.len() as u64;
    context.apply(Effect::CreateRelationship { id, start, end, type_id, properties })?;
    Ok(id)
}

impl NewRelationship {
    fn create(&self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        let properties = properties_of(&self.properties, row, context)?;
        let types = self.type_name.evaluate(row, context)?;
        let [type_name] = &*types else {
            return Err(ExecError::type_error(
                "InvalidArgumentValue",
                format!("A relationship must have exactly one type, got {}", types.len()),
            ));
        };
        let (Some(start), Some(end)) = (node_at(self.start, row)?, node_at(self.end, row)?) else {
            return Err(ExecError::semantic_error(
                "",
                format!(
                    "Failed to create a relationship of type `{}`: one of its nodes is null. Check the \
                     pattern that matches them",
                    type_name
                ),
            ));
        };
        let id = create_relationship((start, end), type_name, properties, context)?;
        row[self.slot] = Value::Relationship(id);
        Ok(())
    }
}

/// Runs [`crate::plan::Create`].
pub(crate) struct Create {
    pub(crate) input: Source,
    pub(crate) pattern: Pattern,
}

impl PerRowOperator for Create {
    fn input(&mut self) -> &mut Source {
        &mut self.input
    }

    fn run(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        self.pattern.create(row, context)
    }
}
