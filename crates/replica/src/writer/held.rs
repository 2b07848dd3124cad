//! An open transaction between two of its statements.

use super::{Transaction, WriterHandle};

/// Owns a transaction on the local writer. Dropping it rolls back.
pub struct HeldTransaction {
    /// None while the writer is running one of its statements.
    transaction: Option<Box<Transaction>>,
    writer: WriterHandle,
}

impl HeldTransaction {
    /// Estimates the memory that a commit needs for its entry.
    pub fn encoding_bytes(&self) -> usize {
        self.transaction.as_ref().map_or(0, |transaction| crate::entry::encoding_bytes(&transaction.effects))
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
