//! A log file: consecutive transactions as the archive stores them (`docs/format/history.md`). Log files that follow
//! each other can be concatenated.

use std::io::{self, Write};

use bytes::{Buf, Bytes};
use samyama_bytes::{FormatError, malformed, read_block, write_block};
use samyama_graph::Draft;

use super::record::{Record, decoded};
use super::segment::HistorySegment;

const MAGIC: [u8; 8] = *b"SAMYHIST";
const VERSION: u8 = 2;

pub fn write(segments: &[HistorySegment], out: &mut dyn Write) -> io::Result<()> {
    write_block(&(MAGIC, VERSION, segments.len() as u64), out)?;
    segments.iter().try_for_each(|segment| segment.write(out))
}

/// Reads one or more log files.
///
/// # Errors
/// The input is corrupt, truncated or has a gap.
pub fn read(mut bytes: Bytes) -> io::Result<Vec<HistorySegment>> {
    let mut segments = Vec::<HistorySegment>::new();
    loop {
        let (MAGIC, VERSION, count) =
            read_block::<([u8; 8], u8, u64)>(&mut (&mut bytes).reader(), "its header", 64)?
        else {
            return Err(FormatError("not a transaction archive in a supported format".into()).into());
        };
        for _ in 0..count {
            let segment = HistorySegment::take(&mut bytes)?;
            if segments.last().is_some_and(|before| before.last != segment.base) {
                return Err(FormatError("its transactions have a gap".into()).into());
            }
            segments.push(segment);
        }
        if bytes.is_empty() {
            return Ok(segments);
        }
    }
}

/// Applies the next transaction, and checks the fingerprint.
///
/// # Errors
/// The record is not the graph's next transaction. The draft may be left partially modified.
pub fn apply(record: &Record<'_>, draft: &mut Draft) -> Result<(), FormatError> {
    let number = record.position.number;
    if number != draft.transaction_number() + 1 {
        return malformed(format!("transaction {number} follows {}", draft.transaction_number()));
    }
    for effect in decoded(record.effects) {
        draft.apply(&effect?.1).map_err(|error| FormatError(format!("transaction {number}: {error}")))?;
    }
    draft.finish_transaction(number);
    if record.position.matches_graph(draft) {
        Ok(())
    } else {
        malformed(format!("fingerprint mismatch after applying transaction {number}"))
    }
}
