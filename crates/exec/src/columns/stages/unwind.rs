//! UNWIND for chunks. The lists of some rows are computed together, and their elements become a column.

use std::collections::VecDeque;

use super::Built;
use crate::columns::chunk::{Chunk, positions};
use crate::columns::column::{Column, NEW_BYTES_MAX, new_bytes};
use crate::columns::formula::Formula;
use crate::columns::pipeline::Stage;
use crate::columns::{Result, Setting};
use crate::expression::{Context, Elements};
use crate::plan::{self, SlotSet};

/// The lists of this many rows are computed together. Those of a whole chunk could need too much memory.
const LISTS_MAX: usize = 32;

struct Unwind<'a> {
    list: Formula<'a>,
    slot: u32,
    needed: SlotSet,
    input: Chunk<'a>,
    /// The first row of `input` whose list was not computed yet.
    at: usize,
    /// The elements that were not returned yet, with the row to which they belong.
    lists: VecDeque<(u32, Elements)>,
}

pub(super) fn build<'a>(
    plan: &'a plan::Unwind,
    needed: SlotSet,
    setting: Setting<'a>,
    context: &mut Context<'a>,
) -> Built<'a> {
    let list = Formula::compile(&plan.list, setting, context)?;
    Ok(Box::new(Unwind {
        list,
        slot: plan.slot,
        needed,
        input: Chunk::default(),
        at: 0,
        lists: VecDeque::new(),
    }))
}

impl<'a> Unwind<'a> {
    fn compute_lists(&mut self, context: &mut Context<'a>) -> Result<()> {
        let rows = positions(self.at..self.input.rows.min(self.at + LISTS_MAX));
        self.at += rows.len();
        let lists = self.list.evaluate_for(&self.input, &rows, context)?.into_values(rows.len());
        context.steps(rows.len())?;
        self.lists
            .extend(rows.into_iter().zip(lists).filter_map(|(row, list)| Some((row, Elements::of(list)?))));
        Ok(())
    }
}

impl<'a> Stage<'a> for Unwind<'a> {
    fn feed(&mut self, input: Chunk<'a>, _: &mut Context<'a>) -> Result<()> {
        (self.input, self.at) = (input, 0);
        self.lists.clear();
        Ok(())
    }

    fn next(&mut self, wanted: usize, context: &mut Context<'a>) -> Result<Option<Chunk<'a>>> {
        let (mut column, mut parents, mut bytes) = (Column::default(), Vec::new(), 0);
        while parents.len() < wanted && bytes < NEW_BYTES_MAX {
            let Some((row, elements)) = self.lists.front_mut() else {
                if self.at == self.input.rows {
                    break;
                }
                self.compute_lists(context)?;
                continue;
            };
            match elements.next() {
                Some(element) => {
                    parents.push(*row);
                    bytes += new_bytes(&element, &column);
                    column.push(element);
                }
                None => drop(self.lists.pop_front()),
            }
        }
        if parents.is_empty() {
            return Ok(None);
        }
        context.steps(parents.len())?;
        context.memory.ensure(bytes)?;
        let mut chunk = self.input.repeat(&parents, self.needed);
        chunk.set(self.slot, column);
        Ok(Some(chunk.only(self.needed)))
    }
}
