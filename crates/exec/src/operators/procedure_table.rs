//! The table of all procedures that are implemented in Rust, by lower-case name.
//!
//! The signatures, modes and descriptions of all procedures are in
//! `python/samyama/cypher/procedures/catalog.py`. A test checks that the two tables agree.

use std::sync::Arc;

use samyama_graph::{Graph, KeyId, LabelId, TypeId, Value};

use super::{
    ProcedureResult, accounts, load_json, run_text, schema_assert, show, subgraph, write_procedures,
};
use crate::expression::Context;
use crate::functions::make_virtual;
use crate::functions::validate::validate;
use crate::{ExecError, Read, WaitLimits, schema_graph, search};

/// The implementation of a procedure. It returns the columns and the rows.
type Body = fn(&[Value], &mut Context<'_>) -> Result<ProcedureResult, ExecError>;

/// Who produces the rows of a procedure.
#[derive(Clone, Copy)]
pub(super) enum RowSource {
    Engine(Body),
    /// The server, because the procedure is about connections, the cluster or the session.
    Server,
}

use RowSource::{Engine, Server};

static TABLE: &[(&str, RowSource)] = &[
    ("apoc.create.addlabels", Engine(write_procedures::create_labels)),
    (
        "apoc.create.vrelationship",
        Engine(|a, c| make_virtual(a, c).map(|rel| (vec!["rel"], vec![vec![rel]]))),
    ),
    ("apoc.cypher.run", Engine(run_text::run)),
    ("apoc.load.json", Engine(load_json::load)),
    ("apoc.merge.node", Engine(write_procedures::merge_node)),
    ("apoc.merge.relationship", Engine(write_procedures::merge_relationship)),
    ("apoc.meta.graph", Engine(schema)),
    ("apoc.path.subgraphall", Engine(subgraph::all)),
    ("apoc.path.subgraphnodes", Engine(subgraph::nodes)),
    ("apoc.schema.assert", Engine(schema_assert::assert)),
    ("apoc.util.sleep", Engine(sleep)),
    ("apoc.util.validate", Engine(|a, _| validate("procedure", "apoc.util.validate", a).map(|()| nothing()))),
    ("db.awaitindex", Engine(|a, c| search::await_indexes(a, c).map(|()| nothing()))),
    ("db.awaitindexes", Engine(|a, c| search::await_indexes(a, c).map(|()| nothing()))),
    ("db.create.setnodevectorproperty", Engine(write_procedures::set_vector)),
    ("db.create.setrelationshipvectorproperty", Engine(write_procedures::set_vector)),
    (
        "db.index.fulltext.listavailableanalyzers",
        Engine(|_, _| Ok((vec!["analyzer", "description", "stopwords"], search::analyzers()))),
    ),
    ("db.index.fulltext.querynodes", Engine(|a, c| ranked("node", search::fulltext_search(a, true, c)))),
    (
        "db.index.fulltext.queryrelationships",
        Engine(|a, c| ranked("relationship", search::fulltext_search(a, false, c))),
    ),
    ("db.index.vector.createnodeindex", Engine(write_procedures::vector_index)),
    ("db.index.vector.querynodes", Engine(|a, c| ranked("node", search::nearest(a, true, c)))),
    (
        "db.index.vector.queryrelationships",
        Engine(|a, c| ranked("relationship", search::nearest(a, false, c))),
    ),
    ("db.info", Server),
    ("db.labels", Engine(labels)),
    ("db.ping", Engine(|_, _| Ok((vec!["success"], vec![vec![Value::Boolean(true)]])))),
    ("db.propertykeys", Engine(property_keys)),
    ("db.relationshiptypes", Engine(relationship_types)),
    ("db.schema.visualization", Engine(schema)),
    ("dbms.components", Server),
    ("samyama.aliases", Server),
    ("samyama.cluster", Server),
    ("samyama.connections", Server),
    ("samyama.databases", Server),
    ("samyama.elections", Server),
    ("samyama.flushtimes", Server),
    ("samyama.node", Server),
    ("samyama.replication", Server),
    (
        "samyama.seeseverything",
        Engine(|_, c| Ok((vec!["everything"], vec![vec![Value::Boolean(!c.graph().is_restricted())]]))),
    ),
    ("samyama.settings", Server),
    ("samyama.show.constraints", Engine(|_, c| Ok(show::constraints(c.graph())))),
    ("samyama.show.indexes", Engine(|_, c| Ok(show::indexes(c.graph())))),
    ("samyama.show.privileges", Engine(accounts::show_privileges)),
    ("samyama.show.roles", Engine(accounts::show_roles)),
    ("samyama.show.users", Engine(accounts::show_users)),
    ("samyama.slowstatements", Server),
    ("samyama.terminate", Server),
    ("samyama.transactions", Server),
    ("samyama.version", Server),
    ("tx.getmetadata", Server),
    ("tx.setmetadata", Server),
];

pub(super) fn find(name: &str) -> Option<RowSource> {
    let place = TABLE.binary_search_by(|(known, _)| (*known).cmp(name)).ok()?;
    Some(TABLE[place].1)
}

/// Returns the names of all services, for the test that compares them with the catalog of the front end.
pub fn all() -> Vec<&'static str> {
    TABLE.iter().map(|(name, _)| *name).collect()
}

/// Returns the result of a procedure without columns.
fn nothing() -> ProcedureResult {
    (Vec::new(), Vec::new())
}

fn ranked(
    column: &'static str,
    rows: Result<Vec<Vec<Value>>, ExecError>,
) -> Result<ProcedureResult, ExecError> {
    rows.map(|rows| (vec![column, "score"], rows))
}

/// Returns a result with one column that holds names.
fn names<'a>(column: &'static str, names: impl Iterator<Item = &'a Arc<str>>) -> ProcedureResult {
    (vec![column], names.map(|name| vec![Value::String(Arc::clone(name))]).collect())
}

fn labels(_: &[Value], context: &mut Context<'_>) -> Result<ProcedureResult, ExecError> {
    context.depend_on(|| Read::Everything);
    let graph = context.graph();
    let ids = (0..graph.token_counts().0).map(|id| LabelId(id as u16));
    Ok(names("label", ids.filter(|id| graph.label_count(*id) > 0).map(|id| graph.label_name(id))))
}

fn relationship_types(_: &[Value], context: &mut Context<'_>) -> Result<ProcedureResult, ExecError> {
    context.depend_on(|| Read::Everything);
    let graph = context.graph();
    let ids = (0..graph.token_counts().1).map(|id| TypeId(id as u16));
    let used = ids.filter(|id| graph.type_count(*id) > 0);
    Ok(names("relationshipType", used.map(|id| graph.relationship_type_name(id))))
}

fn property_keys(_: &[Value], context: &mut Context<'_>) -> Result<ProcedureResult, ExecError> {
    context.depend_on(|| Read::PropertyKeys);
    let graph = context.graph();
    let ids = (0..graph.token_counts().2).map(KeyId).filter(|key| graph.shows_property_key(*key));
    Ok(names("propertyKey", ids.map(|id| graph.property_key_name(id))))
}

fn schema(_: &[Value], context: &mut Context<'_>) -> Result<ProcedureResult, ExecError> {
    context.depend_on(|| Read::Everything);
    let graph: &Graph = context.graph();
    let (nodes, relationships) = schema_graph::parts(graph);
    Ok((vec!["nodes", "relationships"], vec![vec![nodes, relationships]]))
}

/// `apoc.util.sleep`. If the thread may not wait, this fails with `BudgetSpent`, and the caller runs the
/// statement again where it may.
fn sleep(arguments: &[Value], context: &mut Context<'_>) -> Result<ProcedureResult, ExecError> {
    let [Value::Integer(ms)] = arguments else {
        return Err(ExecError::type_error(
            "InvalidArgumentValue",
            "apoc.util.sleep takes milliseconds as an Integer",
        ));
    };
    let wait_limits = WaitLimits::of(context);
    let time = std::time::Duration::from_millis(u64::try_from(*ms).unwrap_or(0));
    match context.statement.services {
        Some(services) => services.sleep(time, &wait_limits)?,
        None => wait_limits.wait(time)?,
    }
    Ok(nothing())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_sorted_by_name() {
        assert!(TABLE.windows(2).all(|pair| pair[0].0 < pair[1].0));
        assert!(find("db.labels").is_some());
        assert!(find("db.nothing").is_none());
    }
}
