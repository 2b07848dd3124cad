//! Adds replication timings to a write's profile. The leader's `/log/INDEX` endpoint reports the same data.

use std::sync::Arc;

use samyama_graph::{Map, Value};
use samyama_raft::EntryTrace;

/// Returns the profile with one more argument at its root, `Consensus`. It contains the index and the term of
/// the log entry, and when the entry was
///
/// - on the disk of this node,
/// - on the disk of each follower that has acknowledged it,
/// - on the disks of a quorum,
/// - applied.
///
/// Times are in microseconds since the proposal. The write has completed and is therefore applied, so the
/// current time is used for any step not yet recorded.
pub(super) fn with_timeline(profile: Value, trace: &EntryTrace) -> Value {
    let Value::Map(root) = profile else { return profile };
    let now = trace.proposed.elapsed().as_micros() as u64;
    let us = |us: u64| Value::Integer(us as i64);
    let mut timings = Map::from([
        ("index", us(trace.index)),
        ("term", us(trace.term)),
        ("proposed_us", us(0)),
        ("on_quorum_us", us(trace.committed_us.unwrap_or(now))),
        ("applied_us", us(trace.applied_us.unwrap_or(now))),
    ]);
    if let Some(flushed) = trace.flushed_us {
        timings.insert(Arc::from("on_local_disk_us"), us(flushed));
    }
    let followers = trace.followers_us.iter().map(|(node, at)| (Arc::from(node.to_string()), us(*at)));
    timings.insert(Arc::from("on_disk_of_followers_us"), Map::from_pairs(followers).into());
    let mut root = Map::clone(&root);
    let mut arguments = match root.remove("args") {
        Some(Value::Map(arguments)) => Map::clone(&arguments),
        _ => Map::new(),
    };
    arguments.insert(Arc::from("Consensus"), timings.into());
    root.insert(Arc::from("args"), arguments.into());
    root.into()
}
