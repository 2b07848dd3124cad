//! The openraft configuration.

use openraft::{Config, SnapshotPolicy};

use crate::NodeConfig;

pub(crate) fn build(config: &NodeConfig) -> Result<Config, String> {
    let interval_ms = config.heartbeat_interval_ms;
    // The pause and an interval must together be well below the election timeout.
    let pause_ms_max = config.election_timeout_ms_min.saturating_sub(interval_ms + interval_ms / 2);
    Config {
        cluster_name: "samyama".into(),
        election_timeout_min: config.election_timeout_ms_min,
        election_timeout_max: config.election_timeout_ms_max,
        heartbeat_interval: interval_ms,
        // A follower that has just acknowledged a request with entries needs no heartbeat.
        heartbeat_min_interval: Some((interval_ms * 3 / 4).min(pause_ms_max)),
        max_payload_entries: 4096,
        max_append_entries: Some(4096),
        api_channel_size: Some(8192),
        // The watcher triggers snapshots and purges, because they also depend on bytes, which openraft does
        // not count.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        // The transport applies this time limit to each chunk of a snapshot. A peer acks each within
        // seconds, even while it installs the snapshot (`serve.rs`).
        install_snapshot_timeout: 60_000,
        // A node that was partitioned must not depose the leader when it returns.
        enable_pre_vote: Some(true),
        // A restarted leader would campaign without a pre-vote, and depose its successor.
        enable_leader_restore: Some(false),
        quorum_loss_probe_interval: None,
        // Retry delays for an unresponsive follower.
        backoff: Some("20ms 40ms 80ms ...300ms".into()),
        ..Config::default()
    }
    .validate()
    .map_err(|error| error.to_string())
}
