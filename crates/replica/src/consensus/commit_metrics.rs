//! Measures commit latency and in-flight log entries.
//!
//! [`MeteredLog`] wraps the log, which keeps instrumentation out of the writer and the log itself.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use bytes::Bytes;
use samyama_base::histogram::Histogram;
use samyama_raft::{Applied, LogIndex, ProposeError};

use crate::host::Boxed;
use crate::writer::{ProposalLog, ReadyReceiver};

/// Counters of the leader, updated with each entry.
#[derive(Default)]
pub struct CommitMetrics {
    /// The time from the proposal of an entry until it is applied here. It includes the disk, the quorum and
    /// the state machine.
    pub seconds: Histogram,
    pub entries_in_flight: AtomicU64,
    pub bytes_in_flight: AtomicU64,
}

pub struct MeteredLog<L> {
    inner: L,
    metrics: Arc<CommitMetrics>,
}

impl<L: ProposalLog> MeteredLog<L> {
    pub fn new(inner: L, metrics: Arc<CommitMetrics>) -> Self {
        Self { inner, metrics }
    }
}

/// Counts an entry as in flight until it is applied or its future is dropped.
struct InFlight {
    metrics: Arc<CommitMetrics>,
    bytes: u64,
}

impl InFlight {
    fn new(metrics: &Arc<CommitMetrics>, bytes: u64) -> Self {
        metrics.entries_in_flight.fetch_add(1, Ordering::Relaxed);
        metrics.bytes_in_flight.fetch_add(bytes, Ordering::Relaxed);
        Self { metrics: Arc::clone(metrics), bytes }
    }
}

impl Drop for InFlight {
    fn drop(&mut self) {
        self.metrics.entries_in_flight.fetch_sub(1, Ordering::Relaxed);
        self.metrics.bytes_in_flight.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

impl<L: ProposalLog> ProposalLog for MeteredLog<L> {
    fn propose(&self, payload: Bytes) -> Boxed<Result<(LogIndex, Applied), ProposeError>> {
        let in_flight = InFlight::new(&self.metrics, payload.len() as u64);
        let started = Instant::now();
        let outcome = self.inner.propose(payload);
        Box::pin(async move {
            let outcome = outcome.await;
            if outcome.is_ok() {
                in_flight.metrics.seconds.observe(started.elapsed());
            }
            outcome
        })
    }

    fn ready(&self) -> ReadyReceiver {
        self.inner.ready()
    }

    fn may_lead(&self) -> bool {
        self.inner.may_lead()
    }

    fn disk_full_reason(&self) -> Option<Arc<str>> {
        self.inner.disk_full_reason()
    }
}
