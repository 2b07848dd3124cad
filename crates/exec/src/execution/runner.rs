//! Runs a plan in the row or column runtime, and switches between them.
//!
//! Both return the same rows in the same order, so a read-only plan can restart in the other runtime and skip
//! the rows already returned. This happens in two cases:
//!
//! - The column runtime fails. It reads ahead and keeps everything in memory, so only the row runtime, which
//!   can also spill, can determine whether and at which row the query really fails.
//! - A statement in a write transaction starts in the row runtime, the only one that records reads. Once a
//!   large read set is promoted to the names in the plan, there is nothing left to record.

use samyama_graph::Value;

use crate::columns::Columns;
use crate::expression::Context;
use crate::operators::{OperatorBuilder, Source};
use crate::plan::Parallelism;
use crate::reads::promotion::promote;
use crate::{Access, ErrorKind, ExecError, Plan, PlanMode};

pub(crate) struct Runner<'a> {
    plan: &'a Plan,
    runtime: Runtime<'a>,
    returned: u64,
}

enum Runtime<'a> {
    Rows(Source),
    Columns(Box<Columns<'a>>),
}

fn rows<'a>(plan: &'a Plan, context: &mut Context<'a>) -> Result<Runtime<'a>, ExecError> {
    // ProduceResults, the root, has the number 0. Operators below it are numbered from 1.
    let number = (plan.mode() == PlanMode::Profile).then_some(1);
    OperatorBuilder::with_context(context, number, |builder| builder.build(&plan.root().input))
        .map(Runtime::Rows)
}

/// Opens the runtime that the plan requests.
fn open_preferred<'a>(plan: &'a Plan, context: &mut Context<'a>) -> Result<Runtime<'a>, ExecError> {
    let (Some(chunks), &Access::Read(graph)) = (plan.chunks(), &context.access) else {
        return rows(plan, context);
    };
    context.move_to_pool_if(|| chunks.threads == Parallelism::Always)?;
    match Columns::open(plan, chunks, graph, context) {
        Err(error) if should_retry_by_row(&error) => rows(plan, context),
        opened => Ok(Runtime::Columns(Box::new(opened?))),
    }
}

fn should_retry_by_row(error: &ExecError) -> bool {
    matches!(error.kind, ErrorKind::Query | ErrorKind::MemoryLimit)
}

impl<'a> Runner<'a> {
    pub(crate) fn open(plan: &'a Plan, context: &mut Context<'a>) -> Result<Self, ExecError> {
        let records_reads = context.statement.reads.is_some();
        context.statement.waits_for_columns = records_reads && plan.chunks().is_some();
        let runtime = if records_reads { rows(plan, context) } else { open_preferred(plan, context) }?;
        Ok(Runner { plan, runtime, returned: 0 })
    }

    pub(crate) fn has_columns(&self) -> bool {
        matches!(self.runtime, Runtime::Columns(_))
    }

    /// Writes the next row. Returns false at the end.
    #[inline]
    pub(crate) fn next(&mut self, row: &mut [Value], context: &mut Context<'a>) -> Result<bool, ExecError> {
        // This error signals a runtime switch.
        let pulled = if context.statement.can_switch_to_columns() {
            Err(ExecError::budget_exceeded())
        } else {
            self.pull(row, context)
        };
        let found = pulled.or_else(|error| self.switch_runtime(error, row, context))?;
        self.returned += 1;
        Ok(found)
    }

    #[inline]
    fn pull(&mut self, row: &mut [Value], context: &mut Context<'a>) -> Result<bool, ExecError> {
        match &mut self.runtime {
            Runtime::Rows(source) => source.next(row, context),
            Runtime::Columns(columns) => columns.next(row, context),
        }
    }

    /// Switches runtimes and returns the next row, if that can resolve the error.
    #[cold]
    fn switch_runtime(
        &mut self,
        error: ExecError,
        row: &mut [Value],
        context: &mut Context<'a>,
    ) -> Result<bool, ExecError> {
        let open = if self.has_columns() && should_retry_by_row(&error) {
            rows
        } else if error.kind == ErrorKind::BudgetExceeded && context.statement.can_switch_to_columns() {
            context.with_recorder(|recorder| promote(recorder, self.plan, context.parameters));
            open_preferred
        } else {
            return Err(error);
        };
        context.reset_for_rerun();
        row.fill(Value::Null);
        self.runtime = open(self.plan, context)?;
        let found =
            (0..=self.returned).try_fold(true, |has_more, _| Ok(has_more && self.pull(row, context)?));
        found.or_else(|error| self.switch_runtime(error, row, context))
    }
}
