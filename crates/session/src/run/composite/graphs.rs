//! The graphs of a composite database: its aliases, and the databases that they stand for.

use std::sync::Arc;

use samyama_exec::{ExecError, GraphQuery, SecurityContext};
use samyama_graph::{Map, View};
use samyama_raft::GroupId;

use crate::node::NodeContext;
use crate::node::databases::is_part_of;
use crate::security::may_access;

/// A graph of a composite database.
pub(super) struct Graph {
    /// The name with that of the composite database, such as `shop.europe`.
    pub name: Arc<str>,
    /// The name of its database.
    pub database: Arc<str>,
    /// The Raft group of that database. A later database with the same name has another one.
    pub group: GroupId,
    properties: Arc<Map>,
}

fn all(view: &View, composite: &str) -> Vec<Graph> {
    let list = view.databases();
    let graph = |(alias, target): (&Arc<str>, &Arc<str>)| Graph {
        name: Arc::clone(alias),
        database: Arc::clone(target),
        group: list.get(target).map_or(GroupId::FIRST, |record| GroupId(record.group)),
        properties: list.properties(alias).cloned().unwrap_or_default(),
    };
    list.aliases().filter(|(alias, _)| is_part_of(alias, composite)).map(graph).collect()
}

/// Returns the graph that a USE names.
pub(super) fn find(
    node_context: &NodeContext,
    composite: &str,
    query: &GraphQuery,
) -> Result<Graph, ExecError> {
    let view = node_context.home().published().view.clone();
    let mut graphs = all(&view, composite).into_iter();
    if query.by_element_id {
        let wanted = query.graph.split(':').nth(1).unwrap_or_default();
        let home = node_context.home();
        let is_it = |graph: &Graph| match view.databases().get(&graph.database) {
            Some(record) => *record.uuid == *wanted,
            None => graph.database == home.name && *home.uuid == *wanted,
        };
        return graphs.find(is_it).ok_or_else(|| ExecError::no_graph_of(&query.graph));
    }
    let name = query.graph.to_lowercase();
    graphs.find(|graph| *graph.name == *name).ok_or_else(|| {
        let exists = view.databases().get(&name).is_some() || view.databases().target(&name).is_some();
        if exists || *name == *node_context.home().name {
            ExecError::no_constituent(&name, composite)
        } else {
            ExecError::graph_not_found(&name)
        }
    })
}

/// Returns the names of the graphs that a user may use, with their properties.
pub(super) fn listed(
    node_context: &NodeContext,
    composite: &str,
    user: &SecurityContext,
) -> Vec<(Arc<str>, Arc<Map>)> {
    let view = node_context.home().published().view.clone();
    let graphs = all(&view, composite).into_iter();
    let row = |graph: Graph| (graph.name, graph.properties);
    graphs
        .filter(|graph| may_access(user, &node_context.home().name, &view, &graph.database))
        .map(row)
        .collect()
}
