//! Procedures that list a database's transactions and let CREATE DATABASE copy a historical graph.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use samyama_bytes::FormatError;
use samyama_exec::procedure::{ProcedureContext, ProcedureRows, RowCursor};
use samyama_exec::{ExecError, Read};
use samyama_graph::{Action, Requirement, Value, View, estimate_memory, write_snapshot};
use samyama_procedures::native::{OpenResult, rows};
use samyama_replica::catalog::SYSTEM;
use samyama_replica::engine::require_loaded;
use samyama_replica::history::Io;
use samyama_replica::history::changes::{self, CaptureMode};
use samyama_replica::history::memory::RecordReservation;
use samyama_replica::history::record::Record;

use super::number;
use crate::admit::databases;
use crate::database::Database;
use crate::failures::{as_error, from_read_error};
use crate::history::events::Names;
use crate::history::request::PointInTime;
use crate::history::time_travel::{self, history_expired, not_retained};
use crate::history::time_value;
use crate::node::databases::{DatabaseLookup, seeds};
use crate::node::procedures::SessionNative;
use crate::node::resources::SessionState;

pub(super) const BATCH_ROWS: usize = 256;

pub const PROCEDURES: &[SessionNative] = &[
    SessionNative {
        signature: "samyama.history.range() :: (earliest :: INTEGER, earliestTime :: ZONED DATETIME, latest :: INTEGER, \
            latestTime :: ZONED DATETIME)",
        description: "The transaction before the oldest retained one, and the last one that this transaction sees.",
        ..SessionNative::read(range)
    },
    SessionNative {
        signature: "samyama.history.transactions(after = 0 :: INTEGER) :: (txId :: INTEGER, commitTime :: ZONED DATETIME, \
            executingUser :: STRING, authenticatedUser :: STRING, txMetadata :: MAP, nodesCreated :: INTEGER, \
            nodesDeleted :: INTEGER, relationshipsCreated :: INTEGER, relationshipsDeleted :: INTEGER, \
            propertiesSet :: INTEGER, labelsChanged :: INTEGER, schemaChanges :: INTEGER)",
        description: "The retained transactions after the given number, oldest first. Requires the same privileges \
             as db.cdc.query.",
        ..SessionNative::read(transactions)
    },
    SessionNative {
        signature: "samyama.history.changes(txId :: INTEGER) :: (seq :: INTEGER, event :: MAP)",
        description: "The changes of a retained transaction as db.cdc.query events, even if change data capture is \
             off. Requires the same privileges.",
        ..SessionNative::read(transaction_changes)
    },
    SessionNative {
        signature: "engine.seedFrom(database :: STRING, asOf :: ANY, hosts :: LIST<INTEGER>) :: (seed :: STRING)",
        ..SessionNative::internal(seed_from)
    },
];

pub(super) fn corrupt(error: FormatError) -> ExecError {
    ExecError::internal(format!("the history cannot be read: {error}"))
}

pub(super) fn io_of(context: &dyn ProcedureContext) -> Io {
    if context.wait_limits().may_wait { Io::Allowed } else { Io::Forbidden }
}

/// The history is not filtered by privileges, and names other users, so its reader must be trusted with all of it.
pub(super) fn require_history_access(context: &dyn ProcedureContext) -> Result<(), ExecError> {
    let (security, name) = (context.caller().security, &context.declaration().name);
    let boosted = Requirement { action: Action::ExecuteBoosted, name: name.as_str().into() };
    security.require_either([&Action::ExecuteAdmin.into(), &boosted])?;
    if security.can_read_all(context.graph_for(Read::Names)) {
        return Ok(());
    }
    Err(ExecError::forbidden(format!("Permission denied: {name} requires read access to the whole graph.")))
}

/// Returns the last transaction visible to the caller. A write transaction's graph is ahead of the committed
/// one and advances, so the value is fixed at the first call. Otherwise a client resuming from
/// `db.cdc.current()` would miss changes.
pub(super) fn last_number(session: &SessionState, context: &dyn ProcedureContext) -> Result<u64, ExecError> {
    let SessionState { database, transaction, .. } = session;
    if *database.name == *SYSTEM || database.is_composite() {
        let message =
            format!("`{}` has no history that can be read. Choose a standard database.", database.name);
        return Err(ExecError::semantic_error("InvalidDatabase", message));
    }
    let seen = context.graph_for(Read::Names).transaction_number();
    let committed = database.replica.history.last().number;
    Ok(transaction.pin_history_end(seen, seen.min(committed)))
}

fn range(_: &[Value], session: &Arc<SessionState>, context: &mut dyn ProcedureContext) -> OpenResult {
    let last = last_number(session, context)?;
    let history = &session.database.replica.history;
    let (base, last_us) =
        (history.base(), history.position(last, io_of(context))?.map_or(0, |position| position.commit_us));
    rows(vec![vec![number(base.number), time_value(base.commit_us), number(last), time_value(last_us)]])
}

fn transaction_number(arguments: &[Value]) -> Result<u64, ExecError> {
    match arguments {
        [Value::Integer(number @ 0..)] => Ok(number.unsigned_abs()),
        _ => Err(ExecError::argument_error(
            "InvalidArgumentValue",
            "A transaction number must not be negative.",
        )),
    }
}

fn transactions(
    arguments: &[Value],
    session: &Arc<SessionState>,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let last = last_number(session, context)?;
    require_history_access(context)?;
    let base = session.database.replica.history.base();
    Ok(Box::new(Transactions {
        database: Arc::clone(&session.database),
        after: transaction_number(arguments)?.max(base.number),
        last,
    }))
}

struct Transactions {
    database: Arc<Database>,
    after: u64,
    last: u64,
}

impl RowCursor for Transactions {
    fn next(&mut self, context: &mut dyn ProcedureContext) -> Result<Option<ProcedureRows>, ExecError> {
        if self.after >= self.last {
            return Ok(None);
        }
        let history = &self.database.replica.history;
        let segment =
            history.segment_with(self.after + 1, io_of(context))?.ok_or_else(|| history_expired(history))?;
        let row = |record: Record<'_>| {
            let prefix = [number(record.position.number), time_value(record.position.commit_us)];
            Ok([
                &prefix[..],
                &record.origin().map_err(corrupt)?.users_and_metadata(),
                &record.counts.map(number),
            ]
            .concat())
        };
        let requested =
            segment.records().filter(|record| (self.after + 1..=self.last).contains(&record.position.number));
        let found: ProcedureRows = requested.take(BATCH_ROWS).map(row).collect::<Result<_, ExecError>>()?;
        self.after += found.len() as u64;
        Ok(Some(found))
    }
}

fn transaction_changes(
    arguments: &[Value],
    session: &Arc<SessionState>,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let (last, requested) = (last_number(session, context)?, transaction_number(arguments)?);
    require_history_access(context)?;
    let limits = context.wait_limits();
    if requested == 0 || requested > last {
        let message = format!(
            "There is no transaction {requested}: they are numbered from 1, and the last one is {last}."
        );
        return Err(ExecError::argument_error("InvalidArgumentValue", message));
    }
    if !limits.may_wait {
        return Err(ExecError::budget_exceeded());
    }
    let history = &session.database.replica.history;
    let segment = history
        .segment_with(requested, Io::Allowed)?
        .ok_or_else(|| history_expired(history))?
        .after(requested - 1);
    let too_large = || {
        not_retained(format!("Transaction {requested} was too large for the history to retain its changes."))
    };
    let record = segment.records().next().ok_or_else(too_large)?;
    let bytes = match (record.changes, record.undo_log) {
        (Some(changes), _) if record.mode == CaptureMode::Full => segment.share(changes),
        (_, Some(undo_log)) => {
            let current = session.database.published().view.clone();
            require_loaded(&current)?;
            let target = requested.min(current.transaction_number());
            let after = time_travel::graph_at(session, target, &current, &limits)?;
            // The index of the undo log takes 24 bytes for an effect of at least 2, and the result is copied once.
            context.ensure_memory(12 * undo_log.len())?;
            let (memory, mut reservation) =
                (history.record_memory().unwrap_or_default(), RecordReservation::default());
            let bytes_max = session.node_context.settings.query_memory_bytes_max / 4;
            let mut admit = |bytes| bytes <= bytes_max && memory.admit(bytes, &mut reservation);
            changes::encode(&after.view, undo_log, CaptureMode::Full, &mut admit)
                .ok_or_else(too_large)?
                .into()
        }
        _ => return Err(too_large()),
    };
    Ok(Box::new(Changes { bytes, offset: 0, seq: 0 }))
}

struct Changes {
    bytes: Bytes,
    offset: usize,
    seq: u64,
}

impl RowCursor for Changes {
    fn next(&mut self, context: &mut dyn ProcedureContext) -> Result<Option<ProcedureRows>, ExecError> {
        let mut rest = &self.bytes[self.offset..];
        if rest.is_empty() {
            return Ok(None);
        }
        let names =
            Names { graph: context.graph_for(Read::Names), uuid: &context.caller().resources.database_uuid };
        let row = vec![number(self.seq), names.event(&changes::take(&mut rest).map_err(corrupt)?).into()];
        (self.offset, self.seq) = (self.bytes.len() - rest.len(), self.seq + 1);
        Ok(Some(vec![row]))
    }
}

/// Registers a copy of a database as a seed, and returns its id. Only Python calls this, so the thread may
/// wait.
fn seed_from(
    arguments: &[Value],
    session: &Arc<SessionState>,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let SessionState { node_context, transaction, memory, .. } = &**session;
    let [Value::String(name), as_of, Value::List(hosts)] = arguments else {
        return Err(ExecError::internal("a copy has no source"));
    };
    if let DatabaseLookup::Remote(_) = node_context.database(name) {
        let message = format!(
            "Node {} leads `system` but does not host `{name}`, so it cannot copy it. Transfer the \
             leadership of `system` to a member that does, or use `samyama restore`.",
            node_context.settings.node
        );
        return Err(ExecError::argument_error("InvalidArgumentValue", message));
    }
    let database = databases::find(node_context, name).map_err(as_error)?;
    node_context.block_on(database.read_index())?.map_err(|error| as_error(from_read_error(&error)))?;
    let published = database.published();
    require_loaded(&published.view)?;
    if published.is_closed {
        return Err(as_error(databases::closed(name)));
    }
    let point_in_time = match as_of {
        Value::Null => PointInTime::Transaction(published.view.transaction_number()),
        value => PointInTime::from_value(value).ok_or_else(|| {
            ExecError::argument_error("InvalidArgumentValue", PointInTime::rejection("asOf"))
        })?,
    };
    let (transaction, memory) = (transaction.clone(), memory.clone());
    let source =
        SessionState { node_context: Arc::clone(node_context), database, transaction, memory, client: None };
    let requested = time_travel::resolve_transaction(&source, point_in_time, &published.view, Io::Allowed)?;
    let graph = time_travel::graph_at(&source, requested, &published.view, &context.wait_limits())?;
    let reports =
        node_context.replicas().map(|all| node_context.block_on(all.fetch_reports())).transpose()?;
    let spare =
        reports.iter().flat_map(|reports| &reports.0).map(|(id, report)| (report.seeds.bytes_max, *id));
    let smallest = spare
        .filter(|(_, id)| {
            hosts.iter().any(|host| matches!(host, Value::Integer(host) if host.unsigned_abs() == *id))
        })
        .min();
    // A copy through a snapshot shares no caches with its source, and takes as much memory here as elsewhere.
    let seed = smallest
        .map_or(Ok(()), |(spare_bytes, node)| check_memory(&graph.view, node, spare_bytes))
        .and_then(|()| with_snapshot(&graph.view, |input| seeds::read(input, &node_context.memory)))
        .map_err(|error| ExecError::memory_limit(format!("`{name}` cannot be copied: {error}.")))?;
    rows(vec![vec![node_context.seeds.insert(seed).into()]])
}

fn check_memory(view: &View, node: u64, spare_bytes: u64) -> io::Result<()> {
    let needed_bytes = with_snapshot(view, |mut input| estimate_memory(&mut input))?;
    if needed_bytes <= spare_bytes {
        return Ok(());
    }
    let [needed, spare] = [needed_bytes, spare_bytes].map(|bytes| bytes / 1_000_000);
    Err(io::Error::other(format!(
        "it needs about {needed} MB of memory, but node {node} can spare {spare} MB (limits.memory_bytes_max)"
    )))
}

/// Streams a snapshot of a graph to `read`.
fn with_snapshot<T>(view: &View, read: impl FnOnce(io::PipeReader) -> io::Result<T>) -> io::Result<T> {
    let (reader, mut writer) = io::pipe()?;
    std::thread::scope(|scope| {
        std::thread::Builder::new()
            .name("samyama-copy".into())
            .spawn_scoped(scope, move || write_snapshot(view, &mut writer))?;
        samyama_base::allocator::untracked(|| read(reader))
    })
}
