//! The byte stream between two nodes. This is the only file that knows that it is TCP, with or without TLS.

use std::io;
use std::os::fd::AsFd;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};

use samyama_base::fair_queue::network_of;
use samyama_base::{panics, scoped_task};
use tokio::io::{AsyncRead, AsyncWrite, BufReader, ReadBuf, ReadHalf, WriteHalf};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio_rustls::rustls::ConnectionCommon;
use tokio_rustls::rustls::pki_types::{IpAddr, Ipv4Addr, ServerName};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::socket::TlsSocket;
use crate::config::tls::PeerTls;
use crate::types::MemberId;

/// The first byte of a TLS handshake. Without TLS, the connection starts with the hello.
const TLS: u8 = 0x16;
/// The exporter label for a [`Binding`] (RFC 9266).
const BINDING: &[u8] = b"EXPORTER-Channel-Binding";

/// One system call reads all frames that have arrived, up to this size.
const READ_BUFFER_BYTES: usize = 32 << 10;

/// A stream or one of its halves, with or without TLS.
#[derive(Debug)]
pub enum MaybeTls<P, T> {
    Plain(P),
    Tls(T),
}

/// The byte stream between two nodes.
pub type PeerStream = MaybeTls<TcpStream, Box<TlsStream<TlsSocket>>>;
pub(crate) type PeerReader = BufReader<MaybeTls<OwnedReadHalf, ReadHalf<Box<TlsStream<TlsSocket>>>>>;
pub(crate) type PeerWriter = MaybeTls<OwnedWriteHalf, WriteHalf<Box<TlsStream<TlsSocket>>>>;

/// A TLS channel binding, which only the two ends of a connection can compute. A man in the middle has a
/// different one with each node.
pub(crate) type Binding = [u8; 32];

/// A stream that supports the peer handshake.
pub(crate) trait HandshakeStream: AsyncRead + AsyncWrite + Unpin {
    /// Returns None for a plaintext stream.
    fn binding(&self) -> io::Result<Option<Binding>> {
        Ok(None)
    }
}

/// Connects to the address of a node, without TLS.
pub(crate) async fn connect(address: &str) -> io::Result<PeerStream> {
    let stream = TcpStream::connect(address).await?;
    prepare(&stream)?;
    Ok(PeerStream::Plain(stream))
}

/// Connects to the address of a node, and does the TLS handshake.
pub(crate) async fn connect_with_tls(address: &str, tls: &PeerTls) -> io::Result<PeerStream> {
    let stream = TcpStream::connect(address).await?;
    prepare(&stream)?;
    let connector = TlsConnector::from(tls.configurations().1);
    // The name is not sent, and not compared with the certificate.
    let name = ServerName::IpAddress(IpAddr::V4(Ipv4Addr::from([0; 4])));
    encrypt(stream, tls, async move |stream| connector.connect(name, stream).await.map(TlsStream::from)).await
}

/// Prepares a connection that was accepted. Does the TLS handshake if the other side begins one and this node
/// has TLS.
pub(crate) async fn accept(stream: TcpStream, tls: Option<&PeerTls>) -> io::Result<PeerStream> {
    prepare(&stream)?;
    let Some(tls) = tls else { return Ok(PeerStream::Plain(stream)) };
    let mut first = [0];
    stream.peek(&mut first).await?;
    if first[0] != TLS {
        return Ok(PeerStream::Plain(stream));
    }
    let acceptor = TlsAcceptor::from(tls.configurations().0);
    let (queue, network) = (Arc::clone(&tls.accepted_handshakes), network_of(Some(stream.peer_addr()?)));
    let handshake =
        async move |stream| queue.run(network, acceptor.accept(stream)).await.map(TlsStream::from);
    encrypt(stream, tls, handshake).await
}

fn prepare(stream: &TcpStream) -> io::Result<()> {
    samyama_base::polling::watch(stream);
    // Small messages must not wait until there is more to send.
    stream.set_nodelay(true)
}

/// Runs a handshake on the dedicated runtime.
async fn encrypt<H, F>(stream: TcpStream, tls: &PeerTls, start_handshake: H) -> io::Result<PeerStream>
where
    H: FnOnce(TlsSocket) -> F + Send + 'static,
    F: Future<Output = io::Result<TlsStream<TlsSocket>>> + Send,
{
    let stream = stream.into_std()?;
    let handshake = async move {
        let handshaking = pin!(async { start_handshake(TlsSocket(TcpStream::from_std(stream)?)).await });
        // Nothing but the connection is affected by a panic.
        panics::contained_future(handshaking)
            .await
            .map_err(|id| io::Error::other(format!("internal error; see {id}")))?
    };
    let encrypted =
        scoped_task::run_on(&tls.runtime, handshake).await.ok_or(io::ErrorKind::Interrupted)??;
    PeerStream::Tls(Box::new(encrypted)).move_to_current_runtime()
}

impl PeerStream {
    /// Returns the socket, for its addresses and options.
    pub fn socket(&self) -> &TcpStream {
        match self {
            MaybeTls::Plain(stream) => stream,
            MaybeTls::Tls(stream) => &stream.get_ref().0.0,
        }
    }

    /// Registers the stream with the runtime of the caller. Until then, the runtime on which it was opened
    /// wakes its waiters.
    pub fn move_to_current_runtime(self) -> io::Result<Self> {
        match self {
            MaybeTls::Plain(stream) => Ok(MaybeTls::Plain(TcpStream::from_std(stream.into_std()?)?)),
            MaybeTls::Tls(mut stream) => {
                // The socket cannot be taken out of its TLS connection, so a copy replaces it.
                let socket = &mut stream.get_mut().0.0;
                let copy = socket.as_fd().try_clone_to_owned()?;
                *socket = TcpStream::from_std(copy.into())?;
                Ok(MaybeTls::Tls(stream))
            }
        }
    }
}

impl HandshakeStream for PeerStream {
    fn binding(&self) -> io::Result<Option<Binding>> {
        fn export<D>(connection: &ConnectionCommon<D>) -> io::Result<Option<Binding>> {
            let binding = connection.export_keying_material([0; 32], BINDING, None);
            binding.map(Some).map_err(io::Error::other)
        }
        match self {
            MaybeTls::Plain(_) => Ok(None),
            MaybeTls::Tls(stream) => match &**stream {
                TlsStream::Client(stream) => export(stream.get_ref().1),
                TlsStream::Server(stream) => export(stream.get_ref().1),
            },
        }
    }
}

/// Separates the two directions of a stream.
pub(crate) fn split(stream: PeerStream) -> (PeerReader, PeerWriter) {
    let (read, write) = match stream {
        MaybeTls::Plain(stream) => {
            let (read, write) = stream.into_split();
            (MaybeTls::Plain(read), MaybeTls::Plain(write))
        }
        MaybeTls::Tls(stream) => {
            let (read, write) = tokio::io::split(stream);
            (MaybeTls::Tls(read), MaybeTls::Tls(write))
        }
    };
    (BufReader::with_capacity(READ_BUFFER_BYTES, read), write)
}

impl<P: AsyncRead + Unpin, T: AsyncRead + Unpin> AsyncRead for MaybeTls<P, T> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            MaybeTls::Plain(stream) => Pin::new(stream).poll_read(cx, buf),
            MaybeTls::Tls(stream) => Pin::new(stream).poll_read(cx, buf),
        }
    }
}

impl<P: AsyncWrite + Unpin, T: AsyncWrite + Unpin> AsyncWrite for MaybeTls<P, T> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            MaybeTls::Plain(stream) => Pin::new(stream).poll_write(cx, buf),
            MaybeTls::Tls(stream) => Pin::new(stream).poll_write(cx, buf),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            MaybeTls::Plain(stream) => Pin::new(stream).poll_flush(cx),
            MaybeTls::Tls(stream) => Pin::new(stream).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            MaybeTls::Plain(stream) => Pin::new(stream).poll_shutdown(cx),
            MaybeTls::Tls(stream) => Pin::new(stream).poll_shutdown(cx),
        }
    }
}

/// Receives the byte streams that other nodes open to this one. The server uses them to forward writes to the
/// leader.
pub trait StreamHandler: Send + Sync + 'static {
    fn accept(&self, from: MemberId, stream: PeerStream);
}
