"""Rebuilds a graph from the change feed alone, for comparison with the graph that a query reads."""

from collections.abc import Iterable
from typing import Any

__all__ = ["GRAPH", "Mirror", "entities"]

#: Returns the rows for :func:`entities`.
GRAPH = """MATCH (n) RETURN 'n' AS kind, id(n) AS id, labels(n) AS names, properties(n) AS properties, null AS ends
    UNION ALL MATCH (a)-[r]->(b)
    RETURN 'r' AS kind, id(r) AS id, [type(r)] AS names, properties(r) AS properties, [id(a), id(b)] AS ends"""

Entities = dict[tuple[str, int], tuple[set[str], dict[str, Any], Any]]


def entities(rows: Iterable[Any]) -> Entities:
    return {(kind, id): (set(names), values, ends) for kind, id, names, values, ends in rows}


def _id(entity: dict[str, Any]) -> int:
    return int(entity["elementId"].rpartition(":")[2])


class Mirror:
    """Applies events, checking that each before-state matches the previous after-state and that nodes exist."""

    def __init__(self) -> None:
        self.entities: Entities = {}

    def apply(self, event: dict[str, Any], mode: str = "FULL") -> None:
        key, (before, after) = (
            (event["eventType"], _id(event)),
            map(event["state"].get, ("before", "after")),
        )
        ends = [_id(event["start"]), _id(event["end"])] if key[0] == "r" else None
        assert all(("n", end) in self.entities for end in ends or ()), (
            f"a node is missing for {event}"
        )
        assert (key in self.entities) == (before is not None), (
            f"{self.entities.get(key)} does not match {event}"
        )
        names, values, _ = self.entities.pop(key, (set(), {}, None))
        if before is not None:
            old_names, old_values = (
                set(before.get("labels", [event.get("type")])),
                before["properties"],
            )
            assert old_names <= names
            assert old_values == {name: values.get(name) for name in old_values}, event
            names, values = (
                names - old_names,
                {k: v for k, v in values.items() if k not in old_values},
            )
            assert (mode == "DIFF" and after is not None) or not (names or values), event
        if after is not None:
            names |= set(after.get("labels", [event.get("type")]))
            self.entities[key] = (names, values | after["properties"], ends)
