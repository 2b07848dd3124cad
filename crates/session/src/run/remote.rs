//! Tracks a forwarded explicit transaction and its results so that it can be replayed.
//!
//! The transaction is lost with its leader. Reporting that would make the driver back off for a second and
//! resend everything. Instead, this node immediately replays the statements on the new leader and compares
//! the results record by record. If they match, the failover is transparent; otherwise the client gets a
//! retryable error. `samyama_replica::submit` decides when to replay.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use samyama_api::{Failure, PullReply, RecordSink, TransactionOptions};
use samyama_exec::expression::value_bytes;
use samyama_graph::entity_records::Entities;
use samyama_graph::{Digest, Map, Value};
use samyama_raft::MemberId;
use samyama_replica::submit::{self, AttemptError, Completion, interpret};
use samyama_replica::writer::{HeldTransaction, JobKind, Rejection, Reply};

use super::ClientSession;
use super::leader::WriteTarget;
use super::pull::PullAttempt;
use super::statement::{Pending, ResultState, Running};
use super::summary::stats;
use super::summary_keys::KEYS;
use super::transaction::{ExplicitTransaction, Mode, OpenTransaction, Writing, failover_failure};
use crate::admit::Admitted;
use crate::failures;
use crate::forward::{ForwardConnection, ForwardError, RecordDigest};
use crate::limits::{TRANSCRIPT_BYTES_MAX, TRANSCRIPT_STATEMENTS_MAX};

/// A transaction that is open on another member.
pub(super) struct RemoteTransaction {
    pub forward: ForwardConnection,
    pub transcript: Transcript,
}

/// A transaction's statements and the results sent to its client.
#[derive(Default)]
pub(super) struct Transcript {
    /// The statements in order, numbered as on the connection. Once the transaction is too long to replay,
    /// only those with open results are kept.
    statements: BTreeMap<usize, RecordedStatement>,
    count: usize,
    /// The total size of the queries and parameters.
    bytes: usize,
    /// The member that last received a COMMIT or a replay of these statements, and when.
    pub last_sent: Option<(MemberId, Instant)>,
}

/// A statement and the part of its result sent to the client.
struct RecordedStatement {
    admitted: Admitted,
    started: Instant,
    /// The rows that the client has received.
    seen: RecordDigest,
    /// Set once the client has received the end of the result.
    end: Option<ResultEnd>,
    /// The summary for the client's next PULL, if the replay ended right after the rows already sent.
    final_summary: Option<Map>,
}

/// The end of a result as reported to the client.
#[derive(Clone, Copy, PartialEq, Eq)]
struct ResultEnd {
    /// Whether the client has discarded the rest of the rows.
    discarded: bool,
    /// A hash of the counters.
    stats: u128,
}

/// The location of a replayed transaction.
pub(super) enum ReplayTarget {
    Local(HeldTransaction),
    Remote(Box<ForwardConnection>),
}

/// Ignores records. The connection compares them before it passes them on.
pub(super) struct DiscardRecords;

impl RecordSink for DiscardRecords {
    fn record(&mut self, _: &[Value], _: &dyn Entities) {}
    fn raw(&mut self, _: &[u8]) {}
    async fn flush_if_full(&mut self) -> std::io::Result<()> {
        Ok(())
    }
}

impl RemoteTransaction {
    pub fn begin(mut forward: ForwardConnection, options: &TransactionOptions) -> Result<Self, ForwardError> {
        forward.begin(options)?;
        Ok(Self { forward, transcript: Transcript::default() })
    }

    /// Adds a statement, which is sent with the next pull. Returns its number.
    pub fn run(&mut self, pending: &Pending) -> Result<usize, Failure> {
        let admitted = pending.admitted.clone();
        let sent = self.forward.run(&admitted.query, &admitted.parameters, None);
        sent.map_err(|error| error.into_failure(self.forward.node()))?;
        let parameters = admitted.parameters.iter().map(|(_, value)| value_bytes(value));
        self.transcript.bytes += admitted.query.len() + parameters.sum::<usize>();
        if self.transcript.is_too_long() {
            self.transcript.statements.retain(|_, recorded| recorded.end.is_none());
        }
        let number = self.transcript.count;
        self.transcript.count += 1;
        self.transcript.statements.insert(
            number,
            RecordedStatement {
                admitted,
                started: pending.started,
                seen: RecordDigest::default(),
                end: None,
                final_summary: None,
            },
        );
        Ok(number)
    }

    async fn pull<R: RecordSink>(
        &mut self,
        statement: usize,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
    ) -> Result<PullReply, ForwardError> {
        let Some(recorded) = self.transcript.statements.get_mut(&statement) else {
            return Err(ForwardError::Lost("the statement is not known".into()));
        };
        let delivered = recorded.seen;
        let reply = match recorded.final_summary.take() {
            Some(summary) => PullReply::Done(summary),
            // The client had received all rows that it asked for when the leader was lost.
            None if n == Some(0) => PullReply::HasMore,
            None => self.forward.pull(statement, n, discard, records, &mut recorded.seen, delivered).await?,
        };
        recorded.end = result_end(&reply, discard).or(recorded.end);
        Ok(reply)
    }

    /// Returns the number of rows of a statement that the client has received.
    pub fn sent(&self, statement: usize) -> u64 {
        self.transcript.statements.get(&statement).map_or(0, |recorded| recorded.seen.count)
    }
}

impl Transcript {
    pub fn is_too_long(&self) -> bool {
        self.count > TRANSCRIPT_STATEMENTS_MAX || self.bytes > TRANSCRIPT_BYTES_MAX
    }
}

impl RecordedStatement {
    /// Replays the statement on another connection, up to the last row that the client has.
    async fn replay(&mut self, forward: &mut ForwardConnection, number: usize) -> Result<(), ForwardError> {
        forward.run(&self.admitted.query, &self.admitted.parameters, None)?;
        let mut seen = RecordDigest::default();
        let mut end = None;
        let pulled_all = self.end.is_some_and(|end| !end.discarded);
        if self.seen.count > 0 || pulled_all {
            let n = (!pulled_all).then_some(0);
            let reply = forward.pull(number, n, false, &mut DiscardRecords, &mut seen, self.seen).await?;
            match reply {
                PullReply::Done(summary) if self.end.is_none() => self.final_summary = Some(summary),
                reply => end = result_end(&reply, false),
            }
        }
        if self.end.is_some_and(|end| end.discarded) && end.is_none() {
            let empty = RecordDigest::default();
            end = result_end(
                &forward.pull(number, None, true, &mut DiscardRecords, &mut seen, empty).await?,
                true,
            );
        }
        if seen != self.seen || end != self.end { Err(ForwardError::ReplayMismatch) } else { Ok(()) }
    }
}

fn result_end(reply: &PullReply, discarded: bool) -> Option<ResultEnd> {
    match reply {
        PullReply::Done(summary) => Some(ResultEnd { discarded, stats: stats_hash(summary.get("stats")) }),
        PullReply::HasMore => None,
    }
}

fn stats_hash(stats: Option<&Value>) -> u128 {
    Digest::default().value(stats.unwrap_or(&Value::Null)).finish()
}

impl ClientSession {
    /// Sends rows of a statement to the client. Returns `Retry` if the leader was lost and the transaction
    /// was replayed on the next one. The caller must then repeat the pull with the same `retry_until`.
    pub(super) async fn pull_remote<R: RecordSink>(
        &mut self,
        statement: usize,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
        retry_until: &mut Option<Instant>,
    ) -> Result<PullAttempt, Failure> {
        let Some(ExplicitTransaction { mode: Mode::Writing(Writing::Remote(remote)), .. }) = &mut self.open
        else {
            return Err(failures::invalid("The transaction has ended."));
        };
        let sent_at = Instant::now();
        let pulling = Box::pin(remote.pull(statement, n, discard, records));
        let error = match self.client.interrupt.guard(pulling).await? {
            Ok(reply) => return Ok(PullAttempt::Replied(reply)),
            Err(error) => error,
        };
        let node = remote.forward.node();
        match self.attempt_error(node, error) {
            AttemptError::Failed(failure) | AttemptError::Final(failure) => return Err(failure),
            AttemptError::NoEffect | AttemptError::Unknown | AttemptError::StaleKey => {}
        }
        self.forwarder.check_retry(node, sent_at)?;
        let interrupt = Arc::clone(&self.client.interrupt);
        let Some(mut open) = self.open.take() else { return Ok(PullAttempt::Retry) };
        let mut transaction = OpenTransaction { session: self, open: &mut open };
        interrupt
            .guard(Box::pin(submit::resume(&mut transaction, retry_until)))
            .await?
            .map_err(failover_failure)?;
        self.open = Some(open);
        Ok(PullAttempt::Retry)
    }

    /// Replays a transaction on the current leader.
    pub(super) async fn replay_transcript(
        &mut self,
        open: &ExplicitTransaction,
        transcript: &mut Transcript,
    ) -> Result<ReplayTarget, AttemptError<Failure>> {
        if let Some((node, sent_at)) = transcript.last_sent.take() {
            self.forwarder.check_retry(node, sent_at)?;
        }
        let replayed = match self.write_target(&open.settings.database)? {
            WriteTarget::Remote(node) => self.replay_at(node, open, transcript).await,
            WriteTarget::Local => self.replay_locally(open, transcript).await.map(ReplayTarget::Local),
        };
        if replayed.is_ok() {
            tracing::debug!("replayed a transaction after losing its leader");
        }
        replayed
    }

    async fn replay_at(
        &self,
        node: MemberId,
        open: &ExplicitTransaction,
        transcript: &mut Transcript,
    ) -> Result<ReplayTarget, AttemptError<Failure>> {
        let replaying = async {
            let mut forward = self.open_forward(node, &open.settings.database).await?;
            transcript.last_sent = Some((node, Instant::now()));
            forward.begin(&open.options)?;
            for (number, recorded) in transcript.statements.values_mut().enumerate() {
                recorded.replay(&mut forward, number).await?;
            }
            Ok::<_, ForwardError>(ReplayTarget::Remote(Box::new(forward)))
        };
        replaying.await.map_err(|error| match self.attempt_error(node, error) {
            AttemptError::NoEffect | AttemptError::Unknown => AttemptError::NoEffect,
            // A previously successful statement failed or returned a different result.
            _ => AttemptError::Final(failures::replay_mismatch()),
        })
    }

    /// Replays the statements on the local writer, now that this node is the leader.
    async fn replay_locally(
        &mut self,
        open: &ExplicitTransaction,
        transcript: &Transcript,
    ) -> Result<HeldTransaction, AttemptError<Failure>> {
        let writer = &open.settings.database.writer;
        let mut held = HeldTransaction::new(None, writer.clone());
        let mut results = Vec::with_capacity(transcript.statements.len());
        for recorded in transcript.statements.values() {
            let statement = self.build_statement(&recorded.admitted, self.new_cancel_flag(), open.started_ns);
            let (statement, transaction) = (Arc::new(statement), held.take());
            let reply = writer.run(JobKind::Run { statement, transaction }).await;
            let is_timeout =
                matches!(reply, Reply::Rejected(Rejection::TimedOut | Rejection::TimedOutWaiting));
            let response = match interpret(reply, open.settings.client_timeout) {
                Ok(Completion::Executed(response)) => *response,
                Err(AttemptError::NoEffect) => return Err(AttemptError::NoEffect),
                Err(AttemptError::Failed(failure)) if is_timeout => return Err(failure.into()),
                _ => return Err(failures::replay_mismatch().into()),
            };
            held = HeldTransaction::new(response.transaction, writer.clone());
            let Ok(result) = response.outcome else { return Err(failures::replay_mismatch().into()) };
            let stats = KEYS.with(|keys| stats(&result.counters, keys)).map(Value::from);
            let pending = Pending::new(recorded.admitted.clone(), None, recorded.started);
            let mut running = pending.finish_write(result, response.index, response.leader);
            let is_same =
                running.rows.skip(recorded.seen, self.dialect(), open.settings.database.memory.for_output())
                    && recorded.end.is_none_or(|end| {
                        (end.discarded || running.rows.is_done()) && end.stats == stats_hash(stats.as_ref())
                    });
            if !is_same {
                return Err(failures::replay_mismatch().into());
            }
            results.push(Some(running));
        }
        self.replace_results(results);
        Ok(held)
    }

    /// Replaces the client's open results with the locally replayed ones.
    fn replace_results(&mut self, mut results: Vec<Option<Running>>) {
        for state in self.results.values_mut() {
            if let ResultState::Remote { statement } = state
                && let Some(running) = results.get_mut(*statement).and_then(Option::take)
            {
                *state = ResultState::Running(Box::new(running));
            }
        }
    }
}
