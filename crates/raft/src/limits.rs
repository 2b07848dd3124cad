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
/// A vote may be this many terms beyond the term of the node that receives it. With an election every 150
/// milliseconds, a cluster would need twenty years for so many terms, so no honest node is further ahead. A
/// single vote with the highest possible term would leave no term for any later election.
pub(crate) const TERMS_AHEAD_MAX: u64 = 1 << 32;
/// Size of the chunks in which a snapshot is sent to a follower.
pub(crate) const SNAPSHOT_CHUNK_BYTES: usize = 1 << 20;
/// Maximum number of entries that stay in the log although a snapshot covers them. A follower that was away
/// catches up from them and needs no snapshot. Each needs a few bytes of memory.
pub(crate) const ENTRIES_KEPT_MAX: u64 = 2_000_000;
/// These entries take at most as much space as the log grows between this many snapshots.
pub(crate) const SNAPSHOT_INTERVALS_KEPT: u64 = 4;
/// Maximum number of proposals that wait to be passed to openraft.
pub(crate) const PROPOSALS_QUEUED_MAX: usize = 8_192;
/// Maximum number of requests that wait for one connection to a peer.
pub(crate) const REQUESTS_QUEUED_MAX: usize = 1_024;
/// A learner that lacks more entries than this is not made a voter. The new majority might depend on it, and
/// then nothing could be committed until it has caught up.
pub(crate) const PROMOTION_LAG_ENTRIES_MAX: u64 = 5_000;
/// Leadership is not transferred to a node that lacks more entries than this, because the node has only half
/// an election timeout to receive them.
pub(crate) const HANDOVER_LAG_ENTRIES_MAX: u64 = 1_000;
/// How long a node that stops waits until its log is written. If that takes longer, the directory stays
/// locked until the process ends.
pub(crate) const LOG_CLOSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Once all groups together use this multiple of `NodeConfig::log_memory_bytes_max`, each is limited to
/// 1/`LOG_MEMORY_SHARE` of that setting.
pub(crate) const LOG_MEMORIES_MAX: usize = 4;
/// See `LOG_MEMORIES_MAX`.
pub(crate) const LOG_MEMORY_SHARE: usize = 16;

/// How often an idle group polls for work that has no wakeup event.
pub(crate) const IDLE_POLL_INTERVAL: Duration = Duration::from_secs(10);
