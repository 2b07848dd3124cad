//! Connects to another node: inside TLS if this node has it (`tls.peers`).
//!
//! A node that requires TLS never speaks without it. While TLS is optional, it is tried first. If that fails for any
//! reason but a refusal by a proven node, the connection is made again without TLS.

use std::io;

use tokio_rustls::rustls;

use super::Channel;
use super::hello::{Credentials, refused};
use super::stream::{self, PeerStream};
use crate::MemberId;
use crate::config::tls::PeerTls;

impl Credentials {
    /// Connects to a node, introduces this node there, and checks who answers.
    ///
    /// # Errors
    /// When the node cannot be reached, refuses, or is not the node that was called.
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
                tls.note_plain(to, &error.to_string());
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
        self.introduce(&mut stream, to, channel).await.map(|()| stream)
    }

    async fn connect_without_tls(
        &self,
        address: &str,
        to: MemberId,
        channel: Channel,
    ) -> io::Result<PeerStream> {
        let mut stream = stream::connect(address).await?;
        self.introduce(&mut stream, to, channel).await.map(|()| stream)
    }
}

/// Makes a refusal of an error of TLS, so that it is logged and says what to look at.
fn explain(to: MemberId, error: io::Error) -> io::Error {
    if error.get_ref().is_some_and(|inner| inner.is::<rustls::Error>()) {
        return refused(format!(
            "TLS negotiation with node {to} failed: {error}; compare tls.peers, tls.authority_file and the \
             certificates of both"
        ));
    }
    error
}
