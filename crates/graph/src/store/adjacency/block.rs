//! The relationships of one type and one direction at the 32 nodes of a page.
//!
//! The entries of all these nodes are stored in one array (compressed sparse rows). A node with more than
//! `INLINE_MAX` entries has its own [`Group`] instead, which limits what a change has to copy.

use triomphe::{Arc, HeaderSlice};

use super::group::Group;
use crate::store::heap_size::{Allocation, HeapSize, SeenPages};
use crate::store::prefetch::{RefCounted, prefetch};
use crate::store::relocate::{Relocate, Relocator};
use crate::store::slots::rank;
use crate::{Adjacent, TypeId};

/// The number of nodes in a page.
pub(super) const SLOTS: usize = 32;
/// Maximum entries per node in the inline array.
const INLINE_MAX: usize = 32;

#[derive(Clone)]
pub(super) struct Block {
    pub(super) type_id: TypeId,
    /// One bit for each node that has entries.
    present: u32,
    content: Arc<Content>,
}

/// The header and the inline array in one allocation. The array ends with spare capacity.
type Content = HeaderSlice<Header, [Adjacent]>;

#[derive(Clone)]
#[repr(C)]
struct Header {
    /// The entries of the node in slot `i` are `starts[i]..starts[i + 1]` of the inline array.
    starts: [u16; SLOTS + 1],
    /// One bit for each node that has a group.
    grouped: u32,
    /// The groups, in the order of their nodes.
    groups: Vec<Group>,
}

/// The entries of one node.
pub(super) enum Entries<'a> {
    Inline(&'a [Adjacent]),
    Group(&'a Group),
}

impl Header {
    #[inline]
    fn range(&self, slot: usize) -> std::ops::Range<usize> {
        usize::from(self.starts[slot])..usize::from(self.starts[slot + 1])
    }

    #[inline]
    fn group_position(&self, slot: usize) -> usize {
        rank(u64::from(self.grouped), slot)
    }

    fn len(&self) -> usize {
        usize::from(self.starts[SLOTS])
    }
}

/// Returns a capacity of at least `len` that fills an allocator size class. There are four classes per power
/// of two.
fn capacity_for(len: usize) -> usize {
    let fixed_bytes = size_of::<usize>() + size_of::<Header>();
    let bytes = fixed_bytes + len * size_of::<Adjacent>();
    (bytes.next_multiple_of(bytes.next_power_of_two() / 8) - fixed_bytes) / size_of::<Adjacent>()
}

fn allocate(header: Header, entries: &[Adjacent], capacity: usize) -> Arc<Content> {
    if let Some(entries) = entries.get(..capacity) {
        return Arc::from_header_and_slice(header, entries);
    }
    let mut padded = Vec::with_capacity(capacity);
    padded.extend_from_slice(entries);
    padded.resize(capacity, Adjacent::default());
    Arc::from_header_and_slice(header, &padded)
}

/// Shifts the entries starting at `from` to resize the node in `slot` by `change`.
fn shift(content: &mut Content, slot: usize, from: usize, change: i16) {
    content.slice.copy_within(from..content.header.len(), from.wrapping_add_signed(change.into()));
    for start in &mut content.header.starts[slot + 1..] {
        *start = start.wrapping_add_signed(change);
    }
}

impl RefCounted for Block {
    #[inline(always)]
    fn prefetch_count(&self) {
        self.content.prefetch_count();
    }
}

impl Block {
    /// Builds a block from pairs of a slot and an entry, which must be sorted.
    pub(super) fn from_sorted(type_id: TypeId, pairs: impl Iterator<Item = (usize, Adjacent)>) -> Self {
        let mut degrees = [0; SLOTS];
        let mut entries: Vec<_> = pairs.inspect(|(slot, _)| degrees[*slot] += 1).map(|pair| pair.1).collect();
        let mut header = Header { starts: [0; SLOTS + 1], grouped: 0, groups: Vec::new() };
        let (mut present, mut end) = (0, 0);
        for (slot, degree) in degrees.into_iter().enumerate() {
            present |= u32::from(degree > 0) << slot;
            if degree > INLINE_MAX {
                header.groups.push(Group::from_sorted(entries.drain(end..end + degree).as_slice()));
                header.grouped |= 1 << slot;
            } else {
                end += degree;
            }
            header.starts[slot + 1] = end as u16;
        }
        Block { type_id, present, content: allocate(header, &entries, capacity_for(end)) }
    }

    /// Returns the inline array starting at a node's entries.
    #[inline]
    pub(super) fn entries_from(&self, slot: usize) -> &[Adjacent] {
        &self.content.slice[self.content.header.range(slot).start..]
    }

    /// Prefetches everything that an update must copy.
    #[inline]
    pub(super) fn prefetch(&self) {
        prefetch(&*self.content);
    }

    pub(super) fn is_empty(&self) -> bool {
        self.present == 0
    }

    /// Returns the entries of a node, or None if it has none.
    #[inline]
    pub(super) fn entries(&self, slot: usize) -> Option<Entries<'_>> {
        if self.present >> slot & 1 == 0 {
            return None;
        }
        let header = &self.content.header;
        Some(match header.range(slot) {
            range if range.is_empty() => Entries::Group(&header.groups[header.group_position(slot)]),
            range => Entries::Inline(&self.content.slice[range]),
        })
    }

    #[inline]
    pub(super) fn degree(&self, slot: usize) -> u64 {
        match self.entries(slot) {
            None => 0,
            Some(Entries::Inline(entries)) => entries.len() as u64,
            Some(Entries::Group(group)) => group.len(),
        }
    }

    /// Returns the content for writing, with capacity for `additional` entries. Content that is shared or mostly
    /// unused is copied first.
    fn make_mut(&mut self, additional: usize) -> &mut Content {
        let Content { header, slice } = &*self.content;
        let needed = header.len() + additional;
        if !self.content.is_unique() || needed > slice.len() || 4 * (needed + 1) < slice.len() {
            self.content = allocate(header.clone(), slice, capacity_for(needed));
        }
        Arc::get_mut(&mut self.content).unwrap_or_else(|| unreachable!("a new copy has one owner"))
    }

    pub(super) fn insert(&mut self, slot: usize, entry: Adjacent) {
        self.present |= 1 << slot;
        let content = self.make_mut(1);
        let (range, group) = (content.header.range(slot), content.header.group_position(slot));
        if range.len() == INLINE_MAX {
            content.header.groups.insert(group, Group::from_sorted(&content.slice[range.clone()]));
            content.header.grouped |= 1 << slot;
            shift(content, slot, range.end, -(INLINE_MAX as i16));
        }
        if content.header.grouped >> slot & 1 == 1 {
            return content.header.groups[group].insert(entry);
        }
        let at = range.start + content.slice[range].iter().filter(|other| **other < entry).count();
        shift(content, slot, at, 1);
        content.slice[at] = entry;
    }

    /// Removes an entry. Returns false if it was not present.
    pub(super) fn remove(&mut self, slot: usize, entry: Adjacent) -> bool {
        let content = self.make_mut(0);
        let header = &mut content.header;
        if header.grouped >> slot & 1 == 1 {
            let group = header.group_position(slot);
            let is_removed = header.groups[group].remove(entry);
            if header.groups[group].len() == 0 {
                header.groups.remove(group);
                header.grouped &= !(1 << slot);
                self.present &= !(1 << slot);
            }
            return is_removed;
        }
        let range = header.range(slot);
        let Some(at) = range.clone().find(|at| content.slice[*at] == entry) else { return false };
        shift(content, slot, at + 1, -1);
        if range.len() == 1 {
            self.present &= !(1 << slot);
        }
        true
    }
}

impl HeapSize for Block {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.content.heap_bytes(seen)
    }
}

impl HeapSize for Content {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.header.groups.heap_bytes(seen)
    }
}

impl Relocate for Block {
    fn relocated(&self, relocator: &mut Relocator) -> Option<Self> {
        let HeaderSlice { header, slice, .. } = &*self.content;
        let moved = |relocator: &mut Relocator| {
            Some(Header { groups: header.groups.relocated(relocator)?, ..*header })
        };
        let header = relocator.content(Allocation::of_page(&self.content), moved, || header.clone())?;
        Some(Self {
            content: allocate(header, slice, capacity_for(self.content.header.len()).min(slice.len())),
            ..*self
        })
    }
}
