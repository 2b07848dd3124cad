//! Reconstructs an earlier graph by applying undo logs to a later one. Unchanged data is shared, so the cost
//! is proportional to the changes rather than the graph size.

use samyama_bytes::{FormatError, malformed};
use samyama_graph::{Draft, Effect, Graph, View, decode_effect};

use super::record::decoded;
use super::segment::{HistorySegment, Position};

#[derive(Debug)]
pub enum TimeTravelError<E> {
    /// The undo log of this transaction was too large to retain.
    TooLarge(u64),
    /// The history does not match the graph, which is a bug.
    Inconsistent(String),
    /// One of the caller's functions failed.
    Stopped(E),
}

impl<E> From<FormatError> for TimeTravelError<E> {
    fn from(error: FormatError) -> Self {
        Self::Inconsistent(error.0)
    }
}

/// Returns the graph after transaction `target`, and checks its fingerprint. `segment_with` returns the segment
/// containing a transaction. `step` is called before each effect is applied.
pub fn graph_after<E>(
    target: u64,
    later: &View,
    mut segment_with: impl FnMut(u64) -> Result<HistorySegment, E>,
    mut step: impl FnMut(&Graph, &Effect) -> Result<(), E>,
) -> Result<View, TimeTravelError<E>> {
    let mut draft = Draft::new(later);
    while draft.transaction_number() > target {
        let last = draft.transaction_number();
        let segment = segment_with(last).map_err(TimeTravelError::Stopped)?.after(target);
        let records: Vec<_> = segment.records().take_while(|record| record.position.number <= last).collect();
        for record in records.iter().rev() {
            let number = record.position.number;
            check(record.position, &draft)?;
            let undo_log = record.undo_log.ok_or(TimeTravelError::TooLarge(number))?;
            let offsets: Vec<_> =
                decoded(undo_log).map(|effect| effect.map(|(offset, _)| offset)).collect::<Result<_, _>>()?;
            for offset in offsets.into_iter().rev() {
                let inverse = decode_effect(&mut &undo_log[offset..])?;
                step(&draft, &inverse).map_err(TimeTravelError::Stopped)?;
                draft.undo(&inverse).map_err(|error| {
                    TimeTravelError::Inconsistent(format!("transaction {number}: {error}"))
                })?;
            }
            draft.finish_undo();
        }
        check(segment.base, &draft)?;
    }
    Ok(draft.freeze())
}

fn check(position: Position, graph: &Graph) -> Result<(), FormatError> {
    if position.matches_graph(graph) {
        Ok(())
    } else {
        malformed(format!("fingerprint mismatch at transaction {}", position.number))
    }
}
