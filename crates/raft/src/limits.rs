//! Limits and timeouts of this crate.

use std::time::Duration;

/// Maximum size of the entries sent to a follower in one request, in bytes. A single entry may be larger.
pub(crate) const APPEND_BYTES_MAX: usize = 2 << 20;
/// Maximum size of a frame with log entries, in bytes. A single entry can be this large.
pub(crate) const ENTRIES_FRAME_BYTES_MAX: usize = 64 << 20;
/// Maximum size of a frame with a chunk of a snapshot, in bytes.
pub(crate) const SNAPSHOT_FRAME_BYTES_MAX: usize = SNAPSHOT_CHUNK_BYTES + SMALL_FRAME_BYTES_MAX;
/// Maximum size of every other frame, in bytes. These frames contain a few numbers, or a short message.
pub(crate) const SMALL_FRAME_BYTES_MAX: usize = 64 << 10;
/// The maximum number of terms by which a vote may be ahead of its receiver. At one election every 150 ms
/// this takes twenty years, so no correct node exceeds it. Without a limit, one vote could exhaust the term
/// space.
pub(crate) const TERMS_AHEAD_MAX: u64 = 1 << 32;
/// For this long, any member of an existing cluster can stop a node that has bootstrapped in its place. A running
/// member calls within seconds.
pub(crate) const BOOTSTRAP_PROBATION: Duration = Duration::from_secs(30);
/// How long a node remembers that another cluster's leader expects a different disk. That leader keeps calling, and a
/// cluster that an operator has just stopped must not count.
pub(crate) const DISPLACEMENT_TTL: Duration = Duration::from_secs(1);
/// Size of the chunks in which a snapshot is sent to a follower.
pub(crate) const SNAPSHOT_CHUNK_BYTES: usize = 1 << 20;
/// Maximum number of entries retained after a snapshot, so that a lagging follower can catch up from the log.
/// Each needs a few bytes of memory.
pub(crate) const CATCH_UP_ENTRIES_MAX: u64 = 2_000_000;
/// The size limit of those entries, in snapshot intervals.
pub(crate) const CATCH_UP_SNAPSHOT_INTERVALS: u64 = 4;
/// Maximum number of proposals that wait to be passed to openraft.
pub(crate) const PROPOSALS_QUEUED_MAX: usize = 8_192;
/// Maximum number of requests that wait for one connection to a peer.
pub(crate) const REQUESTS_QUEUED_MAX: usize = 1_024;
/// A learner that lags by more entries than this is not promoted. The new majority might depend on it, and
/// then nothing could be committed until it has caught up.
pub(crate) const PROMOTION_LAG_ENTRIES_MAX: u64 = 5_000;
/// Leadership is not transferred to a node that lags by more entries than this, because the node has only
/// half an election timeout to receive them.
pub(crate) const TRANSFER_LAG_ENTRIES_MAX: u64 = 1_000;
/// How long shutdown waits for the log to be flushed. After a timeout, the directory stays locked until the
/// process exits.
pub(crate) const LOG_CLOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Once all groups together use this multiple of `NodeConfig::log_memory_bytes_max`, each is limited to
/// 1/`LOG_MEMORY_DIVISOR` of that setting.
pub(crate) const LOG_MEMORY_FACTOR_MAX: usize = 4;
/// See `LOG_MEMORY_FACTOR_MAX`.
pub(crate) const LOG_MEMORY_DIVISOR: usize = 16;

/// How often an idle group polls for work that has no wakeup event.
pub(crate) const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(10);
