//! The property graph as a persistent (copy-on-write) value.
//!
//! A [`View`] is an immutable graph as it was at one log index. Cloning it is cheap, and every thread can
//! read it without locks. A [`Draft`] is a view that is being changed; [`Draft::apply`] is the only function
//! in the whole program that changes the content of a graph. Both dereference to [`Graph`], which has all the
//! functions that read.
//!
//! This crate is deterministic: it uses no clock, no randomness and no I/O, and no result depends on the timing
//! of threads or on the iteration order of a hash map.
//! The one exception is which neighbours an approximate search in [`vector`] misses: that depends on how far the
//! caller has run the builders.

mod adjacency;
pub mod analyzer;
mod codec;
mod column;
pub mod compare;
mod copied;
mod covering;
mod databases;
mod draft;
mod effect;
mod entities;
mod fingerprint;
mod float_list;
pub mod fulltext;
mod graph;
mod id_set;
mod ids;
mod index;
mod index_entries;
mod index_size;
mod indexing;
pub mod limits;
mod nodes;
mod pages;
mod pattern_counts;
mod prefetch;
mod properties;
mod readers;
mod record;
mod relationships;
mod repeated;
mod rules;
mod schema;
mod security;
mod sorted_set;
mod tokens;
mod trigrams;
mod value;
mod value_type;
pub mod vector;
mod verify;

pub use codec::{
    SnapshotBuilder, check_snapshot, decode_effect, decode_value, encode_effect, encode_value, read_snapshot,
    write_snapshot,
};
pub use compare::Equivalent;
pub use copied::{Copied, CopiedNode, CopiedRelationship};
pub use databases::{Alias, DatabaseRecord, Databases, Founder, Placement, Topology};
pub use draft::{Draft, View};
pub use effect::{ApplyError, Effect};
pub use fingerprint::Digest;
pub use float_list::FloatList;
pub use graph::{Adjacent, Graph, RelationshipEnds};
pub use ids::{Direction, IndexId, KeyId, LabelId, NodeId, RelationshipId, TokenKind, TypeId};
pub use index::{FieldStatistics, Occurrence};
pub use readers::{LabelReader, PropertyReader, ValueRef};
pub use rules::Violation;
pub use schema::{
    Bound, ConstraintDefinition, ConstraintKind, EntityKind, IndexDefinition, IndexKind, IndexRange,
};
pub use security::{Accounts, Privilege, Requirement, Rights, Role, User};
pub use value::{
    Date, DateTime, Duration, LocalDateTime, LocalTime, Map, Path, PathStep, Point, Time, Value,
    VirtualRelationship, Zone,
};
pub use value_type::{ValueType, simple_type};
