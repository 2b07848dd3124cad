//! Decodes requests on the server.

use std::sync::Arc;

use samyama_api::{Failure, RouteRequest, TransactionOptions, codes, gql};
use samyama_graph::{Map, Value};

use super::options::{Pull, read_commit, read_options, read_route};
use super::tag;
use crate::limits::ProtocolLimits;
use crate::packstream::{DecodeError, Decoder};
use crate::state::RequestKind;
use crate::version::Version;

#[derive(Clone, Debug)]
pub enum Request {
    Hello(Map),
    Logon(Map),
    Logoff,
    Telemetry(i64),
    Goodbye,
    Reset,
    Run {
        query: Arc<str>,
        parameters: Arc<Map>,
        options: TransactionOptions,
    },
    Pull(Pull),
    Discard(Pull),
    Begin(TransactionOptions),
    /// Holds the forwarding metadata, or null for a direct client.
    Commit(Value),
    Rollback,
    Route(RouteRequest),
    /// A valid message that cannot be executed.
    Rejected(Rejected),
}

/// A well-formed message with an unacceptable value or length. The request fails, but the connection stays
/// open.
#[derive(Clone, Debug)]
pub struct Rejected {
    pub kind: RequestKind,
    pub failure: Failure,
}

impl Request {
    pub fn kind(&self) -> RequestKind {
        match self {
            Request::Hello(_) => RequestKind::Hello,
            Request::Logon(_) => RequestKind::Logon,
            Request::Logoff => RequestKind::Logoff,
            Request::Telemetry(_) => RequestKind::Telemetry,
            Request::Goodbye => RequestKind::Goodbye,
            Request::Reset => RequestKind::Reset,
            Request::Run { .. } => RequestKind::Run,
            Request::Pull(_) => RequestKind::Pull,
            Request::Discard(_) => RequestKind::Discard,
            Request::Begin(_) => RequestKind::Begin,
            Request::Commit(_) => RequestKind::Commit,
            Request::Rollback => RequestKind::Rollback,
            Request::Route(_) => RequestKind::Route,
            Request::Rejected(rejected) => rejected.kind,
        }
    }

    /// Decodes one message. An error is a fatal protocol violation. `from_member` is true for forwarded
    /// connections, which may carry fields that clients cannot send.
    pub fn read(
        decoder: &mut Decoder<'_, '_>,
        version: Version,
        from_member: bool,
        limits: &ProtocolLimits,
    ) -> Result<Request, DecodeError> {
        let (tag, fields) = decoder.structure()?;
        let (kind, fields_expected) = from_tag(tag, version, from_member).ok_or_else(|| {
            DecodeError::Field(format!("0x{tag:02X} is not a valid message in Bolt {version}"))
        })?;
        if fields != fields_expected {
            let name = kind.name();
            let text = format!("{name} has {fields_expected} fields in Bolt {version}, not {fields}");
            return Err(DecodeError::Field(text));
        }
        match read_fields(kind, decoder, limits, from_member)
            .and_then(|request| decoder.finish().map(|()| request))
        {
            Err(error) if error.is_recoverable() => {
                let (code, gql_status) = match error {
                    DecodeError::LimitExceeded(_) => (codes::INVALID_REQUEST, gql::PROTOCOL_ERROR),
                    _ => (codes::TYPE_ERROR, gql::INVALID_TYPE),
                };
                let failure = Failure::new(code, gql_status, error.to_string());
                Ok(Request::Rejected(Rejected { kind, failure }))
            }
            other => other,
        }
    }
}

fn from_tag(tag: u8, version: Version, from_member: bool) -> Option<(RequestKind, usize)> {
    Some(match tag {
        tag::HELLO => (RequestKind::Hello, 1),
        tag::LOGON if version.has_logon() => (RequestKind::Logon, 1),
        tag::LOGOFF if version.has_logon() => (RequestKind::Logoff, 0),
        tag::TELEMETRY if version.has_telemetry() => (RequestKind::Telemetry, 1),
        tag::GOODBYE => (RequestKind::Goodbye, 0),
        tag::RESET => (RequestKind::Reset, 0),
        tag::RUN => (RequestKind::Run, 3),
        tag::PULL => (RequestKind::Pull, 1),
        tag::DISCARD => (RequestKind::Discard, 1),
        tag::BEGIN => (RequestKind::Begin, 1),
        tag::COMMIT => (RequestKind::Commit, usize::from(from_member)),
        tag::ROLLBACK => (RequestKind::Rollback, 0),
        tag::ROUTE => (RequestKind::Route, 3),
        _ => return None,
    })
}

fn read_fields(
    kind: RequestKind,
    decoder: &mut Decoder<'_, '_>,
    limits: &ProtocolLimits,
    from_member: bool,
) -> Result<Request, DecodeError> {
    Ok(match kind {
        RequestKind::Hello => Request::Hello(decoder.dictionary()?),
        RequestKind::Logon => Request::Logon(decoder.dictionary()?),
        RequestKind::Logoff => Request::Logoff,
        RequestKind::Telemetry => Request::Telemetry(decoder.integer()?),
        RequestKind::Goodbye => Request::Goodbye,
        RequestKind::Reset => Request::Reset,
        RequestKind::Run => read_run(decoder, limits, from_member)?,
        RequestKind::Pull => Request::Pull(Pull::read(decoder)?),
        RequestKind::Discard => Request::Discard(Pull::read(decoder)?),
        RequestKind::Begin => Request::Begin(read_options(decoder, from_member)?),
        RequestKind::Commit if from_member => Request::Commit(read_commit(decoder)?),
        RequestKind::Commit => Request::Commit(Value::Null),
        RequestKind::Rollback => Request::Rollback,
        RequestKind::Route => Request::Route(read_route(decoder)?),
    })
}

fn read_run(
    decoder: &mut Decoder<'_, '_>,
    limits: &ProtocolLimits,
    from_member: bool,
) -> Result<Request, DecodeError> {
    let text = decoder.string()?;
    if text.len() > limits.query_bytes_max {
        let (length, maximum) = (text.len(), limits.query_bytes_max);
        return Err(DecodeError::LimitExceeded(format!(
            "the query text has {length} bytes; at most {maximum} are allowed. Pass data as parameters instead"
        )));
    }
    let query = decoder.interner_mut().text(text);
    let parameters = decoder.dictionary()?;
    if parameters.len() > limits.parameters_max {
        let (length, maximum) = (parameters.len(), limits.parameters_max);
        return Err(DecodeError::LimitExceeded(format!(
            "the query has {length} parameters; at most {maximum} are allowed. Pass one list or map instead"
        )));
    }
    Ok(Request::Run { query, parameters: Arc::new(parameters), options: read_options(decoder, from_member)? })
}
