//! Tests of a full disk, which must be detected when a segment is created, before a write is accepted that
//! does not fit. Also tests that the zeros that the helper thread writes never overwrite records.
#![allow(clippy::unwrap_used)]

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::time::Duration;

use bytes::Bytes;

use super::*;
use crate::Leadership;
use crate::disk::memory_fs::{Fault, MemoryFs};
use crate::disk::{Disk, DiskFile, RealDisk};

const OWNER: [u8; 24] = [7; 24];
const OPTIONS: LogOptions =
    LogOptions { segment_bytes: 16 << 10, is_elastic: false, sync: true, memory_bytes_max: 1_000 };
const LEADER: Leadership = Leadership { term: 0, node: 0 };

fn append(log: &Log, len: usize, acknowledged: &Arc<AtomicUsize>) {
    let index = log.bounds().1.map_or(0, |last| last.index + 1);
    let id = LogId { leader: LEADER, index };
    let entry = LogEntry { id, kind: EntryKind::Normal, payload: Bytes::from(vec![index as u8 + 1; len]) };
    let counter = Arc::clone(acknowledged);
    let callback = FlushCallback::new(move |outcome| {
        assert!(outcome.is_ok(), "{outcome:?}");
        counter.fetch_add(1, Ordering::Relaxed);
    });
    log.append(vec![entry], callback).unwrap();
}

#[test]
fn a_fatal_error_clears_the_disk_full_state() {
    let memory_fs = MemoryFs::default();
    let (log, mut writer, _) = Log::open(memory_fs.disk("log"), OWNER, OPTIONS).unwrap();
    memory_fs.set_capacity(Some(memory_fs.used()));
    while log.disk_full_reason().is_none() {
        append(&log, 500, &Arc::default());
        while writer.step() == WriteProgress::Wrote {}
    }
    // The writer tries to create the spare file. No write waits for that, so none sees the failure.
    memory_fs.set_capacity(None);
    memory_fs.set_fault(Some(Fault::Sync(0)));
    writer.write_mark();
    writer.write_mark();
    assert_eq!(log.disk_full_reason(), None, "all writes would be rejected before they reach the log");
    let (sender, outcomes) = channel();
    let callback = FlushCallback::new(move |outcome| sender.send(outcome.is_err()).unwrap());
    log.save_vote(Vote { leader: LEADER, committed: false }, callback).unwrap();
    writer.step();
    assert_eq!(outcomes.try_recv(), Ok(true));
}

#[test]
fn a_full_disk_is_detected_before_accepting_writes() {
    let memory_fs = MemoryFs::default();
    let (log, mut writer, _) = Log::open(memory_fs.disk("log"), OWNER, OPTIONS).unwrap();
    let acknowledged = Arc::new(AtomicUsize::new(0));
    memory_fs.set_capacity(Some(memory_fs.used()));
    let mut appended = 0;
    // A caller that checks for a full disk before each write is warned in time.
    while log.disk_full_reason().is_none() {
        append(&log, 500, &acknowledged);
        appended += 1;
        assert!(appended < 100, "a full disk was not noticed");
        while writer.step() == WriteProgress::Wrote {}
    }
    assert!(log.disk_full_reason().unwrap().contains("no space for the log"), "{:?}", log.disk_full_reason());
    assert_eq!(acknowledged.load(Ordering::Relaxed), appended, "accepted writes still fit");
    // Votes are still written.
    let notified = Arc::new(AtomicUsize::new(0));
    for term in 1..20 {
        let counter = Arc::clone(&notified);
        let callback = FlushCallback::new(move |outcome| {
            assert!(outcome.is_ok(), "{outcome:?}");
            counter.fetch_add(1, Ordering::Relaxed);
        });
        log.save_vote(Vote { leader: Leadership { term, node: 1 }, committed: false }, callback).unwrap();
        while writer.step() == WriteProgress::Wrote {}
    }
    assert_eq!(notified.load(Ordering::Relaxed), 19, "votes must fit in the reserve");
    assert_eq!(memory_fs.writes_rejected(), 0, "a write hit the full disk");
    // The log opens again although no space is left.
    drop(writer);
    let (log, mut writer, repair) = Log::open(memory_fs.disk("log"), OWNER, OPTIONS).unwrap();
    assert!(repair.is_none(), "{repair:?}");
    assert_eq!(log.read(0..u64::MAX, usize::MAX).unwrap().len(), appended);
    // The log detects freed space without another append.
    append(&log, 10, &acknowledged);
    while writer.step() == WriteProgress::Wrote {}
    assert!(log.disk_full_reason().is_some(), "there is still no space");
    memory_fs.set_capacity(None);
    writer.write_mark();
    assert!(log.disk_full_reason().is_none(), "{:?}", log.disk_full_reason());
    for _ in 0..50 {
        append(&log, 500, &acknowledged);
        while writer.step() == WriteProgress::Wrote {}
    }
    assert_eq!(acknowledged.load(Ordering::Relaxed), appended + 51);
}

#[test]
fn writes_to_a_full_log_wait_in_order() {
    let memory_fs = MemoryFs::default();
    let (log, mut writer, _) = Log::open(memory_fs.disk("log"), OWNER, OPTIONS).unwrap();
    let acknowledged = Arc::new(AtomicUsize::new(0));
    memory_fs.set_capacity(Some(memory_fs.used()));
    for _ in 0..60 {
        append(&log, 700, &acknowledged);
        writer.step();
    }
    let before = acknowledged.load(Ordering::Relaxed);
    assert!(before > 10 && before < 60, "{before} of 60 were acknowledged");
    assert_eq!(memory_fs.writes_rejected(), 0, "a write hit the full disk");
    // The vote must not be written before the entries that wait.
    log.save_vote(
        Vote { leader: Leadership { term: 1, node: 1 }, committed: false },
        FlushCallback::new(|_| {}),
    )
    .unwrap();
    assert!(writer.step() == WriteProgress::Idle && acknowledged.load(Ordering::Relaxed) == before);
    let (recovered, ..) =
        Log::open(MemoryFs::from_image(memory_fs.live()).disk("log"), OWNER, OPTIONS).unwrap();
    assert_eq!((recovered.read(0..u64::MAX, usize::MAX).unwrap().len(), recovered.vote()), (before, None));
    memory_fs.set_capacity(None);
    while writer.step() == WriteProgress::Wrote {}
    assert_eq!(acknowledged.load(Ordering::Relaxed), 60);
    let (after, ..) = Log::open(MemoryFs::from_image(memory_fs.live()).disk("log"), OWNER, OPTIONS).unwrap();
    assert_eq!(after.read(0..u64::MAX, usize::MAX).unwrap(), log.read(0..u64::MAX, usize::MAX).unwrap());
    assert!(after.vote().is_some());
}

/// A real disk that writes large chunks of zeros slowly, and sends a message when it begins one.
struct SlowZeros(RealDisk, Sender<()>);
struct SlowZerosFile(Arc<dyn DiskFile>, Sender<()>);

impl Disk for SlowZeros {
    fn open(&self, name: &str) -> io::Result<Arc<dyn DiskFile>> {
        Ok(Arc::new(SlowZerosFile(self.0.open(name)?, self.1.clone())))
    }
    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.0.rename(from, to)
    }
    fn remove(&self, name: &str) -> io::Result<()> {
        self.0.remove(name)
    }
    fn sync_directory(&self) -> io::Result<()> {
        self.0.sync_directory()
    }
    fn list(&self) -> io::Result<Vec<String>> {
        self.0.list()
    }
    fn describe(&self, name: &str) -> String {
        self.0.describe(name)
    }
}

impl DiskFile for SlowZerosFile {
    fn read_exact_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.0.read_exact_at(buffer, offset)
    }
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        if offset > 0 && bytes.len() >= 64 << 10 && bytes.iter().all(|byte| *byte == 0) {
            // The test waits for the first message only.
            let _ = self.1.send(());
            std::thread::sleep(Duration::from_millis(30));
        }
        self.0.write_all_at(bytes, offset)
    }
    fn sync_data(&self) -> io::Result<()> {
        self.0.sync_data()
    }
    fn reserve(&self, bytes: u64) -> io::Result<()> {
        self.0.reserve(bytes)
    }
    fn len(&self) -> io::Result<u64> {
        self.0.len()
    }
}

#[test]
fn zero_filling_never_overwrites_records() {
    let directory = tempfile::tempdir().unwrap();
    let (sender, start) = channel();
    let disk = || Arc::new(SlowZeros(RealDisk::new(directory.path()).unwrap(), sender.clone()));
    let options =
        LogOptions { segment_bytes: 32 << 20, is_elastic: false, sync: true, memory_bytes_max: 1_000 };
    let (log, writer, _) = Log::open(disk(), OWNER, options).unwrap();
    let thread = writer.spawn();
    let acknowledged = Arc::new(AtomicUsize::new(0));
    append(&log, 10, &acknowledged);
    start.recv().unwrap();
    // The first of sixteen chunks of zeros is being written. This entry goes where the others would be
    // written.
    append(&log, 3 << 20, &acknowledged);
    let written = log.read(0..u64::MAX, usize::MAX).unwrap();
    drop(log);
    thread.join().unwrap();
    // The helper thread ends after its last chunk.
    while start.recv_timeout(Duration::from_millis(200)).is_ok() {}
    assert_eq!(acknowledged.load(Ordering::Relaxed), 2);
    let (log, ..) = Log::open(disk(), OWNER, options).unwrap();
    assert!(log.read(0..u64::MAX, usize::MAX).unwrap() == written, "zeros were written over an entry");
}
