//! Counters for `/metrics`.

use std::sync::atomic::AtomicU64;

use samyama_base::activity::Activity;

#[derive(Default)]
pub struct WriterMetrics {
    /// Each poll of the task is a step.
    pub activity: Activity,
    pub statements: AtomicU64,
    pub transactions: AtomicU64,
    pub entries: AtomicU64,
    pub bytes: AtomicU64,
    pub epochs: AtomicU64,
    pub pool_runs: AtomicU64,
    pub lock_waits: AtomicU64,
    pub lock_timeouts: AtomicU64,
    pub reruns: AtomicU64,
    pub conflicts: AtomicU64,
    pub deadlocks: AtomicU64,
    pub unknown_outcomes: AtomicU64,
    pub rejected_entries: AtomicU64,
}
