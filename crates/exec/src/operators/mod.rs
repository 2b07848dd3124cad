//! The row runtime. Its operators form a tree, and each one returns its rows one at a time.
//!
//! All operators of an execution share one row, which has a value per slot. An operator writes the slots that
//! it owns and leaves the others as its input set them, so nothing is copied between operators. This is safe
//! because the planner gives every variable a slot of its own. An operator that must keep rows (to sort,
//! group or buffer them) copies them and charges their memory.
//!
//! Scans and expansions read ids from the graph in chunks, into a buffer of the operator. So no operator
//! holds a borrow of the graph while another one writes.
//!
//! [`Operate::count`] returns the number of remaining rows. Some operators compute it without producing the
//! rows; an expansion, for example, adds up the degrees of the nodes.
//!
//! Sorts and groupings that outgrow their memory use the disk (`sorter.rs`).

mod accounts;
mod aggregation;
mod apply;
mod bound;
mod build;
mod count_store;
mod create;
pub(crate) mod csv;
mod delete;
mod described;
mod expand;
mod foreach;
mod index_options;
mod join;
mod load_csv;
mod load_json;
mod longer;
mod lookahead;
mod merge;
mod names;
mod ordered_seek;
mod procedure;
mod procedure_table;
mod reach;
mod relationship_seek;
mod repeat;
mod rows;
mod run_on_graph;
mod run_text;
mod scan;
mod schema;
mod schema_assert;
mod schema_errors;
mod seek;
mod select_paths;
mod set;
mod shortest;
mod show;
mod sides;
mod sort;
mod sorter;
mod statement;
mod subgraph;
mod subplan;
mod var_length;
mod walk;
mod write_procedures;

use samyama_graph::Value;

pub(crate) use build::Builder;
pub use procedure_table::all as procedures;
pub(crate) use rows::row_count;
pub(crate) use sides::{Sides, type_ids};
pub use statement::Statement;
pub(crate) use statement::is_simple;
pub(crate) use walk::{add_relationships, node_of};

use crate::ExecError;
use crate::expression::Context;

/// How many steps of a loop may pass before the clock and the cancel flag are checked again.
pub(crate) const STEPS_PER_CHECK: usize = 1_024;

/// An operator that runs. It writes its rows into the shared row.
pub(crate) trait Operate {
    /// Starts the operator again. The next call of `next` uses the row as it is then as the argument.
    fn restart(&mut self, context: &mut Context<'_>);

    /// Writes the next row. Returns false at the end.
    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError>;

    /// Returns the number of remaining rows, and consumes them.
    fn count(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<u64, ExecError> {
        let mut rows = 0;
        while self.next(row, context)? {
            rows += 1;
        }
        Ok(rows)
    }
}

/// An operator that does something for each input row, and then returns the row.
pub(crate) trait OperateOnce {
    fn input(&mut self) -> &mut Source;

    fn run(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError>;
}

impl<T: OperateOnce> Operate for T {
    fn restart(&mut self, context: &mut Context<'_>) {
        self.input().restart(context);
    }

    fn next(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<bool, ExecError> {
        context.step()?;
        if !self.input().next(row, context)? {
            return Ok(false);
        }
        self.run(row, context)?;
        Ok(true)
    }
}

pub(crate) type Source = Box<dyn Operate>;

/// The result of a procedure: its columns and its rows.
pub(crate) type ProcedureResult = (Vec<&'static str>, Vec<Vec<Value>>);
