//! CALL of a procedure.

use std::cell::Cell;
use std::sync::Arc;

use samyama_graph::Value;

use super::{RowOperator, Source};
use crate::expression::{Context, Expression};
use crate::interface::procedure::{Declaration, Procedure, ProcedureRows, RowCursor};
use crate::value_size::check_new;
use crate::{ExecError, Read};

/// Runs [`crate::plan::ProcedureCall`].
pub(super) struct ProcedureCall {
    pub(super) input: Source,
    pub(super) name: Arc<str>,
    pub(super) arguments: Vec<Expression>,
    pub(super) columns: Vec<Arc<str>>,
    pub(super) slots: Vec<usize>,
    /// The procedure, once it is looked up.
    pub(super) callee: Option<Callee>,
    /// The current call, if it may have more batches.
    pub(super) cursor: Option<Box<dyn RowCursor>>,
    /// The rest of the current batch.
    pub(super) rows: std::vec::IntoIter<Vec<Value>>,
}

pub(super) struct Callee {
    procedure: Arc<dyn Procedure>,
    /// The position of each yielded column among the declared ones.
    positions: Vec<usize>,
}

/// A procedure's view of the statement. Its methods are in `procedure_context.rs`.
pub(crate) struct CallContext<'c, 'a> {
    pub(crate) context: &'c mut Context<'a>,
    pub(crate) declaration: &'c Declaration,
    /// The columns that the statement uses. None means all.
    pub(crate) yielded: Option<&'c [Arc<str>]>,
    /// Accesses to the store that the statement has not counted yet.
    pub(crate) hits: Cell<u64>,
}

impl<'c, 'a> CallContext<'c, 'a> {
    pub(crate) fn new(context: &'c mut Context<'a>, declaration: &'c Declaration) -> Self {
        Self { context, declaration, yielded: None, hits: Cell::default() }
    }

    fn yielding(mut self, columns: &'c [Arc<str>]) -> Self {
        self.yielded = Some(columns);
        self
    }
}

impl Drop for CallContext<'_, '_> {
    fn drop(&mut self) {
        self.context.statement.hits += self.hits.get();
    }
}

impl Callee {
    fn find(name: &str, columns: &[Arc<str>], context: &Context<'_>) -> Result<Self, ExecError> {
        let missing = || ExecError::procedure_not_found(name);
        let procedure = context.caller.resources.procedure(name);
        let procedure = procedure.filter(|found| !found.declaration().is_function).ok_or_else(missing)?;
        let position =
            |yielded| procedure.declaration().columns.iter().position(|column| column.name.eq(yielded));
        // A column is only missing if the procedure was replaced after the statement had been compiled.
        let positions = columns.iter().map(position).collect::<Option<_>>().ok_or_else(missing)?;
        Ok(Self { procedure, positions })
    }
}

pub(crate) fn all_rows(
    mut cursor: Box<dyn RowCursor>,
    call: &mut CallContext<'_, '_>,
) -> Result<ProcedureRows, ExecError> {
    let mut rows = Vec::new();
    while let Some(batch) = cursor.next(call)? {
        rows.extend(batch);
        call.context.memory.track()?;
    }
    Ok(rows)
}

impl RowOperator for ProcedureCall {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.rows = Default::default();
        if let (Some(mut cursor), Some(callee)) = (self.cursor.take(), &self.callee) {
            cursor.close(&mut CallContext::new(context, callee.procedure.declaration()));
        }
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        let Callee { procedure, positions } = match &mut self.callee {
            Some(callee) => callee,
            none => none.insert(Callee::find(&self.name, &self.columns, context)?),
        };
        let declaration = procedure.declaration();
        loop {
            context.step()?;
            if let Some(values) = self.rows.next() {
                for (slot, position) in self.slots.iter().zip(&*positions) {
                    check_new(&values[*position])?;
                    row[*slot] = values[*position].clone();
                    context.depend_on_entities(&row[*slot], Read::existence)?;
                }
                return Ok(true);
            }
            if let Some(cursor) = &mut self.cursor {
                match cursor.next(&mut CallContext::new(context, declaration).yielding(&self.columns))? {
                    Some(batch) => self.rows = batch.into_iter(),
                    None => self.cursor = None,
                }
                continue;
            }
            if !self.input.next(row, context)? {
                return Ok(false);
            }
            let arguments = self.arguments.iter().map(|argument| argument.evaluate(row, context));
            let arguments = arguments.collect::<Result<Vec<_>, _>>()?;
            context.record_read(|| Read::Names);
            let may_write = context.statement.writes;
            let mut call = CallContext::new(context, declaration).yielding(&self.columns);
            let cursor = procedure.open(&arguments, &mut call)?;
            if self.slots.is_empty() {
                // A call without columns returns the input row once.
                return all_rows(cursor, &mut call).map(|_| true);
            } else if may_write {
                // Run the call to completion, so that it is never partial and cannot see writes from later
                // clauses.
                self.rows = all_rows(cursor, &mut call)?.into_iter();
            } else {
                self.cursor = Some(cursor);
            }
        }
    }
}
