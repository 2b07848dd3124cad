//! One graph of a transaction on a composite database: an open transaction on the database of that graph. A task
//! serves it, so that several graphs work at the same time.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use samyama_api::{Failure, OutputMemory, PullReply, RecordSink, Session, TransactionOptions};
use samyama_bolt::client::RecordReader;
use samyama_exec::expression::{map_bytes, value_bytes};
use samyama_exec::{Counters, ExecError, GraphRows, Reservation, WaitLimits};
use samyama_graph::entity_records::Entities;
use samyama_graph::{Digest, Map, Value};
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};

use super::copies::copy_row;
use super::place::PartLocation;
use crate::failures::{self, as_error};
use crate::forward::Seen;
use crate::forward::zones::BundledZones;
use crate::limits::{GRAPH_PULL_ROWS, TRANSCRIPT_BYTES_MAX, TRANSCRIPT_STATEMENTS_MAX};
use crate::run::summary::counters_of;
use crate::shares::memory::{Charge, TenantMemory, Unsent};

/// How often a thread that waits for rows looks whether its statement is to end.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Memory is taken each time when rows of this size have arrived.
const UNRESERVED_BYTES_MAX: usize = 256 << 10;

/// A statement for a part.
pub(super) struct PartQuery {
    pub text: Arc<str>,
    pub parameters: Arc<Map>,
    pub writes: bool,
    /// The memory of large parameters, while the statement waits for its turn.
    pub reserved: Option<Reservation>,
}

impl PartQuery {
    fn memory_bytes(&self) -> usize {
        size_of::<PartResult>() + self.text.len() + map_bytes(&self.parameters)
    }
}

/// What was read in a part, so that it can be read again.
struct PartResult {
    text: Arc<str>,
    parameters: Arc<Map>,
    seen: Seen,
    is_over: bool,
    _charge: Charge,
}

enum Command {
    Run {
        number: u64,
        asked: PartQuery,
        answer: PartReply,
        /// Whether it belongs into the transcript.
        is_kept: bool,
    },
    Pull(u64),
    Abandon(u64),
    /// Sends all rows that the open results still have, and then what was read.
    Finish(oneshot::Sender<Vec<PartResult>>),
    Commit(oneshot::Sender<Result<Arc<str>, Failure>>),
}

type PartReply = mpsc::UnboundedSender<Result<PartMessage, Failure>>;

/// Some rows of an answer.
struct PartMessage {
    rows: Vec<Vec<Value>>,
    has_more: bool,
    /// Counts the rows in the memory of the process until they are taken.
    unsent: Vec<Unsent>,
}

/// The open transaction in one part. Dropping it rolls back.
pub(super) struct Part {
    commands: mpsc::UnboundedSender<Command>,
    interrupt: Arc<dyn Fn() + Send + Sync>,
    /// The number of statements so far.
    next: u64,
    /// The size of their texts and parameters.
    asked_bytes: usize,
}

impl Drop for Part {
    fn drop(&mut self) {
        // What runs there ends at once. The task ends when nobody can send a command any more.
        (self.interrupt)();
    }
}

impl Part {
    /// Opens a transaction. `earlier` is one that has only read the same graph. The new one first reads the
    /// same again, and fails if the answers are others now.
    pub fn open(
        memory: &Arc<TenantMemory>,
        place: PartLocation,
        options: TransactionOptions,
        earlier: Option<Part>,
        counters: Arc<Mutex<Counters>>,
    ) -> Self {
        let (commands, received) = mpsc::unbounded_channel();
        let interrupt = match &place {
            PartLocation::Here(session) => Some(session.interrupter()),
            PartLocation::There(_) => None,
        };
        let server = PartServer {
            memory: Arc::clone(memory),
            place,
            open: BTreeMap::new(),
            transcript: Vec::new(),
            counters,
            failure: None,
        };
        let task = memory.spawn(server.serve(options, earlier, received));
        // The connection to another member is closed with the task.
        let interrupt = interrupt.unwrap_or_else(|| Arc::new(move || task.abort()));
        Self { commands, interrupt, next: 0, asked_bytes: 0 }
    }

    /// Sends a statement, and does not wait for its rows.
    pub fn ask(&mut self, asked: PartQuery) -> Box<dyn GraphRows> {
        let (answer, pieces) = mpsc::unbounded_channel();
        let number = self.next;
        self.next += 1;
        if !asked.writes {
            self.asked_bytes += asked.memory_bytes();
        }
        let is_kept = !asked.writes && !self.has_read_too_much();
        // If the task is gone, the rows say so.
        drop(self.commands.send(Command::Run { number, asked, answer, is_kept }));
        let (commands, runtime) = (self.commands.clone(), Handle::current());
        Box::new(PartRows { number, commands, pieces, runtime, in_use: Vec::new(), is_over: false })
    }

    /// Returns whether it has read too much to read it all again.
    pub fn has_read_too_much(&self) -> bool {
        self.next > TRANSCRIPT_STATEMENTS_MAX as u64 || self.asked_bytes > TRANSCRIPT_BYTES_MAX
    }

    /// Ends a transaction that has only read, and returns what it has read. Results that are still open get all
    /// their rows first, so that they can be read on.
    async fn finish(self) -> Result<Vec<PartResult>, Failure> {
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
struct PartRows {
    number: u64,
    commands: mpsc::UnboundedSender<Command>,
    pieces: mpsc::UnboundedReceiver<Result<PartMessage, Failure>>,
    runtime: Handle,
    /// The memory of the rows that were returned last.
    in_use: Vec<Unsent>,
    is_over: bool,
}

impl GraphRows for PartRows {
    fn next(&mut self, wait_limits: &WaitLimits) -> Result<Option<Vec<Vec<Value>>>, ExecError> {
        self.in_use.clear();
        if self.is_over {
            return Ok(None);
        }
        let pieces = &mut self.pieces;
        let piece = self.runtime.block_on(async {
            loop {
                wait_limits.check()?;
                if let Ok(piece) = tokio::time::timeout(POLL_INTERVAL, pieces.recv()).await {
                    return Ok::<_, ExecError>(piece);
                }
            }
        })?;
        let gone = || ExecError::internal("the session of another graph has ended");
        let piece = piece.ok_or_else(gone)?.map_err(|failure| {
            self.is_over = true;
            as_error(failure)
        })?;
        self.is_over = !piece.has_more;
        if piece.has_more {
            // The next rows are made while these are used.
            drop(self.commands.send(Command::Pull(self.number)));
        }
        self.in_use = piece.unsent;
        Ok(Some(piece.rows))
    }
}

impl Drop for PartRows {
    fn drop(&mut self) {
        if !self.is_over {
            drop(self.commands.send(Command::Abandon(self.number)));
        }
    }
}

/// Takes the rows of one pull.
struct Received {
    rows: Vec<Vec<Value>>,
    memory: Arc<TenantMemory>,
    /// Pays for a row while it is copied or decoded.
    output: OutputMemory,
    unsent: Vec<Unsent>,
    /// The size of the rows that `unsent` does not cover yet.
    bytes: usize,
    /// Why no more rows are taken.
    refusal: Option<Failure>,
    seen: Seen,
    reader: RecordReader,
    is_damaged: bool,
}

impl Received {
    fn new(seen: Seen, memory: &Arc<TenantMemory>) -> Self {
        let reader = RecordReader::new(Arc::new(BundledZones));
        Self {
            rows: Vec::new(),
            bytes: 0,
            memory: Arc::clone(memory),
            output: memory.for_output(),
            unsent: Vec::new(),
            refusal: None,
            seen,
            reader,
            is_damaged: false,
        }
    }

    /// Takes the memory for the newest rows.
    fn reserve(&mut self) -> Result<(), Failure> {
        match self.memory.unsent(std::mem::take(&mut self.bytes)) {
            Ok(unsent) => self.unsent.push(unsent),
            Err(error) => self.refusal = Some(failures::of_execution(&error, false)),
        }
        self.refusal.clone().map_or(Ok(()), Err)
    }

    /// `row` is None if it could not be copied or decoded.
    fn push(&mut self, row: Option<Vec<Value>>) {
        if let Err(error) = self.output.end_row() {
            self.refusal = Some(error.into());
        }
        let Some(row) = row else {
            self.is_damaged = true;
            return;
        };
        let mut digest = Digest::default();
        for value in &row {
            digest.value(value);
            self.bytes += value_bytes(value);
        }
        self.seen.note(&digest.finish().to_le_bytes());
        self.rows.push(row);
    }
}

impl RecordSink for Received {
    fn record(&mut self, values: &[Value], entities: &dyn Entities) {
        let row = copy_row(values, entities, &mut self.output);
        self.push(row.ok());
    }

    /// Another member has made this record.
    fn raw(&mut self, record: &[u8]) {
        let row = self.reader.read(record, &mut self.output);
        self.push(row.ok());
    }

    fn is_full(&self) -> bool {
        self.bytes > UNRESERVED_BYTES_MAX || self.refusal.is_some()
    }

    async fn flush_if_full(&mut self) -> std::io::Result<()> {
        if self.is_full() && self.reserve().is_err() {
            return Err(std::io::ErrorKind::OutOfMemory.into());
        }
        Ok(())
    }
}

/// A result that is not read to its end.
struct OpenResult {
    /// The number of the result where it is open.
    result: Option<i64>,
    answer: PartReply,
    writes: bool,
    /// The place in the transcript, if the statement is there.
    told: Option<usize>,
    seen: Seen,
}

/// Serves one part in a task of its own.
struct PartServer {
    memory: Arc<TenantMemory>,
    place: PartLocation,
    open: BTreeMap<u64, OpenResult>,
    /// The statements that have read. A transaction that writes to the part later reads all of this again.
    transcript: Vec<PartResult>,
    /// What all statements of the transaction have changed.
    counters: Arc<Mutex<Counters>>,
    /// Why the transaction cannot go on.
    failure: Option<Failure>,
}

impl PartServer {
    async fn serve(
        mut self,
        options: TransactionOptions,
        earlier: Option<Part>,
        mut commands: mpsc::UnboundedReceiver<Command>,
    ) {
        self.failure = self.begin(options, earlier).await.err();
        while let Some(command) = self.place.rest_until(commands.recv()).await {
            match command {
                Command::Run { number, asked, answer, is_kept } => {
                    self.run(number, asked, answer, is_kept).await
                }
                Command::Pull(number) => self.pull(number).await,
                Command::Abandon(number) => {
                    if let Some(open) = self.open.remove(&number) {
                        self.abandon(open.result).await;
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
                        self.abandon(open.result).await;
                    }
                    let committed = match self.failure.take() {
                        Some(failure) => Err(failure),
                        None => self.place.commit().await,
                    };
                    // It does not matter if nobody waits for it any more.
                    drop(reply.send(committed));
                }
            }
        }
        self.place.end().await;
    }

    async fn begin(&mut self, options: TransactionOptions, earlier: Option<Part>) -> Result<(), Failure> {
        let transcript = match earlier {
            Some(earlier) => earlier.finish().await?,
            None => Vec::new(),
        };
        self.place.begin(options, &mut Received::new(Seen::default(), &self.memory)).await?;
        for told in transcript {
            let result = self.place.run(told.text, told.parameters).await?;
            let mut received = Received::new(Seen::default(), &self.memory);
            let most = (!told.is_over).then_some(told.seen.count);
            let pulled = self.place.pull(result, most, &mut received).await;
            let pulled = received.reserve().and(pulled)?;
            let is_over = matches!(pulled, PullReply::Done(_));
            if received.seen != told.seen || (told.is_over && !is_over) {
                return Err(failures::changed_since_read());
            }
            if !is_over {
                self.place.abandon(result, &mut received).await?;
            }
        }
        Ok(())
    }

    async fn abandon(&mut self, result: Option<i64>) {
        if self.failure.is_none() {
            let mut nothing = Received::new(Seen::default(), &self.memory);
            self.failure = self.place.abandon(result, &mut nothing).await.err();
        }
    }

    async fn run(&mut self, number: u64, asked: PartQuery, answer: PartReply, is_kept: bool) {
        if let Some(failure) = &self.failure {
            drop(answer.send(Err(failure.clone())));
            return;
        }
        if answer.is_closed() && !asked.writes {
            // It was sent ahead, and its query has ended since, for example at a LIMIT.
            return;
        }
        let charge = match is_kept.then(|| self.memory.charge(asked.memory_bytes())).transpose() {
            Ok(charge) => charge,
            Err(error) => return drop(answer.send(Err(failures::of_execution(&error, false)))),
        };
        let PartQuery { text, parameters, writes, reserved: _reserved } = asked;
        match self.place.run(Arc::clone(&text), Arc::clone(&parameters)).await {
            Err(failure) => drop(answer.send(Err(failure))),
            Ok(result) => {
                let seen = Seen::default();
                let told = charge.map(|_charge| {
                    self.transcript.push(PartResult { text, parameters, seen, is_over: false, _charge });
                    self.transcript.len() - 1
                });
                self.open.insert(number, OpenResult { result, answer, writes, told, seen });
                self.pull(number).await;
            }
        }
    }

    /// Sends the next rows of a result. A statement that writes runs to its end or to its failure, whoever
    /// reads its rows.
    async fn pull(&mut self, number: u64) {
        let Some(mut open) = self.open.remove(&number) else { return };
        if let Some(failure) = &self.failure {
            return drop(open.answer.send(Err(failure.clone())));
        }
        loop {
            let mut received = Received::new(open.seen, &self.memory);
            let reply = self.place.pull(open.result, Some(GRAPH_PULL_ROWS), &mut received).await;
            open.seen = received.seen;
            let is_over = matches!(reply, Ok(PullReply::Done(_)));
            if let Some(told) = open.told {
                let told = &mut self.transcript[told];
                (told.seen, told.is_over) = (open.seen, is_over);
            }
            let piece = self.piece(reply, received);
            let has_failed = piece.is_err();
            // Nothing may be committed after a write has failed, even if nobody has looked at its result.
            if open.writes || self.place.ends_at_any_failure() {
                self.failure = piece.as_ref().err().cloned();
            }
            let sent = open.answer.send(piece);
            if is_over || has_failed {
                return;
            }
            if sent.is_err() && !open.writes {
                return self.abandon(open.result).await;
            }
            if !open.writes {
                self.open.insert(number, open);
                return;
            }
        }
    }

    fn piece(
        &self,
        reply: Result<PullReply, Failure>,
        mut received: Received,
    ) -> Result<PartMessage, Failure> {
        received.reserve()?;
        let has_more = match reply? {
            PullReply::HasMore => true,
            PullReply::Done(summary) => {
                *self.counters.lock() += counters_of(&summary);
                false
            }
        };
        if received.is_damaged {
            return Err(failures::invalid(
                "Could not decode rows from another member. It may be running a different version.",
            ));
        }
        Ok(PartMessage { rows: received.rows, has_more, unsent: received.unsent })
    }
}
