//! The transport in production. It keeps one TCP connection open for each peer and [`Channel`], which all
//! groups share. Several requests can be in flight on one connection, because each has a number.
//!
//! Each connection is a task with a queue. It connects when there is something to send. While it cannot
//! connect, requests fail immediately, so that openraft decides when to try again.
//!
//! A connection is closed when a request on it gets no response and the peer is silent on all other
//! connections too. After the network was interrupted, the next request then opens a new connection instead
//! of waiting for TCP's back-off. A peer with a slow disk, or one that is slow to read a snapshot, is not
//! silent as long as it acknowledges heartbeats.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use samyama_base::failpoints::{self, Failpoint};
use samyama_base::panics;
use tokio::sync::{Notify, mpsc, oneshot};

use super::frame::{Frame, FrameKind, put_frame, read_frame};
use super::handshake::{Credentials, write_flushed};
use super::stream::{self, PeerReader, PeerStream, PeerWriter};
use super::{CallError, CallFuture, Channel, GroupRequest, Transport};
use crate::config::ID_STEP;
use crate::limits::{REQUESTS_QUEUED_MAX, SMALL_FRAME_BYTES_MAX};
use crate::version::NodeVersion;
use crate::{GroupId, MemberId, NodeAddress};

/// The pause after a failed connection, before the next attempt.
const REDIAL_DELAY: Duration = Duration::from_millis(20);
/// A connection with an outstanding request is closed after this time even if the peer replies on other
/// connections, because only this one may have been interrupted. It is longer than any request waits for its
/// response.
const CHANNEL_TIMEOUT: Duration = Duration::from_secs(70);
/// How often a connection checks whether the peer is silent.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// After a connect timeout, the next attempt gets this multiple of the timeout. Otherwise an overloaded peer
/// would keep receiving new connections and never complete one.
const CONNECT_TIMEOUT_FACTOR: u32 = 4;

/// A request in the queue of a connection.
struct QueuedCall {
    request: GroupRequest,
    response: oneshot::Sender<Result<Bytes, CallError>>,
}

/// The transport over TCP.
pub(crate) struct TcpTransport {
    credentials: Credentials,
    /// Addresses to dial instead of the peers' own addresses. None if the node is offline.
    dial: Option<BTreeMap<MemberId, String>>,
    /// The addresses in the configuration. They are tried when a peer cannot be reached at its recorded
    /// address, because it may have moved. Names in them are resolved at each attempt.
    configured: BTreeMap<MemberId, String>,
    /// See [`TcpTransport::new`].
    timeout: Duration,
    peers: Mutex<BTreeMap<MemberId, Link>>,
    /// The members of each group, from the last call to `set_members`.
    members: Mutex<BTreeMap<GroupId, BTreeSet<MemberId>>>,
    /// Whether this node listens for peers.
    is_listening: AtomicBool,
}

/// The connections to one peer.
struct Link {
    addresses: Addresses,
    contact: Arc<LastContact>,
    /// The queue of each connection. A connection ends when its queue is dropped.
    connections: BTreeMap<Channel, mpsc::Sender<QueuedCall>>,
}

impl Link {
    fn new(addresses: Addresses) -> Self {
        let contact = Arc::new(LastContact { started: Instant::now(), last_ms: AtomicU64::new(0) });
        Link { addresses, contact, connections: BTreeMap::new() }
    }
}

/// The addresses of a peer, in the order in which they are tried.
#[derive(Clone, PartialEq, Eq)]
struct Addresses(Vec<String>);

impl Addresses {
    /// Connects and performs the handshake. Returns the error of the last address if none works.
    async fn connect(
        &self,
        credentials: &Credentials,
        to: MemberId,
        channel: Channel,
        timeout: Duration,
    ) -> io::Result<PeerStream> {
        let mut last = io::Error::from(io::ErrorKind::NotFound);
        for address in &self.0 {
            let connected = tokio::time::timeout(timeout, credentials.connect(address, to, channel)).await;
            match connected.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
                Ok(stream) => return Ok(stream),
                Err(error) => last = error,
            }
        }
        Err(last)
    }
}

impl std::fmt::Display for Addresses {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0.join(" or "))
    }
}

/// When a peer last responded, on any of its connections.
struct LastContact {
    started: Instant,
    last_ms: AtomicU64,
}

impl LastContact {
    fn now_ms(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    fn touch(&self) {
        self.last_ms.store(self.now_ms(), Ordering::Relaxed);
    }

    fn elapsed_ms(&self) -> u64 {
        self.now_ms().saturating_sub(self.last_ms.load(Ordering::Relaxed))
    }
}

impl TcpTransport {
    /// Creates a transport without connections.
    ///
    /// `timeout` is how long connecting may take, including the handshake (three round trips, and one more
    /// with TLS). It is also how long a peer with an outstanding request may be silent on all connections.
    /// Both need more time over longer distances, like an election, so the caller passes the maximum election
    /// timeout.
    pub(crate) fn new(
        credentials: Credentials,
        dial: Option<BTreeMap<MemberId, String>>,
        configured: BTreeMap<MemberId, String>,
        timeout: Duration,
    ) -> Self {
        let (peers, members) = (Mutex::default(), Mutex::default());
        let is_listening = AtomicBool::new(false);
        TcpTransport { credentials, dial, configured, timeout, peers, members, is_listening }
    }

    /// Records that this node listens for peers.
    pub(crate) fn record_listening(&self) {
        self.is_listening.store(true, Ordering::Relaxed);
    }

    fn peer_addresses(&self, id: MemberId, address: &NodeAddress) -> Addresses {
        let Some(dial) = &self.dial else { return Addresses(Vec::new()) };
        if let Some(address) = dial.get(&id) {
            return Addresses(vec![address.clone()]);
        }
        let mut predecessors =
            self.configured.iter().filter(|(listed, _)| id.abs_diff(**listed) % ID_STEP == 0);
        let configured = self.configured.get(&id).or_else(|| Some(predecessors.next()?.1));
        let configured = configured.filter(|configured| **configured != address.peer);
        Addresses(std::iter::once(&address.peer).chain(configured).cloned().collect())
    }

    /// Returns the queue of a connection. Starts the connection's task if there is none.
    fn queue_to(&self, to: MemberId, channel: Channel) -> Option<mpsc::Sender<QueuedCall>> {
        let mut peers = self.peers.lock();
        let link = peers.get_mut(&to)?;
        if let Some(queue) = link.connections.get(&channel).filter(|queue| !queue.is_closed()) {
            return Some(queue.clone());
        }
        let (sender, receiver) = mpsc::channel(REQUESTS_QUEUED_MAX);
        let (addresses, contact) = (link.addresses.clone(), Arc::clone(&link.contact));
        let connection = ConnectionTask {
            credentials: self.credentials.clone(),
            to,
            channel,
            addresses,
            contact,
            timeout: self.timeout,
            rejected: Mutex::default(),
            has_timed_out: AtomicBool::new(false),
        };
        tokio::spawn(connection.run(receiver));
        link.connections.insert(channel, sender.clone());
        Some(sender)
    }

    /// Returns true if the peer's address refuses connections, which means that nothing is listening there.
    /// Returns false if that is not certain.
    pub(crate) async fn is_connection_refused(&self, peer: MemberId) -> bool {
        let addresses = self.peers.lock().get(&peer).map(|link| link.addresses.clone());
        let Some(Addresses(addresses)) = addresses else { return false };
        for address in addresses {
            let dialed = tokio::time::timeout(self.timeout, stream::connect(&address)).await;
            if !matches!(dialed, Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused) {
                return false;
            }
        }
        true
    }

    /// Opens a plain byte stream to a peer's `StreamHandler`.
    ///
    /// # Errors
    /// When the peer cannot be reached, or rejects the handshake.
    pub(crate) async fn open_stream(&self, to: MemberId) -> io::Result<PeerStream> {
        let addresses = self.peers.lock().get(&to).map(|link| link.addresses.clone());
        let addresses = addresses.ok_or_else(|| {
            io::Error::new(io::ErrorKind::NotFound, format!("no address is known for node {to}"))
        })?;
        // A client can wait a little longer than consensus.
        addresses.connect(&self.credentials, to, Channel::Stream, self.timeout * 2).await
    }
}

impl Transport for TcpTransport {
    fn is_listening(&self) -> bool {
        self.is_listening.load(Ordering::Relaxed)
    }

    fn add_peer(&self, id: MemberId, address: &NodeAddress) {
        if id == self.credentials.cluster_membership.identity().node {
            return;
        }
        let addresses = self.peer_addresses(id, address);
        let mut peers = self.peers.lock();
        if peers.get(&id).is_none_or(|link| link.addresses != addresses) {
            peers.insert(id, Link::new(addresses));
        }
    }

    fn set_members(&self, group: GroupId, members: &BTreeMap<MemberId, NodeAddress>) {
        for (id, address) in members {
            // The log of another group may have older addresses, for example because its database was stopped.
            if group == GroupId::SYSTEM || !self.peers.lock().contains_key(id) {
                self.add_peer(*id, address);
            }
        }
        let mut all = self.members.lock();
        all.insert(group, members.keys().copied().collect());
        self.peers.lock().retain(|id, _| all.values().any(|members| members.contains(id)));
    }

    fn call(&self, to: MemberId, channel: Channel, request: GroupRequest, ttl: Duration) -> CallFuture {
        let queue = self.queue_to(to, channel);
        Box::pin(async move {
            let Some(queue) = queue else {
                return Err(CallError::Unreachable(format!("no address is known for node {to}")));
            };
            let (response, outcome) = oneshot::channel();
            let exchange = async {
                queue
                    .send(QueuedCall { request, response })
                    .await
                    .map_err(|_| CallError::Broken("the connection ended".into()))?;
                outcome.await.map_err(|_| CallError::Broken("the connection ended".into()))?
            };
            tokio::time::timeout(ttl, exchange).await.unwrap_or(Err(CallError::Timeout))
        })
    }
}

/// The task that serves one connection.
struct ConnectionTask {
    credentials: Credentials,
    to: MemberId,
    channel: Channel,
    addresses: Addresses,
    contact: Arc<LastContact>,
    timeout: Duration,
    /// The last rejection that was logged. A peer that repeats the same rejection is reported once.
    rejected: Mutex<String>,
    /// Whether the last attempt to connect took too long.
    has_timed_out: AtomicBool,
}

/// Requests that wait for their responses.
#[derive(Default)]
struct Pending {
    calls: Mutex<Calls>,
    /// Notified when no more responses can be read.
    broken: Notify,
}

#[derive(Default)]
struct Calls {
    open: HashMap<u64, oneshot::Sender<Result<Bytes, CallError>>>,
    /// When the wait for the next response started. It stays set after a caller times out, because the
    /// response is still outstanding.
    pending_since: Option<Instant>,
}

impl Pending {
    fn register(&self, number: u64, response: oneshot::Sender<Result<Bytes, CallError>>) {
        let mut calls = self.calls.lock();
        calls.open.insert(number, response);
        calls.pending_since.get_or_insert_with(Instant::now);
    }

    fn respond(&self, number: u64, body: Bytes) {
        let mut calls = self.calls.lock();
        let caller = calls.open.remove(&number);
        calls.pending_since = (!calls.open.is_empty()).then(Instant::now);
        if let Some(caller) = caller {
            drop(caller.send(Ok(body)));
        }
    }

    /// Returns whether the connection must be closed because the peer is silent. Also removes requests whose
    /// callers have stopped waiting, so that they do not accumulate.
    fn is_silent(&self, contact: &LastContact, timeout: Duration) -> bool {
        let mut calls = self.calls.lock();
        calls.open.retain(|_, caller| !caller.is_closed());
        let Some(waited) = calls.pending_since.map(|since| since.elapsed()) else { return false };
        waited > CHANNEL_TIMEOUT
            || (waited > timeout && u128::from(contact.elapsed_ms()) > timeout.as_millis())
    }

    fn fail_all(&self, reason: &str) {
        for (_, response) in self.calls.lock().open.drain() {
            drop(response.send(Err(CallError::Broken(reason.to_owned()))));
        }
    }
}

impl ConnectionTask {
    async fn run(self, mut queue: mpsc::Receiver<QueuedCall>) {
        while let Some(first) = queue.recv().await {
            // After a panic the connection is dropped with all its requests, so it is safe to continue. The
            // next request connects again.
            if let Err(id) = panics::contained_future(pin!(self.serve_connection(first, &mut queue))).await {
                tracing::warn!(peer = self.to, "reconnecting after an internal error; see {id}");
                tokio::time::sleep(REDIAL_DELAY).await;
            }
        }
    }

    /// Connects, and serves requests until the connection ends.
    async fn serve_connection(&self, first: QueuedCall, queue: &mut mpsc::Receiver<QueuedCall>) {
        let factor = if self.has_timed_out.load(Ordering::Relaxed) { CONNECT_TIMEOUT_FACTOR } else { 1 };
        let dialed =
            self.addresses.connect(&self.credentials, self.to, self.channel, self.timeout * factor).await;
        let has_timed_out = dialed.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::TimedOut);
        self.has_timed_out.store(has_timed_out, Ordering::Relaxed);
        match dialed {
            Ok(stream) => {
                if let Err(error) = self.exchange(stream, first, queue).await {
                    tracing::debug!(peer = self.to, channel = ?self.channel, "peer connection ended: {error}");
                }
            }
            Err(error) => self.reject(first, error, queue).await,
        }
    }

    /// Fails the first request and all that have queued, because connecting has failed.
    async fn reject(&self, first: QueuedCall, error: io::Error, queue: &mut mpsc::Receiver<QueuedCall>) {
        let text = error.to_string();
        if error.kind() == io::ErrorKind::PermissionDenied
            && std::mem::replace(&mut *self.rejected.lock(), text.clone()) != text
        {
            // This persists until an operator intervenes, so it is logged as an error.
            tracing::error!(
                peer = self.to,
                "the connection to node {} at {} was rejected: {error}",
                self.to,
                self.addresses
            );
        }
        let failure = match error.kind() {
            io::ErrorKind::ConnectionRefused => {
                CallError::Unreachable(format!("{}: {error}", self.addresses))
            }
            io::ErrorKind::TimedOut => CallError::Timeout,
            _ => CallError::Broken(format!("{}: {error}", self.addresses)),
        };
        drop(first.response.send(Err(failure.clone())));
        while let Ok(call) = queue.try_recv() {
            drop(call.response.send(Err(failure.clone())));
        }
        tokio::time::sleep(REDIAL_DELAY).await;
    }

    async fn exchange(
        &self,
        stream: PeerStream,
        first: QueuedCall,
        queue: &mut mpsc::Receiver<QueuedCall>,
    ) -> io::Result<()> {
        let (read, mut write) = stream::split(stream);
        let pending = Arc::new(Pending::default());
        let (contact, version) = (Arc::clone(&self.contact), Arc::clone(&self.credentials.version));
        let reader = tokio::spawn(read_responses(read, Arc::clone(&pending), contact, version));
        // This is created outside the loop, so that a busy connection is checked too.
        let mut ticker = tokio::time::interval(POLL_INTERVAL);
        ticker.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let (mut number, mut buffer, mut next) = (0_u64, BytesMut::new(), Some(first));
        let result = loop {
            failpoints::hit(Failpoint::PeerConnection);
            buffer.clear();
            // All requests that have queued are sent with one write.
            while let Some(call) = next.take() {
                // A caller may have stopped waiting while the connection was being made.
                if !call.response.is_closed() {
                    number += 1;
                    let (GroupRequest { group, bytes: body, .. }, kind) = (call.request, FrameKind::Request);
                    let version = self.credentials.version.active();
                    put_frame(&mut buffer, &Frame { group, kind, version, request: number, body });
                    pending.register(number, call.response);
                }
                if buffer.len() < 1 << 20 {
                    next = queue.try_recv().ok();
                }
            }
            if !buffer.is_empty()
                && let Err(error) = self.write(&mut write, &buffer, &pending, &mut ticker).await
            {
                break Err(error);
            }
            tokio::select! {
                biased;
                () = pending.broken.notified() => break Err(io::ErrorKind::ConnectionReset.into()),
                _ = ticker.tick() => if pending.is_silent(&self.contact, self.timeout) {
                    break Err(io::Error::new(io::ErrorKind::TimedOut, "the peer stopped responding"));
                },
                call = queue.recv() => match call {
                    Some(call) => next = Some(call),
                    None => break Ok(()),
                },
            }
        };
        reader.abort();
        pending.fail_all("the connection to the peer was lost");
        result
    }

    /// Writes to the socket, and aborts if the peer is silent. Once the socket's buffer is full, a write to
    /// an unreachable peer would block.
    async fn write(
        &self,
        write: &mut PeerWriter,
        bytes: &[u8],
        pending: &Pending,
        ticker: &mut tokio::time::Interval,
    ) -> io::Result<()> {
        let mut writing = std::pin::pin!(write_flushed(write, bytes));
        loop {
            tokio::select! {
                biased;
                written = &mut writing => return written,
                _ = ticker.tick() => if pending.is_silent(&self.contact, self.timeout) {
                    return Err(io::Error::new(io::ErrorKind::TimedOut, "the peer stopped responding"));
                },
            }
        }
    }
}

async fn read_responses(
    read: PeerReader,
    pending: Arc<Pending>,
    contact: Arc<LastContact>,
    version: Arc<NodeVersion>,
) {
    // All callers get an error and the connection is closed, even after a panic.
    let reason = panics::contained_future(pin!(dispatch_responses(read, &pending, &contact, &version))).await;
    let reason = reason.unwrap_or_else(|id| format!("internal error; see {id}"));
    pending.fail_all(&reason);
    pending.broken.notify_one();
}

/// Reads responses until the connection ends. Returns the reason why it ended.
async fn dispatch_responses(
    mut read: PeerReader,
    pending: &Pending,
    contact: &LastContact,
    version: &Arc<NodeVersion>,
) -> String {
    loop {
        match read_frame(&mut read, SMALL_FRAME_BYTES_MAX).await {
            Ok(Some(frame)) if frame.kind == FrameKind::Response => {
                contact.touch();
                if let Err(error) = version.raise(frame.version).await {
                    return error.to_string();
                }
                pending.respond(frame.request, frame.body);
            }
            Ok(Some(_)) => return "expected a response from the peer, got a request".to_owned(),
            Ok(None) => return "the peer closed the connection".to_owned(),
            Err(error) => return error.to_string(),
        }
    }
}
