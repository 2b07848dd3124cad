//! Changes the graph for a statement. Every effect is applied here.

use std::sync::Arc;

use samyama_base::allocator::{add_to_balance, measured, untracked};
use samyama_graph::{Effect, KeyId, LabelId, TokenKind, TypeId, Value};

use super::unshare::unshare_values;
use crate::expression::shared_memory::{UNTRACKED_BYTES, growth_of, overwritten_by};
use crate::expression::statement::is_simple;
use crate::expression::{Context, value_bytes};
use crate::limits::{INLINE_EFFECT_WEIGHT_MAX, NAME_BYTES_MAX};
use crate::operators::schema::errors;
use crate::{Access, Entity, ExecError};

/// Values of at least this size are not logged if the same statement overwrites them.
const LARGE_VALUE_BYTES: usize = 512;

/// Returns an upper bound on the memory that an effect transfers from the statement to its transaction.
fn owned_bytes(effect: &Effect) -> usize {
    // Each string may be rounded up by 7 bytes, and each date may have the name of a time zone.
    let item_bytes = |value: &Value| match value_bytes(value) - size_of::<Value>() {
        0 => 0,
        bytes => bytes + if matches!(value, Value::DateTime(_)) { 64 } else { 8 },
    };
    let size = |value: &Value| match value {
        Value::List(items) => {
            40 + items.capacity() * size_of::<Value>() + items.iter().map(item_bytes).sum::<usize>()
        }
        _ => item_bytes(value),
    };
    match effect {
        Effect::CreateNode { properties, .. } | Effect::CreateRelationship { properties, .. } => {
            16 + properties.capacity() * size_of::<(KeyId, Value)>()
                + properties.iter().map(|(_, value)| size(value)).sum::<usize>()
        }
        Effect::SetNodeProperty { value, .. } | Effect::SetRelationshipProperty { value, .. } => size(value),
        _ => 0,
    }
}

impl Context<'_> {
    /// Fails if the effect would grow the graph beyond its limit. Values counted as growth are no longer
    /// charged to the statement.
    fn check_growth(&self, effect: &Effect, growth: usize) -> Result<(), ExecError> {
        if growth == 0 {
            return Ok(());
        }
        if !matches!(effect, Effect::CreateIndex(_) | Effect::CreateConstraint { .. })
            && growth > UNTRACKED_BYTES
        {
            // A list of one shared string is small here, and large in an index and in the log.
            self.memory.ensure(growth)?;
        }
        let index_growth = self.graph().index_growth_bytes(effect);
        let Err(rejection) = self.grow(growth, index_growth) else {
            add_to_balance(-owned_bytes(effect).cast_signed());
            return Ok(());
        };
        // Overwriting a value with one of the same size is not growth.
        let Some(undo) = overwritten_by(effect, self.graph()) else { return Err(rejection) };
        let fits = growth <= growth_of(&undo)
            && index_growth <= self.graph().index_growth_bytes(&undo)
            && self.caller.resources.memory.iter().all(|memory| memory.may_overwrite(self.graph()));
        if fits { Ok(()) } else { Err(rejection) }
    }

    fn grow(&self, bytes: usize, index_bytes: usize) -> Result<(), ExecError> {
        self.memory.budget.iter().try_for_each(|budget| budget.grow(self.graph(), bytes, index_bytes))
    }

    pub(crate) fn apply(&mut self, mut effect: Effect) -> Result<(), ExecError> {
        check_name(&effect)?;
        self.adopt_indexes();
        let (growth, size_before) = (growth_of(&effect), self.graph().size_bytes());
        let build = self.graph().build_for(&effect);
        let weight = self.graph().weight_of(&effect, growth);
        // Only a commit from the pool passes through the merge queue, which schema changes must not bypass.
        self.move_to_pool_if(|| effect.changes_schema() || weight > INLINE_EFFECT_WEIGHT_MAX)?;
        self.check_growth(&effect, growth)?;
        build.map_or(Ok(()), |build| self.start_build(build, &effect))?;
        self.throttle_for_builds(&effect)?;
        self.require_for(&effect);
        unshare_values(&mut effect, self.graph());
        let builds_index = matches!(effect, Effect::CreateIndex(_) | Effect::CreateConstraint { .. });
        let (applied, bytes) = measured(|| self.apply_to_draft(effect));
        applied?;
        self.statement.draft_bytes += bytes;
        self.statement.weight += weight;
        // Even an effect that only removes something copies the pages that the draft shares with views. The memory of an index
        // was checked before it was built.
        if !builds_index {
            self.memory.reserve_changes(bytes)?;
        }
        if growth >= LARGE_VALUE_BYTES {
            self.drop_overwritten_value();
        }
        // An effect's growth also depends on its nodes' labels and relationship types.
        if let added @ 1.. = self.graph().size_bytes().saturating_sub(size_before + growth as u64) {
            self.grow(added as usize, 0)?;
        }
        if self.has_ticked() || self.graph().has_many_names() { self.check() } else { self.memory.check() }
    }

    fn apply_to_draft(&mut self, effect: Effect) -> Result<(), ExecError> {
        let Access::Write(draft) = &mut self.access else {
            return Err(ExecError::internal("a write plan was run on a read-only graph"));
        };
        draft
            .apply_uncommitted(&effect)
            .map_err(|error| errors::from_apply_error(self.graph(), &effect, error))?;
        self.statement.hits += 1;
        if self.graph().has_property_constraints() {
            self.track_touched(&effect);
        }
        self.statement.effects.push(effect);
        Ok(())
    }

    /// If the last effect overwrites a large value that this statement wrote, turns the earlier effect into a
    /// removal. Otherwise `SET n.list = n.list + x` for each row would keep every version of the list.
    ///
    /// The earlier effect has to stay, because another entity may have taken the old value of a unique property in between.
    fn drop_overwritten_value(&mut self) {
        let effects = &mut self.statement.effects;
        let property = match effects.last() {
            Some(Effect::SetNodeProperty { id, key, .. }) => (Entity::Node(*id), *key),
            Some(Effect::SetRelationshipProperty { id, key, .. }) => (Entity::Relationship(*id), *key),
            _ => return,
        };
        let Some(at) = untracked(|| self.statement.large_values.insert(property, effects.len() - 1)) else {
            return;
        };
        if let (Access::Write(draft), Some(last)) = (&mut self.access, effects.last()) {
            untracked(|| draft.discard_overwritten_value(last));
        }
        self.memory.budget.iter_mut().for_each(|budget| budget.shrink(growth_of(&effects[at])));
        // The value belongs to the statement again, which may still have it in a row.
        add_to_balance(owned_bytes(&effects[at]).cast_signed());
        if let Effect::SetNodeProperty { value, .. } | Effect::SetRelationshipProperty { value, .. } =
            &mut effects[at]
        {
            *value = Value::Null;
        }
    }

    /// Records which entity an effect changed, for `check_constraints`.
    fn track_touched(&mut self, effect: &Effect) {
        match effect {
            Effect::CreateNode { id, .. }
            | Effect::SetNodeProperty { id, .. }
            | Effect::AddLabel { id, .. } => {
                self.statement.touched_nodes.insert(*id);
            }
            Effect::CreateRelationship { id, .. } | Effect::SetRelationshipProperty { id, .. } => {
                self.statement.touched_relationships.insert(*id);
            }
            _ => {}
        }
    }

    /// Checks existence and type constraints on the changed entities at the end of the statement.
    fn check_constraints(&mut self) -> Result<(), ExecError> {
        let nodes = std::mem::take(&mut self.statement.touched_nodes);
        let relationships = std::mem::take(&mut self.statement.touched_relationships);
        let graph = self.graph();
        let node_violations = nodes.into_iter().map(|id| graph.node_violation(id));
        node_violations
            .chain(relationships.into_iter().map(|id| graph.relationship_violation(id)))
            .try_for_each(|violation| match violation {
                Some(violation) => Err(errors::constraint_violated(graph, &violation)),
                None => self.check_if_ticked(),
            })
    }

    /// Returns the id of a label, and creates the label if it is new.
    pub(crate) fn intern_label(&mut self, name: &Arc<str>) -> Result<LabelId, ExecError> {
        if let Some(label) = self.graph().label(name) {
            return Ok(label);
        }
        let id = self.graph().token_counts().0;
        self.create_token(TokenKind::Label, id, name)?;
        Ok(LabelId(id as u16))
    }

    /// Returns the id of a relationship type, and creates the type if it is new.
    pub(crate) fn intern_type(&mut self, name: &Arc<str>) -> Result<TypeId, ExecError> {
        if let Some(type_id) = self.graph().relationship_type(name) {
            return Ok(type_id);
        }
        let id = self.graph().token_counts().1;
        self.create_token(TokenKind::RelationshipType, id, name)?;
        Ok(TypeId(id as u16))
    }

    /// Returns the id of a property key, and creates the key if it is new.
    pub(crate) fn intern_key(&mut self, name: &Arc<str>) -> Result<KeyId, ExecError> {
        if let Some(key) = self.graph().property_key(name) {
            return Ok(key);
        }
        let id = self.graph().token_counts().2;
        self.create_token(TokenKind::PropertyKey, id, name)?;
        Ok(KeyId(id))
    }

    /// Creates a token. As in Neo4j, names containing U+0000 are rejected: no statement can express them, so
    /// a backup could not restore them.
    fn create_token(&mut self, kind: TokenKind, id: u32, name: &Arc<str>) -> Result<(), ExecError> {
        if name.contains('\0') {
            let message = "A name cannot contain the character U+0000";
            return Err(ExecError::type_error("InvalidArgumentValue", message));
        }
        self.step()?;
        self.apply(Effect::CreateToken { kind, id, name: Arc::clone(name) })
    }

    /// Runs the checks that are only possible after all changes of the statement.
    pub(crate) fn finish_statement(&mut self) -> Result<(), ExecError> {
        // A deleted node must have no relationships that the statement did not delete.
        match self.statement.dangling.values().map(|dangling| dangling.deleted).min() {
            Some(node) => Err(ExecError::node_has_relationships(node.0)),
            None => self.check_constraints(),
        }
    }
}

/// Returns an error if the value cannot be stored as a property. Null is accepted,
/// because it removes a property. A stored list has one type, so integers among floats are converted.
pub fn make_storable(value: &mut Value) -> Result<(), ExecError> {
    let reject = |message: String| Err(ExecError::type_error("InvalidPropertyType", message));
    match value {
        Value::Null => Ok(()),
        Value::List(items) => {
            if let Some(invalid) =
                items.iter().find(|item| !is_simple(item) || matches!(item, Value::Vector(_)))
            {
                return reject(format!(
                    "Property values can only be of primitive types or arrays thereof. Encountered: a list with a {}",
                    invalid.type_name()
                ));
            }
            let is_number = |value: &Value| matches!(value, Value::Integer(_) | Value::Float(_));
            let is_uniform =
                |a: &Value, b: &Value| a.type_name() == b.type_name() || (is_number(a) && is_number(b));
            if items.windows(2).any(|pair| !is_uniform(&pair[0], &pair[1])) {
                return reject("Property values can only be of primitive types or arrays thereof: the elements of a list must be of one type".into());
            }
            if items
                .windows(2)
                .any(|pair| std::mem::discriminant(&pair[0]) != std::mem::discriminant(&pair[1]))
            {
                for item in Arc::make_mut(items) {
                    if let Value::Integer(integer) = *item {
                        *item = Value::Float(integer as f64);
                    }
                }
            }
            Ok(())
        }
        value if is_simple(value) => Ok(()),
        value => reject(format!(
            "Property values can only be of primitive types or arrays thereof. Encountered: {}",
            value.type_name()
        )),
    }
}

/// Returns an error if the effect adds a name that is too long. The planner gets copies of the names.
fn check_name(effect: &Effect) -> Result<(), ExecError> {
    let name = match effect {
        Effect::CreateToken { name, .. } => name,
        Effect::CreateIndex(index) => &index.name,
        Effect::CreateConstraint { constraint, .. } => &constraint.name,
        _ => return Ok(()),
    };
    if name.len() <= NAME_BYTES_MAX {
        return Ok(());
    }
    Err(ExecError::argument_error(
        "InvalidArgumentValue",
        format!("The name `{name:.40}…` is longer than {NAME_BYTES_MAX} bytes."),
    ))
}
