//! What the operators that spill to disk have in common.

use samyama_graph::limits::VALUE_DEPTH_MAX;
use samyama_graph::{Value, decode_value, encode_value};

use crate::expression::{Context, value_bytes};
use crate::{ExecError, SpillFile};

/// Decides when an operator has to spill.
#[derive(Default)]
pub(super) struct SpillTrigger {
    /// The least memory that the statement has had since the operator began to collect rows.
    least_bytes: Option<usize>,
}

impl SpillTrigger {
    /// Returns whether the statement has much memory, and a fair part of it has come with these rows. The threshold is a third of
    /// the limit, because a list or a hash table doubles its size when it grows.
    pub(super) fn is_full(&mut self, context: &Context<'_>) -> bool {
        let (used, most) = (context.memory.used_bytes(), context.limits.memory_bytes_max);
        let least = *self.least_bytes.insert(self.least_bytes.unwrap_or(used).min(used));
        used > most / 3 && used - least > most / 16
    }

    pub(super) fn should_spill(&mut self, context: &Context<'_>) -> Result<bool, ExecError> {
        Ok(self.is_full(context) && may_spill(context)?)
    }
}

/// # Errors
/// Of kind `BudgetSpent`: the statement has to move to a thread that may wait for the disk.
pub(super) fn may_spill(context: &Context<'_>) -> Result<bool, ExecError> {
    if context.caller.resources.spill.is_none() {
        return Ok(false);
    }
    if context.limits.budget.is_some() { Err(ExecError::budget_spent()) } else { Ok(context.limits.may_wait) }
}

pub(super) fn create_file(context: &Context<'_>) -> Result<Box<dyn SpillFile>, ExecError> {
    context.caller.resources.spill.as_ref().ok_or_else(|| context.memory.exceeded())?.create()
}

/// Returns whether a value is the same after it was written and read.
pub(super) fn can_be_written(value: &Value, depth: usize) -> bool {
    match value {
        _ if depth >= VALUE_DEPTH_MAX => false,
        Value::Copied(_) | Value::VirtualRelationship(_) => false,
        Value::List(items) => items.iter().all(|item| can_be_written(item, depth + 1)),
        Value::Map(map) => map.iter().all(|(_, item)| can_be_written(item, depth + 1)),
        _ => true,
    }
}

/// Appends a record to a block.
pub(super) fn encode(
    record: &[Value],
    block: &mut Vec<u8>,
    context: &mut Context<'_>,
) -> Result<(), ExecError> {
    context.step()?;
    if !record.iter().all(|value| can_be_written(value, 0)) {
        return Err(context.memory.exceeded());
    }
    // A part that is shared in memory is written each time.
    context.memory.ensure(record.iter().map(value_bytes).sum())?;
    let before = block.len();
    record.iter().for_each(|value| encode_value(value, block));
    context.statement.spilled_bytes += (block.len() - before) as u64;
    Ok(())
}

/// Reads the next record of a block, and moves behind it.
pub(super) fn decode(record: &mut [Value], block: &mut &[u8]) -> Result<(), ExecError> {
    for value in record {
        *value = decode_value(block).map_err(|error| ExecError::internal(error.to_string()))?;
    }
    Ok(())
}
