//! The table of all operations.

use std::sync::LazyLock;

use samyama_exec::ExecError;

use crate::computation::Computation;
use crate::operands::{IntoOperand, Operand, OperationInput};
use crate::{centrality, communities, embedding, paths, projection, similarity, transform};

type RunOperation = fn(&[Operand], &mut Computation<'_>) -> Result<Operand, ExecError>;

pub struct AlgorithmOperation {
    /// The name of its input, in Rust and in Python.
    pub name: &'static str,
    /// The name and the Python type of each operand.
    pub fields: Vec<(&'static str, String)>,
    pub output_type: String,
    pub run: RunOperation,
}

impl AlgorithmOperation {
    /// The first argument only supplies the types.
    fn new<'a, I: OperationInput<'a>, O: IntoOperand>(
        _: impl Fn(I, &mut Computation<'_>) -> Result<O, ExecError>,
        run: RunOperation,
    ) -> Self {
        Self { name: I::NAME, fields: I::fields(), output_type: O::python_type(), run }
    }
}

/// A `pure` function cannot fail and needs no [`Computation`].
macro_rules! operation {
    (pure $function:path) => {
        AlgorithmOperation::new(
            |input, _| Ok($function(input)),
            |operands, _| Ok($function(OperationInput::read(operands)?).into_operand()),
        )
    };
    ($function:path) => {
        AlgorithmOperation::new(
            |input, job| $function(input, job),
            |operands, job| Ok($function(OperationInput::read(operands)?, job)?.into_operand()),
        )
    };
}

pub static OPERATIONS: LazyLock<Vec<AlgorithmOperation>> = LazyLock::new(|| {
    vec![
        operation!(projection::native::nodes),
        operation!(projection::native::node_property),
        operation!(projection::native::relationships),
        operation!(projection::from_rows::from_aggregation),
        operation!(projection::from_rows::from_queries),
        operation!(transform::relationships::connect),
        operation!(transform::relationships::select),
        operation!(centrality::degree::degree),
        operation!(centrality::spectral::page_rank),
        operation!(centrality::spectral::eigenvector),
        operation!(centrality::spectral::hits),
        operation!(centrality::betweenness::betweenness),
        operation!(centrality::closeness::closeness),
        operation!(communities::components::weak),
        operation!(communities::components::strong),
        operation!(communities::modularity::levels),
        operation!(communities::label_propagation::propagate),
        operation!(communities::triangles::triangles),
        operation!(communities::k_core::k_core),
        operation!(paths::dijkstra::dijkstra),
        operation!(paths::yen::yen),
        operation!(paths::traversal::traverse),
        operation!(paths::lists),
        operation!(similarity::neighborhoods::node_similarity),
        operation!(similarity::knn::knn),
        operation!(embedding::fast_rp::fast_rp),
        operation!(embedding::node2vec::train),
        operation!(paths::spanning_tree::prim),
        operation!(paths::topological::sort),
        operation!(paths::walks::cumulative_weights),
        operation!(paths::walks::random_walks),
        operation!(paths::walks::count_visits),
        operation!(transform::scaling::properties),
        operation!(transform::masks::from_numbers),
        operation!(transform::masks::combine),
        operation!(transform::masks::relationships),
        operation!(pure transform::masks::positions),
        operation!(pure transform::relationships::edges),
        operation!(pure transform::nodes::union),
        operation!(pure transform::nodes::find),
        operation!(pure transform::nodes::gather),
        operation!(pure transform::nodes::scatter),
        operation!(pure transform::nodes::label_lists),
        operation!(pure transform::nodes::zip),
        operation!(pure transform::statistics::distribution),
        operation!(pure transform::scaling::scale),
        operation!(pure transform::statistics::group),
        operation!(pure paths::ends),
    ]
});
