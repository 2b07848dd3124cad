//! Catches session panics so that they fail the statement without closing the connection.
//!
//! Statement panics are caught in `crates/replica/src/engine/mod.rs` and writer panics in
//! `crates/replica/src/writer/panicked.rs`. [`ContainedSession`] covers the session's own work: parsing
//! options, locating the leader, forwarding and encoding rows.
//!
//! This is unwind-safe because a session owns its results and transaction, which are dropped after a panic as
//! on a disconnect. Shared state (the writer, plan cache and registry) is modified through single calls that
//! each keep it consistent.

use std::convert::Infallible;
use std::future::pending;
use std::pin::pin;
use std::sync::Arc;

use samyama_api::{
    Auth, CommitReply, Failure, PipelinedStatement, PullReply, RecordSink, RouteRequest, RoutingTable,
    RunReply, Session, TransactionOptions,
};
use samyama_base::failpoints::{self, Failpoint};
use samyama_base::panics::{PanicId, contained_future};
use samyama_graph::{Map, Value};

use super::ClientSession;
use super::remote::DiscardRecords;
use super::statement::ResultState;
use crate::admit::Admitted;
use crate::failures::{panicked, panicked_in_commit};

/// A session in which a panic ends the statement, but not the connection.
pub struct ContainedSession(ClientSession);

impl ContainedSession {
    pub fn new(session: ClientSession) -> Self {
        Self(session)
    }

    /// Returns the last statement, or None if it has started. Its text and parameters contain no passwords.
    pub fn admitted(&self) -> Option<&Admitted> {
        self.0.admitted()
    }

    pub fn user(&self) -> &str {
        self.0.user()
    }

    /// Drops a partially consumed result. None selects the last result.
    pub fn abandon(&mut self, qid: Option<i64>) {
        self.0.abandon(qid);
    }

    /// Like [`Self::abandon`], but also ends the result on another member, which would otherwise reject COMMIT.
    pub(super) async fn abandon_everywhere(&mut self, qid: Option<i64>) -> Result<(), Failure> {
        match qid.and_then(|qid| self.0.results.get(&qid)) {
            Some(ResultState::Remote { .. } | ResultState::Proxied { .. }) => {
                self.pull(qid, None, true, &mut DiscardRecords).await?;
            }
            _ => self.abandon(qid),
        }
        Ok(())
    }

    /// Like [`ContainedSession::handle_panic`], but also audits rejections. Only the client-facing session does
    /// this, so forwarded and composite statements are audited once.
    fn outcome<T>(
        &mut self,
        done: Result<Result<T, Failure>, PanicId>,
        may_commit: bool,
    ) -> Result<T, Failure> {
        self.handle_panic(done, may_commit).map_err(|failure| self.0.explain_eviction(failure)).inspect_err(
            |failure| {
                let client = &self.0.client;
                if client.registration.connection().is_some() && !client.identity.is_forwarded() {
                    client.record_rejection(failure);
                }
            },
        )
    }

    /// Turns a panic into a failure. With `may_commit`, the call may have committed something before it
    /// panicked.
    fn handle_panic<T>(
        &mut self,
        done: Result<Result<T, Failure>, PanicId>,
        may_commit: bool,
    ) -> Result<T, Failure> {
        done.unwrap_or_else(|id| {
            self.0.drop_all();
            Err(if may_commit { panicked_in_commit(id) } else { panicked(id) })
        })
    }
}

impl Session for ContainedSession {
    async fn authenticate(&mut self, auth: Auth) -> Result<(), Failure> {
        let done = contained_future(pin!(self.0.authenticate(auth))).await;
        self.handle_panic(done, false)
    }

    async fn route(&mut self, request: RouteRequest) -> Result<RoutingTable, Failure> {
        let done = contained_future(pin!(self.0.route(request))).await;
        self.outcome(done, false)
    }

    async fn begin(&mut self, options: TransactionOptions) -> Result<Map, Failure> {
        let done = contained_future(pin!(self.0.begin(options))).await;
        self.outcome(done, false)
    }

    async fn run(
        &mut self,
        query: Arc<str>,
        parameters: Arc<Map>,
        options: Option<TransactionOptions>,
    ) -> Result<RunReply, Failure> {
        let may_commit = self.0.may_commit();
        let done = contained_future(pin!(self.0.run(query, parameters, options))).await;
        self.outcome(done, may_commit).map_err(|failure| self.transaction_failure(failure))
    }

    async fn pull<R: RecordSink>(
        &mut self,
        qid: Option<i64>,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
    ) -> Result<PullReply, Failure> {
        let may_commit = self.0.may_commit();
        let done = {
            let pulling = pin!(async {
                failpoints::hit(Failpoint::Session);
                self.0.pull(qid, n, discard, records).await
            });
            contained_future(pulling).await
        };
        self.outcome(done, may_commit).map_err(|cause| self.transaction_failure(self.delivery_failure(cause)))
    }

    fn announce(&mut self, pipeline: Vec<PipelinedStatement>) {
        self.0.announce(pipeline);
    }

    fn supports_lookahead(&self) -> bool {
        self.0.supports_lookahead()
    }

    fn has_pending_outcome(&self) -> bool {
        self.0.has_pending_outcome()
    }

    fn delivery_failure(&self, cause: Failure) -> Failure {
        self.0.delivery_failure(cause)
    }

    fn transaction_failure(&self, cause: Failure) -> Failure {
        self.0.transaction_failure(cause)
    }

    async fn commit(&mut self, forward: Value) -> Result<CommitReply, Failure> {
        let done = contained_future(pin!(self.0.commit(forward))).await;
        let outcome = self.outcome(done, true).map_err(|failure| self.transaction_failure(failure));
        self.0.has_procedure_commits = false;
        outcome
    }

    async fn rollback(&mut self) -> Result<(), Failure> {
        let done = contained_future(pin!(self.0.rollback())).await;
        self.outcome(done, false)
    }

    async fn wait_while_idle(&mut self) -> Infallible {
        let result = contained_future(pin!(self.0.wait_while_idle())).await;
        if result.is_err() {
            self.0.drop_all();
        }
        pending().await
    }

    async fn reset(&mut self) {
        if contained_future(pin!(self.0.reset())).await.is_err() {
            self.0.drop_all();
        }
    }

    fn interrupter(&self) -> Arc<dyn Fn() + Send + Sync> {
        self.0.interrupter()
    }

    fn logoff(&mut self) {
        self.0.logoff();
    }
}
