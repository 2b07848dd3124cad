//! Procedures that list a database's transactions.

use std::sync::Arc;

use bytes::Bytes;
use samyama_bytes::FormatError;
use samyama_exec::procedure::{ProcedureContext, ProcedureRows, RowCursor};
use samyama_exec::{ExecError, Read};
use samyama_graph::{Action, Requirement, Value};
use samyama_procedures::native::{OpenResult, rows};
use samyama_replica::catalog::SYSTEM;
use samyama_replica::engine::require_loaded;
use samyama_replica::history::Io;
use samyama_replica::history::changes::{self, CaptureMode};
use samyama_replica::history::memory::RecordMemory;
use samyama_replica::history::record::Record;

use super::number;
use crate::database::Database;
use crate::history::events::Names;
use crate::history::time_travel::{self, history_expired, not_retained};
use crate::history::time_value;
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
            let memory = history.record_memory().unwrap_or_default();
            let mut reservation = memory.reservation();
            let bytes_max = session.node_context.settings.query_memory_bytes_max / 4;
            let mut admit = |bytes| bytes <= bytes_max && RecordMemory::admit(bytes, &mut reservation);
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
