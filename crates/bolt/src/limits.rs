//! Protocol limits. Exceeding one produces an error that names it.

use std::time::Duration;

use samyama_api::TransactionOptions;

/// Maximum message size before authentication. Allows for a 32 KiB token.
pub const MESSAGE_BYTES_MAX_BEFORE_AUTHENTICATION: usize = 36 * 1024;

/// The largest message from an authenticated client, in bytes.
pub const MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Maximum bytes pipelined after the running request. The server keeps reading during a request so that it
/// always sees a RESET. A client that exceeds the limit gets an error and is disconnected.
pub const PIPELINED_BYTES_MAX: usize = 2 * MESSAGE_BYTES_MAX;

/// How deep lists, dictionaries and structures may be nested in a message from a client. The message itself
/// is not counted.
pub const NESTING_DEPTH_MAX: usize = 64;

/// How deep lists and maps may be nested in a result. Cypher can build deeper values than a client may send.
pub const RESULT_NESTING_DEPTH_MAX: usize = 256;

/// Maximum nesting depth of summaries and other server messages. A plan takes two levels for each of at most
/// 250 operators.
pub const RESPONSE_NESTING_DEPTH_MAX: usize = 512;

/// How many bytes a forwarding member may add to a client's message.
pub const FORWARD_BYTES_MAX: usize = 64 * 1024;

/// The largest message that a client accepts from a server, in bytes. The limit is high because the client
/// trusts the server, and one record may be as large as the memory that a query may use.
pub const RESPONSE_BYTES_MAX: usize = 1024 * 1024 * 1024;

/// The longest query text, in bytes. Neo4j has no such limit. With this one, compiling a query takes a few
/// hundred megabytes at most.
pub const QUERY_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The largest number of parameters of a query.
pub const PARAMETERS_MAX: usize = 65_535;

/// How many results may be open at the same time in one explicit transaction.
pub const OPEN_RESULTS_MAX: usize = 1_000;

/// Buffered responses are flushed at this size, even if more requests are queued.
pub const FLUSH_BYTES: usize = 64 * 1024;

/// The capacity that a connection's buffers keep after a burst.
pub const RETAINED_BUFFER_BYTES: usize = 256 * 1024;

/// The capacity each buffer retains while the connection is idle. It is not charged to any budget.
pub const IDLE_BUFFER_BYTES: usize = 16 * 1024;

/// Maximum size of a WebSocket upgrade request. It carries all of the host's cookies, and every application
/// on `localhost` shares those.
pub const WEB_REQUEST_BYTES_MAX: usize = 32 * 1024;

/// Maximum WebSocket message size. A Bolt message may span many; the JavaScript driver sends 1,400 bytes in
/// each. Messages are buffered until complete, even for unauthenticated clients.
pub const WEB_MESSAGE_BYTES_MAX: usize = 64 * 1024;

/// Read buffer size per WebSocket.
pub const WEB_READ_BUFFER_BYTES: usize = 8 * 1024;

/// Yield to other connections after this many messages without payload.
pub const WEB_MESSAGES_PER_POLL: usize = 64;

/// The time limit from accepting a connection to the end of the handshake.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The time limit from the end of the handshake to the first successful authentication.
pub const AUTHENTICATION_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a client may stall the server's writes, as in Neo4j. Notebooks read slowly and buffered output is
/// bounded, so this is generous.
pub const WRITE_STALL_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// After a protocol violation, the server drains up to this many bytes before closing. Otherwise the client
/// might miss the error response.
pub const LINGER_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Maximum time spent draining.
pub const LINGER_TIME_MAX: Duration = Duration::from_secs(2);

/// A connection yields to others after running requests for this long.
pub const TIME_SLICE: Duration = Duration::from_millis(1);

/// Maximum number of queued statements announced to the backend in advance.
pub const LOOKAHEAD_MAX: usize = 256;

/// Load generator limits: connections, pipeline depth, threads and duration.
pub const LOAD_CONNECTIONS_MAX: usize = 10_000;
pub const LOAD_DEPTH_MAX: usize = 4_096;
pub const LOAD_THREADS_MAX: usize = 64;
pub const LOAD_DURATION_MS_MAX: u64 = 24 * 3_600_000;

/// Maximum length of a generated string parameter.
pub const LOAD_TEXT_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The limits that an operator can change. Their defaults are the constants above.
#[derive(Clone, Debug)]
pub struct ProtocolLimits {
    pub message_bytes_max_before_authentication: usize,
    pub message_bytes_max: usize,
    pub pipelined_bytes_max: usize,
    pub nesting_depth_max: usize,
    pub query_bytes_max: usize,
    pub parameters_max: usize,
    pub open_results_max: usize,
    pub handshake_timeout: Duration,
    pub authentication_timeout: Duration,
    pub write_stall_timeout: Duration,
}

impl Default for ProtocolLimits {
    fn default() -> Self {
        Self {
            message_bytes_max_before_authentication: MESSAGE_BYTES_MAX_BEFORE_AUTHENTICATION,
            message_bytes_max: MESSAGE_BYTES_MAX,
            pipelined_bytes_max: PIPELINED_BYTES_MAX,
            nesting_depth_max: NESTING_DEPTH_MAX,
            query_bytes_max: QUERY_BYTES_MAX,
            parameters_max: PARAMETERS_MAX,
            open_results_max: OPEN_RESULTS_MAX,
            handshake_timeout: HANDSHAKE_TIMEOUT,
            authentication_timeout: AUTHENTICATION_TIMEOUT,
            write_stall_timeout: WRITE_STALL_TIMEOUT,
        }
    }
}

/// Maximum number of notification categories that a client may disable. Each is compared with each warning.
const DISABLED_CATEGORIES_MAX: usize = 64;
/// The length of the name of a notification category or severity.
const NOTIFICATION_NAME_BYTES_MAX: usize = 64;

/// Bounds the notification filter, which an idle connection keeps without being charged for it.
///
/// # Errors
/// Returns the message for a filter that is too large.
pub fn check_notification_filter(options: &TransactionOptions) -> Result<(), String> {
    if options.notifications_disabled.len() > DISABLED_CATEGORIES_MAX {
        return Err(format!("At most {DISABLED_CATEGORIES_MAX} notification categories can be disabled."));
    }
    let mut names = options.notifications_disabled.iter().chain(&options.notifications_minimum_severity);
    if names.any(|name| name.len() > NOTIFICATION_NAME_BYTES_MAX) {
        return Err(format!(
            "A notification category or severity is limited to {NOTIFICATION_NAME_BYTES_MAX} bytes."
        ));
    }
    Ok(())
}
