//! The server half of the protocol: one future per connection, which calls a [`Backend`](samyama_api::Backend).
//!
//! [`serve_connection`] performs the handshake, then handles requests until the connection closes. A single
//! task does all of this and keeps reading during backend calls, so it sees a RESET immediately (`drive`). It
//! executes all buffered requests, then sends their responses in one write. The caller handles listening, TLS
//! and connection limits.

mod config;
mod connection;
mod drive;
mod handlers;
mod input;
mod negotiation;
mod notifications;
mod output;
mod web_socket;

pub use config::{ConnectionError, OriginPolicy, ServerConfig};
pub use connection::{serve_connection, serve_stream};
pub use web_socket::AnyStream;
