//! The server half of the protocol: one future per connection, which calls a [`Backend`](samyama_api::Backend).
//!
//! [`serve_connection`] performs the handshake, then reads, executes and answers requests until the
//! connection ends. All of this is one task: while a call of the backend waits, the task continues to read,
//! so that it sees a RESET at once (`drive`). It executes all complete requests that have arrived, then sends
//! their answers in one write. Listening, TLS and the limit on the number of connections are not here; they
//! are up to the caller.

mod config;
mod connection;
mod drive;
mod greeting;
mod handlers;
mod input;
mod notifications;
mod output;
mod received;
mod web_socket;

pub use config::{ConnectionError, PagePolicy, ServerConfig};
pub use connection::{serve_connection, serve_stream};
pub use web_socket::AnyStream;
