//! The writer task: receives jobs, proposes entries, and opens and closes as leadership changes.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Bytes;
use samyama_base::failpoints::{self, Failpoint};
use samyama_base::ticks::TimeSlice;
use samyama_base::watch;
use samyama_memory::Consumer;
use samyama_raft::{Leadership, LogIndex};
use tokio::sync::{mpsc, oneshot};

use super::core::Core;
use super::epoch::{PendingActions, PoolRun, Waiter};
use super::in_flight::{InFlight, Proposal};
use super::job::{Job, JobKind, Receivers, Rejection, Reply, reject};
use super::loan::HeadLoan;
use super::locks::LockSettings;
use super::metrics::WriterMetrics;
use crate::engine::{Failed, RunOn, Statement, WriteResult};
use crate::entry::{EntryHeader, WriterEpoch, stray_part};
use crate::host::Host;
use crate::limits::{
    ENTRIES_IN_FLIGHT_MAX, ENTRIES_IN_FLIGHT_TARGET, ENTRY_BYTES_TARGET, ENTRY_FLUSH_BYTES, LEADER_WAIT,
    LIGHT_EFFECTS_MAX, PARTS_IN_FLIGHT_MAX, THREAD_BYTES, UNRESERVED_POOL_WRITES, WRITER_TICK,
    WRITER_TURN_STATEMENTS_MAX,
};
use crate::state::ReplicaState;

/// Set from when this node is the leader and has applied its whole log until it steps down. Holds the
/// leadership and the applied index at the start of that period.
pub type ReadyReceiver = watch::Receiver<Option<(Leadership, LogIndex)>>;

/// The writer's interface to the log. Tests and the simulator provide their own implementations.
pub trait ProposalLog: Send + Sync + 'static {
    /// Proposes an entry. Resolves when it is applied locally or the proposal fails.
    fn propose(&self, payload: Bytes) -> Proposal;
    /// Returns the channel that indicates whether the writer may be open.
    fn ready(&self) -> ReadyReceiver;
    /// Returns whether this node is or may become the leader.
    fn may_lead(&self) -> bool;
    /// Returns why the log is currently rejecting entries, such as a full disk, or None if it accepts them.
    fn disk_full_reason(&self) -> Option<Arc<str>>;
}

/// The writer's configurable limits.
#[derive(Clone, Copy, Debug)]
pub struct WriterLimits {
    /// The writer pauses while uncommitted entries total at least this size.
    pub uncommitted_bytes_max: usize,
    /// The minimum id for new nodes and relationships.
    pub entity_id_min: u64,
    /// The size limit of the idempotency key table.
    pub retained_bytes_max: usize,
    /// If an entry does not commit within this time, its clients get an unknown outcome.
    pub commit_timeout: Duration,
    pub locks: LockSettings,
}

pub(super) enum Message {
    Job(Job),
    /// The session rolled back this transaction.
    End(u64),
    /// The last turn ended with statements left in the queue.
    Continue,
    /// A job has returned from [`Job::prepare`].
    Prepared(Job),
    /// A statement has run on the pool, with this result.
    PoolDone(Box<PoolRun>, Result<WriteResult, Failed>),
    BorrowHead(oneshot::Sender<HeadLoan>),
}

/// A session's handle to the writer. Cheap to clone.
#[derive(Clone)]
pub struct WriterHandle {
    sender: mpsc::UnboundedSender<Message>,
    pub metrics: Arc<WriterMetrics>,
}

impl WriterHandle {
    /// Starts the writer as a task on the host of `replica`.
    pub fn start(log: Arc<dyn ProposalLog>, replica: Arc<ReplicaState>, limits: WriterLimits) -> Self {
        let (sender, receiver) = mpsc::unbounded_channel();
        let metrics = Arc::new(WriterMetrics::default());
        let host = Arc::clone(replica.host());
        let writer = Writer {
            ready: log.ready(),
            log,
            core: Core::new(Arc::clone(&replica), Arc::clone(&metrics)),
            replica,
            host: Arc::clone(&host),
            receiver,
            pool: sender.downgrade(),
            pool_threads: Arc::default(),
            borrower: None,
            sealed: VecDeque::new(),
            in_flight: InFlight::new(host.now()),
            limits,
            last_epoch: None,
            appended: false,
            is_busy: false,
            closed_until: None,
            consecutive_panics: 0,
            metrics: Arc::clone(&metrics),
        };
        let (mut task, watched) = (Box::pin(writer.run()), Arc::clone(&metrics));
        host.spawn(Box::pin(std::future::poll_fn(move |cx| {
            watched.activity.step(|| task.as_mut().poll(cx))
        })));
        Self { sender, metrics }
    }

    /// Runs a job. Resolves when it is rejected or everything its result depends on is applied.
    pub async fn run(&self, kind: JobKind) -> Reply {
        let (job, reply) = Job::new(kind);
        self.metrics.statements.fetch_add(1, Ordering::Relaxed);
        if self.sender.send(Message::Job(job)).is_err() {
            return Reply::Rejected(Rejection::NotLeader);
        }
        reply.await.unwrap_or(Reply::Rejected(Rejection::Unknown))
    }

    /// Submits a session's pipelined auto-commit writes. Each takes effect only if its predecessors do, and
    /// gets its result once everything it depends on is applied.
    pub fn run_pipelined(&self, statements: Vec<Arc<Statement>>) -> Receivers {
        self.metrics.statements.fetch_add(statements.len() as u64, Ordering::Relaxed);
        let Some((job, receivers)) = Job::pipeline(statements) else { return Receivers::new() };
        if let Err(mpsc::error::SendError(Message::Job(job))) = self.sender.send(Message::Job(job)) {
            reject(job, Rejection::NotLeader);
        }
        receivers
    }

    /// Blocks until the writer pauses. Returns None if it is closed.
    pub(crate) fn borrow_head(&self) -> Option<HeadLoan> {
        let (borrower, loan) = oneshot::channel();
        self.sender.send(Message::BorrowHead(borrower)).ok()?;
        loan.blocking_recv().ok()
    }

    /// Ends a transaction without COMMIT.
    pub fn end(&self, transaction: u64) {
        // A writer that has stopped holds no locks.
        drop(self.sender.send(Message::End(transaction)));
    }
}

/// A payload that is ready to be proposed: an entry, or a part of one.
pub(super) struct Sealed {
    header: EntryHeader,
    payload: Bytes,
    /// The jobs waiting for the entry. For a multipart entry, they are attached to the last part.
    pub(super) waiters: Vec<Waiter>,
}

pub(super) struct Writer {
    pub(super) host: Arc<dyn Host>,
    pub(super) log: Arc<dyn ProposalLog>,
    ready: ReadyReceiver,
    pub(super) replica: Arc<ReplicaState>,
    pub(super) core: Core,
    receiver: mpsc::UnboundedReceiver<Message>,
    /// The other end of `receiver`, for results from the pool and for messages of the writer to itself. It is
    /// weak, so that the writer ends when the last [`WriterHandle`] is dropped.
    pub(super) pool: mpsc::WeakUnboundedSender<Message>,
    /// Each statement that runs on the pool has a clone of this.
    pool_threads: Arc<()>,
    pub(super) borrower: Option<oneshot::Sender<HeadLoan>>,
    /// The unproposed parts of a large entry. No statements run until these drain, since their entries would
    /// only queue behind them.
    pub(super) sealed: VecDeque<Sealed>,
    pub(super) in_flight: InFlight,
    pub(super) limits: WriterLimits,
    /// The current or most recent epoch.
    pub(super) last_epoch: Option<WriterEpoch>,
    /// Whether the log may contain an entry of the last epoch.
    pub(super) appended: bool,
    /// Whether the last entry had more than one transaction.
    is_busy: bool,
    /// The end of the backoff after a rejected proposal.
    pub(super) closed_until: Option<Instant>,
    /// The number of internal panics since the last commit.
    pub(super) consecutive_panics: u32,
    pub(super) metrics: Arc<WriterMetrics>,
}

impl Writer {
    /// Runs the writer until the node stops.
    pub(super) async fn serve(&mut self) {
        let mut tick = None;
        loop {
            if tick.is_none() && self.needs_ticks() {
                self.in_flight.resume(self.host.now());
                tick = Some(self.host.sleep_until(self.host.now() + WRITER_TICK));
            }
            let next = self.closed_until.or_else(|| self.is_delaying_entry().then(|| self.next_entry_at()));
            let next = next.map(|at| self.host.sleep_until(at));
            tokio::select! {
                biased;
                Some(arrival) = self.in_flight.arrival(), if !self.in_flight.is_empty() => self.handle_outcome(arrival),
                changed = self.ready.changed() => {
                    if changed.is_err() {
                        return;
                    }
                }
                // Polled before messages so that they cannot starve the tick.
                () = sleep_or_pending(tick.as_mut()) => {
                    self.core.tick(self.host.now());
                    self.time_out_entries();
                    tick = self.needs_ticks().then(|| self.host.sleep_until(self.host.now() + WRITER_TICK));
                }
                message = self.receiver.recv() => match message {
                    Some(message) => self.handle_message(message),
                    None => return,
                },
                () = sleep_or_pending(next) => self.closed_until = None,
            }
            self.follow_leadership();
            self.turn().await;
            self.lend_head().await;
        }
    }

    /// Returns true if a timeout is pending, or the writer waits to open. An idle writer has no timer.
    fn needs_ticks(&self) -> bool {
        let waits = match &self.core.open {
            Some(open) => !open.locks.is_empty(),
            None => self.ready.borrow().is_some(),
        };
        waits || self.core.has_work() || !self.in_flight.is_empty()
    }

    /// Returns true if statements have run and their entry is delayed, so that more statements can join it.
    fn is_delaying_entry(&self) -> bool {
        self.sealed.is_empty()
            && self.core.open.as_ref().is_some_and(|open| !open.head.batch_is_empty())
            && self.in_flight.len() < ENTRIES_IN_FLIGHT_MAX
    }

    /// Returns the deadline for proposing a delayed entry.
    fn next_entry_at(&self) -> Instant {
        self.in_flight.next_proposal_at().unwrap_or_else(|| self.host.now())
    }

    /// Returns whether the pending entry may be proposed now.
    ///
    /// A few large entries cost less than many small ones. Two in flight keep the disk busy while further
    /// statements accumulate in the next. If commits are slow for other reasons, such as network latency,
    /// more entries are proposed at intervals ([`InFlight::next_proposal_at`]).
    fn may_propose(&self) -> bool {
        let bytes = self.core.open.as_ref().map_or(0, |open| open.head.batch_bytes());
        match self.in_flight.len() {
            ENTRIES_IN_FLIGHT_MAX.. => false,
            count if count < ENTRIES_IN_FLIGHT_TARGET => true,
            _ => bytes >= ENTRY_FLUSH_BYTES || self.host.now() >= self.next_entry_at(),
        }
    }

    /// Runs the jobs that have queued, and proposes their entry.
    async fn turn(&mut self) {
        self.drain();
        if !self.in_flight.is_empty() || self.is_busy {
            // Writes are concurrent. Yield so that sessions with pending requests can join this entry.
            self.host.yield_now().await;
            self.drain();
        }
        let mut actions = PendingActions::default();
        self.propose_sealed();
        let slice = TimeSlice::start();
        for _ in 0..WRITER_TURN_STATEMENTS_MAX {
            if slice.is_over() || !self.has_capacity() || !self.core.run_next(&mut actions) {
                break;
            }
            if self.core.open.as_ref().is_some_and(|open| open.head.batch_bytes() >= ENTRY_BYTES_TARGET) {
                self.propose();
            }
        }
        self.start_pool_runs(actions);
        self.start_preparations();
        self.propose();
        self.resolve_dependents();
        if self.core.open.is_some() && self.core.has_work() && self.has_capacity() {
            // Jobs remain in the queue. Continue after handling pending messages.
            if let Some(sender) = self.pool.upgrade() {
                drop(sender.send(Message::Continue));
            }
        }
        if std::mem::take(&mut self.core.must_yield) || slice.is_over() {
            self.host.yield_now().await;
        }
    }

    /// Returns whether uncommitted data is below its limit, so that more statements may run. Resolving an
    /// entry frees capacity.
    fn has_capacity(&self) -> bool {
        self.sealed.is_empty()
            && self.in_flight.len() < ENTRIES_IN_FLIGHT_MAX
            && self.in_flight.bytes() < self.limits.uncommitted_bytes_max
    }

    fn drain(&mut self) {
        while let Ok(message) = self.receiver.try_recv() {
            self.handle_message(message);
        }
    }

    fn handle_message(&mut self, message: Message) {
        match message {
            Message::Job(job) => self.core.push(job),
            Message::Prepared(job) => self.core.resume(job),
            Message::End(id) => self.core.end(id),
            Message::Continue => {}
            Message::BorrowHead(borrower) => self.borrower = Some(borrower),
            Message::PoolDone(run, result) => {
                let PoolRun { job, transaction, .. } = *run;
                let is_heavy = transaction.is_heavy()
                    || result.as_ref().is_ok_and(|result| {
                        result.effects.len() > LIGHT_EFFECTS_MAX || !result.builds.is_empty()
                    });
                self.core.install_ready_indexes();
                self.core.handle(is_heavy, |core| {
                    core.finish(job, transaction, result.map_err(|failed| failed.error))
                });
            }
        }
    }

    fn start_pool_runs(&mut self, actions: PendingActions) {
        for mut run in actions.pool {
            let Some(sender) = self.pool.upgrade() else { return };
            let memory = run.statement.resources.memory.clone();
            let reserved = memory
                .filter(|_| Arc::strong_count(&self.pool_threads) > UNRESERVED_POOL_WRITES)
                .map(|memory| memory.reserve(Consumer::Query, THREAD_BYTES));
            let thread = match reserved.transpose() {
                Ok(reservation) => (reservation, Arc::clone(&self.pool_threads)),
                Err(error) => {
                    drop(sender.send(Message::PoolDone(Box::new(run), Err(Failed { error, dirty: false }))));
                    continue;
                }
            };
            self.metrics.pool_runs.fetch_add(1, Ordering::Relaxed);
            let host = Arc::clone(&self.host);
            self.host.spawn_blocking(Box::new(move || {
                let result = run.transaction.run(&*host, &run.statement, RunOn::Pool, &run.context);
                drop(thread);
                drop(sender.send(Message::PoolDone(Box::new(run), result)));
            }));
        }
    }

    fn start_preparations(&mut self) {
        for mut job in std::mem::take(&mut self.core.preparing) {
            let Some(sender) = self.pool.upgrade() else { return };
            let entries_max = self.limits.locks.read_set_entries_max;
            (job.queued_since, job.attempts.blocked_since) = (None, None);
            self.host.spawn_blocking(Box::new(move || {
                job.prepare(entries_max);
                drop(sender.send(Message::Prepared(job)));
            }));
        }
    }

    /// Seals and proposes the pending entry if it is due.
    fn propose(&mut self) {
        if !self.sealed.is_empty() || !self.may_propose() {
            return;
        }
        let Some(open) = &mut self.core.open else { return };
        if !open.head.batch_is_empty() {
            failpoints::hit(Failpoint::Writer);
        }
        let Some((header, payloads)) = open.head.seal() else { return };
        let mut waiters = std::mem::take(&mut open.waiters);
        if self.in_flight.is_empty() {
            waiters.extend(std::mem::take(&mut open.dependents));
        }
        self.is_busy = header.count > 1;
        self.metrics.transactions.fetch_add(u64::from(header.count), Ordering::Relaxed);
        for payload in payloads {
            self.sealed.push_back(Sealed { header, payload, waiters: Vec::new() });
        }
        if let Some(last) = self.sealed.back_mut() {
            last.waiters = waiters;
        }
        self.propose_sealed();
    }

    /// Proposes the payloads that are ready, in order, but only a few parts of a large entry at a time.
    fn propose_sealed(&mut self) {
        while let Some(next) = self.sealed.pop_front() {
            if next.header.parts > 1 && self.in_flight.len() >= PARTS_IN_FLIGHT_MAX {
                return self.sealed.push_front(next);
            }
            let Sealed { header, payload, mut waiters } = next;
            let bytes = payload.len();
            for waiter in &mut waiters {
                waiter.job.reply.is_proposed = waiter.number.is_some();
            }
            self.metrics.entries.fetch_add(1, Ordering::Relaxed);
            self.metrics.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
            let proposal = self.log.propose(payload);
            failpoints::hit(Failpoint::WriterProposed);
            self.in_flight.push(header, bytes, waiters, proposal, self.host.now());
        }
    }

    /// Closes the writer, if this epoch is still the current one. Statements that were not proposed go back
    /// into the queue.
    pub(super) fn close(&mut self, epoch: WriterEpoch) {
        if self.core.open.as_ref().is_none_or(|open| open.head.epoch() != epoch) {
            return;
        }
        self.core.close();
        for job in self.drop_sealed().into_iter().rev().filter_map(Waiter::into_job) {
            self.core.queue.push_front(job);
        }
    }

    /// Drops the parts that were not proposed. An entry takes effect with its last part, so this entry never
    /// does. Returns the jobs that wait for it.
    pub(super) fn drop_sealed(&mut self) -> Vec<Waiter> {
        std::mem::take(&mut self.sealed).into_iter().flat_map(|sealed| sealed.waiters).collect()
    }

    /// Opens or closes the writer as leadership requires.
    fn follow_leadership(&mut self) {
        let ready = *self.ready.borrow_and_update();
        match (ready, self.core.open.as_ref().map(|open| open.head.epoch())) {
            (Some((leader, _)), Some(epoch)) if epoch.leader == leader => {}
            (Some((leader, index)), None) => self.try_open(leader, index),
            (_, Some(epoch)) => {
                // Proposals in flight keep their waiters, because their outcomes will still arrive.
                self.close(epoch);
                if let Some((leader, index)) = ready {
                    self.try_open(leader, index);
                }
            }
            (None, None) => {}
        }
        if self.core.open.is_none() && !self.core.queue.is_empty() {
            self.reject_queued();
        }
    }

    /// Rejects queued jobs if another node is the leader or there has been none for too long. Their sessions
    /// retry on the next leader.
    fn reject_queued(&mut self) {
        let may_lead = self.log.may_lead();
        let disk_full_reason = self.log.disk_full_reason();
        let now = self.host.now();
        for mut job in std::mem::take(&mut self.core.queue) {
            let since = *job.waiting_since.get_or_insert(now);
            if may_lead && now.duration_since(since) < LEADER_WAIT {
                self.core.queue.push_back(job);
                continue;
            }
            match &disk_full_reason {
                Some(reason) if may_lead => reject(job, Rejection::NoSpace(Arc::clone(reason))),
                _ => reject(job, Rejection::NotLeader),
            }
        }
    }

    /// Opens the writer unless an earlier proposal is unresolved.
    fn try_open(&mut self, leader: Leadership, index: LogIndex) {
        if self.closed_until.is_some() {
            return;
        }
        let published = self.replica.published();
        if !self.in_flight.is_empty() || published.index < index {
            return;
        }
        let epoch = WriterEpoch { leader, opened_at: published.index };
        // The log may contain entries of an epoch with the same leader and the same index. Two epochs
        // must never be equal, so the writer waits until those entries are applied and the index is higher.
        if self.last_epoch == Some(epoch) && self.appended {
            return;
        }
        tracing::debug!(term = leader.term, index = published.index, "opening the writer");
        self.core.open(epoch, &published, self.limits);
        if self.replica.has_partial_entry.load(Ordering::Relaxed) {
            // The last epoch abandoned a large entry, which would stay in memory until the next write.
            let proposal = self.log.propose(stray_part(
                epoch,
                published.view.transaction_number() + 1,
                self.replica.version.active(),
            ));
            self.host.spawn(Box::pin(async move { drop(proposal.await) }));
        }
        self.last_epoch = Some(epoch);
        self.appended = false;
        self.metrics.epochs.fetch_add(1, Ordering::Relaxed);
    }

    /// Shuts down the writer. Queued jobs are rejected, and proposed jobs get an unknown outcome.
    pub(super) fn stop(mut self) {
        if let Some(epoch) = self.core.open.as_ref().map(|open| open.head.epoch()) {
            self.close(epoch);
        }
        for job in std::mem::take(&mut self.core.queue) {
            reject(job, Rejection::NotLeader);
        }
        for waiter in self.in_flight.into_waiters() {
            reject(waiter.job, Rejection::Unknown);
        }
    }
}

/// Waits until the sleep ends, or forever if there is none.
async fn sleep_or_pending(sleep: Option<impl Future<Output = ()>>) {
    match sleep {
        Some(sleep) => sleep.await,
        None => std::future::pending().await,
    }
}
