//! Keeps large structures with different lifetimes in different pages (decision 0918).
//!
//! A page is returned only when all its blocks are free. If two databases grow at the same time in one heap, dropping
//! one of them returns nothing.

use std::cell::Cell;
use std::marker::PhantomData;
use std::ptr::NonNull;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use libmimalloc_sys::{mi_heap_collect, mi_heap_new, mi_heap_t};

/// Larger blocks come from the shared heap. Their pages are large too, and each thread keeps some in every heap.
const BLOCK_BYTES_MAX: usize = 8 << 10;

/// Heaps are reused in turn and never deleted, which would race with the threads that still use them.
static HEAPS: [OnceLock<Option<RawHeap>>; 32] = [const { OnceLock::new() }; _];
static DEDICATED_COUNT: AtomicUsize = AtomicUsize::new(0);
/// See [`request_collection`].
static COLLECTION_ROUND: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static THREAD: ThreadState = const {
        ThreadState { current: Cell::new(Heap(None)), collected_round: Cell::new(0) }
    };
}

struct ThreadState {
    current: Cell<Heap>,
    collected_round: Cell<usize>,
}

/// A pointer to a mimalloc heap.
struct RawHeap(NonNull<mi_heap_t>);

// SAFETY: The pointer is only passed to mimalloc, whose heaps may be used by any thread since version 3.
unsafe impl Send for RawHeap {}
// SAFETY: As for `Send`.
unsafe impl Sync for RawHeap {}

fn raw_heap(slot: u8) -> Option<*mut mi_heap_t> {
    Some(HEAPS.get(usize::from(slot))?.get()?.as_ref()?.0.as_ptr())
}

/// Where new blocks are placed. The default is the heap that the whole process shares.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Heap(Option<u8>);

impl Heap {
    /// Returns the heap from which this thread allocates.
    #[inline]
    pub fn current() -> Self {
        THREAD.with(|thread| thread.current.get())
    }

    /// Replaces the shared heap with a dedicated one. Each costs some partly filled pages per thread.
    #[inline]
    pub fn dedicate(&mut self) {
        if self.0.is_none() {
            let slot = DEDICATED_COUNT.fetch_add(1, Ordering::Relaxed) % HEAPS.len();
            // SAFETY: The function has no preconditions. If it fails, it returns null, which selects the shared heap.
            HEAPS[slot].get_or_init(|| NonNull::new(unsafe { mi_heap_new() }).map(RawHeap));
            self.0 = Some(slot as u8);
            request_collection();
        }
    }

    /// Makes this thread allocate from the heap until the result is dropped.
    #[inline]
    pub fn enter(self) -> HeapScope {
        HeapScope { previous: THREAD.with(|thread| thread.current.replace(self)), thread: PhantomData }
    }
}

/// Returns the heap for a new block of this thread, unless that is the shared one.
#[inline]
pub(super) fn dedicated_for(size_bytes: usize) -> Option<*mut mi_heap_t> {
    collect_if_requested();
    raw_heap(Heap::current().0.filter(|_| size_bytes <= BLOCK_BYTES_MAX)?)
}

/// Makes each thread visit every heap the next time that it allocates or frees. That has two purposes:
///
/// - Only a thread itself can release its free pages in a heap, which it may never use again.
/// - If a thread that has never visited a heap frees blocks in a full page, mimalloc 3.3 does not reuse them.
pub(super) fn request_collection() {
    COLLECTION_ROUND.fetch_add(1, Ordering::Release);
}

#[inline]
pub(super) fn collect_if_requested() {
    let round = COLLECTION_ROUND.load(Ordering::Acquire);
    if THREAD.with(|thread| thread.collected_round.replace(round)) != round {
        collect();
    }
}

#[cold]
fn collect() {
    // SAFETY: No heap is ever deleted. This touches only the pages of this thread, and no block that is in use.
    (0..HEAPS.len() as u8).filter_map(raw_heap).for_each(|heap| unsafe { mi_heap_collect(heap, false) });
}

/// See [`Heap::enter`].
#[must_use]
pub struct HeapScope {
    previous: Heap,
    thread: PhantomData<*const ()>,
}

impl Drop for HeapScope {
    #[inline]
    fn drop(&mut self) {
        THREAD.with(|thread| thread.current.set(self.previous));
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn two_heaps_share_no_page_and_any_thread_may_use_them() {
        const PAGE_BYTES: usize = 64 << 10;
        let mut heaps = [Heap::default(); 2];
        heaps.iter_mut().for_each(Heap::dedicate);
        let allocate = |at: usize| {
            let _heap = heaps[at % 2].enter();
            at.is_multiple_of(1_000).then(request_collection);
            let mut block = vec![0_u8; 16];
            block.resize(100, at as u8);
            block
        };
        let blocks: Vec<_> = std::thread::scope(|scope| {
            let threads = [(); 4].map(|()| scope.spawn(|| (0..10_000).map(allocate).collect::<Vec<_>>()));
            threads.into_iter().flat_map(|thread| thread.join().expect("no panic")).collect()
        });
        let [first, second] = [0, 1].map(|heap| {
            let pages = blocks.iter().skip(heap).step_by(2).map(|block| block.as_ptr().addr() / PAGE_BYTES);
            pages.collect::<BTreeSet<_>>()
        });
        assert!(first.is_disjoint(&second) && Heap::current() == Heap::default());
    }

    #[test]
    fn blocks_that_another_thread_frees_are_reused() {
        let mut heap = Heap::default();
        heap.dedicate();
        let allocate = |count| {
            let _heap = heap.enter();
            (0..count).map(|_| Box::new([0_u8; 500])).collect::<Vec<_>>()
        };
        let address = |block: &[u8; 500]| block.as_ptr().addr();
        let (freed, _kept): (Vec<_>, Vec<_>) =
            allocate(20_000).into_iter().enumerate().partition(|(at, _)| at % 2 == 0);
        let holes: BTreeSet<_> = freed.iter().map(|(_, block)| address(block)).collect();
        std::thread::spawn(|| drop(freed)).join().expect("no panic");
        let reused = allocate(10_000).iter().filter(|block| holes.contains(&address(block))).count();
        assert!(reused > 9_000, "{reused}");
    }
}
