//! Checks that all nodes apply the same entry at an index, across restarts, and that a later entry never
//! comes from an earlier leader.

use std::collections::BTreeMap;

use samyama_raft::{Applied, LogIndex};

use super::{Event, Invariant, OracleEntry};

#[derive(Default)]
pub struct CommittedStable {
    committed: BTreeMap<LogIndex, (OracleEntry, Applied)>,
}

impl Invariant for CommittedStable {
    fn name(&self) -> &'static str {
        "committed entries never change"
    }

    fn observe(&mut self, event: &Event) -> Result<(), String> {
        let Event::Applied { node, entry, outcome } = event else { return Ok(()) };
        if let Some((known, result)) = self.committed.get(&entry.index) {
            if known != entry {
                return Err(format!("node {node} applies {entry:?} where {known:?} was applied"));
            }
            if result != outcome {
                return Err(format!(
                    "entry {} resulted in {outcome:?} on node {node} but in {result:?} elsewhere",
                    entry.index
                ));
            }
            return Ok(());
        }
        let before = self.committed.range(..entry.index).next_back();
        if let Some((_, (before, _))) = before.filter(|(_, (before, _))| before.leader > entry.leader) {
            return Err(format!("{entry:?} follows {before:?}: the leader id regressed"));
        }
        let after = self.committed.range(entry.index..).next();
        if let Some((_, (after, _))) = after.filter(|(_, (after, _))| after.leader < entry.leader) {
            return Err(format!("{after:?} follows {entry:?}: the leader id regressed"));
        }
        self.committed.insert(entry.index, (*entry, outcome.clone()));
        Ok(())
    }
}
