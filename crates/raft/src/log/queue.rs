//! The writer loop between the logs of all groups and their backend. It takes everything that has queued,
//! passes it to the backend with one call, and then calls the callbacks in order. This lets groups share a
//! flush.
//!
//! There is no timer: a batch forms while the previous one is being flushed. Commit marks are written with
//! the next batch and cause no flush of their own. In a cluster [`WriterLoop::run`] has a thread. A
//! standalone node, and a simulation, use [`WriterLoop::run_as_task`].

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, TryRecvError};
use std::time::Duration;

use openraft::AsyncRuntime;
use samyama_base::failpoints::{self, Failpoint};
use tokio::sync::Notify;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

use super::backend::{RaftLogBackend, WriteError};
use super::format::LogRecord;
use super::types::LogId;
use crate::GroupId;
use crate::threads::{self, Mutex, Receiver};

/// A batch that has this many payload bytes takes no further messages.
const BATCH_BYTES_MAX: usize = 8 << 20;
/// A commit mark is written at most this long after the last batch.
const COMMIT_MARK_DELAY: Duration = Duration::from_millis(100);
/// How often to retry a batch, or recheck free space, while the disk is full.
const SPACE_RETRY: Duration = Duration::from_millis(250);
/// How often an idle writer checks whether the disk is full.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// A permanent log failure, with its cause.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct LogError(pub Arc<str>);

type FlushNotification = Box<dyn FnOnce(Result<(), LogError>) + Send>;

/// A callback that is called once to report whether its records are durable. If it is dropped without a call,
/// it reports an error, because a lost callback would silently block every later commit.
pub struct FlushCallback(Option<FlushNotification>);

impl FlushCallback {
    pub fn new(notify: impl FnOnce(Result<(), LogError>) + Send + 'static) -> Self {
        FlushCallback(Some(Box::new(notify)))
    }

    pub(super) fn notify(mut self, outcome: Result<(), LogError>) {
        if let Some(notify) = self.0.take() {
            notify(outcome);
        }
    }
}

impl Drop for FlushCallback {
    fn drop(&mut self) {
        if let Some(notify) = self.0.take() {
            notify(Err(LogError("the log writer has exited".into())));
        }
    }
}

/// The callbacks of a batch that was written, or has failed.
pub(crate) struct Flushed {
    callbacks: Vec<FlushCallback>,
    outcome: Result<(), LogError>,
}

impl Flushed {
    /// Calls the callbacks in order.
    pub(crate) fn notify(self) {
        for callback in self.callbacks {
            callback.notify(self.outcome.clone());
        }
    }
}

/// One message to the writer.
pub(super) struct Queued {
    pub(super) group: GroupId,
    pub(super) records: Vec<LogRecord>,
    pub(super) callback: Option<FlushCallback>,
    /// True for the last message. The writer writes nothing after it, even if handles of logs still exist.
    pub(super) is_last: bool,
}

/// The newest commit mark of a group that is not on disk. It is written only after all messages that were
/// sent before it. Otherwise the mark could precede the entry that it names. Recovery would then report
/// corruption, or would regard another entry with the same index as committed.
#[derive(Clone, Copy, Debug)]
pub(super) struct CommitMark {
    pub(super) id: LogId,
    /// The number of messages of all groups that were sent before it.
    pub(super) sent_before: u64,
}

/// The commit marks that are not on disk.
pub(super) type CommitMarks = Arc<Mutex<BTreeMap<GroupId, CommitMark>>>;

/// Records that go to the backend with one call, and their callbacks.
#[derive(Default)]
struct QueuedBatch {
    records: Vec<(GroupId, LogRecord)>,
    callbacks: Vec<FlushCallback>,
}

/// The result of [`WriterLoop::step`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteProgress {
    /// A batch was written.
    Wrote,
    /// There was nothing to write, or no space for it.
    Idle,
    /// The log was closed or dropped, and there is nothing left to do.
    Ended,
}

/// Takes messages from the queue and writes their records to the backend.
pub struct WriterLoop {
    backend: Box<dyn RaftLogBackend>,
    queue: Receiver<Queued>,
    /// Notified with every message, for a writer that runs as a task and must not block.
    wakeup: Arc<Notify>,
    marks: CommitMarks,
    /// A batch for which there was no space. It is written before anything else.
    deferred: Option<QueuedBatch>,
    /// Whether the last message was taken.
    is_closed: bool,
    /// Set when the log is being closed. A batch without space then fails instead of waiting.
    is_closing: Arc<AtomicBool>,
    /// The fatal error, which every later callback receives.
    failed: Option<LogError>,
    /// See [`WriterLoop::delegate_callbacks`].
    flushed: Option<UnboundedSender<Flushed>>,
}

impl WriterLoop {
    pub(super) fn new(
        backend: Box<dyn RaftLogBackend>,
        queue: Receiver<Queued>,
        wakeup: Arc<Notify>,
        marks: CommitMarks,
        is_closing: Arc<AtomicBool>,
    ) -> Self {
        let (deferred, is_closed, failed) = (None, false, None);
        WriterLoop { backend, queue, wakeup, marks, deferred, is_closed, is_closing, failed, flushed: None }
    }

    /// Delegates callbacks to the receiver. Each callback wakes a task, which costs a system call from the
    /// writer's thread and none from the thread of the tasks.
    pub(crate) fn delegate_callbacks(&mut self) -> UnboundedReceiver<Flushed> {
        let (sender, receiver) = unbounded_channel();
        self.flushed = Some(sender);
        receiver
    }

    /// Lets the backend start the threads that prepare its files. A simulation has none.
    pub(crate) fn start_helpers(&mut self) {
        self.backend.begin();
    }

    /// Runs until the log is closed or dropped. This blocks and needs its own thread.
    pub(crate) fn run(mut self) {
        let mut timeout = COMMIT_MARK_DELAY;
        while !self.is_closed || self.deferred.is_some() {
            if let Some(deferred) = self.deferred.take() {
                threads::sleep(SPACE_RETRY);
                self.write(deferred);
                continue;
            }
            match self.queue.recv_timeout(timeout) {
                Ok(first) => {
                    self.write_batch(Some(first));
                    timeout = COMMIT_MARK_DELAY;
                }
                Err(RecvTimeoutError::Timeout) => {
                    self.write_mark();
                    timeout = self.idle_timeout();
                }
                Err(RecvTimeoutError::Disconnected) => {
                    self.write_batch(None);
                    return self.backend.end();
                }
            }
        }
    }

    /// Starts the helpers, and runs on its own thread.
    #[cfg(test)]
    pub(crate) fn spawn(mut self) -> threads::JoinHandle<()> {
        self.start_helpers();
        threads::spawn_thread("samyama-log", move || self.run()).unwrap_or_else(|error| panic!("{error}"))
    }

    /// Runs as a task, whose thread is blocked during each flush. Awaits `should_continue` before each batch;
    /// messages queued meanwhile join the batch. Returns the writer if `should_continue` returns false, and
    /// None when the log is closed or dropped.
    pub async fn run_as_task<Rt: AsyncRuntime, F: Future<Output = bool>>(
        mut self,
        should_continue: impl Fn() -> F,
    ) -> Option<Self> {
        let mut timeout = COMMIT_MARK_DELAY;
        loop {
            if Rt::timeout(timeout, self.wakeup.notified()).await.is_err() {
                self.write_mark();
                timeout = self.idle_timeout();
            }
            loop {
                if !should_continue().await {
                    return Some(self);
                }
                match self.step() {
                    WriteProgress::Wrote => timeout = COMMIT_MARK_DELAY,
                    WriteProgress::Idle if self.deferred.is_some() => {
                        timeout = SPACE_RETRY;
                        break;
                    }
                    WriteProgress::Idle => break,
                    WriteProgress::Ended => return None,
                }
            }
        }
    }

    /// Writes the queued messages as one batch, without waiting.
    pub fn step(&mut self) -> WriteProgress {
        if let Some(deferred) = self.deferred.take() {
            self.write(deferred);
            return if self.deferred.is_none() { WriteProgress::Wrote } else { WriteProgress::Idle };
        }
        if self.is_closed {
            return WriteProgress::Ended;
        }
        match self.queue.try_recv() {
            Ok(first) => {
                self.write_batch(Some(first));
                if self.deferred.is_none() { WriteProgress::Wrote } else { WriteProgress::Idle }
            }
            Err(TryRecvError::Empty) => WriteProgress::Idle,
            Err(TryRecvError::Disconnected) => {
                self.write_batch(None);
                WriteProgress::Ended
            }
        }
    }

    /// Writes the newest commit marks and checks the free disk space. The writer calls this
    /// when nothing has queued for [`COMMIT_MARK_DELAY`].
    pub(super) fn write_mark(&mut self) {
        self.check_space();
        if self.deferred.is_none() && !self.is_closed {
            self.write_batch(None);
        }
    }

    /// Returns how long an idle writer sleeps between polls.
    fn idle_timeout(&self) -> Duration {
        if self.backend.metrics().disk_full_reason().is_some() { SPACE_RETRY } else { POLL_INTERVAL }
    }

    fn check_space(&mut self) {
        if self.failed.is_none()
            && let Err(WriteError::Failed(reason)) = self.backend.idle()
        {
            self.fail(&reason);
        }
    }

    /// Writes `first` and the messages queued after it as one batch, with the commit marks that are due.
    fn write_batch(&mut self, first: Option<Queued>) {
        let (mut batch, mut bytes) = (QueuedBatch::default(), 0);
        let mut next = first;
        while let Some(queued) = next {
            self.backend.metrics().received.fetch_add(1, Ordering::Relaxed);
            for record in &queued.records {
                if let LogRecord::Entry(entry) = record {
                    bytes += entry.payload.len();
                }
            }
            batch.records.extend(queued.records.into_iter().map(|record| (queued.group, record)));
            batch.callbacks.extend(queued.callback);
            self.is_closed |= queued.is_last;
            next = if bytes < BATCH_BYTES_MAX && !self.is_closed { self.queue.try_recv().ok() } else { None };
        }
        self.marks.lock().retain(|group, mark| {
            let is_early = self.backend.metrics().received.load(Ordering::Relaxed) < mark.sent_before;
            if !is_early {
                batch.records.push((*group, LogRecord::Committed(mark.id)));
            }
            is_early
        });
        if !batch.records.is_empty() || !batch.callbacks.is_empty() {
            self.write(batch);
        }
    }

    fn write(&mut self, batch: QueuedBatch) {
        failpoints::hit(Failpoint::Log);
        if self.failed.is_none() {
            match self.backend.metrics().time_write(|| self.backend.write(&batch.records)) {
                Ok(()) => {}
                Err(WriteError::NoSpace(reason)) if self.is_closing.load(Ordering::Acquire) => {
                    self.fail(&reason)
                }
                Err(WriteError::NoSpace(_)) => {
                    // None of the batch was written, and no later batch may be written before it.
                    self.deferred = Some(batch);
                    return;
                }
                Err(WriteError::Failed(reason)) => self.fail(&reason),
            }
        }
        if self.is_closed {
            if self.failed.is_none()
                && let Err(WriteError::NoSpace(reason) | WriteError::Failed(reason)) = self.backend.shrink()
            {
                tracing::warn!("could not shrink the log: {reason}");
            }
            self.backend.end();
        }
        let flushed =
            Flushed { callbacks: batch.callbacks, outcome: self.failed.clone().map_or(Ok(()), Err) };
        match &self.flushed {
            Some(sender) if !flushed.callbacks.is_empty() => {
                sender.send(flushed).unwrap_or_else(|unsent| unsent.0.notify());
            }
            _ => flushed.notify(),
        }
    }

    fn fail(&mut self, reason: &str) {
        tracing::error!("{reason}");
        self.failed = Some(LogError(reason.into()));
        self.backend.metrics().record_failure();
    }
}
