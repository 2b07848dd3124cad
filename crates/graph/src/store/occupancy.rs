//! Counts how much of each page of the allocator is in use. mimalloc cannot report that for pages of other threads.

use std::sync::Arc;

use rustc_hash::FxHashMap;

use super::heap_size::allocation_bytes;

/// The size and alignment of mimalloc's small pages. Larger pages consist of several such slices.
const SLICE_BYTES: usize = 64 << 10;
/// mimalloc reuses a page once an eighth of it is free, so a fuller one could not be improved.
const SPARSE_BYTES_MAX: usize = SLICE_BYTES / 100 * 80;
/// A page holds only a few larger allocations, and copying them would make a step slow.
const MOVABLE_BYTES_MAX: usize = 80 << 10;

/// An allocation.
#[derive(Clone, Copy)]
pub(crate) struct Allocation {
    pub(super) address: usize,
    bytes: usize,
    /// Each owner counts its share.
    owners: usize,
}

impl Allocation {
    pub(crate) fn new<T: ?Sized>(pointer: *const T, bytes: usize) -> Self {
        Self { address: pointer.addr(), bytes: allocation_bytes(bytes) as usize, owners: 1 }
    }

    pub(crate) fn of_page<T: ?Sized>(page: &triomphe::Arc<T>) -> Self {
        Self::new(page.heap_ptr(), size_of::<usize>() + size_of_val(&**page))
    }

    pub(super) fn of_std<T: ?Sized>(value: &Arc<T>) -> Self {
        let counts_bytes = 2 * size_of::<usize>();
        Self::new(Arc::as_ptr(value).wrapping_byte_sub(counts_bytes), counts_bytes + size_of_val(&**value))
    }

    pub(super) fn of_shared<T: ?Sized>(value: &Arc<T>) -> Self {
        Self { owners: Arc::strong_count(value), ..Self::of_std(value) }
    }

    pub(super) fn is_movable(self) -> bool {
        (1..=MOVABLE_BYTES_MAX).contains(&self.bytes)
    }

    /// Yields the slices that the allocation touches, and its bytes in each.
    fn slices(self) -> impl Iterator<Item = (usize, usize)> {
        let end = self.address + self.bytes;
        (self.address / SLICE_BYTES..end.div_ceil(SLICE_BYTES)).map(move |slice| {
            (slice, end.min((slice + 1) * SLICE_BYTES) - self.address.max(slice * SLICE_BYTES))
        })
    }
}

/// The memory that graphs use in each slice. All other memory counts as free.
#[derive(Default)]
pub struct Occupancy {
    used_bytes: FxHashMap<usize, f32>,
}

impl Occupancy {
    pub(super) fn add(&mut self, allocation: Allocation) {
        if allocation.is_movable() {
            for (slice, bytes) in allocation.slices() {
                *self.used_bytes.entry(slice).or_default() += bytes as f32 / allocation.owners as f32;
            }
        }
    }

    pub(super) fn is_sparse(&self, allocation: Allocation) -> bool {
        let is_sparse =
            |(slice, _)| self.used_bytes.get(&slice).is_some_and(|bytes| *bytes as usize <= SPARSE_BYTES_MAX);
        allocation.is_movable() && allocation.slices().any(is_sparse)
    }

    /// Returns the memory that defragmentation could free at most.
    pub fn hole_bytes(&self) -> u64 {
        let used = self.used_bytes.values().map(|bytes| *bytes as usize);
        used.filter(|bytes| *bytes <= SPARSE_BYTES_MAX).map(|bytes| (SLICE_BYTES - bytes) as u64).sum()
    }
}
