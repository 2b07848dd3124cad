//! `POST /backup/DATABASE/GROUP` streams the local replica of a database (`docs/format/cluster_backup.md`).
//!
//! A running database is backed up after a read index, so the backup includes every write acknowledged before
//! the request. The Raft group in the path distinguishes databases that reuse a name.

use std::convert::Infallible;
use std::future::pending;
use std::io::{self, Write};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use http_body_util::Full;
use hyper::body::{Body, Frame};
use hyper::header::HeaderValue;
use hyper::{Response, StatusCode};
use samyama_base::clock::{microseconds, now_ns};
use samyama_base::panics;
use samyama_graph::View;
use samyama_raft::replicas::StoppedCopy;
use samyama_replica::history::Io;
use samyama_replica::state::ReplicaState;
use samyama_session::database::view_age::ViewAge;
use samyama_session::database::{Database, bookmark_prefix};
use samyama_session::node::{NodeContext, old_views};
use samyama_session::security::CATCH_UP_TIMEOUT;
use tokio::sync::{OwnedSemaphorePermit, mpsc};

use super::access::Permission;
use super::{Handlers, error_response};

/// The maximum number of concurrent downloads. Each holds a thread and a view or log tail.
pub const DOWNLOADS_MAX: usize = 4;
/// A client that reads nothing for this long is disconnected.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);
const CHUNK_BYTES_MAX: usize = 256 * 1024;
/// The response header for a stopped database: `term/node/index`, or empty if the log has no entries.
const LAST_ENTRY: &str = "x-samyama-last-entry";
/// The voters as of that entry, as a JSON list of lists.
const VOTERS: &str = "x-samyama-voters";
/// The response header for a running database, in microseconds since the Unix epoch.
const COMMIT_TIME: &str = "x-samyama-commit-time";

type ErrorResponse = Response<Full<Bytes>>;

enum DatabaseCopy {
    Running {
        view: View,
        /// The last commit time, since the Unix epoch.
        commit_us: u64,
        replica: Arc<ReplicaState>,
        age: ViewAge,
    },
    Stopped(StoppedCopy),
}

pub async fn respond(
    handlers: &Handlers,
    permission: Permission,
    database_id: &str,
) -> Result<Response<Download>, ErrorResponse> {
    let slot = slot(handlers)?;
    let downloads = DOWNLOADS_MAX - handlers.downloads.available_permits();
    let copy = find(&handlers.node_context, database_id, downloads).await?;
    let headers = copy.headers();
    let evicted = match &copy {
        DatabaseCopy::Running { replica, age, .. } => {
            old_views::evicted(Arc::clone(&handlers.node_context), Arc::clone(replica), *age).boxed()
        }
        DatabaseCopy::Stopped(_) => pending().boxed(),
    };
    let mut response = send(move |out| copy.write(out), slot, permission, database_id, evicted);
    for (name, value) in headers {
        let value = HeaderValue::try_from(value).map_err(|error| unavailable(&error.to_string()))?;
        response.headers_mut().insert(name, value);
    }
    Ok(response)
}

pub(super) fn slot(handlers: &Handlers) -> Result<OwnedSemaphorePermit, ErrorResponse> {
    Arc::clone(&handlers.downloads)
        .try_acquire_owned()
        .map_err(|_| unavailable("too many backups are in progress on this node"))
}

/// Streams the output of `write` in the background while the user remains authorized, until `aborted` completes.
pub(super) fn send(
    write: impl FnOnce(&mut Output) -> io::Result<()> + Send + 'static,
    slot: OwnedSemaphorePermit,
    permission: Permission,
    database_id: &str,
    aborted: impl Future<Output = ()> + Send + 'static,
) -> Response<Download> {
    let ((encoder, mut encoded), (sender, chunks)) = (mpsc::channel(2), mpsc::channel(2));
    let database_id = database_id.to_owned();
    tokio::task::spawn_blocking(move || {
        // Unwind-safe because the replica is only read. The client sees a truncated stream.
        let written = panics::contained(|| {
            let mut out = Output::with_capacity(CHUNK_BYTES_MAX, ChunkWriter(encoder));
            write(&mut out)?;
            out.flush()
        });
        if let Ok(Err(error)) = written.as_ref().map(Result::as_ref)
            && error.kind() != io::ErrorKind::BrokenPipe
        {
            tracing::error!(database = database_id, %error, "could not read the replica for a backup");
        }
        drop(slot);
    });
    let forward = async move {
        while let Some(chunk) = encoded.recv().await
            && permission.check().is_ok()
            && sender.send_timeout(chunk, STALL_TIMEOUT).await.is_ok()
        {}
    };
    tokio::spawn(async move {
        tokio::select! {
            () = forward => {}
            () = aborted => {}
        }
    });
    Response::new(Download(chunks))
}

/// The `downloads` in progress, including this one, share the free memory.
async fn find(
    node_context: &NodeContext,
    database_id: &str,
    downloads: usize,
) -> Result<DatabaseCopy, ErrorResponse> {
    if !node_context.system().catch_up(CATCH_UP_TIMEOUT).await {
        return Err(unavailable("this node cannot reach the leader of `system`"));
    }
    if let Some(database) =
        node_context.databases().into_iter().find(|database| *database.bookmark_prefix == *database_id)
    {
        return newest_view(node_context, &database).await;
    }
    let catalog = node_context.catalog();
    let record = catalog
        .standard_databases()
        .find(|record| *bookmark_prefix(&record.desired.name, record.group) == *database_id);
    let record = record.ok_or_else(|| error_response(StatusCode::GONE, "there is no such database", None))?;
    let bytes_max = node_context.memory.headroom().max(0).cast_unsigned() / 4 * 3 / downloads as u64;
    let copy = match node_context.replicas() {
        Some(replicas) => replicas.stopped_copy(record.group, bytes_max).await,
        None => Ok(None),
    };
    let copy = copy.map_err(|error| unavailable(&error.to_string()))?;
    copy.map(DatabaseCopy::Stopped)
        .ok_or_else(|| error_response(StatusCode::NOT_FOUND, "this node has no replica", None))
}

async fn newest_view(node_context: &NodeContext, database: &Database) -> Result<DatabaseCopy, ErrorResponse> {
    let index = database.read_index().await.map_err(|error| unavailable(&error.to_string()))?;
    let (age, published) = (ViewAge::now(&database.replica), database.published());
    if let Some(reason) = node_context.quarantined(database.group) {
        return Err(unavailable(&format!("its replica is quarantined, because {reason}")));
    }
    if published.is_closed || published.index < published.readable_index(index) {
        return Err(unavailable("its replica is being closed, or is catching up"));
    }
    let position =
        database.replica.history.position(published.view.transaction_number(), Io::Forbidden).ok().flatten();
    // If the history has evicted the transaction, the current time is the only known upper bound on its
    // commit time.
    let commit_us = position.map_or_else(|| microseconds(now_ns()), |last| last.commit_us);
    let (view, replica) = (published.view.clone(), Arc::clone(&database.replica));
    Ok(DatabaseCopy::Running { view, commit_us, replica, age })
}

pub(super) fn unavailable(reason: &str) -> ErrorResponse {
    error_response(StatusCode::SERVICE_UNAVAILABLE, reason, None)
}

impl DatabaseCopy {
    fn headers(&self) -> Vec<(&'static str, String)> {
        match self {
            Self::Running { commit_us, .. } => vec![(COMMIT_TIME, commit_us.to_string())],
            Self::Stopped(StoppedCopy { last, voters, .. }) => {
                let last = last.map(|id| format!("{}/{}/{}", id.leader.term, id.leader.node, id.index));
                vec![(LAST_ENTRY, last.unwrap_or_default()), (VOTERS, serde_json::json!(voters).to_string())]
            }
        }
    }

    fn write(&self, out: &mut Output) -> io::Result<()> {
        match self {
            Self::Running { view, .. } => samyama_graph::write_snapshot(view, out)?,
            Self::Stopped(copy) => copy.write(out)?,
        }
        Ok(())
    }
}

type Output = io::BufWriter<ChunkWriter>;

/// Forwards bytes from a blocking thread.
pub(super) struct ChunkWriter(mpsc::Sender<Bytes>);

impl Write for ChunkWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let chunk = &bytes[..bytes.len().min(CHUNK_BYTES_MAX)];
        self.0.blocking_send(Bytes::copy_from_slice(chunk)).map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(chunk.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The response body. It also ends on error, so the client must verify that the backup is complete.
pub struct Download(mpsc::Receiver<Bytes>);

impl Body for Download {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        self.0.poll_recv(context).map(|chunk| chunk.map(|chunk| Ok(Frame::data(chunk))))
    }
}
