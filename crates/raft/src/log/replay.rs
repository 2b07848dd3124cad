//! Rebuilds the log of each group from the records of all groups, and checks that nothing is missing.

use std::collections::BTreeMap;

use super::backend::RecoveredGroup;
use super::checkpoint::Checkpoint;
use super::format::LogRecord;
use super::types::{LogEntry, LogId, Vote};
use crate::{GroupId, LogIndex};

/// The replay state of all groups seen so far.
#[derive(Default)]
pub(super) struct Replay {
    groups: BTreeMap<GroupId, GroupReplay>,
}

#[derive(Default)]
struct GroupReplay {
    /// The entries below this index are in missing segments. They must be purged by the end of the log.
    missing_until: LogIndex,
    /// The entries. The vote and the commit mark are only added at the end.
    recovered: RecoveredGroup,
}

impl Replay {
    /// Returns the records that advance a group from its replayed state to `state`, across missing segments.
    ///
    /// If the last entry of `state` was read, all earlier ones match too, because equal log ids mean equal
    /// logs. Otherwise it was in a removed segment, and nothing that was read is still needed.
    pub(super) fn skip_gap(&self, group: GroupId, state: &Checkpoint) -> Vec<LogRecord> {
        let continues = self.groups.get(&group).zip(state.last).is_some_and(|(replay, last)| {
            let entry_index = &replay.recovered.entry_index;
            entry_index.id_at(last.index) == Some(last) && entry_index.purged() <= state.purged
        });
        let mut records =
            vec![if continues { LogRecord::TruncateAfter(state.last) } else { LogRecord::DropGroup }];
        records.push(LogRecord::State { state: *state, is_rewrite: false });
        records.extend(state.purged.map(LogRecord::PurgeUpTo));
        records
    }

    /// Checks that a record can follow the ones before it. `state` is the state of its group so far, and
    /// `is_after_gap` indicates whether the preceding segment is missing.
    pub(super) fn check_next(
        &self,
        group: GroupId,
        state: Option<&Checkpoint>,
        record: &LogRecord,
        is_after_gap: bool,
    ) -> Result<(), String> {
        let current = state.copied().unwrap_or_default();
        match record {
            LogRecord::Entry(entry) => check_entry(&current, entry),
            LogRecord::Vote(vote) => {
                let order = |vote: &Vote| (vote.leader, vote.committed);
                match current.vote {
                    Some(old) if order(&old) > order(vote) => Err("the vote moves backwards".into()),
                    _ => Ok(()),
                }
            }
            LogRecord::State { state: recorded, .. } => match state {
                Some(known) if known == recorded => Ok(()),
                None if is_after_gap => Ok(()),
                _ => Err(format!("the state of Raft group {group} disagrees with the segments before it")),
            },
            _ => Ok(()),
        }
    }

    pub(super) fn apply(&mut self, group: GroupId, record: LogRecord) {
        if record == LogRecord::DropGroup {
            self.groups.remove(&group);
            return;
        }
        let replay = self.groups.entry(group).or_insert_with(|| match &record {
            LogRecord::State { state, .. } => GroupReplay::from_checkpoint(*state),
            _ => GroupReplay::default(),
        });
        replay.apply(record);
    }

    /// Returns a group that needs entries from a missing segment.
    pub(super) fn find_incomplete(&self, states: &BTreeMap<GroupId, Checkpoint>) -> Option<GroupId> {
        let purged_until =
            |group| states.get(group).and_then(|state| state.purged).map_or(0, |id| id.index + 1);
        self.groups
            .iter()
            .find(|(group, replay)| replay.missing_until > purged_until(*group))
            .map(|(group, _)| *group)
    }

    /// Checks for each group that the entries follow the purge mark without a gap, and that they include the
    /// last committed entry unless it is purged.
    pub(super) fn check(&self, states: &BTreeMap<GroupId, Checkpoint>) -> Result<(), String> {
        for (group, replay) in &self.groups {
            let state = states.get(group).copied().unwrap_or_default();
            replay.check(&state).map_err(|message| match *group {
                GroupId::SYSTEM => message,
                group => format!("Raft group {group}: {message}"),
            })?;
        }
        Ok(())
    }

    pub(super) fn finish(self, states: &BTreeMap<GroupId, Checkpoint>) -> BTreeMap<GroupId, RecoveredGroup> {
        let group = |(group, GroupReplay { recovered, .. })| {
            let Checkpoint { vote, committed, .. } = states.get(&group).copied().unwrap_or_default();
            (group, RecoveredGroup { vote, committed, ..recovered })
        };
        self.groups.into_iter().map(group).collect()
    }
}

fn check_entry(state: &Checkpoint, entry: &LogEntry) -> Result<(), String> {
    let LogId { leader, index } = entry.id;
    if let Some(expected) = state.next_index().filter(|expected| *expected != index) {
        return Err(format!("found entry {index}, expected {expected}"));
    }
    // The very first entry has term 0, for which there is no vote.
    if leader.term > 0 && state.vote.is_none_or(|vote| vote.leader < leader) {
        return Err(format!("an entry of term {} precedes a vote of that term", leader.term));
    }
    Ok(())
}

impl GroupReplay {
    fn from_checkpoint(state: Checkpoint) -> Self {
        let mut replay =
            GroupReplay { missing_until: state.next_index().unwrap_or(0), ..GroupReplay::default() };
        if let Some(purged) = state.purged {
            replay.recovered.entry_index.purge(purged);
        }
        replay
    }

    fn apply(&mut self, record: LogRecord) {
        let entry_index = &mut self.recovered.entry_index;
        match record {
            LogRecord::Entry(entry) => entry_index.push(entry.id, entry.payload.len()),
            LogRecord::TruncateAfter(keep) => {
                let from = keep.map_or(0, |keep| keep.index + 1);
                self.missing_until = self.missing_until.min(from);
                entry_index.truncate(from);
            }
            LogRecord::PurgeUpTo(id) => entry_index.purge(id),
            LogRecord::State { is_rewrite: true, .. } => {
                self.missing_until = 0;
                entry_index.clear();
            }
            LogRecord::State { .. }
            | LogRecord::Vote(_)
            | LogRecord::Committed(_)
            | LogRecord::Seal
            | LogRecord::DropGroup => {}
        }
    }

    fn check(&self, state: &Checkpoint) -> Result<(), String> {
        let Checkpoint { purged, committed, last, .. } = *state;
        let entry_index = &self.recovered.entry_index;
        let first = (!entry_index.is_empty()).then(|| entry_index.first_index());
        if let (Some(first), Some(purged)) = (first, purged)
            && first != purged.index + 1
        {
            return Err(format!(
                "entries begin with {first} and are purged up to {}: some are missing",
                purged.index
            ));
        }
        if entry_index.last() != last {
            return Err(format!("the log ends with {last:?} but does not contain that entry"));
        }
        let Some(committed) = committed else { return Ok(()) };
        if last.is_none_or(|last| last.index < committed.index) {
            let last = last.map_or("nothing".into(), |last| last.index.to_string());
            return Err(format!(
                "entry {} is marked as committed, but the log ends with {last}",
                committed.index
            ));
        }
        let stored = entry_index.id_at(committed.index).filter(|id| Some(*id) != purged);
        match stored {
            Some(id) if id != committed => Err(format!(
                "entry {} is marked as committed with term {}, but the stored entry has term {}",
                committed.index, committed.leader.term, id.leader.term
            )),
            _ => Ok(()),
        }
    }
}
