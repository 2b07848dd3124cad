//! The state of one aggregate function for all groups.
//!
//! Counts, min, max and integer sums can be computed as partial aggregates and merged. All other results
//! depend on row order, including float sums, so every partition but the first buffers its arguments until
//! the merge. The result is therefore independent of the thread count.

use std::cmp::Ordering;

use samyama_graph::Value;

use crate::ExecError;
use crate::columns::Result;
use crate::columns::cell::Cell;
use crate::columns::column::{ChunkColumn, gather};
use crate::columns::keys::KeyTable;
use crate::expression::Context;
use crate::expression::functions::aggregation::Accumulator;
use crate::expression::functions::sum::Sum;
use crate::plan::{self, AggregateFunction};

/// A batch of aggregate input: each row's group and argument values.
pub(super) struct AggregateInput<'a> {
    pub(super) groups: Vec<u32>,
    pub(super) arguments: Vec<ChunkColumn<'a>>,
}

pub(super) struct ColumnAggregate<'a> {
    pub(super) plan: &'a plan::Aggregate,
    states: States,
    /// The (group, value) pairs seen by a DISTINCT aggregate.
    seen: KeyTable<'a>,
    /// The rows that are added when this part is merged. None in the first part.
    deferred: Option<Vec<AggregateInput<'a>>>,
}

enum States {
    Counts(Vec<u64>),
    Sums(Vec<Sum>),
    /// The ordering is `Less` for `min` and `Greater` for `max`.
    Extremes(Vec<Value>, Ordering),
    Others(Vec<Accumulator>),
}

/// Updates a group's minimum or maximum.
#[inline(always)]
fn update_extreme(best: &mut Value, cell: Cell<'_>, ordering: Ordering) {
    if !cell.is_null() && (matches!(best, Value::Null) || cell.order((&*best).into()) == ordering) {
        *best = cell.to_value();
    }
}

impl<'a> ColumnAggregate<'a> {
    pub(super) fn new(plan: &'a plan::Aggregate, is_first: bool) -> Self {
        use AggregateFunction as F;
        let states = match plan.function {
            F::CountStar | F::Count => States::Counts(Vec::new()),
            F::Sum | F::Avg => States::Sums(Vec::new()),
            F::Min => States::Extremes(Vec::new(), Ordering::Less),
            F::Max => States::Extremes(Vec::new(), Ordering::Greater),
            _ => States::Others(Vec::new()),
        };
        ColumnAggregate { plan, states, seen: KeyTable::default(), deferred: (!is_first).then(Vec::new) }
    }

    pub(super) fn add_groups(&mut self, count: usize, context: &mut Context<'a>) -> Result<()> {
        fn grow<T>(states: &mut Vec<T>, count: usize, new: impl FnMut() -> T) {
            states.resize_with(states.len() + count, new);
        }
        match &mut self.states {
            States::Counts(counts) => grow(counts, count, || 0),
            States::Sums(sums) => grow(sums, count, Sum::default),
            States::Extremes(values, _) => grow(values, count, Value::default),
            States::Others(others) => grow(others, count, || Accumulator::new(self.plan.function, false)),
        }
        context.memory.track()
    }

    pub(super) fn add(
        &mut self,
        mut input: AggregateInput<'a>,
        mut weights: Option<&[u64]>,
        context: &mut Context<'a>,
    ) -> Result<()> {
        let is_distinct = self.plan.distinct && !input.arguments.is_empty();
        if is_distinct {
            // Treat group numbers as node ids, because two small ids fit into one hash.
            let groups = ChunkColumn::Nodes(input.groups.iter().copied().map(u64::from).collect());
            let inserted = self.seen.insert(&[&groups, &input.arguments[0]], input.groups.len())?;
            if inserted.new.is_empty() {
                return Ok(());
            }
            context.memory.track()?;
            let arguments = input.arguments.iter().map(|column| column.gather(&inserted.new)).collect();
            (input, weights) =
                (AggregateInput { groups: gather(&input.groups, &inserted.new), arguments }, None);
        }
        let rows = 0..input.groups.len();
        let depends_on_earlier_rows = || match (&self.states, &input.arguments[..]) {
            (States::Counts(_) | States::Extremes(..), _) | (States::Sums(_), [ChunkColumn::Integers(_)]) => {
                is_distinct
            }
            (States::Sums(_), [values]) => {
                is_distinct
                    || !rows.clone().all(|row| matches!(values.cell(row), Cell::Integer(_) | Cell::Null))
            }
            _ => true,
        };
        match &mut self.deferred {
            Some(deferred) if depends_on_earlier_rows() => {
                deferred.push(input);
                context.memory.track()
            }
            _ => self.update(&input, weights, context),
        }
    }

    fn update(
        &mut self,
        input: &AggregateInput<'a>,
        weights: Option<&[u64]>,
        context: &mut Context<'a>,
    ) -> Result<()> {
        let rows = input.groups.iter().map(|group| *group as usize).enumerate();
        match (&mut self.states, &input.arguments[..]) {
            (States::Counts(counts), []) if counts.len() == 1 && weights.is_none() => {
                counts[0] = counts[0].saturating_add(input.groups.len() as u64);
            }
            (States::Counts(counts), [] | [ChunkColumn::Integers(_) | ChunkColumn::Floats(_)])
                if weights.is_none() =>
            {
                for group in &input.groups {
                    counts[*group as usize] = counts[*group as usize].saturating_add(1);
                }
            }
            (States::Counts(counts), arguments) => {
                for (row, group) in rows
                    .filter(|(row, _)| !arguments.first().is_some_and(|column| column.cell(*row).is_null()))
                {
                    counts[group] = counts[group].saturating_add(weights.map_or(1, |weights| weights[row]));
                }
            }
            (States::Sums(sums), [ChunkColumn::Integers(numbers)]) if sums.len() == 1 => {
                sums[0].add_integers(
                    numbers.iter().map(|number| i128::from(*number)).sum(),
                    numbers.len() as i64,
                );
            }
            (States::Sums(sums), [ChunkColumn::Integers(numbers)]) => {
                for (row, group) in rows {
                    sums[group].add_integers(numbers[row].into(), 1);
                }
            }
            (States::Sums(sums), arguments) => {
                for (row, group) in rows {
                    match arguments[0].cell(row) {
                        Cell::Null => {}
                        Cell::Integer(number) => sums[group].add_integers(number.into(), 1),
                        Cell::Float(number) => sums[group].add_float(number),
                        other => sums[group].add("sum", &other.as_value())?,
                    }
                }
            }
            (States::Extremes(values, ordering), [ChunkColumn::Integers(numbers)]) if values.len() == 1 => {
                let numbers = numbers.iter().copied();
                let best = if ordering.is_lt() {
                    numbers.fold(i64::MAX, i64::min)
                } else {
                    numbers.fold(i64::MIN, i64::max)
                };
                update_extreme(&mut values[0], Cell::Integer(best), *ordering);
            }
            (States::Extremes(values, ordering), arguments) => {
                for (row, group) in rows {
                    update_extreme(&mut values[group], arguments[0].cell(row), *ordering);
                }
            }
            (States::Others(others), arguments) => {
                for (row, group) in rows {
                    let second = arguments.get(1).map_or(Value::Null, |column| column.value(row));
                    others[group].add(&[arguments[0].value(row), second], context)?;
                }
            }
        }
        Ok(())
    }

    /// Merges a later partition. `groups` maps its group numbers to ours.
    pub(super) fn merge(
        &mut self,
        part: ColumnAggregate<'a>,
        groups: &[u32],
        context: &mut Context<'a>,
    ) -> Result<()> {
        let batch = |arguments| AggregateInput { groups: groups.to_vec(), arguments };
        match (&mut self.states, part.states) {
            (_, States::Counts(counts)) => self.update(&batch(Vec::new()), Some(&counts), context)?,
            (_, States::Extremes(values, _)) => {
                self.update(&batch(vec![ChunkColumn::Values(values)]), None, context)?
            }
            (States::Sums(target), States::Sums(sums)) => {
                groups.iter().zip(sums).for_each(|(group, sum)| target[*group as usize].merge_integers(&sum));
            }
            _ => {}
        }
        for input in part.deferred.into_iter().flatten() {
            context.steps(input.groups.len())?;
            self.add(AggregateInput { groups: gather(groups, &input.groups), ..input }, None, context)?;
        }
        Ok(())
    }

    /// Returns the result of each group.
    pub(super) fn finish(self) -> Result<ChunkColumn<'a>> {
        match self.states {
            States::Counts(counts) => {
                let counts: Option<_> = counts.into_iter().map(|count| i64::try_from(count).ok()).collect();
                counts.map(ChunkColumn::Integers).ok_or_else(|| ExecError::integer_overflow("count(*)"))
            }
            States::Sums(sums) if self.plan.function == AggregateFunction::Avg => {
                sums.into_iter().map(Sum::average).collect()
            }
            States::Sums(sums) => sums.into_iter().map(Sum::total).collect(),
            States::Extremes(values, _) => Ok(values.into_iter().collect()),
            States::Others(others) => others.into_iter().map(Accumulator::finish).collect(),
        }
    }
}
