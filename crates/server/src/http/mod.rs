//! The HTTP server of a node. It answers GET for `/metrics`, `/health/live`, `/health/ready`, `/status`,
//! `/fingerprints`, `/log/INDEX` and the console (`console.rs`), and POST for what operators may do (`admin.rs`).
//! `access.rs` decides who may ask for what. It has no state of its own.

mod access;
mod admin;
mod console;
mod members;
mod metrics;
mod seed;
mod starting;
mod status;
pub mod usage;

use std::collections::VecDeque;
use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::pin::pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::{TokioIo, TokioTimer};
use samyama_bolt::handshake::TLS_ALERT;
use samyama_raft::failpoints::{self, Place};
use samyama_raft::network::Acceptor;
use samyama_raft::{MemberStatus, Repeated, panics};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::AbortHandle;

use self::access::Asked;
use crate::encryption::{Encryption, Opened, Unopened, end_with};
use crate::process::Process;
use crate::security::Event;
use crate::starting::Starting;
use crate::statements::StatementMetrics;

/// The largest number of HTTP connections at a time. A further one takes the place of the oldest, so that a
/// health probe always gets through. What a request has begun goes on without its connection.
const CONNECTIONS_MAX: usize = 64;

/// A connection that sends no request for this long is closed.
const HEAD_TIMEOUT: Duration = Duration::from_secs(5);

/// The answer to a client that does not begin TLS, if this node requires it.
const TLS_REQUIRED: &str = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\n\
    Content-Length: 43\r\nConnection: close\r\n\r\nThis port requires TLS: ask with https://.\n";

/// What the pages need.
pub struct Pages {
    pub process: Arc<Process>,
    pub statements: Arc<StatementMetrics>,
    pub encryption: Arc<Encryption>,
    /// The directory with the files of the console. None if there is none.
    pub console: Option<PathBuf>,
}

/// What HTTP shows: first how the node starts, then its pages.
pub struct Front {
    pub starting: Starting,
    pub encryption: Arc<Encryption>,
    pages: OnceLock<Pages>,
}

impl Front {
    pub fn new(starting: Starting, encryption: Arc<Encryption>) -> Self {
        Self { starting, encryption, pages: OnceLock::new() }
    }

    /// Shows the pages from now on, because the node has started.
    pub fn open(&self, pages: Pages) {
        // A node starts once.
        drop(self.pages.set(pages));
    }
}

/// Serves requests until the runtime ends.
pub async fn serve(listener: TcpListener, front: Arc<Front>) {
    let acceptor = Acceptor::new(listener, "an HTTP connection");
    let refusals = Arc::new(Repeated::default());
    let mut open: VecDeque<AbortHandle> = VecDeque::new();
    loop {
        let stream = acceptor.next().await;
        open.retain(|connection| !connection.is_finished());
        if open.len() >= CONNECTIONS_MAX
            && let Some(oldest) = open.pop_front()
        {
            oldest.abort();
        }
        let (front, refusals) = (Arc::clone(&front), Arc::clone(&refusals));
        let serving = async move {
            if let Err(error) = serve_client(stream, &front).await {
                let unsaid = matches!(error, Unopened::Refused(_)).then(|| refusals.due()).flatten();
                match unsaid {
                    Some(unsaid) => tracing::info!(unsaid, %error, "an HTTP connection was ended"),
                    None => tracing::debug!(%error, "an HTTP connection was ended"),
                }
            }
        };
        open.push_back(tokio::spawn(serving).abort_handle());
    }
}

/// Does what an operator asks for, and writes it into the audit log.
async fn administer(
    pages: &Pages,
    request: Request<Incoming>,
    user: &str,
    peer: Option<SocketAddr>,
) -> Response<Full<Bytes>> {
    let path = request.uri().path().to_owned();
    let response = admin::answer(pages, request).await;
    let what = format!("POST {path}: {}", response.status());
    pages.process.security.audit.note(Event::Administration, user, peer, &what);
    response
}

/// Answers the requests of one client, inside TLS if the client begins it.
async fn serve_client(stream: TcpStream, front: &Arc<Front>) -> Result<(), Unopened> {
    let peer = stream.peer_addr().ok();
    // While the node starts, nobody is slowed.
    let strangers = front.pages.get().map(|pages| &pages.process.security.strangers);
    if let Some(strangers) = strangers {
        strangers.pause(peer).await;
    }
    let served = converse(stream, peer, front).await;
    if let (Some(strangers), Ok(false) | Err(_)) = (strangers, &served) {
        strangers.note(peer);
    }
    served.map(drop)
}

/// Returns whether the client has spoken HTTP.
async fn converse(stream: TcpStream, peer: Option<SocketAddr>, front: &Arc<Front>) -> Result<bool, Unopened> {
    match front.encryption.open(stream, HEAD_TIMEOUT).await? {
        Opened::Plain(stream) => Ok(serve_requests(stream, peer, front).await),
        Opened::Encrypted(stream) => Ok(serve_requests(stream, peer, front).await),
        Opened::NoTls(stream) => {
            end_with(stream, &TLS_ALERT).await?;
            Err(Unopened::Refused("a client began TLS, and this node has none; use http://".into()))
        }
        Opened::TlsMissing(stream) => {
            end_with(stream, TLS_REQUIRED.as_bytes()).await?;
            let why = "a client came without TLS, which this node requires; use https://";
            Err(Unopened::Refused(why.into()))
        }
    }
}

/// Answers requests until the client leaves. Returns false if it has sent something that is not HTTP.
async fn serve_requests(
    stream: impl AsyncRead + AsyncWrite + Unpin,
    peer: Option<SocketAddr>,
    front: &Arc<Front>,
) -> bool {
    let service = service_fn(|request| {
        let front = Arc::clone(front);
        async move {
            let answering = pin!(async {
                failpoints::pass(Place::Http);
                let Some(pages) = front.pages.get() else {
                    return starting::answer(&front.starting, request.method(), request.uri().path());
                };
                let asked = Asked::of(&request, peer);
                match asked.check(pages).await {
                    Ok(user) if request.method() == Method::POST => {
                        administer(pages, request, &user, peer).await
                    }
                    Ok(_) => answer(pages, &request).await,
                    Err(refusal) => refusal,
                }
            });
            // A panic can be contained here, because a page has no state of its own.
            let answered = panics::contained_future(answering).await;
            Ok::<_, Infallible>(answered.unwrap_or_else(|id| {
                let what = format!("a bug of Samyama: the node's log says more under {id}\n");
                text(StatusCode::INTERNAL_SERVER_ERROR, what)
            }))
        }
    });
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT);
    let served = http.serve_connection(TokioIo::new(stream), service).await;
    served.err().is_none_or(|error| !error.is_parse())
}

async fn answer(pages: &Pages, request: &Request<Incoming>) -> Response<Full<Bytes>> {
    if request.method() != Method::GET && request.method() != Method::HEAD {
        return text(StatusCode::METHOD_NOT_ALLOWED, "GET, HEAD and POST are answered here\n".into());
    }
    // The names of databases have no characters that a URL would have to escape.
    let database = request
        .uri()
        .query()
        .and_then(|query| query.split('&').find_map(|one| one.strip_prefix("database=")));
    match request.uri().path() {
        "/metrics" => metrics_text(metrics::page(pages)),
        "/health/live" => text(StatusCode::OK, "live\n".into()),
        "/health/ready" => match status::not_ready(pages, database).await {
            None => text(StatusCode::OK, "ready\n".into()),
            Some(why) => text(StatusCode::SERVICE_UNAVAILABLE, format!("not ready: {why}\n")),
        },
        "/status" => json(status::page(pages)),
        "/fingerprints" => match status::fingerprints(pages, database) {
            Some(page) => json(page),
            None => text(StatusCode::NOT_FOUND, "this node does not serve that database\n".into()),
        },
        path if path.starts_with("/log/") => match status::journey(pages, &path["/log/".len()..]) {
            Some(page) => json(page),
            None => text(
                StatusCode::NOT_FOUND,
                "this node knows nothing of that entry: ask the leader of its term, for a recent index\n".into(),
            ),
        },
        "/" => console::entrance(request),
        "/console" => console::redirect(),
        path => match path.strip_prefix(console::PATH) {
            Some(name) => console::answer(pages, request, name).await,
            None => text(
                StatusCode::NOT_FOUND,
                "there are /console/, /status, /metrics, /health/live, /health/ready, /fingerprints and /log/INDEX\n".into(),
            ),
        },
    }
}

fn metrics_text(page: String) -> Response<Full<Bytes>> {
    let mut response = text(StatusCode::OK, page);
    let kind = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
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

/// Returns a refusal as JSON. It names the leader if the request has to be sent there.
fn refused(code: StatusCode, why: &str, leader: Option<&MemberStatus>) -> Response<Full<Bytes>> {
    let body = serde_json::json!({
        "error": why,
        "leader": leader.map(|leader| leader.id),
        "http": leader.map(|leader| leader.address.http.as_str()),
    });
    let mut response = json(body.to_string());
    *response.status_mut() = code;
    response
}
