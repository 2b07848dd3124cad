//! Writes a response body incrementally so that it can be streamed.

use std::sync::Arc;
use std::time::SystemTime;

use hyper::StatusCode;
use samyama_api::{Failure, OutputMemory, RunReply};
use samyama_exec::expression::functions::to_text;
use samyama_graph::{DateTime, Map, Value, Zone};

use super::super::access::http_status;
use super::arrow::ArrowBody;
use super::media::Format;
use super::request::{RequestedStatement, ResultContents};
use super::summary::{self, object};
use super::values::{JsonWriter, Notation};
use crate::http::routes::TransactionStep;

/// Warnings are buffered until the request completes.
const NOTIFICATIONS_MAX: usize = 1_000;

pub enum HttpOutcome {
    Committed { bookmark: Option<Value> },
    StillOpen { id: u64, expires: SystemTime },
    RolledBack,
    Failed(Failure),
}

pub struct ResponseDocument {
    pub format: Format,
    step: TransactionStep,
    /// The URL of the transaction, in the transactional API.
    pub url: Option<String>,
    /// Unsent output.
    pub buffer: Vec<u8>,
    /// Accounts for `buffer`. If it is exhausted between two rows, the document is incomplete and must not be
    /// sent.
    pub memory: OutputMemory,
    /// Why a row could not be written. Later rows are dropped.
    failure: Option<Failure>,
    results: usize,
    open: Option<ResultInProgress>,
    /// The keys that follow the results.
    trailing_fields: Map,
    notifications: Vec<Value>,
    /// Used instead of the fields above if the client requested Arrow.
    arrow: Option<ArrowBody>,
}

struct ResultInProgress {
    contents: ResultContents,
    first_ms: Option<Value>,
    has_records: bool,
}

impl ResponseDocument {
    pub fn new(format: Format, step: TransactionStep, url: Option<String>) -> Self {
        Self {
            format,
            step,
            url,
            buffer: Vec::new(),
            memory: OutputMemory::default(),
            failure: None,
            results: 0,
            open: None,
            trailing_fields: Map::new(),
            notifications: Vec::new(),
            arrow: None,
        }
    }

    fn is_transactional(&self) -> bool {
        self.format.notation == Notation::Transactional
    }

    fn writer(&mut self) -> JsonWriter<'_> {
        JsonWriter { out: &mut self.buffer, memory: &mut self.memory, notation: self.format.notation }
    }

    /// Returns the HTTP status for a response that starts successfully.
    pub fn status(&self) -> StatusCode {
        match self.step {
            TransactionStep::Rollback => StatusCode::OK,
            _ if !self.is_transactional() => StatusCode::ACCEPTED,
            TransactionStep::Begin => StatusCode::CREATED,
            _ => StatusCode::OK,
        }
    }

    /// Handles a failure before any output was sent, and returns the HTTP status. The Query API discards
    /// earlier rows. The transactional API keeps them and reports statement failures with a success status.
    pub fn fail_before_output(&mut self, failure: &Failure) -> StatusCode {
        self.url = None;
        match http_status(failure) {
            status @ (StatusCode::NOT_FOUND | StatusCode::UNAUTHORIZED) if self.is_transactional() => status,
            _ if self.is_transactional() => StatusCode::OK,
            status => {
                *self = Self::new(self.format.for_error(), self.step, None);
                status
            }
        }
    }

    /// Returns why the rows cannot be written in the response format.
    pub fn failure(&self) -> Option<&Failure> {
        self.failure.as_ref()
    }

    pub fn begin_result(&mut self, reply: &RunReply, statement: &RequestedStatement) -> Result<(), Failure> {
        if self.format.is_arrow() {
            self.arrow = Some(ArrowBody::new(&reply.fields, &statement.column_types)?);
            return Ok(());
        }
        let (before, after) = match (self.is_transactional(), self.results) {
            (true, 0) => (r#"{"results":[{"columns":"#, r#","data":["#),
            (true, _) => (r#",{"columns":"#, r#","data":["#),
            _ if self.format.is_jsonl => (r#"{"$event":"Header","_body":{"fields":"#, "}}\n"),
            _ => (r#"{"data":{"fields":"#, r#","values":["#),
        };
        self.writer().raw(before).strings(reply.fields.iter()).raw(after);
        self.results += 1;
        self.open = Some(ResultInProgress {
            contents: statement.contents,
            first_ms: reply.extra.get("t_first").cloned(),
            has_records: false,
        });
        Ok(())
    }

    /// Appends the row that `read` returns. It returns None if it has exhausted the memory.
    pub fn record(&mut self, read: impl FnOnce(&mut OutputMemory) -> Option<Vec<Value>>) {
        self.write_rows(|document| match (read(&mut document.memory), &mut document.arrow) {
            (Some(row), Some(arrow)) => arrow.record(&row, &mut document.buffer, &mut document.memory),
            (row, _) => {
                row.inspect(|row| document.write_json(row));
                Ok(())
            }
        });
    }

    /// Runs `write`, and removes its output if it fails or runs out of memory.
    fn write_rows(&mut self, write: impl FnOnce(&mut Self) -> Result<(), Failure>) {
        if self.failure.is_some() || self.memory.is_exhausted() {
            return;
        }
        let start = self.buffer.len();
        let written = write(self);
        self.failure = self.memory.end_row().map_err(Failure::from).and(written).err();
        if self.failure.is_some() {
            self.buffer.truncate(start);
            self.buffer.shrink_to_fit();
        }
    }

    fn write_json(&mut self, row: &[Value]) {
        let Some(open) = &mut self.open else { return };
        let comma = if std::mem::replace(&mut open.has_records, true) { "," } else { "" };
        let ResultContents { rows, graph, .. } = open.contents;
        if self.format.is_jsonl {
            self.writer().raw(r#"{"$event":"Record","_body":"#).list(row).raw("}\n");
        } else if !self.is_transactional() {
            self.writer().raw(comma).list(row);
        } else {
            self.writer().raw(comma).raw("{");
            if rows {
                self.writer().raw(r#""row":"#).list(row).raw(r#","meta":"#).meta(row).raw(if graph {
                    ","
                } else {
                    ""
                });
            }
            if graph {
                self.writer().raw(r#""graph":"#).graph(row);
            }
            self.writer().raw("}");
        }
    }

    /// Ends the current result. A failed result has no summary.
    pub fn end_result(&mut self, summary: Option<&Map>) {
        if let Some(mut arrow) = self.arrow.take_if(|_| summary.is_some()) {
            return self.write_rows(|document| arrow.write(true, &mut document.buffer, &mut document.memory));
        }
        let Some(ResultInProgress { contents, first_ms, .. }) = self.open.take() else { return };
        if self.is_transactional() {
            let keys = summary.map(|summary| summary::for_transactional_api(summary, contents.counters));
            self.notifications.extend(summary.into_iter().flat_map(summary::notifications));
            if self.notifications.len() > NOTIFICATIONS_MAX {
                self.notifications.truncate(NOTIFICATIONS_MAX);
                self.notifications.push(summary::truncation_notice(NOTIFICATIONS_MAX));
            }
            self.writer().raw("]");
            self.write_keys(",", &keys.unwrap_or_default());
        } else {
            let keys = summary.map(|summary| summary::for_query_api(summary, first_ms, contents.counters));
            self.trailing_fields = keys.unwrap_or_default();
            let end = if self.format.is_jsonl { "" } else { "]}" };
            self.writer().raw(end);
        }
    }

    /// Writes the last keys of an object and its closing brace. `separator` precedes the first key.
    fn write_keys(&mut self, separator: &str, keys: &Map) {
        let mut writer =
            JsonWriter { out: &mut self.buffer, memory: &mut self.memory, notation: Notation::Plain };
        for (at, (key, value)) in keys.iter().enumerate() {
            writer.raw(if at == 0 { separator } else { "," }).string(key).raw(":").value(value);
        }
        writer.raw("}");
    }

    pub fn finish(&mut self, outcome: &HttpOutcome) {
        if self.format.is_arrow() {
            if let HttpOutcome::Failed(failure) = outcome {
                self.buffer.extend(ArrowBody::error_trailer(failure));
            }
            return;
        }
        self.end_result(None);
        let keys = self.outcome_fields(outcome);
        let (start, separator, end) = match (self.is_transactional(), self.format.is_jsonl, self.results) {
            (true, _, 0) => (r#"{"results":[]"#, ",", ""),
            (true, ..) => ("]", ",", ""),
            (_, true, _) if let Some(errors) = keys.get("errors") => {
                let mut writer =
                    JsonWriter { out: &mut self.buffer, memory: &mut self.memory, notation: Notation::Plain };
                writer.raw(r#"{"$event":"Error","_body":"#).value(errors).raw("}\n");
                return;
            }
            (_, true, _) => (r#"{"$event":"Summary","_body":{"#, "", "}\n"),
            (_, _, 0) => ("{", "", ""),
            _ => ("", ",", ""),
        };
        self.writer().raw(start);
        self.write_keys(separator, &keys);
        self.writer().raw(end);
    }

    fn outcome_fields(&mut self, outcome: &HttpOutcome) -> Map {
        let mut keys = std::mem::take(&mut self.trailing_fields);
        let mut put = |key: &str, value: Value| keys.insert(key.into(), value);
        if self.is_transactional() {
            put("errors", Vec::new().into());
        }
        if !self.notifications.is_empty() {
            put("notifications", std::mem::take(&mut self.notifications).into());
        }
        if let Some(url) = self.url.as_ref().filter(|_| self.step != TransactionStep::Rollback) {
            put("commit", format!("{url}/commit").into());
        }
        match (outcome, &self.url) {
            (HttpOutcome::Committed { bookmark }, _) => {
                let key = if self.is_transactional() { "lastBookmarks" } else { "bookmarks" };
                put(key, Vec::from_iter(bookmark.clone()).into());
            }
            (HttpOutcome::StillOpen { expires, .. }, Some(_)) => {
                put("transaction", object([("expires", httpdate::fmt_http_date(*expires).into())]));
            }
            (HttpOutcome::StillOpen { id, expires }, None) => {
                put(
                    "transaction",
                    object([("id", id.to_string().into()), ("expires", iso_8601(*expires).into())]),
                );
            }
            (HttpOutcome::RolledBack, _) => {}
            (HttpOutcome::Failed(Failure { code, message, .. }), _) => {
                put(
                    "errors",
                    vec![object([("code", code.as_str().into()), ("message", message.as_str().into())])]
                        .into(),
                );
            }
        }
        keys
    }
}

fn iso_8601(time: SystemTime) -> String {
    let seconds = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs().cast_signed();
    to_text(&Value::DateTime(Arc::new(DateTime { seconds, nanoseconds: 0, zone: Zone::Offset(0) })))
}
