//! Writes result rows in the Arrow IPC stream format.

use std::sync::Arc;

use samyama_api::{Failure, OutputMemory, codes, gql};
use samyama_arrow::{ArrowEncoder, BATCH_BYTES, failure_trailer};
use samyama_graph::Value;
use serde_json::json;

/// Memory for the rows of an incomplete batch. Their vector's capacity may be twice their size.
pub const PENDING_BYTES: usize = 2 * BATCH_BYTES;

pub struct ArrowBody {
    encoder: ArrowEncoder,
}

impl ArrowBody {
    pub fn new(names: &[Arc<str>], column_types: &[(String, String)]) -> Result<Self, Failure> {
        let encoder = ArrowEncoder::new(names, column_types);
        let encoder =
            encoder.map_err(|reason| Failure::invalid_request(format!("`columnTypes`: {reason}.")))?;
        Ok(Self { encoder })
    }

    pub fn record(
        &mut self,
        row: &[Value],
        out: &mut Vec<u8>,
        memory: &mut OutputMemory,
    ) -> Result<(), Failure> {
        self.encoder.push(row, memory);
        if self.encoder.has_full_batch() { self.write(false, out, memory) } else { Ok(()) }
    }

    pub fn write(
        &mut self,
        is_last: bool,
        out: &mut Vec<u8>,
        memory: &mut OutputMemory,
    ) -> Result<(), Failure> {
        let failed =
            |reason| Failure::new(codes::TYPE_ERROR, gql::INVALID_VALUE_TYPE, format!("The {reason}."));
        let bytes = self.encoder.encode(is_last, memory).map_err(failed)?;
        memory.grow(out, bytes.len())?;
        out.extend(bytes);
        Ok(())
    }

    /// Returns the trailer of a partially sent stream. Its last line is the failure as JSON.
    pub fn error_trailer(Failure { code, message, .. }: &Failure) -> Vec<u8> {
        failure_trailer(format!("\n{}", json!({"errors": [{"code": code, "message": message}]})).as_bytes())
    }
}
