//! Parses a request body. Rejects keys that are unknown or invalid at this stage of the transaction.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::header::HeaderName;
use hyper::{HeaderMap, StatusCode};
use samyama_api::{Failure, TransactionOptions, codes, gql};
use samyama_bolt::limits::{PARAMETERS_MAX, QUERY_BYTES_MAX};
use samyama_exec::expression::functions::json::{deserialize, parsed_bytes};
use samyama_graph::Map;
use samyama_memory::Reservation;
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::Rejection;
use super::media::Format;
use super::parameters::{JsonObject, read_map};
use super::values::Notation;
use crate::http::header;
use crate::http::routes::{Api, Endpoint, TransactionStep};
use crate::limits::{HTTP_BODY_STALL_TIMEOUT, HTTP_STATEMENTS_MAX};

/// A parsed request for either API.
#[derive(Default)]
pub struct QueryRequest {
    pub statements: Vec<RequestedStatement>,
    pub options: TransactionOptions,
}

pub struct RequestedStatement {
    pub query: Arc<str>,
    pub parameters: Arc<Map>,
    pub contents: ResultContents,
    /// Column type overrides for an Arrow response, as (column, type) pairs.
    pub column_types: Vec<(String, String)>,
}

/// What the result of a statement contains.
#[derive(Clone, Copy, Default)]
pub struct ResultContents {
    pub counters: bool,
    /// The transactional API can send each record as a row, as its nodes and relationships, or as both.
    pub rows: bool,
    pub graph: bool,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct QueryBody {
    statement: Option<String>,
    parameters: Option<JsonObject>,
    include_counters: Option<bool>,
    access_mode: Option<String>,
    bookmarks: Option<Vec<String>>,
    impersonated_user: Option<String>,
    /// In seconds.
    max_execution_time: Option<u32>,
    tx_metadata: Option<JsonObject>,
    notifications_filter: Option<NotificationsBody>,
    column_types: Option<BTreeMap<String, String>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct NotificationsBody {
    minimum_severity_level: Option<String>,
    disabled_categories: Option<Vec<String>>,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
struct TransactionalBody {
    statements: Option<Vec<StatementBody>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct StatementBody {
    statement: String,
    parameters: Option<JsonObject>,
    include_stats: Option<bool>,
    result_data_contents: Option<Vec<String>>,
}

/// Reads a body, reserving memory for it and its decoded values.
pub(super) async fn read_body(
    mut body: Incoming,
    bytes_max: usize,
    memory: &mut Reservation,
) -> Result<Vec<u8>, Rejection> {
    let mut bytes = Vec::new();
    loop {
        let frame = match tokio::time::timeout(HTTP_BODY_STALL_TIMEOUT, body.frame()).await {
            Ok(None) => return Ok(bytes),
            Ok(Some(Ok(frame))) => frame,
            Ok(Some(Err(_))) => {
                return Err(Rejection::invalid(StatusCode::BAD_REQUEST, "The request body is incomplete."));
            }
            Err(_) => {
                return Err(Rejection::invalid(
                    StatusCode::REQUEST_TIMEOUT,
                    "Timed out reading the request body.",
                ));
            }
        };
        let Some(data) = frame.data_ref() else { continue };
        if bytes.len() + data.len() > bytes_max {
            let reason = format!(
                "The body has more than {bytes_max} bytes (limits.message_bytes_max). Send less at a time."
            );
            return Err(Rejection::invalid(StatusCode::PAYLOAD_TOO_LARGE, reason));
        }
        if !memory.require(memory.bytes() + data.len() + parsed_bytes(data)) {
            return Err(Failure::out_of_memory().into());
        }
        bytes.extend_from_slice(data);
    }
}

fn decode<T: DeserializeOwned + Default>(body: &[u8], notation: Notation) -> Result<T, String> {
    if body.is_empty() {
        return Ok(T::default());
    }
    // Serde would also accept an array in place of an object.
    if !body.trim_ascii_start().starts_with(b"{") {
        return Err("The body is not a JSON object.".into());
    }
    // A typed Float may be spelled like an integer of any size.
    let parsed = if notation == Notation::Typed {
        serde_json::from_slice(body).map_err(|error| error.to_string())
    } else {
        deserialize(body)
    };
    parsed.map_err(|reason| format!("The body cannot be read: {reason}."))
}

fn is_read_only(access_mode: &str) -> Result<bool, String> {
    match access_mode.to_ascii_uppercase().as_str() {
        "READ" => Ok(true),
        "WRITE" => Ok(false),
        _ => Err(format!("The access mode must be READ or WRITE, not `{access_mode}`.")),
    }
}

fn to_arcs(strings: Option<Vec<String>>) -> Vec<Arc<str>> {
    strings.into_iter().flatten().map(Arc::from).collect()
}

impl QueryBody {
    /// Rejects options that the response format cannot support. An Arrow response can fail after its
    /// statement succeeds and cannot carry a bookmark or transaction, so the statement must be read-only.
    fn check_response_format(self, response: Format, step: TransactionStep) -> Result<Self, String> {
        if !response.is_arrow() {
            let reason = "`columnTypes` applies only to Arrow responses. Send the header Accept: \
                 application/vnd.apache.arrow.stream.";
            return if self.column_types.is_some() { Err(reason.into()) } else { Ok(self) };
        }
        let may_write = !self.access_mode.as_deref().map_or(Ok(true), is_read_only)?;
        if step != TransactionStep::AutoCommit || may_write || self.include_counters == Some(true) {
            return Err(
                "Arrow responses support only the rows of a single read-only auto-commit statement. Request \
                 JSON instead."
                    .into(),
            );
        }
        Ok(Self { access_mode: Some("READ".into()), ..self })
    }
}

impl QueryRequest {
    pub(super) fn parse(
        endpoint: Endpoint,
        response: Format,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<Self, Rejection> {
        let format = if body.is_empty() {
            Format::plain(endpoint.api)
        } else {
            Format::from_content_type(endpoint.api, headers)?
        };
        let mut request = match endpoint.api {
            Api::Query => decode(body, format.notation)
                .and_then(|body: QueryBody| body.check_response_format(response, endpoint.step))
                .and_then(|body| Self::from_query_api(endpoint.step, format.notation, body))
                .map_err(Failure::invalid_request)?,
            Api::Transactional => Self::from_transactional_api(endpoint.step, headers, body)
                .map_err(|reason| Failure::new(codes::INVALID_FORMAT, gql::PROTOCOL_ERROR, reason))?,
        };
        if endpoint.step == TransactionStep::Rollback && !request.statements.is_empty() {
            return Err(Failure::invalid_request("A rollback request cannot contain statements.").into());
        }
        request.options.received = Some(Instant::now());
        Ok(request)
    }

    fn from_query_api(step: TransactionStep, notation: Notation, body: QueryBody) -> Result<Self, String> {
        let transaction_options = [
            ("accessMode", body.access_mode.is_some()),
            ("bookmarks", body.bookmarks.is_some()),
            ("impersonatedUser", body.impersonated_user.is_some()),
            ("maxExecutionTime", body.max_execution_time.is_some()),
            ("txMetadata", body.tx_metadata.is_some()),
            ("notificationsFilter", body.notifications_filter.is_some()),
        ];
        if let Some((key, _)) = transaction_options.iter().find(|(_, is_set)| *is_set && !step.begins()) {
            return Err(format!(
                "`{key}` applies to a whole transaction. Send it with the request that begins one."
            ));
        }
        let contents =
            ResultContents { counters: body.include_counters == Some(true), rows: true, graph: false };
        let statements = match body.statement.filter(|text| !text.is_empty()) {
            Some(text) => vec![RequestedStatement {
                column_types: body.column_types.into_iter().flatten().collect(),
                ..RequestedStatement::new(text, body.parameters, notation, contents)?
            }],
            None if step == TransactionStep::AutoCommit => return Err("The body has no `statement`.".into()),
            None => Vec::new(),
        };
        let filter = body.notifications_filter.unwrap_or_default();
        let severity = filter.minimum_severity_level.map(|level| level.to_ascii_uppercase());
        if severity.as_ref().is_some_and(|level| !["OFF", "WARNING", "INFORMATION"].contains(&level.as_str()))
        {
            return Err("`minimumSeverityLevel` is OFF, WARNING or INFORMATION.".into());
        }
        let options = TransactionOptions {
            bookmarks: to_arcs(body.bookmarks),
            timeout_ms: body.max_execution_time.map(|seconds| 1_000 * u64::from(seconds)),
            metadata: Arc::new(read_map(body.tx_metadata.unwrap_or_default(), notation)?),
            read_only: body.access_mode.as_deref().map_or(Ok(false), is_read_only)?,
            impersonated_user: body.impersonated_user.map(Arc::from),
            notifications_minimum_severity: severity.map(Arc::from),
            notifications_disabled: to_arcs(filter.disabled_categories),
            ..TransactionOptions::default()
        };
        Ok(Self { statements, options })
    }

    /// Reads a request of the transactional API, which has the options of a transaction in headers. Its clients send the same
    /// headers with each request.
    fn from_transactional_api(
        step: TransactionStep,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Result<Self, String> {
        let statements = decode::<TransactionalBody>(body, Notation::Plain)?.statements.unwrap_or_default();
        if statements.len() > HTTP_STATEMENTS_MAX {
            return Err(format!(
                "A request is limited to {HTTP_STATEMENTS_MAX} statements. Pass a list as a parameter \
                 instead."
            ));
        }
        let mut request = Self::default();
        for requested in statements {
            let names = requested
                .result_data_contents
                .filter(|names| !names.is_empty())
                .unwrap_or_else(|| vec!["row".into()]);
            let mut contents =
                ResultContents { counters: requested.include_stats == Some(true), ..Default::default() };
            for name in names {
                match name.to_ascii_lowercase().as_str() {
                    "row" => contents.rows = true,
                    "graph" => contents.graph = true,
                    _ => {
                        return Err(format!(
                            "`resultDataContents` supports row and graph, but not `{name}`."
                        ));
                    }
                }
            }
            request.statements.push(RequestedStatement::new(
                requested.statement,
                requested.parameters,
                Notation::Plain,
                contents,
            )?);
        }
        let option = |name| {
            Some(header(headers, HeaderName::from_static(name)))
                .filter(|text| step.begins() && !text.is_empty())
        };
        let options = &mut request.options;
        options.read_only = option("access-mode").map_or(Ok(false), is_read_only)?;
        let bookmarks = option("bookmarks").map(serde_json::from_str).transpose();
        options.bookmarks =
            to_arcs(bookmarks.map_err(|_| "The Bookmarks header must be a JSON list of strings.")?);
        let timeout_ms = option("max-execution-time").map(str::parse).transpose();
        options.timeout_ms =
            timeout_ms.map_err(|_| "The Max-Execution-Time header must be a number of milliseconds.")?;
        Ok(request)
    }
}

impl RequestedStatement {
    fn new(
        query: String,
        parameters: Option<JsonObject>,
        notation: Notation,
        contents: ResultContents,
    ) -> Result<Self, String> {
        let parameters = parameters.unwrap_or_default();
        if query.len() > QUERY_BYTES_MAX || parameters.len() > PARAMETERS_MAX {
            return Err(format!(
                "A statement is limited to {QUERY_BYTES_MAX} bytes and {PARAMETERS_MAX} parameters."
            ));
        }
        Ok(Self {
            query: query.into(),
            parameters: Arc::new(read_map(parameters, notation)?),
            contents,
            column_types: Vec::new(),
        })
    }
}
