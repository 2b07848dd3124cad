"""Gives the values of NumPy, pandas and Neo4j's driver the meaning that they have in that driver.

No library is imported: a value can only come from one that is already loaded.
"""

import datetime as dt
import sys
from collections.abc import Callable
from functools import lru_cache
from typing import Any

from samyama._base.nanoseconds import with_nanosecond
from samyama.types import (
    COORDINATE_DTYPES,
    Duration,
    Point,
    Vector,
    make_local_datetime,
    make_local_time,
)

__all__ = ["normalize"]

_SECOND_NS = 10**9
#: The months, days and attoseconds in each of NumPy's time units.
_UNITS = {
    "Y": (12, 0, 0),
    "M": (1, 0, 0),
    "W": (0, 7, 0),
    "D": (0, 1, 0),
    "h": (0, 0, 3_600 * 10**18),
    "m": (0, 0, 60 * 10**18),
    **{unit: (0, 0, 1_000**i) for i, unit in enumerate(["as", "fs", "ps", "ns", "us", "ms", "s"])},
}
_COORDINATE_TYPES = {dtype: name for name, dtype in COORDINATE_DTYPES.items()}


def normalize(value: Any) -> Any:
    """Return the equivalent built-in or Samyama value, or ``value`` itself. The items of a list are not converted.

    Raises: ValueError: the conversion would lose precision.
    """
    kind: type = type(value)
    for library, convert in _converters(kind):
        if (plain := convert(sys.modules[library], value)) is not value:
            return plain
    # Arrow's interval is a tuple whose class names no module.
    if kind is getattr(sys.modules.get("pyarrow"), "MonthDayNano", None):
        return Duration(value.months, value.days, *divmod(value.nanoseconds, _SECOND_NS))
    if isinstance(value, tuple):
        return list(value)
    # This covers numeric arrays and scalars, also those of PyTorch and `array`.
    plain = value.tolist() if hasattr(value, "tolist") else value
    return value if type(plain) is type(value) else plain


@lru_cache(maxsize=256)
def _converters(kind: type) -> list[tuple[str, Callable[[Any, Any], Any]]]:
    """Selects by the classes' modules, because another thread may still be importing an unrelated library."""
    modules = [f"{base.__module__}." for base in kind.__mro__]
    return [
        entry for entry in _LIBRARIES if any(name.startswith(f"{entry[0]}.") for name in modules)
    ]


def _from_numpy(numpy: Any, value: Any) -> Any:
    if not isinstance(value, numpy.ndarray | numpy.generic):
        return value
    if isinstance(value, numpy.floating):
        return float(value)
    if value is numpy.ma.masked:
        return None
    # `tolist` would convert times to integers, also in the fields of a record.
    if value.dtype.kind not in "mM" and not value.dtype.names:
        return value
    if isinstance(value, numpy.ndarray):
        return list(value) if value.ndim else value[()]
    if value.dtype.names:
        return {name: value[name] for name in value.dtype.names}
    return None if numpy.isnat(value) else _from_numpy_time(numpy, value)


def _from_numpy_time(numpy: Any, value: Any) -> Any:
    """Computes with Python's integers, because NumPy's unit conversions overflow silently."""
    unit, step = numpy.datetime_data(value.dtype)
    if unit not in _UNITS:
        raise ValueError(f"{value!r} has no time unit")
    months, days, attoseconds = (int(value.astype("int64")) * step * size for size in _UNITS[unit])
    total_ns, rest = divmod(attoseconds, 10**9)
    if rest:
        raise ValueError(f"{value!r} is more precise than a nanosecond; round it")
    seconds, nanoseconds = divmod(total_ns, _SECOND_NS)
    if value.dtype.kind == "m":
        return Duration(months, days, seconds, nanoseconds)
    # The calendar repeats every 400 years, which have 146,097 days.
    cycles, months = divmod(months, 400 * 12)
    days += cycles * 146_097 + int(numpy.datetime64(months, "M").astype("M8[D]").astype("int64"))
    return make_local_datetime(days * 86_400 + seconds, nanoseconds)


def _from_pandas(pandas: Any, value: Any) -> Any:
    if value is pandas.NA or value is pandas.NaT:
        return None
    if isinstance(value, pandas.Timedelta):
        return value.to_timedelta64()
    if isinstance(value, pandas.Timestamp):
        if value.tzinfo is None:
            return value.to_datetime64()
        return with_nanosecond(value.to_pydatetime(warn=False), value.nanosecond)
    return value


def _from_driver_time(time: Any, value: Any) -> Any:
    if isinstance(value, time.Duration):
        return Duration(value.months, value.days, value.seconds, value.nanoseconds)
    if isinstance(value, time.Date):
        return value.to_native()
    if isinstance(value, time.Time):
        microsecond, nanosecond = divmod(value.nanosecond, 1_000)
        clock = dt.time(value.hour, value.minute, value.second, microsecond, value.tzinfo)
        return with_nanosecond(clock, nanosecond)
    if isinstance(value, time.DateTime):
        clock = _from_driver_time(time, value.timetz())
        combined = dt.datetime.combine(value.date().to_native(), clock)
        return with_nanosecond(combined, value.nanosecond % 1_000)
    return value


def _from_driver_point(spatial: Any, value: Any) -> Any:
    return Point(value.srid, *value) if isinstance(value, spatial.Point) else value


def _from_driver_vector(vector: Any, value: Any) -> Any:
    if not isinstance(value, vector.Vector):
        return value
    kind, bits = value.dtype.value[0], int(value.dtype.value[1:])
    return Vector(_COORDINATE_TYPES[f"{kind}{bits // 8}"], tuple(value.to_native()))


def _from_arrow(arrow: Any, value: Any) -> Any:
    if isinstance(value, arrow.Array | arrow.ChunkedArray):
        return list(value)
    if not isinstance(value, arrow.Scalar):
        return value
    # `as_py` would drop the nanoseconds of a time, at any depth.
    if value.is_valid and value.type == arrow.time64("ns"):
        return make_local_time(value.value)
    if value.is_valid and isinstance(value, arrow.StructScalar):
        return dict(value)
    return value.values if isinstance(value, arrow.ListScalar) else value.as_py()


def _from_polars(polars: Any, value: Any) -> Any:
    return value.to_arrow() if isinstance(value, polars.Series) else value


_LIBRARIES = (
    ("numpy", _from_numpy),
    ("pandas", _from_pandas),
    ("pyarrow", _from_arrow),
    ("polars", _from_polars),
    ("neo4j.time", _from_driver_time),
    ("neo4j.spatial", _from_driver_point),
    ("neo4j.vector", _from_driver_vector),
)
