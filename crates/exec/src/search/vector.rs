//! The procedures of vector indexes: the search for the nearest vectors, and the wait for the background work.

use std::time::{Duration, Instant};

use samyama_graph::vector::{Search, Vector};
use samyama_graph::{IndexKind, Value};

use super::vector_options::Options;
use super::{failed, find, invalid, note, rows};
use crate::expression::Context;
use crate::{ExecError, WaitLimits};

/// How often `db.awaitIndexes` looks at the progress.
const AWAIT_INTERVAL: Duration = Duration::from_millis(100);

/// Returns the rows of `db.index.vector.queryNodes(index, k, vector, options)`, or of
/// `queryRelationships` if `nodes` is false.
pub(crate) fn nearest(
    arguments: &[Value],
    nodes: bool,
    context: &mut Context<'_>,
) -> Result<Vec<Vec<Value>>, ExecError> {
    let [name, count, query, options] = arguments else {
        return Err(ExecError::internal("a vector query has four arguments"));
    };
    let is_vector = |kind: &IndexKind| matches!(kind, IndexKind::Vector { .. });
    let index = find(context.graph(), name, nodes, is_vector, "vector")?.clone();
    let count = match count {
        Value::Integer(count) if *count > 0 => *count as usize,
        _ => return Err(invalid("the number of nearest neighbours is a positive integer")),
    };
    let query = &vector_of(query)?;
    let length = query.numbers().len();
    if let IndexKind::Vector { dimensions: Some(wanted), .. } = index.kind
        && wanted as usize != length
    {
        return Err(invalid(format!("the index has {wanted} dimensions, the vector {length}")));
    }
    let options = Options::read(options, nodes, context.graph())?;
    note(&index, &options.filtered_keys, context);
    context.check()?;
    let graph = context.graph();
    let search = Search {
        query,
        count,
        is_exact: options.is_exact,
        candidates: options.candidates,
        among: options.among.as_deref(),
        filter: &|id| options.accepts(graph, index.entity, id),
    };
    let found = graph.nearest_vectors(index.id, search, &|| context.check())?;
    Ok(rows(found, nodes, context))
}

pub(crate) fn vector_of(value: &Value) -> Result<Vector, ExecError> {
    Vector::from_value(value).ok_or_else(|| invalid("the vector is a list of finite numbers"))
}

/// `db.awaitIndex(name, seconds)` and `db.awaitIndexes(seconds)`. Only vector indexes have work to wait for.
pub(crate) fn await_indexes(arguments: &[Value], context: &Context<'_>) -> Result<(), ExecError> {
    let (name, seconds) = match arguments {
        [Value::String(name), Value::Integer(seconds)] => (Some(name), *seconds),
        [Value::Integer(seconds)] => (None, *seconds),
        _ => return Err(invalid("the name of an index is a String, and the time to wait for it an Integer")),
    };
    let (graph, wait_limits, began) = (context.graph(), WaitLimits::of(context), Instant::now());
    for index in graph.indexes().filter(|index| name.is_none_or(|name| *name == index.name)) {
        while graph.index_progress(index.id) < 1.0 {
            if began.elapsed().as_secs() as i64 >= seconds {
                let name = &index.name;
                return Err(failed(format!(
                    "The index `{name}` is still being built after {seconds} seconds"
                )));
            }
            match context.statement.services {
                Some(services) => services.sleep(AWAIT_INTERVAL, &wait_limits)?,
                None => wait_limits.wait(AWAIT_INTERVAL)?,
            }
        }
    }
    Ok(())
}
