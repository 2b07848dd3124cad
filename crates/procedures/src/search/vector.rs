//! Vector index procedures: nearest neighbor search and waiting for background builds.

use std::cell::OnceCell;
use std::time::Duration;

use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{ExecError, Read};
use samyama_graph::vector::{Similarity, Vector, VectorSearch};
use samyama_graph::{IndexKind, Value};

use super::vector_options::Options;
use super::{failed, find, graph_for_index, invalid, ranked_rows};
use crate::native::{Native, OpenResult, rows};

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "db.index.vector.queryNodes(indexName :: STRING, numberOfNearestNeighbours :: INTEGER, \
            query :: LIST<FLOAT> | VECTOR, options = {} :: MAP) :: (node :: NODE, score :: FLOAT)",
        description: "The nodes with the nearest vectors, nearest first. Options: exact, candidates, filter, among.",
        ..Native::read(|arguments, context| nearest(arguments, true, context))
    },
    Native {
        signature: "db.index.vector.queryRelationships(indexName :: STRING, numberOfNearestNeighbours :: INTEGER, \
            query :: LIST<FLOAT> | VECTOR, options = {} :: MAP) :: (relationship :: RELATIONSHIP, score :: FLOAT)",
        description: "The relationships with the nearest vectors, nearest first. Options: exact, candidates, filter, \
            among.",
        ..Native::read(|arguments, context| nearest(arguments, false, context))
    },
    Native {
        signature: "db.awaitIndex(indexName :: STRING, timeOutSeconds = 300 :: INTEGER)",
        description: "Wait until population has finished on this node.",
        ..Native::read(await_indexes)
    },
    Native {
        signature: "db.awaitIndexes(timeOutSeconds = 300 :: INTEGER)",
        description: "Wait until population has finished on this node.",
        ..Native::read(await_indexes)
    },
];

/// The polling interval of `db.awaitIndexes`.
const AWAIT_INTERVAL: Duration = Duration::from_millis(100);

/// Returns the rows of `db.index.vector.queryNodes(index, k, vector, options)`, or of
/// `queryRelationships` if `nodes` is false.
fn nearest(arguments: &[Value], nodes: bool, context: &mut dyn ProcedureContext) -> OpenResult {
    let [name, count, query, options] = arguments else {
        return Err(ExecError::internal("a vector query has four arguments"));
    };
    let is_vector = |kind: &IndexKind| matches!(kind, IndexKind::Vector { .. });
    let index = find(context.graph_for(Read::Names), name, nodes, is_vector, "vector")?.clone();
    let count = match count {
        Value::Integer(count) if *count > 0 => *count as usize,
        _ => return Err(invalid("the number of nearest neighbours must be a positive integer")),
    };
    let query = &vector_of(query)?;
    let length = query.numbers().len();
    if let IndexKind::Vector { dimensions: Some(expected), .. } = index.kind
        && expected as usize != length
    {
        return Err(invalid(format!("the index has {expected} dimensions, but the vector has {length}")));
    }
    if matches!(index.kind, IndexKind::Vector { options, .. } if options.similarity == Similarity::Cosine)
        && query.numbers().iter().all(|number| *number == 0.0)
    {
        return Err(invalid("the cosine similarity is not defined for a vector of zeros"));
    }
    let options = Options::read(options, nodes, context.graph_for(Read::Names))?;
    let graph = &*graph_for_index(&index, &options.filtered_keys, context)?;
    context.check()?;
    let failure = OnceCell::new();
    let may_continue = || {
        failure.get().is_none()
            && context.check_if_ticked().map_err(|error| failure.get_or_init(|| error)).is_ok()
    };
    let search = VectorSearch {
        query,
        count,
        is_exact: options.is_exact,
        candidates: options.candidates,
        among: options.among.as_deref(),
        filter: &|id| may_continue() && options.accepts(graph, index.entity, id),
    };
    let found = graph.nearest_vectors(index.id, search, &|| context.check())?;
    failure.into_inner().map_or_else(|| ranked_rows(found, nodes), Err)
}

pub(crate) fn vector_of(value: &Value) -> Result<Vector, ExecError> {
    Vector::from_value(value)
        .ok_or_else(|| invalid("the vector must be a VECTOR or a list of finite numbers"))
}

/// `db.awaitIndex(name, seconds)` and `db.awaitIndexes(seconds)`.
fn await_indexes(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let (name, seconds) = match arguments {
        [Value::String(name), Value::Integer(seconds)] => (Some(name), *seconds),
        [Value::Integer(seconds)] => (None, *seconds),
        _ => return Err(invalid("expected an index name as a String and a timeout as an Integer")),
    };
    // A sleeping statement can be restarted, which would reset a wall-clock timer.
    let (graph, mut waited) = (context.graph_for(Read::Schema), Duration::ZERO);
    for index in graph.indexes().filter(|index| name.is_none_or(|name| *name == index.name)) {
        while graph.index_progress(index.id) < 1.0 {
            if waited.as_secs() as i64 >= seconds {
                let name = &index.name;
                return Err(failed(format!(
                    "The index `{name}` is still being built after {seconds} seconds"
                )));
            }
            context.sleep(AWAIT_INTERVAL)?;
            waited += AWAIT_INTERVAL;
        }
    }
    rows(Vec::new())
}
