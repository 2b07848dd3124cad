//! Stable sort. With a limit, rows that cannot be in the top N are dropped on arrival.

use std::cmp::Ordering;

use samyama_graph::Value;

use super::Sink;
use crate::columns::cell::Cell;
use crate::columns::chunk::{Chunk, append, positions, select};
use crate::columns::column::ChunkColumn;
use crate::columns::stages::count;
use crate::columns::steps::{PlanStep, Requirements};
use crate::columns::vectorized::VectorizedExpression;
use crate::columns::{Result, RuntimeConfig};
use crate::expression::Context;
use crate::interruptible::{Checkpoint, interruptibly};
use crate::plan::{Operator, SlotSet};

pub(in crate::columns) struct Sorting<'a> {
    key_expressions: Vec<VectorizedExpression<'a>>,
    descending: &'a [bool],
    limit: usize,
    slots: SlotSet,
    buffer: SortBuffer<'a>,
    /// At least `limit` rows have a first key that sorts at or before this value.
    bound: Option<Value>,
}

/// Rows with their sort keys.
pub(in crate::columns) struct SortBuffer<'a> {
    rows: Chunk<'a>,
    keys: Vec<ChunkColumn<'a>>,
}

impl SortBuffer<'_> {
    fn new(slots: SlotSet, keys: usize) -> Self {
        SortBuffer { rows: Chunk::empty(slots), keys: vec![ChunkColumn::default(); keys] }
    }
}

/// Returns an order-preserving abbreviated key for each value. Only ties need a full comparison.
fn abbreviated_keys(column: &ChunkColumn<'_>, rows: usize) -> Vec<u64> {
    let of_integer = |number: i64| number as u64 ^ 1 << 63;
    let of_string = |row| match column.cell(row) {
        Cell::String(text) => {
            Some(u64::from_be_bytes(std::array::from_fn(|at| text.as_bytes().get(at).copied().unwrap_or(0))))
        }
        Cell::Null => Some(u64::MAX),
        _ => None,
    };
    match column {
        ChunkColumn::Integers(numbers) => numbers.iter().map(|number| of_integer(*number)).collect(),
        _ => (0..rows).map(of_string).collect::<Option<_>>().unwrap_or_else(|| vec![0; rows]),
    }
}

impl<'a> Sorting<'a> {
    /// Returns the positions of the first `limit` rows, in sorted order.
    fn first_rows(&self, keys: &[ChunkColumn<'a>], rows: usize, checkpoint: Checkpoint<'_, '_>) -> Vec<u32> {
        let Some(first) = keys.first() else { return positions(0..rows.min(self.limit)) };
        let flip = if self.descending[0] { u64::MAX } else { 0 };
        let mut ranked: Vec<_> =
            abbreviated_keys(first, rows).into_iter().map(|key| key ^ flip).zip(0_u32..).collect();
        let by_keys = |a: u32, b: u32| {
            checkpoint.check();
            let mut orderings = keys.iter().zip(self.descending).map(|(key, descending)| {
                let ordering = key.cell(a as usize).order(key.cell(b as usize));
                if *descending { ordering.reverse() } else { ordering }
            });
            orderings.find(|ordering| ordering.is_ne()).unwrap_or(a.cmp(&b))
        };
        let compare = |a: &(u64, u32), b: &(u64, u32)| a.0.cmp(&b.0).then_with(|| by_keys(a.1, b.1));
        if self.limit < rows {
            ranked.select_nth_unstable_by(self.limit, compare);
            ranked.truncate(self.limit);
        }
        ranked.sort_unstable_by(compare);
        ranked.into_iter().map(|(_, row)| row).collect()
    }

    /// Keeps the rows that can still be in the top N.
    fn retain_top(
        &mut self,
        rows: &Chunk<'a>,
        keys: &[ChunkColumn<'a>],
        context: &mut Context<'a>,
    ) -> Result<()> {
        let selected = if rows.rows > self.limit {
            interruptibly(context, |checkpoint| self.first_rows(keys, rows.rows, checkpoint))?
        } else {
            positions(0..rows.rows)
        };
        if let (Some(last), Some(key)) = (selected.last().filter(|_| rows.rows > self.limit), keys.first()) {
            self.bound = Some(key.value(*last as usize));
        }
        self.buffer.rows.append(rows, &selected);
        self.buffer.keys.iter_mut().zip(keys).for_each(|(target, key)| append(target, key, &selected));
        context.memory.track()?;
        if self.buffer.rows.rows > self.limit.saturating_mul(2) {
            let all = std::mem::replace(&mut self.buffer, SortBuffer::new(self.slots, keys.len()));
            return self.retain_top(&all.rows, &all.keys, context);
        }
        Ok(())
    }
}

impl<'a> Sink<'a> for Sorting<'a> {
    type Part = SortBuffer<'a>;

    fn new(
        step: &PlanStep<'a>,
        _: bool,
        config: RuntimeConfig<'a>,
        context: &mut Context<'a>,
    ) -> Result<Self> {
        let Operator::Sort(plan) = step.operator else { unreachable!("only a Sort sorts rows") };
        let slots = step.slots_from(&plan.input);
        Ok(Sorting {
            key_expressions: VectorizedExpression::compile_all(&plan.keys, config, context)?,
            descending: &plan.descending,
            limit: plan
                .limit
                .as_ref()
                .map_or(Ok(usize::MAX), |limit| count(limit, "LIMIT", config, context))?,
            slots,
            buffer: SortBuffer::new(slots, plan.keys.len()),
            bound: None,
        })
    }

    fn requirements(step: &PlanStep<'a>) -> Requirements {
        Requirements {
            slots: step.required.slots | step.operator.slots_used(),
            accepts_weights: false,
            consumes_all: true,
        }
    }

    fn add(&mut self, chunk: &Chunk<'a>, context: &mut Context<'a>) -> Result<()> {
        let (Some(bound), [first, others @ ..]) = (&self.bound, &mut self.key_expressions[..]) else {
            let keys = VectorizedExpression::evaluate_short(&mut self.key_expressions, chunk, context)?;
            return self.retain_top(chunk, &keys, context);
        };
        let first = first.evaluate(chunk, context)?;
        first.check_short()?;
        let worse = if self.descending[0] { Ordering::Less } else { Ordering::Greater };
        let candidates = match (&*first, Cell::from(bound)) {
            (ChunkColumn::Integers(numbers), Cell::Integer(bound)) => {
                select(chunk.rows, |row| numbers[row].cmp(&bound) != worse)
            }
            (first, bound) => select(chunk.rows, |row| first.cell(row).order(bound) != worse),
        };
        if candidates.is_empty() {
            return Ok(());
        }
        let rows = chunk.gather(&candidates, SlotSet::ALL);
        let mut keys = VectorizedExpression::evaluate_short(others, &rows, context)?;
        keys.insert(0, first.gather(&candidates));
        self.retain_top(&rows, &keys, context)
    }

    fn into_part(self) -> SortBuffer<'a> {
        self.buffer
    }

    fn merge(&mut self, part: SortBuffer<'a>, context: &mut Context<'a>) -> Result<()> {
        self.retain_top(&part.rows, &part.keys, context)
    }

    fn finish(self, context: &Context<'a>) -> Result<Chunk<'a>> {
        let sorted = interruptibly(context, |checkpoint| {
            self.first_rows(&self.buffer.keys, self.buffer.rows.rows, checkpoint)
        })?;
        Ok(self.buffer.rows.gather(&sorted, SlotSet::ALL))
    }
}
