//! Common support for operators that spill to disk.

use std::sync::Arc;

use rustc_hash::FxHashMap;
use samyama_graph::limits::VALUE_DEPTH_MAX;
use samyama_graph::{Value, decode_value, encode_value};

use crate::expression::{Context, value_bytes};
use crate::{ExecError, SpillFile};

/// The minimum reference count and size for a list or map to be treated as shared.
const SHARED_REFERENCES_MIN: usize = 16;
const SHARED_BYTES_MIN: usize = 1 << 10;
/// The tag byte of each value in a record.
const INLINE: u8 = 0;
const SHARED: u8 = 1;

/// Decides when an operator has to spill.
#[derive(Default)]
pub(super) struct SpillTrigger {
    /// The statement's lowest memory usage since the operator started collecting rows.
    baseline_bytes: Option<usize>,
}

impl SpillTrigger {
    /// Returns whether memory usage is high and these rows account for a significant part of it. The
    /// threshold is a third of the limit, because vectors and hash tables double when they grow.
    pub(super) fn is_full(&mut self, context: &Context<'_>) -> bool {
        let (used, limit) = (context.memory.used_bytes(), context.limits.memory_bytes_max);
        let baseline = *self.baseline_bytes.insert(self.baseline_bytes.unwrap_or(used).min(used));
        used > limit / 3 && used - baseline > limit / 16
    }

    pub(super) fn should_spill(&mut self, context: &Context<'_>) -> Result<bool, ExecError> {
        Ok(self.is_full(context) && may_spill(context)?)
    }
}

/// # Errors
/// `BudgetExceeded` if the statement must move to a thread that may block on I/O.
pub(super) fn may_spill(context: &Context<'_>) -> Result<bool, ExecError> {
    if context.caller.resources.spill.is_none() {
        return Ok(false);
    }
    if context.limits.budget.is_some() { Err(ExecError::budget_exceeded()) } else { Ok(true) }
}

pub(super) fn create_file(context: &Context<'_>) -> Result<Box<dyn SpillFile>, ExecError> {
    context.caller.resources.spill.as_ref().ok_or_else(|| context.memory.exceeded())?.create()
}

/// Returns whether a value survives an encoding round trip.
fn is_spillable(value: &Value, depth: usize) -> bool {
    match value {
        _ if depth >= VALUE_DEPTH_MAX => false,
        Value::Copied(_) | Value::VirtualRelationship(_) => false,
        Value::List(items) => items.iter().all(|item| is_spillable(item, depth + 1)),
        Value::Map(map) => map.iter().all(|(_, item)| is_spillable(item, depth + 1)),
        _ => true,
    }
}

/// Returns the address of a value that many rows refer to, such as the result of `collect()` after an `UNWIND` of it.
fn shared_address(value: &Value) -> Option<usize> {
    let (address, references) = match value {
        Value::List(items) => (Arc::as_ptr(items).addr(), Arc::strong_count(items)),
        Value::Map(map) => (Arc::as_ptr(map).addr(), Arc::strong_count(map)),
        _ => return None,
    };
    (references >= SHARED_REFERENCES_MIN).then_some(address)
}

/// Encodes and decodes records. Large, widely shared values stay in memory and are referenced by index;
/// otherwise the file could grow quadratically.
#[derive(Default)]
pub(super) struct RecordCodec {
    shared: Vec<Value>,
    /// The positions in `shared`, by address.
    numbers: FxHashMap<usize, usize>,
}

impl RecordCodec {
    pub(super) fn can_encode(record: &[Value]) -> bool {
        record.iter().all(|value| is_spillable(value, 0))
    }

    fn number_of(&mut self, value: &Value) -> Option<usize> {
        let address = shared_address(value)?;
        if !self.numbers.contains_key(&address) && value_bytes(value) >= SHARED_BYTES_MIN {
            self.numbers.insert(address, self.shared.len());
            self.shared.push(value.clone());
        }
        self.numbers.get(&address).copied()
    }

    /// Appends a record to a block.
    pub(super) fn encode(
        &mut self,
        record: &[Value],
        block: &mut Vec<u8>,
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        context.step()?;
        let before = block.len();
        for value in record {
            if let Some(number) = self.number_of(value) {
                block.push(SHARED);
                block.extend(number.to_ne_bytes());
                continue;
            }
            if !is_spillable(value, 0) {
                return Err(context.memory.exceeded());
            }
            // Shared parts are written once per reference.
            context.memory.ensure(value_bytes(value))?;
            block.push(INLINE);
            encode_value(value, block);
        }
        context.statement.spilled_bytes += (block.len() - before) as u64;
        Ok(())
    }

    /// Decodes the next record of a block and advances past it.
    pub(super) fn decode(&self, record: &mut [Value], block: &mut &[u8]) -> Result<(), ExecError> {
        let corrupt = || ExecError::internal("a temporary file is corrupt".to_owned());
        for value in record {
            *value = if *block.split_off_first().ok_or_else(corrupt)? == SHARED {
                let (number, rest) = block.split_first_chunk().ok_or_else(corrupt)?;
                *block = rest;
                self.shared.get(usize::from_ne_bytes(*number)).ok_or_else(corrupt)?.clone()
            } else {
                decode_value(block).map_err(|error| ExecError::internal(error.to_string()))?
            };
        }
        Ok(())
    }
}
