//! Looks up nodes in a property of a projection. A statement asks Python for each property only once.

use samyama_algorithms::Operand;
use samyama_algorithms::rows::TableRows;
use samyama_exec::ExecError;
use samyama_exec::procedure::{ProcedureContext, RowCursor};
use samyama_graph::Value;

/// The position of the node among the arguments.
const NODE_ARGUMENT: usize = 1;
const LOOKUPS_MAX: usize = 64;

/// `samyama._engine.gds.requests.EmitLookup`.
pub struct PropertyLookup {
    pub arguments: Vec<Value>,
    pub ids: Operand,
    pub members: Vec<Operand>,
    pub values: Operand,
}

impl PropertyLookup {
    fn rows(&self, node: &Value, context: &dyn ProcedureContext) -> Result<Box<dyn RowCursor>, ExecError> {
        let failed = |reason: &str| ExecError::call_failed("procedure", &context.declaration().name, reason);
        let Value::Integer(id) = node else { return Err(failed("`nodeId` must be a node or its id")) };
        let missing = |_| failed(&format!("nodeId nodes do not exist in the in-memory graph: [{id}]"));
        let position = self.ids.read::<&[i64]>("ids")?.binary_search(id).map_err(missing)?;
        let mut has_property = false;
        for members in &self.members {
            has_property |= members.read::<&[i64]>("members")?.binary_search(&(position as i64)).is_ok();
        }
        let end = position + usize::from(has_property);
        Ok(Box::new(TableRows::new(vec![self.values.clone()], position, Some(end))))
    }

    fn answers(&self, arguments: &[Value]) -> bool {
        let pairs = self.arguments.iter().zip(arguments).enumerate();
        pairs.filter(|(at, _)| *at != NODE_ARGUMENT).all(|(_, pair)| match pair {
            (Value::String(this), Value::String(other)) => this == other,
            _ => false,
        })
    }

    /// Returns the row of the current call, and keeps the lookup for the later ones.
    pub fn emit(self, context: &dyn ProcedureContext) -> Result<Box<dyn RowCursor>, ExecError> {
        let rows = self.rows(self.arguments.get(NODE_ARGUMENT).unwrap_or(&Value::Null), context);
        context.caller().waits.run.with_cache(|cache: &mut Lookups| {
            cache.procedure.clone_from(&context.declaration().name);
            cache.lookups.truncate(LOOKUPS_MAX - 1);
            cache.lookups.push(self);
        });
        rows
    }
}

#[derive(Default)]
struct Lookups {
    procedure: String,
    lookups: Vec<PropertyLookup>,
}

/// Returns the row of a call, if an earlier one has emitted its lookup.
pub fn cached(
    arguments: &[Value],
    context: &dyn ProcedureContext,
) -> Option<Result<Box<dyn RowCursor>, ExecError>> {
    context.caller().waits.run.with_cache(|cache: &mut Lookups| {
        let lookups = (cache.procedure == context.declaration().name).then_some(&cache.lookups)?;
        let lookup = lookups.iter().find(|lookup| lookup.answers(arguments))?;
        Some(lookup.rows(arguments.get(NODE_ARGUMENT)?, context))
    })
}

/// Any other procedure may change the projections.
pub fn invalidate(context: &dyn ProcedureContext) {
    context.caller().waits.run.with_cache(|cache: &mut Lookups| {
        if cache.procedure != context.declaration().name {
            cache.lookups.clear();
        }
    });
}
