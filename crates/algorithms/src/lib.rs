//! The loops of the graph algorithms (`gds.*`). `python/samyama/_engine/gds` has the catalog, the configurations and the modes.
//!
//! A projection consists of immutable arrays: an [`Adjacency`] for each type of relationship, and an [`Array`] for the ids of the
//! nodes, for each label and for each property. Nodes are numbered from 0 in the order of their ids; that number is a node's
//! *position*. An *operation* takes named [`Operands`] and returns new arrays. It runs on the thread of the statement, and
//! borrows free cores through its [`Computation`].
//!
//! Every operation gives the same bits on any number of threads: one thread computes each float, or the sums are integers.
//! The caller reserves the memory beforehand.

mod adjacency;
mod array;
mod centrality;
mod communities;
mod computation;
mod embedding;
mod operands;
mod paths;
mod projection;
pub mod rows;
mod similarity;
mod transform;

pub use adjacency::Adjacency;
pub use array::Array;
pub use computation::{Computation, TaskProgress};
pub use operands::{Operand, Operands};
use samyama_exec::ExecError;

/// The results of an operation, in the order that its comment gives.
pub type Outputs = Result<Vec<Operand>, ExecError>;

/// Runs the operation with a name. The comment of each function lists its operands and results.
///
/// # Errors
/// The data do not suit the operation, or the statement has to end.
pub fn run(name: &str, given: &Operands, job: &mut Computation<'_>) -> Outputs {
    match name {
        "read_nodes" => projection::native::nodes(given, job),
        "read_node_property" => projection::native::node_property(given, job),
        "read_relationships" => projection::native::relationships(given, job),
        "read_rows" => projection::from_rows::of_aggregation(given, job),
        "read_queries" => projection::from_rows::of_queries(given, job),
        "connect" => transform::relationships::connect(given, job),
        "edges" => transform::relationships::edges(given),
        "select" => transform::relationships::select(given, job),
        "union" => transform::nodes::union(given),
        "find" => transform::nodes::find(given),
        "gather" => transform::nodes::gather(given),
        "scatter" => transform::nodes::scatter(given),
        "label_lists" => transform::nodes::label_lists(given),
        "zip" => transform::nodes::zip(given),
        "distribution" => transform::statistics::distribution(given),
        "scale" => transform::statistics::scale(given),
        "group" => transform::statistics::group(given),
        "degree" => centrality::degree::degree(given, job),
        "page_rank" => centrality::spectral::page_rank(given, job),
        "eigenvector" => centrality::spectral::eigenvector(given, job),
        "hits" => centrality::spectral::hits(given, job),
        "betweenness" => centrality::betweenness::betweenness(given, job),
        "closeness" => centrality::closeness::closeness(given, job),
        "wcc" => communities::components::weak(given, job),
        "scc" => communities::components::strong(given, job),
        "modularity_levels" => communities::modularity::levels(given, job),
        "label_propagation" => communities::label_propagation::propagate(given, job),
        "triangles" => communities::triangles::triangles(given, job),
        "k_core" => communities::k_core::k_core(given, job),
        "dijkstra" => paths::dijkstra::dijkstra(given, job),
        "yen" => paths::yen::yen(given, job),
        "traverse" => paths::traversal::traverse(given, job),
        "path_ends" => paths::ends(given),
        "path_lists" => paths::lists(given, job),
        "node_similarity" => similarity::neighborhoods::node_similarity(given, job),
        "knn" => similarity::knn::knn(given, job),
        "fast_rp" => embedding::fast_rp(given, job),
        _ => Err(ExecError::internal(format!("there is no operation `{name}`"))),
    }
}
