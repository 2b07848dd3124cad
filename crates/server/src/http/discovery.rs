//! Neo4j-compatible discovery: the document at `/` and the load balancer probes at `/db/NAME/cluster/*`.

use bytes::Bytes;
use http_body_util::Full;
use hyper::{Response, StatusCode};
use samyama_session::node::databases::DatabaseLookup;
use samyama_session::procedures::NEO4J_VERSION;
use serde_json::json;

use super::routes::Probe;
use super::{Handlers, NOT_SERVED, console, json, status, text};

/// Returns this node's addresses, using the host name from the request.
pub fn document(handlers: &Handlers, host: &str) -> Response<Full<Bytes>> {
    let bolt = console::bolt_address(handlers, host);
    let status = handlers.node_context.cluster_status();
    // A node with an empty directory needs this before it can log in.
    let cluster = handlers.node_context.catalog().is_initialized().then(|| {
        let members = status.members.iter().map(|member| member.id);
        let usable: Vec<_> = members.filter(|id| !handlers.node_context.has_other_disk(*id)).collect();
        json!({ "id": status.cluster_id, "next_node_id": status.next_id, "usable_node_ids": usable })
    });
    let address = status.address.http;
    let http = format!("{}://{}", handlers.scheme(), if host.is_empty() { &address } else { host });
    let document = json!({
        "bolt_direct": format!("bolt://{bolt}"),
        "bolt_routing": format!("neo4j://{bolt}"),
        "query": format!("{http}/db/{{databaseName}}/query/v2"),
        "transaction": format!("{http}/db/{{databaseName}}/tx"),
        "neo4j_version": NEO4J_VERSION,
        "neo4j_edition": handlers.node_context.settings.edition,
        "samyama_version": env!("CARGO_PKG_VERSION"),
        "samyama_cluster": cluster,
        "console": format!("{http}/console/"),
    });
    json(document.to_string())
}

/// Responds with `true` if this node can serve the database in the requested role, and otherwise with 404 and
/// `false`.
pub async fn probe(handlers: &Handlers, probe: Probe, name: &str) -> Response<Full<Bytes>> {
    let is_ready = status::not_ready_reason(handlers, Some(name)).await.is_none();
    let is_leader = matches!(handlers.node_context.database(name), DatabaseLookup::Open(database)
        if database.raft.status().leader == Some(handlers.node_context.settings.node));
    let passes = is_ready && (probe == Probe::Available || is_leader == (probe == Probe::Writable));
    text(if passes { StatusCode::OK } else { StatusCode::NOT_FOUND }, passes.to_string())
}

/// Serves `/db/NAME/cluster/status`.
pub async fn cluster_status(handlers: &Handlers, name: &str) -> Response<Full<Bytes>> {
    let DatabaseLookup::Open(database) = handlers.node_context.database(name) else {
        return text(StatusCode::NOT_FOUND, NOT_SERVED.into());
    };
    let raft = database.raft.status();
    let voters: Vec<_> =
        raft.members.iter().filter(|member| member.voter).map(|member| member.id.to_string()).collect();
    let is_voter = voters.contains(&raft.id.to_string());
    let page = json!({
        "core": is_voter,
        "healthy": status::not_ready_reason(handlers, Some(name)).await.is_none(),
        "lastAppliedRaftIndex": database.published().index,
        "leader": raft.leader.map(|id| id.to_string()),
        "memberId": raft.id.to_string(),
        "participatingInRaftGroup": is_voter && raft.leader.is_some(),
        "votingMembers": voters,
    });
    json(page.to_string())
}
