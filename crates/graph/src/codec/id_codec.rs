//! Compact id encoding for snapshots, independent of id magnitude. Each record starts with the gap since the
//! previous id, and relationships refer to nodes by position.

use samyama_bytes::{FormatError, ReadBytes, WriteBytes, malformed};

use crate::store::pages::Pages;
use crate::store::slots::{locate, rank};
use crate::{Graph, NodeId};

/// Encodes or decodes ascending ids.
#[derive(Default)]
pub(super) struct IdGaps {
    next: u64,
}

impl IdGaps {
    pub(super) fn put(&mut self, id: u64, out: &mut Vec<u8>) {
        out.put_uint(id - std::mem::replace(&mut self.next, id + 1));
    }

    /// An id that is too large is rejected when its entity is created.
    pub(super) fn take(&mut self, bytes: &mut &[u8]) -> Result<u64, FormatError> {
        let id = self.next.saturating_add(bytes.take_uint()?);
        self.next = id.saturating_add(1);
        Ok(id)
    }
}

/// For each node page, the number of preceding nodes and its occupancy mask.
pub(super) struct NodePositions(Pages<[u64; 2]>);

impl NodePositions {
    pub(super) fn new(graph: &Graph) -> Self {
        let (mut pages, mut count) = (Pages::default(), 0);
        graph.all_nodes.for_each_word(|number, word| {
            *pages.get_mut(number) = [count, *word];
            count += u64::from(word.count_ones());
        });
        Self(pages)
    }

    pub(super) fn get(&self, node: NodeId) -> u64 {
        let (number, slot) = locate(node.0);
        let Some([before, mask]) = self.0.get(number) else {
            panic!("a relationship references missing node {}", node.0)
        };
        before + rank(*mask, slot) as u64
    }
}

/// Decoder state carried between sections.
#[derive(Default)]
pub(super) struct LoadedIds {
    nodes: Vec<NodeId>,
    node_gaps: IdGaps,
    pub(super) relationship_gaps: IdGaps,
}

impl LoadedIds {
    pub(super) fn take_new_node(&mut self, bytes: &mut &[u8]) -> Result<NodeId, FormatError> {
        self.node_gaps.take(bytes).map(NodeId).inspect(|id| self.nodes.push(*id))
    }

    pub(super) fn take_known_node(&self, bytes: &mut &[u8]) -> Result<NodeId, FormatError> {
        let position: usize = bytes.take_uint_as()?;
        self.nodes
            .get(position)
            .map_or_else(|| malformed(format!("no node at position {position}")), |id| Ok(*id))
    }
}
