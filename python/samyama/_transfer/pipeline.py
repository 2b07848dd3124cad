"""The interfaces between sources and sinks."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from typing import IO, Protocol

import msgspec

from samyama._transfer.encoder import EncodedSeed, Row, SeedEncoder
from samyama._transfer.schema import SchemaStatement

__all__ = ["Counts", "Progress", "Row", "RowSource", "Source"]

#: Receives a status line.
Progress = Callable[[str], None]


class Counts(msgspec.Struct, kw_only=True, forbid_unknown_fields=True):
    """The size of a graph. ``schema`` counts indexes and constraints."""

    schema: int = 0
    nodes: int = 0
    relationships: int = 0


class Source(Protocol):
    """A graph from which a new database can be created."""

    @property
    def schema(self) -> Sequence[SchemaStatement]:
        """The constraints, followed by the indexes."""

    def encode(self, spool: IO[bytes], progress: Progress) -> EncodedSeed:
        """Encode all nodes and relationships into the empty file ``spool``."""


class RowSource(ABC):
    """A source that can also be read as Python values, which the Cypher and JSON sinks require."""

    #: The number of properties, or 0 if it is not known in advance.
    property_count = 0

    @property
    @abstractmethod
    def schema(self) -> Sequence[SchemaStatement]:
        """The constraints, followed by the indexes."""

    @property
    @abstractmethod
    def size(self) -> int:
        """The number of nodes plus the number of relationships."""

    @abstractmethod
    def _batches(self) -> Iterator[tuple[bool, list[Row]]]: ...

    def batches(self, progress: Progress) -> Iterator[tuple[bool, list[Row]]]:
        """Yield ``(True, nodes)`` for all nodes, then ``(False, relationships)``. No batch is empty."""
        done, total = 0, self.size
        for of_nodes, rows in self._batches():
            yield of_nodes, rows
            done += len(rows)
            progress(f"{done:,} of {total:,} nodes and relationships")

    def encode(self, spool: IO[bytes], progress: Progress) -> EncodedSeed:
        encoder = SeedEncoder(1, spool)
        for of_nodes, rows in self.batches(progress):
            encoder.add_rows(rows, of_nodes=of_nodes)
        return encoder.finish()
