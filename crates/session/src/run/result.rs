//! Sends a result's rows to the client: buffered rows first, then streamed ones.

use std::collections::VecDeque;
use std::sync::Arc;

use samyama_api::{OutputMemory, RecordSink};
use samyama_base::ticks::TimeSlice;
use samyama_bolt::Dialect;
use samyama_bolt::packstream::write_record;
use samyama_exec::{Batch, ExecError};
use samyama_graph::entity_records::{Entities, NoEntities};
use samyama_graph::{Value, View};
use samyama_memory::Reservation;
use samyama_replica::engine::{self, RunOn, Statement};
use samyama_replica::entities::GraphEntities;
use samyama_replica::host::{Tokio, in_place};
use samyama_replica::limits::INLINE_READ_BUDGET;
use samyama_replica::stored_results::StoredEntities;

use super::stream::{BufferPermit, Stream, StreamItem};
use crate::admit::databases::SessionDatabase;
use crate::database::Database;
use crate::forward::RecordDigest;
use crate::limits::{INLINE_BATCH_BYTES_MAX, INLINE_READ_ROWS_MAX};
use crate::node::NodeContext;

pub struct Rows {
    ready: VecDeque<Batch>,
    /// The number of rows of the first batch that were already sent.
    skip: usize,
    /// Produces the rows after the `ready` ones. None if there are no more.
    stream: Option<Stream>,
    /// The stream buffer permit for the current batch.
    capacity: Option<BufferPermit>,
    /// The memory of the rows that [`Rows::gather`] has waited for.
    gathered: Vec<Reservation>,
    /// The reservation for a large, initially buffered result.
    pub reserved: Option<Reservation>,
    /// The error that follows the `ready` rows, if any.
    failure: Option<ExecError>,
    /// See [`Statement::must_finish`].
    must_finish: bool,
    /// Whether this is a replayed result whose rows are unavailable.
    pub is_unavailable: bool,
    /// The number of rows that the client has received from another member. They are not resent.
    pub sent_before: u64,
    source: EntitySource,
    pub profile: Option<Value>,
    /// Whether the result is known to have at least one row.
    pub has_rows: bool,
}

/// Where a result's nodes and relationships are resolved: the statement's view or a stored result.
enum EntitySource {
    /// There are no nodes or relationships among the rows.
    Empty,
    Graph {
        view: View,
        uuid: Arc<str>,
    },
    Stored(StoredEntities),
}

impl EntitySource {
    fn with<T>(&self, work: impl FnOnce(&dyn Entities) -> T) -> T {
        match self {
            EntitySource::Empty => work(&NoEntities),
            EntitySource::Graph { view, uuid } => work(&GraphEntities { graph: view, uuid }),
            EntitySource::Stored(stored_entities) => work(stored_entities),
        }
    }
}

impl Rows {
    pub fn buffered(batches: Vec<Batch>, view: View, uuid: Arc<str>) -> Self {
        Self::with_source(batches.into(), EntitySource::Graph { view, uuid })
    }

    /// Creates a result from stored rows. `rows` is None if they cannot be replayed.
    pub fn from_stored(rows: Option<Batch>, stored_entities: StoredEntities) -> Self {
        let is_unavailable = rows.is_none();
        Self {
            is_unavailable,
            ..Self::with_source(rows.into_iter().collect(), EntitySource::Stored(stored_entities))
        }
    }

    fn with_source(ready: VecDeque<Batch>, source: EntitySource) -> Self {
        Self {
            ready,
            skip: 0,
            stream: None,
            capacity: None,
            gathered: Vec::new(),
            reserved: None,
            failure: None,
            must_finish: false,
            is_unavailable: false,
            sent_before: 0,
            source,
            profile: None,
            has_rows: false,
        }
    }

    /// Skips the rows already sent to the client. Returns false if they differ. Only valid without a stream.
    pub fn skip(&mut self, delivered: RecordDigest, dialect: Dialect, mut memory: OutputMemory) -> bool {
        let (mut seen, mut bytes) = (RecordDigest::default(), Vec::new());
        while seen.count < delivered.count {
            let Some(batch) = self.ready.front().filter(|_| !self.is_unavailable) else { return false };
            if self.skip >= batch.rows {
                self.skip = 0;
                self.ready.pop_front();
                continue;
            }
            bytes.clear();
            let row = batch.row(self.skip);
            let written =
                self.source.with(|entities| write_record(&mut bytes, row, dialect, entities, &mut memory));
            if written.is_err() {
                return false;
            }
            seen.record(&bytes);
            self.skip += 1;
        }
        self.has_rows |= delivered.count > 0;
        self.sent_before = delivered.count;
        seen == delivered
    }

    /// Returns whether all rows were sent. Only valid without a stream.
    pub fn is_done(&self) -> bool {
        self.ready.iter().map(|batch| batch.rows).sum::<usize>() <= self.skip
    }

    /// Sends at most `n` rows to the client. Returns true if there may be more.
    ///
    /// If the statement fails after producing some rows, the client gets these rows first. The next pull
    /// returns the error.
    pub async fn emit<R: RecordSink>(
        &mut self,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
    ) -> Result<bool, ExecError> {
        if discard && n.is_none() && self.cancel_remaining() {
            return Ok(false);
        }
        let (mut remaining, mut slice) = (n.unwrap_or(u64::MAX), TimeSlice::start());
        loop {
            let Some(batch) = self.ready.front() else {
                match self.fill().await {
                    Ok(true) => continue,
                    Ok(false) => return Ok(false),
                    Err(error) if remaining == 0 => {
                        self.failure = Some(error);
                        return Ok(true);
                    }
                    Err(error) => return Err(error),
                }
            };
            if self.skip >= batch.rows {
                self.skip = 0;
                self.ready.pop_front();
                self.capacity = None;
                continue;
            }
            if remaining == 0 {
                return Ok(true);
            }
            let end =
                batch.rows.min(self.skip.saturating_add(usize::try_from(remaining).unwrap_or(usize::MAX)));
            let mut next = if discard { end } else { self.skip };
            let mut encode = |entities: &dyn Entities| {
                // A single row may be very large, so the buffer is checked after each row.
                while next < end && !records.is_full() && !slice.is_over() {
                    records.record(batch.row(next), entities);
                    next += 1;
                }
            };
            if batch.bytes > INLINE_BATCH_BYTES_MAX {
                in_place(&Tokio, || self.source.with(&mut encode));
            } else {
                self.source.with(encode);
            }
            self.has_rows |= next > self.skip;
            remaining -= (next - self.skip) as u64;
            self.skip = next;
            if !discard && records.flush_if_full().await.is_err() {
                // The client disconnected, so cancel the statement.
                return Err(ExecError::cancelled());
            }
            if slice.is_over() {
                tokio::task::yield_now().await;
                slice = TimeSlice::start();
            }
        }
    }

    /// Returns whether memory for the buffered rows is already reserved.
    pub fn is_reserved(&self) -> bool {
        self.reserved.is_some() || !self.gathered.is_empty()
    }

    /// Returns the size of the buffered rows.
    pub fn ready_bytes(&self) -> usize {
        self.ready.iter().map(|batch| batch.bytes).sum()
    }

    /// Buffers all remaining rows, up to `bytes_max`.
    pub async fn gather(&mut self, bytes_max: usize) -> Result<(), ExecError> {
        let mut bytes = self.ready_bytes();
        while self.fill().await? {
            self.gathered.extend(self.capacity.take().map(|capacity| capacity.unsent));
            bytes += self.ready.back().map_or(0, |batch| batch.bytes);
            if bytes > bytes_max {
                return Err(engine::too_many_rows(bytes_max));
            }
        }
        Ok(())
    }

    /// Drops the remaining rows and cancels their statement. Returns false if it must run to completion.
    fn cancel_remaining(&mut self) -> bool {
        if self.must_finish && (self.stream.is_some() || self.failure.is_some()) {
            return false;
        }
        self.has_rows |= self.stream.is_some() || !self.is_done();
        self.ready.clear();
        (self.skip, self.stream, self.capacity, self.failure) = (0, None, None, None);
        true
    }

    /// Gets the next batch from the stream. Returns false if there is none.
    async fn fill(&mut self) -> Result<bool, ExecError> {
        if let Some(error) = self.failure.take() {
            return Err(error);
        }
        let Some(stream) = &mut self.stream else { return Ok(false) };
        let next = stream.next().await;
        if let Ok(StreamItem::Rows(batch, capacity)) = next {
            self.ready.push_back(batch);
            self.capacity = Some(capacity);
            return Ok(true);
        }
        self.stream = None;
        if let StreamItem::End(done) = next? {
            self.profile = done.profile;
        }
        Ok(false)
    }
}

/// Runs a read inline. Returns None if it is too slow or has too many rows; nothing has been sent by then, so
/// it can restart elsewhere.
pub fn read_inline(
    database: &Database,
    statement: &Statement,
    view: &View,
) -> Result<Option<Rows>, ExecError> {
    let mut batches = VecDeque::new();
    let mut rows = 0;
    let budget = std::time::Instant::now() + INLINE_READ_BUDGET;
    let result = engine::run_read(statement, view, RunOn::SharedThreadUntil(budget), |batch| {
        rows += batch.rows;
        batches.push_back(batch);
        rows <= INLINE_READ_ROWS_MAX
    });
    let (profile, failure) = match result {
        Ok(_) if rows > INLINE_READ_ROWS_MAX => return Ok(None),
        Ok(done) => (done.profile, None),
        Err(error) if engine::is_budget_exceeded(&error) => return Ok(None),
        Err(error) if rows == 0 => return Err(error),
        Err(error) => (None, Some(error)),
    };
    let has_entities = |batch: &Batch| batch.values.iter().any(engine::has_entities);
    let source = if batches.iter().any(has_entities) {
        EntitySource::Graph {
            view: statement.security.visible_view(view).into_owned(),
            uuid: Arc::clone(&database.uuid),
        }
    } else {
        EntitySource::Empty
    };
    Ok(Some(Rows {
        profile,
        failure,
        must_finish: statement.must_finish(),
        ..Rows::with_source(batches, source)
    }))
}

/// Runs a read on a view: on this thread if it is short, otherwise on the pool.
pub async fn read(
    node_context: &Arc<NodeContext>,
    database: &Arc<SessionDatabase>,
    statement: Arc<Statement>,
    view: View,
) -> Result<Rows, ExecError> {
    match read_inline(database, &statement, &view)? {
        Some(rows) => Ok(rows),
        None => read_on_pool(node_context, database, statement, view).await,
    }
}

/// Runs a read from the start on a pool thread, where it cannot block other connections.
pub async fn read_on_pool(
    node_context: &Arc<NodeContext>,
    database: &Arc<SessionDatabase>,
    statement: Arc<Statement>,
    view: View,
) -> Result<Rows, ExecError> {
    let uuid = Arc::clone(&database.uuid);
    let must_finish = statement.must_finish();
    let visible = statement.security.visible_view(&view).into_owned();
    let stream = Stream::start(node_context, database, statement, view).await?;
    Ok(Rows { stream: Some(stream), must_finish, ..Rows::buffered(Vec::new(), visible, uuid) })
}
