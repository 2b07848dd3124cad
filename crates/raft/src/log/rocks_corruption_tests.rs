//! Crashes and corruption of the log in RocksDB. RocksDB does not use this crate's disk, so the tests change
//! copies of its files.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use bytes::Bytes;

use super::backend::RaftLogBackend;
use super::format::LogRecord;
use super::rocks::RocksLog;
use super::types::{EntryKind, LogEntry, LogId, Vote};
use crate::disk::sync_marker;
use crate::{GroupId, Leadership};

const OWNER: [u8; 24] = [7; 24];
const GROUPS: [GroupId; 2] = [GroupId(0), GroupId(9)];

type Files = BTreeMap<String, Vec<u8>>;
/// The vote and entries of each group.
type Content = (Option<Vote>, Vec<LogEntry>);

fn entry(term: u64, index: u64) -> LogEntry {
    let id = LogId { leader: Leadership { term, node: 1 }, index };
    LogEntry { id, kind: EntryKind::Normal, payload: Bytes::from(vec![index as u8; 9]) }
}

fn read_files(directory: &Path) -> Files {
    let read = |file: fs::DirEntry| (file.file_name().into_string().unwrap(), fs::read(file.path()).unwrap());
    let mut files: Files = fs::read_dir(directory).unwrap().flatten().map(read).collect();
    // These are diagnostic logs, which RocksDB does not read.
    files.retain(|name, _| !name.starts_with("LOG") && !name.starts_with("OPTIONS"));
    files
}

/// Writes some batches. Returns the files and their content after each.
fn history(directory: &Path) -> Vec<(Files, Content)> {
    let vote = |term| Vote { leader: Leadership { term, node: 1 }, committed: true };
    let (first, lost, second) = (entry(1, 0), entry(1, 1), entry(2, 1));
    let put = |entry: &LogEntry| LogRecord::Entry(entry.clone());
    let steps = [
        (vec![LogRecord::Vote(vote(1))], 1, vec![]),
        (vec![put(&first), put(&lost)], 1, vec![first.clone(), lost]),
        (vec![LogRecord::Vote(vote(2)), LogRecord::TruncateAfter(Some(first.id))], 2, vec![first.clone()]),
        (vec![put(&second), LogRecord::PurgeUpTo(first.id)], 2, vec![second]),
    ];
    let (_, mut log) = RocksLog::open(directory, &OWNER, true).unwrap();
    let mut states = Vec::new();
    for (records, term, entries) in steps {
        let batch: Vec<_> =
            records.iter().flat_map(|record| GROUPS.map(|group| (group, record.clone()))).collect();
        log.write(&batch).unwrap();
        states.push((read_files(directory), (Some(vote(term)), entries)));
    }
    states
}

/// Returns whether a log with these files has this content in all groups.
fn recovers(files: &Files, (vote, entries): &Content) -> io::Result<bool> {
    let directory = tempfile::tempdir().unwrap();
    files.iter().for_each(|(name, bytes)| fs::write(directory.path().join(name), bytes).unwrap());
    let (recovered, log) = RocksLog::open(directory.path(), &OWNER, true)?;
    let is_intact = |id| {
        recovered.groups.get(id).is_some_and(|group| {
            group.vote == *vote
                && log
                    .reader()
                    .read(*id, group.entry_index.first_index()..u64::MAX)
                    .is_ok_and(|found| found == *entries)
        })
    };
    Ok(GROUPS.iter().all(is_intact))
}

#[test]
fn a_torn_batch_is_truncated_unless_it_was_acknowledged() {
    for pair in history(tempfile::tempdir().unwrap().path()).windows(2) {
        let ((before, old), (after, new)) = (&pair[0], &pair[1]);
        let (name, complete) = after.iter().rfind(|(name, _)| name.ends_with(".log")).unwrap();
        let mut files = before.clone();
        for len in before[name].len()..=complete.len() {
            files.insert(name.clone(), complete[..len].to_vec());
            assert!(
                recovers(&files, if len == complete.len() { new } else { old }).unwrap(),
                "torn at {len}"
            );
        }
        let mut shortened = after.clone();
        shortened.insert(name.clone(), before[name].clone());
        assert!(recovers(&shortened, old).is_err(), "a synced batch is missing");
    }
}

/// Flips a bit in every `step`th byte of each file. Returns the offsets at which the log then opens with
/// different content.
fn undetected_flips(files: &Files, content: &Content, step: usize) -> Vec<(String, usize)> {
    let offsets =
        files.iter().flat_map(|(name, bytes)| (0..bytes.len()).step_by(step).map(|at| (name.clone(), at)));
    let is_undetected = |(name, at): &(String, usize)| {
        let mut corrupt = files.clone();
        corrupt.get_mut(name).unwrap()[*at] ^= 1 << (at % 8);
        matches!(recovers(&corrupt, content), Ok(false))
    };
    offsets.filter(is_undetected).collect()
}

#[test]
fn a_flipped_bit_is_rejected_or_changes_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let (mut files, content) = history(directory.path()).pop().unwrap();
    assert_eq!(undetected_flips(&files, &content, 1), []);
    files.remove(sync_marker::NAME);
    assert_ne!(undetected_flips(&files, &content, 1), [], "RocksDB alone misses some corruption");
    // The next start moves the write-ahead log into tables.
    drop(RocksLog::open(directory.path(), &OWNER, true).unwrap());
    assert_eq!(undetected_flips(&read_files(directory.path()), &content, 5), []);
}
