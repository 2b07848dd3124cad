//! The options of a database that apply to each commit, and whether a change to read-only has taken full effect.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use super::ReplicaState;
use crate::history::changes::CaptureMode;

#[derive(Default)]
pub struct WriteOptions {
    pub is_read_only: bool,
    /// Whether the database was stopped, dropped or replaced, or this node cannot rule that out.
    pub may_be_closed: bool,
    pub capture_mode: CaptureMode,
}

#[derive(Default)]
pub(super) struct WriteGate {
    source: OnceLock<Box<dyn Fn() -> WriteOptions + Send + Sync>>,
    permits: AtomicU64,
    /// The last transaction on the writer's head, or 0 if there is no head.
    accepted: AtomicU64,
}

/// Held from the check of the options until the transaction is on the head.
pub(crate) struct WritePermit {
    replica: Arc<ReplicaState>,
    pub options: WriteOptions,
}

impl Drop for WritePermit {
    fn drop(&mut self) {
        self.replica.write_gate.permits.fetch_sub(1, Ordering::SeqCst);
    }
}

impl ReplicaState {
    pub fn write_options(&self) -> WriteOptions {
        self.write_gate.source.get().map(|source| source()).unwrap_or_default()
    }

    /// The source is called on every use: a copy of the options would lag behind an acknowledged ALTER DATABASE.
    pub fn set_write_options_source(&self, source: impl Fn() -> WriteOptions + Send + Sync + 'static) {
        self.write_gate.source.get_or_init(|| Box::new(source));
    }

    pub(crate) fn write_permit(self: &Arc<Self>) -> WritePermit {
        // Counted first, so that either this sees the new mode or `is_frozen` sees the permit.
        self.write_gate.permits.fetch_add(1, Ordering::SeqCst);
        WritePermit { replica: Arc::clone(self), options: self.write_options() }
    }

    pub(crate) fn set_accepted(&self, number: u64) {
        self.write_gate.accepted.store(number, Ordering::Release);
    }

    /// Returns whether the database is read-only, and every write that this node accepted before is applied.
    pub fn is_frozen(&self) -> bool {
        self.write_options().is_read_only
            && self.write_gate.permits.load(Ordering::SeqCst) == 0
            && self.write_gate.accepted.load(Ordering::Acquire) <= self.published().view.transaction_number()
    }
}
