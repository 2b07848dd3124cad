//! A subtransaction of a composite transaction, open on one constituent. Each has its own task so
//! that they run concurrently.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use samyama_api::{Failure, OutputMemory, PullReply, RecordSink, Session, TransactionOptions};
use samyama_bolt::client::RecordReader;
use samyama_exec::expression::{map_bytes, value_bytes};
use samyama_exec::{Counters, ExecError, GraphRows, WaitLimits};
use samyama_graph::entity_records::Entities;
use samyama_graph::{Digest, Map, Value};
use samyama_memory::{Consumer, Reservation};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};

use super::copies::copy_row;
use super::location::SubtxLocation;
use crate::failures::{self, as_error};
use crate::forward::RecordDigest;
use crate::forward::zones::BundledZones;
use crate::limits::{GRAPH_PULL_ROWS, TRANSCRIPT_BYTES_MAX, TRANSCRIPT_STATEMENTS_MAX};
use crate::run::summary::parse_counters;
use crate::shares::memory::TenantMemory;

/// How often to check for cancellation while waiting for rows.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Memory for incoming rows is reserved in increments of this size.
const UNRESERVED_BYTES_MAX: usize = 256 << 10;

pub(super) struct SubtxQuery {
    pub text: Arc<str>,
    pub parameters: Arc<Map>,
    pub writes: bool,
    /// The reservation for large parameters while the statement is queued.
    pub reserved: Option<Reservation>,
}

impl SubtxQuery {
    fn memory_bytes(&self) -> usize {
        size_of::<RecordedRead>() + self.text.len() + map_bytes(&self.parameters)
    }
}

/// A record of a read in a subtransaction, kept for replay.
struct RecordedRead {
    text: Arc<str>,
    parameters: Arc<Map>,
    seen: RecordDigest,
    is_done: bool,
    _charge: Reservation,
}

enum Command {
    Run {
        number: u64,
        request: SubtxQuery,
        response: SubtxReply,
        /// Whether to record it in the transcript.
        is_recorded: bool,
    },
    Pull(u64),
    Abandon(u64),
    /// Drains all open results, then sends the transcript.
    Finish(oneshot::Sender<Vec<RecordedRead>>),
    Commit(oneshot::Sender<Result<Arc<str>, Failure>>),
}

type SubtxReply = mpsc::UnboundedSender<Result<SubtxMessage, Failure>>;

/// A batch of result rows.
struct SubtxMessage {
    rows: Vec<Vec<Value>>,
    has_more: bool,
    /// Accounts for the rows until they are consumed.
    unsent: Vec<Reservation>,
}

/// The open transaction on one constituent. Dropping it rolls back.
pub(super) struct Subtx {
    commands: mpsc::UnboundedSender<Command>,
    interrupt: Arc<dyn Fn() + Send + Sync>,
    /// The number of statements so far.
    next: u64,
    /// The total size of their queries and parameters.
    request_bytes: usize,
}

impl Drop for Subtx {
    fn drop(&mut self) {
        // Cancel any running statement. The task exits when all command senders are dropped.
        (self.interrupt)();
    }
}

impl Subtx {
    /// Opens a transaction. If `earlier` is a read-only transaction on the same graph, its reads are replayed
    /// first and must return the same results.
    pub fn open(
        memory: &Arc<TenantMemory>,
        location: SubtxLocation,
        options: TransactionOptions,
        earlier: Option<Subtx>,
        counters: Arc<Mutex<Counters>>,
    ) -> Self {
        let (commands, received) = mpsc::unbounded_channel();
        let interrupt = match &location {
            SubtxLocation::Local(session) => Some(session.interrupter()),
            SubtxLocation::Remote(_) => None,
        };
        let server = SubtxServer {
            memory: Arc::clone(memory),
            location,
            open: BTreeMap::new(),
            transcript: Vec::new(),
            counters,
            failure: None,
        };
        let task = memory.spawn(server.serve(options, earlier, received));
        // The connection to another member is closed with the task.
        let interrupt = interrupt.unwrap_or_else(|| Arc::new(move || task.abort()));
        Self { commands, interrupt, next: 0, request_bytes: 0 }
    }

    /// Sends a statement, and does not wait for its rows.
    pub fn submit(&mut self, request: SubtxQuery) -> Box<dyn GraphRows> {
        let (response, messages) = mpsc::unbounded_channel();
        let number = self.next;
        self.next += 1;
        if !request.writes {
            self.request_bytes += request.memory_bytes();
        }
        let is_recorded = !request.writes && !self.exceeds_replay_limit();
        // If the task has exited, the row stream reports it.
        drop(self.commands.send(Command::Run { number, request, response, is_recorded }));
        let (commands, runtime) = (self.commands.clone(), Handle::current());
        Box::new(SubtxRows { number, commands, messages, runtime, in_use: Vec::new(), is_done: false })
    }

    /// Returns whether its reads are too large to replay.
    pub fn exceeds_replay_limit(&self) -> bool {
        self.next > TRANSCRIPT_STATEMENTS_MAX as u64 || self.request_bytes > TRANSCRIPT_BYTES_MAX
    }

    /// Ends a read-only transaction and returns its transcript. Open results are buffered first so that they
    /// remain readable.
    async fn finish(self) -> Result<Vec<RecordedRead>, Failure> {
        let (reply, finished) = oneshot::channel();
        drop(self.commands.send(Command::Finish(reply)));
        finished.await.map_err(|_| Failure::terminated())
    }

    /// Commits. Returns the bookmark.
    pub async fn commit(&self) -> Result<Arc<str>, Failure> {
        let (reply, committed) = oneshot::channel();
        drop(self.commands.send(Command::Commit(reply)));
        committed.await.unwrap_or_else(|_| Err(failures::unknown()))
    }
}

/// The rows of one statement, as they arrive.
struct SubtxRows {
    number: u64,
    commands: mpsc::UnboundedSender<Command>,
    messages: mpsc::UnboundedReceiver<Result<SubtxMessage, Failure>>,
    runtime: Handle,
    /// The memory of the rows that were returned last.
    in_use: Vec<Reservation>,
    is_done: bool,
}

impl GraphRows for SubtxRows {
    fn next(&mut self, wait_limits: &WaitLimits) -> Result<Option<Vec<Vec<Value>>>, ExecError> {
        self.in_use.clear();
        if self.is_done {
            return Ok(None);
        }
        let messages = &mut self.messages;
        let message = self.runtime.block_on(async {
            loop {
                wait_limits.check()?;
                if let Ok(message) = tokio::time::timeout(POLL_INTERVAL, messages.recv()).await {
                    return Ok::<_, ExecError>(message);
                }
            }
        })?;
        let closed = || ExecError::internal("the session of another graph has ended");
        let message = message.ok_or_else(closed)?.map_err(|failure| {
            self.is_done = true;
            as_error(failure)
        })?;
        self.is_done = !message.has_more;
        if message.has_more {
            // Prefetch the next batch.
            drop(self.commands.send(Command::Pull(self.number)));
        }
        self.in_use = message.unsent;
        Ok(Some(message.rows))
    }
}

impl Drop for SubtxRows {
    fn drop(&mut self) {
        if !self.is_done {
            drop(self.commands.send(Command::Abandon(self.number)));
        }
    }
}

/// Collects the rows of one pull.
struct RowCollector {
    rows: Vec<Vec<Value>>,
    memory: Arc<TenantMemory>,
    /// Accounts for a row while it is copied or decoded.
    output: OutputMemory,
    unsent: Vec<Reservation>,
    /// The size of the rows that `unsent` does not cover yet.
    bytes: usize,
    /// Why no more rows are accepted.
    rejection: Option<Failure>,
    seen: RecordDigest,
    reader: RecordReader,
    is_corrupt: bool,
}

impl RowCollector {
    fn new(seen: RecordDigest, memory: &Arc<TenantMemory>) -> Self {
        let reader = RecordReader::new(Arc::new(BundledZones));
        Self {
            rows: Vec::new(),
            bytes: 0,
            memory: Arc::clone(memory),
            output: memory.for_output(),
            unsent: Vec::new(),
            rejection: None,
            seen,
            reader,
            is_corrupt: false,
        }
    }

    /// Reserves memory for the newest rows.
    fn reserve(&mut self) -> Result<(), Failure> {
        match self.memory.reserve(Consumer::UnsentRows, std::mem::take(&mut self.bytes)) {
            Ok(unsent) => self.unsent.push(unsent),
            Err(error) => self.rejection = Some(failures::from_exec_error(&error, false)),
        }
        self.rejection.clone().map_or(Ok(()), Err)
    }

    /// `row` is None if it could not be copied or decoded.
    fn push(&mut self, row: Option<Vec<Value>>) {
        if let Err(error) = self.output.end_row() {
            self.rejection = Some(error.into());
        }
        let Some(row) = row else {
            self.is_corrupt = true;
            return;
        };
        let mut digest = Digest::default();
        for value in &row {
            digest.value(value);
            self.bytes += value_bytes(value);
        }
        self.seen.record(&digest.finish().to_le_bytes());
        self.rows.push(row);
    }
}

impl RecordSink for RowCollector {
    fn record(&mut self, values: &[Value], entities: &dyn Entities) {
        let row = copy_row(values, entities, &mut self.output);
        self.push(row.ok());
    }

    /// Receives a record encoded by another member.
    fn raw(&mut self, record: &[u8]) {
        let row = self.reader.read(record, &mut self.output);
        self.push(row.ok());
    }

    fn is_full(&self) -> bool {
        self.bytes > UNRESERVED_BYTES_MAX || self.rejection.is_some()
    }

    async fn flush_if_full(&mut self) -> std::io::Result<()> {
        if self.is_full() && self.reserve().is_err() {
            return Err(std::io::ErrorKind::OutOfMemory.into());
        }
        Ok(())
    }
}

/// A partially consumed result.
struct OpenResult {
    /// The query id in the session that runs it.
    qid: Option<i64>,
    response: SubtxReply,
    writes: bool,
    /// The statement's index in the transcript, if recorded.
    recorded: Option<usize>,
    seen: RecordDigest,
}

/// Serves one subtransaction in a separate task.
struct SubtxServer {
    memory: Arc<TenantMemory>,
    location: SubtxLocation,
    open: BTreeMap<u64, OpenResult>,
    /// The reads so far, replayed if the transaction later writes to this constituent.
    transcript: Vec<RecordedRead>,
    /// The transaction's cumulative update counters.
    counters: Arc<Mutex<Counters>>,
    /// Why the transaction cannot continue.
    failure: Option<Failure>,
}

impl SubtxServer {
    async fn serve(
        mut self,
        options: TransactionOptions,
        earlier: Option<Subtx>,
        mut commands: mpsc::UnboundedReceiver<Command>,
    ) {
        self.failure = self.begin(options, earlier).await.err();
        while let Some(command) = self.location.idle_until(commands.recv()).await {
            match command {
                Command::Run { number, request, response, is_recorded } => {
                    self.run(number, request, response, is_recorded).await
                }
                Command::Pull(number) => self.pull(number).await,
                Command::Abandon(number) => {
                    if let Some(open) = self.open.remove(&number) {
                        self.abandon(open.qid).await;
                    }
                }
                Command::Finish(reply) => {
                    while let Some(&number) = self.open.keys().next() {
                        self.pull(number).await;
                    }
                    drop(reply.send(std::mem::take(&mut self.transcript)));
                }
                Command::Commit(reply) => {
                    while let Some((_, open)) = self.open.pop_first() {
                        self.abandon(open.qid).await;
                    }
                    let committed = match self.failure.take() {
                        Some(failure) => Err(failure),
                        None => self.location.commit().await,
                    };
                    // The caller may have stopped waiting.
                    drop(reply.send(committed));
                }
            }
        }
        self.location.end().await;
    }

    async fn begin(&mut self, options: TransactionOptions, earlier: Option<Subtx>) -> Result<(), Failure> {
        let transcript = match earlier {
            Some(earlier) => earlier.finish().await?,
            None => Vec::new(),
        };
        self.location.begin(options, &mut RowCollector::new(RecordDigest::default(), &self.memory)).await?;
        for recorded in transcript {
            let qid = self.location.run(recorded.text, recorded.parameters).await?;
            let mut received = RowCollector::new(RecordDigest::default(), &self.memory);
            let limit = (!recorded.is_done).then_some(recorded.seen.count);
            let pulled = self.location.pull(qid, limit, &mut received).await;
            let pulled = received.reserve().and(pulled)?;
            let is_done = matches!(pulled, PullReply::Done(_));
            if received.seen != recorded.seen || (recorded.is_done && !is_done) {
                return Err(failures::changed_since_read());
            }
            if !is_done {
                self.location.abandon(qid).await?;
            }
        }
        Ok(())
    }

    async fn abandon(&mut self, qid: Option<i64>) {
        if self.failure.is_none() {
            self.failure = self.location.abandon(qid).await.err();
        }
    }

    async fn run(&mut self, number: u64, request: SubtxQuery, response: SubtxReply, is_recorded: bool) {
        if let Some(failure) = &self.failure {
            drop(response.send(Err(failure.clone())));
            return;
        }
        if response.is_closed() && !request.writes {
            // It was prefetched, but its query has since finished, for example at a LIMIT.
            return;
        }
        let charge = match is_recorded
            .then(|| self.memory.reserve(Consumer::Transaction, request.memory_bytes()))
            .transpose()
        {
            Ok(charge) => charge,
            Err(error) => return drop(response.send(Err(failures::from_exec_error(&error, false)))),
        };
        let SubtxQuery { text, parameters, writes, reserved: _reserved } = request;
        match self.location.run(Arc::clone(&text), Arc::clone(&parameters)).await {
            Err(failure) => drop(response.send(Err(failure))),
            Ok(qid) => {
                let seen = RecordDigest::default();
                let recorded = charge.map(|_charge| {
                    self.transcript.push(RecordedRead { text, parameters, seen, is_done: false, _charge });
                    self.transcript.len() - 1
                });
                self.open.insert(number, OpenResult { qid, response, writes, recorded, seen });
                self.pull(number).await;
            }
        }
    }

    /// Sends the next rows of a result. A write runs to completion even if its rows are not consumed.
    async fn pull(&mut self, number: u64) {
        let Some(mut open) = self.open.remove(&number) else { return };
        if let Some(failure) = &self.failure {
            return drop(open.response.send(Err(failure.clone())));
        }
        loop {
            let mut received = RowCollector::new(open.seen, &self.memory);
            let reply = self.location.pull(open.qid, Some(GRAPH_PULL_ROWS), &mut received).await;
            open.seen = received.seen;
            let is_done = matches!(reply, Ok(PullReply::Done(_)));
            if let Some(recorded) = open.recorded {
                let recorded = &mut self.transcript[recorded];
                (recorded.seen, recorded.is_done) = (open.seen, is_done);
            }
            let message = self.build_message(reply, received);
            let has_failed = message.is_err();
            // A failed write must prevent the commit, even if its result was never read.
            if open.writes || self.location.aborts_on_failure() {
                self.failure = message.as_ref().err().cloned();
            }
            let sent = open.response.send(message);
            if is_done || has_failed {
                return;
            }
            if sent.is_err() && !open.writes {
                return self.abandon(open.qid).await;
            }
            if !open.writes {
                self.open.insert(number, open);
                return;
            }
        }
    }

    fn build_message(
        &self,
        reply: Result<PullReply, Failure>,
        mut received: RowCollector,
    ) -> Result<SubtxMessage, Failure> {
        received.reserve()?;
        let has_more = match reply? {
            PullReply::HasMore => true,
            PullReply::Done(summary) => {
                *self.counters.lock() += parse_counters(&summary);
                false
            }
        };
        if received.is_corrupt {
            return Err(failures::invalid(
                "Could not decode rows from another member. It may be running a different version.",
            ));
        }
        Ok(SubtxMessage { rows: received.rows, has_more, unsent: received.unsent })
    }
}
