"""Cypher values with no Python equivalent: nodes, relationships, paths, durations, points, vectors, exact times.

Dates and times are returned as ``datetime`` objects; one with nanoseconds has a ``nanosecond`` attribute, as in
pandas. Only years outside 1 to 9999 and time zones that this machine does not know need :class:`Temporal`. No
value is rounded silently. The engine calls the ``make_*`` functions for results, and
:func:`to_parts` for parameters.
"""

import datetime as dt
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import Any, Literal
from uuid import UUID
from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

from samyama._base.nanoseconds import nanosecond_of, with_nanosecond
from samyama._base.optional import require

__all__ = ["Duration", "Node", "Path", "Point", "Relationship", "Temporal", "Vector"]

_EPOCH_DAY = dt.date(1970, 1, 1).toordinal()
_DAY_S = 86_400
_SECOND_NS = 1_000_000_000
_OFFSET_S_MAX = 18 * 3600
#: The range of Unix times for the years -999,999,999 to 999,999,999, in any zone.
_ALL_SECONDS = range(
    -365_243_219_162 * _DAY_S - _OFFSET_S_MAX, 365_241_780_472 * _DAY_S + _OFFSET_S_MAX
)


class _Entity(Mapping[str, Any]):
    """Maps property names to values. Two objects are equal if they represent the same entity."""

    __slots__ = ("_properties", "element_id", "id")

    def __init__(self, id: int, element_id: str, properties: Mapping[str, Any]) -> None:
        self.id = id
        self.element_id = element_id
        self._properties = MappingProxyType(dict(properties))

    def __getitem__(self, key: str) -> Any:
        return self._properties[key]

    def __iter__(self) -> Iterator[str]:
        return iter(self._properties)

    def __len__(self) -> int:
        return len(self._properties)

    def __eq__(self, other: object) -> bool:
        return (
            type(other) is type(self)
            and isinstance(other, _Entity)
            and other.element_id == self.element_id
        )

    def __hash__(self) -> int:
        return hash((type(self).__name__, self.element_id))


class Node(_Entity):
    """A node as it was when the result was computed.

    Args:
        id: The number that Cypher's ``id()`` returns.
        element_id: The string that Cypher's ``elementId()`` returns.
        labels: The labels. The attribute is a frozenset.
        properties: The values by property key. The object is a read-only mapping of them.

    Examples:
        >>> (ada,) = db.execute("CREATE (p:Person {name: 'Ada'}) RETURN p").value()
        >>> ada.labels, ada["name"]
        (frozenset({'Person'}), 'Ada')
    """

    __slots__ = ("labels",)

    def __init__(
        self, id: int, element_id: str, labels: list[str], properties: Mapping[str, Any]
    ) -> None:
        super().__init__(id, element_id, properties)
        self.labels = frozenset(labels)

    def __reduce__(self) -> tuple[Any, ...]:
        return Node, (self.id, self.element_id, list(self.labels), dict(self._properties))

    def __repr__(self) -> str:
        labels = "".join(f":{label}" for label in sorted(self.labels))
        return f"<Node {self.id} {labels} {dict(self)}>"


class Relationship(_Entity):
    """A relationship as it was when the result was computed.

    ``start_node`` and ``end_node`` always have their ids, but labels and properties only if the
    nodes are in the result too. Both are None if the transaction that returned the relationship has
    deleted it.

    Args:
        id: The number that Cypher's ``id()`` returns.
        element_id: The string that Cypher's ``elementId()`` returns.
        type: The relationship type.
        properties: The values by property key. The object is a read-only mapping of them.
        start_node: The source node.
        end_node: The target node.

    Examples:
        >>> (knows,) = db.execute("CREATE ()-[r:KNOWS {since: 1833}]->() RETURN r").value()
        >>> knows.type, knows["since"]
        ('KNOWS', 1833)
    """

    __slots__ = ("end_node", "start_node", "type")

    def __init__(
        self,
        id: int,
        element_id: str,
        type: str,
        properties: Mapping[str, Any],
        start_node: Node | None,
        end_node: Node | None,
    ) -> None:
        super().__init__(id, element_id, properties)
        self.type = type
        self.start_node = start_node
        self.end_node = end_node

    def __reduce__(self) -> tuple[Any, ...]:
        fields = (self.id, self.element_id, self.type, dict(self._properties))
        return Relationship, (*fields, self.start_node, self.end_node)

    def __repr__(self) -> str:
        return f"<Relationship {self.id} :{self.type} {dict(self)}>"


@dataclass(frozen=True, slots=True)
class Path:
    """A path through the graph. Its length n is the number of its relationships.

    Attributes:
        nodes: The n + 1 nodes, in order.
        relationships: The n relationships, in order.

    Examples:
        >>> (path,) = db.execute("CREATE p = ({n: 1})-[:NEXT]->({n: 2}) RETURN p").value()
        >>> len(path), path.start_node["n"], path.end_node["n"]
        (1, 1, 2)
    """

    nodes: list[Node]
    relationships: list[Relationship]

    @property
    def start_node(self) -> Node:
        """The first node."""
        return self.nodes[0]

    @property
    def end_node(self) -> Node:
        """The last node."""
        return self.nodes[-1]

    def __len__(self) -> int:
        return len(self.relationships)


@dataclass(frozen=True, slots=True)
class Duration:
    """A duration. Its parts are not converted into each other: 24 hours stay 86,400 seconds.

    Attributes:
        months: Calendar months. A year counts as 12.
        days: Calendar days. A week counts as 7.
        seconds: Whole seconds, including the hours and minutes.
        nanoseconds: The fraction of a second.

    Examples:
        >>> db.execute("RETURN $d + duration('PT1H')", d=samyama.Duration(days=2)).value()
        [Duration(months=0, days=2, seconds=3600, nanoseconds=0)]
    """

    months: int = 0
    days: int = 0
    seconds: int = 0
    nanoseconds: int = 0


@dataclass(frozen=True, slots=True)
class Point:
    """A point in two or three dimensions.

    Attributes:
        srid: 7203 for cartesian coordinates and 4326 for WGS 84; with ``z``, 9157 and 4979.
        x: The first coordinate. In WGS 84, it is the longitude in degrees.
        y: The second coordinate. In WGS 84, it is the latitude in degrees.
        z: The third coordinate, if any. In WGS 84, it is the height in metres.

    Examples:
        >>> db.execute("RETURN $p.latitude", p=samyama.Point(4326, 13.4, 52.5)).value()
        [52.5]
    """

    srid: int
    x: float
    y: float
    z: float | None = None


CoordinateType = Literal["INTEGER8", "INTEGER16", "INTEGER32", "INTEGER64", "FLOAT32", "FLOAT64"]
COORDINATE_DTYPES: Mapping[CoordinateType, str] = {
    "INTEGER8": "i1",
    "INTEGER16": "i2",
    "INTEGER32": "i4",
    "INTEGER64": "i8",
    "FLOAT32": "f4",
    "FLOAT64": "f8",
}


@dataclass(frozen=True, slots=True)
class Vector:
    """A value of the type VECTOR. ``numpy.asarray`` converts it to an array of its coordinate type.

    Attributes:
        coordinate_type: ``INTEGER8``, ``INTEGER16``, ``INTEGER32``, ``INTEGER64``, ``FLOAT32`` or ``FLOAT64``.
        coordinates: 1 to 4,096 finite numbers. As a parameter, they are converted as by ``vector()``.

    Examples:
        >>> db.execute("RETURN vector_norm($v, EUCLIDEAN)", v=samyama.Vector("INTEGER8", (3, 4))).value()
        [5.0]
    """

    coordinate_type: CoordinateType
    coordinates: tuple[float, ...]

    def __array__(self, dtype: object = None, copy: bool | None = None) -> Any:
        dtype = COORDINATE_DTYPES[self.coordinate_type] if dtype is None else dtype
        return require("numpy", "scipy").array(self.coordinates, dtype, copy=copy is not False)


@dataclass(frozen=True, slots=True)
class Temporal:
    """A date or date-time that ``datetime`` cannot hold: its year is outside 1 to 9999, or its time zone is unknown.

    Attributes:
        kind: The Cypher type.
        days: For a date, the days since 1970-01-01.
        seconds: For a date and time, the seconds since 1970-01-01T00:00, in UTC unless it is local.
        nanoseconds: The fraction of a second.
        offset_seconds: The offset east of UTC, or None for dates and local values.
        zone: The IANA name of the time zone, if the value has one.

    Examples:
        >>> (date,) = db.execute("RETURN date('+10000-01-01')").value()
        >>> date.kind, date.days
        ('date', 2932897)
    """

    kind: Literal["date", "local_datetime", "datetime"]
    days: int = 0
    seconds: int = 0
    nanoseconds: int = 0
    offset_seconds: int | None = field(default=None)
    zone: str | None = None


def _clock(nanoseconds: int, tz: dt.tzinfo | None = None) -> dt.time:
    seconds, rest = divmod(nanoseconds, _SECOND_NS)
    clock = dt.time(seconds // 3600, seconds // 60 % 60, seconds % 60, rest // 1000, tzinfo=tz)
    return with_nanosecond(clock, rest % 1000) if rest % 1000 else clock


def _naive_datetime(seconds: int, nanoseconds: int) -> dt.datetime | None:
    if not 1 <= seconds // _DAY_S + _EPOCH_DAY <= dt.date.max.toordinal():
        return None
    value = dt.datetime(1970, 1, 1) + dt.timedelta(0, seconds, nanoseconds // 1000)
    return with_nanosecond(value, nanoseconds % 1000) if nanoseconds % 1000 else value


def _offset(seconds: int) -> dt.timezone:
    return dt.timezone(dt.timedelta(seconds=seconds))


def make_date(days: int) -> dt.date | Temporal:
    if 1 <= days + _EPOCH_DAY <= dt.date.max.toordinal():
        return dt.date.fromordinal(days + _EPOCH_DAY)
    return Temporal("date", days=days)


def make_local_time(nanoseconds: int) -> dt.time:
    return _clock(nanoseconds)


def make_time(nanoseconds: int, offset_seconds: int) -> dt.time:
    return _clock(nanoseconds, _offset(offset_seconds))


def make_local_datetime(seconds: int, nanoseconds: int) -> dt.datetime | Temporal:
    return _naive_datetime(seconds, nanoseconds) or Temporal(
        "local_datetime", seconds=seconds, nanoseconds=nanoseconds
    )


def make_datetime(
    seconds: int, nanoseconds: int, offset_seconds: int, zone: str | None
) -> dt.datetime | Temporal:
    exact = Temporal("datetime", 0, seconds, nanoseconds, offset_seconds, zone)
    local = _naive_datetime(seconds + offset_seconds, nanoseconds)
    if local is None:
        return exact
    if zone is None:
        return local.replace(tzinfo=_offset(offset_seconds))
    try:
        tz = ZoneInfo(zone)
    except ZoneInfoNotFoundError, ValueError:
        return exact
    for fold in (0, 1):
        found = local.replace(tzinfo=tz, fold=fold)
        if found.utcoffset() == dt.timedelta(seconds=offset_seconds):
            return found
    return exact


def make_vector(coordinate_type: CoordinateType, coordinates: list[float]) -> Vector:
    return Vector(coordinate_type, tuple(coordinates))


def make_uuid(bits: int) -> UUID:
    return UUID(int=bits)


def _nanoseconds(clock: dt.time | dt.datetime) -> int:
    seconds = clock.hour * 3600 + clock.minute * 60 + clock.second
    return seconds * _SECOND_NS + clock.microsecond * 1000 + nanosecond_of(clock)


def to_parts(value: object) -> tuple[str, tuple[Any, ...]]:
    """Convert a parameter to the engine's form: a type name and a tuple of components.

    Raises: TypeError: values of this type cannot be parameters.
    """
    match value:
        case Duration():
            carried, rest = divmod(value.nanoseconds, _SECOND_NS)
            return "duration", (value.months, value.days, value.seconds + carried, rest)
        case dt.timedelta():
            return "duration", (0, value.days, value.seconds, value.microseconds * 1000)
        case Point():
            return "point", (
                value.srid,
                float(value.x),
                float(value.y),
                None if value.z is None else float(value.z),
            )
        case Vector():
            return "vector", (value.coordinate_type, list(value.coordinates))
        case UUID():
            return "uuid", (value.int,)
        case Temporal():
            return _temporal_parts(value)
        case dt.datetime():
            days = value.toordinal() - _EPOCH_DAY
            seconds, rest = divmod(_nanoseconds(value), _SECOND_NS)
            local = days * _DAY_S + seconds
            if value.tzinfo is None:
                return "local_datetime", (local, rest)
            offset = _offset_of(value)
            # The name of a zone is `key` in zoneinfo, and `zone` in pytz.
            zone = getattr(value.tzinfo, "key", None) or getattr(value.tzinfo, "zone", None)
            return "datetime", (local - offset, rest, offset, zone)
        case dt.date():
            return "date", (value.toordinal() - _EPOCH_DAY,)
        case dt.time() if value.tzinfo is None:
            return "local_time", (_nanoseconds(value),)
        case dt.time():
            return "time", (_nanoseconds(value), _offset_of(value))
        case _:
            hint = (
                "; pass its properties or element_id" if isinstance(value, _Entity | Path) else ""
            )
            raise TypeError(f"a {type(value).__name__} cannot be a parameter{hint}")


def _offset_of(value: dt.datetime | dt.time) -> int:
    if (offset := value.utcoffset()) is None or offset.microseconds:
        raise ValueError(f"{value!r} needs a fixed UTC offset of whole seconds")
    if abs(seconds := offset.days * _DAY_S + offset.seconds) > _OFFSET_S_MAX:
        raise ValueError(f"the offset of {value} is more than 18 hours")
    return seconds


def path_parts(path: Path) -> tuple[int, list[tuple[int, bool, int]]]:
    """Return the first node's id, and (relationship id, is forward, next node id) for each step.

    Raises: ValueError: the relationships do not connect the nodes.
    """
    steps = []
    for before, rel, after in zip(path.nodes[:-1], path.relationships, path.nodes[1:], strict=True):
        ends = (rel.start_node, rel.end_node)
        if ends not in ((before, after), (after, before), (None, None)):
            raise ValueError(f"{rel} does not connect its adjacent nodes in its path")
        steps.append((rel.id, rel.start_node == before, after.id))
    return path.start_node.id, steps


def _temporal_parts(value: Temporal) -> tuple[str, tuple[Any, ...]]:
    if not (
        value.kind in ("date", "local_datetime", "datetime")
        and value.days * _DAY_S in _ALL_SECONDS
        and value.seconds in _ALL_SECONDS
        and value.nanoseconds in range(_SECOND_NS)
        and abs(value.offset_seconds or 0) <= _OFFSET_S_MAX
    ):
        raise ValueError(f"{value} is out of range")
    match value.kind:
        case "date":
            return "date", (value.days,)
        case "local_datetime":
            return "local_datetime", (value.seconds, value.nanoseconds)
        case "datetime":
            return "datetime", (
                value.seconds,
                value.nanoseconds,
                value.offset_seconds or 0,
                value.zone,
            )
