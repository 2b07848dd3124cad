//! Writes the rows of an answer in the stream format of Arrow.

use std::sync::Arc;

use samyama_api::Failure;
use samyama_arrow::{ArrowEncoder, BATCH_BYTES, broken_end};
use samyama_graph::Value;
use serde_json::json;

/// The memory of the rows that wait for the end of their batch. Their vector may be twice as large as they are.
pub const PENDING_BYTES: usize = 2 * BATCH_BYTES;

pub struct ArrowBody {
    encoder: ArrowEncoder,
    /// Set when a value did not fit. Nothing more is written then.
    pub failure: Option<Failure>,
}

impl ArrowBody {
    pub fn new(names: &[Arc<str>], column_types: &[(String, String)]) -> Result<Self, Failure> {
        let encoder = ArrowEncoder::new(names, column_types);
        let encoder = encoder.map_err(|why| Failure::invalid_request(format!("`columnTypes`: {why}.")))?;
        Ok(Self { encoder, failure: None })
    }

    pub fn record(&mut self, row: &[Value], out: &mut Vec<u8>) {
        if self.failure.is_none() {
            self.encoder.push(row);
            if self.encoder.has_full_batch() {
                self.write(false, out);
            }
        }
    }

    pub fn write(&mut self, is_last: bool, out: &mut Vec<u8>) {
        if self.failure.is_none() {
            let failed =
                |why| Failure::new("Neo.ClientError.Statement.TypeError", "22G03", format!("The {why}."));
            self.failure = self.encoder.encode(is_last).map(|bytes| out.extend(bytes)).map_err(failed).err();
        }
    }

    /// Returns the end of a stream whose beginning has been sent. Its last line has the failure as JSON.
    pub fn failed_end(Failure { code, message, .. }: &Failure) -> Vec<u8> {
        broken_end(format!("\n{}", json!({"errors": [{"code": code, "message": message}]})).as_bytes())
    }
}
