//! Procedures about the connections and transactions of this node.

use std::collections::HashSet;
use std::sync::Arc;

use samyama_exec::ExecError;
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::{Action, Value};
use samyama_procedures::native::{OpenResult, rows};

use super::privileges::CallerPrivileges;
use super::to_cursor;
use crate::failures::as_error;
use crate::limits::TRANSACTION_IDS_MAX;
use crate::node::Row;
use crate::node::procedures::SessionNative;
use crate::node::resources::SessionState;

pub const PROCEDURES: &[SessionNative] = &[
    SessionNative {
        signature: "samyama.connections() :: (connectionId :: STRING, connectMillis :: INTEGER, connector :: STRING, \
            username :: STRING, userAgent :: STRING, clientAddress :: STRING)",
        description: "The user's connections to this node, and those of the users for whom the user has TRANSACTION \
            MANAGEMENT on all databases.",
        ..SessionNative::dbms(connections)
    },
    SessionNative {
        signature: "show.transactions(names :: LIST<ANY>, kinds :: LIST<STRING>) :: (database :: STRING, \
                    transactionId :: STRING, currentQueryId :: STRING, connectionId :: STRING, clientAddress :: STRING, \
                    username :: STRING, currentQuery :: STRING, startTime :: STRING, status :: STRING, \
                    elapsedTime :: DURATION, metaData :: MAP, outerTransactionId :: STRING, parameters :: MAP)",
        ..SessionNative::internal(transactions)
    },
    SessionNative {
        signature: "show.terminate(names :: LIST<ANY>, kinds :: LIST<STRING>) :: (transactionId :: STRING, \
                    username :: STRING, message :: STRING)",
        ..SessionNative::internal(terminate)
    },
    SessionNative {
        signature: "tx.getMetaData() :: (metadata :: MAP)",
        description: "The metadata that the client attached to this transaction.",
        ..SessionNative::dbms(|_, session, _| rows(vec![vec![Value::Map(session.transaction.metadata())]]))
    },
    SessionNative {
        signature: "tx.setMetaData(data :: MAP)",
        description: "Add to the metadata of this transaction; SHOW TRANSACTIONS displays it.",
        ..SessionNative::dbms(set_metadata)
    },
];

fn text<'a>(row: &'a Row, column: &str) -> Option<&'a str> {
    row.iter().find_map(|(name, value)| match value {
        Value::String(text) if *name == column => Some(&**text),
        _ => None,
    })
}

/// Keeps the caller's own transactions or connections, and those for whose database and user the caller has the privilege.
fn filter_permitted(
    session: &SessionState,
    context: &dyn ProcedureContext,
    action: Action,
    mut found: Vec<Row>,
) -> Result<Vec<Row>, ExecError> {
    let mut privileges = CallerPrivileges::new(session, context)?;
    found.retain(|row| {
        let user = text(row, "username").unwrap_or_default();
        privileges.is_user(user) || privileges.allows(action, text(row, "database"), user)
    });
    Ok(found)
}

fn connections(_: &[Value], session: &Arc<SessionState>, context: &mut dyn ProcedureContext) -> OpenResult {
    let registry = &session.node_context.registry;
    let found = filter_permitted(session, context, Action::ShowConnection, registry.connections())?;
    to_cursor(context, found)
}

fn check_id_count(ids: &[Value]) -> Result<(), ExecError> {
    if ids.len() > TRANSACTION_IDS_MAX {
        let message =
            format!("A command takes at most {TRANSACTION_IDS_MAX} transaction ids. Split the list.");
        return Err(ExecError::argument_error("InvalidArgumentValue", message));
    }
    Ok(())
}

fn transactions(
    arguments: &[Value],
    session: &Arc<SessionState>,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let [Value::List(ids), _] = arguments else { return rows(Vec::new()) };
    check_id_count(ids)?;
    let registry = &session.node_context.registry;
    let found = filter_permitted(session, context, Action::ShowTransaction, registry.transactions(ids))?;
    to_cursor(context, found)
}

fn terminate(
    arguments: &[Value],
    session: &Arc<SessionState>,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let [Value::List(ids), _] = arguments else { return rows(Vec::new()) };
    check_id_count(ids)?;
    let registry = &session.node_context.registry;
    let found = filter_permitted(session, context, Action::TerminateTransaction, registry.transactions(ids))?;
    let permitted_ids: HashSet<_> = found.iter().filter_map(|row| text(row, "transactionId")).collect();
    to_cursor(context, registry.terminate(ids, |id| permitted_ids.contains(id)))
}

fn has_entity(value: &Value) -> bool {
    match value {
        Value::List(items) => items.iter().any(has_entity),
        Value::Map(map) => map.iter().any(|(_, item)| has_entity(item)),
        other => matches!(
            other,
            Value::Node(_) | Value::Relationship(_) | Value::Path(_) | Value::VirtualRelationship(_)
        ),
    }
}

fn set_metadata(
    arguments: &[Value],
    session: &Arc<SessionState>,
    context: &mut dyn ProcedureContext,
) -> OpenResult {
    let [Value::Map(entries)] = arguments else {
        return Err(ExecError::type_error("InvalidArgumentValue", "tx.setMetaData takes a Map"));
    };
    if has_entity(&arguments[0]) {
        // Another session would look the id up in its own database.
        return Err(ExecError::type_error(
            "InvalidArgumentValue",
            "Metadata cannot contain nodes, relationships or paths. Use elementId().",
        ));
    }
    session.transaction.add_metadata(entries).map_err(as_error)?;
    context.add_metadata(entries);
    rows(Vec::new())
}
