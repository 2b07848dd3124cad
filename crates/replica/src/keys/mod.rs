//! Keys under which a transaction takes effect at most once, however often it is sent.
//!
//! There are two kinds:
//! - A *forwarding key* is drawn by a member that forwards a write for its client. If the connection to the leader
//!   is lost, the member sends the same write again under the same key, to the node that leads by then.
//! - An *idempotency key* is chosen by the client (`samyama.idempotency_key`), for the case that the client
//!   itself loses its connection or is restarted.
//!
//! **The log decides.** Of all transactions with the same key, the first one in the log takes effect, and
//! every other one gets its answer. The writer ([`crate::writer`]) refuses the others before they are proposed.
//! It can do so because at any time it knows every transaction with the key that will ever stand in the log
//! before its own:
//!
//! 1. The writer opens when everything in the leader's log is applied (`RaftNode::writer_ready`), including the
//!    leader's own first entry. An entry of an earlier leader that is not applied by then never takes effect.
//!    Leaders never go back along the committed log, so the entry could only be committed after an entry of
//!    this leader. There its log id names this leader or a later one, while the entry itself names the
//!    earlier one, and the fence ignores such an entry.
//! 2. From then on, all entries that pass the fence come from this writer. The keys of those that are not
//!    applied yet are kept with the writer's head; the keys of the others are in the [`KeyTable`].
//!
//! So if an open writer does not find a key, no earlier attempt has taken effect or ever will. An attempt that
//! is still under way, for example in the buffer of a socket, arrives later and finds the key taken.
//!
//! The same rule resolves a COMMIT whose answer was lost: the forwarding node proposes the key alone, without
//! effects, and the key is *abandoned*. If the COMMIT was in the log first, its index is the answer. If not,
//! the COMMIT finds the key taken whenever it arrives.
//!
//! **What is forgotten, and when.** Forward keys are numbers. With each key the forwarding node says below which
//! number all its keys are resolved. Keys below that number are dropped, and a write that still arrives with
//! one of them is refused, so a dropped key cannot take effect again. If the table has no room, it raises that number
//! itself; a slow write that the writer has admitted before still takes effect. Idempotency keys are texts, and a
//! forgotten text cannot be told from a new one. They are therefore kept for at least
//! [`CLIENT_KEY_AGE_MS_MIN`]: the table never drops a younger one, and while it is full of those, the writer refuses
//! new ones. Writes that have only a forwarding key are never refused for that.
//!
//! An idempotency key belongs to its user ([`owned_key`]), so nobody can take or probe the key of another.
//!
//! [`CLIENT_KEY_AGE_MS_MIN`]: crate::limits::CLIENT_KEY_AGE_MS_MIN

mod table;

use std::sync::Arc;

use borsh::{BorshDeserialize, BorshSerialize};
use samyama_bytes::{FormatError, malformed, to_borsh};
use samyama_graph::Value;

use crate::limits::ANSWERS_BYTES_MAX;

pub use self::table::{AppliedTransaction, ForwardKeyStatus, KeyTable};

/// A key that a member has drawn for one write that it forwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct ForwardKey {
    /// The id of that member.
    pub node: u64,
    /// The incarnation of that member. A later process has a larger one.
    pub incarnation: u64,
    /// The number of the key among those of this incarnation.
    pub sequence: u64,
    /// All keys of this incarnation below this number are resolved. The forwarding node will not ask for them
    /// again.
    pub resolved_below: u64,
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

/// Returns the text under which the log knows the idempotency key of a user. It has a hash in place of the user's
/// id, which can have any length. Without authentication there is no user, and the text is the key.
pub fn owned_key(user: Option<&str>, key: &Arc<str>) -> Arc<str> {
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

/// What an entry says of a transaction that has keys.
#[derive(Clone, Debug, PartialEq, Eq, BorshSerialize, BorshDeserialize)]
pub struct Keyed {
    pub keys: TransactionKeys,
    /// Whether the entry carries the key alone, without effects, so that no transaction with this forwarding key
    /// can take effect later.
    pub is_abandoned: bool,
    /// The time on the leader's clock, in milliseconds since the epoch. 0 without an idempotency key.
    pub stamp_ms: u64,
    /// The size of the table that the leader allows. It is in the log so that all members forget the same keys.
    pub table_bytes_max: u32,
    /// What the client was or is told (`crate::answer`).
    pub answers: Arc<[u8]>,
}

impl Keyed {
    /// Decodes all of `bytes`.
    pub fn decode(bytes: &[u8]) -> Result<Self, FormatError> {
        let keyed: Self = borsh::from_slice(bytes).or_else(|error| malformed(error.to_string()))?;
        if keyed.keys.is_empty() || keyed.answers.len() > ANSWERS_BYTES_MAX {
            return malformed("missing key, or invalid length of the stored results");
        }
        Ok(keyed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_read_back_and_damage_is_noticed() {
        let forward = ForwardKey { node: 1, incarnation: u64::MAX, sequence: 3, resolved_below: 2 };
        assert_eq!(ForwardKey::from_value(&forward.to_value()), Some(forward));
        for keys in [
            TransactionKeys { forward: Some(forward), client: None },
            TransactionKeys { forward: None, client: Some(Arc::from("an order")) },
            TransactionKeys { forward: Some(forward), client: Some(Arc::from("ä")) },
        ] {
            let stamp_ms = if keys.client.is_some() { 7 } else { 0 };
            let keyed = Keyed {
                keys,
                is_abandoned: false,
                stamp_ms,
                table_bytes_max: 9,
                answers: Arc::from([1, 2, 3]),
            };
            let mut bytes = to_borsh(&keyed);
            assert_eq!(Keyed::decode(&bytes), Ok(keyed));
            for length in 0..bytes.len() {
                assert!(Keyed::decode(&bytes[..length]).is_err(), "it is cut to {length} bytes");
            }
            bytes.push(0);
            assert!(Keyed::decode(&bytes).is_err(), "a byte too many");
        }
    }
}
