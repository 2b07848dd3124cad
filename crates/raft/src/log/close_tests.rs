//! Tests that a closed log writes nothing more, so that another log can open its files while clones of the
//! old one exist.

#![allow(clippy::unwrap_used)]

use bytes::Bytes;
use futures_util::FutureExt;

use super::*;
use crate::disk::memory_fs::MemoryFs;
use crate::{GroupId, Leadership};

fn id(index: u64) -> LogId {
    LogId { leader: Leadership { term: 0, node: 0 }, index }
}

fn entry(index: u64) -> LogEntry {
    LogEntry { id: id(index), kind: EntryKind::Normal, payload: Bytes::from_static(b"something") }
}

fn append(log: &Log, index: u64) {
    log.append(vec![entry(index)], FlushCallback::new(|_| {})).unwrap();
}

#[tokio::test]
async fn nothing_is_written_after_a_log_is_closed() {
    let memory_fs = MemoryFs::default();
    let options =
        LogOptions { segment_bytes: 1 << 16, is_elastic: false, sync: true, memory_bytes_max: 1_000 };
    let (node, writer, _) = NodeLog::open(memory_fs.disk("log"), [7; 24], options).unwrap();
    let old = node.group(GroupId::SYSTEM).unwrap();
    let thread = writer.spawn();
    append(&old, 0);
    // The writer flushes this mark shortly, without another append.
    old.save_committed(id(0));
    node.close().await;
    let closed = memory_fs.live();
    old.save_committed(id(1));
    // The writer exits even though the log still exists.
    thread.join().unwrap();
    assert!(old.append(vec![entry(1)], FlushCallback::new(|_| {})).is_err());
    assert!(memory_fs.live() == closed, "the old log still writes");
    let (new, _writer, _) = Log::open(memory_fs.disk("log"), [7; 24], options).unwrap();
    assert_eq!(
        (new.bounds().1, new.committed()),
        (Some(id(0)), Some(id(0))),
        "all submitted entries are present"
    );
    node.close().await;
}

#[tokio::test]
async fn a_group_can_be_reopened_while_others_stay_open() {
    let memory_fs = MemoryFs::default();
    let options =
        LogOptions { segment_bytes: 1 << 16, is_elastic: false, sync: true, memory_bytes_max: 1_000 };
    let (node, writer, _) = NodeLog::open(memory_fs.disk("log"), [7; 24], options).unwrap();
    let thread = writer.spawn();
    let (first, second) = (node.group(GroupId::SYSTEM).unwrap(), node.group(GroupId(5)).unwrap());
    append(&first, 0);
    append(&second, 0);
    append(&second, 1);
    assert!(node.group(GroupId(5)).is_err() && node.drop_group(GroupId(5)).is_err(), "it is open");
    second.close().await;
    assert!(second.append(vec![entry(2)], FlushCallback::new(|_| {})).is_err());
    let reopened = node.group(GroupId(5)).unwrap();
    second.close().await;
    assert!(node.group(GroupId(5)).is_err(), "an old handle does not close the new one");
    append(&reopened, 2);
    append(&first, 1);
    reopened.close().await;
    assert_eq!(node.groups(), [GroupId::SYSTEM, GroupId(5)]);
    node.drop_group(GroupId(5)).unwrap().await;
    assert_eq!(node.groups(), [GroupId::SYSTEM]);
    node.close().await;
    thread.join().unwrap();
    let (node, ..) = NodeLog::open(memory_fs.disk("log"), [7; 24], options).unwrap();
    assert_eq!(node.groups(), [GroupId::SYSTEM]);
    assert_eq!(node.group(GroupId::SYSTEM).unwrap().bounds().1, Some(id(1)));
}

#[tokio::test]
async fn a_group_with_unwritten_entries_cannot_be_reopened() {
    let memory_fs = MemoryFs::default();
    let options =
        LogOptions { segment_bytes: 1 << 16, is_elastic: false, sync: true, memory_bytes_max: 1_000 };
    let (node, writer, _) = NodeLog::open(memory_fs.disk("log"), [7; 24], options).unwrap();
    let log = node.group(GroupId(5)).unwrap();
    append(&log, 0);
    drop(writer);
    log.close().await;
    assert!(node.group(GroupId(5)).is_err());
}

/// Checks a backend. `open` opens the same log each time, as a restart does.
pub(super) fn assert_dropped_group_reopens_empty(open: impl Fn() -> (NodeLog, WriterLoop)) {
    let group = GroupId(5);
    let finish = |writer: &mut WriterLoop, log: Log| {
        let closed = log.close();
        while writer.step() == WriteProgress::Wrote {}
        closed.now_or_never().unwrap();
    };
    let (node, mut writer) = open();
    let log = node.group(group).unwrap();
    log.save_vote(
        Vote { leader: Leadership { term: 9, node: 1 }, committed: true },
        FlushCallback::new(|_| {}),
    )
    .unwrap();
    (0..20).for_each(|index| append(&log, index));
    log.purge(id(3)).unwrap();
    log.save_committed(id(19));
    finish(&mut writer, log);
    // The removal and the first records of the new group share a batch. Its entries need two batches.
    drop(node.drop_group(group).unwrap());
    let log = node.group(group).unwrap();
    assert_eq!((log.bounds(), log.vote(), log.committed()), ((None, None), None, None));
    let large = LogEntry { payload: Bytes::from(vec![1; 9 << 20]), ..entry(0) };
    log.append(vec![large.clone()], FlushCallback::new(|_| {})).unwrap();
    append(&log, 1);
    log.save_committed(id(1));
    assert!(log.read(0..9, usize::MAX).unwrap() == [large.clone(), entry(1)]);
    assert_eq!(writer.step(), WriteProgress::Wrote);
    drop((node, writer, log));
    let (node, mut writer) = open();
    let log = node.group(group).unwrap();
    assert_eq!((log.bounds(), log.vote(), log.committed()), ((None, Some(id(0))), None, None));
    assert!(log.read(0..9, usize::MAX).unwrap() == [large]);
    finish(&mut writer, log);
    drop(node.drop_group(group).unwrap());
    while writer.step() == WriteProgress::Wrote {}
    drop((node, writer));
    assert!(!open().0.groups().contains(&group));
}

#[test]
fn a_dropped_group_reopens_empty() {
    let memory_fs = MemoryFs::default();
    assert_dropped_group_reopens_empty(|| {
        let options =
            LogOptions { segment_bytes: 1 << 16, is_elastic: false, sync: true, memory_bytes_max: 0 };
        let (node, writer, _) = NodeLog::open(memory_fs.disk("log"), [7; 24], options).unwrap();
        (node, writer)
    });
}

#[test]
fn an_idle_log_keeps_no_purged_entry_in_memory() {
    let (log, payload) = (Log::in_memory(), Bytes::from(vec![1; 100]));
    log.append(vec![LogEntry { payload: payload.clone(), ..entry(0) }], FlushCallback::new(|_| {})).unwrap();
    assert!(!payload.is_unique());
    log.purge(id(0)).unwrap();
    assert!(payload.is_unique());
}
