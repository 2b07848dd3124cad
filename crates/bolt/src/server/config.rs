//! The settings of a Bolt server, and the reasons why connections end.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use thiserror::Error;

use crate::limits::ProtocolLimits;
use crate::packstream::{UtcOnly, Zones};

/// The settings of a Bolt server. All its connections share them.
pub struct ServerConfig {
    /// The value of `server` in the answer to HELLO. Drivers check that it begins with `Neo4j/`, and read its
    /// digits as a version.
    pub agent: String,
    /// The URL at which HTTP is served. HTTP clients that connect to the Bolt port are told this URL.
    pub http_url: String,
    /// The address that is sent in the answer to LOGON from 5.8 on.
    pub advertised_address: Option<String>,
    /// If this is set, clients are told to expect a sign of life at least once in this time (whole seconds),
    /// and the server sends one.
    pub receive_timeout_hint: Option<Duration>,
    pub zones: Arc<dyn Zones>,
    pub limits: ProtocolLimits,
    /// Decides which web pages may connect.
    pub pages: Arc<dyn PagePolicy>,
    /// The number in the next connection id.
    connections: AtomicU64,
}

impl ServerConfig {
    pub fn new(http_url: String, limits: ProtocolLimits) -> Self {
        Self {
            agent: "Neo4j/5.26.0".to_owned(),
            http_url,
            advertised_address: None,
            receive_timeout_hint: None,
            zones: Arc::new(UtcOnly),
            limits,
            pages: Arc::new(NoPages),
            connections: AtomicU64::new(1),
        }
    }

    /// Returns a connection id that is unique while this server runs.
    pub(super) fn next_connection_id(&self) -> String {
        format!("bolt-{}", self.connections.fetch_add(1, Ordering::Relaxed))
    }
}

/// Decides which web pages may connect. A browser lets every page open a WebSocket to every server that it can reach,
/// such as one on the user's own machine, and only says from which site the page is.
pub trait PagePolicy: Send + Sync {
    /// Returns why a page may not connect, or None if it may. `origin` is the site of the page, such as
    /// `https://example.com`. `host` is the name by which the page has reached this server.
    fn refusal(&self, origin: &str, host: &str) -> Option<String>;
}

/// For servers that are not meant for web pages.
struct NoPages;

impl PagePolicy for NoPages {
    fn refusal(&self, _: &str, _: &str) -> Option<String> {
        Some("this server does not accept browser connections".to_owned())
    }
}

/// The reason why a connection ended, unless its client closed it in order.
#[derive(Debug, Error)]
pub enum ConnectionError {
    #[error("I/O error: {0}")]
    Io(#[from] io::Error),
    #[error("{0}")]
    NotBolt(&'static str),
    #[error("no common protocol version; this server speaks Bolt 6.1, 6.0, 5.8 to 5.6, 5.4 to 5.0 and 4.4")]
    NoCommonVersion,
    #[error("browser connection rejected: {0}")]
    Page(String),
    #[error("invalid handshake: {0}")]
    Handshake(String),
    #[error("protocol violation: {0}")]
    Protocol(String),
    #[error("the client disconnected before login")]
    NeverLoggedOn,
    #[error("the server has no memory left for the client's input")]
    OutOfMemory,
    #[error("the client did not {what} within {seconds} seconds", seconds = limit.as_secs())]
    Timeout { what: &'static str, limit: Duration },
}
