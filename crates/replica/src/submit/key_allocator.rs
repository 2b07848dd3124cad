//! Allocates forwarding keys and tracks the unresolved ones.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use samyama_graph::Value;
use samyama_raft::MemberId;

use crate::keys::ForwardKey;
use crate::state::ReplicaState;

/// The keys of one process.
pub struct KeyAllocator {
    node: MemberId,
    replica: Arc<ReplicaState>,
    state: Mutex<AllocatorState>,
}

#[derive(Default)]
struct AllocatorState {
    /// This process's incarnation, greater than all earlier ones. 0 until chosen.
    incarnation: u64,
    next: u64,
    /// The keys that are not resolved yet.
    unresolved: BTreeSet<u64>,
}

/// The key of one write. Dropping it marks the key as resolved.
pub struct AllocatedKey {
    allocator: Arc<KeyAllocator>,
    incarnation: u64,
    sequence: u64,
}

impl KeyAllocator {
    pub fn new(node: MemberId, replica: Arc<ReplicaState>) -> Arc<Self> {
        Arc::new(Self { node, replica, state: Mutex::default() })
    }

    /// Allocates a unique key.
    pub fn allocate(self: &Arc<Self>) -> AllocatedKey {
        let mut state = self.state.lock();
        if state.incarnation == 0 {
            state.incarnation = self.incarnation();
        }
        let (incarnation, sequence) = (state.incarnation, state.next);
        state.next += 1;
        state.unresolved.insert(sequence);
        AllocatedKey { allocator: Arc::clone(self), incarnation, sequence }
    }

    /// Begins a new incarnation. Keys of the old one are no longer tracked.
    pub fn renew(&self) {
        *self.state.lock() = AllocatorState { incarnation: self.incarnation(), ..AllocatorState::default() };
    }

    /// Returns a new incarnation based on the clock. If the clock went backward, it is raised above the
    /// logged incarnation.
    fn incarnation(&self) -> u64 {
        let known = self.replica.keys.lock().incarnation(self.node);
        (self.replica.host().now_ns() as u64).max(known + 1)
    }
}

impl AllocatedKey {
    /// Returns the key to send, with the current resolved watermark.
    pub fn key(&self) -> ForwardKey {
        let state = self.allocator.state.lock();
        let low_watermark = match state.unresolved.first() {
            Some(first) if state.incarnation == self.incarnation => *first,
            _ => 0,
        };
        ForwardKey {
            node: self.allocator.node,
            incarnation: self.incarnation,
            sequence: self.sequence,
            low_watermark,
        }
    }
}

impl Drop for AllocatedKey {
    fn drop(&mut self) {
        let mut state = self.allocator.state.lock();
        if state.incarnation == self.incarnation {
            state.unresolved.remove(&self.sequence);
        }
    }
}

/// The metadata attached to a forwarded request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ForwardMetadata {
    pub key: ForwardKey,
    /// Whether an earlier attempt may still be in flight. If so, the key is logged even for a no-op.
    pub is_retry: bool,
    /// Used with COMMIT: commit nothing, but prevent this key from taking effect later.
    pub resolve_only: bool,
}

impl ForwardMetadata {
    pub fn to_value(self) -> Value {
        let flags = Value::Integer(i64::from(self.is_retry) | i64::from(self.resolve_only) << 1);
        vec![self.key.to_value(), flags].into()
    }

    /// Returns None if `value` is malformed.
    pub fn from_value(value: &Value) -> Option<Self> {
        let Value::List(parts) = value else { return None };
        let [key, Value::Integer(flags)] = parts.as_slice() else { return None };
        let key = ForwardKey::from_value(key)?;
        Some(Self { key, is_retry: flags & 1 != 0, resolve_only: flags & 2 != 0 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_watermark_advances_past_consecutive_dropped_keys() {
        let allocator = KeyAllocator::new(3, ReplicaState::new());
        let (first, second, third) = (allocator.allocate(), allocator.allocate(), allocator.allocate());
        assert_eq!([first.key().sequence, second.key().sequence, third.key().sequence], [0, 1, 2]);
        drop(second);
        assert_eq!(third.key().low_watermark, 0, "the first key is unresolved");
        drop(first);
        assert_eq!(third.key().low_watermark, 2);
        allocator.renew();
        let new = allocator.allocate();
        assert!(new.key().incarnation > 0 && new.key().incarnation >= third.key().incarnation);
        drop(third);
        assert_eq!(new.key().low_watermark, 0);
    }

    #[test]
    fn forward_metadata_round_trips() {
        let key = ForwardKey { node: 1, incarnation: 2, sequence: 3, low_watermark: 4 };
        for (is_retry, resolve_only) in [(false, false), (true, false), (false, true)] {
            let forwarding = ForwardMetadata { key, is_retry, resolve_only };
            assert_eq!(ForwardMetadata::from_value(&forwarding.to_value()), Some(forwarding));
        }
        assert_eq!(ForwardMetadata::from_value(&Value::Null), None);
    }
}
