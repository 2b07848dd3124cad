//! The table of all HTTP routes, and the privilege that each requires.

use std::sync::LazyLock;

use hyper::Method;
use matchit::Router;
use samyama_graph::Action;

/// What GET and HEAD can ask for.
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
}

/// What POST can ask for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PostRoute {
    TransferLeadership,
    Members,
    Seed,
    Backup,
    Archive,
    History,
    Rebuild,
    Failpoint,
}

/// A route. None stands for a path that the method does not have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    Get(Option<GetRoute>),
    Post(Option<PostRoute>),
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

fn find<T: Copy>(router: &Router<T>, path: &str, wrap: fn(Option<T>) -> Route) -> (Route, String) {
    match router.at(path) {
        Ok(found) => (wrap(Some(*found.value)), found.params.iter().map(|(_, value)| value).collect()),
        Err(_) => (wrap(None), String::new()),
    }
}

impl Route {
    /// Returns the route of a request, and the variable part of its path, which may be empty.
    pub fn of(method: &Method, path: &str) -> (Self, String) {
        match *method {
            Method::GET | Method::HEAD => find(&GET, path, Self::Get),
            Method::POST => find(&POST, path, Self::Post),
            _ => (Self::OtherMethod, String::new()),
        }
    }

    /// Returns the action for which a user needs the privilege, or None if no user is needed. The users of the console log on
    /// over Bolt.
    pub fn action(self) -> Option<Action> {
        use GetRoute::{Console, ConsoleRedirect, Live, Metrics, Ready, Root};
        match self {
            Self::Get(Some(Root | ConsoleRedirect | Console | Metrics | Live | Ready))
            | Self::OtherMethod => None,
            Self::Get(_) => Some(Action::ShowServer),
            Self::Post(Some(PostRoute::Backup | PostRoute::Archive | PostRoute::History)) => {
                Some(Action::Backup)
            }
            Self::Post(_) => Some(Action::ServerManagement),
        }
    }
}
