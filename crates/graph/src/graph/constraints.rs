//! Checks the constraints on single entities: existence and type of properties.
//!
//! These constraints must hold at the end of a statement, not after each effect:
//! `CREATE (n:P) SET n.name = 'x'` is allowed even if every `P` must have a name. `Draft::apply` therefore
//! does not check them when an entity changes. The code that computes effects must call
//! [`Graph::node_violation`] or [`Graph::relationship_violation`] for each entity that it has changed, before
//! it passes the effects on. When a constraint is created, `Draft::apply` checks the whole graph.
//!
//! Constraints also hold for properties that are hidden from the user who changes the graph.

use std::sync::Arc;

use crate::schema::Violation;
use crate::{
    ApplyError, ConstraintDefinition, ConstraintKind, EntityKind, Graph, KeyId, NodeId, RelationshipId,
    Value, ValueType,
};

impl ConstraintDefinition {
    /// Returns the first key whose value violates this constraint.
    fn broken_by(&self, property: impl Fn(KeyId) -> Value) -> Option<KeyId> {
        let is_broken: Box<dyn Fn(&Value) -> bool> = match &self.kind {
            ConstraintKind::Unique => return None,
            ConstraintKind::Exists | ConstraintKind::Key => Box::new(Value::is_null),
            ConstraintKind::Type(text) => {
                let kind = ValueType::parse(text);
                Box::new(move |value| {
                    kind.as_ref().is_some_and(|kind| !value.is_null() && !kind.includes(value))
                })
            }
        };
        self.keys.iter().copied().find(|key| is_broken(&property(*key)))
    }

    fn violation(&self, entity: u64, property: impl Fn(KeyId) -> Value) -> Option<Violation> {
        let constraint = || Arc::clone(&self.name);
        self.broken_by(property).map(|key| Violation { constraint: constraint(), entity, key })
    }
}

impl Graph {
    /// Returns true if there is any constraint other than uniqueness.
    pub fn has_rules(&self) -> bool {
        self.rules > 0
    }

    /// Returns the first constraint on single entities that this node violates.
    pub fn node_violation(&self, id: NodeId) -> Option<Violation> {
        let node = self.node(id)?;
        let ours =
            self.constraints.about(node.labels.as_slice().iter().map(|label| EntityKind::Node(*label)));
        let mut ours = ours.into_iter().filter_map(|number| self.constraints.get(number));
        ours.find_map(|one| one.violation(id.0, |key| self.node_properties.get(id.0, key).to_value()))
    }

    /// Returns the first constraint on single entities that this relationship violates.
    pub fn relationship_violation(&self, id: RelationshipId) -> Option<Violation> {
        let record = self.relationships.get(id.0)?;
        let mut ours = self.constraints_on(EntityKind::Relationship(record.type_id));
        ours.find_map(|one| one.violation(id.0, |key| self.relationship_properties.get(id.0, key).to_value()))
    }

    /// Checks that all existing entities fulfil a constraint.
    pub(crate) fn check_rule(&self, constraint: &ConstraintDefinition) -> Result<(), ApplyError> {
        let mut found = None;
        match constraint.entity {
            EntityKind::Node(label) => {
                let Some(set) = self.by_label.get(usize::from(label.0)) else {
                    return Err(ApplyError::Inconsistent(format!("label {} is unknown", label.0)));
                };
                set.scan(0, usize::MAX, |id| {
                    if found.is_none() {
                        found = constraint.violation(id, |key| self.node_property(NodeId(id), key));
                    }
                });
            }
            EntityKind::Relationship(type_id) => {
                let Some(set) = self.by_type.get(usize::from(type_id.0)) else {
                    return Err(ApplyError::Inconsistent(format!("type {} is unknown", type_id.0)));
                };
                set.scan(0, usize::MAX, |id| {
                    if found.is_none() {
                        let id = RelationshipId(id);
                        found = constraint.violation(id.0, |key| self.relationship_property(id, key));
                    }
                });
            }
        }
        found.map_or(Ok(()), |violation| Err(ApplyError::RuleViolated(violation)))
    }

    /// Checks that all entities fulfil all constraints. This is part of the self-check.
    pub(crate) fn verify_rules(&self) -> Result<(), String> {
        for constraint in self.constraints.iter() {
            self.check_rule(constraint).map_err(|error| error.to_string())?;
        }
        let mut problem = None;
        self.nodes.for_each(|id, _| {
            if let Some(violation) = self.node_violation(NodeId(id)) {
                problem = Some(format!("node {id} breaks constraint `{}`", violation.constraint));
            }
        });
        problem.map_or(Ok(()), Err)
    }
}
