//! How the connections between nodes are encrypted (`tls.peers`).

use std::fmt;
use std::sync::Arc;

use samyama_base::fair_queue::FairQueue;
use samyama_base::log_throttle::LogThrottle;
use samyama_base::watch;
use tokio::runtime::Handle;
use tokio_rustls::rustls::{ClientConfig, ServerConfig};

use crate::MemberId;

/// The TLS configurations for inbound and outbound connections. Both verify the peer's certificate.
pub type TlsConfigurations = (Arc<ServerConfig>, Arc<ClientConfig>);

/// TLS state for peer connections.
#[derive(Clone)]
pub struct PeerTls {
    /// Whether plaintext peers are also accepted.
    pub(crate) is_optional: bool,
    /// For new connections.
    configurations: watch::Receiver<TlsConfigurations>,
    /// The runtime for handshakes.
    pub(crate) runtime: Handle,
    pub(crate) accepted_handshakes: Arc<FairQueue>,
    /// Limits how often connections without TLS are logged.
    plaintext_warnings: Arc<LogThrottle>,
}

impl PeerTls {
    /// The owner replaces the configurations when it renews the certificate.
    ///
    /// Handshakes run on `runtime`. One can take milliseconds, and unauthenticated clients can trigger many.
    /// Consensus, which has its own thread, must not wait for them.
    pub fn new(
        is_optional: bool,
        configurations: watch::Receiver<TlsConfigurations>,
        runtime: Handle,
    ) -> Self {
        Self {
            is_optional,
            configurations,
            runtime,
            accepted_handshakes: Arc::default(),
            plaintext_warnings: Arc::default(),
        }
    }

    /// Logs periodically that a connection is not encrypted.
    pub(crate) fn warn_plaintext(&self, peer: MemberId, reason: &str) {
        if let Some(suppressed) = self.plaintext_warnings.due() {
            tracing::warn!(
                peer,
                suppressed,
                "a connection between nodes is not encrypted, which tls.peers = \"optional\" allows: {reason}"
            );
        }
    }

    pub(crate) fn configurations(&self) -> TlsConfigurations {
        self.configurations.borrow().clone()
    }
}

impl fmt::Debug for PeerTls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PeerTls").field("is_optional", &self.is_optional).finish_non_exhaustive()
    }
}
