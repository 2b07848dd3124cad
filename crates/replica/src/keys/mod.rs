//! Deduplication keys, which make a transaction take effect at most once regardless of retries.
//!
//! There are two kinds:
//! - A *forwarding key* is allocated by a member that forwards a write. If it loses its connection to the
//!   leader, it retries on the current leader with the same key.
//! - An *idempotency key* is chosen by the client (`samyama.idempotency_key`), to cover its own disconnects
//!   and restarts.
//!
//! **The log is the arbiter.** The first transaction in the log with a given key takes effect, and duplicates
//! receive its result. The writer ([`crate::writer`]) detects duplicates before proposing them, because it
//! always knows every transaction that can precede its own in the log:
//!
//! 1. The writer opens once the leader's whole log is applied (`Member::writer_ready`), including the
//!    leader's own first entry. An entry from an earlier leader that is not applied by then never takes
//!    effect. Leader ids are monotonic along the committed log, so it could only commit after an entry from
//!    this leader. Its log id would then name this leader or a later one while its payload names the earlier
//!    one, and the fence ignores such entries.
//! 2. From then on, all entries that pass the fence come from this writer. The keys of those that are not
//!    applied yet are kept with the writer's head; the keys of the others are in the [`KeyTable`].
//!
//! So if an open writer does not find a key, no earlier attempt has taken effect or ever will. An attempt
//! that is still in flight, for example in a socket buffer, arrives later and finds the key taken.
//!
//! The same rule resolves a COMMIT whose response was lost: the forwarding node proposes the key alone,
//! without effects, and the key is *abandoned*. If the COMMIT was in the log first, its index is returned. If
//! not, the COMMIT finds the key taken whenever it arrives.
//!
//! **Eviction.** Forwarding keys are sequence numbers. Each carries a watermark below which all of that
//! node's keys are resolved. Keys below the watermark are evicted and late writes that use them are rejected,
//! so an evicted key cannot take effect again. A full table raises the watermark itself; a slow write that
//! was already admitted still takes effect. Idempotency keys are strings, so an evicted key is
//! indistinguishable from a new one. They are therefore retained for at least [`CLIENT_KEY_AGE_MS_MIN`], and
//! the writer rejects new ones while the table is full of unexpired keys. This never affects writes that have
//! only a forwarding key.
//!
//! Idempotency keys are scoped to their user ([`user_scoped_key`]), so users cannot claim or probe each
//! other's keys.
//!
//! [`CLIENT_KEY_AGE_MS_MIN`]: crate::limits::CLIENT_KEY_AGE_MS_MIN

mod table;

use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};
use samyama_bytes::{FormatError, malformed, to_borsh};
use samyama_graph::Value;

use crate::limits::STORED_RESULTS_BYTES_MAX;

pub use self::table::{AppliedTransaction, ForwardKeyStatus, KeyTable};

/// A key that a member allocates for one forwarded write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct ForwardKey {
    /// The id of that member.
    pub node: u64,
    /// The member's incarnation, which increases with each restart.
    pub incarnation: u64,
    /// The sequence number within this incarnation.
    pub sequence: u64,
    /// All keys of this incarnation below this number are resolved. The forwarding node will not ask for them
    /// again.
    pub low_watermark: u64,
}

/// The part of a forwarding key that identifies it: node, incarnation, sequence.
pub type ForwardId = (u64, u64, u64);

impl ForwardKey {
    pub fn id(&self) -> ForwardId {
        (self.node, self.incarnation, self.sequence)
    }

    /// Encodes the key for the options of a forwarded request.
    pub fn to_value(self) -> Value {
        Value::Bytes(to_borsh(&self).into())
    }

    /// Returns None if `value` is not a forwarding key.
    pub fn from_value(value: &Value) -> Option<Self> {
        if let Value::Bytes(bytes) = value { borsh::from_slice(bytes).ok() } else { None }
    }
}

/// Returns the user-scoped form of an idempotency key, as stored in the log. The user id is hashed because
/// its length is unbounded. Without authentication, the key is used as is.
pub fn user_scoped_key(user: Option<&str>, key: &Arc<str>) -> Arc<str> {
    let Some(user) = user else { return Arc::clone(key) };
    let hash = ring::digest::digest(&ring::digest::SHA256, user.as_bytes());
    let owner = hash.as_ref().iter().take(16).fold(0_u128, |sum, byte| sum << 8 | u128::from(*byte));
    format!("{owner:032x}:{key}").into()
}

/// The keys of a transaction.
#[derive(Clone, Debug, Default, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct TransactionKeys {
    pub forward: Option<ForwardKey>,
    pub client: Option<Arc<str>>,
}

impl TransactionKeys {
    pub fn is_empty(&self) -> bool {
        self.forward.is_none() && self.client.is_none()
    }
}

/// The key metadata that a log entry stores for a transaction.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct KeyRecord {
    pub keys: TransactionKeys,
    /// Whether the entry carries the key alone, without effects, so that no transaction with this forwarding
    /// key can take effect later.
    pub is_abandoned: bool,
    /// The time on the leader's clock, in milliseconds since the epoch. 0 without an idempotency key.
    pub timestamp_ms: u64,
    /// The leader's table size limit, logged so that all members evict the same keys.
    pub table_bytes_max: u32,
    /// The encoded results (`crate::stored_results`).
    pub stored_results: Arc<[u8]>,
}

impl KeyRecord {
    /// Decodes all of `bytes`.
    pub fn decode(bytes: &[u8]) -> Result<Self, FormatError> {
        let key_record: Self = borsh::from_slice(bytes).or_else(|error| malformed(error.to_string()))?;
        if key_record.keys.is_empty() || key_record.stored_results.len() > STORED_RESULTS_BYTES_MAX {
            return malformed("missing key, or invalid length of the stored results");
        }
        Ok(key_record)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_round_trip_and_corruption_is_detected() {
        let forward = ForwardKey { node: 1, incarnation: u64::MAX, sequence: 3, low_watermark: 2 };
        assert_eq!(ForwardKey::from_value(&forward.to_value()), Some(forward));
        for keys in [
            TransactionKeys { forward: Some(forward), client: None },
            TransactionKeys { forward: None, client: Some(Arc::from("an order")) },
            TransactionKeys { forward: Some(forward), client: Some(Arc::from("ä")) },
        ] {
            let timestamp_ms = if keys.client.is_some() { 7 } else { 0 };
            let key_record = KeyRecord {
                keys,
                is_abandoned: false,
                timestamp_ms,
                table_bytes_max: 9,
                stored_results: Arc::from([1, 2, 3]),
            };
            let mut bytes = to_borsh(&key_record);
            assert_eq!(KeyRecord::decode(&bytes), Ok(key_record));
            for length in 0..bytes.len() {
                assert!(KeyRecord::decode(&bytes[..length]).is_err(), "truncated to {length} bytes");
            }
            bytes.push(0);
            assert!(KeyRecord::decode(&bytes).is_err(), "trailing byte");
        }
    }
}
