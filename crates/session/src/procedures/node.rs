//! Procedures that report local node state for the console's cluster page, which queries every member. At the
//! `stale` level they work without a quorum.

use std::cmp::Reverse;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::UNIX_EPOCH;

use samyama_base::clock::now_ns;
use samyama_base::histogram::BOUNDS_US;
use samyama_base::os_usage;
use samyama_exec::ExecError;
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::{Action, Value};
use samyama_procedures::native::{OpenResult, rows};
use samyama_raft::{MembershipState, RaftStatus, Reason};
use samyama_replica::catalog::SYSTEM;
use samyama_replica::consensus::role_name;

use super::privileges::CallerPrivileges;
use super::{number, to_cursor};
use crate::database::Database;
use crate::node::procedures::SessionNative;
use crate::node::resources::SessionState;
use crate::node::{NodeContext, Row};

pub const PROCEDURES: &[SessionNative] = &[
    SessionNative {
        signature: "samyama.node() :: (id :: INTEGER, version :: STRING, startedMillis :: INTEGER, status :: STRING, \
            problem :: STRING, change :: STRING, memoryUsed :: INTEGER, memoryLimit :: INTEGER, \
            residentMemory :: INTEGER, diskFree :: INTEGER, diskTotal :: INTEGER, logBytes :: INTEGER, \
            connections :: INTEGER, connectionsLimit :: INTEGER)",
        description: "The status and resource usage of this node.",
        privileges: &[Action::ShowServer],
        ..SessionNative::dbms(|_, session, context| to_cursor(context, vec![node(&session.node_context)]))
    },
    SessionNative {
        signature: "samyama.memory() :: (database :: STRING, consumer :: STRING, name :: STRING, bytes :: INTEGER)",
        description: "The memory of this node by database and consumer, largest first. An index has its name if the \
             user has SHOW INDEX.",
        privileges: &[Action::ShowServer],
        ..SessionNative::dbms(memory)
    },
    SessionNative {
        signature: "samyama.cluster() :: (id :: INTEGER, bolt :: STRING, http :: STRING, role :: STRING, \
            voter :: BOOLEAN)",
        description: "The members of this database. Those of `system` are the members of the cluster.",
        ..SessionNative::dbms(|_, session, context| {
            to_cursor(context, members(&session.node_context.status_of(&session.database)))
        })
    },
    SessionNative {
        signature: "samyama.elections() :: (database :: STRING, term :: INTEGER, atMillis :: INTEGER, \
            leader :: INTEGER, reason :: STRING)",
        description: "Recent leader changes seen by this node, oldest first. Only the election winner knows the \
             reason.",
        privileges: &[Action::ShowServer],
        ..SessionNative::dbms(|_, session, context| to_cursor(context, rows_per_database(session, elections)))
    },
    SessionNative {
        signature: "samyama.replication() :: (database :: STRING, serverId :: INTEGER, voter :: BOOLEAN, \
            lagEntries :: INTEGER, lagMillis :: INTEGER, lastContactMillis :: INTEGER)",
        description: "Replication lag and time since last contact for each member of the databases that this node \
             leads.",
        privileges: &[Action::ShowServer],
        ..SessionNative::dbms(|_, session, context| {
            to_cursor(context, rows_per_database(session, replication))
        })
    },
    SessionNative {
        signature: "samyama.archive() :: (database :: STRING, archivedTxId :: INTEGER, lagMillis :: INTEGER)",
        description: "Archiving progress for each database on this node, and the age of the oldest unarchived \
             transaction.",
        privileges: &[Action::ShowServer],
        ..SessionNative::dbms(|_, session, context| to_cursor(context, rows_per_database(session, archive)))
    },
    SessionNative {
        signature: "samyama.flushTimes() :: (upToMicros :: INTEGER, count :: INTEGER)",
        description: "A histogram of log flush latency over the last five minutes. The last row is the overflow \
             bucket.",
        privileges: &[Action::ShowServer],
        ..SessionNative::dbms(|_, session, context| to_cursor(context, flush_times(&session.node_context)))
    },
    SessionNative {
        signature: "samyama.slowStatements() :: (atMillis :: INTEGER, elapsedMillis :: INTEGER, \
            planMillis :: INTEGER, rows :: INTEGER, database :: STRING, username :: STRING, query :: STRING, \
            error :: STRING)",
        description: "Recent statements on this node that took log.slow_query_ms or longer, newest first. Each needs \
             SHOW TRANSACTION for its database and its user.",
        ..SessionNative::dbms(slow_statements)
    },
    SessionNative {
        signature: "samyama.settings() :: (name :: STRING, value :: STRING)",
        description: "The settings of this node for which the user has SHOW SETTING.",
        ..SessionNative::dbms(settings)
    },
    SessionNative {
        signature: "samyama.version() :: (version :: STRING)",
        description: "The version of this server.",
        ..SessionNative::dbms(|_, _, _| rows(vec![vec![env!("CARGO_PKG_VERSION").into()]]))
    },
    SessionNative {
        signature: "dbms.components() :: (name :: STRING, versions :: LIST<STRING>, edition :: STRING)",
        description: "The Neo4j version that this server is compatible with. See samyama.version() for its own \
             version.",
        ..SessionNative::dbms(components)
    },
    SessionNative {
        signature: "db.info() :: (id :: STRING, name :: STRING, creationDate :: STRING)",
        description: "Information about the database.",
        ..SessionNative::read(info)
    },
];

fn info(_: &[Value], session: &Arc<SessionState>, _: &mut dyn ProcedureContext) -> OpenResult {
    let database = &session.database;
    rows(vec![[&database.uuid, &database.name, ""].map(Value::from).into()])
}

/// Tools choose their syntax by this version, so it is Neo4j's.
fn components(_: &[Value], session: &Arc<SessionState>, _: &mut dyn ProcedureContext) -> OpenResult {
    let edition = session.node_context.settings.edition.as_str();
    rows(vec![vec!["Neo4j Kernel".into(), vec![Value::from(super::NEO4J_VERSION)].into(), edition.into()]])
}

fn settings(_: &[Value], session: &Arc<SessionState>, context: &mut dyn ProcedureContext) -> OpenResult {
    let mut privileges = CallerPrivileges::new(session, context)?;
    let settings = session.node_context.settings.flat.iter();
    let settings = settings.filter(|(name, _)| privileges.allows(Action::ShowSetting, Some(SYSTEM), name));
    rows(settings.map(|(name, value)| vec![name.as_str().into(), value.as_str().into()]).collect())
}

fn memory(_: &[Value], session: &Arc<SessionState>, context: &mut dyn ProcedureContext) -> OpenResult {
    if !context.wait_limits().may_wait {
        return Err(ExecError::budget_exceeded());
    }
    let mut privileges = CallerPrivileges::new(session, context)?;
    let mut report: Vec<_> = session.node_context.memory_report().into_iter().collect();
    report.sort_by_key(|(_, bytes)| Reverse(*bytes));
    let text = |text: Option<Arc<str>>| text.map_or(Value::Null, Value::String);
    let report = report.into_iter().map(|(user, bytes)| {
        let name = user.index.filter(|_| privileges.allows(Action::ShowIndex, user.database.as_deref(), ""));
        vec![text(user.database), user.consumer.into(), text(name), number(bytes)]
    });
    rows(report.collect())
}

fn slow_statements(
    _: &[Value],
    session: &Arc<SessionState>,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let (mut privileges, node_context) = (CallerPrivileges::new(session, context)?, &session.node_context);
    let catalog = node_context.catalog();
    let found = node_context.slow.rows(|statement| {
        let still_exists = |name: &&str| {
            *name == SYSTEM
                || catalog.databases.get(*name).map(|now| &now.uuid) == statement.database_uuid.as_ref()
        };
        let database = statement.database.as_deref().filter(still_exists);
        privileges.allows(Action::ShowTransaction, database, &statement.user)
    });
    to_cursor(context, found)
}

fn rows_per_database(session: &SessionState, list: fn(&Arc<Database>) -> Vec<Row>) -> Vec<Row> {
    session.node_context.databases().iter().flat_map(list).collect()
}

fn members(status: &RaftStatus) -> Vec<Row> {
    let role = |id: u64| match status.leader {
        _ if id == status.id => role_name(status.role),
        Some(leader) if leader == id => "leader",
        _ => "follower",
    };
    let members = status.members.iter().map(|member| {
        vec![
            ("id", Value::Integer(member.id as i64)),
            ("bolt", member.address.bolt.clone().into()),
            ("http", member.address.http.clone().into()),
            ("role", role(member.id).into()),
            ("voter", member.voter.into()),
        ]
    });
    members.collect()
}

fn optional_string(text: Option<String>) -> Value {
    text.map_or(Value::Null, Value::from)
}

fn node(node_context: &NodeContext) -> Row {
    let (status, lifecycle) = (node_context.system().raft.status(), &node_context.lifecycle);
    let failure = lifecycle.failure().map(|reason| reason.to_string()).or(status.fatal);
    let state = match &status.membership_state {
        _ if failure.is_some() => "failed",
        _ if lifecycle.is_draining() => "stopping",
        MembershipState::Member => "running",
        MembershipState::Waiting => "waiting",
        MembershipState::Removed(_) => "removed",
    };
    let memory = node_context.memory.stats();
    let disk = node_context.settings.data_directory.as_deref().and_then(os_usage::file_system);
    let log_bytes: u64 =
        node_context.databases().iter().map(|database| database.raft.status().log_bytes).sum();
    let started = lifecycle.started_at.duration_since(UNIX_EPOCH).map_or(0, |since| since.as_millis() as u64);
    vec![
        ("id", number(status.id)),
        ("version", env!("CARGO_PKG_VERSION").into()),
        ("startedMillis", number(started)),
        ("status", state.into()),
        (
            "problem",
            optional_string(failure.or(status.disk_full_reason).or_else(|| node_context.not_a_member())),
        ),
        ("change", optional_string(status.change)),
        ("memoryUsed", number(memory.used_bytes)),
        ("memoryLimit", number(node_context.memory.thresholds.limit)),
        ("residentMemory", number(os_usage::measure().resident_bytes)),
        ("diskFree", number(disk.map(|disk| disk.free_bytes))),
        ("diskTotal", number(disk.map(|disk| disk.total_bytes))),
        ("logBytes", number(log_bytes)),
        ("connections", number(node_context.connections.open.load(Ordering::Relaxed))),
        ("connectionsLimit", number(node_context.connections.limit.load(Ordering::Relaxed))),
    ]
}

/// Returns a row for each member of a database that this node leads.
fn replication(database: &Arc<Database>) -> Vec<Row> {
    let status = database.raft.status();
    if status.leader != Some(status.id) {
        return Vec::new();
    }
    let members = status.members.into_iter().map(|member| {
        vec![
            ("database", Value::from(&database.name)),
            ("serverId", number(member.id)),
            ("voter", member.voter.into()),
            ("lagEntries", number(member.lag_entries)),
            ("lagMillis", number(member.lag_ms)),
            ("lastContactMillis", number(member.last_contact_ms)),
        ]
    });
    members.collect()
}

fn archive(database: &Arc<Database>) -> Vec<Row> {
    let name = ("database", Value::from(&database.name));
    let row =
        |(archived, lag_ms)| vec![name, ("archivedTxId", number(archived)), ("lagMillis", number(lag_ms))];
    let history = &database.replica.history;
    history.archived().zip(database.archived.lag_ms(history)).map(row).into_iter().collect()
}

fn elections(database: &Arc<Database>) -> Vec<Row> {
    let now_ms = (now_ns() / 1_000_000) as i64;
    let elections = database.raft.elections().into_iter().map(|election| {
        let reason = election.reason.map(|reason| match reason {
            Reason::Initial => "first election",
            Reason::LeaderExited => "leader process exited",
            Reason::LeaderTimeout => "leader timed out",
            Reason::Transfer => "leadership transfer",
        });
        vec![
            ("database", Value::from(&database.name)),
            ("term", number(election.term)),
            ("atMillis", Value::Integer(now_ms - election.at.elapsed().as_millis() as i64)),
            ("leader", number(election.leader)),
            ("reason", reason.map_or(Value::Null, Value::from)),
        ]
    });
    elections.collect()
}

fn flush_times(node_context: &NodeContext) -> Vec<Row> {
    let counts = node_context.recent_sync_times();
    let bounds = BOUNDS_US.into_iter().map(Some).chain([None]);
    bounds
        .zip(counts)
        .map(|(bound, count)| vec![("upToMicros", number(bound)), ("count", number(count))])
        .collect()
}
