//! Tracks the keys on the writer's head and deduplicates keyed jobs.
//!
//! `crate::keys` explains why it is enough to look here and in the table of applied keys to know that a key
//! is new.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use super::job::Rejection;
use crate::host::Host;
use crate::keys::{AppliedTransaction, ForwardId, ForwardKey, ForwardKeyStatus, KeyRecord, TransactionKeys};
use crate::limits::CLIENT_KEYS_BYTES_MAX;
use crate::state::ReplicaState;

/// The keys of transactions that are on the head and not applied yet.
#[derive(Default)]
pub struct PendingKeys {
    forwards: BTreeSet<ForwardId>,
    /// The idempotency keys, each with the size of its stored results in bytes.
    clients: BTreeMap<Arc<str>, usize>,
    client_bytes: usize,
    /// See [`KeyRecord::table_bytes_max`].
    table_bytes_max: usize,
    /// The forwarding keys of admitted statements that are still running. All are unclaimed: each was new
    /// when inserted, and `add` removes it. This holds even if many later writes from the same node make the
    /// table evict the key.
    running: BTreeMap<ForwardId, Weak<dyn Send + Sync>>,
}

pub enum KeyStatus {
    /// No transaction with these keys has taken effect, and none can take effect before this job.
    New,
    /// A transaction with one of the keys is on the head. The job must wait for its outcome.
    OnHead,
    /// A transaction with one of the keys was applied.
    Applied(AppliedTransaction),
    /// The job must not take effect, for this reason.
    Rejected(Rejection),
}

impl PendingKeys {
    pub fn new(bytes_max: usize) -> Self {
        Self { table_bytes_max: bytes_max.min(CLIENT_KEYS_BYTES_MAX), ..Self::default() }
    }

    /// Returns the key metadata to log for a transaction.
    pub fn key_record(&self, keys: TransactionKeys, stored_results: Arc<[u8]>, host: &dyn Host) -> KeyRecord {
        let timestamp_ms = keys.client.as_ref().map_or(0, |_| now_ms(host));
        KeyRecord {
            keys,
            is_abandoned: false,
            timestamp_ms,
            table_bytes_max: self.table_bytes_max as u32,
            stored_results,
        }
    }

    pub fn status(&self, keys: &TransactionKeys, replica: &ReplicaState) -> KeyStatus {
        if keys.is_empty() {
            return KeyStatus::New;
        }
        let on_head = keys.client.as_ref().is_some_and(|key| self.clients.contains_key(key))
            || keys.forward.as_ref().is_some_and(|key| self.forwards.contains(&key.id()));
        if on_head {
            return KeyStatus::OnHead;
        }
        let table = replica.keys.lock();
        if let Some(applied) = keys.client.as_ref().and_then(|key| table.client(key)) {
            return KeyStatus::Applied(applied.clone());
        }
        match keys.forward.as_ref().map(|key| table.forward(key)) {
            Some(ForwardKeyStatus::Applied(applied)) => return KeyStatus::Applied(applied),
            Some(ForwardKeyStatus::Stale) if !keys.forward.is_some_and(|key| self.is_running(&key.id())) => {
                return KeyStatus::Rejected(Rejection::StaleKey);
            }
            Some(ForwardKeyStatus::New | ForwardKeyStatus::Stale) | None => {}
        }
        if keys.client.is_some()
            && table.is_full(
                self.clients.len(),
                self.client_bytes,
                self.table_bytes_max,
                now_ms(&**replica.host()),
            )
        {
            return KeyStatus::Rejected(Rejection::KeysFull);
        }
        KeyStatus::New
    }

    /// Tracks a job with a new key that is deferred by the pool or a lock wait, for as long as `owner` lives.
    pub fn track_running(&mut self, key: Option<ForwardKey>, owner: &Arc<impl Send + Sync + 'static>) {
        if let Some(key) = key {
            self.running.retain(|_, owner| owner.strong_count() > 0);
            self.running.insert(key.id(), Arc::downgrade(owner) as _);
        }
    }

    fn is_running(&self, id: &ForwardId) -> bool {
        self.running.get(id).is_some_and(|owner| owner.strong_count() > 0)
    }

    /// Adds the keys of a transaction that was put on the head.
    pub fn add(&mut self, keys: &TransactionKeys, result_bytes: usize) {
        if let Some(key) = &keys.forward {
            self.forwards.insert(key.id());
            self.running.remove(&key.id());
        }
        if let Some(key) = &keys.client {
            self.clients.insert(Arc::clone(key), result_bytes);
            self.client_bytes += result_bytes;
        }
    }

    /// Removes the keys of a transaction that is applied. They are in the table now.
    pub fn remove(&mut self, keys: &TransactionKeys) {
        if let Some(key) = &keys.forward {
            self.forwards.remove(&key.id());
        }
        if let Some(bytes) = keys.client.as_ref().and_then(|key| self.clients.remove(key)) {
            self.client_bytes -= bytes;
        }
    }
}

/// Returns the time of the host, in milliseconds since the epoch.
fn now_ms(host: &dyn Host) -> u64 {
    (host.now_ns() / 1_000_000) as u64
}
