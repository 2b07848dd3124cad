//! Internal procedures with which CREATE DATABASE copies a graph, and finds out whether a seed fits. Only Python
//! calls them, so the thread may wait.

use std::io;
use std::sync::Arc;

use samyama_exec::ExecError;
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::{Value, View, estimate_memory, write_snapshot};
use samyama_procedures::native::{OpenResult, rows};
use samyama_raft::replicas::ReplicaStatus;
use samyama_replica::engine::require_loaded;
use samyama_replica::history::Io;

use super::number;
use crate::admit::databases;
use crate::failures::{as_error, from_read_error};
use crate::history::request::PointInTime;
use crate::history::time_travel;
use crate::node::databases::{DatabaseLookup, seeds};
use crate::node::procedures::SessionNative;
use crate::node::resources::SessionState;

pub const PROCEDURES: &[SessionNative] = &[
    SessionNative {
        signature: "engine.seedReports() :: (node :: INTEGER, spareBytes :: INTEGER, seeds :: LIST<STRING>, \
            onlineGroups :: LIST<INTEGER>)",
        ..SessionNative::internal(seed_reports)
    },
    SessionNative {
        signature: "engine.seedFrom(database :: STRING, asOf :: ANY, bytesMax :: INTEGER) :: (seed :: STRING, \
            node :: INTEGER, bytes :: INTEGER)",
        ..SessionNative::internal(seed_from)
    },
];

/// Returns a row for each reachable member of a cluster.
fn seed_reports(_: &[Value], session: &Arc<SessionState>, _: &mut dyn ProcedureContext) -> OpenResult {
    let Some(replicas) = session.node_context.replicas() else { return rows(Vec::new()) };
    let reports = session.node_context.block_on(replicas.fetch_reports())?;
    let members = reports.0.iter().map(|(node, report)| {
        let seeds: Vec<_> = report.seeds.unclaimed.iter().cloned().map(Value::from).collect();
        let online = report.replicas.iter().filter(|(_, replica)| replica.state == ReplicaStatus::Online);
        let groups: Vec<_> = online.map(|(group, _)| Value::Integer(group.0.into())).collect();
        vec![number(*node), number(report.seeds.bytes_max), seeds.into(), groups.into()]
    });
    rows(members.collect())
}

/// Registers a copy of a database as a seed. The id is null if it would take more than `bytesMax`.
fn seed_from(
    arguments: &[Value],
    session: &Arc<SessionState>,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let SessionState { node_context, transaction, memory, .. } = &**session;
    let [Value::String(name), as_of, Value::Integer(bytes_max)] = arguments else {
        return Err(ExecError::internal("a copy has no source"));
    };
    if let DatabaseLookup::Remote(_) = node_context.database(name) {
        let message = format!(
            "Node {} leads `system` but does not host `{name}`, so it cannot copy it. Transfer the \
             leadership of `system` to a member that does, or use `samyama restore`.",
            node_context.settings.node
        );
        return Err(ExecError::argument_error("InvalidArgumentValue", message));
    }
    let database = databases::find(node_context, name).map_err(as_error)?;
    node_context.block_on(database.read_index())?.map_err(|error| as_error(from_read_error(&error)))?;
    let published = database.published();
    require_loaded(&published.view)?;
    if published.is_closed {
        return Err(as_error(databases::closed(name)));
    }
    let point_in_time = match as_of {
        Value::Null => PointInTime::Transaction(published.view.transaction_number()),
        value => PointInTime::from_value(value).ok_or_else(|| {
            ExecError::argument_error("InvalidArgumentValue", PointInTime::rejection("asOf"))
        })?,
    };
    let (transaction, memory) = (transaction.clone(), memory.clone());
    let source =
        SessionState { node_context: Arc::clone(node_context), database, transaction, memory, client: None };
    let requested = time_travel::resolve_transaction(&source, point_in_time, &published.view, Io::Allowed)?;
    let graph = time_travel::graph_at(&source, requested, &published.view, &context.wait_limits())?;
    let failed = |error| ExecError::memory_limit(format!("`{name}` cannot be copied: {error}."));
    let bytes = with_snapshot(&graph.view, |mut input| estimate_memory(&mut input)).map_err(failed)?;
    let mut id = Value::Null;
    if bytes <= bytes_max.unsigned_abs() {
        // A copy through a snapshot shares no caches with its source, and takes as much memory here as elsewhere.
        let seed = with_snapshot(&graph.view, |input| seeds::read(input, &node_context.memory));
        id = node_context.seeds.insert(seed.map_err(failed)?).into();
    }
    rows(vec![vec![id, number(node_context.settings.node), number(bytes)]])
}

/// Streams a snapshot of a graph to `read`.
fn with_snapshot<T>(view: &View, read: impl FnOnce(io::PipeReader) -> io::Result<T>) -> io::Result<T> {
    let (reader, mut writer) = io::pipe()?;
    std::thread::scope(|scope| {
        std::thread::Builder::new()
            .name("samyama-copy".into())
            .spawn_scoped(scope, move || write_snapshot(view, &mut writer))?;
        samyama_base::allocator::untracked(|| read(reader))
    })
}
