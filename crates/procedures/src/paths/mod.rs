//! APOC path procedures. `options.rs` reads their configuration, `traversal.rs` finds all paths that it
//! allows, and `dijkstra.rs` the one with the lowest weight.

mod dijkstra;
mod options;
pub mod page_rank;
mod traversal;

use std::sync::Arc;

use rustc_hash::FxHashSet;
use samyama_exec::procedure::ProcedureContext;
use samyama_exec::{AdjList, ExecError, Read};
use samyama_graph::{Direction, Map, NodeId, Value};

use self::options::{TraversalOptions, Uniqueness};
use self::traversal::{ResultKind, Traversal};
use crate::entities::nodes_in;
use crate::native::{Native, OpenResult, failed, rows};

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "apoc.path.expand(startNode :: ANY, relFilter :: STRING, labelFilter :: STRING, minDepth :: INTEGER, \
            maxDepth :: INTEGER) :: (path :: PATH)",
        description: "Expand paths from the start nodes without repeating a relationship, shortest first.",
        ..Native::read(expand)
    },
    Native {
        signature: "apoc.path.expandConfig(startNode :: ANY, config :: MAP) :: (path :: PATH)",
        description: "Expand paths as specified by `config`. The two RECENT `uniqueness` modes are not supported.",
        ..Native::read(|a, context| Ok(Box::new(traversal(&a[0], &a[1], ResultKind::Paths, context)?)))
    },
    Native {
        signature: "apoc.path.spanningTree(startNode :: ANY, config :: MAP) :: (path :: PATH)",
        description: "One path to each reachable node; `config` as for apoc.path.expandConfig.",
        ..Native::read(|a, context| Ok(Box::new(node_global_traversal(a, ResultKind::Paths, context)?)))
    },
    Native {
        signature: "apoc.path.subgraphNodes(startNode :: ANY, config :: MAP) :: (node :: NODE)",
        description: "All reachable nodes, nearest first.",
        ..Native::read(|a, context| Ok(Box::new(node_global_traversal(a, ResultKind::Ends, context)?)))
    },
    Native {
        signature: "apoc.path.subgraphAll(startNode :: ANY, config :: MAP) :: (nodes :: LIST<NODE>, \
            relationships :: LIST<RELATIONSHIP>)",
        description: "All reachable nodes as one list, with all relationships between them.",
        ..Native::read(subgraph)
    },
    Native {
        signature: "apoc.algo.dijkstra(startNode :: NODE, endNode :: NODE, relTypesAndDirections :: STRING, \
            weightPropertyName :: STRING, defaultWeight = NaN :: FLOAT, numberOfWantedPaths = 1 :: INTEGER) \
            :: (path :: PATH, weight :: FLOAT)",
        description: "The path with the lowest total weight. Negative or missing weights and requests for multiple \
             paths are rejected.",
        ..Native::read(dijkstra::dijkstra)
    },
];

fn expand(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let keys = ["relationshipFilter", "labelFilter", "minLevel", "maxLevel"].map(Arc::from);
    let config = Map::from_pairs(keys.into_iter().zip(arguments[1..].iter().cloned())).into();
    Ok(Box::new(traversal(&arguments[0], &config, ResultKind::Paths, context)?))
}

fn traversal(
    start: &Value,
    config: &Value,
    result_kind: ResultKind,
    context: &dyn ProcedureContext,
) -> Result<Traversal, ExecError> {
    Ok(Traversal::new(&nodes_in(start, context)?, TraversalOptions::read(config, context)?, result_kind))
}

fn node_global_traversal(
    arguments: &[Value],
    result_kind: ResultKind,
    context: &dyn ProcedureContext,
) -> Result<Traversal, ExecError> {
    let mut traversal = traversal(&arguments[0], &arguments[1], result_kind, context)?;
    if traversal.options.depth_min > 1 {
        return Err(failed(context, "minLevel can only be 0 or 1 in a subgraph"));
    }
    // As in APOC, these procedures override the configured uniqueness.
    traversal.options.uniqueness = Uniqueness::NodeGlobal;
    Ok(traversal)
}

/// Returns the reachable nodes, and every relationship between two of them.
fn subgraph(arguments: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let (mut traversal, mut nodes) =
        (node_global_traversal(arguments, ResultKind::Ends, context)?, Vec::new());
    while let Some(node) = traversal.next_end(context)? {
        nodes.push(node);
    }
    let inside: FxHashSet<NodeId> = nodes.iter().copied().collect();
    let mut relationships = Vec::new();
    for node in &nodes {
        context.step()?;
        let adj = AdjList { node: *node, direction: Direction::Outgoing, types: None };
        let steps =
            context.graph_for(Read::Adjacency(adj)).adjacency(*node, Direction::Outgoing, None).flatten();
        let between = steps.filter(|entry| inside.contains(&entry.neighbor()));
        relationships.extend(between.map(|entry| Value::Relationship(entry.relationship())));
    }
    let nodes: Vec<_> = nodes.into_iter().map(Value::Node).collect();
    rows(vec![vec![nodes.into(), relationships.into()]])
}
