//! Administration endpoints: `POST /leadership/transfer` and `POST /leadership/transfer/ID`, and `POST
//! /members/add`, `/members/promote` and `/members/remove` (`members.rs`), `POST /seed` (`seed.rs`), `POST
//! /backup/DATABASE/GROUP` (`backup.rs`), `POST /archive` and `/history/DATABASE/GROUP/AFTER` (`archive.rs`),
//! and `POST /rebuild/DATABASE`.
//!
//! `access.rs` authorizes the caller, and does so again once the body arrives because the client can delay
//! it. Requests also need the `X-Samyama-Request` header. A cross-origin page can only send it after a CORS
//! preflight, which the node never approves.

use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt, Either, Full};
use hyper::body::Incoming;
use hyper::{Request, Response, StatusCode};
use samyama_base::failpoints;
use samyama_raft::{GroupId, ReadError};
use samyama_replica::catalog::SYSTEM;
use samyama_session::database::Database;
use serde_json::json;

use super::access::{Permission, RequestOrigin};
use super::routes::PostRoute;
use super::{Answer, Handlers, NOT_SERVED, archive, backup, json, members, refused, seed, served, text};
use crate::limits::TRANSFER_TIMEOUT;

/// The CSRF protection header.
const PURPOSE: &str = "x-samyama-request";

pub async fn answer(
    handlers: &Handlers,
    (origin, permission): (&RequestOrigin, Permission),
    route: Option<PostRoute>,
    variable: &str,
    request: Request<Incoming>,
) -> Answer {
    if !request.headers().contains_key(PURPOSE) {
        let why = "this request changes the cluster: send the header X-Samyama-Request: 1 to confirm\n";
        return text(StatusCode::FORBIDDEN, why.into()).map(Either::Left);
    }
    let response = match route {
        Some(PostRoute::Backup) => match backup::answer(handlers, permission, variable).await {
            Ok(download) => {
                return download
                    .map(|body| Either::Right(body.map_err(|never| match never {}).boxed_unsync()));
            }
            Err(refusal) => refusal,
        },
        Some(PostRoute::History) => match archive::history(handlers, permission, variable) {
            Ok(download) => {
                return download
                    .map(|body| Either::Right(body.map_err(|never| match never {}).boxed_unsync()));
            }
            Err(refusal) => refusal,
        },
        Some(PostRoute::Archive) => archive::exchange(handlers, origin, request.into_body()).await,
        Some(PostRoute::Seed) => seed::answer(handlers, origin, request.into_body()).await,
        Some(PostRoute::Members) => members::answer(handlers, origin, variable, request.into_body()).await,
        Some(PostRoute::Rebuild) => rebuild(handlers, variable),
        Some(PostRoute::TransferLeadership) if variable.is_empty() => {
            transfer(served(handlers, &request), None).await
        }
        Some(PostRoute::TransferLeadership) => match variable.parse() {
            Ok(id) => transfer(served(handlers, &request), Some(id)).await,
            Err(_) => refused(StatusCode::BAD_REQUEST, "a member id must be a number", None),
        },
        // Only a process that was started with failpoints can arm one.
        Some(PostRoute::Failpoint) if failpoints::arm(variable) => {
            text(StatusCode::OK, format!("{variable} will panic once\n"))
        }
        Some(PostRoute::Failpoint) | None => {
            let all = "/leadership/transfer, /members/STEP, /rebuild/DATABASE, /backup/DATABASE/GROUP, /archive, /history/DATABASE/GROUP/AFTER and /seed";
            text(StatusCode::NOT_FOUND, format!("valid POST endpoints: {all}\n"))
        }
    };
    response.map(Either::Left)
}

/// Discards the local quarantined replica of a database and rebuilds it in the background.
fn rebuild(handlers: &Handlers, name: &str) -> Response<Full<Bytes>> {
    let group =
        match handlers.node_context.catalog().databases.get(name).filter(|record| !record.is_composite()) {
            _ if name == SYSTEM => GroupId::SYSTEM,
            Some(record) if !record.wanted.is_stopped => record.group,
            Some(_) => return refused(StatusCode::BAD_REQUEST, "it is stopped: START DATABASE first", None),
            None => return refused(StatusCode::BAD_REQUEST, "there is no such database", None),
        };
    match handlers.node_context.replicas().map(|replicas| replicas.rebuild(group)) {
        Some(Ok(())) => json(json!({ "done": true }).to_string()),
        Some(Err(error)) => refused(StatusCode::BAD_REQUEST, &error.to_string(), None),
        None => refused(StatusCode::BAD_REQUEST, "this node runs in memory", None),
    }
}

async fn transfer(database: Option<Arc<Database>>, to: Option<u64>) -> Response<Full<Bytes>> {
    let Some(database) = database else { return text(StatusCode::NOT_FOUND, NOT_SERVED.into()) };
    let raft = &database.raft;
    let status = raft.status();
    if status.leader != Some(status.id) {
        let leader = status.members.iter().find(|member| Some(member.id) == status.leader);
        return refused(StatusCode::CONFLICT, "this node is not the leader", leader);
    }
    if to == Some(status.id) {
        return json(json!({ "leader": status.id }).to_string());
    }
    let is_voter = |id: u64| status.members.iter().any(|member| member.id == id && member.voter);
    match to {
        Some(id) if !is_voter(id) => {
            return refused(StatusCode::BAD_REQUEST, &format!("node {id} is not a voting member"), None);
        }
        None if status.members.iter().filter(|member| member.voter).count() < 2 => {
            return refused(
                StatusCode::BAD_REQUEST,
                "there is no other voter to transfer leadership to",
                None,
            );
        }
        _ => {}
    }
    match raft.transfer_leadership(to, TRANSFER_TIMEOUT).await {
        Ok(leader) => json(json!({ "leader": leader }).to_string()),
        Err(ReadError::Timeout) => refused(
            StatusCode::GATEWAY_TIMEOUT,
            &format!(
                "leadership transfer timed out after {TRANSFER_TIMEOUT:?}: the target is unreachable or \
                 lagging"
            ),
            None,
        ),
        Err(error) => refused(StatusCode::SERVICE_UNAVAILABLE, &error.to_string(), None),
    }
}
