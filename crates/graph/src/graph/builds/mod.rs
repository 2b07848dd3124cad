//! Online schema changes (decision 0915).
//!
//! The definition of an index is replicated, and each node derives its content. A new index is *populating*: it is empty, effects
//! do not update it, and lookups must not use it. A [`SchemaBuild`] fills it from any version of the graph, and catches up with any
//! other version by comparing their pages. Installing it in a version is a last catch-up, so no result depends on when that happens.

mod build;
mod content;

use std::sync::{Arc, Mutex, Weak};

use imbl::OrdMap;

use self::build::lock;
pub use self::build::{Admission, BuildRound, SchemaBuild};
use self::content::{BuildTarget, BuiltContent};
use super::size::property_bytes;
use crate::index::Index;
use crate::index::source::IndexSource;
use crate::store::id_set::IdSet;
use crate::{
    ApplyError, ConstraintDefinition, Effect, EntityKind, Graph, IndexDefinition, IndexId, IndexKind, KeyId,
    NodeId, RelationshipId,
};

/// Within both limits, a build costs no more than a small transaction and runs inline.
const INLINE_ENTITIES_MAX: usize = 128;
const INLINE_BYTES_MAX: u64 = 32 << 10;

#[derive(Clone, Default)]
pub(crate) struct SchemaBuilds {
    /// Builds across all versions, so that reapplying an effect reuses completed work. None if all builds run
    /// inline.
    pub(super) registry: Option<Arc<Mutex<Vec<Weak<SchemaBuild>>>>>,
    /// Whether even small indexes are left populating, unless they belong to a constraint.
    pub(super) is_loading: bool,
    /// The populating indexes of this version, by id.
    pub(super) populating: OrdMap<u32, Arc<SchemaBuild>>,
}

impl SchemaBuilds {
    pub(super) fn defer(&mut self, is_loading: bool) {
        self.registry.get_or_insert_default();
        self.is_loading = is_loading;
    }

    fn find_or_add(&self, target: BuildTarget) -> Option<Arc<SchemaBuild>> {
        let mut registry = lock(self.registry.as_ref()?);
        registry.retain(|build| build.strong_count() > 0);
        registry.iter().filter_map(Weak::upgrade).find(|build| build.target == target).or_else(|| {
            let build = Arc::new(SchemaBuild::new(target));
            registry.push(Arc::downgrade(&build));
            Some(build)
        })
    }
}

impl Graph {
    pub fn is_populating(&self, index: IndexId) -> bool {
        self.population(index).is_some()
    }

    pub fn population(&self, index: IndexId) -> Option<&Arc<SchemaBuild>> {
        self.builds.populating.get(&index.0)
    }

    /// Yields the populating indexes, oldest first.
    pub fn populations(&self) -> impl Iterator<Item = (IndexId, &Arc<SchemaBuild>)> {
        self.builds.populating.iter().map(|(id, build)| (IndexId(*id), build))
    }

    /// Returns the running builds of this node for constraints that are not committed yet.
    pub fn validations(&self) -> Vec<Arc<SchemaBuild>> {
        let registered = self.builds.registry.iter().flat_map(|registry| lock(registry).clone());
        let is_known = |constraint: &ConstraintDefinition| {
            self.members(constraint.entity).is_some()
                && constraint.keys.iter().all(|key| self.check_key(*key).is_ok())
        };
        let alive = registered.filter_map(|build| build.upgrade());
        alive
            .filter(|build| build.target.constraint.as_ref().is_some_and(is_known) && build.is_running())
            .collect()
    }

    /// Returns the progress of the background work on an index, from 0 to 1. It also advances for an old view.
    pub fn index_progress(&self, index: IndexId) -> f64 {
        let Some(build) = self.population(index) else {
            return self
                .vectors
                .get(index)
                .map_or(1.0, |vectors| vectors.hnsw_progress(self.transaction_number));
        };
        if build.is_scheduled() {
            // Almost all the work for a vector index is its HNSW graph, which comes afterwards.
            let is_vector = build.index().is_some_and(|index| matches!(index.kind, IndexKind::Vector { .. }));
            return if is_vector { 0.0 } else { build.progress() };
        }
        let hnsw_progress = || Some(build.content()?.vectors.as_ref()?.hnsw_progress(*build.ready_at.get()?));
        hnsw_progress().unwrap_or(1.0)
    }

    /// Returns the build for the index or constraint that an effect creates, unless it is built inline.
    pub fn build_for(&self, effect: &Effect) -> Option<Arc<SchemaBuild>> {
        let target = match effect {
            Effect::CreateIndex(index) => BuildTarget::new(Some(index), None),
            Effect::CreateConstraint { constraint, index } => {
                BuildTarget::new(index.as_ref(), Some(constraint))
            }
            _ => return None,
        };
        self.defers(&target).then(|| self.builds.find_or_add(target))?
    }

    /// Returns the builds of the populating indexes to which an effect may add an entry.
    #[inline]
    pub fn affected_builds(&self, effect: &Effect) -> Vec<Arc<SchemaBuild>> {
        if self.builds.populating.is_empty() {
            return Vec::new();
        }
        let is_affected = |index: &IndexDefinition| {
            index.entities().any(|entity| self.may_insert(effect, entity, &index.keys))
        };
        self.builds
            .populating
            .values()
            .filter(|build| build.index().is_some_and(is_affected))
            .cloned()
            .collect()
    }

    /// Returns whether an index is still populating here that another version has installed.
    pub fn lacks_index_of(&self, other: &Graph) -> bool {
        self.indexes_installed_only_in(other).next().is_some()
    }

    pub(super) fn indexes_installed_only_in(&self, other: &Graph) -> impl Iterator<Item = IndexId> {
        self.populations()
            .map(|(id, _)| id)
            .filter(|id| other.index(*id).is_some() && !other.is_populating(*id))
    }

    /// Returns this graph with a populating index installed. Slow unless the build has nearly caught up.
    pub fn with_index(&self, index: IndexId) -> Graph {
        let mut graph = self.clone();
        graph.finish_population(index);
        graph
    }

    /// Yields the populating indexes that have caught up.
    pub fn ready_indexes(&self) -> impl Iterator<Item = IndexId> {
        self.populations().filter(|(_, build)| build.ready_at.get().is_some()).map(|(id, _)| id)
    }

    fn may_insert(&self, effect: &Effect, entity: EntityKind, keys: &[KeyId]) -> bool {
        match (effect, entity) {
            (Effect::CreateNode { labels, .. }, EntityKind::Node(indexed)) => labels.contains(&indexed),
            (Effect::AddLabel { label, .. }, EntityKind::Node(indexed)) => *label == indexed,
            (Effect::CreateRelationship { type_id, .. }, EntityKind::Relationship(indexed)) => {
                *type_id == indexed
            }
            (Effect::SetNodeProperty { id: NodeId(id), key, .. }, EntityKind::Node(_))
            | (
                Effect::SetRelationshipProperty { id: RelationshipId(id), key, .. },
                EntityKind::Relationship(_),
            ) => keys.contains(key) && self.members(entity).is_some_and(|set| set.contains(*id)),
            _ => false,
        }
    }

    pub(super) fn members(&self, entity: EntityKind) -> Option<&IdSet> {
        match entity {
            EntityKind::Node(label) => self.by_label.get(usize::from(label.0)),
            EntityKind::Relationship(type_id) => self.by_type.get(usize::from(type_id.0)),
        }
    }

    pub(super) fn source_of(
        &self,
        entities: impl IntoIterator<Item = EntityKind>,
        keys: &[KeyId],
    ) -> IndexSource {
        let mut entities = entities.into_iter().peekable();
        let properties = match entities.peek() {
            Some(EntityKind::Node(_)) => self.node_properties.clone(),
            _ => self.relationship_properties.clone(),
        };
        let members = entities.map(|entity| self.members(entity).cloned().unwrap_or_default()).collect();
        IndexSource { members, properties, keys: keys.to_vec() }
    }

    fn defers(&self, target: &BuildTarget) -> bool {
        let source = target.source_in(self);
        let is_small = || {
            let mut values = source.scan(&|_| true).flat_map(|id| source.values(id));
            values
                .try_fold(INLINE_BYTES_MAX, |budget, value| budget.checked_sub(property_bytes(value)))
                .is_some()
        };
        let is_postponed = self.builds.is_loading && target.constraint.is_none();
        self.builds.registry.is_some() && (is_postponed || source.len() > INLINE_ENTITIES_MAX || !is_small())
    }

    /// Adds a new index, and checks a new constraint. If that is deferred, [`Graph::validate`] must have checked it on the leader.
    pub(super) fn populate(
        &mut self,
        index: Option<&IndexDefinition>,
        constraint: Option<&ConstraintDefinition>,
    ) -> Result<(), ApplyError> {
        let target = BuildTarget::new(index, constraint);
        if !self.defers(&target) {
            self.install(target.build(self, None, &|_| true)?);
        } else if let Some(index) = index
            && let Some(build) = self.builds.find_or_add(BuildTarget { constraint: None, ..target })
        {
            self.indexes.insert(index.id.0, Index::new(index.clone()));
            self.builds.populating.insert(index.id.0, build);
        }
        Ok(())
    }

    /// Checks the constraint that an effect creates, if the effect does not. Returns a function that installs its index afterwards.
    pub(super) fn validate(
        &self,
        effect: &Effect,
    ) -> Result<Option<impl FnOnce(&mut Graph) + use<>>, ApplyError> {
        let Some(build) = self.build_for(effect).filter(|build| build.is_validation()) else {
            return Ok(None);
        };
        let content = Box::new(build.content_for(self)?);
        Ok(Some(move |graph: &mut Graph| graph.install(*content)))
    }

    /// Creates a populating index of a snapshot, or creates a constraint and validates it. Stops at the first error of `check`.
    pub(crate) fn load_schema<E>(
        &mut self,
        effect: &Effect,
        check: &dyn Fn() -> Result<(), E>,
    ) -> Result<Result<(), ApplyError>, E> {
        self.builds.defer(true);
        let mut loaded = self.change(effect);
        if let Some(build) = loaded.is_ok().then(|| self.build_for(effect)).flatten()
            && build.is_validation()
        {
            let content = build.run_checked_round(self, check)?.and_then(|()| build.content_for(self));
            loaded = content.map(|content| self.install(content));
        }
        Ok(loaded)
    }

    pub(super) fn finish_population(&mut self, index: IndexId) {
        match self.population(index).map(|build| build.content_for(self)) {
            Some(Ok(content)) => self.install(content),
            Some(Err(error)) => panic!("a committed constraint does not hold: {error}"),
            None => {}
        }
    }

    fn install(&mut self, content: BuiltContent) {
        content.vectors.into_iter().for_each(|vectors| self.vectors.insert(vectors));
        let Some(index) = content.index else { return };
        let number = index.definition.id.0;
        self.builds.populating.remove(&number);
        match self.indexes.get_mut(number) {
            Some(empty) => *empty = index,
            None => self.indexes.insert(number, index),
        }
    }
}
