//! The log of a node, which all its Raft groups share.

use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use futures_util::FutureExt;
use tokio::sync::{Notify, oneshot};

use super::backend::{EntryReader, LogMetrics, RaftLogBackend, Recovered, Repair};
use super::format::LogRecord;
use super::group::{GroupState, Log};
use super::queue::{CommitMarks, FlushCallback, Queued, WriterLoop};
use super::recovery::{self, CorruptionError};
use super::segments::LogOptions;
use crate::GroupId;
use crate::disk::Disk;
use crate::threads::{Mutex, Sender, channel};

/// A handle to the log of a node. It is cheap to clone, and all clones belong to the same log.
#[derive(Clone)]
pub struct NodeLog {
    pub(super) shared: Arc<NodeShared>,
}

/// State shared by the logs of all groups.
#[derive(Default)]
pub(super) struct NodeShared {
    /// None for a log that is kept in memory only.
    queue: Option<Queue>,
    pub(super) marks: CommitMarks,
    /// The number of messages that were sent to the queue. It is incremented before a message is sent.
    pub(super) sent: AtomicU64,
    pub(super) metrics: Arc<LogMetrics>,
    /// None for a log that is kept in memory only.
    pub(super) reader: Option<Arc<dyn EntryReader>>,
    /// The state of each closed group. None marks an open group.
    groups: Mutex<BTreeMap<GroupId, Option<GroupState>>>,
    /// See [`LogOptions::memory_bytes_max`].
    pub(super) memory_bytes_max: usize,
    /// The payload bytes that all groups have in memory.
    pub(super) tail_bytes: AtomicUsize,
    /// Set when a read has met a corrupt record, until a scrub is started.
    pub(super) is_suspect: AtomicBool,
}

/// The channel to the writer.
struct Queue {
    sender: Sender<Queued>,
    /// Notified with every message, for a writer that runs as a task and must not block.
    wakeup: Arc<Notify>,
    /// Set by [`NodeLog::close`]. The writer then no longer waits for disk space.
    is_closing: Arc<AtomicBool>,
}

impl NodeShared {
    pub(super) fn groups(&self) -> Vec<GroupId> {
        self.groups.lock().keys().copied().collect()
    }

    /// Returns whether the log is kept in memory only.
    pub(super) fn is_in_memory(&self) -> bool {
        self.queue.is_none()
    }

    /// Submits records to the writer.
    ///
    /// # Errors
    /// When the writer has stopped. Then the callback is dropped, which reports an error too.
    pub(super) fn send(&self, queued: Queued) -> io::Result<()> {
        let Some(queue) = &self.queue else {
            if let Some(callback) = queued.callback {
                callback.notify(Ok(()));
            }
            return Ok(());
        };
        self.sent.fetch_add(1, Ordering::AcqRel);
        let sent = queue.sender.send(queued);
        queue.wakeup.notify_one();
        sent.map_err(|_| io::Error::other("the log writer has stopped: the node must stop"))
    }

    /// Keeps the state of a group whose log was closed, so that it can be reopened.
    pub(super) fn store_closed(&self, group: GroupId, state: GroupState) {
        self.groups.lock().insert(group, Some(state));
    }
}

/// Returns a callback, and a future that resolves with whether the records were written.
pub(super) fn flush_future() -> (FlushCallback, impl Future<Output = bool> + Send + 'static) {
    let (sender, done) = oneshot::channel();
    let callback = FlushCallback::new(move |outcome| {
        // The caller may have stopped waiting.
        let _ = sender.send(outcome.is_ok());
    });
    (callback, async move { done.await.unwrap_or(false) })
}

impl NodeLog {
    /// Creates a log that is kept in memory only. Nothing in it is durable.
    pub fn in_memory() -> NodeLog {
        NodeLog { shared: Arc::default() }
    }

    /// Opens the log in a directory and recovers its content. The caller must run the returned
    /// [`WriterLoop`]: on a thread, or as a task. The [`Repair`] describes the torn tail that was truncated,
    /// if there was one.
    ///
    /// # Errors
    /// [`CorruptionError`] if acknowledged data is missing or corrupt.
    pub fn open(
        disk: Arc<dyn Disk>,
        owner: [u8; 24],
        options: LogOptions,
    ) -> Result<(NodeLog, WriterLoop, Option<Repair>), CorruptionError> {
        let (mut recovered, segments) = recovery::open(disk, owner, options)?;
        let repair = recovered.repair.take();
        let (log, writer) = NodeLog::with_backend(recovered, Box::new(segments), options.memory_bytes_max);
        Ok((log, writer, repair))
    }

    /// Creates a log in any backend, from its recovered state. [`LogOptions::memory_bytes_max`] explains the
    /// last parameter.
    pub fn with_backend(
        recovered: Recovered,
        backend: Box<dyn RaftLogBackend>,
        memory_bytes_max: usize,
    ) -> (NodeLog, WriterLoop) {
        let groups = recovered.groups.into_iter().map(|(group, found)| (group, Some(GroupState::new(found))));
        let (sender, queue) = channel();
        let (wakeup, is_closing) = (Arc::new(Notify::new()), Arc::<AtomicBool>::default());
        let marks = CommitMarks::default();
        let handle = Queue { sender, wakeup: Arc::clone(&wakeup), is_closing: Arc::clone(&is_closing) };
        let shared = NodeShared {
            is_suspect: AtomicBool::new(false),
            queue: Some(handle),
            marks: Arc::clone(&marks),
            sent: AtomicU64::new(0),
            metrics: backend.metrics(),
            reader: Some(backend.reader()),
            groups: Mutex::new(groups.collect()),
            memory_bytes_max,
            tail_bytes: AtomicUsize::new(0),
        };
        (NodeLog { shared: Arc::new(shared) }, WriterLoop::new(backend, queue, wakeup, marks, is_closing))
    }

    /// Opens the log of a group. It is empty if the group is new.
    ///
    /// # Errors
    /// When the log of the group is already open.
    pub fn group(&self, group: GroupId) -> io::Result<Log> {
        match self.shared.groups.lock().insert(group, None) {
            None => Ok(Log::new(Arc::clone(&self.shared), group, GroupState::default())),
            Some(Some(state)) => Ok(Log::new(Arc::clone(&self.shared), group, state)),
            Some(None) => Err(io::Error::other(format!("the log of Raft group {group} is already open"))),
        }
    }

    /// Returns the size of a group's entries, or 0 if its log is open.
    pub(crate) fn closed_bytes(&self, group: GroupId) -> u64 {
        self.shared.groups.lock().get(&group).and_then(Option::as_ref).map_or(0, GroupState::bytes)
    }

    /// Returns the groups that have data in the log.
    pub fn groups(&self) -> Vec<GroupId> {
        self.shared.groups()
    }

    /// Deletes all log data of a group. Resolves when that is durable. The group can be reopened immediately,
    /// and is empty then.
    ///
    /// # Errors
    /// When the log of the group is open, or the writer has stopped.
    pub fn drop_group(
        &self,
        group: GroupId,
    ) -> io::Result<impl Future<Output = ()> + Send + 'static + use<>> {
        let mut groups = self.shared.groups.lock();
        let (callback, done) = flush_future();
        match groups.remove(&group) {
            Some(None) => {
                groups.insert(group, None);
                return Err(io::Error::other(format!("the log of Raft group {group} is open")));
            }
            Some(Some(_)) => {
                // A commit mark written after this record would resurrect the group.
                self.shared.marks.lock().remove(&group);
                let records = vec![LogRecord::DropGroup];
                self.shared.send(Queued { group, records, callback: Some(callback), is_last: false })?;
            }
            None => callback.notify(Ok(())),
        }
        Ok(done.map(drop))
    }

    /// Returns the reason to reject new writes (a full disk), if any.
    pub fn disk_full_reason(&self) -> Option<Arc<str>> {
        self.shared.metrics.disk_full_reason()
    }

    /// Makes a write fail if the disk is full, so that it cannot delay a shutdown.
    pub(crate) fn stop_waiting_for_space(&self) {
        if let Some(queue) = &self.shared.queue {
            queue.is_closing.store(true, Ordering::Release);
        }
    }

    /// Writes everything that was accepted before this call, and nothing after it. When the future resolves,
    /// another process or this one may open the directory, even if handles of this log still exist.
    pub fn close(&self) -> impl Future<Output = ()> + Send + 'static + use<> {
        let (callback, done) = flush_future();
        self.stop_waiting_for_space();
        let last =
            Queued { group: GroupId::SYSTEM, records: Vec::new(), callback: Some(callback), is_last: true };
        // If the writer has already ended, the callback is dropped with the message, and the future resolves
        // too.
        drop(self.shared.send(last));
        done.map(drop)
    }
}
