//! Limits of this crate that no setting changes, with units in the names. The limits that operators set are
//! in `config.rs`.

use std::time::Duration;

/// The interval at which the files of the certificate are looked at. A change is noticed after two looks.
pub const CERTIFICATE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A certificate that expires in fewer days than this is warned of. The alert has the same limit.
pub const CERTIFICATE_DAYS_LEFT_MIN: i64 = 30;
/// A node is not ready if it gets no read index within this time. Kubernetes waits for an answer for one second.
pub const READY_TIMEOUT: Duration = Duration::from_millis(800);
/// When nothing has arrived on a connection for this long, the system asks whether its other end still
/// exists.
pub const KEEPALIVE_AFTER: Duration = Duration::from_secs(60);
/// The interval between further such questions. If none is answered, the connection is given up.
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// How often a node that starts looks whether a line about it is due.
pub const START_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A node that is told to stop gives its clients at most this long to finish.
pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);
/// The interval at which a node that drains checks whether its clients have finished.
pub const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The longest time for handing over the leadership.
pub const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a node that stops waits for threads that still run a statement.
pub const THREAD_END_TIMEOUT: Duration = Duration::from_secs(1);

/// How long the only voter of a new cluster may take to commit its first transaction.
pub const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(60);

/// A transaction over HTTP is rolled back after this time without a request. Neo4j has the same limit.
pub const HTTP_TRANSACTION_IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long a query over HTTP may pause within its body.
pub const HTTP_BODY_STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// How many statements one request of the transactional API may have.
pub const HTTP_STATEMENTS_MAX: usize = 10_000;

/// The largest number of HTTP connections on which no query has logged on. A further one takes the place of another, so that a
/// health probe always gets through. What a request has begun continues without its connection.
pub const HTTP_CONNECTIONS_MAX: u64 = 64;
