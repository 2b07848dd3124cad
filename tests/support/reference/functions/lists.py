"""Functions of lists, maps and entities (openCypher 9, "List functions", "Scalar functions"; TCK expressions/list,
expressions/graph, expressions/path)."""

import math
from collections.abc import Callable
from typing import Any, NoReturn

from tests.support.reference.equality import equals
from tests.support.reference.errors import fail
from tests.support.reference.graph import Node, Path, Relationship
from tests.support.reference.kinds import is_integer, is_number, kind, truncate_float
from tests.support.reference.types import value_type

__all__ = ["FUNCTIONS", "NULL_AWARE", "require_live", "as_list"]

#: The reference does not build longer lists: no generated query needs them.
LIST_MAX = 2_000_000


def _type_error(name: str, value: Any) -> NoReturn:
    fail("TypeError", "InvalidArgumentValue", f"{name}({kind(value)})")


def _expect(kind_: type | tuple[type, ...], name: str, value: Any) -> Any:
    return value if isinstance(value, kind_) else _type_error(name, value)


def require_live(entity: Node | Relationship) -> Node | Relationship:
    """Properties and labels of a deleted entity cannot be read (TCK Return2)."""
    if entity.deleted:
        fail("EntityNotFound", "DeletedEntityAccess", "it has been deleted in this statement")
    return entity


def keys(value: Any) -> list[str]:
    return list(properties(value))


def properties(value: Any) -> dict[str, Any]:
    if isinstance(value, Node | Relationship):
        return dict(require_live(value).properties)
    result: dict[str, Any] = _expect(dict, "properties", value)
    return result


def labels(value: Any) -> list[str]:
    node = _expect(Node, "labels", value)
    require_live(node)
    return sorted(node.labels)


def size(value: Any) -> int:
    return len(_expect((list, str), "size", value))


def reverse(value: Any) -> Any:
    return _expect((list, str), "reverse", value)[::-1]


def head(value: Any) -> Any:
    return next(iter(_expect(list, "head", value)), None)


def last(value: Any) -> Any:
    items = _expect(list, "last", value)
    return items[-1] if items else None


def as_list(value: Any) -> list[Any]:
    """In iteration, a single value acts as a one-element list."""
    return value if isinstance(value, list) else [value]


def tail(value: Any) -> list[Any]:
    return as_list(value)[1:]


def is_empty(value: Any) -> bool:
    return not _expect((list, str, dict), "isEmpty", value)


def range_of(start: Any, end: Any, step: Any = 1) -> list[int]:
    return range_of_integers(truncate_float(start), truncate_float(end), truncate_float(step))


def range_of_integers(start: Any, end: Any, step: Any = 1) -> list[int]:
    for argument in (start, end, step):
        if not is_integer(argument):
            fail("ArgumentError", "InvalidArgumentType", f"range() of a {kind(argument)}")
    if step == 0:
        fail("ArgumentError", "NumberOutOfRange", "range() with a step of 0")
    numbers = range(start, end + (1 if step > 0 else -1), step)
    if len(numbers) > LIST_MAX:
        fail("ResourceError", "MemoryLimit", f"a list of {len(numbers)} elements")
    return list(numbers)


def concatenate(left: Any, *rest: Any) -> Any:
    for right in rest:
        if {kind(left), kind(right)} - {"null"} not in (set(), {"string"}, {"list"}):
            fail("TypeError", "InvalidArgumentType", f"{kind(left)} || {kind(right)}")
        left = None if left is None or right is None else left + right
    return left


def coalesce(*values: Any) -> Any:
    return next((value for value in values if value is not None), None)


def null_if(left: Any, right: Any) -> Any:
    return None if equals(left, right) is True else left


def _cosine(a: list[float], b: list[float]) -> float:
    dot = math.fsum(x * y for x, y in zip(a, b, strict=True))
    lengths = math.sqrt(math.fsum(x * x for x in a) * math.fsum(y * y for y in b))
    if not lengths:
        fail("ArgumentError", "InvalidArgumentValue", "the cosine of a vector of zeros")
    return (1 + dot / lengths) / 2


def _euclidean(a: list[float], b: list[float]) -> float:
    return 1 / (1 + math.fsum((x - y) ** 2 for x, y in zip(a, b, strict=True)))


def _similarity(name: str, measure: Callable[[list[float], list[float]], float]) -> Any:
    def apply(a: Any, b: Any) -> float:
        for vector in (a, b):
            if not (isinstance(vector, list) and vector and all(map(is_number, vector))):
                _type_error(name, vector)
        if len(a) != len(b):
            fail("ArgumentError", "InvalidArgumentValue", "vectors of different lengths")
        return measure([float(x) for x in a], [float(x) for x in b])

    return apply


#: These receive null arguments. All other functions propagate null.
NULL_AWARE: dict[str, Callable[..., Any]] = {
    "coalesce": coalesce,
    "operator ||": concatenate,
    "nullif": null_if,
    "valuetype": value_type,
    "exists": lambda value: value is not None,
}

FUNCTIONS: dict[str, Callable[..., Any]] = {
    "keys": keys,
    "properties": properties,
    "labels": labels,
    "size": size,
    "reverse": reverse,
    "head": head,
    "last": last,
    "tail": tail,
    "isempty": is_empty,
    "range": range_of,
    "range of integers": range_of_integers,
    # The type, the endpoints and the id of a deleted relationship are still known.
    "type": lambda value: _expect(Relationship, "type", value).type,
    "startnode": lambda value: _expect(Relationship, "startNode", value).start,
    "endnode": lambda value: _expect(Relationship, "endNode", value).end,
    "id": lambda value: _expect((Node, Relationship), "id", value).id,
    "elementid": lambda value: str(_expect((Node, Relationship), "elementId", value).id),
    "nodes": lambda value: list(_expect(Path, "nodes", value).nodes),
    "relationships": lambda value: list(_expect(Path, "relationships", value).relationships),
    "length": lambda value: len(_expect(Path, "length", value).relationships),
    "vector.similarity.cosine": _similarity("vector.similarity.cosine", _cosine),
    "vector.similarity.euclidean": _similarity("vector.similarity.euclidean", _euclidean),
}
