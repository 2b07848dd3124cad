//! Filters notifications and encodes them for the client's protocol version.

use std::sync::Arc;

use samyama_api::TransactionOptions;
use samyama_graph::{Map, Value};

use crate::message::Summary;
use crate::packstream::EncodeError;
use crate::version::Version;

/// The prefix of vendor-specific keys in the diagnostic record of the outcome. Versions below 5.6 get these
/// keys at the top level of the summary.
const VENDOR_PREFIX: &str = "_samyama_";

/// Selects notifications. HELLO sets a filter for the connection, and a transaction can set its own.
#[derive(Clone, Debug, Default)]
pub(super) struct NotificationFilter {
    pub minimum_severity: Option<Arc<str>>,
    pub disabled: Vec<Arc<str>>,
}

impl NotificationFilter {
    /// Uses this filter as the default for unset transaction options.
    pub fn apply_defaults(&self, options: &mut TransactionOptions) {
        if options.notifications_minimum_severity.is_none() {
            options.notifications_minimum_severity.clone_from(&self.minimum_severity);
        }
        if options.notifications_disabled.is_empty() {
            options.notifications_disabled.clone_from(&self.disabled);
        }
    }

    pub fn from_options(options: &TransactionOptions) -> Self {
        Self {
            minimum_severity: options.notifications_minimum_severity.clone(),
            disabled: options.notifications_disabled.clone(),
        }
    }

    fn allows_all(&self) -> bool {
        self.minimum_severity.is_none() && self.disabled.is_empty()
    }

    fn allows(&self, severity: Option<&str>, classification: Option<&str>) -> bool {
        let severe_enough = match self.minimum_severity.as_deref() {
            Some("OFF") => false,
            Some("WARNING") => severity != Some("INFORMATION"),
            _ => true,
        };
        severe_enough && !self.disabled.iter().any(|disabled| Some(disabled.as_ref()) == classification)
    }
}

/// Caches the encoding of the last warning-free status list. The backend returns the same `Arc` for all reads
/// until the graph changes.
#[derive(Default)]
pub(super) struct StatusCache(Option<(Arc<Vec<Value>>, Vec<u8>)>);

impl StatusCache {
    fn write(
        &mut self,
        summary: &mut Summary<'_>,
        key: &str,
        statuses: &Arc<Vec<Value>>,
    ) -> Result<(), EncodeError> {
        match &self.0 {
            Some((cached, bytes)) if Arc::ptr_eq(cached, statuses) => summary.encoded(key, bytes),
            _ => {
                self.0 = Some((
                    Arc::clone(statuses),
                    summary.value_and_bytes(key, &Value::List(Arc::clone(statuses)))?,
                ))
            }
        }
        Ok(())
    }
}

/// Writes the backend's summary for the negotiated protocol version.
pub(super) fn write_done(
    summary: &mut Summary<'_>,
    done: &Map,
    version: Version,
    filter: &NotificationFilter,
    status_cache: &mut StatusCache,
) -> Result<(), EncodeError> {
    for (key, value) in done.iter() {
        match (key.as_ref(), value) {
            ("statuses", Value::List(statuses))
                if version.has_statuses() && statuses.len() == 1 && filter.allows_all() =>
            {
                status_cache.write(summary, key, statuses)?;
            }
            ("statuses", _) if version.has_statuses() => {
                summary.value(key, &filtered(value, filter, status_class))?;
            }
            ("statuses", _) => write_vendor_keys(summary, value)?,
            ("notifications", _) if version.has_statuses() => {}
            ("notifications", _) => summary.value(key, &filtered(value, filter, notification_class))?,
            _ => summary.value(key, value)?,
        }
    }
    Ok(())
}

/// A function that returns the severity and the classification of an entry, or None for the outcome, which is
/// never filtered.
type Class = fn(&Map) -> Option<(Option<&str>, Option<&str>)>;

fn filtered(list: &Value, filter: &NotificationFilter, class: Class) -> Value {
    let Value::List(entries) = list else { return list.clone() };
    if filter.allows_all() {
        return list.clone();
    }
    let passes = |entry: &&Value| match entry {
        Value::Map(map) => {
            class(map).is_none_or(|(severity, classification)| filter.allows(severity, classification))
        }
        _ => true,
    };
    Value::from(entries.iter().filter(passes).cloned().collect::<Vec<_>>())
}

fn status_class(status: &Map) -> Option<(Option<&str>, Option<&str>)> {
    if is_outcome(status) {
        return None;
    }
    let Some(Value::Map(record)) = status.get("diagnostic_record") else { return Some((None, None)) };
    Some((text(record, "_severity"), text(record, "_classification")))
}

fn notification_class(notification: &Map) -> Option<(Option<&str>, Option<&str>)> {
    Some((text(notification, "severity"), text(notification, "category")))
}

fn is_outcome(status: &Map) -> bool {
    text(status, "gql_status").is_some_and(|code| code.starts_with("00") || code.starts_with("02"))
}

fn text<'a>(map: &'a Map, key: &str) -> Option<&'a str> {
    match map.get(key) {
        Some(Value::String(text)) => Some(text),
        _ => None,
    }
}

fn write_vendor_keys(summary: &mut Summary<'_>, statuses: &Value) -> Result<(), EncodeError> {
    let Value::List(statuses) = statuses else { return Ok(()) };
    let records = statuses.iter().filter_map(|status| match status {
        Value::Map(status) if is_outcome(status) => status.get("diagnostic_record"),
        _ => None,
    });
    for record in records {
        let Value::Map(record) = record else { continue };
        for (key, value) in record.iter().filter(|(key, _)| key.starts_with(VENDOR_PREFIX)) {
            summary.value(key, value)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::tag;
    use crate::version::Dialect;

    const VERSION: Version = Version::new(5, 8);

    fn status(pairs: &[(&str, &str)], severity: &str) -> Value {
        let mut status =
            Map::from_pairs(pairs.iter().map(|(key, text)| (Arc::from(*key), Value::from(*text))));
        let record = Map::from_pairs([(Arc::from("_severity"), Value::from(severity))]);
        status.insert(Arc::from("diagnostic_record"), record.into());
        status.into()
    }

    fn encode_summary(done: &Map, filter: &NotificationFilter, status_cache: &mut StatusCache) -> Vec<u8> {
        let mut out = Vec::new();
        let mut summary = Summary::begin(&mut out, tag::SUCCESS, Dialect::new(VERSION, false));
        write_done(&mut summary, done, VERSION, filter, status_cache).expect("encode the summary");
        summary.end();
        out
    }

    #[test]
    fn status_cache_hits_only_for_identical_statuses() {
        let outcome = status(&[("gql_status", "00000")], "");
        let warning = status(&[("gql_status", "01N50")], "INFORMATION");
        let done = |statuses: &[&Value]| {
            let list: Vec<Value> = statuses.iter().map(|status| (*status).clone()).collect();
            Map::from_pairs([(Arc::from("statuses"), list.into()), (Arc::from("type"), Value::from("r"))])
        };
        let (plain, warned) = (done(&[&outcome]), done(&[&outcome, &warning]));
        let open = NotificationFilter::default();
        let closed = NotificationFilter {
            minimum_severity: Some(Arc::from("WARNING")),
            ..NotificationFilter::default()
        };
        let mut status_cache = StatusCache::default();
        for (done, filter) in [
            (&plain, &open),
            (&plain, &open),
            (&warned, &open),
            (&warned, &closed),
            (&warned, &open),
            (&plain, &closed),
            (&plain, &open),
        ] {
            assert_eq!(
                encode_summary(done, filter, &mut status_cache),
                encode_summary(done, filter, &mut StatusCache::default())
            );
        }
        assert_ne!(
            encode_summary(&warned, &open, &mut status_cache),
            encode_summary(&warned, &closed, &mut status_cache)
        );
    }
}
