//! Checks that all nodes have the same history, and that it matches their graphs.
//!
//! An archive and a change feed consumer read each transaction from the first node that has it, so they
//! switch between members. Both must match the nodes at that transaction, and so must a time-travel read.

use std::collections::BTreeMap;

use samyama_graph::{Draft, Graph, NodeId, RelationshipId, View};
use samyama_replica::history::changes::{self, ChangedEntity, State};
use samyama_replica::history::record::Record;
use samyama_replica::history::segment::{HistorySegment, Position};
use samyama_replica::history::time_travel::graph_after;
use samyama_replica::history::{History, log_file};

use super::{Event, Invariant};

/// Full comparisons run once per this many events. Time-travel reads go back as many transactions.
const COMPARE_INTERVAL: u64 = 61;

/// Nodes by their ids, and relationships by their ids and ends, each with its state as text.
type FeedCopy = BTreeMap<(u64, Option<(NodeId, NodeId)>), String>;

#[derive(Default)]
pub struct ConsistentHistory {
    /// The position after each transaction, with a checksum of its record.
    known: BTreeMap<u64, (Position, u32)>,
    /// The graph built from effects, and the copy built from change events, at the same transaction.
    archive: Draft,
    copy: FeedCopy,
    events: u64,
}

impl Invariant for ConsistentHistory {
    fn name(&self) -> &'static str {
        "consistent history"
    }

    fn observe(&mut self, event: &Event) -> Result<(), String> {
        let Event::History { node, view, history, is_installed } = event else { return Ok(()) };
        self.events += 1;
        self.check(view, history, *is_installed).map_err(|reason| format!("node {node}: {reason}"))
    }
}

impl ConsistentHistory {
    fn check(&mut self, view: &View, history: &History, is_installed: bool) -> Result<(), String> {
        let last = view.transaction_number();
        if !history.last().matches_graph(view) {
            return Err(format!("its graph is at transaction {last}, its history at {:?}", history.last()));
        }
        if history.usage().unarchived_bytes_max == u64::MAX && history.base().number > 0 {
            return Err(format!(
                "its unlimited history has lost the transactions up to {:?}",
                history.base()
            ));
        }
        self.catch_up(view, history)?;
        if !is_installed && !self.events.is_multiple_of(COMPARE_INTERVAL) {
            return Ok(());
        }
        if self.archive.transaction_number() == last && self.copy != copy_graph(view) {
            return Err(format!("the copy from the feed differs from the graph at transaction {last}"));
        }
        let from = history.base().number.max(last.saturating_sub(if is_installed {
            u64::MAX
        } else {
            COMPARE_INTERVAL
        }));
        let (mut segments, mut read) = (Vec::new(), from);
        // A call returns what it has read before an injected disk error, or before a gap.
        while read < last {
            let Ok(more) = history.segments_after(read, usize::MAX) else { return Ok(()) };
            segments.extend(more.unwrap_or_default());
            let end = segments.last().map(|segment: &HistorySegment| segment.last.number);
            read = end.filter(|end| *end > read).ok_or("its history has a gap")?;
        }
        segments.iter().flat_map(HistorySegment::records).try_for_each(|record| self.compare(&record))?;
        let segment_with = |number| {
            segments
                .get(segments.partition_point(|segment| segment.last.number < number))
                .cloned()
                .ok_or("its history has a gap")
        };
        match graph_after(from, view, segment_with, |_, _| Ok(())) {
            Ok(historical)
                if self.known.get(&from).is_none_or(|(position, _)| position.matches_graph(&historical)) =>
            {
                Ok(())
            }
            Ok(_) => Err(format!("the historical graph differs at transaction {from}")),
            Err(error) => Err(format!("{error:?}")),
        }
    }

    /// Applies new transactions. After a gap, the archive and the copy are reinitialized from the graph.
    fn catch_up(&mut self, view: &View, history: &History) -> Result<(), String> {
        let mut bytes = Vec::new();
        let segments = history
            .segments_after(self.archive.transaction_number(), usize::MAX)
            .ok()
            .flatten()
            .unwrap_or_default();
        let segments = log_file::write(&segments, &mut bytes)
            .and_then(|()| log_file::read(bytes.into()))
            .map_err(|error| error.to_string())?;
        for record in segments.iter().flat_map(HistorySegment::records) {
            self.compare(&record)?;
            let changes = record.changes.ok_or("a transaction has no changes")?;
            log_file::apply(&record, &mut self.archive).map_err(|error| error.0)?;
            self.apply_changes(changes)
                .map_err(|reason| format!("transaction {}: {reason}", record.position.number))?;
        }
        if self.archive.transaction_number() < view.transaction_number() {
            (self.archive, self.copy) = (Draft::new(view), copy_graph(view));
        }
        Ok(())
    }

    fn compare(&mut self, record: &Record<'_>) -> Result<(), String> {
        let (position, parts) = (record.position, [Some(record.effects), record.undo_log, record.changes]);
        let local = (position, parts.into_iter().flatten().fold(0, crc32c::crc32c_append));
        if *self.known.entry(position.number).or_insert(local) != local {
            return Err(format!("transaction {} differs between nodes", position.number));
        }
        match self.known.range(..position.number).next_back() {
            Some((_, (before, _))) if before.commit_us >= position.commit_us => {
                Err(format!("{position:?} follows {before:?}"))
            }
            _ => Ok(()),
        }
    }

    fn apply_changes(&mut self, mut bytes: &[u8]) -> Result<(), String> {
        while !bytes.is_empty() {
            let change = changes::take(&mut bytes).map_err(|error| error.0)?;
            let key = match &change.entity {
                ChangedEntity::Node(node) => (node.id.0, None),
                ChangedEntity::Relationship { id, start, end, .. } => (id.0, Some((start.id, end.id))),
            };
            let before = match &change.after {
                Some(after) => self.copy.insert(key, format_state(after)),
                None => self.copy.remove(&key),
            };
            if before != change.before.as_ref().map(format_state) {
                return Err(format!("{key:?} was {before:?}, and not {:?}", change.before));
            }
        }
        Ok(())
    }
}

fn format_state(State { labels, properties }: &State) -> String {
    let mut bytes = Vec::new();
    properties.iter().for_each(|(_, value)| samyama_graph::encode_value(value, &mut bytes));
    format!(
        "{labels:?} {:?} {:08x}",
        properties.iter().map(|(key, _)| key.0).collect::<Vec<_>>(),
        crc32c::crc32c(&bytes)
    )
}

fn copy_graph(graph: &Graph) -> FeedCopy {
    let (mut nodes, mut relationships) = (Vec::new(), Vec::new());
    graph.nodes_from(NodeId(0), usize::MAX, &mut nodes);
    graph.relationships_from(None, RelationshipId(0), usize::MAX, &mut relationships);
    let nodes = nodes.into_iter().map(|id| {
        (
            (id.0, None),
            format_state(&State {
                labels: graph.labels(id).collect(),
                properties: graph.node_properties(id).collect(),
            }),
        )
    });
    let relationships = relationships.into_iter().map(|id| {
        let state = State { labels: Vec::new(), properties: graph.relationship_properties(id).collect() };
        ((id.0, graph.relationship(id).map(|ends| (ends.start, ends.end))), format_state(&state))
    });
    nodes.chain(relationships).collect()
}
