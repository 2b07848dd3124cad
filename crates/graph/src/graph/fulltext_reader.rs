//! Reads one field of a full-text index. Hidden values are excluded from both postings and statistics.

use crate::fulltext::inverted::{Blocks, FieldStatistics, InvertedIndex};
use crate::fulltext::postings::{Posting, PostingBlock, term_prefix};
use crate::fulltext::vocabulary::LENGTH_TERM;
use crate::{EntityKind, Graph, IndexId, KeyId};

/// Skipping this many blocks costs about as much as a search from the root.
const LINEAR_SKIP_MAX: usize = 8;

#[derive(Clone, Copy)]
pub struct FieldReader<'a> {
    index: &'a InvertedIndex,
    /// The graph, if it hides anything.
    restricted: Option<&'a Graph>,
    entity: EntityKind,
    pub key: KeyId,
}

/// The entities that contain one term, in ascending order.
pub struct PostingList<'a> {
    field: FieldReader<'a>,
    blocks: Vec<&'a PostingBlock>,
    /// The block and the posting at which the next `seek` begins.
    cursor: (usize, usize),
}

/// Iterates over the terms of a field in ascending order.
pub struct TermCursor<'a> {
    field: FieldReader<'a>,
    blocks: Blocks<'a>,
}

impl Graph {
    /// Returns the fields of a full-text index, in the order of its keys.
    pub fn fulltext_fields(&self, index: IndexId) -> Vec<FieldReader<'_>> {
        let Some(index) = self.index(index) else { return Vec::new() };
        let (restricted, entity) = (self.filter.as_ref().map(|_| self), index.definition.entity);
        index
            .fields
            .iter()
            .zip(&index.definition.keys)
            .map(|(index, key)| FieldReader { index, restricted, entity, key: *key })
            .collect()
    }
}

impl<'a> FieldReader<'a> {
    #[inline]
    fn is_visible(&self, id: u64) -> bool {
        self.restricted.is_none_or(|graph| graph.can_read_values(self.entity, id, &[self.key]))
    }

    pub fn statistics(self) -> FieldStatistics {
        if self.restricted.is_none() {
            return self.index.statistics;
        }
        let mut statistics = FieldStatistics::default();
        self.entities().iter().for_each(|posting| statistics.add(posting.positions().sum(), 1));
        statistics
    }

    /// Returns all entities with text in this field.
    pub fn entities(self) -> PostingList<'a> {
        self.postings(LENGTH_TERM)
    }

    pub fn postings(self, term: &str) -> PostingList<'a> {
        let (term, prefix) = (term.as_bytes(), term_prefix(term.as_bytes()));
        let blocks = self
            .index
            .blocks_from(term, 0)
            .take_while(|block| block.compare_term(prefix, term).is_eq())
            .collect();
        PostingList { field: self, blocks, cursor: (0, 0) }
    }

    pub fn terms(self) -> TermCursor<'a> {
        TermCursor { field: self, blocks: self.index.blocks_from(&[0], 0) }
    }
}

impl<'a> PostingList<'a> {
    pub fn count(&self) -> usize {
        if self.field.restricted.is_none() {
            return self.blocks.iter().map(|block| block.len()).sum();
        }
        self.iter().count()
    }

    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = Posting<'a>> {
        self.blocks
            .iter()
            .flat_map(|block| block.postings())
            .filter(|posting| self.field.is_visible(posting.id()))
    }

    /// Appends a result for each posting. It is several times as fast as collecting from `iter`.
    #[inline]
    pub fn map_into<T>(&self, out: &mut Vec<T>, mut result: impl FnMut(Posting<'a>) -> T) {
        if self.field.restricted.is_some() {
            return out.extend(self.iter().map(result));
        }
        out.reserve(self.count());
        self.blocks.iter().for_each(|block| out.extend(block.postings().map(&mut result)));
    }

    /// Returns the posting of an entity. The ids of consecutive calls must ascend.
    #[inline]
    pub fn seek(&mut self, id: u64) -> Option<Posting<'a>> {
        while self.blocks.get(self.cursor.0)?.id_max < id {
            self.cursor = (self.cursor.0 + 1, 0);
        }
        self.blocks[self.cursor.0].seek(id, &mut self.cursor.1).filter(|_| self.field.is_visible(id))
    }
}

impl<'a> TermCursor<'a> {
    /// Returns the first term at or after `lower_bound`, which must be greater than the previous call's term.
    pub fn seek(&mut self, lower_bound: &[u8]) -> Option<&'a str> {
        let prefix = term_prefix(lower_bound);
        let near = self
            .blocks
            .by_ref()
            .take(LINEAR_SKIP_MAX)
            .find(|block| block.compare_term(prefix, lower_bound).is_ge());
        if near.is_none() {
            self.blocks = self.field.index.blocks_from(lower_bound.max(&[0]), 0);
        }
        let is_visible = |block: &&PostingBlock| {
            self.field.restricted.is_none()
                || block.postings().any(|posting| self.field.is_visible(posting.id()))
        };
        str::from_utf8(near.into_iter().chain(&mut self.blocks).find(is_visible)?.term()).ok()
    }
}
