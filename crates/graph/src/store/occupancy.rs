//! Counts how much of each page of the allocator is in use. mimalloc cannot report that for pages of other threads.

use rustc_hash::FxHashMap;

use super::heap_size::Allocation;

/// The size and alignment of mimalloc's small pages. Larger pages consist of several such slices.
const SLICE_BYTES: usize = 64 << 10;
/// Larger allocations are in pages of several slices.
const SMALL_BYTES_MAX: usize = 10 << 10;
/// mimalloc reuses a page once an eighth of it is free, so a fuller one could not be improved.
const SPARSE_BYTES_MAX: usize = SLICE_BYTES / 100 * 80;
/// Larger allocations have pages of their own.
const MOVABLE_BYTES_MAX: usize = 64 << 10;
/// The size of an entry of the forwarding table in a half-full node.
const FORWARDING_ENTRY_BYTES: usize = 64;

impl Allocation {
    pub(super) fn is_movable(self) -> bool {
        (1..=MOVABLE_BYTES_MAX).contains(&self.bytes)
    }

    /// Yields the slices that the allocation keeps resident, and its bytes in each. In a larger page, these
    /// include the slices of its neighbors.
    fn slices(self) -> impl Iterator<Item = (usize, usize)> {
        let (start, end) = (self.address, self.address + self.bytes);
        let margin = if self.bytes > SMALL_BYTES_MAX { self.bytes } else { 0 };
        (start.saturating_sub(margin) / SLICE_BYTES..(end + margin).div_ceil(SLICE_BYTES)).map(move |slice| {
            (slice, end.min((slice + 1) * SLICE_BYTES).saturating_sub(start.max(slice * SLICE_BYTES)))
        })
    }
}

/// The sizes are fractional, because each owner of a value adds its share.
#[derive(Clone, Copy, Default)]
struct Slice {
    used_bytes: f32,
    /// The memory that it takes to move the values with several owners.
    forwarding_bytes: f32,
    /// Whether those are moved too.
    is_drained: bool,
}

impl Slice {
    fn is_sparse(&self) -> bool {
        self.used_bytes as usize <= SPARSE_BYTES_MAX
    }

    fn hole_bytes(&self) -> u64 {
        SLICE_BYTES.saturating_sub(self.used_bytes as usize) as u64
    }
}

/// The memory that graphs use in each slice. All other memory counts as free.
#[derive(Default)]
pub struct Occupancy {
    slices: FxHashMap<usize, Slice>,
}

impl Occupancy {
    pub(super) fn add(&mut self, allocation: Allocation, owners: usize) {
        if !allocation.is_movable() {
            return;
        }
        for (number, bytes) in allocation.slices() {
            let (slice, share) = (self.slices.entry(number).or_default(), bytes as f32 / owners as f32);
            slice.used_bytes += share;
            if owners > 1 {
                slice.forwarding_bytes +=
                    share * (1.0 + FORWARDING_ENTRY_BYTES as f32 / allocation.bytes as f32);
            }
        }
    }

    /// Chooses the slices out of which values with several owners are moved, the emptiest first.
    ///
    /// Such a value is freed only when its last owner is visited. If all were copied, they would merely fill each
    /// other's holes.
    pub fn choose_drained_slices(&mut self, forwarding_bytes_max: u64) {
        let mut sparse: Vec<_> = self
            .slices
            .values_mut()
            .filter(|slice| slice.is_sparse() && slice.forwarding_bytes > 0.0)
            .collect();
        sparse.sort_unstable_by(|a, b| a.used_bytes.total_cmp(&b.used_bytes));
        let hole_bytes: u64 = sparse.iter().map(|slice| slice.hole_bytes()).sum();
        let (mut moved_bytes, mut forwarding_bytes) = (0, 0);
        for slice in sparse {
            forwarding_bytes += slice.forwarding_bytes as u64;
            slice.is_drained = forwarding_bytes <= forwarding_bytes_max && moved_bytes < hole_bytes / 2;
            moved_bytes += slice.used_bytes as u64;
        }
    }

    pub(super) fn should_move(&self, allocation: Allocation, owners: usize) -> bool {
        let is_source = |slice: &Slice| if owners > 1 { slice.is_drained } else { slice.is_sparse() };
        allocation.is_movable()
            && allocation.slices().any(|(number, _)| self.slices.get(&number).is_some_and(is_source))
    }

    /// Returns the memory that defragmentation could free at most.
    pub fn hole_bytes(&self) -> u64 {
        self.slices.values().filter(|slice| slice.is_sparse()).map(Slice::hole_bytes).sum()
    }
}
