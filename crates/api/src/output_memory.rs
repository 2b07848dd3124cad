//! Charges the memory of an encoder before it is allocated.
//!
//! The size of a row says little about the size of its encoding: values share their parts, entities are only
//! ids, and JSON takes six bytes for a control character.

use std::sync::Arc;

use samyama_memory::Reservation;

use crate::Failure;

/// A buffer and temporary values may each take this much without a charge, so that small results touch no shared counter.
const UNCHARGED_BYTES: usize = 256 << 10;
/// Spare capacity for the messages that follow a large row, which would otherwise double its buffer.
const SPARE_BYTES: usize = 4 << 10;

type Reserve = Arc<dyn Fn(usize) -> Option<Reservation> + Send + Sync>;

/// No memory is left to encode a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutOfMemory;

impl From<OutOfMemory> for Failure {
    fn from(_: OutOfMemory) -> Self {
        let message = "The server has no memory left to encode a row of the result (limits.memory_bytes_max). Return smaller rows.";
        Failure { message: message.into(), ..Failure::out_of_memory() }
    }
}

/// The memory of one output buffer, and of the temporary values from which a row is encoded. The default is unlimited.
#[derive(Default)]
pub struct OutputMemory {
    reserve: Option<Reserve>,
    buffer: Option<Reservation>,
    temporaries: Vec<Reservation>,
    temporary_bytes: usize,
    /// The bytes covered by `temporaries`.
    reserved_bytes: usize,
    is_exhausted: bool,
}

impl OutputMemory {
    /// `reserve` returns a guard for a number of bytes, or None if they are not available.
    pub fn new(reserve: impl Fn(usize) -> Option<Reservation> + Send + Sync + 'static) -> Self {
        Self { reserve: Some(Arc::new(reserve)), ..Self::default() }
    }

    fn take(&mut self, bytes: usize) -> Result<Option<Reservation>, OutOfMemory> {
        let Some(reserve) = &self.reserve else { return Ok(None) };
        let guard = if self.is_exhausted { None } else { reserve(bytes) };
        self.is_exhausted = guard.is_none();
        guard.map(Some).ok_or(OutOfMemory)
    }

    /// Ensures that `bytes` can be appended to the buffer without another allocation.
    #[inline]
    pub fn grow(&mut self, buffer: &mut Vec<u8>, bytes: usize) -> Result<(), OutOfMemory> {
        if buffer.capacity() - buffer.len() >= bytes { Ok(()) } else { self.reallocate(buffer, bytes) }
    }

    #[cold]
    fn reallocate(&mut self, buffer: &mut Vec<u8>, bytes: usize) -> Result<(), OutOfMemory> {
        let capacity = (buffer.len() + bytes + SPARE_BYTES).max(buffer.capacity() / 2 * 3);
        // The old guard is kept until its allocation has been copied.
        let guard = if capacity > UNCHARGED_BYTES { self.take(capacity)? } else { None };
        buffer.reserve_exact(capacity - buffer.len());
        self.buffer = guard;
        Ok(())
    }

    /// Charges temporary values until [`OutputMemory::end_row`].
    pub fn charge(&mut self, bytes: usize) -> Result<(), OutOfMemory> {
        self.temporary_bytes += bytes;
        if let missing @ 1.. = self.temporary_bytes.saturating_sub(UNCHARGED_BYTES + self.reserved_bytes) {
            let step = missing.next_multiple_of(UNCHARGED_BYTES);
            let guard = self.take(step)?;
            self.temporaries.extend(guard);
            self.reserved_bytes += step;
        }
        Ok(())
    }

    /// Returns whether a charge has failed since the end of the last row.
    pub fn is_exhausted(&self) -> bool {
        self.is_exhausted
    }

    /// Releases the temporary values of a row. Fails if any charge for the row has failed.
    pub fn end_row(&mut self) -> Result<(), OutOfMemory> {
        self.temporaries.clear();
        (self.temporary_bytes, self.reserved_bytes) = (0, 0);
        if std::mem::take(&mut self.is_exhausted) { Err(OutOfMemory) } else { Ok(()) }
    }

    /// Releases everything, after the buffer was freed.
    pub fn release(&mut self) {
        *self = Self { reserve: self.reserve.take(), ..Self::default() };
    }
}
