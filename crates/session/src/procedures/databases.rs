//! What SHOW DATABASES and SHOW ALIASES show. `python/samyama/cypher/procedures/shown.py` has the queries that call
//! these procedures.

use std::sync::Arc;

use samyama_exec::SecurityContext;
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::{DatabaseRecord, Value};
use samyama_procedures::native::{Native, Opened, rows};
use samyama_raft::replicas::{ReplicaStatus, Reports};
use samyama_raft::{GroupId, MemberStatus, RaftStatus};
use tokio::task::block_in_place;

use super::{listed, session};
use crate::node::databases::{DatabaseLookup, SYSTEM, placement};
use crate::node::{NodeContext, Row};
use crate::security::may_access;

pub const PROCEDURES: &[Native] = &[
    Native {
        signature: "samyama.databases() :: (name :: STRING, type :: STRING, access :: STRING, \
            aliases :: LIST<STRING>, address :: STRING, serverId :: INTEGER, role :: STRING, \
            writer :: BOOLEAN, requestedStatus :: STRING, currentStatus :: STRING, statusMessage :: STRING, \
            databaseId :: STRING, primaries :: INTEGER, secondaries :: INTEGER, createdMillis :: INTEGER, \
            changedMillis :: INTEGER, lag :: INTEGER)",
        description: "The databases, with a row for each member that keeps one.",
        ..Native::dbms(|_, context| {
            listed(context, |session| databases(&session.node_context, context.caller().security))
        })
    },
    Native {
        signature: "samyama.aliases() :: (name :: STRING, composite :: STRING, database :: STRING, \
            properties :: MAP)",
        description: "The aliases for databases.",
        privileges: &["show_alias"],
        ..Native::dbms(|_, context| listed(context, |session| aliases(&session.node_context)))
    },
    Native {
        signature: "db.info() :: (id :: STRING, name :: STRING, creationDate :: STRING)",
        description: "Information about the database.",
        ..Native::read(info)
    },
];

fn info(_: &[Value], context: &mut dyn ProcedureContext) -> Opened {
    let database = &session(context)?.database;
    rows(vec![vec![text(&database.uuid), text(&database.name), text("")]])
}

/// One database on one member.
struct Copy {
    server: u64,
    address: String,
    is_primary: bool,
    is_writer: bool,
    lag_entries: Option<u64>,
}

fn text(text: &str) -> Value {
    Value::from(text)
}

fn count(count: Option<u64>) -> Value {
    count.map_or(Value::Null, |count| Value::Integer(count as i64))
}

fn copies(status: RaftStatus) -> Vec<Copy> {
    let copy = |member: MemberStatus| Copy {
        server: member.id,
        is_primary: member.voter,
        is_writer: status.leader == Some(member.id),
        lag_entries: member.lag_entries,
        address: member.address.bolt,
    };
    status.members.into_iter().map(copy).collect()
}

/// Returns what the nodes say about their replicas now, or None if there are no replicas.
fn fresh_reports(node_context: &NodeContext) -> Option<Arc<Reports>> {
    let asking = node_context.replicas()?.ask_for_reports();
    // A procedure cannot wait as a task. Its thread hands its other tasks over while it waits, for a second at most.
    let runtime = tokio::runtime::Handle::try_current().ok();
    Some(
        runtime.map_or_else(|| node_context.reports(), |runtime| block_in_place(|| runtime.block_on(asking))),
    )
}

/// Returns the status of the copy on one node, and a message that explains it.
fn status_of(reports: &Reports, node: u64, group: GroupId, is_stopped: bool) -> (&'static str, Arc<str>) {
    let (status, message) = match reports.state(node, group) {
        None if !reports.0.contains_key(&node) => ("unknown", "the node does not answer"),
        Some(ReplicaStatus::Quarantined(why)) => return ("quarantined", Arc::clone(why)),
        Some(ReplicaStatus::Online | ReplicaStatus::Starting) if is_stopped => ("stopping", ""),
        _ if is_stopped => ("offline", ""),
        Some(ReplicaStatus::Online) if reports.leader(group).is_none() => {
            ("online", "the database has no leader")
        }
        Some(ReplicaStatus::Online) => ("online", ""),
        Some(ReplicaStatus::Starting | ReplicaStatus::Stopped) => {
            ("starting", "the node is opening or receiving it")
        }
        None => ("starting", "the node has no copy yet"),
    };
    (status, message.into())
}

/// Returns a row for each database that the user may use, on each of its members. Everybody may see
/// `system`.
fn databases(node_context: &NodeContext, user: &SecurityContext) -> Vec<Row> {
    let home = node_context.home();
    let view = home.published().view.clone();
    let (list, cluster, reports) = (view.databases(), home.raft.status(), fresh_reports(node_context));
    let mut rows = Vec::new();
    let mut show = |shown: Shown<'_>, uuid: &Arc<str>, group: GroupId, copies: Vec<Copy>| {
        let is_stopped = shown.record.is_some_and(|record| record.is_stopped);
        let in_memory = || (if is_stopped { "offline" } else { "online" }, "".into());
        if copies.is_empty() {
            rows.push(shown.row(uuid, None, in_memory()));
        }
        for copy in &copies {
            let status = reports.as_ref().map(|reports| status_of(reports, copy.server, group, is_stopped));
            rows.push(shown.row(uuid, Some(copy), status.unwrap_or_else(in_memory)));
        }
    };
    for (name, kind) in [(&*home.name, "standard"), (SYSTEM, "system")] {
        if kind == "standard" && !may_access(user, &home.name, &view, &home.name) {
            continue;
        }
        let aliases = list.aliases().filter(|(_, target)| ***target == *name).map(|(alias, _)| alias);
        let shown = Shown { name, kind, record: None, aliases: names(aliases) };
        show(shown, &home.uuid, GroupId::FIRST, copies(cluster.clone()));
    }
    for (name, record) in list.iter().filter(|(name, _)| may_access(user, &home.name, &view, name)) {
        let inside = format!("{name}.");
        let aliases = list.aliases().filter(|(_, target)| *target == name).map(|(alias, _)| alias);
        let constituents = list.aliases().map(|(alias, _)| alias).filter(|alias| alias.starts_with(&inside));
        let shown = Shown {
            name,
            kind: if record.is_composite { "composite" } else { "standard" },
            record: Some(record),
            aliases: if record.is_composite { names(constituents) } else { names(aliases) },
        };
        let located =
            || placement::located(record, &cluster, reports.as_deref().unwrap_or(&Reports::default()));
        let leader = reports
            .as_ref()
            .map_or(Some(cluster.id), |reports| Some(reports.leader(GroupId(record.group))?.0));
        let copies = match node_context.database(name) {
            _ if record.is_composite => Vec::new(),
            // The leader knows how far the others lag behind. Without a leader, a copy knows more than the wanted placement.
            DatabaseLookup::Open(database) if leader.is_none_or(|leader| leader == cluster.id) => {
                copies(RaftStatus { leader, ..database.raft.status() })
            }
            _ => copies(located()),
        };
        show(shown, &record.uuid, GroupId(record.group), copies);
    }
    rows
}

fn names<'a>(names: impl Iterator<Item = &'a Arc<str>>) -> Value {
    names.map(|name| Value::String(Arc::clone(name))).collect::<Vec<_>>().into()
}

/// What all rows of a database have in common.
struct Shown<'a> {
    name: &'a str,
    kind: &'static str,
    record: Option<&'a DatabaseRecord>,
    /// The aliases for the database, or those in a composite database.
    aliases: Value,
}

impl Shown<'_> {
    fn row(&self, uuid: &Arc<str>, copy: Option<&Copy>, (status, message): (&str, Arc<str>)) -> Row {
        let record = self.record;
        let is = |flag: fn(&DatabaseRecord) -> bool| record.is_some_and(flag);
        let topology = record.and_then(|record| record.topology);
        let role = copy.map(|copy| if copy.is_primary { "primary" } else { "secondary" });
        vec![
            ("name", text(self.name)),
            ("type", text(self.kind)),
            ("access", text(if is(|record| record.is_read_only) { "read-only" } else { "read-write" })),
            ("aliases", self.aliases.clone()),
            ("address", copy.map_or(Value::Null, |copy| text(&copy.address))),
            ("serverId", count(copy.map(|copy| copy.server))),
            ("role", role.map_or(Value::Null, text)),
            ("writer", copy.is_some_and(|copy| copy.is_writer).into()),
            ("requestedStatus", text(if is(|record| record.is_stopped) { "offline" } else { "online" })),
            ("currentStatus", text(status)),
            ("statusMessage", Value::String(message)),
            ("databaseId", Value::String(Arc::clone(uuid))),
            ("primaries", count(topology.map(|topology| u64::from(topology.primaries)))),
            ("secondaries", count(topology.map(|topology| u64::from(topology.secondaries)))),
            ("createdMillis", record.map_or(Value::Null, |record| Value::Integer(record.created_ms))),
            ("changedMillis", record.map_or(Value::Null, |record| Value::Integer(record.changed_ms))),
            ("lag", count(copy.and_then(|copy| copy.lag_entries))),
        ]
    }
}

/// Returns a row for each alias.
fn aliases(node_context: &NodeContext) -> Vec<Row> {
    let view = node_context.home().published().view.clone();
    let list = view.databases();
    let row = |(alias, target): (&Arc<str>, &Arc<str>)| {
        let composite = alias.split_once('.').map(|(first, _)| first);
        let composite = composite.filter(|name| list.get(name).is_some_and(|record| record.is_composite));
        vec![
            ("name", Value::String(Arc::clone(alias))),
            ("composite", composite.map_or(Value::Null, text)),
            ("database", Value::String(Arc::clone(target))),
            ("properties", Value::Map(list.properties(alias).cloned().unwrap_or_default())),
        ]
    };
    list.aliases().map(row).collect()
}
