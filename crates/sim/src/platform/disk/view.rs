//! Implements `Disk` and `DiskFile`, the interfaces through which the log and the snapshots use a disk, for
//! one process of a node.

use std::io;
use std::sync::Arc;

use samyama_raft::disk::{Disk, DiskFile};

use super::directory::{Change, Directory, File};
use super::image::BLOCK;
use super::{Call, DiskDefect, Drive};
use crate::platform::process::SimProcess;

/// The offset of the kind in the header of a log record, and the kind of a vote.
const RECORD_KIND_OFFSET: usize = 12;
const RECORD_KIND_VOTE: u8 = 2;

/// The outcome of a disk operation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum CallOutcome {
    Succeeds,
    /// The call does only a part of its work and fails.
    Fails,
    /// The node crashes inside the call, which may have done its work completely, in part, or not at all.
    Crashes,
}

/// One directory, as one process of a node sees it.
pub struct View {
    pub drive: Arc<Drive>,
    pub name: &'static str,
    pub process: Option<Arc<SimProcess>>,
}

fn disk_full_error() -> io::Error {
    io::ErrorKind::StorageFull.into()
}

fn io_error() -> io::Error {
    io::Error::other("input/output error")
}

impl View {
    /// Applies a directory operation.
    fn change(&self, call: impl FnOnce(&mut Directory) -> io::Result<()>) -> io::Result<()> {
        let call_outcome = self.drive.begin_call(self.process.as_ref(), Call::Metadata)?;
        if call_outcome == CallOutcome::Fails {
            return Err(io_error());
        }
        // Even if the node crashes here, the change is made. It may not be durable.
        let done = self.with(call);
        self.finish_call(call_outcome)?;
        done
    }

    fn with<R>(&self, work: impl FnOnce(&mut Directory) -> R) -> R {
        work(self.drive.content.lock().directories.entry(self.name).or_default())
    }

    fn finish_call(&self, call_outcome: CallOutcome) -> io::Result<()> {
        finish_call(call_outcome, self.process.as_ref())
    }
}

fn finish_call(call_outcome: CallOutcome, process: Option<&Arc<SimProcess>>) -> io::Result<()> {
    match call_outcome {
        CallOutcome::Succeeds => Ok(()),
        CallOutcome::Fails => Err(io_error()),
        CallOutcome::Crashes => {
            if let Some(process) = process {
                process.schedule_crash();
            }
            Err(io::Error::other("the node has crashed"))
        }
    }
}

impl Disk for View {
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let call_outcome = self.drive.begin_call(self.process.as_ref(), Call::Metadata)?;
        self.finish_call(call_outcome)?;
        let existing = self.with(|directory| directory.visible.get(name).cloned());
        let file = match existing {
            Some(file) => file,
            None if self.process.is_some() && self.drive.is_full() => return Err(disk_full_error()),
            None => self.with(|directory| {
                let file = File::default();
                directory.record(Change::Created(name.to_owned(), Arc::clone(&file)));
                file
            }),
        };
        let path = format!("{}/{name}", self.name);
        Ok(Arc::new(OpenFile { drive: Arc::clone(&self.drive), path, file, process: self.process.clone() }))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.change(|directory| {
            if !directory.visible.contains_key(from) {
                return Err(io::ErrorKind::NotFound.into());
            }
            directory.record(Change::Renamed(from.to_owned(), to.to_owned()));
            Ok(())
        })
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.change(|directory| {
            if !directory.visible.contains_key(name) {
                return Err(io::ErrorKind::NotFound.into());
            }
            directory.record(Change::Removed(name.to_owned()));
            Ok(())
        })
    }

    fn sync_directory(&self) -> io::Result<()> {
        let call_outcome = self.drive.begin_call(self.process.as_ref(), Call::Sync)?;
        if call_outcome == CallOutcome::Succeeds {
            self.with(|directory| {
                directory.pending.clear();
                directory.durable = directory.visible.clone();
            });
        }
        self.finish_call(call_outcome)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let call_outcome = self.drive.begin_call(self.process.as_ref(), Call::Read)?;
        self.finish_call(call_outcome)?;
        Ok(self.with(|directory| directory.visible.keys().cloned().collect()))
    }

    fn describe(&self, name: &str) -> String {
        format!("node {}: {}/{name}", self.drive.node, self.name)
    }
}

struct OpenFile {
    drive: Arc<Drive>,
    path: String,
    file: File,
    process: Option<Arc<SimProcess>>,
}

impl DiskFile for OpenFile {
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let call_outcome = self.drive.begin_call(self.process.as_ref(), Call::Read)?;
        finish_call(call_outcome, self.process.as_ref())?;
        let inode = self.file.lock();
        if offset + buffer.len() as u64 > inode.visible.len {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        inode.visible.read(buffer, offset);
        Ok(())
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let call_outcome = self.drive.begin_call(self.process.as_ref(), Call::Write)?;
        let mut inode = self.file.lock();
        let space = inode.visible.len.max(inode.reserved);
        if self.process.is_some() && offset + bytes.len() as u64 > space && self.drive.is_full() {
            return Err(disk_full_error());
        }
        let written = match call_outcome {
            CallOutcome::Succeeds => bytes,
            CallOutcome::Fails | CallOutcome::Crashes => {
                &bytes[..self.drive.short_write_len(offset, bytes.len())]
            }
        };
        inode.visible.write(written, offset);
        let end_block = (offset + written.len() as u64).div_ceil(BLOCK);
        inode.pending.extend(offset / BLOCK..end_block);
        inode.ends_with_vote = bytes.get(RECORD_KIND_OFFSET) == Some(&RECORD_KIND_VOTE);
        drop(inode);
        self.drive.world.trace(|| {
            let crc = crc32c::crc32c(bytes);
            format!("disk {} {}: {} bytes at {offset}, {crc:08x}", self.drive.node, self.path, bytes.len())
        });
        finish_call(call_outcome, self.process.as_ref())
    }

    fn sync_data(&self) -> io::Result<()> {
        let call_outcome = self.drive.begin_call(self.process.as_ref(), Call::Sync)?;
        let mut inode = self.file.lock();
        let is_skipped = match self.drive.defect {
            DiskDefect::None => false,
            DiskDefect::Syncs(one_in) => self.drive.world.random_range(1, one_in) == 1,
            DiskDefect::Votes => inode.ends_with_vote,
        };
        match call_outcome {
            CallOutcome::Succeeds if is_skipped => self.drive.world.count("syncs silently skipped"),
            CallOutcome::Succeeds => {
                let pending = std::mem::take(&mut inode.pending);
                let inode = &mut *inode;
                for number in pending {
                    inode.durable.set_block(number, inode.visible.block(number));
                }
                inode.durable.len = inode.visible.len;
            }
            // A failed sync drops the dirty pages and persists only some of them, so a second sync has
            // nothing to write.
            CallOutcome::Fails => drop(self.drive.tear(&mut inode)),
            CallOutcome::Crashes => {}
        }
        drop(inode);
        self.drive.world.trace(|| format!("disk {} {}: sync", self.drive.node, self.path));
        finish_call(call_outcome, self.process.as_ref())
    }

    fn reserve(&self, bytes: u64) -> io::Result<()> {
        let call_outcome = self.drive.begin_call(self.process.as_ref(), Call::Write)?;
        finish_call(call_outcome, self.process.as_ref())?;
        let mut inode = self.file.lock();
        if bytes > inode.visible.len.max(inode.reserved) && self.process.is_some() && self.drive.is_full() {
            return Err(disk_full_error());
        }
        inode.reserved = inode.reserved.max(bytes);
        Ok(())
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.lock().visible.len)
    }
}
