//! Adapts the log to openraft's storage traits.
//!
//! openraft's core task runs this code. Nothing in it blocks, except that `save_vote` has to wait for the
//! disk, and until this node's promise not to vote has expired ([`crate::lease`]).

use std::fmt::Debug;
use std::io;
use std::marker::PhantomData;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, TryStreamExt, stream};
use openraft::AsyncRuntime;
use openraft::entry::EntryPayload;
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{OptionalSend, RaftLogReader};
use samyama_base::failpoints::{self, Failpoint};

use super::convert::*;
use super::types::*;
use crate::disk::is_corruption;
use crate::entry_trace::EntryTraces;
use crate::lease::Leases;
use crate::limits::APPEND_BYTES_MAX;
use crate::log::{FlushCallback, Log};
use crate::membership::ClusterMembership;
use crate::runtime::offloaded;

const UNREADABLE_RETRY: Duration = Duration::from_millis(250);

/// Implements both openraft's log storage and its log reader. All clones use the same log.
#[derive(Clone)]
pub(crate) struct LogStore<T> {
    pub(crate) log: Log,
    pub(crate) traces: Arc<EntryTraces>,
    pub(crate) cluster_membership: Arc<ClusterMembership>,
    pub(crate) leases: Arc<Leases>,
    /// See [`crate::StateMachine::is_intact`].
    pub(crate) is_intact: fn(&Bytes) -> bool,
    /// A follower that needs an entry before this index gets a snapshot, because a read has failed.
    pub(crate) unreadable_before: Arc<AtomicU64>,
    /// Set if this replica cannot read its own entries, because openraft does not keep the kind of an error.
    pub(crate) corruption: Arc<OnceLock<String>>,
    pub(crate) runtime: PhantomData<T>,
}

impl<T: Runtime> LogStore<T> {
    /// Reads entries that this replica itself needs.
    async fn read_required(&self, range: Range<u64>, bytes_max: usize) -> io::Result<Vec<OEntry<T>>> {
        self.read(range, bytes_max).await.inspect_err(|error| {
            if is_corruption(error) {
                self.corruption.get_or_init(|| format!("its log is corrupt: {error}"));
            }
        })
    }

    /// Returns the entries of the range that the log holds, up to about `bytes_max` bytes. Old ones are read
    /// from disk on another thread.
    async fn read(&self, range: Range<u64>, bytes_max: usize) -> io::Result<Vec<OEntry<T>>> {
        let mut read = self.log.begin_read(range, bytes_max);
        while let Some(part) = read.next_part() {
            let entries = offloaded::<T, _>(move || part.run()).await?;
            if entries.as_ref().is_err_and(is_corruption) {
                self.log.mark_suspect();
            }
            read.add(entries?)?;
        }
        read.finish().into_iter().map(to_openraft_entry::<T>).collect()
    }
}

fn to_range(range: &impl RangeBounds<u64>) -> Range<u64> {
    let start = match range.start_bound() {
        Bound::Included(index) => *index,
        Bound::Excluded(index) => index + 1,
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(index) => index + 1,
        Bound::Excluded(index) => *index,
        Bound::Unbounded => u64::MAX,
    };
    start..end.max(start)
}

impl<T: Runtime> RaftLogReader<Cfg<T>> for LogStore<T> {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<OEntry<T>>, io::Error> {
        self.read_required(to_range(&range), usize::MAX).await
    }

    async fn read_vote(&mut self) -> Result<Option<OVote<T>>, io::Error> {
        Ok(self.log.vote().map(to_openraft_vote::<T>))
    }

    /// Reads entries for a follower. An error would stop this node, although its state has the committed ones.
    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<OEntry<T>>, io::Error> {
        let is_corrupt = |entry: &OEntry<T>| match &entry.payload {
            EntryPayload::Normal(payload) => !(self.is_intact)(&payload.0),
            _ => false,
        };
        let error = match self.read(start..end, APPEND_BYTES_MAX).await {
            Ok(entries) if !entries.iter().any(is_corrupt) => return Ok(entries),
            Ok(_) => io::Error::other("a cached log entry is corrupt"),
            Err(error) => error,
        };
        if self.log.committed().is_none_or(|id| id.index < start) {
            return Err(error);
        }
        if self.unreadable_before.fetch_max(start + 1, Ordering::Relaxed) <= start {
            tracing::error!("could not read the entries from {start}; sending a snapshot instead: {error}");
        }
        T::Rt::sleep(UNREADABLE_RETRY).await;
        Ok(Vec::new())
    }

    /// Reads the entries for the state machine. After startup there may be more than fit into memory, so they
    /// are read in chunks.
    async fn entries_stream<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = io::Result<OEntry<T>>> + OptionalSend {
        let store = self.clone();
        let chunks = stream::try_unfold(to_range(&range), move |range| {
            let store = store.clone();
            async move {
                let entries = store.read_required(range.clone(), APPEND_BYTES_MAX).await?;
                let next = entries.last().map(|last| last.log_id.index() + 1..range.end);
                Ok::<_, io::Error>(next.map(|next| (stream::iter(entries.into_iter().map(Ok)), next)))
            }
        });
        chunks.try_flatten()
    }
}

impl<T: Runtime> RaftLogStorage<Cfg<T>> for LogStore<T> {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<Cfg<T>>, io::Error> {
        let (purged, last) = self.log.bounds();
        Ok(LogState {
            last_purged_log_id: purged.map(to_openraft_log_id::<T>),
            last_log_id: last.map(to_openraft_log_id::<T>),
        })
    }

    async fn get_log_reader(&mut self) -> Self::LogReader {
        self.clone()
    }

    async fn save_vote(&mut self, new: &OVote<T>) -> Result<(), io::Error> {
        self.leases.lease.record_vote(vote::<T>(new).leader);
        // A committed vote belongs to a leader that was elected already.
        if !new.committed {
            self.leases.promises.wait_to_vote::<T>().await;
        }
        let (sender, receiver) = tokio::sync::oneshot::channel();
        let callback = FlushCallback::new(move |outcome| drop(sender.send(outcome)));
        self.log.save_vote(vote::<T>(new), callback)?;
        match receiver.await {
            Ok(outcome) => outcome.map_err(io::Error::other),
            Err(_) => Err(io::Error::other("the log writer has stopped")),
        }
    }

    async fn save_committed(&mut self, committed: Option<OLogId<T>>) -> Result<(), io::Error> {
        if let Some(committed) = committed {
            self.traces.record_committed(committed.index());
            self.log.save_committed(log_id::<T>(&committed));
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<OLogId<T>>, io::Error> {
        Ok(self.log.committed().map(to_openraft_log_id::<T>))
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Cfg<T>>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = OEntry<T>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        failpoints::hit(Failpoint::Consensus);
        let convert = |entry: OEntry<T>| {
            if let EntryPayload::Membership(membership) = &entry.payload {
                self.cluster_membership.record_known(membership);
                self.leases.lease.record_membership(log_id::<T>(&entry.log_id));
            }
            log_entry::<T>(entry)
        };
        let entries: Vec<_> = entries.into_iter().map(convert).collect();
        let bounds = entries.first().zip(entries.last()).map(|(first, last)| (first.id, last.id));
        if let Some((first, last)) = bounds {
            self.traces.record_appended(first.index, last.index, last.leader.term);
        }
        let traces = Arc::clone(&self.traces);
        let callback = FlushCallback::new(move |outcome| {
            if let (Some((_, last)), Ok(())) = (bounds, &outcome) {
                traces.record_flushed(last.index);
            }
            callback.io_completed(outcome.map_err(io::Error::other));
        });
        self.log.append(entries, callback)
    }

    async fn truncate_after(&mut self, last: Option<OLogId<T>>) -> Result<(), io::Error> {
        self.log.truncate_after(last.as_ref().map(log_id::<T>))
    }

    async fn purge(&mut self, up_to: OLogId<T>) -> Result<(), io::Error> {
        let cached = self.log.purge(log_id::<T>(&up_to))?;
        T::run_on_pool(Box::new(move || drop(cached)));
        Ok(())
    }
}
