//! Opens a log whose segment files are the input of the fuzzer.

use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard};

use bytes::Bytes;
use samyama_raft::Leadership;
use samyama_raft::disk::{Disk, DiskFile};
use samyama_raft::log::{EntryKind, FlushCallback, Log, LogEntry, LogId, LogOptions, Vote, WriteProgress};

const OWNER: [u8; 24] = [7; 24];
const OPTIONS: LogOptions = LogOptions { segment_bytes: 2_048, is_elastic: false, sync: true, memory_bytes_max: 0 };

/// The files of a valid log, in the order of their names.
static SAMPLE: LazyLock<Vec<(String, Vec<u8>)>> = LazyLock::new(|| {
    let disk = Arc::new(MemoryDisk::default());
    let (log, mut writer, _) = Log::open(disk.clone(), OWNER, OPTIONS).expect("an empty log opens");
    let (leader, no_callback) = (Leadership { term: 1, node: 2 }, || FlushCallback::new(|_| {}));
    log.save_vote(Vote { leader, committed: true }, no_callback()).expect("the log is open");
    for number in 0..12 {
        let id = LogId { leader, index: log.bounds().1.map_or(0, |last| last.index + 1) };
        let entry = LogEntry { id, kind: EntryKind::Normal, payload: Bytes::from(vec![number; 90]) };
        log.append(vec![entry], no_callback()).expect("the log is open");
        match number {
            4 => log.truncate_after(log.id_at(2)).expect("the log is open"),
            7 => drop(log.purge(LogId { leader, index: 1 }).expect("the log is open")),
            9 => log.save_committed(id),
            _ => {}
        }
        while writer.step() == WriteProgress::Wrote {}
    }
    let files = locked(&disk.0);
    files.iter().map(|(name, file)| (name.clone(), locked(&file.0).clone())).collect()
});

/// The input is the concatenation of all files.
pub fn samples() -> Vec<Vec<u8>> {
    vec![SAMPLE.iter().flat_map(|(_, bytes)| bytes.clone()).collect()]
}

/// Splits the input into files with the names and sizes of the sample, opens them, and reads all entries.
pub fn open(mut bytes: &[u8]) {
    let disk = MemoryDisk::default();
    for (name, sample) in SAMPLE.iter() {
        let (content, rest) = bytes.split_at(sample.len().min(bytes.len()));
        locked(&disk.0).insert(name.clone(), Arc::new(MemoryFile(Mutex::new(content.to_vec()))));
        bytes = rest;
    }
    if let Ok((log, ..)) = Log::open(Arc::new(disk), OWNER, OPTIONS) {
        drop(log.read(0..u64::MAX, usize::MAX));
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("a panic ends the fuzzer")
}

#[derive(Default)]
struct MemoryDisk(Mutex<BTreeMap<String, Arc<MemoryFile>>>);

#[derive(Default)]
struct MemoryFile(Mutex<Vec<u8>>);

impl Disk for MemoryDisk {
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        Ok(locked(&self.0).entry(name.into()).or_default().clone())
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        let mut files = locked(&self.0);
        let file = files.remove(from).ok_or(io::ErrorKind::NotFound)?;
        files.insert(to.into(), file);
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        locked(&self.0).remove(name).map(drop).ok_or(io::ErrorKind::NotFound.into())
    }

    fn sync_directory(&self) -> io::Result<()> {
        Ok(())
    }

    fn list(&self) -> io::Result<Vec<String>> {
        Ok(locked(&self.0).keys().cloned().collect())
    }

    fn describe(&self, name: &str) -> String {
        name.into()
    }
}

impl DiskFile for MemoryFile {
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let content = locked(&self.0);
        let found = content.get(offset as usize..).and_then(|rest| rest.get(..buffer.len()));
        buffer.copy_from_slice(found.ok_or(io::ErrorKind::UnexpectedEof)?);
        Ok(())
    }

    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.reserve(offset + bytes.len() as u64)?;
        locked(&self.0)[offset as usize..][..bytes.len()].copy_from_slice(bytes);
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn reserve(&self, bytes: u64) -> io::Result<()> {
        let mut content = locked(&self.0);
        let length = content.len().max(bytes as usize);
        content.resize(length, 0);
        Ok(())
    }

    fn len(&self) -> io::Result<u64> {
        Ok(locked(&self.0).len() as u64)
    }
}
