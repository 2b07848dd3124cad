//! Connects to a peer, over TLS if `tls.peers` is enabled.
//!
//! If TLS is required, there is no fallback. If it is optional, TLS is tried first, and any failure other
//! than a rejection by an authenticated peer falls back to plaintext.

use std::io;

use tokio_rustls::rustls;

use super::Channel;
use super::handshake::{Credentials, rejected};
use super::stream::{self, PeerStream};
use crate::MemberId;
use crate::config::tls::PeerTls;

impl Credentials {
    /// Connects to a node and performs mutual authentication.
    ///
    /// # Errors
    /// When the node cannot be reached, rejects the handshake, or is not the expected node.
    pub(crate) async fn connect(
        &self,
        address: &str,
        to: MemberId,
        channel: Channel,
    ) -> io::Result<PeerStream> {
        let Some(tls) = &self.tls else { return self.connect_without_tls(address, to, channel).await };
        match self.connect_with_tls(address, to, channel, tls).await {
            Err(error) if tls.is_optional && error.kind() != io::ErrorKind::PermissionDenied => {
                let stream = self.connect_without_tls(address, to, channel).await?;
                tls.warn_plaintext(to, &error.to_string());
                Ok(stream)
            }
            connected => connected.map_err(|error| explain(to, error)),
        }
    }

    async fn connect_with_tls(
        &self,
        address: &str,
        to: MemberId,
        channel: Channel,
        tls: &PeerTls,
    ) -> io::Result<PeerStream> {
        let mut stream = stream::connect_with_tls(address, tls).await?;
        self.handshake(&mut stream, to, channel).await.map(|()| stream)
    }

    async fn connect_without_tls(
        &self,
        address: &str,
        to: MemberId,
        channel: Channel,
    ) -> io::Result<PeerStream> {
        let mut stream = stream::connect(address).await?;
        self.handshake(&mut stream, to, channel).await.map(|()| stream)
    }
}

/// Converts a TLS error into a rejection, so that it is logged with troubleshooting advice.
fn explain(to: MemberId, error: io::Error) -> io::Error {
    if error.get_ref().is_some_and(|inner| inner.is::<rustls::Error>()) {
        return rejected(format!(
            "TLS negotiation with node {to} failed: {error}; compare tls.peers, tls.ca_file and the \
             certificates of both"
        ));
    }
    error
}
