//! Fixed limits that are not configurable.

use std::ops::RangeInclusive;
use std::time::Duration;

/// A statement that exceeds this time on the writer is rolled back and rerun on the pool.
pub const WRITER_BUDGET: Duration = Duration::from_millis(5);

/// Above any of these thresholds, the writer migrates its thread's other tasks before handling a transaction.
pub const LIGHT_RUN_TIME_MAX: Duration = Duration::from_millis(50);
pub const LIGHT_EFFECTS_MAX: usize = 4_096;
pub const LIGHT_READS_BYTES_MAX: usize = 64 << 10;

/// A write with more rows than this in a parameter goes to the pool without a first attempt on the writer.
pub const WRITER_ROWS_MAX: usize = 4_000;

/// Memory reserved per thread by a pool write or a read blocked on its client. Covers the stack, allocator
/// caches and a statement's untracked allowance. There can be a thousand such threads.
pub const THREAD_BYTES: usize = 1024 * 1024;
/// This many writes of a database run on the pool without a reservation, so that a full node accepts deletions and commands.
pub const UNRESERVED_POOL_WRITES: usize = 4;

/// A statement fails with a retryable error after this many reruns. Its pending lock usually makes one
/// enough.
pub const RERUNS_MAX: u32 = 32;

/// Beyond this many effects, a transaction runs its statements on the pool and rarely moves its snapshot.
pub const SMALL_EFFECTS_MAX: usize = 256;

/// How many plans take update locks, how many of them one abort adds, and for how many kinds of reads each.
pub const CONTENDED_PLANS_MAX: usize = 1_024;
pub const CONTENDED_PLANS_PER_TRANSACTION_MAX: usize = 64;
pub const CONTENDED_KINDS_MAX: usize = 8;

/// The maximum number of proposed but unapplied entries.
pub const ENTRIES_IN_FLIGHT_MAX: usize = 32;

/// With this many entries in flight, the next is delayed until it reaches `ENTRY_FLUSH_BYTES` or
/// `ENTRY_SPACING_MIN` elapses. An extra entry costs each node as much as fifty small transactions added to
/// an existing one. Two keep the disk busy: one flushes while the other waits.
pub const ENTRIES_IN_FLIGHT_TARGET: usize = 2;

/// An entry of at least this size is proposed without delay.
pub const ENTRY_FLUSH_BYTES: usize = 64 * 1024;

/// Smaller entries are spaced by half the commit latency, but at least by this much.
pub const ENTRY_SPACING_MIN: Duration = Duration::from_millis(2);

/// The writer seals an entry when it holds this many bytes. A much larger one could delay a heartbeat.
pub const ENTRY_BYTES_TARGET: usize = 256 * 1024;

/// The maximum body size of a log record. Larger entries are split into parts.
pub const PART_BYTES_MAX: usize = 768 * 1024;

/// The maximum number of in-flight parts per entry. The log thread must also be able to persist votes.
pub const PARTS_IN_FLIGHT_MAX: usize = 8;

/// The maximum size of a transaction's effects.
pub const TRANSACTION_BYTES_MAX: usize = 256 * 1024 * 1024;

/// A keyed transaction stores result rows up to this size. Beyond it, only counters are stored.
pub const STORED_ROWS_BYTES_MAX: usize = 64 * 1024;

/// The maximum total size of a keyed transaction's stored results.
pub const STORED_RESULTS_BYTES_MAX: usize = 96 * 1024;

/// The maximum length of an idempotency key. The log stores the combined length of key and owner in one byte.
pub const CLIENT_KEY_BYTES_MAX: usize = 128;

/// The capacity of the idempotency key table. Beyond it, old keys are evicted or new ones rejected.
pub const CLIENT_KEYS_MAX: usize = 262_144;

/// The size limit for idempotency keys and their results, further capped by `WriterLimits::retained_bytes_max`.
pub const CLIENT_KEYS_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The minimum retention of an idempotency key, by the leaders' clocks: twice the drivers' retry window.
pub const CLIENT_KEY_AGE_MS_MIN: u64 = 60_000;

/// The maximum number of unresolved forwarding keys retained per node.
pub const FORWARD_KEYS_MAX: usize = 65_536;

/// The maximum size of those keys and their results.
pub const FORWARD_KEYS_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The maximum number of nodes whose forwarding keys are kept.
pub const FORWARDING_NODES_MAX: usize = 256;

/// The writer runs at most this many statements before it handles other events.
pub const WRITER_TURN_STATEMENTS_MAX: usize = 512;

/// The maximum time in the writer's queue. Reached when uncommitted data is at its limit and nothing commits.
pub const WRITER_WAIT_MAX: Duration = Duration::from_secs(10);

/// The number of writer panics tolerated without an intervening commit. One more stops the node so that
/// another can take over.
pub const WRITER_PANICS_MAX: u32 = 20;

/// The capacity of the writer's queue. Additional statements fail immediately.
pub const WRITER_QUEUE_MAX: usize = 16_384;

/// The backoff after a rejected proposal. A partitioned leader rejects proposals immediately, so the writer
/// would otherwise spin.
pub const WRITER_BACKOFF: Duration = Duration::from_millis(5);

/// How often the writer checks for expired locks and statements.
pub const WRITER_TICK: Duration = Duration::from_millis(50);

/// The number of recent epochs retained to determine proposal outcomes.
pub const EPOCHS_MAX: usize = 64;

/// The maximum number of prepared but unpublished views.
pub const PREPARED_MAX: usize = ENTRIES_IN_FLIGHT_MAX + 2;

/// The number of entries whose fingerprints are kept, so that nodes can be compared. Under full load they
/// cover a few seconds.
pub const FINGERPRINTS_MAX: usize = 4_096;

/// How long to try to resolve an outcome before reporting it as unknown.
pub const RESOLVE_TIMEOUT: Duration = Duration::from_secs(10);

/// A statement waits this long for a leader to be known before it fails.
pub const LEADER_WAIT: Duration = Duration::from_secs(2);

/// The delay between read index requests while there is no leader.
pub const READ_RETRY_DELAY: Duration = Duration::from_millis(5);

/// The delay between attempts to reach the same leader.
pub const FORWARD_RETRY_DELAY: Duration = Duration::from_millis(25);

/// A read that is still running after this time moves from the serving thread to the pool.
pub const INLINE_READ_BUDGET: Duration = Duration::from_millis(1);

/// The maximum number of effects in one explicit transaction.
pub const TRANSACTION_EFFECTS_MAX: usize = 4_000_000;

/// Result rows up to this size need no reservation, so small writes avoid a contended counter.
pub const UNRESERVED_ROWS_BYTES: usize = 8 * 1024;

/// The history tail is sealed into a segment at this size. Until then each reader copies it.
pub const HISTORY_SEGMENT_BYTES_TARGET: usize = 16 * 1024;

/// The range of the size at which the history's buffer is written to a file.
pub const HISTORY_FILE_BYTES: RangeInclusive<usize> = 64 << 10..=4 << 20;

/// The apply loop waits for the disk once the records for this many files are waiting.
pub const HISTORY_BACKLOG_FILES_MAX: usize = 8;

/// Flushed records stay in memory up to this size, for readers that follow the newest transactions.
pub const HISTORY_CACHE_BYTES_MAX: usize = 256 << 10;

/// How long the last segment read from a file stays cached. Consumers page through a large transaction.
pub const HISTORY_LOADED_TTL: Duration = Duration::from_secs(3);

/// How many unarchived files a closed history keeps open.
pub const HISTORY_PINNED_FILES_MAX: usize = 64;

/// The delay after a failed write to the history's directory.
pub const HISTORY_RETRY_DELAY: Duration = Duration::from_secs(5);

/// The maximum size of a transaction's undo log and changes together.
pub const DESCRIPTION_BYTES_MAX: usize = 2 * TRANSACTION_BYTES_MAX;

/// How often to poll for index build completion.
pub const BUILD_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The writer tests at most this many changes against a read set itself.
pub const LIGHT_CHANGES_MAX: usize = 65_536;

/// Reads are validated on the pool at most this many times. If commits still outrun the history, the writer
/// does the last round.
pub const CHECKPOINT_ROUNDS_MAX: u32 = 4;

/// A transaction is rebased on the pool at most this many times before the writer applies it.
pub const REBASES_MAX: u32 = 16;

/// How often a paused build checks whether it fits in memory.
pub const MEMORY_POLL_INTERVAL: Duration = Duration::from_secs(1);
