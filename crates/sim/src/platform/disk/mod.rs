//! Simulates a disk that can lose everything that was not synced.
//!
//! Each file has two images: the content that a program reads, and the content that is durable. They may
//! differ in the 512-byte blocks that were written since the last sync. Names of files are treated in the
//! same way: a directory has the names that a program sees, and those that are durable.
//!
//! A crash of the process loses nothing. A power failure keeps only some of the blocks and directory
//! operations that were not synced. So a write may be torn at any block, and files may appear without content
//! or not at all. A single block is written atomically.
//!
//! Faults can be injected: an error at the nth call of a kind, a full disk, a crash *inside* the nth call,
//! and a disk that hangs. A disk can also silently drop syncs, to verify that the checks detect it.

mod directory;
mod image;
mod view;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use samyama_raft::MemberId;
use samyama_raft::disk::Disk;

use self::directory::{Directory, File, Inode};
use self::image::BLOCK;
use self::view::{CallOutcome, View};
use super::process::SimProcess;
use super::time::{now, sleep, sleep_until};
use crate::world::World;

/// The kinds of calls that can be made to fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Call {
    Read,
    Write,
    Sync,
    /// Calls that open, rename or remove a file.
    Metadata,
}

/// Which syncs a disk silently drops.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DiskDefect {
    #[default]
    None,
    /// One in this many syncs does nothing.
    Syncs(u64),
    /// A write that begins with a vote is not synced.
    Votes,
}

/// Which directory operations survive a power failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetadataOrder {
    /// A prefix, as on a journaling file system.
    Journal,
    /// Any subset.
    Any,
}

#[derive(Default)]
struct DiskFaults {
    /// The kind of call that is going to fail, and the number of such calls until then.
    fail: Option<(Call, u64)>,
    /// The number of calls until the node crashes inside one.
    crash_in: Option<u64>,
    is_full: bool,
    /// Whether all calls fail, because the node has crashed inside a call.
    is_frozen: bool,
    hangs_until: Option<Instant>,
    /// Whether a call has failed since the node started.
    has_failed: bool,
}

#[derive(Default)]
struct DriveState {
    directories: BTreeMap<&'static str, Directory>,
    faults: DiskFaults,
}

/// The disk of one node. It persists across restarts.
pub struct Drive {
    node: MemberId,
    world: Arc<World>,
    /// The mean time that the log's writer waits before it writes.
    pub latency: Duration,
    defect: DiskDefect,
    order: MetadataOrder,
    content: Mutex<DriveState>,
}

impl Drive {
    pub fn new(
        node: MemberId,
        world: Arc<World>,
        latency: Duration,
        defect: DiskDefect,
        order: MetadataOrder,
    ) -> Arc<Drive> {
        Arc::new(Drive { node, world, latency, defect, order, content: Mutex::default() })
    }

    /// Waits for the write latency, and for any hang to end.
    pub async fn wait(&self) {
        sleep(self.world.delay(self.latency)).await;
        loop {
            let until = self.content.lock().faults.hangs_until;
            match until.filter(|until| *until > now()) {
                Some(until) => sleep_until(until).await,
                None => return,
            }
        }
    }

    pub fn hang(&self, duration: Duration) {
        self.content.lock().faults.hangs_until = Some(now() + duration);
    }

    pub fn fail_at(&self, call: Call, nth: u64) {
        self.content.lock().faults.fail = Some((call, nth));
    }

    pub fn crash_at(&self, nth: u64) {
        self.content.lock().faults.crash_in = Some(nth);
    }

    pub fn set_full(&self, is_full: bool) {
        self.content.lock().faults.is_full = is_full;
    }

    /// Clears all active and scheduled faults.
    pub fn heal(&self) {
        let faults = &mut self.content.lock().faults;
        // The node may not have handled an earlier failure yet.
        *faults = DiskFaults { has_failed: faults.has_failed, ..DiskFaults::default() };
    }

    /// Returns whether the disk is full, in which case a call that needs more space must fail.
    fn is_full(&self) -> bool {
        let faults = &mut self.content.lock().faults;
        if faults.is_full {
            faults.has_failed = true;
            self.world.count("writes to a full disk");
        }
        faults.is_full
    }

    /// Simulates a power failure, which loses some of the unsynced data.
    pub fn lose_power(&self) {
        self.unfreeze();
        let mut content = self.content.lock();
        for (name, directory) in &mut content.directories {
            let surviving = match self.order {
                MetadataOrder::Journal => self.world.random_range(0, directory.pending.len() as u64) as usize,
                MetadataOrder::Any => directory.pending.len(),
            };
            let pending = std::mem::take(&mut directory.pending);
            let lost = pending.len();
            for change in pending.iter().take(surviving) {
                if self.order == MetadataOrder::Journal || self.world.chance(0.5) {
                    Directory::apply(&mut directory.durable, change);
                }
            }
            directory.visible = directory.durable.clone();
            let files: Vec<(String, File)> =
                directory.visible.iter().map(|(name, file)| (name.clone(), Arc::clone(file))).collect();
            let mut torn = 0;
            for (_, file) in files {
                torn += self.tear(&mut file.lock());
            }
            self.world.trace(|| {
                format!(
                    "disk {} {name}: {lost} directory operations, {torn} blocks were not synced",
                    self.node
                )
            });
            self.world.count_many("unsynced blocks at power loss", torn as u64);
        }
    }

    /// Persists a random subset of the unsynced blocks. Returns how many blocks were unsynced.
    fn tear(&self, inode: &mut Inode) -> usize {
        let pending = std::mem::take(&mut inode.pending);
        let unsynced = pending.len();
        // The surviving blocks are none, all, a prefix, or a random subset.
        let mode = self.world.random_range(0, 3);
        let point = self.world.random_range(0, unsynced as u64) as usize;
        let mut len = inode.durable.len;
        for (position, number) in pending.into_iter().enumerate() {
            let survives = match mode {
                0 => false,
                1 => true,
                2 => position < point,
                _ => self.world.chance(0.5),
            };
            if survives {
                inode.durable.set_block(number, inode.visible.block(number));
                len = len.max(((number + 1) * BLOCK).min(inode.visible.len));
            }
        }
        // The length of the file is written independently of the blocks.
        inode.durable.len = self.world.random_range(len, inode.visible.len);
        inode.visible = inode.durable.clone();
        unsynced
    }

    /// Lets a new process use the disk after the last one has crashed inside a call.
    pub fn unfreeze(&self) {
        let faults = &mut self.content.lock().faults;
        faults.is_frozen = false;
        faults.crash_in = None;
        faults.has_failed = false;
    }

    /// Returns whether a call has failed in the current process. That is a valid reason for the node to stop.
    pub fn has_failed(&self) -> bool {
        self.content.lock().faults.has_failed
    }

    /// Returns a copy that contains only what was synced.
    pub fn durable_copy(&self) -> Arc<Drive> {
        let copy = Drive::new(self.node, Arc::clone(&self.world), self.latency, DiskDefect::None, self.order);
        let content = self.content.lock();
        for (name, directory) in &content.directories {
            let files = directory.durable.iter().map(|(name, file)| {
                let durable = file.lock().durable.clone();
                let inode = Inode { visible: durable.clone(), durable, ..Inode::default() };
                (name.clone(), Arc::new(Mutex::new(inode)))
            });
            let durable: BTreeMap<String, File> = files.collect();
            let directory = Directory { visible: durable.clone(), durable, pending: Vec::new() };
            copy.content.lock().directories.insert(name, directory);
        }
        copy
    }

    /// Returns a directory as one process sees it. `process` is None for checks from outside, which bypass
    /// faults.
    pub fn directory(
        self: &Arc<Self>,
        name: &'static str,
        process: Option<&Arc<SimProcess>>,
    ) -> Arc<dyn Disk> {
        self.content.lock().directories.entry(name).or_default();
        Arc::new(View { drive: Arc::clone(self), name, process: process.cloned() })
    }

    /// Returns the length of a short write, which ends at a block boundary.
    fn short_write_len(&self, offset: u64, len: usize) -> usize {
        let blocks = (offset + len as u64).div_ceil(BLOCK) - offset / BLOCK;
        let end = (offset / BLOCK + self.world.random_range(0, blocks)) * BLOCK;
        (end.saturating_sub(offset) as usize).min(len)
    }

    /// Decides the outcome of a disk operation. Every operation starts here.
    fn begin_call(&self, process: Option<&Arc<SimProcess>>, call: Call) -> io::Result<CallOutcome> {
        let mut content = self.content.lock();
        let faults = &mut content.faults;
        if faults.is_frozen || process.is_some_and(|process| process.is_terminating()) {
            return Err(io::Error::other("the node has crashed"));
        }
        if process.is_none() {
            return Ok(CallOutcome::Succeeds);
        }
        if let Some((failing, remaining)) = &mut faults.fail
            && *failing == call
        {
            *remaining = remaining.saturating_sub(1);
            if *remaining == 0 {
                faults.fail = None;
                faults.has_failed = true;
                self.world.count("disk errors");
                self.world.trace(|| format!("disk {}: {call:?} fails", self.node));
                return Ok(CallOutcome::Fails);
            }
        }
        if let Some(remaining) = &mut faults.crash_in {
            *remaining = remaining.saturating_sub(1);
            if *remaining == 0 {
                faults.crash_in = None;
                faults.is_frozen = true;
                self.world.count("crashes during a disk operation");
                self.world.trace(|| format!("disk {}: the node crashes in {call:?}", self.node));
                return Ok(CallOutcome::Crashes);
            }
        }
        Ok(CallOutcome::Succeeds)
    }
}
