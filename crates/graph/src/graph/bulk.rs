//! Fills a graph from a snapshot, a page of ids at a time. It checks the same rules as `entities.rs`, but leaves
//! the fingerprint to the caller, and the indexes too. [`Graph::build_adjacency`] comes last.

use samyama_base::allocator::as_memory_grows;

use super::entities::{DIRECTIONS, check_id};
use super::size::VALUE_BYTES;
use crate::store::adjacency::Adjacency;
use crate::store::pattern_counts::PatternCounts;
use crate::store::record::{Labels, NodeRecord, Properties};
use crate::store::slots::locate;
use crate::value::interned::BulkInterner;
use crate::{ApplyError, Graph, LabelId, NodeId, RelationshipEnds};

impl Graph {
    /// Adds nodes that share a page and their labels. Their ids must be ascending, and higher than all others.
    pub(crate) fn append_nodes(&mut self, ids: &[u64], labels: &[LabelId]) -> Result<(), ApplyError> {
        let Some(&last) = ids.last() else { return Ok(()) };
        check_id(last, "nodes_max")?;
        self.check_labels(NodeId(last), labels)?;
        let (page, slots) = (locate(last).0, mask_of(ids));
        self.all_nodes.insert_word(page, slots);
        labels.iter().for_each(|label| self.by_label[usize::from(label.0)].insert_word(page, slots));
        self.nodes.set_all(page, slots, &NodeRecord { labels: Labels::from_sorted(labels) });
        self.content_bytes += VALUE_BYTES * (ids.len() * labels.len()) as u64;
        self.next_node = last + 1;
        Ok(())
    }

    /// Adds relationships that share a page, between nodes that exist. Their ids must be ascending, and higher than
    /// all others.
    pub(crate) fn append_relationships(
        &mut self,
        ids: &[u64],
        ends: &[RelationshipEnds],
    ) -> Result<(), ApplyError> {
        let Some(&last) = ids.last() else { return Ok(()) };
        check_id(last, "relationships_max")?;
        let (page, slots, mut rest) = (locate(last).0, mask_of(ids), ids);
        for run in ends.chunk_by(|a, b| a.type_id == b.type_id) {
            self.check_type(run[0].type_id)?;
            let of_type = mask_of(rest.split_off(..run.len()).unwrap_or_default());
            self.by_type[usize::from(run[0].type_id.0)].insert_word(page, of_type);
        }
        self.all_relationships.insert_word(page, slots);
        self.relationships.insert_all(page, slots, ends);
        self.next_relationship = last + 1;
        Ok(())
    }

    /// Adds the properties of entities that were just appended, and share a page. The keys of each must be ascending.
    pub(crate) fn append_properties<'p>(
        &mut self,
        is_node: bool,
        entities: impl Iterator<Item = (u64, &'p Properties)> + Clone,
        strings: &mut BulkInterner,
    ) -> Result<(), ApplyError> {
        let mut page = 0;
        for (id, properties) in entities.clone() {
            self.check_sorted_properties(properties)?;
            for (key, value) in properties {
                self.track_property_size((is_node, id, *key), value, true);
            }
            page = locate(id).0;
        }
        let store = if is_node { &mut self.node_properties } else { &mut self.relationship_properties };
        let all = entities.flat_map(|(id, properties)| properties.iter().map(move |property| (id, property)));
        store.insert_all(page, all.map(|(id, (key, value))| (locate(id).1, *key, strings.intern(value))));
        Ok(())
    }

    /// Builds the adjacency, and the counts that derive from it.
    pub(crate) fn build_adjacency<E>(
        &mut self,
        threads: usize,
        check: &dyn Fn() -> Result<(), E>,
    ) -> Result<(), E> {
        for direction in DIRECTIONS {
            self.adjacency[direction as usize] =
                Adjacency::build(&self.relationships, direction, threads, check)?;
        }
        self.pattern_counts = self.count_patterns(check)?;
        Ok(())
    }

    /// One node can have millions of pairs of a label and a type.
    fn count_patterns<E>(&self, check: &dyn Fn() -> Result<(), E>) -> Result<PatternCounts, E> {
        let (mut counts, mut check) = (PatternCounts::default(), as_memory_grows(check));
        for direction in DIRECTIONS {
            self.adjacency[direction as usize].try_for_each_block(|type_id, degrees| {
                let labels =
                    |node: NodeId| self.nodes.get(node.0).map_or(&[][..], |node| node.labels.as_slice());
                for run in degrees.chunk_by(|a, b| labels(a.0) == labels(b.0)) {
                    let total = run.iter().map(|(_, degree)| degree.cast_signed()).sum();
                    labels(run[0].0).iter().for_each(|label| counts.add(*label, direction, type_id, total));
                }
                check()
            })?;
        }
        Ok(counts)
    }
}

fn mask_of(ids: &[u64]) -> u64 {
    ids.iter().fold(0, |mask, id| mask | 1 << locate(*id).1)
}
