//! Checks that a node's vote never regresses, in memory or on disk, even across restarts.

use std::collections::BTreeMap;

use samyama_raft::{Leadership, MemberId};

use super::{Event, Invariant};

#[derive(Default)]
pub struct MonotonicVotes {
    /// The highest vote that each node has accepted.
    accepted: BTreeMap<MemberId, Leadership>,
}

impl MonotonicVotes {
    fn compare(&self, node: MemberId, stage: &str, vote: Option<Leadership>) -> Result<(), String> {
        match self.accepted.get(&node) {
            Some(accepted) if vote.is_none_or(|vote| vote < *accepted) => Err(format!(
                "node {node} accepted {accepted:?}, but its vote {stage} is {vote:?}: it could vote twice"
            )),
            _ => Ok(()),
        }
    }
}

impl Invariant for MonotonicVotes {
    fn name(&self) -> &'static str {
        "votes never regress"
    }

    fn observe(&mut self, event: &Event) -> Result<(), String> {
        match event {
            Event::VoteAccepted { node, vote } => {
                let accepted = self.accepted.entry(*node).or_insert(vote.leader);
                *accepted = (*accepted).max(vote.leader);
                Ok(())
            }
            Event::Started { node, log } => {
                self.compare(*node, "at its start", log.vote().map(|vote| vote.leader))
            }
            Event::Durable { logs } => logs.iter().try_for_each(|(node, log)| {
                self.compare(*node, "on its disk", log.vote.map(|vote| vote.leader))
            }),
            _ => Ok(()),
        }
    }
}
