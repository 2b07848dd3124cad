//! Serves the requests of one client: BEGIN, RUN, PULL, DISCARD, COMMIT, ROLLBACK and RESET.
//!
//! # The path of a statement
//!
//! 1. `backend.rs` creates a [`ClientSession`] per connection. `contained.rs` wraps it so that a panic fails
//!    only the statement.
//! 2. RUN admits the statement (`crate::admit`), leaving it *pending* (`statement.rs`). Nothing has run yet.
//! 3. The first PULL or DISCARD starts the statement (`start.rs`):
//!    - An auto-commit read gets a view that is fresh enough, and runs on it (`read.rs`). Its metadata can ask for
//!      another view (`time_travel.rs`).
//!    - An auto-commit write goes to the writer if this node leads, and is forwarded to the leader if not
//!      (`write.rs`, `forwarded.rs`). Writes that have already arrived after it go to the writer together with
//!      it (`pipeline.rs`).
//!    - `CALL { } IN TRANSACTIONS` becomes many writes (`batches`).
//!    - In an explicit transaction (`transaction.rs`), statements run on one view if the access mode is READ.
//!      Otherwise they run on the leader, which may be another member (`remote.rs`).
//!    - On a composite database, each subquery that runs on a graph gets a separate session
//!      (`composite`).
//!    - After USE of a database that this node does not serve, another member runs it (`proxy.rs`). So does
//!      the leader, for a read of graph projections.
//! 4. Each PULL sends rows (`pull.rs`, `result.rs`). A long read is streamed from a pool thread (`stream.rs`). The final
//!    response contains the summary (`summary.rs`, `timeline.rs`, `summary_keys.rs`).
//!
//! If a transaction already committed under the same key, its stored results are replayed (`duplicate.rs`).
//! `results.rs` tracks open results, `idle.rs` times out idle work, and `commands.rs` announces catalog
//! changes.
//!
//! # Design
//!
//! - Statements start with their first PULL and not with RUN. By then the session knows which other writes
//!   the client has sent, and can let them share a log entry.
//! - Leadership is transparent to the client. `leader.rs` finds the leader, and `samyama_replica::submit`
//!   defines the failover policy. This module carries it out by retrying a write with the same key
//!   (`write.rs`, `forwarded.rs`) or replaying a transaction (`remote.rs`) on the next leader.
//!
//! # Out of scope
//!
//! - It does not read or write Bolt messages, or check their order (`samyama-bolt`).
//! - It does not execute plans (`samyama_replica::engine`) or order writes (`samyama_replica::writer`).
//! - It does not check passwords or evaluate privileges (`crate::security`).

mod backend;
mod batches;
pub(crate) mod commands;
mod composite;
mod contained;
mod duplicate;
mod forwarded;
mod idle;
mod leader;
mod pipeline;
mod proxy;
mod pull;
mod read;
mod remote;
mod result;
mod results;
mod start;
mod statement;
mod stream;
mod summary;
mod summary_keys;
mod time_travel;
mod timeline;
mod transaction;
mod write;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Instant;

use samyama_api::{
    Auth, CommitReply, Failure, PipelinedStatement, PullReply, RecordSink, RouteRequest, RoutingTable,
    RunReply, Session, TransactionOptions, codes,
};
use samyama_bolt::{Dialect, Version};
use samyama_exec::PlanKind;
use samyama_graph::{Map, Value};

use self::pipeline::{Pipeline, Submitted};
use self::results::Results;
use self::statement::{Pending, ResultState};
use self::summary_keys::KEYS;
use self::transaction::{ExplicitTransaction, Mode};
use crate::admit::client::ClientContext;
use crate::admit::databases::explain_if_closed;
use crate::admit::{Admitted, Execution, TransactionScope};
use crate::failures;
use crate::forward::{Ending, Forwarder};
use crate::limits::RESULTS_OPEN_MAX;
use crate::security::principal::Principal;

pub use self::backend::SessionFactory;
pub use self::composite::{copy_row, relay};
pub use self::contained::ContainedSession;

/// The session of one connection.
pub struct ClientSession {
    client: ClientContext,
    /// The connections to other members.
    forwarder: Arc<Forwarder>,
    open: Option<ExplicitTransaction>,
    /// Why the open transaction or result was ended between two requests. The next request fails with this.
    ended: Option<Failure>,
    /// The open results, by query id.
    results: Results<ResultState>,
    next_qid: i64,
    /// The statements pipelined after the running one.
    pipeline: Pipeline,
    /// Whether the last statement is an auto-commit write that is known to be committed.
    is_committed: bool,
    /// Whether a procedure has committed independently of the explicit transaction. It outlives a failed one.
    has_procedure_commits: bool,
    /// Whether the auto-commit statement forwarded an administration command.
    has_forwarded_command: bool,
}

impl Session for ClientSession {
    async fn authenticate(&mut self, auth: Auth) -> Result<(), Failure> {
        self.client.authenticate(auth).await
    }

    async fn route(&mut self, request: RouteRequest) -> Result<RoutingTable, Failure> {
        self.client.route(request).await
    }

    async fn begin(&mut self, options: TransactionOptions) -> Result<Map, Failure> {
        if self.open.is_some() {
            return Err(failures::invalid("A transaction is already open on this connection."));
        }
        self.client.set_impersonated(options.impersonated_user.as_deref());
        self.client.check_available()?;
        let may_write = !options.read_only;
        let mut checked = self.client.settings(options.clone(), may_write).await?;
        if self.client.needs_login(&checked.0) {
            self.client.deferred_login().await?;
            // The user may have a different home database.
            checked = Box::pin(self.client.settings(options, may_write)).await?;
        }
        let (settings, options) = checked;
        if !self.client.identity.is_forwarded() {
            self.client.authorize(|| self.client.security_context(&settings)).await?;
        }
        let mut reply = Map::new();
        if settings.unnamed {
            reply.insert(Arc::from("db"), Value::from(&settings.database.name));
        }
        let mode = self.transaction_mode(&settings, &options);
        let open =
            ExplicitTransaction::new(settings, options, mode, &self.client.node_context.shares.transactions)?;
        self.client.registration.begin(&open.settings.database.name, &open.options);
        self.open = Some(open);
        Ok(reply)
    }

    async fn run(
        &mut self,
        query: Arc<str>,
        parameters: Arc<Map>,
        options: Option<TransactionOptions>,
    ) -> Result<RunReply, Failure> {
        let started = Instant::now();
        self.is_committed = false;
        if let Some(options) = &options {
            self.client.set_impersonated(options.impersonated_user.as_deref());
        }
        self.check_open()?;
        if self.results.len() >= RESULTS_OPEN_MAX {
            return Err(failures::invalid(format!(
                "{RESULTS_OPEN_MAX} results are open in this transaction; read or discard some."
            )));
        }
        // Statements take effect in the order of their RUNs. So the earlier ones that were not pulled yet
        // start now.
        self.start_pending().await?;
        if let Some(Submitted { admitted, options, reply }) = self.pipeline.take(&query, &parameters) {
            let pending = Pending::new(admitted, options, started);
            return Ok(self.open_result(Pending { submitted: Some(reply), ..pending }));
        }
        let (admitted, mut options) = loop {
            match self.client.admit(&query, &parameters, options.as_ref(), self.open_transaction()).await {
                Ok(admitted) => break admitted,
                Err(failure)
                    if failure.code == codes::UNAUTHORIZED && self.client.deferred_auth.is_some() =>
                {
                    self.client.deferred_login().await?;
                    if self.client.deferred_auth.is_some() {
                        return Err(failure);
                    }
                }
                Err(failure) => return Err(failure),
            }
        };
        if let Some(options) = options.take_if(|_| self.open.is_some()) {
            self.move_transaction(&admitted.settings, options)?;
        }
        if let Some(open) = &mut self.open {
            open.check_remote(&admitted)?;
            open.changes_system |= crate::admit::changes_system(&admitted.prepared.plan);
        }
        Ok(self.open_result(Pending::new(admitted, options, started)))
    }

    async fn pull<R: RecordSink>(
        &mut self,
        qid: Option<i64>,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
    ) -> Result<PullReply, Failure> {
        self.check_open()?;
        let qid = qid.filter(|qid| *qid >= 0).unwrap_or(self.next_qid - 1);
        match self.pull_with_retries(qid, n, discard, records).await {
            Err(failure) => Err(self.undo_after(failure).await),
            pulled => pulled,
        }
    }

    fn announce(&mut self, pipeline: Vec<PipelinedStatement>) {
        self.pipeline.announce(pipeline);
    }

    /// Returns false unless the next statement is a write, because only writes are batched with their
    /// successors.
    fn supports_lookahead(&self) -> bool {
        self.admitted().is_none_or(|admitted| admitted.execution() == Execution::Write)
    }

    fn has_pending_outcome(&self) -> bool {
        // Work terminated between requests leaves a failure, which may indicate that it committed.
        self.ended.as_ref().is_some_and(|reason| !reason.is_terminated())
            || self.has_auto_commit_write(|pending| pending.submitted.is_some())
    }

    fn delivery_failure(&self, cause: Failure) -> Failure {
        if !self.is_committed || cause.reports_commit() || cause.code == codes::COMMIT_FAILED {
            return cause;
        }
        failures::after_commit(&cause, self.pipeline.submitted())
    }

    fn transaction_failure(&self, cause: Failure) -> Failure {
        if !self.has_procedure_commits || cause.reports_commit() {
            return cause;
        }
        failures::after_partial_commit(
            cause,
            "This concerns only uncommitted changes. What procedures have committed is not rolled back.",
        )
    }

    async fn commit(&mut self, forward: Value) -> Result<CommitReply, Failure> {
        let forwarding = crate::admit::options::parse_forward_metadata(&forward)?;
        self.check_open()?;
        self.start_pending().await?;
        if self.results.iter().any(|(_, result)| matches!(result, ResultState::Forwarded(_))) {
            return Err(failures::invalid(
                "Consume the result of a procedure that commits transactions before COMMIT.",
            ));
        }
        self.results.clear();
        let Some(mut open) = self.open.take() else {
            return Err(failures::invalid("There is no open transaction."));
        };
        if self.client.needs_login(&open.settings) {
            return Err(failures::privileges_changed());
        }
        if let Mode::Proxied(_, remote) = &mut open.mode {
            let bookmark = Box::pin(remote.commit()).await;
            return Ok(CommitReply {
                bookmark: self.end_transaction(bookmark)?,
                members_not_reached: Vec::new(),
            });
        }
        if let Mode::Composite(transaction) = &open.mode {
            // Each subquery checks privileges on its own database.
            self.client.security_context(&open.settings)?;
            if transaction.has_writes() {
                let composite = &open.settings.database;
                Box::pin(self.client.require_running(composite)).await?;
                if composite.replica.write_options().is_read_only {
                    return Err(failures::read_only_database(Some(&composite.name)));
                }
            }
            let bookmark = Box::pin(transaction.commit()).await;
            return Ok(CommitReply {
                bookmark: self.end_transaction(bookmark)?.unwrap_or_else(|| open.settings.bookmark_at(0)),
                members_not_reached: Vec::new(),
            });
        }
        let settings = Arc::clone(&open.settings);
        // If another member has forwarded the transaction, that member announces its commands and waits.
        let wait_for = if forwarding.is_none() { std::mem::take(&mut open.wait_for) } else { Vec::new() };
        let (announces, changes_databases) =
            (forwarding.is_none() && open.changes_system, open.changes_databases);
        let index = match Box::pin(self.commit_open(open, forwarding)).await {
            Err(failure) => {
                let failure = explain_if_closed(&self.client.node_context, &settings.database, failure);
                Err(self.undo_after(failure).await)
            }
            index => index,
        };
        self.client.audit_changes(&index);
        self.client.last_write_at = Instant::now();
        let (index, mut members_not_reached) = (self.end_transaction(index)?, Vec::new());
        if announces {
            members_not_reached =
                Box::pin(self.client.node_context.announce_catalog(index, changes_databases)).await;
        }
        for wait_for in &wait_for {
            Box::pin(self.client.wait_for_target(wait_for)).await?;
        }
        Ok(CommitReply { bookmark: settings.bookmark_at(index), members_not_reached })
    }

    async fn rollback(&mut self) -> Result<(), Failure> {
        if let Some(mut open) = self.open.take() {
            Box::pin(open.end(&self.forwarder, Ending::Rollback)).await;
        }
        self.reset().await;
        Ok(())
    }

    async fn reset(&mut self) {
        self.reset_all().await;
        self.ended = None;
        (self.is_committed, self.has_procedure_commits) = (false, false);
        self.client.interrupt.clear();
    }

    async fn wait_while_idle(&mut self) -> Infallible {
        self.expire_when_due().await
    }

    fn interrupter(&self) -> Arc<dyn Fn() + Send + Sync> {
        let interrupt = Arc::clone(&self.client.interrupt);
        Arc::new(move || interrupt.raise())
    }

    fn logoff(&mut self) {
        self.drop_all();
        self.client.deferred_auth = None;
        self.client.set_principal(Principal::Unauthenticated);
    }
}

impl ClientSession {
    fn open_transaction(&self) -> Option<TransactionScope<'_>> {
        self.open.as_ref().map(|open| TransactionScope {
            settings: &open.settings,
            options: &open.options,
            is_unused: open.is_unused() && self.results.len() == 0,
            changes_system: open.changes_system,
        })
    }

    /// Unregisters a transaction whose commit has this outcome.
    fn end_transaction<T>(&self, outcome: Result<T, Failure>) -> Result<T, Failure> {
        let outcome = outcome.map_err(|failure| self.explain_eviction(failure));
        self.client.registration.end(true);
        outcome
    }

    /// Drops the transaction and all results.
    pub(super) fn drop_all(&mut self) {
        self.results.clear();
        self.pipeline.clear();
        self.open = None;
        self.client.registration.abort();
    }

    async fn reset_all(&mut self) {
        self.client.last_write_at = Instant::now();
        self.results.clear();
        self.pipeline.clear();
        if let Some(mut open) = self.open.take() {
            // The client may retry it. A subquery, however, also ends this way when its transaction rolls back.
            let keeps_effects = self.has_procedure_commits || open.settings.is_subquery;
            let ending = if keeps_effects { Ending::Rollback } else { Ending::Failure };
            if ending == Ending::Failure {
                Box::pin(self.client.registration.transaction_handle().undo()).await;
            }
            Box::pin(open.end(&self.forwarder, ending)).await;
        }
        self.client.registration.abort();
    }

    /// Returns the last statement, or None if it has started.
    pub fn admitted(&self) -> Option<&Admitted> {
        match self.results.get(&(self.next_qid - 1)) {
            Some(ResultState::Pending(pending)) => Some(&pending.admitted),
            _ => None,
        }
    }

    pub fn user(&self) -> &str {
        self.client.identity.principal().name()
    }

    /// Returns whether the next `run` or `pull` may commit something. It may if an auto-commit write is open.
    pub fn may_commit(&self) -> bool {
        self.has_auto_commit_write(|pending| pending.admitted.prepared.plan.kind() != PlanKind::Read)
    }

    /// `counts` decides for a statement that has no result yet.
    fn has_auto_commit_write(&self, counts: fn(&Pending) -> bool) -> bool {
        let writes = |result: &ResultState| match result {
            ResultState::Pending(pending) => counts(pending),
            ResultState::Running(running) => !running.read,
            ResultState::Forwarded(_) | ResultState::Remote { .. } => true,
            ResultState::Proxied { auto_commit, .. } => {
                auto_commit.as_ref().is_some_and(|remote| remote.commits_on_pull())
            }
        };
        self.open.is_none()
            && (self.pipeline.submitted() > 0 || self.results.iter().any(|(_, result)| writes(result)))
    }

    /// Registers a pending statement and returns its RUN response.
    fn open_result(&mut self, pending: Pending) -> RunReply {
        let metadata = pending.options.as_ref().map(|options| &options.metadata);
        let database = &pending.admitted.settings.database.name;
        self.client.registration.run(database, &pending.admitted.query, metadata, self.results.len());
        let mut extra = Map::with_capacity(2);
        let first_ms = pending.started.elapsed().as_millis() as i64;
        KEYS.with(|keys| {
            if pending.admitted.settings.unnamed && pending.options.is_some() {
                extra.insert(Arc::clone(&keys.db), Value::from(database));
            }
            extra.insert(Arc::clone(&keys.t_first), Value::Integer(first_ms));
        });
        let qid = self.next_qid;
        self.next_qid += 1;
        let (fields, reported_qid) =
            (Arc::clone(&pending.admitted.prepared.fields), self.open.as_ref().map(|_| qid));
        self.results.insert(qid, ResultState::Pending(Box::new(pending)));
        RunReply { fields, qid: reported_qid, extra }
    }

    /// Undoes the effects of procedures outside the graph, unless something was committed. Returns the failure.
    async fn undo_after(&self, failure: Failure) -> Failure {
        if !self.is_committed && !self.has_procedure_commits && !failure.reports_commit() {
            Box::pin(self.client.registration.transaction_handle().undo()).await;
        }
        failure
    }

    /// Records whether the last statement is known to be committed.
    fn set_committed(&mut self, is_committed: bool) {
        self.is_committed = is_committed;
        if is_committed {
            self.record_procedure_commits();
        }
    }

    fn record_procedure_commits(&mut self) {
        if let Some(open) = &mut self.open {
            self.has_procedure_commits = true;
            Arc::make_mut(&mut open.settings).deadline = open.settings.renewed_deadline();
        }
    }

    /// Returns the value encoding for this client.
    fn dialect(&self) -> Dialect {
        let (major, minor) = self.client.info.version;
        Dialect::new(Version::new(major, minor), self.client.info.utc_datetimes)
    }
}
