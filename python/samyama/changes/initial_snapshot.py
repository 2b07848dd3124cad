"""The initial snapshot: all nodes and relationships at a cursor, as changes with the operation ``r``.

It is read with ``samyama.as_of``, so it can resume on any member that still retains that transaction.
"""

from collections import defaultdict
from collections.abc import Iterator
from itertools import chain
from typing import Any, NamedTuple

from samyama._base.escaping import quoted_name
from samyama._client.session import Transaction
from samyama._transfer.graph_source import GraphSource
from samyama.changes.change import Change

__all__ = ["SnapshotPosition", "read_snapshot"]

_KEY_CONSTRAINTS = """SHOW CONSTRAINTS YIELD type, entityType, labelsOrTypes, properties WHERE type ENDS WITH 'KEY'
    RETURN entityType, labelsOrTypes[0], properties"""


class SnapshotPosition(NamedTuple):
    """A position in the initial snapshot. Its string form is the id of a change."""

    #: Where the feed continues after the snapshot, and that cursor's transaction.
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
    def parse(cls, id: str) -> SnapshotPosition | None:
        """Return None for any other id, which the database then validates."""
        match id.split("/"):
            case [cursor, tx_id, seq, ("n" | "r") as kind, last]:
                if (tx_id + seq + last.removeprefix("-")).isdecimal():
                    return cls(cursor, int(tx_id), int(seq), kind, int(last))
        return None


def read_snapshot(transaction: Transaction, start: SnapshotPosition) -> Iterator[Change]:
    """Yield the changes after ``start``, in a transaction that reads as of ``start.tx_id``."""
    # Fails if the cursor belongs to another database, or the user may not read the feed.
    transaction.run("CALL db.cdc.query($cursor)", cursor=start.cursor).consume()
    for seq, (kind, id, event, state) in enumerate(_entities(transaction, start), start.seq):
        event |= {"eventType": kind, "operation": "r", "state": {"before": None, "after": state}}
        position = start._replace(seq=seq + 1, kind=kind, last=id)
        yield Change(str(position), start.tx_id, seq, {}, event)


def _entities(
    transaction: Transaction, start: SnapshotPosition
) -> Iterator[tuple[str, int, dict[str, Any], dict[str, Any]]]:
    """Yield the kind, id, identifying fields and state of each entity."""
    source, keys, after = GraphSource(transaction), _Keys(transaction), start.last
    if start.kind == "n":
        nodes = source.nodes("elementId(e)", after=after)
        for id, labels, properties, element_id in chain.from_iterable(nodes):
            state = {"labels": labels, "properties": properties}
            yield "n", id, keys.node(element_id, labels, properties), state
        after = -1
    ends = f"[n IN [source, target] | [elementId(n), labels(n), {keys.node_projection}]]"
    relationships = source.relationships("elementId(e)", ends, after=after)
    for id, type, properties, _, _, element_id, (first, second) in chain.from_iterable(
        relationships
    ):
        event = {
            "elementId": element_id,
            "type": type,
            "keys": keys.values("RELATIONSHIP", type, properties),
            "start": keys.node(*first),
            "end": keys.node(*second),
        }
        yield "r", id, event, {"properties": properties}


class _Keys:
    """The key constraints, whose values identify entities in events."""

    def __init__(self, transaction: Transaction) -> None:
        self._keys: defaultdict[tuple[str, str], list[list[str]]] = defaultdict(list)
        node_keys: set[str] = set()
        for entity, name, keys in transaction.run(_KEY_CONSTRAINTS).values():
            self._keys[entity, name].append(keys)
            if entity == "NODE":
                node_keys.update(map(quoted_name, keys))
        #: A Cypher map of the key properties of ``n``.
        self.node_projection = "{" + ", ".join(f"{key}: n.{key}" for key in sorted(node_keys)) + "}"

    def values(self, entity: str, name: str, properties: dict[str, Any]) -> list[dict[str, Any]]:
        return [{key: properties.get(key) for key in keys} for keys in self._keys[entity, name]]

    def node(
        self, element_id: str, labels: list[str], properties: dict[str, Any]
    ) -> dict[str, Any]:
        keys = {
            label: found for label in labels if (found := self.values("NODE", label, properties))
        }
        return {"elementId": element_id, "labels": labels, "keys": keys}
