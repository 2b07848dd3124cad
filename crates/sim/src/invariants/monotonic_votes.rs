//! Checks that a node's vote never regresses, in memory or on disk, even across restarts.

use std::collections::BTreeMap;

use samyama_raft::{Leadership, MemberId};

use super::{Event, Invariant};

#[derive(Default)]
pub struct MonotonicVotes {
    /// The highest vote that each node has accepted.
    promised: BTreeMap<MemberId, Leadership>,
}

impl MonotonicVotes {
    fn compare(&self, node: MemberId, what: &str, vote: Option<Leadership>) -> Result<(), String> {
        match self.promised.get(&node) {
            Some(promised) if vote.is_none_or(|vote| vote < *promised) => Err(format!(
                "node {node} accepted {promised:?}, but its vote {what} is {vote:?}: it could vote twice"
            )),
            _ => Ok(()),
        }
    }
}

impl Invariant for MonotonicVotes {
    fn name(&self) -> &'static str {
        "votes never go back"
    }

    fn observe(&mut self, event: &Event) -> Result<(), String> {
        match event {
            Event::Promised { node, vote } => {
                let promised = self.promised.entry(*node).or_insert(vote.leader);
                *promised = (*promised).max(vote.leader);
                Ok(())
            }
            Event::Began { node, log } => {
                self.compare(*node, "at its start", log.vote().map(|vote| vote.leader))
            }
            Event::Durable { logs } => logs.iter().try_for_each(|(node, log)| {
                self.compare(*node, "on its disk", log.vote.map(|vote| vote.leader))
            }),
            _ => Ok(()),
        }
    }
}
