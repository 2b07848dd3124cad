//! An open transaction between two of its statements.

use std::sync::Arc;

use samyama_exec::{ExecError, SharedMemory};
use samyama_memory::Reservation;

use super::{Transaction, WriterHandle};
use crate::commit_memory::reserve_commit;

/// Owns a transaction on the local writer. Dropping it rolls back.
pub struct HeldTransaction {
    /// None while the writer is running one of its statements.
    transaction: Option<Box<Transaction>>,
    writer: WriterHandle,
}

impl HeldTransaction {
    /// Reserves the memory for its commit.
    ///
    /// # Errors
    /// Not enough memory is available.
    pub fn reserve_commit(&self, memory: &Arc<dyn SharedMemory>) -> Result<Option<Reservation>, ExecError> {
        self.transaction.as_ref().map_or(Ok(None), |transaction| {
            reserve_commit(&transaction.effects, transaction.draft_bytes, memory)
        })
    }

    pub fn new(transaction: Option<Box<Transaction>>, writer: WriterHandle) -> Self {
        Self { transaction, writer }
    }

    /// Takes the transaction for submission to the writer.
    pub fn take(&mut self) -> Option<Box<Transaction>> {
        self.transaction.take()
    }
}

impl Drop for HeldTransaction {
    fn drop(&mut self) {
        if let Some(transaction) = self.transaction.take() {
            self.writer.end(transaction.id());
        }
    }
}
