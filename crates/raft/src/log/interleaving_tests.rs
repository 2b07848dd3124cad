//! Explores the interleavings of all threads that use the log: its writer, the writer's helper, and one
//! client for each group. The seed determines the size of the segments, the requests, and whether the disk is
//! full for a while.
//!
//! Whatever the order, no request fails, entries read back as they were written, and a power failure at the
//! end loses nothing.
#![allow(clippy::unwrap_used)]

use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;

use super::*;
use crate::disk::crash_model::synced_only;
use crate::disk::memory_fs::{Image, MemoryFs};
use crate::threads::scheduler::{draw, explore};
use crate::threads::{channel, sleep, spawn_thread};
use crate::{GroupId, Leadership};

const OWNER: [u8; 24] = [7; 24];
const GROUPS: [GroupId; 2] = [GroupId::SYSTEM, GroupId(7)];

fn wait_for(done: impl Future<Output = ()>) {
    let mut done = std::pin::pin!(done);
    while done.as_mut().now_or_never().is_none() {
        sleep(Duration::ZERO);
    }
}

/// Makes random requests for one group, closes its log, and returns the entries that it must hold.
fn run_client(node: &NodeLog, group: GroupId, segment_bytes: u64) -> Vec<LogEntry> {
    let (mut log, mut entries) = (node.group(group).unwrap(), Vec::<LogEntry>::new());
    let mut unawaited = Vec::new();
    for number in 1..=draw(14) {
        match draw(12) {
            0 | 1 if !entries.is_empty() => {
                let count = 1 + draw(entries.len() as u64) as usize;
                let id = entries.drain(..count).next_back().unwrap().id;
                log.save_committed(id);
                log.purge(id).unwrap();
            }
            2 if entries.len() > 1 => {
                entries.pop();
                log.truncate_after(entries.last().map(|entry| entry.id)).unwrap();
            }
            3 => assert!(log.read(0..u64::MAX, usize::MAX).unwrap() == entries, "other entries were read"),
            4 if group != GroupId::SYSTEM => {
                wait_for(log.close());
                if draw(2) == 0 {
                    // The group is reopened without waiting until the removal is durable.
                    drop(node.drop_group(group).unwrap());
                    entries.clear();
                }
                log = node.group(group).unwrap();
            }
            _ => {
                let index = log.bounds().1.map_or(0, |last| last.index + 1);
                let id = LogId { leader: Leadership { term: 0, node: number }, index };
                let len = draw(segment_bytes * 2) >> draw(4);
                let payload = Bytes::from(vec![number as u8; len as usize]);
                entries.push(LogEntry { id, kind: EntryKind::Normal, payload });
                let (sender, flushed) = channel();
                let callback = FlushCallback::new(move |outcome| drop(sender.send(outcome)));
                log.append(entries[entries.len() - 1..].to_vec(), callback).unwrap();
                if draw(3) > 0 {
                    flushed.recv().unwrap().unwrap();
                } else {
                    unawaited.push(flushed);
                }
            }
        }
    }
    wait_for(log.close());
    unawaited.iter().for_each(|flushed| flushed.recv().unwrap().unwrap());
    entries
}

fn run_workload() {
    let memory_fs = MemoryFs::default();
    // Only in large segments does the helper write zeros.
    let segment_bytes = if draw(10) == 0 { 160 << 10 } else { 2_048 << draw(3) };
    let options = LogOptions { segment_bytes, is_elastic: false, sync: true, memory_bytes_max: 500 };
    let (node, writer, _) = NodeLog::open(memory_fs.disk("log"), OWNER, options).unwrap();
    let writer = writer.spawn();
    let clients = GROUPS.map(|group| {
        let node = node.clone();
        spawn_thread("client", move || run_client(&node, group, segment_bytes)).unwrap()
    });
    if draw(3) == 0 {
        memory_fs.set_capacity(Some(memory_fs.used() + draw(3 * segment_bytes)));
        (0..draw(30)).for_each(|_| sleep(Duration::ZERO));
        memory_fs.set_capacity(None);
    }
    let expected = clients.map(|client| client.join().unwrap());
    wait_for(node.close());
    let calls = memory_fs.call_count();
    writer.join().unwrap();
    assert_eq!(memory_fs.call_count(), calls, "a closed log has changed its files");
    for image in [memory_fs.live(), synced_only(&Image::default(), &memory_fs.calls())] {
        let (node, ..) = NodeLog::open(MemoryFs::from_image(image).disk("log"), OWNER, options).unwrap();
        for (group, expected) in GROUPS.iter().zip(&expected) {
            let found = node.group(*group).unwrap().read(0..u64::MAX, usize::MAX).unwrap();
            assert!(found == *expected, "group {group} has other entries after a restart");
        }
    }
}

#[test]
fn acknowledged_entries_survive_any_interleaving() {
    explore(300, run_workload);
}
