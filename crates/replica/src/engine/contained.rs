//! What a client is told after a panic was contained.
//!
//! A panic of a statement is contained where the statement runs (`mod.rs`), a panic of the writer in the
//! writer (`writer/panicked.rs`), and any other panic of a session in `crates/session/src/run/contained.rs`.

use samyama_base::panics::PanicId;
use samyama_exec::{ErrorKind, ExecError};

pub const UNKNOWN_ERROR: &str = "Neo.DatabaseError.General.UnknownError";
pub const UNKNOWN_STATUS: &str = "50N00";

/// Returns the message for a client whose statement certainly changed nothing.
pub fn unchanged_message(id: PanicId) -> String {
    format!(
        "Samyama has met a bug of its own in this statement. Nothing of it was done, the graph is unchanged, and the node goes on. \
         The node's log says where, under {id}: please report that with the statement."
    )
}

/// Returns the same message as the error of a statement.
pub fn error_unchanged(id: PanicId) -> ExecError {
    ExecError {
        kind: ErrorKind::Internal,
        code: UNKNOWN_ERROR,
        gql_status: UNKNOWN_STATUS,
        error_type: "",
        detail: "",
        message: unchanged_message(id),
    }
}
