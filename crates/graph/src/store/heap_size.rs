//! Measures the memory of a graph by visiting its allocations.

use std::sync::Arc;

use crate::{FloatList, Value};

/// The pages that have been counted, and that another version of the graph may reach as well.
#[derive(Default)]
pub(crate) struct SeenPages {
    addresses: rustc_hash::FxHashSet<usize>,
    is_below_root: bool,
}

pub(crate) trait HeapSize {
    /// Returns the memory behind this value's pointers, as the allocator rounds it.
    fn heap_bytes(&self, _seen: &mut SeenPages) -> u64 {
        0
    }
}

/// Returns the size class of an allocation. There are four for each power of two. Of a large block, only the
/// pages that it touches are resident.
pub(crate) fn allocation_bytes(bytes: usize) -> u64 {
    let step = (bytes.next_power_of_two() / 8).clamp(16, 4 << 10);
    bytes.next_multiple_of(step) as u64
}

/// A block of the allocator.
#[derive(Clone, Copy)]
pub(crate) struct Allocation {
    pub(super) address: usize,
    pub(super) bytes: usize,
}

impl Allocation {
    pub(super) fn new<T: ?Sized>(pointer: *const T, bytes: usize) -> Self {
        Self { address: pointer.addr(), bytes: allocation_bytes(bytes) as usize }
    }

    pub(crate) fn of_page<T: ?Sized>(page: &triomphe::Arc<T>) -> Self {
        Self::new(page.heap_ptr(), size_of::<usize>() + size_of_val(&**page))
    }

    pub(crate) fn of_std<T: ?Sized>(value: &Arc<T>) -> Self {
        let counts_bytes = 2 * size_of::<usize>();
        Self::new(Arc::as_ptr(value).wrapping_byte_sub(counts_bytes), counts_bytes + size_of_val(&**value))
    }
}

/// Returns a reference's part of a property value. Entities and indexes share values, and each counts once in total.
fn share_of<T: ?Sized>(value: &Arc<T>, content_bytes: u64) -> u64 {
    (Allocation::of_std(value).bytes as u64 + content_bytes) / Arc::strong_count(value) as u64
}

/// The nodes of such a map are private. They are about half full.
pub(crate) fn map_bytes<V: HeapSize>(map: &imbl::OrdMap<u64, V>, seen: &mut SeenPages) -> u64 {
    (2 * map.len() * size_of::<(u64, V)>()) as u64
        + map.values().map(|item| item.heap_bytes(seen)).sum::<u64>()
}

impl HeapSize for u8 {}
impl HeapSize for i8 {}
impl HeapSize for u32 {}
impl HeapSize for u64 {}
impl HeapSize for i64 {}
impl HeapSize for f32 {}
impl HeapSize for f64 {}
impl HeapSize for str {}
impl HeapSize for [u64; 2] {}
impl HeapSize for crate::Adjacent {}

impl<T: HeapSize> HeapSize for Option<T> {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.as_ref().map_or(0, |item| item.heap_bytes(seen))
    }
}

impl<T: HeapSize> HeapSize for [T] {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        self.iter().map(|item| item.heap_bytes(seen)).sum()
    }
}

impl<T: HeapSize> HeapSize for Vec<T> {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        allocation_bytes(self.capacity() * size_of::<T>()) + self[..].heap_bytes(seen)
    }
}

/// Versions of a graph share pages. The first one that is measured counts them.
impl<T: HeapSize + ?Sized> HeapSize for triomphe::Arc<T> {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        // A root may have a single owner that is itself shared.
        let may_be_shared = !seen.is_below_root || !self.is_unique();
        if may_be_shared && !seen.addresses.insert(self.heap_ptr().addr()) {
            return 0;
        }
        let is_below_root = std::mem::replace(&mut seen.is_below_root, true);
        let content_bytes = T::heap_bytes(self, seen);
        seen.is_below_root = is_below_root;
        Allocation::of_page(self).bytes as u64 + content_bytes
    }
}

impl<T: HeapSize + ?Sized> HeapSize for Arc<T> {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        share_of(self, T::heap_bytes(self, seen))
    }
}

impl HeapSize for FloatList {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        match self {
            FloatList::Single(numbers) => numbers.heap_bytes(seen),
            FloatList::Double(numbers) => numbers.heap_bytes(seen),
        }
    }
}

impl HeapSize for Value {
    fn heap_bytes(&self, seen: &mut SeenPages) -> u64 {
        match self {
            Value::String(text) => text.heap_bytes(seen),
            Value::Bytes(bytes) => bytes.heap_bytes(seen),
            Value::List(items) => items.heap_bytes(seen),
            Value::DateTime(value) => share_of(value, 0),
            Value::Duration(value) => share_of(value, 0),
            Value::Point(value) => share_of(value, 0),
            Value::Vector(vector) => share_of(vector, allocation_bytes(vector.bytes().len())),
            _ => 0,
        }
    }
}
