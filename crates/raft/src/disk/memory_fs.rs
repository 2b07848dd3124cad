//! An in-memory disk for tests. It records all mutations, and fails on demand.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use super::sync_marker;
use super::{Disk, DiskFile};
use crate::threads::Mutex;

pub(super) type Name = (&'static str, String);

/// The names and contents of all files.
#[derive(Clone, Default, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Image {
    pub(super) names: BTreeMap<Name, usize>,
    pub(super) files: Vec<Vec<u8>>,
}

/// A recorded mutation.
#[derive(Clone, Debug)]
pub(crate) enum Call {
    Create {
        name: Name,
        file: usize,
    },
    Write {
        file: usize,
        offset: usize,
        bytes: Vec<u8>,
    },
    Sync {
        file: usize,
    },
    /// A failed sync. Its data never becomes durable, but stays readable until the machine stops.
    FailedSync {
        file: usize,
    },
    Rename {
        from: Name,
        to: Name,
    },
    Remove {
        name: Name,
    },
    SyncDirectory {
        directory: &'static str,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The nth write from now fails after half of its bytes were written.
    Write(usize),
    /// The nth sync from now fails. Its data is lost, and later syncs still succeed.
    Sync(usize),
}

#[derive(Default)]
struct DiskState {
    live: Image,
    calls: Vec<Call>,
    reserved: BTreeMap<usize, u64>,
    /// The total capacity in bytes, or None for no limit.
    capacity: Option<u64>,
    fault: Option<Fault>,
    writes_rejected: usize,
}

/// A set of directories with a shared mutation log. Clones share state.
#[derive(Clone, Default)]
pub(crate) struct MemoryFs {
    state: Arc<Mutex<DiskState>>,
}

impl MemoryFs {
    /// Creates the state after a machine crash.
    pub(crate) fn from_image(image: Image) -> MemoryFs {
        let state = DiskState { live: image, ..DiskState::default() };
        MemoryFs { state: Arc::new(Mutex::new(state)) }
    }

    /// Creates the state after a process restart, in which unsynced data is still cached.
    pub(crate) fn from_calls(calls: &[Call]) -> MemoryFs {
        let mut live = Image::default();
        for call in calls {
            match call {
                Call::Write { file, offset, bytes } => live.write(*file, *offset, bytes),
                Call::Sync { .. } | Call::FailedSync { .. } | Call::SyncDirectory { .. } => {}
                names => {
                    if let Call::Create { file, .. } = names {
                        live.files.resize(live.files.len().max(*file + 1), Vec::new());
                    }
                    live.apply_directory_call(names);
                }
            }
        }
        let state = DiskState { live, calls: calls.to_vec(), ..DiskState::default() };
        MemoryFs { state: Arc::new(Mutex::new(state)) }
    }

    pub(crate) fn disk(&self, directory: &'static str) -> Arc<dyn Disk> {
        Arc::new(MemoryDisk { memory_fs: self.clone(), directory })
    }

    pub(crate) fn calls(&self) -> Vec<Call> {
        self.state.lock().calls.clone()
    }

    pub(crate) fn call_count(&self) -> usize {
        self.state.lock().calls.len()
    }

    /// Returns the current files, whether durable or not.
    pub(crate) fn live(&self) -> Image {
        self.state.lock().live.clone()
    }

    pub(crate) fn set_fault(&self, fault: Option<Fault>) {
        self.state.lock().fault = fault;
    }

    pub(crate) fn set_capacity(&self, bytes: Option<u64>) {
        self.state.lock().capacity = bytes;
    }

    /// Returns how much space is used.
    pub(crate) fn used(&self) -> u64 {
        self.state.lock().used()
    }

    /// Returns how many writes failed because there was no space.
    pub(crate) fn writes_rejected(&self) -> usize {
        self.state.lock().writes_rejected
    }
}

impl DiskState {
    fn used(&self) -> u64 {
        let size = |file: &usize| {
            let reserved = self.reserved.get(file).copied().unwrap_or(0);
            (self.live.files[*file].len() as u64).max(reserved)
        };
        self.live.names.values().map(size).sum()
    }

    fn check_space(&self, file: usize, end: u64) -> io::Result<()> {
        let reserved = self.reserved.get(&file).copied().unwrap_or(0);
        let extra = end.saturating_sub(reserved.max(self.live.files[file].len() as u64));
        match self.capacity {
            Some(capacity) if extra > 0 && self.used() + extra > capacity => {
                Err(io::Error::new(io::ErrorKind::StorageFull, "no space left on device"))
            }
            _ => Ok(()),
        }
    }

    /// Counts down to the fault, and returns whether it happens now.
    fn triggers(&mut self, is_sync: bool) -> bool {
        let remaining = match &mut self.fault {
            Some(Fault::Write(remaining)) if !is_sync => remaining,
            Some(Fault::Sync(remaining)) if is_sync => remaining,
            _ => return false,
        };
        if *remaining > 0 {
            *remaining -= 1;
            return false;
        }
        self.fault = None;
        true
    }
}

impl Image {
    pub(crate) fn names(&self) -> Vec<Name> {
        self.names.keys().cloned().collect()
    }

    pub(crate) fn content(&self, directory: &'static str, name: &str) -> Option<&Vec<u8>> {
        self.names.get(&(directory, name.to_owned())).map(|file| &self.files[*file])
    }

    pub(crate) fn content_mut(&mut self, directory: &'static str, name: &str) -> &mut Vec<u8> {
        let file = self.names[&(directory, name.to_owned())];
        &mut self.files[file]
    }

    pub(crate) fn remove(&mut self, directory: &'static str, name: &str) {
        self.names.remove(&(directory, name.to_owned()));
    }

    pub(crate) fn put(&mut self, directory: &'static str, name: &str, content: Vec<u8>) {
        self.names.insert((directory, name.to_owned()), self.files.len());
        self.files.push(content);
    }

    pub(super) fn write(&mut self, file: usize, offset: usize, bytes: &[u8]) {
        let content = &mut self.files[file];
        if content.len() < offset + bytes.len() {
            content.resize(offset + bytes.len(), 0);
        }
        content[offset..offset + bytes.len()].copy_from_slice(bytes);
    }

    pub(super) fn apply_directory_call(&mut self, call: &Call) {
        match call {
            Call::Create { name, file } => {
                self.names.insert(name.clone(), *file);
            }
            Call::Rename { from, to } => {
                // The file's creation may not have survived the crash. Then this finds nothing, and the
                // `Create` that follows each rename sets the new name.
                if let Some(file) = self.names.remove(from) {
                    self.names.insert(to.clone(), file);
                }
            }
            Call::Remove { name } => {
                self.names.remove(name);
            }
            _ => unreachable!("not a directory operation"),
        }
    }
}

struct MemoryDisk {
    memory_fs: MemoryFs,
    directory: &'static str,
}

struct MemoryFile {
    memory_fs: MemoryFs,
    file: usize,
}

impl MemoryDisk {
    fn name(&self, name: &str) -> Name {
        (self.directory, name.to_owned())
    }

    /// Renames or removes the file `name`.
    fn change(&self, name: &str, call: Call) -> io::Result<()> {
        let mut state = self.memory_fs.state.lock();
        if !state.live.names.contains_key(&self.name(name)) {
            return Err(io::ErrorKind::NotFound.into());
        }
        state.live.apply_directory_call(&call);
        state.calls.push(call);
        Ok(())
    }
}

impl Disk for MemoryDisk {
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        let mut state = self.memory_fs.state.lock();
        let name = self.name(name);
        let file = match state.live.names.get(&name) {
            Some(file) => *file,
            None => {
                let file = state.live.files.len();
                state.live.files.push(Vec::new());
                let call = Call::Create { name, file };
                state.live.apply_directory_call(&call);
                state.calls.push(call);
                file
            }
        };
        Ok(Arc::new(MemoryFile { memory_fs: self.memory_fs.clone(), file }))
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.change(from, Call::Rename { from: self.name(from), to: self.name(to) })
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.change(name, Call::Remove { name: self.name(name) })
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.memory_fs.state.lock().calls.push(Call::SyncDirectory { directory: self.directory });
        Ok(())
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let state = self.memory_fs.state.lock();
        Ok(state.live.names.keys().filter(|(d, _)| *d == self.directory).map(|(_, n)| n.clone()).collect())
    }

    fn describe(&self, name: &str) -> String {
        format!("{}/{name}", self.directory)
    }
}

impl DiskFile for MemoryFile {
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let state = self.memory_fs.state.lock();
        let found = state.live.files[self.file].get(offset as usize..offset as usize + buffer.len());
        buffer.copy_from_slice(found.ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let mut state = self.memory_fs.state.lock();
        if let Err(error) = state.check_space(self.file, offset + bytes.len() as u64) {
            state.writes_rejected += 1;
            return Err(error);
        }
        let fails = state.triggers(false);
        let written = if fails { &bytes[..bytes.len() / 2] } else { bytes };
        state.live.write(self.file, offset as usize, written);
        let (file, offset) = (self.file, offset as usize);
        state.calls.push(Call::Write { file, offset, bytes: written.to_vec() });
        if fails { Err(io::Error::other("input/output error")) } else { Ok(()) }
    }

    fn sync_data(&self) -> io::Result<()> {
        let mut state = self.memory_fs.state.lock();
        if state.triggers(true) {
            state.calls.push(Call::FailedSync { file: self.file });
            return Err(io::Error::other("input/output error"));
        }
        state.calls.push(Call::Sync { file: self.file });
        Ok(())
    }

    fn reserve(&self, bytes: u64) -> io::Result<()> {
        let mut state = self.memory_fs.state.lock();
        state.check_space(self.file, bytes)?;
        let reserved = state.reserved.entry(self.file).or_default();
        *reserved = bytes.max(*reserved);
        Ok(())
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.memory_fs.state.lock().live.files[self.file].len() as u64)
    }
}

/// The location of the newest write, which a crash may tear.
pub(crate) struct LastWrite {
    name: Option<Name>,
    bytes: Range<usize>,
}

impl LastWrite {
    pub(crate) fn end(&self) -> usize {
        self.bytes.end
    }

    pub(crate) fn overlaps(&self, name: &str, bytes: Range<usize>) -> bool {
        let is_match = self.name.as_ref().is_some_and(|(_, matching)| matching == name);
        is_match && bytes.start < self.bytes.end && self.bytes.start < bytes.end
    }
}

impl Image {
    pub(super) fn sync_marker(&self) -> Option<usize> {
        self.names.iter().find(|((_, name), _)| name == sync_marker::NAME).map(|(_, file)| *file)
    }
}

impl MemoryFs {
    /// Ignores the sync marker.
    pub(crate) fn last_write(&self) -> LastWrite {
        let state = self.state.lock();
        let marker = state.live.sync_marker();
        let last = state.calls.iter().rev().find_map(|call| match call {
            Call::Write { file, offset, bytes } if Some(*file) != marker => {
                Some((*file, *offset..offset + bytes.len()))
            }
            _ => None,
        });
        let (file, bytes) = last.unwrap_or_default();
        let name = state.live.names.iter().find(|(_, other)| **other == file).map(|(name, _)| name.clone());
        LastWrite { name, bytes }
    }
}

/// Returns the names and lengths of all files, for messages.
pub(crate) fn describe(image: &Image) -> String {
    image.names.iter().fold(String::new(), |mut text, ((directory, name), file)| {
        let _ = write!(text, "{directory}/{name} ({} bytes) ", image.files[*file].len());
        text
    })
}
