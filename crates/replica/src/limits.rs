//! Limits of this crate that no setting changes, with units in the names.

use std::time::Duration;

/// A statement that still runs on the writer after this time is rolled back, and runs on the pool instead.
pub const WRITER_BUDGET: Duration = Duration::from_millis(5);

/// Beyond any of these, the other tasks of the writer's thread are moved away before the writer handles a transaction.
pub const LIGHT_RUN_TIME_MAX: Duration = Duration::from_millis(50);
pub const LIGHT_EFFECTS_MAX: usize = 4_096;
pub const LIGHT_READS_BYTES_MAX: usize = 64 << 10;

/// A write with more rows than this in a parameter goes to the pool without a first attempt on the writer.
pub const WRITER_ROWS_MAX: usize = 4_000;

/// A write on the pool, or a read that waits for its client, reserves this much memory for its thread: for the stack, the caches of
/// the allocator, and what a statement may use without asking. There can be a thousand of these threads.
pub const THREAD_BYTES: usize = 1024 * 1024;
/// This many writes of a database run on the pool without a reservation, so that a full node accepts deletions and commands.
pub const POOL_WRITES_FREE: usize = 4;

/// A statement fails with a retryable error when it has run again this often. Its pending lock usually makes once enough.
pub const RERUNS_MAX: u32 = 32;

/// Beyond this many effects, a transaction runs its statements on the pool and rarely moves its snapshot.
pub const SMALL_EFFECTS_MAX: usize = 256;

/// How many plans take update locks, how many of them one abort adds, and for how many kinds of reads each.
pub const CONTENDED_PLANS_MAX: usize = 1_024;
pub const CONTENDED_PLANS_PER_TRANSACTION_MAX: usize = 64;
pub const CONTENDED_KINDS_MAX: usize = 8;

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

/// The writer seals an entry when it holds this many bytes. A much larger one could delay a heartbeat.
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

/// The table is also full when these keys have this size with their answers, or `Bounds::retained_bytes_max` if that is less.
pub const CLIENT_KEYS_BYTES_MAX: usize = 64 * 1024 * 1024;

/// An idempotency key is kept for at least this long, by the leaders' clocks. That is twice as long as
/// drivers try again.
pub const CLIENT_KEY_AGE_MS_MIN: u64 = 60_000;

/// The largest number of forwarding keys that are kept for each forwarding node. Keys that the node has resolved are
/// not kept.
pub const FORWARD_KEYS_MAX: usize = 65_536;

/// The largest size of these keys with their answers.
pub const FORWARD_KEYS_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The largest number of nodes whose forwarding keys are kept.
pub const FORWARDING_NODES_MAX: usize = 256;

/// The writer runs at most this many statements before it looks at its other tasks.
pub const WRITER_TURN_STATEMENTS_MAX: usize = 512;

/// A statement that has waited for its turn this long fails. More is uncommitted then than allowed, and none
/// of it commits.
pub const WRITER_WAIT_MAX: Duration = Duration::from_secs(10);

/// The writer's own code may panic this many times without a commit in between. After one more panic the node
/// ends, and another node comes to lead.
pub const WRITER_PANICS_MAX: u32 = 20;

/// The largest number of statements that wait for the writer. Further ones fail at once.
pub const WRITER_QUEUE_MAX: usize = 16_384;

/// After a refused proposal the writer stays closed this long. A leader that is cut off refuses at once, again
/// and again.
pub const WRITER_PAUSE: Duration = Duration::from_millis(5);

/// The interval at which the writer looks for locks and statements whose time is up.
pub const WRITER_TICK: Duration = Duration::from_millis(50);

/// The number of recent epochs that the state machine remembers, to tell what became of a proposal.
pub const EPOCHS_MAX: usize = 64;

/// The largest number of views that the writer has built and the state machine has not published yet.
pub const PREPARED_MAX: usize = ENTRIES_IN_FLIGHT_MAX + 2;

/// The number of entries whose fingerprints are kept, so that nodes can be compared. Under full load they
/// cover a few seconds.
pub const FINGERPRINTS_MAX: usize = 4_096;

/// A client is told that the outcome is unknown if it could not be found out within this time.
pub const RESOLVE_TIMEOUT: Duration = Duration::from_secs(10);

/// A statement waits this long for a leader to be known before it fails.
pub const LEADER_WAIT: Duration = Duration::from_secs(2);

/// The pause between two questions for a read index while nobody leads.
pub const READ_RETRY_PAUSE: Duration = Duration::from_millis(5);

/// The pause between two attempts to reach a leader, if the leader does not change meanwhile.
pub const FORWARD_RETRY_PAUSE: Duration = Duration::from_millis(25);

/// A read that has not ended after this time moves from the serving thread to the pool.
pub const INLINE_READ_BUDGET: Duration = Duration::from_millis(1);

/// The largest number of effects in one explicit transaction.
pub const TRANSACTION_EFFECTS_MAX: usize = 4_000_000;

/// A write reserves no memory for rows up to this size, so that short ones write no shared counter.
pub const WRITE_ROWS_BYTES_FREE: usize = 8 * 1024;

/// The newest records of the history become a segment when they have this size. Each reader of them makes a copy until then.
pub const HISTORY_SEGMENT_BYTES_TARGET: usize = 16 * 1024;

/// The interval at which the end of an index build is polled.
pub const BUILD_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The writer tests at most this many changes against a read set itself.
pub const LIGHT_CHANGES_MAX: usize = 65_536;

/// Reads are validated on the pool at most this often. If commits still outrun the history, the writer does the last round.
pub const CHECKPOINT_ROUNDS_MAX: u32 = 4;

/// A transaction is rebased on the pool at most this often before the writer applies it.
pub const REBASES_MAX: u32 = 16;
