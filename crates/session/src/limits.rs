//! Limits of this crate that no setting changes, with units in the names.

use std::time::Duration;

/// A leader that was asked and has sent nothing for this long, not even a sign of life, is given up.
pub const FORWARD_SILENCE_MAX: Duration = Duration::from_secs(5);

/// How many forwarding connections are being opened to one member at a time. In a larger burst, all handshakes time out.
pub const FORWARD_CONNECTS_MAX: usize = 8;

/// A new leader waits this long for its log to be applied, so that it plans a write with the current indexes.
pub const REPLAN_WAIT: Duration = Duration::from_millis(500);

/// When another leader is known, the old one may still answer for this long.
pub const FORWARD_DEPOSED_GRACE: Duration = Duration::from_millis(100);

/// The largest number of statements of a forwarded transaction that are remembered, to run it again when the
/// leader is lost.
pub const TRANSCRIPT_STATEMENTS_MAX: usize = 256;

/// The largest size of these statements.
pub const TRANSCRIPT_BYTES_MAX: usize = 1024 * 1024;

/// The largest number of idle connections for forwarding that are kept to each member.
pub const FORWARD_POOL_MAX: usize = 96;

/// A read that has more rows than this moves from the serving thread to the pool.
pub const INLINE_READ_ROWS_MAX: usize = 2_000;

/// The largest number of batches of rows that wait between a pool thread and a connection.
pub const STREAM_BATCHES_MAX: usize = 8;

/// The memory that these batches may take, unless a single row takes more.
pub const STREAM_BYTES_MAX: usize = 2 * 1024 * 1024;

/// The largest number of statements on composite databases that run at the same time. Each has a thread, which mostly
/// waits for the graphs that it has asked.
pub const COMPOSITES_MAX: usize = 64;

/// The largest number of databases that a bookmark carries on to the next one.
pub const BOOKMARK_DATABASES_MAX: usize = 256;

/// The number of rows that a graph of a composite database sends at a time.
pub const GRAPH_PULL_ROWS: u64 = 1_000;

/// No memory is reserved for the values that a query for such a graph imports, up to this size.
pub const GRAPH_IMPORT_BYTES_FREE: usize = 8 * 1024;

/// The largest number of threads that wait until their clients read on. They use no core, but each keeps a
/// stack.
pub const STREAMS_WAITING_MAX: usize = 1_024;

/// The number of pool threads for long reads.
pub const POOL_THREADS_MAX: usize = 24;

/// The largest number of compilations that wait for a thread of the planner.
pub const COMPILATIONS_WAITING_MAX: usize = 1_024;

/// The longest time that a compilation may take, together with its wait for a thread.
pub const COMPILE_TIMEOUT: Duration = Duration::from_secs(10);

/// About how much memory a compilation needs for each token of its text, and for each byte.
pub const COMPILE_BYTES_PER_TOKEN: usize = 400;
pub const COMPILE_BYTES_PER_BYTE: usize = 6;

/// A decoded plan takes several times as much memory as its document, and both are kept.
pub const PLAN_BYTES_PER_BYTE: usize = 7;

/// A plan document may have this many bytes for each byte of its text, and this many more.
pub const PLAN_BYTES_PER_TEXT_BYTE: usize = 100;
pub const PLAN_BYTES_BESIDE_TEXT: usize = 4 * 1024 * 1024;

/// The largest number of redirects that LOAD CSV follows.
pub const CSV_REDIRECTS_MAX: usize = 5;

/// The largest number of open results in one transaction.
pub const RESULTS_OPEN_MAX: usize = 1_000;

/// The time for which drivers keep a routing table.
pub const ROUTING_TTL_SECONDS: i64 = 10;

/// The number of plans that a thread keeps for itself in front of the plan cache. They are those in constant
/// use, and their memory is not counted.
pub const THREAD_PLANS_MAX: usize = 128;

/// After this many look-ups, a thread drops its own plans and begins again with those that are in use now.
pub const THREAD_PLANS_QUESTIONS: u32 = 100_000;

/// The longest text, with the types of its parameters, whose plan a thread keeps for itself.
pub const THREAD_PLAN_KEY_BYTES_MAX: usize = 4 * 1024;

/// The least length of a new password. Neo4j has the same by default.
pub const PASSWORD_CHARACTERS_MIN: usize = 8;

/// The largest number of open calls of Python procedures. Each has a thread.
pub const PYTHON_CALLS_MAX: usize = 256;

/// The largest number of texts that users who are held to a share have at the planner. Further ones wait in turns.
pub const COMPILATIONS_OF_USERS_MAX: usize = 32;

/// Administrators may pass each limit on connections, transactions and threads by this many.
pub const ADMINISTRATOR_RESERVE: u64 = 8;

/// This many clients can try to log on when all connections are taken.
pub const LOGON_RESERVE: u64 = 32;

/// The largest size of the metadata of a transaction, which administrators must be able to list.
pub const METADATA_BYTES_MAX: usize = 16 * 1024;

/// The largest size of the options of a transaction. Its bookmarks are parsed and merged on a serving thread.
pub const OPTIONS_BYTES_MAX: usize = 1 << 20;

/// A larger batch of rows has a very large row. The other tasks of a serving thread do not wait while it is encoded.
pub const INLINE_BATCH_BYTES_MAX: usize = 2 << 20;

/// The most ids in one SHOW TRANSACTIONS or TERMINATE TRANSACTIONS.
pub const TRANSACTION_IDS_MAX: usize = 10_000;

/// The connections of a user who is gone stay open for this long, so that clients get the outcomes of their last commits.
pub const CLOSE_GRACE: Duration = Duration::from_secs(2);

/// A database keeps plans, idempotency keys and effects for which no session is charged. Their limits follow from one of so many parts
/// of the limit on memory, so that the few databases of one tenant cannot fill a small node.
pub const RETAINED_PARTS: u64 = 64;

/// The upper bound of that part for keys.
pub const RETAINED_BYTES_MAX: u64 = 128 * 1024 * 1024;

/// What a statement takes in an open transaction besides its text, its parameters and its plan.
pub const OPEN_STATEMENT_BYTES: usize = 2 * 1024;

/// An auto-commit statement is not charged for a plan up to this size.
pub const PLAN_BYTES_FREE: usize = 32 * 1024;

/// An administration command whose plan and parameters take at most this much runs even if the node has no memory left.
pub const COMMAND_BYTES_FREE: usize = 64 * 1024;

/// Rows that are ready are only charged up to this size. The memory of larger ones is reserved.
pub const READY_ROWS_BYTES_FREE: usize = 64 * 1024;

/// The histories of all databases together may take one part in this many of the limit on memory.
pub const HISTORY_PARTS: u64 = 16;

/// The same while graphs may hardly grow any more, so that deleting data makes room.
pub const HISTORY_PARTS_WHEN_FULL: u64 = 64;

/// The longest time for which a read may wait for changes.
pub const CHANGES_WAIT_MAX: Duration = Duration::from_secs(60);

/// A graph of the past stays in memory this long after its last use began, for the next statement that names it.
pub const PAST_GRAPH_KEPT: Duration = Duration::from_secs(10);

/// The first and the longest pause before a batch is tried again under ON ERROR RETRY. Each pause is twice the one before.
pub const BATCH_RETRY_PAUSES: std::ops::RangeInclusive<Duration> =
    Duration::from_millis(10)..=Duration::from_secs(1);
