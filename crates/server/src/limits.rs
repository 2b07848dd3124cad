//! Fixed limits. Configurable ones are in `samyama-config`.

use std::time::Duration;

/// How often the certificate files are polled. A change is detected after two polls.
pub const CERTIFICATE_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Warn when the certificate expires in fewer days than this. The alert uses the same threshold.
pub const CERTIFICATE_DAYS_LEFT_MIN: i64 = 30;
/// A node is not ready if it gets no read index within this time. Kubernetes probes time out after one
/// second.
pub const READY_TIMEOUT: Duration = Duration::from_millis(800);
/// The idle time before the first keepalive probe.
pub const KEEPALIVE_IDLE: Duration = Duration::from_secs(60);
/// The interval between keepalive probes. The connection is dropped if all of them fail.
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// How often a starting node checks whether to log its progress.
pub const START_POLL_INTERVAL: Duration = Duration::from_millis(100);
/// How long a stopping node waits for its clients to finish.
pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);
/// How often a draining node checks whether its clients have finished.
pub const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(10);
pub const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
/// How long a stopping node waits for statement threads.
pub const THREAD_EXIT_TIMEOUT: Duration = Duration::from_secs(1);

/// How long the only voter of a new cluster may take to commit its first transaction.
pub const BOOTSTRAP_TIMEOUT: Duration = Duration::from_secs(60);

/// A transaction over HTTP is rolled back after this time without a request. Neo4j has the same limit.
pub const HTTP_TRANSACTION_IDLE_TIMEOUT: Duration = Duration::from_secs(60);
/// How long an HTTP query's request body may stall.
pub const HTTP_BODY_STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// How many statements one request of the transactional API may have.
pub const HTTP_STATEMENTS_MAX: usize = 10_000;

/// The maximum number of unauthenticated HTTP connections. A new one evicts an existing one, so health probes
/// always get through. Work that a request started continues after eviction.
pub const HTTP_CONNECTIONS_MAX: u64 = 64;
