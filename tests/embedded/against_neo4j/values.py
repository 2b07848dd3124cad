"""Test values of all types, including edge cases, for every function and operator.

A value is identified by its Cypher expression, so a combination can be pasted into a shell.
"""

from __future__ import annotations

__all__ = ["BY_TYPE", "ENTITIES", "REPRESENTATIVES", "TEMPORAL_INPUTS", "TYPES", "VALUES"]

#: Values by type name (see ``samyama._cypher.semantic.types``). The first one represents its type.
BY_TYPE: dict[str, tuple[str, ...]] = {
    "NULL": ("null",),
    "BOOLEAN": ("true", "false"),
    "INTEGER": (
        "2",
        "0",
        "1",
        "-1",
        "7",
        "9223372036854775807",
        "-9223372036854775808",
    ),
    "FLOAT": ("1.5", "0.0", "-0.0", "2.0", "-2.5", "1e300", "(0.0 / 0.0)", "(1.0 / 0.0)"),
    "STRING": (
        "'a'",
        "''",
        "'Ab c'",
        "'aé😀ß'",
        "' 12 '",
        "'1.5'",
        "'true'",
        "'2024-02-29'",
        "'\\\\w+'",
    ),
    "LIST": ("[1, 2, 3]", "[]", "[1, null, 'a']", "['b', 'a']", "[1.0, 2]", "[[1], [2, 3]]"),
    "MAP": ("{a: 1}", "{}", "{a: null, b: [1]}", "{year: 2024, month: 2}", "{x: 1, y: 2.5}"),
    "DATE": ("date('2024-01-31')", "date('2024-02-29')"),
    "LOCAL_TIME": ("localtime('23:59:59.999999999')",),
    "ZONED_TIME": ("time('12:30+01:00')",),
    "LOCAL_DATETIME": ("localdatetime('2024-03-31T02:30')",),
    "ZONED_DATETIME": (
        "datetime('2024-03-31T03:30[Europe/Stockholm]')",
        "datetime('2024-01-31T12:00:00.5Z')",
    ),
    "DURATION": ("duration('P1M2DT3.5S')", "duration('-PT1H')"),
    "POINT": (
        "point({x: 1, y: 2})",
        "point({longitude: 12.5, latitude: 56})",
        "point({x: 1, y: 2, z: 3})",
    ),
    "NODE": ("n",),
    "RELATIONSHIP": ("r",),
    "PATH": ("p",),
}
#: Value to type.
TYPES = {value: name for name, values in BY_TYPE.items() for value in values}
VALUES = tuple(value for values in BY_TYPE.values() for value in values)
#: One value of each type, for arguments where only the type matters.
REPRESENTATIVES = tuple(values[0] for values in BY_TYPE.values())
#: These cannot be sent as parameters: a statement matches them.
ENTITIES = ("n", "r", "p")

#: Extra arguments for temporal constructors: valid and invalid strings and maps.
TEMPORAL_INPUTS = (
    "'2024'",
    "'2024-02'",
    "'202402'",
    "'2024-W09-4'",
    "'2024W094'",
    "'2024-W09'",
    "'2024-Q1-60'",
    "'2024-060'",
    "'2024060'",
    "'20240229'",
    "'2023-02-29'",
    "'2024-13-01'",
    "'+12024-01-01'",
    "'-0044-03-15'",
    "'+999999999-12-31'",
    "'2024-02-29T24:00'",
    "'2024-02-29T12'",
    "'2024-02-29T12:30:15.123456789Z'",
    "'2024-02-29T123015+0130'",
    "'2024-02-29T12:30[Europe/Stockholm]'",
    "'2024-02-29T12:30+05:00[Europe/Stockholm]'",
    "'2024-02-29T12:30[Nowhere/Land]'",
    "'2024-02-29 12:30'",
    "'12'",
    "'1230'",
    "'12:30:15.5'",
    "'12:30:60'",
    "'25:00'",
    "'12:30Z'",
    "'12:30+18:30'",
    "'12:30-00:30'",
    "'P1Y2M3W4DT5H6M7.89S'",
    "'P1.5M'",
    "'P0.5Y'",
    "'PT1.5H'",
    "'P-1D'",
    "'-P1D'",
    "'PT-0.5S'",
    "'P2024-02-29T12:30:15'",
    "'P1DT'",
    "'P'",
    "'PT9223372036854775807S'",
    "'P1é'",
    "{year: 2024}",
    "{year: 2024, month: 2, day: 30}",
    "{year: 2024, month: 13}",
    "{year: 2024, week: 9}",
    "{year: 2024, week: 53, dayOfWeek: 1}",
    "{year: 2024, quarter: 2, dayOfQuarter: 91}",
    "{year: 2024, ordinalDay: 366}",
    "{year: 2023, ordinalDay: 366}",
    "{year: 2024, day: 3}",
    "{year: 2024.0, month: 2}",
    "{year: '2024'}",
    "{year: 2024, month: null}",
    "{month: 2}",
    "{year: 2024, hour: 12, timezone: 'Europe/Stockholm'}",
    "{year: 2024, month: 3, day: 31, hour: 2, minute: 30, timezone: 'Europe/Stockholm'}",
    "{year: 2024, month: 10, day: 27, hour: 2, minute: 30, timezone: 'Europe/Stockholm'}",
    "{hour: 12, minute: 30, second: 15, millisecond: 1, microsecond: 2, nanosecond: 3}",
    "{hour: 12, millisecond: 1000}",
    "{hour: 12, second: 1}",
    "{hour: 24}",
    "{hour: 12, timezone: '+01:30'}",
    "{hour: 12, timezone: '+01:30:15'}",
    "{epochSeconds: 1709209815, nanosecond: 5}",
    "{epochMillis: -1}",
    "{years: 1.5}",
    "{months: 0.5}",
    "{weeks: 1.5, days: -1}",
    "{days: 1, hours: 25, minutes: -61, seconds: 0.5, nanoseconds: 1000000001}",
    "{days: '1'}",
    "{day: 1}",
    "{nonsense: 1}",
)
