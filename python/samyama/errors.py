"""The exceptions that Samyama raises.

Every failure that the engine reports is a :class:`SamyamaError` with Neo4j's ``code`` and the GQL
status. Errors of a query also have their position in the text, and the names by which the
openCypher TCK classifies them (``error_type``, ``phase``, ``detail``)::

    SamyamaError
    ├── ClientError          the request is wrong: sending it again gives the same
    │   ├── QueryError       a query does not compile, or fails while it runs
    │   └── ConstraintError  a constraint would be violated
    ├── TransientError       nothing was done: run it again (retryable)
    └── DatabaseError        the engine is at fault
        └── OutcomeUnknown   the commit may have happened: look before you repeat it
    ResultError              (a ValueError) a result does not hold what was asked for, or was read already
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

__all__ = [
    "ClientError",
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


#: The only code that means that the outcome of a commit is unknown.
OUTCOME_UNKNOWN_CODE = "Neo.DatabaseError.Transaction.TransactionCommitFailed"


class Position(NamedTuple):
    """A place in the text of a query.

    Attributes:
        offset: The number of characters before the place.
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
    """Base class of all failures that the engine reports.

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

    def __init__(
        self, message: str, code: str, gql_status: str, diagnostics: Mapping[str, Any] | None = None
    ) -> None:
        super().__init__(message)
        self.message = message
        self.code = code
        self.gql_status = gql_status
        self.diagnostics: dict[str, Any] = dict(diagnostics or {})

    def __reduce__(self) -> tuple[Any, ...]:
        # By default, pickle would call the class with the message only.
        return type(self), (self.message, self.code, self.gql_status, self.diagnostics)

    @property
    def retryable(self) -> bool:
        """True if nothing was done and the same transaction may succeed when it is run again."""
        return isinstance(self, TransientError)

    @property
    def error_type(self) -> str:
        """The kind of error as the TCK names it, for example ``SyntaxError``; empty if it is no error of a query."""
        return str(self.diagnostics.get("_error_type", ""))

    @property
    def phase(self) -> str:
        """When a query failed: ``compile time`` or ``runtime``; empty if it is no error of a query."""
        return str(self.diagnostics.get("_phase", ""))

    @property
    def detail(self) -> str:
        """The detail as the TCK names it, for example ``UndefinedVariable``; empty if there is none."""
        return str(self.diagnostics.get("_detail", ""))

    @property
    def position(self) -> Position | None:
        """The place in the query, or None if the error concerns no particular place."""
        found = self.diagnostics.get("_position")
        return (
            Position(found["offset"], found["line"], found["column"])
            if isinstance(found, dict)
            else None
        )


class ClientError(SamyamaError):
    """The request is wrong. Sending it again gives the same error."""


class QueryError(ClientError):
    """A query does not compile or fails while it runs."""


class ConstraintError(ClientError):
    """A constraint would be violated."""


class TransientError(SamyamaError):
    """Nothing was done. The same transaction may succeed when it is run again."""


class DatabaseError(SamyamaError):
    """The engine is at fault."""


class OutcomeUnknown(DatabaseError):
    """The commit may have happened or not. It is never repeated automatically: check the data first."""


class ResultError(ValueError):
    """A result does not hold the one row that was asked for, or it has been consumed or ended already."""


def from_failure(
    code: str, gql_status: str, message: str, diagnostics: Mapping[str, Any]
) -> SamyamaError:
    """Make the exception for a failure that the engine reports.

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
    if code == OUTCOME_UNKNOWN_CODE:
        kind = OutcomeUnknown
    elif code.startswith("Neo.TransientError."):
        kind = TransientError
    elif code == "Neo.ClientError.Schema.ConstraintValidationFailed":
        kind = ConstraintError
    elif code.startswith("Neo.DatabaseError.Schema."):
        # Neo4j files these under errors of the database, although the statement or the data cause
        # them.
        kind = ClientError
    elif code.startswith(("Neo.ClientError.Statement.", "Neo.ClientError.Procedure.")):
        kind = QueryError
    elif code.startswith("Neo.ClientError."):
        kind = ClientError
    return kind(message, code, gql_status, diagnostics)
