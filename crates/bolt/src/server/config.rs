//! Bolt server configuration and connection errors.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use thiserror::Error;

use crate::limits::ProtocolLimits;
use crate::packstream::{UtcOnly, Zones};

/// Settings shared by all connections.
pub struct ServerConfig {
    /// The value of `server` in the HELLO response. Drivers check that it begins with `Neo4j/`, and read its
    /// digits as a version.
    pub agent: String,
    /// The HTTP endpoint, reported to HTTP clients that connect to the Bolt port.
    pub http_url: String,
    /// Sent in the LOGON response since Bolt 5.8.
    pub advertised_address: Option<String>,
    pub zones: Arc<dyn Zones>,
    pub limits: ProtocolLimits,
    /// Decides which web pages may connect.
    pub origins: Arc<dyn OriginPolicy>,
    /// The number in the next connection id.
    connections: AtomicU64,
}

impl ServerConfig {
    pub fn new(http_url: String, limits: ProtocolLimits) -> Self {
        Self {
            agent: "Neo4j/5.26.0".to_owned(),
            http_url,
            advertised_address: None,
            zones: Arc::new(UtcOnly),
            limits,
            origins: Arc::new(DenyAllOrigins),
            connections: AtomicU64::new(1),
        }
    }

    /// Returns a connection id that is unique while this server runs.
    pub(super) fn next_connection_id(&self) -> String {
        format!("bolt-{}", self.connections.fetch_add(1, Ordering::Relaxed))
    }
}

/// Decides which origins may connect. Browsers let any page open a WebSocket to any reachable server,
/// including localhost, and only report the page's origin.
pub trait OriginPolicy: Send + Sync {
    /// Returns the reason for rejecting `origin` (such as `https://example.com`), or None to allow it. `host`
    /// is the host name the page used to reach this server.
    fn rejection(&self, origin: &str, host: &str) -> Option<String>;
}

struct DenyAllOrigins;

impl OriginPolicy for DenyAllOrigins {
    fn rejection(&self, _: &str, _: &str) -> Option<String> {
        Some("this server does not accept browser connections".to_owned())
    }
}

/// Why a connection ended abnormally.
#[derive(Debug, Error)]
pub enum ConnectionError {
    #[error("I/O error: {0}")]
    Io(#[from] io::Error),
    #[error("{0}")]
    NotBolt(&'static str),
    #[error("no common protocol version; this server speaks Bolt 6.1, 6.0, 5.8 to 5.6, 5.4 to 5.0 and 4.4")]
    NoCommonVersion,
    #[error("browser connection rejected: {0}")]
    OriginRejected(String),
    #[error("invalid handshake: {0}")]
    Handshake(String),
    #[error("protocol violation: {0}")]
    Protocol(String),
    #[error("the client disconnected before login")]
    NeverAuthenticated,
    #[error("the server has no memory left for the client's input")]
    OutOfMemory,
    #[error("the client did not {what} within {seconds} seconds", seconds = limit.as_secs())]
    Timeout { what: &'static str, limit: Duration },
}
