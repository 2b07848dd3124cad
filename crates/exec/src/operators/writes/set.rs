//! SET and REMOVE: applies the items of a clause to each row, from left to right.
//!
//! As in Neo4j, consecutive `n.key = value` items for the same entity count as one item. All their values are
//! evaluated before the first property changes, so `SET n.a = n.b, n.b = n.a` swaps two properties.

use std::sync::Arc;

use samyama_graph::compare::identical;
use samyama_graph::{Effect, Map, NodeId, Value};
use smallvec::SmallVec;

use super::create::map_of;
use super::effects::make_storable;
use super::names::DynamicNames;
use crate::expression::{Context, Expression, deleted_node, deleted_relationship, rejected_type};
use crate::operators::{PerRowOperator, Source};
use crate::{Entity, ExecError};

/// An item of a SET or REMOVE clause; see [`crate::plan::SetItem`].
pub(crate) enum Item {
    /// `keys` and `values` have equal lengths.
    Property {
        entity: Expression,
        keys: Vec<Arc<str>>,
        values: Vec<Expression>,
    },
    Properties {
        entity: Expression,
        value: Expression,
        replace: bool,
    },
    Labels {
        entity: Expression,
        labels: DynamicNames,
    },
    RemoveProperty {
        entity: Expression,
        key: Arc<str>,
    },
    RemoveLabels {
        entity: Expression,
        labels: DynamicNames,
    },
}

/// Evaluates the target entity. Returns None for null, which makes SET a no-op.
fn entity_of(
    expression: &Expression,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<Option<Entity>, ExecError> {
    to_entity(expression.evaluate(row, context)?, context)
}

pub(crate) fn to_entity(value: Value, context: &mut Context<'_>) -> Result<Option<Entity>, ExecError> {
    match value {
        Value::Null => Ok(None),
        Value::Node(id) if context.graph().node_exists(id) => {
            context.lock(Entity::Node(id));
            Ok(Some(Entity::Node(id)))
        }
        Value::Node(id) => Err(deleted_node(id)),
        Value::Relationship(id) if context.graph().relationship(id).is_some() => {
            context.lock(Entity::Relationship(id));
            Ok(Some(Entity::Relationship(id)))
        }
        // An endpoint was deleted, so the relationship must be deleted too and updates to it are
        // unobservable.
        Value::Relationship(id) if context.statement.dangling.contains_key(&id) => Ok(None),
        Value::Relationship(id) => Err(deleted_relationship(id)),
        other => Err(ExecError::type_error(
            "InvalidArgumentType",
            format!("Expected a Node or a Relationship to update, but got {}", rejected_type(&other)),
        )),
    }
}

/// Like `entity_of`, but a relationship is an error, because only nodes have labels.
fn node_of(
    expression: &Expression,
    row: &mut [Value],
    context: &mut Context<'_>,
) -> Result<Option<NodeId>, ExecError> {
    match entity_of(expression, row, context)? {
        None => Ok(None),
        Some(Entity::Node(id)) => Ok(Some(id)),
        Some(Entity::Relationship(_)) => Err(ExecError::type_error(
            "InvalidArgumentType",
            "Labels can only be set on a Node, not on a Relationship",
        )),
    }
}

/// Sets or, with null, removes a property.
fn set_property(
    entity: Entity,
    key: &Arc<str>,
    mut value: Value,
    context: &mut Context<'_>,
) -> Result<(), ExecError> {
    // One row can set any number of properties.
    context.step()?;
    make_storable(&mut value)?;
    let is_removal = value.is_null();
    let before = match context.graph().property_key(key) {
        None if is_removal => return Ok(()),
        None => Value::Null,
        Some(key) => entity.property(context.graph(), key),
    };
    context.statement.counters.properties_set += u64::from(!(is_removal && before.is_null()));
    // An unchanged value needs no effect, but null may mask a value that the user cannot read.
    if identical(&before, &value) && !(is_removal && context.graph().is_restricted()) {
        return Ok(());
    }
    let key = context.intern_key(key)?;
    context.apply(match entity {
        Entity::Node(id) => Effect::SetNodeProperty { id, key, value },
        Entity::Relationship(id) => Effect::SetRelationshipProperty { id, key, value },
    })
}

/// Sets all properties in `map`. With `replace`, removes the entity's other properties.
pub(crate) fn set_all(
    entity: Entity,
    map: &Map,
    replace: bool,
    context: &mut Context<'_>,
) -> Result<(), ExecError> {
    if replace {
        let graph = context.graph();
        let existing: Vec<_> = match entity {
            Entity::Node(id) => graph.node_keys(id).collect(),
            Entity::Relationship(id) => graph.relationship_keys(id).collect(),
        };
        let names: Vec<_> = existing.iter().map(|key| Arc::clone(graph.property_key_name(*key))).collect();
        for name in names.iter().filter(|name| !map.contains_key(name)) {
            set_property(entity, name, Value::Null, context)?;
        }
    }
    for (key, value) in map.iter() {
        set_property(entity, key, value.clone(), context)?;
    }
    Ok(())
}

pub(crate) fn add_labels(id: NodeId, names: &[Arc<str>], context: &mut Context<'_>) -> Result<(), ExecError> {
    for name in names {
        context.step()?;
        let label = context.intern_label(name)?;
        if !context.graph().has_label(id, label) {
            context.statement.counters.labels_added += 1;
            context.apply(Effect::AddLabel { id, label })?;
        }
    }
    Ok(())
}

impl Item {
    pub(crate) fn apply(&self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        match self {
            Item::Property { entity, keys, values } => {
                // A map is not a valid target either, because only a copy would change.
                let Some(entity) = entity_of(entity, row, context)? else { return Ok(()) };
                let mut found: SmallVec<Value, 4> = SmallVec::with_capacity(values.len());
                for value in values {
                    found.push(value.evaluate(row, context)?);
                }
                keys.iter().zip(found).try_for_each(|(key, value)| set_property(entity, key, value, context))
            }
            Item::Properties { entity, value, replace } => {
                let Some(entity) = entity_of(entity, row, context)? else { return Ok(()) };
                let value = value.evaluate(row, context)?;
                let map = map_of(&value, context)?;
                set_all(entity, &map, *replace, context)
            }
            Item::RemoveProperty { entity, key } => match entity_of(entity, row, context)? {
                Some(entity) => set_property(entity, key, Value::Null, context),
                None => Ok(()),
            },
            Item::Labels { entity, labels } => {
                let Some(id) = node_of(entity, row, context)? else { return Ok(()) };
                let labels = labels.evaluate(row, context)?;
                add_labels(id, &labels, context)
            }
            Item::RemoveLabels { entity, labels } => {
                let Some(id) = node_of(entity, row, context)? else { return Ok(()) };
                for name in labels.evaluate(row, context)?.iter() {
                    context.step()?;
                    let label = context.graph().label(name);
                    if let Some(label) = label.filter(|label| context.graph().has_label(id, *label)) {
                        context.statement.counters.labels_removed += 1;
                        context.apply(Effect::RemoveLabel { id, label })?;
                    }
                }
                Ok(())
            }
        }
    }
}

/// Runs [`crate::plan::Set`].
pub(crate) struct Set {
    pub(crate) input: Source,
    pub(crate) items: Vec<Item>,
}

impl PerRowOperator for Set {
    fn input(&mut self) -> &mut Source {
        &mut self.input
    }

    fn run(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        for item in &self.items {
            item.apply(row, context)?;
        }
        Ok(())
    }
}
