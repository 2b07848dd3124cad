//! Compact id encoding for snapshots, independent of id magnitude. Each record starts with the gap since the
//! previous id, and relationships refer to nodes by position.

use samyama_bytes::{FormatError, ReadBytes, WriteBytes};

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

/// The id of the node at each position. Ids without gaps take almost no memory, so lookups stay in the cache.
#[derive(Clone, Default)]
pub(super) struct NodeIds {
    /// One for each `GROUP_NODES` positions.
    groups: Vec<IdGroup>,
    listed: Vec<u64>,
    count: u64,
}

const GROUP_NODES: u64 = 256;

#[derive(Clone, Copy)]
enum IdGroup {
    /// Consecutive ids from this one on.
    From(u64),
    /// The ids begin at this index of `listed`.
    Listed(usize),
}

impl NodeIds {
    pub(super) fn extend(&mut self, ids: &[u64]) {
        for id in ids {
            let offset = self.count % GROUP_NODES;
            self.count += 1;
            match self.groups.last_mut().filter(|_| offset > 0) {
                None => self.groups.push(IdGroup::From(*id)),
                Some(IdGroup::Listed(_)) => self.listed.push(*id),
                Some(IdGroup::From(first)) if first.checked_add(offset) == Some(*id) => {}
                Some(group @ &mut IdGroup::From(first)) => {
                    *group = IdGroup::Listed(self.listed.len());
                    self.listed.extend((0..offset).map(|offset| first + offset).chain([*id]));
                }
            }
        }
    }

    #[inline]
    pub(super) fn get(&self, position: u64) -> Option<NodeId> {
        let offset = position % GROUP_NODES;
        (position < self.count).then(|| match self.groups[(position / GROUP_NODES) as usize] {
            IdGroup::From(first) => NodeId(first + offset),
            IdGroup::Listed(start) => NodeId(self.listed[start + offset as usize]),
        })
    }
}
