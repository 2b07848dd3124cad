"""Classifies a failed write as definitely not applied, or of unknown outcome.

Drivers retry only writes that definitely failed, and the history checkers rely on the same distinction. The rule is
that of Bolt: after a ``TransientError`` or a ``ClientError`` nothing was committed. After any other failure of a
commit, and after a connection was lost while a response was pending, the outcome is unknown.
"""

from __future__ import annotations

from typing import Literal

from samyama.testing.bolt import BoltFailure, ConnectionLost

__all__ = ["COMMIT_FAILED", "Told", "told_by"]

Told = Literal["acknowledged", "refused", "unknown"]

#: The server's error code for an unknown commit outcome. Drivers do not retry it.
COMMIT_FAILED = "Neo.DatabaseError.Transaction.TransactionCommitFailed"
CERTAIN = ("Neo.TransientError.", "Neo.ClientError.")


def told_by(error: Exception) -> tuple[Told, str]:
    """Return what an error says about the write that failed.

    Args:
        error: An error of :mod:`samyama.testing.bolt` or of Neo4j's driver. Any other error is a bug in the
            test, and is re-raised.

    Returns:
        The word ``refused`` or ``unknown``, and the code or name of the error.

    Examples:
        >>> from samyama.testing.bolt import ConnectionLost
        >>> told_by(ConnectionLost("reset", asked=True))
        ('unknown', 'ConnectionLost')
    """
    if isinstance(error, ConnectionLost):
        return ("unknown" if error.asked else "refused"), "ConnectionLost"
    code = error.code if isinstance(error, BoltFailure) else _code_of_driver(error)
    return ("refused" if code.startswith(CERTAIN) else "unknown"), code


def _code_of_driver(error: Exception) -> str:
    from neo4j.exceptions import DriverError, Neo4jError

    if isinstance(error, Neo4jError):
        return error.code or type(error).__name__
    if isinstance(error, DriverError):
        # Some of these errors are raised before anything was sent, but "unknown" is always a
        # correct answer.
        return type(error).__name__
    raise error
