//! Executes each kind of request.

use std::sync::Arc;
use std::time::Duration;

use samyama_api::{
    Auth, Backend, ConnectionInfo, Failure, OutOfMemory, OutputMemory, PullReply, RouteRequest, RoutingTable,
    RunReply, Session, TransactionOptions, codes, gql,
};
use samyama_graph::{Map, Value};
use tokio::io::{AsyncRead, AsyncWrite};

use super::connection::{Attached, Connection, RequestOutcome};
use super::drive::{WaitOptions, drive};
use super::notifications::{NotificationFilter, write_done};
use super::output::RecordWriter;
use crate::message::{Pull, Request, Summary, tag};
use crate::packstream::EncodeError;
use crate::state::ConnectionState;
use crate::version::Dialect;

/// Drivers give up on a server that is silent for this long. Without the hint, they wait forever for a hung one.
const RECEIVE_TIMEOUT_S: i64 = 30;
/// Shorter calls do not pay for a keep-alive.
const KEEP_ALIVE_DELAY: Duration = Duration::from_secs(1);

/// Runs a backend call while the connection continues to read. `$session` is the name of the session in
/// `$call`.
macro_rules! call {
    ($connection:ident, |$session:ident| $call:expr) => {{
        let Some(attached) = $connection.attached.as_mut() else {
            unreachable!("the state table requires HELLO first")
        };
        let $session = &mut attached.session;
        let options = WaitOptions {
            interrupter: Some(&*attached.interrupter),
            // A forwarding member has a much shorter timeout than a driver.
            noops_after: Some(if $connection.origin.forwarded_by.is_some() {
                Duration::ZERO
            } else {
                KEEP_ALIVE_DELAY
            }),
            write_stall_timeout: $connection.config.limits.write_stall_timeout,
        };
        let call = std::pin::pin!($call);
        drive(&mut $connection.input, &$connection.output, options, call).await
    }};
}

impl From<EncodeError> for Failure {
    fn from(error: EncodeError) -> Self {
        match error {
            EncodeError::TooDeep { .. } => {
                Failure::new(codes::ARGUMENT_ERROR, gql::INVALID_VALUE_TYPE, error.to_string())
            }
            EncodeError::OutOfMemory => OutOfMemory.into(),
        }
    }
}

impl<S, B> Connection<S, B>
where
    S: AsyncRead + AsyncWrite + Send,
    B: Backend,
{
    /// Executes a request and writes the response.
    pub(super) async fn perform(&mut self, request: Request) -> RequestOutcome {
        // This request may be slow and must not delay earlier responses.
        self.output.lock().push(&mut self.messages);
        let result = match request {
            Request::Hello(fields) => self.hello(fields).await,
            Request::Logon(fields) => self.logon(fields).await,
            Request::Logoff => self.logoff().await,
            Request::Telemetry(api) => self.telemetry(api),
            Request::Goodbye => return RequestOutcome::Goodbye,
            Request::Reset => self.reset().await,
            Request::Run { query, parameters, options } => self.run(query, parameters, options).await,
            Request::Pull(pull) => return self.pull(pull, false).await,
            Request::Discard(pull) => return self.pull(pull, true).await,
            Request::Begin(options) => self.begin(options).await,
            Request::Commit(forward) => self.commit(forward).await,
            Request::Rollback => self.rollback().await,
            Request::Route(route) => self.route(route).await,
            Request::Rejected(rejected) => Err(rejected.failure),
        };
        match result {
            Ok(()) => RequestOutcome::Success,
            Err(failure) => {
                // Discard the partial response.
                self.messages.clear();
                self.fail(failure).await
            }
        }
    }

    /// Sends FAILURE, or IGNORED if the request only failed because a RESET interrupted it.
    async fn fail(&mut self, failure: Failure) -> RequestOutcome {
        if failure.is_terminated() && self.input.reset_is_queued() {
            self.send_ignored();
        } else {
            // Rejected input interrupts the running request, and clients read only the first failure.
            self.send_failure(&self.input.rejection().filter(|_| failure.is_terminated()).unwrap_or(failure));
        }
        self.fail_session().await;
        RequestOutcome::Failed
    }

    async fn hello(&mut self, fields: Map) -> Result<(), Failure> {
        let version = self.negotiated.version;
        let patches = matches!(fields.get("patch_bolt"), Some(Value::List(patches))
            if patches.iter().any(|patch| matches!(patch, Value::String(name) if name.as_ref() == "utc")));
        let grants_utc = patches && !version.has_element_ids();
        self.dialect = Dialect::new(version, grants_utc);
        self.filter = hello_filter(&fields);
        let info = ConnectionInfo {
            peer: self.origin.peer,
            version: (version.major, version.minor),
            utc_datetimes: self.dialect.utc_datetimes,
            user_agent: text(&fields, "user_agent").unwrap_or_else(|| Arc::from("")),
            routing: match fields.get("routing") {
                Some(Value::Map(routing)) => Some(Arc::clone(routing)),
                _ => None,
            },
            forwarded_by: self.origin.forwarded_by,
        };
        let session = self.backend.connect(info);
        let interrupter = session.interrupter();
        self.attached = Some(Attached { session, interrupter });
        if !version.has_logon() {
            self.authenticate(&fields).await?;
        }
        self.reply_to_hello(grants_utc)?;
        Ok(())
    }

    fn reply_to_hello(&mut self, grants_utc: bool) -> Result<(), EncodeError> {
        let config = Arc::clone(&self.config);
        let mut summary = Summary::begin(&mut self.messages, tag::SUCCESS, self.dialect);
        summary.text("server", &config.agent);
        summary.text("connection_id", &config.next_connection_id());
        // Any member can serve or forward any request. This hint lets drivers cache the home database.
        // Without it, they resolve it before each session using only the seed address, which may be down.
        let caches_home = self.negotiated.version.reports_home_database();
        let mut hints = summary.key("hints");
        hints.dictionary(1 + usize::from(caches_home));
        if caches_home {
            hints.string("ssr.enabled");
            hints.boolean(true);
        }
        hints.string("connection.recv_timeout_seconds");
        hints.integer(RECEIVE_TIMEOUT_S);
        if self.negotiated.by_manifest {
            summary.text("protocol_version", &self.negotiated.version.to_string());
        }
        if grants_utc {
            summary.value("patch_bolt", &Value::from(vec![Value::from("utc")]))?;
        }
        summary.end();
        Ok(())
    }

    async fn authenticate(&mut self, fields: &Map) -> Result<(), Failure> {
        let auth = auth(fields)?;
        call!(self, |session| session.authenticate(auth))?;
        self.input.charge_to(self.backend.memory());
        self.output_memory = OutputMemory::new(self.backend.memory());
        Ok(())
    }

    async fn logon(&mut self, fields: Map) -> Result<(), Failure> {
        self.authenticate(&fields).await?;
        let config = Arc::clone(&self.config);
        let mut summary = Summary::begin(&mut self.messages, tag::SUCCESS, self.dialect);
        if let Some(address) =
            config.advertised_address.as_ref().filter(|_| self.negotiated.version.reports_home_database())
        {
            summary.text("advertised_address", address);
        }
        summary.end();
        Ok(())
    }

    async fn logoff(&mut self) -> Result<(), Failure> {
        self.reset_session().await;
        if let Some(attached) = &mut self.attached {
            attached.session.logoff();
        }
        self.send_empty_success();
        Ok(())
    }

    fn telemetry(&mut self, api: i64) -> Result<(), Failure> {
        if !(0..=3).contains(&api) {
            return Err(Failure::invalid_request(format!("invalid telemetry API {api}; expected 0 to 3")));
        }
        self.send_empty_success();
        Ok(())
    }

    async fn reset(&mut self) -> Result<(), Failure> {
        self.reset_session().await;
        self.send_empty_success();
        Ok(())
    }

    async fn run(
        &mut self,
        query: Arc<str>,
        parameters: Arc<Map>,
        options: TransactionOptions,
    ) -> Result<(), Failure> {
        if self.open_results >= self.config.limits.open_results_max {
            let maximum = self.config.limits.open_results_max;
            return Err(Failure::new(
                codes::INVALID_REQUEST,
                gql::PROTOCOL_ERROR,
                format!(
                    "The transaction has {maximum} results open, which is the limit; read or discard some first."
                ),
            ));
        }
        let options = if self.state.in_transaction() { None } else { Some(self.with_filter(options)) };
        self.announced = self.announced.saturating_sub(1);
        let reply = call!(self, |session| session.run(query, parameters, options))?;
        self.open_results += 1;
        self.reply_to_run(&reply)?;
        Ok(())
    }

    fn with_filter(&mut self, mut options: TransactionOptions) -> TransactionOptions {
        self.filter.apply_defaults(&mut options);
        self.transaction_filter = NotificationFilter::from_options(&options);
        options
    }

    fn reply_to_run(&mut self, reply: &RunReply) -> Result<(), EncodeError> {
        let reports_database = self.negotiated.version.reports_home_database();
        let mut summary = Summary::begin(&mut self.messages, tag::SUCCESS, self.dialect);
        let mut fields = summary.key("fields");
        fields.list(reply.fields.len());
        for field in reply.fields.iter() {
            fields.string(field);
        }
        if let Some(qid) = reply.qid {
            summary.key("qid").integer(qid);
        }
        for (key, value) in reply.extra.iter().filter(|(key, _)| reports_database || key.as_ref() != "db") {
            summary.value(key, value)?;
        }
        summary.end();
        Ok(())
    }

    /// Announces each queued statement to the session, once.
    fn announce(&mut self) {
        if self.announced > 0 || self.state != ConnectionState::Streaming {
            return;
        }
        let Some(attached) = self.attached.as_mut().filter(|attached| attached.session.supports_lookahead())
        else {
            return;
        };
        let mut pipeline = self.input.peek_pipelined();
        self.announced = pipeline.len();
        if !pipeline.is_empty() {
            pipeline.iter_mut().for_each(|announced| self.filter.apply_defaults(&mut announced.options));
            attached.session.announce(pipeline);
        }
    }

    async fn pull(&mut self, pull: Pull, discard: bool) -> RequestOutcome {
        self.announce();
        let mut messages = std::mem::take(&mut self.messages);
        let mut records =
            RecordWriter::new(&mut messages, &mut self.output_memory, &self.output, self.dialect);
        let reply = call!(self, |session| session.pull(pull.qid, pull.n, discard, &mut records));
        let reply = match records.failure.take() {
            Some(error) => Err(Failure::from(error)),
            None => reply,
        };
        self.messages = messages;
        self.output_memory.release();
        let start = self.messages.len();
        match reply.and_then(|reply| self.reply_to_pull(&reply)) {
            Ok(()) => RequestOutcome::Success,
            Err(failure) => {
                self.messages.truncate(start);
                self.fail(failure).await
            }
        }
    }

    fn reply_to_pull(&mut self, reply: &PullReply) -> Result<(), Failure> {
        let mut summary = Summary::begin(&mut self.messages, tag::SUCCESS, self.dialect);
        match reply {
            PullReply::HasMore => summary.key("has_more").boolean(true),
            PullReply::Done(done) => {
                self.open_results = self.open_results.saturating_sub(1);
                let (version, filter) = (self.negotiated.version, &self.transaction_filter);
                write_done(&mut summary, done, version, filter, &mut self.status_cache)?;
            }
        }
        summary.end();
        Ok(())
    }

    async fn begin(&mut self, options: TransactionOptions) -> Result<(), Failure> {
        let options = self.with_filter(options);
        let mut extra = call!(self, |session| session.begin(options))?;
        if !self.negotiated.version.reports_home_database() {
            extra.remove("db");
        }
        self.send_success(&extra)?;
        Ok(())
    }

    async fn commit(&mut self, forward: Value) -> Result<(), Failure> {
        let reply = call!(self, |session| session.commit(forward))?;
        let mut summary = Summary::begin(&mut self.messages, tag::SUCCESS, self.dialect);
        summary.text("bookmark", &reply.bookmark);
        if !reply.members_not_reached.is_empty() {
            let mut members = summary.key("members_not_reached");
            members.list(reply.members_not_reached.len());
            reply.members_not_reached.iter().for_each(|id| members.integer(id.cast_signed()));
        }
        summary.end();
        Ok(())
    }

    async fn rollback(&mut self) -> Result<(), Failure> {
        call!(self, |session| session.rollback())?;
        self.open_results = 0;
        self.send_empty_success();
        Ok(())
    }

    async fn route(&mut self, request: RouteRequest) -> Result<(), Failure> {
        let table = call!(self, |session| session.route(request))?;
        self.reply_to_route(&table);
        Ok(())
    }

    /// Writes the routing table with one entry per role, because some drivers let a second entry overwrite
    /// the first.
    fn reply_to_route(&mut self, table: &RoutingTable) {
        let mut summary = Summary::begin(&mut self.messages, tag::SUCCESS, self.dialect);
        let mut rt = summary.key("rt");
        rt.dictionary(3);
        rt.string("ttl");
        rt.integer(table.ttl_seconds);
        rt.string("db");
        rt.string(&table.database);
        rt.string("servers");
        let roles = [("ROUTE", &table.route), ("READ", &table.read), ("WRITE", &table.write)];
        rt.list(roles.iter().filter(|(_, addresses)| !addresses.is_empty()).count());
        for (role, addresses) in roles.iter().filter(|(_, addresses)| !addresses.is_empty()) {
            rt.dictionary(2);
            rt.string("addresses");
            rt.list(addresses.len());
            for address in addresses.iter() {
                rt.string(address);
            }
            rt.string("role");
            rt.string(role);
        }
        summary.end();
    }
}

fn text(fields: &Map, key: &str) -> Option<Arc<str>> {
    match fields.get(key) {
        Some(Value::String(text)) => Some(Arc::clone(text)),
        _ => None,
    }
}

/// Reads an authentication token. A missing scheme means "none", because some drivers leave it out for "no
/// authentication". A scheme that is not a string is an error.
fn auth(fields: &Map) -> Result<Auth, Failure> {
    let text = |key: &str| match fields.get(key) {
        Some(Value::String(text)) => Ok(Some(Arc::clone(text))),
        Some(Value::Null) | None => Ok(None),
        Some(_) => {
            let reason = format!("`{key}` of an authentication token must be a String.");
            Err(Failure::new(codes::UNAUTHORIZED, gql::ACCESS_DENIED, reason))
        }
    };
    Ok(Auth {
        scheme: text("scheme")?.unwrap_or_else(|| Arc::from("none")),
        principal: text("principal")?,
        credentials: text("credentials")?,
    })
}

fn hello_filter(fields: &Map) -> NotificationFilter {
    let keys = ["notifications_disabled_categories", "notifications_disabled_classifications"];
    let disabled = keys.iter().filter_map(|key| match fields.get(key) {
        Some(Value::List(list)) => Some(list),
        _ => None,
    });
    let names = disabled.flat_map(|list| list.iter()).filter_map(|value| match value {
        Value::String(name) => Some(Arc::clone(name)),
        _ => None,
    });
    NotificationFilter {
        minimum_severity: text(fields, "notifications_minimum_severity"),
        disabled: names.collect(),
    }
}
