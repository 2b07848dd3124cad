//! Runs the procedure `apoc.cypher.run`, which takes the text of a query as an argument and runs it for each
//! row.
//!
//! The server compiles the text ([`ServerServices::compile`]). Then it runs like a subquery that knows only its
//! parameters. It may only read: the query around it was planned as if this call changed nothing, and may be
//! running on a follower.

use samyama_graph::{Map, Value};

use super::ProcedureResult;
use crate::expression::{Context, value_bytes};
use crate::{Access, ExecError, Execution, Limits, PlanKind, Read, WaitLimits};

/// The greatest depth to which texts may run other texts. Each level takes space on the stack, and a text can
/// call itself through a parameter.
const DEPTH_MAX: u32 = 8;

pub(super) fn run(arguments: &[Value], context: &mut Context<'_>) -> Result<ProcedureResult, ExecError> {
    let (text, parameters) = match arguments {
        [Value::String(text), Value::Map(parameters)] => (text, parameters.clone()),
        [Value::String(text), Value::Null] => (text, Default::default()),
        _ => {
            let what = "apoc.cypher.run takes a query as a String and its parameters as a Map";
            return Err(ExecError::type_error("InvalidArgumentValue", what));
        }
    };
    let refused = |why: &str| ExecError::call_failed("procedure", "apoc.cypher.run", why);
    if context.statement.text_depth >= DEPTH_MAX {
        return Err(refused(&format!("texts run texts more than {DEPTH_MAX} levels deep")));
    }
    let Some(services) = context.statement.services else {
        return Err(ExecError::internal("apoc.cypher.run without a compiler"));
    };
    // The text may read any part of the graph.
    context.depend_on(|| Read::Everything);
    let wait_limits = WaitLimits::of(context);
    let compiled = services.compile(text, &parameters, context.graph(), &wait_limits)?;
    if compiled.plan.kind() != PlanKind::Read || compiled.plan.batched().is_some() {
        return Err(refused("its query may only read: write with a clause of the query around it"));
    }
    if compiled.plan.database().is_some() || !compiled.plan.graphs().is_empty() {
        return Err(refused("its query cannot have USE: put that into the query around it"));
    }
    let limits = Limits {
        memory_bytes_max: context.limits.memory_bytes_max.saturating_sub(context.memory.used_bytes()),
        ..context.limits.clone()
    };
    let (clock_and_seed, cancel) = (context.clock_and_seed.clone(), context.cancel.clone());
    let mut execution = Execution::open(
        &compiled.plan,
        Access::Read(context.graph()),
        &compiled.parameters,
        clock_and_seed,
        limits,
        cancel,
        services,
    )?;
    execution.set_text_depth(context.statement.text_depth + 1);
    let (mut rows, mut bytes) = (Vec::new(), 0);
    while let Some(batch) = execution.next()? {
        for row in batch.values.chunks(batch.width) {
            let fields = compiled.fields.iter().cloned().zip(row.iter().cloned());
            let value = Value::from(Map::from_pairs(fields));
            bytes += value_bytes(&value);
            rows.push(vec![value]);
        }
        context.memory.ensure(bytes)?;
    }
    Ok((vec!["value"], rows))
}
