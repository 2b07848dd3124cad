"""The iterator over the changes of a database."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, Protocol

from samyama._client.retry import Backoff, RetryPolicy
from samyama._transfer.graph_source import (
    BATCH_CHARACTERS,
    BATCH_ROWS_FIRST,
    LATEST_TRANSACTION,
    next_batch_rows,
)
from samyama.changes.change import Change
from samyama.changes.initial_snapshot import SnapshotPosition, read_snapshot

__all__ = ["ChangeFeed"]


BATCH_CHANGES_MAX = 2_000
#: A request waits this long for a change. Then it is sent again, perhaps to another member.
WAIT_MS = 5_000

_QUERY = """CALL db.cdc.query($after, $selectors) YIELD id, txId, seq, metadata, event
    RETURN id, txId, seq, metadata, event LIMIT $limit"""


class Sessions(Protocol):
    """An embedded database, a client or a Neo4j driver."""

    def session(
        self, *, database: str | None, default_access_mode: Any, fetch_size: int
    ) -> Any: ...


class ChangeFeed:
    """Iterates over the changes of a database, in commit order, each exactly once.

    It waits for changes without polling, and fails over to another member. The database needs the option
    ``txLogEnrichment``.

    Args:
        source: The result of :func:`open` or :func:`connect`, or a Neo4j driver.
        database: The database name. None means the home database.
        after: ``now``, ``earliest``, ``snapshot``, or a saved :attr:`position`. ``snapshot`` starts with an initial
            snapshot of all nodes and relationships, followed by exactly the later changes.
        selectors: As for ``db.cdc.query``. Not supported with an initial snapshot.
        follow: Whether to wait for further changes. Otherwise the iteration ends once it has caught up.
        retry_s: How long to retry transient errors.

    Raises:
        ValueError: Selectors were combined with an initial snapshot.
        SamyamaError: The feed is off, the position is invalid, or the changes after it are no longer kept. A driver
            raises its own exceptions.

    Examples:
        >>> _ = db.execute("ALTER DATABASE neo4j SET OPTION txLogEnrichment 'FULL'")
        >>> _ = db.execute("CREATE (:Person {name: 'Ada'})")
        >>> feed = samyama.ChangeFeed(db, after="snapshot", follow=False)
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
        if selectors and (after == "snapshot" or SnapshotPosition.parse(after)):
            raise ValueError(
                "the initial snapshot covers the whole graph, and does not support selectors"
            )
        if not after:
            raise ValueError("`after` must be now, earliest, snapshot or a position")
        self._source, self._database, self._selectors = (
            source,
            database,
            [dict(selector) for selector in selectors],
        )
        self._follow, self._retry = follow, RetryPolicy(retry_s)
        #: How many changes are expected to fill a batch. Any that do not fit have to be fetched again.
        self._limit = BATCH_CHANGES_MAX
        #: Save this to resume later. It follows the last change yielded, and also advances past changes that the
        #: selectors exclude.
        self.position = after
        if after in ("now", "earliest", "snapshot"):
            self.position = self._retry.call(self._first_position, retryable=_is_retryable)

    def __iter__(self) -> Iterator[Change]:
        for batch in self.batches():
            end = self.position
            for change in batch:
                self.position = change.id
                yield change
            self.position = end

    def batches(self) -> Iterator[list[Change]]:
        """Iterate over the changes in batches.

        Returns:
            Lists of changes. :attr:`position` follows each batch, which is empty if only the position advanced.

        Examples:
            >>> _ = db.execute("ALTER DATABASE neo4j SET OPTION txLogEnrichment 'DIFF'")
            >>> feed = samyama.ChangeFeed(db, follow=False)
            >>> _ = db.execute("CREATE (), ()")
            >>> [len(batch) for batch in feed.batches()]
            [2]
        """
        backoff = Backoff(self._retry)
        while at := SnapshotPosition.parse(self.position):
            try:
                yield from self._snapshot_batches(at, backoff)
            except Exception as error:
                if not _is_retryable(error):
                    raise
                backoff.wait(error)
        while True:
            changes, position, is_caught_up = self._retry.call(
                self._next_batch, retryable=_is_retryable
            )
            if position != self.position:
                self.position = position
                yield changes
            if is_caught_up and not self._follow:
                return

    @contextmanager
    def _transaction(self, metadata: dict[str, Any]) -> Iterator[Any]:
        # At a weaker level, a lagging member could move the position backwards.
        metadata = metadata | {"samyama.read": "linearizable"}
        session = self._source.session(
            database=self._database, default_access_mode="READ", fetch_size=BATCH_ROWS_FIRST
        )
        try:
            yield session.begin_transaction(metadata=metadata)
        finally:
            # An error here would replace GeneratorExit, and be retried after the consumer has left.
            with suppress(Exception):
                session.close()

    def _first_position(self) -> str:
        with self._transaction({}) as transaction:
            # Fails early for a user who may not read the whole graph.
            transaction.run(
                _QUERY, {"after": "", "selectors": self._selectors, "limit": 1}
            ).values()
            procedure = "earliest" if self.position == "earliest" else "current"
            [[cursor]] = transaction.run(f"CALL db.cdc.{procedure}()").values()
            [[number]] = transaction.run(LATEST_TRANSACTION).values()
        return str(SnapshotPosition(cursor, number) if self.position == "snapshot" else cursor)

    def _snapshot_batches(self, at: SnapshotPosition, backoff: Backoff) -> Iterator[list[Change]]:
        with self._transaction({"samyama.as_of": at.tx_id}) as transaction:
            changes = read_snapshot(transaction, at)
            while batch := _take_batch(changes, BATCH_CHANGES_MAX)[0]:
                self.position = batch[-1].id
                backoff.reset()
                yield batch
        self.position = at.cursor
        yield []

    def _next_batch(self) -> tuple[list[Change], str, bool]:
        """Return changes, the position after them, and whether the feed has caught up."""
        waiting = {"samyama.changes_after": self.position, "samyama.wait_ms": WAIT_MS}
        with self._transaction(waiting if self._follow else {}) as transaction:
            parameters = {
                "after": self.position,
                "selectors": self._selectors,
                "limit": self._limit,
            }
            rows = transaction.run(_QUERY, parameters)
            changes, characters, is_full = _take_batch((Change(*row) for row in rows), self._limit)
            if changes:
                self._limit = next_batch_rows(
                    self._limit, characters / len(changes), BATCH_CHANGES_MAX
                )
            if is_full:
                return changes, changes[-1].id, False
            [[current]] = transaction.run("CALL db.cdc.current()").values()
        return changes, current, True


def _take_batch(changes: Iterator[Change], count_max: int) -> tuple[list[Change], int, bool]:
    """Return the next changes, their size in characters, and whether a limit has ended the batch."""
    batch, characters = [], 0
    for change in changes:
        batch.append(change)
        characters += len(repr(change.event))
        if len(batch) == count_max or characters >= BATCH_CHARACTERS:
            return batch, characters, True
    return batch, characters, False


def _is_retryable(error: Exception) -> bool:
    """A slow consumer can make the snapshot's transaction time out, and a leaving member can terminate it."""
    code = str(getattr(error, "code", ""))
    is_retryable = getattr(error, "is_retryable", lambda: getattr(error, "retryable", False))
    codes = ("TransactionTimedOut", "Terminated", "NotALeader")
    return (
        isinstance(error, ConnectionError | TimeoutError)
        or is_retryable()
        or any(part in code for part in codes)
    )
