//! Neo4j's change feed: `db.cdc.earliest`, `db.cdc.current` and `db.cdc.query`.

use std::sync::Arc;

use samyama_api::{codes, gql};
use samyama_exec::procedure::{ProcedureContext, ProcedureRows, RowCursor};
use samyama_exec::{ExecError, Read};
use samyama_graph::{Map, Value};
use samyama_procedures::native::{OpenResult, rows};
use samyama_replica::history::History;
use samyama_replica::history::changes::{self, CaptureMode};
use samyama_replica::history::record::Record;
use samyama_replica::history::segment::HistorySegment;

use super::history::{BATCH_ROWS, corrupt, io_of, last_number, require_history_access};
use super::number;
use crate::admit::options::read_level;
use crate::database::Database;
use crate::history::cursor::{Cursor, Source, invalid_identifier};
use crate::history::events::{self, Names};
use crate::history::selectors::Selectors;
use crate::node::procedures::SessionNative;
use crate::node::resources::SessionState;

pub const PROCEDURES: &[SessionNative] = &[
    SessionNative {
        signature: "db.cdc.earliest() :: (id :: STRING)",
        description: "The change identifier before the oldest retained change.",
        ..SessionNative::read(earliest)
    },
    SessionNative {
        signature: "db.cdc.current() :: (id :: STRING)",
        description: "The change identifier after the last transaction. In a read transaction it matches the \
             transaction's snapshot.",
        ..SessionNative::read(current)
    },
    SessionNative {
        signature: "db.cdc.query(from = '' :: STRING, selectors = [] :: LIST<MAP>) :: (id :: STRING, txId :: INTEGER, \
            seq :: INTEGER, metadata :: MAP, event :: MAP)",
        description: "The changes after an identifier. The user must be allowed to read the whole graph, and needs EXECUTE ADMIN \
            PROCEDURES or EXECUTE BOOSTED PROCEDURE.",
        ..SessionNative::read(query)
    },
];

fn source(session: &SessionState) -> Result<Source, ExecError> {
    let SessionState { node_context, database, .. } = session;
    if database.replica.write_options().capture_mode == CaptureMode::Off {
        let message = format!(
            "Change data capture is off. Run ALTER DATABASE `{}` SET OPTION txLogEnrichment 'FULL' in a standard database.",
            database.name
        );
        return Err(ExecError::database_error(codes::CDC_DISABLED, gql::CDC_DISABLED, message));
    }
    Ok(Source::new(node_context, database))
}

fn scan_failure(history: &History) -> ExecError {
    let message = format!(
        "The changes up to transaction {} are not retained: they are too old \
         (history.retention_ms, history.bytes_max), or the feed was off. Take a \
         new initial snapshot, or continue from db.cdc.earliest() without them.",
        history.feed_base()
    );
    ExecError::database_error(codes::CDC_SCAN_FAILURE, gql::CDC_SCAN_FAILED, message)
}

fn earliest(_: &[Value], session: &Arc<SessionState>, context: &mut dyn ProcedureContext) -> OpenResult {
    let source = source(session)?;
    let history = &session.database.replica.history;
    // Retention may have passed that position meanwhile.
    let position = history.position(history.feed_base(), io_of(context))?.unwrap_or_else(|| history.base());
    rows(vec![vec![Cursor::after(source, position).to_value()]])
}

fn current(_: &[Value], session: &Arc<SessionState>, context: &mut dyn ProcedureContext) -> OpenResult {
    let (source, last) = (source(session)?, last_number(session, context)?);
    let history = &session.database.replica.history;
    let position = history.position(last, io_of(context))?.ok_or_else(|| scan_failure(history))?;
    rows(vec![vec![Cursor::after(source, position).to_value()]])
}

fn query(arguments: &[Value], session: &Arc<SessionState>, context: &mut dyn ProcedureContext) -> OpenResult {
    require_history_access(context)?;
    let (source, last) = (source(session)?, last_number(session, context)?);
    let [Value::String(from), Value::List(selectors)] = arguments else {
        return Err(ExecError::argument_error(
            "InvalidArgumentValue",
            "No argument of db.cdc.query may be null.",
        ));
    };
    let selectors = Selectors::parse(selectors)?;
    if from.is_empty() {
        return rows(Vec::new());
    }
    let (from, database) = (Cursor::parse(from)?, &session.database);
    let history = &database.replica.history;
    if from.source != source {
        return Err(invalid_identifier("belongs to another database, or to this one before it was restored"));
    }
    if from.next_number() <= history.feed_base() {
        return Err(scan_failure(history));
    }
    let is_lost = match history.position(from.number, io_of(context))? {
        Some(position) => !from.matches(position),
        // A linearizable read sees every transaction that a cursor can name. At a weaker level, this member may lag.
        None => from.number > context.graph_for(Read::Names).transaction_number() && is_linearizable(session),
    };
    if is_lost {
        return Err(invalid_identifier("refers to a transaction that this database does not have"));
    }
    let servers = session
        .node_context
        .status_of(database)
        .members
        .into_iter()
        .map(|member| (member.id, member.address.bolt.into()));
    let (servers, seen) = (servers.collect(), if from.next_number() == from.number { from.seen } else { 0 });
    Ok(Box::new(Feed {
        database: Arc::clone(database),
        source,
        selectors,
        servers,
        next: from.next_number(),
        last,
        segment: None,
        offset: 0,
        seq: 0,
        seen,
    }))
}

fn is_linearizable(session: &SessionState) -> bool {
    read_level(&session.transaction.metadata(), session.node_context.settings.level)
        .is_ok_and(|level| !level.allows_stale_data())
}

/// The rows of one call. Retains one history segment, and fails if the next one has been evicted.
struct Feed {
    database: Arc<Database>,
    source: Source,
    selectors: Selectors,
    /// The Bolt address of each member.
    servers: Vec<(u64, Value)>,
    /// The transaction that is being read, and the last one to be read.
    next: u64,
    last: u64,
    /// Starts at transaction `next`.
    segment: Option<HistorySegment>,
    /// The byte offset and sequence number of that transaction's next change.
    offset: usize,
    seq: u32,
    /// The number of that transaction's changes consumed before this call.
    seen: u32,
}

impl RowCursor for Feed {
    fn next(&mut self, context: &mut dyn ProcedureContext) -> Result<Option<ProcedureRows>, ExecError> {
        let mut found = Vec::new();
        while self.next <= self.last && found.is_empty() {
            let segment = match self.segment.take().filter(|segment| segment.last.number >= self.next) {
                Some(segment) => segment,
                None => {
                    let history = &self.database.replica.history;
                    history.segment_with(self.next, io_of(context))?.ok_or_else(|| scan_failure(history))?
                }
            };
            let segment = segment.after(self.next - 1);
            for record in segment.records() {
                if self.next > self.last || !self.read(&record, &mut found, context)? {
                    break;
                }
                (self.next, self.offset, self.seq, self.seen) = (self.next + 1, 0, 0, 0);
                context.step()?;
            }
            self.segment = Some(segment);
        }
        Ok((!found.is_empty()).then_some(found))
    }
}

impl Feed {
    /// Adds rows of one transaction. Returns false if the batch is full before its end.
    fn read(
        &mut self,
        record: &Record<'_>,
        found: &mut ProcedureRows,
        context: &mut dyn ProcedureContext,
    ) -> Result<bool, ExecError> {
        let database = Arc::clone(&self.database);
        let all = record.changes.ok_or_else(|| scan_failure(&database.replica.history))?;
        let origin = record.origin().map_err(corrupt)?;
        let server =
            self.servers.iter().find(|(id, _)| *id == origin.connection.node && origin.connection.is_bolt);
        let metadata: Arc<Map> = events::metadata(
            record,
            &origin,
            &database,
            server.map(|entry| entry.1.clone()).unwrap_or_default(),
        )
        .into();
        let (end, mut rest) = (Cursor::after(self.source, record.position), &all[self.offset..]);
        while !rest.is_empty() && found.len() < BATCH_ROWS {
            let (mut change, seq) = (rest, self.seq);
            changes::skip(&mut rest).map_err(corrupt)?;
            (self.offset, self.seq) = (all.len() - rest.len(), seq + 1);
            if seq < self.seen {
                context.step()?;
                continue;
            }
            (0..=self.selectors.len()).try_for_each(|_| context.step())?;
            let change = changes::take(&mut change).map_err(corrupt)?;
            let event = Names { graph: context.graph_for(Read::Names), uuid: &database.uuid }.event(&change);
            if self.selectors.matches(&event, &metadata) {
                // The identifier of the last change stays valid when its transaction leaves the history.
                let id = if rest.is_empty() { end } else { end.within(self.seq) };
                let metadata = Value::Map(Arc::clone(&metadata));
                found.push(vec![
                    id.to_value(),
                    number(self.next),
                    number(u64::from(seq)),
                    metadata,
                    event.into(),
                ]);
                context.ensure_memory(0)?;
            }
        }
        Ok(rest.is_empty())
    }
}
