//! Cypher over HTTP: Neo4j's Query API (`/db/NAME/query/v2`) and its older transactional API (`/db/NAME/tx`).
//!
//! Each request logs in to the same kind of session as a Bolt connection, so privileges, limits, forwarding
//! and metrics are shared with Bolt. This module only translates:
//!
//! 1. `media.rs` chooses the formats, `request.rs` reads the body, and `parameters.rs` the values in it.
//! 2. `run.rs` calls the session in a separate task. `transactions.rs` keeps a transaction between its
//!    requests.
//! 3. `document.rs`, `summary.rs` and `values.rs` encode the response, and `output.rs` streams it. `arrow.rs`
//!    provides the Arrow encoding.

mod arrow;
mod document;
mod media;
mod output;
mod parameters;
mod request;
mod run;
mod summary;
mod transactions;
mod values;

use std::net::SocketAddr;
use std::sync::Arc;

use hyper::body::Incoming;
use hyper::header::{CONNECTION, HOST, HeaderValue, USER_AGENT};
use hyper::http::request::Parts;
use hyper::{HeaderMap, Request, StatusCode};
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use samyama_api::{Auth, Backend, ConnectionInfo, Failure, OutputMemory, Session, codes, gql, input_memory};
use samyama_bolt::Version;
use samyama_session::limits::CLOSE_GRACE;
use samyama_session::shares::address_slots::AddressSlot;
use samyama_session::shares::connections::{ClientConnection, Connections};

use self::document::ResponseDocument;
use self::media::Format;
use self::output::{ResponseStream, failure_response};
use self::request::QueryRequest;
use self::run::{Exchange, QuerySession};
use self::transactions::{OpenTransactions, Owner};
use super::access::RequestOrigin;
use super::routes::{Api, Endpoint, Route, TransactionStep};
use super::{Handlers, HttpResponse, header};
use crate::limits::HTTP_CONNECTIONS_MAX;
use crate::startup::Startup;
use crate::statements::{ConnectionBackend, MeteredBackend};

/// State shared by all HTTP queries.
pub struct Queries {
    backend: Arc<MeteredBackend>,
    connections: Arc<Connections>,
    body_bytes_max: usize,
    transactions: Arc<OpenTransactions>,
}

/// An HTTP connection. Like a Bolt connection, it counts against its address until login and against its user
/// afterward.
pub struct HttpClient {
    pub peer: Option<SocketAddr>,
    pub slot: AddressSlot,
    pub logged_in: Mutex<Option<Arc<ClientConnection>>>,
}

impl HttpClient {
    /// Resolves soon after the user's login is revoked. An unread response outlives its session, so the
    /// registry cannot cancel it.
    pub async fn revoked(&self) {
        let mut was_revoked = false;
        loop {
            tokio::time::sleep(CLOSE_GRACE / 2).await;
            let is_revoked = self.logged_in.lock().as_ref().is_some_and(|connection| connection.is_revoked());
            if std::mem::replace(&mut was_revoked, is_revoked) && is_revoked {
                return;
            }
        }
    }
}

/// A request rejected before execution.
struct Rejection {
    status: StatusCode,
    failure: Failure,
}

impl Rejection {
    fn invalid(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, failure: Failure::invalid_request(message) }
    }
}

impl From<Failure> for Rejection {
    fn from(failure: Failure) -> Self {
        Self { status: super::access::http_status(&failure), failure }
    }
}

impl Queries {
    pub fn new(backend: Arc<MeteredBackend>, connections: Arc<Connections>, body_bytes_max: usize) -> Self {
        Self { backend, connections, body_bytes_max, transactions: Arc::default() }
    }

    async fn log_in(&self, client: &HttpClient, head: &Parts, auth: Auth) -> Result<QuerySession, Failure> {
        let was_logged_in = client.logged_in.lock().take().is_some();
        let connection = self.connections.admit(client.peer);
        let backend =
            ConnectionBackend { shared: Arc::clone(&self.backend), connection: Arc::clone(&connection) };
        let mut session = backend.connect(ConnectionInfo {
            peer: client.peer,
            version: (Version::NEWEST.major, Version::NEWEST.minor),
            utc_datetimes: true,
            user_agent: header(&head.headers, USER_AGENT).into(),
            routing: None,
            forwarded_by: None,
        });
        let logged_in = connection.slot.unless_closed(Box::pin(session.authenticate(auth))).await;
        if was_logged_in && !matches!(logged_in, Some(Ok(_))) {
            client.slot.reacquire(HTTP_CONNECTIONS_MAX);
        }
        logged_in.unwrap_or_else(|| {
            let reason = "Too many concurrent logins. Retry the request.";
            Err(Failure::new(codes::NO_THREADS_AVAILABLE, gql::LIMIT_REACHED, reason))
        })?;
        *client.logged_in.lock() = Some(Arc::clone(&connection));
        client.slot.release();
        // The task's scheduling class is only known after login.
        connection.yield_if_limited().await;
        Ok(QuerySession { session, connection })
    }
}

/// Handles a request during startup.
pub fn during_startup(startup: &Startup, endpoint: Endpoint, headers: &HeaderMap) -> HttpResponse {
    let format = Format::negotiate(endpoint.api, headers).unwrap_or(Format::plain(endpoint.api));
    let reason = format!("The node is starting: {}. Nothing was done.", startup.describe());
    let failure = Failure::new(codes::DATABASE_UNAVAILABLE, gql::DATABASE_UNAVAILABLE, reason);
    failure_response(format, StatusCode::SERVICE_UNAVAILABLE, &failure)
}

/// Handles a request. `path` is `DATABASE` or `DATABASE/TRANSACTION_ID`.
pub async fn respond(
    handlers: &Handlers,
    client: &HttpClient,
    endpoint: Endpoint,
    path: &str,
    request: Request<Incoming>,
) -> HttpResponse {
    let format = Format::negotiate(endpoint.api, request.headers());
    let fallback = Format::plain(endpoint.api);
    let error_format = *format.as_ref().unwrap_or(&fallback);
    let (database, id) = path.split_once('/').unwrap_or((path, ""));
    let started = async { begin(handlers, client, (endpoint, format?), (database, id), request).await };
    match started.await {
        Ok(response) => response,
        Err(Rejection { status, failure }) => {
            let mut response = failure_response(error_format, status, &failure);
            // An unauthenticated client releases its slot.
            if client.logged_in.lock().is_none() {
                response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
            }
            response
        }
    }
}

/// Checks a request, and starts the task that runs it. Returns the response as soon as its status is known.
async fn begin(
    handlers: &Handlers,
    client: &HttpClient,
    (endpoint, format): (Endpoint, Format),
    (database, id): (&str, &str),
    request: Request<Incoming>,
) -> Result<HttpResponse, Rejection> {
    let origin = RequestOrigin::new(&request, Route::Query(endpoint), client.peer);
    origin.check_trust(handlers).map_err(|reason| Rejection::invalid(StatusCode::FORBIDDEN, reason))?;
    let (queries, (head, body), auth) = (&handlers.queries, request.into_parts(), origin.credentials());
    let scheme = Arc::clone(&auth.scheme);
    let login = queries.log_in(client, &head, auth).await?;
    let name = percent_decode_str(database).decode_utf8();
    let name: Arc<str> =
        name.map_err(|_| Failure::invalid_request("The name of the database is not UTF-8."))?.into();
    let owner = Owner {
        scheme,
        user: login.session.user().to_owned(),
        database: Arc::clone(&name),
        api: endpoint.api,
    };

    let budget = Some(login.connection.memory());
    let mut memory = input_memory(budget.clone());
    let body = request::read_body(body, queries.body_bytes_max, &mut memory).await?;
    let mut request = QueryRequest::parse(endpoint, format, &head.headers, &body)?;
    if format.is_arrow() && !memory.require(memory.bytes() + arrow::PENDING_BYTES) {
        return Err(Failure::out_of_memory().into());
    }
    request.options.database = Some(name);
    let (session, transaction) = match endpoint.step {
        TransactionStep::AutoCommit => (login, None),
        TransactionStep::Begin => (login, Some(queries.transactions.add(owner))),
        _ => queries.transactions.claim(id, &owner).await.map(|(session, handle)| (session, Some(handle)))?,
    };
    let url = transaction.as_ref().filter(|_| endpoint.api == Api::Transactional).map(|handle| {
        format!("{}://{}/db/{database}/tx/{}", handlers.scheme(), header(&head.headers, HOST), handle.id)
    });
    let mut document = ResponseDocument::new(format, endpoint.step, url);
    document.memory = OutputMemory::new(budget);
    let (output, response) = ResponseStream::new(document, memory);
    Arc::clone(&session.connection)
        .spawn(Exchange { step: endpoint.step, request, transaction, output }.run(session));
    Ok(response.await)
}
