//! The interface between protocols and sessions: requests, replies and failures. `samyama-session` implements
//! [`Session`]. The Bolt server and the embedded API call it.

pub mod codes;
mod failure;
pub mod gql;
mod input_memory;
mod output_memory;

use std::convert::Infallible;
use std::fmt;
use std::future::Future;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Instant;

pub use failure::Failure;
pub use input_memory::input_memory;
pub use output_memory::{OutOfMemory, OutputMemory};
use samyama_graph::entity_records::Entities;
use samyama_graph::{Map, Value};
use samyama_memory::Budget;

/// Client information available at the start of a session.
#[derive(Clone, Debug)]
pub struct ConnectionInfo {
    pub peer: Option<SocketAddr>,
    pub version: (u8, u8),
    /// Whether datetimes are sent with UTC seconds: always from 5.0 on, and in 4.4 only if the client asked
    /// for it. A backend that relays the raw records of another node must connect to it with the same version
    /// and the same value of this field.
    pub utc_datetimes: bool,
    pub user_agent: Arc<str>,
    /// The client's routing context. None for `bolt://`.
    pub routing: Option<Arc<Map>>,
    /// The node that forwards a client's requests over this connection. None for a direct connection.
    pub forwarded_by: Option<u64>,
}

/// A client's identity and credentials.
#[derive(Clone)]
pub struct Auth {
    /// `none`, `basic`, `bearer`, ...
    pub scheme: Arc<str>,
    /// The name of the user.
    pub principal: Option<Arc<str>>,
    /// The password or token.
    pub credentials: Option<Arc<str>>,
}

impl Auth {
    /// Returns anonymous credentials.
    pub fn none() -> Self {
        Self { scheme: "none".into(), principal: None, credentials: None }
    }
}

impl fmt::Debug for Auth {
    /// Redacts the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Auth")
            .field("scheme", &self.scheme)
            .field("principal", &self.principal)
            .finish_non_exhaustive()
    }
}

/// The `extra` map of BEGIN and of an auto-commit RUN.
#[derive(Clone, Debug, Default)]
pub struct TransactionOptions {
    pub bookmarks: Vec<Arc<str>>,
    pub timeout_ms: Option<u64>,
    pub metadata: Arc<Map>,
    pub read_only: bool,
    pub database: Option<Arc<str>>,
    pub impersonated_user: Option<Arc<str>>,
    pub notifications_minimum_severity: Option<Arc<str>>,
    pub notifications_disabled: Vec<Arc<str>>,
    /// When the request was fully received, if known. Not part of the message.
    pub received: Option<Instant>,
    /// Metadata added by a forwarding member. Null for a direct connection.
    pub forward: Value,
    /// The id of the client's session, if this transaction runs a subquery of one of its statements. A client cannot set it.
    pub parent_session: Option<i64>,
}

/// An auto-commit statement that has arrived while an earlier one still runs.
#[derive(Clone, Debug)]
pub struct PipelinedStatement {
    pub query: Arc<str>,
    pub parameters: Arc<Map>,
    pub options: TransactionOptions,
}

#[derive(Clone, Debug)]
pub struct RunReply {
    pub fields: Arc<[Arc<str>]>,
    /// The number of the result. Set only inside an explicit transaction.
    pub qid: Option<i64>,
    /// Other keys of RUN's SUCCESS (`t_first`, `db`).
    pub extra: Map,
}

#[derive(Clone, Debug)]
pub enum PullReply {
    HasMore,
    /// There are no more records. The map has everything for the last SUCCESS: `type`, `stats`, `bookmark`,
    /// `db`, `t_last`, `statuses`, `notifications`, `plan`... The backend always provides both `statuses` and
    /// `notifications`, and the server sends the one that the protocol version supports.
    Done(Map),
}

#[derive(Clone, Debug)]
pub struct CommitReply {
    pub bookmark: Arc<str>,
    /// The members that have not confirmed a change of users, privileges or databases.
    pub members_not_reached: Vec<u64>,
}

#[derive(Clone, Debug)]
pub struct RoutingTable {
    pub ttl_seconds: i64,
    pub database: Arc<str>,
    pub route: Vec<String>,
    pub read: Vec<String>,
    pub write: Vec<String>,
}

/// Receives the records of a result from a backend, and encodes them directly into the connection's buffer.
pub trait RecordSink: Send {
    fn record(&mut self, values: &[Value], entities: &dyn Entities);
    /// Adds a record that another node has encoded as PackStream already. `record` is the encoded list of
    /// values.
    fn raw(&mut self, record: &[u8]);
    /// Returns true if the buffer must be sent before the next record is added.
    fn is_full(&self) -> bool {
        false
    }
    /// Sends the buffer if it is full. Waits while the client does not read (back-pressure).
    ///
    /// # Errors
    /// The client disconnected. The producer must then stop.
    fn flush_if_full(&mut self) -> impl Future<Output = std::io::Result<()>> + Send;
}

/// The database behind a connection.
pub trait Backend: Send + Sync + 'static {
    type Session: Session;

    fn connect(&self, info: ConnectionInfo) -> Self::Session;

    /// Returns the budget of the connection's current user, or None if there is no limit.
    fn memory(&self) -> Option<Arc<dyn Budget>> {
        None
    }
}

/// The database's side of one connection. The server calls the methods sequentially. Only the function that
/// [`Session::interrupter`] returns may be called while a method runs.
pub trait Session: Send + 'static {
    fn authenticate(&mut self, auth: Auth) -> impl Future<Output = Result<(), Failure>> + Send;
    /// Returns the members that host a database. Defaults to the client's home database.
    fn route(&mut self, request: RouteRequest) -> impl Future<Output = Result<RoutingTable, Failure>> + Send;
    fn begin(&mut self, options: TransactionOptions) -> impl Future<Output = Result<Map, Failure>> + Send;
    /// Compiles a statement. `options` is None inside an explicit transaction. A write starts with the first
    /// pull.
    fn run(
        &mut self,
        query: Arc<str>,
        parameters: Arc<Map>,
        options: Option<TransactionOptions>,
    ) -> impl Future<Output = Result<RunReply, Failure>> + Send;
    /// Sends at most `n` records (None for all) of result `qid` (None for the last one). With `discard`, the
    /// result runs to its end and no record is sent.
    fn pull<R: RecordSink>(
        &mut self,
        qid: Option<i64>,
        n: Option<u64>,
        discard: bool,
        records: &mut R,
    ) -> impl Future<Output = Result<PullReply, Failure>> + Send;
    /// Announces the auto-commit statements pipelined after the one that is pulled next. Each of them is
    /// followed by its own PULL or DISCARD. Unless something fails before, they are passed to `run` and
    /// `pull` in order, with the same `Arc`s for `query` and `parameters`. A backend may begin them early, as
    /// long as no statement takes effect before its predecessor has taken effect.
    fn announce(&mut self, _pipeline: Vec<PipelinedStatement>) {}
    /// Returns whether a call of [`Session::announce`] is useful before the next pull. The server asks again
    /// before each pull.
    fn supports_lookahead(&self) -> bool {
        true
    }
    /// Returns whether an auto-commit write has begun whose outcome the client does not have yet. Requests
    /// are then executed even if a RESET is queued after them, because IGNORED would tell the client that the
    /// write has not run.
    fn has_pending_outcome(&self) -> bool {
        false
    }
    /// Returns the error to report if the result of the last statement cannot be delivered. An auto-commit
    /// write is committed by then, so a protocol passes each failure of its own through this method, before
    /// it calls `reset`.
    fn delivery_failure(&self, cause: Failure) -> Failure {
        cause
    }
    /// Returns the error to report if a request of an explicit transaction fails. Its procedures may have committed,
    /// so a protocol passes each failure of its own through this method, before it calls `reset`.
    fn transaction_failure(&self, cause: Failure) -> Failure {
        cause
    }
    /// Commits the transaction. See [`TransactionOptions::forward`] for `forward`.
    fn commit(&mut self, forward: Value) -> impl Future<Output = Result<CommitReply, Failure>> + Send;
    fn rollback(&mut self) -> impl Future<Output = Result<(), Failure>> + Send;
    /// Runs while the session is idle, and is dropped when a request arrives. Aborts a transaction that times
    /// out or is terminated by an operator. The next request reports the error.
    fn wait_while_idle(&mut self) -> impl Future<Output = Infallible> + Send {
        std::future::pending()
    }
    /// Drops all results and the transaction. It must be cheap and cannot fail. The server also calls it
    /// after every failure.
    fn reset(&mut self) -> impl Future<Output = ()> + Send;
    /// Returns a function that interrupts the running call. The server calls this function when RESET arrives
    /// or the connection is lost. The running call must then end soon, and must return
    /// [`Failure::terminated`] if it was not completed. In that case the client receives IGNORED; any other
    /// outcome, success or failure, is reported as it is.
    fn interrupter(&self) -> Arc<dyn Fn() + Send + Sync>;
    /// Drops everything that belongs to the user, because the client has sent LOGOFF.
    fn logoff(&mut self);
}

/// The arguments of ROUTE.
#[derive(Clone, Debug)]
pub struct RouteRequest {
    pub routing: Arc<Map>,
    pub bookmarks: Vec<Arc<str>>,
    pub database: Option<Arc<str>>,
    /// The user that the client will impersonate, if any.
    pub impersonated_user: Option<Arc<str>>,
}
