"""Raises Python's recursion limit for deeply nested queries.

The front end is recursive, and uses about fifteen frames per parenthesis. Python's default limit of a thousand calls
would therefore reject a query with sixty nested parentheses.

The limit applies to all threads of the process, and Samyama may be embedded in another program. So the limit is
raised only for a query that has reached it, and only while that text is being processed.

The higher limit is safe. Calls from Python to Python use no space on the thread's native stack, and the parser
rejects queries that nest deeper than ``DEPTH_MAX``.
"""

import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from threading import Lock

from samyama._cypher.errors import NESTED_TOO_DEEP, CypherError

__all__ = ["with_deep_recursion"]


#: Enough frames for any query that the parser accepts.
FRAMES_MAX = 30_000

# Protects the two variables below.
_lock = Lock()
# The number of threads that need the raised limit now.
_users = 0
# The limit to restore when no thread needs the raised one.
_original_limit = 0


def with_deep_recursion[T](text: str, work: Callable[[], T]) -> T:
    """Runs ``work``. If it exceeds Python's default recursion limit, runs it again with a higher one.

    Raises: CypherError: the query ``text`` also exceeds the higher limit, which includes the caller's frames.
    """
    with suppress(RecursionError):
        return work()
    with suppress(RecursionError), _raised_limit():
        return work()
    message = "The query nests too deeply; split it into several clauses"
    raise CypherError(text, 0, message, NESTED_TOO_DEEP)


@contextmanager
def _raised_limit() -> Iterator[None]:
    """Raises the limit. Several threads may be inside: the first raises it, the last restores it."""
    global _users, _original_limit
    with _lock:
        if not _users:
            _original_limit = sys.getrecursionlimit()
            sys.setrecursionlimit(max(_original_limit, FRAMES_MAX))
        _users += 1
    try:
        yield
    finally:
        with _lock:
            _users -= 1
            # Preserve a limit that the host program set in the meantime.
            if not _users and sys.getrecursionlimit() == max(_original_limit, FRAMES_MAX):
                sys.setrecursionlimit(_original_limit)
