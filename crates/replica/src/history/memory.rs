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
const STEP_BYTES: usize = 1 << 20;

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

    /// Returns an empty reservation for [`RecordMemory::admit`].
    pub fn reservation(&self) -> Reservation {
        self.in_steps(COMMIT_COPIES * 2 * self.unreserved_bytes)
    }

    /// Extends a reservation to an undo log and changes of this total size. Returns false if they do not fit.
    pub fn admit(bytes: usize, reservation: &mut Reservation) -> bool {
        bytes <= DESCRIPTION_BYTES_MAX && reservation.try_cover(COMMIT_COPIES * bytes)
    }

    pub(super) fn reserve_for_reading(&self, bytes: usize) -> Result<Reservation, ExecError> {
        let mut reservation = self.in_steps(STEP_BYTES);
        let fits = reservation.try_resize(bytes);
        fits.then_some(reservation).ok_or_else(|| out_of_memory("read a large transaction from the history"))
    }

    /// Returns a retryable error if a size that was not admitted would easily fit on an idle node.
    pub(crate) fn transient_error(&self, bytes: usize) -> Option<ExecError> {
        let would_fit = bytes <= DESCRIPTION_BYTES_MAX
            && COMMIT_COPIES * bytes <= self.node.as_ref()?.idle_headroom() as usize / 2;
        would_fit.then(|| out_of_memory("capture the changes of this transaction"))
    }

    fn in_steps(&self, free_bytes: usize) -> Reservation {
        Reservation::in_steps(
            self.node.clone().map(|node| node as _),
            Consumer::History,
            free_bytes,
            STEP_BYTES,
        )
    }
}

fn out_of_memory(action: &str) -> ExecError {
    let message =
        format!("This node has too little free memory to {action} (limits.memory_bytes_max). Retry later.");
    ExecError::database_error(codes::MEMORY_POOL_OUT_OF_MEMORY_ERROR, gql::LIMIT_REACHED, message)
}
