//! An open transaction between two of its statements.

use super::{Transaction, WriterHandle};

/// Holds a transaction of this node's writer. Dropping it gives the transaction up.
pub struct HeldTransaction {
    /// None while the writer runs a statement of it.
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

    /// Takes the transaction out, to hand it to the writer.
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
