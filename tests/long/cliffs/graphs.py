"""Graphs of several shapes. All have the same properties and indexes, so that any query fits any of them."""

import math
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from random import Random
from typing import Any

__all__ = ["SHAPES", "Shape", "Statement"]

Statement = tuple[str, dict[str, Any]]
BATCH_ROWS = 20_000
#: `k` has no index, and `g` has three values, of which 2 is rare.
_PROPERTIES = (
    "id: i, k: i, at: i * 7 % $size, g: CASE WHEN i % 500 = 1 THEN 2 ELSE i % 2 END, name: 'n' + i, "
    "place: point({x: i * 37 % 1009, y: i * 91 % 997})"
)


@dataclass(frozen=True)
class Shape:
    """Nodes with a label and the ids from 0, and relationships whose type is the label in capitals."""

    label: str
    pairs: Callable[[int], Iterable[tuple[int, int]]]
    #: Up to this length, all paths from a few nodes can be listed.
    depth: int

    def statements(self, size: int) -> Iterator[Statement]:
        label = self.label
        yield f"CREATE CONSTRAINT FOR (n:{label}) REQUIRE n.id IS UNIQUE", {}
        for first in range(0, size, BATCH_ROWS):
            yield (
                f"UNWIND range($first, $last) AS i CREATE (:{label} {{{_PROPERTIES}}})",
                {"first": first, "last": min(size, first + BATCH_ROWS) - 1, "size": size},
            )
        pairs = [[*pair] for pair in self.pairs(size)]
        for first in range(0, len(pairs), BATCH_ROWS):
            yield (
                f"UNWIND $pairs AS p MATCH (a:{label} {{id: p[0]}}), (b:{label} {{id: p[1]}}) "
                f"CREATE (a)-[:{label.upper()} "
                "{w: (p[0] + p[1]) % 10, open: p[0] + p[1] < 12, at: a.at}]->(b)",
                {"pairs": pairs[first : first + BATCH_ROWS]},
            )
        for kind, key in (("RANGE", "at"), ("RANGE", "g"), ("TEXT", "name"), ("POINT", "place")):
            yield f"CREATE {kind} INDEX FOR (n:{label}) ON (n.{key})", {}
        yield f"CREATE INDEX FOR ()-[r:{label.upper()}]-() ON (r.at)", {}
        yield "CALL db.awaitIndexes(3600)", {}


def _grid(size: int) -> Iterator[tuple[int, int]]:
    width = math.isqrt(size)
    yield from ((i, i + 1) for i in range(size - 1) if (i + 1) % width)
    yield from ((i, i + width) for i in range(size - width))


def _social(size: int) -> Iterator[tuple[int, int]]:
    """Each node knows four others, of which those with high ids are popular."""
    rng = Random(1)
    return ((i, size - 1 - int(size * rng.random() ** 1.5)) for i in range(size) for _ in range(4))


SHAPES = {
    shape.label: shape
    for shape in (
        Shape("Hub", lambda size: ((i, 0) for i in range(1, size)), 2),
        Shape("Grid", _grid, 6),
        Shape("Chain", lambda size: ((i, i + 1) for i in range(size - 1)), 200),
        Shape("Tree", lambda size: (((i - 1) // 3, i) for i in range(1, size)), 6),
        Shape("Table", lambda _: (), 1),
        Shape("Social", _social, 3),
    )
}
