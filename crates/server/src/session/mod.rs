//! Serves the requests of one Bolt connection: BEGIN, RUN, PULL, DISCARD, COMMIT, ROLLBACK and RESET.
//!
//! The words of this code (*view*, *lane*, *relay*, ...) are explained in `docs/architecture/glossary.md`.
//!
//! # The path of a statement
//!
//! 1. `backend.rs` makes a [`BoltSession`] for each connection. `contained.rs` wraps it, so that a panic ends
//!    the statement and not the connection.
//! 2. RUN admits the statement, in one function (`admit.rs`). That checks the options of the transaction
//!    (`options.rs`) and finds its database (`databases.rs`, `chosen.rs`). Then it gets the plan from the plan
//!    cache, which calls Python if it has none, and checks whether the client may run it. Passwords are replaced
//!    by their hashes (`passwords.rs`). The result is a *pending* statement (`statement.rs`). Nothing has run yet.
//! 3. The first PULL or DISCARD starts the statement:
//!    - An auto-commit read gets a view that is fresh enough, and runs on it (`read.rs`).
//!    - An auto-commit write goes to the lane if this node leads, and is relayed to the leader if not
//!      (`write.rs`, `relayed.rs`). Writes that have already arrived behind it go to the lane together with
//!      it (`ahead.rs`).
//!    - `CALL { } IN TRANSACTIONS` becomes many writes (`batches.rs`).
//!    - In an explicit transaction (`transaction.rs`), statements run on one view if the access mode is READ.
//!      Otherwise they run on the leader, which may be another member (`remote.rs`).
//!    - On a composite database, each part of the query that runs on a graph gets a session of its own
//!      (`composite`).
//! 4. The first and each further PULL sends rows (`result.rs`). If a read takes long, a thread of the pool
//!    makes its rows while the client reads them (`stream.rs`). The last answer contains the summary
//!    (`summary.rs`, `timeline.rs`, `words.rs`).
//!
//! If the lane finds that a transaction was committed before under the same key, the client gets the first
//! answer again (`repeated.rs`). `results.rs` keeps the open results. `idle.rs` ends what a client leaves
//! open for too long. `routing.rs` answers drivers that ask for the members of the cluster.
//!
//! # Why it is divided like this
//!
//! - Statements start with their first PULL and not with RUN. By then the session knows which other writes
//!   the client has sent, and can let them share a log entry.
//! - A session hides from its client which node leads. `leader.rs` finds the leader, and `crate::submit`
//!   decides what happens when the leader is lost. The files here do what it decides: they send a write to
//!   the next leader under the same key (`write.rs`, `relayed.rs`), or run a transaction there again
//!   (`remote.rs`).
//!
//! # What it does not do
//!
//! - It does not read or write Bolt messages, or check their order (`samyama-bolt`).
//! - It does not execute plans (`crate::engine`) or order writes (`crate::lane`).
//! - It does not check passwords or work out what a user may do (`crate::security`).

mod admit;
mod ahead;
mod backend;
mod batches;
mod chosen;
mod composite;
mod contained;
mod databases;
mod idle;
mod leader;
mod options;
mod passwords;
mod read;
mod relayed;
mod remote;
mod repeated;
mod result;
mod results;
mod routing;
mod statement;
mod stream;
mod summary;
mod timeline;
mod transaction;
mod words;
mod write;

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Instant;

use samyama_bolt::{
    Announced, Auth, CommitReply, ConnectionInfo, Dialect, Failure, PullReply, Records, RouteRequest,
    RoutingTable, RunReply, Session, TransactionOptions, Version,
};
use samyama_exec::{ExecError, PlanKind};
use samyama_graph::{Map, Value};

use self::admit::{Admitted, Execution, changes_accounts, clearance};
use self::ahead::{Ahead, Submitted};
use self::databases::{Databases, SessionDatabase};
use self::result::Rows;
use self::results::Results;
use self::statement::{Pending, ResultState};
use self::transaction::{Mode, Open, Writing};
use self::words::WORDS;
use crate::failures::{self, failure, of_compilation};
use crate::forward::Relays;
use crate::interrupt::Interrupt;
use crate::limits::RESULTS_OPEN_MAX;
use crate::plan_cache::Prepared;
use crate::principal::Principal;
use crate::process::Process;
use crate::registry::Presence;
use crate::security::{Event, Identity, LoggedOn};

pub use self::backend::BoltBackend;
pub use self::contained::ContainedSession;
pub use self::options::Terms;
pub use self::routing::OwnAddress;

/// The session of one connection.
pub struct BoltSession {
    process: Arc<Process>,
    /// Finds the database of each transaction.
    databases: Databases,
    /// The connections to other members.
    relays: Arc<Relays>,
    info: Arc<ConnectionInfo>,
    /// Who the client is.
    identity: Identity,
    /// What the client has sent to log on, if it was not checked because authentication is off.
    unchecked: Option<Auth>,
    /// Ends what the session is doing, from another task.
    interrupt: Arc<Interrupt>,
    /// The entry of this session in the registry.
    presence: Presence,
    /// The open explicit transaction.
    open: Option<Open>,
    /// Why the open transaction or result was ended between two requests. The next request fails with this.
    ended: Option<Failure>,
    /// The open results, by their numbers (`qid`).
    results: Results<ResultState>,
    next_qid: i64,
    /// The statements that have arrived behind the one that runs.
    ahead: Ahead,
    /// When the last transaction ended that may have written something.
    written_at: Instant,
    /// Whether the transaction has sent a change of users, privileges or databases to another member.
    has_relayed_command: bool,
}

impl Session for BoltSession {
    async fn authenticate(&mut self, auth: Auth) -> Result<(), Failure> {
        self.become_client(Principal::Nobody.into());
        let (home, client) = (self.process.home(), self.client());
        let logging_on = Box::pin(self.process.security.log_on(home, &auth, client));
        let logged_on = self.interrupt.guard(logging_on).await??;
        self.unchecked = matches!(logged_on.principal, Principal::Claimed(_)).then_some(auth);
        self.become_client(logged_on);
        Ok(())
    }

    async fn route(&mut self, request: RouteRequest) -> Result<RoutingTable, Failure> {
        check_member(&self.process)?;
        // A driver names the database of this answer in all transactions of its session.
        if request.database.is_none() && self.acting_user(request.impersonated_user.as_ref()).is_some() {
            Box::pin(self.catch_up_with_list(None)).await?;
        }
        let home = self.home_of_user(request.impersonated_user.as_ref());
        let name = request.database.or(home);
        self.wait_for_members(name.as_deref()).await?;
        routing::table(&self.process, &request.routing, name.as_deref())
    }

    async fn begin(&mut self, options: TransactionOptions) -> Result<Map, Failure> {
        if self.open.is_some() {
            return Err(failures::invalid("A transaction is open already on this connection."));
        }
        self.check_in()?;
        let may_write = !options.read_only;
        let mut checked = self.terms(options.clone(), may_write).await?;
        if self.has_to_log_on(&checked.0) {
            self.log_on_late().await?;
            // The user may have another home database.
            checked = Box::pin(self.terms(options, may_write)).await?;
        }
        let (terms, options) = checked;
        if !self.identity.is_relayed() {
            self.authorize(|| clearance(&self.process, &self.identity, &terms)).await?;
        }
        let Some(admission) = self.process.admit_transaction() else {
            return Err(failure(
                "Neo.TransientError.Transaction.MaximumTransactionLimitReached",
                "51N73",
                format!(
                    "{} transactions are open, which is limits.transactions_max.",
                    self.process.settings.transactions_max
                ),
            ));
        };
        let mut reply = Map::new();
        if terms.unnamed {
            reply.insert(Arc::from("db"), Value::String(Arc::clone(&terms.database.name)));
        }
        self.presence.begin(&terms.database.name, &options.metadata);
        let mode = self.mode_of(&terms, &options);
        self.open = Some(Open::new(terms, options, mode, admission));
        Ok(reply)
    }

    async fn run(
        &mut self,
        query: Arc<str>,
        parameters: Arc<Map>,
        options: Option<TransactionOptions>,
    ) -> Result<RunReply, Failure> {
        let started = Instant::now();
        self.check_open()?;
        if self.results.len() >= RESULTS_OPEN_MAX {
            return Err(failures::invalid(format!(
                "{RESULTS_OPEN_MAX} results are open in this transaction; read or discard some."
            )));
        }
        // Statements take effect in the order of their RUNs. So the earlier ones that were not pulled yet
        // start now.
        self.start_pending().await?;
        if let Some(Submitted { admitted, options, reply }) = self.ahead.take(&query, &parameters) {
            let pending = Pending::new(admitted, options, started);
            return Ok(self.open_result(Pending { submitted: Some(reply), ..pending }));
        }
        let (admitted, mut options) = loop {
            match self.admit(&query, &parameters, options.as_ref()).await {
                Ok(admitted) => break admitted,
                Err(failure) if failure.code == failures::UNAUTHORIZED && self.unchecked.is_some() => {
                    self.log_on_late().await?;
                    if self.unchecked.is_some() {
                        return Err(failure);
                    }
                }
                Err(failure) => {
                    self.note_refusal(&failure);
                    return Err(failure);
                }
            }
        };
        if let Some(options) = options.take_if(|_| self.open.is_some()) {
            self.move_transaction(&admitted.terms, options);
        }
        if let Some(open) = &mut self.open {
            open.changes_accounts |= admit::changes_accounts(&admitted.prepared.plan);
        }
        Ok(self.open_result(Pending::new(admitted, options, started)))
    }

    async fn pull<R: Records>(
        &mut self,
        qid: Option<i64>,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
    ) -> Result<PullReply, Failure> {
        self.check_open()?;
        let qid = qid.filter(|qid| *qid >= 0).unwrap_or(self.next_qid - 1);
        let before = self.sent(qid);
        let mut retry_until = None;
        loop {
            self.start(qid).await?;
            // If a leader was lost during this call, the client has received some of the `n` rows already.
            let left = n.map(|n| n.saturating_sub(self.sent(qid).saturating_sub(before)));
            if let Some(reply) = self.pull_once(qid, left, discard, records, &mut retry_until).await? {
                if matches!(reply, PullReply::Done(_)) {
                    self.finish_result(qid);
                    if self.open.is_none() {
                        self.follow_relayed_command().await;
                    }
                }
                return Ok(reply);
            }
        }
    }

    fn announce(&mut self, ahead: Vec<Announced>) {
        self.ahead.announce(ahead);
    }

    /// Returns false if the next statement is no write, because only a write goes to the lane together with the
    /// statements behind it.
    fn looks_ahead(&self) -> bool {
        self.admitted().is_none_or(|admitted| admitted.execution() == Execution::Write)
    }

    fn owes_outcome(&self) -> bool {
        let has_begun = |result: &ResultState| match result {
            ResultState::Pending(pending) => pending.submitted.is_some(),
            ResultState::Running(running) => !running.read,
            ResultState::Relayed(_) | ResultState::Remote { .. } => true,
        };
        // What was ended between two requests has left its failure, which may say that it is committed.
        self.ended.as_ref().is_some_and(|why| !why.is_terminated())
            || self.open.is_none()
                && (self.ahead.submitted() > 0 || self.results.iter().any(|(_, result)| has_begun(result)))
    }

    async fn commit(&mut self, relay: Value) -> Result<CommitReply, Failure> {
        let note = options::relay_note(&relay)?;
        self.check_open()?;
        self.start_pending().await?;
        self.results.clear();
        let Some(mut open) = self.open.take() else {
            return Err(failures::invalid("There is no open transaction."));
        };
        if let Mode::Composite(transaction) = &open.mode {
            let bookmark = Box::pin(transaction.commit()).await;
            self.presence.end(true);
            return Ok(CommitReply { bookmark: bookmark?.unwrap_or_else(|| open.terms.bookmark_at(0)) });
        }
        let terms = Arc::clone(&open.terms);
        // If another member has relayed the transaction, that member waits.
        let awaited = if note.is_none() { std::mem::take(&mut open.awaited) } else { Vec::new() };
        let list_before = open.list_before;
        let index = Box::pin(self.commit_open(open, note)).await;
        if list_before.is_some() {
            Box::pin(self.process.announce_list(list_before)).await;
        }
        self.written_at = Instant::now();
        self.presence.end(true);
        self.follow_relayed_command().await;
        let bookmark = terms.bookmark_at(index?);
        for awaited in &awaited {
            Box::pin(self.wait_for_change(awaited)).await?;
        }
        Ok(CommitReply { bookmark })
    }

    async fn rollback(&mut self) -> Result<(), Failure> {
        self.reset().await;
        Ok(())
    }

    async fn reset(&mut self) {
        self.reset_all().await;
        self.ended = None;
        self.interrupt.clear();
    }

    async fn rest(&mut self) -> Infallible {
        self.end_when_due().await
    }

    fn interrupter(&self) -> Arc<dyn Fn() + Send + Sync> {
        let interrupt = Arc::clone(&self.interrupt);
        Arc::new(move || interrupt.raise())
    }

    fn logoff(&mut self) {
        self.drop_all();
        self.unchecked = None;
        self.become_client(Principal::Nobody.into());
    }
}

impl BoltSession {
    fn become_client(&mut self, logged_on: LoggedOn) {
        self.presence.note_user(logged_on.principal.name());
        self.identity.replace(logged_on);
    }

    /// Returns whether the client's password was not checked, and authentication has been switched on since.
    fn has_to_log_on(&self, terms: &Terms) -> bool {
        let is_unauthorized = |failure: Failure| failure.code == failures::UNAUTHORIZED;
        self.unchecked.is_some()
            && clearance(&self.process, &self.identity, terms).is_err_and(is_unauthorized)
    }

    /// Logs on with what the client has sent while authentication was off.
    async fn log_on_late(&mut self) -> Result<(), Failure> {
        match self.unchecked.clone() {
            Some(auth) => Box::pin(self.authenticate(auth)).await,
            None => Ok(()),
        }
    }

    /// Waits until this node has applied a change of users, privileges or databases that another member has made for
    /// the client. Statements on other databases depend on it, and their bookmarks do not cover it. The change is
    /// committed, so the client gets its answer even if this node cannot catch up in time.
    async fn follow_relayed_command(&mut self) {
        if std::mem::take(&mut self.has_relayed_command) {
            Box::pin(self.process.home().catch_up(self.process.settings.read_timeout)).await;
        }
    }

    /// Makes the open transaction, in which nothing has run yet, one of another database.
    fn move_transaction(&mut self, terms: &Arc<Terms>, options: TransactionOptions) {
        let mode = self.mode_of(terms, &options);
        if let Some(open) = &mut self.open {
            (open.terms, open.options, open.mode) = (Arc::clone(terms), options, mode);
        }
    }

    /// Drops the transaction and all results.
    pub(super) fn drop_all(&mut self) {
        self.results.clear();
        self.ahead.clear();
        self.open = None;
        self.presence.end(true);
    }

    /// Writes into the audit log that a statement was refused because its user has no privilege for it.
    fn note_refusal(&self, failure: &Failure) {
        if failure.code == failures::FORBIDDEN {
            let (user, address) = (self.identity.principal().name(), self.info.peer);
            self.process.security.audit.note(Event::Forbidden, user, address, &failure.message);
        }
    }

    async fn reset_all(&mut self) {
        self.written_at = Instant::now();
        self.results.clear();
        self.ahead.clear();
        if let Some(open) = self.open.take() {
            Box::pin(open.rollback(&self.relays)).await;
        }
        self.presence.end(true);
    }

    /// Returns the last statement, or None if it has started.
    pub fn admitted(&self) -> Option<&Admitted> {
        match self.results.get(&(self.next_qid - 1)) {
            Some(ResultState::Pending(pending)) => Some(&pending.admitted),
            _ => None,
        }
    }

    /// Returns the name of the user who has logged on.
    pub fn user(&self) -> &str {
        self.identity.principal().name()
    }

    /// Returns whether the next `run` or `pull` may commit something. It may if an auto-commit write is open.
    pub fn may_commit(&self) -> bool {
        let writes = |result: &ResultState| match result {
            ResultState::Pending(pending) => pending.admitted.prepared.plan.kind() != PlanKind::Read,
            ResultState::Running(running) => !running.read,
            ResultState::Relayed(_) | ResultState::Remote { .. } => true,
        };
        self.open.is_none()
            && (self.ahead.submitted() > 0 || self.results.iter().any(|(_, result)| writes(result)))
    }

    /// Fails if nothing new may begin on this connection, because the client's token has expired, or because the
    /// node has failed, is stopping, or is not a member of its cluster.
    fn check_in(&self) -> Result<(), Failure> {
        if let Some(why) = self.process.progress.failure() {
            return Err(match self.identity.principal() {
                Principal::Program => failures::embedded_failed(&why),
                _ => failures::server_failed(&why),
            });
        }
        if self.process.is_stopping() && self.info.forwarded_by.is_none() {
            return Err(failures::stopping());
        }
        if self.identity.has_expired() {
            return Err(failures::token_expired());
        }
        check_member(&self.process)
    }

    async fn prepare(
        &self,
        database: &SessionDatabase,
        query: &Arc<str>,
        parameters: &Arc<Map>,
    ) -> Result<Arc<Prepared>, Failure> {
        let plans = &database.plans;
        let remembered =
            database.shared.with_published(|published| plans.remembered(query, parameters, &published.view));
        if let Some(prepared) = remembered {
            return Ok(prepared);
        }
        let published = database.published();
        let preparing = Box::pin(plans.prepare(query, parameters, &published.view));
        self.interrupt.guard(preparing).await?.map_err(|error| of_compilation(&error))
    }

    /// Keeps a statement that is ready to run, and returns the answer to its RUN.
    fn open_result(&mut self, pending: Pending) -> RunReply {
        let metadata = pending.options.as_ref().map(|options| &options.metadata);
        let database = &pending.admitted.terms.database.name;
        self.presence.run(database, &pending.admitted.query, metadata);
        let mut extra = Map::with_capacity(2);
        let first_ms = pending.started.elapsed().as_millis() as i64;
        WORDS.with(|words| {
            if pending.admitted.terms.unnamed && pending.options.is_some() {
                extra.insert(Arc::clone(&words.db), words::value(database));
            }
            extra.insert(Arc::clone(&words.t_first), Value::Integer(first_ms));
        });
        let qid = self.next_qid;
        self.next_qid += 1;
        let (fields, qid_told) =
            (Arc::clone(&pending.admitted.prepared.fields), self.open.as_ref().map(|_| qid));
        self.results.insert(qid, ResultState::Pending(Box::new(pending)));
        RunReply { fields, qid: qid_told, extra }
    }

    /// Returns the number of rows of a result that the client has received from another member.
    fn sent(&self, qid: i64) -> u64 {
        match (self.results.get(&qid), &self.open) {
            (Some(ResultState::Relayed(relayed)), _) => relayed.sent(),
            (Some(ResultState::Pending(pending)), _) => pending.seen.count,
            (
                Some(ResultState::Remote { statement }),
                Some(Open { mode: Mode::Writing(Writing::There(remote)), .. }),
            ) => remote.sent(*statement),
            (Some(ResultState::Running(running)), _) => running.rows.sent_before(),
            _ => 0,
        }
    }

    /// Sends rows of a result that has started. Returns None if the leader was lost and the call has to be
    /// repeated.
    async fn pull_once<R: Records>(
        &mut self,
        qid: i64,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
        retry_until: &mut Option<Instant>,
    ) -> Result<Option<PullReply>, Failure> {
        let interrupt = Arc::clone(&self.interrupt);
        let auto_commit = self.open.is_none();
        match self.results.get_mut(&qid) {
            None => Err(failures::invalid(format!("There is no open result {qid}."))),
            Some(ResultState::Pending(_)) => {
                Err(failures::invalid("The result has not been started; this is a bug."))
            }
            Some(ResultState::Running(running)) => {
                if running.rows.are_missing && !discard {
                    return Err(failures::rows_not_kept(running.index));
                }
                // An auto-commit write is committed before its rows are sent. After a timeout the client
                // would think that it had failed.
                let deadline = running.terms.deadline.filter(|_| running.read || !auto_commit);
                let emitting = until(deadline, running.rows.emit(n, discard, records));
                let Ok(more) = interrupt.guard(emitting).await else { return Err(self.interrupted()) };
                if more.map_err(|error| running.failure(&error))? {
                    return Ok(Some(PullReply::HasMore));
                }
                if let Some(transaction) = running.composite.take() {
                    running.bookmark = interrupt.guard(Box::pin(transaction.commit())).await??;
                }
                Ok(Some(PullReply::Done(running.summary(auto_commit))))
            }
            Some(ResultState::Remote { statement }) => {
                let statement = *statement;
                Box::pin(self.pull_remote(statement, n, discard, records, retry_until)).await
            }
            Some(ResultState::Relayed(_)) => {
                let Some(ResultState::Relayed(relayed)) = self.results.remove(&qid) else { return Ok(None) };
                Box::pin(self.pull_relayed(qid, relayed, n, discard, records)).await
            }
        }
    }

    /// Starts all statements that are still pending, oldest first.
    async fn start_pending(&mut self) -> Result<(), Failure> {
        let pending: Vec<i64> = self
            .results
            .iter()
            .filter(|(_, r)| matches!(r, ResultState::Pending(_)))
            .map(|(qid, _)| *qid)
            .collect();
        for qid in pending {
            self.start(qid).await?;
        }
        Ok(())
    }

    /// Starts a statement, unless it has started before.
    async fn start(&mut self, qid: i64) -> Result<(), Failure> {
        if !matches!(self.results.get(&qid), Some(ResultState::Pending(_))) {
            return Ok(());
        }
        let Some(ResultState::Pending(pending)) = self.results.remove(&qid) else { return Ok(()) };
        let changes_accounts = changes_accounts(&pending.admitted.prepared.plan);
        let administration = changes_accounts.then(|| pending.admitted.clone());
        let is_run = changes_accounts && !matches!(pending.admitted.execution(), Execution::Explain);
        let list_before = is_run.then(|| self.process.list_version());
        let awaited = if is_run { self.awaited_database(&pending.admitted)? } else { None };
        let state = match pending.admitted.execution() {
            Execution::Explain => {
                let database = &pending.admitted.terms.database;
                let published = database.published();
                let rows = Rows::buffered(Vec::new(), published.view.clone(), Arc::clone(&database.uuid));
                ResultState::Running(pending.running(rows, published.basis()))
            }
            Execution::OnComposite => {
                // After a failure the transaction is dropped, with all its parts.
                Box::pin(self.start_on_composite(pending)).await.inspect_err(|_| self.open = None)?
            }
            Execution::InBatches if self.open.is_some() => return Err(batches::not_in_transaction()),
            Execution::InBatches => Box::pin(self.write_in_batches(*pending)).await?,
            _ if self.open.is_some() => Box::pin(self.start_in_transaction(pending)).await?,
            Execution::Read => ResultState::Running(self.read(pending).await?),
            Execution::Write | Execution::Command => Box::pin(self.write(*pending)).await?,
        };
        self.has_relayed_command |= changes_accounts && !matches!(state, ResultState::Running(_));
        // The node that runs a command announces it.
        if list_before.is_some() && matches!(state, ResultState::Running(_)) {
            match &mut self.open {
                Some(open) => open.list_before = open.list_before.or(list_before),
                None => Box::pin(self.process.announce_list(list_before)).await,
            }
        }
        match (awaited, &mut self.open) {
            // The cluster learns of the command when it is committed.
            (Some(awaited), Some(open)) => open.awaited.push(awaited),
            // A relayed statement has not run yet. The member that runs it waits.
            (Some(awaited), None) if !matches!(state, ResultState::Relayed(_)) => {
                Box::pin(self.wait_for_change(&awaited)).await?;
            }
            _ => {}
        }
        // If another member has run it, that member writes it down.
        if let Some(admitted) = administration
            && let ResultState::Running(running) = &state
            && running.counters.system_updates > 0
        {
            let user = admitted.authority.user.as_deref().unwrap_or(self.identity.principal().name());
            self.process.security.audit.note(Event::AccountsChanged, user, self.info.peer, &admitted.query);
        }
        self.results.insert(qid, state);
        Ok(())
    }

    /// Returns the form in which values are written for this client.
    fn dialect(&self) -> Dialect {
        let (major, minor) = self.info.version;
        Dialect::of(Version::new(major, minor), self.info.utc_datetimes)
    }

    fn finish_result(&mut self, qid: i64) {
        let finished = self.results.remove(&qid);
        if !matches!(&finished, Some(ResultState::Running(running)) if running.read) {
            self.written_at = Instant::now();
        }
        if let Some(ResultState::Relayed(relayed)) = finished {
            self.relays.give_back(relayed.into_relay());
        }
        if self.open.is_none() {
            self.presence.end(false);
            self.next_qid = 0;
        }
    }
}

/// Fails if this node is not a member of its cluster.
fn check_member(process: &Process) -> Result<(), Failure> {
    process.no_member().map_or(Ok(()), |why| Err(failures::no_member(&why)))
}

/// Waits for rows to be made or sent, but only until `deadline`. So the time limit also holds while the client
/// does not read.
async fn until<T>(
    deadline: Option<Instant>,
    emitting: impl Future<Output = Result<T, ExecError>>,
) -> Result<T, ExecError> {
    match deadline {
        None => emitting.await,
        Some(deadline) => {
            let done = tokio::time::timeout_at(deadline.into(), emitting).await;
            done.unwrap_or_else(|_| Err(ExecError::timed_out()))
        }
    }
}
