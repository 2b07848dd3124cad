//! Runs auto-commit reads: gets a view at the consistency level that the client asked for, and runs the
//! statement on it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_bolt::Failure;
use samyama_exec::ExecError;

use super::BoltSession;
use super::admit::Admitted;
use super::databases::closed;
use super::options::Terms;
use super::result::{self, Rows};
use super::statement::{Pending, Running};
use crate::clock::now_ns;
use crate::config::ReadLevel;
use crate::engine::Statement;
use crate::failures::{failure, of_execution, of_read};
use crate::shared::{Basis, Published};

impl BoltSession {
    /// Returns a view at the consistency level of the transaction, and what is known about it. Waits until this node has
    /// applied the log far enough. [`Terms::known_point`] explains `since`.
    pub(super) async fn read_view(
        &self,
        terms: &Terms,
        since: Instant,
    ) -> Result<(Arc<Published>, Basis), Failure> {
        let (database, timeout) = (&terms.database, self.process.settings.read_timeout);
        let begun = Instant::now();
        let known = terms.known_point(since);
        let is_confirmed = known.is_none();
        let (asked, age) = match known {
            Some(known) => known,
            None => {
                let asking = Box::pin(database.read_point());
                let point = self.interrupt.guard(asking).await?.map_err(|error| {
                    if self.process.is_open(database) { of_read(&error) } else { closed(&database.name) }
                })?;
                // The point is as old as the question.
                let age = (terms.level == ReadLevel::Bounded).then_some(Duration::ZERO);
                (point.max(terms.bookmark), age)
            }
        };
        let with_basis = |published: Arc<Published>| {
            let staleness = age.map(|age| age + begun.elapsed());
            let basis = Basis { staleness, is_confirmed, ..published.basis() };
            if published.is_closed { Err(closed(&database.name)) } else { Ok((published, basis)) }
        };
        let published = database.published();
        let asked = published.needed_for(asked);
        if published.index >= asked {
            return with_basis(published);
        }
        // A read that waits must not keep the old graph in memory.
        drop(published);
        if !self.interrupt.guard(Box::pin(database.wait_for_bookmark(asked, timeout))).await? {
            return Err(failure(
                "Neo.TransientError.Transaction.BookmarkTimeout",
                "08N13",
                format!("This node has not applied log index {asked} within {timeout:?}."),
            ));
        }
        with_basis(database.published())
    }

    /// Runs an auto-commit read. If the published view is fresh enough, it runs at once on this thread. If it
    /// takes too long there, it runs again on the pool.
    pub(super) async fn read(&self, pending: Box<Pending>) -> Result<Box<Running>, Failure> {
        let mut statement = self.statement(&pending, now_ns());
        let timeout = pending.admitted.terms.client_timeout;
        let since = self.read_since(&pending);
        let is_long = loop {
            match self.read_at_once(&mut statement, &pending.admitted, since) {
                Some(Ok((Some(rows), basis))) => return Ok(pending.running(rows, basis)),
                Some(Ok((None, _))) => match statement.naps.left() {
                    Some(nap) => self.sleep(&statement, nap).await?,
                    None => break true,
                },
                Some(Err(error)) => return Err(of_execution(&error, timeout)),
                None => break false,
            }
        };
        let (published, basis) = self.read_view(&pending.admitted.terms, since).await?;
        statement.authority = self.authority_now(&pending.admitted)?;
        let (statement, view) = (Arc::new(statement), published.view.clone());
        let (process, database) = (&self.process, &pending.admitted.terms.database);
        let rows = if is_long {
            let reading = Box::pin(result::read_on_pool(process, database, statement, view));
            self.interrupt.guard(reading).await?
        } else {
            self.interrupt.guard(Box::pin(result::read(process, database, statement, view))).await?
        };
        Ok(pending.running(rows.map_err(|error| of_execution(&error, timeout))?, basis))
    }

    /// Returns the time from which on a read point has to be asked for to serve this read: the read has arrived, and
    /// the writes before it on this connection are done.
    ///
    /// A client may send many reads without waiting for the answers. They have all arrived when the first of them
    /// asks for a read point, so they share it.
    fn read_since(&self, pending: &Pending) -> Instant {
        let received = pending.options.as_ref().and_then(|options| options.received);
        received.map_or_else(Instant::now, |received| received.max(self.written_at))
    }

    /// Sleeps for a statement that calls `apoc.util.sleep`, without holding a thread. Ends at the deadline of
    /// the statement.
    async fn sleep(&self, statement: &Statement, nap: Duration) -> Result<(), Failure> {
        let left = |deadline: Instant| deadline.saturating_duration_since(Instant::now());
        let nap = statement.deadline.map_or(nap, |deadline| nap.min(left(deadline)));
        self.interrupt.guard(Box::pin(tokio::time::sleep(nap))).await?;
        statement.naps.add(nap.max(Duration::from_millis(1)));
        Ok(())
    }

    /// Runs a read on the published view, if that is fresh enough. Returns None if something has to be waited
    /// for, and no rows if the read takes too long for this thread.
    ///
    /// This does not clone the Arc of the view; a clone would make all threads write one shared counter.
    fn read_at_once(
        &self,
        statement: &mut Statement,
        admitted: &Admitted,
        since: Instant,
    ) -> Option<Result<(Option<Rows>, Basis), ExecError>> {
        let database = &admitted.terms.database;
        let (asked, staleness) = admitted.terms.known_point(since)?;
        database.shared.with_published(|published| {
            if published.index < published.needed_for(asked) || published.is_closed {
                return None;
            }
            if statement.authority.user.is_some() {
                // If the user is refused now, the caller's other way finds that too, and reports it.
                statement.authority = self.authority_now(admitted).ok()?;
            }
            let rows = result::read_here(database, statement, &published.view);
            Some(rows.map(|rows| (rows, Basis { staleness, ..published.basis() })))
        })
    }
}
