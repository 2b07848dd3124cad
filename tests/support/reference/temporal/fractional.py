"""Carries fractional duration components into smaller units (CIP2015-08-06, 3.4; TCK Temporal8).

A month is 2,629,746 seconds (a 400th of the Gregorian cycle's 4,800 months), a day 86,400. Whole numbers are exact;
a fraction is computed in floats, in Neo4j's order of operations, so that the last digit matches.
"""

import math

from tests.support.reference.errors import fail
from tests.support.reference.temporal.values import Duration

__all__ = ["divide", "duration_of", "multiply"]

MONTH_NS = 2_629_746e9
DAY_NS = 86_400e9

Number = int | float


def _truncate(number: float) -> int:
    """Drop the fraction. NaN gives 0."""
    if math.isinf(number):
        fail("ArgumentError", "NumberOutOfRange", "an infinite duration")
    return 0 if math.isnan(number) else math.trunc(number)


def duration_of(months: Number, days: Number, seconds: Number, ns: Number) -> Duration:
    if all(isinstance(part, int) for part in (months, days, seconds, ns)):
        return Duration.of(int(months), int(days), int(seconds) * 10**9 + int(ns))
    days += (months - _truncate(months)) * MONTH_NS / DAY_NS
    seconds += (days - _truncate(days)) * DAY_NS / 1e9
    ns += (seconds - _truncate(seconds)) * 1e9
    return Duration.of(
        _truncate(months), _truncate(days), _truncate(seconds) * 10**9 + _truncate(ns)
    )


def multiply(value: Duration, factor: Number) -> Duration:
    parts = (value.months, value.days, value.seconds, value.nanoseconds)
    return duration_of(*(part * factor for part in parts))


def divide(value: Duration, divisor: Number) -> Duration:
    """Division by 0.0 gives a zero duration, as in Neo4j, because every component is NaN."""
    if divisor == 0:
        return Duration()
    parts = (value.months, value.days, value.seconds, value.nanoseconds)
    return duration_of(*(part / divisor for part in parts))
