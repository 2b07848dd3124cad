"""One row of the change feed."""

from typing import Any, NamedTuple

__all__ = ["Change"]


class Change(NamedTuple):
    """The net change of one node or relationship in one transaction, as ``db.cdc.query`` returns it.

    Attributes:
        id: Pass it as ``after`` to resume with the next change.
        tx_id: The transaction number.
        seq: The position of the change in its transaction, from 0.
        metadata: ``executingUser``, ``txCommitTime``, ``txMetadata`` and more. Empty in the initial snapshot.
        event: ``eventType``, ``operation``, ``elementId``, ``state`` and more. A snapshot has the operation ``r``.

    Examples:
        >>> _ = db.execute("ALTER DATABASE neo4j SET OPTION txLogEnrichment 'FULL'")
        >>> feed = samyama.ChangeFeed(db, follow=False)
        >>> _ = db.execute("CREATE (:Person {name: 'Ada'})")
        >>> [change.event["state"]["after"] for change in feed]
        [{'labels': ['Person'], 'properties': {'name': 'Ada'}}]
    """

    id: str
    tx_id: int
    seq: int
    metadata: dict[str, Any]
    event: dict[str, Any]
