"""Every error code that clients can receive, with its meaning and what to do about it.

The reference page ``docs/reference/errors.md`` is generated from this table.
``tests/unit/repository/test_error_codes.py`` checks that the table has all codes that the sources use.
"""

from __future__ import annotations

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
        """True if drivers run the transaction again by themselves."""
        return self.code.startswith("TransientError.")


#: Advice for errors in a query. The message already shows line, column, the line itself and a
#: caret.
_QUERY = "Change the query."

ERROR_CODES = (
    ErrorCode(
        "ClientError.Cluster.KeyOutdated",
        "08N07",
        "Said by one member to another: the key under which a write was forwarded was resolved or dropped before. Clients are not told it; the forwarding node knows what it means.",
        "Nothing.",
    ),
    ErrorCode(
        "ClientError.Cluster.NotALeader",
        "08N07",
        "The node does not keep the database. Members also say it to each other when a write was forwarded to a node that does not lead any more; the forwarding node then looks for the leader.",
        "Connect with `neo4j://`, and name the database in the session.",
    ),
    ErrorCode(
        "ClientError.Database.DatabaseNotFound",
        "22000 22N51 42N01 42NA7",
        "There is no database of that name, or the composite database has no graph of that name.",
        "`SHOW DATABASES` lists them; `START DATABASE`. Without a name, a session uses the home database of its user.",
    ),
    ErrorCode(
        "ClientError.Database.ExistingAliasFound",
        "42NFF",
        "The name belongs to an alias of a database.",
        "Choose another name, or drop the alias.",
    ),
    ErrorCode(
        "ClientError.Database.ExistingDatabaseFound",
        "42NFF",
        "There is a database of that name.",
        "Choose another name; `IF NOT EXISTS` makes it no error.",
    ),
    ErrorCode(
        "ClientError.General.WriteOnReadOnlyAccessDatabase",
        "08N08",
        "The database is read-only.",
        "`ALTER DATABASE name SET ACCESS READ WRITE`, if it should change.",
    ),
    ErrorCode(
        "ClientError.General.TransactionOutOfMemoryError",
        "51N73",
        "The query, or what it returns in a transaction that may write, needs more memory than `limits.query_memory_bytes_max`; or the transaction changes too much at once. The message says which.",
        "Return less at a time, aggregate earlier, or raise the limit.",
    ),
    ErrorCode(
        "ClientError.Procedure.ProcedureCallFailed",
        "52N37",
        "A procedure or function refused its arguments, or its Python code raised an exception, crashed or passed a limit.",
        "As the message says.",
    ),
    ErrorCode(
        "ClientError.Procedure.ProcedureNotFound",
        "42N08",
        "There is no procedure of that name.",
        "`SHOW PROCEDURES` lists them.",
    ),
    ErrorCode(
        "ClientError.Request.Invalid",
        "08N06",
        "The client broke the protocol, or asked for something out of its order: COMMIT without a transaction, an unknown key `samyama.*` in the metadata, a query that is too long.",
        "As the message says.",
    ),
    ErrorCode(
        "ClientError.Request.InvalidFormat",
        "08N06",
        "The body of a request to `/db/NAME/tx` is not the JSON that this endpoint takes. Nothing was done.",
        "As the message says.",
    ),
    ErrorCode(
        "ClientError.Schema.ConstraintAlreadyExists",
        "22N65 22N74",
        "There is a constraint like it under another name, or an index is asked for that a constraint has brought with it.",
        "`IF NOT EXISTS` makes it no error.",
    ),
    ErrorCode(
        "ClientError.Schema.ConstraintValidationFailed",
        "22N77 22N78 22N79",
        "A constraint would be violated, or a node would be deleted that still has relationships. Nothing was done.",
        "Change the data; `MERGE` instead of `CREATE`; `DETACH DELETE`.",
    ),
    ErrorCode(
        "ClientError.Schema.ConstraintWithNameAlreadyExists",
        "22N67",
        "There is a constraint of that name, and it is another one.",
        "Choose another name; `IF NOT EXISTS` makes it no error.",
    ),
    ErrorCode(
        "ClientError.Schema.EquivalentSchemaRuleAlreadyExists",
        "22N65 22N70",
        "There is the same index or constraint already, under the same name.",
        "`IF NOT EXISTS` makes it no error.",
    ),
    ErrorCode(
        "ClientError.Schema.IndexAlreadyExists",
        "22N70 22N73",
        "There is an index like it under another name, or one that is in the way of a constraint.",
        "`IF NOT EXISTS` makes it no error; drop the index before the constraint is made.",
    ),
    ErrorCode(
        "ClientError.Schema.IndexWithNameAlreadyExists",
        "22N71",
        "There is an index of that name, and it is another one.",
        "Choose another name; `IF NOT EXISTS` makes it no error.",
    ),
    ErrorCode(
        "ClientError.Security.AuthProviderFailed",
        "42NFF",
        "The node could not read the keys of the identity provider yet, so it cannot check tokens. Its log says why.",
        "Check `oidc.keys_url`, and whether the node can reach that address.",
    ),
    ErrorCode(
        "ClientError.Security.AuthenticationRateLimit",
        "42NFF",
        "Three wrong passwords in a row were given for this user from this address.",
        "Wait five seconds before the next attempt.",
    ),
    ErrorCode(
        "ClientError.Security.CredentialsExpired",
        "42NFF",
        "The user has to choose a new password before anything else.",
        "`ALTER CURRENT USER SET PASSWORD FROM 'old' TO 'new'`.",
    ),
    ErrorCode(
        "ClientError.Security.Forbidden",
        "42NFF",
        "The user has no privilege for what the statement does, or for impersonating another user. The message names the privilege.",
        "Ask an administrator to grant it: `GRANT`.",
    ),
    ErrorCode(
        "ClientError.Security.TokenExpired",
        "42NFF",
        "The token with which the client has logged on has expired. A transaction that is open is rolled back.",
        "Log on with a new token. Drivers do it themselves with an auth manager (`AuthManagers.bearer` in Python).",
    ),
    ErrorCode(
        "ClientError.Security.Unauthorized",
        "42NFF",
        "The client did not log on, the user name, the password or the token is wrong, or the user was dropped or suspended while the connection was open.",
        "Log on with a user name and a password (scheme `basic`), or with a token (`bearer`). The audit log says why a token is refused.",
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
        "A function or clause was given a value that it cannot take, or a value cannot be sent; or a command names a user or role that does not exist, or exists already.",
        "Change the value; the message says which.",
    ),
    ErrorCode(
        "ClientError.Statement.ArithmeticError",
        "22012 22N28",
        "Division by zero, or an integer beyond 64 bits.",
        "Change the data or the query.",
    ),
    ErrorCode(
        "ClientError.Statement.EntityNotFound",
        "25N13",
        "Something was asked of a node or relationship that this transaction has deleted.",
        _QUERY,
    ),
    ErrorCode(
        "ClientError.Statement.ExternalResourceFailed",
        "22003",
        "`LOAD CSV` cannot read the file or address: not below `load.csv_directory` or `load.csv_web_allowed`, not there, too large, too slow, or not CSV.",
        "As the message says.",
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
        "The query is well-formed and cannot be done with these values (MERGE on null, for example) or on this kind of database.",
        _QUERY,
    ),
    ErrorCode(
        "ClientError.Statement.SyntaxError",
        "42001 42I06 42N62",
        "The query cannot be compiled. The message shows the line with a caret, and often what was meant.",
        _QUERY,
    ),
    ErrorCode(
        "ClientError.Statement.TypeError",
        "22N01 22G03 22N16",
        "A value has a type that the operation cannot take.",
        "Change the value or the query.",
    ),
    ErrorCode(
        "ClientError.Statement.UnsupportedOperationError",
        "42NA1",
        "A clause outside of USE needs a graph, and a composite database has none of its own.",
        "Put the clause behind `USE`, which names the graph.",
    ),
    ErrorCode(
        "ClientError.Transaction.InvalidBookmark",
        "08N12",
        "The bookmark is not one of this database.",
        "Take bookmarks from this cluster only.",
    ),
    ErrorCode(
        "ClientError.Transaction.LockClientStopped",
        "25N14",
        "The transaction has reached its time limit while it waited for another transaction. Nothing was done.",
        "Run it again. If it happens often: make transactions shorter, or give this one more time.",
    ),
    ErrorCode(
        "ClientError.Transaction.Terminated",
        "25N14",
        "The transaction was ended before it was done: by a RESET of the client (Ctrl-C), or by `TERMINATE TRANSACTIONS`.",
        "Nothing was done; run it again if it is wanted.",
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
        "It took longer than `limits.query_timeout_ms`, or ten seconds to compile. Nothing was done.",
        "Make it quicker (`PROFILE`), or raise the limit. A client's own timeout cannot lift it.",
    ),
    ErrorCode(
        "ClientError.Transaction.TransactionTimedOutClientConfiguration",
        "50N42",
        "It took longer than the timeout that the client gave it. Nothing was done.",
        "Make it quicker (`PROFILE`), or give it more time.",
    ),
    ErrorCode(
        "TransientError.Database.DatabaseUnavailable",
        "08N09",
        "The database is stopped, is being opened on this node, or its copy here is quarantined. Nothing was done.",
        "Drivers try again. Connect with `neo4j://`, which finds the nodes that keep the database.",
    ),
    ErrorCode(
        "TransientError.General.DatabaseUnavailable",
        "08N09",
        "No leader is known, or a majority cannot be reached. With GQL status 51N73: the leader's disk is full, and the message "
        "says which. Nothing was done.",
        "Drivers try again for 30 seconds. If it stays: `samyama cluster status`; of a full disk, make room.",
    ),
    ErrorCode(
        "TransientError.General.MemoryPoolOutOfMemoryError",
        "51N73",
        "All statements of a node together, with unread results and half-received messages, need more memory than `limits.memory_bytes_max` leaves beside the graph. Nothing of this one was done.",
        "Run fewer large queries at a time, return less, or raise the limit on a machine that has the memory.",
    ),
    ErrorCode(
        "TransientError.General.OutOfMemoryError",
        "51N73",
        "The write would make the graph grow, and nine tenths of `limits.memory_bytes_max` are used. Nothing was changed. Reads and deletes go on.",
        "Delete what is not needed, or give all nodes more memory: `docs/operations/memory.md`.",
    ),
    ErrorCode(
        "TransientError.Request.NoThreadsAvailable",
        "51N73",
        "Too many statements wait to be compiled or executed, or for their clients to read; or the node or the user has too many connections. Nothing was done.",
        "Send less at a time; pass values as parameters; read results to their end or close their sessions.",
    ),
    ErrorCode(
        "TransientError.Transaction.BookmarkTimeout",
        "08N13",
        "This node has not applied what the bookmark names within `reads.timeout_ms`.",
        "Drivers try again. If it stays, the node lags: `samyama cluster status`.",
    ),
    ErrorCode(
        "TransientError.Transaction.DeadlockDetected",
        "50N05",
        "Transactions waited for each other; this one was ended so that the others go on. Nothing was done.",
        "Drivers run it again. Touch things in the same order in all transactions.",
    ),
    ErrorCode(
        "ClientError.Transaction.HistoryNotKept",
        "22N52",
        "The moment that `samyama.as_of` names has left the history, or a later transaction was too large for it.",
        "Restore that moment from the archive, or raise `history.bytes_max` and `history.retention_ms`.",
    ),
    ErrorCode(
        "ClientError.ChangeDataCapture.InvalidIdentifier",
        "52N26",
        "The change identifier is malformed, of another database, or from before a restore.",
        "Take a new first copy, or begin with `db.cdc.earliest()`.",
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
        "Changes after the identifier are not kept: they are too old or too large, or the feed was off.",
        "Take a new first copy. Raise `history.bytes_max` and `history.retention_ms`.",
    ),
    ErrorCode(
        "TransientError.Transaction.MaximumTransactionLimitReached",
        "51N73",
        "`limits.transactions_max` explicit transactions are open on this node, or the user or the database has its share of them.",
        "Close transactions sooner, or raise the limit.",
    ),
    ErrorCode(
        "TransientError.Transaction.LeaseExpired",
        "25N11",
        "Leadership moved while the transaction was open, or the node on which it lived is lost. Nothing was done.",
        "Drivers run it again.",
    ),
    ErrorCode(
        "TransientError.Transaction.LockAcquisitionTimeout",
        "25N11",
        "The transaction waited for a lock for longer than `limits.lock_timeout_ms`. Nothing was done.",
        "Drivers run it again. `SHOW TRANSACTIONS` on the leader shows which transaction blocks others.",
    ),
    ErrorCode(
        "TransientError.Transaction.Outdated",
        "25N11",
        "Something that the transaction has read was changed by another, it blocked others while idle, leadership moved, or its user lost a privilege while it was open. Nothing was done.",
        "Drivers run it again.",
    ),
    ErrorCode(
        "DatabaseError.Database.UnableToStartDatabase",
        "08N09",
        "A command with `WAIT` has taken effect, but its database has no leader, is not yet on the nodes that should have it, or is not yet closed on nodes that do not answer.",
        "Do not repeat the command. `samyama cluster status` says what is missing.",
    ),
    ErrorCode(
        "DatabaseError.General.UnknownError",
        "50N00 50N42",
        "The node has failed, or met a bug; the message says which, and the node's log says more.",
        "`samyama cluster status`. A bug is worth a report.",
    ),
    ErrorCode(
        "DatabaseError.Schema.TokenLimitReached",
        "50N42",
        "All names of labels, relationship types or properties that a database can have are used: 65,536, 65,536 and 1,048,576.",
        "Put what varies into the values of properties.",
    ),
    ErrorCode(
        "DatabaseError.Schema.ConstraintCreationFailed",
        "50N11",
        "The data that are there do not fulfil the constraint; the message shows where. Nothing was done.",
        "Change the data first.",
    ),
    ErrorCode(
        "DatabaseError.Schema.ConstraintDropFailed",
        "50N12",
        "There is no constraint of that name.",
        "`SHOW CONSTRAINTS` lists them; `IF EXISTS` makes it no error.",
    ),
    ErrorCode(
        "DatabaseError.Schema.IndexDropFailed",
        "22N69 50N10",
        "There is no index of that name, or it belongs to a constraint or to the store.",
        "`SHOW INDEXES` lists them; drop the constraint instead.",
    ),
    ErrorCode(
        "DatabaseError.Statement.ExecutionFailed",
        "50N00 50N42",
        "A bug: the executor met a state that it should not. Or all ids are used, of which a database has 2^52. Or `IN TRANSACTIONS` was ended after some batches were committed. The message says which.",
        "Report it, with the query and the node's log.",
    ),
    ErrorCode(
        "DatabaseError.Transaction.TransactionCommitFailed",
        "08007",
        "The outcome is not known: no majority confirmed the transaction in time (`limits.commit_timeout_ms`), or leadership was lost while it was being committed, and what became of it could not be found out. It may have been done, and may still be. Or it was done and the rest of its rows is lost: the message says which.",
        "Look before you run it again: read what it would have written; under an [idempotency key](../operations/transaction_outcomes.md) it can be run again without looking. Drivers do not retry it.",
    ),
    ErrorCode(
        "DatabaseError.Transaction.TransactionStartFailed",
        "25N05",
        "`CALL { } IN TRANSACTIONS` inside a transaction.",
        "Run it as an auto-commit statement: `session.run`.",
    ),
)

HEAD = """# Errors

Over Bolt every failure has Neo4j's code and a GQL status, so drivers do the right thing: they run transactions again that
failed with a `TransientError` (nothing was done), and nothing else. The embedded API raises a class for each family
(`samyama.errors`). For errors of queries the diagnostic record holds the openCypher TCK's words under `_error_type`, `_phase` and
`_detail`, and the place under `_position`. This page is generated from `python/samyama/_engine/error_codes.py`.
"""

_FAMILIES = {
    "ClientError": "The request is wrong: sending it again gives the same",
    "TransientError": "Nothing was done: drivers send it again",
    "DatabaseError": "The node is at fault, the outcome is not known, or a change of the schema failed",
}


def render() -> str:
    """Return the whole reference page as Markdown."""
    parts = [HEAD]
    for family, codes in groupby(ERROR_CODES, key=lambda code: code.code.split(".")[0]):
        parts.append(
            f"\n## {_FAMILIES[family]}\n\n| code | GQL status | class | meaning | what to do |\n"
            "| --- | --- | --- | --- | --- |\n"
        )
        parts += [
            f"| `{one.full}` | {one.gql} | `{one.raised_as}` | {one.meaning} | {one.advice} |\n"
            for one in codes
        ]
    return "".join(parts)
