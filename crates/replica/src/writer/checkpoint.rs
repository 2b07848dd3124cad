//! Validates reads on the pool, by comparing their snapshot with a recent head. That is needed if the history
//! no longer has the changes in between, or if testing them would occupy the writer for too long.

use samyama_exec::{Conflict, GraphChange, ReadSet, Validator};
use samyama_graph::{Draft, Graph, View};

use super::history::History;
use crate::limits::{CHECKPOINT_ROUNDS_MAX, LIGHT_CHANGES_MAX};

/// The outcome of validating one read set up to a version that is newer than its snapshot.
struct ValidationCheckpoint {
    reads: ReadSet,
    validated_until: View,
    conflict: Option<Conflict>,
    /// The next version to compare against on the pool.
    target: Option<View>,
    rounds: u32,
}

/// The checkpoints of one transaction. They belong to its current snapshot.
#[derive(Default)]
pub(super) struct Checkpoints(Vec<ValidationCheckpoint>);

impl Checkpoints {
    /// Returns the newest version in which the reads are known to hold.
    pub(super) fn start<'g>(
        &'g self,
        reads: &ReadSet,
        snapshot: &'g Graph,
    ) -> Result<&'g Graph, &'g Conflict> {
        match self.0.iter().find(|checkpoint| checkpoint.reads.is_clone_of(reads)) {
            Some(ValidationCheckpoint { conflict: Some(conflict), .. }) => Err(conflict),
            Some(checkpoint) => Ok(&checkpoint.validated_until),
            None => Ok(snapshot),
        }
    }

    /// Returns true, and leaves work for [`Checkpoints::advance`], if the writer should not validate the reads yet.
    pub(super) fn schedule(
        &mut self,
        reads: &ReadSet,
        [snapshot, head]: [&Draft; 2],
        history: &History,
    ) -> bool {
        let is_too_old =
            |start: &Graph| !history.has_at_most_since(start.transaction_number(), reads, LIGHT_CHANGES_MAX);
        if reads.is_empty() || !self.start(reads, snapshot).is_ok_and(is_too_old) {
            return false;
        }
        let at =
            self.0.iter().position(|checkpoint| checkpoint.reads.is_clone_of(reads)).unwrap_or_else(|| {
                let (reads, validated_until) = (reads.clone(), snapshot.view());
                self.0.push(ValidationCheckpoint {
                    reads,
                    validated_until,
                    conflict: None,
                    target: None,
                    rounds: 0,
                });
                self.0.len() - 1
            });
        let checkpoint = &mut self.0[at];
        checkpoint.rounds += 1;
        checkpoint.target = (checkpoint.rounds <= CHECKPOINT_ROUNDS_MAX).then(|| head.view());
        checkpoint.target.is_some()
    }

    /// Runs the scheduled comparisons. The time grows with the data that has changed.
    pub(super) fn advance(&mut self) {
        for checkpoint in &mut self.0 {
            let Some(target) = checkpoint.target.take() else { continue };
            let start = &checkpoint.validated_until;
            checkpoint.conflict = Validator::new(&checkpoint.reads, start, &target).and_then(|validator| {
                GraphChange::between(start, &target).find_map(|change| validator.test(change))
            });
            checkpoint.validated_until = target;
        }
    }
}
