//! Limits of one graph. An effect that would exceed the limit on ids, labels, types or keys is rejected with
//! `ApplyError::LimitReached`.

/// The limit on node ids and on relationship ids. Ids are never reused. At a million new ones a second, they
/// last for 142 years, and each is exact as a JavaScript number (decision 0128).
pub const IDS_MAX: u64 = 1 << 52;
pub const LABELS_MAX: u32 = 1 << 16;
pub const TYPES_MAX: u32 = 1 << 16;
pub const KEYS_MAX: u32 = 1 << 20;
/// How deep lists and maps may be nested in a value that is stored or transmitted.
pub const VALUE_DEPTH_MAX: usize = 64;
/// The total size of the properties of one node or relationship, as [`crate::Graph::size_bytes`] counts them. Every format
/// stores an entity as one record, which has to fit into a snapshot section, a line of a logical backup and a result row.
pub const ENTITY_BYTES_MAX: u64 = 64 << 20;
