//! Index and constraint errors. They use Neo4j 5.26's wording because libraries match on it (see
//! `tests/long/libraries/messages.toml`). Extra detail is appended.

use std::sync::Arc;

use samyama_api::{codes, gql};
use samyama_graph::{
    ApplyError, ConstraintDefinition, ConstraintKind, Effect, EntityKind, Graph, IndexDefinition, KeyId,
    Value, Violation, simple_type,
};

use super::names::{constraint_kind, kind_name, provider};
use crate::ExecError;
use crate::expression::functions::excerpt;

fn error(code: &'static str, gql_status: &'static str, message: String) -> ExecError {
    ExecError { code, gql_status, ..ExecError::semantic_error("", message) }
}

/// Returns a pattern such as `(:Person {name, born})` or `()-[:KNOWS {since}]-()`. Only for error
/// messages: names are not quoted.
fn format_pattern(graph: &Graph, entities: impl Iterator<Item = EntityKind>, keys: &[KeyId]) -> String {
    let mut names = String::new();
    let mut is_node = true;
    for entity in entities {
        let name = match entity {
            EntityKind::Node(label) => graph.label_name(label),
            EntityKind::Relationship(type_id) => {
                is_node = false;
                graph.relationship_type_name(type_id)
            }
        };
        names.push(':');
        names.push_str(name);
    }
    let keys: Vec<_> = keys.iter().map(|key| graph.property_key_name(*key).as_ref()).collect();
    let inside = format!("{names} {{{}}}", keys.join(", "));
    if is_node { format!("({inside})") } else { format!("()-[{inside}]-()") }
}

fn index_pattern(graph: &Graph, index: &IndexDefinition) -> String {
    format_pattern(graph, index.entities(), &index.keys)
}

fn constraint_pattern(graph: &Graph, constraint: &ConstraintDefinition) -> String {
    format_pattern(graph, std::iter::once(constraint.entity), &constraint.keys)
}

/// Returns a string such as `Constraint( name='u', type='UNIQUENESS', schema=(:Customer {email}) )`.
fn constraint_text(graph: &Graph, constraint: &ConstraintDefinition) -> String {
    let kind = constraint_kind(constraint).replace('_', " ");
    let pattern = constraint_pattern(graph, constraint);
    format!("Constraint( name='{}', type='{kind}', schema={pattern} )", constraint.name)
}

/// An equivalent index with the same name exists.
pub(crate) fn equivalent_index(graph: &Graph, index: &IndexDefinition) -> ExecError {
    let provider = provider(&index.kind);
    let message = format!(
        "An equivalent index already exists, 'Index( id={}, name='{}', type='{}', schema={}, indexProvider='{provider}' )'.",
        i64::from(index.id.0) + 3,
        index.name,
        kind_name(&index.kind),
        index_pattern(graph, index),
    );
    error(codes::EQUIVALENT_SCHEMA_RULE_ALREADY_EXISTS, gql::EQUIVALENT_INDEX_EXISTS, message)
}

/// An equivalent index with another name exists. `existing` is that name.
fn index_exists(pattern: &str, existing: &str, detail: &str) -> ExecError {
    let message = format!("There already exists an index {pattern}.{detail} Its name is `{existing}`.");
    error(codes::INDEX_ALREADY_EXISTS, gql::EQUIVALENT_INDEX_EXISTS, message)
}

pub(crate) fn duplicate_index(graph: &Graph, index: &IndexDefinition) -> ExecError {
    index_exists(&index_pattern(graph, index), &index.name, "")
}

/// The token lookup index already exists, because it is part of the store.
pub(crate) fn lookup_index_exists(is_node: bool, name: &str) -> ExecError {
    index_exists(if is_node { "(:<any-labels>)" } else { "()-[:<any-types>]-()" }, name, "")
}

/// An index prevents the creation of a constraint.
pub(crate) fn conflicting_index(graph: &Graph, index: &IndexDefinition) -> ExecError {
    let detail = " A constraint cannot be created until the index has been dropped.";
    ExecError {
        gql_status: gql::CONSTRAINT_CONFLICTS_WITH_INDEX,
        ..index_exists(&index_pattern(graph, index), &index.name, detail)
    }
}

/// An equivalent index already exists, because a constraint created it.
pub(crate) fn constraint_has_index(graph: &Graph, constraint: &ConstraintDefinition) -> ExecError {
    let kind = if constraint.kind == ConstraintKind::Unique { "uniqueness" } else { "key" };
    let message = format!(
        "There is a {kind} constraint on {}, so an index is already created that matches this. The constraint's name is `{}`.",
        constraint_pattern(graph, constraint),
        constraint.name
    );
    error(codes::CONSTRAINT_ALREADY_EXISTS, gql::INDEX_CONFLICTS_WITH_CONSTRAINT, message)
}

/// An equivalent constraint with the same name exists.
pub(crate) fn equivalent_constraint(graph: &Graph, constraint: &ConstraintDefinition) -> ExecError {
    let message =
        format!("An equivalent constraint already exists, '{}'.", constraint_text(graph, constraint));
    error(codes::EQUIVALENT_SCHEMA_RULE_ALREADY_EXISTS, gql::EQUIVALENT_CONSTRAINT_EXISTS, message)
}

/// A constraint with another name exists on the same keys.
pub(crate) fn constraint_exists(graph: &Graph, constraint: &ConstraintDefinition) -> ExecError {
    let message = format!("Constraint already exists: {}", constraint_text(graph, constraint));
    error(codes::CONSTRAINT_ALREADY_EXISTS, gql::EQUIVALENT_CONSTRAINT_EXISTS, message)
}

pub(crate) fn index_name_taken(name: &str) -> ExecError {
    let message = format!("There already exists an index called '{name}'.");
    error(codes::INDEX_WITH_NAME_ALREADY_EXISTS, gql::DUPLICATE_INDEX_NAME, message)
}

pub(crate) fn constraint_name_taken(name: &str) -> ExecError {
    let message = format!("There already exists a constraint called '{name}'.");
    error(codes::CONSTRAINT_WITH_NAME_ALREADY_EXISTS, gql::DUPLICATE_CONSTRAINT_NAME, message)
}

pub(crate) fn index_not_found(name: &str) -> ExecError {
    let message = format!("Unable to drop index called `{name}`. There is no such index.");
    error(codes::INDEX_DROP_FAILED, gql::NO_SUCH_INDEX, message)
}

/// `pattern` has the form that `DROP INDEX ON :Person(name)` uses.
pub(crate) fn index_not_found_on(pattern: &str) -> ExecError {
    let message = format!("Unable to drop index on {pattern}. There is no such index.");
    error(codes::INDEX_DROP_FAILED, gql::NO_SUCH_INDEX, message)
}

/// `pattern` is the short form `:Person(name)`, also for
/// `DROP CONSTRAINT ON (n:Person) ASSERT n.name IS UNIQUE`.
pub(crate) fn constraint_not_found_on(pattern: &str) -> ExecError {
    let message = format!("Unable to drop constraint on {pattern}. There is no such constraint.");
    error(codes::CONSTRAINT_DROP_FAILED, gql::CONSTRAINT_DROP_FAILED, message)
}

pub(crate) fn owned_index(name: &str) -> ExecError {
    let message =
        format!("Unable to drop index: Index belongs to constraint: `{name}`. Drop the constraint instead.");
    error(codes::INDEX_DROP_FAILED, gql::INDEX_DROP_FAILED, message)
}

pub(crate) fn built_in_index(name: &str) -> ExecError {
    let message = format!("Unable to drop index called `{name}`. It is part of the store.");
    error(codes::INDEX_DROP_FAILED, gql::INDEX_DROP_FAILED, message)
}

pub(crate) fn constraint_not_found(name: &str) -> ExecError {
    let message = format!("Unable to drop constraint `{name}`: No such constraint {name}.");
    error(codes::CONSTRAINT_DROP_FAILED, gql::CONSTRAINT_DROP_FAILED, message)
}

/// Returns the terms for error messages: (`Node`, `label`, name) or (`Relationship`, `type`, name).
fn describe_entity(graph: &Graph, entity: EntityKind) -> (&'static str, &'static str, &Arc<str>) {
    match entity {
        EntityKind::Node(label) => ("Node", "label", graph.label_name(label)),
        EntityKind::Relationship(type_id) => ("Relationship", "type", graph.relationship_type_name(type_id)),
    }
}

/// Returns whether the user may see the entity and its constrained properties. Hidden entities are subject to
/// the constraint but never appear in messages.
fn is_visible(graph: &Graph, constraint: &ConstraintDefinition, id: u64) -> bool {
    constraint.keys.iter().all(|key| !graph.entity_property(constraint.entity, id, *key).is_null())
}

/// Returns a value as Neo4j shows it in these messages: `'x'`, `['a', 'b']`, `1.5`.
fn format_value(value: &Value) -> String {
    match value {
        Value::String(text) => format!("'{text}'"),
        Value::List(items) => format!("[{}]", items.iter().map(format_value).collect::<Vec<_>>().join(", ")),
        other => excerpt(other),
    }
}

/// Returns a string such as ``property `a` = 1`` or ``properties `a` = 1, `b` = 'x'``.
fn format_values(graph: &Graph, constraint: &ConstraintDefinition, id: u64) -> String {
    let pairs: Vec<_> = constraint
        .keys
        .iter()
        .map(|key| {
            let value = format_value(&graph.entity_property(constraint.entity, id, *key));
            format!("`{}` = {value}", graph.property_key_name(*key))
        })
        .collect();
    format!("{} {}", if pairs.len() == 1 { "property" } else { "properties" }, pairs.join(", "))
}

/// Describes how an entity violates a constraint on the existence or type of a property.
fn violation_text(graph: &Graph, constraint: &ConstraintDefinition, violation: &Violation) -> String {
    let (noun, kind, name) = describe_entity(graph, constraint.entity);
    let (id, key) = (violation.entity, graph.property_key_name(violation.key));
    match &constraint.kind {
        ConstraintKind::Type(text) => {
            let value = graph.entity_property(constraint.entity, id, violation.key);
            let found = match simple_type(&value) {
                // A missing property violates no type, so this one is hidden from the user.
                _ if value.is_null() => "another type".to_owned(),
                _ if let Value::Vector(vector) = &value => {
                    format!("type `VECTOR<{}>({})`", vector.coordinate_type().name(), vector.dimension())
                }
                Some(name) => format!("type `{name}`"),
                None => format!("type `{}`", value.type_name().to_uppercase()),
            };
            format!(
                "{noun}({id}) with {kind} `{name}` required the property `{key}` to be of type `{text}`, but was of {found}."
            )
        }
        _ => format!("{noun}({id}) with {kind} `{name}` must have the property `{key}`"),
    }
}

/// Existing data violates a new constraint. `reason` describes the first violation.
fn creation_failed(graph: &Graph, constraint: &ConstraintDefinition, reason: &str) -> ExecError {
    let message = format!(
        "Unable to create {}:\n{}. Note that only the first found violation is shown.",
        constraint_text(graph, constraint),
        reason.trim_end_matches('.')
    );
    error(codes::CONSTRAINT_CREATION_FAILED, gql::CONSTRAINT_CREATION_FAILED, message)
}

/// An entity violates an existence or type constraint at the end of the statement.
pub(crate) fn constraint_violated(graph: &Graph, violation: &Violation) -> ExecError {
    let found = graph.constraint_named(&violation.constraint);
    let message = found.map(|constraint| violation_text(graph, constraint, violation));
    ExecError::constraint_violation(
        message.unwrap_or_else(|| format!("`{}` is violated", violation.constraint)),
    )
}

/// Converts the error for an effect that the graph rejected.
pub(crate) fn from_apply_error(graph: &Graph, effect: &Effect, error: ApplyError) -> ExecError {
    let created = match effect {
        Effect::CreateConstraint { constraint, .. } => Some(constraint),
        _ => None,
    };
    match (error, created) {
        (
            ApplyError::UniquenessViolated { existing: id, .. }
            | ApplyError::ConstraintViolated(Violation { entity: id, .. }),
            Some(constraint),
        ) if graph.is_restricted() && !is_visible(graph, constraint, id) => {
            creation_failed(graph, constraint, "Existing data violates it")
        }
        (ApplyError::UniquenessViolated { existing, rejected, .. }, Some(constraint)) => {
            let (noun, kind, name) = describe_entity(graph, constraint.entity);
            let values = format_values(graph, constraint, existing);
            let reason = format!(
                "Both {noun}({existing}) and {noun}({rejected}) have the {kind} `{name}` and {values}"
            );
            creation_failed(graph, constraint, &reason)
        }
        (ApplyError::ConstraintViolated(violation), Some(constraint)) => {
            creation_failed(graph, constraint, &violation_text(graph, constraint, &violation))
        }
        (ApplyError::UniquenessViolated { constraint, existing, .. }, None) => {
            let found = graph.constraint_named(&constraint);
            if found.is_some_and(|definition| !is_visible(graph, definition, existing)) {
                let reason =
                    format!("Constraint `{constraint}` requires unique values, and these are already in use");
                return ExecError::constraint_violation(reason);
            }
            let message = found.map(|definition| {
                let (noun, kind, name) = describe_entity(graph, definition.entity);
                format!(
                    "{noun}({existing}) already exists with {kind} `{name}` and {}",
                    format_values(graph, definition, existing)
                )
            });
            ExecError::constraint_violation(message.unwrap_or_else(|| format!("`{constraint}` is violated")))
        }
        (ApplyError::ConstraintViolated(violation), None) => constraint_violated(graph, &violation),
        (ApplyError::NodeHasRelationships(id), _) => ExecError::node_has_relationships(id.0),
        (ApplyError::NodeMissing(id), _) => ExecError::deleted_entity("Node", id.0),
        (ApplyError::RelationshipMissing(id), _) => ExecError::deleted_entity("Relationship", id.0),
        (ApplyError::Forbidden(message), _) => ExecError::forbidden(message),
        (ApplyError::LimitReached { limit, value }, _) => ExecError::database_full(limit, value),
        (error @ ApplyError::EntityTooLarge { .. }, _) => {
            ExecError::argument_error("InvalidArgumentValue", error.to_string())
        }
        (ApplyError::IndexOwned { index, .. }, _) => owned_index(&index),
        (error @ (ApplyError::NameTaken(_) | ApplyError::NameUnknown(_)), _) => {
            ExecError::constraint_violation(error.to_string())
        }
        (ApplyError::Inconsistent(reason), _) => {
            ExecError::internal(format!("an effect was rejected: {reason}"))
        }
    }
}
