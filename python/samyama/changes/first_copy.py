"""Reads all nodes and relationships as they were at a cursor, as changes with the operation ``r``.

The copy names its transaction with ``samyama.as_of``, so it can go on at any member while that moment is kept.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, NamedTuple

from samyama.changes.change import Change

__all__ = ["CopyPosition", "read_copy"]

_KEYS = """SHOW CONSTRAINTS YIELD type, entityType, labelsOrTypes, properties WHERE type ENDS WITH 'KEY'
    RETURN entityType, labelsOrTypes[0], properties"""
#: Each statement has the privileges of its own moment. This fails if they hid a part of the graph from an earlier one.
_CHECK = """CALL db.cdc.query($cursor) YIELD id WITH count(id) AS changes
    CALL samyama.seesEverything() YIELD everything
    CALL apoc.util.validate(NOT everything, 'the initial copy is only for users who may read the whole graph', [])
    RETURN changes"""
_NODES = """MATCH (n) WHERE id(n) > $after WITH n ORDER BY id(n)
    RETURN id(n), elementId(n), labels(n), properties(n)"""
_RELATIONSHIPS = """MATCH (a)-[r]->(b) WHERE id(r) > $after WITH a, r, b ORDER BY id(r)
    RETURN id(r), elementId(r), type(r), properties(r),
        [n IN [a, b] | [elementId(n), labels(n), [key IN $keys | n[key]]]]"""


class CopyPosition(NamedTuple):
    """A place in a first copy. As a string, it is the id of a change."""

    #: Where the feed goes on after the copy, and the transaction of that cursor.
    cursor: str
    tx_id: int
    #: The number of changes so far.
    seq: int = 0
    #: ``n`` or ``r``, and the id of the last such entity.
    kind: str = "n"
    last: int = -1

    def __str__(self) -> str:
        return "/".join(map(str, self))

    @classmethod
    def parse(cls, id: str) -> CopyPosition | None:
        """Return None for any other id, which the database then judges."""
        match id.split("/"):
            case [cursor, tx_id, seq, ("n" | "r") as kind, last] if (
                tx_id + seq + last.removeprefix("-")
            ).isdecimal():
                return cls(cursor, int(tx_id), int(seq), kind, int(last))
        return None


def _read_all(transaction: Any, at: CopyPosition, query: str, **parameters: object) -> Any:
    """Start a query, and return its result if it sees the whole graph."""
    result = transaction.run(query, parameters)
    transaction.run(_CHECK, {"cursor": at.cursor}).values()
    return result


def read_copy(transaction: Any, at: CopyPosition) -> Iterator[Change]:
    """Yield the rest of a copy, in a transaction that reads as of ``at.tx_id``."""
    constraints: dict[tuple[str, str], list[list[str]]] = {}
    for kind, name, keys in transaction.run(_KEYS).values():
        constraints.setdefault((kind, name), []).append(keys)
    node_keys = sorted(
        {
            key
            for (kind, _), all in constraints.items()
            if kind == "NODE"
            for keys in all
            for key in keys
        }
    )

    def key_values(kind: str, name: str, properties: dict[str, Any]) -> list[dict[str, Any]]:
        return [
            {key: properties.get(key) for key in keys} for keys in constraints.get((kind, name), [])
        ]

    def node(element_id: str, labels: list[str], properties: dict[str, Any]) -> dict[str, Any]:
        keys = {
            label: found for label in labels if (found := key_values("NODE", label, properties))
        }
        return {"elementId": element_id, "labels": labels, "keys": keys}

    def change(kind: str, id: int, event: dict[str, Any], after: dict[str, Any]) -> Change:
        nonlocal at
        at = at._replace(seq=at.seq + 1, kind=kind, last=id)
        event |= {"eventType": kind, "operation": "r", "state": {"before": None, "after": after}}
        return Change(str(at), at.tx_id, at.seq - 1, {}, event)

    if at.kind == "n":
        for id, element_id, labels, properties in _read_all(transaction, at, _NODES, after=at.last):
            yield change(
                "n",
                id,
                node(element_id, labels, properties),
                {"labels": labels, "properties": properties},
            )
    last = at.last if at.kind == "r" else -1
    relationships = _read_all(transaction, at, _RELATIONSHIPS, after=last, keys=node_keys)
    for id, element_id, name, properties, ends in relationships:
        start, end = (
            node(one, labels, dict(zip(node_keys, values, strict=True)))
            for one, labels, values in ends
        )
        keys = key_values("RELATIONSHIP", name, properties)
        event = {"elementId": element_id, "type": name, "keys": keys, "start": start, "end": end}
        yield change("r", id, event, {"properties": properties})
