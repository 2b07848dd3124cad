//! An index of the segment files, without the payloads. Recovery builds it from the records that it reads,
//! and the writer updates it with the records that it writes.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use super::checkpoint::Checkpoint;
use super::format::{LogRecord, RecordPosition, seed, write_record};
use super::locations::Locations;
use super::segment::{self, HEADER_BYTES};
use crate::disk::{Disk, DiskFile};
use crate::{GroupId, LogIndex};

/// A segment, and the highest index of the entries of each group in it that may still be needed.
#[derive(Clone, Debug, Default)]
pub(super) struct SegmentInfo {
    pub(super) first_sequence: u64,
    pub(super) newest: BTreeMap<GroupId, LogIndex>,
}

#[derive(Default)]
pub(super) struct Contents {
    /// The state of each group.
    pub(super) groups: BTreeMap<GroupId, Checkpoint>,
    /// The segments in use, oldest first.
    pub(super) segments: Vec<SegmentInfo>,
    pub(super) locations: Arc<Locations>,
}

/// The write position in a newly started segment.
pub(super) struct SegmentStart {
    pub(super) offset: u64,
    /// The sequence number of the next record.
    pub(super) sequence: u64,
}

impl Contents {
    /// Returns the state of the system group, which the header of a segment contains.
    pub(super) fn system_state(&self) -> Checkpoint {
        self.groups.get(&GroupId::SYSTEM).copied().unwrap_or_default()
    }

    /// Records that the following records are in a new segment.
    pub(super) fn begin_segment(&mut self, first_sequence: u64, file: Arc<dyn DiskFile>, owner: &[u8; 24]) {
        self.locations.lock().begin_segment(first_sequence, file, seed(owner, first_sequence));
        self.segments.push(SegmentInfo { first_sequence, newest: BTreeMap::new() });
    }

    /// Updates the contents for one more record, which begins at `offset` of the newest segment.
    pub(super) fn track(&mut self, group: GroupId, record: &LogRecord, offset: u64) {
        self.groups.entry(group).or_default().track(record);
        let mut locations = self.locations.lock();
        match record {
            LogRecord::Entry(entry) => {
                locations.add(group, entry.id.index, offset, record.bytes_max());
                if let Some(segment) = self.segments.last_mut() {
                    let newest = segment.newest.entry(group).or_default();
                    *newest = entry.id.index.max(*newest);
                }
            }
            LogRecord::TruncateAfter(keep) => {
                locations.truncate(group, keep.map_or(0, |keep| keep.index + 1))
            }
            LogRecord::PurgeUpTo(id) => locations.purge(group, id.index),
            LogRecord::State { is_rewrite: true, .. } | LogRecord::DropGroup => {
                // The entries in earlier segments are no longer needed.
                locations.drop_group(group);
                for segment in &mut self.segments {
                    segment.newest.remove(&group);
                }
                if *record == LogRecord::DropGroup {
                    self.groups.remove(&group);
                }
            }
            LogRecord::State { .. } | LogRecord::Vote(_) | LogRecord::Committed(_) | LogRecord::Seal => {}
        }
    }

    /// Returns the records with which every segment begins: the state of each group. The system group's state
    /// is in the header.
    pub(super) fn states(&self) -> Vec<(GroupId, LogRecord)> {
        let others = self.groups.iter().filter(|(group, _)| **group != GroupId::SYSTEM);
        others.map(|(group, state)| (*group, LogRecord::State { state: *state, is_rewrite: false })).collect()
    }

    /// Turns the spare file into a segment that begins with these records.
    ///
    /// # Errors
    /// Any I/O error. If the disk is full, nothing has changed, and the file is again a spare file.
    pub(super) fn begin(
        &mut self,
        disk: &dyn Disk,
        spare: &Arc<dyn DiskFile>,
        first_sequence: u64,
        owner: &[u8; 24],
        records: &[(GroupId, LogRecord)],
    ) -> io::Result<SegmentStart> {
        let (mut bytes, mut offsets) = (Vec::new(), Vec::with_capacity(records.len()));
        for (count, (group, record)) in records.iter().enumerate() {
            let position = RecordPosition {
                seed: seed(owner, first_sequence),
                offset: HEADER_BYTES + bytes.len() as u64,
                batch_first: first_sequence,
                sequence: first_sequence + count as u64,
            };
            offsets.push(position.offset);
            write_record(record, *group, position, &mut bytes);
        }
        spare.reserve(HEADER_BYTES + bytes.len() as u64)?;
        segment::begin(disk, &**spare, first_sequence, owner, &self.system_state(), &bytes)?;
        self.begin_segment(first_sequence, Arc::clone(spare), owner);
        for ((group, record), offset) in records.iter().zip(offsets) {
            self.track(*group, record, offset);
        }
        let offset = HEADER_BYTES + bytes.len() as u64;
        Ok(SegmentStart { offset, sequence: first_sequence + records.len() as u64 })
    }

    /// Yields the groups that still need entries of a segment.
    pub(super) fn pinning_groups<'a>(&'a self, segment: &'a SegmentInfo) -> impl Iterator<Item = GroupId> {
        let needs = |(group, newest): &(&GroupId, &LogIndex)| {
            let purged = self.groups.get(group).map(|state| state.purged);
            purged.is_some_and(|purged| purged.is_none_or(|purged| **newest > purged.index))
        };
        segment.newest.iter().filter(needs).map(|(group, _)| *group)
    }

    /// Removes the segments that are no longer needed, at any position, and returns their names. All their
    /// entries are purged or are in a later segment, and every later segment begins with the state that their
    /// other records produced.
    pub(super) fn take_obsolete(&mut self) -> Vec<String> {
        let sealed = self.segments.iter().rev().skip(1).rev();
        let obsolete = sealed.filter(|segment| self.pinning_groups(segment).next().is_none());
        let removed: Vec<u64> = obsolete.map(|segment| segment.first_sequence).collect();
        self.segments.retain(|segment| removed.binary_search(&segment.first_sequence).is_err());
        removed.iter().for_each(|first_sequence| self.locations.lock().end_segment(*first_sequence));
        removed.into_iter().map(segment::name).collect()
    }
}
