//! The global allocator. It counts what each thread allocates and frees, so that the memory of a statement is
//! measured and not estimated (decision 0539).
//!
//! The allocator is installed here and not by each program, because the memory limits would silently not hold without it. It wraps
//! mimalloc, because glibc's allocator takes a third of the time of a write: what one thread allocates, another frees.

use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;

use mimalloc::MiMalloc;

thread_local! {
    static BALANCE_BYTES: Cell<isize> = const { Cell::new(0) };
}

struct CountingAllocator;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;

// SAFETY: Each method passes its arguments to mimalloc unchanged and returns its result, so `MiMalloc`'s
// contract applies. The counter has a constant initializer and no destructor. Using it neither allocates nor
// panics, even while its thread ends.
unsafe impl GlobalAlloc for CountingAllocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        add_to_balance(layout.size().cast_signed());
        unsafe { MiMalloc.alloc(layout) }
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        add_to_balance(layout.size().cast_signed());
        unsafe { MiMalloc.alloc_zeroed(layout) }
    }

    #[inline]
    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        add_to_balance(-layout.size().cast_signed());
        unsafe { MiMalloc.dealloc(block, layout) }
    }

    #[inline]
    unsafe fn realloc(&self, block: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        add_to_balance(new_size.cast_signed() - layout.size().cast_signed());
        unsafe { MiMalloc.realloc(block, layout, new_size) }
    }
}

/// Returns the net bytes allocated by this thread. Only differences between balances are meaningful.
#[inline]
pub fn balance_bytes() -> isize {
    BALANCE_BYTES.get()
}

/// Corrects the balance for memory that this thread takes over from another owner or, if `bytes` is negative, passes on.
#[inline]
pub fn add_to_balance(bytes: isize) {
    BALANCE_BYTES.with(|balance| balance.set(balance.get().wrapping_add(bytes)));
}

/// Runs `work` without changing the balance of this thread.
#[inline]
pub fn untracked<T>(work: impl FnOnce() -> T) -> T {
    measured(work).0
}

/// Like [`untracked`], but also returns the net bytes allocated by `work`.
#[inline]
pub fn measured<T>(work: impl FnOnce() -> T) -> (T, isize) {
    let before = balance_bytes();
    let result = work();
    (result, BALANCE_BYTES.replace(before).wrapping_sub(before))
}

/// Returns a function that calls `check` only after this thread has allocated another few megabytes.
pub fn as_memory_grows<E>(check: impl Fn() -> Result<(), E>) -> impl FnMut() -> Result<(), E> {
    const INTERVAL_BYTES: isize = 4 << 20;
    let mut checked_at = balance_bytes();
    move || {
        if balance_bytes().wrapping_sub(checked_at) < INTERVAL_BYTES {
            return Ok(());
        }
        checked_at = balance_bytes();
        check()
    }
}

/// Returns freed memory to the operating system.
pub fn purge() {
    // SAFETY: The function has no preconditions. Any thread may call it, and it touches no block that is in use.
    unsafe { libmimalloc_sys::mi_collect(true) };
}

/// Releases the empty pages that this thread owns, and returns the memory whose purge delay has expired. mimalloc does
/// both only while it is called, so an idle thread would keep that memory forever.
pub fn collect() {
    // SAFETY: See `purge`.
    unsafe { libmimalloc_sys::mi_collect(false) };
}

/// Turns transparent huge pages off for the process. Existing ones remain. With them, the sparse heap of each thread
/// takes ten times the memory that its statement is charged for.
pub fn disable_huge_pages() {
    #[cfg(target_os = "linux")]
    if let Err(error) = rustix::thread::disable_transparent_huge_pages(true) {
        tracing::warn!(%error, "could not disable huge pages; the node may use more memory than it needs");
    }
}
