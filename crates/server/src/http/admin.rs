//! Administration endpoints: `POST /leadership/transfer` and `POST /leadership/transfer/ID`, and `POST
//! /members/add`, `/members/promote` and `/members/remove` (`members.rs`), `POST /seed` (`seed.rs`), `POST
//! /backup/DATABASE/GROUP` (`backup.rs`), `POST /archive` and `/history/DATABASE/GROUP/AFTER` (`archive.rs`),
//! `POST /rebuild/DATABASE`, `POST /scrub` and `POST /upgrade/finalize`.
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
use samyama_raft::{GroupId, Member, ReadError};
use samyama_replica::catalog::SYSTEM;
use samyama_session::database::Database;
use samyama_session::upgrade::{self, FinalizeError};
use serde_json::json;

use super::access::{Permission, RequestOrigin};
use super::routes::PostRoute;
use super::{
    Handlers, HttpResponse, NOT_SERVED, archive, backup, error_response, json, members, seed,
    target_database, text,
};
use crate::limits::TRANSFER_TIMEOUT;

const CSRF_HEADER: &str = "x-samyama-request";

pub async fn respond(
    handlers: &Handlers,
    (origin, permission): (&RequestOrigin, Permission),
    route: Option<PostRoute>,
    parameter: &str,
    request: Request<Incoming>,
) -> HttpResponse {
    if !request.headers().contains_key(CSRF_HEADER) {
        let reason = "this request changes the cluster: send the header X-Samyama-Request: 1 to confirm\n";
        return text(StatusCode::FORBIDDEN, reason.into()).map(Either::Left);
    }
    let version = handlers.node_context.version().active();
    if let Err(reason) = handlers.tool_versions.admit(route, request.headers(), version) {
        return error_response(StatusCode::BAD_REQUEST, &reason, None).map(Either::Left);
    }
    let response = match route {
        Some(PostRoute::Backup) => match backup::respond(handlers, permission, parameter).await {
            Ok(download) => {
                return download
                    .map(|body| Either::Right(body.map_err(|never| match never {}).boxed_unsync()));
            }
            Err(rejection) => rejection,
        },
        Some(PostRoute::History) => match archive::history(handlers, permission, parameter).await {
            Ok(download) => {
                return download
                    .map(|body| Either::Right(body.map_err(|never| match never {}).boxed_unsync()));
            }
            Err(rejection) => rejection,
        },
        Some(PostRoute::Archive) => archive::exchange(handlers, origin, request.into_body()).await,
        Some(PostRoute::Seed) => seed::respond(handlers, origin, request.into_body()).await,
        Some(PostRoute::Members) => members::respond(handlers, origin, parameter, request.into_body()).await,
        Some(PostRoute::Scrub) => scrub(handlers, target_database(handlers, &request)).await,
        Some(PostRoute::Finalize) => finalize(handlers).await,
        Some(PostRoute::Rebuild) => rebuild(handlers, parameter),
        Some(PostRoute::TransferLeadership) if parameter.is_empty() => {
            transfer(target_database(handlers, &request), None).await
        }
        Some(PostRoute::TransferLeadership) => match parameter.parse() {
            Ok(id) => transfer(target_database(handlers, &request), Some(id)).await,
            Err(_) => error_response(StatusCode::BAD_REQUEST, "a member id must be a number", None),
        },
        // Only a process that was started with failpoints can arm one.
        Some(PostRoute::Failpoint) if failpoints::arm(parameter) => {
            text(StatusCode::OK, format!("{parameter} is armed\n"))
        }
        Some(PostRoute::Failpoint) | None => {
            let all = "/leadership/transfer, /members/STEP, /rebuild/DATABASE, /scrub, /upgrade/finalize, /backup/DATABASE/GROUP, /archive, /history/DATABASE/GROUP/AFTER and /seed";
            text(StatusCode::NOT_FOUND, format!("valid POST endpoints: {all}\n"))
        }
    };
    response.map(Either::Left)
}

async fn scrub(handlers: &Handlers, database: Option<Arc<Database>>) -> Response<Full<Bytes>> {
    let Some(database) = database else { return backup::unavailable(NOT_SERVED.trim_end()) };
    match Arc::clone(&handlers.scrubber).scrub_now(database).await {
        Some(problems) => json(json!({ "problems": problems }).to_string()),
        None => backup::unavailable("its replica is being loaded or closed, or too many files are open"),
    }
}

async fn finalize(handlers: &Handlers) -> Response<Full<Bytes>> {
    let _no_additions = handlers.finalization.write().await;
    match upgrade::finalize(&handlers.node_context, handlers.tool_versions.has_old_archiver()).await {
        Ok(version) => json(json!({ "cluster_version": version }).to_string()),
        Err(FinalizeError::Refused(reason)) => error_response(StatusCode::BAD_REQUEST, &reason, None),
        Err(FinalizeError::Retryable(reason)) => backup::unavailable(&reason),
    }
}

/// Discards the local quarantined replica of a database and rebuilds it in the background.
fn rebuild(handlers: &Handlers, name: &str) -> Response<Full<Bytes>> {
    let group =
        match handlers.node_context.catalog().databases.get(name).filter(|record| !record.is_composite()) {
            _ if name == SYSTEM => GroupId::SYSTEM,
            Some(record) if !record.desired.is_stopped => record.group,
            Some(_) => {
                return error_response(StatusCode::BAD_REQUEST, "it is stopped: START DATABASE first", None);
            }
            None => return error_response(StatusCode::BAD_REQUEST, "there is no such database", None),
        };
    match handlers.node_context.replicas().map(|replicas| replicas.rebuild(group)) {
        Some(Ok(())) => json(json!({ "done": true }).to_string()),
        Some(Err(error)) => error_response(StatusCode::BAD_REQUEST, &error.to_string(), None),
        None => error_response(StatusCode::BAD_REQUEST, "this node runs in memory", None),
    }
}

async fn transfer(database: Option<Arc<Database>>, to: Option<u64>) -> Response<Full<Bytes>> {
    let Some(database) = database else { return text(StatusCode::NOT_FOUND, NOT_SERVED.into()) };
    let raft = &database.raft;
    let status = raft.status();
    if status.leader != Some(status.id) {
        let leader = status.members.iter().find(|member| Some(member.id) == status.leader);
        return error_response(StatusCode::CONFLICT, "this node is not the leader", leader);
    }
    if to == Some(status.id) {
        return json(json!({ "leader": status.id }).to_string());
    }
    let is_voter = |id: u64| status.members.iter().any(|member| member.id == id && member.voter);
    match to {
        Some(id) if !is_voter(id) => {
            return error_response(
                StatusCode::BAD_REQUEST,
                &format!("node {id} is not a voting member"),
                None,
            );
        }
        None if status.members.iter().filter(|member| member.voter).count() < 2 => {
            return error_response(
                StatusCode::BAD_REQUEST,
                "there is no other voter to transfer leadership to",
                None,
            );
        }
        _ => {}
    }
    match raft.transfer_leadership(to, TRANSFER_TIMEOUT).await {
        Ok(leader) => json(json!({ "leader": leader }).to_string()),
        Err(ReadError::Timeout) if raft.member().is_some_and(Member::is_leadership_pinned) => {
            backup::unavailable(
                "a transfer would abort a batched statement: wait for it, or use TERMINATE TRANSACTIONS",
            )
        }
        Err(ReadError::Timeout) => error_response(
            StatusCode::GATEWAY_TIMEOUT,
            &format!(
                "leadership transfer timed out after {TRANSFER_TIMEOUT:?}: the target is unreachable, stopping, \
                 stalled or lagging"
            ),
            None,
        ),
        Err(error) => error_response(StatusCode::SERVICE_UNAVAILABLE, &error.to_string(), None),
    }
}
