//! Node configuration. It is defined and validated in `python/samyama/_engine/config/schema.py`.
//!
//! It arrives as one JSON document with every value. There are no defaults here, and an unknown or missing
//! key is an error that names the key. This file only adds derived values: advertised addresses, and the
//! member list of a standalone node.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use samyama_raft::version::NodeVersion;
use serde::Deserialize;

/// The whole document. Its fields are the sections of `Settings`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    pub node: NodeSection,
    pub listen: Listen,
    pub tls: Tls,
    pub advertise: Advertise,
    pub cluster: Cluster,
    pub raft: Raft,
    pub storage: Storage,
    pub history: HistorySection,
    pub reads: Reads,
    pub limits: LimitsSection,
    pub shares: SharesSection,
    pub load: Load,
    pub procedures: ProceduresSection,
    pub log: LogSection,
    pub security: SecuritySection,
    pub oidc: Oidc,
    /// Every setting with its value as text, for SHOW SETTINGS.
    #[serde(skip)]
    pub flat_settings: Vec<(String, String)>,

    /// The directory of the console's static files. Not a user setting.
    #[serde(skip)]
    pub console: Option<PathBuf>,
    /// Help text by metric name. Not a user setting.
    #[serde(skip)]
    pub metric_help: Arc<BTreeMap<String, String>>,
    /// The hash of the user-defined procedures, or empty if there are none. Not a user setting.
    #[serde(skip)]
    pub procedures_hash: String,
    /// Whether an embedded database was opened with `read_only`. Not a user setting.
    #[serde(skip)]
    pub is_read_only: bool,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeSection {
    pub id: u64,
    /// Empty for an in-memory node, which must be standalone.
    pub data_directory: String,
    pub poll_us: u64,
}

impl NodeSection {
    /// Returns how long a thread may busy-poll before it sleeps.
    pub fn poll_time(&self) -> std::time::Duration {
        std::time::Duration::from_micros(self.poll_us)
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Listen {
    pub bolt: String,
    pub peer: String,
    pub http: String,
    /// Checked in Python. It is here only so that the document is complete.
    pub insecure: bool,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Tls {
    /// Empty if there is no TLS.
    pub certificate_file: String,
    pub key_file: String,
    /// For clients, if there is a certificate.
    pub clients: TlsUse,
    /// For the connections between the nodes. Python checks that the files exist if this is not `Off`.
    pub peers: TlsUse,
    /// The CAs that sign the certificates of all nodes.
    pub ca_file: String,
}

/// Whether connections use TLS.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum TlsUse {
    Required,
    Optional,
    Off,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Advertise {
    pub bolt: String,
    pub peer: String,
    pub http: String,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    pub id: u64,
    pub peer: String,
    pub bolt: String,
    pub http: String,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Cluster {
    /// Empty for a standalone node.
    pub members: Vec<Member>,
    /// HTTP addresses of members of the cluster that this node joins. Python asks them for `id`.
    pub join: Vec<String>,
    /// Python has already applied this to `id` and the node id.
    pub rejoin: Vec<String>,
    /// The cluster that this node joins. Empty if it joins none, or if the data directory names the cluster
    /// already.
    pub id: String,
    /// The addresses that this node dials instead of the members' own peer addresses, by node id. The ids are
    /// strings because they are JSON keys.
    pub dial: BTreeMap<String, String>,
    /// The file of shared secrets that authenticate peers. Empty if unset.
    pub secret_file: String,
    pub allow_unauthenticated_peers: bool,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Raft {
    pub election_timeout_ms_min: u64,
    pub election_timeout_ms_max: u64,
    pub heartbeat_interval_ms: u64,
    pub stall_timeout_ms: u64,
    pub snapshot_log_bytes: u64,
    pub snapshot_log_entries: u64,
    pub snapshot_log_percent: u64,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Storage {
    /// `files` or `rocksdb`.
    pub log: String,
    pub fsync: bool,
    pub segment_bytes: u64,
    pub entity_id_min: u64,
    pub scrub_interval_ms: u64,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HistorySection {
    pub bytes_max: u64,
    pub unarchived_bytes_max: u64,
    pub retention_ms: u64,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Load {
    /// Empty if LOAD CSV may not read files.
    pub csv_directory: String,
    /// Empty if LOAD CSV may not read from the web.
    pub csv_web_allowed: Vec<String>,
    pub csv_web_bytes_max: u64,
    pub csv_web_timeout_ms: u64,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProceduresSection {
    /// This and the next four are read in Python. They are here only so that the document is complete.
    pub file: String,
    pub modules: Vec<String>,
    pub workers_max: u64,
    pub worker_memory_bytes_max: u64,
    pub timeout_ms: u64,
    pub edition: String,
}

/// A read consistency level. The configuration sets the default.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ReadLevel {
    /// The read sees every write that was acknowledged before it began.
    Linearizable,
    /// Like `Linearizable`, as long as the clocks of the nodes run at nearly the same rate. The leader can
    /// usually skip the round trip.
    Lease,
    /// The read sees every write that was acknowledged a chosen time before it began. A client sets that time
    /// with each transaction, so the configuration does not allow this level.
    #[serde(skip)]
    Bounded,
    /// The read sees every write up to its bookmarks.
    Bookmark,
    /// The read sees the newest view of this node, however old that is.
    Stale,
}

impl ReadLevel {
    /// Returns whether a read may miss a write that was acknowledged before it began.
    pub fn allows_stale_data(self) -> bool {
        !matches!(self, ReadLevel::Linearizable | ReadLevel::Lease)
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Reads {
    pub level: ReadLevel,
    pub timeout_ms: u64,
    pub leases_allowed: bool,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LimitsSection {
    pub connections_max: usize,
    pub message_bytes_max: usize,
    /// 0 means a share of the machine's or container's total.
    pub memory_bytes_max: u64,
    /// 0 means no defragmentation.
    pub defragmentation_bytes_min: u64,
    pub query_memory_bytes_max: usize,
    /// 0 means that queries do not use the disk.
    pub spill_bytes_max: u64,
    /// 0 means no timeout.
    pub query_timeout_ms: u64,
    /// 0 means no timeout.
    pub lock_timeout_ms: u64,
    /// 0 means no timeout.
    pub idle_in_transaction_timeout_ms: u64,
    pub update_lock_window_ms: u64,
    pub read_set_entries_max: usize,
    pub validation_log_bytes_max: usize,
    pub transactions_max: usize,
    pub plan_cache_bytes_max: usize,
    pub uncommitted_bytes_max: usize,
    pub commit_timeout_ms: u64,
}

/// Per-user and per-database resource limits.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SharesSection {
    pub user_percent: u64,
    pub database_percent: u64,
    pub cpu_percent: u64,
    pub percent_by_user: BTreeMap<String, u64>,
    pub percent_by_database: BTreeMap<String, u64>,
    /// The key `*` sets the default.
    pub bytes_by_database: BTreeMap<String, u64>,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct LogSection {
    pub level: String,
    pub format: String,
    /// 0 means that no statement is logged as slow.
    pub slow_query_ms: u64,
    pub slow_query_parameters: bool,
}

/// Whether clients have to log in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Authentication {
    On,
    Off,
    /// Only if other machines can reach the node, or if there is a user who may create users.
    Auto,
}

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SecuritySection {
    pub authentication: Authentication,
    /// Empty if the initial password comes from the environment, or is generated.
    pub initial_password_file: String,
    /// Empty if the events go to the node's log.
    pub audit_file: String,
    pub audit_file_bytes_max: u64,
    pub staleness_max_ms: u64,
    /// Browser origins that may connect to Bolt, besides the cluster's own. `*` allows all. If empty, all
    /// origins are allowed when authentication is required.
    pub web_origins: Vec<String>,
}

/// The identity provider whose tokens are accepted.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Oidc {
    /// Empty if no tokens are accepted.
    pub issuer: String,
    pub audience: String,
    /// The location of the provider's keys. Either the file or the URL is empty.
    pub keys_file: String,
    pub keys_url: String,
    pub user_claim: String,
    /// Empty if tokens grant no roles.
    pub groups_claim: String,
    pub group_roles: BTreeMap<String, Vec<Arc<str>>>,
}

/// A configuration error. It names the key and what was expected.
#[derive(Debug, thiserror::Error)]
#[error("configuration: {0}")]
pub struct ConfigError(pub String);

impl Config {
    pub fn from_json(text: &str) -> Result<Self, ConfigError> {
        let config: Self = serde_json::from_str(text).map_err(|error| ConfigError(error.to_string()))?;
        let document = serde_json::from_str(text).map_err(|error| ConfigError(error.to_string()))?;
        let mut flat_settings = Vec::new();
        list_settings("", &document, &mut flat_settings);
        Ok(Self { flat_settings, ..config })
    }

    /// Returns whether the node runs inside an application.
    pub fn is_embedded(&self) -> bool {
        self.listen.bolt.is_empty()
    }

    /// Returns the advertised addresses, each of which defaults to its listen address.
    pub fn advertised(&self) -> samyama_raft::NodeAddress {
        let or = |advertised: &String, listen: &String| {
            if advertised.is_empty() { listen } else { advertised }.clone()
        };
        samyama_raft::NodeAddress {
            peer: or(&self.advertise.peer, &self.listen.peer),
            bolt: or(&self.advertise.bolt, &self.listen.bolt),
            http: or(&self.advertise.http, &self.listen.http),
        }
    }

    /// Returns whether the node is configured as standalone.
    pub fn is_standalone(&self) -> bool {
        self.cluster.members.len() <= 1 && !self.joins()
    }

    /// Returns true if the node joins an existing cluster, so that it is not one of the initial members.
    pub fn joins(&self) -> bool {
        !self.cluster.id.is_empty() || !self.cluster.join.is_empty()
    }

    /// Returns the configuration for `crates/raft`, without the certificates.
    pub fn raft_config(&self, version: Arc<NodeVersion>) -> Result<samyama_raft::NodeConfig, ConfigError> {
        let mut members = BTreeMap::new();
        for member in &self.cluster.members {
            let address = samyama_raft::NodeAddress {
                peer: member.peer.clone(),
                bolt: member.bolt.clone(),
                http: member.http.clone(),
            };
            if members.insert(member.id, address).is_some() {
                return Err(ConfigError(format!("cluster.members: duplicate node id {}", member.id)));
            }
        }
        if members.is_empty() || self.joins() {
            members.clear();
            members.insert(self.node.id, self.advertised());
        }
        if !members.contains_key(&self.node.id) {
            return Err(ConfigError(format!(
                "cluster.members does not contain this node's id {}: to join an existing cluster, use \
                 cluster.join (samyama server --join)",
                self.node.id
            )));
        }
        let mut dial = BTreeMap::new();
        for (id, address) in &self.cluster.dial {
            let id = id.parse().map_err(|_| ConfigError(format!("cluster.dial: `{id}` is not a node id")))?;
            dial.insert(id, address.clone());
        }
        let joins = match self.cluster.id.as_str() {
            "" => None,
            text => Some(
                samyama_raft::parse_cluster_id(text)
                    .map_err(|reason| ConfigError(format!("cluster.id: {reason}")))?,
            ),
        };
        let directory = &self.node.data_directory;
        if directory.is_empty() && (members.len() > 1 || self.joins()) {
            return Err(ConfigError(
                "node.data_directory is empty: only a standalone node can run in memory".into(),
            ));
        }
        Ok(samyama_raft::NodeConfig {
            version,
            node_id: self.node.id,
            listen: self.listen.peer.clone(),
            members,
            joins,
            dial,
            fallback: self.cluster.members.iter().map(|member| (member.id, member.peer.clone())).collect(),
            is_offline: self.is_embedded(),
            secret_file: (!self.cluster.secret_file.is_empty())
                .then(|| self.cluster.secret_file.clone().into()),
            allow_unauthenticated_peers: self.cluster.allow_unauthenticated_peers,
            tls: None,
            directory: (!directory.is_empty()).then(|| directory.into()),
            election_timeout_ms_min: self.raft.election_timeout_ms_min,
            election_timeout_ms_max: self.raft.election_timeout_ms_max,
            heartbeat_interval_ms: self.raft.heartbeat_interval_ms,
            leases_allowed: self.reads.leases_allowed,
            log_store: self
                .storage
                .log
                .parse()
                .map_err(|reason| ConfigError(format!("storage.log: {reason}")))?,
            segment_bytes: self.storage.segment_bytes,
            is_log_elastic: self.is_embedded(),
            log_memory_bytes_max: crate::LOG_MEMORY_BYTES_MAX,
            snapshot_log_bytes: self.raft.snapshot_log_bytes,
            snapshot_log_entries: self.raft.snapshot_log_entries,
            snapshot_log_percent: self.raft.snapshot_log_percent,
            sync: self.storage.fsync,
        })
    }
}

/// Lists the values of the document under their dotted names. Values that look like a secret are hidden.
fn list_settings(name: &str, value: &serde_json::Value, flat_settings: &mut Vec<(String, String)>) {
    match value {
        serde_json::Value::Object(members) if !members.is_empty() => {
            for (key, value) in members {
                let name = if name.is_empty() { key.clone() } else { format!("{name}.{key}") };
                list_settings(&name, value, flat_settings);
            }
        }
        _ if ["password", "secret", "token"].iter().any(|word| name.contains(word)) => {
            flat_settings.push((name.to_owned(), "(hidden)".to_owned()));
        }
        serde_json::Value::String(text) => flat_settings.push((name.to_owned(), text.clone())),
        other => flat_settings.push((name.to_owned(), other.to_string())),
    }
}

/// The size of each database's in-memory log tail. Older entries are read from disk.
pub const LOG_MEMORY_BYTES_MAX: usize = 16 * 1024 * 1024;
