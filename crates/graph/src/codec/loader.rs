//! Builds a graph from the decoded sections of a snapshot.

use std::io;
use std::ops::Range;

use samyama_base::allocator::as_memory_grows;

use super::section::Section;
use super::snapshot::from_apply_error;
use crate::store::slots::locate;
use crate::value::interned::BulkInterner;
use crate::{Adjacent, ApplyError, Effect, Graph};

/// A graph that is being loaded. It has no adjacency and no indexes yet.
#[derive(Default)]
pub(super) struct Loader {
    graph: Graph,
    /// The effects that create indexes and constraints. They are applied last.
    schema: Vec<Effect>,
    strings: BulkInterner,
}

impl Loader {
    /// Adds a section. `admit` returns the free memory, or stops the load.
    pub(super) fn load(&mut self, section: Section, admit: &dyn Fn() -> io::Result<u64>) -> io::Result<()> {
        self.strings.yield_memory(admit()?);
        // With sparse ids, the pages are a hundred times as large as the section.
        let (graph, mut check) = (&mut self.graph, as_memory_grows(|| admit().map(drop)));
        let mut checked =
            |result: Result<(), ApplyError>| result.map_err(from_apply_error).and_then(|()| check());
        let (is_node, records) = match section {
            Section::Tokens(tokens) => {
                return tokens.into_iter().try_for_each(|(kind, name)| {
                    checked(graph.change(&Effect::CreateToken {
                        kind,
                        id: graph.tokens.names(kind).len(),
                        name,
                    }))
                });
            }
            Section::Schema(effects) => {
                self.schema.extend(effects);
                return Ok(());
            }
            Section::Nodes(records, labels) => {
                for run in runs(&records.ids, |a, b| labels.get(a) == labels.get(b)) {
                    checked(graph.append_nodes(&records.ids[run.clone()], labels.get(run.start)))?;
                }
                (true, records)
            }
            Section::Relationships(records, ends) => {
                for run in runs(&records.ids, |_, _| true) {
                    checked(graph.append_relationships(&records.ids[run.clone()], &ends[run]))?;
                }
                (false, records)
            }
        };
        graph.track_fact(records.fingerprint, true);
        if records.has_properties() {
            for run in runs(&records.ids, |_, _| true) {
                let entities = run.map(|record| (records.ids[record], records.properties(record)));
                checked(graph.append_properties(is_node, entities, &mut self.strings))?;
            }
        }
        Ok(())
    }

    /// Returns a lower bound on the memory that the missing relationships and the adjacency will take.
    pub(super) fn remaining_bytes_min(&self, relationships: u64) -> u64 {
        let missing = relationships.saturating_sub(self.graph.relationship_count());
        missing.saturating_add(relationships.saturating_mul(2)).saturating_mul(size_of::<Adjacent>() as u64)
    }

    /// Builds the constraints and the adjacency. See [`super::read_snapshot_within`] for `admit`.
    pub(super) fn finish(self, threads: usize, admit: &dyn Fn(u64) -> io::Result<()>) -> io::Result<Graph> {
        let adjacency_bytes = self.remaining_bytes_min(self.graph.relationship_count());
        let Loader { mut graph, schema, strings } = self;
        drop(strings);
        // Their indexes come first, so that the adjacency reuses the memory for sorting them.
        for effect in &schema {
            graph.load_schema(effect, &|| admit(adjacency_bytes))?.map_err(from_apply_error)?;
        }
        graph.build_adjacency(threads, &|| admit(0))?;
        Ok(graph)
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
