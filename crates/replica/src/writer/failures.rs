//! Client-facing errors for rejected writes. Drivers retry based on the code, so retryable codes may only be
//! used if nothing was committed.

use samyama_api::{Failure, codes, gql};
use samyama_base::panics::PanicId;

use super::Rejection;
use crate::engine::contained::panic_message;
use crate::limits::CLIENT_KEY_AGE_MS_MIN;

pub fn from_rejection(rejection: &Rejection) -> Failure {
    match rejection {
        Rejection::NotLeader | Rejection::Skipped => no_leader(),
        Rejection::SnapshotLost => Failure::new(
            codes::LEASE_EXPIRED,
            gql::CONFLICT,
            "Run the transaction again: leadership changed while it was open; nothing was committed.",
        ),
        Rejection::Outdated(reason) => {
            Failure::new(codes::OUTDATED, gql::CONFLICT, format!("Run the transaction again: {reason}."))
        }
        Rejection::Deadlock => Failure::new(
            codes::DEADLOCK_DETECTED,
            gql::DEADLOCK_DETECTED,
            "Deadlock detected. This transaction was rolled back so that the others can continue. Run it again.",
        ),
        Rejection::LockTimeout => Failure::new(
            codes::LOCK_ACQUISITION_TIMEOUT,
            gql::CONFLICT,
            "The transaction waited longer than limits.lock_timeout_ms for a lock and was rolled back. SHOW TRANSACTIONS on the \
             leader shows which transaction blocks others.",
        ),
        Rejection::IdleTimeout => Failure::new(
            codes::OUTDATED,
            gql::CONFLICT,
            "The transaction was rolled back, because it reached limits.idle_in_transaction_timeout_ms while \
             another one waited for its locks. Run it again, and do slow work outside of transactions.",
        ),
        Rejection::Failed(error) => Failure::new(error.code, error.gql_status, error.message.clone()),
        Rejection::TimedOut => timed_out(false),
        Rejection::TimedOutWaiting => Failure::new(
            codes::LOCK_CLIENT_STOPPED,
            gql::TERMINATED,
            "The transaction timed out while waiting for another transaction. Nothing was committed: run it again, or \
             increase its timeout.",
        ),
        Rejection::Cancelled => Failure::terminated(),
        Rejection::Overloaded => Failure::new(
            codes::NO_THREADS_AVAILABLE,
            gql::LIMIT_REACHED,
            "The write queue is full. Nothing was committed; retry later.",
        ),
        Rejection::QueueTimeout => Failure::new(
            codes::NO_THREADS_AVAILABLE,
            gql::LIMIT_REACHED,
            "The statement waited too long in the write queue: the leader is overloaded, or its uncommitted entries have \
             reached limits.uncommitted_bytes_max. Nothing was committed.",
        ),
        Rejection::ReplicationTimeout => Failure::new(
            codes::REPLICATION_TIMEOUT,
            gql::LIMIT_REACHED,
            "A large write did not reach a quorum within limits.commit_timeout_ms. Nothing was committed. If \
             the cluster is healthy, raise the limit or use smaller transactions.",
        ),
        Rejection::StaleKey => Failure::new(
            codes::KEY_OUTDATED,
            gql::NOT_THE_LEADER,
            "The forwarding key was already resolved, or belongs to a process that has exited. Nothing was done.",
        ),
        Rejection::KeysFull => Failure::new(
            codes::NO_THREADS_AVAILABLE,
            gql::LIMIT_REACHED,
            format!(
                "The table of idempotency keys is full, and each key is retained for at least {} s. Nothing was committed. \
                 Retry later, and return less data from writes that have a key.",
                CLIENT_KEY_AGE_MS_MIN / 1_000
            ),
        ),
        Rejection::TooLarge { message } => Failure::new(
            codes::TRANSACTION_OUT_OF_MEMORY_ERROR,
            gql::LIMIT_REACHED,
            format!("The transaction is too large: {message}. Split it."),
        ),
        Rejection::NoSpace(reason) => {
            Failure::new(codes::UNAVAILABLE, gql::LIMIT_REACHED, format!("Nothing was done: {reason}."))
        }
        Rejection::ReadOnly => read_only_database(None),
        Rejection::Panicked(id) => panicked(*id),
        Rejection::Unknown => unknown(),
    }
}

/// No leader accepted the request, so it had no effect.
pub fn no_leader() -> Failure {
    Failure::new(
        codes::UNAVAILABLE,
        gql::DATABASE_UNAVAILABLE,
        "No leader is known, or a majority of the cluster cannot be reached. Nothing was done.",
    )
}

/// The request panicked and is known to have changed nothing.
pub fn panicked(id: PanicId) -> Failure {
    Failure::new(codes::UNKNOWN_ERROR, gql::INTERNAL_ERROR, panic_message(id))
}

/// An administrator made the database read-only.
pub fn read_only_database(name: Option<&str>) -> Failure {
    let name = name.map(|name| format!(" `{name}`")).unwrap_or_default();
    let message = format!(
        "The database{name} is read-only. ALTER DATABASE ... SET ACCESS READ WRITE makes it writable."
    );
    Failure::new(codes::WRITE_ON_READ_ONLY_ACCESS_DATABASE, gql::DATABASE_READ_ONLY, message)
}

/// The transaction timed out. `by_client` is true if the client, rather than the configuration, set the
/// timeout.
pub fn timed_out(by_client: bool) -> Failure {
    let code = if by_client { codes::TIMED_OUT_BY_CLIENT } else { codes::TIMED_OUT };
    Failure::new(code, gql::TERMINATED, "The transaction timed out. Increase its timeout, or split it.")
}

/// The commit outcome could not be determined.
pub fn unknown() -> Failure {
    Failure::new(
        codes::COMMIT_FAILED,
        gql::OUTCOME_UNKNOWN,
        "The outcome is unknown: the transaction was not durable in time (limits.commit_timeout_ms), or \
         leadership was lost during the commit. It may still commit. Check before you run it again, unless it has a \
         samyama.idempotency_key.",
    )
}
