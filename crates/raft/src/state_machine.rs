//! The interface to the replicated state machine. It receives committed entries as bytes and returns one
//! result for each. It writes and reads snapshots as byte streams.

use std::any::Any;
use std::io;
use std::sync::Arc;

use bytes::Bytes;

use crate::disk::{Disk, DiskFile};
use crate::{Leadership, LogIndex};

/// A committed entry. `payload` is empty for entries that carry no proposal: a leader's first entry, and
/// membership entries.
#[derive(Clone, Debug)]
pub struct CommittedEntry {
    pub index: LogIndex,
    /// The leader (term, node) under which the entry was appended.
    pub leader: Leadership,
    pub payload: Bytes,
}

/// The result of applying one entry. It is the same on every node, and applying cannot fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Applied {
    Done,
    /// The fence rejected the entry, because it was computed by an earlier leader or depends on an entry that
    /// was rejected. The entry changed nothing.
    Fenced,
}

/// How far a member has come with the entries that it missed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CatchUpStage {
    Behind,
    /// A learner is up to date for the first time. The leader may promote it once the check has passed.
    Joined,
    CaughtUp,
}

/// A state that was decoded from a snapshot and is not installed yet.
pub type StagedState = Box<dyn Any + Send>;

/// A function that reads a snapshot and verifies it.
pub type Decode = fn(&mut dyn io::Read) -> io::Result<StagedState>;

/// Like [`Decode`], for a snapshot that will be installed. `OutOfMemory` means that it is intact, but too large.
pub type LoadSnapshot = Box<dyn FnOnce(&mut dyn io::Read) -> io::Result<StagedState> + Send>;

/// A function that indicates whether a proposal frees disk space once it is applied.
pub type FreesSpace = fn(&Bytes) -> bool;

/// A point-in-time view of the state, kept so that another thread can write it to a snapshot later. It is
/// cheap to create. `write` is called again if it fails. `InvalidData` means that the state cannot be
/// encoded, not that the disk failed.
pub trait SnapshotSource: Send + Sync {
    fn write(&self, out: &mut dyn io::Write) -> io::Result<()>;
}

/// Immutable files with the history before a snapshot. The leader sends those that a member lacks before the
/// snapshot itself. Only `open`, `receive` and `close` may block.
pub trait HistoryFiles: Send + Sync {
    fn list(&self) -> Vec<String>;
    /// Returns the name of a file that would have the content that is missing here, unless one is being received.
    fn lost(&self) -> Option<String>;
    /// Returns the files with any content of another member's file, newest first. Content that is not in a
    /// file yet is written to one soon, for the member's next request.
    fn offer(&self, name: &str) -> Vec<String>;

    /// Returns None if the file was deleted since it was listed.
    fn open(&self, name: &str) -> io::Result<Option<Arc<dyn DiskFile>>>;

    /// Stores a chunk and returns the offset of the next one: `total` if the file is durable or not needed.
    fn receive(&self, name: &str, offset: u64, total: u64, data: &[u8]) -> io::Result<u64>;

    /// Releases the directory, so that it can be removed or reopened.
    fn close(&self);
}

/// Returns the fingerprint of the state after one of the newest entries, or None if it is not known. Any thread may call it.
pub type Fingerprints = Box<dyn Fn(LogIndex) -> Option<u128> + Send + Sync>;

/// The replicated state machine. It must be deterministic: the same entries give the same state on every
/// node. The calls are made sequentially, in log order, but not all on the same thread.
pub trait StateMachine: Any + Send {
    /// Applies a batch of entries in order and returns one result per entry. Publishes one view, after the
    /// last entry.
    fn apply(&mut self, entries: Vec<CommittedEntry>) -> Vec<Applied>;

    /// Called before the state is rebuilt from the disk. There are no readers meanwhile, so it can be changed in
    /// place, and has to be published only afterwards.
    fn begin_recovery(&mut self) {}

    /// Completes and publishes the rebuilt state. It may block.
    ///
    /// # Errors
    /// The state does not fit in memory.
    fn finish_recovery(&mut self) -> io::Result<()> {
        Ok(())
    }

    /// Called before each batch, with whether it has entries that were committed without this member.
    fn set_catching_up(&mut self, _is_catching_up: bool) {}

    /// Called after a batch during recovery and catch-up, and after a snapshot was installed. It may block.
    ///
    /// # Errors
    /// The state does not fit in memory.
    fn check_memory(&mut self, _stage: CatchUpStage) -> io::Result<()> {
        Ok(())
    }

    /// Returns the cost of replaying the entries applied since the last call, as a log size in bytes. Short entries
    /// can take long to replay, for example if they update many indexes. Freed memory counts too, because a replay
    /// needs it again.
    fn take_replay_cost(&mut self) -> u64 {
        0
    }

    /// Returns whether applying these entries, and freeing what they replace, takes no more than a few milliseconds, however
    /// large the state is. Only then does it run on the thread that sends the heartbeats of all groups.
    fn is_quick(&self, _entries: &[CommittedEntry]) -> bool {
        false
    }

    /// Returns the predicate for proposals that are accepted even if the disk is full.
    fn frees_space(&self) -> FreesSpace {
        |_| false
    }

    /// Returns the function that verifies a payload before it is replicated, since it may have been cached for long.
    fn is_intact(&self) -> fn(&Bytes) -> bool {
        |_| true
    }

    /// Pins the current state. The caller takes the handle before `apply` and drops it after responding, so
    /// that proposers do not wait for replaced data to be freed.
    fn pin_state(&self) -> Option<Box<dyn Send>> {
        None
    }

    /// Returns whether the machine was created with a non-empty initial state for a new group.
    fn is_seeded(&self) -> bool {
        false
    }

    /// Returns the function with which the members of a group compare their states. None if they are not compared.
    fn fingerprints(&self) -> Option<Fingerprints> {
        None
    }

    /// Returns the current state for a snapshot. It must only clone handles, because it runs on the apply
    /// task.
    fn snapshot_source(&self) -> Box<dyn SnapshotSource>;

    /// Opens the history, if the machine keeps one. Called between loading the snapshot and replaying the log.
    fn open_history(&mut self, _disk: Arc<dyn Disk>) -> io::Result<Option<Arc<dyn HistoryFiles>>> {
        Ok(None)
    }

    /// Returns the function that reads and verifies a snapshot. That function runs outside the apply task and
    /// must not touch the current state.
    fn decode_snapshot(&self) -> LoadSnapshot {
        Box::new(self.check_snapshot())
    }

    /// Returns the function that verifies a snapshot that was written or received. Its result only goes to
    /// `is_missing_from`, so it should not build a large state.
    fn check_snapshot(&self) -> Decode;

    /// Returns whether a checked snapshot lacks a write that this state has, although it is not older.
    fn is_missing_from(&self, _checked: &StagedState) -> bool {
        false
    }

    /// Frees the memory of the current state, because a snapshot is about to be decoded. The next call is `install`.
    fn release(&mut self) {}

    /// Replaces the state with a decoded snapshot by swapping one pointer. `last` is the last log index that
    /// the snapshot covers, or None for an empty snapshot.
    fn install(&mut self, staged: StagedState, last: Option<LogIndex>);
}
