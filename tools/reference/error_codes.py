"""Every error code that clients can receive, with its meaning and what to do about it.

The reference page ``docs/reference/errors.md`` is generated from this table.
``tests/unit/repository/test_error_codes.py`` checks that the table has all codes that the sources use.
"""

from itertools import groupby
from typing import NamedTuple

from samyama.errors import from_failure

__all__ = ["ERROR_CODES", "ErrorCode", "render"]


class ErrorCode(NamedTuple):
    """One error code. ``code`` lacks the leading ``Neo.``; ``gql`` lists the GQL statuses that it is sent with."""

    code: str
    gql: str
    meaning: str
    advice: str

    @property
    def full(self) -> str:
        return f"Neo.{self.code}"

    @property
    def raised_as(self) -> str:
        """The name of the exception that the embedded API raises for it."""
        return type(from_failure(self.full, "", "", {})).__name__

    @property
    def is_retried(self) -> bool:
        """True if drivers retry the transaction automatically."""
        return self.code.startswith("TransientError.")


#: Advice for errors in a query. The message already shows line, column, the line itself and a
#: caret.
_QUERY = "Change the query."

ERROR_CODES = (
    ErrorCode(
        "ClientError.Cluster.KeyOutdated",
        "08N07",
        "Internal: a forwarded write's key was already resolved or evicted. Never sent to clients.",
        "Nothing.",
    ),
    ErrorCode(
        "ClientError.Cluster.NotALeader",
        "08N07",
        "This node does not host the database. Also used internally when a write is forwarded to a former leader.",
        "Connect with `neo4j://`, and name the database in the session.",
    ),
    ErrorCode(
        "ClientError.Database.DatabaseNotFound",
        "22000 22N51 42N01 42NA7",
        "The database or constituent does not exist.",
        "`SHOW DATABASES` lists them; `START DATABASE`. Without a name, a session uses the home database of its user.",
    ),
    ErrorCode(
        "ClientError.Database.ExistingAliasFound",
        "42NFF",
        "An alias with this name already exists.",
        "Choose another name, or drop the alias.",
    ),
    ErrorCode(
        "ClientError.Database.ExistingDatabaseFound",
        "42NFF",
        "A database with this name already exists.",
        "Choose another name, or use `IF NOT EXISTS`.",
    ),
    ErrorCode(
        "ClientError.General.WriteOnReadOnlyAccessDatabase",
        "08N08",
        "The database is read-only.",
        "`ALTER DATABASE name SET ACCESS READ WRITE`.",
    ),
    ErrorCode(
        "ClientError.General.TransactionOutOfMemoryError",
        "51N73",
        "The query or its buffered result exceeds `limits.query_memory_bytes_max`, or the transaction is too large.",
        "Return less at a time, aggregate earlier, or raise the limit.",
    ),
    ErrorCode(
        "ClientError.Procedure.ProcedureCallFailed",
        "52N37",
        "A procedure or function rejected its arguments, or its Python code raised an exception, crashed or exceeded a limit.",
        "See the message.",
    ),
    ErrorCode(
        "ClientError.Procedure.ProcedureNotFound",
        "42N08",
        "The procedure does not exist.",
        "`SHOW PROCEDURES` lists them.",
    ),
    ErrorCode(
        "ClientError.Request.Invalid",
        "08N06",
        "A protocol violation or invalid request, such as COMMIT outside a transaction, an unknown `samyama.*` metadata key, or an oversized query.",
        "See the message.",
    ),
    ErrorCode(
        "ClientError.Request.InvalidFormat",
        "08N06",
        "The request body for `/db/NAME/tx` is invalid.",
        "See the message.",
    ),
    ErrorCode(
        "ClientError.Schema.ConstraintAlreadyExists",
        "22N65 22N74",
        "An equivalent constraint exists under another name, or a constraint already owns the requested index.",
        "Use `IF NOT EXISTS`.",
    ),
    ErrorCode(
        "ClientError.Schema.ConstraintValidationFailed",
        "22N77 22N78 22N79",
        "The write violates a constraint, or deletes a node that still has relationships.",
        "Change the data; `MERGE` instead of `CREATE`; `DETACH DELETE`.",
    ),
    ErrorCode(
        "ClientError.Schema.ConstraintWithNameAlreadyExists",
        "22N67",
        "A different constraint has this name.",
        "Choose another name, or use `IF NOT EXISTS`.",
    ),
    ErrorCode(
        "ClientError.Schema.EquivalentSchemaRuleAlreadyExists",
        "22N65 22N70",
        "An identical index or constraint already exists.",
        "Use `IF NOT EXISTS`.",
    ),
    ErrorCode(
        "ClientError.Schema.IndexAlreadyExists",
        "22N70 22N73",
        "An equivalent index exists under another name, or an index conflicts with the constraint.",
        "Use `IF NOT EXISTS`, or drop the index before creating the constraint.",
    ),
    ErrorCode(
        "ClientError.Schema.IndexWithNameAlreadyExists",
        "22N71",
        "A different index has this name.",
        "Choose another name, or use `IF NOT EXISTS`.",
    ),
    ErrorCode(
        "ClientError.Security.AuthProviderFailed",
        "42NFF",
        "The node has not been able to load the identity provider's keys. See its log.",
        "Check `oidc.keys_url`, and whether the node can reach that address.",
    ),
    ErrorCode(
        "ClientError.Security.AuthenticationRateLimit",
        "42NFF",
        "Three consecutive failed logins for this user from this address.",
        "Wait five seconds before the next attempt.",
    ),
    ErrorCode(
        "ClientError.Security.CredentialsExpired",
        "42NFF",
        "The user must change their password first.",
        "`ALTER CURRENT USER SET PASSWORD FROM 'old' TO 'new'`.",
    ),
    ErrorCode(
        "ClientError.Security.Forbidden",
        "42NFF",
        "The user lacks the privilege named in the message.",
        "Ask an administrator to grant it: `GRANT`.",
    ),
    ErrorCode(
        "ClientError.Security.TokenExpired",
        "42NFF",
        "The token has expired. Any open transaction is rolled back.",
        "Log in with a new token. Drivers do this automatically with an auth manager (`AuthManagers.bearer` in Python).",
    ),
    ErrorCode(
        "ClientError.Security.Unauthorized",
        "42NFF",
        "The credentials are missing or invalid, or the user was dropped or suspended.",
        "Log in with a password (`basic`) or token (`bearer`). The audit log shows why a token was rejected.",
    ),
    ErrorCode(
        "ClientError.Statement.AccessMode",
        "42N02 42N03 42NA5",
        "A write in a session or transaction of access mode READ; or a transaction uses a second database, or writes to a second graph of a composite database.",
        "Open it with access mode WRITE; use a transaction for each database.",
    ),
    ErrorCode(
        "ClientError.Statement.ArgumentError",
        "22003 22G03 22N05 22N89 42N09 42N10 42N12 42N13 42NFF 51N2A",
        "An argument is invalid, a value cannot be sent, or a named user or role is missing or already exists.",
        "Change the value; the message says which.",
    ),
    ErrorCode(
        "ClientError.Statement.ArithmeticError",
        "22012 22N28",
        "Division by zero or integer overflow.",
        "Change the data or the query.",
    ),
    ErrorCode(
        "ClientError.Statement.EntityNotFound",
        "25N13",
        "The query accessed a node or relationship that this transaction deleted.",
        _QUERY,
    ),
    ErrorCode(
        "ClientError.Statement.ExternalResourceFailed",
        "22003",
        "The `LOAD CSV` source is missing, malformed, too large, too slow, or not allowed by `load.csv_directory` or `load.csv_web_allowed`.",
        "See the message.",
    ),
    ErrorCode(
        "ClientError.Statement.ParameterMissing",
        "42N51",
        "The query uses a parameter that was not sent.",
        "Send it.",
    ),
    ErrorCode(
        "ClientError.Statement.SemanticError",
        "42N51 42N05 42N17 42N72",
        "The query is invalid for these values (such as MERGE on null) or this kind of database.",
        _QUERY,
    ),
    ErrorCode(
        "ClientError.Statement.SyntaxError",
        "42001 42I06 42N62",
        "The query does not compile. The message shows the position.",
        _QUERY,
    ),
    ErrorCode(
        "ClientError.Statement.TypeError",
        "22N01 22G03 22N16",
        "A value has the wrong type.",
        "Change the value or the query.",
    ),
    ErrorCode(
        "ClientError.Statement.UnsupportedOperationError",
        "42NA1",
        "A clause outside of USE needs a graph, and a composite database has none of its own.",
        "Select a graph with `USE`.",
    ),
    ErrorCode(
        "ClientError.Transaction.InvalidBookmark",
        "08N12",
        "The bookmark is malformed, or predates a restore of the cluster.",
        "Retry without it. Writes that it covered may be missing.",
    ),
    ErrorCode(
        "ClientError.Transaction.LockClientStopped",
        "25N14",
        "The transaction timed out while waiting for a lock, and was rolled back.",
        "Retry. If it recurs, shorten transactions or raise the timeout.",
    ),
    ErrorCode(
        "ClientError.Transaction.Terminated",
        "25N14",
        "The transaction was cancelled by RESET (Ctrl-C) or `TERMINATE TRANSACTIONS`, and rolled back.",
        "Retry if needed.",
    ),
    ErrorCode(
        "ClientError.Transaction.TransactionAccessedConcurrently",
        "25N11",
        "Another HTTP request is still using this transaction. This request did nothing.",
        "Send the requests of one transaction one after the other.",
    ),
    ErrorCode(
        "ClientError.Transaction.TransactionNotFound",
        "25N14",
        "This node has no such open transaction at `/db/NAME/tx`. It has ended, was idle for too long, or belongs to another user, database or node.",
        "Begin a new transaction, and send all its requests to the same node.",
    ),
    ErrorCode(
        "ClientError.Transaction.TransactionTimedOut",
        "50N42",
        "The transaction exceeded `limits.query_timeout_ms`, or took ten seconds to compile, and was rolled back.",
        "Optimize the query (`PROFILE`), or raise the server's limit.",
    ),
    ErrorCode(
        "ClientError.Transaction.TransactionTimedOutClientConfiguration",
        "50N42",
        "The transaction exceeded the client's timeout, and was rolled back.",
        "Optimize the query (`PROFILE`), or raise the timeout.",
    ),
    ErrorCode(
        "TransientError.Database.DatabaseUnavailable",
        "08N09",
        "The database is stopped, or its replica on this node is starting or quarantined.",
        "Connect with `neo4j://`, which routes to available replicas.",
    ),
    ErrorCode(
        "TransientError.General.DatabaseUnavailable",
        "08N09",
        "There is no leader or quorum. With GQL status 51N73, the leader's disk is full.",
        "Drivers retry for 30 seconds. If it persists, run `samyama cluster status`.",
    ),
    ErrorCode(
        "TransientError.General.MemoryPoolOutOfMemoryError",
        "51N73",
        "Running statements, unread results and incoming messages have exhausted `limits.memory_bytes_max`.",
        "Run fewer large queries at a time, return less, or raise the limit on a machine that has the memory.",
    ),
    ErrorCode(
        "TransientError.General.OutOfMemoryError",
        "51N73",
        "The graph cannot grow, because 90 % of `limits.memory_bytes_max` is in use. Reads and deletes still work.",
        "Delete data, or [add memory](../operations/memory.md) to all nodes.",
    ),
    ErrorCode(
        "TransientError.Request.NoThreadsAvailable",
        "51N73",
        "Too many statements are queued or have unread results, or a connection limit was reached.",
        "Reduce concurrency, use parameters, and consume or close results.",
    ),
    ErrorCode(
        "TransientError.Transaction.BookmarkTimeout",
        "08N13",
        "This node did not reach the bookmark within `reads.timeout_ms`.",
        "If it persists, check replication lag with `samyama cluster status`.",
    ),
    ErrorCode(
        "TransientError.Transaction.DeadlockDetected",
        "50N05",
        "The transaction was aborted to resolve a deadlock.",
        "Access entities in a consistent order.",
    ),
    ErrorCode(
        "ClientError.Transaction.HistoryNotRetained",
        "22N52",
        "`samyama.as_of` is outside the retained history, or a later transaction was too large to retain.",
        "Restore from the archive, or raise `history.bytes_max` and `history.retention_ms`.",
    ),
    ErrorCode(
        "ClientError.ChangeDataCapture.InvalidIdentifier",
        "52N26",
        "The change identifier is malformed, from another database, or from before a restore.",
        "Take a new initial snapshot, or begin with `db.cdc.earliest()`.",
    ),
    ErrorCode(
        "DatabaseError.ChangeDataCapture.Disabled",
        "52N28",
        "The change feed of the database is off.",
        "`ALTER DATABASE name SET OPTION txLogEnrichment 'FULL'`.",
    ),
    ErrorCode(
        "DatabaseError.ChangeDataCapture.ScanFailure",
        "52N29",
        "Changes after the identifier are not retained: they are too old, or the feed was off.",
        "Take a new initial snapshot. Raise `history.bytes_max` and `history.retention_ms`.",
    ),
    ErrorCode(
        "TransientError.Transaction.MaximumTransactionLimitReached",
        "51N73",
        "`limits.transactions_max` explicit transactions are open on this node, or the user or the database has reached its share.",
        "Close transactions sooner, or raise the limit.",
    ),
    ErrorCode(
        "TransientError.Transaction.LeaseExpired",
        "25N11",
        "The leader changed or failed while the transaction was open.",
        "Retry the transaction.",
    ),
    ErrorCode(
        "TransientError.Transaction.LockAcquisitionTimeout",
        "25N11",
        "The transaction waited for a lock for longer than `limits.lock_timeout_ms`.",
        "`SHOW TRANSACTIONS` on the leader shows which transaction blocks others.",
    ),
    ErrorCode(
        "TransientError.Transaction.Outdated",
        "25N11",
        "The transaction had a read conflict, blocked others while idle, or was open during a leader change or a loss of privileges.",
        "Retry the transaction.",
    ),
    ErrorCode(
        "TransientError.Transaction.ReplicationTimeout",
        "51N73",
        "Part of a large write did not reach a quorum within `limits.commit_timeout_ms`. Nothing was committed.",
        "Check `samyama cluster status`. If it is healthy, raise the limit or use smaller transactions.",
    ),
    ErrorCode(
        "DatabaseError.Database.UnableToStartDatabase",
        "08N09",
        "The command took effect, but `WAIT` timed out: the database has no leader, is still moving, or may be open on unreachable nodes.",
        "Do not repeat the command. `samyama cluster status` says what is missing.",
    ),
    ErrorCode(
        "DatabaseError.General.UnknownError",
        "50N00 50N42",
        "The node failed or hit a bug. See its log.",
        "Run `samyama cluster status`, and report any bug.",
    ),
    ErrorCode(
        "DatabaseError.Schema.TokenLimitReached",
        "50N42",
        "The database has reached 65,536 labels, 65,536 relationship types or 1,048,576 property keys.",
        "Store variable data in property values.",
    ),
    ErrorCode(
        "DatabaseError.Schema.ConstraintCreationFailed",
        "50N11",
        "Existing data violates the constraint.",
        "Change the data first.",
    ),
    ErrorCode(
        "DatabaseError.Schema.ConstraintDropFailed",
        "50N12",
        "The constraint does not exist.",
        "Check `SHOW CONSTRAINTS`, or use `IF EXISTS`.",
    ),
    ErrorCode(
        "DatabaseError.Schema.IndexDropFailed",
        "22N69 50N10",
        "The index does not exist, is built in, or belongs to a constraint.",
        "`SHOW INDEXES` lists them; drop the constraint instead.",
    ),
    ErrorCode(
        "DatabaseError.Statement.ExecutionFailed",
        "50N00 50N42",
        "An internal error, exhaustion of the 2^52 ids, or an `IN TRANSACTIONS` statement interrupted after some batches committed. See the message.",
        "Report it, with the query and the node's log.",
    ),
    ErrorCode(
        "DatabaseError.Transaction.TransactionCommitFailed",
        "08007",
        "The outcome is unknown after `limits.commit_timeout_ms` or a leader change, and the transaction may still commit. Or it committed, but its result was lost. See the message.",
        "Check whether it committed before retrying, unless it has an [idempotency key](../operations/transaction_outcomes.md). Drivers do not retry it.",
    ),
    ErrorCode(
        "DatabaseError.Transaction.TransactionStartFailed",
        "25N05",
        "`CALL { } IN TRANSACTIONS` inside a transaction.",
        "Run it as an auto-commit statement: `session.run`.",
    ),
)

INTRODUCTION = """# Error codes

Every error has a Neo4j status code and a GQL status. A `TransientError` means that nothing was committed, and drivers
retry it. The Python API raises the classes in `samyama.errors`. For query errors, the diagnostic record includes
`_position` and the openCypher TCK's `_error_type`, `_phase` and `_detail`. This page is generated from
`tools/reference/error_codes.py`.
"""

_FAMILIES = {
    "ClientError": "Client errors: fix the request",
    "TransientError": "Transient errors: safe to retry",
    "DatabaseError": "Database errors: server failures, unknown outcomes and failed schema changes",
}


def render() -> str:
    """Return the whole reference page as Markdown."""
    parts = [INTRODUCTION]
    for family, codes in groupby(sorted(ERROR_CODES), key=lambda code: code.code.split(".")[0]):
        parts.append(
            f"\n## {_FAMILIES[family]}\n\n| code | GQL status | class | meaning | what to do |\n"
            "| --- | --- | --- | --- | --- |\n"
        )
        parts += [
            f"| `{error.full}` | {error.gql} | `{error.raised_as}` | {error.meaning} | {error.advice} |\n"
            for error in codes
        ]
    return "".join(parts)
