//! Builds a graph from the decoded sections of a snapshot.

use std::collections::VecDeque;
use std::ops::Range;

use super::section::{Records, Section};
use crate::store::slots::locate;
use crate::{Adjacent, ApplyError, Effect, Graph};

/// A graph that is being loaded. It has no adjacency and no indexes yet.
#[derive(Default)]
pub(super) struct Loader {
    graph: Graph,
    /// The effects that create indexes and constraints. They are applied last.
    schema: VecDeque<Effect>,
}

impl Loader {
    pub(super) fn load(&mut self, section: Section) -> Result<(), ApplyError> {
        let graph = &mut self.graph;
        match section {
            Section::Tokens(tokens) => {
                for (kind, name) in tokens {
                    graph.change(&Effect::CreateToken { kind, id: graph.tokens.names(kind).len(), name })?;
                }
            }
            Section::Nodes(records, labels) => {
                for run in runs(&records.ids, |a, b| labels.get(a) == labels.get(b)) {
                    graph.append_nodes(&records.ids[run.clone()], labels.get(run.start))?;
                }
                self.load_properties(true, &records)?;
            }
            Section::Relationships(records, ends) => {
                for run in runs(&records.ids, |_, _| true) {
                    graph.append_relationships(&records.ids[run.clone()], &ends[run])?;
                }
                self.load_properties(false, &records)?;
            }
            Section::Schema(effects) => self.schema.extend(effects),
        }
        Ok(())
    }

    fn load_properties(&mut self, is_node: bool, records: &Records) -> Result<(), ApplyError> {
        self.graph.track_fact(records.fingerprint, true);
        if records.has_properties() {
            for (record, id) in records.ids.iter().enumerate() {
                self.graph.append_properties(is_node, *id, records.properties(record))?;
            }
        }
        Ok(())
    }

    /// Returns a lower bound on the memory that the missing relationships and the adjacency will take.
    pub(super) fn remaining_bytes_min(&self, relationships: u64) -> u64 {
        let missing = relationships.saturating_sub(self.graph.relationship_count());
        missing.saturating_add(relationships.saturating_mul(2)).saturating_mul(size_of::<Adjacent>() as u64)
    }

    /// Creates one index or constraint. Returns false if none is left.
    pub(super) fn build_next_index(&mut self) -> Result<bool, ApplyError> {
        self.schema.pop_front().map_or(Ok(false), |effect| self.graph.change(&effect).map(|()| true))
    }

    pub(super) fn finish(mut self, threads: usize) -> Graph {
        self.graph.build_adjacency(threads);
        self.graph
    }
}

/// Splits records into runs that share a page of ids, and are alike.
fn runs(ids: &[u64], is_alike: impl Fn(usize, usize) -> bool) -> impl Iterator<Item = Range<usize>> {
    let mut start = 0;
    std::iter::from_fn(move || {
        let page = locate(*ids.get(start)?).0;
        let end = (start + 1..ids.len()).find(|at| locate(ids[*at]).0 != page || !is_alike(start, *at));
        Some(std::mem::replace(&mut start, end.unwrap_or(ids.len()))..start)
    })
}
