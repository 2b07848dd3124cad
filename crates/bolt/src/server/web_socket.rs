//! Bolt over WebSocket for browser clients: the HTTP upgrade and the byte stream adapter.
//!
//! The Bolt stream is the concatenation of all binary messages; their boundaries are irrelevant. Any other
//! payload closes the connection with a reason visible to the page.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Bytes, BytesMut};
use futures_util::{SinkExt, StreamExt};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::error::{CapacityError, ProtocolError};
use tokio_tungstenite::tungstenite::handshake::machine::TryParse;
use tokio_tungstenite::tungstenite::handshake::server::{Request, create_response, write_response};
use tokio_tungstenite::tungstenite::protocol::frame::coding::CloseCode;
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error as SocketError, Message};

use super::config::{ConnectionError, ServerConfig};
use crate::limits::{
    WEB_MESSAGE_BYTES_MAX, WEB_MESSAGES_PER_POLL, WEB_READ_BUFFER_BYTES, WEB_REQUEST_BYTES_MAX,
};

/// The end of an HTTP request without a body.
const REQUEST_END: &[u8] = b"\r\n\r\n";

/// A bidirectional byte stream. WebSocket connections box it to avoid separate monomorphizations for TLS and
/// plaintext.
pub trait AnyStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> AnyStream for S {}

/// Reads the rest of a `GET ` request. Returns the upgrade response, or None if no upgrade was requested.
///
/// # Errors
/// The origin is not allowed. The rejection has already been sent.
pub(super) async fn handle_upgrade<S>(
    stream: &mut S,
    config: &ServerConfig,
) -> Result<Option<Vec<u8>>, ConnectionError>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    let Some(request) = read_request(stream).await? else { return Ok(None) };
    let Ok(response) = create_response(&request) else { return Ok(None) };
    let header = |name| request.headers().get(name).map(|value| String::from_utf8_lossy(value.as_bytes()));
    // Browsers always send this header. Any other client could connect without a WebSocket just as well.
    if let Some(origin) = header("origin")
        && let Some(reason) = config.origins.rejection(&origin, &header("host").unwrap_or_default())
    {
        let reply = rejection("403 Forbidden", &format!("{reason}\n"));
        stream.write_all(&reply).await?;
        stream.shutdown().await?;
        return Err(ConnectionError::OriginRejected(reason));
    }
    let mut reply = Vec::new();
    Ok(write_response(&mut reply, &response).is_ok().then_some(reply))
}

/// Returns None if the request is invalid or too long.
async fn read_request<S: AsyncRead + Unpin>(stream: &mut S) -> io::Result<Option<Request>> {
    let mut head = BytesMut::from(&b"GET "[..]);
    while head.len() < WEB_REQUEST_BYTES_MAX {
        let searched = head.len().saturating_sub(REQUEST_END.len());
        if stream.read_buf(&mut head).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        if head[searched..].windows(REQUEST_END.len()).any(|bytes| bytes == REQUEST_END) {
            // The client sends nothing more until it gets the response.
            let parsed = Request::try_parse(&head).ok().flatten();
            return Ok(parsed.filter(|(length, _)| *length == head.len()).map(|(_, request)| request));
        }
    }
    Ok(None)
}

/// Returns an HTTP response that closes the connection.
pub(super) fn rejection(status: &str, body: &str) -> Vec<u8> {
    let length = body.len();
    format!(
        "HTTP/1.1 {status}\r\nContent-Type: text/plain; charset=utf-8\r\n\
         Content-Length: {length}\r\nConnection: close\r\n\r\n{body}"
    )
    .into_bytes()
}

/// WebSocket input that cannot be Bolt.
#[derive(Clone, Copy, Debug, Error)]
#[error("{reason}")]
pub(super) struct ProtocolViolation {
    code: CloseCode,
    reason: &'static str,
}

impl ProtocolViolation {
    fn from_error(error: &SocketError) -> Self {
        match error {
            SocketError::Capacity(CapacityError::MessageTooLong { .. }) => {
                Self { code: CloseCode::Size, reason: "a WebSocket message is longer than 65,536 bytes" }
            }
            _ => Self { code: CloseCode::Protocol, reason: "WebSocket protocol violation" },
        }
    }
}

/// An open WebSocket as a stream of the bytes in its binary messages.
pub(super) struct WebSocket {
    socket: WebSocketStream<Box<dyn AnyStream>>,
    /// The unread part of the last message.
    unread: Bytes,
    /// Set on a protocol violation. Later input is ignored.
    violation: Option<ProtocolViolation>,
    /// Whether the close frame has been sent.
    is_closed: bool,
}

impl WebSocket {
    /// Wraps a stream after the upgrade response has been sent.
    pub(super) async fn open(stream: Box<dyn AnyStream>) -> Self {
        let config = WebSocketConfig::default()
            .read_buffer_size(WEB_READ_BUFFER_BYTES)
            // Write each message immediately.
            .write_buffer_size(0)
            // Pongs are buffered here while the client is not reading.
            .max_write_buffer_size(2 * WEB_MESSAGE_BYTES_MAX)
            .max_frame_size(Some(WEB_MESSAGE_BYTES_MAX))
            .max_message_size(Some(WEB_MESSAGE_BYTES_MAX));
        let socket = WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await;
        Self { socket, unread: Bytes::new(), violation: None, is_closed: false }
    }

    fn reject(&mut self, violation: ProtocolViolation) -> io::Error {
        self.violation = Some(violation);
        io::Error::new(io::ErrorKind::InvalidData, violation)
    }

    /// Takes the next message. Returns false if there are no more.
    fn receive(&mut self, message: Option<Result<Message, SocketError>>) -> io::Result<bool> {
        match message {
            Some(Ok(Message::Binary(bytes))) => self.unread = bytes,
            Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => {}
            Some(Ok(Message::Text(_))) => {
                let reason = "Bolt requires binary messages: set binaryType to arraybuffer, and do not send text \
                     frames";
                return Err(self.reject(ProtocolViolation { code: CloseCode::Unsupported, reason }));
            }
            None
            | Some(
                Ok(Message::Close(_))
                | Err(SocketError::Protocol(ProtocolError::ResetWithoutClosingHandshake)),
            ) => return Ok(false),
            Some(Err(SocketError::Io(error))) => return Err(error),
            Some(Err(error)) => return Err(self.reject(ProtocolViolation::from_error(&error))),
        }
        Ok(true)
    }
}

impl AsyncRead for WebSocket {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.violation.is_some() {
            // Drain the input so that the client receives the close reason.
            return Pin::new(self.socket.get_mut()).poll_read(cx, buffer);
        }
        let mut messages = 0;
        while self.unread.is_empty() {
            if messages == WEB_MESSAGES_PER_POLL {
                // Empty messages and pings could keep this thread busy for as long as they arrive.
                cx.waker().wake_by_ref();
                return Poll::Pending;
            }
            messages += 1;
            let message = ready!(self.socket.poll_next_unpin(cx));
            if !self.receive(message)? {
                return Poll::Ready(Ok(()));
            }
        }
        let length = self.unread.len().min(buffer.remaining());
        buffer.put_slice(&self.unread.split_to(length));
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for WebSocket {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.socket.poll_ready_unpin(cx)).map_err(write_error)?;
        let length = bytes.len().min(WEB_MESSAGE_BYTES_MAX);
        let message = Message::Binary(Bytes::copy_from_slice(&bytes[..length]));
        self.socket.start_send_unpin(message).map_err(write_error)?;
        Poll::Ready(Ok(length))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.socket.poll_flush_unpin(cx).map_err(write_error)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if !self.is_closed {
            ready!(self.socket.poll_ready_unpin(cx)).map_err(write_error)?;
            self.is_closed = true;
            let frame = match self.violation {
                Some(violation) => CloseFrame { code: violation.code, reason: violation.reason.into() },
                None => CloseFrame { code: CloseCode::Normal, reason: "".into() },
            };
            match self.socket.start_send_unpin(Message::Close(Some(frame))) {
                // The client closed first, so only the reply needs flushing.
                Ok(()) | Err(SocketError::Protocol(ProtocolError::SendAfterClosing)) => {}
                Err(error) => return Poll::Ready(Err(write_error(error))),
            }
        }
        ready!(self.socket.poll_flush_unpin(cx)).map_err(write_error)?;
        Pin::new(self.socket.get_mut()).poll_shutdown(cx)
    }
}

fn write_error(error: SocketError) -> io::Error {
    match error {
        SocketError::Io(error) => error,
        error => io::Error::new(io::ErrorKind::BrokenPipe, error),
    }
}
