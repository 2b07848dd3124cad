"""The iterator over the changes of a database."""

from __future__ import annotations

import itertools
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, Protocol, TypeVar

from samyama._client.retry import Backoff, RetryPolicy
from samyama.changes.change import Change
from samyama.changes.first_copy import CopyPosition, read_copy

__all__ = ["ChangeFeed"]

T = TypeVar("T")

BATCH_CHANGES_MAX = 2_000
#: A request waits this long for a change. Then it is sent again, perhaps to another member.
WAIT_MS = 5_000

_QUERY = """CALL db.cdc.query($after, $selectors) YIELD id, txId, seq, metadata, event
    RETURN id, txId, seq, metadata, event LIMIT $limit"""


class Sessions(Protocol):
    """An embedded database, or a driver of Neo4j."""

    def session(self, *, database: str | None, default_access_mode: Any) -> Any: ...


class ChangeFeed:
    """Iterates over the changes of a database, in the order of their commits. It gives each change once.

    It waits for changes without polling, and goes on at another member after a failure. The database needs the option
    ``txLogEnrichment``.

    Args:
        source: A :class:`Database`, or a driver of Neo4j.
        database: Its name. None means the home database.
        after: ``now``, ``earliest``, ``copy``, or a :attr:`position` from earlier. ``copy`` begins with all nodes and
            relationships, and goes on with exactly the changes that they lack.
        selectors: As for ``db.cdc.query``. A first copy has none.
        follow: Whether to wait for further changes. Otherwise the iteration ends when there are none at present.
        retry_s: For how long failures that may pass are tried again.

    Raises:
        ValueError: A first copy was given selectors.
        SamyamaError: The feed is off, the position is invalid, or the changes after it are no longer kept. A driver
            raises its own exceptions.

    Examples:
        >>> _ = db.execute("ALTER DATABASE neo4j SET OPTION txLogEnrichment 'FULL'")
        >>> _ = db.execute("CREATE (:Person {name: 'Ada'})")
        >>> feed = samyama.ChangeFeed(db, after="copy", follow=False)
        >>> _ = db.execute("MATCH (p:Person) DELETE p")
        >>> [change.event["operation"] for change in feed]
        ['r', 'd']
    """

    def __init__(
        self,
        source: Sessions,
        *,
        database: str | None = None,
        after: str = "now",
        selectors: Sequence[Mapping[str, Any]] = (),
        follow: bool = True,
        retry_s: float = 300,
    ) -> None:
        if selectors and (after == "copy" or CopyPosition.parse(after)):
            raise ValueError("a first copy is of the whole graph, and has no selectors")
        if not after:
            raise ValueError("after is now, earliest, copy, or a position")
        self._source, self._database, self._selectors = (
            source,
            database,
            [dict(one) for one in selectors],
        )
        self._follow, self._backoff = follow, Backoff(RetryPolicy(retry_s))
        #: Store it to go on later. It is behind the last change that was handed out, and also moves past those that the
        #: selectors leave out.
        self.position = after
        if after in ("now", "earliest", "copy"):
            self.position = self._retried(self._first_position)

    def __iter__(self) -> Iterator[Change]:
        for batch in self.batches():
            end = self.position
            for change in batch:
                self.position = change.id
                yield change
            self.position = end

    def batches(self) -> Iterator[list[Change]]:
        """Iterate over the changes in lists.

        Returns:
            The lists. :attr:`position` is behind each one, which is empty if only that has moved.

        Examples:
            >>> _ = db.execute("ALTER DATABASE neo4j SET OPTION txLogEnrichment 'DIFF'")
            >>> feed = samyama.ChangeFeed(db, follow=False)
            >>> _ = db.execute("CREATE (), ()")
            >>> [len(batch) for batch in feed.batches()]
            [2]
        """
        while at := CopyPosition.parse(self.position):
            try:
                yield from self._copy_batches(at)
            except Exception as error:
                self._pause_after(error)
        while True:
            changes, position, is_all = self._retried(self._next_batch)
            if position != self.position:
                self.position = position
                yield changes
            if is_all and not self._follow:
                return

    @contextmanager
    def _transaction(self, metadata: dict[str, Any]) -> Iterator[Any]:
        # At a weaker level, a member that is behind would set the position back.
        metadata = metadata | {"samyama.read": "linearizable"}
        session = self._source.session(database=self._database, default_access_mode="READ")
        try:
            yield session.begin_transaction(metadata=metadata)
        finally:
            # An error from here would replace the exit of a consumer, and be tried again without one.
            with suppress(Exception):
                session.close()

    def _first_position(self) -> str:
        with self._transaction({}) as transaction:
            # This fails for a user who would get only a part of the copy.
            transaction.run(
                _QUERY, {"after": "", "selectors": self._selectors, "limit": 1}
            ).values()
            procedure = "earliest" if self.position == "earliest" else "current"
            [[cursor]] = transaction.run(f"CALL db.cdc.{procedure}()").values()
            [[number]] = transaction.run("CALL samyama.history.range() YIELD latest").values()
        return str(CopyPosition(cursor, number) if self.position == "copy" else cursor)

    def _copy_batches(self, at: CopyPosition) -> Iterator[list[Change]]:
        with self._transaction({"samyama.as_of": at.tx_id}) as transaction:
            changes = read_copy(transaction, at)
            while batch := list(itertools.islice(changes, BATCH_CHANGES_MAX)):
                self.position = batch[-1].id
                self._backoff.reset()
                yield batch
        self.position = at.cursor
        yield []

    def _next_batch(self) -> tuple[list[Change], str, bool]:
        """Return changes, the position after them, and whether there are no more at present."""
        waiting = {"samyama.changes_after": self.position, "samyama.wait_ms": WAIT_MS}
        with self._transaction(waiting if self._follow else {}) as transaction:
            parameters = {
                "after": self.position,
                "selectors": self._selectors,
                "limit": BATCH_CHANGES_MAX,
            }
            changes = [Change(*row) for row in transaction.run(_QUERY, parameters).values()]
            if len(changes) == BATCH_CHANGES_MAX:
                return changes, changes[-1].id, False
            [[current]] = transaction.run("CALL db.cdc.current()").values()
        return changes, current, True

    def _retried(self, work: Callable[[], T]) -> T:
        while True:
            try:
                result = work()
                self._backoff.reset()
                return result
            except Exception as error:
                self._pause_after(error)

    def _pause_after(self, error: Exception) -> None:
        """Raise an error that will not pass, or has lasted for too long."""
        if not _may_pass(error):
            raise error
        self._backoff.wait(error)


def _may_pass(error: Exception) -> bool:
    """A slow consumer can make the transaction of a first copy time out, and a leaving member can terminate it."""
    code = str(getattr(error, "code", ""))
    is_retryable = getattr(error, "is_retryable", lambda: getattr(error, "retryable", False))
    passing = ("TransactionTimedOut", "Terminated", "NotALeader")
    return (
        isinstance(error, ConnectionError | TimeoutError)
        or is_retryable()
        or any(one in code for one in passing)
    )
