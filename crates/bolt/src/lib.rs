//! The Bolt protocol: handshake, chunks, PackStream, messages and session states.
//!
//! The server exposes a [`Backend`]. The client is used for forwarding, benchmarks and tests.

pub mod chunk;
pub mod client;
mod failure;
pub mod handshake;
pub mod limits;
pub mod load;
pub mod message;
pub mod packstream;
mod server;
pub mod state;
mod version;

pub use limits::ProtocolLimits;
pub use server::{AnyStream, ConnectionError, OriginPolicy, ServerConfig, serve_connection, serve_stream};
pub use version::{Dialect, Version};
