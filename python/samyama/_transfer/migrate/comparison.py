"""Compares two databases without their ids, which a migration changes.

Each side is read by queries of its own, and nothing here uses the conversions of the copy. A node's hash covers its
labels and properties. A relationship's hash covers its type, its properties, and the hashes of its start and its end.
The hashes are added up for each set of labels and each type, so their order does not matter.

Nodes with equal labels and properties have equal hashes. A relationship that leads to the wrong one of two such nodes
is therefore not noticed.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping
from contextlib import closing
from dataclasses import dataclass
from hashlib import blake2b

from samyama._base.escaping import quoted_name
from samyama._transfer.migrate.endpoint import Endpoint

__all__ = ["Digest", "Sum", "differences", "digest_of"]

HASH_BYTES = 16
_MODULUS = 1 << 8 * HASH_BYTES
#: Stands for the hash of a node that was created after the nodes were read.
_UNKNOWN = bytes(HASH_BYTES)


@dataclass(frozen=True)
class Sum:
    """The number of some nodes or relationships, and the sum of their hashes."""

    count: int = 0
    hashes: int = 0

    def __add__(self, other: Sum) -> Sum:
        return Sum(self.count + other.count, (self.hashes + other.hashes) % _MODULUS)


#: The sums by pattern, such as ``(:`A`:`B`)`` for a set of labels and ``[:`R`]`` for a type.
Digest = dict[str, Sum]


def digest_of(endpoint: Endpoint, progress: Callable[[str], None]) -> Digest:
    """Read a whole database. It keeps the hash of every node in memory.

    ``repr`` tells all values apart that Cypher can store: 1 from 1.0, 0.0 from -0.0, and a zone from its offset.
    """
    sums: defaultdict[str, Sum] = defaultdict(Sum)
    nodes: dict[int, bytes] = {}
    with closing(endpoint.scan("nodes", "comparing", progress)) as batches:
        for rows in batches:
            by_labels: defaultdict[tuple[str, ...], list[bytes]] = defaultdict(list)
            for id, labels, properties in rows:
                labels.sort()
                text = f"{labels}{properties}".encode()
                nodes[id] = own = blake2b(text, digest_size=HASH_BYTES).digest()
                by_labels[tuple(labels)].append(own)
            for some, hashes in by_labels.items():
                sums[f"({''.join(f':{quoted_name(label)}' for label in some)})"] += _sum(hashes)
    with closing(endpoint.scan("relationships", "comparing", progress)) as batches:
        for rows in batches:
            by_type: defaultdict[str, list[bytes]] = defaultdict(list)
            for start, end, type, properties in rows:
                ends = nodes.get(start, _UNKNOWN) + nodes.get(end, _UNKNOWN)
                text = ends + f"{type!r}{properties}".encode()
                by_type[type].append(blake2b(text, digest_size=HASH_BYTES).digest())
            for type, hashes in by_type.items():
                sums[f"[:{quoted_name(type)}]"] += _sum(hashes)
    return dict(sums)


def _sum(hashes: list[bytes]) -> Sum:
    return Sum(len(hashes), sum(map(int.from_bytes, hashes)))


def differences(source: Mapping[str, Sum], target: Mapping[str, Sum]) -> list[str]:
    """Return a sentence for each set of labels and each type that differs.

    >>> differences({"()": Sum(2, 7)}, {"()": Sum(1, 3)})
    ['(): 2 in the source, 1 in the target']
    """
    found = []
    for pattern in sorted(source.keys() | target.keys()):
        left, right = source.get(pattern, Sum()), target.get(pattern, Sum())
        if left.count != right.count:
            found.append(f"{pattern}: {left.count:,} in the source, {right.count:,} in the target")
        elif left != right:
            what = "properties" if pattern.startswith("(") else "properties or nodes"
            found.append(f"{pattern}: {left.count:,} on both sides, but with different {what}")
    return found
