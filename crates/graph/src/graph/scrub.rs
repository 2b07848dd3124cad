//! Detects memory corruption in a live graph, in linear time.

use std::num::Wrapping;

use super::draft::{constraint_fact, index_fact, label_fact, property_fact, relationship_fact, token_fact};
use crate::fingerprint::{Fact, FactHasher};
use crate::index::{Index, index_keys};
use crate::{Adjacent, Direction, EntityKind, Graph, LabelId, NodeId, RelationshipId, TokenKind};

/// The facts about a node, except for its properties.
pub(crate) fn node_facts(id: NodeId, labels: &[LabelId]) -> u128 {
    let node = FactHasher::new(Fact::Node).word(id.0).finish();
    labels.iter().map(|label| label_fact(id, *label)).fold(node, u128::wrapping_add)
}

fn adjacency_hash(node: NodeId, direction: Direction, entry: Adjacent) -> u128 {
    let mut hasher = FactHasher::new(Fact::DigestInput);
    hasher.word(node.0).word(direction as u64).word(entry.neighbor().0).word(entry.relationship().0).finish()
}

#[derive(Default)]
struct Recount {
    fingerprint: Wrapping<u128>,
    /// The stored adjacency minus the one that the relationships imply.
    adjacency: Wrapping<u128>,
    /// The ids that the bitmaps should contain, and how many of these they lack.
    ids: u64,
    missing_ids: u64,
    has_future_id: bool,
    /// The sum over all nodes of their degree times their number of labels.
    labeled_ends: u64,
}

impl Recount {
    fn count_id(&mut self, is_present: bool) {
        self.ids += 1;
        self.missing_ids += u64::from(!is_present);
    }
}

impl Graph {
    /// Recomputes the fingerprint from the content, and compares the adjacency, the bitmaps and the index keys
    /// with the content. `pace` is called for each entity and index entry, and may sleep.
    ///
    /// # Errors
    /// A description of the first difference.
    pub fn scrub(&self, pace: &mut dyn FnMut()) -> Result<(), String> {
        if self.filter.is_some() {
            return self.unrestricted().scrub(pace);
        }
        let mut recount = Recount::default();
        self.recount_nodes(&mut recount, pace);
        self.recount_relationships(&mut recount, pace);
        for kind in [TokenKind::Label, TokenKind::RelationshipType, TokenKind::PropertyKey] {
            for (id, name) in (0..).zip(self.tokens.names(kind).iter()) {
                recount.fingerprint += token_fact(kind, id, name);
            }
        }
        let schema = self.indexes().map(index_fact).chain(self.constraints().map(constraint_fact));
        let schema = schema.fold(0, u128::wrapping_add);
        recount.fingerprint += schema;
        for (stored, found) in [(self.fingerprint, recount.fingerprint.0), (self.schema_fingerprint, schema)]
        {
            if stored != found {
                return Err(format!("the content has the fingerprint {found:032x}, expected {stored:032x}"));
            }
        }
        let bitmaps =
            self.by_label.iter().chain(self.by_type.iter()).chain([&self.all_nodes, &self.all_relationships]);
        if recount.missing_ids > 0 || recount.ids != bitmaps.map(|ids| ids.len()).sum::<u64>() {
            return Err("the label and type bitmaps do not match the entities".into());
        }
        if recount.adjacency.0 != 0 {
            return Err("the adjacency does not match the relationships".into());
        }
        if recount.has_future_id {
            return Err("the next free ids are in use".into());
        }
        // Each end counts once for its type, and once for any type.
        if self.pattern_counts.all().into_values().fold(0, u64::wrapping_add) != 2 * recount.labeled_ends {
            return Err("the relationship counts do not match the adjacency".into());
        }
        self.scrub_vectors(pace)?;
        let mut online = self.indexes.iter().filter(|index| !self.is_populating(index.definition.id));
        online.try_for_each(|index| self.scrub_index(index, pace))
    }

    fn recount_nodes(&self, recount: &mut Recount, pace: &mut dyn FnMut()) {
        self.nodes.for_each(|id, node| {
            pace();
            recount.fingerprint += node_facts(NodeId(id), node.labels.as_slice());
            for (key, value) in self.node_properties.iter(id) {
                recount.fingerprint += property_fact(Fact::NodeProperty, id, key, &value);
            }
            recount.count_id(self.all_nodes.contains(id));
            recount.has_future_id |= id >= self.next_node;
            for label in node.labels.as_slice() {
                recount.count_id(self.by_label[usize::from(label.0)].contains(id));
            }
            for direction in [Direction::Outgoing, Direction::Incoming] {
                for entry in self.adjacency(NodeId(id), direction, None).flatten() {
                    recount.adjacency += adjacency_hash(NodeId(id), direction, *entry);
                    recount.labeled_ends += node.labels.as_slice().len() as u64;
                }
            }
        });
    }

    fn recount_relationships(&self, recount: &mut Recount, pace: &mut dyn FnMut()) {
        self.relationships.for_each(|id, ends| {
            pace();
            recount.fingerprint += relationship_fact(RelationshipId(id), ends);
            for (key, value) in self.relationship_properties.iter(id) {
                recount.fingerprint += property_fact(Fact::RelationshipProperty, id, key, &value);
            }
            recount.count_id(self.all_relationships.contains(id));
            recount.has_future_id |= id >= self.next_relationship;
            recount.count_id(self.by_type[usize::from(ends.type_id.0)].contains(id));
            let towards = |neighbor| Adjacent::new(neighbor, RelationshipId(id));
            recount.adjacency -= adjacency_hash(ends.start, Direction::Outgoing, towards(ends.end));
            recount.adjacency -= adjacency_hash(ends.end, Direction::Incoming, towards(ends.start));
        });
    }

    fn scrub_index(&self, index: &Index, pace: &mut dyn FnMut()) -> Result<(), String> {
        let (definition, mut is_intact) = (&index.definition, true);
        let store = match definition.entity {
            EntityKind::Node(_) => &self.node_properties,
            EntityKind::Relationship(_) => &self.relationship_properties,
        };
        index.for_each(|key, id| {
            pace();
            let expected = index_keys(definition, &store.select_keys(id, &definition.keys));
            is_intact &= expected.iter().any(|expected| expected[..] == *key);
        });
        if is_intact {
            Ok(())
        } else {
            Err(format!("index `{}` does not match the properties", definition.name))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{View, check_snapshot, write_snapshot};

    #[test]
    fn a_corrupt_id_counter_fails_the_scrub_and_the_snapshot() {
        let (mut graph, mut snapshot) = (Graph::default(), Vec::new());
        assert!(graph.create_node(NodeId(0), &[], &[]).is_ok() && graph.scrub(&mut || ()).is_ok());
        graph.next_node = 0;
        assert_eq!(graph.scrub(&mut || ()), Err("the next free ids are in use".into()));
        assert!(write_snapshot(&View::from_graph(graph), &mut snapshot).is_ok());
        assert!(check_snapshot(&mut &snapshot[..]).is_err());
    }
}
