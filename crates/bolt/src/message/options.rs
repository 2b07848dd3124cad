//! Decodes the dictionaries in requests: the options of transactions, and the arguments of PULL, DISCARD,
//! ROUTE and COMMIT.

use std::sync::Arc;

use samyama_api::{RouteRequest, TransactionOptions};
use samyama_graph::{Map, Value};

use crate::limits::check_notification_filter;
use crate::packstream::{DecodeError, Decoder};

/// The request key that holds forwarding metadata.
pub(crate) const FORWARD: &str = "samyama_relay";
pub(super) const PARENT_SESSION: &str = "samyama_parent_session";

/// The arguments of PULL and DISCARD.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pull {
    /// The number of records, or None for all that are left.
    pub n: Option<u64>,
    /// The number of the result, or None for the result of the last RUN.
    pub qid: Option<i64>,
}

fn invalid(message: String) -> DecodeError {
    DecodeError::Field(message)
}

impl Pull {
    pub(super) fn read(decoder: &mut Decoder<'_, '_>) -> Result<Self, DecodeError> {
        let mut n = None;
        let mut qid = None;
        decoder.entries(|key, decoder| {
            match key {
                "n" => n = Some(decoder.integer()?),
                "qid" if decoder.take_null() => {}
                "qid" => qid = Some(decoder.integer()?),
                _ => drop(decoder.value()?),
            }
            Ok(())
        })?;
        let n = match n {
            Some(-1) => None,
            Some(n) if n > 0 => Some(n.unsigned_abs()),
            Some(n) => return Err(invalid(format!("'n' must be -1 or greater than 0, not {n}"))),
            None => return Err(invalid("'n', the number of records to fetch, is missing".to_owned())),
        };
        Ok(Self { n, qid: qid.filter(|qid| *qid != -1) })
    }
}

/// Reads the dictionary `extra` of BEGIN and of an auto-commit RUN. A null value means the same as a missing
/// key.
pub(super) fn read_options(
    decoder: &mut Decoder<'_, '_>,
    from_member: bool,
) -> Result<TransactionOptions, DecodeError> {
    let mut options = TransactionOptions::default();
    decoder.entries(|key, decoder| {
        match key {
            "bookmarks" => options.bookmarks = read_strings(decoder, key)?,
            "tx_timeout" if decoder.take_null() => {}
            "tx_timeout" => {
                let timeout = decoder.integer()?;
                let timeout = u64::try_from(timeout)
                    .map_err(|_| invalid(format!("'tx_timeout' must not be negative, got {timeout}")))?;
                options.timeout_ms = Some(timeout);
            }
            "tx_metadata" if decoder.take_null() => {}
            "tx_metadata" => options.metadata = Arc::new(decoder.dictionary()?),
            "mode" => {
                options.read_only = match read_text(decoder, key)?.as_deref() {
                    Some("r") => true,
                    Some("w") | None => false,
                    Some(other) => {
                        return Err(invalid(format!("'mode' must be \"r\" or \"w\", not \"{other}\"")));
                    }
                }
            }
            "db" => options.database = read_text(decoder, key)?,
            "imp_user" => options.impersonated_user = read_text(decoder, key)?,
            "notifications_minimum_severity" => {
                options.notifications_minimum_severity = read_text(decoder, key)?;
            }
            "notifications_disabled_categories" | "notifications_disabled_classifications" => {
                options.notifications_disabled = read_strings(decoder, key)?;
            }
            FORWARD if from_member => options.forward = decoder.value()?,
            PARENT_SESSION if from_member => options.parent_session = Some(decoder.integer()?),
            _ => drop(decoder.value()?),
        }
        Ok(())
    })?;
    check_notification_filter(&options).map_err(DecodeError::LimitExceeded)?;
    Ok(options)
}

/// Reads the dictionary of a COMMIT from a member. A COMMIT from any other client has no fields.
pub(super) fn read_commit(decoder: &mut Decoder<'_, '_>) -> Result<Value, DecodeError> {
    let mut forward = Value::Null;
    decoder.entries(|key, decoder| {
        match key {
            FORWARD => forward = decoder.value()?,
            _ => drop(decoder.value()?),
        }
        Ok(())
    })?;
    Ok(forward)
}

fn read_text(decoder: &mut Decoder<'_, '_>, key: &str) -> Result<Option<Arc<str>>, DecodeError> {
    match decoder.value()? {
        Value::Null => Ok(None),
        Value::String(text) => Ok(Some(text)),
        other => Err(invalid(format!("'{key}' must be a string, not {}", other.type_name()))),
    }
}

fn read_strings(decoder: &mut Decoder<'_, '_>, key: &str) -> Result<Vec<Arc<str>>, DecodeError> {
    let list = match decoder.value()? {
        Value::Null => return Ok(Vec::new()),
        Value::List(list) => list,
        other => {
            return Err(invalid(format!("'{key}' must be a list of strings, not {}", other.type_name())));
        }
    };
    list.iter()
        .map(|value| match value {
            Value::String(text) => Ok(Arc::clone(text)),
            other => {
                Err(invalid(format!("'{key}' must be a list of strings, but contains {}", other.type_name())))
            }
        })
        .collect()
}

pub(super) fn read_route(decoder: &mut Decoder<'_, '_>) -> Result<RouteRequest, DecodeError> {
    let routing = if decoder.take_null() { Map::new() } else { decoder.dictionary()? };
    let bookmarks = read_strings(decoder, "bookmarks")?;
    let (mut database, mut impersonated_user) = (None, None);
    decoder.entries(|key, decoder| {
        match key {
            "db" => database = read_text(decoder, "db")?,
            "imp_user" => impersonated_user = read_text(decoder, "imp_user")?,
            _ => drop(decoder.value()?),
        }
        Ok(())
    })?;
    Ok(RouteRequest { routing: Arc::new(routing), bookmarks, database, impersonated_user })
}
