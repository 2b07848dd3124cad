//! The inverted index of one field: a persistent ordered set of blocks of postings.

use super::Analyzer;
use super::postings::{BlockWriter, Posting, PostingBlock, term_prefix};
use super::vocabulary::{ChunkedVec, Vocabulary};
use crate::Value;
use crate::store::heap_size::{HeapSize, SeenPages};
use crate::store::relocate::{Relocate, Relocator};
use crate::store::sorted_set::{Items, SortedSet};

pub(crate) type Blocks<'a> = Items<'a, PostingBlock, 31>;

#[derive(Clone)]
pub(crate) struct InvertedIndex {
    analyzer: &'static Analyzer,
    blocks: SortedSet<PostingBlock, 31>,
    pub(crate) statistics: FieldStatistics,
    pub(crate) memory_bytes: u64,
}

/// A field's document count and total term count.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FieldStatistics {
    pub entities: u64,
    pub terms: u64,
}

impl FieldStatistics {
    pub(crate) fn add(&mut self, length: u32, sign: i64) {
        self.entities = self.entities.wrapping_add_signed(sign * i64::from(length > 0));
        self.terms = self.terms.wrapping_add_signed(sign * i64::from(length));
    }
}

impl InvertedIndex {
    /// Builds the index from text values in entity order. It is incomplete once `proceed` returns false.
    pub(crate) fn build(
        analyzer: &'static Analyzer,
        values: impl Iterator<Item = (u64, Value)>,
        proceed: &dyn Fn() -> bool,
    ) -> Self {
        let (mut vocabulary, mut statistics) = (Vocabulary::default(), FieldStatistics::default());
        let (mut writers, mut blocks) = (ChunkedVec::<BlockWriter>::default(), Vec::new());
        for (id, value) in values {
            let length = vocabulary.analyze(analyzer, &value, |number, term, norm, positions| {
                let writer = writers.get_mut(number);
                if !writer.accepts(id) {
                    blocks.extend(writer.finish(term, id - 1));
                }
                writer.push(id, norm, positions);
            });
            statistics.add(length, 1);
        }
        blocks.extend(
            writers
                .into_items()
                .zip(vocabulary.into_terms())
                .take_while(|_| proceed())
                .filter_map(|(mut writer, term)| writer.finish(term.as_bytes(), u64::MAX)),
        );
        if !proceed() {
            blocks.clear();
        }
        blocks.sort_unstable();
        let memory_bytes = blocks.iter().map(PostingBlock::memory_bytes).sum();
        Self { analyzer, blocks: SortedSet::from_sorted(blocks), statistics, memory_bytes }
    }

    /// Adds the value of an entity, or removes the one that was added.
    pub(crate) fn update(&mut self, id: u64, value: &Value, is_added: bool) {
        let mut writer = BlockWriter::default();
        let length = Vocabulary::default().analyze(self.analyzer, value, |_, term, norm, positions| {
            self.rewrite(term, id, is_added.then_some((norm, positions)), &mut writer);
        });
        self.statistics.add(length, if is_added { 1 } else { -1 });
    }

    /// Rewrites an entity's block to add or remove its posting.
    fn rewrite(&mut self, term: &[u8], id: u64, new: Option<(u8, &[u8])>, writer: &mut BlockWriter) {
        let old = self.blocks_from(term, id).next().filter(|block| block.term() == term).cloned();
        if let Some(old) = &old {
            self.blocks.remove(old);
            self.memory_bytes -= old.memory_bytes();
        }
        let mut postings: Vec<_> =
            old.as_ref().map_or_else(Vec::new, |old| old.postings().map(content).collect());
        let at = postings.partition_point(|(other, ..)| *other < id);
        let id_max = old.as_ref().map_or(u64::MAX, |old| old.id_max);
        // New ids ascend, so the last block of a term is left full. Any other one is split in the middle.
        let is_appended = at == postings.len() && id_max == u64::MAX;
        let middle = old
            .as_ref()
            .filter(|old| new.is_some() && !is_appended && BlockWriter::overflows(old))
            .map(|old| old.len().div_ceil(2));
        match new {
            Some((norm, positions)) => postings.insert(at, (id, norm, positions)),
            None => assert_eq!(postings.remove(at).0, id, "a full-text index lacks a term of an entity"),
        }
        for (at, (id, norm, positions)) in postings.into_iter().enumerate() {
            if !writer.accepts(id) || Some(at) == middle {
                self.insert(writer.finish(term, id - 1));
            }
            writer.push(id, norm, positions);
        }
        self.insert(writer.finish(term, id_max));
    }

    fn insert(&mut self, block: Option<PostingBlock>) {
        if let Some(block) = block {
            self.memory_bytes += block.memory_bytes();
            self.blocks.insert(block);
        }
    }

    /// Yields blocks starting at the one that covers this term and entity.
    pub(crate) fn blocks_from(&self, term: &[u8], id: u64) -> Blocks<'_> {
        let prefix = term_prefix(term);
        self.blocks.after(|block| block.compare_term(prefix, term).then(block.id_max.cmp(&id)).is_lt())
    }

    fn all(&self) -> impl Iterator<Item = (&[u8], (u64, u8, &[u8]))> {
        self.blocks_from(&[], 0)
            .flat_map(|block| block.postings().map(|posting| (block.term(), content(posting))))
    }
}

fn content(posting: Posting<'_>) -> (u64, u8, &[u8]) {
    (posting.id(), posting.norm(), posting.encoded_positions())
}

/// Ignores block boundaries, which depend on update order.
impl PartialEq for InvertedIndex {
    fn eq(&self, other: &Self) -> bool {
        self.statistics == other.statistics && self.all().eq(other.all())
    }
}

impl HeapSize for InvertedIndex {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.blocks.heap_bytes(seen)
    }
}

impl Relocate for InvertedIndex {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        Some(Self { blocks: self.blocks.relocated(relocator)?, ..*self })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::fulltext::length_of_norm;
    use crate::fulltext::postings::norm_of_length;

    #[test]
    fn incremental_updates_match_a_bulk_build() {
        let (analyzer, mut model) = (Analyzer::by_name_or_default("whitespace"), BTreeMap::new());
        let mut index = InvertedIndex::build(analyzer, std::iter::empty(), &|| true);
        for round in 0..3_000_u64 {
            let id = round * round % 701 * 15_000_000;
            let text = format!(
                "all w{} a_long_term{} {}",
                round % 3,
                round % 50,
                "x ".repeat([0, 1, 300, 70_000][(round % 3 + u64::from(round == 2_999)) as usize])
            );
            model.remove(&id).inspect(|old| index.update(id, old, false));
            if round % 4 > 0 {
                index.update(id, model.entry(id).or_insert(Value::from(text)), true);
            }
        }
        assert!(
            index
                == InvertedIndex::build(
                    analyzer,
                    model.iter().map(|(id, value)| (*id, value.clone())),
                    &|| true
                )
        );
        model.iter().for_each(|(id, value)| index.update(*id, value, false));
        assert_eq!((index.memory_bytes, index.statistics), (0, FieldStatistics::default()));
    }

    #[test]
    fn lengths_are_rounded_as_in_lucene() {
        assert_eq!(
            [0, 39, 41, 57, 100, 1_000].map(|length| length_of_norm(norm_of_length(length))),
            [0, 39, 40, 56, 96, 984]
        );
    }
}
