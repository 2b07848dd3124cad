//! The column runtime: runs read-only plans on chunks of about a thousand rows, with one column for each
//! slot.
//!
//! It returns the same rows in the same order as the row runtime in `crate::operators`, on any number of
//! threads. It reads ahead, so it can hit an error or a memory limit that the row runtime would not. The
//! execution then runs the plan again row by row (`crate::execution::runner`).
//!
//! - `cell`, `column` and `chunk` hold the data. Strings and lists are borrowed from the graph, not cloned.
//! - `steps` decides which columns each operator has to return, and `pipeline` runs a chain of operators.
//! - `stages` has the streaming operators and `sinks` the blocking ones.
//! - `vectorized` evaluates expressions for whole chunks, and `keys` is the hash table of groups and joins.
//!
//! `docs/architecture/executor.md` describes the design.

mod cell;
mod chunk;
mod column;
mod keys;
mod pipeline;
mod sinks;
mod stages;
mod steps;
mod vectorized;

use samyama_graph::{Graph, Value};

use self::chunk::Chunk;
use self::pipeline::Pipeline;
use self::steps::Requirements;
use crate::expression::Context;
use crate::plan::{ChunkOptions, SlotSet};
use crate::{ExecError, Plan, PlanMode};

type Result<T> = std::result::Result<T, ExecError>;

/// The first chunk of the result is small, so that a client does not wait long for its first rows.
const FIRST_ROWS: usize = 32;

/// State shared by all operators of an execution.
#[derive(Clone, Copy)]
struct RuntimeConfig<'a> {
    graph: &'a Graph,
    /// The number of slots of a row.
    slots: usize,
    chunks: ChunkOptions,
}

/// A plan that runs in the column runtime.
pub(crate) struct Columns<'a> {
    pipeline: Pipeline<'a>,
    /// The last chunk of the result. `at` is its next row.
    chunk: Chunk<'a>,
    at: usize,
    /// How many rows the next chunk should have.
    target_rows: usize,
    target_rows_max: usize,
}

impl<'a> Columns<'a> {
    pub(crate) fn open(
        plan: &'a Plan,
        chunks: ChunkOptions,
        graph: &'a Graph,
        context: &mut Context<'a>,
    ) -> Result<Self> {
        let config = RuntimeConfig { graph, slots: plan.slots(), chunks };
        let required = Requirements {
            slots: SlotSet::new(&plan.root().slots),
            accepts_weights: false,
            consumes_all: false,
        };
        let number = (plan.mode() == PlanMode::Profile).then_some(1);
        let mut pipeline = Pipeline::build(&plan.root().input, number, required, config, context)?;
        pipeline.feed(Chunk::new(1));
        let target_rows_max = chunks.rows.get();
        Ok(Columns {
            pipeline,
            chunk: Chunk::new(0),
            at: 0,
            target_rows: FIRST_ROWS.min(target_rows_max),
            target_rows_max,
        })
    }

    /// Writes the next row of the result. Returns false at the end.
    pub(crate) fn next(&mut self, row: &mut [Value], context: &mut Context<'a>) -> Result<bool> {
        if self.at == self.chunk.rows {
            let Some(chunk) = self.pipeline.next(self.target_rows, context)? else { return Ok(false) };
            (self.chunk, self.at) = (chunk, 0);
            self.target_rows = (self.target_rows * 2).min(self.target_rows_max);
        }
        self.chunk.load(self.at, SlotSet::ALL, row);
        self.at += 1;
        Ok(true)
    }
}
