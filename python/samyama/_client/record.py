"""One row of a result."""

from collections.abc import Iterator
from typing import Any

from samyama.types import Node, Path, Relationship

__all__ = ["Record"]


def _plain(value: Any) -> Any:
    """Turn nodes into dictionaries of their properties, and relationships and paths into tuples and lists of those."""
    match value:
        case Node():
            return dict(value)
        case Relationship():
            return (_plain(value.start_node), value.type, _plain(value.end_node))
        case Path():
            walk: list[Any] = [_plain(value.start_node)]
            for relationship, node in zip(value.relationships, value.nodes[1:], strict=True):
                walk += [relationship.type, _plain(node)]
            return walk
        case list():
            return [_plain(item) for item in value]
        case dict():
            return {key: _plain(item) for key, item in value.items()}
        case _:
            return value


class Record:
    """One row. Read its values by position or by name, or unpack it like a tuple.

    Examples:
        >>> record = db.execute("RETURN 'Ada' AS name, 1815 AS born").single(strict=True)
        >>> record["name"], record[1], record.value(), record.get("died", "unknown")
        ('Ada', 1815, 'Ada', 'unknown')
        >>> record.keys(), record.values(), record.index("born")
        (['name', 'born'], ['Ada', 1815], 1)
        >>> record.items("born")
        [('born', 1815)]
    """

    __slots__ = ("_keys", "_values")

    def __init__(self, keys: dict[str, int], values: tuple[Any, ...]) -> None:
        self._keys = keys
        self._values = values

    def __getitem__(self, key: int | str) -> Any:
        return self._values[self._keys[key] if isinstance(key, str) else key]

    def __iter__(self) -> Iterator[Any]:
        return iter(self._values)

    def __len__(self) -> int:
        return len(self._values)

    def __contains__(self, value: object) -> bool:
        return value in self._values

    def __eq__(self, other: object) -> bool:
        if isinstance(other, Record):
            return self._values == other._values and list(self._keys) == list(other._keys)
        return self._values == other if isinstance(other, tuple) else NotImplemented

    __hash__ = None  # type: ignore[assignment]

    def __repr__(self) -> str:
        return f"<Record {' '.join(f'{key}={self._values[i]!r}' for key, i in self._keys.items())}>"

    def keys(self) -> list[str]:
        """Return the column names, in order."""
        return list(self._keys)

    def values(self, *keys: int | str) -> list[Any]:
        """Return the values for the given keys, or all values.

        Args:
            *keys: Column names or zero-based indexes. The default is all columns.

        Raises:
            KeyError: A column name is unknown.
            IndexError: A column index is out of range.
        """
        return [self[key] for key in keys] if keys else list(self._values)

    def items(self, *keys: int | str) -> list[tuple[str, Any]]:
        """Return (name, value) pairs for the given keys, or for all columns.

        Args:
            *keys: Column names or zero-based indexes. The default is all columns.

        Raises:
            KeyError: A column name is unknown.
            IndexError: A column index is out of range.
        """
        names = list(self._keys)
        chosen = [self.index(key) for key in keys] if keys else range(len(names))
        return [(names[i], self._values[i]) for i in chosen]

    def index(self, key: int | str) -> int:
        """Return the position of a key.

        Args:
            key: A column name or zero-based index.

        Raises:
            KeyError: A column name is unknown.
            IndexError: A column index is out of range.
        """
        if isinstance(key, str):
            return self._keys[key]
        return range(len(self._values))[key]

    def get(self, key: str, default: Any = None) -> Any:
        """Return the value of a key, or ``default`` if there is no such key.

        Args:
            key: The name of a column.
            default: The value to return if the column does not exist.
        """
        return self._values[self._keys[key]] if key in self._keys else default

    def value(self, key: int | str = 0, default: Any = None) -> Any:
        """Return the value of a key, by default the first one; ``default`` if there is no such key.

        Args:
            key: A column name or zero-based index.
            default: The value to use if the column does not exist.
        """
        try:
            return self[key]
        except KeyError, IndexError:
            return default

    def data(self, *keys: int | str) -> dict[str, Any]:
        """Return plain Python values by name: a node becomes its properties, a relationship ``(start, type, end)``.

        Args:
            *keys: Column names or zero-based indexes. The default is all columns.

        Raises:
            KeyError: A column name is unknown.
            IndexError: A column index is out of range.

        Examples:
            >>> db.execute("CREATE (p:Person {name: 'Ada'}) RETURN p").single(strict=True).data()
            {'p': {'name': 'Ada'}}
        """
        return {key: _plain(value) for key, value in self.items(*keys)}
