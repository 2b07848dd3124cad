//! Checks on every node that `purged <= applied <= committed`, that nothing is applied beyond the end of the
//! log, and that the term and the applied index never decrease within a process.

use std::collections::BTreeMap;

use samyama_raft::{LogIndex, MemberId};

use super::{Event, Invariant};

#[derive(Default)]
pub struct LogPositions {
    /// The term and the applied index of each node when it was last sampled.
    before: BTreeMap<MemberId, (u64, LogIndex)>,
}

impl Invariant for LogPositions {
    fn name(&self) -> &'static str {
        "log positions are ordered"
    }

    fn observe(&mut self, event: &Event) -> Result<(), String> {
        match event {
            Event::Started { node, .. } => {
                self.before.remove(node);
                Ok(())
            }
            Event::Sampled { node, log, status, .. } => {
                // `purged` and `last` are taken from the log, because `status` is not an atomic snapshot.
                let (purged, last) = log.bounds();
                let (purged, last) = (purged.map_or(0, |id| id.index), last.map_or(0, |id| id.index));
                let applied = status.applied_index;
                if purged > applied {
                    return Err(format!("node {node} has purged up to {purged} and applied up to {applied}"));
                }
                if applied > last.max(purged) {
                    return Err(format!("node {node} has applied {applied} and its log ends at {last}"));
                }
                if status.committed_index < applied {
                    return Err(format!(
                        "node {node} has applied {applied} beyond {}",
                        status.committed_index
                    ));
                }
                let now = (status.term, applied);
                let before = self.before.insert(*node, now).unwrap_or(now);
                if now.0 < before.0 || now.1 < before.1 {
                    return Err(format!(
                        "node {node} regressed: (term, applied) was {before:?} and is {now:?}"
                    ));
                }
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
