//! Constructors for client-facing failures, with code, GQL status, message and diagnostic record.
//!
//! The key invariant: a failure has a retryable code (`TransientError`) only if nothing was or will be
//! committed, because drivers then retry the whole transaction.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use samyama_api::{Failure, codes, gql};
use samyama_base::panics::{Fatal, PanicId};
use samyama_exec::{ErrorKind, ExecError};
use samyama_graph::{Map, Value};
use samyama_raft::{LogIndex, ReadError};
use samyama_replica::limits::STORED_ROWS_BYTES_MAX;

use crate::compile::frontend::CompileError;

pub use samyama_replica::writer::failures::{
    from_rejection, no_leader, panicked, read_only_database, timed_out, unknown,
};

/// Adds a string to a diagnostic record, unless it is empty.
fn add_diagnostic(diagnostics: &mut Map, key: &str, text: &str) {
    if !text.is_empty() {
        diagnostics.insert(Arc::from(key), Value::from(text));
    }
}

/// The statement uses an alias, but this node's catalog is out of date.
pub fn stale_catalog() -> Failure {
    let message = "Nothing was done: this node is behind, and does not know the current alias or home database. Use another node.";
    Failure::new(codes::UNAVAILABLE, gql::DATABASE_UNAVAILABLE, message)
}

/// The statement targets a different database from earlier statements in its transaction.
pub fn database_mismatch(open: &str, requested: &str) -> Failure {
    let message = format!(
        "Accessing more than one database per transaction is not allowed. Attempted access to {requested}, \
         currently using {open}. Run the statement in a separate transaction."
    );
    Failure::new(codes::ACCESS_MODE, gql::MULTIPLE_GRAPHS, message)
}

/// The statement uses an alias after an administration command in the same transaction.
pub fn alias_after_command(alias: &str) -> Failure {
    let message = format!(
        "The alias `{alias}` cannot be used in a transaction that has run an administration command. Commit that first."
    );
    Failure::new(codes::ACCESS_MODE, gql::MULTIPLE_GRAPHS, message)
}

/// The statement uses several graphs outside a composite database.
pub fn multiple_graphs(name: &str, is_dynamic: bool) -> Failure {
    let (message, status) = if is_dynamic {
        ("Dynamic graph lookup not allowed here.", gql::GRAPH_FUNCTION_NEEDS_COMPOSITE)
    } else {
        ("Multiple graphs in the same query not allowed here.", gql::MULTIPLE_GRAPHS)
    };
    let message = format!(
        "{message} This feature is only available on composite databases.\nAttempted to access graph {name}"
    );
    Failure::new(codes::SYNTAX_ERROR, status, message)
}

/// A constituent was retargeted during a composite transaction.
pub fn graph_changed(name: &str) -> Failure {
    let message = format!(
        "Run the transaction again: `{name}` now refers to a different database; nothing was committed."
    );
    Failure::new(codes::OUTDATED, gql::CONFLICT, message)
}

/// Data that a composite transaction read from a graph changed before its first write to that graph.
pub fn changed_since_read() -> Failure {
    Failure::new(
        codes::OUTDATED,
        gql::CONFLICT,
        "Run the transaction again: data that it read in the graph it writes to has changed; nothing was committed.",
    )
}

/// Converts a nested statement's failure into an error of the outer statement.
pub fn as_error(failure: Failure) -> ExecError {
    let kind = match failure.code.as_str() {
        codes::TERMINATED => ErrorKind::Cancelled,
        code if code.starts_with(codes::TIMED_OUT) => ErrorKind::TimedOut,
        _ => ErrorKind::Query,
    };
    let detail = |key| match failure.diagnostics.get(key) {
        Some(Value::String(text)) => intern(text),
        _ => "",
    };
    ExecError {
        kind,
        code: intern(&failure.code),
        gql_status: intern(&failure.gql_status),
        error_type: detail("_error_type"),
        detail: detail("_detail"),
        message: failure.message,
    }
}

/// Returns a `'static` copy of a string. Only used for error codes and names, which are few.
pub fn intern(text: &str) -> &'static str {
    static INTERNED: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let mut strings = INTERNED.lock();
    if let Some(interned) = strings.get(text) {
        return interned;
    }
    let interned: &'static str = Box::leak(text.into());
    strings.insert(interned);
    interned
}

pub fn from_compile_error(error: &CompileError) -> Failure {
    let mut diagnostics = Map::new();
    add_diagnostic(&mut diagnostics, "_error_type", &error.error_type);
    add_diagnostic(&mut diagnostics, "_phase", &error.phase);
    add_diagnostic(&mut diagnostics, "_detail", &error.detail);
    if error.line > 0 {
        let position = [("offset", error.offset), ("line", error.line), ("column", error.column)];
        let position = Map::from_pairs(position.map(|(key, at)| (Arc::from(key), Value::Integer(at))));
        diagnostics.insert(Arc::from("_position"), position.into());
    }
    Failure { diagnostics, ..Failure::new(&*error.code, &*error.gql_status, error.message.to_string()) }
}

pub fn from_exec_error(error: &ExecError, client_timeout: bool) -> Failure {
    let mut failure = match error.kind {
        ErrorKind::TimedOut => timed_out(client_timeout),
        ErrorKind::Cancelled => Failure::terminated(),
        _ => Failure::new(error.code, error.gql_status, error.message.clone()),
    };
    add_diagnostic(&mut failure.diagnostics, "_error_type", error.error_type);
    add_diagnostic(&mut failure.diagnostics, "_phase", "runtime");
    add_diagnostic(&mut failure.diagnostics, "_detail", error.detail);
    failure
}

/// The write panicked and may have committed.
pub fn panicked_in_commit(id: PanicId) -> Failure {
    let message = format!(
        "An internal error occurred, and the outcome of the transaction is unknown. Check before you run it again. \
         Please report this bug with the statement and entry {id} of the node's log."
    );
    Failure::new(codes::COMMIT_FAILED, gql::OUTCOME_UNKNOWN, message)
}

/// The node running `CALL { } IN TRANSACTIONS` was lost.
pub fn batch_outcome_unknown(node: u64, reason: &str) -> Failure {
    Failure::new(
        codes::COMMIT_FAILED,
        gql::OUTCOME_UNKNOWN,
        format!(
            "Node {node}, which ran the batches, was lost ({reason}). The reported batches are committed; the outcome of the \
             running batch is unknown."
        ),
    )
}

/// The write committed, but only some of its rows reached the client.
pub fn rows_lost(sent: u64) -> Failure {
    Failure::new(
        codes::COMMIT_FAILED,
        gql::OUTCOME_UNKNOWN,
        format!(
            "The node that sent the result was lost after row {sent}, and the remaining rows were not retained. The \
             statement is committed: do not run it again."
        ),
    )
}

/// The result of a forwarded write does not fit in this node's memory.
pub fn rows_too_large() -> Failure {
    Failure::new(
        codes::COMMIT_FAILED,
        gql::OUTCOME_UNKNOWN,
        "This node has no memory left for the leader's response. The statement is probably committed: check that \
         before you run it again. Return smaller rows, or connect with neo4j:// so that writes go to the leader.",
    )
}

/// Returns the cause that a message states, without its advice to retry or its claim that nothing was committed.
fn reason_of(failure: &Failure) -> String {
    let sentence = failure.message.split(". ").next().unwrap_or_default();
    let reason = sentence
        .trim_start_matches("Run the transaction again: ")
        .trim_start_matches("Nothing was done: ")
        .trim_end_matches('.')
        .trim_end_matches("; nothing was committed")
        .trim_end_matches("; nothing was done");
    format!("{reason}.")
}

/// The write committed, but its result cannot be delivered. `pipelined` later statements were already
/// submitted.
pub fn after_commit(cause: &Failure, pipelined: usize) -> Failure {
    let mut message = String::from("The statement is committed: do not run it again.");
    if pipelined > 0 {
        message += &format!(" The next {pipelined} statements on this connection may be committed too.");
    }
    message += &format!(" Its result could not be delivered: {}", reason_of(cause));
    Failure::new(codes::COMMIT_FAILED, gql::OUTCOME_UNKNOWN, message).reporting_commit()
}

/// Rewrites a failure that follows commits, which `note` describes. It must not be retryable, or they would be repeated,
/// and must not be `Terminated`, which implies that nothing was committed.
pub fn after_partial_commit(mut failure: Failure, note: &str) -> Failure {
    let is_retryable = failure.is_transient() || failure.code == codes::NOT_A_LEADER;
    if is_retryable || failure.is_terminated() {
        failure.code = codes::EXECUTION_FAILED.into();
        failure.message = format!("Failed after a commit: {}", reason_of(&failure));
    }
    failure.message += &format!(" ({note})");
    failure.reporting_commit()
}

/// The write committed before it was interrupted.
pub fn terminated_after_commit() -> Failure {
    let message =
        "The statement was terminated while its rows were being sent. It is committed: do not run it again.";
    Failure::new(codes::COMMIT_FAILED, gql::OUTCOME_UNKNOWN, message)
}

/// The write was interrupted after being submitted or forwarded.
pub fn terminated_in_flight() -> Failure {
    let message = "The statement was terminated while it ran on the leader, and its outcome is unknown. Check before you run it \
     again.";
    Failure::new(codes::COMMIT_FAILED, gql::OUTCOME_UNKNOWN, message)
}

/// The statement already ran under this key, but its rows were not stored.
pub fn rows_not_retained(index: LogIndex) -> Failure {
    Failure::new(
        codes::EXECUTION_FAILED,
        gql::UNEXPECTED_ERROR,
        format!(
            "The statement was committed before, under the same key, at log index {index}. Its rows were not retained: \
             they exceed {STORED_ROWS_BYTES_MAX} bytes or nest too deeply, or the user's read privileges have changed. \
             Discard the rows to get its counters."
        ),
    )
    .reporting_commit()
}

/// The idempotency key was already used for a different transaction.
pub fn key_reused(key: &str) -> Failure {
    Failure::new(
        codes::ARGUMENT_ERROR,
        gql::INVALID_VALUE_TYPE,
        format!(
            "The idempotency key `{key}` was used before, by a committed transaction with different statements or \
             parameters. This transaction was not run."
        ),
    )
}

/// An idempotency key was given for a query that runs several transactions.
pub fn key_on_batches() -> Failure {
    invalid(
        "samyama.idempotency_key identifies one transaction, but CALL { } IN TRANSACTIONS runs many. Send each batch \
         with its own key.",
    )
}

/// Reports to a forwarding member that its key did not and will not take effect.
pub fn abandoned() -> Failure {
    Failure::new(
        codes::OUTDATED,
        gql::CONFLICT,
        "The forwarding member abandoned the transaction; nothing was done.",
    )
}

/// The transaction was lost with its leader.
pub fn leader_lost() -> Failure {
    Failure::new(
        codes::LEASE_EXPIRED,
        gql::CONFLICT,
        "Run the transaction again: its leader was lost; nothing was committed.",
    )
}

/// Replaying a transaction after a failover produced different results.
pub fn replay_mismatch() -> Failure {
    Failure::new(
        codes::OUTDATED,
        gql::CONFLICT,
        "Run the transaction again: its leader was lost, and replaying it on the new leader gave different results; \
         nothing was committed.",
    )
}

pub fn not_a_leader(node: u64, leader: u64) -> Failure {
    Failure::new(
        codes::NOT_A_LEADER,
        gql::NOT_THE_LEADER,
        format!("Node {node} is not the leader; node {leader} is."),
    )
}

/// Returns whether a remote failure guarantees that the request had no effect and can be retried on the next
/// leader.
pub fn had_no_effect(failure: &Failure) -> bool {
    match failure.code.as_str() {
        codes::NOT_A_LEADER | codes::LEASE_EXPIRED => true,
        codes::UNAVAILABLE => failure.gql_status != gql::LIMIT_REACHED,
        _ => false,
    }
}

/// The node is shutting down. The client can retry on another node.
pub fn stopping() -> Failure {
    Failure::new(
        codes::UNAVAILABLE,
        gql::DATABASE_UNAVAILABLE,
        "This node is shutting down. Nothing was done; use another node.",
    )
}

/// The local graph was closed or replaced while a transaction or result on it was open.
pub fn evicted() -> Failure {
    let message = "Run the transaction again: its database was stopped, dropped or moved off this node, or reloaded from a \
                   snapshot. Nothing was committed.";
    Failure::new(codes::UNAVAILABLE, gql::DATABASE_UNAVAILABLE, message)
}

/// The server failed and is about to exit, so drivers and forwarding members must try another node.
pub fn server_failed(reason: &Fatal) -> Failure {
    Failure::new(
        codes::UNAVAILABLE,
        gql::DATABASE_UNAVAILABLE,
        format!("Nothing was done: this node has failed and is shutting down: {reason}"),
    )
}

/// The embedded database failed. Not retryable.
pub fn embedded_failed(reason: &Fatal) -> Failure {
    Failure::new(
        codes::UNKNOWN_ERROR,
        gql::INTERNAL_ERROR,
        format!("Nothing was done: the database has failed, and must be closed and opened again: {reason}"),
    )
}

/// The node is not a cluster member, so its data is stale or absent. The client should use another node.
pub fn not_a_member(reason: &str) -> Failure {
    Failure::new(codes::UNAVAILABLE, gql::DATABASE_UNAVAILABLE, format!("Nothing was done: {reason}."))
}

/// No read index could be obtained.
pub fn from_read_error(error: &ReadError) -> Failure {
    match error {
        ReadError::NoLeader | ReadError::NoQuorum | ReadError::Timeout => Failure::new(
            codes::UNAVAILABLE,
            gql::DATABASE_UNAVAILABLE,
            format!(
                "A linearizable read is not possible now: {error}. Reads with samyama.read = \"stale\" are still available."
            ),
        ),
        // The node is stopping or has failed. Another member can serve the read.
        ReadError::Fatal(reason) => Failure::new(
            codes::UNAVAILABLE,
            gql::DATABASE_UNAVAILABLE,
            format!("This node is shutting down: {reason}"),
        ),
    }
}

pub fn not_logged_in() -> Failure {
    let message =
        "This database requires authentication: log in with a user name and a password (scheme `basic`).";
    Failure::new(codes::UNAUTHORIZED, gql::ACCESS_DENIED, message)
}

/// Used for both a wrong password and an unknown user.
pub fn invalid_credentials() -> Failure {
    let message = "The user name or the password is wrong, or the user is suspended.";
    Failure::new(codes::UNAUTHORIZED, gql::ACCESS_DENIED, message)
}

/// The token was rejected. The audit log has the reason.
pub fn invalid_token() -> Failure {
    Failure::new(
        codes::UNAUTHORIZED,
        gql::ACCESS_DENIED,
        "The token was rejected. The server's audit log has the reason.",
    )
}

/// Drivers react to this failure by refreshing the token.
pub fn token_expired() -> Failure {
    Failure::new(codes::TOKEN_EXPIRED, gql::ACCESS_DENIED, "The token has expired.")
}

pub fn no_token_keys() -> Failure {
    Failure::new(
        codes::AUTH_PROVIDER_FAILED,
        gql::ACCESS_DENIED,
        "The server could not read the keys of the identity provider yet, so it cannot check tokens.",
    )
}

pub fn unknown_scheme(scheme: &str) -> Failure {
    let message = format!(
        "The authentication scheme `{scheme}` is not supported; use basic, or bearer if the server has an identity provider \
         (oidc.issuer)."
    );
    Failure::new(codes::UNAUTHORIZED, gql::ACCESS_DENIED, message)
}

pub fn too_many_attempts() -> Failure {
    Failure::new(
        codes::AUTHENTICATION_RATE_LIMIT,
        gql::ACCESS_DENIED,
        "Too many failed login attempts for this user. Wait five seconds before the next attempt.",
    )
}

/// The connection's user no longer exists.
pub fn user_removed(name: &str) -> Failure {
    let message =
        format!("The user `{name}` was dropped, renamed or suspended since this connection was opened.");
    Failure::new(codes::UNAUTHORIZED, gql::ACCESS_DENIED, message)
}

/// The user lost a privilege during the transaction. Retryable, because the transaction may not need it.
pub fn privileges_changed() -> Failure {
    let message =
        "Run the transaction again: its user has lost a privilege since it began. Nothing was committed.";
    Failure::new(codes::OUTDATED, gql::ACCESS_DENIED, message)
}

/// The node's lease on `system` has expired.
pub fn auth_lease_expired(staleness_max: Duration) -> Failure {
    let message = format!(
        "This node cannot authorize users: it has not heard from the leader of `system` within \
         security.staleness_max_ms ({}), or since it started. Use another node.",
        staleness_max.as_millis()
    );
    Failure::new(codes::UNAVAILABLE, gql::ACCESS_DENIED, message)
}

/// Returns whether this is an authentication or authorization failure.
pub fn is_security_failure(failure: &Failure) -> bool {
    failure.gql_status == gql::ACCESS_DENIED || failure.code.starts_with("Neo.ClientError.Security.")
}

pub fn cannot_impersonate(name: &str) -> Failure {
    let message =
        format!("Permission denied: there is no user `{name}`, or you may not impersonate that user.");
    Failure::new(codes::FORBIDDEN, gql::ACCESS_DENIED, message)
}

/// An administration command was sent while impersonating another user.
pub fn command_under_impersonation() -> Failure {
    let message = "Permission denied: users, roles, privileges, databases and aliases cannot be changed while impersonating a user.";
    Failure::new(codes::FORBIDDEN, gql::ACCESS_DENIED, message)
}

/// The user must change the password first.
pub fn credentials_expired() -> Failure {
    Failure::new(
        codes::CREDENTIALS_EXPIRED,
        gql::ACCESS_DENIED,
        "The password has to be changed first: ALTER CURRENT USER SET PASSWORD FROM 'old' TO 'new'.",
    )
}

pub fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(codes::INVALID_REQUEST, gql::PROTOCOL_ERROR, message)
}

pub fn write_in_read_mode() -> Failure {
    Failure::new(
        codes::ACCESS_MODE,
        gql::WRITING_IN_READ_ACCESS_MODE,
        "Writing in read access mode is not allowed: open the session or transaction with access mode WRITE.",
    )
}

pub fn parameter_missing(names: &[Arc<str>]) -> Failure {
    let list = names.iter().map(|name| format!("${name}")).collect::<Vec<_>>().join(", ");
    let mut failure = Failure::new(
        codes::PARAMETER_MISSING,
        gql::INVALID_PARAMETER,
        format!("Expected parameter(s): {list}"),
    );
    add_diagnostic(&mut failure.diagnostics, "_error_type", "ParameterMissing");
    add_diagnostic(&mut failure.diagnostics, "_phase", "runtime");
    add_diagnostic(&mut failure.diagnostics, "_detail", "MissingParameter");
    failure
}

pub fn not_initialized() -> Failure {
    Failure::new(
        codes::DATABASE_UNAVAILABLE,
        gql::DATABASE_UNAVAILABLE,
        "The cluster is not initialized yet: all initial members must start and reach each other once.",
    )
}

/// The node cannot tell whether a database still exists.
pub fn catalog_lease_expired() -> Failure {
    let message = "Nothing was done: this node has no contact with a leader and a quorum of its cluster. \
                   Use another node for writes and linearizable reads, or set samyama.read = \"stale\".";
    Failure::new(codes::UNAVAILABLE, gql::DATABASE_UNAVAILABLE, message)
}

pub fn opened_read_only() -> Failure {
    let message = "The database was opened with read_only=True. Open it without that option to write.";
    Failure::new(codes::WRITE_ON_READ_ONLY_ACCESS_DATABASE, gql::DATABASE_READ_ONLY, message)
}

#[cfg(test)]
mod tests {
    use samyama_replica::writer::Rejection;

    use super::*;

    #[test]
    fn a_full_leader_disk_is_reported_without_retrying() {
        let full = from_rejection(&Rejection::NoSpace("the disk is full".into()));
        assert!(!had_no_effect(&full), "the client would be told that no leader is known");
        assert!(full.message.contains("the disk is full"));
        for other in [no_leader(), stopping(), leader_lost(), not_a_leader(1, 2)] {
            assert!(had_no_effect(&other), "{}", other.message);
        }
    }
}
