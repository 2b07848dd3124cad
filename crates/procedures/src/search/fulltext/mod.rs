//! The procedures for full-text search. They follow Lucene's rules for queries and scores.
//!
//! `query.rs` parses a query, `scoring.rs` finds its hits with their scores, and `hits.rs` combines hits and returns the best first.

mod fuzzy;
mod hits;
mod patterns;
mod phrase;
pub(crate) mod query;
mod scoring;

use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{ExecError, Read, find_analyzer};
use samyama_graph::fulltext::Analyzer;
use samyama_graph::{IndexKind, Value};

use self::hits::BestFirst;
use self::scoring::Searcher;
use super::{find, graph_for_index, invalid};
use crate::native::{Native, OpenResult, rows};

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "db.index.fulltext.queryNodes(indexName :: STRING, queryString :: STRING, options = \
            {} :: MAP) :: (node :: NODE, score :: FLOAT)",
        description: "Nodes that match a full-text query, best first.",
        is_deterministic: true,
        ..Native::read(|arguments, context| search(arguments, true, context))
    },
    Native {
        signature: "db.index.fulltext.queryRelationships(indexName :: STRING, queryString :: STRING, options = \
            {} :: MAP) :: (relationship :: RELATIONSHIP, score :: FLOAT)",
        description: "Relationships that match a full-text query, best first.",
        is_deterministic: true,
        ..Native::read(|arguments, context| search(arguments, false, context))
    },
    Native {
        signature: "db.index.fulltext.listAvailableAnalyzers() :: (analyzer :: STRING, description :: STRING, \
            stopwords :: LIST<STRING>)",
        description: "List the available full-text analyzers.",
        is_deterministic: true,
        ..Native::read(|_, _| rows(analyzers()))
    },
];

/// Returns the rows of `db.index.fulltext.queryNodes(index, query, options)`, or of
/// `queryRelationships` if `nodes` is false.
fn search(arguments: &[Value], nodes: bool, context: &mut dyn ProcedureContext) -> OpenResult {
    let [name, text, options] = arguments else {
        return Err(ExecError::internal("a full-text query has three arguments"));
    };
    let is_fulltext = |kind: &IndexKind| matches!(kind, IndexKind::Fulltext { .. });
    let index = find(context.graph_for(Read::Names), name, nodes, is_fulltext, "full-text")?.clone();
    let Value::String(text) = text else {
        let actual = text.type_name();
        let message = format!("A full-text query must be a String, got {actual}");
        return Err(ExecError::type_error("InvalidArgumentType", message));
    };
    let (skip, limit) = (option(options, "skip")?.unwrap_or(0), option(options, "limit")?);
    let graph = &*graph_for_index(&index, &[], context)?;
    let IndexKind::Fulltext { analyzer, .. } = &index.kind else {
        return Err(ExecError::internal("not a full-text index"));
    };
    let index_analyzer = find_analyzer(analyzer)?;
    let analyzer = query_analyzer(options)?.unwrap_or(index_analyzer);
    context.check_before_count()?;
    let hits = Searcher::new(graph, index.id, context).hits(&query::parse(text, analyzer)?, None)?;
    Ok(Box::new(BestFirst::new(hits, skip, limit.unwrap_or(usize::MAX), nodes)))
}

fn analyzers() -> Vec<Vec<Value>> {
    let row = |analyzer: &Analyzer| {
        let stop_words: Vec<_> = analyzer.stop_words.iter().map(|word| Value::from(*word)).collect();
        vec![analyzer.name.into(), analyzer.description().into(), stop_words.into()]
    };
    Analyzer::all().iter().map(row).collect()
}

fn query_analyzer(options: &Value) -> Result<Option<&'static Analyzer>, ExecError> {
    let Value::Map(options) = options else { return Ok(None) };
    match options.get("analyzer") {
        None | Some(Value::Null) => Ok(None),
        Some(Value::String(name)) => find_analyzer(name).map(Some),
        Some(other) => {
            Err(invalid(format!("the name of an analyzer must be a String, got {}", other.type_name())))
        }
    }
}

/// Reads a number from the options map. Returns None if it is absent.
fn option(options: &Value, name: &str) -> Result<Option<usize>, ExecError> {
    let Value::Map(options) = options else { return Ok(None) };
    match options.get(name) {
        None | Some(Value::Null) => Ok(None),
        Some(Value::Integer(count)) if *count >= 0 => Ok(Some(*count as usize)),
        Some(other) => Err(ExecError::argument_error(
            "InvalidArgumentValue",
            format!(
                "`{name}` of a full-text query must be a non-negative integer, got {}",
                other.type_name()
            ),
        )),
    }
}
