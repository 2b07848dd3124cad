//! Runs explicit transactions for a session.

use std::sync::Arc;
use std::time::Instant;

use samyama_api::{Failure, TransactionOptions, codes, gql};
use samyama_base::clock::now_ns;
use samyama_exec::{Counters, PlanKind};
use samyama_graph::ReadScope;
use samyama_memory::Reservation;
use samyama_raft::{LogIndex, MemberId};
use samyama_replica::catalog::DatabaseRecord;
use samyama_replica::keys::ForwardKey;
use samyama_replica::state::{Published, ReplicaState};
use samyama_replica::submit::key_allocator::{ForwardMetadata, KeyAllocator};
use samyama_replica::submit::{
    self, AttemptError, Completion, Leader, Resolution, Submission, SubmitError, interpret,
};
use samyama_replica::writer::{HeldTransaction, JobKind, JobResponse, Rejection};

use super::composite::CompositeTransaction;
use super::composite::location::Remote;
use super::duplicate::DuplicateTransaction;
use super::leader::{LeaderLocator, WriteTarget};
use super::remote::{RemoteTransaction, ReplayTarget, Transcript};
use super::statement::{Pending, ResultState};
use super::{ClientSession, result};
use crate::admit::databases::{SessionDatabase, explain_if_closed};
use crate::admit::options::{TransactionSettings, memory_bytes};
use crate::admit::{Admitted, Execution};
use crate::failures::{self, from_exec_error, from_read_error, from_rejection};
use crate::forward::{Ending, Forwarder};
use crate::node::databases::waiting::WaitTarget;
use crate::shares::quota::{Permit, Quota};

pub(super) struct ExplicitTransaction {
    pub settings: Arc<TransactionSettings>,
    /// The client's options, needed for forwarding.
    pub options: TransactionOptions,
    /// The time of BEGIN, in nanoseconds since the epoch.
    pub started_ns: i128,
    pub mode: Mode,
    /// The log index of what procedures have committed on a remote leader. The bookmark must cover it.
    pub independent_index: LogIndex,
    has_independent_commits: bool,
    has_writes: bool,
    /// The databases named by commands with WAIT.
    pub wait_for: Vec<WaitTarget>,
    /// Whether an administration command was admitted.
    pub changes_system: bool,
    /// Whether one of them names a database.
    pub changes_databases: bool,
    /// Whether a statement of this read transaction saw a graph filtered by privileges.
    was_restricted: bool,
    /// The scope of its first read, and whether a later read had a different one.
    first_scope: Option<ReadScope>,
    has_scope_changed: bool,
    _permit: Permit,
    /// The memory of its options, and of its changes and reads on this node.
    _charge: Reservation,
    changes_charge: Option<Reservation>,
}

/// The access mode of a transaction, with its state.
pub(super) enum Mode {
    /// The access mode is READ. All statements see the same view, which is None before the first one.
    Reading(Option<Arc<Published>>),
    Writing(Writing),
    Composite(Arc<CompositeTransaction>),
    /// Another member runs it. The record is that of the database after USE, if only other members serve it.
    Proxied(Option<Arc<DatabaseRecord>>, Box<Remote>),
}

/// The location of a write transaction.
pub enum Writing {
    /// Nothing has run yet.
    NotStarted,
    /// On the local writer.
    Local(HeldTransaction),
    /// On a remote leader.
    Remote(Box<RemoteTransaction>),
    /// Its leader was lost. It can be replayed once it is known not to have committed.
    Lost(Box<Transcript>),
    /// Already committed under the same key.
    Duplicate(DuplicateTransaction),
}

impl ExplicitTransaction {
    /// # Errors
    /// The node, the user or the database has too many open transactions, or no memory left.
    pub fn new(
        settings: Arc<TransactionSettings>,
        options: TransactionOptions,
        mode: Mode,
        quota: &Arc<Quota>,
    ) -> Result<Self, Failure> {
        let tenant = &settings.database.tenant;
        let permit = quota.try_acquire(tenant, 1).ok_or_else(|| {
            let shares = tenant.describe_shares().unwrap_or_default();
            let reason = format!(
                "Too many transactions are open: limits.transactions_max is {}.{shares}",
                quota.capacity
            );
            Failure::new(codes::MAXIMUM_TRANSACTION_LIMIT_REACHED, gql::LIMIT_REACHED, reason)
        })?;
        Ok(Self {
            _charge: settings.database.charge(memory_bytes(&options))?,
            changes_charge: None,
            settings,
            options,
            started_ns: now_ns(),
            mode,
            independent_index: 0,
            has_independent_commits: false,
            has_writes: false,
            wait_for: Vec::new(),
            changes_system: false,
            changes_databases: false,
            was_restricted: false,
            first_scope: None,
            has_scope_changed: false,
            _permit: permit,
        })
    }

    /// Returns whether nothing has run yet.
    pub fn is_unused(&self) -> bool {
        match &self.mode {
            Mode::Reading(published) => published.is_none(),
            Mode::Writing(writing) => matches!(writing, Writing::NotStarted),
            Mode::Composite(transaction) => transaction.is_unused(),
            Mode::Proxied(..) => false,
        }
    }

    /// As in Neo4j, a procedure may commit independently of the caller's transaction. That transaction must not
    /// write: its locks would block those commits, and a conflict would make the driver repeat the procedure.
    pub fn check_independent_commits(
        &mut self,
        admitted: &Admitted,
        has_open_results: bool,
    ) -> Result<(), Failure> {
        let stages = admitted.prepared.plan.stages();
        let problem = match admitted.execution() {
            Execution::InBatches if stages.iter().any(|stage| stage.inner.is_some()) => {
                "A query with 'CALL { ... } IN TRANSACTIONS' can only be executed in an implicit transaction"
            }
            Execution::InBatches
                if self.has_writes || stages.iter().any(|stage| stage.outer.kind() != PlanKind::Read) =>
            {
                "A procedure that commits its own transactions cannot follow a write of its transaction, or share \
                 a statement with one"
            }
            Execution::InBatches if has_open_results && !self.is_unused() => {
                "A procedure that commits its own transactions cannot run before the earlier results are consumed"
            }
            Execution::Write | Execution::Command if self.has_independent_commits => {
                "A write cannot follow a procedure that has committed its own transactions"
            }
            execution => {
                self.has_independent_commits |= execution == Execution::InBatches;
                self.has_writes |= matches!(execution, Execution::Write | Execution::Command);
                return Ok(());
            }
        };
        let advice = "run it on the session (`session.run`, or `:auto` in a shell), not inside a transaction";
        Err(Failure::new(
            codes::TRANSACTION_START_FAILED,
            gql::INVALID_TRANSACTION_STATE,
            format!("{problem}: {advice}."),
        ))
    }

    /// Undoes the statements so far. A later one starts on the newest graph.
    pub async fn end(&mut self, forwarder: &Forwarder, ending: Ending) {
        let forward = match &mut self.mode {
            Mode::Writing(writing) => match std::mem::replace(writing, Writing::NotStarted) {
                Writing::Remote(remote) => Some(remote.forward),
                _ => None,
            },
            Mode::Proxied(_, remote) => remote.take_connection(),
            Mode::Reading(_) | Mode::Composite(_) => None,
        };
        if let Some(mut forward) = forward
            && forward.end(ending).await
        {
            forwarder.release(forward);
        }
    }
}

/// Returns the failure for a transaction that could not fail over.
pub(super) fn failover_failure(submit_error: SubmitError<Failure>) -> Failure {
    match submit_error {
        SubmitError::Failed(failure) => failure,
        SubmitError::NoEffect => failures::leader_lost(),
        SubmitError::Unknown => failures::unknown(),
    }
}

impl ClientSession {
    pub(super) fn transaction_mode(
        &self,
        settings: &TransactionSettings,
        options: &TransactionOptions,
    ) -> Mode {
        if settings.database.is_composite() {
            return Mode::Composite(self.begin_on_composite(settings, options));
        }
        if settings.read_only { Mode::Reading(None) } else { Mode::Writing(Writing::NotStarted) }
    }

    /// Moves an open transaction that has run no statements to another database.
    pub(super) fn move_transaction(
        &mut self,
        settings: &Arc<TransactionSettings>,
        options: TransactionOptions,
    ) -> Result<(), Failure> {
        let Some(started_ns) = self.open.take().map(|open| open.started_ns) else { return Ok(()) };
        let (mode, quota) =
            (self.transaction_mode(settings, &options), &self.client.node_context.shares.transactions);
        self.open = Some(ExplicitTransaction {
            started_ns,
            ..ExplicitTransaction::new(Arc::clone(settings), options, mode, quota)?
        });
        Ok(())
    }

    /// Commits a transaction. Returns the log index for its bookmark. This cannot be interrupted, because a
    /// client that has sent COMMIT must learn the outcome.
    pub(super) async fn commit_open(
        &mut self,
        mut open: ExplicitTransaction,
        forwarding: Option<ForwardMetadata>,
    ) -> Result<LogIndex, Failure> {
        if let Some(forwarding) = forwarding.filter(|forwarding| forwarding.resolve_only) {
            return self.resolve_for_member(&open.settings.database, forwarding.key).await;
        }
        let database = Arc::clone(&open.settings.database);
        let index = match &mut open.mode {
            Mode::Reading(Some(published)) => published.index,
            Mode::Reading(None) | Mode::Writing(Writing::NotStarted) => database.published().index,
            Mode::Writing(Writing::Duplicate(duplicate)) => duplicate.commit()?,
            Mode::Writing(Writing::Local(held)) => {
                // A closed replica fails the commit in a way that lets a forwarding member replay it.
                if !database.published().is_closed {
                    self.client.require_running(&database).await?;
                }
                commit_locally(&open.settings, held, forwarding.map(|forwarding| forwarding.key)).await?
            }
            Mode::Composite(_) | Mode::Proxied(..) => {
                return Err(failures::invalid("The database has no log on this node."));
            }
            Mode::Writing(Writing::Remote(_) | Writing::Lost(_)) => {
                let mut transaction = OpenTransaction { session: self, open: &mut open };
                submit::commit(&mut transaction).await.map_err(failover_failure)?
            }
        };
        Ok(index.max(open.independent_index))
    }

    /// Resolves a key for another member. Returns the log index at which its transaction was committed, and
    /// fails if it was not.
    async fn resolve_for_member(
        &self,
        database: &SessionDatabase,
        key: ForwardKey,
    ) -> Result<LogIndex, Failure> {
        match self.write_target(database) {
            // The writer rejects the request if this node is not the leader.
            Ok(_) | Err(AttemptError::NoEffect) => {}
            Err(AttemptError::Final(failure)) => return Err(failure),
            Err(_) => return Err(failures::no_leader()),
        }
        match submit::resolve_locally(&database.writer, key).await {
            Some(Resolution::Applied(index)) => Ok(index),
            Some(Resolution::NotApplied) => Err(failures::abandoned()),
            Some(Resolution::Unknown) => Err(from_rejection(&Rejection::StaleKey)),
            None => Err(failures::no_leader()),
        }
    }

    /// Starts a statement in the open transaction. If it fails, the transaction ends.
    pub(super) async fn start_in_transaction(
        &mut self,
        mut pending: Box<Pending>,
    ) -> Result<ResultState, Failure> {
        let Some(mut open) = self.open.take() else {
            return Err(failures::invalid("There is no open transaction."));
        };
        let state = match &open.mode {
            Mode::Reading(_) => self.read_in_transaction(&mut open, pending).await,
            Mode::Writing(_) => self.write_in_transaction(&mut open, &mut pending).await,
            Mode::Composite(_) | Mode::Proxied(..) => {
                Err(failures::invalid("The database has no graph on this node."))
            }
        };
        // After a failure the transaction is dropped, which releases everything that it holds.
        state.inspect(|_| self.open = Some(open))
    }

    async fn read_in_transaction(
        &mut self,
        open: &mut ExplicitTransaction,
        mut pending: Box<Pending>,
    ) -> Result<ResultState, Failure> {
        let published = match &open.mode {
            Mode::Reading(Some(published)) => Arc::clone(published),
            _ => self.read_view(&open.settings, Instant::now()).await?.0,
        };
        open.mode = Mode::Reading(Some(Arc::clone(&published)));
        self.client.registration.set_local(&open.settings.database.replica);
        self.client.replan(&mut pending.admitted).await?;
        let mut statement = self.statement(&pending, open.started_ns);
        statement.security = self.client.current_security(&pending.admitted)?;
        let scope = statement.security.read_scope();
        open.has_scope_changed |= *open.first_scope.get_or_insert(scope) != scope;
        statement.security.has_scope_changed = open.has_scope_changed;
        statement.security.was_restricted = open.was_restricted;
        open.was_restricted |= !statement.security.can_read_all(&published.view);
        let statement = Arc::new(statement);
        let reading = result::read(
            &self.client.node_context,
            &open.settings.database,
            statement,
            published.view.clone(),
        );
        let rows = self.client.interrupt.guard(reading).await?;
        let rows = rows.map_err(|error| from_exec_error(&error, pending.admitted.settings.client_timeout))?;
        Ok(ResultState::Running(pending.into_running(rows, published.position())))
    }

    /// Runs a statement of a transaction that may write. The first statement waits for a leader if none is
    /// known.
    async fn write_in_transaction(
        &mut self,
        open: &mut ExplicitTransaction,
        pending: &mut Pending,
    ) -> Result<ResultState, Failure> {
        let database = Arc::clone(&open.settings.database);
        let mut submission = Submission::uncommitted();
        loop {
            let attempted_leader = database.raft.current_leader();
            let attempt_error = match self.step(open, pending).await {
                Ok(state) => return Ok(state),
                Err(attempt_error) => attempt_error,
            };
            let locator = LeaderLocator { session: self, database: &database };
            let retrying =
                Box::pin(submit::prepare_retry(&locator, &mut submission, attempted_leader, attempt_error));
            let failure = match self.client.interrupt.guard(retrying).await? {
                Ok(()) => continue,
                Err(SubmitError::Failed(failure)) => failure,
                Err(SubmitError::NoEffect | SubmitError::Unknown) => failures::no_leader(),
            };
            return Err(explain_if_closed(&self.client.node_context, &database, failure));
        }
    }

    /// Runs a statement where the transaction is open. The first statement opens it.
    async fn step(
        &self,
        open: &mut ExplicitTransaction,
        pending: &mut Pending,
    ) -> Result<ResultState, AttemptError<Failure>> {
        let database = &open.settings.database;
        let Mode::Writing(writing) = &mut open.mode else {
            return Err(failures::write_in_read_mode().into());
        };
        if matches!(writing, Writing::NotStarted)
            && let WriteTarget::Remote(node) = self.route_write(&mut pending.admitted).await?
        {
            *writing = Writing::Remote(Box::new(self.begin_at(node, database, &open.options).await?));
        }
        let transaction = match writing {
            Writing::Duplicate(duplicate) => {
                let running = duplicate.run(pending)?;
                return Ok(ResultState::Running(Box::new(running)));
            }
            Writing::Remote(remote) => return Ok(ResultState::Remote { statement: remote.run(pending)? }),
            Writing::Lost(_) => return Err(failures::leader_lost().into()),
            Writing::NotStarted => None,
            Writing::Local(held) => held.take(),
        };
        let is_first = matches!(writing, Writing::NotStarted);
        let statement = Arc::new(self.statement(pending, open.started_ns));
        let reply = database.writer.run(JobKind::Run { statement, transaction });
        match interpret(self.client.interrupt.guard(reply).await?, pending.admitted.settings.client_timeout) {
            Ok(Completion::Executed(response)) => {
                if response.outcome.as_ref().is_ok_and(|result| result.counters != Counters::default()) {
                    self.client.registration.transaction_handle().mark_written();
                }
                Ok(finish_step(open, pending, *response)?)
            }
            Ok(Completion::Duplicate(applied)) => {
                let key = open.settings.client_key.as_deref().unwrap_or_default();
                let mut duplicate = DuplicateTransaction::new(key, &applied)?;
                let running = duplicate.run(pending)?;
                open.mode = Mode::Writing(Writing::Duplicate(duplicate));
                Ok(ResultState::Running(Box::new(running)))
            }
            Err(AttemptError::NoEffect) if is_first => Err(AttemptError::NoEffect),
            Err(error) => Err(error.into_failure().into()),
        }
    }

    /// Opens a transaction on another member.
    async fn begin_at(
        &self,
        node: MemberId,
        database: &SessionDatabase,
        options: &TransactionOptions,
    ) -> Result<RemoteTransaction, AttemptError<Failure>> {
        let opening = Box::pin(self.open_forward(node, database));
        let forward =
            self.client.interrupt.guard(opening).await?.map_err(|error| Self::connect_error(node, error))?;
        RemoteTransaction::begin(forward, options).map_err(|error| error.into_failure(node).into())
    }
}

/// Commits a transaction on the local writer.
async fn commit_locally(
    settings: &TransactionSettings,
    held: &mut HeldTransaction,
    forward: Option<ForwardKey>,
) -> Result<LogIndex, Failure> {
    let database = &settings.database;
    let reserved = held.reserve_commit(&(Arc::clone(&database.memory) as _));
    let _reserved = reserved.map_err(|error| from_exec_error(&error, false))?;
    let Some(transaction) = held.take() else { return Ok(database.published().index) };
    let reply = database.writer.run(JobKind::Commit { transaction, forward }).await;
    match interpret(reply, settings.client_timeout).map_err(AttemptError::into_failure)? {
        Completion::Executed(response) => database
            .confirm(&response)
            .await
            .map_err(|error| from_read_error(&error))?
            .ok_or_else(failures::leader_lost),
        Completion::Duplicate(applied) => Ok(applied.index),
    }
}

/// Converts the writer's response into a result and stores the returned transaction.
fn finish_step(
    open: &mut ExplicitTransaction,
    pending: &Pending,
    response: JobResponse,
) -> Result<ResultState, Failure> {
    let JobResponse { outcome, index, leader, transaction, .. } = response;
    let bytes = transaction.as_ref().map_or(0, |transaction| transaction.memory_bytes());
    let held = HeldTransaction::new(transaction, open.settings.database.writer.clone());
    let result =
        outcome.map_err(|error| from_exec_error(&error, pending.admitted.settings.client_timeout))?;
    open.changes_charge = None;
    open.changes_charge = Some(open.settings.database.charge(bytes)?);
    open.mode = Mode::Writing(Writing::Local(held));
    Ok(ResultState::Running(Box::new(pending.finish_write(result, index, leader))))
}

/// The open transaction of a session, for `samyama_replica::submit`.
pub(super) struct OpenTransaction<'a> {
    pub session: &'a mut ClientSession,
    pub open: &'a mut ExplicitTransaction,
}

impl OpenTransaction<'_> {
    fn locator(&self) -> LeaderLocator<'_> {
        LeaderLocator { session: self.session, database: &self.open.settings.database }
    }
}

impl Leader for OpenTransaction<'_> {
    type Failure = Failure;

    fn replica(&self) -> &ReplicaState {
        &self.open.settings.database.replica
    }

    fn keys(&self) -> &Arc<KeyAllocator> {
        &self.open.settings.database.forward_keys
    }

    fn leader(&self) -> Option<MemberId> {
        self.locator().leader()
    }

    async fn leader_change(&self) {
        self.locator().leader_change().await;
    }

    async fn resolve(&self, key: ForwardKey) -> Option<Resolution> {
        self.locator().resolve(key).await
    }
}

impl submit::Transaction for OpenTransaction<'_> {
    async fn commit(&mut self, forwarding: ForwardMetadata) -> Result<LogIndex, AttemptError<Failure>> {
        let sent_at = Instant::now();
        let not_started = Mode::Writing(Writing::NotStarted);
        match std::mem::replace(&mut self.open.mode, not_started) {
            Mode::Writing(Writing::Remote(mut remote)) => match remote.forward.commit(forwarding).await {
                Ok(index) => {
                    self.session.forwarder.release(remote.forward);
                    Ok(index)
                }
                Err(error) => {
                    let node = remote.forward.node();
                    remote.transcript.last_sent = Some((node, sent_at));
                    self.open.mode = Mode::Writing(Writing::Lost(Box::new(remote.transcript)));
                    Err(self.session.attempt_error(node, error))
                }
            },
            // The transaction was replayed locally because this node became leader.
            Mode::Writing(Writing::Local(mut held)) => {
                Ok(commit_locally(&self.open.settings, &mut held, None).await?)
            }
            lost => {
                self.open.mode = lost;
                Err(AttemptError::NoEffect)
            }
        }
    }

    async fn replay(&mut self) -> Result<(), AttemptError<Failure>> {
        let Mode::Writing(writing) = &mut self.open.mode else { return Ok(()) };
        let mut transcript = match std::mem::replace(writing, Writing::NotStarted) {
            Writing::Remote(remote) => remote.transcript,
            Writing::Lost(transcript) => *transcript,
            other => {
                *writing = other;
                return Ok(());
            }
        };
        if transcript.is_too_long() {
            return Err(failures::leader_lost().into());
        }
        let replayed = self.session.replay_transcript(self.open, &mut transcript).await;
        let (writing, result) = match replayed {
            Ok(ReplayTarget::Local(held)) => (Writing::Local(held), Ok(())),
            Ok(ReplayTarget::Remote(forward)) => {
                (Writing::Remote(Box::new(RemoteTransaction { forward: *forward, transcript })), Ok(()))
            }
            Err(attempt_error) => (Writing::Lost(Box::new(transcript)), Err(attempt_error)),
        };
        self.open.mode = Mode::Writing(writing);
        result
    }
}
