//! Counts how much of each page of the allocator is in use. mimalloc cannot report that for pages of other threads.

use rustc_hash::FxHashMap;

use super::heap_size::Allocation;

/// The size and alignment of mimalloc's small pages. Larger pages consist of several such slices.
const SLICE_BYTES: usize = 64 << 10;
/// Larger allocations are in medium pages, which start at any slice.
const SMALL_BYTES_MAX: usize = 10 << 10;
const SLICES_PER_MEDIUM_PAGE: usize = 8;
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

    fn is_medium(self) -> bool {
        self.bytes > SMALL_BYTES_MAX
    }

    /// Yields the slices that the allocation keeps resident, and its bytes in each. In a larger page, these
    /// include the slices of its neighbors.
    fn slices(self) -> impl Iterator<Item = (usize, usize)> {
        let (start, end) = (self.address, self.address + self.bytes);
        let margin = if self.is_medium() { self.bytes } else { 0 };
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
    has_medium_allocation: bool,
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
        if allocation.is_medium() {
            self.add_gaps_around(allocation.address / SLICE_BYTES);
        }
    }

    /// Adds the empty slices up to the nearest other medium allocations, which are probably in the same page.
    fn add_gaps_around(&mut self, number: usize) {
        if std::mem::replace(&mut self.slices.entry(number).or_default().has_medium_allocation, true) {
            return;
        }
        let near = number.saturating_sub(SLICES_PER_MEDIUM_PAGE - 1)..number + SLICES_PER_MEDIUM_PAGE;
        let mut used = near.filter(|at| self.slices.get(at).is_some_and(|slice| slice.has_medium_allocation));
        let (first, last) = (used.next().unwrap_or(number), used.next_back().unwrap_or(number));
        (first..last).for_each(|gap| _ = self.slices.entry(gap).or_default());
    }

    /// Returns whether the page around a medium allocation is sparse, even if its own slices are full.
    fn is_in_sparse_page(&self, allocation: Allocation) -> bool {
        let (number, reach) = (allocation.address / SLICE_BYTES, SLICES_PER_MEDIUM_PAGE / 2);
        let near = (number.saturating_sub(reach)..=number + reach).filter_map(|at| self.slices.get(&at));
        near.map(|slice| slice.used_bytes - SPARSE_BYTES_MAX as f32).sum::<f32>() < 0.0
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
            && (allocation.slices().any(|(number, _)| self.slices.get(&number).is_some_and(is_source))
                || owners == 1 && allocation.is_medium() && self.is_in_sparse_page(allocation))
    }

    /// Returns the memory that defragmentation could free at most.
    pub fn hole_bytes(&self) -> u64 {
        self.slices.values().filter(|slice| slice.is_sparse()).map(Slice::hole_bytes).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_of_medium_allocations_keep_the_gaps_between_them() {
        const BYTES: usize = 16 << 10;
        let blocks = |run: usize| {
            let used = (0..960).filter(move |block| (block / run).is_multiple_of(2));
            used.map(|block| Allocation { address: (1 << 30) + block * BYTES, bytes: BYTES })
        };
        for (run, is_fragmented) in [(16, true), (960, false)] {
            let mut occupancy = Occupancy::default();
            blocks(run).for_each(|block| occupancy.add(block, 1));
            let moved = blocks(run).filter(|block| occupancy.should_move(*block, 1)).count();
            assert_eq!(occupancy.hole_bytes() > 450 * BYTES as u64, is_fragmented);
            assert!(if is_fragmented { moved > 450 } else { moved < 20 }, "{moved}");
        }
    }
}
