//! Groups rows and computes aggregates. Keys are compared by equivalence. Groups are returned in the order in
//! which they first appear, with the key values of their first row.
//!
//! Once the groups exceed their memory budget, no new ones are created. Rows with new keys are sorted, on
//! disk if necessary, and aggregated one group at a time.

use rustc_hash::FxHashMap;
use samyama_graph::{Equivalent, Value};

use super::sorter::Sorter;
use super::spill::SpillTrigger;
use super::{RowOperator, Source};
use crate::ExecError;
use crate::expression::functions::aggregation::Accumulator;
use crate::expression::{Context, Expression};
use crate::interface::run_state::Barrier;
use crate::plan::AggregateFunction;

/// One aggregate function; see [`crate::plan::Aggregate`].
pub(super) struct Aggregate {
    pub(super) slot: usize,
    pub(super) function: AggregateFunction,
    pub(super) arguments: Vec<Expression>,
    pub(super) distinct: bool,
}

type RowGroups = FxHashMap<Vec<Equivalent>, usize>;

/// Runs [`crate::plan::Aggregation`].
pub(super) struct Aggregation {
    pub(super) input: Source,
    pub(super) key_slots: Vec<usize>,
    pub(super) keys: Vec<Expression>,
    pub(super) aggregates: Vec<Aggregate>,
    /// The rows of the finished groups in reverse order, because they are taken from the end. None
    /// before the input is read.
    pub(super) results: Option<Vec<Vec<Value>>>,
    /// The rows of the groups that did not fit into memory. Each begins with the number of the group's first row.
    pub(super) spilled: Option<Sorter>,
}

impl Aggregation {
    fn run(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<Vec<Vec<Value>>, ExecError> {
        if let Some(count) = self.try_count(row, context)? {
            return Ok(vec![vec![count]]);
        }
        let mut positions = RowGroups::default();
        let mut groups: Vec<(Vec<Equivalent>, Vec<Accumulator>)> = Vec::new();
        let (mut key, mut arguments) = (Vec::new(), Vec::new());
        let (mut overflow, mut number, mut trigger) = (None, 0, SpillTrigger::default());
        let mut barrier = Barrier::default();
        while self.input.next(row, context)? {
            context.step()?;
            barrier.hold_row(&context.caller.waits.run);
            key.clear();
            for expression in &self.keys {
                key.push(Equivalent(expression.evaluate(row, context)?));
            }
            arguments.clear();
            for expression in self.aggregates.iter().flat_map(|aggregate| &aggregate.arguments) {
                arguments.push(expression.evaluate(row, context)?);
            }
            let position = match positions.get(&key) {
                Some(position) => *position,
                None if overflow.is_some() || (!self.keys.is_empty() && trigger.should_spill(context)?) => {
                    number += 1;
                    let sorter =
                        overflow.get_or_insert_with(|| Sorter::new(vec![false; key.len()], usize::MAX));
                    let record = key.drain(..).map(|key| key.0).chain([Value::Integer(number)]);
                    sorter.push(record.chain(arguments.drain(..)).collect(), context)?;
                    continue;
                }
                None => {
                    context.memory.track()?;
                    positions.insert(key.clone(), groups.len());
                    groups.push((key.clone(), self.accumulators()));
                    groups.len() - 1
                }
            };
            self.add(&mut groups[position].1, &arguments, context)?;
        }
        barrier.release(&context.caller.waits.run);
        if groups.is_empty() && self.keys.is_empty() {
            groups.push((Vec::new(), self.accumulators()));
        }
        drop(positions);
        let mut results = Vec::with_capacity(groups.len());
        for (key, accumulators) in groups {
            results.push(finish_group(key.into_iter().map(|key| key.0).collect(), accumulators)?);
        }
        self.spilled = overflow.map(|rows| self.group_sorted(rows, context)).transpose()?;
        Ok(results)
    }

    /// Adds a row to a group. `arguments` concatenates the arguments of all aggregates.
    fn add(
        &self,
        group: &mut [Accumulator],
        mut arguments: &[Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        for (aggregate, accumulator) in self.aggregates.iter().zip(group) {
            let (current, rest) = arguments.split_at(aggregate.arguments.len());
            accumulator.add(current, context)?;
            arguments = rest;
        }
        Ok(())
    }

    /// Aggregates sorted records of the form (key, row number, arguments).
    fn group_sorted(&self, mut records: Sorter, context: &mut Context<'_>) -> Result<Sorter, ExecError> {
        records.finish(context)?;
        let (width, mut results) = (self.keys.len(), Sorter::new(vec![false], usize::MAX));
        let mut next = records.pop()?;
        while let Some(mut first) = next.clone() {
            let mut group = self.accumulators();
            while let Some(record) = next.take_if(|record| record[..width] == first[..width]) {
                context.step()?;
                self.add(&mut group, &record[width + 1..], context)?;
                next = records.pop()?;
            }
            first.truncate(width + 1);
            first.rotate_right(1);
            results.push(finish_group(first, group)?, context)?;
        }
        results.finish(context)?;
        Ok(results)
    }

    fn accumulators(&self) -> Vec<Accumulator> {
        self.aggregates.iter().map(|a| Accumulator::new(a.function, a.distinct)).collect()
    }

    /// For an ungrouped `count(*)`, counts the input without producing its rows.
    fn try_count(
        &mut self,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Option<Value>, ExecError> {
        let is_single_count = self.keys.is_empty()
            && matches!(&self.aggregates[..], [only] if only.function == AggregateFunction::CountStar && !only.distinct);
        if !is_single_count {
            return Ok(None);
        }
        let rows = self.input.count(row, context)?;
        i64::try_from(rows)
            .map(|rows| Some(Value::Integer(rows)))
            .map_err(|_| ExecError::integer_overflow("count(*)"))
    }
}

/// Appends the results of a group to its key.
fn finish_group(mut values: Vec<Value>, group: Vec<Accumulator>) -> Result<Vec<Value>, ExecError> {
    for accumulator in group {
        values.push(accumulator.finish()?);
    }
    Ok(values)
}

impl RowOperator for Aggregation {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.results = None;
        self.spilled = None;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        if self.results.is_none() {
            let mut results = self.run(row, context)?;
            results.reverse();
            self.results = Some(results);
        }
        let values = match (self.results.as_mut().and_then(Vec::pop), &mut self.spilled) {
            (None, Some(sorter)) => sorter.pop()?.map(|mut record| record.split_off(1)),
            (values, _) => values,
        };
        let Some(values) = values else { return Ok(false) };
        let slots = self.key_slots.iter().copied().chain(self.aggregates.iter().map(|a| a.slot));
        for (slot, value) in slots.zip(values) {
            row[slot] = value;
        }
        Ok(true)
    }
}
