//! TLS for Bolt and HTTP clients, and certificates for peer connections.
//!
//! TLS is detected from the client's first byte, so one port can serve both TLS and plaintext clients and
//! report a mismatch clearly.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use samyama_base::watch;
use samyama_config::{Tls, TlsUse};
use samyama_raft::network::{PeerTls, TlsConfigurations, TlsSocket};
use samyama_tls::{Certificates, Files, TlsError};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio_rustls::{TlsAcceptor, TlsStream, rustls};

use crate::limits::{CERTIFICATE_DAYS_LEFT_MIN, CERTIFICATE_POLL_INTERVAL};

/// The first byte of a TLS handshake.
const TLS: u8 = 0x16;

/// How a node encrypts its connections.
pub struct Encryption {
    /// None if nothing is encrypted.
    certificates: Option<Arc<Certificates>>,
    /// Whether clients use TLS. `Off` if there is no certificate.
    clients: TlsUse,
    /// For new connections between nodes. None if these are not encrypted.
    peer_tls: Option<watch::Sender<TlsConfigurations>>,
}

/// A new connection, ready for the first message.
pub enum AcceptedStream {
    Plain(TcpStream),
    Encrypted(Box<TlsStream<TlsSocket>>),
    /// The client requested TLS, but it is disabled.
    NoTls(TcpStream),
    /// The client used plaintext, but TLS is required.
    TlsMissing(TcpStream),
}

#[derive(Debug, thiserror::Error)]
pub enum AcceptError {
    /// The client disconnected or sent nothing, which is routine.
    #[error(transparent)]
    Disconnected(#[from] io::Error),
    /// The client and server TLS configurations are incompatible.
    #[error("{0}")]
    Rejected(String),
}

impl Encryption {
    /// Loads the certificate if TLS is enabled.
    ///
    /// # Errors
    /// If a file cannot be used.
    pub fn new(config: &Tls) -> Result<Self, TlsError> {
        let clients = if config.certificate_file.is_empty() { TlsUse::Off } else { config.clients };
        if clients == TlsUse::Off && config.peers == TlsUse::Off {
            return Ok(Self { certificates: None, clients, peer_tls: None });
        }
        let certificates = Certificates::load(Files {
            certificate: config.certificate_file.clone().into(),
            key: config.key_file.clone().into(),
            ca_file: (config.peers != TlsUse::Off).then(|| config.ca_file.clone().into()),
        })?;
        let peer_tls = certificates.peer_tls().map(watch::Sender::new);
        Ok(Self { certificates: Some(Arc::new(certificates)), clients, peer_tls })
    }

    /// Returns the peer TLS configuration, or None if peer TLS is disabled. Handshakes run on the current
    /// runtime.
    pub fn peer_tls(&self, config: &Tls, runtime: &Handle) -> Option<PeerTls> {
        let configurations = self.peer_tls.as_ref()?.subscribe();
        Some(PeerTls::new(config.peers == TlsUse::Optional, configurations, runtime.clone()))
    }

    /// Returns true if clients without TLS are served.
    pub fn serves_plain(&self) -> bool {
        self.clients != TlsUse::Required
    }

    /// Returns the seconds until the certificate expires, if there is one.
    pub fn expires_in_s(&self) -> Option<i64> {
        self.certificates.as_ref().map(|certificates| certificates.expires_in_s())
    }

    pub fn for_clients(&self) -> TlsUse {
        self.clients
    }

    /// Returns true if no client can use TLS.
    pub fn is_off(&self) -> bool {
        self.clients == TlsUse::Off
    }

    /// Waits for the client's first byte and performs the TLS handshake if requested.
    ///
    /// # Errors
    /// The client disconnects, times out or rejects the server certificate.
    pub async fn open(&self, stream: TcpStream, limit: Duration) -> Result<AcceptedStream, AcceptError> {
        let opening = async {
            let mut first = [0];
            if stream.peek(&mut first).await? == 0 {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
            }
            let Some(certificates) = self.certificates.as_ref().filter(|_| first[0] == TLS && !self.is_off())
            else {
                return Ok(match first[0] {
                    TLS => AcceptedStream::NoTls(stream),
                    _ if self.serves_plain() => AcceptedStream::Plain(stream),
                    _ => AcceptedStream::TlsMissing(stream),
                });
            };
            let accepting = TlsAcceptor::from(certificates.configuration()).accept(TlsSocket(stream));
            match accepting.await {
                Ok(encrypted) => Ok(AcceptedStream::Encrypted(Box::new(encrypted.into()))),
                Err(error) if error.get_ref().is_some_and(|inner| inner.is::<rustls::Error>()) => {
                    Err(AcceptError::Rejected(format!("TLS handshake with a client failed: {error}")))
                }
                Err(error) => Err(error.into()),
            }
        };
        tokio::time::timeout(limit, opening).await.unwrap_or_else(|_| {
            let message =
                format!("the client did not complete the handshake within {} seconds", limit.as_secs());
            Err(io::Error::new(io::ErrorKind::TimedOut, message).into())
        })
    }

    /// Reloads the certificate whenever its files change. Returns immediately if there is none.
    pub async fn watch(self: Arc<Self>) {
        let Some(certificates) = &self.certificates else { return };
        log_expiry(certificates);
        loop {
            tokio::time::sleep(CERTIFICATE_POLL_INTERVAL).await;
            let watched = Arc::clone(certificates);
            // File I/O may hang.
            match tokio::task::spawn_blocking(move || watched.reload_if_changed()).await {
                Ok(Some(Ok(()))) => {
                    if let (Some(sender), Some(new)) = (&self.peer_tls, certificates.peer_tls()) {
                        sender.send_replace(new);
                    }
                    tracing::info!("the new certificate is used for new connections");
                    log_expiry(certificates);
                }
                Ok(Some(Err(error))) => {
                    tracing::error!(%error, "could not load the new certificate; keeping the old one");
                }
                Ok(None) => {}
                Err(error) => tracing::error!(%error, "could not check the certificate"),
            }
        }
    }
}

fn log_expiry(certificates: &Certificates) {
    let days = certificates.expires_in_s().div_euclid(24 * 60 * 60);
    if days < CERTIFICATE_DAYS_LEFT_MIN {
        tracing::warn!(days, "the certificate of this node expires soon or is not valid now: renew it");
    } else {
        tracing::info!(days, "the certificate of this node is valid");
    }
}

/// Sends a final response and closes the connection. Drains the input first, because closing a socket with
/// unread data can discard the response.
pub async fn respond_and_close(mut stream: TcpStream, response: &[u8]) -> io::Result<()> {
    let mut unread = [0; 4096];
    let _read = stream.read(&mut unread).await?;
    stream.write_all(response).await?;
    stream.shutdown().await
}
