//! The size of a graph's data, for quotas. It depends only on the content, so it is the same on every member.

use crate::{Graph, Value};

/// What a node or relationship counts without its properties, and a name without its bytes.
pub(super) const ENTITY_BYTES: u64 = 64;
/// What a property or an element of a list counts, beside the bytes of a string.
const VALUE_BYTES: u64 = 16;

impl Graph {
    /// Returns about how much memory the nodes, relationships, properties and names take, including hidden ones. Indexes do not count.
    pub fn size_bytes(&self) -> u64 {
        ENTITY_BYTES * (self.all_nodes.len() + self.all_relationships.len()) + self.content_bytes
    }
}

pub(super) fn property_bytes(value: &Value) -> u64 {
    VALUE_BYTES
        + match value {
            Value::String(text) => text.len() as u64,
            Value::Bytes(bytes) => bytes.len() as u64,
            Value::List(items) => items.iter().map(property_bytes).sum(),
            _ => 0,
        }
}
