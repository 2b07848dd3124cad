//! A digest of what the RocksDB log should contain, which every batch stores.
//!
//! RocksDB does not notice that one of its older write-ahead logs is missing or truncated. Quiet groups then lose
//! records, while the latest batch is intact. A leadership and an index identify an entry, so the digest needs no
//! payloads.

use std::collections::{BTreeMap, BTreeSet};

use borsh::BorshSerialize;
use samyama_bytes::to_borsh;

use super::format::LogRecord;
use super::types::{LogId, Vote};
use crate::{GroupId, Leadership, LogIndex};

#[derive(Default)]
pub(super) struct Digest {
    groups: BTreeMap<GroupId, Outline>,
    /// The groups that have changed since the last call of [`Digest::value`].
    changed: BTreeSet<GroupId>,
    /// The sum of the checksums of all other groups.
    sum: u64,
}

/// The log of one group, without its payloads and its commit mark.
#[derive(Default, PartialEq, BorshSerialize)]
struct Outline {
    vote: Option<Vote>,
    purged: Option<LogId>,
    runs: Vec<Run>,
}

/// Consecutive entries of one leadership.
#[derive(PartialEq, BorshSerialize)]
struct Run {
    leader: Leadership,
    start: LogIndex,
    end: LogIndex,
}

impl Digest {
    pub(super) fn value(&mut self) -> u64 {
        while let Some(group) = self.changed.pop_first() {
            self.sum += self.groups.get(&group).map_or(0, |outline| outline.checksum(group));
        }
        self.sum
    }

    pub(super) fn apply(&mut self, group: GroupId, record: &LogRecord) {
        let outline = self.groups.entry(group).or_default();
        if self.changed.insert(group) {
            self.sum -= outline.checksum(group);
        }
        outline.apply(record);
        if *record == LogRecord::DropGroup {
            self.groups.remove(&group);
        }
    }
}

impl Outline {
    fn apply(&mut self, record: &LogRecord) {
        match record {
            LogRecord::Entry(entry) => {
                let LogId { leader, index } = entry.id;
                match self.runs.last_mut() {
                    Some(run) if (run.leader, run.end) == (leader, index) => run.end += 1,
                    _ => self.runs.push(Run { leader, start: index, end: index + 1 }),
                }
            }
            LogRecord::Vote(vote) => self.vote = Some(*vote),
            LogRecord::TruncateAfter(keep) => self.retain(0, keep.map_or(0, |id| id.index + 1)),
            LogRecord::PurgeUpTo(id) => self.purged = Some(*id),
            LogRecord::DropGroup => *self = Self::default(),
            LogRecord::Committed(_) | LogRecord::Seal | LogRecord::State { .. } => {}
        }
        self.retain(self.purged.map_or(0, |id| id.index + 1), LogIndex::MAX);
    }

    fn retain(&mut self, start: LogIndex, end: LogIndex) {
        self.runs.retain_mut(|run| {
            (run.start, run.end) = (run.start.max(start), run.end.min(end));
            run.start < run.end
        });
    }

    /// An empty group has 0, because it need not have a column family.
    fn checksum(&self, group: GroupId) -> u64 {
        if *self == Self::default() { 0 } else { crc32c::crc32c(&to_borsh(&(group.0, self))).into() }
    }
}
