//! Frees large structures on a background thread. The last view of a dropped index can be released on any
//! thread, including the writer.

/// Freeing this many entries takes about a millisecond.
const INLINE_ENTRIES_MAX: u64 = 1 << 16;

/// Calls `take` and frees its result in the background, unless there are few `entries`.
pub(crate) fn reclaim<T: Send + 'static>(entries: u64, take: impl FnOnce() -> T) {
    if entries > INLINE_ENTRIES_MAX {
        let content = take();
        // If spawning fails, the closure is dropped here.
        drop(std::thread::Builder::new().name("samyama-free".into()).spawn(move || drop(content)));
    }
}
