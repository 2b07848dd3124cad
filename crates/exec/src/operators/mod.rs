//! The row runtime. Its operators form a tree, and each one returns its rows one at a time.
//!
//! All operators of an execution share one row, which has a value per slot. An operator writes the slots that
//! it owns and leaves the others as its input set them, so nothing is copied between operators. This is safe
//! because the planner gives every variable its own slot. An operator that must keep rows (to sort, group or
//! buffer them) copies them. If it then continues to read its input, it first restores the input's last row.
//!
//! Scans and expansions read ids from the graph in chunks, into a buffer of the operator. So no operator
//! holds a borrow of the graph while another one writes.
//!
//! [`RowOperator::count`] returns the number of remaining rows. Some operators compute it without producing the
//! rows; an expansion, for example, adds up the degrees of the nodes.
//!
//! Sorts, groupings and joins that outgrow their memory spill to disk (`spill.rs`).

mod adjacency;
mod aggregation;
mod apply;
mod build;
pub(crate) mod csv;
mod expand;
mod function_call;
mod join;
mod load_csv;
pub(crate) mod nested_query;
pub(crate) mod paths;
pub(crate) mod procedure;
mod rows;
mod run_on_graph;
pub(crate) mod scans;
pub(crate) mod schema;
mod sort;
mod sorter;
mod spill;
mod subplan;
mod walk;
pub(crate) mod writes;

use samyama_graph::Value;

use crate::ExecError;
use crate::expression::Context;

pub(crate) use self::scans::id_range::IdRange;
pub(crate) use adjacency::{AdjacencyFilter, type_ids};
pub(crate) use build::OperatorBuilder;
pub(crate) use rows::row_count;
pub(crate) use walk::add_relationships;

/// An executable operator, which writes its output into the shared row.
pub(crate) trait RowOperator {
    /// Resets the operator. The next call to `next` takes the current row as its argument.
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

/// An operator that runs a side effect for each input row and passes the row through.
pub(crate) trait PerRowOperator {
    fn input(&mut self) -> &mut Source;

    fn run(&mut self, row: &mut [Value], context: &mut Context<'_>) -> Result<(), ExecError>;
}

impl<T: PerRowOperator> RowOperator for T {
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

pub(crate) type Source = Box<dyn RowOperator>;
