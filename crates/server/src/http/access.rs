//! HTTP access control.
//!
//! - The Host header must identify this node, and any Origin header must match it. This blocks cross-site
//!   requests and DNS rebinding.
//! - Metrics, health checks and console assets are public. With authentication enabled, everything else
//!   requires HTTP Basic or Bearer credentials and a privilege: SHOW SERVERS to read, SERVER MANAGEMENT to
//!   make changes, and BACKUP to download databases.
//! - A query authenticates in its own session (`query`). If a password is required, any Host is accepted,
//!   such as a load balancer's.
//! - A node whose `system` lease has expired serves users only `/status`, which operators need to repair the
//!   cluster.

use std::net::SocketAddr;
use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD_PAD_INDIFFERENT;
use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::{AUTHORIZATION, HOST, HeaderName, HeaderValue, ORIGIN, WWW_AUTHENTICATE};
use hyper::{Request, Response, StatusCode};
use samyama_api::{Auth, Failure, codes};
use samyama_graph::Action;
use samyama_raft::MembershipState;
use samyama_session::failures;
use samyama_session::node::NodeContext;
use samyama_session::security::{Actor, CATCH_UP_TIMEOUT, Event, Identity, LoginOrigin};

use super::routes::{GetRoute, Route};
use super::{Handlers, text};
use crate::origins::is_own_host;

pub const BASIC_CHALLENGE: &str = "Basic realm=\"samyama\", charset=\"UTF-8\"";

/// The parts of a request that identify the caller.
pub struct RequestOrigin {
    is_mutating: bool,
    /// Whether the Host header may differ from this node's name.
    allows_any_host: bool,
    needs_lease: bool,
    /// None if no user is needed.
    action: Option<Action>,
    host: Option<String>,
    origin: Option<String>,
    authorization: Option<String>,
    peer: Option<SocketAddr>,
}

/// A request's authorization. Empty if authentication is disabled.
pub struct Permission(Option<RequiredPrivilege>);

struct RequiredPrivilege {
    identity: Identity,
    action: Action,
    needs_lease: bool,
    node_context: Arc<NodeContext>,
}

impl Permission {
    /// Returns the caller's user name, which is empty if authentication is disabled.
    pub fn user(&self) -> &str {
        self.0.as_ref().map_or("", |required| required.identity.principal().name())
    }

    /// Fails unless the user has the privilege now.
    pub fn check(&self) -> Result<(), Failure> {
        let Some(RequiredPrivilege { identity, action, needs_lease, node_context }) = &self.0 else {
            return Ok(());
        };
        if *needs_lease {
            node_context.security.lease.check_lease()?;
        }
        let context = identity.administration_context(&node_context.system().name)?;
        if context.must_change_password {
            return Err(failures::credentials_expired());
        }
        context.require(&(*action).into()).map_err(|error| failures::from_exec_error(&error, false))
    }
}

impl RequestOrigin {
    pub fn new(request: &Request<Incoming>, route: Route, peer: Option<SocketAddr>) -> Self {
        let header = |name: HeaderName| {
            let value = request.headers().get(name)?;
            Some(String::from_utf8_lossy(value.as_bytes()).into_owned())
        };
        Self {
            is_mutating: matches!(route, Route::Post(_) | Route::Query(_)),
            allows_any_host: matches!(
                route,
                Route::Query(_) | Route::Get(Some(GetRoute::Root | GetRoute::Probe(_)))
            ),
            needs_lease: !matches!(route, Route::Get(Some(GetRoute::Status))),
            action: route.action(),
            host: header(HOST),
            origin: header(ORIGIN),
            authorization: header(AUTHORIZATION),
            peer,
        }
    }

    /// Authorizes the request, or returns the error response.
    pub async fn check(&self, handlers: &Handlers) -> Result<Permission, Response<Full<Bytes>>> {
        let (system, security) = (handlers.node_context.system(), &handlers.node_context.security);
        let audit = |event, user: &str, reason: &str| {
            security.audit.record(event, Actor::new(user, self.peer), &format!("HTTP: {reason}"))
        };
        self.check_trust(handlers).map_err(|reason| text(StatusCode::FORBIDDEN, format!("{reason}\n")))?;
        let requires_login = security.requires_login();
        // A node that waits to join or to form a cluster has no users and no data, and the operator must read its
        // status.
        let is_waiting = system.raft.status().membership_state == MembershipState::Waiting
            || !handlers.node_context.catalog().is_initialized();
        let Some(action) = self.action.filter(|_| requires_login && (self.is_mutating || !is_waiting)) else {
            return Ok(Permission(None));
        };
        let auth = self.credentials();
        if auth.credentials.is_none() {
            let reason = "this endpoint requires a user name and password, or a token";
            audit(Event::LoginFailed, "", reason);
            return Err(unauthorized(reason));
        }
        let client = LoginOrigin { address: self.peer, is_forwarded: false };
        let logged_in = security.log_in(&auth, client).await;
        let principal = logged_in.map_err(|failure| rejection(&failure))?;
        let identity = Identity::new(&security.lease, principal, false);
        let node_context = Arc::clone(&handlers.node_context);
        let permission = Permission(Some(RequiredPrivilege {
            identity,
            action,
            needs_lease: self.needs_lease,
            node_context,
        }));
        let mut checked = permission.check();
        // The privilege may have just been granted on another node.
        if checked.is_err() && security.lease.catch_up(CATCH_UP_TIMEOUT).await {
            checked = permission.check();
        }
        let Err(failure) = checked else { return Ok(permission) };
        audit(Event::Forbidden, permission.user(), &failure.message);
        Err(rejection(&failure))
    }

    pub fn credentials(&self) -> Auth {
        let header = self.authorization.as_deref();
        header.and_then(|header| basic(header).or_else(|| bearer(header))).unwrap_or_else(Auth::none)
    }

    /// Rejects and audits an untrusted request.
    pub fn check_trust(&self, handlers: &Handlers) -> Result<(), &'static str> {
        let Some(reason) = self.untrusted_reason(handlers) else { return Ok(()) };
        let audit = &handlers.node_context.security.audit;
        audit.record(Event::LoginFailed, Actor::new("", self.peer), &format!("HTTP: {reason}"));
        Err(reason)
    }

    /// Returns why the request is untrusted regardless of its credentials, if it is.
    fn untrusted_reason(&self, handlers: &Handlers) -> Option<&'static str> {
        let host_header = match &self.host {
            Some(host) => host.as_str(),
            // Browsers always send the header. Some health checks do not.
            None if !self.is_mutating => return None,
            None => "",
        };
        // A DNS rebinding attacker has no password.
        let skips_host_check = self.allows_any_host && handlers.node_context.security.requires_login();
        if !skips_host_check
            && !is_own_host(host_header, &handlers.node_context.system().raft.status().address.http)
        {
            return Some("unexpected Host header: use this node's IP address or its advertise.http");
        }
        let is_same_origin =
            |origin: &String| origin.split_once("://").is_some_and(|(_, host)| host == host_header);
        if self.origin.as_ref().is_some_and(|origin| !is_same_origin(origin)) {
            return Some("cross-origin request rejected");
        }
        None
    }
}

pub fn http_status(failure: &Failure) -> StatusCode {
    match &*failure.code {
        codes::AUTHENTICATION_RATE_LIMIT => StatusCode::TOO_MANY_REQUESTS,
        codes::FORBIDDEN | codes::CREDENTIALS_EXPIRED => StatusCode::FORBIDDEN,
        codes::DATABASE_NOT_FOUND | codes::TRANSACTION_NOT_FOUND => StatusCode::NOT_FOUND,
        codes::NOT_A_LEADER => StatusCode::SERVICE_UNAVAILABLE,
        code if code.starts_with("Neo.ClientError.Security.") => StatusCode::UNAUTHORIZED,
        code if code.starts_with("Neo.ClientError.") => StatusCode::BAD_REQUEST,
        _ if failure.is_transient() => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::INTERNAL_SERVER_ERROR,
    }
}

fn rejection(failure: &Failure) -> Response<Full<Bytes>> {
    match http_status(failure) {
        StatusCode::UNAUTHORIZED => unauthorized(&failure.message),
        status => text(status, format!("{}\n", failure.message)),
    }
}

fn unauthorized(reason: &str) -> Response<Full<Bytes>> {
    let mut response = text(StatusCode::UNAUTHORIZED, format!("{reason}\n"));
    response.headers_mut().insert(WWW_AUTHENTICATE, HeaderValue::from_static(BASIC_CHALLENGE));
    response
}

/// Parses a Basic Authorization header.
fn basic(header: &str) -> Option<Auth> {
    let (scheme, encoded) = header.split_once(' ')?;
    let decoded = STANDARD_PAD_INDIFFERENT.decode(encoded.trim()).ok()?;
    let (name, password) = std::str::from_utf8(&decoded).ok()?.split_once(':')?;
    scheme.eq_ignore_ascii_case("basic").then(|| Auth {
        scheme: "basic".into(),
        principal: Some(name.into()),
        credentials: Some(password.into()),
    })
}

/// Parses a Bearer Authorization header.
fn bearer(header: &str) -> Option<Auth> {
    let (scheme, token) = header.split_once(' ')?;
    scheme.eq_ignore_ascii_case("bearer").then(|| Auth {
        scheme: "bearer".into(),
        principal: None,
        credentials: Some(token.trim().into()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn basic_credentials_are_parsed() {
        let read = |header: &str| {
            basic(header)
                .map(|auth| (auth.principal.unwrap_or_default(), auth.credentials.unwrap_or_default()))
        };
        // `ada:pass:word` and `ü:é`.
        assert_eq!(read("Basic YWRhOnBhc3M6d29yZA=="), Some(("ada".into(), "pass:word".into())));
        assert_eq!(read("basic w7w6w6k"), Some(("ü".into(), "é".into())));
        for invalid in ["Bearer YWRhOnBhc3M6d29yZA==", "Basic", "Basic !", "Basic YWRh"] {
            assert_eq!(read(invalid), None, "{invalid}");
        }
    }
}
