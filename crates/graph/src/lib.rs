//! The property graph as a persistent (copy-on-write) value.
//!
//! A [`View`] is an immutable graph as it was at one log index. Cloning it is cheap, and every thread can
//! read it without locks. A [`Draft`] is a view that is being changed; [`Draft::apply`] is the only function
//! that changes the content of a graph. Both dereference to [`Graph`], which provides the read API.
//!
//! This crate is deterministic: it uses no clock, no randomness and no I/O, and no result depends on the timing
//! of threads or on the iteration order of a hash map.
//! The one exception is which neighbors an approximate search in [`vector`] misses: that depends on how far the
//! caller has run the builders.

mod codec;
pub mod compare;
mod effect;
pub mod entity_records;
mod fingerprint;
pub mod fulltext;
mod graph;
mod ids;
mod index;
pub mod limits;
mod parallel;
mod schema;
mod security;
mod store;
mod tokens;
mod value;

pub use codec::{
    SnapshotBuilder, check_snapshot, decode_effect, decode_value, encode_effect, encode_value,
    estimate_memory, read_snapshot, read_snapshot_within, write_snapshot,
};
pub use compare::Equivalent;

pub use effect::{ApplyError, Effect};
pub use fingerprint::Digest;
pub use graph::builds::{Admission, BuildRound, SchemaBuild};
pub use graph::defragment::{Census, Defragmentation};
pub use graph::diff::Difference;
pub use graph::draft::{Draft, Versions, View};
pub use graph::fulltext_reader::{FieldReader, PostingList, TermCursor};
pub use graph::memory_usage::MemoryUsage;
pub use graph::readers::{LabelReader, PropertyReader};
pub use graph::size::check_entity_size;
pub use graph::{Graph, vector};
pub use ids::{Direction, IndexId, KeyId, LabelId, NodeId, RelationshipId, TokenKind, TypeId};
pub use schema::Violation;
pub use schema::{
    Bound, ConstraintDefinition, ConstraintKind, EntityKind, IndexDefinition, IndexKind, IndexRange,
    Similarity,
};
pub use security::{Action, Privilege, ReadScope, Requirement, Resource, Rights, Segment};
pub use store::occupancy::Occupancy;
pub use store::record::{Adjacent, RelationshipEnds};
pub use value::borrowed::ValueRef;
pub use value::copied::{Copied, CopiedNode, CopiedRelationship};
pub use value::float_list::FloatList;
pub use value::interned::release_unused_strings;
pub use value::point::{InvalidPoint, Point};
pub use value::typed_vector::{CoordinateType, InvalidVector, TypedVector, VECTOR_DIMENSIONS};
pub use value::types::{ValueType, simple_type};
pub use value::{
    Date, DateTime, Duration, LocalDateTime, LocalTime, Map, Path, PathStep, Time, Value,
    VirtualRelationship, Zone,
};
