"""Encodes batches of rows as a seed: a whole graph in the format of a snapshot's content. It needs no pyarrow."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import IO

from samyama import _core
from samyama._transfer.importer.header import BadInput

__all__ = ["Batch", "Buffers", "Seed", "SeedEncoder"]

PIECE_BYTES = 1 << 20
#: The limits of ``crates/graph/src/limits.rs``, in the order in which a snapshot has the tokens.
TOKENS_MAX = {"labels": 1 << 16, "relationship types": 1 << 16, "property keys": 1 << 20}


@dataclass
class Seed:
    """An encoded graph. Its nodes and relationships are in the file ``records``."""

    records: IO[bytes]
    start: bytes = b""
    end: bytes = b""
    fingerprint: str = ""
    size_bytes: int = 0
    nodes: int = 0
    relationships: int = 0

    def pieces(self) -> Iterator[bytes]:
        yield self.start
        self.records.seek(0)
        while piece := self.records.read(PIECE_BYTES):
            yield piece
        yield self.end


@dataclass(frozen=True)
class Buffers:
    """One column. ``Column`` in ``crates/import/src/column.rs`` describes the fields."""

    name: str
    kind: str
    valid: bytes | None
    data: bytes = b""
    offsets: bytes | None = None
    #: For a list, the one column of its items.
    items: tuple[Buffers, ...] = ()
    coordinate_type: str | None = None
    dimensions: int | None = None
    default: str | None = None
    ticks_per_second: int = 1
    #: Python values of any type, in place of the buffers.
    values: tuple[object, ...] = ()


@dataclass(frozen=True)
class Batch:
    """Some rows. ``Rows`` in ``crates/import/src/lib.rs`` describes the fields."""

    of_nodes: bool
    count: int
    names: list[list[int]]
    name_positions: Buffers | None
    keys: list[tuple[int, bool, Buffers]]
    properties: list[tuple[int, Buffers]]


class SeedEncoder:
    """Takes all nodes, and then all relationships. ``spaces`` is the number of ID spaces."""

    def __init__(self, spaces: int, records: IO[bytes]) -> None:
        self.seed = Seed(records)
        self._encoder = _core.GraphEncoder(spaces)
        self._tokens: dict[str, dict[str, int]] = {kind: {} for kind in TOKENS_MAX}

    def token(self, kind: str, name: str) -> int:
        """Return the number of a name. ``kind`` is a key of ``TOKENS_MAX``. Raises: BadInput: there are too many."""
        ids = self._tokens[kind]
        if ids.setdefault(name, len(ids)) >= TOKENS_MAX[kind]:
            raise BadInput(f"a graph may have at most {TOKENS_MAX[kind]:,} {kind}")
        return ids[name]

    def add(self, batch: Batch) -> tuple[bytes, list[tuple[int, str, str]]]:
        """Return what the caller must append to ``records``, and each rejected row with a kind and a reason."""
        sections, rejected = self._encoder.add(batch)
        if batch.of_nodes:
            self.seed.nodes += batch.count - len(rejected)
        else:
            self.seed.relationships += batch.count - len(rejected)
        return sections, rejected

    def finish(self) -> Seed:
        """Return the seed. All records must have been written."""
        seed, tokens = self.seed, [list(names) for names in self._tokens.values()]
        seed.start, seed.end, seed.fingerprint = self._encoder.finish(tokens)
        seed.size_bytes = len(seed.start) + seed.records.tell() + len(seed.end)
        return seed
