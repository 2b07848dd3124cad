"""Compares two databases without their ids, which a migration changes.

Both sides are scanned again, independently of the encoder. A node's hash covers its
labels and properties. A relationship's hash covers its type, its properties, and the hashes of its start and its end.
The hashes are added up for each set of labels and each type, so their order does not matter.

Nodes with equal labels and properties have equal hashes. A relationship that leads to the wrong one of two such nodes
is therefore not noticed.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from hashlib import blake2b

from samyama._transfer.encoder import Row, grouped
from samyama._transfer.migrate.endpoint import Endpoint
from samyama._transfer.pipeline import Progress
from samyama._transfer.selection import name_pattern

__all__ = ["Digest", "Checksum", "differences", "digest_of"]

HASH_BYTES = 16
_MODULUS = 1 << 8 * HASH_BYTES
#: Placeholder for the hash of a node that was created after the nodes were read.
_UNKNOWN = bytes(HASH_BYTES)


@dataclass(frozen=True)
class Checksum:
    """A count of nodes or relationships, and the sum of their hashes."""

    count: int = 0
    hashes: int = 0

    def __add__(self, other: Checksum) -> Checksum:
        return Checksum(self.count + other.count, (self.hashes + other.hashes) % _MODULUS)


#: The sums by pattern, such as ``(:`A`:`B`)`` for a set of labels and ``[:`R`]`` for a type.
Digest = dict[str, Checksum]


def digest_of(endpoint: Endpoint, progress: Progress) -> Digest:
    """Hash a whole database. Keeps the hash of every node in memory.

    ``repr`` distinguishes all property values: 1 from 1.0, 0.0 from -0.0, and a zone from its offset.
    """
    sums: defaultdict[str, Checksum] = defaultdict(Checksum)
    nodes: dict[int, bytes] = {}
    with endpoint.graph() as source:
        batches = source.batches(lambda text: progress(f"hashing {endpoint.title}: {text}"))
        for of_nodes, rows in batches:
            for pattern, hashes in (_hash_nodes if of_nodes else _hash_relationships)(rows, nodes):
                sums[pattern] += Checksum(len(hashes), sum(map(int.from_bytes, hashes)))
    return dict(sums)


def _hash_nodes(rows: list[Row], nodes: dict[int, bytes]) -> Iterator[tuple[str, list[bytes]]]:
    """Also adds the hashes to ``nodes``. The client sorts property keys, so ``repr`` is canonical."""
    for labels, group in grouped(rows, lambda row: tuple(sorted(row[1]))).items():
        prefix = repr(list(labels))
        hashes = {id: _hash(f"{prefix}{properties}".encode()) for id, _, properties in group}
        nodes |= hashes
        yield f"({name_pattern(labels)})", list(hashes.values())


def _hash_relationships(
    rows: list[Row], nodes: dict[int, bytes]
) -> Iterator[tuple[str, list[bytes]]]:
    for type, group in grouped(rows, lambda row: row[1]).items():
        hashes = [
            _hash(
                nodes.get(start, _UNKNOWN)
                + nodes.get(end, _UNKNOWN)
                + f"{type!r}{properties}".encode()
            )
            for _, _, properties, start, end in group
        ]
        yield f"[{name_pattern([type])}]", hashes


def _hash(data: bytes) -> bytes:
    return blake2b(data, digest_size=HASH_BYTES).digest()


def differences(source: Mapping[str, Checksum], target: Mapping[str, Checksum]) -> list[str]:
    """Describe each label set and relationship type that differs.

    >>> differences({"()": Checksum(2, 7)}, {"()": Checksum(1, 3)})
    ['(): 2 in the source, 1 in the target']
    """
    found = []
    for pattern in sorted(source.keys() | target.keys()):
        left, right = source.get(pattern, Checksum()), target.get(pattern, Checksum())
        if left.count != right.count:
            found.append(f"{pattern}: {left.count:,} in the source, {right.count:,} in the target")
        elif left != right:
            what = "properties" if pattern.startswith("(") else "properties or nodes"
            found.append(f"{pattern}: {left.count:,} on both sides, but with different {what}")
    return found
