//! Where a subtransaction of a composite transaction is open: in a session on this node, or on another member if this
//! node does not host the database.

use std::sync::Arc;
use std::time::Instant;

use samyama_api::{ConnectionInfo, Failure, PullReply, RecordSink, Session, TransactionOptions, codes};
use samyama_base::watch;
use samyama_exec::PlanMode;
use samyama_graph::{Map, Value};
use samyama_raft::MemberId;
use samyama_replica::catalog::DatabaseRecord;

use crate::admit::Admitted;
use crate::database::{Database, bookmark_prefix};
use crate::failures::{self};
use crate::forward::{ForwardConnection, ForwardError, Forwarder, RecordDigest, Repeatable};
use crate::node::NodeContext;
use crate::node::resources::SessionClient;
use crate::run::ContainedSession;
use crate::run::remote::DiscardRecords;
use crate::security::principal::Principal;
use crate::shares::memory::TenantMemory;

pub(super) enum SubtxLocation {
    Local(Box<ContainedSession>),
    Remote(Box<Remote>),
}

impl SubtxLocation {
    /// Returns whether any statement failure aborts the transaction, as it does on a remote member.
    pub fn aborts_on_failure(&self) -> bool {
        matches!(self, SubtxLocation::Remote(_))
    }

    pub async fn begin<R: RecordSink>(
        &mut self,
        options: TransactionOptions,
        records: &mut R,
    ) -> Result<(), Failure> {
        match self {
            SubtxLocation::Local(session) => session.begin(options).await.map(drop),
            SubtxLocation::Remote(remote) => remote.begin(&options, records).await,
        }
    }

    /// Sends a statement and returns its query id.
    pub async fn run(&mut self, text: Arc<str>, parameters: Arc<Map>) -> Result<Option<i64>, Failure> {
        match self {
            SubtxLocation::Local(session) => session.run(text, parameters, None).await.map(|reply| reply.qid),
            SubtxLocation::Remote(remote) => remote.run(&text, &parameters).map(Some),
        }
    }

    /// Pulls up to `n` rows, or all if None.
    pub async fn pull<R: RecordSink>(
        &mut self,
        qid: Option<i64>,
        n: Option<u64>,
        records: &mut R,
    ) -> Result<PullReply, Failure> {
        match self {
            SubtxLocation::Local(session) => session.pull(qid, n, false, records).await,
            SubtxLocation::Remote(remote) => remote.pull(qid.unwrap_or(0), n, false, records).await,
        }
    }

    /// Waits for `next`. If the transaction is terminated or times out first, aborts it to free its views.
    pub async fn idle_until<T>(&mut self, next: impl Future<Output = T>) -> T {
        let SubtxLocation::Local(session) = self else { return next.await };
        tokio::select! {
            biased;
            value = next => value,
            never = session.wait_while_idle() => match never {},
        }
    }

    /// Drops a result that has more rows. Bolt allows no commit while one is open.
    pub async fn abandon(&mut self, qid: Option<i64>) -> Result<(), Failure> {
        match self {
            SubtxLocation::Local(session) => session.abandon_everywhere(qid).await,
            SubtxLocation::Remote(remote) => {
                remote.pull(qid.unwrap_or(0), None, true, &mut DiscardRecords).await.map(drop)
            }
        }
    }

    /// Commits, and returns the bookmark.
    pub async fn commit(&mut self) -> Result<Arc<str>, Failure> {
        match self {
            SubtxLocation::Local(session) => session.commit(Value::Null).await.map(|reply| reply.bookmark),
            SubtxLocation::Remote(remote) => remote.commit().await,
        }
    }

    /// Aborts all open work. For a remote subtransaction, closing the connection has that effect.
    pub async fn end(&mut self) {
        if let SubtxLocation::Local(session) = self {
            session.reset().await;
        }
    }
}

/// A transaction on another member.
pub(in crate::run) struct Remote {
    forwarder: Arc<Forwarder>,
    info: Arc<ConnectionInfo>,
    principal: Principal,
    memory: Arc<TenantMemory>,
    /// The candidate members, in the order to try them.
    members: Vec<MemberId>,
    /// Tracks the leader, if the transaction is useless on any other member.
    leader: Option<watch::Receiver<Option<MemberId>>>,
    bookmark_prefix: Arc<str>,
    open: Option<OpenForward>,
}

struct OpenForward {
    forward: ForwardConnection,
    /// A forwarding connection aborts when the leader changes. This constant channel keeps a transaction that any
    /// member can serve on its member.
    _location: watch::Sender<Option<MemberId>>,
    statements: usize,
    is_read_only: bool,
    /// The options of the statement, if there is no explicit transaction.
    auto_commit: Option<TransactionOptions>,
    /// Whether a statement was sent that commits transactions of its own.
    has_batches: bool,
}

impl Remote {
    pub fn new(
        node_context: &NodeContext,
        record: &DatabaseRecord,
        client: SessionClient,
        memory: Arc<TenantMemory>,
    ) -> Self {
        let (status, SessionClient { forwarder, info, principal }) = (node_context.locate(record), client);
        let mut members: Vec<_> = status.members.iter().map(|member| member.id).collect();
        members.sort_by_key(|id| Some(*id) != status.leader);
        let bookmark_prefix = bookmark_prefix(&record.desired.name, record.group);
        Self { forwarder, info, principal, memory, members, leader: None, bookmark_prefix, open: None }
    }

    /// Creates a transaction on the current leader of a database that this node also serves.
    pub fn on_leader(
        database: &Database,
        leader: MemberId,
        client: SessionClient,
        memory: Arc<TenantMemory>,
    ) -> Self {
        let SessionClient { forwarder, info, principal } = client;
        let (members, leader) = (vec![leader], Some(database.raft.leader()));
        let bookmark_prefix = Arc::clone(&database.bookmark_prefix);
        Self { forwarder, info, principal, memory, members, leader, bookmark_prefix, open: None }
    }

    /// Finds a member that would accept a transaction with these options. Unless `is_auto_commit`, also begins it.
    pub async fn connect(
        &mut self,
        options: &TransactionOptions,
        is_auto_commit: bool,
    ) -> Result<(), Failure> {
        // The probe must not count as a statement under the client's idempotency key.
        self.begin(&TransactionOptions { metadata: Arc::default(), ..options.clone() }, &mut DiscardRecords)
            .await?;
        let open = self.open.as_mut().ok_or_else(failures::leader_lost)?;
        if !open.forward.reset().await.unwrap_or(false) {
            return Err(failures::leader_lost());
        }
        (open.statements, open.auto_commit) = (0, is_auto_commit.then(|| options.clone()));
        if is_auto_commit {
            return Ok(());
        }
        open.forward.begin(options).map_err(|error| error.into_failure(open.forward.node()))
    }

    /// Returns the connection to the pool after an auto-commit statement.
    pub fn release(mut self) {
        self.take_connection().into_iter().for_each(|forward| self.forwarder.release(forward));
    }

    pub fn take_connection(&mut self) -> Option<ForwardConnection> {
        self.open.take().map(|open| open.forward)
    }

    /// Returns whether a statement may commit without a COMMIT.
    pub fn commits_on_pull(&self) -> bool {
        self.open
            .as_ref()
            .is_some_and(|open| open.has_batches || open.auto_commit.is_some() && !open.is_read_only)
    }

    /// Like [`Self::run`], for a client's own statement.
    pub fn run_admitted(&mut self, admitted: &Admitted) -> Result<i64, Failure> {
        let qid = self.run(&admitted.query, &admitted.parameters)?;
        let has_batches =
            admitted.prepared.plan.is_batched() && admitted.prepared.plan.mode() != PlanMode::Explain;
        self.open.iter_mut().for_each(|open| open.has_batches |= has_batches);
        Ok(qid)
    }

    /// Opens the transaction on the first member that accepts it. A write transaction requires the leader.
    async fn begin<R: RecordSink>(
        &mut self,
        options: &TransactionOptions,
        records: &mut R,
    ) -> Result<(), Failure> {
        let mut failure = failures::no_leader();
        for node in self.members.clone() {
            let may_be_pooled = self.forwarder.has_idle(node);
            let mut started = self.begin_at(node, options, records).await;
            if may_be_pooled && matches!(started, Err(ForwardError::Lost(_))) {
                // The member may have restarted since its connections were put into the pool.
                self.forwarder.evict_idle(node);
                started = self.begin_at(node, options, records).await;
            }
            match started {
                Ok(open) => {
                    self.open = Some(open);
                    return Ok(());
                }
                Err(ForwardError::Remote(rejection))
                    if rejection.code != codes::NOT_A_LEADER && !failures::had_no_effect(&rejection) =>
                {
                    return Err(rejection);
                }
                Err(error) => failure = error.into_failure(node),
            }
        }
        Err(failure)
    }

    async fn begin_at<R: RecordSink>(
        &self,
        node: MemberId,
        options: &TransactionOptions,
        records: &mut R,
    ) -> Result<OpenForward, ForwardError> {
        let location = watch::Sender::new(Some(node));
        let leader = self.leader.clone().unwrap_or_else(|| location.subscribe());
        let bookmark_prefix = Arc::clone(&self.bookmark_prefix);
        let mut forward = self
            .forwarder
            .open(node, &self.principal, &self.info, bookmark_prefix, leader, &self.memory)
            .await?;
        forward.begin(options)?;
        // The member only checks the database and its leadership on the first statement.
        forward.run("RETURN 1", &Map::new(), None)?;
        forward.pull(0, None, true, records, &mut RecordDigest::default(), RecordDigest::default()).await?;
        Ok(OpenForward {
            forward,
            _location: location,
            statements: 1,
            is_read_only: options.read_only,
            auto_commit: None,
            has_batches: false,
        })
    }

    pub fn run(&mut self, text: &str, parameters: &Map) -> Result<i64, Failure> {
        let open = self.open.as_mut().ok_or_else(failures::leader_lost)?;
        let node = open.forward.node();
        open.forward
            .run(text, parameters, open.auto_commit.as_ref())
            .map_err(|error| error.into_failure(node))?;
        open.statements += 1;
        Ok(open.statements as i64 - 1)
    }

    pub async fn pull<R: RecordSink>(
        &mut self,
        qid: i64,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
    ) -> Result<PullReply, Failure> {
        let commits = self.commits_on_pull();
        let open = self.open.as_mut().ok_or_else(failures::leader_lost)?;
        if commits {
            open.forward.set_repeatable(Repeatable::No);
        }
        let (node, statement) = (open.forward.node(), qid as usize);
        let sent_at = Instant::now();
        let pulled = open
            .forward
            .pull(statement, n, discard, records, &mut RecordDigest::default(), RecordDigest::default())
            .await;
        if commits && matches!(pulled, Err(ForwardError::Lost(_) | ForwardError::NoMemory(_))) {
            return Err(failures::unknown());
        }
        pulled.or_else(|error| self.forwarder.check_retry(node, sent_at).and(Err(error.into_failure(node))))
    }

    pub async fn commit(&mut self) -> Result<Arc<str>, Failure> {
        let mut open = self.open.take().ok_or_else(failures::leader_lost)?;
        match open.forward.commit_unkeyed().await {
            Ok(bookmark) => {
                self.forwarder.release(open.forward);
                Ok(bookmark)
            }
            Err(ForwardError::Remote(failure)) => Err(failure),
            // The subtransaction that writes commits after those that read, so nothing is committed yet.
            Err(error) if open.is_read_only => Err(error.into_failure(open.forward.node())),
            Err(_) => Err(failures::unknown()),
        }
    }
}
