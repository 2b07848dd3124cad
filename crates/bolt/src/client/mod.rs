//! The client half of the protocol. A [`Client`] speaks one protocol version, sends requests and returns the
//! answers one by one.
//!
//! Members use it to forward for their clients; the load generator and the tests use it too. It does not retry,
//! route or pool connections. Requests are buffered until [`Client::flush`], so that several are sent in one
//! write.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use samyama_api::{Auth, Failure, OutputMemory, TransactionOptions};
use samyama_graph::{Map, Value};
use thiserror::Error;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::chunk::{Dechunker, begin_message, end_message};
use crate::failure::read_failure;
use crate::handshake;
use crate::limits::{ANSWER_BYTES_MAX, ANSWER_NESTING_DEPTH_MAX, FLUSH_BYTES, IDLE_BUFFER_BYTES};
use crate::message::{FORWARD, Summary, tag, write_options, write_request_run};
use crate::packstream::{DecodeError, Decoder, EncodeError, Encoder, Interner, UtcOnly, Zones};
use crate::version::{Dialect, Version};

/// The reason why a conversation cannot continue. A request that was sent and not answered may or may not
/// have been executed.
#[derive(Debug, Error)]
pub enum ClientError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("could not decode the server's response: {0}")]
    Decode(#[from] DecodeError),
    #[error("could not encode the request: {0}")]
    Encode(#[from] EncodeError),
    #[error("{0}")]
    Protocol(String),
    #[error("out of memory for the server's response")]
    NoMemory,
    /// The server has refused the greeting, for example because the password is wrong.
    #[error("{}: {}", .0.code, .0.message)]
    Refused(Failure),
}

/// An answer from the server.
#[derive(Debug)]
pub enum Response<'a> {
    Success(Map),
    /// The encoded list of values, as it was received.
    Record(&'a [u8]),
    Ignored,
    Failure(Failure),
}

/// What a client says about itself at the start of a connection.
#[derive(Clone, Debug)]
pub struct Introduction {
    /// The versions that the client accepts, at most four. The preferred one comes first.
    pub versions: Vec<Version>,
    pub user_agent: Arc<str>,
    /// Whether to ask for datetimes with UTC seconds. This matters only in 4.4.
    pub utc_patch: bool,
    /// Who the client is.
    pub auth: Auth,
}

/// An authenticated connection. `S` is the stream that carries it, for example one inside TLS.
pub struct Client<S = TcpStream> {
    stream: S,
    version: Version,
    dialect: Dialect,
    dechunker: Dechunker,
    interner: Interner,
    out: Vec<u8>,
    /// The message that was read last.
    current: Vec<u8>,
    /// While an answer is due, the connection fails if no byte at all arrives for this long. This requires a
    /// server that sends signs of life.
    silence_max: Option<Duration>,
}

fn credentials(introduction: &Introduction) -> Vec<(&'static str, Value)> {
    let Auth { scheme, principal, credentials } = &introduction.auth;
    let given = [("principal", principal), ("credentials", credentials)];
    let given = given.into_iter().filter_map(|(key, text)| Some((key, text.clone()?)));
    let scheme = ("scheme", Arc::clone(scheme));
    std::iter::once(scheme).chain(given).map(|(key, text)| (key, Value::String(text))).collect()
}

impl<S: AsyncRead + AsyncWrite + Unpin> Client<S> {
    /// Performs the handshake and logs on.
    pub async fn connect(mut stream: S, introduction: &Introduction) -> Result<Self, ClientError> {
        stream.write_all(&handshake::proposal_of(&introduction.versions)).await?;
        stream.flush().await?;
        let mut answer = [0; 4];
        stream.read_exact(&mut answer).await.map_err(|error| match error.kind() {
            io::ErrorKind::UnexpectedEof => ClientError::Protocol(
                "the server closed the connection without responding; if it requires TLS, use bolt+s:// or \
                 neo4j+s://"
                    .into(),
            ),
            _ => error.into(),
        })?;
        if answer == *b"HTTP" {
            return Err(ClientError::Protocol(
                "this is an HTTP port; use the Bolt port (listen.bolt)".into(),
            ));
        }
        let Some(version) = handshake::chosen(answer).filter(|one| introduction.versions.contains(one))
        else {
            let versions: Vec<_> = introduction.versions.iter().map(Version::to_string).collect();
            return Err(ClientError::Protocol(format!(
                "the server does not speak Bolt {}",
                versions.join(" or ")
            )));
        };
        let mut client = Client {
            stream,
            version,
            dialect: Dialect::of(version, introduction.utc_patch).without_placeholders(),
            dechunker: Dechunker::new(),
            interner: Interner::new(),
            out: Vec::new(),
            current: Vec::new(),
            silence_max: None,
        };
        client.send_hello(introduction);
        if version.has_logon() {
            client.send_map(tag::LOGON, &credentials(introduction));
        }
        client.flush().await?;
        client.expect_success().await?;
        if version.has_logon() {
            client.expect_success().await?;
        }
        Ok(client)
    }

    /// Makes waiting for an answer fail if nothing has arrived for this long. The server must send signs of
    /// life.
    pub fn set_silence_max(&mut self, silence_max: Duration) {
        self.silence_max = Some(silence_max);
    }

    pub fn version(&self) -> Version {
        self.version
    }

    /// Returns the stream, for a caller that continues the conversation without this client. Every request
    /// must have been answered.
    pub(crate) fn into_stream(self) -> S {
        self.stream
    }

    fn send_hello(&mut self, introduction: &Introduction) {
        let mut pairs = vec![("user_agent", Value::String(Arc::clone(&introduction.user_agent)))];
        if !self.version.has_logon() {
            pairs.extend(credentials(introduction));
        }
        if self.version.is_at_least(5, 3) {
            let agent = Map::from_pairs([(Arc::from("product"), Value::from("samyama"))]);
            pairs.push(("bolt_agent", agent.into()));
        }
        if introduction.utc_patch && !self.version.is_at_least(5, 0) {
            pairs.push(("patch_bolt", vec![Value::from("utc")].into()));
        }
        self.send_map(tag::HELLO, &pairs);
    }

    /// Writes a message that has one small dictionary.
    fn send_map(&mut self, message: u8, pairs: &[(&str, Value)]) {
        let mut summary = Summary::begin(&mut self.out, message, self.dialect);
        for (key, value) in pairs {
            // The only possible error is deep nesting, and these values are not nested.
            let _ = summary.value(key, value);
        }
        summary.end();
    }

    fn send_plain(&mut self, message: u8) {
        let start = begin_message(&mut self.out);
        Encoder::new(&mut self.out).structure(message, 0);
        end_message(&mut self.out, start);
    }

    /// Writes RUN. If this fails, no part of the message is sent.
    pub fn send_run(
        &mut self,
        query: &str,
        parameters: &Map,
        options: Option<&TransactionOptions>,
    ) -> Result<(), ClientError> {
        self.send_run_within(&mut OutputMemory::default(), query, parameters, options)
    }

    /// Does the same as [`Self::send_run`], and charges the encoded parameters to `memory`.
    pub fn send_run_within(
        &mut self,
        memory: &mut OutputMemory,
        query: &str,
        parameters: &Map,
        options: Option<&TransactionOptions>,
    ) -> Result<(), ClientError> {
        let before = self.out.len();
        let written =
            write_request_run(&mut self.out, memory, query, parameters, options, self.version, self.dialect);
        if written.is_err() {
            self.out.truncate(before);
            self.out.shrink_to(IDLE_BUFFER_BYTES);
        }
        Ok(written?)
    }

    pub fn send_begin(&mut self, options: &TransactionOptions) -> Result<(), ClientError> {
        let before = self.out.len();
        let start = begin_message(&mut self.out);
        Encoder::new(&mut self.out).structure(tag::BEGIN, 1);
        if let Err(error) = write_options(&mut self.out, options, self.version, self.dialect) {
            self.out.truncate(before);
            return Err(error.into());
        }
        end_message(&mut self.out, start);
        Ok(())
    }

    /// Writes PULL, or DISCARD if `discard` is true, for `n` records (None for all) of result `qid` (None for
    /// the last one).
    pub fn send_pull(&mut self, qid: Option<i64>, n: Option<u64>, discard: bool) {
        let n = n.and_then(|n| i64::try_from(n).ok()).unwrap_or(-1);
        let mut pairs = vec![("n", Value::Integer(n))];
        if let Some(qid) = qid {
            pairs.push(("qid", Value::Integer(qid)));
        }
        self.send_map(if discard { tag::DISCARD } else { tag::PULL }, &pairs);
    }

    pub fn send_commit(&mut self) {
        self.send_plain(tag::COMMIT);
    }

    /// Writes a COMMIT for another member, with the data that the forwarding member adds.
    pub fn send_commit_forwarded(&mut self, forward: &Value) {
        self.send_map(tag::COMMIT, &[(FORWARD, forward.clone())]);
    }

    pub fn send_rollback(&mut self) {
        self.send_plain(tag::ROLLBACK);
    }

    pub fn send_reset(&mut self) {
        self.send_plain(tag::RESET);
    }

    /// Writes ROUTE, which asks for the addresses of leader and followers. `address` is the address to which
    /// this client has connected. Without a `database`, the answer is about the user's home database.
    pub fn send_route(&mut self, address: &str, database: Option<&str>) {
        let start = begin_message(&mut self.out);
        let mut encoder = Encoder::new(&mut self.out);
        encoder.structure(tag::ROUTE, 3);
        encoder.dictionary(1);
        encoder.string("address");
        encoder.string(address);
        encoder.list(0);
        encoder.dictionary(usize::from(database.is_some()));
        if let Some(database) = database {
            encoder.string("db");
            encoder.string(database);
        }
        end_message(&mut self.out, start);
    }

    pub async fn flush(&mut self) -> io::Result<()> {
        for chunk in self.out.chunks(FLUSH_BYTES) {
            unless_silent(self.silence_max, self.stream.write_all(chunk)).await?;
        }
        self.out.clear();
        self.out.shrink_to(IDLE_BUFFER_BYTES);
        unless_silent(self.silence_max, self.stream.flush()).await
    }

    /// Waits for the next answer.
    pub async fn response(&mut self) -> Result<Response<'_>, ClientError> {
        self.response_within(|_| true).await
    }

    /// Waits for the next answer. Before each read, `may_hold` is asked with the number of bytes that have arrived of it.
    pub async fn response_within(
        &mut self,
        mut may_hold: impl FnMut(usize) -> bool,
    ) -> Result<Response<'_>, ClientError> {
        self.current.clear();
        self.current.shrink_to(IDLE_BUFFER_BYTES);
        loop {
            if let Some(message) = self.dechunker.next_message(ANSWER_BYTES_MAX).map_err(|_| too_long())? {
                // The message is copied, because the borrow checker does not allow a borrow from inside the
                // loop to be returned.
                self.current.extend_from_slice(message);
                self.dechunker.shrink(IDLE_BUFFER_BYTES);
                break;
            }
            if !may_hold(self.dechunker.pending_bytes()) {
                return Err(ClientError::NoMemory);
            }
            if self.read().await? == 0 {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
            }
        }
        let mut decoder = Decoder::new(&self.current, ANSWER_NESTING_DEPTH_MAX, &mut self.interner, &UtcOnly);
        let (tag, _) = decoder.structure()?;
        match tag {
            tag::RECORD => Ok(Response::Record(decoder.remaining())),
            tag::SUCCESS => Ok(Response::Success(decoder.dictionary()?)),
            tag::FAILURE => Ok(Response::Failure(read_failure(decoder.dictionary()?))),
            tag::IGNORED => Ok(Response::Ignored),
            other => Err(ClientError::Protocol(format!("unknown response tag 0x{other:02X}"))),
        }
    }

    async fn read(&mut self) -> io::Result<usize> {
        unless_silent(self.silence_max, self.stream.read_buf(self.dechunker.roomy_buffer())).await
    }

    async fn expect_success(&mut self) -> Result<Map, ClientError> {
        match self.response().await? {
            Response::Success(map) => Ok(map),
            Response::Failure(failure) => Err(ClientError::Refused(failure)),
            other => Err(ClientError::Protocol(format!("expected SUCCESS, got {other:?}"))),
        }
    }
}

async fn unless_silent<T>(
    silence_max: Option<Duration>,
    io: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let Some(silence_max) = silence_max else { return io.await };
    let silent = |_| io::Error::new(io::ErrorKind::TimedOut, "the server stopped responding");
    tokio::time::timeout(silence_max, io).await.map_err(silent)?
}

/// Decodes the records of a connection.
pub struct RecordReader {
    interner: Interner,
    zones: Arc<dyn Zones>,
}

impl RecordReader {
    pub fn new(zones: Arc<dyn Zones>) -> Self {
        Self { interner: Interner::new(), zones }
    }

    /// Returns the values of a record. Nodes, relationships and paths are copies.
    ///
    /// # Errors
    /// If the bytes are not a list of values, or `memory` cannot be charged for them.
    pub fn read(&mut self, record: &[u8], memory: &mut OutputMemory) -> Result<Vec<Value>, DecodeError> {
        memory.charge(record.len()).map_err(|_| DecodeError::OutOfMemory)?;
        let mut charged = 0;
        let mut reserve =
            |bytes: usize| memory.charge(bytes - std::mem::replace(&mut charged, bytes)).is_ok();
        let mut decoder =
            Decoder::new(record, ANSWER_NESTING_DEPTH_MAX, &mut self.interner, self.zones.as_ref())
                .with_entities()
                .with_memory(&mut reserve);
        let length = decoder.list()?;
        let mut values = Vec::with_capacity(length);
        for _ in 0..length {
            values.push(decoder.value()?);
        }
        decoder.finish()?;
        Ok(values)
    }
}

fn too_long() -> ClientError {
    ClientError::Protocol(format!("a response is longer than {ANSWER_BYTES_MAX} bytes"))
}
