//! A node's most recent slow statements, for diagnostics. Older ones are in the log.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use samyama_graph::Value;

use super::Row;

const STATEMENTS_MAX: usize = 64;

/// A statement that took at least `log.slow_query_ms`.
pub struct SlowStatement {
    /// When it ended, in milliseconds since the epoch.
    pub at_ms: i64,
    pub elapsed_ms: i64,
    /// The time before execution could start, mostly planning.
    pub plan_ms: i64,
    pub rows: i64,
    /// None if it failed before its database was known.
    pub database: Option<Arc<str>>,
    /// Distinguishes its database from a later one with the same name.
    pub database_uuid: Option<Arc<str>>,
    pub user: String,
    /// The truncated query.
    pub query: String,
    /// The code of its failure.
    pub error: Option<String>,
}

#[derive(Default)]
pub struct SlowStatements(Mutex<VecDeque<SlowStatement>>);

impl SlowStatements {
    pub fn record(&self, statement: SlowStatement) {
        let mut recent = self.0.lock();
        recent.truncate(STATEMENTS_MAX - 1);
        recent.push_front(statement);
    }

    /// Returns a row for each visible statement, newest first.
    pub fn rows(&self, mut is_visible: impl FnMut(&SlowStatement) -> bool) -> Vec<Row> {
        let row = |statement: &SlowStatement| {
            vec![
                ("atMillis", Value::Integer(statement.at_ms)),
                ("elapsedMillis", Value::Integer(statement.elapsed_ms)),
                ("planMillis", Value::Integer(statement.plan_ms)),
                ("rows", Value::Integer(statement.rows)),
                ("database", statement.database.clone().map_or(Value::Null, Value::String)),
                ("username", statement.user.clone().into()),
                ("query", statement.query.clone().into()),
                ("error", statement.error.clone().map_or(Value::Null, Into::into)),
            ]
        };
        self.0.lock().iter().filter(|statement| is_visible(statement)).map(row).collect()
    }
}
