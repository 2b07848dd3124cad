"""Reads everything in a database as records, through one read transaction: all records belong to the same view.

Constraints and indexes come first, as the statements that create them: ``{"constraint": TEXT}`` and
``{"index": TEXT}``. Then there is ``{"n": ID, "l": LABELS, "p": PROPERTIES}`` for each node, and
``{"r": ID, "t": TYPE, "s": START, "e": END, "p": PROPERTIES}`` for each relationship.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from samyama._client.session import Session, Transaction
from samyama._transfer.backup.file import Contents, Head, new_head
from samyama._transfer.backup.values import encode

__all__ = ["Export", "export_graph"]


class Export:
    """An export in progress: its head, its numbers of records, and the records, which can be read once."""

    def __init__(self, transaction: Transaction, program: str) -> None:
        self._transaction = transaction
        count = transaction.run("MATCH (n) RETURN count(n) AS nodes")
        nodes = count.single(strict=True)["nodes"]
        summary = count.consume()
        self.require_everything()
        relationships = transaction.run("MATCH ()-[r]->() RETURN count(r) AS n")
        self.head: Head = new_head(program, summary.index, summary.term)
        self.schema = [*self._constraints(), *self._indexes()]
        self.contents = Contents(
            schema=len(self.schema),
            nodes=nodes,
            relationships=relationships.single(strict=True)["n"],
        )

    def require_everything(self) -> None:
        """What a user may not see does not exist for them, so no query would notice that it is missing.

        The answer covers all statements of the transaction so far, and so a DENY that was revoked again.

        Raises: ValueError: the user may not see all of the database.
        """
        if not self._transaction.run("CALL samyama.seesEverything()").single(strict=True)[0]:
            raise ValueError(
                "the privileges of this user hide a part of the database, or did so during this command,"
                " and a copy must be complete:"
                " use one who has MATCH {*} on all of its graph, and no DENY of TRAVERSE, READ or MATCH"
            )

    def _constraints(self) -> Iterator[dict[str, Any]]:
        query = "SHOW CONSTRAINTS YIELD name, createStatement RETURN createStatement ORDER BY name"
        for record in self._transaction.run(query):
            yield {"constraint": record[0]}

    def _indexes(self) -> Iterator[dict[str, Any]]:
        """Yield the indexes, except the look-up indexes that every store has, and those that belong to a constraint."""
        query = (
            "SHOW INDEXES YIELD name, type, owningConstraint, createStatement"
            " WHERE type <> 'LOOKUP' AND owningConstraint IS NULL RETURN createStatement ORDER BY name"
        )
        for record in self._transaction.run(query):
            yield {"index": record[0]}

    def records(self) -> Iterator[dict[str, Any]]:
        """Yield all records, in an order in which they can be loaded.

        Raises: ValueError: the user's privileges have changed in the meantime, so that something may be missing.
        """
        yield from self.schema
        self.require_everything()
        nodes = self._transaction.run(
            "MATCH (n) RETURN id(n) AS id, labels(n) AS labels, properties(n) AS properties"
        )
        for id, labels, properties in nodes:
            yield {"n": id, "l": labels, "p": _properties(properties)}
        self.require_everything()
        relationships = self._transaction.run(
            "MATCH (s)-[r]->(e) RETURN id(r) AS id, type(r) AS type, id(s) AS s, id(e) AS e,"
            " properties(r) AS properties"
        )
        for id, type, start, end, properties in relationships:
            yield {"r": id, "t": type, "s": start, "e": end, "p": _properties(properties)}
        self.require_everything()


def _properties(properties: dict[str, Any]) -> dict[str, Any]:
    return {key: encode(value) for key, value in properties.items()}


@contextmanager
def export_graph(session: Session, program: str) -> Iterator[Export]:
    """Export what ``session``, whose access mode must be READ, sees now.

    The transaction sets no time limit: the view that it holds needs more memory only as the graph
    changes. The node's ``limits.query_timeout_ms`` applies to it as to any other.

    Raises: ValueError: the user may not see all of the database.
    """
    with session.begin_transaction() as transaction:
        yield Export(transaction, program)
