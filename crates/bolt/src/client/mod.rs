//! The Bolt client. A [`Client`] sends requests and reads responses in one protocol version.
//!
//! It is used for request forwarding, load generation and tests. It does not retry, route or pool
//! connections. Requests are buffered until [`Client::flush`], so that several are sent in one write.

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
use crate::limits::{FLUSH_BYTES, IDLE_BUFFER_BYTES, RESPONSE_BYTES_MAX, RESPONSE_NESTING_DEPTH_MAX};
use crate::message::{FORWARD, Summary, tag, write_options, write_request_run};
use crate::packstream::{DecodeError, Decoder, EncodeError, Encoder, Interner, UtcOnly, Zones};
use crate::version::{Dialect, Version};

/// A fatal connection error. Requests in flight may or may not have been executed.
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
    /// The server rejected the login, for example because of a wrong password.
    #[error("{}: {}", .0.code, .0.message)]
    Rejected(Failure),
}

#[derive(Debug)]
pub enum Response<'a> {
    Success(Map),
    /// The encoded list of values, as it was received.
    Record(&'a [u8]),
    Ignored,
    Failure(Failure),
}

/// Handshake and login parameters.
#[derive(Clone, Debug)]
pub struct ClientOptions {
    /// Up to four acceptable versions, in order of preference.
    pub versions: Vec<Version>,
    pub user_agent: Arc<str>,
    /// Whether to ask for datetimes with UTC seconds. This matters only in 4.4.
    pub utc_patch: bool,
    pub auth: Auth,
}

/// An authenticated connection over the transport `S`, such as a TLS stream.
pub struct Client<S = TcpStream> {
    stream: S,
    version: Version,
    dialect: Dialect,
    dechunker: Dechunker,
    interner: Interner,
    out: Vec<u8>,
    /// The last message read.
    current: Vec<u8>,
    /// Read timeout while a response is pending. The server must send keep-alives.
    read_timeout: Option<Duration>,
}

fn credentials(options: &ClientOptions) -> Vec<(&'static str, Value)> {
    let Auth { scheme, principal, credentials } = &options.auth;
    let fields = [("principal", principal), ("credentials", credentials)];
    let fields = fields.into_iter().filter_map(|(key, text)| Some((key, text.clone()?)));
    let scheme = ("scheme", Arc::clone(scheme));
    std::iter::once(scheme).chain(fields).map(|(key, text)| (key, Value::String(text))).collect()
}

impl<S: AsyncRead + AsyncWrite + Unpin> Client<S> {
    /// Performs the handshake and logs in.
    pub async fn connect(mut stream: S, options: &ClientOptions) -> Result<Self, ClientError> {
        stream.write_all(&handshake::encode_proposals(&options.versions)).await?;
        stream.flush().await?;
        let mut response = [0; 4];
        stream.read_exact(&mut response).await.map_err(|error| match error.kind() {
            io::ErrorKind::UnexpectedEof => ClientError::Protocol(
                "the server closed the connection without responding; if it requires TLS, use bolt+s:// or \
                 neo4j+s://"
                    .into(),
            ),
            _ => error.into(),
        })?;
        if response == *b"HTTP" {
            return Err(ClientError::Protocol(
                "this is an HTTP port; use the Bolt port (listen.bolt)".into(),
            ));
        }
        let Some(version) =
            handshake::decode_choice(response).filter(|selected| options.versions.contains(selected))
        else {
            let versions: Vec<_> = options.versions.iter().map(Version::to_string).collect();
            return Err(ClientError::Protocol(format!(
                "the server does not speak Bolt {}",
                versions.join(" or ")
            )));
        };
        let mut client = Client {
            stream,
            version,
            dialect: Dialect::new(version, options.utc_patch).without_placeholders(),
            dechunker: Dechunker::new(),
            interner: Interner::new(),
            out: Vec::new(),
            current: Vec::new(),
            read_timeout: None,
        };
        client.send_hello(options);
        if version.has_logon() {
            client.send_map(tag::LOGON, &credentials(options));
        }
        client.flush().await?;
        client.expect_success().await?;
        if version.has_logon() {
            client.expect_success().await?;
        }
        Ok(client)
    }

    /// Sets the read timeout. The server must send keep-alives.
    pub fn set_read_timeout(&mut self, read_timeout: Duration) {
        self.read_timeout = Some(read_timeout);
    }

    pub fn version(&self) -> Version {
        self.version
    }

    /// Returns the underlying stream. No requests may be in flight.
    pub(crate) fn into_stream(self) -> S {
        self.stream
    }

    fn send_hello(&mut self, options: &ClientOptions) {
        let mut pairs = vec![("user_agent", Value::String(Arc::clone(&options.user_agent)))];
        if !self.version.has_logon() {
            pairs.extend(credentials(options));
        }
        if self.version.is_at_least(5, 3) {
            let agent = Map::from_pairs([(Arc::from("product"), Value::from("samyama"))]);
            pairs.push(("bolt_agent", agent.into()));
        }
        if options.utc_patch && !self.version.is_at_least(5, 0) {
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

    /// Like [`Self::send_run`], but charges the encoded parameters to `memory`.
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

    /// Writes a forwarded COMMIT with its forwarding metadata.
    pub fn send_commit_forwarded(&mut self, forward: &Value) {
        self.send_map(tag::COMMIT, &[(FORWARD, forward.clone())]);
    }

    pub fn send_rollback(&mut self) {
        self.send_plain(tag::ROLLBACK);
    }

    pub fn send_reset(&mut self) {
        self.send_plain(tag::RESET);
    }

    /// Writes ROUTE to request the routing table. `address` is the address this client connected to.
    /// `database` defaults to the user's home database.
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
            with_timeout(self.read_timeout, self.stream.write_all(chunk)).await?;
        }
        self.out.clear();
        self.out.shrink_to(IDLE_BUFFER_BYTES);
        with_timeout(self.read_timeout, self.stream.flush()).await
    }

    /// Waits for the next response.
    pub async fn response(&mut self) -> Result<Response<'_>, ClientError> {
        self.response_within(|_| true).await
    }

    /// Waits for the next response, calling `try_reserve` before each read with the number of bytes buffered so
    /// far.
    pub async fn response_within(
        &mut self,
        mut try_reserve: impl FnMut(usize) -> bool,
    ) -> Result<Response<'_>, ClientError> {
        self.current.clear();
        self.current.shrink_to(IDLE_BUFFER_BYTES);
        loop {
            if let Some(message) = self.dechunker.next_message(RESPONSE_BYTES_MAX).map_err(|_| too_long())? {
                // The message is copied, because the borrow checker does not allow a borrow from inside the
                // loop to be returned.
                self.current.extend_from_slice(message);
                self.dechunker.shrink(IDLE_BUFFER_BYTES);
                break;
            }
            if !try_reserve(self.dechunker.pending_bytes()) {
                return Err(ClientError::NoMemory);
            }
            if self.read().await? == 0 {
                return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
            }
        }
        let mut decoder =
            Decoder::new(&self.current, RESPONSE_NESTING_DEPTH_MAX, &mut self.interner, &UtcOnly);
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
        with_timeout(self.read_timeout, self.stream.read_buf(self.dechunker.reserve_buffer())).await
    }

    async fn expect_success(&mut self) -> Result<Map, ClientError> {
        match self.response().await? {
            Response::Success(map) => Ok(map),
            Response::Failure(failure) => Err(ClientError::Rejected(failure)),
            other => Err(ClientError::Protocol(format!("expected SUCCESS, got {other:?}"))),
        }
    }
}

async fn with_timeout<T>(
    read_timeout: Option<Duration>,
    io: impl Future<Output = io::Result<T>>,
) -> io::Result<T> {
    let Some(read_timeout) = read_timeout else { return io.await };
    let timed_out = |_| io::Error::new(io::ErrorKind::TimedOut, "the server stopped responding");
    tokio::time::timeout(read_timeout, io).await.map_err(timed_out)?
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
            Decoder::new(record, RESPONSE_NESTING_DEPTH_MAX, &mut self.interner, self.zones.as_ref())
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
    ClientError::Protocol(format!("a response is longer than {RESPONSE_BYTES_MAX} bytes"))
}
