"""Fractions of a duration's groups go down to the next (CIP2015-08-06, 3.4; TCK Temporal8).

A month is 2,629,746 seconds (a 400th of the Gregorian cycle's 4,800 months), a day 86,400. Whole numbers are exact; a
fraction is computed in floats, in Neo4j's order of steps, because its answers have that order's last digit.
"""

from __future__ import annotations

import math

from tests.support.reference.errors import fail
from tests.support.reference.temporal.values import Duration

__all__ = ["divide", "duration_of", "multiply"]

MONTH_NS = 2_629_746e9
DAY_NS = 86_400e9

Number = int | float


def _whole(number: float) -> int:
    """Without its fraction; 0 if it is no number."""
    if math.isinf(number):
        fail("ArgumentError", "NumberOutOfRange", "an endless duration")
    return 0 if math.isnan(number) else math.trunc(number)


def duration_of(months: Number, days: Number, seconds: Number, ns: Number) -> Duration:
    if all(isinstance(part, int) for part in (months, days, seconds, ns)):
        return Duration.of(int(months), int(days), int(seconds) * 10**9 + int(ns))
    days += (months - _whole(months)) * MONTH_NS / DAY_NS
    seconds += (days - _whole(days)) * DAY_NS / 1e9
    ns += (seconds - _whole(seconds)) * 1e9
    return Duration.of(_whole(months), _whole(days), _whole(seconds) * 10**9 + _whole(ns))


def multiply(value: Duration, factor: Number) -> Duration:
    parts = (value.months, value.days, value.seconds, value.nanoseconds)
    return duration_of(*(part * factor for part in parts))


def divide(value: Duration, by: Number) -> Duration:
    """Of a division by 0.0 nothing is left, as in Neo4j: no part of it is a number."""
    if by == 0:
        return Duration()
    parts = (value.months, value.days, value.seconds, value.nanoseconds)
    return duration_of(*(part / by for part in parts))
