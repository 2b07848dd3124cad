//! Joins chunks with a materialized right side. Without keys, this is a Cartesian product.

use samyama_graph::compare::equals;

use super::StageResult;
use crate::columns::cell::{Cell, NONE};
use crate::columns::chunk::{Chunk, select};
use crate::columns::keys::KeyTable;
use crate::columns::pipeline::{Pipeline, Stage};
use crate::columns::steps::{PlanStep, Requirements, used_by};
use crate::columns::vectorized::VectorizedExpression;
use crate::columns::{Result, RuntimeConfig};
use crate::expression::Context;
use crate::plan::{Expression, Operator, SlotSet};

struct JoinStage<'a> {
    /// The right side with its keys, until it has been read.
    right: Option<(Pipeline<'a>, Vec<VectorizedExpression<'a>>)>,
    build_rows: Chunk<'a>,
    keys: KeyTable<'a>,
    /// Hash chains: the first build row of each key, and each row's successor.
    first: Vec<u32>,
    successors: Vec<u32>,
    left_keys: Vec<VectorizedExpression<'a>>,
    passed: SlotSet,
    input: Chunk<'a>,
    /// The next build row that matches each input row.
    matches: Vec<u32>,
    at: usize,
}

pub(super) fn build<'a>(
    right: &'a Operator,
    right_slots: &[u32],
    [left_keys, right_keys]: [&'a [Expression]; 2],
    step: &PlanStep<'a>,
    config: RuntimeConfig<'a>,
    context: &mut Context<'a>,
) -> StageResult<'a> {
    let written = SlotSet::new(right_slots) & step.required.slots;
    let required =
        Requirements { slots: written | used_by(right_keys), accepts_weights: false, consumes_all: true };
    let pipeline = Pipeline::build(right, step.number_of(1), required, config, context)?;
    Ok(Box::new(JoinStage {
        right: Some((pipeline, VectorizedExpression::compile_all(right_keys, config, context)?)),
        build_rows: Chunk::empty(written),
        keys: KeyTable::default(),
        first: Vec::new(),
        successors: Vec::new(),
        left_keys: VectorizedExpression::compile_all(left_keys, config, context)?,
        passed: step.required.slots - written,
        input: Chunk::default(),
        matches: Vec::new(),
        at: 0,
    }))
}

/// Null, NaN and lists that contain them equal nothing. For all other values, `=` is the same as equivalence.
fn equals_itself(cell: Cell<'_>) -> bool {
    match cell {
        Cell::Null => false,
        Cell::Float(number) => !number.is_nan(),
        Cell::Other(_) | Cell::FloatList(_) => equals(&cell.as_value(), &cell.as_value()) == Some(true),
        _ => true,
    }
}

impl<'a> JoinStage<'a> {
    fn read_right(&mut self, context: &mut Context<'a>) -> Result<()> {
        let Some((mut right, mut key_expressions)) = self.right.take() else { return Ok(()) };
        right.feed(Chunk::new(1));
        let mut numbers = Vec::new();
        while let Some(chunk) = right.next_full(context)? {
            let keys = VectorizedExpression::evaluate_short(&mut key_expressions, &chunk, context)?;
            let rows = select(chunk.rows, |row| keys.iter().all(|key| equals_itself(key.cell(row))));
            let inserted = self.keys.insert(&Vec::from_iter(&keys), chunk.rows)?;
            numbers.extend(rows.iter().map(|row| inserted.numbers[*row as usize]));
            self.build_rows.append(&chunk, &rows);
            context.memory.track()?;
        }
        (self.first, self.successors) = (vec![NONE; self.keys.len()], vec![NONE; numbers.len()]);
        for (row, number) in numbers.into_iter().enumerate().rev() {
            self.successors[row] = std::mem::replace(&mut self.first[number as usize], row as u32);
        }
        Ok(())
    }
}

impl<'a> Stage<'a> for JoinStage<'a> {
    fn feed(&mut self, input: Chunk<'a>, context: &mut Context<'a>) -> Result<()> {
        self.read_right(context)?;
        let keys = VectorizedExpression::evaluate_short(&mut self.left_keys, &input, context)?;
        let numbers = self.keys.find(&Vec::from_iter(&keys), input.rows)?;
        self.matches =
            numbers.iter().map(|number| self.first.get(*number as usize).copied().unwrap_or(NONE)).collect();
        (self.input, self.at) = (input, 0);
        Ok(())
    }

    fn next(&mut self, target_rows: usize, _: &mut Context<'a>) -> Result<Option<Chunk<'a>>> {
        let (mut left_rows, mut right_rows) = (Vec::new(), Vec::new());
        while left_rows.len() < target_rows
            && let Some(right) = self.matches.get_mut(self.at)
        {
            if *right == NONE {
                self.at += 1;
            } else {
                left_rows.push(self.at as u32);
                right_rows.push(std::mem::replace(right, self.successors[*right as usize]));
            }
        }
        let mut chunk = self.input.repeat(&left_rows, self.passed);
        chunk.columns.extend(self.build_rows.gather(&right_rows, SlotSet::ALL).columns);
        Ok((chunk.rows > 0).then_some(chunk))
    }
}
