//! Prevents mostly idle groups from pinning many segments (`docs/architecture/storage.md`).
//!
//! A segment is removed as soon as no group needs its entries, even if older segments remain. So a group that
//! is closed pins at most the segments that it has written to. If it has few entries, they are rewritten at
//! the beginning of a new segment. Otherwise, the group is asked to take a snapshot.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::backend::EntryReader;
use super::contents::Contents;
use super::format::LogRecord;
use super::locations::Extent;
use crate::GroupId;

/// Rewritten entries of all groups use at most 1/N of a segment.
const REWRITE_DIVISOR: u64 = 8;
/// Entries up to this total size are rewritten once their segment is the second newest.
const SMALL_BYTES_MAX: u64 = 64 << 10;
/// A group that has written nothing into this many of the newest segments is idle.
const IDLE_AGE: u32 = 4;
/// Larger entries are rewritten at this age. A group that is open has had time for a snapshot by then.
const REWRITE_AGE: u32 = 2 * IDLE_AGE;
/// A group is sparse if its entries are spread over more segments than this,
const SPARSE_AGE: u32 = 16;
/// and fill less than 1/N of them.
const SPARSE_DIVISOR: u64 = 64;

impl Contents {
    fn extents(&self) -> Vec<(GroupId, Extent)> {
        let locations = self.locations.lock();
        self.groups.keys().filter_map(|group| Some((*group, locations.extent(*group)?))).collect()
    }

    /// Returns the records with which the next segment begins: the state of each group, and the old entries of some.
    /// With `rewrites_all`, entries of any age are included.
    pub(super) fn initial_records(
        &self,
        segment_bytes: u64,
        rewrites_all: bool,
    ) -> Vec<(GroupId, LogRecord)> {
        let (mut extents, mut space) = (self.extents(), segment_bytes / REWRITE_DIVISOR);
        // If not all groups fit, the oldest entries go first.
        extents.sort_by_key(|(_, extent)| Reverse(extent.oldest_age));
        let mut rewritten = BTreeMap::new();
        for (group, Extent { range, bytes, oldest_age, .. }) in extents {
            let age_min = if bytes <= SMALL_BYTES_MAX { 1 } else { REWRITE_AGE };
            if (rewrites_all || oldest_age >= age_min) && bytes <= space {
                space -= bytes;
                match self.locations.read(group, range) {
                    Ok(entries) => drop(rewritten.insert(group, entries)),
                    // The group then blocks compaction, so a snapshot replaces these entries.
                    Err(error) => tracing::error!(%group, "could not rewrite old log entries: {error}"),
                }
            }
        }
        let mut records = self.states();
        records.retain(|(group, _)| !rewritten.contains_key(group));
        for (group, entries) in rewritten {
            records.push((group, LogRecord::State { state: self.groups[&group], is_rewrite: true }));
            records.extend(entries.into_iter().map(|entry| (group, LogRecord::Entry(entry))));
        }
        records
    }

    /// Returns the size of all entries, if one segment can begin with them.
    pub(super) fn rewritable_bytes(&self, segment_bytes: u64) -> Option<u64> {
        Some(self.extents().iter().map(|(_, extent)| extent.bytes).sum())
            .filter(|bytes| *bytes <= segment_bytes / REWRITE_DIVISOR)
    }

    /// Returns the mostly idle groups that pin old segments.
    pub(super) fn compaction_blockers(&self, segment_bytes: u64) -> BTreeSet<GroupId> {
        let blocks_compaction = |Extent { bytes, oldest_age, newest_age, .. }: &Extent| {
            let is_sparse =
                *oldest_age > SPARSE_AGE && bytes * SPARSE_DIVISOR < u64::from(*oldest_age) * segment_bytes;
            *newest_age >= IDLE_AGE || is_sparse
        };
        self.extents()
            .into_iter()
            .filter(|(_, extent)| blocks_compaction(extent))
            .map(|(group, _)| group)
            .collect()
    }
}
