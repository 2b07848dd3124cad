//! Provides enough stack for deeply nested plans.
//!
//! Plans are decoded, compiled, run and dropped recursively, and a procedure can run one plan from deep inside another. So
//! every entry into a plan checks the stack that actually remains, and switches to a new one if that is too small.

/// Stack to reserve for one level, with a margin. Decoding needs the most. Unoptimized frames are ten times as large.
const LEVEL_BYTES: usize = if cfg!(debug_assertions) { 96 << 10 } else { 8 << 10 };
/// The part of it that a running operator typically touches.
pub(crate) const LEVEL_RESIDENT_BYTES: usize = LEVEL_BYTES / 4;
/// Stack to reserve below the deepest level, for recursion over values, regular expressions and documents.
const LEAF_BYTES: usize = if cfg!(debug_assertions) { 4 << 20 } else { 1 << 20 };

/// Runs `work`, which recurses at most `levels` levels deep, with enough stack.
#[inline]
pub(crate) fn ensure_stack<T>(levels: usize, work: impl FnOnce() -> T) -> T {
    let bytes = levels * LEVEL_BYTES + LEAF_BYTES;
    // The surplus is only address space. It saves nested calls from allocating another stack for each row.
    stacker::maybe_grow(bytes, 2 * bytes, work)
}
