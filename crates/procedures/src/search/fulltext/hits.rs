//! Merges and ranks hit lists.

use std::collections::BinaryHeap;

use samyama_exec::ExecError;
use samyama_exec::procedure::{ProcedureContext, ProcedureRows, RowCursor};

use crate::search::ranked_row;

/// An entity with its score, which is not negative.
pub(super) type Hit = (u64, f32);
/// Sorted by entity, without duplicates.
pub(super) type Hits = Vec<Hit>;

/// The top hits are selected without a full sort, because most queries need no more.
const FIRST_ROWS: usize = 32;
const BATCH_ROWS: usize = 256;

/// A union of hit lists. Merging lists of similar length copies each hit O(log n) times.
#[derive(Default)]
pub(super) struct HitUnion(Vec<Hits>);

impl HitUnion {
    pub(super) fn add(&mut self, mut hits: Hits) {
        while let Some(last) = self.0.pop_if(|last| last.len() <= 2 * hits.len()) {
            hits = merge::<true, true>(last, hits);
        }
        self.0.push(hits);
    }

    pub(super) fn finish(self) -> Hits {
        self.0.into_iter().rev().fold(Hits::new(), merge::<true, true>)
    }
}

/// Merges two hit lists, summing scores. `LEFT` and `RIGHT` keep the hits found on only that side.
pub(super) fn merge<const LEFT: bool, const RIGHT: bool>(left: Hits, right: Hits) -> Hits {
    if right.is_empty() && LEFT {
        return left;
    }
    if left.is_empty() && RIGHT {
        return right;
    }
    let mut merged = vec![(0, 0.0); left.len() + if RIGHT { right.len() } else { 0 }];
    let (mut i, mut j, mut len) = (0, 0, 0);
    // The loop is branchless, because the comparisons are unpredictable.
    while let (Some(a), Some(b)) = (left.get(i), right.get(j)) {
        let (in_left, in_right) = (a.0 <= b.0, b.0 <= a.0);
        let score = |hit: &Hit, counts: bool| f32::from_bits(hit.1.to_bits() * u32::from(counts));
        merged[len] = (a.0.min(b.0), score(a, in_left) + score(b, in_right));
        len += usize::from((in_left | RIGHT) & (in_right | LEFT));
        (i, j) = (i + usize::from(in_left), j + usize::from(in_right));
    }
    merged.truncate(len);
    merged.extend_from_slice(if LEFT { &left[i..] } else { &[] });
    merged.extend_from_slice(if RIGHT { &right[j..] } else { &[] });
    merged
}

/// The rows of a search, the best score first. Equal scores are ordered by id.
pub(super) struct BestFirst {
    hits: Hits,
    is_sorted: bool,
    /// The ranks that are still to be returned.
    ranks: std::ops::Range<usize>,
    nodes: bool,
}

/// Returns a key that sorts better hits first. Nonnegative floats sort like their bit patterns.
#[inline]
fn rank_key(hit: &Hit) -> u128 {
    u128::from(!hit.1.to_bits()) << 64 | u128::from(hit.0)
}

impl BestFirst {
    pub(super) fn new(hits: Hits, skip: usize, limit: usize, nodes: bool) -> Self {
        Self { ranks: skip..skip.saturating_add(limit).min(hits.len()), hits, is_sorted: false, nodes }
    }

    fn best(&self, count: usize) -> Hits {
        let (mut best, mut worst) = (BinaryHeap::with_capacity(count + 1), u128::MAX);
        for key in self.hits.iter().map(rank_key) {
            if key <= worst {
                best.push(key);
                if best.len() > count {
                    worst = best.pop().unwrap_or(worst);
                }
            }
        }
        best.into_sorted_vec()
            .into_iter()
            .map(|key| (key as u64, f32::from_bits(!(key >> 64) as u32)))
            .collect()
    }
}

impl RowCursor for BestFirst {
    fn next(&mut self, _: &mut dyn ProcedureContext) -> Result<Option<ProcedureRows>, ExecError> {
        let (start, end) = (self.ranks.start, self.ranks.end);
        if start >= end {
            return Ok(None);
        }
        let batch = if start < FIRST_ROWS {
            &self.best(end.min(FIRST_ROWS))[start..]
        } else {
            if !std::mem::replace(&mut self.is_sorted, true) {
                self.hits.select_nth_unstable_by_key(end - 1, rank_key).0.sort_unstable_by_key(rank_key);
            }
            &self.hits[start..end.min(start + BATCH_ROWS)]
        };
        self.ranks.start += batch.len();
        Ok(Some(batch.iter().map(|(id, score)| ranked_row(*id, (*score).into(), self.nodes)).collect()))
    }
}
