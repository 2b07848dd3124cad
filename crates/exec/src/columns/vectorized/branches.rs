//! Short-circuiting expressions, which evaluate each operand only for undecided rows.

use super::VectorizedExpression;
use crate::columns::Result;
use crate::columns::chunk::{Chunk, positions, select};
use crate::columns::column::{ChunkColumn, NULLS, pick};
use crate::expression::Context;

/// Evaluates AND (`decisive` is false) or OR (`decisive` is true).
pub(super) fn connective<'a>(
    operands: &mut [VectorizedExpression<'a>],
    decisive: bool,
    chunk: &Chunk<'a>,
    context: &mut Context<'a>,
) -> Result<ChunkColumn<'a>> {
    let mut result = vec![Some(!decisive); chunk.rows];
    for operand in operands {
        let open = select(chunk.rows, |row| result[row] != Some(decisive));
        if open.is_empty() {
            break;
        }
        let column = operand.evaluate_for(chunk, &open, context)?;
        for (row, truth) in open.iter().zip(column.booleans(open.len())?.iter()) {
            let own = &mut result[*row as usize];
            *own = if *truth == Some(!decisive) { *own } else { *truth };
        }
    }
    Ok(ChunkColumn::Booleans(result))
}

/// A column assembled from several branches.
struct Pieces<'a> {
    columns: Vec<ChunkColumn<'a>>,
    /// The column and the position in it, for each row.
    positions: Vec<(u32, u32)>,
}

impl<'a> Pieces<'a> {
    /// All rows start as null.
    fn new(rows: usize) -> Self {
        Pieces { columns: vec![NULLS.clone()], positions: vec![(0, 0); rows] }
    }

    fn set(&mut self, rows: &[u32], column: ChunkColumn<'a>) {
        for (at, row) in rows.iter().enumerate() {
            self.positions[*row as usize] = (self.columns.len() as u32, at as u32);
        }
        self.columns.push(column);
    }

    fn finish(self) -> ChunkColumn<'a> {
        let mut whole = ChunkColumn::default();
        for (column, at) in self.positions {
            whole.push_from(&self.columns[column as usize], at as usize);
        }
        whole
    }
}

pub(super) fn case<'a>(
    conditions: &mut [VectorizedExpression<'a>],
    results: &mut [VectorizedExpression<'a>],
    chunk: &Chunk<'a>,
    context: &mut Context<'a>,
) -> Result<ChunkColumn<'a>> {
    let (mut pieces, mut open) = (Pieces::new(chunk.rows), positions(0..chunk.rows));
    for (branch, result) in results.iter_mut().enumerate() {
        let mut taken = std::mem::take(&mut open);
        if let Some(condition) = conditions.get_mut(branch).filter(|_| !taken.is_empty()) {
            let column = condition.evaluate_for(chunk, &taken, context)?;
            let booleans = column.booleans(taken.len())?;
            open = pick(&taken, &select(taken.len(), |at| booleans[at] != Some(true)));
            taken = pick(&taken, &select(taken.len(), |at| booleans[at] == Some(true)));
        }
        if !taken.is_empty() {
            pieces.set(&taken, result.evaluate_for(chunk, &taken, context)?);
        }
    }
    Ok(pieces.finish())
}

pub(super) fn coalesce<'a>(
    arguments: &mut [VectorizedExpression<'a>],
    chunk: &Chunk<'a>,
    context: &mut Context<'a>,
) -> Result<ChunkColumn<'a>> {
    let (mut pieces, mut open) = (Pieces::new(chunk.rows), positions(0..chunk.rows));
    for argument in arguments {
        let column = argument.evaluate_for(chunk, &open, context)?;
        let nulls = pick(&open, &select(open.len(), |at| column.cell(at).is_null()));
        pieces.set(&open, column);
        open = nulls;
        if open.is_empty() {
            break;
        }
    }
    Ok(pieces.finish())
}
