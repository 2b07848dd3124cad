//! What a statement has done and read so far: effects, counters and the read set. Every change
//! of the graph is made here.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use samyama_graph::{
    Effect, KeyId, LabelId, NodeId, RelationshipEnds, RelationshipId, TokenKind, TypeId, Value,
};

use super::schema_errors;
use crate::expression::{Context, value_bytes};
use crate::profile::ProfileEntry;
use crate::shared_memory::growth_of;
use crate::{Access, Counters, ExecError, Plan, Read, ReadSet, ServerServices};

/// The part of the [`Context`] that only operators use.
#[derive(Default)]
pub struct Statement<'a> {
    /// The read set. None if the statement runs on a view, because it then changes
    /// nothing and cannot conflict.
    pub reads: Option<ReadSet>,
    /// The changes that the statement made, in order.
    pub effects: Vec<Effect>,
    pub counters: Counters,
    pub services: Option<&'a dyn ServerServices>,
    /// The plan that runs. An UNWIND looks up in it what its elements are used for.
    pub(crate) plan: Option<&'a Plan>,
    /// The file that LOAD CSV read last, with the current line, for `file()` and `linenumber()`.
    pub csv: Option<(Arc<str>, u64)>,
    /// Relationships that left the graph because a node at one of their ends was deleted. The statement must
    /// delete them too before it ends.
    pub(crate) dangling: BTreeMap<RelationshipId, Dangling>,
    /// The nodes that the statement changed. Only recorded if the graph has constraints on single entities,
    /// for example that a property exists. These are checked when the statement ends.
    pub touched_nodes: BTreeSet<NodeId>,
    /// The same for relationships.
    pub touched_relationships: BTreeSet<RelationshipId>,
    /// Virtual relationships that the statement has made; the next one has the id `-1 - virtual_relationships`.
    pub virtual_relationships: i64,
    /// How many runs of query texts (`apoc.cypher.run`) this statement is inside of.
    pub(crate) text_depth: u32,
    /// How often the statement accessed the store, for PROFILE.
    pub hits: u64,
    /// Steps since the clock and the cancel flag were last checked.
    pub(crate) steps: usize,
    /// The measurements of each operator, by its number. They include those of its children.
    pub profile: Vec<ProfileEntry>,
    /// The largest number of helper threads that worked at one time.
    pub(crate) helpers: usize,
    /// How much sorts and groupings have written to disk.
    pub(crate) spilled_bytes: u64,
    /// The plan is meant for the column runtime, and runs row by row only to record its reads.
    pub(crate) waits_for_columns: bool,
}

impl Statement<'_> {
    pub(crate) fn can_have_columns(&self) -> bool {
        self.waits_for_columns && self.reads.as_ref().is_some_and(ReadSet::is_everything)
    }
}

/// A relationship whose end node was deleted first. It was removed from the graph together with that
/// node, so that later clauses do not find it. The statement fails at its end unless it has deleted
/// the relationship as well.
pub(crate) struct Dangling {
    pub ends: RelationshipEnds,
    /// The deleted end node.
    pub deleted: NodeId,
    /// A variable may still hold the relationship, and the query can then read these properties.
    pub properties: Vec<(KeyId, Value)>,
}

impl Context<'_> {
    /// Called for every row and every step of a loop. Checks the clock and the cancel flag from time to time.
    #[inline]
    pub(crate) fn step(&mut self) -> Result<(), ExecError> {
        self.steps(1)
    }

    #[inline]
    pub(crate) fn steps(&mut self, count: usize) -> Result<(), ExecError> {
        self.statement.steps += count;
        if self.statement.steps < super::STEPS_PER_CHECK { Ok(()) } else { self.pause() }
    }

    fn pause(&mut self) -> Result<(), ExecError> {
        self.statement.steps = 0;
        // `crate::runner` takes this error as the signal to change the runtime.
        if self.statement.can_have_columns() { Err(ExecError::budget_spent()) } else { self.check() }
    }

    /// Counts an access to the store, and records in the read set what the result depends on.
    pub(crate) fn note(&mut self, read: impl FnOnce() -> Read) {
        self.statement.hits += 1;
        self.depend_on(read);
    }

    /// Records in the read set what the result depends on, without counting an access to the store.
    pub(crate) fn depend_on(&mut self, read: impl FnOnce() -> Read) {
        if let Some(reads) = &mut self.statement.reads {
            reads.add(read());
        }
    }

    /// Returns an error if the effect makes the graph grow while it may not.
    fn check_growth(&self, effect: &Effect) -> Result<(), ExecError> {
        let growth = growth_of(effect);
        if growth == 0 {
            return Ok(());
        }
        let index_growth = self.graph().index_growth_bytes(effect);
        let Err(refusal) = self.memory.ensure_growth(growth, index_growth) else { return Ok(()) };
        // A value that takes the place of one of the same size does not make the graph grow.
        let (before, value, undo) = match *effect {
            Effect::SetNodeProperty { id, key, ref value } => {
                let before = self.graph().node_property(id, key);
                (before.clone(), value, Effect::SetNodeProperty { id, key, value: before })
            }
            Effect::SetRelationshipProperty { id, key, ref value } => {
                let before = self.graph().relationship_property(id, key);
                (before.clone(), value, Effect::SetRelationshipProperty { id, key, value: before })
            }
            _ => return Err(refusal),
        };
        let fits = !before.is_null()
            && value_bytes(value) <= value_bytes(&before)
            && index_growth <= self.graph().index_growth_bytes(&undo);
        if fits { Ok(()) } else { Err(refusal) }
    }

    /// Changes the graph and keeps the effect.
    pub(crate) fn apply(&mut self, effect: Effect) -> Result<(), ExecError> {
        self.check_growth(&effect)?;
        let Access::Write(draft) = &mut self.access else {
            return Err(ExecError::internal("a plan that writes was run on a graph that is only read"));
        };
        draft.apply(&effect).map_err(|error| schema_errors::refused(self.graph(), &effect, error))?;
        self.statement.hits += 1;
        if self.graph().has_rules() {
            self.remember_touched(&effect);
        }
        self.statement.effects.push(effect);
        Ok(())
    }

    /// Records which entity an effect changed, for `check_rules`.
    fn remember_touched(&mut self, effect: &Effect) {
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

    /// Checks the changed entities against the constraints on single entities. Called
    /// when the statement ends.
    fn check_rules(&mut self) -> Result<(), ExecError> {
        if self.statement.reads.is_some() && !self.statement.effects.is_empty() {
            // This makes the statement conflict with a transaction that adds a constraint at the same time.
            self.note(|| Read::Schema);
        }
        let nodes = std::mem::take(&mut self.statement.touched_nodes);
        let relationships = std::mem::take(&mut self.statement.touched_relationships);
        let graph = self.graph();
        let mut found = nodes.into_iter().filter_map(|id| graph.node_violation(id));
        let violation = found
            .next()
            .or_else(|| relationships.into_iter().filter_map(|id| graph.relationship_violation(id)).next());
        violation.map_or(Ok(()), |violation| Err(schema_errors::rule_violated(graph, &violation)))
    }

    /// Returns the id of a label, and creates the label if it is new.
    pub(crate) fn label_or_new(&mut self, name: &Arc<str>) -> Result<LabelId, ExecError> {
        if let Some(label) = self.graph().label(name) {
            return Ok(label);
        }
        let id = self.graph().token_counts().0;
        self.create_token(TokenKind::Label, id, name)?;
        Ok(LabelId(id as u16))
    }

    /// Returns the id of a relationship type, and creates the type if it is new.
    pub(crate) fn type_or_new(&mut self, name: &Arc<str>) -> Result<TypeId, ExecError> {
        if let Some(type_id) = self.graph().relationship_type(name) {
            return Ok(type_id);
        }
        let id = self.graph().token_counts().1;
        self.create_token(TokenKind::RelationshipType, id, name)?;
        Ok(TypeId(id as u16))
    }

    /// Returns the id of a property key, and creates the key if it is new.
    pub(crate) fn key_or_new(&mut self, name: &Arc<str>) -> Result<KeyId, ExecError> {
        if let Some(key) = self.graph().property_key(name) {
            return Ok(key);
        }
        let id = self.graph().token_counts().2;
        self.create_token(TokenKind::PropertyKey, id, name)?;
        Ok(KeyId(id))
    }

    /// Creates a name. One with U+0000 is refused as in Neo4j. No statement can spell it, so no backup could restore it.
    fn create_token(&mut self, kind: TokenKind, id: u32, name: &Arc<str>) -> Result<(), ExecError> {
        if name.contains('\0') {
            let message = "A name cannot contain the character U+0000";
            return Err(ExecError::type_error("InvalidArgumentValue", message));
        }
        self.apply(Effect::CreateToken { kind, id, name: Arc::clone(name) })
    }

    /// Runs the checks that are only possible after all changes of the statement.
    pub(crate) fn finish_statement(&mut self) -> Result<(), ExecError> {
        self.finish_deletes()?;
        self.check_rules()
    }

    /// Fails if a deleted node had relationships that the statement has not deleted.
    fn finish_deletes(&self) -> Result<(), ExecError> {
        match self.statement.dangling.values().map(|left| left.deleted).min() {
            Some(node) => Err(ExecError::node_has_relationships(node.0)),
            None => Ok(()),
        }
    }
}

/// Returns whether the value is neither null nor an entity, and has no parts.
pub(crate) fn is_simple(value: &Value) -> bool {
    !matches!(
        value,
        Value::Null
            | Value::List(_)
            | Value::Map(_)
            | Value::Node(_)
            | Value::Relationship(_)
            | Value::VirtualRelationship(_)
            | Value::Path(_)
            | Value::Copied(_)
    )
}

/// Returns an error if the value cannot be stored as a property. Null is accepted,
/// because it removes a property.
pub(crate) fn check_storable(value: &Value) -> Result<(), ExecError> {
    let refuse = |what: String| Err(ExecError::type_error("InvalidPropertyType", what));
    match value {
        Value::Null => Ok(()),
        Value::List(items) => {
            if let Some(bad) = items.iter().find(|item| !is_simple(item)) {
                return refuse(format!(
                    "Property values can only be of primitive types or arrays thereof. Encountered: a list with a {}",
                    bad.type_name()
                ));
            }
            let is_number = |value: &Value| matches!(value, Value::Integer(_) | Value::Float(_));
            let same =
                |a: &Value, b: &Value| a.type_name() == b.type_name() || (is_number(a) && is_number(b));
            if items.windows(2).any(|pair| !same(&pair[0], &pair[1])) {
                return refuse("Property values can only be of primitive types or arrays thereof: the elements of a list must be of one type".into());
            }
            Ok(())
        }
        value if is_simple(value) => Ok(()),
        value => refuse(format!(
            "Property values can only be of primitive types or arrays thereof. Encountered: {}",
            value.type_name()
        )),
    }
}
