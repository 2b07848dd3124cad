//! A batch of result rows.

use samyama_graph::Value;

/// A batch of rows as `Execution::next` returns it, in row-major order: `values[row * width + column]`.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    pub width: usize,
    pub values: Vec<Value>,
    /// Number of rows. Stored separately, because a result may have no columns.
    pub rows: usize,
    /// Estimated memory of the values. Shared parts are counted once per reference.
    pub bytes: usize,
}

impl Batch {
    pub fn row(&self, row: usize) -> &[Value] {
        &self.values[row * self.width..(row + 1) * self.width]
    }

    pub fn to_rows(&self) -> impl Iterator<Item = Vec<Value>> {
        (0..self.rows).map(|row| self.row(row).to_vec())
    }
}
