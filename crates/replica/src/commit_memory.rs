//! The memory that a commit needs, beyond that of its transaction.

use std::sync::Arc;

use samyama_exec::expression::growth_of;
use samyama_exec::{ExecError, SharedMemory};
use samyama_graph::{Effect, Value};
use samyama_memory::{Consumer, Reservation};

use crate::limits::ENTRY_BYTES_TARGET;

/// Reserves the memory for committing effects, unless they are small. `draft_bytes` is what applying them
/// allocated, including index entries and copied pages.
pub(crate) fn reserve_commit(
    effects: &[Effect],
    draft_bytes: isize,
    memory: &Arc<dyn SharedMemory>,
) -> Result<Option<Reservation>, ExecError> {
    let own_bytes = encoding_bytes(effects);
    // A follower has the draft, and the entry in its log, as parts and in its history. Deletions always commit.
    let follower_bytes = match effects.iter().map(growth_of).sum::<usize>() {
        0 => 0,
        growth => growth.max(draft_bytes.try_into().unwrap_or(0)) + own_bytes / 2 * 3,
    };
    let bytes = own_bytes + memory.followed_bytes(follower_bytes);
    (bytes > ENTRY_BYTES_TARGET).then(|| memory.reserve(Consumer::Query, bytes)).transpose()
}

/// Estimates the memory for encoding the strings and lists of effects, first as one body and then as parts.
/// That can be far more than the effects take, because many of them can share one value. Deletions count as
/// zero, so that a full node accepts them.
fn encoding_bytes(effects: &[Effect]) -> usize {
    fn encoded_value_bytes(value: &Value) -> usize {
        match value {
            Value::String(text) => text.len(),
            Value::Bytes(bytes) => bytes.len(),
            Value::Vector(vector) => vector.bytes().len(),
            Value::DateTime(_) | Value::Duration(_) | Value::Point(_) | Value::Uuid(_) => 48,
            Value::List(items) => items.iter().map(|item| size_of::<u64>() + encoded_value_bytes(item)).sum(),
            _ => 0,
        }
    }
    let encoded_effect_bytes = |effect: &Effect| match effect {
        Effect::CreateNode { properties, .. } | Effect::CreateRelationship { properties, .. } => {
            properties.iter().map(|(_, value)| encoded_value_bytes(value)).sum()
        }
        Effect::SetNodeProperty { value, .. } | Effect::SetRelationshipProperty { value, .. } => {
            encoded_value_bytes(value)
        }
        _ => 0,
    };
    2 * effects.iter().map(encoded_effect_bytes).sum::<usize>()
}
