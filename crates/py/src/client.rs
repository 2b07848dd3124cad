//! The Python class for a Bolt connection. It has the same methods as an embedded session and uses the native
//! client.
//!
//! It sends one request at a time and waits for the response. A call interrupted by a signal leaves responses
//! unread; `reset` drains them so that the connection can be reused. The class does no retrying, routing or
//! pooling.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use parking_lot::Mutex;
use pyo3::exceptions::{PyConnectionError, PyOSError, PyRuntimeError, PyTimeoutError, PyValueError};
use pyo3::prelude::*;
use pyo3::types::PyDict;
use samyama_api::{Auth, Failure, OutputMemory};
use samyama_bolt::Version;
use samyama_bolt::client::{Client as BoltClient, ClientError, ClientOptions, RecordReader, Response};
use samyama_graph::{Map, Value};
use samyama_session::forward::zones::BundledZones;
use samyama_tls::{Trust, client_configuration, explain};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::Notify;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::arrow::RowSink;
use crate::convert::{self, Collected, PullResult, to_exception};
use crate::panics::detached;
use crate::session::read_options;
use crate::signals::unless_interrupted;

/// The accepted protocol versions. Neo4j 5.26 supports only the last.
const VERSIONS: [Version; 3] = [Version::NEWEST, Version::new(6, 0), Version::new(5, 8)];
/// How long a server may take to respond to RESET.
const RESET_TIMEOUT: Duration = Duration::from_secs(10);

/// A Bolt connection. Concurrent calls are serialized.
#[pyclass(frozen, module = "samyama._core")]
pub struct Client {
    connection: Mutex<Option<(Connection, Runtime)>>,
    /// The id of the process that connected.
    process: u32,
    /// Holds a permit while an interrupt is pending.
    interrupted: Notify,
}

impl Drop for Client {
    fn drop(&mut self) {
        // In a forked child, dropping it would remove the socket from an epoll instance that the parent still uses.
        if self.process != std::process::id() {
            std::mem::forget(self.connection.get_mut().take());
        }
    }
}

/// A plain TCP or TLS stream.
trait Transport: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Transport for S {}

struct Connection {
    client: BoltClient<Box<dyn Transport>>,
    records: RecordReader,
    /// The number of requests whose final response has not been read.
    pending_responses: usize,
    /// True while a request is being sent. An interrupted send leaves the stream out of sync.
    sending: bool,
}

/// A call error, converted to an exception once the GIL is reacquired.
enum CallError {
    Server(Failure),
    Connection(ClientError),
    Ignored,
    TimedOut(Duration),
    Interrupted,
    Raised(PyErr),
}

impl From<ClientError> for CallError {
    fn from(error: ClientError) -> Self {
        CallError::Connection(error)
    }
}

impl From<io::Error> for CallError {
    fn from(error: io::Error) -> Self {
        CallError::Connection(error.into())
    }
}

impl CallError {
    fn raise(self, py: Python<'_>) -> PyErr {
        match self {
            CallError::Server(failure) => to_exception(py, &failure),
            CallError::Connection(error) => {
                PyConnectionError::new_err(format!("the connection to the server was lost: {error}"))
            }
            CallError::Ignored => {
                PyRuntimeError::new_err("the server ignores requests after a failure until it is reset")
            }
            CallError::TimedOut(timeout) => {
                PyTimeoutError::new_err(format!("the server did not respond within {timeout:?}"))
            }
            CallError::Interrupted => PyRuntimeError::new_err("the call was interrupted from another thread"),
            CallError::Raised(exception) => exception,
        }
    }
}

impl Connection {
    /// Connects and logs in, using TLS if `trust` is set.
    async fn open(
        address: &str,
        user_agent: &str,
        auth: Auth,
        trust: Option<Trust>,
    ) -> Result<Self, ClientError> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let stream: Box<dyn Transport> = match trust {
            None => Box::new(stream),
            Some(trust) => encrypt(stream, address, &trust).await?,
        };
        let client_options = ClientOptions {
            versions: VERSIONS.into(),
            user_agent: Arc::from(user_agent),
            utc_patch: false,
            auth,
        };
        let client = BoltClient::connect(stream, &client_options).await?;
        Ok(Self {
            client,
            records: RecordReader::new(Arc::new(BundledZones)),
            pending_responses: 0,
            sending: false,
        })
    }

    async fn send(&mut self) -> Result<(), CallError> {
        if self.sending {
            return Err(io::Error::other("a request was interrupted while being sent").into());
        }
        self.pending_responses += 1;
        self.sending = true;
        if let Err(error) = self.client.flush().await {
            // A server rejects an oversized request and disconnects without reading the rest of it.
            return Err(match self.client.response().await {
                Ok(Response::Failure(failure)) => CallError::Server(failure),
                _ => error.into(),
            });
        }
        self.sending = false;
        Ok(())
    }

    /// Returns the final response to the oldest pending request, passing any preceding records to `on_record`.
    async fn read_response(
        &mut self,
        mut on_record: Option<&mut (dyn FnMut(Vec<Value>) + Send)>,
    ) -> Result<Map, CallError> {
        loop {
            let response = match self.client.response().await? {
                Response::Record(record) => {
                    if let Some(on_record) = &mut on_record {
                        on_record(
                            self.records
                                .read(record, &mut OutputMemory::default())
                                .map_err(ClientError::from)?,
                        );
                    }
                    continue;
                }
                Response::Success(map) => Ok(map),
                Response::Failure(failure) => Err(CallError::Server(failure)),
                Response::Ignored => Err(CallError::Ignored),
            };
            self.pending_responses -= 1;
            return response;
        }
    }

    /// Sends RESET and drains the responses to all earlier requests.
    async fn reset(&mut self) -> Result<(), CallError> {
        self.client.send_reset();
        self.send().await?;
        while self.pending_responses > 1 {
            // The results of the earlier requests no longer matter.
            if let Err(CallError::Connection(error)) = self.read_response(None).await {
                return Err(error.into());
            }
        }
        self.read_response(None).await.map(|_| ())
    }
}

/// Performs the TLS handshake with the server at `address`, which is `host:port`.
async fn encrypt(stream: TcpStream, address: &str, trust: &Trust) -> Result<Box<dyn Transport>, ClientError> {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host).trim_matches(['[', ']']);
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let configuration = client_configuration(trust).map_err(io::Error::other)?;
    let connecting = TlsConnector::from(Arc::new(configuration)).connect(name, stream);
    let stream = connecting.await.map_err(|error| ClientError::Protocol(explain(&error)))?;
    Ok(Box::new(stream))
}

fn strings(value: Option<&Value>) -> Vec<String> {
    match value {
        Some(Value::List(list)) => list
            .iter()
            .filter_map(|item| if let Value::String(text) = item { Some(text.to_string()) } else { None })
            .collect(),
        _ => Vec::new(),
    }
}

impl Client {
    /// Runs `work` on the connection without the GIL. A connection error or timeout closes the connection,
    /// and later calls fail.
    fn with_connection<T: Send>(
        &self,
        py: Python<'_>,
        work: impl AsyncFnOnce(&mut Connection) -> Result<T, CallError> + Send,
    ) -> PyResult<T> {
        let result = detached(py, || {
            let mut guard = self.connection.lock();
            let (connection, runtime) = guard.as_mut()?;
            let work = async {
                tokio::select! {
                    biased;
                    result = work(connection) => result,
                    () = self.interrupted.notified() => Err(CallError::Interrupted),
                }
            };
            let result = unless_interrupted(runtime, work)
                .unwrap_or_else(|exception| Err(CallError::Raised(exception)));
            if matches!(result, Err(CallError::Connection(_) | CallError::TimedOut(_))) {
                *guard = None;
            }
            Some(result)
        })?;
        result
            .ok_or_else(|| PyConnectionError::new_err("the connection is closed"))?
            .map_err(|error| error.raise(py))
    }
}

#[pymethods]
impl Client {
    /// Connects to `host:port` and logs in with `credentials`, an optional user name and password. Raises the
    /// server's error if they are rejected. `verify` is None to disable TLS and False to accept any
    /// certificate. Otherwise the server's CA must be in the PEM file `ca_file`, or in the system
    /// trust store if no file is given.
    #[staticmethod]
    #[pyo3(signature = (address, user_agent, timeout_s, credentials, verify = None, ca_file = None))]
    fn connect(
        py: Python<'_>,
        address: &str,
        user_agent: &str,
        timeout_s: f64,
        credentials: Option<(String, String)>,
        verify: Option<bool>,
        ca_file: Option<PathBuf>,
    ) -> PyResult<Self> {
        let auth = credentials.map_or_else(Auth::none, |(user, password)| Auth {
            scheme: "basic".into(),
            principal: Some(user.into()),
            credentials: Some(password.into()),
        });
        let trust = verify.map(|verify| match ca_file {
            _ if !verify => Trust::AnyCertificate,
            Some(file) => Trust::CaFile(file),
            None => Trust::System,
        });
        let timeout = Duration::try_from_secs_f64(timeout_s)
            .map_err(|error| PyValueError::new_err(error.to_string()))?;
        let runtime = Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|error| PyOSError::new_err(error.to_string()))?;
        let opened = detached(py, || {
            // The timeout is created inside `block_on`, because a timer belongs to the runtime on which it is
            // created.
            unless_interrupted(&runtime, async {
                let connection = Connection::open(address, user_agent, auth, trust);
                tokio::time::timeout(timeout, connection).await
            })
        })??;
        match opened {
            Ok(Ok(connection)) => Ok(Self {
                connection: Mutex::new(Some((connection, runtime))),
                process: std::process::id(),
                interrupted: Notify::new(),
            }),
            Ok(Err(ClientError::Rejected(failure))) => Err(to_exception(py, &failure)),
            Ok(Err(error)) => Err(PyConnectionError::new_err(format!("{address}: {error}"))),
            Err(_) => Err(PyTimeoutError::new_err(format!("{address}: no response within {timeout:?}"))),
        }
    }

    /// Begins an explicit transaction. Takes the same options as `Session.begin`.
    fn begin(&self, py: Python<'_>, options: Option<&Bound<'_, PyDict>>) -> PyResult<()> {
        let options = read_options(options)?;
        self.with_connection(py, async move |connection| {
            connection.client.send_begin(&options)?;
            connection.send().await?;
            connection.read_response(None).await.map(|_| ())
        })
    }

    /// Compiles a statement and returns its column names and result id.
    fn run(
        &self,
        py: Python<'_>,
        query: &str,
        parameters: &Bound<'_, PyDict>,
        options: Option<&Bound<'_, PyDict>>,
    ) -> PyResult<(Vec<String>, i64)> {
        let parameters = convert::map_to_rust(parameters)?;
        let options = options.map(|options| read_options(Some(options))).transpose()?;
        let success = self.with_connection(py, async move |connection| {
            connection.client.send_run(query, &parameters, options.as_ref())?;
            connection.send().await?;
            connection.read_response(None).await
        })?;
        let qid = match success.get("qid") {
            Some(Value::Integer(qid)) => *qid,
            _ => -1,
        };
        Ok((strings(success.get("fields")), qid))
    }

    /// Returns up to `n` rows (all if None), plus the summary once the result is exhausted. If `into` is
    /// given, it receives the rows instead.
    fn pull<'py>(
        &self,
        py: Python<'py>,
        qid: i64,
        n: Option<u64>,
        discard: bool,
        into: Option<RowSink>,
    ) -> PyResult<PullResult<'py>> {
        let into = into.as_ref();
        let (collected, success) = self.with_connection(py, async move |connection| {
            let mut collected = Collected::default();
            connection.client.send_pull((qid >= 0).then_some(qid), n, discard);
            connection.send().await?;
            let mut on_record = |row: Vec<Value>| match into {
                Some(sink) => sink.push(&row, None),
                None => collected.rows.push(row),
            };
            let success = connection.read_response(Some(&mut on_record)).await?;
            Ok((collected, success))
        })?;
        let rows = convert::rows_to_python(py, &collected)?;
        let has_more = matches!(success.get("has_more"), Some(Value::Boolean(true)));
        let summary = (!has_more).then(|| convert::plain_to_python(py, &Value::from(success))).transpose()?;
        Ok((rows, summary))
    }

    /// Commits the transaction. Returns the bookmark.
    fn commit(&self, py: Python<'_>) -> PyResult<String> {
        let success = self.with_connection(py, async |connection| {
            connection.client.send_commit();
            connection.send().await?;
            connection.read_response(None).await
        })?;
        Ok(match success.get("bookmark") {
            Some(Value::String(bookmark)) => bookmark.to_string(),
            _ => String::new(),
        })
    }

    fn rollback(&self, py: Python<'_>) -> PyResult<()> {
        self.with_connection(py, async |connection| {
            connection.client.send_rollback();
            let ending = async {
                connection.send().await?;
                connection.read_response(None).await.map(|_| ())
            };
            tokio::time::timeout(RESET_TIMEOUT, ending)
                .await
                .unwrap_or(Err(CallError::TimedOut(RESET_TIMEOUT)))
        })
    }

    /// Interrupts the call running on another thread, or the next call if there is none. Call `reset`
    /// afterward.
    fn interrupt(&self) {
        self.interrupted.notify_one();
    }

    /// A no-op: the server sends no more rows of an abandoned result unless they are requested.
    #[allow(clippy::unused_self)]
    fn abandon(&self, _qid: i64) {}

    /// Cancels all server-side work on this connection so that it can be reused. Closes the connection and
    /// raises TimeoutError if the server does not stop in time.
    fn reset(&self, py: Python<'_>) -> PyResult<()> {
        // Consume any leftover interrupt so that it does not cancel this call.
        let _stale_interrupt = self.interrupted.notified().now_or_never();
        self.with_connection(py, async |connection| {
            tokio::time::timeout(RESET_TIMEOUT, connection.reset())
                .await
                .unwrap_or(Err(CallError::TimedOut(RESET_TIMEOUT)))
        })
    }

    /// Returns the routing table of a database, or of the user's home database:
    /// `{"ttl": .., "db": .., "servers": [{"role": .., "addresses": [..]}]}`.
    fn route<'py>(
        &self,
        py: Python<'py>,
        address: &str,
        database: Option<&str>,
    ) -> PyResult<Bound<'py, PyAny>> {
        let success = self.with_connection(py, async move |connection| {
            connection.client.send_route(address, database);
            connection.send().await?;
            connection.read_response(None).await
        })?;
        let table = success.get("rt").cloned().unwrap_or(Value::Null);
        convert::plain_to_python(py, &table)
    }

    /// Closes the socket without sending GOODBYE.
    fn close(&self, py: Python<'_>) -> PyResult<()> {
        detached(py, || drop(self.connection.lock().take()))
    }
}
