//! FOREACH: runs the body to completion for each element of a list, and returns the input row once.

use samyama_graph::Value;

use crate::ExecError;
use crate::expression::{Context, Expression};
use crate::operators::{PerRowOperator, Source};

/// Runs [`crate::plan::Foreach`].
pub(crate) struct Foreach {
    pub(crate) input: Source,
    pub(crate) slot: usize,
    pub(crate) list: Expression,
    pub(crate) body: Source,
}

impl PerRowOperator for Foreach {
    fn input(&mut self) -> &mut Source {
        &mut self.input
    }

    fn run(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError> {
        for item in self.list.elements(row, context)?.into_iter().flatten() {
            context.step()?;
            row[self.slot] = item;
            self.body.restart(context);
            while self.body.next(row, context)? {
                context.step()?;
            }
        }
        Ok(())
    }
}
