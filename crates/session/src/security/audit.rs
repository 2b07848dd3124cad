//! The audit log of logins, rejections, and changes to users, privileges or the cluster.
//!
//! Each event is one line of JSON, and passwords are never written. Lines are bounded in length and
//! rate-limited per source, with suppressed events counted. A sustained flood can still rotate old lines out,
//! so account changes also go to a second file that is never rotated.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use samyama_base::clock::now_ns;
use samyama_base::fair_queue::network_of;
use samyama_base::log_queue::LogQueue;
use samyama_base::log_throttle::LogThrottle;
use samyama_raft::MemberId;
use serde::Serialize;

use super::audit_file::AuditFile;

const NAME_BYTES_MAX: usize = 256;
/// The maximum length of a statement or rejection reason.
const TEXT_BYTES_MAX: usize = 512;
/// The window for the rate limits below.
const INTERVAL: Duration = Duration::from_secs(10);
/// The limit per event kind and user.
const USER_LINES_MAX: u64 = 1_000;
/// The limit on failed logins per address.
const ADDRESS_LINES_MAX: u64 = 100;
/// With this many sources, further addresses count as one.
const SOURCES_MAX: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Event {
    LoggedIn,
    LoginFailed,
    /// An authenticated request was denied.
    Forbidden,
    /// Users, roles or privileges were changed.
    AccountsChanged,
    /// An operator changed the cluster over HTTP.
    Administration,
}

/// The originator of an event.
#[derive(Clone, Copy, Serialize)]
pub struct Actor<'a> {
    /// The authenticated or claimed user name.
    user: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    impersonated: Option<&'a str>,
    client: Option<SocketAddr>,
}

impl<'a> Actor<'a> {
    pub fn new(user: &'a str, client: Option<SocketAddr>) -> Self {
        Self { user: truncate(user, NAME_BYTES_MAX), impersonated: None, client }
    }

    pub fn impersonating(self, other: Option<&'a str>) -> Self {
        Self { impersonated: other.map(|name| truncate(name, NAME_BYTES_MAX)), ..self }
    }
}

fn truncate(text: &str, bytes_max: usize) -> &str {
    &text[..text.floor_char_boundary(bytes_max)]
}

/// A change made by an administration command.
#[derive(PartialEq)]
pub struct AuditedChange {
    pub statement: Arc<str>,
    /// The command and the values of its fields, which neither parameters nor comments can hide.
    pub fields: serde_json::Value,
    /// Whether it affects access control and must survive log rotation.
    pub is_permanent: bool,
}

#[derive(Serialize)]
struct Line<'a> {
    time_ms: i64,
    node: MemberId,
    event: Event,
    #[serde(flatten)]
    actor: Actor<'a>,
    detail: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    change: Option<&'a serde_json::Value>,
}

/// The rate-limiting key.
#[derive(PartialEq, Eq, Hash)]
enum EventSource {
    Address(Option<IpAddr>),
    User(Event, String),
}

impl EventSource {
    fn lines_max(&self) -> u64 {
        if matches!(self, Self::Address(_)) { ADDRESS_LINES_MAX } else { USER_LINES_MAX }
    }
}

pub struct Audit {
    node: MemberId,
    /// None if the events go to the node's own log.
    file: Option<Arc<AuditFile>>,
    /// The number of events in this interval.
    counts: Mutex<HashMap<EventSource, u64>>,
    /// Rate-limits rejection messages in the server log.
    rejections: LogThrottle,
}

impl Audit {
    /// Opens the audit log. With an empty path, the events go to the node's own log.
    ///
    /// # Errors
    /// The file cannot be opened.
    pub fn open(path: &str, bytes_max: u64, node: MemberId) -> io::Result<Self> {
        Ok(Self {
            node,
            file: if path.is_empty() { None } else { Some(AuditFile::open(path, bytes_max)?) },
            counts: Mutex::default(),
            rejections: LogThrottle::default(),
        })
    }

    pub fn record(&self, event: Event, actor: Actor<'_>, detail: &str) {
        if event == Event::Administration || self.count(event, actor) {
            self.write(event, actor, detail, None);
        }
    }

    pub fn record_change(&self, actor: Actor<'_>, change: &AuditedChange) {
        self.write(Event::AccountsChanged, actor, &change.statement, Some(change));
    }

    /// Counts an event. Returns whether its source may still write a line.
    fn count(&self, event: Event, actor: Actor<'_>) -> bool {
        let (mut counts, address) = (self.counts.lock(), EventSource::Address(network_of(actor.client)));
        let source = match event {
            Event::LoginFailed if counts.len() < SOURCES_MAX || counts.contains_key(&address) => address,
            Event::LoginFailed => EventSource::Address(None),
            _ => EventSource::User(event, actor.user.into()),
        };
        source.lines_max() >= *counts.entry(source).and_modify(|count| *count += 1).or_insert(1)
    }

    /// Reports suppressed events and rotates the file, until the runtime ends.
    pub async fn maintain(&self) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            self.end_interval();
        }
    }

    fn end_interval(&self) {
        let counts = std::mem::take(&mut *self.counts.lock());
        for (source, count) in counts.iter().filter(|(source, count)| **count > source.lines_max()) {
            let (event, actor) = match source {
                EventSource::Address(ip) => {
                    (Event::LoginFailed, Actor::new("", ip.map(|ip| SocketAddr::new(ip, 0))))
                }
                EventSource::User(event, user) => (*event, Actor::new(user, None)),
            };
            self.write(
                event,
                actor,
                &format!("{} more such events within {INTERVAL:?}", count - source.lines_max()),
                None,
            );
        }
        self.file.iter().for_each(AuditFile::rotate_if_full);
    }

    /// Returns the queue of the audit file, or None if the events go to the node's own log.
    pub fn queue(&self) -> Option<&LogQueue> {
        self.file.as_ref().map(|file| &*file.queue)
    }

    fn write(&self, event: Event, actor: Actor<'_>, detail: &str, change: Option<&AuditedChange>) {
        let (time_ms, detail) = ((now_ns() / 1_000_000) as i64, truncate(detail, TEXT_BYTES_MAX));
        let line = Line {
            time_ms,
            node: self.node,
            event,
            actor,
            detail,
            change: change.map(|change| &change.fields),
        };
        let Some(file) = &self.file else { return self.to_log(&line) };
        // A line has only strings and numbers, so it can always be encoded.
        let mut encoded = serde_json::to_vec(&line).unwrap_or_default();
        encoded.push(b'\n');
        file.append(encoded, change.is_some_and(|change| change.is_permanent));
    }

    /// Writes an event to the server log, where a line per connection would drown out other messages.
    fn to_log(&self, line: &Line<'_>) {
        let Line { event, actor: Actor { user, impersonated, client }, detail, change, .. } = *line;
        let change = change.map(ToString::to_string);
        let client = client.map(|client| client.to_string());
        let suppressed = match event {
            Event::LoginFailed | Event::Forbidden => self.rejections.due(),
            Event::LoggedIn => None,
            Event::AccountsChanged | Event::Administration => Some(0),
        };
        match suppressed {
            Some(suppressed) => {
                tracing::info!(target: "audit", ?event, user, impersonated, client, detail, change, suppressed, "audit")
            }
            None => tracing::debug!(target: "audit", ?event, user, impersonated, client, detail, "audit"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn wait_until_written(audit: &Audit) {
        let queue = audit.queue().expect("it has a file");
        while queue.queued_bytes() > 0 {
            queue.flush();
        }
    }

    #[test]
    fn each_event_is_a_line_of_json_that_only_the_owner_can_read() {
        let directory = tempfile::tempdir().expect("create a temporary directory");
        let path = directory.path().join("audit.jsonl");
        for round in 1..=2 {
            let audit = Audit::open(path.to_str().expect("valid UTF-8"), 1 << 20, 7).expect("it opens");
            audit.record(
                Event::LoginFailed,
                Actor::new("a\"da\n", "10.0.0.1:5".parse().ok()),
                "wrong name or password",
            );
            wait_until_written(&audit);
            let text = std::fs::read_to_string(&path).expect("the file exists");
            assert_eq!(text.lines().count(), round, "reopen the log");
            let line: serde_json::Value =
                serde_json::from_str(text.lines().last().unwrap_or_default()).expect("valid JSON");
            assert_eq!(line["event"], "login_failed");
            assert_eq!((&line["user"], &line["client"]), (&"a\"da\n".into(), &"10.0.0.1:5".into()));
            assert!(line["time_ms"].as_i64() > Some(1_700_000_000_000));
        }
        #[cfg(unix)]
        {
            use std::os::unix::fs::PermissionsExt;
            let mode = std::fs::metadata(&path).expect("the file exists").permissions().mode();
            assert_eq!(mode & 0o777, 0o600);
        }
        let error = Audit::open("/nowhere/audit", 1 << 20, 7).err().expect("there is no such directory");
        assert!(error.to_string().contains("security.audit_file"), "{error}");
    }

    #[test]
    fn floods_are_limited_per_source_and_full_files_are_rotated() {
        let directory = tempfile::tempdir().expect("create a temporary directory");
        let path = directory.path().join("audit");
        let audit = Audit::open(path.to_str().expect("valid UTF-8"), 1_000, 7).expect("it opens");
        for address in std::iter::repeat_n("10.0.0.1:5", 150).chain(["10.0.0.2:5"]) {
            audit.record(Event::LoginFailed, Actor::new(&"é".repeat(9_000), address.parse().ok()), "wrong");
        }
        audit.end_interval();
        audit.record(Event::LoginFailed, Actor::new("ada", "10.0.0.1:5".parse().ok()), "wrong");
        wait_until_written(&audit);
        let [new, old] =
            ["", "1"].map(|end| std::fs::read_to_string(path.with_extension(end)).expect("the file exists"));
        assert_eq!((old.lines().count(), new.lines().count()), (100 + 1 + 1, 1));
        assert!(old.len() < 50_000 && old.contains("10.0.0.2") && old.contains("50 more"), "{old}");
    }
}
