//! Reads the log directory at startup, and distinguishes a torn tail from corruption.
//!
//! A segment that has a successor is complete. In the newest segment the writer begins a batch only after the
//! previous batch was flushed, so only the last batch can be torn. `tail` applies these rules to the newest
//! segment:
//!
//! - If bytes cannot be read and a record of a later batch follows, acknowledged records are corrupt, and the
//!   node does not start.
//! - The last batch was written over zeros, and a disk writes whole blocks, in any order. If a record lacks a
//!   block or its end, it is torn, and the log is truncated there.
//! - If a record is complete and does not match its checksum, it is corrupt, and the node does not start.
//!
//! The part that is kept must contain every entry that a commit mark names. This is checked for each group,
//! in `replay`. It must also have every record that the sync marker counts.
//!
//! A segment may be absent anywhere but at the end, because segments are removed when no group needs their
//! entries. The next one begins with the state of every group. The log is corrupt if a group needs an entry
//! that was not read.
//!
//! Everything that recovery reports is durable. The process may have been killed between a write and its
//! sync, or a sync may have failed, and then the records that were read may exist in memory only. So recovery
//! writes the last batch again, and syncs it and the directory, before it returns. It also overwrites a torn
//! tail with zeros. Otherwise the next start would find the tail after valid records.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;

use super::backend::{Recovered, Repair};
use super::checkpoint::Checkpoint;
use super::contents::{Contents, SegmentStart};
use super::format::{LogRecord, seed};
use super::replay::Replay;
use super::segment::{self, HEADER_BYTES};
use super::segments::{LogOptions, Segments, WritePosition};
use super::tail::Scan;
use crate::GroupId;
use crate::disk::sync_marker;
use crate::disk::{Disk, DiskFile};

/// Why the log cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum CorruptionError {
    #[error(
        "{file}, offset {offset}: the log is corrupt: {message}. Acknowledged writes may be missing, so this \
         node cannot start. If the other nodes are healthy, remove this one from the cluster and add a new \
         node with a new id and an empty directory; keep this directory for analysis. Otherwise `samyama \
         log salvage` recovers the remaining data"
    )]
    Corrupt { file: String, offset: u64, message: String },
    #[error("{file}: {source}")]
    Io { file: String, source: io::Error },
}

impl From<CorruptionError> for io::Error {
    fn from(error: CorruptionError) -> Self {
        io::Error::new(io::ErrorKind::InvalidData, error.to_string())
    }
}

/// Reads the whole log. In an empty directory it creates the first segment.
pub(super) fn open(
    disk: Arc<dyn Disk>,
    owner: [u8; 24],
    options: LogOptions,
) -> Result<(Recovered, Segments), CorruptionError> {
    let log_scan = read(&*disk, &owner)?;
    let io_error = |source| CorruptionError::Io { file: disk.describe(""), source };
    let (recovered, position) = match log_scan {
        None => {
            let (file, contents) = create_log(&*disk, &owner, options).map_err(io_error)?;
            let position = WritePosition { file, offset: HEADER_BYTES, sequence: 0, contents };
            (Recovered::default(), position)
        }
        Some(log_scan) => log_scan.finish(&*disk, &owner, options)?,
    };
    let segments = Segments::new(Arc::clone(&disk), owner, options, position).map_err(io_error)?;
    Ok((recovered, segments))
}

/// Creates the first segment of a new log.
fn create_log(
    disk: &dyn Disk,
    owner: &[u8; 24],
    options: LogOptions,
) -> io::Result<(Arc<dyn DiskFile>, Contents)> {
    let mut contents = Contents::default();
    let file = segment::create_spare(disk, options.segment_bytes_after(0))?;
    contents.begin(disk, &file, 0, owner, &[])?;
    Ok((file, contents))
}

/// The result of scanning the directory, before any repair.
struct LogScan {
    replay: Replay,
    /// It has at least one segment.
    contents: Contents,
    /// For each group: the first sequence number of the segment with which its known entries begin.
    first_segments: BTreeMap<GroupId, u64>,
    /// The sequence number of the next record.
    sequence: u64,
    newest: NewestSegment,
}

/// The end of the newest segment.
#[derive(Default)]
struct NewestSegment {
    /// The offset after the last valid record.
    offset: usize,
    /// The number of bytes after `offset` that must be overwritten with zeros.
    torn: usize,
    is_sealed: bool,
    /// The offset of the last batch, and its bytes.
    batch_offset: usize,
    batch: Vec<u8>,
}

/// Reads all segments and checks them. Returns None if the directory is new.
fn read(disk: &dyn Disk, owner: &[u8; 24]) -> Result<Option<LogScan>, CorruptionError> {
    let names = disk.list().map_err(|source| CorruptionError::Io { file: disk.describe(""), source })?;
    let first_sequences: Vec<u64> = names.iter().filter_map(|name| segment::parse_name(name)).collect();
    let (Some(&oldest), Some(&newest)) = (first_sequences.first(), first_sequences.last()) else {
        return Ok(None);
    };
    let mut log_scan = LogScan {
        replay: Replay::default(),
        contents: Contents::default(),
        first_segments: BTreeMap::new(),
        sequence: oldest,
        newest: NewestSegment::default(),
    };
    // For each segment after a gap: the error to report if data in the gap turns out to be needed.
    let mut gaps = BTreeMap::new();
    for &first in &first_sequences {
        let name = segment::name(first);
        let file = disk.describe(&name);
        let bytes = disk.read(&name).map_err(|source| CorruptionError::Io { file: file.clone(), source })?;
        let corrupt = |offset: usize, message: String| CorruptionError::Corrupt {
            file: file.clone(),
            offset: offset as u64,
            message,
        };
        let header = segment::decode_header(&bytes, first, owner).map_err(|message| corrupt(0, message))?;
        if !log_scan.contents.segments.is_empty() && !log_scan.newest.is_sealed {
            let message = format!("record {} cannot be read, and later segments exist", log_scan.sequence);
            return Err(log_scan.corrupt_at_end(disk, message));
        }
        let is_after_gap = log_scan.contents.segments.is_empty() || first != log_scan.sequence;
        if is_after_gap {
            gaps.insert(first, log_scan.describe_gap(disk, first));
        } else if header != log_scan.contents.system_state() {
            return Err(corrupt(0, "its header disagrees with the segments before it".into()));
        }
        let open = disk.open(&name).map_err(|source| CorruptionError::Io { file: file.clone(), source })?;
        log_scan.contents.begin_segment(first, open, owner);
        if is_after_gap {
            log_scan.skip_gap(GroupId::SYSTEM, &header);
        }
        let scan = Scan::new(&bytes, seed(owner, first), first);
        log_scan.read_segment(scan, is_after_gap, first == newest, corrupt)?;
    }
    if let Some(group) = log_scan.replay.find_incomplete(&log_scan.contents.groups) {
        let gap = log_scan.first_segments.get(&group).and_then(|first| gaps.remove(first));
        return Err(gap.unwrap_or_else(|| {
            log_scan.corrupt_at_end(disk, format!("Raft group {group} is missing entries"))
        }));
    }
    let file = disk.describe(&segment::name(newest));
    let offset = log_scan.newest.offset as u64;
    let checked = log_scan.replay.check(&log_scan.contents.groups);
    checked.map_err(|message| CorruptionError::Corrupt { file, offset, message })?;
    let synced = sync_marker::read(disk)
        .map_err(|source| CorruptionError::Io { file: disk.describe(sync_marker::NAME), source })?;
    if log_scan.sequence < synced {
        let message =
            format!("it ends before record {}, but {synced} records were synced", log_scan.sequence);
        return Err(log_scan.corrupt_at_end(disk, message));
    }
    Ok(Some(log_scan))
}

impl LogScan {
    /// Returns an error at the current read position.
    fn corrupt_at_end(&self, disk: &dyn Disk, message: String) -> CorruptionError {
        let last = self.contents.segments.last().map_or(0, |segment| segment.first_sequence);
        CorruptionError::Corrupt {
            file: disk.describe(&segment::name(last)),
            offset: self.newest.offset as u64,
            message,
        }
    }

    /// Returns the error for a missing segment before the one that begins with record `next`.
    fn describe_gap(&self, disk: &dyn Disk, next: u64) -> CorruptionError {
        if self.contents.segments.is_empty() {
            let message =
                format!("the log begins with record {next}, and the segments before it are missing");
            return CorruptionError::Corrupt {
                file: disk.describe(&segment::name(next)),
                offset: 0,
                message,
            };
        }
        let expected = self.sequence;
        let message = format!(
            "the segment that begins with record {expected} is missing; the next one begins with {next}"
        );
        self.corrupt_at_end(disk, message)
    }

    fn apply(&mut self, group: GroupId, record: LogRecord, offset: usize) {
        if !self.contents.groups.contains_key(&group) {
            self.first_segments
                .insert(group, self.contents.segments.last().map_or(0, |segment| segment.first_sequence));
        }
        self.contents.track(group, &record, offset as u64);
        self.replay.apply(group, record);
    }

    /// Restores a group's state after a gap.
    fn skip_gap(&mut self, group: GroupId, state: &Checkpoint) {
        self.replay.skip_gap(group, state).into_iter().for_each(|record| self.apply(group, record, 0));
    }

    fn read_segment(
        &mut self,
        mut scan: Scan<'_>,
        is_after_gap: bool,
        is_newest: bool,
        corrupt: impl Fn(usize, String) -> CorruptionError,
    ) -> Result<(), CorruptionError> {
        let (mut is_sealed, mut batch_offset) = (false, scan.offset());
        // After a gap, a group whose state is not at the beginning of the segment was deleted in the meantime.
        let others = self.contents.groups.keys().filter(|group| is_after_gap && **group != GroupId::SYSTEM);
        let mut unconfirmed: BTreeSet<GroupId> = others.copied().collect();
        while let Some((header, record)) = scan.next_record() {
            let at = scan.offset() - header.extent();
            if is_sealed {
                return Err(corrupt(at, "found records after the seal".into()));
            }
            if header.batch_first == header.sequence {
                batch_offset = at;
            }
            is_sealed = record == LogRecord::Seal;
            match (&record, unconfirmed.remove(&header.group)) {
                (LogRecord::State { state, .. }, true) => self.skip_gap(header.group, state),
                (_, true) => self.apply(header.group, LogRecord::DropGroup, at),
                (_, false) => {}
            }
            let state = self.contents.groups.get(&header.group);
            self.replay
                .check_next(header.group, state, &record, is_after_gap)
                .map_err(|message| corrupt(at, message))?;
            self.apply(header.group, record, at);
        }
        let offset = scan.offset();
        unconfirmed.into_iter().for_each(|group| self.apply(group, LogRecord::DropGroup, offset));
        self.sequence = scan.sequence();
        self.newest = NewestSegment { offset, torn: 0, is_sealed, batch_offset, batch: Vec::new() };
        if is_newest {
            self.newest.torn = scan.classify_tail().map_err(|message| corrupt(offset, message))?;
            self.newest.batch = scan.bytes_from(batch_offset).to_vec();
        }
        Ok(())
    }

    /// Makes the recovered records durable, clears a torn tail, and returns the position where writing
    /// continues.
    fn finish(
        mut self,
        disk: &dyn Disk,
        owner: &[u8; 24],
        options: LogOptions,
    ) -> Result<(Recovered, WritePosition), CorruptionError> {
        let newest = self.contents.segments.last().map_or(0, |segment| segment.first_sequence);
        let name = segment::name(newest);
        let file_name = disk.describe(&name);
        let repair = (self.newest.torn > 0).then(|| Repair {
            file: file_name.clone(),
            offset: self.newest.offset as u64,
            bytes: self.newest.torn as u64,
        });
        let io_error = |source| CorruptionError::Io { file: file_name.clone(), source };
        let (file, start) = self.open_tail(disk, &name, owner, options).map_err(io_error)?;
        let groups = self.replay.finish(&self.contents.groups);
        let SegmentStart { offset, sequence } = start;
        let position = WritePosition { file, offset, sequence, contents: self.contents };
        Ok((Recovered { groups, repair }, position))
    }

    /// Does the disk work of [`LogScan::finish`]. Returns the file and the position where writing continues.
    fn open_tail(
        &mut self,
        disk: &dyn Disk,
        name: &str,
        owner: &[u8; 24],
        options: LogOptions,
    ) -> io::Result<(Arc<dyn DiskFile>, SegmentStart)> {
        let newest = &self.newest;
        let file = disk.open(name)?;
        file.write_all_at(&newest.batch, newest.batch_offset as u64)?;
        file.write_all_at(&vec![0; newest.torn], newest.offset as u64)?;
        file.sync_data()?;
        disk.sync_directory()?;
        if !newest.is_sealed {
            return Ok((file, SegmentStart { offset: newest.offset as u64, sequence: self.sequence }));
        }
        // The crash happened after the segment was sealed and before the next one was started.
        let file = segment::create_spare(disk, options.segment_bytes_after(self.contents.segments.len()))?;
        let states = self.contents.states();
        let start = self.contents.begin(disk, &file, self.sequence, owner, &states)?;
        Ok((file, start))
    }
}
