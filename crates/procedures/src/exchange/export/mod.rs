//! Declares `apoc.export.FORMAT.WHAT` and parses the common arguments.

mod csv;
mod cypher;
mod cypher_text;
mod entities;
mod graphml;
mod json;

use std::sync::Arc;

use samyama_exec::limits::STRING_BYTES_MAX;
use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{CompiledText, ExecError};
use samyama_graph::Value;

use self::entities::Subgraph;
use super::with_progress;
use crate::native::{Native, OpenResult, failed};
use crate::option_map::OptionMap;

/// The default of `batchSize`, as in APOC.
const BATCH_ROWS: usize = 20_000;

macro_rules! with_statements {
    ($($start:literal),+) => {
        concat!($($start),+, " :: (file :: STRING, batches :: INTEGER, source :: STRING, format :: STRING, \
            nodes :: INTEGER, relationships :: INTEGER, properties :: INTEGER, time :: INTEGER, rows :: INTEGER, \
            batchSize :: INTEGER, cypherStatements :: ANY, nodeStatements :: ANY, relationshipStatements :: ANY, \
            schemaStatements :: ANY, cleanupStatements :: ANY)")
    };
}

/// Declares the four procedures of a format. `$last` are their last two arguments, and `$query` is the first one of `query`.
macro_rules! exports {
    ($format:ident, $name:literal, $title:literal, $columns:ident, $query:literal, $last:literal) => {
        [
            Native {
                signature: $columns!("apoc.export.", $name, ".all(", $last, ")"),
                description: concat!(
                    "Export the whole graph as ",
                    $title,
                    ". `file` must be null, and `config` needs `stream: true`."
                ),
                ..Native::read(|arguments, context| {
                    export(Selection::All, arguments, $format::export, context)
                })
            },
            Native {
                signature: $columns!(
                    "apoc.export.",
                    $name,
                    ".data(nodes :: LIST<NODE>, rels :: LIST<RELATIONSHIP>, ",
                    $last,
                    ")"
                ),
                description: concat!("Export the given nodes and relationships as ", $title, "."),
                ..Native::read(|arguments, context| {
                    export(Selection::Data(&arguments[..2]), arguments, $format::export, context)
                })
            },
            Native {
                signature: $columns!("apoc.export.", $name, ".graph(graph :: MAP, ", $last, ")"),
                description: concat!("Export the `nodes` and `relationships` of a map as ", $title, "."),
                ..Native::read(|arguments, context| {
                    export(Selection::Graph(&arguments[0]), arguments, $format::export, context)
                })
            },
            Native {
                signature: $columns!("apoc.export.", $name, ".query(", $query, " :: STRING, ", $last, ")"),
                description: concat!("Export the result of a read-only query as ", $title, "."),
                ..Native::read(|arguments, context| {
                    export(Selection::Query(&arguments[0]), arguments, $format::export, context)
                })
            },
        ]
    };
}

pub const CSV: &[Native] =
    &exports!(csv, "csv", "CSV", with_progress, "query", "file :: STRING, config :: MAP");
pub const GRAPHML: &[Native] =
    &exports!(graphml, "graphml", "GraphML", with_progress, "statement", "file :: STRING, config :: MAP");
pub const JSON: &[Native] =
    &exports!(json, "json", "JSON", with_progress, "statement", "file :: STRING, config = {} :: MAP");
pub const CYPHER: &[Native] = &exports!(
    cypher,
    "cypher",
    "a Cypher script",
    with_statements,
    "statement",
    "file = '' :: STRING, config = {} :: MAP"
);
pub const SCHEMA: &[Native] = &[Native {
    signature: with_statements!("apoc.export.cypher.schema(file = '' :: STRING, config = {} :: MAP)"),
    description: "Export the indexes and constraints as a Cypher script.",
    ..Native::read(|arguments, context| export(Selection::Schema, arguments, cypher::export, context))
}];

#[derive(Clone, Copy)]
enum Selection<'a> {
    All,
    Schema,
    /// A list of nodes, and one of relationships.
    Data(&'a [Value]),
    Graph(&'a Value),
    Query(&'a Value),
}

type Exporter = fn(Selection<'_>, OptionMap, &mut dyn ProcedureContext) -> OpenResult;

fn export(
    selection: Selection<'_>,
    arguments: &[Value],
    format: Exporter,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let [.., file, config] = arguments else { return Err(failed(context, "`file` is missing")) };
    let mut options = OptionMap::new(config, context);
    let is_streamed = options.flag("stream", false)? | options.flag("streamStatements", false)?;
    if !is_streamed || matches!(file, Value::String(name) if !name.is_empty()) {
        let reason = "the server does not write files. Pass null as the file and `stream: true`, and save the \
             returned text. `samyama dump` exports a whole database to a file";
        return Err(failed(context, reason));
    }
    format(selection, options, context)
}

impl Selection<'_> {
    /// Compiles the selection's query, if any.
    fn query(
        self,
        options: &mut OptionMap,
        context: &dyn ProcedureContext,
    ) -> Result<Option<CompiledText>, ExecError> {
        match self {
            Self::Query(Value::String(text)) => {
                let parameters =
                    if let Value::Map(map) = options.map("params")? { map } else { Arc::default() };
                context.compile(text, &parameters).map(Some)
            }
            Self::Query(_) => Err(failed(context, "the query must not be null")),
            _ => Ok(None),
        }
    }

    /// Reads the remaining options, rejects unknown ones, and then collects the entities.
    fn subgraph(
        self,
        mut options: OptionMap,
        context: &mut dyn ProcedureContext,
    ) -> Result<Subgraph, ExecError> {
        let query = self.query(&mut options, context)?;
        let has_ends = query.is_some() && options.flag("nodesOfRelationships", false)?;
        options.finish()?;
        let mut found = Subgraph::default();
        match self {
            Self::All | Self::Schema => {
                found.origin = "database";
                let texts = ["MATCH (n) RETURN n", "MATCH ()-[r]->() RETURN r"];
                for text in texts.into_iter().filter(|_| matches!(self, Self::All)) {
                    found.add_result(&context.compile(&text.into(), &Arc::default())?, context)?;
                }
            }
            Self::Data(lists) => {
                found.origin = "data";
                lists.iter().try_for_each(|list| found.add(list, context))?;
            }
            Self::Graph(graph) => {
                found.origin = "graph";
                for key in ["nodes", "relationships"] {
                    let list = if let Value::Map(map) = graph { map.get(key) } else { None };
                    found.add(
                        list.ok_or_else(|| failed(context, &format!("`graph` needs `{key}`")))?,
                        context,
                    )?;
                }
            }
            Self::Query(_) => {
                found.origin = "statement";
                query.iter().try_for_each(|query| found.add_result(query, context))?;
            }
        }
        if has_ends {
            found.add_ends(context)?;
        }
        Ok(found)
    }
}

/// Checks cancellation and the output size limits. Called after each append.
fn check_growth(text: &str, context: &mut dyn ProcedureContext) -> Result<(), ExecError> {
    context.step()?;
    if text.len() > STRING_BYTES_MAX {
        return Err(failed(
            context,
            "the output is too long for one string. Export less, or use `samyama dump`",
        ));
    }
    // The string is copied when it becomes a value.
    context.ensure_memory(text.len())
}

/// Formats a property for CSV and GraphML: scalars as plain text, lists and points as JSON.
fn property_text(value: &Value, context: &mut dyn ProcedureContext) -> Result<String, ExecError> {
    match value {
        Value::List(_) | Value::Point(_) | Value::Vector(_) => json::text_of(value, context),
        Value::String(text) => context.ensure_memory(text.len()).map(|()| text.to_string()),
        scalar => Ok(samyama_exec::expression::functions::json::scalar_text(scalar)),
    }
}
