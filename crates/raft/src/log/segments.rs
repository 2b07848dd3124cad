//! The default log backend, based on segment files.
//!
//! Each batch takes one write and one `fdatasync`, whatever the number of groups that have records in it. A
//! helper thread (`helper.rs`) prepares two things, so that the writer does not wait for them: zeros after
//! the write position, and the spare file for the next segment, once half of the current segment is used. If
//! there is no space for a spare file, new writes should be rejected ([`LogMetrics::disk_full_reason`]). Writes that were
//! already accepted go into the other half of the current segment (`docs/architecture/storage.md`).
//!
//! The records of all groups are interleaved in the segments. `reclaim.rs` prevents a mostly idle group from
//! pinning many of them.

use std::io;
use std::sync::Arc;

use super::backend::{EntryReader, LogMetrics, RaftLogBackend, WriteError};
use super::contents::{Contents, SegmentStart};
use super::errors::{classify, failed};
use super::format::{LogRecord, RecordPosition, seed, write_record};
use super::frontier::Frontier;
use super::helper::{Helper, HelperJob, SpareResult};
use super::segment::{self, HEADER_BYTES};
use crate::GroupId;
use crate::disk::sync_marker::SyncMarker;
use crate::disk::{Disk, DiskFile, directory_bytes};
use crate::threads::{Receiver, channel};

/// The number of bytes to zero-fill at a time. The next fill starts when less than half remains ahead of the
/// write position.
const ZEROS_AHEAD_BYTES: u64 = 4 << 20;
/// The space that each segment keeps for its seal.
const SEAL_BYTES: u64 = 64;
/// The size of the first segment of an elastic log.
const ELASTIC_BYTES_MIN: u64 = 256 << 10;

/// Settings of the on-disk log.
#[derive(Clone, Copy, Debug)]
pub struct LogOptions {
    /// The size of a segment file.
    pub segment_bytes: u64,
    /// Whether segments double up to that size, and closing the log releases its unused space.
    pub is_elastic: bool,
    /// Whether `fdatasync` is called before a callback reports success.
    pub sync: bool,
    /// The size limit of each group's in-memory log tail, in payload bytes. Older entries are read from disk.
    pub memory_bytes_max: usize,
}

impl LogOptions {
    /// Returns the size of a segment that has this many predecessors in use.
    pub(super) fn segment_bytes_after(&self, segments: usize) -> u64 {
        let elastic = ELASTIC_BYTES_MIN << segments.min(32);
        if self.is_elastic { elastic.min(self.segment_bytes) } else { self.segment_bytes }
    }
}

/// The position where the next record is written, and what the log contains up to there. Recovery returns it.
pub(super) struct WritePosition {
    /// The newest segment.
    pub(super) file: Arc<dyn DiskFile>,
    /// The offset of the next record in `file`.
    pub(super) offset: u64,
    /// The sequence number of the next record.
    pub(super) sequence: u64,
    pub(super) contents: Contents,
}

/// The backend that writes segment files.
pub(super) struct Segments {
    disk: Arc<dyn Disk>,
    owner: [u8; 24],
    options: LogOptions,
    position: WritePosition,
    /// The sizes of the current segment and of the next one.
    segment_bytes: u64,
    spare_bytes: u64,
    /// The seed of the checksums in the current segment.
    seed: u32,
    /// The sequence number of the first record since the last sync.
    batch_first: u64,
    /// Space is reserved up to this offset of the current segment. Writes below it need no new space.
    reserved: u64,
    /// True if the current segment is sealed and the next one could not be started.
    is_sealed: bool,
    /// The offset after the current segment's initial records.
    preamble_end: u64,
    /// The current segment contains zeros up to this offset, or the helper thread was asked to write them.
    zeros_until: u64,
    /// Prevents the writer and the helper from overlapping in the current segment.
    frontier: Arc<Frontier>,
    /// The current segment, opened a second time for the helper thread. The operating system reports a failed
    /// write-back once per file descriptor, and the writer must not miss the errors of its own writes.
    /// None if it could not be opened; then no zeros are written ahead, and syncs take longer.
    helper_file: Option<Arc<dyn DiskFile>>,
    /// The number of batches so far.
    batches: usize,
    buffer: Vec<u8>,
    sync_marker: SyncMarker,
    spare: Spare,
    metrics: Arc<LogMetrics>,
    helper: Helper,
}

/// The state of the file for the next segment.
enum Spare {
    /// There is none, or the writer has used it to start a segment.
    Absent,
    /// The helper owns it until it responds.
    Requested(Receiver<SpareResult>),
    /// The writer owns it.
    Ready(Arc<dyn DiskFile>),
}

impl Segments {
    pub(super) fn new(
        disk: Arc<dyn Disk>,
        owner: [u8; 24],
        options: LogOptions,
        position: WritePosition,
    ) -> io::Result<Self> {
        let len = position.file.len()?;
        let first_sequence = position.contents.segments.last().map_or(0, |segment| segment.first_sequence);
        let metrics = Arc::<LogMetrics>::default();
        let count = position.contents.segments.len();
        let segment_bytes = options.segment_bytes_after(count.saturating_sub(1));
        // Space for a segment is usually reserved when it is created, and then this call needs none. If the
        // call fails, only the current length of the file is certain to have space.
        let is_reserved = position.file.reserve(segment_bytes).is_ok();
        // Recovery has synced everything. Later writes of the marker need no new space.
        let sync_marker = SyncMarker::open(&*disk)?;
        sync_marker.track(position.sequence)?;
        let mut segments = Segments {
            segment_bytes,
            spare_bytes: options.segment_bytes_after(count),
            seed: seed(&owner, first_sequence),
            batch_first: position.sequence,
            reserved: if is_reserved { segment_bytes.max(len) } else { len },
            is_sealed: false,
            preamble_end: HEADER_BYTES,
            zeros_until: len,
            frontier: Arc::new(Frontier::at(position.offset)),
            helper_file: disk.open(&segment::name(first_sequence)).ok(),
            batches: 0,
            buffer: Vec::new(),
            sync_marker,
            spare: Spare::Absent,
            helper: Helper::new(Arc::clone(&disk), Arc::clone(&metrics)),
            metrics,
            disk,
            owner,
            options,
            position,
        };
        // A crash may have interrupted a removal.
        segments.remove_obsolete();
        segments.record_space();
        Ok(segments)
    }

    fn record_space(&self) {
        self.position.contents.locations.lock().written_until = self.position.offset;
        self.metrics.set_space(self.reserved.saturating_sub(self.position.offset + SEAL_BYTES));
    }

    fn record_compaction_blockers(&self) {
        self.metrics
            .set_compaction_blockers(self.position.contents.compaction_blockers(self.options.segment_bytes));
    }

    /// Returns the file name of the current segment.
    fn name(&self) -> String {
        match self.position.contents.segments.last() {
            Some(segment) => segment::name(segment.first_sequence),
            None => panic!("the log has no segment to write to"),
        }
    }

    fn record_position(&self) -> RecordPosition {
        RecordPosition {
            seed: self.seed,
            offset: self.position.offset + self.buffer.len() as u64,
            batch_first: self.batch_first,
            sequence: self.position.sequence,
        }
    }

    /// Ensures that `bytes` fit at the write position and that writing them needs no new disk space.
    /// Starts the next segment if necessary.
    fn ensure_space(&mut self, bytes: u64) -> Result<(), WriteError> {
        let is_full = self.position.offset + bytes + SEAL_BYTES > self.segment_bytes;
        // A batch that is larger than a segment gets its own segment, which then grows beyond the usual size.
        if self.is_sealed || (is_full && self.position.offset > self.preamble_end) {
            self.rotate(false)?;
        }
        let end = self.position.offset + bytes + SEAL_BYTES;
        if end > self.reserved {
            let reserved = self.position.file.reserve(end);
            reserved.map_err(|error| classify(&*self.disk, &self.name(), &error))?;
            self.reserved = end;
        }
        Ok(())
    }

    /// Seals and syncs the current segment, then starts the next one.
    fn rotate(&mut self, rewrites_all: bool) -> Result<(), WriteError> {
        // Stop zero-filling this segment, so that the helper prepares the spare file sooner.
        self.frontier.advance(u64::MAX);
        let spare = self.take_spare()?;
        let name = self.name();
        if !self.is_sealed {
            self.buffer.clear();
            write_record(&LogRecord::Seal, GroupId::SYSTEM, self.record_position(), &mut self.buffer);
            self.position.sequence += 1;
            let sealed = self.put_buffer().and_then(|()| self.position.file.sync_data());
            sealed.map_err(|error| failed(&*self.disk, &name, &error))?;
            self.metrics.record_fsync();
            self.is_sealed = true;
        }
        let records = self.position.contents.initial_records(self.options.segment_bytes, rewrites_all);
        let first_sequence = self.position.sequence;
        let start = self.position.contents.begin(&*self.disk, &spare, first_sequence, &self.owner, &records);
        let SegmentStart { offset, sequence } = match start {
            Ok(start) => start,
            Err(error) => {
                self.spare = Spare::Ready(spare);
                return Err(classify(&*self.disk, &name, &error));
            }
        };
        self.zeros_until = spare.len().map_err(|error| failed(&*self.disk, &name, &error))?;
        self.helper_file = self.disk.open(&segment::name(first_sequence)).ok();
        self.position.file = spare;
        self.seed = seed(&self.owner, first_sequence);
        (self.position.offset, self.position.sequence) = (offset, sequence);
        (self.preamble_end, self.batch_first) = (offset, sequence);
        self.frontier = Arc::new(Frontier::at(offset));
        self.segment_bytes = self.spare_bytes;
        self.reserved = self.segment_bytes.max(offset);
        self.is_sealed = false;
        self.record_compaction_blockers();
        self.remove_obsolete();
        self.spare_bytes = self.options.segment_bytes_after(self.position.contents.segments.len());
        Ok(())
    }

    fn put_records(&mut self, records: &[(GroupId, LogRecord)]) -> io::Result<()> {
        self.buffer.clear();
        for (group, record) in records {
            let record_position = self.record_position();
            write_record(record, *group, record_position, &mut self.buffer);
            self.position.sequence += 1;
            self.position.contents.track(*group, record, record_position.offset);
        }
        self.put_buffer()?;
        let needs_flush = records.iter().any(|(_, record)| !matches!(record, LogRecord::Committed(_)));
        if needs_flush && self.options.sync {
            self.position.file.sync_data()?;
            self.metrics.record_fsync();
            self.batch_first = self.position.sequence;
            self.sync_marker.track(self.position.sequence)?;
        }
        Ok(())
    }

    /// Checks that the batch has not gone to a deleted or renamed file. Each batch also checks one of the older
    /// segments, so the number of system calls does not grow with the log.
    fn check_not_deleted(&mut self) -> Result<(), WriteError> {
        self.batches += 1;
        let sample = self.position.contents.locations.lock().sample(self.batches);
        sample.into_iter().flatten().try_for_each(|(first_sequence, file)| {
            let name = segment::name(first_sequence);
            file.check_name(&name).map_err(|error| failed(&*self.disk, &name, &error))
        })
    }

    fn put_buffer(&mut self) -> io::Result<()> {
        let end = self.position.offset + self.buffer.len() as u64;
        self.frontier.advance(end);
        self.position.file.write_all_at(&self.buffer, self.position.offset)?;
        self.position.offset = end;
        self.metrics.record_write(self.buffer.len());
        Ok(())
    }

    /// Removes segments that are no longer needed. Nothing waits for the removal.
    fn remove_obsolete(&mut self) {
        let names = self.position.contents.take_obsolete();
        if !names.is_empty() {
            self.helper.submit(HelperJob::Remove(names));
        }
    }

    /// Asks the helper for the spare file, and returns the channel for its response.
    fn request_spare(&self) -> Receiver<SpareResult> {
        let (reply, responses) = channel();
        self.helper.submit(HelperJob::Spare { bytes: self.spare_bytes, reply });
        responses
    }

    /// Returns the spare file. Waits for the helper if the file is not ready yet.
    fn take_spare(&mut self) -> SpareResult {
        let responses = match std::mem::replace(&mut self.spare, Spare::Absent) {
            Spare::Ready(file) => return Ok(file),
            Spare::Requested(responses) => match responses.recv() {
                // The response may be old, and space may have been freed since.
                Ok(Err(WriteError::NoSpace(_))) | Err(_) => self.request_spare(),
                Ok(result) => return result,
            },
            Spare::Absent => self.request_spare(),
        };
        responses
            .recv()
            .unwrap_or_else(|_| Err(WriteError::Failed("the log helper thread has stopped".into())))
    }

    /// Preallocates the next spare file and zero-fills ahead of the write position.
    fn preallocate(&mut self) -> Result<(), WriteError> {
        if let Spare::Requested(responses) = &self.spare {
            match responses.try_recv() {
                Ok(Ok(file)) => self.spare = Spare::Ready(file),
                Ok(Err(WriteError::NoSpace(_))) => self.spare = Spare::Absent,
                Ok(Err(error)) => return Err(error),
                Err(_) => {}
            }
        }
        let is_due =
            self.position.offset > self.segment_bytes / 2 || self.metrics.disk_full_reason().is_some();
        if is_due && matches!(self.spare, Spare::Absent) {
            self.spare = Spare::Requested(self.request_spare());
        }
        let Some(file) = self.helper_file.as_ref().filter(|_| self.helper.has_thread()) else {
            return Ok(());
        };
        let from = self.zeros_until;
        if self.position.offset + ZEROS_AHEAD_BYTES / 2 > from && from < self.segment_bytes {
            let until = (from + ZEROS_AHEAD_BYTES).min(self.segment_bytes);
            // This is set before the zeros are written. If the writer overtakes the helper thread, it writes
            // where there are no zeros yet, which is slower but just as correct.
            self.zeros_until = until;
            let (file, frontier) = (Arc::clone(file), Arc::clone(&self.frontier));
            self.helper.submit(HelperJob::ZeroFill { file, from, until, frontier });
        }
        Ok(())
    }
}

impl RaftLogBackend for Segments {
    fn write(&mut self, records: &[(GroupId, LogRecord)]) -> Result<(), WriteError> {
        self.ensure_space(records.iter().map(|(_, record)| record.bytes_max()).sum())?;
        self.put_records(records).map_err(|error| failed(&*self.disk, &self.name(), &error))?;
        self.check_not_deleted()?;
        if records.iter().any(|(_, record)| matches!(record, LogRecord::PurgeUpTo(_) | LogRecord::DropGroup))
        {
            // Otherwise a group that has purged its old entries would take a snapshot after every write.
            self.record_compaction_blockers();
            self.remove_obsolete();
        }
        self.record_space();
        self.preallocate()
    }

    fn reader(&self) -> Arc<dyn EntryReader> {
        Arc::clone(&self.position.contents.locations) as Arc<dyn EntryReader>
    }

    fn metrics(&self) -> Arc<LogMetrics> {
        Arc::clone(&self.metrics)
    }

    fn begin(&mut self) {
        self.helper.start();
    }

    fn shrink(&mut self) -> Result<(), WriteError> {
        if !self.options.is_elastic {
            return Ok(());
        }
        self.end();
        let disk = Arc::clone(&self.disk);
        let io_error = |error| classify(&*disk, "", &error);
        self.spare = Spare::Absent;
        if disk.list().map_err(io_error)?.iter().any(|name| name == segment::SPARE) {
            disk.remove(segment::SPARE).map_err(io_error)?;
        }
        let used_bytes = directory_bytes(&*disk).map_err(io_error)?.max(self.reserved);
        let live_bytes = self.position.contents.rewritable_bytes(self.options.segment_bytes);
        if live_bytes.is_some_and(|live_bytes| used_bytes > 2 * live_bytes + ELASTIC_BYTES_MIN) {
            self.spare_bytes = self.options.segment_bytes_after(0);
            self.rotate(true)?;
        }
        Ok(())
    }

    fn end(&mut self) {
        // Claims the rest of the segment, so that the helper thread writes no more zeros.
        self.frontier.advance(u64::MAX);
        self.helper.stop();
    }

    fn idle(&mut self) -> Result<(), WriteError> {
        // The current segment has its space already, so a disk that fills meanwhile does no harm.
        if self.metrics.disk_full_reason().is_some() { self.preallocate() } else { Ok(()) }
    }
}
