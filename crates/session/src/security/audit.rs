//! The audit log: who has logged on or tried to, and who has changed users, privileges or the cluster.
//!
//! Each event is one line of JSON. Passwords are never written.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::net::SocketAddr;

use parking_lot::Mutex;
use samyama_base::clock::now_ns;
use samyama_base::log_throttle::LogThrottle;
use samyama_raft::MemberId;
use serde::Serialize;

/// Something that is written into the audit log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Event {
    LoggedOn,
    /// A wrong name or password, or too many of them.
    LogonFailed,
    /// The user has no privilege for what was asked.
    Forbidden,
    /// Users, roles or privileges were changed.
    AccountsChanged,
    /// An operator has changed the cluster over HTTP.
    Administration,
}

/// One line of the audit log.
#[derive(Serialize)]
struct Line<'a> {
    time_ms: i64,
    node: MemberId,
    event: Event,
    user: &'a str,
    client: Option<SocketAddr>,
    what: &'a str,
}

/// Writes the audit log.
pub struct Audit {
    node: MemberId,
    /// None if the events go to the node's own log.
    file: Option<Mutex<File>>,
    /// Limits how often a disk that fails is mentioned.
    failures: LogThrottle,
    /// Limits how often the node's own log mentions wrong passwords.
    refusals: LogThrottle,
}

impl Audit {
    /// Opens the audit log. With an empty path, the events go to the node's own log.
    ///
    /// # Errors
    /// The file cannot be opened.
    pub fn open(path: &str, node: MemberId) -> io::Result<Self> {
        let mut options = OpenOptions::new();
        options.create(true).append(true);
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let named = |error: io::Error| {
            io::Error::new(error.kind(), format!("security.audit_file = {path}: cannot be opened: {error}"))
        };
        let file = if path.is_empty() { None } else { Some(options.open(path).map_err(named)?) };
        Ok(Self {
            node,
            file: file.map(Mutex::new),
            failures: LogThrottle::default(),
            refusals: LogThrottle::default(),
        })
    }

    /// Writes down an event. `what` says more about it, for example the statement.
    pub fn note(&self, event: Event, user: &str, client: Option<SocketAddr>, what: &str) {
        let Some(file) = &self.file else { return self.to_log(event, user, client, what) };
        let time_ms = (now_ns() / 1_000_000) as i64;
        let line = Line { time_ms, node: self.node, event, user, client, what };
        let written = serde_json::to_vec(&line).map_err(io::Error::from).and_then(|mut text| {
            text.push(b'\n');
            // A single call, so that lines of several threads are never mixed.
            file.lock().write_all(&text)
        });
        if let Err(error) = written
            && let Some(suppressed) = self.failures.due()
        {
            tracing::error!(%error, suppressed, "the audit log cannot be written (security.audit_file)");
        }
    }

    /// Writes an event into the node's own log. There, a line for each connection would hide the others.
    fn to_log(&self, event: Event, user: &str, client: Option<SocketAddr>, what: &str) {
        let client = client.map(|client| client.to_string());
        let suppressed = match event {
            Event::LogonFailed => self.refusals.due(),
            Event::LoggedOn | Event::Forbidden => None,
            Event::AccountsChanged | Event::Administration => Some(0),
        };
        match suppressed {
            Some(suppressed) => {
                tracing::info!(target: "audit", ?event, user, client, what, suppressed, "audit")
            }
            None => tracing::debug!(target: "audit", ?event, user, client, what, "audit"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_event_is_a_line_of_json_that_only_the_owner_can_read() {
        let directory = tempfile::tempdir().expect("there is a temporary directory");
        let path = directory.path().join("audit.jsonl");
        for round in 1..=2 {
            let audit = Audit::open(path.to_str().expect("it is a text"), 7).expect("it opens");
            audit.note(Event::LogonFailed, "a\"da\n", "10.0.0.1:5".parse().ok(), "wrong name or password");
            let text = std::fs::read_to_string(&path).expect("it is there");
            assert_eq!(text.lines().count(), round, "it is continued");
            let line: serde_json::Value =
                serde_json::from_str(text.lines().last().unwrap_or_default()).expect("it is JSON");
            assert_eq!(line["event"], "logon_failed");
            assert_eq!((&line["user"], &line["client"]), (&"a\"da\n".into(), &"10.0.0.1:5".into()));
            assert!(line["time_ms"].as_i64() > Some(1_700_000_000_000));
        }
        #[cfg(unix)]
        {
            use std::os::unix::fs::PermissionsExt;
            let mode = std::fs::metadata(&path).expect("it is there").permissions().mode();
            assert_eq!(mode & 0o777, 0o600);
        }
        let error = Audit::open("/nowhere/audit", 7).err().expect("there is no such directory");
        assert!(error.to_string().contains("security.audit_file"), "{error}");
    }
}
