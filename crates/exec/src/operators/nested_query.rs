//! Runs the query of a procedure inside the calling statement, like a subquery with its own row.
//!
//! Its operators share the statement's context, including the draft, read set, and memory and time limits.
//! Constraints are checked when the statement ends.

use std::mem::swap;
use std::sync::Arc;

use samyama_base::allocator::add_to_balance;
use samyama_graph::Value;

use super::{OperatorBuilder, Source};
use crate::expression::membership::Lists;
use crate::expression::{Context, RowSubplan, TokenCache};
use crate::stack::LEVEL_RESIDENT_BYTES;
use crate::{CompiledText, ExecError, Plan};

/// The names and subplans to which the compiled expressions of one plan refer by number.
pub(crate) struct Bindings {
    pub(super) tokens: TokenCache,
    pub(super) subplans: Vec<Option<Box<dyn RowSubplan>>>,
}

pub(crate) struct NestedQuery {
    plan: Arc<Plan>,
    /// None only while the query is dropped.
    source: Option<Source>,
    bindings: Bindings,
    /// The cache of `IN`.
    lists: Lists,
    row: Vec<Value>,
}

impl NestedQuery {
    pub(crate) fn open(query: &CompiledText, context: &Context<'_>) -> Result<Self, ExecError> {
        let CompiledText { plan, parameters, .. } = query;
        plan.check_parameters(parameters)?;
        let (source, bindings) =
            plan.with_stack(|| OperatorBuilder::nested(&plan.root().input, parameters, context))?;
        Ok(Self {
            plan: Arc::clone(plan),
            source: Some(source),
            bindings,
            lists: Lists::default(),
            row: vec![Value::Null; plan.slots()],
        })
    }

    /// Returns the values of the next row. A query without columns runs to completion and returns no rows.
    pub(crate) fn next(&mut self, context: &mut Context<'_>) -> Result<Option<Vec<Value>>, ExecError> {
        while self.advance(context)? {
            let slots = &self.plan.root().slots;
            if !slots.is_empty() {
                return Ok(Some(slots.iter().map(|slot| self.row[*slot as usize].clone()).collect()));
            }
        }
        Ok(None)
    }

    fn advance(&mut self, context: &mut Context<'_>) -> Result<bool, ExecError> {
        let outer_plan = context.statement.plan.take();
        context.statement.depth += 1;
        self.swap_bindings(context);
        // The allocator does not see stack memory, which adds up across nested queries.
        let stack_bytes = (self.plan.levels() * LEVEL_RESIDENT_BYTES).cast_signed();
        add_to_balance(stack_bytes);
        let done = context.memory.check().and_then(|()| {
            self.plan.with_stack(|| {
                self.source.as_mut().map_or(Ok(false), |source| source.next(&mut self.row, context))
            })
        });
        add_to_balance(-stack_bytes);
        self.swap_bindings(context);
        context.statement.depth -= 1;
        context.statement.plan = outer_plan;
        done
    }

    fn swap_bindings(&mut self, context: &mut Context<'_>) {
        swap(&mut self.bindings.tokens, &mut context.tokens);
        swap(&mut self.bindings.subplans, &mut context.subplans);
        swap(&mut self.lists, &mut context.lists);
    }
}

impl Drop for NestedQuery {
    fn drop(&mut self) {
        self.plan.with_stack(|| {
            self.source = None;
            self.bindings.subplans.clear();
        });
    }
}
