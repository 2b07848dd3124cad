//! Runs auto-commit reads: gets a view at the consistency level that the client asked for, and runs the
//! statement on it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_api::{Failure, codes, gql};
use samyama_base::clock::now_ns;
use samyama_config::ReadLevel;
use samyama_exec::ExecError;
use samyama_raft::LogIndex;
use samyama_replica::engine::{Program, Statement};
use samyama_replica::state::{Published, ReadPosition};

use super::ClientSession;
use super::result::{self, Rows};
use super::statement::{Pending, Running};
use crate::admit::Admitted;
use crate::admit::databases::{closed, explain_if_closed};
use crate::admit::options::TransactionSettings;
use crate::compile::plan_cache::Prepared;
use crate::database::bookmark::{obsolete_bookmark, write_bookmark};
use crate::failures::{from_exec_error, from_read_error};
use crate::security::CATCH_UP_TIMEOUT;

const BOOKMARK_CHECK_INTERVAL: Duration = Duration::from_secs(2);

impl ClientSession {
    /// Returns the view that a transaction reads, and its read position.
    /// [`TransactionSettings::known_read_index`] explains `since`.
    pub(super) async fn read_view(
        &self,
        settings: &TransactionSettings,
        since: Instant,
    ) -> Result<(Arc<Published>, ReadPosition), Failure> {
        match &settings.history {
            None => self.current_view(settings, settings.known_read_index(since)).await,
            Some(request) => {
                self.client.interrupt.guard(Box::pin(self.requested_view(settings, request))).await?
            }
        }
    }

    /// Waits until this node has applied the log up to a read index, and returns its view. Without
    /// `known_index`, asks the leader.
    pub(super) async fn current_view(
        &self,
        settings: &TransactionSettings,
        known_index: Option<(LogIndex, Option<Duration>)>,
    ) -> Result<(Arc<Published>, ReadPosition), Failure> {
        let (database, timeout) = (&settings.database, self.client.node_context.settings.read_timeout);
        let started = Instant::now();
        let is_confirmed = known_index.is_none();
        let (requested, age) = match known_index {
            Some(known_index) => known_index,
            None => {
                let request = Box::pin(database.read_index());
                let read_index = self.client.interrupt.guard(request).await?.map_err(|error| {
                    explain_if_closed(&self.client.node_context, database, from_read_error(&error))
                })?;
                // The staleness counts from when the read index was requested.
                let age = (settings.level == ReadLevel::Bounded).then_some(Duration::ZERO);
                (read_index.max(settings.bookmark), age)
            }
        };
        let with_position = |published: Arc<Published>| {
            let staleness = age.map(|age| age + started.elapsed());
            let position = ReadPosition { staleness, is_confirmed, ..published.position() };
            if published.is_closed { Err(closed(&database.name)) } else { Ok((published, position)) }
        };
        let published = database.published();
        let requested = published.readable_index(requested);
        if published.index >= requested {
            return with_position(published);
        }
        // A read that waits must not keep the old graph in memory.
        drop(published);
        self.client.interrupt.guard(Box::pin(wait_for_index(settings, requested, timeout))).await??;
        with_position(database.published())
    }

    /// Runs an auto-commit read. If the published view is fresh enough, it runs inline, and restarts on the
    /// pool if it takes too long.
    pub(super) async fn read(&self, mut pending: Box<Pending>) -> Result<Box<Running>, Failure> {
        let mut statement = self.statement(&pending, now_ns());
        let timeout = pending.admitted.settings.client_timeout;
        let since = self.read_since(&pending);
        let is_long = loop {
            match self.try_read_published(&mut statement, &pending.admitted, since) {
                Some(Ok((Some(rows), position))) => return Ok(pending.into_running(rows, position)),
                Some(Ok((None, _))) => match statement.waits.remaining_sleep() {
                    Some(time) => self.sleep(&statement, time).await?,
                    None => break true,
                },
                Some(Err(error)) => return Err(from_exec_error(&error, timeout)),
                None => break false,
            }
        };
        let (published, position) = self.read_view(&pending.admitted.settings, since).await?;
        if self.client.replan(&mut pending.admitted).await? {
            let Admitted { prepared, parameters, .. } = &pending.admitted;
            (statement.program, statement.parameters) =
                (Program::Cached(Arc::<Prepared>::clone(prepared)), prepared.bind(parameters));
        }
        statement.security = self.client.current_security(&pending.admitted)?;
        if pending.admitted.settings.history.is_some() {
            // Building the view may have replaced this statement's cancel flag.
            statement.cancel = self.new_cancel_flag();
        }
        let (statement, view) = (Arc::new(statement), published.view.clone());
        let (node_context, database) = (&self.client.node_context, &pending.admitted.settings.database);
        let rows = if is_long {
            let reading = Box::pin(result::read_on_pool(node_context, database, statement, view));
            self.client.interrupt.guard(reading).await?
        } else {
            self.client
                .interrupt
                .guard(Box::pin(result::read(node_context, database, statement, view)))
                .await?
        };
        Ok(pending.into_running(rows.map_err(|error| from_exec_error(&error, timeout))?, position))
    }

    /// Returns the earliest request time of a read index that can serve this read: after the read arrived and
    /// the connection's earlier writes completed.
    ///
    /// Pipelined reads have all arrived by the time the first requests a read index, so they share it.
    fn read_since(&self, pending: &Pending) -> Instant {
        let received = pending.options.as_ref().and_then(|options| options.received);
        received.map_or_else(Instant::now, |received| received.max(self.client.last_write_at))
    }

    /// Sleeps for a statement that calls `apoc.util.sleep`, without holding a thread. Ends at the deadline of
    /// the statement.
    async fn sleep(&self, statement: &Statement, time: Duration) -> Result<(), Failure> {
        let remaining = |deadline: Instant| deadline.saturating_duration_since(Instant::now());
        let time = statement.deadline.map_or(time, |deadline| time.min(remaining(deadline)));
        self.client.interrupt.guard(Box::pin(tokio::time::sleep(time))).await?;
        statement.waits.add_sleep(time.max(Duration::from_millis(1)));
        Ok(())
    }

    /// Runs a read on the published view if it is fresh enough. Returns None if it would have to wait, and no
    /// rows if the read is too slow to run inline.
    ///
    /// Does not clone the view's `Arc`, which avoids contention on the reference count.
    fn try_read_published(
        &self,
        statement: &mut Statement,
        admitted: &Admitted,
        since: Instant,
    ) -> Option<Result<(Option<Rows>, ReadPosition), ExecError>> {
        let database = &admitted.settings.database;
        let (requested, staleness) =
            admitted.settings.known_read_index(since).filter(|_| admitted.settings.history.is_none())?;
        database.replica.with_published(|published| {
            let has_new_schema = published.view.schema_fingerprint() != admitted.schema_fingerprint;
            if published.index < published.readable_index(requested) || published.is_closed || has_new_schema
            {
                return None;
            }
            if statement.security.user.is_some() {
                // If authorization fails, the caller's slow path reports it.
                statement.security = self.client.current_security(admitted).ok()?;
            }
            let rows = result::read_inline(database, statement, &published.view);
            Some(rows.map(|rows| (rows, ReadPosition { staleness, ..published.position() })))
        })
    }
}

/// Waits until `requested` is applied. If that takes long, checks that the leader has the bookmark at all.
async fn wait_for_index(
    settings: &TransactionSettings,
    requested: LogIndex,
    timeout: Duration,
) -> Result<(), Failure> {
    let (database, started) = (&settings.database, Instant::now());
    let remaining = || timeout.saturating_sub(started.elapsed());
    while !database.wait_for_bookmark(requested, remaining().min(BOOKMARK_CHECK_INTERVAL)).await {
        if database.published().is_closed {
            return Err(closed(&database.name));
        }
        if database.read_index_within(CATCH_UP_TIMEOUT).await.is_ok_and(|index| index < settings.bookmark) {
            return Err(obsolete_bookmark(&write_bookmark(&database.bookmark_prefix, settings.bookmark)));
        }
        if remaining().is_zero() && database.published().index < requested {
            let message = format!("This node has not applied log index {requested} within {timeout:?}.");
            return Err(Failure::new(codes::BOOKMARK_TIMEOUT, gql::BOOKMARK_TIMEOUT, message));
        }
    }
    Ok(())
}
