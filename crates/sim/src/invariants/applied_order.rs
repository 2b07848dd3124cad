//! Checks that each process of a node applies every entry once, in order and without a gap. If a snapshot was
//! installed, it begins after that.

use std::collections::BTreeMap;

use samyama_raft::{LogIndex, MemberId};

use super::{Event, Invariant};

#[derive(Default)]
pub struct AppliedOrder {
    /// The index that each node has to apply next.
    next_index: BTreeMap<MemberId, LogIndex>,
}

impl Invariant for AppliedOrder {
    fn name(&self) -> &'static str {
        "entries are applied in order"
    }

    fn observe(&mut self, event: &Event) -> Result<(), String> {
        match event {
            Event::Started { node, .. } => {
                // If there is a snapshot on disk, it is loaded before this event, and `Installed` was
                // reported.
                self.next_index.entry(*node).or_default();
                Ok(())
            }
            Event::Installed { node, last } => {
                self.next_index.insert(*node, last.map_or(0, |last| last + 1));
                Ok(())
            }
            Event::Applied { node, entry, .. } => {
                let next_index = self.next_index.entry(*node).or_default();
                if entry.index != *next_index {
                    return Err(format!("node {node} applies entry {}, expected {next_index}", entry.index));
                }
                *next_index += 1;
                Ok(())
            }
            _ => Ok(()),
        }
    }
}
