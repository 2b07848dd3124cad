//! A persistent ordered set: a B+-tree whose nodes hold up to `N` items and are shared between versions.
//!
//! Unlike `imbl::OrdSet`, it can be built from sorted items with full leaves, and a search needs neither an owned
//! item nor an allocation.

use triomphe::Arc;

use super::heap_size::{HeapSize, SeenPages};
use super::pages::make_mut;
use super::prefetch::{RefCounted, prefetch, prefetch_counts};
use super::relocate::{Relocate, Relocator};

#[derive(Clone, Default)]
pub(crate) struct SortedSet<T, const N: usize> {
    root: Tree<T, N>,
}

#[derive(Clone, Default)]
enum Tree<T, const N: usize> {
    #[default]
    Empty,
    Leaf(Arc<NodeItems<T, N>>),
    Inner(Arc<InnerNode<T, N>>),
}

impl<T, const N: usize> RefCounted for Tree<T, N> {
    #[inline(always)]
    fn prefetch_count(&self) {
        match self {
            Tree::Empty => {}
            Tree::Leaf(node) => node.prefetch_count(),
            Tree::Inner(inner) => inner.prefetch_count(),
        }
    }
}

struct InnerNode<T, const N: usize> {
    /// `bounds[i]` is above all items of child `i - 1`, and not above any of child `i`. `bounds[0]` is not used.
    bounds: NodeItems<T, N>,
    children: NodeItems<Tree<T, N>, N>,
}

impl<T: Clone, const N: usize> Clone for InnerNode<T, N> {
    fn clone(&self) -> Self {
        prefetch_counts(&self.children.items);
        InnerNode { bounds: self.bounds.clone(), children: self.children.clone() }
    }
}

/// Up to `N` items, stored inline.
#[derive(Clone)]
#[repr(C)]
struct NodeItems<T, const N: usize> {
    len: usize,
    items: [T; N],
}

impl<T: Default, const N: usize> NodeItems<T, N> {
    /// Takes up to `N` items from an iterator.
    fn new(items: impl IntoIterator<Item = T>) -> Self {
        let mut node = NodeItems { len: 0, items: std::array::from_fn(|_| T::default()) };
        items.into_iter().take(N).for_each(|item| node.insert(node.len, item));
        node
    }

    fn all(&self) -> &[T] {
        &self.items[..self.len]
    }

    fn insert(&mut self, at: usize, item: T) {
        self.items[at..=self.len].rotate_right(1);
        self.items[at] = item;
        self.len += 1;
    }

    /// Inserts an item. A full node is split, and its right part is returned. At the end of the whole set, the left
    /// part stays full, because keys often ascend.
    fn insert_or_split(&mut self, at: usize, item: T, is_last: bool) -> Option<Self> {
        if self.len < N {
            self.insert(at, item);
            return None;
        }
        self.len = if is_last && at == N { N } else { N / 2 };
        let mut right = NodeItems::new(self.items[self.len..].iter_mut().map(std::mem::take));
        match at.checked_sub(self.len) {
            Some(at) => right.insert(at, item),
            None => self.insert(at, item),
        }
        Some(right)
    }

    fn remove(&mut self, at: usize) {
        self.items[at] = T::default();
        self.items[at..self.len].rotate_left(1);
        self.len -= 1;
    }
}

/// Counts the items at the start for which `is_before` is true.
#[inline]
fn count_before<T>(items: &[T], is_before: impl Fn(&T) -> bool) -> usize {
    if std::mem::needs_drop::<T>() {
        return items.partition_point(is_before);
    }
    // Numbers are cheap to compare. Unlike in a binary search, these comparisons are independent, so their
    // cache misses overlap.
    let skipped = 8 * items.as_chunks::<8>().0.iter().filter(|chunk| is_before(&chunk[7])).count();
    skipped + items[skipped..].iter().take(7).filter(|item| is_before(item)).count()
}

/// Like `count_before`, but at the right edge of the tree it tries the last item first, because keys often
/// ascend.
#[inline]
fn insertion_point<T>(items: &[T], is_last: bool, is_before: impl Fn(&T) -> bool) -> usize {
    if is_last && items.last().is_some_and(&is_before) { items.len() } else { count_before(items, is_before) }
}

impl<T: Ord + Clone + Default, const N: usize> InnerNode<T, N> {
    /// Drops a child that is empty, and merges a leaf with its neighbor if both together are at most three
    /// quarters full.
    fn compact_child(&mut self, at: usize) {
        let right = at.max(1);
        let removed = if matches!(self.children.items[at], Tree::Empty) {
            at
        } else if let [Tree::Leaf(lhs), Tree::Leaf(rhs)] = &mut self.children.items[right - 1..=right]
            && lhs.len + rhs.len <= N * 3 / 4
        {
            *lhs = Arc::new(NodeItems::new(lhs.all().iter().chain(rhs.all()).cloned()));
            right
        } else {
            return;
        };
        self.bounds.remove(removed);
        self.children.remove(removed);
    }
}

impl<T: Ord + Clone + Default, const N: usize> Tree<T, N> {
    /// Returns a leaf with its lower bound.
    fn leaf(node: NodeItems<T, N>) -> (T, Self) {
        (node.items[0].clone(), Tree::Leaf(Arc::new(node)))
    }

    /// Returns an inner node with its lower bound.
    fn inner(bounds: NodeItems<T, N>, children: NodeItems<Self, N>) -> (T, Self) {
        (bounds.items[0].clone(), Tree::Inner(Arc::new(InnerNode { bounds, children })))
    }

    /// Returns the new right neighbor with its lower bound if the node was split.
    fn insert(&mut self, item: T, is_last: bool) -> Option<(T, Self)> {
        match self {
            Tree::Empty => {
                *self = Tree::Leaf(Arc::new(NodeItems::new([item])));
                None
            }
            Tree::Leaf(node) => {
                let at = insertion_point(node.all(), is_last, |other| *other < item);
                assert!(node.all().get(at) != Some(&item), "an entry was added to an index twice");
                make_mut(node).insert_or_split(at, item, is_last).map(Self::leaf)
            }
            Tree::Inner(inner) => {
                let InnerNode { bounds, children } = make_mut(inner);
                let at = insertion_point(&bounds.all()[1..], is_last, |bound| *bound <= item);
                let (bound, child) = children.items[at].insert(item, is_last && at + 1 == bounds.len)?;
                let bounds = bounds.insert_or_split(at + 1, bound, is_last);
                let children = children.insert_or_split(at + 1, child, is_last);
                Some(Self::inner(bounds?, children?))
            }
        }
    }

    fn remove(&mut self, item: &T) -> bool {
        let remaining = match self {
            Tree::Empty => return false,
            Tree::Leaf(node) => {
                let Ok(at) = node.all().binary_search(item) else { return false };
                make_mut(node).remove(at);
                node.len
            }
            Tree::Inner(inner) => {
                let inner = make_mut(inner);
                let at = count_before(&inner.bounds.all()[1..], |bound| bound <= item);
                if !inner.children.items[at].remove(item) {
                    return false;
                }
                inner.compact_child(at);
                inner.children.len
            }
        };
        if remaining == 0 {
            *self = Tree::Empty;
        }
        true
    }

    /// Yields the items for which `is_before` is true, in descending order.
    fn before<'t>(&'t self, is_before: &'t dyn Fn(&T) -> bool) -> Box<dyn Iterator<Item = &'t T> + 't> {
        match self {
            Tree::Empty => Box::new(std::iter::empty()),
            Tree::Leaf(node) => Box::new(node.all()[..count_before(node.all(), is_before)].iter().rev()),
            Tree::Inner(inner) => {
                let children = &inner.children.all()[..=count_before(&inner.bounds.all()[1..], is_before)];
                Box::new(children.iter().rev().flat_map(move |child| child.before(is_before)))
            }
        }
    }

    /// Returns the last leaf for whose bound `is_before` is true, and the bound of the next leaf.
    #[inline]
    fn descend(&self, is_before: impl Fn(&T) -> bool) -> (&[T], Option<&T>) {
        let (mut tree, mut next) = (self, None);
        while let Tree::Inner(inner) = tree {
            let bounds = &inner.bounds.all()[1..];
            let at = count_before(bounds, &is_before);
            (tree, next) = (&inner.children.items[at], bounds.get(at).or(next));
        }
        (if let Tree::Leaf(node) = tree { node.all() } else { &[] }, next)
    }
}

impl<T: Ord + Clone + Default, const N: usize> SortedSet<T, N> {
    /// Builds a set from items in strictly ascending order.
    pub(crate) fn from_sorted(items: impl IntoIterator<Item = T>) -> Self {
        let (mut items, mut level) = (items.into_iter().peekable(), Vec::new());
        while items.peek().is_some() {
            level.push(Tree::leaf(NodeItems::new(&mut items)));
        }
        while level.len() > 1 {
            let parents = level.chunks(N).map(|all| {
                Tree::inner(
                    NodeItems::new(all.iter().map(|entry| entry.0.clone())),
                    NodeItems::new(all.iter().map(|entry| entry.1.clone())),
                )
            });
            level = parents.collect();
        }
        SortedSet { root: level.pop().map(|(_, root)| root).unwrap_or_default() }
    }

    /// # Panics
    /// If the item is already in the set.
    pub(crate) fn insert(&mut self, item: T) {
        if let Some((bound, right)) = self.root.insert(item, true) {
            let children = NodeItems::new([std::mem::take(&mut self.root), right]);
            self.root = Tree::inner(NodeItems::new([T::default(), bound]), children).1;
        }
    }

    /// Removes an item. Returns false if it was not present.
    pub(crate) fn remove(&mut self, item: &T) -> bool {
        self.root.remove(item)
    }

    pub(crate) fn last(&self) -> Option<&T> {
        let mut tree = &self.root;
        while let Tree::Inner(inner) = tree {
            tree = inner.children.all().last()?;
        }
        if let Tree::Leaf(node) = tree { node.all().last() } else { None }
    }

    /// Yields the items in descending order, from the last one for which `is_before` is true.
    pub(crate) fn before<'t>(&'t self, is_before: &'t dyn Fn(&T) -> bool) -> impl Iterator<Item = &'t T> {
        self.root.before(is_before)
    }

    /// Yields the items in ascending order, from the first one for which `is_before` is false.
    #[inline]
    pub(crate) fn after(&self, is_before: impl Fn(&T) -> bool) -> Items<'_, T, N> {
        let (leaf, next) = self.root.descend(&is_before);
        Items { root: &self.root, leaf: &leaf[count_before(leaf, is_before)..], next }
    }

    /// Searches many keys in lockstep, one level of the tree at a time, so that their cache misses overlap.
    /// Yields the first item that is not before each key, unless that item is in another leaf.
    pub(crate) fn prefetch<'s, K>(
        &'s self,
        keys: &'s [K],
        is_before: impl Fn(&T, &K) -> bool,
    ) -> impl Iterator<Item = &'s T> {
        let mut trees = vec![&self.root; keys.len()];
        // All leaves have the same depth.
        while let Some(Tree::Inner(_)) = trees.first() {
            for (tree, key) in trees.iter_mut().zip(keys) {
                let Tree::Inner(inner) = tree else { continue };
                *tree = &inner.children.items
                    [count_before(&inner.bounds.all()[1..], |bound| is_before(bound, key))];
                match tree {
                    Tree::Empty => {}
                    Tree::Leaf(node) => prefetch(&**node),
                    Tree::Inner(inner) => prefetch(&**inner),
                }
            }
        }
        trees.into_iter().zip(keys).filter_map(move |(tree, key)| {
            let Tree::Leaf(node) = tree else { return None };
            node.all().get(count_before(node.all(), |item| is_before(item, key)))
        })
    }
}

pub(crate) struct Items<'a, T, const N: usize> {
    root: &'a Tree<T, N>,
    /// The rest of the current leaf.
    leaf: &'a [T],
    /// The bound of the next leaf.
    next: Option<&'a T>,
}

impl<'a, T: Ord + Clone + Default, const N: usize> Iterator for Items<'a, T, N> {
    type Item = &'a T;

    #[inline]
    fn next(&mut self) -> Option<&'a T> {
        if self.leaf.is_empty() {
            let next = self.next?;
            (self.leaf, self.next) = self.root.descend(|bound| bound <= next);
        }
        self.leaf.split_off_first()
    }
}

impl<T: HeapSize, const N: usize> HeapSize for SortedSet<T, N> {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.root.heap_bytes(seen)
    }
}

impl<T: HeapSize, const N: usize> HeapSize for Tree<T, N> {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        match self {
            Tree::Empty => 0,
            Tree::Leaf(items) => items.heap_bytes(seen),
            Tree::Inner(inner) => inner.heap_bytes(seen),
        }
    }
}

impl<T: HeapSize, const N: usize> HeapSize for InnerNode<T, N> {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.bounds.heap_bytes(seen) + self.children.heap_bytes(seen)
    }
}

impl<T: HeapSize, const N: usize> HeapSize for NodeItems<T, N> {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.items[..self.len].heap_bytes(seen)
    }
}

impl<T: Relocate + Default, const N: usize> Relocate for SortedSet<T, N> {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        Some(Self { root: self.root.relocated(relocator)? })
    }
}

impl<T: Relocate + Default, const N: usize> Relocate for Tree<T, N> {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        match self {
            Self::Leaf(items) => items.relocated(relocator).map(Self::Leaf),
            Self::Inner(inner) => inner.relocated(relocator).map(Self::Inner),
            Self::Empty => None,
        }
    }
}

impl<T: Relocate + Default, const N: usize> Relocate for InnerNode<T, N> {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        let (mut bounds, mut children) = (None, None);
        relocator.each(2, |relocator, at| match at {
            0 => bounds = self.bounds.relocated(relocator),
            _ => children = self.children.relocated(relocator),
        });
        (bounds.is_some() || children.is_some()).then(|| InnerNode {
            bounds: bounds.unwrap_or_else(|| self.bounds.clone()),
            children: children.unwrap_or_else(|| self.children.clone()),
        })
    }
}

impl<T: Relocate + Default, const N: usize> Relocate for NodeItems<T, N> {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        relocator.items(self.all()).map(NodeItems::new)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    fn check<const N: usize>(mut model: BTreeSet<u16>, runs: &[(u16, u16, bool)]) {
        let mut set = SortedSet::<u16, N>::from_sorted(model.iter().copied());
        for &(from, count, is_insert) in runs {
            let (old, old_model) = (set.clone(), model.clone());
            for item in from..from + count {
                if !is_insert {
                    assert_eq!(set.remove(&item), model.remove(&item));
                } else if model.insert(item) {
                    set.insert(item);
                }
            }
            assert!(set.after(|item| *item < from).eq(model.range(from..)));
            let keys = [from, from + count, 0];
            let expected: Vec<_> = keys.iter().filter_map(|key| model.range(key..).next()).collect();
            assert!(set.prefetch(&keys, |item, key| item < key).all(|item| expected.contains(&item)));
            assert!(old.after(|_| false).eq(&old_model));
        }
        assert!(model.iter().all(|item| set.remove(item)) && matches!(set.root, Tree::Empty));
    }

    proptest! {
        #[test]
        fn every_version_agrees_with_a_btree_set(
            first in prop::collection::btree_set(0..600_u16, 0..300),
            runs in prop::collection::vec((0..700_u16, 1..60_u16, any::<bool>()), 0..80),
        ) {
            check::<4>(first.clone(), &runs);
            check::<19>(first, &runs);
        }
    }
}
