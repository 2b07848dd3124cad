//! The relationships of all nodes in one direction. Those of one node are grouped by type, sorted by
//! (neighbor, relationship), and read as slices.
//!
//! A page belongs to 32 consecutive node ids, and has one [`Block`] for each type that occurs at these nodes.

mod block;
mod build;
mod group;

use std::hint::black_box;

use triomphe::Arc;

use self::block::{Block, Entries, SLOTS};
use self::group::Group;
use super::heap_size::{HeapSize, SeenPages};
use super::pages::{Pages, make_slice_mut};
use super::prefetch::{RefCounted, prefetch};
use super::relocate::{Relocate, Relocator};
use crate::{Adjacent, NodeId, RelationshipId, TypeId};

#[derive(Clone, Default)]
pub(crate) struct Adjacency {
    pages: Pages<AdjacencyPage>,
}

/// The blocks of a page, sorted by type. None of them is empty.
#[derive(Clone)]
enum AdjacencyPage {
    One(Block),
    Other(Option<Arc<[Block]>>),
}

impl Default for AdjacencyPage {
    fn default() -> Self {
        AdjacencyPage::Other(None)
    }
}

impl RefCounted for AdjacencyPage {
    #[inline(always)]
    fn prefetch_count(&self) {
        match self {
            AdjacencyPage::One(block) => block.prefetch_count(),
            AdjacencyPage::Other(blocks) => blocks.prefetch_count(),
        }
    }
}

impl AdjacencyPage {
    fn new(blocks: Vec<Block>) -> Self {
        match <[Block; 1]>::try_from(blocks) {
            Ok([block]) => AdjacencyPage::One(block),
            Err(blocks) => AdjacencyPage::Other((!blocks.is_empty()).then(|| blocks.into())),
        }
    }

    #[inline]
    fn blocks(&self) -> &[Block] {
        match self {
            AdjacencyPage::One(block) => std::slice::from_ref(block),
            AdjacencyPage::Other(blocks) => blocks.as_deref().unwrap_or_default(),
        }
    }

    fn block_mut(&mut self, type_id: TypeId) -> Option<&mut Block> {
        let at = position(self.blocks(), type_id)?;
        match self {
            AdjacencyPage::One(block) => Some(block),
            AdjacencyPage::Other(blocks) => make_slice_mut(blocks.as_mut()?).get_mut(at),
        }
    }
}

#[inline]
fn position(blocks: &[Block], type_id: TypeId) -> Option<usize> {
    if blocks.len() <= 16 {
        return blocks.iter().position(|block| block.type_id == type_id);
    }
    blocks.binary_search_by_key(&type_id, |block| block.type_id).ok()
}

#[inline]
fn slot(node: NodeId) -> usize {
    node.0 as usize % SLOTS
}

impl Adjacency {
    pub(crate) fn insert(&mut self, node: NodeId, type_id: TypeId, entry: Adjacent) {
        let page = self.pages.get_mut(node.0 / SLOTS as u64);
        if let Some(block) = page.block_mut(type_id) {
            return block.insert(slot(node), entry);
        }
        let (before, after) =
            page.blocks().split_at(page.blocks().partition_point(|block| block.type_id < type_id));
        let block = Block::from_sorted(type_id, std::iter::once((slot(node), entry)));
        *page = AdjacencyPage::new([before, &[block], after].concat());
    }

    /// Removes an entry. Returns false if it was not present.
    pub(crate) fn remove(&mut self, node: NodeId, type_id: TypeId, entry: Adjacent) -> bool {
        let page = self.pages.get_mut(node.0 / SLOTS as u64);
        let Some(block) = page.block_mut(type_id) else { return false };
        let is_removed = block.remove(slot(node), entry);
        if block.is_empty() {
            *page =
                AdjacencyPage::new(page.blocks().iter().filter(|block| !block.is_empty()).cloned().collect());
        }
        if page.blocks().is_empty() {
            self.pages.remove(node.0 / SLOTS as u64);
        }
        is_removed
    }

    /// Returns the blocks of a node's page for one type, or for all if `type_id` is None.
    #[inline(always)]
    fn blocks(&self, node: NodeId, type_id: Option<TypeId>) -> &[Block] {
        let blocks = self.pages.get(node.0 / SLOTS as u64).map_or(&[][..], AdjacencyPage::blocks);
        match type_id {
            None => blocks,
            Some(type_id) => position(blocks, type_id).map_or(&[], |at| std::slice::from_ref(&blocks[at])),
        }
    }

    #[inline]
    pub(crate) fn degree(&self, node: NodeId, type_id: Option<TypeId>) -> u64 {
        self.blocks(node, type_id).iter().map(|block| block.degree(slot(node))).sum()
    }

    /// Walks to the entries of many nodes one level at a time, so that independent cache misses overlap.
    pub(crate) fn prefetch(&self, ids: &[u64], type_id: Option<TypeId>) {
        let nodes = ids.iter().map(|id| NodeId(*id));
        let pages: Vec<_> = nodes.clone().map(|node| self.blocks(node, None)).collect();
        black_box(pages.iter().filter_map(|all| Some(all.first()?.type_id.0 ^ all.last()?.type_id.0)).max());
        let mut blocks = Vec::with_capacity(ids.len());
        for (all, node) in pages.into_iter().zip(nodes) {
            let block = type_id.map_or(all.first(), |type_id| all.get(position(all, type_id)?));
            blocks.extend(block.map(|block| (block, slot(node))));
        }
        let starts: Vec<_> = blocks.iter().map(|(block, slot)| block.entries_from(*slot)).collect();
        black_box(starts.iter().filter_map(|entries| Some(entries.first()?.neighbor())).max());
    }

    /// Like `prefetch`, for inserts, which copy whole blocks.
    pub(crate) fn prefetch_for_insert(&self, nodes: &[NodeId], type_id: TypeId) {
        let pages: Vec<_> = nodes.iter().filter_map(|node| self.pages.get(node.0 / SLOTS as u64)).collect();
        pages.iter().for_each(|page| prefetch(*page));
        pages.iter().for_each(|page| prefetch(page.blocks()));
        for blocks in pages.iter().map(|page| page.blocks()) {
            if let Some(at) = position(blocks, type_id) {
                blocks[at].prefetch();
            }
        }
    }

    /// Visits the entries of a node that have one neighbor, as slices.
    #[inline]
    pub(crate) fn towards(
        &self,
        node: NodeId,
        type_id: Option<TypeId>,
        neighbor: NodeId,
        mut visit: impl FnMut(&[Adjacent]),
    ) {
        for entries in self.blocks(node, type_id).iter().filter_map(|block| block.entries(slot(node))) {
            let mut next = Some(Adjacent::new(neighbor, RelationshipId(0)));
            while let Some(from) = next.filter(|from| from.neighbor() == neighbor) {
                let chunk;
                (chunk, next) = match entries {
                    Entries::Inline(chunk) => (chunk, None),
                    Entries::Group(group) => group.chunk_at(from),
                };
                let rest = &chunk[chunk.partition_point(|entry| entry.neighbor() < neighbor)..];
                visit(&rest[..rest.iter().take_while(|entry| entry.neighbor() == neighbor).count()]);
            }
        }
    }

    /// Yields each type that occurs at a node, with its number of relationships.
    pub(crate) fn types(&self, node: NodeId) -> impl Iterator<Item = (TypeId, u64)> + '_ {
        let all = self.blocks(node, None).iter().map(move |block| (block.type_id, block.degree(slot(node))));
        all.filter(|(_, degree)| *degree > 0)
    }

    /// Visits the degrees of all nodes, grouped by page and type. No degree is 0.
    pub(crate) fn try_for_each_block<E>(
        &self,
        mut visit: impl FnMut(TypeId, &[(NodeId, u64)]) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut degrees = Vec::with_capacity(SLOTS);
        let error = self.pages.find_from(0, &mut |number, page| {
            page.blocks().iter().find_map(|block| {
                let nodes = (0..SLOTS as u64).map(|slot| NodeId(number * SLOTS as u64 + slot));
                degrees.clear();
                degrees.extend(nodes.map(|node| (node, block.degree(slot(node)))).filter(|node| node.1 > 0));
                visit(block.type_id, &degrees).err()
            })
        });
        error.map_or(Ok(()), Err)
    }

    /// Yields a node's relationships of one type, or of all types if `type_id` is None, as slices.
    #[inline(always)]
    pub(crate) fn chunks(&self, node: NodeId, type_id: Option<TypeId>) -> AdjacencyChunks<'_> {
        AdjacencyChunks { blocks: self.blocks(node, type_id).iter(), slot: slot(node), unfinished: None }
    }
}

/// Iterates over the slices of one node. No slice is empty.
pub(crate) struct AdjacencyChunks<'a> {
    blocks: std::slice::Iter<'a, Block>,
    slot: usize,
    /// A group that has more slices, with the first entry of the next one.
    unfinished: Option<(&'a Group, Adjacent)>,
}

impl<'a> Iterator for AdjacencyChunks<'a> {
    type Item = &'a [Adjacent];

    #[inline(always)]
    fn next(&mut self) -> Option<&'a [Adjacent]> {
        let (group, from) = match self.unfinished {
            Some(unfinished) => unfinished,
            None => match self.blocks.find_map(|block| block.entries(self.slot))? {
                Entries::Inline(entries) => return Some(entries),
                Entries::Group(group) => (group, Adjacent::default()),
            },
        };
        let (entries, next) = group.chunk_at(from);
        self.unfinished = next.map(|next| (group, next));
        Some(entries)
    }
}

impl HeapSize for Adjacency {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.pages.heap_bytes(seen)
    }
}

impl HeapSize for AdjacencyPage {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        match self {
            AdjacencyPage::One(block) => block.heap_bytes(seen),
            AdjacencyPage::Other(blocks) => blocks.heap_bytes(seen),
        }
    }
}

impl Relocate for Adjacency {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        Some(Self { pages: self.pages.relocated(relocator)? })
    }
}

impl Relocate for AdjacencyPage {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        match self {
            Self::One(block) => block.relocated(relocator).map(Self::One),
            Self::Other(blocks) => blocks.relocated(relocator).map(Self::Other),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::relationships::Relationships;
    use crate::{Direction, RelationshipEnds};

    const COUNT: u32 = 60_000;
    /// With this factor, the ids use all their bits.
    const SPREAD: u64 = 37_000_000_001;

    /// Returns a relationship. The degrees of the start nodes range from one to more than ten thousand.
    fn link(id: u32) -> (NodeId, TypeId, Adjacent) {
        let mixed = id.wrapping_mul(2_654_435_761);
        let node = 3_000 / (1 + (mixed >> 8) % 3_000);
        let type_id = if id.is_multiple_of(4) { id % 23 } else { 1 };
        let entry = Adjacent::new(
            NodeId(u64::from(mixed % 5_000) * SPREAD * 20),
            RelationshipId(u64::from(id) * SPREAD),
        );
        (NodeId(node.into()), TypeId(type_id as u16), entry)
    }

    fn assert_contents(adjacency: &Adjacency, ids: impl Iterator<Item = u32>) {
        let (mut expected, mut found) = (ids.map(link).collect::<Vec<_>>(), Vec::new());
        expected.sort();
        for node in (0..=3_000).map(NodeId) {
            let before = found.len();
            for (type_id, degree) in adjacency.types(node) {
                let entries = || adjacency.chunks(node, Some(type_id)).flatten();
                assert_eq!(entries().count() as u64, degree);
                found.extend(entries().map(|entry| (node, type_id, *entry)));
            }
            assert!(adjacency.chunks(node, None).flatten().eq(found[before..].iter().map(|link| &link.2)));
            assert_eq!(adjacency.degree(node, None), (found.len() - before) as u64);
        }
        assert!(found == expected);
    }

    #[test]
    fn entries_are_sorted_and_complete_in_every_version() {
        let (mut inserted, mut records) = (Adjacency::default(), Relationships::default());
        for (node, type_id, entry) in (0..COUNT).map(link) {
            inserted.insert(node, type_id, entry);
            records.insert(
                entry.relationship().0,
                RelationshipEnds { start: node, end: entry.neighbor(), type_id },
            );
        }
        let built = |threads| {
            Adjacency::build(&records, Direction::Outgoing, threads, &|| Ok::<_, ()>(()))
                .expect("nothing stops it")
        };
        assert_contents(&built(1), 0..COUNT);
        for old in [inserted, built(3)] {
            let mut new = old.clone();
            for round in 0..3 {
                for (node, type_id, entry) in (round..COUNT).step_by(3).map(link) {
                    assert!(new.remove(node, type_id, entry) && !new.remove(node, type_id, entry));
                }
                assert_contents(&new, (0..COUNT).filter(|id| id % 3 > round));
            }
            new = old.clone();
            (COUNT..2 * COUNT).map(link).for_each(|(node, type_id, entry)| new.insert(node, type_id, entry));
            assert_contents(&new, 0..2 * COUNT);
            assert_contents(&old, 0..COUNT);
        }
    }
}
