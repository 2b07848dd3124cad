//! Collects the rows that a stage returns, within the memory limit of the query.

use std::sync::Arc;

use samyama_api::Failure;
use samyama_exec::expression::value_bytes;
use samyama_exec::{Batched, ExecError};
use samyama_graph::{Map, Value};
use samyama_memory::Reservation;

use super::{BatchProgress, BatchRows};
use crate::failures::from_exec_error;
use crate::run::ClientSession;
use crate::run::statement::Pending;

/// The rows of a failed batch can become much wider when the subquery's columns are added.
const PADDED_ROWS_PER_CHARGE: usize = 64;

/// The rows that a stage returns.
#[derive(Default)]
pub(super) struct StageOutput {
    pub rows: BatchRows,
    /// Whether neither a later stage nor the client needs them.
    is_discarded: bool,
    /// The size of `rows`.
    bytes: usize,
    pub charge: Option<Reservation>,
}

impl StageOutput {
    pub fn new(is_discarded: bool) -> Self {
        Self { is_discarded, ..Self::default() }
    }
}

impl ClientSession {
    /// Appends the rows of a failed batch, or a skipped one if there is no reason, with null subquery
    /// columns.
    pub(super) fn append_failed_rows(
        &self,
        pending: &Pending,
        batched: &Batched,
        rows: BatchRows,
        reason: Option<&str>,
        progress: &mut BatchProgress,
    ) -> Result<(), Failure> {
        let width = batched.inner.as_ref().map_or(0, |inner| inner.columns().len());
        let status = batched.status.then(|| status(reason.is_some(), false, None, reason));
        let padded = |row: &Vec<Value>| {
            let columns = row.iter().cloned().chain(std::iter::repeat(Value::Null)).take(width);
            columns.chain(status.clone()).collect()
        };
        rows.chunks(PADDED_ROWS_PER_CHARGE)
            .try_for_each(|rows| self.append_rows(pending, rows.iter().map(padded).collect(), progress))
    }

    pub(super) fn append_rows(
        &self,
        pending: &Pending,
        rows: BatchRows,
        progress: &mut BatchProgress,
    ) -> Result<(), Failure> {
        let output = &mut progress.output;
        if output.is_discarded {
            return Ok(());
        }
        let first = output.rows.len();
        output.rows.extend(rows);
        output.bytes += added_bytes(&output.rows, first);
        let max = self.client.node_context.settings.query_memory_bytes_max;
        if output.bytes > max {
            let message = format!(
                "The rows that this query keeps between its transactions need more than limits.query_memory_bytes_max \
                 ({max} bytes). Committed batches are not rolled back. Return less data."
            );
            return Err(from_exec_error(&ExecError::memory_limit(message), false));
        }
        output.charge = None;
        output.charge = Some(pending.admitted.settings.database.charge(output.bytes)?);
        Ok(())
    }
}

/// Returns the map that REPORT STATUS adds to each row: `{started, committed, transactionId, errorMessage}`.
pub(super) fn status(started: bool, committed: bool, id: Option<&str>, error: Option<&str>) -> Value {
    let text = |text: Option<&str>| text.map_or(Value::Null, Value::from);
    let pairs = [
        ("started", Value::Boolean(started)),
        ("committed", Value::Boolean(committed)),
        ("transactionId", text(id)),
        ("errorMessage", text(error)),
    ];
    Map::from(pairs).into()
}

/// Estimates the memory of the rows from `first` on, with the copy that a batch gets. A value shared with the
/// previous row is not counted again.
pub(super) fn added_bytes(rows: &[Vec<Value>], first: usize) -> usize {
    let bytes = |(value, before): (&Value, Option<&Value>)| match (value, before) {
        (Value::List(this), Some(Value::List(other))) if Arc::ptr_eq(this, other) => size_of::<Value>(),
        (Value::Map(this), Some(Value::Map(other))) if Arc::ptr_eq(this, other) => size_of::<Value>(),
        (Value::String(this), Some(Value::String(other))) if Arc::ptr_eq(this, other) => size_of::<Value>(),
        _ => value_bytes(value),
    };
    let row_bytes = |at: usize| {
        let pairs = rows[at]
            .iter()
            .enumerate()
            .map(|(column, value)| (value, rows[..at].last().and_then(|row| row.get(column))));
        (3 + rows[at].len()) * size_of::<Value>() + pairs.map(bytes).sum::<usize>()
    };
    (first..rows.len()).map(row_bytes).sum()
}
