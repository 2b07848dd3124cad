//! The key of a cached plan: every input of the compiler, field by field.

use std::sync::Arc;

use samyama_graph::{Graph, IndexId, Map, Value, simple_type};

/// `T` is the query: its text, or its [`Template`](super::strip::Template).
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct PlanKey<T> {
    pub environment: Environment,
    pub query: T,
}

/// What a plan depends on besides its query. That does not include the user: privileges are checked for each run. Nor does
/// it include the names in the graph, which the executor looks up.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Environment {
    /// The process-wide id of the database's cache.
    cache: u64,
    procedures_epoch: u64,
    /// Covers indexes and constraints.
    schema_fingerprint: u128,
    /// The indexes that a plan cannot use yet.
    populating: Vec<IndexId>,
    /// The numbers of nodes and of relationships as powers of eight. Within a class, a cached plan is good
    /// enough.
    size_classes: [u32; 2],
    pub parameter_types: Vec<(Arc<str>, &'static str)>,
}

impl Environment {
    pub fn new(cache: u64, procedures_epoch: u64, graph: &Graph, parameters: &Map) -> Self {
        let counts = [graph.node_count(), graph.relationship_count()];
        Self {
            cache,
            procedures_epoch,
            schema_fingerprint: graph.schema_fingerprint(),
            populating: graph.populations().map(|(id, _)| id).collect(),
            size_classes: counts.map(|count| (64 - count.leading_zeros()) / 3),
            parameter_types: parameters
                .iter()
                .map(|(name, value)| (Arc::clone(name), type_class(value)))
                .collect(),
        }
    }

    pub fn memory_bytes(&self) -> usize {
        let names = self.parameter_types.iter().map(|(name, _)| size_of_val(name) + name.len());
        size_of::<Self>() + size_of_val(&*self.parameter_types) + names.sum::<usize>()
    }
}

/// Returns the class of a value's type. Plans and static errors depend on these classes.
pub fn type_class(value: &Value) -> &'static str {
    match value {
        Value::Null => "NULL",
        Value::List(_) => "LIST",
        other => simple_type(other).unwrap_or("ANY"),
    }
}
