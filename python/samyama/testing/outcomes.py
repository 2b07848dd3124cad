"""Classifies a failed write as definitely not applied, or of unknown outcome.

Drivers retry only writes that definitely failed, and the history checkers rely on the same distinction. It follows
Bolt's rule: after a ``TransientError`` or a ``ClientError`` nothing was committed. After any other failure of a commit,
and after a connection was lost while a response was pending, the outcome is unknown.
"""

from typing import Literal

from samyama._base import codes
from samyama.testing.bolt import BoltFailure, ConnectionLost

__all__ = ["COMMIT_FAILED", "ErrorOutcome", "classify_error"]

ErrorOutcome = Literal["acknowledged", "rejected", "unknown"]

#: The server's error code for an unknown commit outcome. Drivers do not retry it.
COMMIT_FAILED = codes.COMMIT_FAILED
DEFINITE_FAILURES = (codes.TRANSIENT_ERRORS, codes.CLIENT_ERRORS)


def classify_error(error: Exception) -> tuple[ErrorOutcome, str]:
    """Return the outcome of a write that failed with this error.

    Args:
        error: An error of :mod:`samyama.testing.bolt` or of Neo4j's driver. Any other error is a bug in the
            test, and is re-raised.

    Returns:
        Either ``rejected`` or ``unknown``, and the code or name of the error.

    Examples:
        >>> from samyama.testing.bolt import ConnectionLost
        >>> classify_error(ConnectionLost("reset", in_flight=True))
        ('unknown', 'ConnectionLost')
    """
    if isinstance(error, ConnectionLost):
        return ("unknown" if error.in_flight else "rejected"), "ConnectionLost"
    code = error.code if isinstance(error, BoltFailure) else _driver_error_code(error)
    return ("rejected" if code.startswith(DEFINITE_FAILURES) else "unknown"), code


def _driver_error_code(error: Exception) -> str:
    from neo4j.exceptions import DriverError, Neo4jError

    if isinstance(error, Neo4jError):
        return error.code or type(error).__name__
    if isinstance(error, DriverError):
        # Some of these errors are raised before anything was sent, but "unknown" is always safe.
        return type(error).__name__
    raise error
