//! The listening side of the transport. It checks each new connection, handles the requests for each group in
//! the order in which they arrive, and dispatches byte streams.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use samyama_base::panics;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc::error::TrySendError;
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore, mpsc};

use super::accept::Acceptor;
use super::connection_limits::{ConnectionSlot, ConnectionSlots};
use super::frame::{Frame, FrameKind, put_frame, read_frame};
use super::handshake::{Credentials, write_flushed};
use super::stream::{self, PeerStream, PeerWriter};
use super::{Channel, PeerHandler};
use crate::messages::Response;
use crate::version::NodeVersion;
use crate::{GroupId, MemberId, StreamHandler};

/// How long a node may take to authenticate. That takes two round trips, and one more with TLS.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(1);

/// How many requests for one group may wait on a connection.
const QUEUED_REQUESTS_MAX: usize = 256;
/// See [`ByteLimits`]. A request counts with at most half of this, so any two fit.
const UNANSWERED_BYTES_MAX: usize = 8 << 20;

/// The bytes that the unanswered requests of each peer, channel and group may take. A limit outlives its
/// connection, because a peer that gets no response connects again and retransmits.
#[derive(Default)]
pub(crate) struct ByteLimits(parking_lot::Mutex<BTreeMap<(MemberId, Channel, GroupId), Weak<Semaphore>>>);

impl ByteLimits {
    fn get(&self, from: MemberId, channel: Channel, group: GroupId) -> Arc<Semaphore> {
        let mut limits = self.0.lock();
        limits.get(&(from, channel, group)).and_then(Weak::upgrade).unwrap_or_else(|| {
            let limit = Arc::new(Semaphore::new(UNANSWERED_BYTES_MAX));
            if limits.len().is_power_of_two() {
                limits.retain(|_, limit| limit.strong_count() > 0);
            }
            limits.insert((from, channel, group), Arc::downgrade(&limit));
            limit
        })
    }
}

/// The waiting requests for one group.
struct GroupQueue {
    requests: mpsc::Sender<(Frame, OwnedSemaphorePermit)>,
    byte_limit: Arc<Semaphore>,
}

/// Called when the heartbeat connection of a peer has ended.
pub(crate) type OnPeerLost = Arc<dyn Fn(MemberId) + Send + Sync>;

/// Everything that is needed to serve an accepted connection.
#[derive(Clone)]
pub(crate) struct PeerListener {
    pub(crate) credentials: Credentials,
    pub(crate) peer_handler: PeerHandler,
    pub(crate) streams: Arc<dyn StreamHandler>,
    pub(crate) on_peer_lost: OnPeerLost,
    pub(crate) byte_limits: Arc<ByteLimits>,
}

/// Accepts connections until the task is aborted.
pub(crate) async fn listen(listener: TcpListener, context: PeerListener) {
    let acceptor = Acceptor::new(listener, "a peer connection");
    let slots = Arc::new(ConnectionSlots::default());
    loop {
        let (stream, context) = (acceptor.next().await, context.clone());
        // The address is only unknown if the connection has ended already.
        let address = stream.peer_addr().map_or(IpAddr::V4(Ipv4Addr::UNSPECIFIED), |peer| peer.ip());
        let slot = slots.acquire(address);
        tokio::spawn(async move {
            // The input is untrusted, so panics are contained. That is safe because a connection shares no
            // state with others and is closed after a panic.
            match panics::contained_future(pin!(handle_connection(stream, slot, context))).await {
                Ok(Ok(())) => {}
                Ok(Err(error)) => tracing::debug!("a peer connection ended: {error}"),
                Err(id) => tracing::warn!("a peer connection was closed after an internal error; see {id}"),
            }
        });
        // Let this connection make progress before accepting the next one.
        tokio::task::yield_now().await;
    }
}

async fn handle_connection(
    stream: TcpStream,
    mut slot: ConnectionSlot,
    context: PeerListener,
) -> io::Result<()> {
    if !slot.wait.is_zero() {
        tokio::select! {
            () = tokio::time::sleep(slot.wait) => {}
            () = slot.closed() => return Err(superseded()),
        }
    }
    let (stream, from, channel) = tokio::select! {
        result = tokio::time::timeout(HANDSHAKE_TIMEOUT, authenticate(stream, &context.credentials)) => {
            result.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))?
        }
        () = slot.closed() => return Err(superseded()),
    };
    slot.is_authenticated = true;
    if channel == Channel::Stream {
        context.streams.accept(from, stream);
        return Ok(());
    }
    if !slot.promote(from, channel, context.credentials.cluster_membership.is_member(from)) {
        return Err(superseded());
    }
    let done = serve_connection(stream, from, channel, &mut slot, &context).await;
    if channel == Channel::Heartbeat {
        (context.on_peer_lost)(from);
    }
    done
}

/// Performs the optional TLS handshake, and authenticates the peer.
pub(super) async fn authenticate(
    stream: TcpStream,
    credentials: &Credentials,
) -> io::Result<(PeerStream, MemberId, Channel)> {
    let mut stream = stream::accept(stream, credentials.tls.as_ref()).await?;
    let (from, channel) = credentials.receive(&mut stream).await?;
    if let (Some(tls), PeerStream::Plain(_)) = (&credentials.tls, &stream) {
        tls.warn_plaintext(from, "the peer connected without TLS");
    }
    Ok((stream, from, channel))
}

fn superseded() -> io::Error {
    io::Error::new(io::ErrorKind::ConnectionAborted, "superseded by a newer connection")
}

/// Handles the requests on a connection until it ends.
///
/// The requests for one group are handled sequentially, in their order. Most of them wait for the disk, so
/// different groups must not wait for each other.
async fn serve_connection(
    stream: PeerStream,
    from: MemberId,
    channel: Channel,
    slot: &mut ConnectionSlot,
    context: &PeerListener,
) -> io::Result<()> {
    let (mut read, write) = stream::split(stream);
    let (handler, mut queues) = (RequestHandler::new(from, context, write), BTreeMap::new());
    loop {
        // The connection is closed between two requests only, so that no request is left half done.
        let frame = tokio::select! {
            frame = read_frame(&mut read, channel.frame_bytes_max()) => frame?,
            () = slot.closed() => return Err(superseded()),
        };
        let Some(frame) = frame else { return Ok(()) };
        if frame.kind != FrameKind::Request {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "expected a request, got a response"));
        }
        if context.credentials.cluster_membership.was_removed(from) {
            // The peer learns the reason when it connects again.
            return Err(io::Error::new(
                io::ErrorKind::PermissionDenied,
                "the peer was removed from the cluster",
            ));
        }
        // The request may carry data of a version that this node has not learned from `system` yet.
        handler.version.raise(frame.version).await.inspect_err(|error| {
            tracing::warn!(from, "could not switch to the cluster version of a peer: {error}");
        })?;
        let queue = queues
            .entry(frame.group)
            .or_insert_with(|| handler.open(context.byte_limits.get(from, channel, frame.group)));
        handler.enqueue(queue, frame).await?;
    }
}

/// Handles requests on one connection.
struct RequestHandler {
    from: MemberId,
    peer_handler: PeerHandler,
    version: Arc<NodeVersion>,
    /// Responses queued for the next write, at most one per group.
    unsent: parking_lot::Mutex<BytesMut>,
    write: Mutex<PeerWriter>,
}

impl RequestHandler {
    fn new(from: MemberId, context: &PeerListener, write: PeerWriter) -> Arc<Self> {
        Arc::new(Self {
            from,
            peer_handler: Arc::clone(&context.peer_handler),
            version: Arc::clone(&context.credentials.version),
            unsent: parking_lot::Mutex::default(),
            write: Mutex::new(write),
        })
    }

    fn put_response(&self, group: GroupId, request: u64, body: Bytes) {
        let (kind, version) = (FrameKind::Response, self.version.active());
        put_frame(&mut self.unsent.lock(), &Frame { group, kind, version, request, body });
    }

    /// Rejects a request if its queue is full. A group does not respond while it installs a snapshot, and waiting
    /// for it would block the heartbeats of all others.
    async fn enqueue(&self, queue: &GroupQueue, frame: Frame) -> io::Result<()> {
        let (group, request) = (frame.group, frame.request);
        let counted_bytes = frame.body.len().min(UNANSWERED_BYTES_MAX / 2) as u32;
        if let Ok(bytes) = Arc::clone(&queue.byte_limit).try_acquire_many_owned(counted_bytes) {
            match queue.requests.try_send((frame, bytes)) {
                Ok(()) => return Ok(()),
                Err(TrySendError::Closed(_)) => return Err(io::ErrorKind::BrokenPipe.into()),
                Err(TrySendError::Full(_)) => {}
            }
        }
        let response = Response::Rejected("this replica is busy".into()).encode();
        self.put_response(group, request, response);
        self.send().await
    }

    async fn respond(&self, frame: Frame) {
        let response = (self.peer_handler)(self.from, frame.group, frame.body).await;
        self.put_response(frame.group, frame.request, response);
    }

    /// Sends the responses of all groups with one write, unless the task of another group has done so.
    async fn send(&self) -> io::Result<()> {
        let mut write = self.write.lock().await;
        let unsent = self.unsent.lock().split();
        if unsent.is_empty() { Ok(()) } else { write_flushed(&mut *write, &unsent).await }
    }

    /// Starts a task that handles the requests for one group. It ends with the connection, after finishing
    /// the current request.
    fn open(self: &Arc<Self>, byte_limit: Arc<Semaphore>) -> GroupQueue {
        let (sender, mut requests) = mpsc::channel(QUEUED_REQUESTS_MAX);
        let handler = Arc::clone(self);
        // The handler contains panics. Another one would end this task, and with it the connection.
        tokio::spawn(async move {
            while let Some((frame, bytes)) = requests.recv().await {
                handler.respond(frame).await;
                drop(bytes);
                // One flush of the log lets many groups respond.
                tokio::task::yield_now().await;
                if handler.send().await.is_err() {
                    return;
                }
            }
        });
        GroupQueue { requests: sender, byte_limit }
    }
}
