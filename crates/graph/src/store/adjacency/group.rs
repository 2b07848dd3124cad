//! The relationships of one type and direction at a high-degree node.
//!
//! A group is one shared slice of exact size. With more than `SMALL_MAX` entries it becomes a persistent
//! B+-tree of chunks, so that an insert at a node with a million relationships copies only one chunk and the
//! path to it. Because the entries are sorted, a removal costs no more than an insertion.

use std::sync::Arc;

use crate::Adjacent;
use crate::store::heap_size::{HeapSize, SeenPages};
use crate::store::relocate::{Relocate, Relocator};

/// A group with at most this many entries is one slice.
const SMALL_MAX: usize = 256;
/// A chunk of a tree with more entries than this is split.
const CHUNK_MAX: usize = 128;
/// A tree node with more branches than this is split.
const FAN_OUT_MAX: usize = 64;

/// The relationships of one type.
#[derive(Clone)]
pub(super) enum Group {
    Small(Arc<[Adjacent]>),
    Large(GroupTree),
}

impl Group {
    pub(super) fn from_sorted(entries: &[Adjacent]) -> Self {
        if entries.len() <= SMALL_MAX {
            Group::Small(entries.into())
        } else {
            Group::Large(GroupTree::from_sorted(entries))
        }
    }

    /// Returns the slice to which `entry` belongs, and the first entry of the next slice if there is one.
    #[inline]
    pub(super) fn chunk_at(&self, entry: Adjacent) -> (&[Adjacent], Option<Adjacent>) {
        match self {
            Group::Small(entries) => (entries, None),
            Group::Large(tree) => tree.chunk_at(entry),
        }
    }

    #[inline]
    pub(super) fn len(&self) -> u64 {
        match self {
            Group::Small(entries) => entries.len() as u64,
            Group::Large(tree) => tree.len,
        }
    }

    pub(super) fn insert(&mut self, entry: Adjacent) {
        match self {
            Group::Small(entries) if entries.len() < SMALL_MAX => *entries = with_entry(entries, entry),
            Group::Small(entries) => {
                let mut tree = GroupTree::from_sorted(entries);
                tree.insert(entry);
                *self = Group::Large(tree);
            }
            Group::Large(tree) => tree.insert(entry),
        }
    }

    pub(super) fn remove(&mut self, entry: Adjacent) -> bool {
        match self {
            Group::Small(entries) => without_entry(entries, entry).map(|rest| *entries = rest).is_some(),
            Group::Large(tree) => tree.remove(entry),
        }
    }
}

fn with_entry(entries: &[Adjacent], entry: Adjacent) -> Arc<[Adjacent]> {
    let at = entries.partition_point(|e| *e < entry);
    entries[..at].iter().copied().chain([entry]).chain(entries[at..].iter().copied()).collect()
}

fn without_entry(entries: &[Adjacent], entry: Adjacent) -> Option<Arc<[Adjacent]>> {
    let at = entries.binary_search(&entry).ok()?;
    Some(entries[..at].iter().chain(&entries[at + 1..]).copied().collect())
}

/// A B+-tree of chunks. A removal does not rebalance the tree: it drops a chunk that has become empty, and
/// does not merge chunks that are nearly empty.
#[derive(Clone)]
pub(super) struct GroupTree {
    root: Arc<Vec<Branch>>,
    len: u64,
}

#[derive(Clone)]
pub(super) struct Branch {
    /// The smallest entry in this branch.
    first: Adjacent,
    child: Child,
}

#[derive(Clone)]
enum Child {
    Chunk(Arc<Vec<Adjacent>>),
    Branches(Arc<Vec<Branch>>),
}

impl GroupTree {
    fn from_sorted(entries: &[Adjacent]) -> Self {
        let leaf =
            |chunk: &[Adjacent]| Branch { first: chunk[0], child: Child::Chunk(Arc::new(chunk.to_vec())) };
        let inner =
            |all: &[Branch]| Branch { first: all[0].first, child: Child::Branches(Arc::new(all.to_vec())) };
        let mut root: Vec<_> = entries.chunks(CHUNK_MAX).map(leaf).collect();
        while root.len() > FAN_OUT_MAX {
            root = root.chunks(FAN_OUT_MAX).map(inner).collect();
        }
        GroupTree { root: Arc::new(root), len: entries.len() as u64 }
    }

    fn chunk_at(&self, entry: Adjacent) -> (&[Adjacent], Option<Adjacent>) {
        let (mut branches, mut next) = (&self.root, None);
        loop {
            let at = branch_for(branches, entry);
            next = branches.get(at + 1).map(|branch| branch.first).or(next);
            match &branches[at].child {
                Child::Chunk(entries) => return (entries, next),
                Child::Branches(children) => branches = children,
            }
        }
    }

    fn insert(&mut self, entry: Adjacent) {
        let root = Arc::make_mut(&mut self.root);
        insert_into(root, entry);
        if root.len() > FAN_OUT_MAX {
            let right = root.split_off(root.len() / 2);
            let left = std::mem::take(root);
            *root = [left, right]
                .into_iter()
                .map(|half| Branch { first: half[0].first, child: Child::Branches(Arc::new(half)) })
                .collect();
        }
        self.len += 1;
    }

    fn remove(&mut self, entry: Adjacent) -> bool {
        let removed = remove_from(Arc::make_mut(&mut self.root), entry);
        self.len -= u64::from(removed);
        removed
    }
}

fn branch_for(branches: &[Branch], entry: Adjacent) -> usize {
    branches.partition_point(|branch| branch.first <= entry).saturating_sub(1)
}

fn insert_into(branches: &mut Vec<Branch>, entry: Adjacent) {
    if branches.is_empty() {
        branches.push(Branch { first: entry, child: Child::Chunk(Arc::new(vec![entry])) });
        return;
    }
    let at = branch_for(branches, entry);
    let branch = &mut branches[at];
    branch.first = branch.first.min(entry);
    let split = match &mut branch.child {
        Child::Chunk(chunk) => {
            let chunk = Arc::make_mut(chunk);
            let position = chunk.partition_point(|e| *e < entry);
            // Ids grow, so most inserts go to the end of a chunk. A chunk that overflows there stays full and
            // the new entry starts the next chunk; any other chunk that overflows is split in half.
            let split_at = if position == chunk.len() { chunk.len() } else { chunk.len() / 2 };
            if chunk.len() == chunk.capacity() {
                chunk.reserve_exact(16 - chunk.len() % 16); // Doubling would leave much of the memory unused.
            }
            chunk.insert(position, entry);
            (chunk.len() > CHUNK_MAX).then(|| {
                let right = chunk.split_off(split_at);
                *chunk = chunk.to_vec(); // Frees the spare capacity.
                Branch { first: right[0], child: Child::Chunk(Arc::new(right)) }
            })
        }
        Child::Branches(children) => {
            let children = Arc::make_mut(children);
            insert_into(children, entry);
            (children.len() > FAN_OUT_MAX).then(|| {
                let right = children.split_off(children.len() / 2);
                Branch { first: right[0].first, child: Child::Branches(Arc::new(right)) }
            })
        }
    };
    if let Some(right) = split {
        branches.insert(at + 1, right);
    }
}

fn remove_from(branches: &mut Vec<Branch>, entry: Adjacent) -> bool {
    if branches.is_empty() {
        return false;
    }
    let at = branch_for(branches, entry);
    let (removed, first) = match &mut branches[at].child {
        Child::Chunk(chunk) => match chunk.binary_search(&entry) {
            Ok(position) => {
                let chunk = Arc::make_mut(chunk);
                chunk.remove(position);
                if 4 * chunk.len() <= chunk.capacity() {
                    chunk.shrink_to_fit();
                }
                (true, chunk.first().copied())
            }
            Err(_) => return false,
        },
        Child::Branches(children) => {
            let children = Arc::make_mut(children);
            (remove_from(children, entry), children.first().map(|branch| branch.first))
        }
    };
    match first {
        Some(first) => branches[at].first = first,
        None => {
            branches.remove(at);
        }
    }
    removed
}

impl HeapSize for Group {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        match self {
            Group::Small(entries) => entries.heap_bytes(seen),
            Group::Large(tree) => tree.root.heap_bytes(seen),
        }
    }
}

impl HeapSize for Branch {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        match &self.child {
            Child::Chunk(entries) => entries.heap_bytes(seen),
            Child::Branches(branches) => branches.heap_bytes(seen),
        }
    }
}

impl Relocate for Group {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        match self {
            Self::Small(entries) => entries.relocated(relocator).map(Self::Small),
            Self::Large(tree) => tree.relocated(relocator).map(Self::Large),
        }
    }
}

impl Relocate for GroupTree {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        Some(Self { root: self.root.relocated(relocator)?, ..*self })
    }
}

impl Relocate for Branch {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        Some(Self { child: self.child.relocated(relocator)?, ..*self })
    }
}

impl Relocate for Child {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        match self {
            Self::Chunk(entries) => entries.relocated(relocator).map(Self::Chunk),
            Self::Branches(branches) => branches.relocated(relocator).map(Self::Branches),
        }
    }
}
