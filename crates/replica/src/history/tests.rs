//! Tests of history files, limits and lookups. The simulation verifies the contents and crashes.

use std::sync::Arc;

use samyama_graph::{Draft, Effect, NodeId};
use samyama_raft::disk::RealDisk;
use samyama_raft::version::FIRST_VERSION;
use samyama_raft::{HistoryFiles, Leadership};
use tempfile::TempDir;

use super::changes::CaptureMode;
use super::record::{Description, Origin};
use super::retention::{DiskShare, HistoryLimits};
use super::segment::EntryRecords;
use super::{History, HistoryCheckpoint, Io, log_file};
use crate::entry::{Entry, EntryBuilder, WriterEpoch};
use crate::host::Tokio;

/// Appends the transactions up to `last`, which create one node each. Number n is committed at the time 10 n.
fn append_through(history: &Arc<History>, last: u64, records_per_file: u64) {
    let (mut draft, origin) = (Draft::default(), Origin::default());
    draft.enable_undo_log(usize::MAX, samyama_graph::encode_effect);
    for number in 1..=last {
        let effects = [Effect::CreateNode { id: NodeId(number), labels: Vec::new(), properties: Vec::new() }];
        draft.apply(&effects[0]).expect("the id is new");
        let mut builder = EntryBuilder::new(
            WriterEpoch { leader: Leadership { term: 1, node: 1 }, opened_at: 0 },
            number,
            FIRST_VERSION,
        );
        let mode = if number <= 5 { CaptureMode::Off } else { CaptureMode::Full };
        let description = Description::new(&draft, 10 * number, &origin, mode, &mut |_| true);
        builder.push(&effects, None, &description).expect("within the size limit");
        draft.finish_transaction(number);
        if number <= history.last().number {
            continue;
        }
        let (header, payloads) = builder.finish();
        let body = Entry::parse(&payloads[0]).expect("valid encoding").body;
        // The parts of an entry may be split at any byte.
        let split = number as usize % body.len();
        let parts = vec![body.slice(..split), body.slice(split..)];
        history.append(EntryRecords::from_parts(&header, parts).expect("valid encoding"));
        if number % records_per_file == 0 {
            history.flush().expect("the disk works");
            history.index.lock().shrink_buffer(if history.directory.get().is_some() {
                0
            } else {
                usize::MAX
            });
        }
    }
}

fn directory() -> TempDir {
    tempfile::tempdir().expect("a temporary directory")
}

fn open(directory: Option<&TempDir>, bytes_max: u64, checkpoint: HistoryCheckpoint) -> Arc<History> {
    let history = History::new(Arc::new(Tokio));
    history
        .configure(HistoryLimits { unarchived_bytes_max: 10 * 4_096, ..HistoryLimits::of_size(bytes_max) });
    history.install(checkpoint);
    if let Some(directory) = directory {
        let disk = RealDisk::new(directory.path()).expect("the directory exists");
        history.open_directory(Arc::new(disk)).expect("the disk works");
    }
    history
}

fn create(directory: Option<&TempDir>, bytes_max: u64, last: u64, records_per_file: u64) -> Arc<History> {
    let history = open(directory, bytes_max, HistoryCheckpoint::default());
    append_through(&history, last, records_per_file);
    history
}

fn expire(history: &History, first: u64) {
    history.enforce_retention(10 * first, u64::MAX, DiskShare::default());
}

#[track_caller]
fn assert_retains(history: &History, base: u64, last: u64) {
    assert_eq!((history.base().number, history.last().number), (base, last));
    for number in 0..=last + 1 {
        let position = history.position(number, Io::Allowed).expect("the disk works");
        let expected = (base..=last).contains(&number).then_some((number, 10 * number));
        assert_eq!(position.map(|at| (at.number, at.commit_us)), expected);
        for time_us in [10 * number, 10 * number + 9] {
            let position = history.position_at(time_us, Io::Allowed).expect("the disk works");
            assert_eq!(position.map(|at| at.number), (number >= base).then_some(number.min(last)));
        }
    }
    let segments = history.segments_after(base, usize::MAX).expect("the disk works").expect("no gap");
    let records = segments.iter().flat_map(|segment| segment.records());
    assert!(records.map(|record| record.position.number).eq(base + 1..=last));
}

#[test]
fn transactions_are_found_by_number_and_time_until_they_expire() {
    for directory in [None, Some(directory())] {
        let history = create(directory.as_ref(), u64::MAX, 700, 300);
        assert_eq!(history.feed_base(), 5);
        assert_eq!(history.position(1, Io::Forbidden).is_err(), directory.is_some());
        for first in [1, 2, 300, 301, 650, 700, 701] {
            expire(&history, first);
            assert_retains(&history, first - 1, 700);
        }
        assert_eq!((history.usage().memory_bytes, history.usage().disk_bytes), (0, 0));
    }
}

#[test]
fn the_size_limit_keeps_the_newest_file_whatever_its_size() {
    assert!((30_000..=50_000).contains(&create(None, 50_000, 2_000, u64::MAX).usage().memory_bytes));
    for (bytes_max, base) in [(0, 100), (1, 90), (3 * 4_096, 70)] {
        let directory = directory();
        assert_retains(&create(Some(&directory), bytes_max, 100, 10), base, 100);
        assert_eq!(directory.path().read_dir().expect("it exists").count() as u64, (100 - base) / 10);
    }
}

#[test]
fn unarchived_transactions_outlast_retention_restarts_and_a_drop() {
    let directory = directory();
    let history = create(Some(&directory), 1, 10, 10);
    history.set_archived(15);
    append_through(&history, 60, 10);
    expire(&history, 1_000);
    let history = open(Some(&directory), 1, HistoryCheckpoint { archived: None, ..history.checkpoint() });
    expire(&history, 1_000);
    assert_retains(&history, 15, 60);
    history.install(HistoryCheckpoint { archived: Some(60), ..history.checkpoint() });
    append_through(&history, 205, 10);
    assert_retains(&history, 100, 205);
    history.set_archived(180);
    History::close(&history);
    drop(directory);
    assert_retains(&history, 180, 205);
}

#[test]
fn replay_continues_within_a_file() {
    let directory = directory();
    let history = create(Some(&directory), u64::MAX, 15, 10);
    let checkpoint = history.checkpoint();
    append_through(&history, 45, 10);
    let history = open(Some(&directory), u64::MAX, checkpoint);
    assert_retains(&history, 0, 15);
    append_through(&history, 45, 3);
    assert_retains(&history, 0, 45);
}

#[test]
fn a_member_receives_only_the_files_that_it_lacks() {
    let (from, to) = (directory(), directory());
    let (leader, follower) = (create(Some(&from), u64::MAX, 50, 10), create(Some(&to), u64::MAX, 31, 7));
    let (checkpoint, mut sent) = (leader.checkpoint(), 0);
    for name in leader.list() {
        let content = std::fs::read(from.path().join(&name)).expect("it exists");
        let receive = |offset, data| follower.receive(&name, offset, content.len() as u64, data).ok();
        if receive(0, &[]) == Some(0) {
            assert_eq!(receive(9, &content[9..]), None, "out of order");
            assert_eq!(receive(0, &content[..9]), Some(9));
            assert_eq!(receive(5, &content[5..]), None, "another sender does not abort the transfer");
            assert_eq!(receive(9, &content[9..]), Some(content.len() as u64));
            sent += 1;
        }
    }
    assert_eq!((sent, follower.last().number), (3, 31));
    follower.install(checkpoint);
    assert_retains(&follower, 0, 50);
    assert_retains(&open(Some(&to), u64::MAX, checkpoint), 0, 50);
}

#[test]
fn the_history_begins_after_a_corrupt_file() {
    let directory = directory();
    let history = create(Some(&directory), u64::MAX, 6, 2);
    let (checkpoint, path) = (history.checkpoint(), directory.path().join(&history.list()[1]));
    let intact = std::fs::read(&path).expect("it exists");
    for at in 0..intact.len() {
        let mut flipped = intact.clone();
        flipped[at] ^= 1 << (at % 8);
        for content in [&flipped[..], &intact[..at]] {
            std::fs::write(&path, content).expect("the disk works");
            let history = open(Some(&directory), u64::MAX, checkpoint);
            assert!(matches!(history.segment_with(3, Io::Allowed), Ok(None)), "byte {at}");
            assert_retains(&history, 4, 6);
        }
    }
}

#[test]
fn files_that_were_deleted_are_fetched_again_unless_they_have_expired() {
    let (from, to) = (directory(), directory());
    let (peer, member) = (create(Some(&from), u64::MAX, 50, 7), create(Some(&to), u64::MAX, 50, 10));
    let checkpoint = member.checkpoint();
    for name in &member.list()[..3] {
        std::fs::remove_file(to.path().join(name)).expect("it exists");
    }
    let member = open(Some(&to), u64::MAX, checkpoint);
    expire(&member, 12);
    assert_retains(&member, 30, 50);
    for name in peer.offer(&member.lost().expect("transactions are missing")) {
        let content = std::fs::read(from.path().join(&name)).expect("it exists");
        member.receive(&name, 0, content.len() as u64, &content).expect("the disk works");
        expire(&member, 12);
    }
    assert_retains(&member, 11, 50);
    assert_eq!(member.lost(), None);
}

#[test]
fn an_overlapping_file_never_shortens_a_full_history() {
    let (from, to) = (directory(), directory());
    let (peer, member) = (create(Some(&from), 1, 20, 20), create(Some(&to), 1, 20, 10));
    let member = open(Some(&to), 1, member.checkpoint());
    assert_eq!(member.lost(), None);
    peer.checkpoint();
    let name = &peer.list()[0];
    let content = std::fs::read(from.path().join(name)).expect("it exists");
    member.receive(name, 0, content.len() as u64, &content).expect("the disk works");
    assert_retains(&member, 10, 20);
}

#[test]
fn corrupt_log_files_are_detected() {
    let segments = create(None, u64::MAX, 8, u64::MAX).segments_after(4, usize::MAX).ok().flatten();
    let mut encoded = Vec::new();
    log_file::write(&segments.expect("nothing was evicted"), &mut encoded)
        .expect("writing to a Vec cannot fail");
    let read = |bytes: &[u8]| log_file::read(bytes.to_vec().into());
    assert_eq!(read(&encoded).expect("valid encoding")[0].records().count(), 4);
    assert!(read(&encoded.repeat(2)).is_err(), "the second log file does not follow the first");
    for bit in 0..encoded.len() * 8 {
        let mut corrupt = encoded.clone();
        corrupt[bit / 8] ^= 1 << (bit % 8);
        assert!(read(&corrupt).is_err() && read(&encoded[..bit / 8]).is_err(), "bit {bit}");
    }
}
