//! Reconstructs an earlier graph by applying undo logs to a later one. Unchanged data is shared, so the cost
//! is proportional to the changes rather than the graph size.

use samyama_bytes::FormatError;
use samyama_graph::{Draft, Effect, Graph, View, decode_effect};

use super::record::decoded;
use super::segment::HistorySegment;

#[derive(Debug)]
pub enum TimeTravelError<E> {
    /// The undo log of this transaction was too large to retain.
    TooLarge(u64),
    /// The history does not match the graph, which is a bug.
    Inconsistent(String),
    /// The caller cancelled.
    Stopped(E),
}

impl<E> From<FormatError> for TimeTravelError<E> {
    fn from(error: FormatError) -> Self {
        Self::Inconsistent(error.0)
    }
}

/// Returns the graph at the base of `segments`, which must reach at least to the last transaction of `later`.
/// Its fingerprint is checked. `step` is called before each effect is applied.
pub fn graph_before<E>(
    later: &View,
    segments: &[HistorySegment],
    mut step: impl FnMut(&Graph, &Effect) -> Result<(), E>,
) -> Result<View, TimeTravelError<E>> {
    let (mut draft, last) = (Draft::new(later), later.transaction_number());
    let needed = segments.iter().filter(|segment| segment.base.number < last);
    for segment in needed.rev() {
        let records: Vec<_> = segment.records().take_while(|record| record.position.number <= last).collect();
        for record in records.iter().rev() {
            let number = record.position.number;
            if !record.position.matches_graph(&draft) {
                return Err(TimeTravelError::Inconsistent(format!(
                    "fingerprint mismatch at transaction {number}"
                )));
            }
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
    }
    match segments.first() {
        Some(first) if !first.base.matches_graph(&draft) => Err(TimeTravelError::Inconsistent(format!(
            "fingerprint mismatch at transaction {}",
            first.base.number
        ))),
        _ => Ok(draft.freeze()),
    }
}
