//! Every level that derives from the memory limit. `docs/operations/memory.md` explains them to operators.

use crate::meter;

/// All sizes are in bytes. *Headroom* is what is left below the growth threshold.
#[derive(Clone, Copy, Debug)]
pub struct Thresholds {
    /// Above this usage, reservations fail.
    pub limit: u64,
    /// Above this usage, graphs may not grow.
    pub growth: u64,
    /// The growth threshold while deleted entities have not been replaced. Their memory is fragmented, so usage does
    /// not fall. The allocator reuses it for new data, so usage does not rise either.
    pub refill: u64,
    /// Above this usage, freed memory is returned before each measurement, and deletions are tracked.
    pub pressure: u64,
    /// How far overwrites may exceed the growth threshold in a database without a share.
    pub overwrite_allowance: u64,
    /// How far small graphs may exceed it on a shared node.
    pub small_graph_allowance: u64,
    /// How far a database that is loading may briefly take the node beyond the limit.
    pub load_allowance: u64,
    /// How far a database that was serving may end above the limit, because a restart leaves more allocator slack.
    pub restart_allowance: u64,
    /// Defragmentation pauses while old views keep this much of what it has copied.
    pub duplicates: u64,
    /// How much one of its passes may copy of the values that have several owners.
    pub forwarding: u64,
    /// The headroom that a restore or import leaves.
    pub seed_reserve: u64,
    /// Shares apply to at least this much, so that a tenant can still read and delete when the graphs are full.
    pub shared_min: u64,
    /// Below this headroom, transactions with old views are tracked.
    pub old_view_tracking: u64,
    /// Below this headroom, they are terminated if they may pin at least `old_views_min`.
    pub old_view_termination: u64,
    /// Below this headroom, even a single view is terminated, because it could make overwrites fail.
    pub old_views_min: u64,
    /// What all histories together may buffer.
    pub histories: u64,
    /// The limit for each kind of data that a database retains outside any session, such as plans and idempotency
    /// keys. It also replaces `histories` once the headroom is below `overwrite_allowance`.
    pub cache: u64,
}

impl Thresholds {
    pub fn new(limit: u64) -> Self {
        let percent = |percent| limit / 100 * percent;
        Self {
            limit,
            growth: percent(90),
            refill: percent(96),
            pressure: percent(70),
            overwrite_allowance: percent(2),
            small_graph_allowance: percent(6),
            load_allowance: percent(25),
            restart_allowance: percent(5).max(48 << 20),
            duplicates: percent(2),
            forwarding: percent(4),
            seed_reserve: percent(5),
            shared_min: percent(5),
            old_view_tracking: percent(40),
            old_view_termination: percent(10),
            old_views_min: percent(5),
            histories: limit / 16,
            cache: limit / 64,
        }
    }
}

/// Returns the memory limit of a node. A setting of 0 selects 80 % of the machine's or container's memory. The rest
/// covers transient copies, such as a large encoded transaction.
pub fn limit_bytes(configured: u64) -> u64 {
    match (configured, meter::memory_limits().into_iter().map(|limit| limit.bytes).min()) {
        (0, None) => u64::MAX,
        (0, Some(bytes)) => bytes / 100 * 80,
        (set, _) => set,
    }
}
