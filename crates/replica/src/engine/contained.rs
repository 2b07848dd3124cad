//! Client-facing errors for caught panics.
//!
//! Statement panics are caught in `mod.rs`, writer panics in `writer/panicked.rs`, and other session panics
//! in `crates/session/src/run/contained.rs`.

use samyama_api::{codes, gql};
use samyama_base::panics::PanicId;
use samyama_exec::{ErrorKind, ExecError};

/// Returns the message for a statement that is known to have changed nothing.
pub fn panic_message(id: PanicId) -> String {
    format!(
        "The statement failed with an internal error. It had no effect, and the node is still running. \
         Please report this bug with the statement and entry {id} of the server log."
    )
}

/// Returns the same message as the error of a statement.
pub fn panic_error(id: PanicId) -> ExecError {
    ExecError {
        kind: ErrorKind::Internal,
        code: codes::UNKNOWN_ERROR,
        gql_status: gql::INTERNAL_ERROR,
        error_type: "",
        detail: "",
        message: panic_message(id),
    }
}
