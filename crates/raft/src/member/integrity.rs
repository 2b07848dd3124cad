//! Verifies a member's files, and starts their repair.

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::AsyncRuntime;
use samyama_base::activity::Activity;
use samyama_base::panics::Fatal;

use super::Member;
use super::state::{MemberState, metrics};
use crate::disk::is_no_space;
use crate::identity::scrub_metadata;
use crate::log::Vote;
use crate::messages::{Request, Response};
use crate::network::Channel;
use crate::runtime::Runtime;
use crate::{Leadership, MemberId};

/// The time limit for each request of a repair.
const REPAIR_TIMEOUT: Duration = Duration::from_secs(10);

impl<T: Runtime> Member<T> {
    /// Reads and verifies the newest snapshot. If that fails, a new one is written from memory. Blocks, and
    /// calls `pace` for each read.
    pub fn scrub_snapshot(&self, pace: &mut dyn FnMut()) -> io::Result<()> {
        let MemberState { server, watched, idle, .. } = &*self.inner;
        let Some(store) = &server.snapshots else { return Ok(()) };
        let expected = metrics(&self.inner).snapshot.map(|id| id.index());
        match store.scrub(expected, server.check, pace) {
            Err(error) if is_no_space(&error) => Err(error),
            Err(error) if !watched.is_stopping.load(Ordering::Acquire) => {
                watched.is_snapshot_corrupt.store(true, Ordering::Relaxed);
                idle.woken.notify_one();
                Err(error)
            }
            _ => Ok(()),
        }
    }

    /// Verifies the log and the metadata, which all members on the node share. Blocks.
    pub fn scrub_shared_files(&self, pace: &mut dyn FnMut()) -> io::Result<()> {
        self.inner.cluster_membership.known_peers.restore_file()?;
        self.inner.health.disk.iter().try_for_each(|disk| scrub_metadata(&**disk))?;
        self.inner.log.scrub_all(pace)
    }

    /// Reports that the shared log is corrupt. A snapshot then saves what may only be intact in memory.
    pub fn report_corrupt_log(&self) {
        self.inner.watched.is_log_corrupt.store(true, Ordering::Relaxed);
        self.inner.idle.woken.notify_one();
    }

    /// Reports that the state in memory is corrupt. The replica is then reloaded from its files. For the
    /// system group, the node stops.
    pub fn report_corruption(&self, reason: String) {
        self.inner.report_corruption(reason);
    }

    /// Returns the activity whose steps are the batches that are applied.
    pub fn applying(&self) -> &Activity {
        &self.inner.watched.applying
    }

    /// See [`crate::HistoryFiles::lost`].
    pub(crate) fn lost_history(&self) -> Option<String> {
        self.inner.server.history.as_ref()?.lost()
    }

    /// Asks a peer for a history file. `attempt` selects the peer.
    pub(crate) async fn request_history(&self, name: String, attempt: usize) {
        let inner = &self.inner;
        let others = inner.cluster_membership.others();
        if let Some(node) = others.iter().nth(attempt % others.len().max(1)) {
            // It stays missing until it has arrived, so a later attempt retries a failure.
            drop(inner.call(*node, Channel::Read, &Request::History { name }, REPAIR_TIMEOUT).await);
        }
    }
}

impl<T: Runtime> MemberState<T> {
    /// Returns whether no entry should be kept for followers.
    pub(super) fn needs_full_purge(&self) -> bool {
        let first = self.log.bounds().0.map_or(0, |purged| purged.index + 1);
        first < self.network.unreadable_before.load(Ordering::Relaxed) || self.log.blocks_compaction()
    }

    pub(super) fn report_corruption(&self, reason: String) {
        self.watched.corruption.get_or_init(|| reason.clone());
        self.fail(Fatal::Internal(reason));
    }

    /// Handles [`Request::History`].
    pub(super) fn resend_history(self: &Arc<Self>, to: MemberId, name: &str) -> Response {
        let (Some(files), Ok(guard)) =
            (self.server.history.clone(), Arc::clone(&self.watched.resending).try_lock_owned())
        else {
            return Response::Rejected("this node cannot send history files now".into());
        };
        let (peer, names) = (self.network.client(to, Channel::Snapshot), files.offer(name));
        // The receiver ignores the term: a history has only committed transactions.
        let vote = Vote { leader: Leadership { term: 0, node: self.id }, committed: false };
        drop(T::Rt::spawn(async move {
            if let Err(error) = peer.send_history(&files, names, vote, REPAIR_TIMEOUT).await {
                tracing::warn!("could not resend history files to node {to}: {error}");
            }
            drop(guard);
        }));
        Response::Accepted
    }
}
