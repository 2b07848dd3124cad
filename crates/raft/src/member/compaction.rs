//! Compacts a group's files before an embedded database closes. A short-lived process would otherwise never finish
//! a snapshot, and each one would replay the log of all its predecessors.

use std::io;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::AsyncRuntime;

use super::Member;
use super::state::metrics;
use crate::runtime::Runtime;

/// A smaller gain is not worth a snapshot.
const GAIN_BYTES_MIN: u64 = 256 << 10;
const POLL_INTERVAL: Duration = Duration::from_millis(5);

impl<T: Runtime> Member<T> {
    /// Takes a snapshot if the log has grown or the state has shrunk enough, and deletes what the newest snapshot
    /// supersedes. `state_bytes` estimates the state's size from above. Does nothing in a group with other members.
    ///
    /// # Errors
    /// The snapshot failed or the member has stopped. The log then still has every write.
    pub async fn compact(&self, state_bytes: u64) -> io::Result<()> {
        let inner = &self.inner;
        let is_alone = self.status().members.len() == 1;
        let Some(store) = inner.server.snapshots.as_ref().filter(|_| is_alone) else { return Ok(()) };
        let snapshot = || metrics(inner).snapshot.map_or(0, |id| id.index());
        let applied = *inner.watched.applied.borrow();
        let new_bytes = inner.log.status().bytes.saturating_sub(inner.log.bytes_up_to(snapshot()));
        let gain_bytes = new_bytes.max(inner.watched.replay_cost.load(Ordering::Relaxed))
            + store.newest_bytes().saturating_sub(state_bytes);
        let is_due = gain_bytes >= GAIN_BYTES_MIN.max(inner.snapshot_threshold_bytes());
        let mut triggered_after = None;
        while is_due
            && let newest = snapshot()
            && newest < applied
        {
            if store.is_failing() {
                return Err(io::Error::other("the snapshot failed"));
            }
            // openraft ignores a trigger while it builds an earlier snapshot.
            if triggered_after.replace(newest) != Some(newest) {
                self.trigger_snapshot().await?;
            }
            T::Rt::sleep(POLL_INTERVAL).await;
            inner.raft.with_raft_state(|_| ()).await.map_err(io::Error::other)?;
        }
        let snapshot = snapshot();
        if is_due || inner.log.bytes_up_to(snapshot) >= GAIN_BYTES_MIN {
            while inner.log.bounds().0.map_or(0, |purged| purged.index) < snapshot {
                inner.raft.trigger().purge_log(snapshot).await.map_err(io::Error::other)?;
                T::Rt::sleep(POLL_INTERVAL).await;
            }
            store.remove_before(snapshot)?;
        }
        Ok(())
    }
}
