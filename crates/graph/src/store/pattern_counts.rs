//! How many relationships of each type start or end at nodes with each label.

use std::collections::BTreeMap;

use super::heap_size::{HeapSize, SeenPages};
use super::pages::Pages;
use super::prefetch::RefCounted;
use crate::{Direction, LabelId, TypeId};

/// The key of a count of relationships: the label of the node at one end, whether that is the start
/// (`Outgoing`) or the end (`Incoming`), and the relationship type, where None means all types.
pub(crate) type PatternKey = (LabelId, Direction, Option<TypeId>);

#[derive(Clone, Default)]
pub(crate) struct PatternCounts {
    by_label: Pages<LabelCounts>,
    /// The number of pairs of a label and a type that occur together.
    pub(crate) pairs: u64,
}

/// The counts of one label. Each array is indexed by direction.
#[derive(Clone, Default)]
struct LabelCounts {
    total: [u64; 2],
    by_type: Pages<[u64; 2]>,
}

impl RefCounted for LabelCounts {}

impl PatternCounts {
    pub(crate) fn get(&self, (label, direction, type_id): PatternKey) -> u64 {
        let counts = self.by_label.get(u64::from(label.0)).and_then(|counts| match type_id {
            None => Some(&counts.total),
            Some(type_id) => counts.by_type.get(u64::from(type_id.0)),
        });
        counts.map_or(0, |counts| counts[direction as usize])
    }

    pub(crate) fn add(&mut self, label: LabelId, direction: Direction, type_id: TypeId, change: i64) {
        let LabelCounts { total, by_type } = self.by_label.get_mut(u64::from(label.0));
        let type_counts = by_type.get_mut(u64::from(type_id.0));
        self.pairs += u64::from(*type_counts == [0; 2]);
        for counts in [total, &mut *type_counts] {
            let count = &mut counts[direction as usize];
            let Some(changed) = count.checked_add_signed(change) else {
                panic!(
                    "the count of {label:?}, {direction:?}, {type_id:?} is {count} and cannot change by {change}"
                )
            };
            *count = changed;
        }
        if *type_counts == [0; 2] {
            self.pairs -= 1;
            by_type.remove(u64::from(type_id.0));
        }
    }

    /// Returns all counts that are not 0, for the self-check.
    pub(crate) fn all(&self) -> BTreeMap<PatternKey, u64> {
        let mut all = BTreeMap::new();
        self.by_label.for_each(|label, for_label| {
            let mut add = |type_id, counts: [u64; 2]| {
                let keys = [Direction::Outgoing, Direction::Incoming]
                    .map(|direction| (LabelId(label as u16), direction, type_id));
                all.extend(keys.into_iter().zip(counts).filter(|(_, count)| *count > 0));
            };
            add(None, for_label.total);
            for_label.by_type.for_each(|type_id, counts| add(Some(TypeId(type_id as u16)), *counts));
        });
        all
    }
}

impl HeapSize for PatternCounts {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.by_label.heap_bytes(seen)
    }
}

impl HeapSize for LabelCounts {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.by_type.heap_bytes(seen)
    }
}
