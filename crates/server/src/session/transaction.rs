//! Runs explicit transactions for a session.

use std::sync::Arc;
use std::time::Instant;

use samyama_bolt::{Failure, TransactionOptions};
use samyama_raft::{LogIndex, MemberId};

use super::composite::CompositeTransaction;
use super::databases::SessionDatabase;
use super::leader::{Seeker, WritePlace};
use super::options::Terms;
use super::remote::{Moved, RemoteTransaction, Transcript};
use super::repeated::RepeatedTransaction;
use super::statement::{Pending, ResultState};
use super::{BoltSession, result};
use crate::clock::now_ns;
use crate::database::Database;
use crate::databases::waiting::Awaited;
use crate::failures::{self, of_execution, of_read, of_refusal};
use crate::forward::{KeyRing, RelayNote, Relays};
use crate::keys::RelayKey;
use crate::lane::{Answer, HeldTransaction, Kind, Refusal, Reply, Transaction};
use crate::process::Admission;
use crate::shared::{Published, Shared};
use crate::submit::{self, GivenUp, Leader, Settled, Submission, Undone};

/// An open explicit transaction.
pub struct Open {
    pub terms: Arc<Terms>,
    /// The options as the client has sent them. They are sent to the leader if another member leads.
    pub options: TransactionOptions,
    /// The time of BEGIN, in nanoseconds since the epoch.
    pub began_ns: i128,
    pub mode: Mode,
    /// The databases for which statements have said WAIT.
    pub awaited: Vec<Awaited>,
    /// The version of the list of databases before the first command about users or databases, if one has run on this node.
    pub list_before: Option<u128>,
    /// Whether a command about users or databases has been admitted.
    pub changes_accounts: bool,
    _admission: Admission,
}

/// The access mode of a transaction, with its state.
pub enum Mode {
    /// The access mode is READ. All statements see the same view, which is None before the first one.
    Reading(Option<Arc<Published>>),
    Writing(Writing),
    /// The database is a composite one.
    Composite(Arc<CompositeTransaction>),
}

/// Where a transaction that may write is open.
pub enum Writing {
    /// Nothing has run yet.
    Nowhere,
    /// In the lane of this node.
    Here(HeldTransaction),
    /// On another member, which leads.
    There(Box<RemoteTransaction>),
    /// Nowhere any more, because its leader is lost. It can run again when it is certain that it was not
    /// committed.
    Lost(Box<Transcript>),
    /// It was committed before, under the same key.
    Repeated(RepeatedTransaction),
}

impl Open {
    pub fn new(terms: Arc<Terms>, options: TransactionOptions, mode: Mode, admission: Admission) -> Self {
        Self {
            terms,
            options,
            began_ns: now_ns(),
            mode,
            awaited: Vec::new(),
            list_before: None,
            changes_accounts: false,
            _admission: admission,
        }
    }

    /// Returns whether nothing has run yet.
    pub fn is_untouched(&self) -> bool {
        match &self.mode {
            Mode::Reading(published) => published.is_none(),
            Mode::Writing(writing) => matches!(writing, Writing::Nowhere),
            Mode::Composite(transaction) => transaction.is_untouched(),
        }
    }

    pub async fn rollback(self, relays: &Relays) {
        if let Mode::Writing(Writing::There(remote)) = self.mode
            && let Some(relay) = remote.rollback().await
        {
            relays.give_back(relay);
        }
    }
}

/// Returns the failure for a client whose transaction could not be finished on another leader either.
pub(super) fn lost(given_up: GivenUp<Failure>) -> Failure {
    match given_up {
        GivenUp::Failed(failure) => failure,
        GivenUp::NotDone => failures::leader_lost(),
        GivenUp::Unknown => failures::unknown(),
    }
}

impl BoltSession {
    /// Returns the mode in which a transaction begins.
    pub(super) fn mode_of(&self, terms: &Terms, options: &TransactionOptions) -> Mode {
        if terms.database.is_composite() {
            return Mode::Composite(self.begin_on_composite(terms, options));
        }
        if terms.read_only { Mode::Reading(None) } else { Mode::Writing(Writing::Nowhere) }
    }

    /// Commits a transaction. Returns the log index for its bookmark. This cannot be interrupted, because a
    /// client that has sent COMMIT has to be told what became of it.
    pub(super) async fn commit_open(
        &mut self,
        mut open: Open,
        note: Option<RelayNote>,
    ) -> Result<LogIndex, Failure> {
        if let Some(note) = note.filter(|note| note.settles) {
            return self.settle_for_member(&open.terms.database, note.key).await;
        }
        let database = Arc::clone(&open.terms.database);
        let index = match &mut open.mode {
            Mode::Reading(Some(published)) => published.index,
            Mode::Reading(None) | Mode::Writing(Writing::Nowhere) => database.published().index,
            Mode::Writing(Writing::Repeated(repeat)) => repeat.commit()?,
            Mode::Writing(Writing::Here(held)) => {
                commit_here(&database, held.take(), note.map(|note| note.key)).await?
            }
            Mode::Composite(_) => {
                return Err(failures::invalid("A composite database has no log of its own."));
            }
            Mode::Writing(Writing::There(_) | Writing::Lost(_)) => {
                let mut transaction = OpenTransaction { session: self, open: &mut open };
                submit::commit(&mut transaction).await.map_err(lost)?
            }
        };
        Ok(index)
    }

    /// Settles a key for another member. Returns the log index at which its transaction was committed, and
    /// fails if it was not.
    async fn settle_for_member(
        &self,
        database: &SessionDatabase,
        key: RelayKey,
    ) -> Result<LogIndex, Failure> {
        match self.place_of_writes(database) {
            // If this node does not lead, its lane refuses the request.
            Ok(_) | Err(Undone::NotDone) => {}
            Err(Undone::Told(failure)) => return Err(failure),
            Err(_) => return Err(failures::no_leader()),
        }
        match submit::settle_here(&database.lane, key).await {
            Some(Settled::Applied(index)) => Ok(index),
            Some(Settled::Never) => Err(failures::abandoned()),
            Some(Settled::Unknown) => Err(of_refusal(&Refusal::KeyStale)),
            None => Err(failures::no_leader()),
        }
    }

    /// Starts a statement in the open transaction. If it fails, the transaction ends.
    pub(super) async fn start_in_transaction(
        &mut self,
        pending: Box<Pending>,
    ) -> Result<ResultState, Failure> {
        let Some(mut open) = self.open.take() else {
            return Err(failures::invalid("There is no open transaction."));
        };
        let state = match &open.mode {
            Mode::Reading(_) => self.read_in_transaction(&mut open, pending).await,
            Mode::Writing(_) => self.write_in_transaction(&mut open, &pending).await,
            Mode::Composite(_) => Err(failures::invalid("A composite database has no graph of its own.")),
        };
        // After a failure the transaction is dropped, which gives up everything that it holds.
        if state.is_ok() {
            self.open = Some(open);
        }
        state
    }

    async fn read_in_transaction(
        &mut self,
        open: &mut Open,
        pending: Box<Pending>,
    ) -> Result<ResultState, Failure> {
        let published = match &open.mode {
            Mode::Reading(Some(published)) => Arc::clone(published),
            _ => self.read_view(&open.terms, Instant::now()).await?.0,
        };
        open.mode = Mode::Reading(Some(Arc::clone(&published)));
        let mut statement = self.statement(&pending, open.began_ns);
        statement.authority = self.authority_now(&pending.admitted)?;
        let statement = Arc::new(statement);
        let reading = result::read(&self.process, &open.terms.database, statement, published.view.clone());
        let rows = self.interrupt.guard(reading).await?;
        let rows = rows.map_err(|error| of_execution(&error, pending.admitted.terms.client_timeout))?;
        Ok(ResultState::Running(pending.running(rows, published.basis())))
    }

    /// Runs a statement of a transaction that may write. The first statement waits for a leader if none is
    /// known.
    async fn write_in_transaction(
        &mut self,
        open: &mut Open,
        pending: &Pending,
    ) -> Result<ResultState, Failure> {
        let database = Arc::clone(&open.terms.database);
        let mut submission = Submission::uncommitted();
        loop {
            let asked = database.raft.leader_now();
            let undone = match self.step(open, pending).await {
                Ok(state) => return Ok(state),
                Err(undone) => undone,
            };
            let seeker = Seeker { session: self, database: &database };
            let again = Box::pin(submit::again(&seeker, &mut submission, asked, undone));
            self.interrupt.guard(again).await?.map_err(|given_up| match given_up {
                GivenUp::Failed(failure) => failure,
                GivenUp::NotDone | GivenUp::Unknown => failures::no_leader(),
            })?;
        }
    }

    /// Runs a statement where the transaction is open. The first statement opens it.
    async fn step(&self, open: &mut Open, pending: &Pending) -> Result<ResultState, Undone<Failure>> {
        let database = &open.terms.database;
        let Mode::Writing(writing) = &mut open.mode else {
            return Err(failures::write_in_read_mode().into());
        };
        if matches!(writing, Writing::Nowhere)
            && let WritePlace::There(node) = self.place_of_writes(database)?
        {
            *writing = Writing::There(Box::new(self.begin_at(node, database, &open.options).await?));
        }
        let transaction = match writing {
            Writing::Repeated(repeat) => {
                let running = repeat.run(pending)?;
                return Ok(ResultState::Running(Box::new(running)));
            }
            Writing::There(remote) => return Ok(ResultState::Remote { statement: remote.run(pending)? }),
            Writing::Lost(_) => return Err(failures::leader_lost().into()),
            Writing::Nowhere => None,
            Writing::Here(held) => held.take(),
        };
        let is_first = matches!(writing, Writing::Nowhere);
        let statement = Arc::new(self.statement(pending, open.began_ns));
        let reply = database.lane.run(Kind::Step { statement, transaction });
        match self.interrupt.guard(reply).await? {
            Reply::Answer(answer) => Ok(stepped(open, pending, *answer)?),
            Reply::Repeated(applied) => {
                let key = open.terms.client_key.as_deref().unwrap_or_default();
                let mut repeat = RepeatedTransaction::new(key, &applied)?;
                let running = repeat.run(pending)?;
                open.mode = Mode::Writing(Writing::Repeated(repeat));
                Ok(ResultState::Running(Box::new(running)))
            }
            Reply::Refused(Refusal::NotLeader) if is_first => Err(Undone::NotDone),
            Reply::Refused(refusal) => Err(of_refusal(&refusal).into()),
        }
    }

    /// Opens a transaction on another member.
    async fn begin_at(
        &self,
        node: MemberId,
        database: &SessionDatabase,
        options: &TransactionOptions,
    ) -> Result<RemoteTransaction, Undone<Failure>> {
        let opening = Box::pin(self.open_relay(node, database));
        let relay = self.interrupt.guard(opening).await?.map_err(|error| Self::unopened(node, error))?;
        RemoteTransaction::begin(relay, options).map_err(|error| error.into_failure(node).into())
    }
}

/// Commits a transaction in the lane of this node.
async fn commit_here(
    database: &Database,
    transaction: Option<Box<Transaction>>,
    relay: Option<RelayKey>,
) -> Result<LogIndex, Failure> {
    let Some(transaction) = transaction else { return Ok(database.published().index) };
    match database.lane.run(Kind::Commit { transaction, relay }).await {
        Reply::Answer(answer) if answer.proven => Ok(answer.index),
        // The transaction has changed nothing. What it has read was true if this node still leads.
        Reply::Answer(answer) => {
            let confirmed = database.confirm(answer.leader).await.map_err(|error| of_read(&error))?;
            confirmed.ok_or_else(failures::leader_lost)
        }
        Reply::Repeated(applied) => Ok(applied.index),
        Reply::Refused(refusal) => Err(of_refusal(&refusal)),
    }
}

/// Turns the answer of the lane into a result, and keeps the transaction, which comes back with it.
fn stepped(open: &mut Open, pending: &Pending, answer: Answer) -> Result<ResultState, Failure> {
    let Answer { outcome, index, leader, transaction, .. } = answer;
    let held = HeldTransaction::new(transaction, open.terms.database.lane.clone());
    let ran = outcome.map_err(|error| of_execution(&error, pending.admitted.terms.client_timeout))?;
    open.mode = Mode::Writing(Writing::Here(held));
    Ok(ResultState::Running(Box::new(pending.written(ran, index, leader))))
}

/// The open transaction of a session, for `crate::submit`.
pub(super) struct OpenTransaction<'a> {
    pub session: &'a mut BoltSession,
    pub open: &'a mut Open,
}

impl OpenTransaction<'_> {
    fn seeker(&self) -> Seeker<'_> {
        Seeker { session: self.session, database: &self.open.terms.database }
    }
}

impl Leader for OpenTransaction<'_> {
    type Failure = Failure;

    fn shared(&self) -> &Shared {
        &self.open.terms.database.shared
    }

    fn keys(&self) -> &Arc<KeyRing> {
        &self.open.terms.database.relay_keys
    }

    fn leader(&self) -> Option<MemberId> {
        self.seeker().leader()
    }

    async fn leader_change(&self) {
        self.seeker().leader_change().await;
    }

    async fn settle(&self, key: RelayKey) -> Option<Settled> {
        self.seeker().settle(key).await
    }
}

impl submit::Transaction for OpenTransaction<'_> {
    async fn commit(&mut self, note: RelayNote) -> Result<LogIndex, Undone<Failure>> {
        let nowhere = Mode::Writing(Writing::Nowhere);
        match std::mem::replace(&mut self.open.mode, nowhere) {
            Mode::Writing(Writing::There(mut remote)) => match remote.relay.commit(note).await {
                Ok(index) => {
                    self.session.relays.give_back(remote.relay);
                    Ok(index)
                }
                Err(error) => {
                    let node = remote.relay.node();
                    self.open.mode = Mode::Writing(Writing::Lost(Box::new(remote.transcript)));
                    Err(self.session.undone(node, error))
                }
            },
            // The transaction has run again on this node, which leads now.
            Mode::Writing(Writing::Here(mut held)) => {
                Ok(commit_here(&self.open.terms.database, held.take(), None).await?)
            }
            lost => {
                self.open.mode = lost;
                Err(Undone::NotDone)
            }
        }
    }

    async fn run_again(&mut self) -> Result<(), Undone<Failure>> {
        let Mode::Writing(writing) = &mut self.open.mode else { return Ok(()) };
        let mut transcript = match std::mem::replace(writing, Writing::Nowhere) {
            Writing::There(remote) => remote.transcript,
            Writing::Lost(transcript) => *transcript,
            other => {
                *writing = other;
                return Ok(());
            }
        };
        if transcript.is_too_long() {
            return Err(failures::leader_lost().into());
        }
        let moved = self.session.run_transcript(self.open, &mut transcript).await;
        let (writing, ran) = match moved {
            Ok(Moved::Here(held)) => (Writing::Here(held), Ok(())),
            Ok(Moved::There(relay)) => {
                (Writing::There(Box::new(RemoteTransaction { relay: *relay, transcript })), Ok(()))
            }
            Err(undone) => (Writing::Lost(Box::new(transcript)), Err(undone)),
        };
        self.open.mode = Mode::Writing(writing);
        ran
    }
}
