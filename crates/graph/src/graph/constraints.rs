//! Property existence and type constraints.
//!
//! These constraints must hold at the end of a statement, not after each effect:
//! `CREATE (n:P) SET n.name = 'x'` is allowed even if every `P` must have a name. `Draft::apply` therefore
//! does not check them when an entity changes. The code that computes effects must call
//! [`Graph::node_violation`] or [`Graph::relationship_violation`] for each entity that it has changed, before
//! it passes the effects on. A new constraint is checked on all entities (`builds/`).
//!
//! Constraints also hold for properties that are hidden from the user who changes the graph.

use std::sync::Arc;

use crate::index::source::IndexSource;
use crate::schema::Violation;
use crate::{
    ApplyError, ConstraintDefinition, ConstraintKind, EntityKind, Graph, KeyId, NodeId, RelationshipId,
    Value, ValueType,
};

impl ConstraintDefinition {
    /// Returns the first key whose value violates this constraint.
    fn violating_key(&self, property: impl Fn(KeyId) -> Value) -> Option<KeyId> {
        let is_violated: Box<dyn Fn(&Value) -> bool> = match &self.kind {
            ConstraintKind::Unique => return None,
            ConstraintKind::Exists | ConstraintKind::Key => Box::new(Value::is_null),
            ConstraintKind::Type(text) => {
                let kind = ValueType::parse(text);
                Box::new(move |value| {
                    kind.as_ref().is_some_and(|kind| !value.is_null() && !kind.includes(value))
                })
            }
        };
        self.keys.iter().copied().find(|key| is_violated(&property(*key)))
    }

    /// Checks the existence and the type of the properties of these entities.
    pub(crate) fn check(
        &self,
        source: &IndexSource,
        mut ids: impl Iterator<Item = u64>,
    ) -> Result<(), ApplyError> {
        let violation =
            ids.find_map(|id| self.violation(id, |key| source.properties.get(id, key).to_value()));
        violation.map_or(Ok(()), |violation| Err(ApplyError::ConstraintViolated(violation)))
    }

    fn violation(&self, entity: u64, property: impl Fn(KeyId) -> Value) -> Option<Violation> {
        let constraint = || Arc::clone(&self.name);
        self.violating_key(property).map(|key| Violation { constraint: constraint(), entity, key })
    }
}

impl Graph {
    /// Returns true if there is any constraint other than uniqueness.
    pub fn has_property_constraints(&self) -> bool {
        self.property_constraints > 0
    }

    /// Returns the first existence or type constraint that this node violates.
    pub fn node_violation(&self, id: NodeId) -> Option<Violation> {
        let node = self.node(id)?;
        let applicable = self.constraints.covering_node(&node.labels);
        let mut applicable = applicable.into_iter().filter_map(|number| self.constraints.get(number));
        applicable.find_map(|constraint| {
            constraint.violation(id.0, |key| self.node_properties.get(id.0, key).to_value())
        })
    }

    /// Returns the first existence or type constraint that this relationship violates.
    pub fn relationship_violation(&self, id: RelationshipId) -> Option<Violation> {
        let record = self.relationships.get(id.0)?;
        let mut applicable = self.constraints_on(EntityKind::Relationship(record.type_id));
        applicable.find_map(|constraint| {
            constraint.violation(id.0, |key| self.relationship_properties.get(id.0, key).to_value())
        })
    }

    /// Checks that all entities satisfy all constraints. This is part of the self-check.
    pub(crate) fn verify_constraints(&self) -> Result<(), String> {
        for constraint in self.constraints.iter() {
            let source = self.source_of([constraint.entity], &constraint.keys);
            constraint.check(&source, source.scan(&|_| true)).map_err(|error| error.to_string())?;
        }
        let mut problem = None;
        self.nodes.for_each(|id, _| {
            if let Some(violation) = self.node_violation(NodeId(id)) {
                problem = Some(format!("node {id} violates constraint `{}`", violation.constraint));
            }
        });
        problem.map_or(Ok(()), Err)
    }
}
