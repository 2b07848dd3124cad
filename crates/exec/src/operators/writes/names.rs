//! The labels or types of entities that a statement writes. They are names in the plan, or values
//! of expressions (`$(...)`).

use std::borrow::Cow;
use std::sync::Arc;

use samyama_graph::Value;

use crate::ExecError;
use crate::expression::functions::names_in;
use crate::expression::{Context, Expression};

/// Static names (`fixed`), and expressions that evaluate to a name or list of names for each row (`values`).
pub(crate) struct DynamicNames {
    pub(crate) fixed: Vec<Arc<str>>,
    pub(crate) values: Vec<Expression>,
}

impl DynamicNames {
    /// Returns all names for this row.
    pub(crate) fn evaluate<'n>(
        &'n self,
        row: &mut [Value],
        context: &mut Context<'_>,
    ) -> Result<Cow<'n, [Arc<str>]>, ExecError> {
        if self.values.is_empty() {
            return Ok(Cow::Borrowed(&self.fixed));
        }
        let mut all = self.fixed.clone();
        for value in &self.values {
            all.extend(names_in(&value.evaluate_with_scratch(row, context)?)?);
        }
        Ok(Cow::Owned(all))
    }
}
