//! CPU prefetch hints, which never affect results.
//!
//! Writes to a large graph are dominated by memory latency. The CPU can overlap about twenty cache misses if
//! they are all issued before the first use.

use crate::{FloatList, Value};

const CACHE_LINE_BYTES: usize = 64;
/// The hardware prefetcher handles the rest of a longer value.
const VALUE_BYTES_MAX: usize = 2048;

#[inline]
pub(crate) fn prefetch<T: ?Sized>(value: &T) {
    let bytes =
        size_of_val(value).min(VALUE_BYTES_MAX) + CACHE_LINE_BYTES.saturating_sub(align_of_val(value));
    for offset in (0..bytes).step_by(CACHE_LINE_BYTES) {
        prefetch_line(std::ptr::from_ref(value).cast::<u8>().wrapping_add(offset));
    }
}

#[inline(always)]
fn prefetch_line(address: *const u8) {
    #[cfg(target_arch = "x86_64")]
    {
        use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
        // SAFETY: Every x86-64 processor has this instruction, and it does not fault for any address.
        unsafe { _mm_prefetch::<_MM_HINT_T0>(address.cast()) };
    }
    #[cfg(not(target_arch = "x86_64"))]
    let _ = address;
}

/// An item of a page that is copied on write.
///
/// Cloning or dropping a page changes the reference count of each of its items. These updates are atomic,
/// which would serialize their cache misses.
pub(crate) trait RefCounted {
    /// Prefetches the item's reference count, if it has one.
    #[inline(always)]
    fn prefetch_count(&self) {}
}

#[inline(always)]
pub(crate) fn prefetch_counts<T: RefCounted>(items: &[T]) {
    items.iter().for_each(T::prefetch_count);
}

impl<T: ?Sized> RefCounted for triomphe::Arc<T> {
    #[inline(always)]
    fn prefetch_count(&self) {
        prefetch_line(self.heap_ptr().cast());
    }
}

impl<T: ?Sized> RefCounted for std::sync::Arc<T> {
    #[inline(always)]
    fn prefetch_count(&self) {
        // The standard library stores both reference counts before the value.
        prefetch_line(Self::as_ptr(self).cast::<u8>().wrapping_sub(2 * size_of::<usize>()));
    }
}

impl<T: RefCounted> RefCounted for Option<T> {
    #[inline(always)]
    fn prefetch_count(&self) {
        if let Some(item) = self {
            item.prefetch_count();
        }
    }
}

impl RefCounted for Value {
    #[inline(always)]
    fn prefetch_count(&self) {
        if let Value::String(text) = self {
            text.prefetch_count();
        }
    }
}

impl RefCounted for FloatList {}
impl RefCounted for f64 {}
impl RefCounted for i64 {}
impl RefCounted for u64 {}
impl RefCounted for [u64; 2] {}
