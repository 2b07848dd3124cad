//! Transaction metadata keys for history access.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use samyama_api::Failure;
use samyama_base::clock::microseconds;
use samyama_exec::expression::functions::parse_temporal;
use samyama_graph::{Map, Value};

use super::cursor::Cursor;
use crate::database::historical_graphs::HistoricalGraph;
use crate::failures::{from_exec_error, invalid};
use crate::limits::CHANGES_WAIT_MAX;

pub const AS_OF_KEY: &str = "samyama.as_of";
pub const CHANGES_AFTER_KEY: &str = "samyama.changes_after";
pub const WAIT_KEY: &str = "samyama.wait_ms";

/// A point in a database's history: a transaction number, or a time in microseconds since the Unix epoch.
#[derive(Clone, Copy, Debug)]
pub enum PointInTime {
    Transaction(u64),
    Time(u64),
}

impl PointInTime {
    /// Reads a transaction number, a date-time, or either as a string. A time needs its offset, because a client and a server rarely
    /// agree on a zone.
    pub fn from_value(value: &Value) -> Option<Self> {
        match value {
            Value::Integer(number) => u64::try_from(*number).ok().map(Self::Transaction),
            Value::DateTime(time) => Some(Self::Time(microseconds(
                i128::from(time.seconds) * 1_000_000_000 + i128::from(time.nanoseconds),
            ))),
            Value::String(text) if text.bytes().all(|byte| byte.is_ascii_digit()) => {
                text.parse().ok().map(Self::Transaction)
            }
            Value::String(text) if text.split_once('T')?.1.contains(['Z', '+', '-', '[']) => {
                Self::from_value(&parse_temporal("datetime", text, None).ok()?)
            }
            _ => None,
        }
    }

    pub fn rejection(name: &str) -> String {
        format!(
            "{name} must be a transaction number, or a date-time with an offset, such as \
             '2026-12-29T14:02:00Z'."
        )
    }
}

/// What a read transaction requests instead of the current graph.
pub enum HistoryRequest {
    /// A historical graph, cached here once built.
    AsOf(PointInTime, OnceLock<Arc<HistoricalGraph>>),
    /// Waits for changes after a cursor, falling back to the current graph on timeout.
    ChangesAfter(Cursor, Duration),
}

impl HistoryRequest {
    pub fn from_metadata(metadata: &Map) -> Result<Option<Arc<Self>>, Failure> {
        let request = match [AS_OF_KEY, CHANGES_AFTER_KEY, WAIT_KEY].map(|key| metadata.get(key)) {
            [None, None, None] => return Ok(None),
            [Some(point_in_time), None, None] => Self::AsOf(
                PointInTime::from_value(point_in_time)
                    .ok_or_else(|| invalid(PointInTime::rejection(AS_OF_KEY)))?,
                OnceLock::new(),
            ),
            [None, Some(Value::String(cursor)), Some(Value::Integer(ms @ 0..))]
                if Duration::from_millis(ms.unsigned_abs()) <= CHANGES_WAIT_MAX =>
            {
                let cursor = Cursor::parse(cursor).map_err(|error| from_exec_error(&error, false))?;
                Self::ChangesAfter(cursor, Duration::from_millis(ms.unsigned_abs()))
            }
            _ => {
                return Err(invalid(format!(
                    "{CHANGES_AFTER_KEY} must be a change identifier, and needs {WAIT_KEY}, from 0 to {}. \
                     Neither can be combined with {AS_OF_KEY}.",
                    CHANGES_WAIT_MAX.as_millis()
                )));
            }
        };
        Ok(Some(Arc::new(request)))
    }

    /// Returns the failure for a transaction that cannot honor this request.
    pub fn rejection(&self, needed: &str) -> Failure {
        let key = if matches!(self, Self::AsOf(..)) { AS_OF_KEY } else { CHANGES_AFTER_KEY };
        invalid(format!("{key} needs {needed}."))
    }
}
