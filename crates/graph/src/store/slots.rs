//! Sparse arrays of up to `N` items, with memory proportional to the item count. The caller keeps the
//! occupancy mask.
//!
//! An array of length `N` is indexed by slot. A shorter one holds only the items that are present, in the order of their slots. An
//! array doubles when it is full, and shrinks when three quarters of it are unused.

use triomphe::Arc;

use super::pages::make_slice_mut;
use super::prefetch::RefCounted;

/// The number of entities in a page, which is the number of bits in a mask.
pub(crate) const SLOTS: usize = 64;

/// Returns the number of an id's page, and its slot in that page.
#[inline]
pub(crate) fn locate(id: u64) -> (u64, usize) {
    (id / SLOTS as u64, id as usize % SLOTS)
}

/// Yields the positions of the bits that are set, in ascending order.
pub(crate) fn slots_of(mut mask: u64) -> impl Iterator<Item = usize> {
    (0..mask.count_ones()).map(move |_| {
        let slot = mask.trailing_zeros() as usize;
        mask &= mask - 1;
        slot
    })
}

/// Yields the ids of the chosen slots in ascending order. `pages` may be unsorted and contain duplicates.
pub(crate) fn ids_in(pages: Vec<u64>, slots: impl Fn(u64) -> u64) -> impl Iterator<Item = u64> {
    sorted_unique(pages).flat_map(move |page| ids_in_page(page, slots(page)))
}

pub(crate) fn ids_in_page(page: u64, slots: u64) -> impl Iterator<Item = u64> {
    slots_of(slots).map(move |slot| page * SLOTS as u64 + slot as u64)
}

pub(crate) fn sorted_unique<T: Ord>(mut items: Vec<T>) -> impl Iterator<Item = T> {
    items.sort_unstable();
    items.dedup();
    items.into_iter()
}

/// Counts the bits that are set below the bit `slot`.
#[inline]
pub(crate) fn rank(mask: u64, slot: usize) -> usize {
    (mask & ((1 << slot) - 1)).count_ones() as usize
}

/// Returns the item of a slot that is present.
#[inline(always)]
pub(crate) fn item<const N: usize, T>(all: &[T], present: u64, slot: usize) -> &T {
    if all.len() == N { &all[slot] } else { &all[rank(present, slot)] }
}

/// Returns a slot's item for writing, inserting the default if it is vacant.
#[inline]
pub(crate) fn get_or_insert<const N: usize, T: Clone + Default + RefCounted>(
    all: &mut Arc<[T]>,
    present: u64,
    slot: usize,
) -> &mut T {
    if all.len() < N && present >> slot & 1 == 0 {
        open_slot::<N, T>(all, present, slot);
    }
    let at = if all.len() == N { slot } else { rank(present, slot) };
    &mut make_slice_mut(all)[at]
}

fn open_slot<const N: usize, T: Clone + Default + RefCounted>(all: &mut Arc<[T]>, present: u64, slot: usize) {
    let len = present.count_ones() as usize;
    if len == all.len() {
        resize::<N, T>(all, present, N.min(2 * len));
    }
    if all.len() < N && present >> slot != 0 {
        make_slice_mut(all)[rank(present, slot)..=len].rotate_right(1);
    }
}

/// Drops the item of a slot that is present.
pub(crate) fn clear<const N: usize, T: Clone + Default + RefCounted>(
    all: &mut Arc<[T]>,
    present: u64,
    slot: usize,
) {
    *get_or_insert::<N, T>(all, present, slot) = T::default();
    let rest = present.count_ones() as usize - 1;
    if all.len() < N {
        make_slice_mut(all)[rank(present, slot)..=rest].rotate_left(1);
    }
    if (1..=all.len() / 4).contains(&rest) {
        resize::<N, T>(all, present & !(1 << slot), rest);
    }
}

fn resize<const N: usize, T: Clone + Default + RefCounted>(all: &mut Arc<[T]>, present: u64, len: usize) {
    let mut resized: Arc<[T]> = (0..len).map(|_| T::default()).collect();
    let (old, new) = (make_slice_mut(all), make_slice_mut(&mut resized));
    for (rank, slot) in slots_of(present).enumerate() {
        let [from, to] = [old.len(), len].map(|len| if len == N { slot } else { rank });
        new[to] = std::mem::take(&mut old[from]);
    }
    *all = resized;
}
