//! Encodes and decodes effects, values and whole graphs. The formats are described in
//! `docs/format/effects.md` and `docs/format/snapshot_content.md`.

mod builder;
mod check;
mod effect;
mod id_codec;
mod loader;
mod section;
mod snapshot;
mod value;

pub use builder::SnapshotBuilder;
pub use check::{check_snapshot, estimate_memory};
pub use effect::{decode_effect, encode_effect};
pub use snapshot::{read_snapshot, read_snapshot_within, write_snapshot};
pub use value::{decode_value, encode_value};
