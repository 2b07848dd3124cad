//! Builds the summary of a result, which Bolt sends in the last SUCCESS: type, counters, statuses, bookmark
//! and plan.

use std::cell::RefCell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use samyama_config::ReadLevel;
use samyama_exec::{Counters, Notification, Plan, PlanKind, PlanMode, SecurityContext};
use samyama_graph::{Map, Value};
use samyama_raft::{Leadership, LogIndex};
use samyama_replica::state::Published;

use super::summary_keys::{KEYS, SummaryKeys};
use crate::admit::options::TransactionSettings;
use crate::database::bookmark::write_bookmark;

/// Everything that the summary of a result depends on.
pub struct Summary<'a> {
    pub plan: &'a Plan,
    pub notifications: &'a [Notification],
    pub warning: Option<&'a Notification>,
    pub settings: &'a TransactionSettings,
    pub counters: Counters,
    pub profile: Option<Value>,
    /// Whether the result has at least one row.
    pub has_rows: bool,
    pub columns: usize,
    /// The log index that was read or written, and the leader of that entry.
    pub index: LogIndex,
    pub leader: Option<Leadership>,
    pub staleness: Option<Duration>,
    /// See [`ReadPosition::is_confirmed`](samyama_replica::state::ReadPosition::is_confirmed).
    pub is_confirmed: bool,
    pub read: bool,
    pub security: &'a SecurityContext,
    /// Whether this is a replay of a stored result.
    pub is_replay: bool,
    /// The bookmark, if it covers databases other than the statement's own.
    pub bookmark: Option<&'a Arc<str>>,
    /// Only auto-commit statements have a bookmark in their summary.
    pub auto_commit: bool,
    pub started: Instant,
}

/// Returns whether a warning, or its absence, reveals names or label counts from the whole graph.
fn describes_graph(notification: &Notification) -> bool {
    notification.unknown.is_some() || notification.code.ends_with(".NoApplicableIndex")
}

impl Summary<'_> {
    pub fn into_map(self) -> Map {
        KEYS.with(|keys| self.map(keys))
    }

    fn map(&self, keys: &SummaryKeys) -> Map {
        let mut map = Map::with_capacity(8);
        let database = &self.settings.database.name;
        // The frequent keys are inserted in sorted order, so that the map never has to move an entry.
        let mut put = |key: &Arc<str>, value: Value| map.insert(Arc::clone(key), value);
        if self.auto_commit {
            let build = || match self.settings.other_bookmarks {
                Some(_) => Value::String(self.settings.bookmark_at(self.index)),
                None => {
                    bookmark(&self.settings.database.bookmark_prefix, self.index.max(self.settings.bookmark))
                }
            };
            put(&keys.bookmark, self.bookmark.map_or_else(build, Value::from));
        }
        put(&keys.db, Value::from(database));
        if let Some(stats) = stats(&self.counters, keys) {
            put(&keys.stats, stats.into());
        }
        match (self.plan.mode(), &self.profile) {
            (PlanMode::Explain, _) => put(&Arc::from("plan"), self.redact(self.plan.describe())),
            (PlanMode::Profile, Some(profile)) => put(&Arc::from("profile"), self.redact(profile.clone())),
            _ => {}
        }
        let notifications =
            self.notifications.iter().chain(self.warning).filter(|n| is_enabled(n, self.settings));
        let notifications = notifications.filter(|n| !describes_graph(n) || self.can_read_whole_graph());
        let (mut statuses, mut legacy): (Vec<Value>, Vec<Value>) = Default::default();
        for notification in notifications {
            statuses.push(as_status(notification).into());
            legacy.push(as_notification(notification).into());
        }
        if legacy.is_empty() {
            put(&keys.statuses, self.outcome().cached_status(database, keys));
        } else {
            statuses.insert(0, self.outcome().status(keys).into());
            put(&keys.statuses, statuses.into());
            put(&Arc::from("notifications"), legacy.into());
        }
        put(&keys.t_last, Value::Integer(self.started.elapsed().as_millis() as i64));
        put(&keys.type_, Value::from(kind_name(self.plan, keys)));
        map
    }

    /// Redacts a plan description for this client.
    fn redact(&self, plan: Value) -> Value {
        // Row estimates are derived from the whole graph.
        if self.can_read_whole_graph() { plan } else { without_estimates(plan) }
    }

    fn can_read_whole_graph(&self) -> bool {
        let sees_all = |published: &Published| self.security.can_read_all(&published.view);
        self.settings.database.replica.with_published(sees_all)
    }

    fn outcome(&self) -> StatusInputs {
        StatusInputs {
            has_columns: self.columns > 0,
            has_rows: self.has_rows,
            level: match self.settings.level {
                ReadLevel::Lease if self.is_confirmed => ReadLevel::Linearizable,
                level if self.read => level,
                _ => ReadLevel::Linearizable,
            },
            index: self.index,
            leader: self.leader,
            staleness_ms: self.staleness.map(|age| age.as_millis() as u64),
            is_replay: self.is_replay,
        }
    }
}

/// Removes the row estimates from a plan description.
fn without_estimates(plan: Value) -> Value {
    match plan {
        Value::Map(map) => {
            let entries = map.iter().filter(|(key, _)| key.as_ref() != "EstimatedRows");
            Map::from_pairs(entries.map(|(key, value)| (Arc::clone(key), without_estimates(value.clone()))))
                .into()
        }
        Value::List(items) => items.iter().cloned().map(without_estimates).collect::<Vec<_>>().into(),
        other => other,
    }
}

/// A memoized summary value and its inputs.
struct Memoized<T> {
    database: Arc<str>,
    /// The inputs that produced the value.
    inputs: T,
    value: Value,
}

impl<T: PartialEq> Memoized<T> {
    /// Returns the value for `inputs`, calling `write` only if the inputs changed.
    fn get_or_compute(
        last: &mut Option<Self>,
        database: &Arc<str>,
        inputs: T,
        write: impl FnOnce() -> Value,
    ) -> Value {
        match last {
            Some(last) if last.inputs == inputs && last.database == *database => last.value.clone(),
            last => {
                last.insert(Self { database: Arc::clone(database), inputs, value: write() }).value.clone()
            }
        }
    }
}

/// This thread's memoized values. Between writes, all reads of a database have the same status and bookmark.
struct SummaryCache {
    outcome: Option<Memoized<StatusInputs>>,
    bookmark: Option<Memoized<LogIndex>>,
}

thread_local! {
    static CACHE: RefCell<SummaryCache> = const { RefCell::new(SummaryCache { outcome: None, bookmark: None }) };
}

fn bookmark(database: &Arc<str>, index: LogIndex) -> Value {
    CACHE.with_borrow_mut(|last| {
        Memoized::get_or_compute(&mut last.bookmark, database, index, || {
            write_bookmark(database, index).into()
        })
    })
}

/// The inputs of a result's status. Its diagnostic record reports the log index and leader that the result is
/// based on.
#[derive(Clone, Copy, PartialEq, Eq)]
struct StatusInputs {
    has_columns: bool,
    has_rows: bool,
    level: ReadLevel,
    index: LogIndex,
    leader: Option<Leadership>,
    staleness_ms: Option<u64>,
    /// Whether this is a replay of a stored result.
    is_replay: bool,
}

impl StatusInputs {
    /// Returns a list that contains only the status of this outcome.
    fn cached_status(self, database: &Arc<str>, keys: &SummaryKeys) -> Value {
        CACHE.with_borrow_mut(|last| {
            Memoized::get_or_compute(&mut last.outcome, database, self, || {
                vec![Value::from(self.status(keys))].into()
            })
        })
    }

    fn status(self, keys: &SummaryKeys) -> Map {
        let (status, description) = match (self.has_columns, self.has_rows) {
            (false, _) => (&keys.omitted, &keys.omitted_text),
            (_, true) => (&keys.success, &keys.success_text),
            (_, false) => (&keys.no_data, &keys.no_data_text),
        };
        let mut record = Map::with_capacity(4);
        record.insert(Arc::clone(&keys.index), Value::Integer(self.index as i64));
        record.insert(Arc::clone(&keys.level), Value::from(level_name(self.level, keys)));
        if let Some(leader) = self.leader {
            record.insert(Arc::clone(&keys.term), Value::Integer(leader.term as i64));
            record.insert(Arc::clone(&keys.leader), Value::Integer(leader.node as i64));
        }
        if let Some(ms) = self.staleness_ms {
            record.insert(Arc::from("_samyama_staleness_ms"), Value::Integer(ms as i64));
        }
        if self.is_replay {
            record.insert(Arc::from("_samyama_repeated"), Value::Boolean(true));
        }
        Map::from_pairs([
            (Arc::clone(&keys.gql_status), Value::from(status)),
            (Arc::clone(&keys.status_description), Value::from(description)),
            (Arc::clone(&keys.diagnostic_record), record.into()),
        ])
    }
}

fn kind_name<'w>(plan: &Plan, keys: &'w SummaryKeys) -> &'w Arc<str> {
    match plan.kind() {
        // Neo4j gives this type to every statement that runs on `system`.
        PlanKind::Read if plan.reads_system() => &keys.schema,
        PlanKind::Read => &keys.read,
        PlanKind::ReadWrite => &keys.read_write,
        PlanKind::Write => &keys.write,
        PlanKind::Schema => &keys.schema,
    }
}

fn level_name(level: ReadLevel, keys: &SummaryKeys) -> &Arc<str> {
    match level {
        ReadLevel::Linearizable => &keys.linearizable,
        ReadLevel::Lease => &keys.lease,
        ReadLevel::Bounded => &keys.bounded,
        ReadLevel::Bookmark => &keys.bookmarked,
        ReadLevel::Stale => &keys.stale,
    }
}

pub(super) fn parse_counters(summary: &Map) -> Counters {
    let Some(Value::Map(stats)) = summary.get("stats") else { return Counters::default() };
    let mut counters = Counters::default();
    for (name, counter) in counters.by_name() {
        if let Some(Value::Integer(count)) = stats.get(name) {
            *counter = count.cast_unsigned();
        }
    }
    counters
}

/// Returns the counters that are not zero, or None if all are.
pub(super) fn stats(counters: &Counters, keys: &SummaryKeys) -> Option<Map> {
    if *counters == Counters::default() {
        return None;
    }
    let (mut stats, mut all) = (Map::with_capacity(6), *counters);
    for (key, (_, count)) in keys.counters.iter().zip(all.by_name()).filter(|(_, (_, count))| **count > 0) {
        stats.insert(Arc::clone(key), Value::Integer(*count as i64));
    }
    if (Counters { system_updates: 0, ..all }) != Counters::default() {
        stats.insert(Arc::clone(&keys.contains_updates), Value::Boolean(true));
    }
    if counters.system_updates > 0 {
        stats.insert(Arc::from("contains-system-updates"), Value::Boolean(true));
    }
    Some(stats)
}

/// Returns whether the client's filter accepts this notification.
fn is_enabled(notification: &Notification, settings: &TransactionSettings) -> bool {
    let severe = match settings.severity.as_deref() {
        Some("OFF") => false,
        Some("WARNING") => notification.severity.as_ref() == "WARNING",
        _ => true,
    };
    severe && !settings.disabled.iter().any(|disabled| disabled.eq_ignore_ascii_case(&notification.category))
}

fn position(notification: &Notification) -> Value {
    let Notification { offset, line, column, .. } = notification;
    Map::from([
        ("offset", Value::Integer(*offset)),
        ("line", Value::Integer(*line)),
        ("column", Value::Integer(*column)),
    ])
    .into()
}

/// Returns a notification in the format of Bolt 5.6 and later.
fn as_status(notification: &Notification) -> Map {
    Map::from([
        ("gql_status", Value::from(&notification.gql_status)),
        ("status_description", Value::from(&notification.description)),
        ("neo4j_code", Value::from(&notification.code)),
        ("title", Value::from(&notification.title)),
        (
            "diagnostic_record",
            Map::from([
                ("_severity", Value::from(&notification.severity)),
                ("_classification", Value::from(&notification.category)),
                ("_position", position(notification)),
            ])
            .into(),
        ),
    ])
}

/// Returns a notification in the format of Bolt 5.4 and earlier.
fn as_notification(notification: &Notification) -> Map {
    Map::from([
        ("code", Value::from(&notification.code)),
        ("title", Value::from(&notification.title)),
        ("description", Value::from(&notification.description)),
        ("severity", Value::from(&notification.severity)),
        ("category", Value::from(&notification.category)),
        ("position", position(notification)),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_memoized_status_is_not_reused_for_another_outcome() {
        let leader = |term| Some(Leadership { term, node: 1 });
        let first = StatusInputs {
            has_columns: true,
            has_rows: true,
            level: ReadLevel::Linearizable,
            index: 7,
            leader: leader(1),
            staleness_ms: None,
            is_replay: false,
        };
        let others = [
            StatusInputs { has_columns: false, ..first },
            StatusInputs { has_rows: false, ..first },
            StatusInputs { level: ReadLevel::Stale, ..first },
            StatusInputs { index: 8, ..first },
            StatusInputs { leader: leader(2), ..first },
            StatusInputs { leader: None, ..first },
            StatusInputs { is_replay: true, ..first },
            StatusInputs { staleness_ms: Some(3), ..first },
        ];
        let database = Arc::from("films");
        KEYS.with(|keys| {
            for other in others.into_iter().flat_map(|other| [first, first, other]) {
                let fresh = Value::from(vec![Value::from(other.status(keys))]);
                assert_eq!(other.cached_status(&database, keys), fresh, "{:?}", other.index);
            }
        });
        for (name, index) in [("films", 7), ("films", 7), ("books", 7), ("films", 7), ("films", 8)] {
            assert_eq!(bookmark(&Arc::from(name), index), Value::from(write_bookmark(name, index)));
        }
    }
}
