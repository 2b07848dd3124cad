//! Reserves memory for encoding and reading large records.

use std::sync::Arc;

use samyama_api::{codes, gql};
use samyama_exec::ExecError;
use samyama_memory::{Consumer, MemoryPool, Reservation};

use crate::limits::{DESCRIPTION_BYTES_MAX, TRANSACTION_BYTES_MAX};

/// A description is copied into its entry, the entry's parts, and the history.
const COMMIT_COPIES: usize = 3;
/// The undo log also needs a growing buffer, and must leave room for the changes derived from it.
const UNDO_HEADROOM_DIVISOR: usize = 8;
const UNRESERVED_READ_BYTES: usize = 1 << 20;

#[derive(Clone)]
pub struct RecordMemory {
    /// None for unlimited memory.
    pub node: Option<Arc<MemoryPool>>,
    /// An undo log or change list of this size needs no reservation, so that a full node accepts deletions.
    pub unreserved_bytes: usize,
    pub undo_bytes_max: usize,
}

impl Default for RecordMemory {
    fn default() -> Self {
        Self { node: None, unreserved_bytes: 0, undo_bytes_max: TRANSACTION_BYTES_MAX }
    }
}

impl RecordMemory {
    /// Returns how large the undo log of a transaction that starts now may become.
    pub(crate) fn undo_limit_bytes(&self) -> usize {
        let available = self.node.as_ref().map_or(usize::MAX, |node| node.idle_headroom() as usize);
        let limit = (available / UNDO_HEADROOM_DIVISOR).max(self.unreserved_bytes);
        limit.min(self.undo_bytes_max).min(TRANSACTION_BYTES_MAX)
    }

    /// Extends a reservation to an undo log and changes of this total size. Returns false if they do not fit.
    pub fn admit(&self, bytes: usize, reservation: &mut Option<Reservation>) -> bool {
        let excess = bytes.saturating_sub(2 * self.unreserved_bytes);
        // Each reservation measures the process, so it grows in steps.
        bytes <= DESCRIPTION_BYTES_MAX
            && self.grow(COMMIT_COPIES * excess.next_multiple_of(1 << 20), reservation)
    }

    pub(super) fn reserve_for_reading(&self, bytes: usize) -> Result<Option<Reservation>, ExecError> {
        let mut reservation = None;
        if bytes <= UNRESERVED_READ_BYTES || self.grow(bytes, &mut reservation) {
            return Ok(reservation);
        }
        Err(out_of_memory("read a large transaction from the history"))
    }

    /// Returns a retryable error if a size that was not admitted would easily fit on an idle node.
    pub(crate) fn transient_error(&self, bytes: usize) -> Option<ExecError> {
        let would_fit = bytes <= DESCRIPTION_BYTES_MAX
            && COMMIT_COPIES * bytes <= self.node.as_ref()?.idle_headroom() as usize / 2;
        would_fit.then(|| out_of_memory("capture the changes of this transaction"))
    }

    fn grow(&self, bytes: usize, reservation: &mut Option<Reservation>) -> bool {
        self.node.iter().all(|node| {
            Reservation::try_grow(reservation, bytes, || {
                Reservation::empty(Arc::clone(node) as _, Consumer::History)
            })
        })
    }
}

fn out_of_memory(action: &str) -> ExecError {
    let message =
        format!("This node has too little free memory to {action} (limits.memory_bytes_max). Retry later.");
    ExecError::database_error(codes::MEMORY_POOL_OUT_OF_MEMORY_ERROR, gql::LIMIT_REACHED, message)
}
