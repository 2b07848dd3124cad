//! Provides enough stack for deeply nested plans.
//!
//! A plan is decoded, validated, compiled, run and dropped by recursive functions, and an expression such as
//! `(1 + (1 + (1 + ...)))` nests as deeply as the user wrote it. The normal stack of a thread is enough for
//! usual plans. For a deeper plan, `with_room` allocates a larger stack for the time of the work.

/// Up to this many levels fit on the normal stack of any thread. Without optimisation, as in `make demo`, frames are ten times as large.
const LEVELS_SHALLOW: usize = if cfg!(debug_assertions) { 24 } else { 256 };
/// Stack bytes to reserve for one level. Decoding needs the most per level; this value
/// leaves a margin above it.
const LEVEL_BYTES: usize = if cfg!(debug_assertions) { 96 << 10 } else { 8 << 10 };

/// Runs `work`, which recurses at most `levels` levels deep, with enough stack.
pub(crate) fn with_room<T>(levels: usize, work: impl FnOnce() -> T) -> T {
    if levels <= LEVELS_SHALLOW {
        return work();
    }
    let bytes = levels * LEVEL_BYTES;
    stacker::maybe_grow(bytes, bytes, work)
}
