//! Procedures that read node state: sessions, databases, histories, users and status.
//!
//! They are native so that they respond even when all long-statement threads are busy.

mod feed;
mod history;
mod node;
mod privileges;
mod seeds;
mod sessions;
mod system;

use std::sync::Arc;

use samyama_exec::ExecError;
use samyama_exec::procedure::ProcedureContext;
use samyama_graph::Value;
use samyama_procedures::LIBRARY;
use samyama_procedures::native::{OpenResult, rows};

use crate::node::Row;
use crate::node::procedures::{SessionProcedure, Sessionless};
use crate::node::resources::SessionState;

/// The Neo4j version that this server reports. Tools use it to choose their Cypher syntax.
pub const NEO4J_VERSION: &str = "5.26.0";

/// Returns all procedures that are written in Rust.
pub fn native() -> Vec<Arc<dyn SessionProcedure>> {
    let builtin = [
        system::PROCEDURES,
        node::PROCEDURES,
        sessions::PROCEDURES,
        history::PROCEDURES,
        feed::PROCEDURES,
        seeds::PROCEDURES,
    ];
    let builtin = builtin
        .into_iter()
        .flatten()
        .map(|native| Arc::new(native.to_procedure()) as Arc<dyn SessionProcedure>);
    let library = LIBRARY.iter().copied().flatten();
    builtin.chain(library.map(|native| Arc::new(Sessionless(native.to_procedure())) as _)).collect()
}

/// Returns whether the caller may terminate the transactions of a user on this database.
///
/// # Errors
/// The caller has been dropped or suspended.
pub fn may_terminate(
    session: &SessionState,
    context: &dyn ProcedureContext,
    user: &str,
) -> Result<bool, ExecError> {
    let database = &session.database.name;
    Ok(privileges::CallerPrivileges::new(session, context)?.allows(
        samyama_graph::Action::TerminateTransaction,
        Some(database),
        user,
    ))
}

/// Returns the rows with their values in the order of the declared columns.
fn to_cursor(context: &dyn ProcedureContext, list: Vec<Row>) -> OpenResult {
    let ordered = |row: Row| -> Result<Vec<Value>, ExecError> {
        let value = |column: &str| match row.iter().find(|(name, _)| *name == column) {
            Some((_, value)) => Ok(value.clone()),
            None => Err(ExecError::internal(format!("a row lacks the declared column `{column}`"))),
        };
        context.declaration().columns.iter().map(|column| value(&column.name)).collect()
    };
    rows(list.into_iter().map(ordered).collect::<Result<_, _>>()?)
}

fn number(number: impl Into<Option<u64>>) -> Value {
    number.into().map_or(Value::Null, |number| Value::Integer(number.min(i64::MAX as u64) as i64))
}
