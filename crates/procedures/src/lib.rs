//! The procedures that are written in Rust, because they work on each row or entity. All others are written
//! in Python (`python/samyama/_engine/procedures`), except those that read the node's in-memory state
//! (`samyama-session`).
//!
//! Each file declares its procedures in a constant `PROCEDURES`, next to their code. They reach the graph only through
//! [`samyama_exec::procedure::ProcedureContext`]. `docs/contributing.md` shows how to add one.

mod entities;
mod exchange;
mod load_json;
mod locks;
mod merge;
mod merge_nodes;
pub mod native;
mod option_map;
mod paths;
mod queries;
mod schema;
mod search;
mod tokens;
mod utilities;

pub use queries::NamedQuery;

pub const LIBRARY: &[&[native::Native]] = &[
    entities::PROCEDURES,
    locks::PROCEDURES,
    exchange::export::CSV,
    exchange::export::CYPHER,
    exchange::export::GRAPHML,
    exchange::export::JSON,
    exchange::export::SCHEMA,
    exchange::import::PROCEDURES,
    load_json::PROCEDURES,
    merge::PROCEDURES,
    merge_nodes::PROCEDURES,
    paths::PROCEDURES,
    paths::page_rank::PROCEDURES,
    queries::PROCEDURES,
    schema::PROCEDURES,
    search::fulltext::PROCEDURES,
    search::vector::PROCEDURES,
    tokens::PROCEDURES,
    utilities::PROCEDURES,
];

/// Parses a full-text query, for the fuzzer in `tools/fuzz`.
#[doc(hidden)]
pub fn fuzz_search_text(text: &str) {
    samyama_graph::fulltext::Analyzer::all()
        .iter()
        .take(3)
        .for_each(|analyzer| drop(search::fulltext::query::parse(text, analyzer)));
}
