//! SHORTEST k and similar selectors: returns the first paths of each pair of end nodes. The input has
//! the shortest paths first.

use rustc_hash::FxHashMap;
use samyama_graph::{Equivalent, Value};

use crate::ExecError;
use crate::expression::{Context, Expression};
use crate::operators::rows::row_count;
use crate::operators::{RowOperator, Source};

/// Runs [`crate::plan::SelectPaths`].
pub(crate) struct SelectPaths {
    pub(crate) input: Source,
    pub(crate) partition: Vec<usize>,
    pub(crate) length: Expression,
    pub(crate) count: Expression,
    /// Count different lengths instead of paths.
    pub(crate) groups: bool,
    /// For each pair of end nodes: how many paths or lengths were counted, and the last length.
    pub(crate) seen: FxHashMap<Vec<Equivalent>, (u64, Value)>,
    pub(crate) limit: Option<u64>,
}

impl RowOperator for SelectPaths {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input.restart(context);
        self.seen.clear();
        self.limit = None;
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        let limit = match self.limit {
            Some(limit) => limit,
            None => row_count(&self.count, "SHORTEST", row, context)?,
        };
        self.limit = Some(limit);
        while self.input.next(row, context)? {
            context.step()?;
            let length = self.length.evaluate(row, context)?;
            let key: Vec<_> = self.partition.iter().map(|slot| Equivalent(row[*slot].clone())).collect();
            let (given, last) = self.seen.entry(key).or_insert((0, Value::Null));
            let is_same = self.groups && Equivalent(last.clone()) == Equivalent(length.clone());
            if !is_same {
                *given += 1;
                *last = length;
            }
            if *given <= limit {
                return Ok(true);
            }
            if self.partition.is_empty() {
                // All paths have the same end nodes, and the remaining ones are at least as long.
                return Ok(false);
            }
            context.memory.track()?;
        }
        Ok(false)
    }
}
