//! Streams a read's rows from a pool thread to the client.
//!
//! Buffered rows are bounded in count and size. At the limit, the thread blocks and releases its pool slot,
//! so slow clients do not delay other reads. Dropping a [`Stream`] cancels its read.

use std::sync::Arc;

use futures_util::FutureExt;
use samyama_api::{codes, gql};
use samyama_exec::{Batch, CancelFlag, ErrorKind, ExecError};
use samyama_graph::View;
use samyama_memory::{Consumer, Reservation};
use samyama_replica::engine::{self, ReadDone, RunOn, Statement};
use samyama_replica::limits::THREAD_BYTES;
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, TryAcquireError, mpsc};

use crate::admit::databases::SessionDatabase;
use crate::limits::{STREAM_BATCHES_MAX, STREAM_BYTES_MAX, STREAMS_WAITING_MAX};
use crate::node::NodeContext;
use crate::shares::quota::{Permit, Quota};
use crate::shares::tenant::Tenant;

pub enum StreamItem {
    Rows(Batch, BufferPermit),
    End(ReadDone),
}

/// A batch's share of the stream buffer. Also counts it toward the node's unsent bytes.
pub struct BufferPermit {
    _permit: OwnedSemaphorePermit,
    pub unsent: Reservation,
}

/// The receiving end of a stream.
pub struct Stream {
    batches: mpsc::UnboundedReceiver<Result<StreamItem, ExecError>>,
    capacity: Arc<Semaphore>,
    cancel: CancelFlag,
    has_ended: bool,
}

impl Stream {
    /// Waits for a pool slot and starts a read there.
    pub async fn start(
        node_context: &Arc<NodeContext>,
        database: &Arc<SessionDatabase>,
        statement: Arc<Statement>,
        view: View,
    ) -> Result<Self, ExecError> {
        let shares = &node_context.shares;
        // A statement on a composite database waits for others, which need read threads themselves.
        let pool = if database.is_composite() { &shares.composites } else { &shares.read_threads };
        let slot =
            super::pull::with_deadline(statement.deadline, pool.acquire(&database.tenant).map(Ok)).await?;
        let (sender, batches) = mpsc::unbounded_channel();
        let capacity = Arc::new(Semaphore::new(STREAM_BYTES_MAX));
        let cancel = statement.cancel.clone();
        let mut producer = Producer {
            database: Arc::clone(database),
            waiting: Arc::clone(&shares.streams_waiting),
            pool: Arc::clone(pool),
            runtime: Handle::current(),
            batches: sender,
            capacity: Arc::clone(&capacity),
            slot: Some(slot),
            thread_memory: None,
            rejection: None,
        };
        tokio::task::spawn_blocking(move || {
            let result = engine::run_read(&statement, &view, RunOn::Pool, |batch| producer.send(batch));
            let result = producer.rejection.take().map_or(result, Err);
            // The reader may have been dropped.
            drop(producer.batches.send(result.map(StreamItem::End)));
        });
        Ok(Self { batches, capacity, cancel, has_ended: false })
    }

    pub async fn next(&mut self) -> Result<StreamItem, ExecError> {
        let next = self.batches.recv().await.unwrap_or_else(|| Err(pool_thread_exited()));
        self.has_ended = !matches!(next, Ok(StreamItem::Rows(..)));
        next
    }
}

impl Drop for Stream {
    fn drop(&mut self) {
        if !self.has_ended {
            // A thread that is not producing rows only checks this flag.
            self.cancel.raise();
        }
        self.capacity.close();
    }
}

/// The sending end of a stream.
struct Producer {
    database: Arc<SessionDatabase>,
    pool: Arc<Quota>,
    /// The quota of threads blocked on clients.
    waiting: Arc<Quota>,
    runtime: Handle,
    batches: mpsc::UnboundedSender<Result<StreamItem, ExecError>>,
    capacity: Arc<Semaphore>,
    /// This thread's pool slot. None while it waits for the client.
    slot: Option<Permit>,
    /// Reserved at the first wait, when the pool stops bounding the number of these threads.
    thread_memory: Option<Reservation>,
    /// An error from the stream itself, as opposed to its statement.
    rejection: Option<ExecError>,
}

impl Producer {
    /// Sends a batch, blocking while the buffer is full. Returns false if the statement must stop.
    fn send(&mut self, batch: Batch) -> bool {
        // The lower bound limits the number of batches. The upper bound lets an oversized batch through.
        let weight = batch.bytes.clamp(STREAM_BYTES_MAX / STREAM_BATCHES_MAX, STREAM_BYTES_MAX) as u32;
        let permit = match Arc::clone(&self.capacity).try_acquire_many_owned(weight) {
            Ok(permit) => permit,
            Err(TryAcquireError::Closed) => return false,
            Err(TryAcquireError::NoPermits) => match self.wait_for_capacity(weight) {
                Some(permit) => permit,
                None => return false,
            },
        };
        let Ok(unsent) = self
            .database
            .memory
            .reserve(Consumer::UnsentRows, batch.bytes)
            .map_err(|error| self.rejection = Some(error))
        else {
            return false;
        };
        let capacity = BufferPermit { _permit: permit, unsent };
        self.batches.send(Ok(StreamItem::Rows(batch, capacity))).is_ok()
    }

    /// Waits for buffer space. Returns None if the client disconnected or too many threads are already
    /// blocked.
    fn wait_for_capacity(&mut self, weight: u32) -> Option<OwnedSemaphorePermit> {
        let Some(_waiting) = self.waiting.try_acquire(&self.database.tenant, 1) else {
            self.rejection = Some(too_many_waiting(&self.database.tenant));
            return None;
        };
        if self.thread_memory.is_none() {
            let reserved = self.database.memory.reserve(Consumer::Query, THREAD_BYTES);
            self.thread_memory = Some(reserved.map_err(|error| self.rejection = Some(error)).ok()?);
        }
        self.slot = None;
        let permit = self.runtime.block_on(Arc::clone(&self.capacity).acquire_many_owned(weight)).ok()?;
        let slot = self.runtime.block_on(self.pool.acquire(&self.database.tenant));
        self.slot = Some(slot);
        Some(permit)
    }
}

fn too_many_waiting(tenant: &Tenant) -> ExecError {
    ExecError {
        kind: ErrorKind::Query,
        code: codes::NO_THREADS_AVAILABLE,
        gql_status: gql::LIMIT_REACHED,
        error_type: "",
        detail: "",
        message: format!(
            "Too many large results are open and are not being read; the limit of this node is \
             {STREAMS_WAITING_MAX}. Consume them, or close their sessions.{}",
            tenant.describe_shares().unwrap_or_default()
        ),
    }
}

fn pool_thread_exited() -> ExecError {
    ExecError {
        kind: ErrorKind::Internal,
        code: codes::EXECUTION_FAILED,
        gql_status: gql::INTERNAL_ERROR,
        error_type: "",
        detail: "",
        message: "the query thread exited unexpectedly; this is a bug, see the server log".into(),
    }
}
