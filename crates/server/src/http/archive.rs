//! The endpoints used by `samyama archive` (`docs/format/archive.md`).
//!
//! Neither request needs a read index, so an idle group stays idle: whatever a member has applied is committed. Databases are named
//! as in `backup.rs`.

use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::{Response, StatusCode};
use parking_lot::Mutex;
use samyama_base::clock::{microseconds, now_ns};
use samyama_graph::Value;
use samyama_replica::history::log_file;
use samyama_session::controller::run_command;
use samyama_session::node::NodeContext;
use samyama_session::node::archive_sources::ArchiveSource;
use serde::Deserialize;
use serde_json::json;

use super::access::{Permission, RequestOrigin};
use super::backup::{self, Download};
use super::routes::PostRoute;
use super::{HEADER_TIMEOUT, Handlers, error_response, json};

const BODY_BYTES_MAX: usize = 1 << 20;
const ID_BYTES_MAX: usize = 64;
/// A response ends with the segment that reaches this size.
const LOG_FILE_BYTES_TARGET: usize = 8 << 20;
/// The archiver polls every second, so identical requests are audited once per interval.
const AUDIT_INTERVAL: Duration = Duration::from_secs(600);
const AUDITED_MAX: usize = 4_096;

/// The user, the address, and the route with its database.
type RequestKey = (String, Option<IpAddr>, Option<PostRoute>, String);

/// When each request was last audited.
#[derive(Default)]
pub struct AuditedRequests(Mutex<HashMap<RequestKey, Instant>>);

impl AuditedRequests {
    /// If this returns false, the caller has to audit the request.
    pub(super) fn was_audited(
        &self,
        user: &str,
        peer: Option<SocketAddr>,
        (route, parameter): (Option<PostRoute>, &str),
    ) -> bool {
        let database = parameter.rsplit_once('/').map_or("", |(database, _)| database);
        let key = (user.to_owned(), peer.map(|peer| peer.ip()), route, format!("{database:.80}"));
        let mut audited = self.0.lock();
        if audited.get(&key).is_some_and(|at| at.elapsed() < AUDIT_INTERVAL) {
            return true;
        }
        if audited.len() >= AUDITED_MAX {
            audited.clear();
        }
        audited.insert(key, Instant::now());
        false
    }
}

/// Returns the histories of healthy local replicas, by database name.
fn archive_sources(handlers: &Handlers) -> BTreeMap<Arc<str>, ArchiveSource> {
    let node_context = &handlers.node_context;
    let open = node_context
        .databases()
        .into_iter()
        .filter(|database| !database.is_composite())
        .map(|database| ArchiveSource::new(&database));
    // A reopened database comes later and overrides its closed history.
    let all = node_context.closed_histories.archive_sources().into_iter().chain(open);
    all.filter(|candidate| node_context.quarantined(candidate.group).is_none())
        .map(|source| (Arc::clone(&source.name), source))
        .collect()
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ArchiverReport {
    /// The id of the archive. None only asks for the response.
    archive: Option<String>,
    register: Option<Registration>,
    /// The last archived transaction, the age of the last verified restore point, and the number of new
    /// verification failures.
    databases: BTreeMap<String, (u64, Option<u64>, u64)>,
}

/// A request to register the archive.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Registration {
    /// The id of the archive that is registered now, if any.
    replaces: Option<String>,
}

/// Ignores all archives but one, because another must not release the history that this one lacks.
async fn accept_report(node_context: &Arc<NodeContext>, report: ArchiverReport) {
    let Some(archive) = report.archive else { return };
    let registered = node_context.catalog().archive.clone();
    let is_registered = registered.as_deref() == Some(&*archive);
    // A restored cluster may have the id of its predecessor, whose archiver must not register by accident.
    if !is_registered
        && report.register.is_none_or(|request| request.replaces.as_deref() != registered.as_deref())
    {
        return;
    }
    for database in node_context.databases() {
        if let Some((number, verified_age_ms, failures)) = report.databases.get(&*database.bookmark_prefix) {
            database.replica.history.set_archived(*number);
            database.archived.failures.fetch_add(*failures, Ordering::Relaxed);
            verified_age_ms
                .inspect(|age_ms| database.archived.record_verified(Duration::from_millis(*age_ms)));
        }
    }
    if !is_registered && node_context.system().raft.current_leader() == Some(node_context.settings.node) {
        let arguments = vec![archive.into(), registered.map_or(Value::Null, Value::String)];
        // The next report retries a failure.
        if let Err(reason) = run_command(node_context, "admin.registerArchive", arguments).await {
            tracing::debug!("could not register the archive yet: {reason}");
        }
    }
}

/// Takes an [`ArchiverReport`], and responds with the range of each history.
pub async fn exchange(handlers: &Handlers, origin: &RequestOrigin, body: Incoming) -> Response<Full<Bytes>> {
    let body = tokio::time::timeout(HEADER_TIMEOUT, Limited::new(body, BODY_BYTES_MAX).collect()).await;
    if let Err(rejection) = origin.check(handlers).await {
        return rejection;
    }
    let report =
        body.ok().and_then(Result::ok).map(|body| serde_json::from_slice::<ArchiverReport>(&body.to_bytes()));
    let is_valid =
        |report: &ArchiverReport| report.archive.as_ref().is_none_or(|id| id.len() <= ID_BYTES_MAX);
    let Some(report) = report.and_then(Result::ok).filter(is_valid) else {
        return error_response(
            StatusCode::BAD_REQUEST,
            "the body must be a JSON object with the id of the `archive`, and for each of the \
             `databases` a transaction number, an age and a count",
            None,
        );
    };
    accept_report(&handlers.node_context, report).await;
    let describe = |ArchiveSource { name, history, complete_us, is_closed, .. }| {
        let (base, last) = (history.base().number, history.last());
        let (check, diverged) = (last.fingerprint as u32, history.anomalies().last_diverged);
        (
            name.to_string(),
            json!({
                "base": base,
                "last": last.number,
                "check": check,
                "diverged": diverged,
                "complete_us": complete_us,
                "is_closed": is_closed,
            }),
        )
    };
    let (now_us, cluster) = (microseconds(now_ns()), &handlers.node_context.system().uuid);
    let databases: BTreeMap<_, _> = archive_sources(handlers).into_values().map(describe).collect();
    let corrections = handlers.node_context.clock_corrections().into_iter();
    let corrections: Vec<_> =
        corrections.map(|period| (period.from_us, period.until_us, period.offset_us)).collect();
    let archive = handlers.node_context.catalog().archive.clone();
    let response = json!({
        "cluster": cluster,
        "cluster_version": handlers.node_context.version().active(),
        "archive": archive.as_deref(),
        "now_us": now_us,
        "corrections": corrections,
        "databases": databases,
    });
    json(response.to_string())
}

/// Sends the transactions after a number.
pub async fn history(
    handlers: &Handlers,
    permission: Permission,
    parameter: &str,
) -> Result<Response<Download>, Response<Full<Bytes>>> {
    let requested =
        parameter.rsplit_once('/').and_then(|(database_id, after)| Some((database_id, after.parse().ok()?)));
    let (database_id, after) = requested.ok_or_else(|| {
        error_response(StatusCode::BAD_REQUEST, "the path must end with a transaction number", None)
    })?;
    let (source, slot) = (archive_sources(handlers).remove(database_id), backup::slot(handlers)?);
    let read =
        move || source.map_or(Ok(None), |source| source.history.segments_after(after, LOG_FILE_BYTES_TARGET));
    let segments =
        tokio::task::spawn_blocking(read).await.map_err(|error| backup::unavailable(&error.to_string()))?;
    let segments = segments.map_err(|error| backup::unavailable(&error.message))?;
    let segments = segments.ok_or_else(|| {
        error_response(StatusCode::NOT_FOUND, "this node does not retain the next transaction", None)
    })?;
    Ok(backup::send(
        move |out| log_file::write(&segments, out),
        slot,
        permission,
        database_id,
        std::future::pending(),
    ))
}
