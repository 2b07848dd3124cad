//! Runs calls of a procedure on the leader of its database, wherever their statement runs (decision 0810).
//!
//! The graph catalog of `gds.*` is in the memory of the leader. A transaction that begins with such a call
//! runs there (`run/proxy.rs`). In any other, a follower relays each call as a separate read for the same user, like
//! a composite query on a remote constituent.

use std::any::Any;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use samyama_api::TransactionOptions;
use samyama_base::clock::now_ns;
use samyama_exec::expression::value_bytes;
use samyama_exec::procedure::{Declaration, ProcedureContext, ProcedureRows, RowCursor, copy_of_node};
use samyama_exec::{ExecError, GraphRows, Read, RunPosition};
use samyama_graph::{Copied, Map, Value};
use samyama_raft::{Leadership, MemberId};
use samyama_replica::writer::ProposalLog;
use tokio::runtime::Handle;

use super::location::{Remote, SubtxLocation};
use super::lossless_connection_info;
use super::subtransaction::{Subtx, SubtxQuery};
use crate::admit::options::remaining_ms;
use crate::failures::{as_error, no_leader};
use crate::history::request::{AS_OF_KEY, CHANGES_AFTER_KEY, WAIT_KEY};
use crate::node::procedures::SessionProcedure;
use crate::node::resources::{SessionClient, SessionState};

const LEADER_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// See [`RunPosition::process`].
static PROCESS: LazyLock<u64> = LazyLock::new(|| now_ns() as u64);

/// A procedure that runs on the leader. Node arguments are replaced with their ids.
pub struct LeaderProcedure(pub Arc<dyn SessionProcedure>);

impl SessionProcedure for LeaderProcedure {
    fn declaration(&self) -> &Declaration {
        self.0.declaration()
    }

    fn open(
        &self,
        arguments: &[Value],
        session: &Arc<SessionState>,
        context: &mut dyn ProcedureContext,
    ) -> Result<Box<dyn RowCursor>, ExecError> {
        if !context.wait_limits().may_wait {
            return Err(ExecError::budget_exceeded());
        }
        let with_ids =
            |argument: &Value| Ok(nodes_as_ids(argument, context)?.unwrap_or_else(|| argument.clone()));
        let arguments = arguments.iter().map(with_ids).collect::<Result<Vec<_>, ExecError>>()?;
        match find_leader(session, context)? {
            LeaderLocation::Local(_) => self.0.open(&arguments, session, context),
            LeaderLocation::Remote(leader) => relay(leader, arguments, session, context),
        }
    }
}

/// Returns None if the value contains no nodes. Nodes from other databases are left as is, because their ids
/// are meaningless here.
fn nodes_as_ids(value: &Value, context: &mut dyn ProcedureContext) -> Result<Option<Value>, ExecError> {
    context.step()?;
    let mut convert_all =
        |items: &mut dyn Iterator<Item = &Value>| -> Result<Vec<(usize, Value)>, ExecError> {
            let converted = items
                .enumerate()
                .map(|(index, item)| Ok(nodes_as_ids(item, context)?.map(|new| (index, new))));
            converted.filter_map(Result::transpose).collect()
        };
    Ok(match value {
        Value::Node(id) => Some(Value::Integer(id.0.cast_signed())),
        Value::List(items) => {
            Some(convert_all(&mut items.iter())?).filter(|changes| !changes.is_empty()).map(|changes| {
                let mut items = items.to_vec();
                changes.into_iter().for_each(|(index, new)| items[index] = new);
                items.into()
            })
        }
        Value::Map(map) => {
            let changes = convert_all(&mut map.iter().map(|(_, item)| item))?;
            (!changes.is_empty()).then(|| {
                let mut entries: Vec<_> =
                    map.iter().map(|(key, item)| (Arc::clone(key), item.clone())).collect();
                changes.into_iter().for_each(|(index, new)| entries[index].1 = new);
                Map::from_pairs(entries).into()
            })
        }
        Value::Copied(copy) => match &**copy {
            Copied::Node(node) if node.graph == context.caller().resources.database_uuid => {
                Some(Value::Integer(node.id))
            }
            _ => None,
        },
        _ => None,
    })
}

enum LeaderLocation {
    Local(Leadership),
    Remote(MemberId),
}

/// Waits for an election, up to the read timeout.
fn find_leader(session: &SessionState, context: &dyn ProcedureContext) -> Result<LeaderLocation, ExecError> {
    let SessionState { database, node_context, .. } = session;
    let until = Instant::now() + node_context.settings.read_timeout;
    while Instant::now() < until {
        let ready = database.raft.ready().borrow().map(|(leadership, _)| leadership);
        match (database.raft.current_leader(), ready) {
            (Some(leader), _) if leader != node_context.settings.node => {
                return Ok(LeaderLocation::Remote(leader));
            }
            (Some(_), Some(leadership)) => return Ok(LeaderLocation::Local(leadership)),
            _ => context.wait_limits().wait(LEADER_POLL_INTERVAL)?,
        }
    }
    Err(as_error(no_leader()))
}

/// Returns whether this node leads the database of a call.
///
/// # Errors
/// There is no leader.
pub fn is_on_leader(session: &SessionState, context: &dyn ProcedureContext) -> Result<bool, ExecError> {
    Ok(matches!(find_leader(session, context)?, LeaderLocation::Local(_)))
}

/// Returns the database's lazily created leader state, which lives as long as the current leadership.
///
/// # Errors
/// This node is no longer the leader.
pub fn leader_state(
    session: &SessionState,
    context: &dyn ProcedureContext,
    new: impl FnOnce() -> Arc<dyn Any + Send + Sync>,
) -> Result<Arc<dyn Any + Send + Sync>, ExecError> {
    let LeaderLocation::Local(leadership) = find_leader(session, context)? else {
        return Err(as_error(no_leader()));
    };
    let database = &session.database;
    let mut slot = database.leader_state.lock();
    if let Some(state) =
        slot.as_ref().filter(|(owner, _)| *owner == leadership).and_then(|(_, state)| state.upgrade())
    {
        return Ok(state);
    }
    let (state, mut ready, replica) = (new(), database.raft.ready(), Arc::clone(&database.replica));
    *slot = Some((leadership, Arc::downgrade(&state)));
    let (owned, evicted) = (Arc::clone(&state), Arc::clone(&database.leader_state_evicted).notified_owned());
    Handle::current().spawn(async move {
        tokio::select! {
            _ = ready.wait_for(|now| now.is_none_or(|(now, _)| now != leadership)) => {}
            () = replica.closed() => {}
            () = evicted => {}
        }
        // Freeing it is slow and may need the GIL.
        tokio::task::spawn_blocking(move || drop(owned));
    });
    Ok(state)
}

/// Waits until everything that a statement sees is committed. A write transaction also sees commits in flight.
///
/// # Errors
/// The transaction has changes of its own, or those commits do not complete.
pub fn await_committed(session: &SessionState, context: &dyn ProcedureContext) -> Result<(), ExecError> {
    if context.has_changes() || session.transaction.has_written() {
        let reason =
            "a projection holds only committed data, and this transaction has changes. Commit them first";
        return Err(ExecError::call_failed("procedure", &context.declaration().name, reason));
    }
    let (seen, started) = (context.graph_for(Read::Names).transaction_number(), Instant::now());
    while session.database.published().view.transaction_number() < seen {
        if started.elapsed() >= session.node_context.settings.read_timeout {
            return Err(as_error(no_leader()));
        }
        context.wait_limits().wait(LEADER_POLL_INTERVAL)?;
    }
    Ok(())
}

fn relay(
    leader: MemberId,
    arguments: Vec<Value>,
    session: &SessionState,
    context: &dyn ProcedureContext,
) -> Result<Box<dyn RowCursor>, ExecError> {
    let declaration = context.declaration();
    // The forwarding member finds the leader itself, which prevents forwarding loops.
    let client =
        session.client.as_ref().filter(|client| client.info.forwarded_by.is_none() && !declaration.commits);
    let (Some(client), Some(memory)) = (client, &session.memory) else { return Err(as_error(no_leader())) };
    // The leader would close the connection, which looks like a retryable failure.
    if declaration.projects_graph
        && arguments.iter().map(value_bytes).sum::<usize>() > session.node_context.settings.message_bytes_max
    {
        let reason = "the rows are too large to send to the leader (limits.message_bytes_max). Make this the \
                      first statement of its transaction, which then runs on the leader";
        return Err(ExecError::call_failed("procedure", &declaration.name, reason));
    }
    let lossless = SessionClient { info: lossless_connection_info(&client.info), ..client.clone() };
    let remote = Remote::on_leader(&session.database, leader, lossless, Arc::clone(memory));
    let options = TransactionOptions {
        read_only: true,
        metadata: call_metadata(session, &arguments, context),
        impersonated_user: context
            .caller()
            .security
            .user
            .clone()
            .filter(|user| **user != *client.principal.name()),
        // 0 means no limit.
        timeout_ms: Some(context.wait_limits().until.map_or(0, remaining_ms)),
        ..TransactionOptions::default()
    };
    let position = RunPosition { process: *PROCESS, ..context.caller().waits.run.begin_call() };
    let named = declaration.arguments.iter().map(|argument| Arc::clone(&argument.name)).zip(arguments);
    let parameters = Map::from_pairs(named.chain([(RunPosition::PARAMETER.into(), position.to_value())]));
    let text = call_statement(declaration, context).into();
    let mut subtx =
        Subtx::open(memory, SubtxLocation::Remote(Box::new(remote)), options, None, Arc::default());
    let rows =
        subtx.submit(SubtxQuery { text, parameters: Arc::new(parameters), writes: false, reserved: None });
    Ok(Box::new(RelayedRows { rows, subtx: Some(subtx) }))
}

/// Returns the transaction metadata. A projection is pinned to the statement's snapshot, because the
/// statement could not resolve nodes that the leader created later. This requires history.
fn call_metadata(session: &SessionState, arguments: &[Value], context: &dyn ProcedureContext) -> Arc<Map> {
    let metadata = session.transaction.metadata();
    // A map instead of a projection name defines an anonymous projection.
    let projects = context.declaration().projects_graph || matches!(arguments.first(), Some(Value::Map(_)));
    if !projects {
        return metadata;
    }
    let seen = context.graph_for(Read::Names).transaction_number();
    let history = &session.database.replica.history;
    if !history.is_enabled() {
        return metadata;
    }
    // On a member that has just lost the leadership, a write can see transactions that will never be committed.
    let point_in_time = Value::Integer(seen.min(history.last().number).cast_signed());
    let others =
        metadata.iter().filter(|(key, _)| ![AS_OF_KEY, CHANGES_AFTER_KEY, WAIT_KEY].contains(&&***key));
    let others = others.map(|(key, value)| (Arc::clone(key), value.clone()));
    Arc::new(Map::from_pairs(others.chain([(Arc::from(AS_OF_KEY), point_in_time)])))
}

/// Returns the statement that calls a procedure with parameters. It has null for the columns that the caller does not use.
fn call_statement(declaration: &Declaration, context: &dyn ProcedureContext) -> String {
    let arguments: Vec<_> =
        declaration.arguments.iter().map(|argument| format!("$`{}`", argument.name)).collect();
    let (mut yielded, mut returned) = (Vec::new(), Vec::new());
    for (index, column) in declaration.columns.iter().enumerate() {
        let is_used = index == 0 || context.is_yielded(&column.name);
        yielded.extend(is_used.then(|| format!("`{}` AS c{index}", column.name)));
        returned.push(if is_used { format!("c{index}") } else { format!("null AS c{index}") });
    }
    format!(
        "CALL {}({}) YIELD {} RETURN {}",
        declaration.name,
        arguments.join(", "),
        yielded.join(", "),
        returned.join(", ")
    )
}

/// Dropping the subtransaction cancels the call on the leader.
struct RelayedRows {
    rows: Box<dyn GraphRows>,
    subtx: Option<Subtx>,
}

impl RowCursor for RelayedRows {
    fn next(&mut self, context: &mut dyn ProcedureContext) -> Result<Option<ProcedureRows>, ExecError> {
        let mut rows = self.rows.next(&context.wait_limits())?;
        for value in rows.iter_mut().flatten().flatten() {
            if let Value::Copied(copy) = value
                && let Copied::Path(parts) = &**copy
            {
                *value = with_local_nodes(parts, context)?;
            }
        }
        if let Some(subtx) = self.subtx.take_if(|_| rows.is_none()) {
            // This only returns the connection to the pool.
            Handle::current().spawn(async move { subtx.commit().await });
        }
        Ok(rows)
    }
}

/// The leader copied the path's nodes from its current graph, but the statement must see them as of its own
/// snapshot.
fn with_local_nodes(parts: &[Arc<Copied>], context: &mut dyn ProcedureContext) -> Result<Value, ExecError> {
    let to_local = |part: &Arc<Copied>| {
        context.step()?;
        context.ensure_memory(0)?;
        Ok(match &**part {
            Copied::Node(node) => Arc::new(copy_of_node(node.id, context)),
            _ => Arc::clone(part),
        })
    };
    Ok(Copied::Path(parts.iter().map(to_local).collect::<Result<_, ExecError>>()?).into())
}
