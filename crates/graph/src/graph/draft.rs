//! Views and drafts. All graph mutations go through `Draft::apply` and are reverted by `Draft::undo`.
//!
//! Each effect is checked completely before anything is changed, so a rejected effect leaves the draft
//! unchanged. Every change updates the records and everything that is derived from them: the adjacency of
//! both nodes, bitmaps, counts, indexes and the fingerprint. `verify.rs` recomputes all of these to check
//! them.
//!
//! Dropping the last view of a large graph is slow, so do it on a background thread.

use std::mem::take;
use std::ops::Deref;
use std::sync::{Arc, Weak};

use super::access_filter::AccessFilter;
use super::size::ENTITY_BYTES;
use super::undo::{EncodeEffect, UndoLog, removal_of};
use super::write_guard::WriteGuard;
use crate::fingerprint::{Fact, FactHasher};
use crate::limits::{KEYS_MAX, LABELS_MAX, TYPES_MAX};
use crate::store::id_set::IdSet;
use crate::{
    ApplyError, ConstraintDefinition, ConstraintKind, Effect, EntityKind, Graph, IndexDefinition, IndexKind,
    KeyId, LabelId, NodeId, RelationshipEnds, RelationshipId, Rights, TokenKind, Value,
};

/// An immutable graph. Cloning a view copies one pointer.
#[derive(Clone, Default)]
pub struct View(Arc<Graph>);

impl Deref for View {
    type Target = Graph;
    fn deref(&self) -> &Graph {
        &self.0
    }
}

/// The versions of a graph that may still be in use. It does not keep them alive.
#[derive(Default)]
pub struct Versions(Vec<Weak<Graph>>);

impl Versions {
    pub fn add(&mut self, view: &View) {
        if self.0.len() == self.0.capacity() {
            self.0.retain(|version| version.strong_count() > 0);
            self.0.reserve(self.0.len());
        }
        self.0.push(Arc::downgrade(&view.0));
    }

    pub fn in_use(&self) -> Vec<View> {
        let mut views: Vec<_> = self.0.iter().filter_map(Weak::upgrade).collect();
        views.dedup_by(|a, b| Arc::ptr_eq(a, b));
        views.into_iter().map(View).collect()
    }
}

impl View {
    pub(crate) fn from_graph(graph: Graph) -> Self {
        View(Arc::new(graph))
    }

    /// Returns the graph without its nodes and relationships. It stands in for this graph while a newer one is loaded:
    /// queries can be planned, and the fingerprint and the transaction number stay the same.
    pub fn schema_only(&self) -> View {
        let mut graph = Graph {
            tokens: self.tokens.clone(),
            by_label: self.by_label.iter().map(|_| IdSet::default()).collect(),
            by_type: self.by_type.iter().map(|_| IdSet::default()).collect(),

            is_schema_only: true,
            ..Graph::default()
        };
        for index in self.indexes() {
            let created = match index.owner.as_ref().and_then(|owner| self.constraint_named(owner)) {
                Some(constraint) => graph.create_constraint(constraint, Some(index)),
                None => graph.create_index(index, None),
            };
            assert!(created.is_ok(), "index {} cannot be created on an empty graph: {created:?}", index.name);
        }
        let (transaction_number, schema_epoch, fingerprint) =
            (self.transaction_number, self.schema_epoch, self.fingerprint);
        View::from_graph(Graph { transaction_number, schema_epoch, fingerprint, ..graph })
    }

    /// Returns this graph for a replica. Later effects leave large indexes populating, and the caller runs
    /// their builds. While it `is_loading`, so do small ones, because a replay may make them too large to fit.
    pub fn with_deferred_builds(&self, is_loading: bool) -> View {
        let mut graph = Graph::clone(self);
        graph.builds.defer(is_loading);
        View::from_graph(graph)
    }

    /// Builds the populating indexes on this thread. Later effects build theirs inline.
    ///
    /// # Errors
    /// The first error of `check`, which is called every few milliseconds.
    pub fn with_all_indexes<E>(self, check: &dyn Fn() -> Result<(), E>) -> Result<View, E> {
        self.populations().try_for_each(|(_, build)| build.make_ready(&self, check))?;
        let mut graph = Graph::clone(&self.with_ready_indexes());
        graph.builds = Default::default();
        Ok(View::from_graph(graph))
    }

    /// See [`Draft::install_ready_indexes`].
    pub fn with_ready_indexes(self) -> View {
        if self.ready_indexes().next().is_none() {
            return self;
        }
        let mut draft = Draft::new(&self);
        draft.install_ready_indexes();
        draft.freeze()
    }

    /// Returns the graph restricted to what a user may see. Hidden data appears not to exist. Costs nothing
    /// for an unrestricted user.
    pub fn restricted_to(&self, rights: &Arc<Rights>) -> View {
        match AccessFilter::for_view(rights.resolved(&self.tokens)) {
            None if self.filter.is_none() => self.clone(),
            filter => View(Arc::new(Graph { filter, ..(*self.0).clone() })),
        }
    }
}

impl Rights {
    /// Like [`View::restricted_to`], for a borrowed graph.
    pub fn restrict(&self, graph: &Graph) -> Graph {
        Graph { filter: AccessFilter::for_view(self.resolved(&graph.tokens)), ..graph.clone() }
    }
}

/// A graph that is being changed. Cloning a draft is cheap. A transaction keeps a clone from before each
/// statement, so that it can roll the statement back.
#[derive(Clone, Default)]
pub struct Draft {
    graph: Graph,
    /// The user making the changes, whose access filter the graph carries.
    actor: Option<WriteGuard>,
    /// None unless [`Draft::enable_undo_log`] was called.
    undo_log: Option<UndoLog>,
}

impl Deref for Draft {
    type Target = Graph;
    fn deref(&self) -> &Graph {
        &self.graph
    }
}

impl Draft {
    pub fn new(view: &View) -> Self {
        Draft { graph: view.unrestricted(), actor: None, undo_log: None }
    }

    /// Applies one effect. No other function changes the content of a graph.
    ///
    /// # Errors
    /// If the effect is inconsistent with the graph, violates a constraint, or is forbidden for the user of
    /// [`Draft::set_actor`]. The draft is left unchanged.
    pub fn apply(&mut self, effect: &Effect) -> Result<(), ApplyError> {
        let overflows = self.undo_log.as_ref().is_some_and(|log| log.would_overflow(&self.graph, effect));
        let inverse = self.undo_log().filter(|_| !overflows).and_then(|_| self.graph.inverse_of(effect));
        self.apply_for_actor(effect)?;
        match (&mut self.undo_log, inverse) {
            (Some(log), Some(inverse)) => log.push(&inverse),
            (Some(log), None) if overflows => log.overflow(),
            _ => {}
        }
        Ok(())
    }

    /// Applies an effect that is not committed yet, and so can still be rejected for its size. Unlike [`Draft::apply`], it never
    /// skips a constraint: if the caller has not run the builds that it needs, it does their work.
    ///
    /// # Errors
    /// As for [`Draft::apply`], plus [`ApplyError::EntityTooLarge`].
    pub fn apply_uncommitted(&mut self, effect: &Effect) -> Result<(), ApplyError> {
        self.graph.check_entity_growth(effect)?;
        for index in self.affected_builds(effect).iter().filter_map(|build| build.unique_index()) {
            self.graph.finish_population(index);
        }
        let install = self.graph.validate(effect)?;
        self.apply(effect)?;
        install.into_iter().for_each(|install| install(&mut self.graph));
        Ok(())
    }

    /// Installs the populating indexes that have caught up. This changes no replicated state.
    pub fn install_ready_indexes(&mut self) {
        let ready: Vec<_> = self.ready_indexes().collect();
        ready.into_iter().for_each(|index| self.graph.finish_population(index));
    }

    /// Installs the populating indexes that a nearby version has installed.
    pub fn install_indexes_of(&mut self, other: &Graph) {
        let missing: Vec<_> = self.indexes_installed_only_in(other).collect();
        missing.into_iter().for_each(|index| self.graph.finish_population(index));
    }

    /// Adds the tokens that only `head` has. The draft's own tokens must be committed there already, so they leave its undo log.
    ///
    /// # Panics
    /// If its tokens are not a prefix of the head's.
    pub fn adopt_tokens(&mut self, head: &Graph) {
        for kind in [TokenKind::Label, TokenKind::RelationshipType, TokenKind::PropertyKey] {
            let missing = self.tokens.names(kind).len()..;
            for (id, name) in missing.map_while(|id| Some((id, head.tokens.names(kind).name(id)?))) {
                let created = self.graph.create_token(kind, id, name);
                assert!(created.is_ok(), "a draft has a token that the head lacks: {created:?}");
            }
        }
        self.undo_log.iter_mut().for_each(UndoLog::remove_tokens);
    }

    /// Moves a validated transaction from `base` to `head` by applying the effects between those, rather than its own again.
    /// Returns None if the result, or the success of any effect, could depend on that order.
    ///
    /// Followers apply the log order, so each reason for which an effect can fail must be excluded. Validation excludes those that
    /// concern its entities and their relationships, a token collision fails here, and the rest are schema changes and unique keys.
    pub fn rebased<'e>(
        mut self,
        base: &Graph,
        head: &Graph,
        between: impl Iterator<Item = &'e Effect>,
    ) -> Option<Draft> {
        // Counts schema changes, including ones that cancel out.
        let schema = |graph: &Graph| {
            let (labels, types, keys) = graph.token_counts();
            graph.schema_epoch.wrapping_sub(u64::from(labels + types + keys))
        };
        let is_enforced = base.populations().all(|(_, build)| build.unique_index().is_none());
        if schema(&self) != schema(base) || schema(head) != schema(base) || !is_enforced {
            return None;
        }
        let expected = self.fingerprint.wrapping_add(head.fingerprint).wrapping_sub(base.fingerprint);
        // A key that this transaction has inserted and removed again would collide only in log order.
        self.graph.reserved_keys = take(&mut self.graph.removed_keys);
        let is_adopted = |effect: &Effect| matches!(effect, Effect::CreateToken { kind, id, .. } if *id < base.tokens.names(*kind).len());
        between.filter(|effect| !is_adopted(effect)).try_for_each(|effect| self.graph.change(effect)).ok()?;
        self.graph.removed_keys = take(&mut self.graph.reserved_keys);
        self.graph.transaction_number = head.transaction_number;
        (self.fingerprint == expected).then_some(self)
    }

    fn apply_for_actor(&mut self, effect: &Effect) -> Result<(), ApplyError> {
        let Some(actor) = &mut self.actor else { return self.graph.change(effect) };
        actor.check(&self.graph, effect)?;
        // Mutations must see hidden data too.
        let filter = self.graph.filter.take();
        let result = self.graph.change(effect);
        self.graph.filter = filter;
        if result.is_ok() && matches!(effect, Effect::CreateToken { .. }) {
            actor.refresh(&self.graph.tokens);
            self.graph.filter = actor.filter();
        }
        result
    }

    /// Restricts the draft to a user's rights, or lifts the restriction with None. Reads then hide what the
    /// user may not see, and [`Draft::apply`] rejects forbidden changes. Call this once per statement,
    /// because a statement always sees what it creates.
    pub fn set_actor(&mut self, rights: Option<&Arc<Rights>>) {
        self.actor = rights.map(|rights| WriteGuard::new(rights, &self.graph));
        self.graph.filter = self.actor.as_ref().and_then(WriteGuard::filter);
    }

    /// Raises the next free ids to at least these values. The ids that are skipped are reserved for an open
    /// transaction, and no other transaction gets them. Reservations are not in the log and not part of the
    /// fingerprint. A reserved id may never be used.
    pub fn reserve_ids(&mut self, next_node: NodeId, next_relationship: RelationshipId) {
        self.graph.next_node = self.graph.next_node.max(next_node.0);
        self.graph.next_relationship = self.graph.next_relationship.max(next_relationship.0);
    }

    /// Marks the end of a transaction: `number` becomes the graph's transaction number.
    ///
    /// # Panics
    /// If `number` is not the last transaction number + 1: the log has a gap or was applied twice.
    pub fn finish_transaction(&mut self, number: u64) {
        let last = self.graph.transaction_number;
        assert!(
            number == last + 1,
            "transaction {number} applied after {last}: the log has a gap or was applied twice"
        );
        self.graph.transaction_number = number;
        take(&mut self.graph.removed_keys);
        self.undo_log.iter_mut().for_each(UndoLog::clear);
    }

    /// Keeps an undo log for each transaction from now on, unless it gets longer than `bytes_max`.
    pub fn enable_undo_log(&mut self, bytes_max: usize, encode: EncodeEffect) {
        self.undo_log = Some(UndoLog::new(bytes_max, encode));
    }

    /// Returns the encoded inverse effects of the current transaction, to be passed to [`Draft::undo`] in
    /// reverse order. None if no undo log was kept.
    pub fn undo_log(&self) -> Option<&[u8]> {
        self.undo_log.as_ref()?.bytes()
    }

    /// Removes from the undo log the value overwritten by `last`, the newest effect. The same transaction
    /// must have written that value.
    pub fn discard_overwritten_value(&mut self, last: &Effect) {
        if let (Some(log), Some(removal)) = (&mut self.undo_log, removal_of(last)) {
            log.replace_last(&removal);
        }
    }

    /// Applies one effect of an undo log.
    ///
    /// # Errors
    /// If the effect is inconsistent with the graph.
    pub fn undo(&mut self, inverse: &Effect) -> Result<(), ApplyError> {
        self.graph.undo(inverse)
    }

    /// Decrements the transaction number once the last transaction is fully undone.
    pub fn finish_undo(&mut self) {
        self.graph.transaction_number -= 1;
        take(&mut self.graph.removed_keys);
    }

    /// Converts the draft to an unrestricted view.
    pub fn freeze(self) -> View {
        View(Arc::new(Graph { filter: None, ..self.graph }))
    }

    /// Returns an unrestricted snapshot of the draft.
    pub fn view(&self) -> View {
        View(Arc::new(self.graph.unrestricted()))
    }

    /// Returns a snapshot with the draft's current access filter, for resolving entities in result rows.
    pub fn view_for_rows(&self) -> View {
        View(Arc::new(self.graph.clone()))
    }
}

impl Graph {
    /// Applies an effect without checking privileges.
    pub(crate) fn change(&mut self, effect: &Effect) -> Result<(), ApplyError> {
        self.change_content(effect)?;
        self.update_vectors(effect);
        self.updates += 1;
        Ok(())
    }

    fn change_content(&mut self, effect: &Effect) -> Result<(), ApplyError> {
        match effect {
            Effect::CreateToken { kind, id, name } => self.create_token(*kind, *id, name),
            Effect::CreateNode { id, labels, properties } => self.create_node(*id, labels, properties),
            Effect::DeleteNode { id } => self.delete_node(*id),
            Effect::CreateRelationship { id, start, end, type_id, properties } => {
                let ends = RelationshipEnds { start: *start, end: *end, type_id: *type_id };
                self.create_relationship(*id, ends, properties)
            }
            Effect::DeleteRelationship { id } => self.delete_relationship(*id),
            Effect::SetNodeProperty { id, key, value } => self.set_node_property(*id, *key, value),
            Effect::SetRelationshipProperty { id, key, value } => {
                self.set_relationship_property(*id, *key, value)
            }
            Effect::AddLabel { id, label } => self.add_label(*id, *label),
            Effect::RemoveLabel { id, label } => self.remove_label(*id, *label),
            Effect::CreateIndex(definition) => self.create_index(definition, None),
            Effect::DropIndex { name } => self.drop_index(name),
            Effect::CreateConstraint { constraint, index } => {
                self.create_constraint(constraint, index.as_ref())
            }
            Effect::DropConstraint { name } => self.drop_constraint(name),
        }
    }

    /// Adds the hash of a fact to the fingerprint, or subtracts it if the fact is no longer true.
    pub(crate) fn track_fact(&mut self, hash: u128, is_present: bool) {
        let change = if is_present { u128::wrapping_add } else { u128::wrapping_sub };
        self.fingerprint = change(self.fingerprint, hash);
    }

    fn create_token(&mut self, kind: TokenKind, id: u32, name: &Arc<str>) -> Result<(), ApplyError> {
        let (limit, value) = match kind {
            TokenKind::Label => ("labels_max", LABELS_MAX),
            TokenKind::RelationshipType => ("relationship_types_max", TYPES_MAX),
            TokenKind::PropertyKey => ("property_keys_max", KEYS_MAX),
        };
        let names = self.tokens.names(kind);
        if names.len() >= value {
            return Err(ApplyError::LimitReached { limit, value: u64::from(value) });
        }
        if id != names.len() {
            return Err(ApplyError::Inconsistent(format!("{kind:?} {id} after {} others", names.len())));
        }
        if names.id(name).is_some() {
            return Err(ApplyError::Inconsistent(format!("{kind:?} `{name}` already exists")));
        }
        self.tokens.push(kind, name);
        match kind {
            TokenKind::Label => self.by_label.push_back(IdSet::default()),
            TokenKind::RelationshipType => self.by_type.push_back(IdSet::default()),
            TokenKind::PropertyKey => {}
        }
        self.track_token(kind, id, name, true);
        Ok(())
    }

    pub(super) fn track_token(&mut self, kind: TokenKind, id: u32, name: &str, is_present: bool) {
        self.schema_epoch += 1;
        self.track_fact(token_fact(kind, id, name), is_present);
        let change = if is_present { u64::saturating_add } else { u64::saturating_sub };
        self.content_bytes = change(self.content_bytes, ENTITY_BYTES + name.len() as u64);
    }
}

pub(crate) fn token_fact(kind: TokenKind, id: u32, name: &str) -> u128 {
    FactHasher::new(Fact::Token).word(kind as u64).word(u64::from(id)).bytes(name.as_bytes()).finish()
}

pub(crate) fn label_fact(id: NodeId, label: LabelId) -> u128 {
    FactHasher::new(Fact::Label).word(id.0).word(u64::from(label.0)).finish()
}

pub(crate) fn relationship_fact(id: RelationshipId, ends: RelationshipEnds) -> u128 {
    let mut hasher = FactHasher::new(Fact::Relationship);
    hasher.word(id.0).word(ends.start.0).word(ends.end.0).word(u64::from(ends.type_id.0)).finish()
}

pub(crate) fn property_fact(fact: Fact, id: u64, key: KeyId, value: &Value) -> u128 {
    FactHasher::new(fact).word(id).word(u64::from(key.0)).value(value).finish()
}

fn hash_entity(hasher: &mut FactHasher, entity: EntityKind, keys: &[KeyId]) {
    match entity {
        EntityKind::Node(label) => hasher.word(0).word(u64::from(label.0)),
        EntityKind::Relationship(type_id) => hasher.word(1).word(u64::from(type_id.0)),
    };
    keys.iter().for_each(|key| {
        hasher.word(u64::from(key.0));
    });
}

pub(crate) fn index_fact(index: &IndexDefinition) -> u128 {
    let mut hasher = FactHasher::new(Fact::Index);
    hasher.word(u64::from(index.id.0)).bytes(index.name.as_bytes());
    hash_entity(&mut hasher, index.entity, &index.keys);
    index.entities().skip(1).for_each(|entity| hash_entity(&mut hasher, entity, &[]));
    match &index.kind {
        IndexKind::Range => &mut hasher,
        IndexKind::Text => hasher.word(1),
        IndexKind::Point => hasher.word(2),
        IndexKind::Fulltext { analyzer, .. } => hasher.word(3).bytes(analyzer.as_bytes()),
        IndexKind::Vector { dimensions, options } => {
            hasher.word(4).word(u64::from(dimensions.unwrap_or(0)));
            samyama_bytes::to_borsh(options)
                .iter()
                .fold(&mut hasher, |hasher, byte| hasher.word(u64::from(*byte)))
        }
    };
    hasher.finish()
}

pub(crate) fn constraint_fact(constraint: &ConstraintDefinition) -> u128 {
    let mut hasher = FactHasher::new(Fact::Constraint);
    let index = constraint.index.map_or(u64::MAX, |index| u64::from(index.0));
    hasher.word(index).bytes(constraint.name.as_bytes());
    hash_entity(&mut hasher, constraint.entity, &constraint.keys);
    match &constraint.kind {
        ConstraintKind::Unique => &mut hasher,
        ConstraintKind::Exists => hasher.word(1),
        ConstraintKind::Key => hasher.word(2),
        ConstraintKind::Type(text) => hasher.word(3).bytes(text.as_bytes()),
    };
    hasher.finish()
}
