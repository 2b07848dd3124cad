//! The parameters of one execution.

use std::sync::Arc;

use samyama_graph::{Map, Value};

/// The client's parameters by name, and the literals that the plan cache extracted from the query text, by
/// number.
#[derive(Clone, Debug, Default)]
pub struct Parameters {
    pub named: Arc<Map>,
    pub literals: Vec<Value>,
}
