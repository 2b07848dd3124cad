//! Runs the right side of an Apply or OptionalApply for a whole chunk at once.

use super::StageResult;
use crate::columns::cell::{NONE, NULL_ID};
use crate::columns::chunk::{Chunk, positions};
use crate::columns::column::ChunkColumn;
use crate::columns::pipeline::{Pipeline, Stage};
use crate::columns::steps::{PlanStep, Requirements};
use crate::columns::{Result, RuntimeConfig};
use crate::expression::Context;
use crate::plan::{Operator, SlotSet};

struct ApplyStage<'a> {
    right: Pipeline<'a>,
    is_optional: bool,
    /// The right side's input slots, output slots and pass-through slots.
    used: SlotSet,
    written: SlotSet,
    passed: SlotSet,
    input: Chunk<'a>,
    /// All input rows before this one have been returned at least once.
    next_unmatched: u32,
}

/// With `optional`, an input row without a match is returned once, with null in these slots.
pub(super) fn build<'a>(
    right: &'a Operator,
    optional: Option<&[u32]>,
    step: &PlanStep<'a>,
    config: RuntimeConfig<'a>,
    context: &mut Context<'a>,
) -> StageResult<'a> {
    let written =
        optional.map_or_else(|| step.slots_from(right), |slots| SlotSet::new(slots) & step.required.slots);
    Ok(Box::new(ApplyStage {
        right: Pipeline::build(
            right,
            step.number_of(1),
            Requirements { slots: written, ..step.required },
            config,
            context,
        )?,
        is_optional: optional.is_some(),
        used: right.subtree_slots(Operator::slots_used) | written,
        written,
        passed: step.required.slots - written,
        input: Chunk::default(),
        next_unmatched: 0,
    }))
}

impl<'a> ApplyStage<'a> {
    /// Adds a row of nulls for each unmatched input row.
    fn with_nulls(&mut self, matches: Chunk<'a>) -> Chunk<'a> {
        let (mut origins, mut rows) = (Vec::with_capacity(matches.rows), Vec::with_capacity(matches.rows));
        for (row, origin) in matches.origins.iter().flatten().enumerate() {
            for without_match in self.next_unmatched..*origin {
                origins.push(without_match);
                rows.push(NONE);
            }
            origins.push(*origin);
            rows.push(row as u32);
            self.next_unmatched = origin + 1;
        }
        if rows.len() == matches.rows {
            return matches;
        }
        let weigh = |weights: &Vec<u64>| {
            rows.iter().map(|row| weights.get(*row as usize).copied().unwrap_or(1)).collect()
        };
        Chunk {
            rows: rows.len(),
            columns: matches
                .columns
                .iter()
                .map(|(slot, column)| (*slot, column.gather_or_null(&rows)))
                .collect(),
            weights: matches.weights.as_ref().map(weigh),
            origins: Some(origins),
        }
    }

    /// Returns rows of nulls for the input rows after the last match.
    fn last_nulls(&mut self) -> Chunk<'a> {
        let origins = positions(self.next_unmatched as usize..self.input.rows);
        self.next_unmatched = self.input.rows as u32;
        let columns = self
            .written
            .iter()
            .map(|slot| (slot, ChunkColumn::Nodes(vec![NULL_ID; origins.len()])))
            .collect();
        Chunk { rows: origins.len(), columns, weights: None, origins: Some(origins) }
    }
}

impl<'a> Stage<'a> for ApplyStage<'a> {
    fn feed(&mut self, input: Chunk<'a>, _: &mut Context<'a>) -> Result<()> {
        self.right.feed(input.as_arguments(self.used));
        (self.input, self.next_unmatched) = (input, 0);
        Ok(())
    }

    fn next(&mut self, target_rows: usize, context: &mut Context<'a>) -> Result<Option<Chunk<'a>>> {
        let mut right = match self.right.next(target_rows, context)?.map(|chunk| chunk.project(self.written))
        {
            Some(matches) if self.is_optional => self.with_nulls(matches),
            Some(matches) => matches,
            None if self.is_optional && (self.next_unmatched as usize) < self.input.rows => self.last_nulls(),
            None => return Ok(None),
        };
        let mut chunk = self.input.repeat(&right.origins.unwrap_or_default(), self.passed);
        chunk.columns.append(&mut right.columns);
        if let Some(weights) = right.weights {
            chunk.scale_weights(weights);
        }
        Ok(Some(chunk))
    }
}
