"""Encodes a graph as a seed, the first snapshot of a new database. Does not require pyarrow."""

from array import array
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from typing import IO, Any

from samyama import _core
from samyama._base.escaping import quoted_name
from samyama._client.admin import CHUNK_BYTES
from samyama._transfer.errors import BadInput

__all__ = ["Batch", "Buffers", "EncodedSeed", "InconsistentIds", "Row", "SeedEncoder", "grouped"]

#: A node is ``(id, labels, properties)``, and a relationship ``(id, type, properties, start id, end id)``.
Row = tuple[Any, ...]

#: The limits of ``crates/graph/src/limits.rs``, in the order in which a snapshot stores the tokens.
TOKENS_MAX = {"labels": 1 << 16, "relationship types": 1 << 16, "property keys": 1 << 20}


class InconsistentIds(BadInput):
    """Two nodes have the same id, or a relationship refers to a node that does not exist."""


@dataclass
class EncodedSeed:
    """An encoded graph: a header, the nodes and relationships in the file ``spool``, and a trailer."""

    spool: IO[bytes]
    header: bytes = b""
    trailer: bytes = b""
    fingerprint: str = ""
    size_bytes: int = 0
    nodes: int = 0
    relationships: int = 0

    def chunks(self) -> Iterator[bytes]:
        yield self.header
        self.spool.seek(0)
        while chunk := self.spool.read(CHUNK_BYTES):
            yield chunk
        yield self.trailer


@dataclass(frozen=True)
class Buffers:
    """One column. See ``Column`` in ``crates/import/src/column.rs``."""

    name: str
    kind: str = "string"
    valid: bytes | None = None
    data: bytes = b""
    offsets: bytes | None = None
    #: For a list column, the single column of its items.
    items: tuple[Buffers, ...] = ()
    coordinate_type: str | None = None
    dimensions: int | None = None
    default: str | None = None
    ticks_per_second: int = 1
    #: Python values of any type, in place of the buffers. They are converted like query parameters.
    values: tuple[object, ...] = ()


@dataclass(frozen=True)
class Batch:
    """Nodes or relationships in columns. See ``EncodedRows`` in ``crates/import/src/lib.rs``."""

    of_nodes: bool
    count: int
    names: list[list[int]]
    name_positions: Buffers | None
    keys: list[tuple[int, bool, Buffers]]
    properties: list[tuple[int, Buffers]]


class SeedEncoder:
    """Accepts all nodes, then all relationships. ``spaces`` is the number of ID spaces."""

    def __init__(self, spaces: int, spool: IO[bytes]) -> None:
        self.seed = EncodedSeed(spool)
        self._encoder = _core.GraphEncoder(spaces)
        self._tokens: dict[str, dict[str, int]] = {kind: {} for kind in TOKENS_MAX}

    def token(self, kind: str, name: str) -> int:
        """Return the id of a name. ``kind`` is a key of ``TOKENS_MAX``. Raises: BadInput: there are too many."""
        ids = self._tokens[kind]
        if ids.setdefault(name, len(ids)) >= TOKENS_MAX[kind]:
            raise BadInput(f"a graph may have at most {TOKENS_MAX[kind]:,} {kind}")
        return ids[name]

    def name_tokens(self, names: Iterable[str], *, of_nodes: bool) -> list[int]:
        """Return the sorted ids of labels or relationship types."""
        kind = "labels" if of_nodes else "relationship types"
        return sorted({self.token(kind, name) for name in names})

    def add(self, batch: Batch) -> tuple[bytes, list[tuple[int, str, str]]]:
        """Return the bytes to append to the spool, and the position, category and reason of each rejected row."""
        sections, rejected = self._encoder.add(batch)
        if batch.of_nodes:
            self.seed.nodes += batch.count - len(rejected)
        else:
            self.seed.relationships += batch.count - len(rejected)
        return sections, rejected

    def add_rows(self, rows: list[Row], *, of_nodes: bool) -> None:
        """Encode rows and append them to the spool. Raises: BadInput: a row is rejected."""
        entity = "node" if of_nodes else "relationship"
        for group in grouped(rows, lambda row: tuple(row[2])).values():
            try:
                sections, rejected = self.add(self._transpose(group, of_nodes=of_nodes))
            except (ValueError, TypeError, OverflowError) as error:
                raise BadInput(f"cannot copy a {entity}: {error}") from None
            for position, category, reason in rejected:
                message = f"cannot copy {entity} {group[position][0]}: {reason}"
                raise BadInput(message) if category == "other" else InconsistentIds(message)
            self.seed.spool.write(sections)

    def _transpose(self, rows: list[Row], *, of_nodes: bool) -> Batch:
        """All rows must have the same property keys, in the same order."""
        ids, names, maps, *ends = zip(*rows, strict=True)
        names = tuple(map(tuple, names) if of_nodes else zip(names))
        positions = {name: position for position, name in enumerate(dict.fromkeys(names))}
        columns = zip(*map(dict.values, maps), strict=True)
        properties = {
            self.token("property keys", key): Buffers(f"property {quoted_name(key)}", values=values)
            for key, values in zip(maps[0], columns, strict=True)
        }
        return Batch(
            of_nodes,
            len(rows),
            [self.name_tokens(name, of_nodes=of_nodes) for name in positions],
            _integers(map(positions.__getitem__, names)),
            [(0, of_nodes, _integers(column)) for column in ends or [ids]],
            sorted(properties.items()),
        )

    def finish(self) -> EncodedSeed:
        """Return the seed. Everything that :meth:`add` returned must be in the spool."""
        seed, tokens = self.seed, [list(names) for names in self._tokens.values()]
        seed.header, seed.trailer, seed.fingerprint = self._encoder.finish(tokens)
        seed.size_bytes = len(seed.header) + seed.spool.tell() + len(seed.trailer)
        return seed


def _integers(numbers: Iterable[int]) -> Buffers:
    return Buffers("id", "integer", data=array("q", numbers).tobytes())


def grouped[K](rows: Iterable[Row], key: Callable[[Row], K]) -> dict[K, list[Row]]:
    """Group rows by a key, in order of first occurrence."""
    groups: defaultdict[K, list[Row]] = defaultdict(list)
    for row in rows:
        groups[key(row)].append(row)
    return groups
