//! A sparse persistent vector: a radix tree whose nodes are shared between versions.
//!
//! Cloning the vector increments one reference count. A change copies the tree nodes on the path to one leaf,
//! except those that belong to this version alone, which are changed in place: a draft that changes the same
//! leaf a thousand times copies it once. Copying an inner node costs one atomic increment per child, which is
//! why the fan-out is small. A leaf is created when one of its items is written for the first time;
//! its other items are then `T::default()`.

use triomphe::Arc;

use super::prefetch::{Counted, prefetch_counts};

/// Each level of the tree uses this many bits of an index.
const BITS: u32 = 5;
const FAN_OUT: usize = 1 << BITS;

#[derive(Clone, Default)]
enum PageTree<T: Counted> {
    #[default]
    Empty,
    Leaf(Arc<Items<T>>),
    Inner(Arc<Items<PageTree<T>>>),
}

impl<T: Counted> Counted for PageTree<T> {
    #[inline(always)]
    fn prefetch_count(&self) {
        match self {
            PageTree::Empty => {}
            PageTree::Leaf(items) => items.prefetch_count(),
            PageTree::Inner(children) => children.prefetch_count(),
        }
    }
}

/// The content of a tree node. It prefetches all reference counts before it changes any.
#[derive(Default)]
struct Items<T: Counted>([T; FAN_OUT]);

impl<T: Counted + Clone> Clone for Items<T> {
    #[inline]
    fn clone(&self) -> Self {
        prefetch_counts(&self.0);
        Items(self.0.clone())
    }
}

impl<T: Counted> Drop for Items<T> {
    #[inline]
    fn drop(&mut self) {
        prefetch_counts(&self.0);
    }
}

/// The vector. The tree grows higher with the largest index that was written, which must be below 2^60.
#[derive(Clone, Default)]
pub(crate) struct Pages<T: Counted> {
    root: PageTree<T>,
    /// The number of bits of an index that the levels below the root use.
    shift: u32,
}

/// Returns a slice for writing. A slice that another version shares is copied first.
#[inline]
pub(crate) fn own_slice<T: Clone + Counted>(slice: &mut Arc<[T]>) -> &mut [T] {
    if !slice.is_unique() {
        prefetch_counts(slice);
        *slice = slice.iter().cloned().collect();
    }
    Arc::get_mut(slice).unwrap_or_else(|| unreachable!("a new copy has one owner"))
}

/// Does the same as `Arc::make_mut`, but keeps the code that copies out of the caller's loop.
#[inline(always)]
pub(crate) fn own<T: Clone>(shared: &mut Arc<T>) -> &mut T {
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

impl<T: Clone + Default + Counted> PageTree<T> {
    #[cold]
    fn new(shift: u32) -> Self {
        if shift == 0 { PageTree::Leaf(Arc::default()) } else { PageTree::Inner(Arc::default()) }
    }

    /// Does the work of [`Pages::find_from`] in a subtree whose first index is `base`.
    fn find<R>(
        &self,
        shift: u32,
        base: u64,
        from: u64,
        visit: &mut impl FnMut(u64, &T) -> Option<R>,
    ) -> Option<R> {
        let mut slots = (from.saturating_sub(base) >> shift)..FAN_OUT as u64;
        match self {
            PageTree::Empty => None,
            PageTree::Leaf(items) => slots.find_map(|slot| visit(base + slot, &items.0[slot as usize])),
            PageTree::Inner(children) => slots.find_map(|slot| {
                children.0[slot as usize].find(shift - BITS, base + (slot << shift), from, visit)
            }),
        }
    }
}

impl<T: Clone + Default + Counted> Pages<T> {
    /// Returns the item at `index`, or None if its leaf does not exist.
    #[inline(always)]
    pub(crate) fn get(&self, index: u64) -> Option<&T> {
        let (mut tree, mut shift) = (&self.root, self.shift);
        if index >> shift >= FAN_OUT as u64 {
            return None;
        }
        while let PageTree::Inner(children) = tree {
            tree = &children.0[(index >> shift) as usize % FAN_OUT];
            shift -= BITS;
        }
        if let PageTree::Leaf(items) = tree { Some(&items.0[index as usize % FAN_OUT]) } else { None }
    }

    /// Returns the item at `index` for writing. Creates its leaf if it does not exist.
    #[inline]
    pub(crate) fn get_mut(&mut self, index: u64) -> &mut T {
        while index >> self.shift >= FAN_OUT as u64 {
            self.grow();
        }
        let (mut tree, mut shift) = (&mut self.root, self.shift);
        loop {
            match tree {
                PageTree::Empty => *tree = PageTree::new(shift),
                PageTree::Leaf(items) => return &mut own(items).0[index as usize % FAN_OUT],
                PageTree::Inner(children) => {
                    tree = &mut own(children).0[(index >> shift) as usize % FAN_OUT];
                    shift -= BITS;
                }
            }
        }
    }

    #[cold]
    fn grow(&mut self) {
        if !matches!(self.root, PageTree::Empty) {
            let mut children = Items::default();
            children.0[0] = std::mem::take(&mut self.root);
            self.root = PageTree::Inner(Arc::new(children));
        }
        self.shift += BITS;
    }

    /// Visits the items from the index `from` on until `visit` returns a result. Skips leaves that do not exist.
    pub(crate) fn find_from<R>(&self, from: u64, mut visit: impl FnMut(u64, &T) -> Option<R>) -> Option<R> {
        self.root.find(self.shift, 0, from, &mut visit)
    }

    /// Visits every item of every leaf that exists, in order.
    pub(crate) fn for_each(&self, mut visit: impl FnMut(u64, &T)) {
        self.find_from(0, |index, item| {
            visit(index, item);
            None::<()>
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_version_keeps_what_it_had() {
        let mut pages = Pages::<u64>::default();
        for i in 0..100_000 {
            *pages.get_mut(i) = i + 1;
        }
        let old = pages.clone();
        for i in (0..100_000).step_by(7) {
            *pages.get_mut(i) = 0;
        }
        for i in 0..100_000 {
            assert_eq!(old.get(i), Some(&(i + 1)));
            assert_eq!(pages.get(i), Some(&if i % 7 == 0 { 0 } else { i + 1 }));
        }
    }

    #[test]
    fn what_was_never_written_is_absent_and_searches_skip_it() {
        let mut pages = Pages::<u64>::default();
        *pages.get_mut(5_000_000) = 9;
        assert_eq!(pages.get(0), None);
        assert_eq!(pages.get(u64::MAX), None);
        assert_eq!(pages.find_from(0, |i, v| (*v != 0).then_some((i, *v))), Some((5_000_000, 9)));
        assert_eq!(pages.find_from(5_000_001, |i, v| (*v != 0).then_some((i, *v))), None);
        let mut seen = Vec::new();
        pages.for_each(|i, v| {
            if *v != 0 {
                seen.push(i)
            }
        });
        assert_eq!(seen, [5_000_000]);
    }
}
