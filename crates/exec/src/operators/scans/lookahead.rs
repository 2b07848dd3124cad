//! Prefetches what the next elements of an UNWIND will need. It changes no result and counts no database hits.
//!
//! Bulk loads typically use statements such as `UNWIND $rows AS row MATCH (a:Person {id: row.a}), (b:Person
//! {id: row.b}) CREATE (a)-[:KNOWS]->(b)`. In a large graph, each row incurs cache misses on the index, both
//! nodes and their adjacency lists. The rows run sequentially, because each may see earlier writes. But their
//! keys are known in advance, so the store can prefetch for many rows at once.

use std::sync::Arc;

use samyama_graph::{Direction, EntityKind, Graph, IndexId, TypeId, Value};

use super::index_cursor::ordered_index;
use crate::plan::{Expression, NodeIndexSeek, Operator};

/// Elements prefetched at a time. Their working set must fit in the CPU cache.
pub(crate) const WINDOW: usize = 32;
/// A smaller index is in the cache anyway.
const INDEX_ENTRIES_MIN: u64 = 8_192;

/// The index seeks of a plan whose keys come directly from the elements of one UNWIND.
pub(crate) struct Lookahead(Vec<Seek>);

struct Seek {
    index: IndexId,
    /// The map entry that holds the key, or None if the element itself is the key.
    entry: Option<Arc<str>>,
    /// The relationships that the plan creates at the node that is found.
    links: Vec<(Direction, TypeId)>,
}

impl Lookahead {
    /// Searches the plan for the seeks that depend on the UNWIND of `slot`.
    pub(crate) fn new(plan: &Operator, slot: usize, graph: &Graph) -> Self {
        let mut seeks = Vec::new();
        visit(plan, &mut |operator| {
            if let Operator::NodeIndexSeek(seek) = operator {
                seeks.extend(Seek::new(seek, plan, slot, graph));
            }
        });
        Lookahead(seeks)
    }

    pub(crate) fn prefetch(&self, elements: &[Value; WINDOW], graph: &Graph) {
        for Seek { index, entry, links } in &self.0 {
            let keys = elements.iter().filter_map(|element| match (entry, element) {
                (None, key) => Some(key),
                (Some(entry), Value::Map(map)) => map.get(entry),
                (Some(_), _) => None,
            });
            graph.prefetch_nodes_by_key(*index, &Vec::from_iter(keys), links);
        }
    }
}

impl Seek {
    fn new(seek: &NodeIndexSeek, plan: &Operator, element: usize, graph: &Graph) -> Option<Self> {
        let ([key], [value]) = (&seek.keys[..], &seek.equal[..]) else { return None };
        let (source, entry) = match value {
            Expression::Property { entity, key } => (&**entity, Some(Arc::clone(key))),
            other => (other, None),
        };
        if !matches!(source, Expression::Slot { slot } if *slot as usize == element) {
            return None;
        }
        let entity = EntityKind::Node(graph.label(&seek.label)?);
        let index = ordered_index(graph, entity, &[graph.property_key(key)?])
            .filter(|index| !graph.is_populating(*index))?;
        // A restricted graph would have to count its entries.
        let is_large = graph.is_restricted() || graph.index_statistics(index).0 >= INDEX_ENTRIES_MIN;
        is_large.then(|| Seek { index, entry, links: links_at(seek.slot, plan, graph) })
    }
}

/// Returns the directions and types of the relationships that the plan creates at the node in `slot`.
fn links_at(slot: u32, plan: &Operator, graph: &Graph) -> Vec<(Direction, TypeId)> {
    let mut links = Vec::new();
    visit(plan, &mut |operator| {
        let created = match operator {
            Operator::Create(o) => &o.relationships[..],
            Operator::Merge(o) => &o.relationships[..],
            _ => &[],
        };
        for relationship in created {
            let Some(type_id) =
                relationship.type_name.as_ref().and_then(|name| graph.relationship_type(name))
            else {
                continue;
            };
            links.extend((relationship.start == slot).then_some((Direction::Outgoing, type_id)));
            links.extend((relationship.end == slot).then_some((Direction::Incoming, type_id)));
        }
    });
    links
}

fn visit(operator: &Operator, visitor: &mut dyn FnMut(&Operator)) {
    visitor(operator);
    operator.children().into_iter().for_each(|child| visit(child, visitor));
}
