//! Short-circuiting expressions, which evaluate each operand only for undecided rows.

use super::VectorizedExpression;
use crate::columns::Result;
use crate::columns::chunk::{Chunk, positions, select};
use crate::columns::column::{ChunkColumn, NULLS, gather};
use crate::expression::Context;

/// Evaluates AND (`short_circuit` is false) or OR (`short_circuit` is true).
pub(super) fn connective<'a>(
    operands: &mut [VectorizedExpression<'a>],
    short_circuit: bool,
    chunk: &Chunk<'a>,
    context: &mut Context<'a>,
) -> Result<ChunkColumn<'a>> {
    let mut result = vec![Some(!short_circuit); chunk.rows];
    for operand in operands {
        let undecided = select(chunk.rows, |row| result[row] != Some(short_circuit));
        if undecided.is_empty() {
            break;
        }
        let column = operand.evaluate_for(chunk, &undecided, context)?;
        for (row, truth) in undecided.iter().zip(column.booleans(undecided.len())?.iter()) {
            let current = &mut result[*row as usize];
            *current = if *truth == Some(!short_circuit) { *current } else { *truth };
        }
    }
    Ok(ChunkColumn::Booleans(result))
}

/// A column assembled from several branches.
struct Branches<'a> {
    columns: Vec<ChunkColumn<'a>>,
    /// The column and the position in it, for each row.
    positions: Vec<(u32, u32)>,
}

impl<'a> Branches<'a> {
    /// All rows start as null.
    fn new(rows: usize) -> Self {
        Branches { columns: vec![NULLS.clone()], positions: vec![(0, 0); rows] }
    }

    fn set(&mut self, rows: &[u32], column: ChunkColumn<'a>) {
        for (at, row) in rows.iter().enumerate() {
            self.positions[*row as usize] = (self.columns.len() as u32, at as u32);
        }
        self.columns.push(column);
    }

    fn finish(self) -> ChunkColumn<'a> {
        let mut merged = ChunkColumn::default();
        for (column, at) in self.positions {
            merged.push_from(&self.columns[column as usize], at as usize);
        }
        merged
    }
}

pub(super) fn case<'a>(
    conditions: &mut [VectorizedExpression<'a>],
    results: &mut [VectorizedExpression<'a>],
    chunk: &Chunk<'a>,
    context: &mut Context<'a>,
) -> Result<ChunkColumn<'a>> {
    let (mut output, mut undecided) = (Branches::new(chunk.rows), positions(0..chunk.rows));
    for (branch, result) in results.iter_mut().enumerate() {
        let mut matched = std::mem::take(&mut undecided);
        if let Some(condition) = conditions.get_mut(branch).filter(|_| !matched.is_empty()) {
            let column = condition.evaluate_for(chunk, &matched, context)?;
            let booleans = column.booleans(matched.len())?;
            undecided = gather(&matched, &select(matched.len(), |at| booleans[at] != Some(true)));
            matched = gather(&matched, &select(matched.len(), |at| booleans[at] == Some(true)));
        }
        if !matched.is_empty() {
            output.set(&matched, result.evaluate_for(chunk, &matched, context)?);
        }
    }
    Ok(output.finish())
}

pub(super) fn coalesce<'a>(
    arguments: &mut [VectorizedExpression<'a>],
    chunk: &Chunk<'a>,
    context: &mut Context<'a>,
) -> Result<ChunkColumn<'a>> {
    let (mut output, mut undecided) = (Branches::new(chunk.rows), positions(0..chunk.rows));
    for argument in arguments {
        let column = argument.evaluate_for(chunk, &undecided, context)?;
        let nulls = gather(&undecided, &select(undecided.len(), |at| column.cell(at).is_null()));
        output.set(&undecided, column);
        undecided = nulls;
        if undecided.is_empty() {
            break;
        }
    }
    Ok(output.finish())
}
