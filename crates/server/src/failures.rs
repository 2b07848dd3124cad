//! Makes the failures that clients see, with code, GQL status, message and diagnostic record.
//!
//! One rule is more important than all others: a failure has a retryable code (`TransientError`) only if
//! nothing was committed and nothing will be. After such a code, drivers run the whole transaction again.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use samyama_bolt::Failure;
use samyama_exec::{ErrorKind, ExecError};
use samyama_graph::{Map, Value};
use samyama_raft::panics::PanicId;
use samyama_raft::{Fatal, LogIndex, ReadError};

use crate::contained::{UNKNOWN_ERROR, UNKNOWN_STATUS, told_unchanged};
use crate::frontend::CompileError;
use crate::lane::Refusal;
use crate::limits::{ANSWERS_ROWS_BYTES_MAX, CLIENT_KEY_AGE_MS_MIN, CLIENT_KEYS_BYTES_MAX, CLIENT_KEYS_MAX};
use crate::security::HashingFailed;

/// The code for a member that has relayed a write to this node, although this node does not lead.
pub const NOT_A_LEADER: &str = "Neo.ClientError.Cluster.NotALeader";
/// The code if it could not be found out whether a transaction was committed, or if it was committed and its
/// result is lost.
pub const COMMIT_FAILED: &str = "Neo.DatabaseError.Transaction.TransactionCommitFailed";
/// The code if leadership has changed since the transaction began.
const LEASE_EXPIRED: &str = "Neo.TransientError.Transaction.LeaseExpired";
const UNAVAILABLE: &str = "Neo.TransientError.General.DatabaseUnavailable";
/// The code for a database that is not there.
pub const DATABASE_NOT_FOUND: &str = "Neo.ClientError.Database.DatabaseNotFound";
/// The code for a database that exists and cannot be used at present.
pub const DATABASE_UNAVAILABLE: &str = "Neo.TransientError.Database.DatabaseUnavailable";
/// The GQL status of [`UNAVAILABLE`] if there is a leader, but its disk is full. A relaying member then tells
/// its client so, and does not ask again.
const NO_ROOM: &str = "51N73";
/// The code that tells another member that nothing with its key has taken effect, and nothing will.
pub const ABANDONED: &str = "Neo.TransientError.Transaction.Outdated";
/// The code that tells another member that the log does not take its relay key.
pub const STALE_KEY: &str = "Neo.ClientError.Cluster.KeyOutdated";

/// The code for what the user has no privilege for.
pub const FORBIDDEN: &str = "Neo.ClientError.Security.Forbidden";
/// The code for a user who has to choose a new password first.
pub const CREDENTIALS_EXPIRED: &str = "Neo.ClientError.Security.CredentialsExpired";
pub const FORBIDDEN_STATUS: &str = "42NFF";
/// The code for a client that has not logged on, or not with the right password.
pub const UNAUTHORIZED: &str = "Neo.ClientError.Security.Unauthorized";

pub fn failure(code: &str, gql_status: &str, message: impl Into<String>) -> Failure {
    Failure {
        code: code.into(),
        gql_status: gql_status.into(),
        message: message.into(),
        diagnostics: Map::new(),
    }
}

/// Adds a text to a diagnostic record, unless it is empty.
fn note(diagnostics: &mut Map, key: &str, text: &str) {
    if !text.is_empty() {
        diagnostics.insert(Arc::from(key), Value::from(text));
    }
}

/// Returns the failure for a write to a database that an administrator has made read-only.
pub fn read_only_database(name: Option<&str>) -> Failure {
    let name = name.map(|name| format!(" `{name}`")).unwrap_or_default();
    let message =
        format!("The database{name} is read-only. ALTER DATABASE ... SET ACCESS READ WRITE changes that.");
    failure("Neo.ClientError.General.WriteOnReadOnlyAccessDatabase", "08N08", message)
}

/// Returns the failure for a statement that names an alias, on a node that is behind with the list of databases.
pub fn list_behind() -> Failure {
    let message = "Nothing was done: this node is behind, and does not know the current alias or home database. Use another node.";
    failure(UNAVAILABLE, "08N09", message)
}

/// Returns the failure for a statement that belongs to another database than those before it in its transaction.
pub fn another_database(open: &str, wanted: &str) -> Failure {
    let message = format!(
        "Accessing more than one database per transaction is not allowed. Attempted access to {wanted}, currently using \
         {open}. Run the statement in a transaction of its own."
    );
    failure("Neo.ClientError.Statement.AccessMode", "42NA5", message)
}

/// Returns the failure for a statement that uses an alias after its transaction has run an administration command.
pub fn alias_after_command(alias: &str) -> Failure {
    let message = format!(
        "The alias `{alias}` cannot be used in a transaction that has run an administration command. Commit that first."
    );
    failure("Neo.ClientError.Statement.AccessMode", "42NA5", message)
}

/// Returns the failure for a statement that would change the graph or its schema in the database `system`.
pub fn write_to_system() -> Failure {
    let message = "Nodes, relationships, indexes and constraints cannot be changed in the database `system`. \
                   Choose another database, for example with `USE neo4j`.";
    failure("Neo.ClientError.Statement.SemanticError", "42N17", message)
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
    failure("Neo.ClientError.Statement.SyntaxError", status, message)
}

/// Returns the failure for a transaction on a composite database if one of its graphs has become another database.
pub fn graph_changed(name: &str) -> Failure {
    let message = format!(
        "Run the transaction again: `{name}` stands for another database than when it was first used; nothing of it was committed."
    );
    failure("Neo.TransientError.Transaction.Outdated", "25N11", message)
}

/// Returns the failure for a transaction on a composite database that has read other data in a graph than are there
/// when it begins to write to that graph.
pub fn changed_since_read() -> Failure {
    failure(
        "Neo.TransientError.Transaction.Outdated",
        "25N11",
        "Run the transaction again: what it had read in the graph to which it writes has changed; nothing of it was committed.",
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
        Some(Value::String(text)) => kept(text),
        _ => "",
    };
    ExecError {
        kind,
        code: kept(&failure.code),
        gql_status: kept(&failure.gql_status),
        error_type: detail("_error_type"),
        detail: detail("_detail"),
        message: failure.message,
    }
}

/// Returns a text that lives as long as the program. Only codes and names of errors are kept, of which there are few.
fn kept(text: &str) -> &'static str {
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
    Failure { diagnostics, ..failure(&error.code, &error.gql_status, error.message.to_string()) }
}

/// Returns the failure for a statement that has failed while it ran.
pub fn of_execution(error: &ExecError, client_timeout: bool) -> Failure {
    let mut failure = match error.kind {
        ErrorKind::TimedOut => timed_out(client_timeout),
        ErrorKind::Cancelled => terminated(),
        _ => failure(error.code, error.gql_status, error.message.clone()),
    };
    note(&mut failure.diagnostics, "_error_type", error.error_type);
    note(&mut failure.diagnostics, "_phase", "runtime");
    note(&mut failure.diagnostics, "_detail", error.detail);
    failure
}

/// Returns the failure for a transaction that has reached its time limit. `by_client` says whether the client
/// has set the limit, and not the configuration.
pub fn timed_out(by_client: bool) -> Failure {
    let code = if by_client {
        "Neo.ClientError.Transaction.TransactionTimedOutClientConfiguration"
    } else {
        "Neo.ClientError.Transaction.TransactionTimedOut"
    };
    failure(
        code,
        "25N14",
        "The transaction has run for longer than it may. Give it a longer timeout, or do less in it.",
    )
}

/// Returns the failure for a transaction that has reached its time limit while it waited for others. Neo4j has
/// a code of its own for this.
pub fn timed_out_waiting() -> Failure {
    failure(
        "Neo.ClientError.Transaction.LockClientStopped",
        "25N14",
        "The transaction has reached its time limit while it waited for another transaction. Nothing of it was \
         done: run it again, or give it a longer timeout.",
    )
}

pub fn terminated() -> Failure {
    failure(
        "Neo.ClientError.Transaction.Terminated",
        "25N14",
        "The transaction was ended before it was done: the client reset it, or an operator stopped it.",
    )
}

/// Returns the failure for a request that has panicked and has certainly changed nothing.
pub fn panicked(id: PanicId) -> Failure {
    failure(UNKNOWN_ERROR, UNKNOWN_STATUS, told_unchanged(id))
}

/// Returns the failure for a write that has panicked and may have been committed.
pub fn panicked_in_commit(id: PanicId) -> Failure {
    let what = format!(
        "Samyama has met a bug of its own while it answered, and whether the transaction was committed is not known: look before you \
         run it again. The node's log says where, under {id}: please report that with the statement."
    );
    failure(COMMIT_FAILED, "08007", what)
}

/// Returns the failure for a job that the lane has refused.
pub fn of_refusal(refusal: &Refusal) -> Failure {
    match refusal {
        Refusal::NotLeader | Refusal::Behind => no_leader(),
        Refusal::LostBase => failure(
            LEASE_EXPIRED,
            "25N11",
            "Run the transaction again: leadership changed while it was open; nothing of it was committed.",
        ),
        Refusal::Outdated(why) => failure(
            "Neo.TransientError.Transaction.Outdated",
            "25N11",
            format!("Run the transaction again: {why}."),
        ),
        Refusal::Deadlock => failure(
            "Neo.TransientError.Transaction.DeadlockDetected",
            "50N05",
            "Transactions waited for each other; this one was ended so that the others go on. Run it again.",
        ),
        Refusal::TimedOut => timed_out_waiting(),
        Refusal::Cancelled => terminated(),
        Refusal::Overloaded => failure(
            "Neo.TransientError.Request.NoThreadsAvailable",
            "51N73",
            "Too many statements wait to be executed. Nothing of this one was done.",
        ),
        Refusal::NoTurn => failure(
            "Neo.TransientError.Request.NoThreadsAvailable",
            "51N73",
            "The statement has waited too long for its turn: as much as may be is not committed yet \
             (limits.uncommitted_bytes_max). Nothing of it was done.",
        ),
        Refusal::KeyStale => failure(
            STALE_KEY,
            "08N07",
            "The relaying member has a key that was settled, or is of a process that is gone. Nothing was done.",
        ),
        Refusal::KeysFull => failure(
            "Neo.TransientError.Request.NoThreadsAvailable",
            "51N73",
            format!(
                "{CLIENT_KEYS_MAX} idempotency keys (or {CLIENT_KEYS_BYTES_MAX} bytes of them) were used within the {} s for \
                 which each is remembered at least. Nothing of this transaction was done. Run it again later, and return less \
                 from writes that have a key.",
                CLIENT_KEY_AGE_MS_MIN / 1_000
            ),
        ),
        Refusal::TooLarge { what } => failure(
            "Neo.ClientError.General.TransactionOutOfMemoryError",
            "51N73",
            format!("The transaction is too large: {what}. Split it."),
        ),
        Refusal::NoRoom(why) => failure(UNAVAILABLE, NO_ROOM, format!("Nothing was done: {why}.")),
        Refusal::ReadOnly => read_only_database(None),
        Refusal::Panicked(id) => panicked(*id),
        Refusal::Unknown => unknown(),
    }
}

/// Returns the failure for a transaction of which it could not be found out whether it was committed.
pub fn unknown() -> Failure {
    failure(
        COMMIT_FAILED,
        "08007",
        "No majority confirmed the transaction in time (limits.commit_timeout_ms), or leadership was lost while it was being \
         committed. Whether it was could not be found out, and it may still be. Look before you run it again; with \
         samyama.idempotency_key it can be run again without looking.",
    )
}

/// Returns the failure for `CALL { } IN TRANSACTIONS` if the node that ran it is lost.
pub fn unknown_batches(node: u64, why: &str) -> Failure {
    failure(
        COMMIT_FAILED,
        "08007",
        format!(
            "Node {node}, which ran the batches, was lost ({why}). Those that it had reported are committed; whether the one that \
             was running is, is not known."
        ),
    )
}

/// Returns the failure for a write that was committed, if only a part of its rows has reached the client.
pub fn rows_lost(sent: u64) -> Failure {
    failure(
        COMMIT_FAILED,
        "08007",
        format!(
            "The node that sent the result was lost behind row {sent}, and the rest of its rows is not kept. What the statement \
             changed is committed: do not run it again."
        ),
    )
}

/// Returns the failure for a write that was committed before it was interrupted.
pub fn terminated_after_commit() -> Failure {
    let message = "The statement was ended while its rows were sent. What it changed is committed: do not run it again.";
    failure(COMMIT_FAILED, "08007", message)
}

/// Returns the failure for a write that was interrupted on the node that relayed it.
pub fn terminated_in_relay() -> Failure {
    let message = "The statement was ended while the leader ran it. Whether it was committed is not known. Look before you \
                   run it again.";
    failure(COMMIT_FAILED, "08007", message)
}

/// Returns the failure for a statement that was done before under the same key, if its rows are not kept.
pub fn rows_not_kept(index: LogIndex) -> Failure {
    failure(
        "Neo.DatabaseError.Statement.ExecutionFailed",
        "50N42",
        format!(
            "The statement was committed before, under the same key, at log index {index}. Its rows are not kept: they take more \
             than {ANSWERS_ROWS_BYTES_MAX} bytes. Its counters can be had by discarding the rows."
        ),
    )
}

/// Returns the failure for an idempotency key that the client has used for another transaction before.
pub fn key_misused(key: &str) -> Failure {
    failure(
        "Neo.ClientError.Statement.ArgumentError",
        "22G03",
        format!(
            "The idempotency key `{key}` was used before, for a transaction with other statements or parameters. That one is \
             committed; nothing of this one was done."
        ),
    )
}

/// Returns the failure for an idempotency key on a query that is many transactions.
pub fn key_on_batches() -> Failure {
    invalid(
        "samyama.idempotency_key names one transaction, and CALL { } IN TRANSACTIONS is many: give each batch a key of its own.",
    )
}

/// Returns the answer to another member that nothing with its key has taken effect, and nothing will.
pub fn abandoned() -> Failure {
    failure(
        ABANDONED,
        "25N11",
        "The transaction was given up by the member that relayed it; nothing was done.",
    )
}

/// Returns the failure for a transaction that is lost together with its leader.
pub fn leader_lost() -> Failure {
    failure(
        LEASE_EXPIRED,
        "25N11",
        "Run the transaction again: the node on which it was open is lost; nothing of it was committed.",
    )
}

/// Returns the failure for a transaction that is lost together with its leader, if running it again has given
/// other answers than the client was told.
pub fn another_answer() -> Failure {
    failure(
        "Neo.TransientError.Transaction.Outdated",
        "25N11",
        "Run the transaction again: the node on which it was open is lost, and what was told of it before is not what \
         another run gives; nothing of it was committed.",
    )
}

pub fn not_a_leader(node: u64, leader: u64) -> Failure {
    failure(NOT_A_LEADER, "08N07", format!("Node {node} does not lead; node {leader} does."))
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
    failure(
        UNAVAILABLE,
        "08N09",
        "This node is being stopped. Nothing was done here; another node of the cluster will do it.",
    )
}

/// Returns the failure for clients of a server that has failed. Its process is about to end, so drivers and
/// relaying members have to try another node.
pub fn server_failed(why: &Fatal) -> Failure {
    failure(UNAVAILABLE, "08N09", format!("Nothing was done: this node has failed and is ending: {why}"))
}

/// Returns the failure for a program whose embedded database has failed. Trying again would not help.
pub fn embedded_failed(why: &Fatal) -> Failure {
    failure(
        "Neo.DatabaseError.General.UnknownError",
        "50N00",
        format!("Nothing was done: the database has failed, and must be closed and opened again: {why}"),
    )
}

/// Returns the failure for clients of a node that is not a member of its cluster. What the node knows is old,
/// or nothing, and another node answers.
pub fn no_member(why: &str) -> Failure {
    failure(UNAVAILABLE, "08N09", format!("Nothing was done: {why}."))
}

/// Returns the failure if no leader has taken the request. Nothing was done.
pub fn no_leader() -> Failure {
    failure(
        UNAVAILABLE,
        "08N09",
        "No leader is known, or a majority of the cluster cannot be reached. Nothing was done.",
    )
}

/// Returns the failure if no read point could be had.
pub fn of_read(error: &ReadError) -> Failure {
    match error {
        ReadError::NoLeader | ReadError::NoQuorum | ReadError::Timeout => failure(
            UNAVAILABLE,
            "08N09",
            format!(
                "A linearizable read is not possible now: {error}. Reads with samyama.read = \"stale\" are."
            ),
        ),
        ReadError::Fatal(why) => {
            failure("Neo.DatabaseError.General.UnknownError", "50N00", format!("The node has failed: {why}"))
        }
    }
}

/// Returns the failure for a client that has to log on first.
pub fn not_logged_on() -> Failure {
    let what =
        "This database requires authentication: log on with a user name and a password (scheme `basic`).";
    failure(UNAUTHORIZED, FORBIDDEN_STATUS, what)
}

/// Returns the failure for a wrong password. It is the same if there is no such user.
pub fn wrong_credentials() -> Failure {
    let what = "The user name or the password is wrong, or the user is suspended.";
    failure(UNAUTHORIZED, FORBIDDEN_STATUS, what)
}

/// Returns the failure for a token that is not accepted. What is wrong with it stands in the audit log.
pub fn wrong_token() -> Failure {
    failure(
        UNAUTHORIZED,
        FORBIDDEN_STATUS,
        "The token is not accepted. The audit log of the server says why.",
    )
}

/// Returns the failure after which drivers get a new token and go on.
pub fn token_expired() -> Failure {
    failure("Neo.ClientError.Security.TokenExpired", FORBIDDEN_STATUS, "The token has expired.")
}

pub fn no_token_keys() -> Failure {
    failure(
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
    failure(UNAUTHORIZED, FORBIDDEN_STATUS, what)
}

pub fn too_many_attempts() -> Failure {
    failure(
        "Neo.ClientError.Security.AuthenticationRateLimit",
        FORBIDDEN_STATUS,
        "Too many wrong passwords in a row were given for this user. Wait five seconds before the next attempt.",
    )
}

/// Returns the failure for an open connection whose user does not exist any more.
pub fn user_gone(name: &str) -> Failure {
    let what =
        format!("The user `{name}` was dropped, renamed or suspended since this connection was opened.");
    failure(UNAUTHORIZED, FORBIDDEN_STATUS, what)
}

pub fn cannot_impersonate(name: &str) -> Failure {
    let what = format!("Permission denied: there is no user `{name}`, or you may not impersonate that user.");
    failure(FORBIDDEN, FORBIDDEN_STATUS, what)
}

/// Returns the failure for a user who has to choose a new password before anything else.
pub fn credentials_expired() -> Failure {
    failure(
        CREDENTIALS_EXPIRED,
        FORBIDDEN_STATUS,
        "The password has to be changed first: ALTER CURRENT USER SET PASSWORD FROM 'old' TO 'new'.",
    )
}

/// Returns the failure for a change of users that not all members could read in the log.
pub fn members_too_old() -> Failure {
    failure(
        UNAVAILABLE,
        NO_ROOM,
        "Nothing was done: a member of the cluster has an earlier version, which knows no users and roles. Upgrade it first.",
    )
}

/// Returns the failure for a password that could not be hashed.
pub fn not_hashed(error: &HashingFailed) -> Failure {
    failure("Neo.DatabaseError.General.UnknownError", "50N00", format!("Nothing was done: {error}."))
}

pub fn invalid(message: impl Into<String>) -> Failure {
    failure("Neo.ClientError.Request.Invalid", "08N06", message)
}

pub fn write_in_read_mode() -> Failure {
    failure(
        "Neo.ClientError.Statement.AccessMode",
        "42N02",
        "Writing in read access mode is not allowed: open the session or transaction with access mode WRITE.",
    )
}

pub fn parameter_missing(names: &[Arc<str>]) -> Failure {
    let list = names.iter().map(|name| format!("${name}")).collect::<Vec<_>>().join(", ");
    let mut failure = failure(
        "Neo.ClientError.Statement.ParameterMissing",
        "42N51",
        format!("Expected parameter(s): {list}"),
    );
    note(&mut failure.diagnostics, "_error_type", "ParameterMissing");
    note(&mut failure.diagnostics, "_phase", "runtime");
    note(&mut failure.diagnostics, "_detail", "MissingParameter");
    failure
}

#[cfg(test)]
mod tests {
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
