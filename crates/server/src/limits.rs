//! Limits of this crate that no setting changes, with units in the names. The limits that operators set are
//! in `config.rs`.

use std::time::Duration;

/// A statement that still runs on the lane after this time is rolled back, and runs on the pool instead.
pub const LANE_BUDGET_MS: u64 = 5;

/// A write with more rows than this in a parameter goes to the pool without a first attempt on the lane.
pub const LANE_ROWS_MAX: usize = 4_000;
/// After this many conflicts, a long statement runs on the lane, for at most `limits.exclusive_write_timeout_ms`.
pub const POOL_CONFLICTS_MAX: u32 = 3;
/// The largest number of entries that are proposed and not yet applied.
pub const ENTRIES_IN_FLIGHT_MAX: usize = 32;
/// With this many entries in flight, a further one waits until it is large enough (`ENTRY_BYTES_WORTH_IT`) or
/// the last one is old enough (`ENTRY_SPACING_MIN`). An additional entry costs every node as much as fifty small
/// transactions in an entry that is sent anyway. Two are enough for the disk: one is being flushed while the
/// other waits.
pub const ENTRIES_IN_FLIGHT_USUAL: usize = 2;
/// Send a further entry at once when it holds at least this many bytes.
pub const ENTRY_BYTES_WORTH_IT: usize = 64 * 1024;
/// Send a further entry of any size when the last one was sent half a commit ago, but at least this long ago.
pub const ENTRY_SPACING_MIN: Duration = Duration::from_millis(2);
/// The lane seals an entry when it holds this many bytes. A much larger one could delay a heartbeat.
pub const ENTRY_BYTES_TARGET: usize = 256 * 1024;
/// The largest body of one record of the log. A larger entry goes out in parts.
pub const PART_BYTES_MAX: usize = 768 * 1024;
/// The largest number of parts of one entry in flight. The writer of the log has votes to write as well.
pub const PARTS_IN_FLIGHT_MAX: usize = 8;
/// The largest size of the effects of one transaction.
pub const TRANSACTION_BYTES_MAX: usize = 256 * 1024 * 1024;
/// A transaction with a key keeps its answers with their rows up to this size. Of a result that does not fit,
/// only the counters are kept.
pub const ANSWERS_ROWS_BYTES_MAX: usize = 64 * 1024;
/// The largest size of all answers that a transaction with a key keeps.
pub const ANSWERS_BYTES_MAX: usize = 96 * 1024;
/// The longest idempotency key. The log stores its length, together with that of its owner, in one byte.
pub const CLIENT_KEY_BYTES_MAX: usize = 128;
/// With this many idempotency keys the table is full. Old ones are dropped then, or new ones refused.
pub const CLIENT_KEYS_MAX: usize = 262_144;
/// The table is also full when these keys have this size with their answers.
pub const CLIENT_KEYS_BYTES_MAX: usize = 64 * 1024 * 1024;
/// An idempotency key is kept for at least this long, by the leaders' clocks. That is twice as long as
/// drivers try again.
pub const CLIENT_KEY_AGE_MS_MIN: u64 = 60_000;
/// The largest number of relay keys that are kept for each relaying node. Keys that the node has settled are
/// not kept.
pub const RELAY_KEYS_MAX: usize = 65_536;
/// The largest size of these keys with their answers.
pub const RELAY_KEYS_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The largest number of nodes whose relay keys are kept.
pub const RELAYING_NODES_MAX: usize = 256;
/// The lane runs at most this many statements before it looks at its other tasks.
pub const LANE_TURN_STATEMENTS_MAX: usize = 512;
/// A statement that has waited for its turn this long fails. More is uncommitted then than allowed, and none
/// of it commits.
pub const LANE_WAIT_MAX: Duration = Duration::from_secs(10);
/// The lane's own code may panic this many times without a commit in between. After one more panic the node
/// ends, and another node comes to lead.
pub const LANE_PANICS_MAX: u32 = 20;
/// The interval at which the files of the certificate are looked at. A change is noticed after two looks.
pub const CERTIFICATE_LOOK: Duration = Duration::from_secs(1);
/// A certificate that expires in fewer days than this is warned of. The alert has the same limit.
pub const CERTIFICATE_DAYS_LEFT_MIN: i64 = 30;
/// The largest number of statements that wait for the lane. Further ones fail at once.
pub const LANE_QUEUE_MAX: usize = 16_384;
/// The memory for effects of earlier transactions that are kept for open ones.
pub const HISTORY_BYTES_MAX: usize = 64 * 1024 * 1024;
/// The longest time for which a transaction keeps others from what it has read and written.
pub const CLAIM_MS_MAX: u64 = 2_000;
/// After a refused proposal the lane stays closed this long. A leader that is cut off refuses at once, again
/// and again.
pub const LANE_PAUSE: Duration = Duration::from_millis(5);
/// The interval at which the lane looks for claims and statements whose time is up.
pub const LANE_TICK: Duration = Duration::from_millis(50);
/// The number of recent openings that the state machine remembers, to tell what became of a proposal.
pub const OPENINGS_MAX: usize = 64;
/// The largest number of views that the lane has built and the state machine has not published yet.
pub const PREPARED_MAX: usize = ENTRIES_IN_FLIGHT_MAX + 2;
/// The number of entries whose fingerprints are kept, so that nodes can be compared. Under full load they
/// cover a few seconds.
pub const FINGERPRINTS_MAX: usize = 4_096;
/// A client is told that the outcome is unknown if it could not be found out within this time.
pub const RESOLVE_TIMEOUT: Duration = Duration::from_secs(10);
/// A statement waits this long for a leader to be known before it fails.
pub const LEADER_WAIT: Duration = Duration::from_secs(2);
/// The pause between two questions for a read point while nobody leads.
pub const READ_RETRY_PAUSE: Duration = Duration::from_millis(5);
/// A node is not ready if it gets no read point within this time. Kubernetes waits for an answer for one second.
pub const READY_TIMEOUT: Duration = Duration::from_millis(800);
/// A leader that was asked and has sent nothing for this long, not even a sign of life, is given up.
pub const RELAY_SILENCE_MAX: Duration = Duration::from_secs(5);
/// When another leader is known, the old one may still answer for this long.
pub const RELAY_DEPOSED_GRACE: Duration = Duration::from_millis(100);
/// The pause between two attempts to reach a leader, if the leader does not change meanwhile.
pub const RELAY_RETRY_PAUSE: Duration = Duration::from_millis(25);
/// The largest number of statements of a relayed transaction that are remembered, to run it again when the
/// leader is lost.
pub const TRANSCRIPT_STATEMENTS_MAX: usize = 256;
/// The largest size of these statements.
pub const TRANSCRIPT_BYTES_MAX: usize = 1024 * 1024;
/// The largest number of idle connections for relaying that are kept to each member.
pub const FORWARD_POOL_MAX: usize = 64;
/// The largest number of users for whom idle connections are kept.
pub const FORWARD_USERS_MAX: usize = 256;
/// A read that has not ended after this time moves from the serving thread to the pool.
pub const INLINE_READ_BUDGET: Duration = Duration::from_millis(1);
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
/// The largest number of threads that wait until their clients read on. They use no core, but each keeps a
/// stack.
pub const STREAMS_WAITING_MAX: usize = 1_024;
/// The number of pool threads for long reads. The runtime has as many threads again for long writes.
pub const POOL_THREADS_MAX: usize = 16;
/// The largest number of compilations that wait for a thread of the planner.
pub const COMPILATIONS_WAITING_MAX: usize = 1_024;
/// The longest time that a compilation may take, together with its wait for a thread.
pub const COMPILE_TIMEOUT: Duration = Duration::from_secs(10);
/// The largest size of a query's text.
pub use samyama_bolt::limits::QUERY_BYTES_MAX;
/// The largest number of redirects that LOAD CSV follows.
pub const CSV_REDIRECTS_MAX: usize = 5;
/// The largest number of open results in one transaction.
pub const RESULTS_OPEN_MAX: usize = 1_000;
/// The largest number of effects in one explicit transaction.
pub const TRANSACTION_EFFECTS_MAX: usize = 4_000_000;
/// The time for which drivers keep a routing table.
pub const ROUTING_TTL_SECONDS: i64 = 10;
/// When nothing has arrived on a connection for this long, the system asks whether its other end still
/// exists.
pub const KEEPALIVE_AFTER: Duration = Duration::from_secs(60);
/// The interval between further such questions. If none is answered, the connection is given up.
pub const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(10);
/// How often a node that starts looks whether a line about it is due.
pub const START_LOOK: Duration = Duration::from_millis(100);
/// A node that is told to stop gives its clients at most this long to finish.
pub const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);
/// The interval at which a node that drains checks whether its clients have finished.
pub const DRAIN_LOOK: Duration = Duration::from_millis(10);
/// The longest time for handing over the leadership.
pub const TRANSFER_TIMEOUT: Duration = Duration::from_secs(2);
/// The number of plans that a thread keeps for itself in front of the plan cache. They are those in constant
/// use, and their memory is not counted.
pub const THREAD_PLANS_MAX: usize = 128;
/// After this many look-ups, a thread drops its own plans and begins again with those that are in use now.
pub const THREAD_PLANS_QUESTIONS: u32 = 100_000;
/// The longest text, with the types of its parameters, whose plan a thread keeps for itself.
pub const THREAD_PLAN_KEY_BYTES_MAX: usize = 4 * 1024;
/// The size of the newest log entries of a database that stay in memory. Followers that lack older ones get them
/// from the disk.
pub const LOG_MEMORY_BYTES_MAX: usize = 16 * 1024 * 1024;
