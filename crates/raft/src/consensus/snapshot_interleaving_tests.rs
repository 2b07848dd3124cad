//! Explores the interleavings of the threads that use the snapshots of one group: one builds snapshots, one
//! receives them from the leader, and one opens the newest to send it. Meanwhile the group may be closed and
//! reopened.
#![allow(clippy::unwrap_used)]

use std::io::{self, Read};

use bytes::Bytes;

use super::snapshot_header::SnapshotHeader;
use super::snapshots::SnapshotStore;
use crate::disk::crash_model::crash_states;
use crate::disk::memory_fs::{Image, MemoryFs};
use crate::log::LogId;
use crate::threads::scheduler::{draw, explore};
use crate::threads::spawn_thread;
use crate::{Leadership, StagedState};

const CONTENT: [u8; 100] = [5; 100];

fn open(memory_fs: &MemoryFs) -> SnapshotStore {
    SnapshotStore::open(memory_fs.disk("snapshots"), ([9; 16], crate::GroupId::SYSTEM)).unwrap()
}

fn header(index: u64) -> SnapshotHeader {
    let last = Some(LogId { leader: Leadership { term: 3, node: 1 }, index });
    SnapshotHeader { last, membership_id: last, membership: Bytes::new(), ids_max: 3 }
}

fn decode(input: &mut dyn Read) -> io::Result<StagedState> {
    let mut content = [0; CONTENT.len()];
    input.read_exact(&mut content)?;
    assert_eq!(content, CONTENT);
    Ok(Box::new(()))
}

fn build(store: &SnapshotStore, index: u64) -> io::Result<()> {
    store.write(&header(index), |_| Ok(Box::new(())), |out| out.write_all(&CONTENT)).map(drop)
}

fn receive(store: &SnapshotStore, index: u64) -> io::Result<()> {
    let sent = open(&MemoryFs::default()).write(
        &header(index),
        |_| Ok(Box::new(())),
        |out| out.write_all(&CONTENT),
    )?;
    store.copy(&sent)?.finish(decode).map(drop)
}

/// Reads the newest snapshot, and returns its index.
fn read_newest(store: &SnapshotStore) -> Option<u64> {
    let (file, header) = store.newest().unwrap()?;
    file.decode(decode).unwrap();
    header.last.map(|id| id.index)
}

#[test]
fn snapshots_are_built_received_and_read_concurrently() {
    explore(300, || {
        let memory_fs = MemoryFs::default();
        let store = open(&memory_fs);
        build(&store, 1).unwrap();
        let threads = [build, receive].map(|create| {
            let (store, first) = (store.clone(), 2 + draw(3));
            let last = first + draw(3);
            spawn_thread("snapshots", move || {
                (first..=last).try_for_each(|index| create(&store, index)).map(|()| last)
            })
        });
        let seen: Vec<_> = (0..3).map(|_| read_newest(&store).unwrap()).collect();
        assert!(seen.is_sorted(), "the newest snapshot regressed: {seen:?}");
        let newest = threads.map(|thread| thread.unwrap().join().unwrap().unwrap()).into_iter().max();
        assert_eq!(read_newest(&store), newest);
        assert_eq!(memory_fs.live().names().len(), 2, "{:?}", memory_fs.live().names());
    });
}

#[test]
fn a_closed_store_no_longer_modifies_its_directory() {
    explore(150, || {
        let memory_fs = MemoryFs::default();
        let (old, create) = (open(&memory_fs), [build, receive][draw(2) as usize]);
        let handle = old.clone();
        // Closing the group does not join this thread, and its result is ignored.
        let thread = spawn_thread("snapshots", move || drop(create(&handle, 5))).unwrap();
        old.close();
        let store = open(&memory_fs);
        create(&store, 5).unwrap();
        thread.join().unwrap();
        assert_eq!(read_newest(&store), Some(5));
        crash_states(&Image::default(), &memory_fs.calls(), |_, image| {
            read_newest(&open(&MemoryFs::from_image(image)));
        });
    });
}
