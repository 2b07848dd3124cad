//! `POST /members/add`, `/members/promote` and `/members/remove`: the membership change steps used by
//! `samyama cluster`.
//!
//! The body is JSON. Only the leader executes a step; other nodes respond with 409 and the leader's id. Steps
//! are idempotent and continue after a disconnect. Other status codes: 400 (rejected, nothing changed), 503
//! (temporarily unavailable) and 504 (outcome unknown).

use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::{Response, StatusCode};
use samyama_raft::{Change, ChangeError, NodeAddress};
use serde::Deserialize;
use serde_json::json;

use super::access::RequestOrigin;
use super::{Handlers, error_response, json, text};

pub const PATH: &str = "/members/";
const BODY_BYTES_MAX: usize = 16 << 10;
const BODY_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Add {
    id: u64,
    peer: String,
    bolt: String,
    http: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Promote {
    id: u64,
    instead_of: Option<u64>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Remove {
    id: u64,
}

pub async fn respond(
    handlers: &Handlers,
    origin: &RequestOrigin,
    step: &str,
    body: Incoming,
) -> Response<Full<Bytes>> {
    let reading = Limited::new(body, BODY_BYTES_MAX).collect();
    let body = match tokio::time::timeout(BODY_TIMEOUT, reading).await {
        Ok(Ok(body)) => body.to_bytes(),
        Ok(Err(error)) => {
            return error_response(
                StatusCode::BAD_REQUEST,
                &format!("the body cannot be read: {error}"),
                None,
            );
        }
        Err(_) => {
            let reason = format!("the body did not arrive within {BODY_TIMEOUT:?}");
            return error_response(StatusCode::REQUEST_TIMEOUT, &reason, None);
        }
    };
    if let Err(rejection) = origin.check(handlers).await {
        return rejection;
    }
    let change = match read(step, &body) {
        Some(Ok(change)) => change,
        Some(Err(error)) => {
            return error_response(StatusCode::BAD_REQUEST, &format!("invalid request body: {error}"), None);
        }
        None => {
            return text(
                StatusCode::NOT_FOUND,
                format!("valid endpoints: {PATH}add, {PATH}promote and {PATH}remove\n"),
            );
        }
    };
    let _no_finalization = handlers.finalization.read().await;
    let raft = &handlers.node_context.system().raft;
    let applying = match handlers.node_context.replicas() {
        Some(replicas) => replicas.change_cluster(change),
        None => raft.change_members(change),
    };
    let error = match applying.await {
        Ok(()) => return json(json!({ "done": true }).to_string()),
        Err(error) => error,
    };
    let reason = error.to_string();
    match error {
        ChangeError::NotLeader { leader } => {
            let status = raft.status();
            error_response(
                StatusCode::CONFLICT,
                &reason,
                status.members.iter().find(|member| Some(member.id) == leader),
            )
        }
        ChangeError::Rejected(_) => error_response(StatusCode::BAD_REQUEST, &reason, None),
        ChangeError::Retryable(_) | ChangeError::Fatal(_) => {
            error_response(StatusCode::SERVICE_UNAVAILABLE, &reason, None)
        }
        ChangeError::Unknown(_) => error_response(StatusCode::GATEWAY_TIMEOUT, &reason, None),
    }
}

fn read(step: &str, body: &[u8]) -> Option<Result<Change, String>> {
    let change = match step {
        "add" => serde_json::from_slice(body).map(|Add { id, peer, bolt, http }| Change::Add {
            id,
            address: NodeAddress { peer, bolt, http },
        }),
        "promote" => {
            serde_json::from_slice(body).map(|Promote { id, instead_of }| Change::Promote { id, instead_of })
        }
        "remove" => serde_json::from_slice(body).map(|Remove { id }| Change::Remove { id }),
        _ => return None,
    };
    Some(match change {
        Ok(Change::Add { id: 0, .. }) => Err("a node id must be 1 or higher".into()),
        Ok(Change::Add { address, .. }) if address.peer.is_empty() || address.bolt.is_empty() => {
            Err("a member needs a peer and a bolt address".into())
        }
        other => other.map_err(|error| error.to_string()),
    })
}
