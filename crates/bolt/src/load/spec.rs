//! The workload specification, passed from the command line as JSON.

use std::collections::BTreeMap;

use samyama_api::Auth;
use serde::Deserialize;

use crate::limits::{
    LOAD_CONNECTIONS_MAX, LOAD_DEPTH_MAX, LOAD_DURATION_MS_MAX, LOAD_TEXT_BYTES_MAX, LOAD_THREADS_MAX,
};

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Spec {
    /// `host:port` addresses, assigned to connections round-robin.
    pub addresses: Vec<String>,
    /// Assigned to connections round-robin. If empty, all use the home database.
    #[serde(default)]
    pub databases: Vec<String>,
    /// The user to log in as. None disables authentication.
    #[serde(default)]
    pub user: Option<String>,
    #[serde(default)]
    pub password: Option<String>,
    /// The CA certificate file, read by the `Connect` implementation. None disables TLS.
    #[serde(default)]
    pub ca_file: Option<String>,
    pub statement: String,
    #[serde(default)]
    pub parameters: BTreeMap<String, Generator>,
    #[serde(default = "one")]
    pub connections: usize,
    /// Maximum requests in flight per connection.
    #[serde(default = "one")]
    pub depth: usize,
    #[serde(default = "one")]
    pub threads: usize,
    #[serde(default)]
    pub warmup_ms: u64,
    pub duration_ms: u64,
    /// Stop after this many requests across all connections.
    #[serde(default)]
    pub requests_max: Option<u64>,
    /// Whether the statement runs in access mode READ.
    #[serde(default)]
    pub read_only: bool,
    /// Read consistency: `linearizable`, `bookmark` or `stale`. Defaults to the server setting.
    #[serde(default)]
    pub read_level: Option<String>,
    #[serde(default)]
    pub seed: u64,
}

/// The source of a parameter's values.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Generator {
    /// Each request takes the next number. All connections share the sequence.
    Sequence { from: i64 },
    /// A uniformly distributed number from `from` up to, but not including, `until`.
    Random { from: i64, until: i64 },
    /// A constant integer.
    Integer(i64),
    /// A constant string.
    Text(String),
    /// A constant string of this length.
    TextBytes(usize),
}

fn one() -> usize {
    1
}

impl Spec {
    pub(super) fn auth(&self) -> Auth {
        match &self.user {
            None => Auth::none(),
            Some(user) => Auth {
                scheme: "basic".into(),
                principal: Some(user.as_str().into()),
                credentials: Some(self.password.as_deref().unwrap_or_default().into()),
            },
        }
    }

    pub(super) fn check(&self) -> Result<(), String> {
        let within = |name: &str, value: usize, maximum: usize| match value {
            value if (1..=maximum).contains(&value) => Ok(()),
            value => Err(format!("{name} must be from 1 to {maximum}, got {value}")),
        };
        if self.addresses.is_empty() {
            return Err("addresses is empty: specify at least one host:port".into());
        }
        within("connections", self.connections, LOAD_CONNECTIONS_MAX)?;
        within("depth", self.depth, LOAD_DEPTH_MAX)?;
        within("threads", self.threads, LOAD_THREADS_MAX.min(self.connections))?;
        if self.duration_ms == 0 || self.duration_ms.max(self.warmup_ms) > LOAD_DURATION_MS_MAX {
            return Err(format!(
                "duration_ms and warmup_ms must be at most {LOAD_DURATION_MS_MAX}, and duration_ms must not \
                 be 0"
            ));
        }
        for (name, generator) in &self.parameters {
            match generator {
                Generator::Random { from, until } if from >= until => {
                    return Err(format!("{name}: the range {from}..{until} is empty"));
                }
                Generator::TextBytes(bytes) if *bytes > LOAD_TEXT_BYTES_MAX => {
                    return Err(format!("{name}: a string is limited to {LOAD_TEXT_BYTES_MAX} bytes"));
                }
                _ => {}
            }
        }
        Ok(())
    }
}
