//! Makes the failures that clients see, with code, GQL status, message and diagnostic record.
//!
//! One rule is more important than all others: a failure has a retryable code (`TransientError`) only if
//! nothing was committed and nothing will be. After such a code, drivers run the whole transaction again.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use samyama_api::Failure;
use samyama_base::panics::{Fatal, PanicId};
use samyama_exec::{ErrorKind, ExecError};
use samyama_graph::{Map, Value};
use samyama_raft::{LogIndex, ReadError};
use samyama_replica::limits::ANSWERS_ROWS_BYTES_MAX;

use crate::compile::frontend::CompileError;

pub use samyama_replica::writer::failures::{
    COMMIT_FAILED, LEASE_EXPIRED, NO_ROOM, STALE_KEY, UNAVAILABLE, no_leader, of_refusal, panicked,
    read_only_database, timed_out, timed_out_waiting, unknown,
};

/// The code for a member that has forwarded a write to this node, although this node does not lead.
pub const NOT_A_LEADER: &str = "Neo.ClientError.Cluster.NotALeader";
/// The code for a database that is not there.
pub const DATABASE_NOT_FOUND: &str = "Neo.ClientError.Database.DatabaseNotFound";
/// The code for a database that exists and cannot be used at present.
pub const DATABASE_UNAVAILABLE: &str = "Neo.TransientError.Database.DatabaseUnavailable";
/// The code that tells another member that nothing with its key has taken effect, and nothing will.
pub const ABANDONED: &str = "Neo.TransientError.Transaction.Outdated";

/// The code for what the user has no privilege for.
pub const FORBIDDEN: &str = "Neo.ClientError.Security.Forbidden";
/// The code for a user who has to choose a new password first.
pub const CREDENTIALS_EXPIRED: &str = "Neo.ClientError.Security.CredentialsExpired";
pub const FORBIDDEN_STATUS: &str = "42NFF";
/// The code for a client that has not logged on, or not with the right password.
pub const UNAUTHORIZED: &str = "Neo.ClientError.Security.Unauthorized";

/// Adds a text to a diagnostic record, unless it is empty.
fn note(diagnostics: &mut Map, key: &str, text: &str) {
    if !text.is_empty() {
        diagnostics.insert(Arc::from(key), Value::from(text));
    }
}

/// Returns the failure for a statement that names an alias, on a node that is behind with the list of databases.
pub fn list_behind() -> Failure {
    let message = "Nothing was done: this node is behind, and does not know the current alias or home database. Use another node.";
    Failure::new(UNAVAILABLE, "08N09", message)
}

/// Returns the failure for a statement that belongs to another database than those before it in its transaction.
pub fn another_database(open: &str, wanted: &str) -> Failure {
    let message = format!(
        "Accessing more than one database per transaction is not allowed. Attempted access to {wanted}, \
         currently using {open}. Run the statement in a separate transaction."
    );
    Failure::new("Neo.ClientError.Statement.AccessMode", "42NA5", message)
}

/// Returns the failure for a statement that uses an alias after its transaction has run an administration command.
pub fn alias_after_command(alias: &str) -> Failure {
    let message = format!(
        "The alias `{alias}` cannot be used in a transaction that has run an administration command. Commit that first."
    );
    Failure::new("Neo.ClientError.Statement.AccessMode", "42NA5", message)
}

/// Returns the failure for a statement that names several graphs, but is not on a composite database.
pub fn several_graphs(name: &str, is_dynamic: bool) -> Failure {
    let (what, status) = if is_dynamic {
        ("Dynamic graph lookup not allowed here.", "42N72")
    } else {
        ("Multiple graphs in the same query not allowed here.", "42NA5")
    };
    let message = format!(
        "{what} This feature is only available on composite databases.\nAttempted to access graph {name}"
    );
    Failure::new("Neo.ClientError.Statement.SyntaxError", status, message)
}

/// Returns the failure for a transaction on a composite database if one of its graphs has become another database.
pub fn graph_changed(name: &str) -> Failure {
    let message = format!(
        "Run the transaction again: `{name}` now refers to a different database; nothing was committed."
    );
    Failure::new("Neo.TransientError.Transaction.Outdated", "25N11", message)
}

/// Returns the failure for a transaction on a composite database that has read other data in a graph than are there
/// when it begins to write to that graph.
pub fn changed_since_read() -> Failure {
    Failure::new(
        "Neo.TransientError.Transaction.Outdated",
        "25N11",
        "Run the transaction again: data that it read in the graph it writes to has changed; nothing was committed.",
    )
}

/// Turns the failure of a statement that another statement runs into an error of that one.
pub fn as_error(failure: Failure) -> ExecError {
    let kind = match failure.code.as_str() {
        "Neo.ClientError.Transaction.Terminated" => ErrorKind::Cancelled,
        code if code.starts_with("Neo.ClientError.Transaction.TransactionTimedOut") => ErrorKind::TimedOut,
        _ => ErrorKind::Query,
    };
    let detail = |key| match failure.diagnostics.get(key) {
        Some(Value::String(text)) => interned(text),
        _ => "",
    };
    ExecError {
        kind,
        code: interned(&failure.code),
        gql_status: interned(&failure.gql_status),
        error_type: detail("_error_type"),
        detail: detail("_detail"),
        message: failure.message,
    }
}

/// Returns a text that lives as long as the program. Only codes and names of errors are kept, of which there are few.
pub fn interned(text: &str) -> &'static str {
    static KEPT: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut known = KEPT.lock();
    if let Some(one) = known.get(text) {
        return one;
    }
    let one: &'static str = Box::leak(text.into());
    known.insert(one);
    one
}

/// Returns the failure for a query that does not compile.
pub fn of_compilation(error: &CompileError) -> Failure {
    let mut diagnostics = Map::new();
    note(&mut diagnostics, "_error_type", &error.error_type);
    note(&mut diagnostics, "_phase", &error.phase);
    note(&mut diagnostics, "_detail", &error.detail);
    if error.line > 0 {
        let position = [("offset", error.offset), ("line", error.line), ("column", error.column)];
        let position = Map::from_pairs(position.map(|(key, at)| (Arc::from(key), Value::Integer(at))));
        diagnostics.insert(Arc::from("_position"), position.into());
    }
    Failure { diagnostics, ..Failure::new(&*error.code, &*error.gql_status, error.message.to_string()) }
}

/// Returns the failure for a statement that has failed while it ran.
pub fn of_execution(error: &ExecError, client_timeout: bool) -> Failure {
    let mut failure = match error.kind {
        ErrorKind::TimedOut => timed_out(client_timeout),
        ErrorKind::Cancelled => Failure::terminated(),
        _ => Failure::new(error.code, error.gql_status, error.message.clone()),
    };
    note(&mut failure.diagnostics, "_error_type", error.error_type);
    note(&mut failure.diagnostics, "_phase", "runtime");
    note(&mut failure.diagnostics, "_detail", error.detail);
    failure
}

/// Returns the failure for a write that has panicked and may have been committed.
pub fn panicked_in_commit(id: PanicId) -> Failure {
    let what = format!(
        "An internal error occurred, and the outcome of the transaction is unknown. Check before you run it again. \
         Please report this bug with the statement and entry {id} of the node's log."
    );
    Failure::new(COMMIT_FAILED, "08007", what)
}

/// Returns the failure for `CALL { } IN TRANSACTIONS` if the node that ran it is lost.
pub fn unknown_batches(node: u64, why: &str) -> Failure {
    Failure::new(
        COMMIT_FAILED,
        "08007",
        format!(
            "Node {node}, which ran the batches, was lost ({why}). The reported batches are committed; the outcome of the \
             running batch is unknown."
        ),
    )
}

/// Returns the failure for a write that was committed, if only a part of its rows has reached the client.
pub fn rows_lost(sent: u64) -> Failure {
    Failure::new(
        COMMIT_FAILED,
        "08007",
        format!(
            "The node that sent the result was lost after row {sent}, and the remaining rows were not retained. The \
             statement is committed: do not run it again."
        ),
    )
}

/// Returns the failure for a forwarded write whose answer does not fit into the memory of this node.
pub fn rows_too_large() -> Failure {
    Failure::new(
        COMMIT_FAILED,
        "08007",
        "This node has no memory left for the leader's response. The statement is probably committed: check that \
         before you run it again. Return smaller rows, or connect with neo4j:// so that writes go to the leader.",
    )
}

/// Returns the failure for a committed write whose result cannot be delivered. `pipelined` statements behind it are in the writer.
pub fn after_commit(cause: &Failure, pipelined: usize) -> Failure {
    let mut message = String::from("The statement is committed: do not run it again.");
    if pipelined > 0 {
        message += &format!(" The next {pipelined} statements on this connection may be committed too.");
    }
    // The rest of a message may say that nothing was done, or advise a retry.
    let reason = cause.message.split_inclusive(". ").next().unwrap_or_default().trim_end();
    message += &format!(" Its result could not be delivered: {reason}");
    Failure::new(COMMIT_FAILED, "08007", message).reporting_commit()
}

/// Returns the failure for a write that was committed before it was interrupted.
pub fn terminated_after_commit() -> Failure {
    let message =
        "The statement was terminated while its rows were being sent. It is committed: do not run it again.";
    Failure::new(COMMIT_FAILED, "08007", message)
}

/// Returns the failure for a write that was interrupted after it was passed to the writer or to another member.
pub fn terminated_in_flight() -> Failure {
    let message = "The statement was terminated while it ran on the leader, and its outcome is unknown. Check before you run it \
     again.";
    Failure::new(COMMIT_FAILED, "08007", message)
}

/// Returns the failure for a statement that was done before under the same key, if its rows are not kept.
pub fn rows_not_kept(index: LogIndex) -> Failure {
    Failure::new(
        "Neo.DatabaseError.Statement.ExecutionFailed",
        "50N42",
        format!(
            "The statement was committed before, under the same key, at log index {index}. Its rows were not retained: \
             they exceed {ANSWERS_ROWS_BYTES_MAX} bytes or nest too deeply, or the user's read privileges have changed. \
             Discard the rows to get its counters."
        ),
    )
    .reporting_commit()
}

/// Returns the failure for an idempotency key that the client has used for another transaction before.
pub fn key_misused(key: &str) -> Failure {
    Failure::new(
        "Neo.ClientError.Statement.ArgumentError",
        "22G03",
        format!(
            "The idempotency key `{key}` was used before, by a committed transaction with different statements or \
             parameters. This transaction was not run."
        ),
    )
}

/// Returns the failure for an idempotency key on a query that is many transactions.
pub fn key_on_batches() -> Failure {
    invalid(
        "samyama.idempotency_key identifies one transaction, but CALL { } IN TRANSACTIONS runs many. Send each batch \
         with its own key.",
    )
}

/// Returns the answer to another member that nothing with its key has taken effect, and nothing will.
pub fn abandoned() -> Failure {
    Failure::new(ABANDONED, "25N11", "The forwarding member abandoned the transaction; nothing was done.")
}

/// Returns the failure for a transaction that is lost together with its leader.
pub fn leader_lost() -> Failure {
    Failure::new(
        LEASE_EXPIRED,
        "25N11",
        "Run the transaction again: its leader was lost; nothing was committed.",
    )
}

/// Returns the failure for a transaction that is lost together with its leader, if running it again has given
/// other answers than the client was told.
pub fn another_answer() -> Failure {
    Failure::new(
        "Neo.TransientError.Transaction.Outdated",
        "25N11",
        "Run the transaction again: its leader was lost, and replaying it on the new leader gave different results; \
         nothing was committed.",
    )
}

pub fn not_a_leader(node: u64, leader: u64) -> Failure {
    Failure::new(NOT_A_LEADER, "08N07", format!("Node {node} is not the leader; node {leader} is."))
}

/// Returns whether the failure of another node says that nothing was done there and nothing will be, and that
/// the next leader may do it.
pub fn is_not_done(failure: &Failure) -> bool {
    match failure.code.as_str() {
        NOT_A_LEADER | LEASE_EXPIRED => true,
        UNAVAILABLE => failure.gql_status != NO_ROOM,
        _ => false,
    }
}

/// Returns the failure for clients that begin something on a node that is being stopped. Another node can do
/// it.
pub fn stopping() -> Failure {
    Failure::new(UNAVAILABLE, "08N09", "This node is shutting down. Nothing was done; use another node.")
}

/// Returns the failure for clients of a server that has failed. Its process is about to end, so drivers and
/// forwarding members have to try another node.
pub fn server_failed(why: &Fatal) -> Failure {
    Failure::new(
        UNAVAILABLE,
        "08N09",
        format!("Nothing was done: this node has failed and is shutting down: {why}"),
    )
}

/// Returns the failure for a program whose embedded database has failed. Trying again would not help.
pub fn embedded_failed(why: &Fatal) -> Failure {
    Failure::new(
        "Neo.DatabaseError.General.UnknownError",
        "50N00",
        format!("Nothing was done: the database has failed, and must be closed and opened again: {why}"),
    )
}

/// Returns the failure for clients of a node that is not a member of its cluster. What the node knows is old,
/// or nothing, and another node answers.
pub fn no_member(why: &str) -> Failure {
    Failure::new(UNAVAILABLE, "08N09", format!("Nothing was done: {why}."))
}

/// Returns the failure if no read index could be had.
pub fn of_read(error: &ReadError) -> Failure {
    match error {
        ReadError::NoLeader | ReadError::NoQuorum | ReadError::Timeout => Failure::new(
            UNAVAILABLE,
            "08N09",
            format!(
                "A linearizable read is not possible now: {error}. Reads with samyama.read = \"stale\" are still available."
            ),
        ),
        // The node is ending, in order or after a failure. Another member can answer.
        ReadError::Fatal(why) => {
            Failure::new(UNAVAILABLE, "08N09", format!("This node is shutting down: {why}"))
        }
    }
}

/// Returns the failure for a client that has to log on first.
pub fn not_logged_on() -> Failure {
    let what =
        "This database requires authentication: log in with a user name and a password (scheme `basic`).";
    Failure::new(UNAUTHORIZED, FORBIDDEN_STATUS, what)
}

/// Returns the failure for a wrong password. It is the same if there is no such user.
pub fn wrong_credentials() -> Failure {
    let what = "The user name or the password is wrong, or the user is suspended.";
    Failure::new(UNAUTHORIZED, FORBIDDEN_STATUS, what)
}

/// Returns the failure for a token that is not accepted. What is wrong with it stands in the audit log.
pub fn wrong_token() -> Failure {
    Failure::new(
        UNAUTHORIZED,
        FORBIDDEN_STATUS,
        "The token was rejected. The server's audit log has the reason.",
    )
}

/// Returns the failure after which drivers get a new token and go on.
pub fn token_expired() -> Failure {
    Failure::new("Neo.ClientError.Security.TokenExpired", FORBIDDEN_STATUS, "The token has expired.")
}

pub fn no_token_keys() -> Failure {
    Failure::new(
        "Neo.ClientError.Security.AuthProviderFailed",
        FORBIDDEN_STATUS,
        "The server could not read the keys of the identity provider yet, so it cannot check tokens.",
    )
}

pub fn unknown_scheme(scheme: &str) -> Failure {
    let what = format!(
        "The authentication scheme `{scheme}` is not supported; use basic, or bearer if the server has an identity provider \
         (oidc.issuer)."
    );
    Failure::new(UNAUTHORIZED, FORBIDDEN_STATUS, what)
}

pub fn too_many_attempts() -> Failure {
    Failure::new(
        "Neo.ClientError.Security.AuthenticationRateLimit",
        FORBIDDEN_STATUS,
        "Too many failed login attempts for this user. Wait five seconds before the next attempt.",
    )
}

/// Returns the failure for an open connection whose user does not exist any more.
pub fn user_gone(name: &str) -> Failure {
    let what =
        format!("The user `{name}` was dropped, renamed or suspended since this connection was opened.");
    Failure::new(UNAUTHORIZED, FORBIDDEN_STATUS, what)
}

/// Returns the failure for a transaction whose user has lost a privilege. It may not need that one, so drivers try it again.
pub fn rights_changed() -> Failure {
    let what =
        "Run the transaction again: its user has lost a privilege since it began. Nothing was committed.";
    Failure::new("Neo.TransientError.Transaction.Outdated", FORBIDDEN_STATUS, what)
}

/// Returns the failure of a node whose lease on its copy of `system` has ended.
pub fn users_outdated(staleness_max: Duration) -> Failure {
    let what = format!(
        "This node cannot authorize users: it has not heard from the leader of `system` within \
         security.staleness_max_ms ({}), or since it started. Use another node.",
        staleness_max.as_millis()
    );
    Failure::new(UNAVAILABLE, FORBIDDEN_STATUS, what)
}

/// Returns whether a request was refused because of who has sent it.
pub fn is_about_security(failure: &Failure) -> bool {
    failure.gql_status == FORBIDDEN_STATUS || failure.code.starts_with("Neo.ClientError.Security.")
}

pub fn cannot_impersonate(name: &str) -> Failure {
    let what = format!("Permission denied: there is no user `{name}`, or you may not impersonate that user.");
    Failure::new(FORBIDDEN, FORBIDDEN_STATUS, what)
}

/// Returns the failure for an administration command of a client that acts as another user.
pub fn command_under_impersonation() -> Failure {
    let what = "Permission denied: users, roles, privileges, databases and aliases cannot be changed while impersonating a user.";
    Failure::new(FORBIDDEN, FORBIDDEN_STATUS, what)
}

/// Returns the failure for a user who has to choose a new password before anything else.
pub fn credentials_expired() -> Failure {
    Failure::new(
        CREDENTIALS_EXPIRED,
        FORBIDDEN_STATUS,
        "The password has to be changed first: ALTER CURRENT USER SET PASSWORD FROM 'old' TO 'new'.",
    )
}

pub fn invalid(message: impl Into<String>) -> Failure {
    Failure::new("Neo.ClientError.Request.Invalid", "08N06", message)
}

pub fn write_in_read_mode() -> Failure {
    Failure::new(
        "Neo.ClientError.Statement.AccessMode",
        "42N02",
        "Writing in read access mode is not allowed: open the session or transaction with access mode WRITE.",
    )
}

pub fn parameter_missing(names: &[Arc<str>]) -> Failure {
    let list = names.iter().map(|name| format!("${name}")).collect::<Vec<_>>().join(", ");
    let mut failure = Failure::new(
        "Neo.ClientError.Statement.ParameterMissing",
        "42N51",
        format!("Expected parameter(s): {list}"),
    );
    note(&mut failure.diagnostics, "_error_type", "ParameterMissing");
    note(&mut failure.diagnostics, "_phase", "runtime");
    note(&mut failure.diagnostics, "_detail", "MissingParameter");
    failure
}

pub fn not_initialised() -> Failure {
    Failure::new(
        DATABASE_UNAVAILABLE,
        "08N09",
        "The cluster is not initialized yet: all initial members must start and reach each other once.",
    )
}
#[cfg(test)]
mod tests {
    use samyama_replica::writer::Refusal;

    use super::*;

    #[test]
    fn a_full_disk_of_a_leader_is_told_and_not_asked_again() {
        let full = of_refusal(&Refusal::NoRoom("the disk is full".into()));
        assert!(!is_not_done(&full), "the client would be told that no leader is known");
        assert!(full.message.contains("the disk is full"));
        for other in [no_leader(), stopping(), leader_lost(), not_a_leader(1, 2)] {
            assert!(is_not_done(&other), "{}", other.message);
        }
    }
}
