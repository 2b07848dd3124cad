//! Quantified path patterns: repeats a pattern, by a depth-first search. No
//! relationship occurs twice in a path.

use std::sync::Arc;

use samyama_graph::{NodeId, Value};

use crate::expression::Context;
use crate::operators::walk::node_at;
use crate::operators::{RowOperator, Source};
use crate::{ExecError, Read};

/// Runs [`crate::plan::Repeat`].
pub(crate) struct Repeat {
    pub(crate) input: Source,
    pub(crate) body: Source,
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) into: bool,
    pub(crate) inner_start: usize,
    pub(crate) inner_end: usize,
    pub(crate) inner_relationships: Vec<usize>,
    pub(crate) used: usize,
    pub(crate) relationships: usize,
    pub(crate) inner: Vec<usize>,
    pub(crate) groups: Vec<usize>,
    pub(crate) min: u64,
    pub(crate) max: u64,
    /// Paths that may still be extended or returned. The next one is last.
    pub(crate) waiting: Vec<Partial>,
}

/// A path after a number of repetitions.
pub(crate) struct Partial {
    node: NodeId,
    rounds: u64,
    relationships: Vec<Value>,
    /// The values of the pattern's variables: one list per variable, with one element per repetition.
    groups: Vec<Vec<Value>>,
}

fn list(values: &[Value]) -> Value {
    Value::List(Arc::new(values.to_vec()))
}

fn append(value: &Value, out: &mut Vec<Value>) {
    match value {
        Value::List(items) => out.extend(items.iter().cloned()),
        single => out.push(single.clone()),
    }
}

impl Repeat {
    /// Adds a path to `waiting` for each way to repeat the pattern once more.
    fn extend(
        &mut self,
        partial: &Partial,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<(), ExecError> {
        row[self.inner_start] = Value::Node(partial.node);
        row[self.used] = list(&partial.relationships);
        self.body.restart(context);
        let first = self.waiting.len();
        while self.body.next(row, context)? {
            context.step()?;
            let Some(node) = node_at(self.inner_end, row)? else { continue };
            let mut relationships = partial.relationships.clone();
            self.inner_relationships.iter().for_each(|slot| append(&row[*slot], &mut relationships));
            let mut groups = partial.groups.clone();
            for (group, slot) in groups.iter_mut().zip(&self.inner) {
                group.push(row[*slot].clone());
            }
            let longer = Partial { node, rounds: partial.rounds + 1, relationships, groups };
            context.memory.track()?;
            self.waiting.push(longer);
        }
        // The last path in `waiting` is taken first, so reversing keeps the order in which they were found.
        self.waiting[first..].reverse();
        Ok(())
    }
}

impl RowOperator for Repeat {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.waiting.clear();
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        loop {
            while let Some(partial) = self.waiting.pop() {
                context.step()?;
                // `extend` runs the body, which writes to the shared row. So `to` is read before that, and
                // the results are written afterwards.
                let wanted = if self.into { node_at(self.to, row)? } else { None };
                if partial.rounds < self.max {
                    self.extend(&partial, row, context)?;
                }
                if partial.rounds < self.min || (self.into && wanted != Some(partial.node)) {
                    continue;
                }
                context.note(|| Read::Node(partial.node));
                if !self.into {
                    row[self.to] = Value::Node(partial.node);
                }
                row[self.relationships] = list(&partial.relationships);
                for (slot, values) in self.groups.iter().zip(&partial.groups) {
                    row[*slot] = list(values);
                }
                return Ok(true);
            }
            context.step()?;
            if !self.input.next(row, context)? {
                return Ok(false);
            }
            if let Some(node) = node_at(self.from, row)? {
                let groups = vec![Vec::new(); self.groups.len()];
                self.waiting.push(Partial { node, rounds: 0, relationships: Vec::new(), groups });
            }
        }
    }
}
