//! Serves one connection: the handshake, then requests until the connection ends.

use std::net::SocketAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use samyama_api::{Backend, Failure, OutputMemory, Session};
use samyama_graph::Map;
use tokio::io::{AsyncRead, AsyncWrite, ReadHalf, WriteHalf, split};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout, timeout_at};
use tracing::debug;

use super::config::{ConnectionError, ServerConfig};
use super::drive::{WaitOptions, drive};
use super::input::{End, InputBuffer};
use super::negotiation::{Established, Negotiated, accept_handshake};
use super::notifications::{NotificationFilter, StatusCache};
use super::output::{Output, flush};
use super::web_socket::AnyStream;
use crate::chunk::{begin_message, end_message};
use crate::failure::write_failure;
use crate::limits::{FLUSH_BYTES, IDLE_BUFFER_BYTES, LINGER_BYTES_MAX, LINGER_TIME_MAX, TIME_SLICE};
use crate::message::{Request, Summary, tag};
use crate::packstream::{EncodeError, Encoder};
use crate::state::{ConnectionState, Disposition, RequestKind, after_success, disposition};
use crate::version::Dialect;

/// Serves one connection until it ends. `forwarded_by` is the id of the forwarding member, if any. The caller
/// must set `TCP_NODELAY` on the stream.
///
/// Dropping the future drops the session in whatever state it is. The session's `Drop` must therefore release
/// everything that the session holds.
pub async fn serve_connection<B: Backend>(
    stream: TcpStream,
    backend: Arc<B>,
    config: Arc<ServerConfig>,
    forwarded_by: Option<u64>,
) -> Result<(), ConnectionError> {
    let peer = stream.peer_addr().ok();
    serve_stream(stream, peer, backend, config, forwarded_by).await
}

/// Like [`serve_connection`], but for any stream, such as a TLS or in-process stream.
pub async fn serve_stream<S, B>(
    stream: S,
    peer: Option<SocketAddr>,
    backend: Arc<B>,
    config: Arc<ServerConfig>,
    forwarded_by: Option<u64>,
) -> Result<(), ConnectionError>
where
    S: AnyStream + 'static,
    B: Backend,
{
    let limit = config.limits.handshake_timeout;
    let established = timeout(limit, accept_handshake(stream, &config, forwarded_by.is_some()))
        .await
        .map_err(|_| ConnectionError::Timeout { what: "finish the handshake", limit })?;
    let (established, negotiated) = established.map_err(|error| match error {
        ConnectionError::Io(_) => ConnectionError::NeverAuthenticated,
        error => error,
    })?;
    let origin = ConnectionOrigin { peer, forwarded_by };
    match established {
        Established::Plain(stream) => serve_established(stream, origin, backend, config, negotiated).await,
        // Boxed to keep the future small for other connections.
        Established::WebSocket(socket) => {
            Box::pin(serve_established(socket, origin, backend, config, negotiated)).await
        }
    }
}

/// Serves a connection after its handshake.
async fn serve_established<S, B>(
    stream: S,
    origin: ConnectionOrigin,
    backend: Arc<B>,
    config: Arc<ServerConfig>,
    negotiated: Negotiated,
) -> Result<(), ConnectionError>
where
    S: AsyncRead + AsyncWrite + Send,
    B: Backend,
{
    let (reader, writer) = split(stream);
    let mut input =
        InputBuffer::new(reader, Arc::clone(&config), backend.memory(), origin.forwarded_by.is_some());
    input.version = negotiated.version;
    let mut connection = Connection::new(input, writer, origin, backend, config, negotiated);
    let result = connection.serve().await;
    connection.end().await;
    if matches!(result, Err(ConnectionError::Protocol(_) | ConnectionError::OutOfMemory)) {
        // Closing a socket with unread bytes could discard the error response.
        connection.input.discard(LINGER_BYTES_MAX, LINGER_TIME_MAX).await;
    }
    match result {
        Ok(()) | Err(ConnectionError::Io(_)) if !connection.has_authenticated => {
            Err(ConnectionError::NeverAuthenticated)
        }
        result => result,
    }
}

/// The connection's origin, as reported by the listener.
#[derive(Clone, Copy, Debug)]
pub(super) struct ConnectionOrigin {
    pub peer: Option<SocketAddr>,
    pub forwarded_by: Option<u64>,
}

/// A backend session and its interrupt callback.
pub(super) struct Attached<S> {
    pub session: S,
    pub interrupter: Arc<dyn Fn() + Send + Sync>,
}

pub(super) struct Connection<S, B: Backend> {
    pub input: InputBuffer<ReadHalf<S>>,
    pub output: Mutex<Output<WriteHalf<S>>>,
    /// Responses not yet passed to `output`. Responses to pipelined requests are batched.
    pub messages: Vec<u8>,
    /// Accounts for `messages` during a PULL.
    pub output_memory: OutputMemory,
    pub origin: ConnectionOrigin,
    pub backend: Arc<B>,
    pub config: Arc<ServerConfig>,
    pub negotiated: Negotiated,
    pub dialect: Dialect,
    /// Set by HELLO.
    pub attached: Option<Attached<B::Session>>,
    pub state: ConnectionState,
    pub open_results: usize,
    /// The number of queued statements already announced to the session.
    pub announced: usize,
    /// The notification filter from HELLO.
    pub filter: NotificationFilter,
    pub transaction_filter: NotificationFilter,
    pub status_cache: StatusCache,
    /// Whether the client has ever authenticated.
    has_authenticated: bool,
    /// The time by which the client must have authenticated.
    authentication_deadline: Instant,
}

pub(super) enum RequestOutcome {
    Success,
    /// FAILURE was sent and the session is in the failed state.
    Failed,
    /// The client sent GOODBYE.
    Goodbye,
}

impl<S, B> Connection<S, B>
where
    S: AsyncRead + AsyncWrite + Send,
    B: Backend,
{
    fn new(
        input: InputBuffer<ReadHalf<S>>,
        writer: WriteHalf<S>,
        origin: ConnectionOrigin,
        backend: Arc<B>,
        config: Arc<ServerConfig>,
        negotiated: Negotiated,
    ) -> Self {
        Self {
            input,
            output: Mutex::new(Output::new(writer)),
            messages: Vec::new(),
            output_memory: OutputMemory::new(backend.memory()),
            origin,
            backend,
            has_authenticated: false,
            authentication_deadline: Instant::now() + config.limits.authentication_timeout,
            config,
            negotiated,
            dialect: Dialect::new(negotiated.version, false),
            attached: None,
            state: ConnectionState::Negotiation,
            open_results: 0,
            announced: 0,
            filter: NotificationFilter::default(),
            transaction_filter: NotificationFilter::default(),
            status_cache: StatusCache::default(),
        }
    }

    async fn serve(&mut self) -> Result<(), ConnectionError> {
        loop {
            let (mut slice_start, mut follows_run) = (self.input.received, false);
            while let Some(request) = self.input.next() {
                // Short requests never yield, so a long pipeline would starve the other connections on this
                // thread.
                let completes_run = follows_run && matches!(request, Request::Pull(_) | Request::Discard(_));
                follows_run = matches!(request, Request::Run { .. });
                if !completes_run && slice_start.elapsed() >= TIME_SLICE {
                    tokio::task::yield_now().await;
                    slice_start = std::time::Instant::now();
                }
                if !self.handle_request(request).await? {
                    return self.flush().await;
                }
                if self.output.lock().len() + self.messages.len() >= FLUSH_BYTES {
                    self.flush().await?;
                }
            }
            self.flush().await?;
            // Flushing keeps reading, so more requests may have arrived.
            if self.input.has_requests() {
                continue;
            }
            match self.input.take_end() {
                None => self.fill().await?,
                Some(End::Closed) => return Ok(()),
                Some(End::Io(error)) => return Err(error.into()),
                Some(End::Violation(reason)) => return self.reject(reason).await,
                Some(End::OutOfMemory) => {
                    self.send_failure(&Failure::out_of_memory());
                    self.flush().await?;
                    return Err(ConnectionError::OutOfMemory);
                }
            }
        }
    }

    /// Waits for more requests. Before authentication, there is a time limit.
    async fn fill(&mut self) -> Result<(), ConnectionError> {
        self.messages.shrink_to(IDLE_BUFFER_BYTES);
        self.output.get_mut().shrink_to(IDLE_BUFFER_BYTES);
        if self.state.is_authenticated() {
            let Some(attached) = &mut self.attached else {
                self.input.fill().await;
                return Ok(());
            };
            tokio::select! {
                biased;
                () = self.input.fill() => return Ok(()),
                never = attached.session.wait_while_idle() => match never {},
            }
        }
        let limit = self.config.limits.authentication_timeout;
        timeout_at(self.authentication_deadline, self.input.fill())
            .await
            .map_err(|_| ConnectionError::Timeout { what: "authenticate", limit })
    }

    /// Handles one request. Returns false if the connection must close.
    async fn handle_request(&mut self, request: Request) -> Result<bool, ConnectionError> {
        let kind = request.kind();
        let decision = disposition(self.state, kind);
        let is_interrupted = kind.is_interrupted_by_reset()
            && self.input.reset_is_queued()
            && !self.attached.as_ref().is_some_and(|attached| attached.session.has_pending_outcome());
        if decision == Disposition::Execute && is_interrupted {
            self.send_ignored();
            self.fail_session().await;
            return Ok(true);
        }
        match decision {
            Disposition::Execute => self.execute(kind, request).await,
            Disposition::Ignore => {
                self.send_ignored();
                Ok(true)
            }
            Disposition::Reject => {
                let reason = format!("{} is not allowed in state {:?}", kind.name(), self.state);
                self.reject(reason).await.map(|()| false)
            }
        }
    }

    async fn execute(&mut self, kind: RequestKind, request: Request) -> Result<bool, ConnectionError> {
        match self.perform(request).await {
            RequestOutcome::Success => {
                let authenticates_in_hello = !self.negotiated.version.has_logon();
                self.state = after_success(self.state, kind, authenticates_in_hello, self.open_results);
                self.input.authenticated = self.state.is_authenticated();
                self.has_authenticated |= self.input.authenticated;
                if kind == RequestKind::Logoff {
                    self.authentication_deadline = Instant::now() + self.config.limits.authentication_timeout;
                }
                Ok(true)
            }
            RequestOutcome::Failed => Ok(self.state.is_authenticated()),
            RequestOutcome::Goodbye => Ok(false),
        }
    }

    /// Sends FAILURE for a protocol violation and closes the connection.
    async fn reject(&mut self, reason: String) -> Result<(), ConnectionError> {
        self.send_failure(&Failure::invalid_request(reason.clone()));
        self.flush().await?;
        Err(ConnectionError::Protocol(reason))
    }

    /// Sends all responses. Keeps reading meanwhile, because a client may not read until it has finished
    /// writing.
    pub async fn flush(&mut self) -> Result<(), ConnectionError> {
        let output = self.output.get_mut();
        output.push(&mut self.messages);
        if output.is_empty() {
            return Ok(());
        }
        // Records are charged to the session, but column names and plans can be large too.
        let is_large = output.len() > 3 * FLUSH_BYTES;
        if is_large && !self.input.reserve_unsent(output.len()) {
            return Err(ConnectionError::OutOfMemory);
        }
        let options = WaitOptions {
            interrupter: None,
            noops_after: None,
            write_stall_timeout: self.config.limits.write_stall_timeout,
        };
        let flushing = std::pin::pin!(flush(&self.output));
        drive(&mut self.input, &self.output, options, flushing).await?;
        if is_large {
            self.input.reserve_unsent(0);
        }
        Ok(())
    }

    /// Drops all results and the transaction. The requests that follow are ignored until RESET.
    pub async fn fail_session(&mut self) {
        self.announced = 0;
        self.open_results = 0;
        if self.state.is_authenticated() {
            self.state = ConnectionState::Failed;
        }
        self.reset_session().await;
    }

    pub async fn reset_session(&mut self) {
        self.open_results = 0;
        if let Some(attached) = &mut self.attached {
            attached.session.reset().await;
        }
    }

    async fn end(&mut self) {
        self.reset_session().await;
        // The client may have disconnected, so errors are only logged. TLS and WebSocket shutdown must write,
        // and a client that never reads must not be able to hold the connection open.
        let closing = std::future::poll_fn(|cx| self.output.lock().poll_shutdown(cx));
        match timeout(LINGER_TIME_MAX, closing).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => debug!(%error, "connection did not close cleanly"),
            Err(_) => debug!("connection did not close cleanly: the client is not reading"),
        }
    }

    pub fn send_success(&mut self, entries: &Map) -> Result<(), EncodeError> {
        let mut summary = Summary::begin(&mut self.messages, tag::SUCCESS, self.dialect);
        for (key, value) in entries.iter() {
            summary.value(key, value)?;
        }
        summary.end();
        Ok(())
    }

    pub fn send_empty_success(&mut self) {
        Summary::begin(&mut self.messages, tag::SUCCESS, self.dialect).end();
    }

    pub fn send_ignored(&mut self) {
        let start = begin_message(&mut self.messages);
        Encoder::new(&mut self.messages).structure(tag::IGNORED, 0);
        end_message(&mut self.messages, start);
    }

    pub fn send_failure(&mut self, failure: &Failure) {
        let failure = &match &self.attached {
            Some(attached) if self.state == ConnectionState::Streaming => {
                attached.session.delivery_failure(failure.clone())
            }
            Some(attached) => attached.session.transaction_failure(failure.clone()),
            None => failure.clone(),
        };
        let start = begin_message(&mut self.messages);
        Encoder::new(&mut self.messages).structure(tag::FAILURE, 1);
        if write_failure(&mut self.messages, failure, self.negotiated.version).is_err() {
            // The diagnostics are nested too deeply. The failure itself is more important, so it is sent
            // without them.
            self.messages.truncate(start);
            let plain = Failure { diagnostics: Map::new(), ..failure.clone() };
            return self.send_failure(&plain);
        }
        end_message(&mut self.messages, start);
    }
}
