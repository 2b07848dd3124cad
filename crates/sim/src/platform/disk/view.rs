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
const RECORD_KIND_AT: usize = 12;
const RECORD_KIND_VOTE: u8 = 2;

/// The outcome of a disk operation.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum CallOutcome {
    Free,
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

fn full() -> io::Error {
    io::ErrorKind::StorageFull.into()
}

fn broken() -> io::Error {
    io::Error::other("input/output error")
}

impl View {
    /// Applies a directory operation.
    fn change(&self, call: impl FnOnce(&mut Directory) -> io::Result<()>) -> io::Result<()> {
        let call_outcome = self.drive.enter(self.process.as_ref(), Call::Names)?;
        if call_outcome == CallOutcome::Fails {
            return Err(broken());
        }
        // Even if the node crashes here, the change is made. It may not be durable.
        let done = self.with(call);
        self.end(call_outcome)?;
        done
    }

    fn with<R>(&self, work: impl FnOnce(&mut Directory) -> R) -> R {
        work(self.drive.content.lock().directories.entry(self.name).or_default())
    }

    fn end(&self, call_outcome: CallOutcome) -> io::Result<()> {
        end(call_outcome, self.process.as_ref())
    }
}

fn end(call_outcome: CallOutcome, process: Option<&Arc<SimProcess>>) -> io::Result<()> {
    match call_outcome {
        CallOutcome::Free => Ok(()),
        CallOutcome::Fails => Err(broken()),
        CallOutcome::Crashes => {
            if let Some(process) = process {
                process.doom();
            }
            Err(io::Error::other("the node has crashed"))
        }
    }
}

impl Disk for View {
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let call_outcome = self.drive.enter(self.process.as_ref(), Call::Names)?;
        self.end(call_outcome)?;
        let there = self.with(|directory| directory.seen.get(name).cloned());
        let file = match there {
            Some(file) => file,
            None if self.process.is_some() && self.drive.is_full() => return Err(full()),
            None => self.with(|directory| {
                let file = File::default();
                directory.note(Change::Made(name.to_owned(), Arc::clone(&file)));
                file
            }),
        };
        let what = format!("{}/{name}", self.name);
        Ok(Arc::new(OpenFile { drive: Arc::clone(&self.drive), what, file, process: self.process.clone() }))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.change(|directory| {
            if !directory.seen.contains_key(from) {
                return Err(io::ErrorKind::NotFound.into());
            }
            directory.note(Change::Renamed(from.to_owned(), to.to_owned()));
            Ok(())
        })
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.change(|directory| {
            if !directory.seen.contains_key(name) {
                return Err(io::ErrorKind::NotFound.into());
            }
            directory.note(Change::Removed(name.to_owned()));
            Ok(())
        })
    }

    fn sync_directory(&self) -> io::Result<()> {
        let call_outcome = self.drive.enter(self.process.as_ref(), Call::Sync)?;
        if call_outcome == CallOutcome::Free {
            self.with(|directory| {
                directory.pending.clear();
                directory.durable = directory.seen.clone();
            });
        }
        self.end(call_outcome)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let call_outcome = self.drive.enter(self.process.as_ref(), Call::Read)?;
        self.end(call_outcome)?;
        Ok(self.with(|directory| directory.seen.keys().cloned().collect()))
    }

    fn describe(&self, name: &str) -> String {
        format!("node {}: {}/{name}", self.drive.node, self.name)
    }
}

struct OpenFile {
    drive: Arc<Drive>,
    what: String,
    file: File,
    process: Option<Arc<SimProcess>>,
}

impl DiskFile for OpenFile {
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let call_outcome = self.drive.enter(self.process.as_ref(), Call::Read)?;
        end(call_outcome, self.process.as_ref())?;
        let inode = self.file.lock();
        if offset + buffer.len() as u64 > inode.seen.len {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        inode.seen.read(buffer, offset);
        Ok(())
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let call_outcome = self.drive.enter(self.process.as_ref(), Call::Write)?;
        let mut inode = self.file.lock();
        let space = inode.seen.len.max(inode.reserved);
        if self.process.is_some() && offset + bytes.len() as u64 > space && self.drive.is_full() {
            return Err(full());
        }
        let written = match call_outcome {
            CallOutcome::Free => bytes,
            CallOutcome::Fails | CallOutcome::Crashes => &bytes[..self.drive.short(offset, bytes.len())],
        };
        inode.seen.write(written, offset);
        let end_block = (offset + written.len() as u64).div_ceil(BLOCK);
        inode.pending.extend(offset / BLOCK..end_block);
        inode.ends_with_vote = bytes.get(RECORD_KIND_AT) == Some(&RECORD_KIND_VOTE);
        drop(inode);
        self.drive.world.note(|| {
            let crc = crc32c::crc32c(bytes);
            format!("disk {} {}: {} bytes at {offset}, {crc:08x}", self.drive.node, self.what, bytes.len())
        });
        end(call_outcome, self.process.as_ref())
    }

    fn sync_data(&self) -> io::Result<()> {
        let call_outcome = self.drive.enter(self.process.as_ref(), Call::Sync)?;
        let mut inode = self.file.lock();
        let is_lie = match self.drive.lie {
            DiskDefect::None => false,
            DiskDefect::Syncs(one_in) => self.drive.world.between(1, one_in) == 1,
            DiskDefect::Votes => inode.ends_with_vote,
        };
        match call_outcome {
            CallOutcome::Free if is_lie => self.drive.world.count("syncs silently skipped"),
            CallOutcome::Free => {
                let pending = std::mem::take(&mut inode.pending);
                let inode = &mut *inode;
                for number in pending {
                    inode.durable.set_block(number, inode.seen.block(number));
                }
                inode.durable.len = inode.seen.len;
            }
            // After a failed sync the memory no longer has what was written, and the disk has only some of
            // it. A second sync would find nothing to do.
            CallOutcome::Fails => drop(self.drive.tear(&mut inode)),
            CallOutcome::Crashes => {}
        }
        drop(inode);
        self.drive.world.note(|| format!("disk {} {}: sync", self.drive.node, self.what));
        end(call_outcome, self.process.as_ref())
    }

    fn reserve(&self, bytes: u64) -> io::Result<()> {
        let call_outcome = self.drive.enter(self.process.as_ref(), Call::Write)?;
        end(call_outcome, self.process.as_ref())?;
        let mut inode = self.file.lock();
        if bytes > inode.seen.len.max(inode.reserved) && self.process.is_some() && self.drive.is_full() {
            return Err(full());
        }
        inode.reserved = inode.reserved.max(bytes);
        Ok(())
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.lock().seen.len)
    }
}
