//! The ids and sizes of all entries in the log of one group, without their payloads. The newest payloads are
//! in memory, and all of them are on disk.

use std::collections::VecDeque;
use std::ops::Range;

use super::types::LogId;
use crate::{Leadership, LogIndex};

/// The per-entry overhead added to the payload size.
const ENTRY_BYTES: usize = 32;

/// Entry metadata of a group's log, by index.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct EntryIndex {
    /// A snapshot covers all entries up to and including this one.
    purged: Option<LogId>,
    /// The index of the first entry. Undefined if empty.
    first: LogIndex,
    /// The size of each entry's payload.
    sizes: VecDeque<u32>,
    /// The sum of `sizes`.
    bytes: u64,
    /// The leaderships under which the entries were appended, each with the index of its first entry here.
    leaderships: VecDeque<(LogIndex, Leadership)>,
}

impl EntryIndex {
    pub fn purged(&self) -> Option<LogId> {
        self.purged
    }

    /// Returns the id of the last entry, or of the last purged one if there is no entry.
    pub fn last(&self) -> Option<LogId> {
        match self.leaderships.back() {
            Some((_, leader)) => {
                Some(LogId { leader: *leader, index: self.first + self.sizes.len() as u64 - 1 })
            }
            None => self.purged,
        }
    }

    /// Returns the index of the first entry, or of the next one if there is no entry. A log that has never
    /// held anything may begin at any index.
    pub fn first_index(&self) -> LogIndex {
        if self.sizes.is_empty() { self.purged.map_or(0, |id| id.index + 1) } else { self.first }
    }

    pub fn is_empty(&self) -> bool {
        self.sizes.is_empty()
    }

    /// Returns the payload bytes of all entries.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the payload bytes of the entries up to and including `index`.
    pub fn bytes_up_to(&self, index: LogIndex) -> u64 {
        let count = (index + 1).saturating_sub(self.first) as usize;
        self.sizes.iter().take(count).map(|size| u64::from(*size)).sum()
    }

    /// Returns the id of the entry at an index, if it is present or is the last purged one.
    pub fn id_at(&self, index: LogIndex) -> Option<LogId> {
        if let Some(purged) = self.purged.filter(|purged| purged.index == index) {
            return Some(purged);
        }
        let offset = index.checked_sub(self.first)?;
        if offset >= self.sizes.len() as u64 {
            return None;
        }
        let later = self.leaderships.partition_point(|(first_index, _)| *first_index <= index);
        let (_, leader) = self.leaderships[later - 1];
        Some(LogId { leader, index })
    }

    /// Appends an entry.
    ///
    /// # Panics
    /// If it does not follow the last one, which would leave a gap in the log.
    pub fn push(&mut self, id: LogId, payload_bytes: usize) {
        if self.sizes.is_empty() {
            self.first = id.index;
        }
        let (index, expected) = (id.index, self.first + self.sizes.len() as u64);
        assert!(expected == index, "appended entry {index}, expected {expected}: the log would have a gap");
        if self.leaderships.back().is_none_or(|(_, leader)| *leader != id.leader) {
            self.leaderships.push_back((index, id.leader));
        }
        self.sizes.push_back(payload_bytes as u32);
        self.bytes += payload_bytes as u64;
    }

    /// Removes all entries with this index or a higher one.
    pub fn truncate(&mut self, from: LogIndex) {
        while !self.sizes.is_empty() && self.first + self.sizes.len() as u64 > from {
            self.bytes -= u64::from(self.sizes.pop_back().unwrap_or(0));
        }
        let end = self.first + self.sizes.len() as u64;
        while self.leaderships.back().is_some_and(|(first_index, _)| *first_index >= end) {
            self.leaderships.pop_back();
        }
    }

    /// Removes all entries up to and including `id`, which may be later than the last entry.
    pub fn purge(&mut self, id: LogId) {
        self.purged = Some(id);
        let removed = (id.index + 1).saturating_sub(self.first).min(self.sizes.len() as u64) as usize;
        self.bytes -= self.sizes.drain(..removed).map(u64::from).sum::<u64>();
        self.first += removed as u64;
        while self.leaderships.get(1).is_some_and(|(first_index, _)| *first_index <= self.first) {
            self.leaderships.pop_front();
        }
        match self.leaderships.front_mut() {
            Some(_) if self.sizes.is_empty() => self.leaderships.clear(),
            Some((first_index, _)) => *first_index = self.first,
            None => {}
        }
    }

    /// Removes all entries, because they are going to be added again.
    pub fn clear(&mut self) {
        let purged = self.purged;
        *self = EntryIndex { purged, ..EntryIndex::default() };
    }

    /// Clamps a range to the stored entries, up to about `bytes_max` bytes. It contains at least one entry if
    /// the range contains any.
    pub fn find(&self, range: &Range<LogIndex>, bytes_max: usize) -> Range<LogIndex> {
        let start = range.start.max(self.first_index());
        let until = range.end.min(self.first_index() + self.sizes.len() as u64);
        let (mut end, mut bytes) = (start, 0_usize);
        while end < until && (end == start || bytes < bytes_max) {
            bytes = bytes.saturating_add(self.sizes[(end - self.first) as usize] as usize + ENTRY_BYTES);
            end += 1;
        }
        start..end.max(start)
    }

    /// Returns the index to purge up to, so that at most `entries_max` entries and `bytes_max` payload bytes
    /// remain at or before `index`. Returns None if there is nothing to purge.
    pub fn purge_index(&self, index: LogIndex, entries_max: u64, bytes_max: u64) -> Option<LogIndex> {
        let known = index.checked_sub(self.first_index())?;
        let (mut entries, mut bytes) = (0, 0);
        for offset in (0..(known + 1).min(self.sizes.len() as u64)).rev() {
            entries += 1;
            bytes += u64::from(self.sizes[offset as usize]);
            if entries > entries_max || bytes > bytes_max {
                return Some(self.first + offset);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(term: u64, index: LogIndex) -> LogId {
        LogId { leader: Leadership { term, node: 1 }, index }
    }

    /// Entries 5 to 14, of the terms 1 (5 to 7), 2 (8) and 4 (9 to 14). The payload of entry n has n bytes.
    fn entry_index() -> EntryIndex {
        let mut entry_index = EntryIndex::default();
        for index in 5..15 {
            let term = if index < 8 { 1 } else { 2 + 2 * u64::from(index > 8) };
            entry_index.push(id(term, index), index as usize);
        }
        entry_index
    }

    #[test]
    fn ids_are_found_after_any_purge_and_truncation() {
        let original = entry_index();
        assert_eq!((original.first_index(), original.last(), original.bytes()), (5, Some(id(4, 14)), 95));
        for purged in 3..18 {
            for from in 0..18 {
                let mut entry_index = original.clone();
                entry_index.truncate(from);
                entry_index.purge(id(9, purged));
                let is_retained = |index: &LogIndex| *index > purged && *index < from;
                for index in 0..20 {
                    let expected = original.id_at(index).filter(|_| is_retained(&index));
                    let expected = if index == purged { Some(id(9, purged)) } else { expected };
                    assert_eq!(entry_index.id_at(index), expected, "{index} of {from} and {purged}");
                }
                let last = (5..15).rfind(is_retained).and_then(|index| original.id_at(index));
                assert_eq!(entry_index.last(), last.or(Some(id(9, purged))));
                assert_eq!(entry_index.bytes(), (5..15).filter(is_retained).sum::<u64>());
            }
        }
    }

    #[test]
    fn a_range_is_clamped_to_the_log_and_a_size_limit() {
        let entry_index = entry_index();
        assert_eq!(entry_index.find(&(0..u64::MAX), usize::MAX), 5..15);
        assert_eq!(entry_index.find(&(0..7), usize::MAX), 5..7);
        assert_eq!(entry_index.find(&(9..20), 1), 9..10, "at least one");
        assert_eq!(entry_index.find(&(9..20), ENTRY_BYTES + 10), 9..11);
        assert!(entry_index.find(&(15..20), 9).is_empty() && entry_index.find(&(0..5), 9).is_empty());
        assert!(EntryIndex::default().find(&(0..9), 9).is_empty());
        assert_eq!(entry_index.purge_index(10, 2, 1_000), Some(8));
        assert_eq!(entry_index.purge_index(10, 9, 27), Some(7), "the entries 8 to 10 have 27 bytes");
        assert_eq!(entry_index.purge_index(10, 9, 1_000), None);
    }
}
