//! The failures that clients receive for refused writes. Drivers retry by the code, so a code that they retry must only be
//! used if nothing was committed.

use samyama_api::Failure;
use samyama_base::panics::PanicId;

use super::Refusal;
use super::transaction::OUTDATED;
use crate::engine::contained::{UNKNOWN_ERROR, UNKNOWN_STATUS, unchanged_message};
use crate::limits::CLIENT_KEY_AGE_MS_MIN;

/// Returns the failure for a job that the writer has refused.
pub fn of_refusal(refusal: &Refusal) -> Failure {
    match refusal {
        Refusal::NotLeader | Refusal::Behind => no_leader(),
        Refusal::LostBase => Failure::new(
            LEASE_EXPIRED,
            "25N11",
            "Run the transaction again: leadership changed while it was open; nothing was committed.",
        ),
        Refusal::Outdated(why) => {
            Failure::new(OUTDATED, "25N11", format!("Run the transaction again: {why}."))
        }
        Refusal::Deadlock => Failure::new(
            "Neo.TransientError.Transaction.DeadlockDetected",
            "50N05",
            "Deadlock detected. This transaction was rolled back so that the others can continue. Run it again.",
        ),
        Refusal::LockTimeout => Failure::new(
            "Neo.TransientError.Transaction.LockAcquisitionTimeout",
            "25N11",
            "The transaction waited longer than limits.lock_timeout_ms for a lock and was rolled back. SHOW TRANSACTIONS on the \
             leader shows which transaction blocks others.",
        ),
        Refusal::IdleTimeout => Failure::new(
            OUTDATED,
            "25N11",
            "The transaction was rolled back, because it reached limits.idle_in_transaction_timeout_ms while \
             another one waited for its locks. Run it again, and do slow work outside of transactions.",
        ),
        Refusal::Failed(error) => Failure::new(error.code, error.gql_status, error.message.clone()),
        Refusal::TimedOut => timed_out_waiting(),
        Refusal::Cancelled => Failure::terminated(),
        Refusal::Overloaded => Failure::new(
            "Neo.TransientError.Request.NoThreadsAvailable",
            "51N73",
            "The write queue is full. Nothing was committed; retry later.",
        ),
        Refusal::NoTurn => Failure::new(
            "Neo.TransientError.Request.NoThreadsAvailable",
            "51N73",
            "The statement waited too long in the write queue: the leader is overloaded, or its uncommitted entries have \
             reached limits.uncommitted_bytes_max. Nothing was committed.",
        ),
        Refusal::KeyStale => Failure::new(
            STALE_KEY,
            "08N07",
            "The forwarding key was already resolved, or belongs to a process that has exited. Nothing was done.",
        ),
        Refusal::KeysFull => Failure::new(
            "Neo.TransientError.Request.NoThreadsAvailable",
            "51N73",
            format!(
                "The table of idempotency keys is full, and each key is retained for at least {} s. Nothing was committed. \
                 Retry later, and return less data from writes that have a key.",
                CLIENT_KEY_AGE_MS_MIN / 1_000
            ),
        ),
        Refusal::TooLarge { what } => Failure::new(
            "Neo.ClientError.General.TransactionOutOfMemoryError",
            "51N73",
            format!("The transaction is too large: {what}. Split it."),
        ),
        Refusal::NoRoom(why) => Failure::new(UNAVAILABLE, NO_ROOM, format!("Nothing was done: {why}.")),
        Refusal::ReadOnly => read_only_database(None),
        Refusal::Panicked(id) => panicked(*id),
        Refusal::Unknown => unknown(),
    }
}

/// The code if leadership has changed since the transaction began.
pub const LEASE_EXPIRED: &str = "Neo.TransientError.Transaction.LeaseExpired";

/// The GQL status of [`UNAVAILABLE`] if there is a leader, but its disk is full. A forwarding member then tells
/// its client so, and does not ask again.
pub const NO_ROOM: &str = "51N73";

/// The code that tells another member that the log does not take its forwarding key.
pub const STALE_KEY: &str = "Neo.ClientError.Cluster.KeyOutdated";

pub const UNAVAILABLE: &str = "Neo.TransientError.General.DatabaseUnavailable";

/// The code if it could not be found out whether a transaction was committed, or if it was committed and its
/// result is lost.
pub const COMMIT_FAILED: &str = "Neo.DatabaseError.Transaction.TransactionCommitFailed";

/// Returns the failure if no leader has taken the request. Nothing was done.
pub fn no_leader() -> Failure {
    Failure::new(
        UNAVAILABLE,
        "08N09",
        "No leader is known, or a majority of the cluster cannot be reached. Nothing was done.",
    )
}

/// Returns the failure for a request that has panicked and has certainly changed nothing.
pub fn panicked(id: PanicId) -> Failure {
    Failure::new(UNKNOWN_ERROR, UNKNOWN_STATUS, unchanged_message(id))
}

/// Returns the failure for a write to a database that an administrator has made read-only.
pub fn read_only_database(name: Option<&str>) -> Failure {
    let name = name.map(|name| format!(" `{name}`")).unwrap_or_default();
    let message = format!(
        "The database{name} is read-only. ALTER DATABASE ... SET ACCESS READ WRITE makes it writable."
    );
    Failure::new("Neo.ClientError.General.WriteOnReadOnlyAccessDatabase", "08N08", message)
}

/// Returns the failure for a transaction that has reached its time limit while it waited for others. Neo4j has
/// a code of its own for this.
pub fn timed_out_waiting() -> Failure {
    Failure::new(
        "Neo.ClientError.Transaction.LockClientStopped",
        "25N14",
        "The transaction timed out while waiting for another transaction. Nothing was committed: run it again, or \
         increase its timeout.",
    )
}

/// Returns the failure for a transaction that has reached its time limit. `by_client` says whether the client
/// has set the limit, and not the configuration.
pub fn timed_out(by_client: bool) -> Failure {
    let code = if by_client {
        "Neo.ClientError.Transaction.TransactionTimedOutClientConfiguration"
    } else {
        "Neo.ClientError.Transaction.TransactionTimedOut"
    };
    Failure::new(code, "25N14", "The transaction timed out. Increase its timeout, or split it.")
}

/// Returns the failure for a transaction of which it could not be found out whether it was committed.
pub fn unknown() -> Failure {
    Failure::new(
        COMMIT_FAILED,
        "08007",
        "The outcome is unknown: no majority confirmed the transaction in time (limits.commit_timeout_ms), or \
         leadership was lost during the commit. It may still commit. Check before you run it again; with \
         samyama.idempotency_key, a retry is always safe.",
    )
}
