//! PackStream: the encoding of values in messages.
//!
//! [`Encoder`] appends to a byte buffer. [`Decoder`] reads from a slice and allocates only what the result
//! needs. `write_values` encodes the structures of the Bolt protocol (nodes, paths, temporal values, points),
//! and `read_values` decodes them.

mod decode;
mod encode;
mod intern;
mod marker;
mod read_values;
mod write_values;
mod zones;

pub use self::write_values::{EncodeError, write_record};
pub use decode::{DecodeError, Decoder};
pub use encode::Encoder;
pub use intern::Interner;
pub use zones::{UtcOnly, Zones};

pub(crate) use marker::TINY_DICTIONARY;
pub(crate) use write_values::{write_value, write_value_within};
