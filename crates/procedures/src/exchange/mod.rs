//! `apoc.export.*` and `apoc.import.*`: a graph as text in JSON, CSV, GraphML or Cypher (`docs/cypher/export_and_import.md`).
//!
//! Exports return their output as rows, because the server never writes files for a client. Imports run in
//! the caller's transaction and are atomic.

pub mod export;
pub mod import;

use std::time::Instant;

use samyama_graph::Value;

/// Appends to a signature the progress columns shared by all formats except Cypher.
macro_rules! with_progress {
    ($($start:literal),+) => {
        concat!($($start),+, " :: (file :: STRING, source :: STRING, format :: STRING, nodes :: INTEGER, \
            relationships :: INTEGER, properties :: INTEGER, time :: INTEGER, rows :: INTEGER, batchSize :: INTEGER, \
            batches :: INTEGER, done :: BOOLEAN, data :: ANY)")
    };
}
use with_progress;

struct Progress {
    file: Value,
    source: String,
    format: &'static str,
    started: Instant,
    nodes: i64,
    relationships: i64,
    properties: i64,
    rows: i64,
    /// -1 if there are no batches.
    batch_size: i64,
    batches: i64,
}

impl Progress {
    fn new(format: &'static str, source: String) -> Self {
        Self {
            file: Value::Null,
            source,
            format,
            started: Instant::now(),
            nodes: 0,
            relationships: 0,
            properties: 0,
            rows: 0,
            batch_size: -1,
            batches: 0,
        }
    }

    fn count_node(&mut self, properties: usize) {
        self.nodes += 1;
        self.count_row(properties);
    }

    fn count_relationship(&mut self, properties: usize) {
        self.relationships += 1;
        self.count_row(properties);
    }

    fn count_row(&mut self, properties: usize) {
        self.rows += 1;
        self.properties += properties as i64;
    }

    /// Returns the columns from `source` to `batchSize`.
    fn counts(&self) -> impl Iterator<Item = Value> {
        let time_ms = self.started.elapsed().as_millis() as i64;
        let numbers = [self.nodes, self.relationships, self.properties, time_ms, self.rows, self.batch_size];
        [self.source.as_str().into(), self.format.into()].into_iter().chain(numbers.map(Value::Integer))
    }

    /// Returns the columns of [`with_progress`].
    fn row(&self, is_done: bool, data: Value) -> Vec<Value> {
        let last = [Value::Integer(self.batches), is_done.into(), data];
        [self.file.clone()].into_iter().chain(self.counts()).chain(last).collect()
    }
}
