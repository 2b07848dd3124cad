//! Charges the memory of an encoder before it is allocated.
//!
//! The size of a row says little about the size of its encoding: values share their parts, entities are only
//! ids, and JSON takes six bytes for a control character.

use std::sync::Arc;

use samyama_memory::{Budget, Consumer, Reservation};

use crate::Failure;

/// A buffer and temporary values may each take this much without a charge, so that small results touch no shared counter.
const UNCHARGED_BYTES: usize = 256 << 10;
/// Spare capacity for the messages that follow a large row, which would otherwise double its buffer.
const SPARE_BYTES: usize = 4 << 10;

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
    buffer: Reservation,
    temporaries: Reservation,
    is_exhausted: bool,
}

impl OutputMemory {
    pub fn new(budget: Option<Arc<dyn Budget>>) -> Self {
        let empty =
            |step_bytes| Reservation::in_steps(budget.clone(), Consumer::Result, UNCHARGED_BYTES, step_bytes);
        Self { buffer: empty(1), temporaries: empty(UNCHARGED_BYTES), is_exhausted: false }
    }

    /// Ensures that `bytes` can be appended to the buffer without another allocation.
    #[inline]
    pub fn grow(&mut self, buffer: &mut Vec<u8>, bytes: usize) -> Result<(), OutOfMemory> {
        if buffer.capacity() - buffer.len() >= bytes { Ok(()) } else { self.reallocate(buffer, bytes) }
    }

    #[cold]
    fn reallocate(&mut self, buffer: &mut Vec<u8>, bytes: usize) -> Result<(), OutOfMemory> {
        let capacity = (buffer.len() + bytes + SPARE_BYTES).max(buffer.capacity() / 2 * 3);
        // The old allocation is kept until it has been copied.
        if capacity > UNCHARGED_BYTES {
            require_more(&mut self.buffer, capacity, &mut self.is_exhausted)?;
        }
        buffer.reserve_exact(capacity - buffer.len());
        self.buffer.resize(capacity);
        Ok(())
    }

    /// Charges temporary values until [`OutputMemory::end_row`].
    pub fn charge(&mut self, bytes: usize) -> Result<(), OutOfMemory> {
        require_more(&mut self.temporaries, bytes, &mut self.is_exhausted)
    }

    /// Returns whether a charge has failed since the end of the last row.
    pub fn is_exhausted(&self) -> bool {
        self.is_exhausted
    }

    /// Releases the temporary values of a row. Fails if any charge for the row has failed.
    pub fn end_row(&mut self) -> Result<(), OutOfMemory> {
        self.temporaries.resize(0);
        if std::mem::take(&mut self.is_exhausted) { Err(OutOfMemory) } else { Ok(()) }
    }

    /// Releases everything, after the buffer was freed.
    pub fn release(&mut self) {
        self.buffer.resize(0);
        _ = self.end_row();
    }
}

fn require_more(held: &mut Reservation, bytes: usize, is_exhausted: &mut bool) -> Result<(), OutOfMemory> {
    *is_exhausted = *is_exhausted || !held.require(held.bytes() + bytes);
    if *is_exhausted { Err(OutOfMemory) } else { Ok(()) }
}
