//! Defragments a graph in short steps, between which it may change. The content stays the same (decision 0918).
//!
//! A [`Census`] finds the sparsely used pages of the allocator, and a [`Defragmentation`] moves the graph out of them.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use samyama_base::allocator::measured;

use crate::store::occupancy::Occupancy;
use crate::store::relocate::{Cursor, Field, Forwarding, Mode, Relocator};
use crate::{Admission, Graph, View};

/// Identifies the placement of a graph in memory. Each step of a defragmentation creates a new one.
///
/// The graph carries the progress, because a transaction that began before a step can replace the graph after it.
#[derive(Default)]
pub(crate) struct Layout {
    /// The id of the [`Defragmentation`], or 0.
    pass: u64,
    /// None once that is complete.
    cursor: Option<Cursor>,
    /// The earlier layouts that may be in use, with the bytes copied since each.
    predecessors: Vec<(Weak<Layout>, u64)>,
}

/// Counts the allocations of one graph. It keeps no version of the graph alive between steps.
#[derive(Default)]
pub struct Census(Cursor);

impl Census {
    /// Does about as much work as copying `work_bytes`. Returns None once the census is complete.
    pub fn step(self, graph: &Graph, occupancy: &mut Occupancy, work_bytes: usize) -> Option<Self> {
        graph.clone().relocate(Relocator::new(Mode::Count(occupancy), self.0, work_bytes)).map(Self)
    }
}

/// One pass over one graph.
pub struct Defragmentation {
    id: u64,
    occupancy: Arc<Occupancy>,
    forwarding: Forwarding,
}

impl Defragmentation {
    pub fn new(occupancy: Arc<Occupancy>) -> Self {
        static NEXT_ID: AtomicU64 = AtomicU64::new(1);
        Self { id: NEXT_ID.fetch_add(1, Ordering::Relaxed), occupancy, forwarding: Forwarding::new() }
    }

    /// Returns the same graph after about as much work as copying `work_bytes`, or None if no step is left.
    pub fn step(&mut self, graph: &Graph, work_bytes: usize) -> Option<View> {
        let old = &graph.layout;
        let cursor = if old.pass == self.id { old.cursor.clone()? } else { Cursor::new() };
        let (mut graph, mode) = (graph.clone(), Mode::Move(&self.occupancy, &mut self.forwarding));
        let (cursor, copied_bytes) = measured(|| graph.relocate(Relocator::new(mode, cursor, work_bytes)));
        let in_use = old.predecessors.iter().filter(|(layout, _)| layout.strong_count() > 0).cloned();
        let predecessors = in_use
            .chain([(Arc::downgrade(old), 0)])
            .map(|(layout, bytes)| (layout, bytes + copied_bytes.max(0) as u64))
            .collect();
        graph.layout = Arc::new(Layout { pass: self.id, cursor, predecessors });
        Some(View::from_graph(graph))
    }
}

impl Graph {
    /// Returns how much memory exists twice, because older versions or HNSW graphs still use what a
    /// defragmentation has copied.
    pub fn duplicated_bytes(&self) -> u64 {
        let mut predecessors = self.layout.predecessors.iter();
        let oldest = predecessors.find(|(layout, _)| layout.strong_count() > 0);
        oldest.map_or(0, |(_, bytes)| *bytes).max(self.unadopted_vector_bytes())
    }

    /// Returns whether a build holds values of this graph. A defragmentation must wait, because it cannot reach them,
    /// so the index would keep its own copies.
    pub fn is_being_indexed(&self) -> bool {
        self.populations().any(|(_, build)| build.admission() == Admission::Admitted)
            || !self.validations().is_empty()
    }

    /// Returns whether `other` is this version of the graph after some defragmentation.
    pub fn is_rearranged_in(&self, other: &Graph) -> bool {
        let version = |graph: &Graph| {
            (graph.transaction_number, graph.schema_epoch, graph.fingerprint, graph.is_schema_only)
        };
        version(self) == version(other)
            && !Arc::ptr_eq(&self.layout, &other.layout)
            && self.next_node <= other.next_node
            && self.next_relationship <= other.next_relationship
    }

    fn relocate(&mut self, mut relocator: Relocator) -> Option<Cursor> {
        relocator.vector_keys = self.vectors.keys().collect();
        relocator.each(2, |relocator, part| match part {
            0 => self.relocate_fields(relocator),
            _ => self.relocate_vectors(relocator),
        });
        relocator.finish()
    }

    fn relocate_fields(&mut self, relocator: &mut Relocator) {
        let [outgoing, incoming] = &mut self.adjacency;
        // The indexes come last, so that they find the new copies of the values that they share with entities.
        let mut fields: [&mut dyn Field; _] = [
            &mut self.nodes,
            &mut self.relationships,
            outgoing,
            incoming,
            &mut self.all_nodes,
            &mut self.all_relationships,
            &mut self.by_label,
            &mut self.by_type,
            &mut self.node_properties,
            &mut self.relationship_properties,
            &mut self.indexes,
        ];
        relocator.fields(&mut fields);
    }
}
