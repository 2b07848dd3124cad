//! The server side of the handshake. Clients of other protocols get a wrong-port error.

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tracing::debug;

use super::config::{ConnectionError, ServerConfig};
use super::input::discard;
use super::web_socket::{self, AnyStream, WebSocket};
use crate::handshake::{
    Choice, ClientKind, MAGIC, MANIFEST, NO_VERSION, TLS_ALERT, Varint, choose, confirmation, decode_choice,
    detect_protocol,
};
use crate::limits::{LINGER_BYTES_MAX, LINGER_TIME_MAX};
use crate::version::Version;

#[derive(Clone, Copy, Debug)]
pub(super) struct Negotiated {
    pub version: Version,
    pub by_manifest: bool,
}

/// A connection that has completed the handshake.
pub(super) enum Established<S> {
    Plain(S),
    /// The client is a web page.
    WebSocket(Box<WebSocket>),
}

/// Detects the client's protocol and performs the handshake. Members never use WebSocket.
pub(super) async fn accept_handshake<S>(
    mut stream: S,
    config: &ServerConfig,
    from_member: bool,
) -> Result<(Established<S>, Negotiated), ConnectionError>
where
    S: AnyStream + 'static,
{
    let mut first = [0; 4];
    stream.read_exact(&mut first).await?;
    match detect_protocol(first) {
        ClientKind::Bolt => {
            let negotiated = negotiate_version(&mut stream).await?;
            Ok((Established::Plain(stream), negotiated))
        }
        // Boxed to keep the future small for other connections.
        ClientKind::Http if first == *b"GET " && !from_member => {
            let (socket, negotiated) = Box::pin(accept_web_socket(Box::new(stream), config)).await?;
            Ok((Established::WebSocket(socket), negotiated))
        }
        other_protocol => Err(reject_protocol(other_protocol, &mut stream, config).await),
    }
}

/// Opens a WebSocket and performs the handshake inside it.
async fn accept_web_socket(
    mut stream: Box<dyn AnyStream>,
    config: &ServerConfig,
) -> Result<(Box<WebSocket>, Negotiated), ConnectionError> {
    let Some(response) = web_socket::handle_upgrade(&mut stream, config).await? else {
        return Err(reject_protocol(ClientKind::Http, &mut stream, config).await);
    };
    stream.write_all(&response).await?;
    stream.flush().await?;
    let mut socket = Box::new(WebSocket::open(stream).await);
    let handshake = async {
        let mut first = [0; 4];
        socket.read_exact(&mut first).await?;
        if first != MAGIC {
            return Err(ConnectionError::NotBolt("the WebSocket payload is not Bolt"));
        }
        negotiate_version(&mut socket).await
    };
    match handshake.await {
        Ok(negotiated) => Ok((socket, negotiated)),
        Err(error) => {
            // The close frame carries the reason. If sending it fails, the client has disconnected.
            if socket.shutdown().await.is_ok() {
                discard(&mut socket, LINGER_BYTES_MAX, LINGER_TIME_MAX).await;
            }
            Err(error)
        }
    }
}

/// Negotiates a version after the magic bytes have been read.
async fn negotiate_version<S>(stream: &mut S) -> Result<Negotiated, ConnectionError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let mut proposals = [0; 16];
    stream.read_exact(&mut proposals).await?;
    match choose(proposals) {
        Choice::Version(version) => {
            stream.write_all(&confirmation(version)).await?;
            stream.flush().await?;
            Ok(Negotiated { version, by_manifest: false })
        }
        Choice::Manifest => negotiate_by_manifest(stream).await,
        Choice::None => {
            stream.write_all(&NO_VERSION).await?;
            stream.shutdown().await?;
            Err(ConnectionError::NoCommonVersion)
        }
    }
}

async fn negotiate_by_manifest<S>(stream: &mut S) -> Result<Negotiated, ConnectionError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    stream.write_all(&MANIFEST).await?;
    stream.flush().await?;
    let mut choice = [0; 4];
    stream.read_exact(&mut choice).await?;
    let mut capabilities = Varint::default();
    while capabilities.push(stream.read_u8().await?).map_err(ConnectionError::Handshake)?.is_none() {}
    let version = decode_choice(choice).ok_or(ConnectionError::NoCommonVersion)?;
    Ok(Negotiated { version, by_manifest: true })
}

/// Sends a wrong-port error to a non-Bolt client. Errors are only logged, because the connection closes
/// anyway.
async fn reject_protocol<W: AsyncWrite + Unpin>(
    other_protocol: ClientKind,
    writer: &mut W,
    config: &ServerConfig,
) -> ConnectionError {
    let (response, reason) = match other_protocol {
        ClientKind::Http => (http_response(config), "an HTTP client connected to the Bolt port"),
        ClientKind::Tls => {
            (TLS_ALERT.to_vec(), "a client attempted TLS on a port without TLS; use bolt:// or neo4j://")
        }
        ClientKind::Bolt | ClientKind::Unknown => (Vec::new(), "unrecognized protocol"),
    };
    if let Err(error) = writer.write_all(&response).await {
        debug!(%error, reason, "could not respond to a non-Bolt client");
    }
    if let Err(error) = writer.shutdown().await {
        debug!(%error, reason, "non-Bolt connection did not close cleanly");
    }
    ConnectionError::NotBolt(reason)
}

fn http_response(config: &ServerConfig) -> Vec<u8> {
    let body = format!(
        "This is a Bolt port, for Neo4j drivers: connect with bolt:// or neo4j://. HTTP is served at {}.\n",
        config.http_url
    );
    web_socket::rejection("400 Bad Request", &body)
}
