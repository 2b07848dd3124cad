"""The exceptions that Samyama raises, whether embedded, over Bolt or over HTTP.

A :class:`SamyamaError` has Neo4j's ``code`` and a GQL status. A query error also has a position and its
openCypher TCK classification (``error_type``, ``phase``, ``detail``)::

    SamyamaError
    ├── ClientError          the request is invalid; retrying does not help
    │   ├── QueryError       a query fails to compile or run
    │   ├── ConstraintError  a constraint would be violated
    │   ├── AuthError        the login was rejected
    │   └── Rejected         an administrative operation was rejected
    ├── TransientError       retryable: nothing was committed
    │   └── Unavailable      the server cannot serve the request right now
    │       └── Unreachable  the server does not respond (also a ConnectionError)
    ├── DatabaseError        an internal error
    │   └── OutcomeUnknown   the write may have been committed
    └── CheckFailed          a backup or other input failed validation
    ResultError              a result is consumed or lacks the requested row (a ValueError)
"""

from collections.abc import Mapping
from typing import Any, NamedTuple

from samyama._base import codes

__all__ = [
    "ClientError",
    "AuthError",
    "Rejected",
    "Unavailable",
    "Unreachable",
    "CheckFailed",
    "ConstraintError",
    "DatabaseError",
    "OutcomeUnknown",
    "Position",
    "QueryError",
    "ResultError",
    "SamyamaError",
    "TransientError",
    "from_failure",
]


class Position(NamedTuple):
    """A position in a query.

    Attributes:
        offset: The number of characters before the position.
        line: The line, from 1.
        column: The column, from 1.

    Examples:
        >>> try:
        ...     db.execute("RETURN nobody")
        ... except QueryError as error:
        ...     print(error.position)
        Position(offset=7, line=1, column=8)
    """

    offset: int
    line: int
    column: int


class SamyamaError(Exception):
    """The base class of database and client errors.

    Attributes:
        message: What happened, where, and what to do about it.
        code: Neo4j's code, ``Neo.ClientError.Statement.SyntaxError``.
        gql_status: The GQL status, ``42001``.
        diagnostics: The diagnostic record.

    Examples:
        >>> import samyama
        >>> with samyama.open() as db:
        ...     try:
        ...         db.execute("RETURN 1 +")
        ...     except samyama.SamyamaError as error:
        ...         print(error.code, error.position.column, error.retryable)
        Neo.ClientError.Statement.SyntaxError 11 False
    """

    code = codes.UNKNOWN_ERROR
    gql_status = "50N42"

    def __init__(
        self,
        message: str,
        code: str = "",
        gql_status: str = "",
        diagnostics: Mapping[str, Any] | None = None,
    ) -> None:
        # Neo4j's tools parse this part of a message, but it means nothing in a Python traceback.
        super().__init__(message.replace("Caused by: java.lang.RuntimeException: ", ""))
        self.message = message
        self.code = code or self.code
        self.gql_status = gql_status or self.gql_status
        self.diagnostics: dict[str, Any] = dict(diagnostics or {})

    def __reduce__(self) -> tuple[Any, ...]:
        # By default, pickle would call the class with the message only.
        return type(self), (self.message, self.code, self.gql_status, self.diagnostics)

    @property
    def retryable(self) -> bool:
        """True if nothing was committed and a retry may succeed."""
        return isinstance(self, TransientError)

    @property
    def error_type(self) -> str:
        """The TCK error type, such as ``SyntaxError``. Empty unless a query failed."""
        return str(self.diagnostics.get("_error_type", ""))

    @property
    def phase(self) -> str:
        """``compile time`` or ``runtime``. Empty unless a query failed."""
        return str(self.diagnostics.get("_phase", ""))

    @property
    def detail(self) -> str:
        """The TCK error detail, such as ``UndefinedVariable``, or an empty string."""
        return str(self.diagnostics.get("_detail", ""))

    @property
    def position(self) -> Position | None:
        """The position in the query, if any."""
        found = self.diagnostics.get("_position")
        return (
            Position(found["offset"], found["line"], found["column"])
            if isinstance(found, dict)
            else None
        )


class ClientError(SamyamaError):
    """The request is invalid. Retrying it gives the same error."""


class QueryError(ClientError):
    """A query failed to compile or run."""


class ConstraintError(ClientError):
    """A constraint would be violated."""


class AuthError(ClientError):
    """The login was rejected. It is never retried, because repeated failures lock the user out."""

    code, gql_status = codes.UNAUTHORIZED, "42NFF"


class Rejected(ClientError):
    """An administrative operation, such as a restore or a membership change, was rejected."""

    code = codes.INVALID_REQUEST


class TransientError(SamyamaError):
    """Nothing was committed, and the transaction may succeed if retried."""


class Unavailable(TransientError):
    """The server cannot serve the request right now, for example during an election."""

    code, gql_status = codes.UNAVAILABLE, "08N09"


class Unreachable(Unavailable, ConnectionError):
    """No server responds, or the connection was lost before a commit was requested."""

    code, gql_status = codes.COMMUNICATION_ERROR, "08006"


class DatabaseError(SamyamaError):
    """An internal error."""


class OutcomeUnknown(DatabaseError):
    """The write may have been committed. It is retried only if it has an idempotency key."""

    code, gql_status = codes.COMMIT_FAILED, "08007"


class CheckFailed(SamyamaError):
    """A backup, an import file or a migration source failed validation."""

    code = Rejected.code


class ResultError(ValueError):
    """A result does not have exactly the requested row, or is already consumed or closed."""


def from_failure(
    code: str, gql_status: str, message: str, diagnostics: Mapping[str, Any]
) -> SamyamaError:
    """Create the exception for a failure reported by the engine.

    Args:
        code: Neo4j's code, which decides the class.
        gql_status: The GQL status, of five characters.
        message: What happened.
        diagnostics: The diagnostic record.

    Returns:
        The exception, which the caller raises.

    Examples:
        >>> from_failure("Neo.ClientError.Statement.SyntaxError", "42001", "Invalid input", {})
        QueryError('Invalid input')
    """
    kind: type[SamyamaError] = DatabaseError
    if code == codes.COMMIT_FAILED:
        kind = OutcomeUnknown
    elif code in (AuthError.code, codes.AUTHENTICATION_RATE_LIMIT):
        kind = AuthError
    elif code in (Unavailable.code, codes.DATABASE_UNAVAILABLE):
        kind = Unavailable
    elif code.startswith(codes.TRANSIENT_ERRORS):
        kind = TransientError
    elif code == codes.CONSTRAINT_VALIDATION_FAILED:
        kind = ConstraintError
    elif code.startswith(codes.SCHEMA_ERRORS):
        # Neo4j classifies these as database errors, although the statement or the data is at fault.
        kind = ClientError
    elif code.startswith((codes.STATEMENT_ERRORS, codes.PROCEDURE_ERRORS)):
        kind = QueryError
    elif code.startswith(codes.CLIENT_ERRORS):
        kind = ClientError
    return kind(message, code, gql_status, diagnostics)
