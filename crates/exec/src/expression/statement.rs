//! A statement's accumulated effects, counters and read set.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rustc_hash::FxHashMap;
use samyama_base::allocator::untracked;
use samyama_graph::{Effect, KeyId, Map, NodeId, RelationshipEnds, RelationshipId, Value};

use super::Context;
use crate::reads::ReadRecorder;
use crate::{Counters, Entity, ExecError, IdLease, Plan, Read};

/// The part of the [`Context`] that only operators use.
#[derive(Default)]
pub struct Statement<'a> {
    /// The read set. None if the statement runs on a view, because it then changes
    /// nothing and cannot conflict.
    pub(crate) reads: Option<Box<RefCell<ReadRecorder>>>,
    /// Without it, new entities get the next free ids of the draft.
    pub(crate) ids: Option<&'a mut IdLease>,
    /// The changes that the statement made, in order.
    pub effects: Vec<Effect>,
    pub(crate) builds: Vec<std::sync::Arc<samyama_graph::SchemaBuild>>,
    /// The current graph plus the populating indexes the statement has read, cached so that each lookup need
    /// not catch up again.
    pub(crate) indexed_graph: RefCell<Option<Box<samyama_graph::Graph>>>,
    /// The position in `effects` of the last large value that was written to each property.
    pub(crate) large_values: FxHashMap<(Entity, KeyId), usize>,
    /// Net memory allocated by applying the effects.
    pub(crate) draft_bytes: isize,
    pub(crate) weight: usize,
    pub counters: Counters,
    /// Transaction metadata added by procedures.
    pub(crate) metadata: Map,
    /// End nodes and types of the relationships that this statement deleted. `type(r)` still works for them.
    pub deleted_relationships: FxHashMap<RelationshipId, RelationshipEnds>,
    /// The running plan. UNWIND inspects it to decide what to prefetch.
    pub(crate) plan: Option<&'a Plan>,
    /// Relationships removed because an endpoint was deleted. The statement must delete them explicitly
    /// before it ends.
    pub(crate) dangling: BTreeMap<RelationshipId, Dangling>,
    /// Changed nodes, to be checked at the end of the statement. Only recorded if the graph has existence or
    /// type constraints.
    pub touched_nodes: BTreeSet<NodeId>,
    /// The same for relationships.
    pub touched_relationships: BTreeSet<RelationshipId>,
    /// The nodes with many labels whose schema is in the read set.
    pub locked_wide_nodes: BTreeSet<NodeId>,
    /// The number of virtual entities created so far.
    pub virtual_entities: u64,
    /// The virtual nodes that are endpoints, by id. A relationship holds only their ids.
    pub(crate) virtual_endpoints: FxHashMap<i64, Value>,
    pub(crate) writes: bool,
    /// The nesting depth of procedure queries.
    pub(crate) depth: u32,
    /// Store accesses, for PROFILE.
    pub hits: u64,
    /// Steps since the clock and the cancel flag were last checked.
    pub(crate) steps: usize,
    /// Measurements by operator number, inclusive of children.
    pub profile: Vec<ProfileEntry>,
    /// Peak number of concurrent helper threads.
    pub(crate) helpers: usize,
    /// Bytes spilled to disk by sorts and aggregations.
    pub(crate) spilled_bytes: u64,
    /// The plan is meant for the column runtime, and runs row by row only to record its reads.
    pub(crate) waits_for_columns: bool,
}

impl Statement<'_> {
    pub(crate) fn can_switch_to_columns(&self) -> bool {
        self.waits_for_columns && self.reads.as_ref().is_some_and(|recorder| recorder.borrow().is_large())
    }
}

/// A relationship removed along with a deleted endpoint, so that later clauses do not match it. The statement
/// fails at the end unless it also deletes the relationship explicitly.
pub(crate) struct Dangling {
    pub ends: RelationshipEnds,
    pub deleted: NodeId,
    /// A variable may still hold the relationship, and the query can then read these properties.
    pub properties: Vec<(KeyId, Value)>,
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

impl Context<'_> {
    /// Called for every row and every step of a loop. Checks the clock and the cancel flag periodically.
    #[inline]
    pub(crate) fn step(&mut self) -> Result<(), ExecError> {
        self.steps(1)
    }

    #[inline]
    pub(crate) fn steps(&mut self, count: usize) -> Result<(), ExecError> {
        self.statement.steps += count;
        if self.statement.steps < crate::limits::STEPS_PER_CHECK && !self.has_ticked() {
            Ok(())
        } else {
            self.pause()
        }
    }

    fn pause(&mut self) -> Result<(), ExecError> {
        self.statement.steps = 0;
        if let Some(bytes @ 1..) = self.with_recorder(ReadRecorder::take_growth_bytes) {
            self.memory.reserve_retained(bytes)?;
        }
        // This error tells `crate::execution::runner` to switch runtimes.
        if self.statement.can_switch_to_columns() { Err(ExecError::budget_exceeded()) } else { self.check() }
    }

    /// Counts a store access and records the read.
    pub(crate) fn record_read(&mut self, read: impl FnOnce() -> Read) {
        self.statement.hits += 1;
        self.depend_on(read);
    }

    /// Records a read without counting a store access.
    #[inline]
    pub(crate) fn depend_on(&self, read: impl FnOnce() -> Read) {
        if self.statement.reads.is_some() {
            let read = read();
            self.with_recorder(|recorder| recorder.add(&read));
        }
    }

    /// Records what a write depends on. Snapshot isolation validates it too.
    pub(crate) fn require(&self, read: &Read) {
        self.with_recorder(|recorder| recorder.require(read));
    }

    /// Runs `work`, and records all of its reads as [`Context::require`] does.
    pub(crate) fn with_required_reads<T>(&mut self, work: impl FnOnce(&mut Self) -> T) -> T {
        let outer = self.with_recorder(|recorder| std::mem::replace(&mut recorder.is_for_write, true));
        let result = work(self);
        self.with_recorder(|recorder| recorder.is_for_write = outer == Some(true));
        result
    }

    /// Records a read for each node and relationship in a value.
    pub(crate) fn depend_on_entities(
        &self,
        value: &Value,
        read: fn(Entity) -> Read,
    ) -> Result<(), ExecError> {
        if self.statement.reads.is_none() || is_simple(value) {
            return Ok(());
        }
        self.check_if_ticked()?;
        let record = |entity| self.depend_on(|| read(entity));
        match value {
            Value::List(items) => items.iter().try_for_each(|item| self.depend_on_entities(item, read))?,
            Value::Map(map) => map.iter().try_for_each(|(_, item)| self.depend_on_entities(item, read))?,
            Value::Path(path) => {
                let steps = path
                    .steps
                    .iter()
                    .flat_map(|step| [Entity::Relationship(step.relationship), Entity::Node(step.node)]);
                steps.chain([Entity::Node(path.start)]).for_each(record);
            }
            Value::VirtualRelationship(relationship) => {
                [relationship.start, relationship.end].map(Entity::Node).into_iter().for_each(record);
                relationship
                    .properties
                    .iter()
                    .try_for_each(|(_, item)| self.depend_on_entities(item, read))?;
            }
            other => Entity::from_value(other).into_iter().for_each(record),
        }
        Ok(())
    }

    /// The read set belongs to the transaction, so it does not count towards the memory limit of the query.
    #[inline]
    pub(crate) fn with_recorder<T>(&self, work: impl FnOnce(&mut ReadRecorder) -> T) -> Option<T> {
        self.statement.reads.as_ref().map(|recorder| untracked(|| work(&mut recorder.borrow_mut())))
    }
}

/// One operator's PROFILE measurements. Hits and time include its children.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProfileEntry {
    pub rows: u64,
    pub hits: u64,
    pub time: Duration,
    /// The first child is not included, because it feeds the operator instead of being called by it.
    pub excludes_input: bool,
}
