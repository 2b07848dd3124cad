//! The constituents of a composite database: its aliases and their targets.

use std::sync::Arc;

use samyama_exec::{ExecError, GraphQuery, SecurityContext};
use samyama_graph::Map;
use samyama_raft::GroupId;

use crate::node::NodeContext;
use crate::security::may_access;

pub(super) struct Graph {
    /// The qualified name, such as `shop.europe`.
    pub name: Arc<str>,
    /// The name of its database.
    pub database: Arc<str>,
    /// The database's Raft group, which is unique even if the name is reused.
    pub group: GroupId,
}

/// Returns the graph that a USE names.
pub(super) fn find(
    node_context: &NodeContext,
    composite: &str,
    query: &GraphQuery,
) -> Result<Graph, ExecError> {
    let (catalog, name) = (node_context.catalog(), query.graph.to_lowercase());
    let found = catalog.constituents(composite).find_map(|(alias_name, alias)| {
        let record = catalog.databases.get(&alias.database)?;
        let is_target = if query.by_element_id {
            query.graph.split(':').nth(1) == Some(&record.uuid)
        } else {
            **alias_name == *name
        };
        is_target.then(|| Graph {
            name: Arc::clone(alias_name),
            database: Arc::clone(&alias.database),
            group: record.group,
        })
    });
    found.ok_or_else(|| match catalog.databases.get(catalog.resolve(&name)) {
        _ if query.by_element_id => ExecError::unknown_element_id(&query.graph),
        Some(_) => ExecError::not_a_constituent(&name, composite),
        None => ExecError::graph_not_found(&name),
    })
}

/// Returns the names of the graphs that a user may use, with their properties.
pub(super) fn list(
    node_context: &NodeContext,
    composite: &str,
    user: &SecurityContext,
) -> Vec<(Arc<str>, Arc<Map>)> {
    let catalog = node_context.catalog();
    let usable =
        catalog.constituents(composite).filter(|(_, alias)| may_access(&catalog, user, &alias.database));
    usable.map(|(name, alias)| (Arc::clone(name), Arc::clone(&alias.properties))).collect()
}
