//! Statement metrics and the slow query log.
//!
//! [`MeteredSession`] is a transparent wrapper around a session. A statement's duration is the time its RUN
//! and PULLs take on this node, excluding waits for a slow client. Parameter values are user data and are
//! only logged if configured.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use samyama_api::{
    Auth, Backend, CommitReply, ConnectionInfo, Failure, PipelinedStatement, PullReply, RecordSink,
    RouteRequest, RoutingTable, RunReply, Session, TransactionOptions,
};
use samyama_base::clock::now_ns;
use samyama_base::histogram::Histogram;
use samyama_base::shards::{SHARDS, current_shard};
use samyama_graph::entity_records::Entities;
use samyama_graph::{Map, Value};
use samyama_memory::Budget;
use samyama_session::admit::is_from_session;
use samyama_session::admit::options::TransactionSettings;
use samyama_session::compile::plan_cache::PlanSource;
use samyama_session::node::NodeContext;
use samyama_session::node::slow_statements::SlowStatement;
use samyama_session::run::{ContainedSession, SessionFactory};
use samyama_session::security::redaction::{password_position, redact_admitted, redact_rejected};
use samyama_session::shares::connections::ClientConnection;

/// Node-wide statement counters.
#[derive(Default)]
pub struct StatementMetrics {
    shards: [Shard; SHARDS],
}

/// Per-thread counters. A statement may start and finish on different threads, so only the sum is meaningful.
#[derive(Default)]
#[repr(align(128))]
pub struct Shard {
    pub read: AtomicU64,
    pub write: AtomicU64,
    pub read_write: AtomicU64,
    pub schema: AtomicU64,
    /// Failures by remedy: fix the request (`client_errors`), retry it (`transient_errors`), or involve the
    /// operator (`database_errors`).
    pub client_errors: AtomicU64,
    pub transient_errors: AtomicU64,
    pub database_errors: AtomicU64,
    pub running: AtomicU64,
    pub rows: AtomicU64,
    pub slow: AtomicU64,
    pub seconds: Histogram,
    pub committed: AtomicU64,
    pub rolled_back: AtomicU64,
    pub commit_failed: AtomicU64,
}

fn count(counter: &AtomicU64) {
    counter.fetch_add(1, Ordering::Relaxed);
}

impl StatementMetrics {
    fn shard(&self) -> &Shard {
        &self.shards[current_shard()]
    }

    /// Returns the sum of one counter over all threads.
    pub fn sum(&self, counter: fn(&Shard) -> &AtomicU64) -> u64 {
        self.shards.iter().fold(0, |sum, shard| sum.wrapping_add(counter(shard).load(Ordering::Relaxed)))
    }

    /// Returns the per-thread latency histograms.
    pub fn seconds(&self) -> impl Iterator<Item = &Histogram> {
        self.shards.iter().map(|shard| &shard.seconds)
    }
}

impl Shard {
    fn record_success(&self, kind: &str) {
        count(match kind {
            "w" => &self.write,
            "rw" => &self.read_write,
            "s" => &self.schema,
            _ => &self.read,
        });
    }

    fn record_failure(&self, failure: &Failure) {
        count(match failure.code.split('.').nth(1) {
            Some("ClientError") => &self.client_errors,
            Some("TransientError") => &self.transient_errors,
            _ => &self.database_errors,
        });
    }
}

#[derive(Clone, Copy, Debug)]
pub struct SlowLog {
    /// Statements that take at least this long are logged. None disables the log.
    pub threshold: Option<Duration>,
    /// Whether the values of parameters are logged as well.
    pub parameters: bool,
}

/// The backend for network clients.
pub struct MeteredBackend {
    inner: Arc<SessionFactory>,
    metrics: Arc<StatementMetrics>,
    slow: SlowLog,
}

impl MeteredBackend {
    pub fn new(inner: Arc<SessionFactory>, metrics: Arc<StatementMetrics>, slow: SlowLog) -> Self {
        Self { inner, metrics, slow }
    }
}

pub struct ConnectionBackend {
    pub shared: Arc<MeteredBackend>,
    pub connection: Arc<ClientConnection>,
}

impl Backend for ConnectionBackend {
    type Session = MeteredSession;

    fn memory(&self) -> Option<Arc<dyn Budget>> {
        Some(self.connection.memory())
    }

    fn connect(&self, info: ConnectionInfo) -> MeteredSession {
        let MeteredBackend { inner, metrics, slow } = &*self.shared;
        let (peer, forwarded_by) = (info.peer, info.forwarded_by);
        MeteredSession {
            session: ContainedSession::new(inner.connect(info, Arc::clone(&self.connection))),
            node_context: Arc::clone(&inner.node_context),
            metrics: Arc::clone(metrics),
            slow: *slow,
            peer,
            forwarded_by,
            in_transaction: false,
            statements: Vec::new(),
        }
    }
}

/// A statement between RUN and its last row.
struct TrackedStatement {
    qid: Option<i64>,
    query: Arc<str>,
    parameters: Arc<Map>,
    plan: Option<PlanSource>,
    /// The settings of its transaction. None if it failed before they were known.
    settings: Option<Arc<TransactionSettings>>,
    /// The duration of RUN.
    compile: Duration,
    /// The total duration of RUN and all PULLs so far.
    elapsed: Duration,
    rows: u64,
}

/// A session whose statements are counted and timed.
pub struct MeteredSession {
    session: ContainedSession,
    node_context: Arc<NodeContext>,
    metrics: Arc<StatementMetrics>,
    slow: SlowLog,
    peer: Option<SocketAddr>,
    forwarded_by: Option<u64>,
    in_transaction: bool,
    statements: Vec<TrackedStatement>,
}

impl Drop for MeteredSession {
    fn drop(&mut self) {
        self.discard_all();
    }
}

impl MeteredSession {
    pub fn user(&self) -> &str {
        self.session.user()
    }

    /// Drops unfinished statements and removes them from the running count.
    fn discard_all(&mut self) {
        if !self.statements.is_empty() {
            self.metrics.shard().running.fetch_sub(self.statements.len() as u64, Ordering::Relaxed);
        }
        self.statements.clear();
    }

    fn take(&mut self, qid: Option<i64>) -> Option<TrackedStatement> {
        let at = match qid {
            None => self.statements.len().checked_sub(1),
            Some(_) => self.statements.iter().position(|statement| statement.qid == qid),
        }?;
        Some(self.statements.swap_remove(at))
    }

    fn end(&self, statement: &TrackedStatement, outcome: Result<&Map, &Failure>) {
        let shard = self.metrics.shard();
        shard.running.fetch_sub(1, Ordering::Relaxed);
        shard.seconds.observe(statement.elapsed);
        shard.rows.fetch_add(statement.rows, Ordering::Relaxed);
        match outcome {
            Ok(summary) => shard.record_success(text_of(summary, "type")),
            Err(failure) => shard.record_failure(failure),
        }
        if self.slow.threshold.is_some_and(|threshold| statement.elapsed >= threshold) {
            count(&shard.slow);
            self.log_slow(statement, outcome);
        }
    }

    fn log_slow(&self, statement: &TrackedStatement, outcome: Result<&Map, &Failure>) {
        let plan = match statement.plan {
            Some(PlanSource::Cached) => "cached",
            Some(PlanSource::Compiled) => "compiled",
            None => "unknown",
        };
        let is_admitted = statement.plan.is_some();
        let query =
            if is_admitted { redact_admitted(&statement.query) } else { redact_rejected(&statement.query) };
        let parameters = (self.slow.parameters
            && is_admitted
            && password_position(&statement.query).is_none())
        .then(|| {
            statement.parameters.iter().filter(|(name, _)| !is_from_session(name)).collect::<BTreeMap<_, _>>()
        })
        .map(|parameters| redact_admitted(&format!("{parameters:?}")));
        self.node_context.slow.record(SlowStatement {
            at_ms: (now_ns() / 1_000_000) as i64,
            elapsed_ms: statement.elapsed.as_millis() as i64,
            plan_ms: statement.compile.as_millis() as i64,
            rows: statement.rows as i64,
            database: statement.settings.as_ref().map(|settings| Arc::clone(&settings.database.name)),
            database_uuid: statement.settings.as_ref().map(|settings| Arc::clone(&settings.database.uuid)),
            user: self.session.user().to_owned(),
            query: query.clone(),
            error: outcome.err().map(|failure| failure.code.to_string()),
        });
        tracing::warn!(
            query = query.as_str(),
            elapsed_ms = statement.elapsed.as_millis() as u64,
            compile_ms = statement.compile.as_millis() as u64,
            plan,
            rows = statement.rows,
            kind = outcome.map_or("", |summary| text_of(summary, "type")),
            outcome = outcome.map_or_else(|failure| failure.code.as_str(), |_| "ok"),
            client = self.peer.map(|peer| peer.to_string()),
            forwarded_by = self.forwarded_by,
            in_transaction = self.in_transaction,
            parameters,
            "slow query"
        );
    }
}

fn text_of<'a>(summary: &'a Map, key: &str) -> &'a str {
    match summary.get(key) {
        Some(Value::String(text)) => text,
        _ => "",
    }
}

impl Session for MeteredSession {
    async fn authenticate(&mut self, auth: Auth) -> Result<(), Failure> {
        self.session.authenticate(auth).await
    }

    async fn route(&mut self, request: RouteRequest) -> Result<RoutingTable, Failure> {
        self.session.route(request).await
    }

    async fn begin(&mut self, options: TransactionOptions) -> Result<Map, Failure> {
        let result = self.session.begin(options).await;
        match &result {
            Ok(_) => self.in_transaction = true,
            Err(failure) => self.metrics.shard().record_failure(failure),
        }
        result
    }

    async fn run(
        &mut self,
        query: Arc<str>,
        parameters: Arc<Map>,
        options: Option<TransactionOptions>,
    ) -> Result<RunReply, Failure> {
        let started = Instant::now();
        count(&self.metrics.shard().running);
        let reply = self.session.run(Arc::clone(&query), Arc::clone(&parameters), options).await;
        let compile = started.elapsed();
        let mut statement = TrackedStatement {
            qid: None,
            query,
            parameters,
            plan: None,
            settings: None,
            compile,
            elapsed: compile,
            rows: 0,
        };
        match &reply {
            Ok(reply) => {
                statement.qid = reply.qid;
                if let Some(admitted) = self.session.admitted() {
                    statement.plan = Some(admitted.prepared.source);
                    statement.settings = Some(Arc::clone(&admitted.settings));
                    // Unlike the originals, these have passwords redacted.
                    statement.query = Arc::clone(&admitted.query);
                    statement.parameters = Arc::clone(&admitted.parameters);
                }
                self.statements.push(statement);
            }
            Err(failure) => self.end(&statement, Err(failure)),
        }
        reply
    }

    async fn pull<R: RecordSink>(
        &mut self,
        qid: Option<i64>,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
    ) -> Result<PullReply, Failure> {
        let started = Instant::now();
        let mut counting = CountingSink { inner: records, rows: 0, waited: Duration::ZERO };
        let reply = self.session.pull(qid, n, discard, &mut counting).await;
        let CountingSink { rows, waited, .. } = counting;
        if let Some(mut statement) = self.take(qid) {
            statement.rows += rows;
            statement.elapsed += started.elapsed().saturating_sub(waited);
            match &reply {
                Ok(PullReply::HasMore) => self.statements.push(statement),
                Ok(PullReply::Done(summary)) => self.end(&statement, Ok(summary)),
                Err(failure) => self.end(&statement, Err(failure)),
            }
        }
        reply
    }

    fn announce(&mut self, pipeline: Vec<PipelinedStatement>) {
        self.session.announce(pipeline);
    }

    fn supports_lookahead(&self) -> bool {
        self.session.supports_lookahead()
    }

    fn has_pending_outcome(&self) -> bool {
        self.session.has_pending_outcome()
    }

    fn delivery_failure(&self, cause: Failure) -> Failure {
        self.session.delivery_failure(cause)
    }

    fn transaction_failure(&self, cause: Failure) -> Failure {
        self.session.transaction_failure(cause)
    }

    async fn commit(&mut self, forward: Value) -> Result<CommitReply, Failure> {
        let reply = self.session.commit(forward).await;
        self.discard_all();
        self.in_transaction = false;
        match &reply {
            Ok(_) => count(&self.metrics.shard().committed),
            Err(failure) => {
                count(&self.metrics.shard().commit_failed);
                self.metrics.shard().record_failure(failure);
            }
        }
        reply
    }

    async fn rollback(&mut self) -> Result<(), Failure> {
        let reply = self.session.rollback().await;
        self.discard_all();
        self.in_transaction = false;
        count(&self.metrics.shard().rolled_back);
        reply
    }

    async fn wait_while_idle(&mut self) -> Infallible {
        self.session.wait_while_idle().await
    }

    async fn reset(&mut self) {
        self.session.reset().await;
        self.discard_all();
        if std::mem::take(&mut self.in_transaction) {
            count(&self.metrics.shard().rolled_back);
        }
    }

    fn interrupter(&self) -> Arc<dyn Fn() + Send + Sync> {
        self.session.interrupter()
    }

    fn logoff(&mut self) {
        self.session.logoff();
        self.discard_all();
        self.in_transaction = false;
    }
}

/// Counts the records sent and the time spent waiting for the client.
struct CountingSink<'a, R> {
    inner: &'a mut R,
    rows: u64,
    waited: Duration,
}

impl<R: RecordSink> RecordSink for CountingSink<'_, R> {
    fn record(&mut self, values: &[Value], entities: &dyn Entities) {
        self.rows += 1;
        self.inner.record(values, entities);
    }

    fn raw(&mut self, record: &[u8]) {
        self.rows += 1;
        self.inner.raw(record);
    }

    fn is_full(&self) -> bool {
        self.inner.is_full()
    }

    async fn flush_if_full(&mut self) -> io::Result<()> {
        // This is called after every batch, so the clock is read only if there is something to wait for.
        let mut started = None;
        let mut flushing = pin!(self.inner.flush_if_full());
        let flushed = poll_fn(|cx| {
            let polled = flushing.as_mut().poll(cx);
            if polled.is_pending() {
                started.get_or_insert_with(Instant::now);
            }
            polled
        })
        .await;
        self.waited += started.map_or(Duration::ZERO, |started| started.elapsed());
        flushed
    }
}
