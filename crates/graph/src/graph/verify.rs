//! The full self-check: recomputes everything that is derived from the records, and compares it with what the
//! graph holds.

use std::collections::BTreeMap;

use crate::index::{Index, index_keys};
use crate::store::pattern_counts::PatternKey;
use crate::{Direction, EntityKind, Graph, NodeId, RelationshipId};

impl Graph {
    /// Recomputes every count, bitmap, index, both adjacencies and the fingerprint, and compares them with
    /// the stored versions.
    ///
    /// # Errors
    /// A description of the first difference.
    pub fn verify(&self) -> Result<(), String> {
        if self.filter.is_some() {
            return self.unrestricted().verify();
        }
        self.scrub(&mut || ())?;
        self.verify_relationships()?;
        self.verify_properties()?;
        self.verify_indexes()?;
        self.verify_vectors()?;
        self.verify_constraints()
    }

    fn verify_relationships(&self) -> Result<(), String> {
        let mut patterns: BTreeMap<PatternKey, u64> = BTreeMap::new();
        let mut problem = None;
        self.relationships.for_each(|id, ends| {
            let number = RelationshipId(id);
            let endpoints =
                [(ends.start, ends.end, Direction::Outgoing), (ends.end, ends.start, Direction::Incoming)];
            for (node, neighbor, direction) in endpoints {
                let mut entries = self.adjacency(node, direction, Some(ends.type_id)).flatten();
                if !entries.any(|entry| entry.relationship() == number && entry.neighbor() == neighbor) {
                    problem =
                        Some(format!("relationship {id} is missing from the adjacency of node {}", node.0));
                }
                for label in self.labels(node) {
                    *patterns.entry((label, direction, Some(ends.type_id))).or_default() += 1;
                    *patterns.entry((label, direction, None)).or_default() += 1;
                }
            }
        });
        if let Some(problem) = problem {
            return Err(problem);
        }
        if self.pattern_counts.all() != patterns {
            return Err("the counts of (label, direction, type) differ from a recount".into());
        }
        self.verify_degrees(self.relationship_count())
    }

    /// Checks that only live entities have properties, which the read methods rely on.
    fn verify_properties(&self) -> Result<(), String> {
        for (store, ids) in [
            (&self.node_properties, &self.all_nodes),
            (&self.relationship_properties, &self.all_relationships),
        ] {
            let mut found = 0;
            ids.scan(0, usize::MAX, |id| found += store.iter(id).count());
            if found != store.count() {
                return Err(format!(
                    "{} properties are stored, and {found} belong to entities",
                    store.count()
                ));
            }
        }
        Ok(())
    }

    /// Checks that every relationship in an adjacency has a record.
    fn verify_degrees(&self, relationships: u64) -> Result<(), String> {
        let (mut outgoing, mut incoming) = (0, 0);
        let mut problem = None;
        self.nodes.for_each(|id, _| {
            let node = NodeId(id);
            outgoing += self.degree(node, Direction::Outgoing, None);
            incoming += self.degree(node, Direction::Incoming, None);
            for adj in &self.adjacency {
                let found: u64 = adj.chunks(node, None).map(|chunk| chunk.len() as u64).sum();
                if found != adj.degree(node, None) {
                    problem = Some(format!("node {id}: degree {}, {found} entries", adj.degree(node, None)));
                }
            }
        });
        if let Some(problem) = problem {
            return Err(problem);
        }
        if (outgoing, incoming) != (relationships, relationships) {
            return Err(format!("{relationships} relationships, degrees sum to {outgoing} and {incoming}"));
        }
        Ok(())
    }

    fn verify_indexes(&self) -> Result<(), String> {
        for index in self.indexes.iter().filter(|index| !self.is_populating(index.definition.id)) {
            let definition = &index.definition;
            if !index.fields.is_empty() {
                let mut built = Index::new(definition.clone());
                built.fill(&self.source_of(definition.entities(), &definition.keys), &|_| true);
                if built.fields != index.fields {
                    return Err(format!("index `{}` differs from a scan", definition.name));
                }
                continue;
            }
            let mut expected = BTreeMap::new();
            for entity in definition.entities() {
                match entity {
                    EntityKind::Node(label) => self.nodes.for_each(|id, node| {
                        if node.labels.contains(label) {
                            let keys = index_keys(definition, &self.node_properties.list(id));
                            expected.extend(keys.into_iter().map(|key| ((key, id), ())));
                        }
                    }),
                    EntityKind::Relationship(type_id) => self.relationships.for_each(|id, record| {
                        let properties = self.relationship_properties.list(id);
                        if record.type_id == type_id {
                            let keys = index_keys(definition, &properties);
                            expected.extend(keys.into_iter().map(|key| ((key, id), ())));
                        }
                    }),
                }
            }
            let (mut rest, mut is_same) = (expected.keys(), true);
            index.for_each(|key, id| {
                is_same &= rest.next().is_some_and(|next| next.0[..] == *key && next.1 == id)
            });
            if !is_same || rest.next().is_some() || !index.derived_sets_match_keys() {
                return Err(format!("index `{}` differs from a scan", definition.name));
            }
            let mut keys: Vec<_> = expected.keys().map(|(key, _)| key).collect();
            keys.dedup();
            if index.statistics() != (expected.len() as u64, keys.len() as u64) {
                return Err(format!("the statistics of index `{}` are wrong", definition.name));
            }
            let is_unique = definition.owner.is_none() || keys.len() == expected.len();
            if !is_unique {
                return Err(format!("constraint of index `{}` is violated", definition.name));
            }
        }
        Ok(())
    }
}
