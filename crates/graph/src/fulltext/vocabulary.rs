//! Assigns numbers to the terms of a field.
//!
//! A build checks its memory between entities, so nothing here may double in one step: there can be millions of terms.

use std::collections::HashMap;
use std::hash::BuildHasher;

use rustc_hash::FxBuildHasher;
use samyama_base::activity::report_progress;

use super::postings::{encode_positions, norm_of_length};
use super::{Analyzer, texts};
use crate::Value;

/// A sentinel term that no analyzer produces. Every indexed entity has it, with the field length as its only
/// position.
pub(crate) const LENGTH_TERM: &str = "";

const CHUNK_LEN: usize = 1 << 16;
const SHARDS: usize = 251;

/// A vector that grows in chunks.
#[derive(Default)]
pub(super) struct ChunkedVec<T>(Vec<Vec<T>>);

impl<T: Default> ChunkedVec<T> {
    /// Returns an item, after adding default ones up to it.
    pub(super) fn get_mut(&mut self, index: usize) -> &mut T {
        let (chunk, slot) = (index / CHUNK_LEN, index % CHUNK_LEN);
        if chunk >= self.0.len() {
            self.0.iter_mut().for_each(|full| full.resize_with(CHUNK_LEN, T::default));
            self.0.resize_with(chunk + 1, Vec::new);
        }
        let items = &mut self.0[chunk];
        items.resize_with(items.len().max(slot + 1), T::default);
        &mut items[slot]
    }

    pub(super) fn into_items(self) -> impl Iterator<Item = T> {
        self.0.into_iter().flatten()
    }
}

/// Terms are user-controlled, so the maps use the collision-resistant default hasher.
#[derive(Default)]
pub(super) struct Vocabulary {
    /// The first [`CHUNK_LEN`] terms, which include the frequent ones.
    early: HashMap<Box<str>, u32>,
    later: Vec<HashMap<Box<str>, u32>>,
    terms: ChunkedVec<Box<str>>,
    len: u32,
}

impl Vocabulary {
    fn number(&mut self, term: &str) -> u32 {
        if let Some(number) = self.early.get(term) {
            return *number;
        }
        let mut numbers = &mut self.early;
        if numbers.len() == CHUNK_LEN {
            self.later.resize_with(SHARDS, HashMap::new);
            numbers = &mut self.later[FxBuildHasher.hash_one(term) as usize % SHARDS];
            if let Some(number) = numbers.get(term) {
                return *number;
            }
        }
        numbers.insert(term.into(), self.len);
        *self.terms.get_mut(self.len as usize) = term.into();
        self.len += 1;
        self.len - 1
    }

    /// Yields the terms in the order of their numbers.
    pub(super) fn into_terms(self) -> impl Iterator<Item = Box<str>> {
        self.terms.into_items()
    }

    /// Calls `visit` with the id, text, norm and encoded positions of each distinct term. Returns the field
    /// length.
    pub(super) fn analyze(
        &mut self,
        analyzer: &Analyzer,
        value: &Value,
        mut visit: impl FnMut(usize, &[u8], u8, &[u8]),
    ) -> u32 {
        let (mut occurrences, mut first, mut encoded) = (Vec::new(), 0, Vec::new());
        for text in texts(value) {
            first += analyzer
                .analyze(text, &mut |term, position| occurrences.push((self.number(term), first + position)));
        }
        let length = occurrences.len() as u32;
        occurrences.push((self.number(LENGTH_TERM), length));
        occurrences.sort_unstable();
        for (done, group) in occurrences.chunk_by(|a, b| a.0 == b.0).enumerate() {
            report_progress(done);
            encoded.clear();
            encode_positions(group.iter().map(|(_, position)| *position), &mut encoded);
            visit(
                group[0].0 as usize,
                self.terms.get_mut(group[0].0 as usize).as_bytes(),
                norm_of_length(length),
                &encoded,
            );
        }
        length
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_passes_over_a_long_value_report_progress() {
        let text: String = (0..1_000).map(|number| format!("{number} ")).collect();
        let (activity, mut steps) = (samyama_base::activity::Activity::default(), Vec::new());
        let analyzer = Analyzer::by_name_or_default("whitespace");
        activity.step(|| {
            Vocabulary::default().analyze(analyzer, &text.into(), |_, _, _, _| steps.push(activity.current()))
        });
        steps.dedup();
        assert!(steps[0] > Some(20) && steps.len() > 20, "{steps:?}");
    }

    #[test]
    fn terms_keep_their_numbers_beyond_the_first_chunk() {
        let (mut vocabulary, numbers) = (Vocabulary::default(), 0..2 * CHUNK_LEN as u32 + 9);
        for number in numbers.clone().chain(numbers.clone()) {
            assert_eq!(vocabulary.number(&number.to_string()), number);
        }
        assert!(vocabulary.into_terms().map(String::from).eq(numbers.map(|number| number.to_string())));
    }
}
