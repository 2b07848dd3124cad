//! Decides whether a change affects a read set. The time for one change does not grow with the number of reads.

use std::sync::Arc;

use samyama_graph::{Direction, Graph, KeyId, LabelId, TypeId, Value};
use smallvec::SmallVec;

use super::change::GraphChange;
use super::ids::hash_of;
use super::predicates::{Coverage, Domain, PredicateGroup};
use super::read::{Entity, ReadKind};
use super::set::{ReadSet, Reads, adjacency_key, kind_key};

#[derive(Clone, Debug)]
pub struct Conflict {
    pub change: GraphChange,
    pub read: ReadKind,
}

/// A read set, prepared for testing the changes between two graphs.
pub struct Validator<'g> {
    reads: &'g Reads,
    before: &'g Graph,
    after: &'g Graph,
    /// Both graphs as a restricted reader sees them. Otherwise conflicts would reveal which predicates match
    /// a hidden value.
    visible: Option<Box<[Graph; 2]>>,
    groups: SmallVec<ResolvedGroup<'g>, 2>,
}

#[derive(Clone, Copy)]
enum ResolvedDomain {
    Nodes(Option<LabelId>),
    Relationships(Option<TypeId>),
}

struct ResolvedGroup<'g> {
    group: &'g PredicateGroup,
    domain: ResolvedDomain,
    keys: SmallVec<KeyId, 2>,
}

impl<'g> ResolvedGroup<'g> {
    /// Returns None if the graph lacks a name, so that nothing matches.
    fn new(group: &'g PredicateGroup, graph: &Graph) -> Option<Self> {
        let domain = match &group.shape.domain {
            Domain::Nodes(None) => ResolvedDomain::Nodes(None),
            Domain::Nodes(Some(name)) => ResolvedDomain::Nodes(Some(graph.label(name)?)),
            Domain::Relationships(None) => ResolvedDomain::Relationships(None),
            Domain::Relationships(Some(name)) => {
                ResolvedDomain::Relationships(Some(graph.relationship_type(name)?))
            }
        };
        let keys = group.shape.keys.iter().map(|name| graph.property_key(name)).collect::<Option<_>>()?;
        Some(Self { group, domain, keys })
    }

    fn matches(&self, entity: Entity, graph: &Graph) -> bool {
        let is_in_domain = match (self.domain, entity) {
            (ResolvedDomain::Nodes(None), Entity::Node(id)) => graph.node_exists(id),
            (ResolvedDomain::Nodes(Some(label)), Entity::Node(id)) => graph.has_label(id, label),
            (ResolvedDomain::Relationships(expected), Entity::Relationship(id)) => graph
                .relationship(id)
                .is_some_and(|ends| expected.is_none_or(|expected| expected == ends.type_id)),
            _ => false,
        };
        let values =
            || self.keys.iter().map(|key| entity.property(graph, *key)).collect::<SmallVec<Value, 2>>();
        is_in_domain && self.group.matches(&values())
    }
}

impl<'g> Validator<'g> {
    /// Returns None if nothing was read. Neither graph contains the reader's own changes: an entity that it has changed conflicts
    /// with every other change anyway.
    pub fn new(reads: &'g ReadSet, before: &'g Graph, after: &'g Graph) -> Option<Self> {
        let reads = reads.0.as_deref()?;
        let groups = reads.predicates.groups.iter().filter_map(|group| ResolvedGroup::new(group, after));
        let visible =
            reads.rights.as_ref().map(|rights| Box::new([before, after].map(|graph| rights.restrict(graph))));
        Some(Self { reads, before, after, visible, groups: groups.collect() })
    }

    /// If a read has different results in the two graphs, this finds a conflict for at least one change between them.
    pub fn test(&self, change: GraphChange) -> Option<Conflict> {
        let reads = self.reads;
        let is_global = match change {
            GraphChange::NewIndex => reads.schema,
            GraphChange::NewConstraint(kind) => reads.schema || reads.schema_of.contains(kind_key(kind)),
            GraphChange::Dropped { name_hash } => reads.schema || reads.schema_of.contains(name_hash),
            GraphChange::Label(_, label) => [None, Some(self.after.label_name(label))]
                .into_iter()
                .any(|name| reads.label_changes.contains(hash_of(name))),
            _ => false,
        };
        let read = change.entity().and_then(|entity| self.affected_read(change, entity));
        Some(Conflict { change, read: read.or((is_global || reads.everything).then_some(ReadKind::Global))? })
    }

    fn affected_read(&self, change: GraphChange, entity: Entity) -> Option<ReadKind> {
        let (reads, number) = (self.reads, entity.number());
        if let GraphChange::Property(_, key) = change {
            let name = self.after.property_key_name(key);
            if reads.properties.contains(Some(name), number) {
                return Some(ReadKind::Property(Arc::clone(name)));
            }
        } else if self.changes_adjacency(entity) {
            return Some(ReadKind::Adjacency);
        } else if reads.existence.contains(number) || reads.properties.contains(None, number) {
            return Some(ReadKind::Existence);
        }
        if reads.content.contains(number) || reads.for_update.contains(number) {
            return Some(ReadKind::Content);
        }
        let is_selected = self.groups.iter().any(|group| self.changes_selection(group, change, entity));
        (is_selected || self.is_in_whole_domain(entity)).then_some(ReadKind::Predicate)
    }

    fn changes_adjacency(&self, entity: Entity) -> bool {
        let Entity::Relationship(id) = entity else { return false };
        let Some(ends) = self.after.relationship(id).or_else(|| self.before.relationship(id)) else {
            return false;
        };
        let name = Some(&**self.after.relationship_type_name(ends.type_id));
        self.reads.adjacency.contains(name, adjacency_key(ends.start, Direction::Outgoing))
            || self.reads.adjacency.contains(name, adjacency_key(ends.end, Direction::Incoming))
            || self.reads.pairs.contains(name, hash_of((ends.start, ends.end)))
    }

    fn changes_selection(&self, group: &ResolvedGroup<'_>, change: GraphChange, entity: Entity) -> bool {
        let is_covered = match (&group.group.shape.coverage, change) {
            (Coverage::Nothing, _) => false,
            (Coverage::Keys(Some(keys)), GraphChange::Property(_, key)) => {
                keys.contains(self.after.property_key_name(key))
            }
            (Coverage::Keys(_), _) => true,
        };
        if let (ResolvedDomain::Relationships(type_id), Entity::Node(id)) = (group.domain, entity) {
            let is_end = |direction| self.before.degree(id, direction, type_id) > 0;
            // The reader's own relationships are in neither graph, but it has read that their ends exist.
            return is_covered
                && (is_end(Direction::Outgoing)
                    || is_end(Direction::Incoming)
                    || self.reads.existence.contains(entity.number()));
        }
        let is_tested = match change {
            GraphChange::Property(_, key) => group.keys.contains(&key),
            GraphChange::Label(_, label) => {
                matches!(group.domain, ResolvedDomain::Nodes(Some(existing)) if existing == label)
            }
            _ => true,
        };
        let [before, after] =
            self.visible.as_deref().map_or([self.before, self.after], <[Graph; 2]>::each_ref);
        (is_tested || is_covered) && (group.matches(entity, after) || group.matches(entity, before))
    }

    fn is_in_whole_domain(&self, entity: Entity) -> bool {
        let domains = &self.reads.predicates.whole_domains;
        if domains.is_empty() {
            return false;
        }
        let all =
            if matches!(entity, Entity::Node(_)) { Domain::Nodes(None) } else { Domain::Relationships(None) };
        let named = entity
            .kinds(self.before)
            .chain(entity.kinds(self.after))
            .map(|kind| Domain::new(kind, self.after));
        named.chain([all]).any(|domain| domains.contains(hash_of(domain)))
    }
}
