//! The server side of the handshake. Clients of other protocols get a wrong-port error.

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tracing::debug;

use super::config::{ConnectionError, ServerConfig};
use super::input::discard;
use super::web_socket::{self, AnyStream, WebSocket};
use crate::handshake::{
    Choice, ClientKind, MAGIC, MANIFEST, NO_VERSION, TLS_ALERT, Varint, caller, choose, chosen, confirmation,
};
use crate::limits::{LINGER_BYTES_MAX, LINGER_TIME_MAX};
use crate::version::Version;

/// The result of the handshake.
#[derive(Clone, Copy, Debug)]
pub(super) struct Agreement {
    pub version: Version,
    pub by_manifest: bool,
}

/// A connection that has completed the handshake.
pub(super) enum Greeted<S> {
    Plain(S),
    /// The client is a web page.
    WebSocket(Box<WebSocket>),
}

/// Detects the client's protocol and performs the handshake. Members never use WebSocket.
pub(super) async fn greet<S>(
    mut stream: S,
    config: &ServerConfig,
    from_member: bool,
) -> Result<(Greeted<S>, Agreement), ConnectionError>
where
    S: AnyStream + 'static,
{
    let mut first = [0; 4];
    stream.read_exact(&mut first).await?;
    match caller(first) {
        ClientKind::Bolt => {
            let agreement = shake_hands(&mut stream).await?;
            Ok((Greeted::Plain(stream), agreement))
        }
        // Boxed to keep the future small for other connections.
        ClientKind::Http if first == *b"GET " && !from_member => {
            let (socket, agreement) = Box::pin(greet_page(Box::new(stream), config)).await?;
            Ok((Greeted::WebSocket(socket), agreement))
        }
        stranger => Err(turn_away(stranger, &mut stream, config).await),
    }
}

/// Opens a WebSocket and performs the handshake inside it.
async fn greet_page(
    mut stream: Box<dyn AnyStream>,
    config: &ServerConfig,
) -> Result<(Box<WebSocket>, Agreement), ConnectionError> {
    let Some(response) = web_socket::answer_request(&mut stream, config).await? else {
        return Err(turn_away(ClientKind::Http, &mut stream, config).await);
    };
    stream.write_all(&response).await?;
    stream.flush().await?;
    let mut socket = Box::new(WebSocket::open(stream).await);
    let greeting = async {
        let mut first = [0; 4];
        socket.read_exact(&mut first).await?;
        if first != MAGIC {
            return Err(ConnectionError::NotBolt("the WebSocket payload is not Bolt"));
        }
        shake_hands(&mut socket).await
    };
    match greeting.await {
        Ok(agreement) => Ok((socket, agreement)),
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
async fn shake_hands<S>(stream: &mut S) -> Result<Agreement, ConnectionError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let mut proposals = [0; 16];
    stream.read_exact(&mut proposals).await?;
    match choose(proposals) {
        Choice::Version(version) => {
            stream.write_all(&confirmation(version)).await?;
            stream.flush().await?;
            Ok(Agreement { version, by_manifest: false })
        }
        Choice::Manifest => negotiate(stream).await,
        Choice::None => {
            stream.write_all(&NO_VERSION).await?;
            stream.shutdown().await?;
            Err(ConnectionError::NoCommonVersion)
        }
    }
}

async fn negotiate<S>(stream: &mut S) -> Result<Agreement, ConnectionError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    stream.write_all(&MANIFEST).await?;
    stream.flush().await?;
    let mut choice = [0; 4];
    stream.read_exact(&mut choice).await?;
    let mut capabilities = Varint::default();
    while capabilities.push(stream.read_u8().await?).map_err(ConnectionError::Handshake)?.is_none() {}
    let version = chosen(choice).ok_or(ConnectionError::NoCommonVersion)?;
    Ok(Agreement { version, by_manifest: true })
}

/// Tells a client of another protocol that this is a Bolt port. If this fails, it is only logged, because the
/// connection ends anyway.
async fn turn_away<W: AsyncWrite + Unpin>(
    stranger: ClientKind,
    writer: &mut W,
    config: &ServerConfig,
) -> ConnectionError {
    let (answer, reason) = match stranger {
        ClientKind::Http => (http_answer(config), "an HTTP client connected to the Bolt port"),
        ClientKind::Tls => {
            (TLS_ALERT.to_vec(), "a client attempted TLS on a port without TLS; use bolt:// or neo4j://")
        }
        ClientKind::Bolt | ClientKind::Unknown => (Vec::new(), "unrecognized protocol"),
    };
    if let Err(error) = writer.write_all(&answer).await {
        debug!(%error, reason, "could not respond to a non-Bolt client");
    }
    if let Err(error) = writer.shutdown().await {
        debug!(%error, reason, "non-Bolt connection did not close cleanly");
    }
    ConnectionError::NotBolt(reason)
}

fn http_answer(config: &ServerConfig) -> Vec<u8> {
    let body = format!(
        "This is a Bolt port, for Neo4j drivers: connect with bolt:// or neo4j://. HTTP is served at {}.\n",
        config.http_url
    );
    web_socket::refusal("400 Bad Request", &body)
}
