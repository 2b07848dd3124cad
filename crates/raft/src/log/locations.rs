//! Where each entry is in the segment files, and how entries are read back from there.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::ops::Range;
use std::sync::Arc;

use super::backend::EntryReader;
use super::format::{ALIGN_BYTES, LogRecord, RECORD_HEADER_BYTES, RecordHeader};
use super::segment::{self, HEADER_BYTES};
use super::types::LogEntry;
use crate::disk::DiskFile;
use crate::threads::{Mutex, MutexGuard};
use crate::{GroupId, LogIndex};

/// The number of bytes that are read from a segment with one call, unless an entry is larger.
const READ_BYTES: u64 = 1 << 20;
/// Entries that are further apart are read separately. Otherwise each of many groups would read the whole log.
const GAP_BYTES_MAX: u64 = 4 << 10;

/// The location of an entry: the number of its segment, its offset there in units of [`ALIGN_BYTES`], and its
/// size.
#[derive(Clone, Copy, Debug)]
struct Location {
    segment: u32,
    unit: u32,
    bytes: u32,
}

impl Location {
    fn offset(self) -> u64 {
        u64::from(self.unit) * ALIGN_BYTES as u64
    }

    fn end(self) -> u64 {
        self.offset() + u64::from(self.bytes)
    }
}

/// The locations of all unpurged entries. The writer updates them while readers use them.
#[derive(Default)]
pub(super) struct Locations(Mutex<LocationTable>);

#[derive(Default)]
pub(super) struct LocationTable {
    groups: BTreeMap<GroupId, GroupLocations>,
    /// The segments in use, numbered consecutively.
    segments: BTreeMap<u32, OpenSegment>,
    next_segment: u32,
    /// The newest segment has only complete records before this offset.
    pub(super) written_until: u64,
}

#[derive(Default)]
struct GroupLocations {
    /// The index of the first entry. Undefined if empty.
    first: LogIndex,
    entries: VecDeque<Location>,
    /// The size of all these entries.
    bytes: u64,
}

impl GroupLocations {
    fn remove(&mut self, positions: Range<usize>) {
        self.bytes -= self.entries.drain(positions).map(|location| u64::from(location.bytes)).sum::<u64>();
    }
}

/// The extent of a group's unpurged entries.
pub(super) struct Extent {
    pub(super) range: Range<LogIndex>,
    /// Their size on disk.
    pub(super) bytes: u64,
    /// The number of segments started since the oldest entry was written.
    pub(super) oldest_age: u32,
    /// The same for the newest.
    pub(super) newest_age: u32,
}

#[derive(Clone)]
struct OpenSegment {
    first_sequence: u64,
    /// The file stays open, so that it can still be read after its removal.
    file: Arc<dyn DiskFile>,
    /// The seed of the checksums in it.
    seed: u32,
}

impl Locations {
    pub(super) fn lock(&self) -> MutexGuard<'_, LocationTable> {
        self.0.lock()
    }
}

impl LocationTable {
    /// Records that the following entries are in a new segment.
    pub(super) fn begin_segment(&mut self, first_sequence: u64, file: Arc<dyn DiskFile>, seed: u32) {
        self.segments.insert(self.next_segment, OpenSegment { first_sequence, file, seed });
        self.next_segment += 1;
        self.written_until = 0;
    }

    /// Returns the newest segment and an older one chosen round-robin, each with its first sequence number.
    pub(super) fn sample(&self, round: usize) -> [Option<(u64, Arc<dyn DiskFile>)>; 2] {
        let mut segments = self.segments.values();
        let newest = segments.next_back();
        let older = segments.nth(round % segments.len().max(1));
        [newest, older]
            .map(|segment| segment.map(|segment| (segment.first_sequence, Arc::clone(&segment.file))))
    }

    /// Removes a segment that is no longer used.
    pub(super) fn end_segment(&mut self, first_sequence: u64) {
        self.segments.retain(|_, segment| segment.first_sequence != first_sequence);
    }

    /// Records the location of the next entry of a group, in the newest segment.
    pub(super) fn add(&mut self, group: GroupId, index: LogIndex, offset: u64, bytes: u64) {
        let locations = self.groups.entry(group).or_default();
        if locations.entries.is_empty() {
            locations.first = index;
        }
        let expected = locations.first + locations.entries.len() as u64;
        assert!(expected == index, "recorded the location of entry {index}, expected entry {expected}");
        let unit = u32::try_from(offset / ALIGN_BYTES as u64);
        let Ok(unit) = unit else { panic!("a log segment exceeds 32 GiB") };
        locations.entries.push_back(Location { segment: self.next_segment - 1, unit, bytes: bytes as u32 });
        locations.bytes += bytes;
    }

    /// Removes the entries of a group with this index or a higher one.
    pub(super) fn truncate(&mut self, group: GroupId, from: LogIndex) {
        if let Some(locations) = self.groups.get_mut(&group) {
            let count = locations.entries.len();
            locations.remove(count.min(from.saturating_sub(locations.first) as usize)..count);
        }
    }

    /// Removes the entries of a group up to and including this index.
    pub(super) fn purge(&mut self, group: GroupId, up_to: LogIndex) {
        if let Some(locations) = self.groups.get_mut(&group) {
            let removed = (up_to + 1).saturating_sub(locations.first).min(locations.entries.len() as u64);
            locations.remove(0..removed as usize);
            locations.first += removed;
        }
    }

    /// Removes all entries of a group.
    pub(super) fn drop_group(&mut self, group: GroupId) {
        self.groups.remove(&group);
    }

    /// Returns where the entries of a group are, or None if it has no entry.
    pub(super) fn extent(&self, group: GroupId) -> Option<Extent> {
        let GroupLocations { first, entries, bytes } = self.groups.get(&group)?;
        let age = |location: &Location| self.next_segment - 1 - location.segment;
        let range = *first..first + entries.len() as u64;
        Some(Extent {
            range,
            bytes: *bytes,
            oldest_age: age(entries.front()?),
            newest_age: age(entries.back()?),
        })
    }

    /// Returns the locations of these entries, up to the first one that is not known.
    fn find(&self, group: GroupId, range: Range<LogIndex>) -> Vec<(Location, OpenSegment)> {
        let Some(locations) = self.groups.get(&group) else { return Vec::new() };
        let Some(start) = range.start.checked_sub(locations.first) else { return Vec::new() };
        let count = range.end.saturating_sub(range.start) as usize;
        let entries = locations.entries.iter().skip(start as usize).take(count);
        entries.map_while(|at| Some((*at, self.segments.get(&at.segment)?.clone()))).collect()
    }
}

impl OpenSegment {
    /// Verifies the header and the records before the offset `end`, or up to the seal.
    fn scrub(&self, end: u64, pace: &mut dyn FnMut()) -> io::Result<()> {
        let (mut window, mut location) = (Window::default(), Location { segment: 0, unit: 0, bytes: 0 });
        let name = segment::name(self.first_sequence);
        let mut scan = || {
            self.file.check_name(&name)?;
            if !segment::has_intact_header(window.slice(location, self, HEADER_BYTES as usize)?) {
                return Err(changed_on_disk());
            }
            location.unit = (HEADER_BYTES / ALIGN_BYTES as u64) as u32;
            while location.offset() < end {
                pace();
                match window.record(location, self)? {
                    (LogRecord::Seal, _) => break,
                    (_, bytes) => location.unit += (bytes / ALIGN_BYTES) as u32,
                }
            }
            Ok(())
        };
        scan().map_err(|error| {
            io::Error::new(error.kind(), format!("log segment {name}, offset {}: {error}", location.offset()))
        })
    }
}

fn changed_on_disk() -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, "its bytes on disk have changed")
}

impl EntryReader for Locations {
    fn scrub(&self, pace: &mut dyn FnMut()) -> io::Result<()> {
        let numbers: Vec<u32> = self.lock().segments.keys().copied().collect();
        for number in numbers {
            let table = self.lock();
            let Some(segment) = table.segments.get(&number).cloned() else { continue };
            let end = if number + 1 == table.next_segment { table.written_until } else { u64::MAX };
            drop(table);
            if let Err(error) = segment.scrub(end, pace)
                && self.lock().segments.contains_key(&number)
            {
                return Err(error);
            }
        }
        Ok(())
    }

    fn read(&self, group: GroupId, range: Range<LogIndex>) -> io::Result<Vec<LogEntry>> {
        let positions = self.0.lock().find(group, range.clone());
        let mut window = Window::default();
        let mut entries = Vec::with_capacity(positions.len());
        let is_near = |(a, _): &(Location, _), (b, _): &(Location, _)| {
            a.segment == b.segment && b.offset() <= a.end() + GAP_BYTES_MAX
        };
        let with_run_ends = positions.chunk_by(is_near).flat_map(|run| {
            let run_end = run.last().map(|(last, _)| last.end());
            run.iter().map(move |position| (position, run_end))
        });
        for (index, ((location, segment), run_end)) in range.zip(with_run_ends) {
            window.read_ahead_until = run_end;
            let entry = window.entry(*location, segment).map_err(|error| {
                let message = format!("entry {index} of Raft group {group} cannot be read back: {error}");
                io::Error::new(error.kind(), message)
            })?;
            if entry.id.index != index {
                let message = format!("found entry {} where entry {index} was written", entry.id.index);
                return Err(io::Error::new(io::ErrorKind::InvalidData, message));
            }
            entries.push(entry);
        }
        Ok(entries)
    }
}

/// A buffered range of a segment. A group's entries are usually close together.
#[derive(Default)]
struct Window {
    segment: u32,
    offset: u64,
    bytes: Vec<u8>,
    /// The offset beyond which nothing is needed, if it is known.
    read_ahead_until: Option<u64>,
}

impl Window {
    fn entry(&mut self, location: Location, segment: &OpenSegment) -> io::Result<LogEntry> {
        match self.record(location, segment)? {
            (LogRecord::Entry(entry), _) => Ok(entry),
            _ => Err(changed_on_disk()),
        }
    }

    /// Returns a record and its size on disk.
    fn record(&mut self, location: Location, segment: &OpenSegment) -> io::Result<(LogRecord, usize)> {
        let header = RecordHeader::read(self.slice(location, segment, RECORD_HEADER_BYTES)?, segment.seed)
            .ok_or_else(changed_on_disk)?;
        let record = header.read_body(self.slice(location, segment, header.extent())?, segment.seed);
        Ok((record.ok_or_else(changed_on_disk)?, header.extent()))
    }

    /// Returns `len` bytes starting at a location. Reads them if they are not in the window.
    fn slice(&mut self, location: Location, segment: &OpenSegment, len: usize) -> io::Result<&[u8]> {
        let offset = location.offset();
        let end = self.offset + self.bytes.len() as u64;
        if location.segment != self.segment || offset < self.offset || offset + len as u64 > end {
            let wanted = self.read_ahead_until.unwrap_or(u64::MAX).min(offset + READ_BYTES);
            let until = segment.file.len()?.min(wanted.max(offset + len as u64));
            self.bytes.resize(until.saturating_sub(offset) as usize, 0);
            segment.file.read_exact_at(&mut self.bytes, offset)?;
            (self.segment, self.offset) = (location.segment, offset);
        }
        let start = (offset - self.offset) as usize;
        self.bytes.get(start..start + len).ok_or_else(|| io::ErrorKind::UnexpectedEof.into())
    }
}
