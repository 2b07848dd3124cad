"""What the planner knows about the graph: names with their counts, and the indexes.

The engine sends it as MessagePack with each compilation (``crates/session/src/compile/catalog.rs``).
"""

from functools import lru_cache

import msgspec

__all__ = ["Catalog", "IndexInfo", "decode"]


class IndexInfo(msgspec.Struct, frozen=True):
    name: str
    #: ``node`` or ``relationship``.
    entity: str
    #: The label, or the relationship type, that the index covers.
    label: str
    #: The indexed property keys, in the order of the index.
    keys: list[str]
    #: ``range``, ``text``, ``point``, ``fulltext`` or ``vector``.
    kind: str = "range"
    #: The index belongs to a constraint, so each key has at most one entity.
    unique: bool = False
    #: The number of nodes or relationships in the index.
    entries: int = 0
    #: The number of distinct keys in the index.
    distinct: int = 0


class Catalog(msgspec.Struct, frozen=True):
    """Exact counts of one graph, by name."""

    nodes: int = 0
    relationships: int = 0
    #: The number of nodes for each label; ``types`` has the number of relationships for each type.
    labels: dict[str, int] = {}
    types: dict[str, int] = {}
    #: The names of all property keys.
    keys: list[str] = []
    #: The indexes that the statement may use.
    indexes: list[IndexInfo] = []
    #: By label and relationship type: the number of relationships that start at nodes with this label, and the number
    #: that end there. The type "" stands for all types. The engine omits a pair if the statement names neither its
    #: label nor its type, and all pairs if the graph has too many names.
    patterns: dict[str, dict[str, tuple[int, int]]] = {}
    #: The database name if it is composite (and so has no graph), otherwise empty.
    composite: str = ""

    def count_relationships(self, types: list[str]) -> int:
        """An empty list means all types."""
        return sum(self.types.get(name, 0) for name in types) if types else self.relationships


_decoder = msgspec.msgpack.Decoder(Catalog)


@lru_cache(maxsize=1)
def decode(data: bytes) -> Catalog:
    """Decodes the catalog. The last one is cached, because it seldom changes between two statements."""
    return _decoder.decode(data)
