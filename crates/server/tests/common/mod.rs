//! The settings of an in-memory node. The kernel chooses the ports.

use std::sync::Arc;

use samyama_exec::procedure::ProcedureContext;
use samyama_graph::{Map, Value};
use samyama_procedures::native::{Native, OpenResult, rows};
use samyama_session::node::procedures::{ProcedureRegistry, Sessionless};

pub const SETTINGS: &str = r#"{
    "node": {"id": 1, "data_directory": "", "poll_us": 500},
    "listen": {"bolt": "127.0.0.1:0", "peer": "127.0.0.1:0", "http": "127.0.0.1:0", "insecure": false},
    "tls": {"certificate_file": "", "key_file": "", "clients": "required", "peers": "off", "ca_file": ""},
    "advertise": {"bolt": "", "peer": "", "http": ""},
    "cluster": {"members": [], "join": [], "rejoin": [], "id": "", "dial": {}, "secret_file": "",
                "allow_unauthenticated_peers": false},
    "raft": {"election_timeout_ms_min": 150, "election_timeout_ms_max": 300, "heartbeat_interval_ms": 50, "stall_timeout_ms": 2000,
             "snapshot_log_bytes": 67108864, "snapshot_log_entries": 1000000, "snapshot_log_percent": 25},
    "history": {"bytes_max": 1048576, "unarchived_bytes_max": 0, "retention_ms": 3600000},
    "storage": {"log": "files", "fsync": true, "segment_bytes": 67108864, "entity_id_min": 0, "scrub_interval_ms": 0},
    "reads": {"level": "linearizable", "timeout_ms": 5000, "leases_allowed": true},
    "limits": {"connections_max": 10, "message_bytes_max": 1048576, "memory_bytes_max": 0, "defragmentation_bytes_min": 0, "query_memory_bytes_max": 1048576, "spill_bytes_max": 0,
               "query_timeout_ms": 0, "lock_timeout_ms": 0, "idle_in_transaction_timeout_ms": 10000,
               "update_lock_window_ms": 60000, "read_set_entries_max": 400000, "validation_log_bytes_max": 134217728,
               "transactions_max": 10, "plan_cache_bytes_max": 1048576,
               "uncommitted_bytes_max": 1048576, "commit_timeout_ms": 5000},
    "load": {"csv_directory": "", "csv_web_allowed": [], "csv_web_bytes_max": 1048576, "csv_web_timeout_ms": 1000}, "procedures": {"file": "", "modules": [], "workers_max": 1, "worker_memory_bytes_max": 1, "timeout_ms": 1, "edition": "enterprise"}, "log": {"level": "error", "format": "text",
    "slow_query_ms": 0, "slow_query_parameters": false},
    "security": {"authentication": "auto", "initial_password_file": "", "audit_file": "", "audit_file_bytes_max": 1048576,
                 "staleness_max_ms": 30000, "web_origins": []},
    "shares": {"user_percent": 75, "database_percent": 90, "cpu_percent": 50, "percent_by_user": {}, "percent_by_database": {},
               "bytes_by_database": {}},
    "oidc": {"issuer": "", "audience": "", "keys_file": "", "keys_url": "", "user_claim": "sub", "groups_claim": "", "group_roles": {}}
}"#;

/// These tests run without Python, so they supply the procedure that initializes `system`.
pub fn procedures() -> Arc<ProcedureRegistry> {
    let native = Native {
        signature: "admin.reconcile(seed :: STRING, replicated :: LIST<INTEGER>, version :: INTEGER)",
        ..Native::write(initialize)
    };
    Arc::new(
        ProcedureRegistry::new(vec![Arc::new(Sessionless(native.to_procedure()))])
            .expect("no duplicate names"),
    )
}

fn initialize(_: &[Value], context: &mut dyn ProcedureContext) -> OpenResult {
    let one = || Value::Integer(1);
    for (label, properties) in [
        ("Cluster", [("lastGroup", one()), ("voters", vec![one()].into())]),
        ("Database", [("name", "neo4j".into()), ("group", one())]),
    ] {
        context.create_node(
            &[label.into()],
            &Map::from_pairs(properties.map(|(key, value)| (key.into(), value))),
        )?;
    }
    rows(Vec::new())
}
