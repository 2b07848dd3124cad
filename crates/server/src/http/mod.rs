//! The HTTP server. `routes.rs` defines the routes and `access.rs` controls access. Its only state is the
//! open transactions in `query`.

mod access;
mod admin;
mod archive;
mod backup;
mod console;
mod discovery;
mod exposition;
mod members;
mod metrics;
mod query;
mod routes;
mod seed;
mod status;
mod tool_versions;

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{Either, Full};
use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{HeaderMap, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use parking_lot::Mutex;
use samyama_base::failpoints::{self, Failpoint};
use samyama_base::log_throttle::LogThrottle;
use samyama_base::panics;
use samyama_base::scoped_task;
use samyama_bolt::handshake::TLS_ALERT;
use samyama_config::Config;
use samyama_raft::network::Acceptor;
use samyama_raft::{GroupId, MemberStatus};
use samyama_replica::catalog::DEFAULT_DATABASE;
use samyama_replica::host::{Tokio, in_place};
use samyama_session::database::Database;
use samyama_session::node::NodeContext;
use samyama_session::node::databases::DatabaseLookup;
use samyama_session::security::{Actor, Event};
use samyama_session::shares::address_slots::AddressSlots;
use samyama_session::shares::isolation::Isolation;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Handle;
use tokio::sync::Semaphore;

use self::access::RequestOrigin;
pub use self::archive::AuditedRequests;
pub use self::backup::DOWNLOADS_MAX;
use self::exposition::Exposition;
use self::query::HttpClient;
pub use self::query::Queries;
use self::routes::{GetRoute, PostRoute, Route};
pub use self::tool_versions::ToolVersions;
use crate::encryption::{AcceptError, AcceptedStream, Encryption, respond_and_close};
use crate::keepalive::enable_keepalive;
use crate::limits::HTTP_CONNECTIONS_MAX;
use crate::scrub::Scrubber;
use crate::startup::Startup;
use crate::statements::StatementMetrics;

/// The maximum size of the request headers. Tokens and cookies take a few kilobytes.
const HEADER_BYTES_MAX: usize = 64 * 1024;

/// A connection that sends no request for this long is closed.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);

/// After a client disconnects, hyper gets this long to read the remaining bytes and detect non-HTTP input.
const LINGER_TIMEOUT: Duration = Duration::from_millis(10);

/// The response to a plaintext client when TLS is required.
const TLS_REQUIRED: &str = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: \
     38\r\nConnection: close\r\n\r\nThis port requires TLS: use https://.\n";

const NOT_SERVED: &str = "this node does not serve that database\n";

/// A response with a complete or streaming body.
type HttpResponse = Response<Either<Full<Bytes>, UnsyncBoxBody<Bytes, std::io::Error>>>;

/// State shared by the request handlers.
pub struct Handlers {
    pub node_context: Arc<NodeContext>,
    pub statements: Arc<StatementMetrics>,
    pub encryption: Arc<Encryption>,
    /// The console asset directory, if any.
    pub console: Option<PathBuf>,
    /// See [`Config::procedures_hash`].
    pub procedures_hash: String,
    /// Limits concurrent backup downloads.
    pub downloads: Arc<Semaphore>,
    /// The groups that existed at the first readiness probe, and on which the node has yet to catch up.
    pub recovering: OnceLock<Mutex<BTreeSet<GroupId>>>,
    pub audited: AuditedRequests,
    pub tool_versions: ToolVersions,
    /// Keeps an older build from being added after a finalization has checked the members.
    pub finalization: tokio::sync::RwLock<()>,
    pub scrubber: Arc<Scrubber>,
    pub queries: Queries,
}

impl Handlers {
    fn scheme(&self) -> &'static str {
        if self.encryption.is_off() { "http" } else { "https" }
    }
}

/// Serves startup progress until the handlers are installed.
pub struct HttpState {
    pub startup: Startup,
    pub encryption: Arc<Encryption>,
    pub isolation: Arc<Isolation>,
    metric_help: Arc<BTreeMap<String, String>>,
    handlers: OnceLock<Handlers>,
}

impl HttpState {
    pub fn new(
        config: &Config,
        startup: Startup,
        encryption: Arc<Encryption>,
        isolation: Arc<Isolation>,
    ) -> Self {
        Self {
            startup,
            encryption,
            isolation,
            metric_help: Arc::clone(&config.metric_help),
            handlers: OnceLock::new(),
        }
    }

    fn exposition(&self) -> Exposition {
        Exposition::new(Arc::clone(&self.metric_help))
    }

    /// Installs the handlers once the node has started.
    pub fn open(&self, handlers: Handlers) {
        // A node starts once.
        drop(self.handlers.set(handlers));
    }
}

/// Serves requests until the runtime ends.
pub async fn serve(listener: TcpListener, http_state: Arc<HttpState>) {
    let acceptor = Acceptor::new(listener, "an HTTP connection");
    let rejections = Arc::new(LogThrottle::default());
    let isolation = &http_state.isolation;
    let slots = Arc::new(AddressSlots::default());
    loop {
        let stream = acceptor.next().await;
        // Disable Nagle's algorithm so that the last chunk is not delayed.
        drop(stream.set_nodelay(true));
        enable_keepalive(&stream);
        let peer = stream.peer_addr().ok();
        let client = Arc::new(HttpClient {
            peer,
            slot: slots.admit(peer, HTTP_CONNECTIONS_MAX),
            logged_in: Default::default(),
        });
        let [current, served, owner] = [&client; 3].map(Arc::clone);
        let class = move || {
            current.logged_in.lock().as_ref().map_or(current.slot.class(), |connection| connection.class())
        };
        let (http_state, rejections) = (Arc::clone(&http_state), Arc::clone(&rejections));
        let serving = async move {
            if let Err(error) = serve_client(stream, &served, &http_state).await {
                let suppressed =
                    matches!(error, AcceptError::Rejected(_)).then(|| rejections.due()).flatten();
                match suppressed {
                    Some(suppressed) => tracing::info!(suppressed, %error, "HTTP connection closed"),
                    None => tracing::debug!(%error, "HTTP connection closed"),
                }
            }
        };
        let supervised = Arc::clone(isolation).supervise(class, Box::pin(serving));
        tokio::spawn(async move { owner.slot.unless_closed(supervised).await });
        client.slot.pace_listener().await;
    }
}

/// Serves one client, over TLS if requested.
async fn serve_client(
    stream: TcpStream,
    client: &HttpClient,
    http_state: &Arc<HttpState>,
) -> Result<(), AcceptError> {
    let peer = client.peer;
    // There is no throttling during startup.
    let throttle = http_state.handlers.get().map(|handlers| &handlers.node_context.security.throttle);
    if let Some(throttle) = throttle {
        throttle.pause(peer).await;
    }
    let served = serve_http(stream, client, http_state).await;
    if let (Some(throttle), Ok(false) | Err(_)) = (throttle, &served) {
        throttle.record(peer);
    }
    served.map(drop)
}

/// Returns whether the client spoke HTTP.
async fn serve_http(
    stream: TcpStream,
    client: &HttpClient,
    http_state: &Arc<HttpState>,
) -> Result<bool, AcceptError> {
    match http_state.encryption.open(stream, HEADER_TIMEOUT).await? {
        AcceptedStream::Plain(stream) => Ok(serve_requests(stream, client, http_state).await),
        AcceptedStream::Encrypted(stream) => Ok(serve_requests(stream, client, http_state).await),
        AcceptedStream::NoTls(stream) => {
            respond_and_close(stream, &TLS_ALERT).await?;
            Err(AcceptError::Rejected(
                "a client attempted TLS, which is not enabled on this node; use http://".into(),
            ))
        }
        AcceptedStream::TlsMissing(stream) => {
            respond_and_close(stream, TLS_REQUIRED.as_bytes()).await?;
            let reason = "a client connected without TLS, which this node requires; use https://";
            Err(AcceptError::Rejected(reason.into()))
        }
    }
}

/// Serves requests until the client disconnects. Returns false on non-HTTP input.
async fn serve_requests(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    client: &HttpClient,
    http_state: &Arc<HttpState>,
) -> bool {
    let service = service_fn(|request| {
        let http_state = Arc::clone(http_state);
        async move {
            let handler = pin!(async {
                failpoints::hit(Failpoint::Http);
                respond(&http_state, request, client).await
            });
            // Unwind-safe because handlers are stateless.
            let handled = panics::contained_future(handler).await;
            Ok::<_, Infallible>(handled.unwrap_or_else(|id| {
                let message = format!("internal error; see {id} in the server log\n");
                text(StatusCode::INTERNAL_SERVER_ERROR, message).map(Either::Left)
            }))
        }
    });
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(HEADER_TIMEOUT).max_buf_size(HEADER_BYTES_MAX);
    // hyper stops reading while it has bytes of a later request, and would then miss a disconnect.
    let (mut received, writer) = tokio::io::split(stream);
    let (reader, mut read_ahead) = tokio::io::duplex(HEADER_BYTES_MAX);
    let disconnected = async {
        drop(tokio::io::copy(&mut received, &mut read_ahead).await);
        drop(read_ahead.shutdown().await);
        tokio::time::sleep(LINGER_TIMEOUT).await;
    };
    tokio::select! {
        biased;
        () = disconnected => true,
        () = client.revoked() => true,
        served = http.serve_connection(TokioIo::new(tokio::io::join(reader, writer)), service) => {
            served.err().is_none_or(|error| !error.is_parse())
        }
    }
}

async fn respond(
    http_state: &Arc<HttpState>,
    request: Request<Incoming>,
    client: &HttpClient,
) -> HttpResponse {
    let (route, parameter) = Route::resolve(request.method(), request.uri().path());
    let Some(handlers) = http_state.handlers.get() else {
        return match route {
            Route::Query(endpoint) => query::during_startup(&http_state.startup, endpoint, request.headers()),
            _ => during_startup(http_state, route).map(Either::Left),
        };
    };
    if let Route::Query(endpoint) = route {
        return Box::pin(query::respond(handlers, client, endpoint, &parameter, request)).await;
    }
    // These responses are not charged to a user, so only the slots bound their memory.
    if client.logged_in.lock().take().is_some() {
        client.slot.reacquire(HTTP_CONNECTIONS_MAX);
    }
    let peer = client.peer;
    let origin = RequestOrigin::new(&request, route, peer);
    let permission = match origin.check(handlers).await {
        Ok(permission) => permission,
        Err(rejection) => return rejection.map(Either::Left),
    };
    let response = match route {
        Route::Get(Some(route)) => get(http_state, handlers, route, &parameter, &request).await,
        Route::Get(None) => {
            let all =
                "/console/, /status, /metrics, /health/live, /health/ready, /fingerprints and /log/INDEX";
            text(StatusCode::NOT_FOUND, format!("valid endpoints: {all}\n"))
        }
        Route::Post(route @ Some(PostRoute::Archive | PostRoute::History))
            if handlers.audited.was_audited(permission.user(), peer, (route, &parameter)) =>
        {
            return admin::respond(handlers, (&origin, permission), route, &parameter, request).await;
        }
        Route::Post(route) => {
            let (user, message) = (permission.user().to_owned(), format!("POST {}", request.uri().path()));
            let audit = &handlers.node_context.security.audit;
            // A change continues after a disconnect, in which case no second audit record is written.
            audit.record(Event::Administration, Actor::new(&user, peer), &message);
            let response = admin::respond(handlers, (&origin, permission), route, &parameter, request).await;
            audit.record(
                Event::Administration,
                Actor::new(&user, peer),
                &format!("{message}: {}", response.status()),
            );
            return response;
        }
        Route::Query(_) | Route::OtherMethod => text(
            StatusCode::METHOD_NOT_ALLOWED,
            "method not allowed: use GET or HEAD for pages, and POST for queries and changes\n".into(),
        ),
    };
    response.map(Either::Left)
}

/// A starting node reports live, so that it is not killed, but not ready.
fn during_startup(http_state: &HttpState, route: Route) -> Response<Full<Bytes>> {
    match route {
        Route::Get(Some(GetRoute::Live)) => text(StatusCode::OK, "live\n".into()),
        Route::Get(Some(GetRoute::Metrics)) => {
            metrics_text(metrics::startup_page(&http_state.startup, http_state.exposition()))
        }
        _ => {
            let reason = format!("not ready: the node is starting: {}\n", http_state.startup.describe());
            text(StatusCode::SERVICE_UNAVAILABLE, reason)
        }
    }
}

async fn get(
    http_state: &Arc<HttpState>,
    handlers: &Handlers,
    route: GetRoute,
    parameter: &str,
    request: &Request<Incoming>,
) -> Response<Full<Bytes>> {
    let found = |page: Option<String>, reason: &str| {
        page.map_or_else(|| text(StatusCode::NOT_FOUND, reason.into()), json)
    };
    match route {
        GetRoute::Metrics => scrape(Arc::clone(http_state)).await,
        GetRoute::Live => match handlers.node_context.lifecycle.liveness_failure() {
            None => text(StatusCode::OK, "live\n".into()),
            Some(stall) => text(StatusCode::SERVICE_UNAVAILABLE, format!("stalled: {stall}\n")),
        },
        GetRoute::Ready => match status::not_ready_reason(handlers, database_name(request)).await {
            None => text(StatusCode::OK, "ready\n".into()),
            Some(reason) => text(StatusCode::SERVICE_UNAVAILABLE, format!("not ready: {reason}\n")),
        },
        GetRoute::Status => json(status::page(handlers)),
        GetRoute::Fingerprints => found(
            target_database(handlers, request).map(|database| status::fingerprints(handlers, &database)),
            NOT_SERVED,
        ),
        GetRoute::LogEntry => found(
            target_database(handlers, request).and_then(|database| status::trace(&database, parameter)),
            "no trace for that entry: request a recent index from the leader of its term\n",
        ),
        GetRoute::Probe(probe) => discovery::probe(handlers, probe, parameter).await,
        GetRoute::ClusterStatus => discovery::cluster_status(handlers, parameter).await,
        GetRoute::Root => console::serve_root(handlers, request),
        GetRoute::ConsoleRedirect => console::redirect(),
        GetRoute::Console => console::respond(handlers, request, parameter).await,
    }
}

/// Returns the value of `?database=`. Database names never need URL escaping.
fn database_name(request: &Request<Incoming>) -> Option<&str> {
    request.uri().query()?.split('&').find_map(|pair| pair.strip_prefix("database="))
}

/// Returns the database that a request names, or else the default one, if this node serves it.
fn target_database(handlers: &Handlers, request: &Request<Incoming>) -> Option<Arc<Database>> {
    let found = handlers.node_context.database(database_name(request).unwrap_or(DEFAULT_DATABASE));
    if let DatabaseLookup::Open(database) = found { Some(database) } else { None }
}

/// Returns the value of a header, which is empty if there is none.
fn header(headers: &HeaderMap, name: HeaderName) -> &str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

fn metrics_text(page: String) -> Response<Full<Bytes>> {
    let mut response = text(StatusCode::OK, page);
    let kind = HeaderValue::from_static(exposition::CONTENT_TYPE);
    response.headers_mut().insert(CONTENT_TYPE, kind);
    response
}

fn json(body: String) -> Response<Full<Bytes>> {
    let mut response = text(StatusCode::OK, body);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}

fn text(status: StatusCode, body: String) -> Response<Full<Bytes>> {
    let mut response = Response::new(Full::new(Bytes::from(body)));
    *response.status_mut() = status;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    response
}

/// Returns a JSON error response, including the leader if the request must be redirected.
fn error_response(code: StatusCode, reason: &str, leader: Option<&MemberStatus>) -> Response<Full<Bytes>> {
    let body = serde_json::json!({
        "error": reason,
        "leader": leader.map(|leader| leader.id),
        "http": leader.map(|leader| leader.address.http.as_str()),
    });
    let mut response = json(body.to_string());
    *response.status_mut() = code;
    response
}

/// Metrics are public and expensive with many databases, so scrapes are serialized, in a task that is exempt
/// from the client's scheduling.
async fn scrape(http_state: Arc<HttpState>) -> Response<Full<Bytes>> {
    static BUILDING: Semaphore = Semaphore::const_new(1);
    let building = async move {
        let (_permit, handlers) = (BUILDING.acquire().await, http_state.handlers.get()?);
        in_place(&Tokio, || panics::contained(|| metrics::page(handlers, http_state.exposition())).ok())
    };
    match scoped_task::run_on(&Handle::current(), building).await.flatten() {
        Some(page) => metrics_text(page),
        None => text(
            StatusCode::INTERNAL_SERVER_ERROR,
            "the metrics could not be built: see the node's log\n".into(),
        ),
    }
}
