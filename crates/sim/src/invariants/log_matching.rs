//! Checks that two logs which have an entry of the same leader at the same index have the same entry there,
//! and the same entries before it.
//!
//! A leader is identified by its term and its node, so there may be two leaders in one term. The property
//! holds for each of them.

use std::collections::BTreeMap;

use samyama_raft::MemberId;
use samyama_raft::log::{Log, LogId};

use super::{Event, Invariant};

#[derive(Default)]
pub struct LogMatching {
    /// For every entry ever seen: the entry before it, and the CRC of its content.
    known: BTreeMap<LogId, (Option<LogId>, u32)>,
    /// The entries of each node's log that have been compared.
    compared: BTreeMap<MemberId, Vec<LogId>>,
}

impl LogMatching {
    fn compare(&mut self, node: MemberId, log: &Log) -> Result<(), String> {
        let compared = self.compared.entry(node).or_default();
        let (purged, last) = log.bounds();
        // Unchanged entries and their predecessors need not be compared again.
        while compared.last().is_some_and(|id| {
            last.is_none_or(|last| id.index > last.index) || log.id_at(id.index).is_some_and(|now| now != *id)
        }) {
            compared.pop();
        }
        let from = compared.last().map_or(0, |id| id.index + 1);
        let mut before = compared.last().copied().or(purged);
        // A disk that fails is not a violation.
        for entry in log.read(from..u64::MAX, usize::MAX).unwrap_or_default() {
            // After a purge or a snapshot, the log may continue with a gap.
            let previous = before.filter(|id| id.index + 1 == entry.id.index);
            let crc = crc32c::crc32c(&entry.payload);
            match self.known.get(&entry.id) {
                None => drop(self.known.insert(entry.id, (previous, crc))),
                Some((known_previous, known_crc)) => {
                    if *known_crc != crc {
                        return Err(format!("node {node} has different content for entry {:?}", entry.id));
                    }
                    if let (Some(known), Some(actual)) = (known_previous, previous)
                        && *known != actual
                    {
                        return Err(format!(
                            "node {node} has {actual:?} before {:?}, where another log has {known:?}",
                            entry.id
                        ));
                    }
                }
            }
            before = Some(entry.id);
            compared.push(entry.id);
        }
        Ok(())
    }
}

impl Invariant for LogMatching {
    fn name(&self) -> &'static str {
        "log matching"
    }

    fn observe(&mut self, event: &Event) -> Result<(), String> {
        match event {
            Event::Started { node, log } => {
                self.compared.remove(node);
                self.compare(*node, log)
            }
            Event::Sampled { node, log, .. } => self.compare(*node, log),
            _ => Ok(()),
        }
    }
}
