//! One connection to the leader, with at most one statement or transaction on it.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use samyama_api::{Failure, OutputMemory, PullReply, RecordSink, TransactionOptions, codes, gql};
use samyama_bolt::client::{ClientError, Response};
use samyama_exec::SharedMemory;
use samyama_graph::{Map, Value};
use samyama_memory::{Consumer, Reservation};
use samyama_raft::{LogIndex, MemberId};
use samyama_replica::submit::key_allocator::ForwardMetadata;
use tokio::time::timeout;

use super::deposed::{LeaderWatch, Repeatable};
use super::digest::{RecordDigest, RecordRelay};
use super::{PeerClient, PoolKey};
use crate::database::bookmark::parse_bookmark;
use crate::failures::{from_exec_error, unknown};
use crate::shares::memory::TenantMemory;

/// A record is in a buffer that may have twice its size, and then in a second one.
const RECORD_COPIES: usize = 3;
const RESERVED_STEP_BYTES: usize = 256 << 10;
const ROLLBACK_TIMEOUT: Duration = Duration::from_secs(1);

/// Why a forwarded request failed.
#[derive(Debug)]
pub enum ForwardError {
    /// The leader responded with this failure.
    Remote(Failure),
    /// The connection was lost or never established. The outcome is unknown.
    Lost(String),
    /// The request cannot be encoded as a message. Nothing was sent.
    Invalid(Failure),
    /// The records differ from those already sent to the client.
    ReplayMismatch,
    /// COMMIT succeeded, but its bookmark is for an unexpected database. The key is not in the expected
    /// database's log, so a lookup would wrongly allow a retry.
    CommittedElsewhere,
    /// This node has no memory for the PULL response. The statement may have committed.
    NoMemory(Failure),
}

impl ForwardError {
    /// Returns the client-facing failure for a request that is known to have had no effect.
    pub fn into_failure(self, node: MemberId) -> Failure {
        match self {
            ForwardError::Remote(failure)
            | ForwardError::Invalid(failure)
            | ForwardError::NoMemory(failure) => failure,
            ForwardError::Lost(reason) => unreachable(node, &reason),
            ForwardError::ReplayMismatch => unreachable(node, "the replay returned a different result"),
            ForwardError::CommittedElsewhere => unknown(),
        }
    }
}

fn unreachable(node: MemberId, reason: &str) -> Failure {
    Failure::new(
        codes::UNAVAILABLE,
        gql::DATABASE_UNAVAILABLE,
        format!("The leader, node {node}, is unreachable: {reason}. Nothing was done."),
    )
}

/// Why a transaction ends without a commit. Only a failure undoes the effects of its procedures outside the graph.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Ending {
    Rollback,
    Failure,
}

/// An earlier request whose response precedes the current one.
enum PendingResponse {
    Begin,
    Run,
}

/// A connection to the leader.
pub struct ForwardConnection {
    client: PeerClient,
    key: PoolKey,
    /// The [`crate::database::bookmark_prefix`] of the target database.
    bookmark_prefix: Arc<str>,
    leader: LeaderWatch,
    /// Accounts for the records that pass through this node.
    memory: Arc<TenantMemory>,
    /// Accounts for the requests until they are sent.
    request_memory: OutputMemory,
    /// The requests awaiting a response, excluding the current one.
    pending_responses: VecDeque<PendingResponse>,
    /// The leader's query ids for acknowledged RUNs, in order. None outside an explicit transaction.
    qids: Vec<Option<i64>>,
    /// The number of calls to `run`.
    statements: usize,
    state: ExchangeState,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ExchangeState {
    /// Both sides agree on the protocol state, so the connection can be reused.
    Ready,
    AwaitingResponse,
    /// The leader sent a failure, and ignores everything until RESET.
    Failed,
}

impl ForwardConnection {
    pub(super) fn new(
        client: PeerClient,
        key: PoolKey,
        bookmark_prefix: Arc<str>,
        leader: LeaderWatch,
        memory: &Arc<TenantMemory>,
    ) -> Self {
        Self {
            client,
            key,
            bookmark_prefix,
            leader,
            memory: Arc::clone(memory),
            request_memory: memory.for_output(),
            pending_responses: VecDeque::new(),
            qids: Vec::new(),
            statements: 0,
            state: ExchangeState::Ready,
        }
    }

    pub fn node(&self) -> MemberId {
        self.key.node
    }

    /// Determines how long the following requests wait for a member that has lost its leadership.
    pub fn set_repeatable(&mut self, repeatable: Repeatable) {
        self.leader.repeatable = repeatable;
    }

    /// Returns the connection for the pool, if it can be used again.
    pub(super) fn into_idle(self) -> Option<(PeerClient, PoolKey)> {
        (self.state == ExchangeState::Ready && self.pending_responses.is_empty())
            .then_some((self.client, self.key))
    }

    /// Returns the options with the database name replaced by its bookmark prefix. The name may have been
    /// reused on the other member, and a replayed transaction would then commit to the wrong database.
    fn qualify_database(&self, options: &TransactionOptions) -> TransactionOptions {
        TransactionOptions { database: Some(Arc::clone(&self.bookmark_prefix)), ..options.clone() }
    }

    /// Buffers BEGIN until the next request that awaits a response.
    pub fn begin(&mut self, options: &TransactionOptions) -> Result<(), ForwardError> {
        self.client.send_begin(&self.qualify_database(options)).map_err(invalid)?;
        self.pending_responses.push_back(PendingResponse::Begin);
        Ok(())
    }

    /// Buffers RUN until the next request that awaits a response. Statements are numbered from 0 in call
    /// order.
    pub fn run(
        &mut self,
        query: &str,
        parameters: &Map,
        options: Option<&TransactionOptions>,
    ) -> Result<(), ForwardError> {
        let options = options.map(|options| self.qualify_database(options));
        let written =
            self.client.send_run_within(&mut self.request_memory, query, parameters, options.as_ref());
        if self.request_memory.is_exhausted() {
            self.request_memory.release();
            return Err(ForwardError::Invalid(from_exec_error(&self.memory.rejection(), false)));
        }
        written.map_err(invalid)?;
        self.pending_responses.push_back(PendingResponse::Run);
        self.statements += 1;
        Ok(())
    }

    /// Pulls a statement's records and relays them unchanged. `seen` tracks the records from this connection.
    /// `delivered` tracks those already sent to the client, which are compared instead of resent.
    pub async fn pull<R: RecordSink>(
        &mut self,
        statement: usize,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
        seen: &mut RecordDigest,
        delivered: RecordDigest,
    ) -> Result<PullReply, ForwardError> {
        if statement >= self.qids.len() && statement + 1 != self.statements {
            // PULL defaults to the last statement. Any other needs the query id from its RUN response.
            self.send().await?;
        }
        let qid = self.qids.get(statement).copied().flatten();
        let skip_count = delivered.count.saturating_sub(seen.count);
        self.client.send_pull(qid, n.map(|n| n.saturating_add(skip_count)), discard);
        self.send().await?;
        let mut relay = RecordRelay::new(records, *seen, delivered);
        let budget = Some(Arc::clone(&self.memory) as _);
        let mut reserved =
            Reservation::in_steps(budget, Consumer::Result, RESERVED_STEP_BYTES, RESERVED_STEP_BYTES);
        loop {
            reserved.resize(0);
            let try_reserve = |bytes: usize| reserved.try_cover(bytes * RECORD_COPIES);
            let response = self.leader.await_response(self.client.response_within(try_reserve)).await;
            let response = response.map_err(|error| match error {
                ClientError::NoMemory => {
                    ForwardError::NoMemory(from_exec_error(&self.memory.rejection(), false))
                }
                error => ForwardError::Lost(error.to_string()),
            });
            match response? {
                Response::Record(record) => {
                    self.leader.has_sent_rows = true;
                    relay.raw(record);
                }
                Response::Success(summary) => {
                    *seen = relay.seen;
                    if relay.differs || (!discard && seen.count < delivered.count) {
                        return Err(ForwardError::ReplayMismatch);
                    }
                    self.state = ExchangeState::Ready;
                    if matches!(summary.get("has_more"), Some(Value::Boolean(true))) {
                        return Ok(PullReply::HasMore);
                    }
                    return Ok(PullReply::Done(summary));
                }
                Response::Failure(failure) => return Err(self.failed(failure)),
                Response::Ignored => return Err(protocol_error()),
            }
            if relay.differs {
                return Err(ForwardError::ReplayMismatch);
            }
            let flushed = relay.flush_if_full().await;
            // Record the progress in case the connection breaks.
            *seen = relay.seen;
            if flushed.is_err() {
                // The client disconnected. The leader cancels the statement when this connection closes.
                return Err(ForwardError::Remote(Failure::terminated()));
            }
        }
    }

    /// Flushes buffered requests and reads the responses that precede the current one.
    async fn send(&mut self) -> Result<(), ForwardError> {
        self.state = ExchangeState::AwaitingResponse;
        let flushing = async { Ok(self.client.flush().await?) };
        self.leader.await_response(flushing).await.map_err(|error| ForwardError::Lost(error.to_string()))?;
        self.request_memory.release();
        while let Some(pending) = self.pending_responses.pop_front() {
            let response = self.leader.await_response(self.client.response()).await;
            match response.map_err(|error| ForwardError::Lost(error.to_string()))? {
                Response::Success(mut reply) => {
                    if matches!(pending, PendingResponse::Run) {
                        self.qids.push(match reply.remove("qid") {
                            Some(Value::Integer(qid)) => Some(qid),
                            _ => None,
                        });
                    }
                }
                Response::Failure(failure) => return Err(self.failed(failure)),
                _ => return Err(protocol_error()),
            }
        }
        Ok(())
    }

    /// Sends the current request and returns the summary in its response.
    async fn summary(&mut self) -> Result<Map, ForwardError> {
        self.send().await?;
        let response = self.leader.await_response(self.client.response()).await;
        match response.map_err(|error| ForwardError::Lost(error.to_string()))? {
            Response::Success(map) => {
                self.state = ExchangeState::Ready;
                Ok(map)
            }
            Response::Failure(failure) => Err(self.failed(failure)),
            _ => Err(protocol_error()),
        }
    }

    /// Sends COMMIT. Returns the log index at which the transaction was committed.
    pub async fn commit(&mut self, forwarding: ForwardMetadata) -> Result<LogIndex, ForwardError> {
        self.client.send_commit_forwarded(&forwarding.to_value());
        let summary = self.summary().await?;
        committed_at(&summary, &self.bookmark_prefix)
    }

    /// Commits a transaction that was opened without a key. Returns the bookmark.
    pub async fn commit_unkeyed(&mut self) -> Result<Arc<str>, ForwardError> {
        self.set_repeatable(Repeatable::No);
        self.client.send_commit_forwarded(&Value::Null);
        match self.summary().await?.remove("bookmark") {
            Some(Value::String(bookmark)) => Ok(bookmark),
            _ => Err(ForwardError::Lost("it acknowledged COMMIT without a bookmark".into())),
        }
    }

    /// Rolls back. Returns true if the connection can be reused.
    pub async fn end(&mut self, ending: Ending) -> bool {
        match (self.state, ending) {
            // Closing the connection rolls back as well.
            (ExchangeState::AwaitingResponse, _) => false,
            (ExchangeState::Ready, Ending::Rollback) => {
                self.client.send_rollback();
                matches!(timeout(ROLLBACK_TIMEOUT, self.summary()).await, Ok(Ok(_)))
            }
            _ => matches!(timeout(ROLLBACK_TIMEOUT, self.reset()).await, Ok(Ok(true))),
        }
    }

    fn failed(&mut self, failure: Failure) -> ForwardError {
        self.state = ExchangeState::Failed;
        ForwardError::Remote(failure)
    }

    /// Ends any transaction, and numbers statements from 0 again. Returns whether the member has confirmed that.
    pub async fn reset(&mut self) -> Result<bool, ClientError> {
        self.state = ExchangeState::AwaitingResponse;
        self.pending_responses.clear();
        (self.qids, self.statements) = (Vec::new(), 0);
        self.client.send_reset();
        self.client.flush().await?;
        loop {
            match self.leader.await_response(self.client.response()).await? {
                Response::Ignored => {}
                Response::Success(_) => break,
                _ => return Ok(false),
            }
        }
        self.state = ExchangeState::Ready;
        Ok(true)
    }
}

fn protocol_error() -> ForwardError {
    ForwardError::Lost("its response does not match the request".into())
}

fn invalid(error: ClientError) -> ForwardError {
    ForwardError::Invalid(Failure::new(codes::INVALID_REQUEST, gql::PROTOCOL_ERROR, error.to_string()))
}

/// Returns the log index in the COMMIT response.
fn committed_at(summary: &Map, database: &str) -> Result<LogIndex, ForwardError> {
    let index = match summary.get("bookmark") {
        Some(Value::String(text)) => parse_bookmark(database, text),
        _ => None,
    };
    index.ok_or(ForwardError::CommittedElsewhere)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_bookmark_is_not_index_0() {
        let response = |bookmark: Value| Map::from_pairs([("bookmark".into(), bookmark)]);
        assert!(matches!(committed_at(&response("samyama:films:7".into()), "films"), Ok(7)));
        for other in [Value::Null, "samyama:books:7".into(), "FB:kcwQ".into()] {
            let read = committed_at(&response(other), "films");
            assert!(matches!(&read, Err(ForwardError::CommittedElsewhere)), "{read:?}");
        }
        assert!(committed_at(&Map::new(), "films").is_err());
    }
}
