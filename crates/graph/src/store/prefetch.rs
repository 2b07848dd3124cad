//! Asks the processor to load memory into its cache before it is needed. This has no effect on any result.
//!
//! In a large graph, most of the time of a write is spent waiting for memory. The processor can wait for about twenty
//! places at once, but only if it is told about all of them before the first one is used.

use crate::{FloatList, Value};

const CACHE_LINE_BYTES: usize = 64;
/// The processor loads the rest of a longer value by itself once it sees that the value is read in order.
const VALUE_BYTES_MAX: usize = 2048;

/// Starts to load a value.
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
/// Cloning or dropping a page changes the reference count of each of its items. These changes are atomic, so the
/// processor would wait for one count after the other.
pub(crate) trait Counted {
    /// Starts to load the reference count that a clone of the item changes, if there is one.
    #[inline(always)]
    fn prefetch_count(&self) {}
}

/// Starts to load the reference counts of all items.
#[inline(always)]
pub(crate) fn prefetch_counts<T: Counted>(items: &[T]) {
    items.iter().for_each(T::prefetch_count);
}

impl<T: ?Sized> Counted for triomphe::Arc<T> {
    #[inline(always)]
    fn prefetch_count(&self) {
        prefetch_line(self.heap_ptr().cast());
    }
}

impl<T: ?Sized> Counted for std::sync::Arc<T> {
    #[inline(always)]
    fn prefetch_count(&self) {
        // The standard library keeps its two counts in front of the value.
        prefetch_line(Self::as_ptr(self).cast::<u8>().wrapping_sub(2 * size_of::<usize>()));
    }
}

impl<T: Counted> Counted for Option<T> {
    #[inline(always)]
    fn prefetch_count(&self) {
        if let Some(item) = self {
            item.prefetch_count();
        }
    }
}

impl Counted for Value {
    #[inline(always)]
    fn prefetch_count(&self) {
        if let Value::String(text) = self {
            text.prefetch_count();
        }
    }
}

impl Counted for FloatList {}
impl Counted for f64 {}
impl Counted for i64 {}
impl Counted for u64 {}
impl Counted for [u64; 2] {}
