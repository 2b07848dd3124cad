//! The table of the keys of applied transactions. It is part of the replicated state and of snapshots.
//!
//! Eviction depends only on transaction numbers and log contents, so the table is identical on all nodes.

use std::collections::BTreeMap;
use std::io::{self, Read, Write};
use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};
use imbl::OrdMap;
use samyama_bytes::{read_block, to_borsh, write_block};
use samyama_raft::{FAILED_VERIFICATION, LogIndex};

use super::{ForwardKey, KeyRecord, TransactionKeys};
use crate::limits::{
    CLIENT_KEY_AGE_MS_MIN, CLIENT_KEYS_MAX, FORWARD_KEYS_BYTES_MAX, FORWARD_KEYS_MAX, FORWARDING_NODES_MAX,
};

/// The approximate overhead per key, excluding the string and its results.
const KEY_BYTES: usize = 128;

/// The transaction that was applied with a key.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct AppliedTransaction {
    pub index: LogIndex,
    pub number: u64,
    /// See `KeyRecord::is_abandoned`.
    pub is_abandoned: bool,
    /// The encoded results (`crate::stored_results`).
    pub stored_results: Arc<[u8]>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ForwardKeyStatus {
    /// No transaction with this key was applied.
    New,
    Applied(AppliedTransaction),
    /// The key was resolved, belongs to an earlier incarnation, or was evicted. No write may take effect
    /// under it, and whether one did is unknown.
    Stale,
}

/// The keys of one forwarding node.
#[derive(Clone, Debug, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
struct NodeKeys {
    /// The latest incarnation in the log. Keys from earlier ones are stale.
    incarnation: u64,
    /// Keys below this number are not kept.
    low_watermark: u64,
    /// The number of the node's last transaction. The table drops the node with the lowest one first.
    number: u64,
    /// The approximate memory used by `transactions`.
    #[borsh(skip)]
    bytes: usize,
    /// The applied transactions, by the sequence number of their key.
    transactions: BTreeMap<u64, AppliedTransaction>,
}

/// The transaction that was applied with an idempotency key, and the time on the leader's clock.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
struct ClientApplied {
    applied: AppliedTransaction,
    timestamp_ms: u64,
}

impl ClientApplied {
    fn checksum(&self, key: &str) -> u32 {
        crc32c::crc32c(&to_borsh(&(key, self)))
    }
}

/// The table. It is cheap to clone: the idempotency keys are in a persistent map, and few forwarding keys are
/// kept at a time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyTable {
    forwarding: BTreeMap<u64, NodeKeys>,
    clients: OrdMap<Arc<str>, ClientApplied>,
    /// The idempotency keys by transaction number, oldest first.
    by_age: OrdMap<u64, Arc<str>>,
    client_bytes: usize,
    /// The XOR of the checksums of the idempotency keys, which can stay in memory for days.
    checksum: u32,
}

impl KeyTable {
    /// Adds the keys of a transaction that was applied.
    pub fn record(&mut self, key_record: KeyRecord, index: LogIndex, number: u64) {
        let KeyRecord {
            keys: TransactionKeys { forward, client },
            is_abandoned,
            timestamp_ms,
            table_bytes_max,
            stored_results,
        } = key_record;
        let applied = AppliedTransaction { index, number, is_abandoned, stored_results };
        if let Some(client) = client {
            self.record_client_key(
                client,
                ClientApplied { applied: applied.clone(), timestamp_ms },
                table_bytes_max as usize,
            );
        }
        if let Some(forward) = forward {
            self.record_forward_key(
                &forward,
                applied,
                FORWARD_KEYS_BYTES_MAX.min(table_bytes_max as usize / 2),
            );
        }
    }

    fn record_forward_key(&mut self, key: &ForwardKey, applied: AppliedTransaction, bytes_max: usize) {
        let forwarding = self.forwarding.entry(key.node).or_default();
        if key.incarnation < forwarding.incarnation {
            return;
        }
        if key.incarnation > forwarding.incarnation {
            *forwarding = NodeKeys { incarnation: key.incarnation, ..NodeKeys::default() };
        }
        forwarding.number = applied.number;
        forwarding.evict_below(key.low_watermark);
        if key.sequence >= forwarding.low_watermark && !forwarding.transactions.contains_key(&key.sequence) {
            forwarding.bytes += KEY_BYTES + applied.stored_results.len();
            forwarding.transactions.insert(key.sequence, applied);
        }
        while (forwarding.transactions.len() > FORWARD_KEYS_MAX || forwarding.bytes > bytes_max)
            && let Some((&oldest, _)) = forwarding.transactions.first_key_value()
        {
            forwarding.evict_below(oldest + 1);
        }
        if self.forwarding.len() > FORWARDING_NODES_MAX {
            let oldest = self.forwarding.iter().min_by_key(|(_, forwarding)| forwarding.number);
            if let Some(node) = oldest.map(|(node, _)| *node) {
                self.forwarding.remove(&node);
            }
        }
    }

    fn insert_client(&mut self, key: Arc<str>, client: ClientApplied) {
        self.client_bytes += KEY_BYTES + key.len() + client.applied.stored_results.len();
        self.checksum ^= client.checksum(&key);
        self.by_age.insert(client.applied.number, Arc::clone(&key));
        self.clients.insert(key, client);
    }

    fn record_client_key(&mut self, key: Arc<str>, client: ClientApplied, bytes_max: usize) {
        if self.clients.contains_key(&key) {
            return;
        }
        let now_ms = client.timestamp_ms;
        self.insert_client(key, client);
        // The writer admits several statements before knowing their result sizes, so the table may slightly
        // exceed its limits. It never evicts a key early.
        while (self.clients.len() > CLIENT_KEYS_MAX || self.client_bytes > bytes_max)
            && !self.is_oldest_unexpired(now_ms)
            && let Some((number, oldest)) = self.by_age.get_min().cloned()
        {
            self.by_age.remove(&number);
            if let Some(client) = self.clients.remove(&oldest) {
                self.checksum ^= client.checksum(&oldest);
                self.client_bytes -= KEY_BYTES + oldest.len() + client.applied.stored_results.len();
            }
        }
    }

    pub fn forward(&self, key: &ForwardKey) -> ForwardKeyStatus {
        let Some(forwarding) = self.forwarding.get(&key.node) else { return ForwardKeyStatus::New };
        if key.incarnation != forwarding.incarnation {
            return if key.incarnation > forwarding.incarnation {
                ForwardKeyStatus::New
            } else {
                ForwardKeyStatus::Stale
            };
        }
        match forwarding.transactions.get(&key.sequence) {
            Some(applied) => ForwardKeyStatus::Applied(applied.clone()),
            None if key.sequence < forwarding.low_watermark => ForwardKeyStatus::Stale,
            None => ForwardKeyStatus::New,
        }
    }

    /// Returns the transaction that was applied with this idempotency key, if it is still known.
    pub fn client(&self, key: &str) -> Option<&AppliedTransaction> {
        self.clients.get(key).map(|client| &client.applied)
    }

    /// Returns whether the table is at a limit and cannot evict its oldest idempotency key yet. `pending` and
    /// `pending_bytes` account for keys and results that are still on the writer's head.
    pub fn is_full(&self, pending: usize, pending_bytes: usize, bytes_max: usize, now_ms: u64) -> bool {
        let count = self.clients.len() + pending;
        let bytes = self.client_bytes + pending_bytes + pending * KEY_BYTES;
        (count >= CLIENT_KEYS_MAX || bytes >= bytes_max) && self.is_oldest_unexpired(now_ms)
    }

    /// Returns true if the oldest idempotency key is younger than `CLIENT_KEY_AGE_MS_MIN`.
    fn is_oldest_unexpired(&self, now_ms: u64) -> bool {
        let oldest = self.by_age.get_min().and_then(|(_, key)| self.clients.get(key));
        oldest.is_some_and(|client| now_ms.abs_diff(client.timestamp_ms) < CLIENT_KEY_AGE_MS_MIN)
    }

    /// Returns a forwarding node's latest logged incarnation, or 0 if there is none.
    pub fn incarnation(&self, node: u64) -> u64 {
        self.forwarding.get(&node).map_or(0, |forwarding| forwarding.incarnation)
    }

    /// Returns the number of forwarding keys and the number of idempotency keys that are kept.
    pub fn counts(&self) -> (usize, usize) {
        (self.forwarding.values().map(|forwarding| forwarding.transactions.len()).sum(), self.clients.len())
    }
}

impl NodeKeys {
    /// Drops the keys below `sequence`.
    fn evict_below(&mut self, sequence: u64) {
        if sequence <= self.low_watermark {
            return;
        }
        self.low_watermark = sequence;
        let transactions = self.transactions.split_off(&sequence);
        for applied in std::mem::replace(&mut self.transactions, transactions).values() {
            self.bytes -= KEY_BYTES + applied.stored_results.len();
        }
    }
}

impl KeyTable {
    /// Recomputes the checksum from the content.
    pub fn verify(&self) -> io::Result<()> {
        match self.clients.iter().fold(self.checksum, |rest, (key, client)| rest ^ client.checksum(key)) {
            0 => Ok(()),
            _ => Err(io::Error::new(FAILED_VERIFICATION, "its idempotency keys are corrupt in memory")),
        }
    }

    /// Writes the table in snapshot format (`docs/format/snapshot_state.md`).
    pub fn write(&self, out: &mut dyn Write) -> io::Result<()> {
        self.verify()?;
        write_block(&(&self.forwarding, self.clients.iter().collect::<Vec<_>>()), out)
    }

    /// Reads the output of [`Self::write`] and verifies its CRC.
    pub fn read(input: &mut dyn Read) -> io::Result<Self> {
        let (forwarding, clients): (_, Vec<_>) = read_block(input, "the key table", usize::MAX)?;
        let mut table = Self { forwarding, ..Self::default() };
        for forwarding in table.forwarding.values_mut() {
            forwarding.bytes = forwarding
                .transactions
                .values()
                .map(|applied| KEY_BYTES + applied.stored_results.len())
                .sum();
        }
        clients.into_iter().for_each(|(key, client)| table.insert_client(key, client));
        Ok(table)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::limits::CLIENT_KEYS_BYTES_MAX;

    fn forward(incarnation: u64, sequence: u64, low_watermark: u64) -> ForwardKey {
        ForwardKey { node: 2, incarnation, sequence, low_watermark }
    }

    fn key_record(forward: Option<ForwardKey>, client: Option<&str>, timestamp_ms: u64) -> KeyRecord {
        let keys = TransactionKeys { forward, client: client.map(Arc::from) };
        KeyRecord {
            keys,
            is_abandoned: false,
            timestamp_ms,
            table_bytes_max: CLIENT_KEYS_BYTES_MAX as u32,
            stored_results: Arc::from([9]),
        }
    }

    fn is_applied(status: &ForwardKeyStatus) -> bool {
        matches!(status, ForwardKeyStatus::Applied(_))
    }

    #[test]
    fn resolved_keys_are_evicted_and_cannot_be_reused() {
        let mut table = KeyTable::default();
        for sequence in 1..=5 {
            table.record(key_record(Some(forward(1, sequence, 0)), None, 0), sequence, sequence);
        }
        assert!(is_applied(&table.forward(&forward(1, 3, 0))));
        assert_eq!(table.forward(&forward(1, 6, 0)), ForwardKeyStatus::New);
        table.record(key_record(Some(forward(1, 7, 5)), None, 0), 7, 7);
        assert_eq!(table.forward(&forward(1, 3, 0)), ForwardKeyStatus::Stale, "it was resolved");
        assert!(
            is_applied(&table.forward(&forward(1, 5, 0))) && is_applied(&table.forward(&forward(1, 7, 0)))
        );
        assert_eq!(table.forward(&forward(1, 6, 0)), ForwardKeyStatus::New, "still unresolved");
        assert_eq!(table.counts(), (2, 0));
        table.record(key_record(Some(forward(2, 0, 0)), None, 0), 8, 8);
        assert_eq!(table.forward(&forward(1, 6, 0)), ForwardKeyStatus::Stale, "earlier incarnation");
        assert_eq!(table.forward(&forward(2, 1, 0)), ForwardKeyStatus::New);
        assert_eq!(table.incarnation(2), 2);
    }

    #[test]
    fn the_first_transaction_with_a_key_wins() {
        let mut table = KeyTable::default();
        table.record(key_record(Some(forward(1, 1, 0)), Some("k"), 5), 10, 20);
        table.record(key_record(Some(forward(1, 1, 0)), Some("k"), 6), 11, 21);
        assert_eq!(table.client("k").map(|applied| (applied.index, applied.number)), Some((10, 20)));
        let ForwardKeyStatus::Applied(applied) = table.forward(&forward(1, 1, 0)) else {
            panic!("it was applied")
        };
        assert_eq!(applied.index, 10);
    }

    #[test]
    fn client_keys_are_evicted_oldest_first_and_never_early() {
        let mut table = KeyTable::default();
        for number in 1..=CLIENT_KEYS_MAX as u64 {
            table.record(key_record(None, Some(&format!("k{number}")), 1_000), number, number);
        }
        assert!(
            table.is_full(0, 0, CLIENT_KEYS_BYTES_MAX, 1_000 + CLIENT_KEY_AGE_MS_MIN - 1),
            "the oldest key has not expired"
        );
        assert!(!table.is_full(0, 0, CLIENT_KEYS_BYTES_MAX, 1_000 + CLIENT_KEY_AGE_MS_MIN));
        let next = CLIENT_KEYS_MAX as u64 + 1;
        table.record(key_record(None, Some("new"), 1_000 + CLIENT_KEY_AGE_MS_MIN), next, next);
        assert_eq!(table.counts(), (0, CLIENT_KEYS_MAX));
        assert!(
            table.client("k1").is_none() && table.client("k2").is_some() && table.client("new").is_some()
        );
    }

    #[test]
    fn large_results_fill_the_table_without_early_eviction() {
        let large = |key: u64, timestamp_ms| KeyRecord {
            stored_results: vec![0; 60_000].into(),
            ..key_record(None, Some(&key.to_string()), timestamp_ms)
        };
        let mut table = KeyTable::default();
        for number in 0..1_200 {
            table.record(large(number, 1_000), number, number);
        }
        assert!(table.client("0").is_some() && table.is_full(0, 0, CLIENT_KEYS_BYTES_MAX, 11_000));
        table.record(large(1_200, 1_000 + CLIENT_KEY_AGE_MS_MIN), 1_200, 1_200);
        assert!(table.client("0").is_none() && table.client_bytes <= CLIENT_KEYS_BYTES_MAX);
    }

    #[test]
    fn too_many_unresolved_keys_evict_the_oldest() {
        let mut table = KeyTable::default();
        for sequence in 0..=FORWARD_KEYS_MAX as u64 {
            table.record(key_record(Some(forward(1, sequence, 0)), None, 0), sequence, sequence);
        }
        assert_eq!(table.forward(&forward(1, 0, 0)), ForwardKeyStatus::Stale);
        assert!(is_applied(&table.forward(&forward(1, 1, 0))));
    }

    #[test]
    fn table_round_trips_and_detects_bit_flips() {
        let mut table = KeyTable::default();
        table.record(key_record(Some(forward(1, 4, 2)), Some("mine"), 5), 10, 20);
        table.record(key_record(Some(forward(1, 6, 2)), None, 0), 11, 21);
        let mut bytes = Vec::new();
        table.write(&mut bytes).expect("writing to a Vec cannot fail");
        assert_eq!(KeyTable::read(&mut bytes.as_slice()).ok(), Some(table));
        for bit in 0..bytes.len() * 8 {
            let mut corrupt = bytes.clone();
            corrupt[bit / 8] ^= 1 << (bit % 8);
            assert!(KeyTable::read(&mut corrupt.as_slice()).is_err(), "flipping bit {bit} went undetected");
        }
    }
}
