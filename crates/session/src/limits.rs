//! Fixed limits that are not configurable.

use std::time::Duration;

/// A forwarded request times out if the leader sends nothing, not even a keepalive, for this long.
pub const FORWARD_READ_TIMEOUT: Duration = Duration::from_secs(5);

/// The maximum number of concurrent connection attempts per member. A larger burst makes all handshakes time
/// out.
pub const FORWARD_CONNECTS_MAX: usize = 8;

/// A new leader waits this long for its log to be applied, so that it plans a write with the current indexes.
pub const REPLAN_WAIT: Duration = Duration::from_millis(500);

/// How long to keep waiting for a deposed leader's response, unless no other member has it.
pub const FORWARD_DEPOSED_GRACE: Duration = Duration::from_millis(100);

/// The maximum number of statements recorded for replaying a forwarded transaction after a failover.
pub const TRANSCRIPT_STATEMENTS_MAX: usize = 256;

/// The maximum total size of those statements.
pub const TRANSCRIPT_BYTES_MAX: usize = 1024 * 1024;

/// The maximum number of idle forwarding connections per member.
pub const FORWARD_POOL_MAX: usize = 96;

/// A read with more rows moves from the serving thread to the pool.
pub const INLINE_READ_ROWS_MAX: usize = 2_000;

/// The maximum number of row batches buffered between a pool thread and a connection.
pub const STREAM_BATCHES_MAX: usize = 8;

/// The memory that these batches may take, unless a single row takes more.
pub const STREAM_BYTES_MAX: usize = 2 * 1024 * 1024;

/// The maximum number of concurrent composite statements. Each has a thread that mostly waits for its
/// constituents.
pub const COMPOSITES_MAX: usize = 64;

/// The maximum number of databases carried over between bookmarks.
pub const BOOKMARK_DATABASES_MAX: usize = 256;

/// The number of rows that a graph of a composite database sends at a time.
pub const GRAPH_PULL_ROWS: u64 = 1_000;

/// Values imported by a constituent query need no memory reservation up to this size.
pub const GRAPH_IMPORT_BYTES_FREE: usize = 8 * 1024;

/// The maximum number of threads blocked on slow clients. They use no CPU, but each holds a stack.
pub const STREAMS_WAITING_MAX: usize = 1_024;

/// The number of pool threads for long reads.
pub const POOL_THREADS_MAX: usize = 24;

/// The maximum number of queued compilations.
pub const COMPILATIONS_WAITING_MAX: usize = 1_024;

/// The compilation timeout, including time in the queue.
pub const COMPILE_TIMEOUT: Duration = Duration::from_secs(10);

/// The approximate compilation memory per token and per byte of the query.
pub const COMPILE_BYTES_PER_TOKEN: usize = 400;
pub const COMPILE_BYTES_PER_BYTE: usize = 6;

/// A decoded plan takes several times as much memory as its document, and both are kept.
pub const PLAN_BYTES_PER_BYTE: usize = 7;

/// The plan document size limit: a factor per query byte, plus a fixed allowance.
pub const PLAN_BYTES_PER_TEXT_BYTE: usize = 100;
pub const PLAN_BYTES_BASE: usize = 4 * 1024 * 1024;

/// The maximum number of redirects that LOAD CSV follows.
pub const CSV_REDIRECTS_MAX: usize = 5;

/// The maximum number of open results in one transaction.
pub const RESULTS_OPEN_MAX: usize = 1_000;

/// How long drivers cache a routing table.
pub const ROUTING_TTL_SECONDS: i64 = 10;

/// The capacity of each thread-local plan cache. Its memory is not tracked.
pub const THREAD_PLANS_MAX: usize = 128;

/// A thread-local plan cache is cleared after this many lookups, so that it follows the workload.
pub const THREAD_PLAN_LOOKUPS_MAX: u32 = 100_000;

/// The maximum size of a query and its parameter types in the thread-local cache.
pub const THREAD_PLAN_KEY_BYTES_MAX: usize = 4 * 1024;

/// The minimum password length, matching Neo4j's default.
pub const PASSWORD_CHARACTERS_MIN: usize = 8;

/// The maximum number of open Python procedure calls. Each has a thread.
pub const PYTHON_CALLS_MAX: usize = 256;

/// The maximum number of compilations submitted by share-limited users. Additional ones queue fairly.
pub const USER_COMPILATIONS_MAX: usize = 32;

/// Administrators may exceed each limit on connections, transactions and threads by this many.
pub const ADMINISTRATOR_RESERVE: u64 = 8;

/// This many clients can try to log in when all connections are taken.
pub const LOGIN_RESERVE: u64 = 32;

/// The maximum size of transaction metadata, which administrators must be able to list.
pub const METADATA_BYTES_MAX: usize = 16 * 1024;

/// The maximum size of transaction options. Bookmarks are parsed and merged on a serving thread.
pub const OPTIONS_BYTES_MAX: usize = 1 << 20;

/// A larger batch contains a huge row, and is encoded without blocking the thread's other tasks.
pub const INLINE_BATCH_BYTES_MAX: usize = 2 << 20;

/// The maximum number of ids in one SHOW TRANSACTIONS or TERMINATE TRANSACTIONS.
pub const TRANSACTION_IDS_MAX: usize = 10_000;

/// The connections of a removed user stay open for this long, so that clients get the outcomes of their last
/// commits.
pub const CLOSE_GRACE: Duration = Duration::from_secs(2);

/// The most memory for the idempotency keys of a database.
pub const RETAINED_BYTES_MAX: u64 = 128 * 1024 * 1024;

/// The overhead of a statement in an open transaction, excluding its text, parameters and plan.
pub const OPEN_STATEMENT_BYTES: usize = 2 * 1024;

/// An auto-commit statement is not charged for a plan up to this size.
pub const PLAN_BYTES_FREE: usize = 32 * 1024;

/// An administration command whose plan and parameters take at most this much runs even if the node has no memory left.
pub const COMMAND_BYTES_FREE: usize = 64 * 1024;

/// Buffered rows up to this size are only charged. Larger results need a reservation.
pub const READY_ROWS_BYTES_FREE: usize = 64 * 1024;

/// The maximum time that a read may wait for changes.
pub const CHANGES_WAIT_MAX: Duration = Duration::from_secs(60);

/// How long a historical graph stays cached after it was last requested.
pub const HISTORICAL_GRAPH_TTL: Duration = Duration::from_secs(10);

/// The initial and maximum backoff for ON ERROR RETRY. The delay doubles on each retry.
pub const BATCH_RETRY_BACKOFF: std::ops::RangeInclusive<Duration> =
    Duration::from_millis(10)..=Duration::from_secs(1);

/// How long a node serves writes and linearizable reads without contact with the leader of `system`. A database
/// command that a member has not confirmed returns after this time.
pub const CATALOG_LEASE: Duration = Duration::from_secs(2);
