"""Subclasses of ``datetime`` and ``time`` with Cypher's nanosecond precision.

As in ``pandas.Timestamp``, ``nanosecond`` is the part below a microsecond, from 0 to 999.
"""

import datetime as dt
import operator
from collections.abc import Callable
from typing import Any, cast

__all__ = ["NanosecondDateTime", "NanosecondTime", "nanosecond_of", "with_nanosecond"]


_TIME_FIELDS = operator.attrgetter("hour", "minute", "second", "microsecond", "tzinfo")


def nanosecond_of(value: object) -> int:
    return cast(int, getattr(value, "nanosecond", 0))


def with_nanosecond[T: (dt.datetime, dt.time)](value: T, nanosecond: int) -> T:
    """Return a copy with this ``nanosecond``. If it is 0, the copy has the standard class."""
    result: Any
    if isinstance(value, dt.datetime):
        datetime = NanosecondDateTime if nanosecond else dt.datetime
        result = datetime(value.year, value.month, value.day, *_TIME_FIELDS(value), fold=value.fold)
    else:
        result = (NanosecondTime if nanosecond else dt.time)(*_TIME_FIELDS(value), fold=value.fold)
    if nanosecond:
        result.nanosecond = nanosecond
    return cast(T, result)


def _standard(value: Any) -> Any:
    return with_nanosecond(value, 0)


def _comparison(compare: Callable[[Any, Any], bool]) -> Any:
    def method(self: Any, other: Any) -> Any:
        if not isinstance(other, dt.datetime | dt.time):
            return NotImplemented
        return compare(*((_standard(value), nanosecond_of(value)) for value in (self, other)))

    return method


def _preserving(name: str) -> Any:
    """Wrap a method so that the time it returns keeps the nanoseconds."""

    def method(self: Any, *arguments: Any, **named: Any) -> Any:
        result = getattr(_standard(self), name)(*arguments, **named)
        # `replace(microsecond=0)` is the idiom for truncation.
        if not isinstance(result, dt.datetime | dt.time) or "microsecond" in named:
            return result
        return with_nanosecond(cast(Any, result), self.nanosecond)

    return method


class _Nanoseconds:
    nanosecond = 0

    __eq__, __ne__ = _comparison(operator.eq), _comparison(operator.ne)
    __lt__, __le__ = _comparison(operator.lt), _comparison(operator.le)
    __gt__, __ge__ = _comparison(operator.gt), _comparison(operator.ge)
    replace = __replace__ = _preserving("replace")

    def __hash__(self) -> int:
        return hash(_standard(self))

    def __reduce_ex__(self, protocol: object, /) -> Any:
        return with_nanosecond, (_standard(self), self.nanosecond)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self}>"

    def _format(self, timespec: str, *separator: str) -> str:
        standard = _standard(self)
        if timespec != "auto":
            return str(standard.isoformat(*separator, timespec))
        seconds, _, rest = standard.isoformat(*separator, "microseconds").partition(".")
        return f"{seconds}.{rest[:6]}{self.nanosecond:03}{rest[6:]}"


class NanosecondTime(_Nanoseconds, dt.time):
    def isoformat(self, timespec: str = "auto") -> str:
        return self._format(timespec)


class NanosecondDateTime(_Nanoseconds, dt.datetime):
    """The difference of two values is a ``timedelta``, which has only microseconds."""

    __add__ = __radd__ = _preserving("__add__")
    __sub__, astimezone = _preserving("__sub__"), _preserving("astimezone")
    time, timetz = _preserving("time"), _preserving("timetz")

    def isoformat(self, sep: str = "T", timespec: str = "auto") -> str:
        return self._format(timespec, sep)
