//! All limits of this crate. Reaching one is an error that names it.

use std::time::Duration;

use samyama_api::TransactionOptions;

/// The largest message from a client that has not authenticated yet, in bytes. A token may have 32 KiB.
pub const MESSAGE_BYTES_MAX_BEFORE_AUTHENTICATION: usize = 36 * 1024;

/// The largest message from an authenticated client, in bytes.
pub const MESSAGE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// How many bytes a client may send ahead of the running request. The server continues to read while a
/// request runs, so that it always sees a RESET. A client that sends more than this gets an error that says
/// so, and loses the connection.
pub const PIPELINED_BYTES_MAX: usize = 2 * MESSAGE_BYTES_MAX;

/// How deep lists, dictionaries and structures may be nested in a message from a client. The message itself
/// is not counted.
pub const NESTING_DEPTH_MAX: usize = 64;

/// How deep lists and maps may be nested in a result. Cypher can build deeper values than a client may send.
pub const RESULT_NESTING_DEPTH_MAX: usize = 256;

/// The same for a summary, and for any message from a server. A plan takes two levels for each of at most 250 operators.
pub const ANSWER_NESTING_DEPTH_MAX: usize = 512;

/// How many bytes a forwarding member may add to a client's message.
pub const FORWARD_BYTES_MAX: usize = 64 * 1024;

/// The largest message that a client accepts from a server, in bytes. The limit is high because the client
/// trusts the server, and one record may be as large as the memory that a query may use.
pub const ANSWER_BYTES_MAX: usize = 1024 * 1024 * 1024;

/// The longest query text, in bytes. Neo4j has no such limit. With this one, compiling a query takes a few
/// hundred megabytes at most.
pub const QUERY_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The largest number of parameters of a query.
pub const PARAMETERS_MAX: usize = 65_535;

/// How many results may be open at the same time in one explicit transaction.
pub const OPEN_RESULTS_MAX: usize = 1_000;

/// When the waiting answers reach this size, they are written to the socket even if more requests wait.
pub const FLUSH_BYTES: usize = 64 * 1024;

/// The capacity that a connection's buffers keep after a burst.
pub const BUFFER_BYTES_KEPT: usize = 256 * 1024;

/// The capacity that each of them keeps while the connection waits for a request. Nobody is charged for it.
pub const IDLE_BUFFER_BYTES: usize = 16 * 1024;

/// The longest HTTP request that opens a WebSocket, in bytes. Browsers send all cookies of the host with it, and those of
/// `localhost` are shared by everything that a developer runs there.
pub const WEB_REQUEST_BYTES_MAX: usize = 32 * 1024;

/// The largest message of a WebSocket, in bytes. A message of Bolt may be spread over many. The JavaScript driver sends
/// 1,400 bytes in each. The message is kept in memory until it is complete, whoever sends it.
pub const WEB_MESSAGE_BYTES_MAX: usize = 64 * 1024;

/// How much is read from a WebSocket at a time, in bytes. Each has a buffer of this size.
pub const WEB_READ_BUFFER_BYTES: usize = 8 * 1024;

/// After so many messages without content, other connections have their turn.
pub const WEB_MESSAGES_AT_ONCE: usize = 64;

/// The time limit from accepting a connection to the end of the handshake.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The time limit from the end of the handshake to the first successful authentication.
pub const AUTHENTICATION_TIMEOUT: Duration = Duration::from_secs(30);

/// How long a client may leave answers unread while there are more to send. Neo4j has the same limit. It can
/// be long, because notebooks read slowly and the amount of data that waits for them is limited.
pub const WRITE_STALL_TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// After a client has broken the protocol, the server reads and discards up to this many further bytes before
/// it closes the connection. Otherwise the client might not receive the answer that says what is wrong.
pub const LINGER_BYTES_MAX: usize = 64 * 1024 * 1024;

/// How long the server does this at most.
pub const LINGER_TIME_MAX: Duration = Duration::from_secs(2);

/// A connection whose requests have run for this long lets other connections have their turn.
pub const TURN_TIME_MAX: Duration = Duration::from_millis(1);

/// How many waiting statements a backend is told about in advance.
pub const ANNOUNCED_MAX: usize = 256;

/// Limits of a load: connections, unanswered requests on each, threads, and duration.
pub const LOAD_CONNECTIONS_MAX: usize = 10_000;
pub const LOAD_DEPTH_MAX: usize = 4_096;
pub const LOAD_THREADS_MAX: usize = 64;
pub const LOAD_DURATION_MS_MAX: u64 = 24 * 3_600_000;

/// The longest text that a load generates for a parameter.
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

/// The most notification categories that a client may disable. Each is compared with each warning.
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
