//! Checks that each process of a node applies every entry once, in order and without a gap. If a snapshot was
//! installed, it begins after that.

use std::collections::BTreeMap;

use samyama_raft::{LogIndex, MemberId};

use super::{Event, Invariant};

#[derive(Default)]
pub struct AppliedOrder {
    /// The index that each node has to apply next.
    due: BTreeMap<MemberId, LogIndex>,
}

impl Invariant for AppliedOrder {
    fn name(&self) -> &'static str {
        "entries are applied in order"
    }

    fn observe(&mut self, event: &Event) -> Result<(), String> {
        match event {
            Event::Began { node, .. } => {
                // If there is a snapshot on disk, it is loaded before this event, and `Installed` was
                // reported.
                self.due.entry(*node).or_default();
                Ok(())
            }
            Event::Installed { node, last } => {
                self.due.insert(*node, last.map_or(0, |last| last + 1));
                Ok(())
            }
            Event::Applied { node, entry, .. } => {
                let due = self.due.entry(*node).or_default();
                if entry.index != *due {
                    return Err(format!("node {node} applies entry {}, expected {due}", entry.index));
                }
                *due += 1;
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
