//! The reading half of a connection: decodes the received bytes into requests and queues them.

use std::collections::VecDeque;
use std::future::Future;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use samyama_api::{Failure, PipelinedStatement, input_memory};
use samyama_memory::{Budget, Reservation};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::time::Sleep;

use super::config::ServerConfig;
use super::web_socket::ProtocolViolation;
use crate::chunk::{Dechunker, MessageTooLong};
use crate::limits::{FORWARD_BYTES_MAX, IDLE_BUFFER_BYTES, LOOKAHEAD_MAX, TIME_SLICE};
use crate::message::Request;
use crate::packstream::{DecodeError, Decoder, Interner};
use crate::version::Version;

/// The read size when draining input.
const DRAIN_BYTES: usize = 8 * 1024;

pub(super) enum End {
    /// The client closed the connection.
    Closed,
    Io(io::Error),
    /// A protocol violation. This message is sent in a final FAILURE.
    Violation(String),
    /// The server has no memory left to buffer the input.
    OutOfMemory,
}

struct Queued {
    request: Request,
    /// The size of its message.
    bytes: usize,
    /// Additional memory for the decoded form, which can be much larger: a null is only one byte on the wire.
    decoded_bytes: usize,
}

pub(super) struct InputBuffer<R> {
    reader: R,
    dechunker: Dechunker,
    interner: Interner,
    config: Arc<ServerConfig>,
    pub version: Version,
    /// Whether this connection carries requests forwarded by another member.
    from_member: bool,
    /// Whether the client has authenticated. Before that, messages must be short and only one is decoded at a
    /// time.
    pub authenticated: bool,
    queue: VecDeque<Queued>,
    /// When bytes were last read.
    pub received: Instant,
    queued_bytes: usize,
    queued_decoded_bytes: usize,
    /// The size of a large response that the client has not read yet.
    unsent_bytes: usize,
    /// Accounts for queued requests and partial messages.
    memory: Reservation,
    resets_queued: usize,
    end: Option<End>,
    /// Wakes the task during slow backend calls. Reused because timers are expensive to create.
    pub ticker: Option<Pin<Box<Sleep>>>,
}

/// Reads and discards bytes until the client closes the connection or one of the limits is reached. Closing a
/// socket that has unread bytes could discard the last response.
pub(super) async fn discard<R: AsyncRead + Unpin>(reader: &mut R, bytes_max: usize, time_max: Duration) {
    let mut scratch = vec![0; DRAIN_BYTES];
    let mut discarded = 0;
    let reading = async {
        while discarded < bytes_max {
            match reader.read(&mut scratch).await {
                Ok(0) | Err(_) => return,
                Ok(count) => discarded += count,
            }
        }
    };
    // Either EOF or a timeout is fine.
    drop(tokio::time::timeout(time_max, reading).await);
}

impl<R: AsyncRead + Unpin> InputBuffer<R> {
    pub fn new(
        reader: R,
        config: Arc<ServerConfig>,
        budget: Option<Arc<dyn Budget>>,
        from_member: bool,
    ) -> Self {
        Self {
            reader,
            dechunker: Dechunker::new(),
            interner: Interner::new(),
            memory: input_memory(budget),
            received: Instant::now(),
            config,
            version: Version::new(0, 0),
            from_member,
            authenticated: false,
            queue: VecDeque::new(),
            queued_bytes: 0,
            queued_decoded_bytes: 0,
            unsent_bytes: 0,
            resets_queued: 0,
            end: None,
            ticker: None,
        }
    }

    /// Returns the next request that has arrived completely.
    pub fn next(&mut self) -> Option<Request> {
        if self.queue.is_empty() {
            self.decode();
        }
        let Queued { request, bytes, decoded_bytes } = self.queue.pop_front()?;
        self.queued_decoded_bytes -= decoded_bytes;
        self.queued_bytes -= bytes;
        self.resets_queued -= usize::from(matches!(request, Request::Reset));
        Some(request)
    }

    /// Returns the auto-commit statements at the front of the queue that are each followed by PULL or
    /// DISCARD. Returns none if a RESET is queued, because they will not run.
    pub fn peek_pipelined(&self) -> Vec<PipelinedStatement> {
        if self.resets_queued > 0 {
            return Vec::new();
        }
        let mut pipelined = Vec::new();
        let mut requests = self.queue.iter().map(|queued| &queued.request);
        while let (Some(run), Some(Request::Pull(_) | Request::Discard(_))) =
            (requests.next(), requests.next())
        {
            let Request::Run { query, parameters, options } = run else { break };
            pipelined.push(PipelinedStatement {
                query: Arc::clone(query),
                parameters: Arc::clone(parameters),
                options: options.clone(),
            });
            if pipelined.len() == LOOKAHEAD_MAX {
                break;
            }
        }
        pipelined
    }

    /// Returns true if [`InputBuffer::next`] has a request without reading.
    pub fn has_requests(&self) -> bool {
        !self.queue.is_empty()
    }

    /// Returns true if a RESET is queued after the running request.
    pub fn reset_is_queued(&self) -> bool {
        self.resets_queued > 0
    }

    /// Returns true after a disconnect or protocol violation, when the running call's result is no longer
    /// needed.
    pub fn has_ended(&self) -> bool {
        self.end.is_some()
    }

    /// Returns the failure for a client whose input the server has stopped reading.
    pub fn rejection(&self) -> Option<Failure> {
        match self.end.as_ref()? {
            End::Violation(reason) => Some(Failure::invalid_request(reason.clone())),
            End::OutOfMemory => Some(Failure::out_of_memory()),
            End::Closed | End::Io(_) => None,
        }
    }

    /// Returns why the input ended. Call this when [`InputBuffer::next`] returns None.
    pub fn take_end(&mut self) -> Option<End> {
        self.end.take()
    }

    /// Waits for more bytes and reads requests from them.
    pub async fn fill(&mut self) {
        if self.queue.is_empty() {
            self.dechunker.shrink(IDLE_BUFFER_BYTES);
            self.queue.shrink_to(IDLE_BUFFER_BYTES / size_of::<Queued>());
            // The connection may now be idle for hours, and must not keep the memory of its last request.
            self.account_memory();
        }
        std::future::poll_fn(|cx| self.poll_fill(cx)).await;
        self.decode();
        self.account_memory();
    }

    /// Charges an unsent response to the connection. Returns false if the budget is exhausted.
    pub fn reserve_unsent(&mut self, bytes: usize) -> bool {
        self.unsent_bytes = bytes;
        self.memory.require(self.held_bytes())
    }

    /// Moves the buffered input to the budget of the user who has logged in.
    pub fn charge_to(&mut self, budget: Option<Arc<dyn Budget>>) {
        self.memory = input_memory(budget);
        self.account_memory();
    }

    fn held_bytes(&self) -> usize {
        self.queued_bytes + self.queued_decoded_bytes + self.unsent_bytes + self.dechunker.pending_bytes()
    }

    /// Accounts for buffered input, and closes the connection if the budget is exhausted.
    fn account_memory(&mut self) {
        if !self.memory.require(self.held_bytes()) && self.end.is_none() {
            self.end = Some(End::OutOfMemory);
        }
    }

    /// Reads available input without blocking, for at most one time slice.
    pub fn fill_now(&mut self, cx: &mut Context<'_>) {
        let mut slice_start = None;
        while self.end.is_none() && self.may_read_ahead() && self.poll_fill(cx).is_ready() {
            self.decode();
            self.account_memory();
            let pending = self.queued_bytes + self.dechunker.pending_bytes();
            let maximum = self.config.limits.pipelined_bytes_max;
            if pending > maximum && self.end.is_none() {
                self.end = Some(End::Violation(format!(
                    "more than {maximum} bytes were pipelined behind the running request; read the responses \
                     to earlier requests before sending more"
                )));
            }
            if slice_start.get_or_insert(self.received).elapsed() >= TIME_SLICE {
                return cx.waker().wake_by_ref();
            }
        }
    }

    /// Limit read-ahead before authentication: nothing is urgent yet, and unauthenticated clients should use
    /// little memory.
    fn may_read_ahead(&self) -> bool {
        let maximum = self.config.limits.message_bytes_max_before_authentication;
        self.authenticated || self.dechunker.pending_bytes() < maximum
    }

    pub async fn discard(&mut self, bytes_max: usize, time_max: Duration) {
        discard(&mut self.reader, bytes_max, time_max).await;
    }

    /// Reads once. If the stream has ended or failed, stores this in `end`.
    fn poll_fill(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        if self.end.is_some() {
            return Poll::Ready(());
        }
        let read = pin!(self.reader.read_buf(self.dechunker.reserve_buffer())).poll(cx);
        match std::task::ready!(read) {
            Ok(0) => self.end = Some(End::Closed),
            Ok(_) => self.received = Instant::now(),
            Err(error) => {
                let violation =
                    error.get_ref().filter(|inner| inner.is::<ProtocolViolation>()).map(ToString::to_string);
                self.end = Some(violation.map_or(End::Io(error), End::Violation));
            }
        }
        Poll::Ready(())
    }

    fn decode(&mut self) {
        let limits = &self.config.limits;
        while self.authenticated || self.queue.is_empty() {
            if matches!(self.end, Some(End::Violation(_) | End::OutOfMemory)) {
                return;
            }
            let bytes_max = if self.authenticated {
                limits.message_bytes_max + if self.from_member { FORWARD_BYTES_MAX } else { 0 }
            } else {
                limits.message_bytes_max_before_authentication
            };
            let held = self.held_bytes();
            let message = match self.dechunker.next_message(bytes_max) {
                Ok(Some(message)) => message,
                Ok(None) => return,
                Err(MessageTooLong { bytes_max }) => {
                    let limit = if self.authenticated {
                        "by limits.message_bytes_max"
                    } else {
                        "before authentication"
                    };
                    let text = format!("a message is longer than the {bytes_max} bytes allowed {limit}");
                    self.end = Some(End::Violation(text));
                    return;
                }
            };
            let bytes = message.len();
            let mut reserve = |decoded| self.authenticated && self.memory.require(held + decoded);
            let decoder =
                Decoder::new(message, limits.nesting_depth_max, &mut self.interner, &*self.config.zones);
            let mut decoder = decoder.with_memory(&mut reserve);
            let read = Request::read(&mut decoder, self.version, self.from_member, limits);
            let decoded_bytes = size_of::<Queued>() + decoder.decoded_bytes();
            match read {
                Ok(mut request) => {
                    if let Request::Run { options, .. } = &mut request {
                        options.received = Some(self.received);
                    }
                    self.resets_queued += usize::from(matches!(request, Request::Reset));
                    self.queued_bytes += bytes;
                    self.queued_decoded_bytes += decoded_bytes;
                    self.queue.push_back(Queued { request, bytes, decoded_bytes });
                }
                Err(DecodeError::OutOfMemory) if self.authenticated => self.end = Some(End::OutOfMemory),
                Err(error) => self.end = Some(End::Violation(error.to_string())),
            }
        }
    }
}
