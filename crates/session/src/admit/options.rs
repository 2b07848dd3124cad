//! Validates transaction options: database, consistency level, bookmarks, timeout and idempotency key.

use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_api::{Failure, TransactionOptions, codes, gql};
use samyama_bolt::limits::check_notification_filter;
use samyama_config::ReadLevel;
use samyama_exec::IsolationLevel;
use samyama_exec::expression::map_bytes;
use samyama_graph::{Map, Value};
use samyama_raft::LogIndex;
use samyama_replica::catalog::SYSTEM;
use samyama_replica::limits::CLIENT_KEY_BYTES_MAX;
use samyama_replica::submit::key_allocator::ForwardMetadata;

use super::databases::{Databases, SessionDatabase};
use crate::database::bookmark::{
    is_bookmark, merge_bookmarks, newer_incarnation, parse_bookmark, write_bookmark,
};
use crate::failures::invalid;
use crate::history::request::{AS_OF_KEY, CHANGES_AFTER_KEY, HistoryRequest, WAIT_KEY};
use crate::limits::OPTIONS_BYTES_MAX;
use crate::node::Settings;
use crate::node::sessions::check_metadata;

const READ_KEY: &str = "samyama.read";
const IDEMPOTENCY_KEY: &str = "samyama.idempotency_key";
const STALENESS_KEY: &str = "samyama.max_staleness_ms";
const ISOLATION_KEY: &str = "samyama.isolation";
const KNOWN_KEYS: [&str; 7] =
    [READ_KEY, STALENESS_KEY, ISOLATION_KEY, IDEMPOTENCY_KEY, AS_OF_KEY, CHANGES_AFTER_KEY, WAIT_KEY];

/// The checked options of one transaction.
#[derive(Clone)]
pub struct TransactionSettings {
    pub database: Arc<SessionDatabase>,
    /// The database for statements without USE: the one the transaction began in. Differs from `database` if
    /// the first statement targeted another one.
    pub default_database: Arc<str>,
    pub level: ReadLevel,
    /// The maximum staleness for [`ReadLevel::Bounded`].
    pub staleness_max: Duration,
    /// The largest index among the bookmarks; 0 if there are none.
    pub bookmark: LogIndex,
    /// The bookmark positions for other databases.
    pub other_bookmarks: Option<Arc<str>>,
    pub read_only: bool,
    pub isolation: IsolationLevel,
    /// Whether it runs a subquery of a composite statement.
    pub is_subquery: bool,
    pub timeout: Option<Duration>,
    /// When the timeout expires.
    pub deadline: Option<Instant>,
    /// Whether the client, rather than the configuration, set the timeout.
    pub client_timeout: bool,
    /// When the client's timeout expires, even if the configured one is shorter.
    pub client_deadline: Option<Instant>,
    /// Whether the client omitted the database, in which case the resolved name is reported back.
    pub unnamed: bool,
    /// The minimum notification severity: `WARNING`, `INFORMATION` or `OFF`.
    pub severity: Option<Arc<str>>,
    pub disabled: Vec<Arc<str>>,
    pub impersonated: Option<Arc<str>>,
    /// The client's idempotency key.
    pub client_key: Option<Arc<str>>,
    pub forward: Option<ForwardMetadata>,
    /// The client's transaction metadata, unless empty.
    pub metadata: Option<Arc<Map>>,
    /// None if the transaction reads the current graph.
    pub(crate) history: Option<Arc<HistoryRequest>>,
}

impl TransactionSettings {
    /// Returns the deadline after a procedure has committed. The configured timeout starts again, so that a long job
    /// can finish, but the client's does not.
    pub fn renewed_deadline(&self) -> Option<Instant> {
        from_now(self.timeout).into_iter().chain(self.client_deadline).min()
    }

    /// Returns the bookmark of the transaction, if it has read or written at this log index.
    pub fn bookmark_at(&self, index: LogIndex) -> Arc<str> {
        let bookmark = write_bookmark(&self.database.bookmark_prefix, index.max(self.bookmark));
        match &self.other_bookmarks {
            Some(others) => format!("{bookmark},{others}").into(),
            None => bookmark.into(),
        }
    }

    /// Returns whether the client set the consistency level.
    pub fn has_explicit_level(&self) -> bool {
        self.metadata.as_ref().is_some_and(|metadata| metadata.get(READ_KEY).is_some())
    }

    /// Returns whether the transaction is read-only and tolerates stale data.
    pub fn is_stale_read(&self) -> bool {
        self.read_only && self.level.allows_stale_data()
    }

    /// Returns the log index that reads must reach and, for a bounded read, its age. Returns None if a read
    /// index request is needed.
    ///
    /// A linearizable read must see every write acknowledged before `since`, a time by which the client had
    /// already sent it.
    pub fn known_read_index(&self, since: Instant) -> Option<(LogIndex, Option<Duration>)> {
        let (index, age) = match self.level {
            ReadLevel::Linearizable => (self.database.read_index_since(since)?.0, None),
            ReadLevel::Lease => {
                let leased = self.database.raft.lease_read_index();
                (leased.or_else(|| Some(self.database.read_index_since(since)?.0))?, None)
            }
            ReadLevel::Bounded => {
                let oldest = Instant::now().checked_sub(self.staleness_max)?;
                let (index, age) = self.database.read_index_since(oldest)?;
                (index, Some(age))
            }
            ReadLevel::Bookmark => (0, None),
            ReadLevel::Stale => return Some((0, None)),
        };
        Some((index.max(self.bookmark), age))
    }
}

/// Checks the options of a transaction, and finds its database.
pub fn check(
    options: &TransactionOptions,
    databases: &Databases,
    node_settings: &Settings,
) -> Result<TransactionSettings, Failure> {
    check_metadata(&options.metadata)?;
    if memory_bytes(options) > OPTIONS_BYTES_MAX {
        return Err(invalid(format!(
            "Transaction options are limited to {OPTIONS_BYTES_MAX} bytes. Send only the latest bookmarks."
        )));
    }
    check_notification_filter(options).map_err(invalid)?;
    let database = databases.find(options.database.as_deref())?;
    let level = read_level(&options.metadata, node_settings.level)?;
    let is_replaced = || {
        options.bookmarks.iter().any(|text| newer_incarnation(text, &database.name, database.group).is_some())
    };
    if level != ReadLevel::Stale && is_replaced() {
        let message = format!(
            "Nothing was done: a bookmark refers to a newer incarnation of database `{}` than this node \
             knows. Use another node.",
            database.name
        );
        return Err(Failure::new(codes::DATABASE_UNAVAILABLE, gql::DATABASE_UNAVAILABLE, message));
    }
    // The operator's limit is a ceiling. A client can only lower it, and 0 means that the client sets none.
    let requested_timeout = options.timeout_ms.filter(|ms| *ms > 0).map(Duration::from_millis);
    let client_deadline = from_now(requested_timeout);
    let requested_timeout = requested_timeout
        .filter(|requested| node_settings.query_timeout.is_none_or(|ceiling| *requested <= ceiling));
    let timeout = requested_timeout.or(node_settings.query_timeout);
    let client_key = client_key(options.metadata.get(IDEMPOTENCY_KEY))?;
    if client_key.is_some() && database.is_composite() {
        return Err(invalid(format!(
            "{IDEMPOTENCY_KEY} is not supported on composite databases: write to the database itself."
        )));
    }
    Ok(TransactionSettings {
        default_database: Arc::clone(&database.name),
        level,
        staleness_max: staleness_max(&options.metadata, level)?,
        bookmark: bookmark(&database.bookmark_prefix, &options.bookmarks)?,
        other_bookmarks: merge_bookmarks(&options.bookmarks, Some(&database.bookmark_prefix)),
        read_only: options.read_only,
        is_subquery: options.parent_session.is_some(),
        isolation: isolation(&options.metadata, &database)?,
        timeout,
        deadline: from_now(timeout),
        client_timeout: requested_timeout.is_some(),
        client_deadline,
        unnamed: options.database.is_none(),
        severity: options.notifications_minimum_severity.clone(),
        disabled: options.notifications_disabled.clone(),
        impersonated: options.impersonated_user.clone(),
        client_key,
        forward: parse_forward_metadata(&options.forward)?,
        metadata: (!options.metadata.is_empty()).then(|| Arc::clone(&options.metadata)),
        history: HistoryRequest::from_metadata(&options.metadata)?,
        database,
    })
}

pub fn memory_bytes(options: &TransactionOptions) -> usize {
    let strings = options
        .bookmarks
        .iter()
        .chain(&options.notifications_disabled)
        .chain(&options.notifications_minimum_severity);
    map_bytes(&options.metadata) + strings.map(|text| 32 + text.len()).sum::<usize>()
}

pub fn from_now(timeout: Option<Duration>) -> Option<Instant> {
    timeout.and_then(|timeout| Instant::now().checked_add(timeout))
}

/// Returns the timeout that passes a deadline to another member. It is never 0, which means no limit.
pub fn remaining_ms(deadline: Instant) -> u64 {
    (deadline.saturating_duration_since(Instant::now()).as_millis() as u64).max(1)
}

/// Returns the consistency level that the client asks for, or `default_level` if it asks for none. An unknown key
/// that begins with `samyama.` is an error, so that a typo never weakens a guarantee.
pub fn read_level(metadata: &Map, default_level: ReadLevel) -> Result<ReadLevel, Failure> {
    let level = match metadata.get(READ_KEY) {
        None => default_level,
        Some(Value::String(level)) => parse_level(level)?,
        Some(other) => {
            return Err(invalid(format!("{READ_KEY} must be a string, got {}.", other.type_name())));
        }
    };
    let unknown = |key: &str| key.starts_with("samyama.") && !KNOWN_KEYS.contains(&key);
    match metadata.iter().find(|(key, _)| unknown(key)) {
        None => Ok(level),
        Some((key, _)) => Err(invalid(format!(
            "Unknown key `{key}` in the transaction's metadata; valid keys are {}.",
            KNOWN_KEYS.join(", ")
        ))),
    }
}

/// Returns the maximum staleness, which only applies to the `bounded` level.
fn staleness_max(metadata: &Map, level: ReadLevel) -> Result<Duration, Failure> {
    match (metadata.get(STALENESS_KEY), level) {
        (Some(Value::Integer(ms @ 0..)), ReadLevel::Bounded) => Ok(Duration::from_millis(*ms as u64)),
        (None, ReadLevel::Bounded) => {
            Err(invalid(format!("{READ_KEY} is `bounded`: set the maximum staleness with {STALENESS_KEY}.")))
        }
        (Some(_), ReadLevel::Bounded) => {
            Err(invalid(format!("{STALENESS_KEY} must be a non-negative number of milliseconds.")))
        }
        (Some(_), _) => Err(invalid(format!("{STALENESS_KEY} needs {READ_KEY} = `bounded`."))),
        (None, _) => Ok(Duration::ZERO),
    }
}

fn isolation(metadata: &Map, database: &SessionDatabase) -> Result<IsolationLevel, Failure> {
    let level = match metadata.get(ISOLATION_KEY) {
        None => database.default_isolation,
        Some(Value::String(name)) if let Some(level) = IsolationLevel::from_name(name) => level,
        Some(_) => return Err(invalid(format!("{ISOLATION_KEY} must be `serializable` or `snapshot`."))),
    };
    // Commands rely on the stronger level for the invariants of users and databases.
    Ok(if &*database.name == SYSTEM { IsolationLevel::Serializable } else { level })
}

fn client_key(value: Option<&Value>) -> Result<Option<Arc<str>>, Failure> {
    match value {
        None => Ok(None),
        Some(Value::String(key)) if (1..=CLIENT_KEY_BYTES_MAX).contains(&key.len()) => {
            Ok(Some(Arc::clone(key)))
        }
        Some(Value::String(key)) => Err(invalid(format!(
            "{IDEMPOTENCY_KEY} has {} bytes; 1 to {CLIENT_KEY_BYTES_MAX} are allowed.",
            key.len()
        ))),
        Some(other) => {
            Err(invalid(format!("{IDEMPOTENCY_KEY} must be a string, got {}.", other.type_name())))
        }
    }
}

pub fn parse_forward_metadata(value: &Value) -> Result<Option<ForwardMetadata>, Failure> {
    match value {
        Value::Null => Ok(None),
        other => ForwardMetadata::from_value(other).map(Some).ok_or_else(|| {
            invalid(
                "Could not decode the forwarding metadata. The other member may be running a different \
                 version.",
            )
        }),
    }
}

fn parse_level(text: &str) -> Result<ReadLevel, Failure> {
    match text {
        "linearizable" => Ok(ReadLevel::Linearizable),
        "lease" => Ok(ReadLevel::Lease),
        "bounded" => Ok(ReadLevel::Bounded),
        "bookmark" => Ok(ReadLevel::Bookmark),
        "stale" => Ok(ReadLevel::Stale),
        _ => Err(invalid(format!(
            "{READ_KEY} must be `linearizable`, `lease`, `bounded`, `bookmark` or `stale`, not `{text}`."
        ))),
    }
}

/// Returns the highest log index that these bookmarks hold for a database. Drivers also send bookmarks for
/// other databases, which are ignored here.
fn bookmark(database: &str, bookmarks: &[Arc<str>]) -> Result<LogIndex, Failure> {
    let mut largest = 0;
    for text in bookmarks {
        match parse_bookmark(database, text) {
            Some(index) => largest = LogIndex::max(largest, index),
            None if is_bookmark(text) => {}
            None => {
                let message = format!("`{text}` is not a bookmark.");
                return Err(Failure::new(codes::INVALID_BOOKMARK, gql::INVALID_BOOKMARK, message));
            }
        }
    }
    Ok(largest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_metadata_keys_are_rejected() {
        let level = |key: &str, value: Value| {
            read_level(&Map::from_pairs([(Arc::from(key), value)]), ReadLevel::Linearizable)
        };
        assert_eq!(level("samyama.read", "stale".into()).ok(), Some(ReadLevel::Stale));
        for (key, value) in [
            ("samyama.read", Value::from("Stale")),
            ("samyama.read", Value::Null),
            ("samyama.raed", "stale".into()),
        ] {
            assert!(level(key, value).is_err(), "{key} is accepted");
        }
        assert!(level("mine", "stale".into()).is_ok(), "other keys are the user's");
    }

    #[test]
    fn a_bounded_read_requires_a_staleness_limit() {
        let bound = |value: Option<Value>, level| {
            let pairs = value.map(|value| (Arc::from(STALENESS_KEY), value));
            staleness_max(&Map::from_pairs(pairs), level).ok()
        };
        assert_eq!(bound(Some(Value::Integer(250)), ReadLevel::Bounded), Some(Duration::from_millis(250)));
        assert_eq!(bound(None, ReadLevel::Stale), Some(Duration::ZERO));
        assert_eq!(bound(None, ReadLevel::Bounded), None);
        assert_eq!(bound(Some(Value::Integer(-1)), ReadLevel::Bounded), None);
        assert_eq!(bound(Some(Value::Integer(1)), ReadLevel::Linearizable), None);
    }

    #[test]
    fn an_idempotency_key_is_a_string_of_bounded_length() {
        let key = client_key(Some(&"order 7".into())).ok().flatten();
        assert_eq!(key.as_deref(), Some("order 7"));
        assert!(client_key(Some(&"x".repeat(CLIENT_KEY_BYTES_MAX).into())).is_ok());
        for value in ["".into(), "x".repeat(CLIENT_KEY_BYTES_MAX + 1).into(), Value::Integer(7), Value::Null]
        {
            assert!(client_key(Some(&value)).is_err(), "it is accepted");
        }
    }

    #[test]
    fn the_highest_bookmark_wins_and_invalid_ones_are_rejected() {
        let parse = |texts: &[&str]| {
            bookmark("films", &texts.iter().map(|t| Arc::from(*t)).collect::<Vec<Arc<str>>>())
        };
        assert_eq!(parse(&["samyama:films:7", "samyama:films:12", "samyama:books:13"]).ok(), Some(12));
        for text in ["FB:kcwQ", "samyama:films:", "samyama:films:-1"] {
            assert!(parse(&[text]).is_err(), "{text} was accepted as a bookmark");
        }
    }
}
