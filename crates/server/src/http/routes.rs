//! The table of all HTTP routes, and the privilege that each requires.

use std::sync::LazyLock;

use hyper::Method;
use matchit::Router;
use samyama_graph::Action;

/// The GET and HEAD routes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GetRoute {
    Root,
    ConsoleRedirect,
    Console,
    Metrics,
    Live,
    Ready,
    Status,
    Fingerprints,
    LogEntry,
    Probe(Probe),
    ClusterStatus,
}

/// A load balancer probe for the local replica of a database.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Probe {
    Available,
    Writable,
    ReadOnly,
}

/// Neo4j's two APIs for Cypher over HTTP. The transactional one is older.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Api {
    Query,
    Transactional,
}

/// What a request does to its transaction, besides running statements.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionStep {
    AutoCommit,
    Begin,
    Continue,
    Commit,
    Rollback,
}

impl TransactionStep {
    pub fn begins(self) -> bool {
        matches!(self, Self::AutoCommit | Self::Begin)
    }
}

/// A route for Cypher.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Endpoint {
    pub api: Api,
    pub step: TransactionStep,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PostRoute {
    TransferLeadership,
    Members,
    Seed,
    Backup,
    Archive,
    History,
    Rebuild,
    Scrub,
    Finalize,
    Failpoint,
}

/// A route. None means that the path does not exist for that method.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    Get(Option<GetRoute>),
    Post(Option<PostRoute>),
    Query(Endpoint),
    OtherMethod,
}

static GET: LazyLock<Router<GetRoute>> = LazyLock::new(|| {
    router(&[
        ("/", GetRoute::Root),
        ("/console", GetRoute::ConsoleRedirect),
        ("/console/", GetRoute::Console),
        ("/console/{*file}", GetRoute::Console),
        ("/metrics", GetRoute::Metrics),
        ("/health/live", GetRoute::Live),
        ("/health/ready", GetRoute::Ready),
        ("/status", GetRoute::Status),
        ("/fingerprints", GetRoute::Fingerprints),
        ("/log/{index}", GetRoute::LogEntry),
        ("/db/{database}/cluster/available", GetRoute::Probe(Probe::Available)),
        ("/db/{database}/cluster/writable", GetRoute::Probe(Probe::Writable)),
        ("/db/{database}/cluster/read-only", GetRoute::Probe(Probe::ReadOnly)),
        ("/db/{database}/cluster/status", GetRoute::ClusterStatus),
    ])
});

/// The routes for Cypher, with POST. DELETE on a transaction rolls it back.
static QUERIES: LazyLock<Router<Endpoint>> = LazyLock::new(|| {
    use TransactionStep::{AutoCommit, Begin, Commit, Continue};
    let query = |step| Endpoint { api: Api::Query, step };
    let transactional = |step| Endpoint { api: Api::Transactional, step };
    router(&[
        ("/db/{database}/query/v2", query(AutoCommit)),
        ("/db/{database}/query/v2/tx", query(Begin)),
        ("/db/{database}/query/v2/tx/{id}", query(Continue)),
        ("/db/{database}/query/v2/tx/{id}/commit", query(Commit)),
        ("/db/{database}/tx/commit", transactional(AutoCommit)),
        ("/db/{database}/tx", transactional(Begin)),
        ("/db/{database}/tx/{id}", transactional(Continue)),
        ("/db/{database}/tx/{id}/commit", transactional(Commit)),
    ])
});

static POST: LazyLock<Router<PostRoute>> = LazyLock::new(|| {
    router(&[
        ("/leadership/transfer", PostRoute::TransferLeadership),
        ("/leadership/transfer/", PostRoute::TransferLeadership),
        ("/leadership/transfer/{id}", PostRoute::TransferLeadership),
        ("/members/{step}", PostRoute::Members),
        ("/seed", PostRoute::Seed),
        ("/backup/{*database}", PostRoute::Backup),
        ("/archive", PostRoute::Archive),
        ("/history/{*database}", PostRoute::History),
        ("/rebuild/{database}", PostRoute::Rebuild),
        ("/scrub", PostRoute::Scrub),
        ("/upgrade/finalize", PostRoute::Finalize),
        ("/failpoints/{name}", PostRoute::Failpoint),
    ])
});

fn router<T: Copy>(routes: &[(&str, T)]) -> Router<T> {
    let mut router = Router::new();
    for (pattern, route) in routes {
        assert!(router.insert(*pattern, *route).is_ok(), "{pattern} conflicts with another route");
    }
    router
}

/// Returns the matching route and its path parameters, joined by slashes.
fn find<T: Copy>(router: &Router<T>, path: &str) -> (Option<T>, String) {
    match router.at(path) {
        Ok(found) => {
            (Some(*found.value), found.params.iter().map(|(_, value)| value).collect::<Vec<_>>().join("/"))
        }
        Err(_) => (None, String::new()),
    }
}

impl Route {
    /// Returns a request's route and its path parameters, which may be empty.
    pub fn resolve(method: &Method, path: &str) -> (Self, String) {
        match (method, find(&QUERIES, path.trim_end_matches('/'))) {
            (&Method::POST, (Some(endpoint), parameter)) => (Self::Query(endpoint), parameter),
            (&Method::DELETE, (Some(Endpoint { api, step: TransactionStep::Continue }), parameter)) => {
                (Self::Query(Endpoint { api, step: TransactionStep::Rollback }), parameter)
            }
            (&Method::GET | &Method::HEAD, (None, _)) => {
                let (route, parameter) = find(&GET, path);
                (Self::Get(route), parameter)
            }
            (&Method::POST, (None, _)) => {
                let (route, parameter) = find(&POST, path);
                (Self::Post(route), parameter)
            }
            _ => (Self::OtherMethod, String::new()),
        }
    }

    /// Returns the required privilege, or None for a public route. Console users log in over Bolt, and
    /// queries log in to their own session.
    pub fn action(self) -> Option<Action> {
        use GetRoute::{Console, ConsoleRedirect, Live, Metrics, Probe, Ready, Root};
        match self {
            Self::Get(Some(Root | ConsoleRedirect | Console | Metrics | Live | Ready | Probe(_)))
            | Self::Query(_)
            | Self::OtherMethod => None,
            Self::Get(_) => Some(Action::ShowServer),
            Self::Post(Some(PostRoute::Backup | PostRoute::Archive | PostRoute::History)) => {
                Some(Action::Backup)
            }
            Self::Post(_) => Some(Action::ServerManagement),
        }
    }
}
