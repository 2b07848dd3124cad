//! A sparse persistent vector: a radix tree with path compression, whose nodes are shared between versions.
//!
//! Cloning the vector increments one reference count. A change copies the tree nodes on the path to one leaf,
//! except those that belong to this version alone, which are changed in place: a draft that changes the same
//! leaf a thousand times copies it once. Copying an inner node costs one atomic increment per child, which is
//! why the fan-out is small.
//!
//! No leaf is empty and every inner node has at least two children, so size and depth depend on the live
//! items, not on the magnitude of their indexes or on past removals.

use triomphe::Arc;

use super::heap_size::{HeapSize, SeenPages};
use super::prefetch::{RefCounted, prefetch_counts};
use super::relocate::{Relocate, Relocator};
use super::slots::{clear, get_or_insert, item, slots_of};

/// Each level of the tree uses this many bits of an index.
const BITS: u32 = 5;
const FAN_OUT: usize = 1 << BITS;

/// The vector, or a subtree of it. `first` is the lowest index that the subtree covers.
#[derive(Clone, Default)]
pub(crate) enum Pages<T> {
    #[default]
    Empty,
    /// `slots.rs` describes `present` and `items`.
    Leaf { first: u64, present: u32, items: Arc<[T]> },
    /// The index bits starting at `shift` select the child.
    Inner { first: u64, shift: u32, children: Arc<Children<T>> },
}

impl<T> RefCounted for Pages<T> {
    #[inline(always)]
    fn prefetch_count(&self) {
        match self {
            Pages::Empty => {}
            Pages::Leaf { items, .. } => items.prefetch_count(),
            Pages::Inner { children, .. } => children.prefetch_count(),
        }
    }
}

/// The content of an inner node. It prefetches all reference counts before it changes any.
#[derive(Default)]
pub(crate) struct Children<T>([Pages<T>; FAN_OUT]);

impl<T: Clone> Clone for Children<T> {
    #[inline]
    fn clone(&self) -> Self {
        prefetch_counts(&self.0);
        Children(self.0.clone())
    }
}

impl<T> Drop for Children<T> {
    #[inline]
    fn drop(&mut self) {
        prefetch_counts(&self.0);
    }
}

/// Returns a slice for writing. A slice that another version shares is copied first.
#[inline]
pub(crate) fn make_slice_mut<T: Clone + RefCounted>(slice: &mut Arc<[T]>) -> &mut [T] {
    if !slice.is_unique() {
        prefetch_counts(slice);
        *slice = slice.iter().cloned().collect();
    }
    Arc::get_mut(slice).unwrap_or_else(|| unreachable!("a new copy has one owner"))
}

/// Like `Arc::make_mut`, with the copy path out of line.
#[inline(always)]
pub(crate) fn make_mut<T: Clone>(shared: &mut Arc<T>) -> &mut T {
    #[cold]
    #[inline(never)]
    fn copy<T: Clone>(shared: &mut Arc<T>) {
        *shared = Arc::new(T::clone(shared));
    }
    if !shared.is_unique() {
        copy(shared);
    }
    Arc::get_mut(shared).unwrap_or_else(|| unreachable!("a new copy has one owner"))
}

#[inline(always)]
fn slot_at(index: u64, shift: u32) -> usize {
    (index >> shift) as usize % FAN_OUT
}

/// Returns the lowest index of the tree node to which an index belongs at a level.
#[inline(always)]
fn base_index(index: u64, shift: u32) -> u64 {
    index & (u64::MAX << BITS << shift)
}

impl<T: Clone + Default + RefCounted> Pages<T> {
    #[inline(always)]
    pub(crate) fn get(&self, index: u64) -> Option<&T> {
        let (mut tree, slot) = (self, slot_at(index, 0));
        while let Pages::Inner { shift, children, .. } = tree {
            tree = &children.0[slot_at(index, *shift)];
        }
        let Pages::Leaf { first, present, items } = tree else { return None };
        (*first == base_index(index, 0) && present >> slot & 1 == 1)
            .then(|| item::<FAN_OUT, T>(items, (*present).into(), slot))
    }

    /// Returns the item at `index` for writing. If there is none, the default is inserted.
    #[inline]
    pub(crate) fn get_mut(&mut self, index: u64) -> &mut T {
        let (mut tree, slot) = (self, slot_at(index, 0));
        loop {
            if tree.position().is_none_or(|(first, shift)| first != base_index(index, shift)) {
                tree.extend_to(index);
            }
            match tree {
                Pages::Empty => unreachable!("the tree was extended"),
                Pages::Inner { shift, children, .. } => {
                    tree = &mut make_mut(children).0[slot_at(index, *shift)]
                }
                Pages::Leaf { present, items, .. } => {
                    let before = std::mem::replace(present, *present | 1 << slot);
                    return get_or_insert::<FAN_OUT, T>(items, before.into(), slot);
                }
            }
        }
    }

    /// Returns the root's `first` and `shift`.
    #[inline(always)]
    fn position(&self) -> Option<(u64, u32)> {
        match *self {
            Pages::Empty => None,
            Pages::Leaf { first, .. } => Some((first, 0)),
            Pages::Inner { first, shift, .. } => Some((first, shift)),
        }
    }

    /// Grows the root just enough to cover an out-of-range index.
    #[cold]
    fn extend_to(&mut self, index: u64) {
        *self = match self.position() {
            None => {
                Pages::Leaf { first: base_index(index, 0), present: 0, items: Arc::from_iter([T::default()]) }
            }
            Some((first, _)) => {
                let (shift, mut children) = ((first ^ index).ilog2() / BITS * BITS, Children::default());
                children.0[slot_at(first, shift)] = std::mem::take(self);
                Pages::Inner { first: base_index(index, shift), shift, children: Arc::new(children) }
            }
        };
    }

    /// Removes the item at `index`, if there is one.
    pub(crate) fn remove(&mut self, index: u64) {
        let slot = slot_at(index, 0);
        match self {
            Pages::Leaf { first, present, items }
                if *first == base_index(index, 0) && *present >> slot & 1 == 1 =>
            {
                clear::<FAN_OUT, T>(items, (*present).into(), slot);
                *present &= !(1 << slot);
                if *present == 0 {
                    *self = Pages::Empty;
                }
            }
            Pages::Inner { shift, children, .. } => {
                let children = &mut make_mut(children).0;
                children[slot_at(index, *shift)].remove(index);
                let mut rest = children.iter_mut().filter(|child| !matches!(child, Pages::Empty));
                if let (Some(only), None) = (rest.next(), rest.next()) {
                    *self = std::mem::take(only);
                }
            }
            Pages::Empty | Pages::Leaf { .. } => {}
        }
    }

    /// Visits the items starting at `from` until `visit` returns a result.
    pub(crate) fn find_from<R>(&self, from: u64, visit: &mut impl FnMut(u64, &T) -> Option<R>) -> Option<R> {
        let (first, shift) = self.position()?;
        let skipped = (from.saturating_sub(first) >> shift).min(FAN_OUT as u64) as usize;
        match self {
            Pages::Empty => None,
            Pages::Leaf { present, items, .. } => {
                let present = u64::from(*present);
                slots_of(present >> skipped << skipped)
                    .find_map(|slot| visit(first + slot as u64, item::<FAN_OUT, T>(items, present, slot)))
            }
            Pages::Inner { children, .. } => {
                children.0[skipped..].iter().find_map(|child| child.find_from(from, visit))
            }
        }
    }

    /// Appends the indexes at which two versions may differ, possibly with duplicates. Shared subtrees are
    /// skipped.
    pub(crate) fn diff(&self, other: &Self, out: &mut Vec<u64>) {
        let is_aligned = self.position() == other.position();
        match (self, other) {
            (
                Pages::Leaf { present, items, .. },
                Pages::Leaf { present: other_present, items: others, .. },
            ) if is_aligned && present == other_present && Arc::ptr_eq(items, others) => {}
            (Pages::Inner { children, .. }, Pages::Inner { children: others, .. }) if is_aligned => {
                if !Arc::ptr_eq(children, others) {
                    children.0.iter().zip(&others.0).for_each(|(child, other)| child.diff(other, out));
                }
            }
            (Pages::Inner { first, shift, children }, lower)
            | (lower, Pages::Inner { first, shift, children })
                if let Some((start, level)) = lower.position()
                    && level < *shift
                    && base_index(start, *shift) == *first =>
            {
                for (slot, child) in children.0.iter().enumerate() {
                    child.diff(if slot == slot_at(start, *shift) { lower } else { &Pages::Empty }, out);
                }
            }
            _ => [self, other].iter().for_each(|tree| tree.for_each(|index, _| out.push(index))),
        }
    }

    /// Visits every item, in order.
    pub(crate) fn for_each(&self, mut visit: impl FnMut(u64, &T)) {
        self.find_from(0, &mut |index, item| {
            visit(index, item);
            None::<()>
        });
    }
}

impl<T: HeapSize> HeapSize for Pages<T> {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        match self {
            Pages::Empty => 0,
            Pages::Leaf { items, .. } => items.heap_bytes(seen),
            Pages::Inner { children, .. } => children.heap_bytes(seen),
        }
    }
}

impl<T: HeapSize> HeapSize for Children<T> {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.0.heap_bytes(seen)
    }
}

impl<T: Relocate> Relocate for Pages<T> {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        match *self {
            Pages::Empty => None,
            Pages::Leaf { first, present, ref items } => {
                Some(Pages::Leaf { first, present, items: items.relocated(relocator)? })
            }
            Pages::Inner { first, shift, ref children } => {
                Some(Pages::Inner { first, shift, children: children.relocated(relocator)? })
            }
        }
    }
}

impl<T: Relocate> Relocate for Children<T> {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        relocator.items(&self.0)?.try_into().ok().map(Children)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    fn is_compact(tree: &Pages<u64>) -> bool {
        match tree {
            Pages::Empty => true,
            Pages::Leaf { present, items, .. } => items.len() < 4 * present.count_ones() as usize,
            Pages::Inner { children, .. } => {
                children.0.iter().all(is_compact) && children.0.iter().filter_map(Pages::position).count() > 1
            }
        }
    }

    proptest! {
        #[test]
        fn every_version_agrees_with_a_map_and_has_no_unused_nodes(
            runs in prop::collection::vec((0..8_u32, 0..200_u64, 1..90_usize, 1..4_usize, any::<bool>()), 0..80),
        ) {
            let (mut pages, mut model) = (Pages::<u64>::default(), BTreeMap::new());
            for (magnitude, offset, count, step, is_insert) in runs {
                let (old, from) = ((pages.clone(), model.clone()), (1_u64 << (9 * magnitude)).saturating_sub(100) + offset);
                for index in (from..).step_by(step).take(count) {
                    prop_assert_eq!(pages.get(index), model.get(&index));
                    if is_insert {
                        *pages.get_mut(index) ^= index;
                        *model.entry(index).or_default() ^= index;
                    } else {
                        pages.remove(index);
                        model.remove(&index);
                    }
                }
                let mut differing = Vec::new();
                pages.diff(&old.0, &mut differing);
                prop_assert!(differing.len() <= 2 * (count * step + 2 * FAN_OUT));
                let is_covered = |index| model.get(index) == old.1.get(index) || differing.contains(index);
                prop_assert!(model.keys().chain(old.1.keys()).all(is_covered));
                for (pages, model) in [(&old.0, &old.1), (&pages, &model)] {
                    let mut rest = model.range(from..);
                    let mismatch = pages.find_from(from, &mut |index, item| (rest.next() != Some((&index, item))).then_some(index));
                    prop_assert_eq!((mismatch, rest.next(), is_compact(pages)), (None, None, true));
                }
            }
            model.keys().for_each(|index| pages.remove(*index));
            prop_assert!(matches!(pages, Pages::Empty));
        }
    }
}
