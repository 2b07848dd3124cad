"""Python values round-trip through the engine without loss."""

import datetime as dt
import pickle
from typing import Any
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given
from hypothesis import strategies as st

import samyama
from samyama import types
from samyama.errors import (
    ConstraintError,
    DatabaseError,
    OutcomeUnknown,
    QueryError,
    TransientError,
    from_failure,
)

CONSTRUCTORS = {
    "date": types.make_date,
    "local_time": types.make_local_time,
    "time": types.make_time,
    "local_datetime": types.make_local_datetime,
    "datetime": types.make_datetime,
    "duration": types.Duration,
    "point": types.Point,
}


def round_trip(value: Any) -> Any:
    tag, parts = types.to_parts(value)
    return CONSTRUCTORS[tag](*parts)


OFFSETS = st.integers(-64_800, 64_800).map(
    lambda seconds: dt.timezone(dt.timedelta(seconds=seconds))
)
PLAIN = st.one_of(
    st.dates(),
    st.times(),
    st.times(timezones=OFFSETS),
    st.datetimes(),
    st.datetimes(dt.datetime(2, 1, 1), dt.datetime(9998, 1, 1), timezones=OFFSETS),
)


@given(PLAIN)
def test_datetime_values_round_trip(value: Any) -> None:
    decoded = round_trip(value)
    assert decoded == value
    assert getattr(decoded, "tzinfo", None) == getattr(value, "tzinfo", None)


def test_a_zone_keeps_its_name_on_both_sides_of_a_clock_change() -> None:
    berlin = ZoneInfo("Europe/Berlin")
    for fold in (0, 1):
        value = dt.datetime(2025, 10, 26, 2, 30, tzinfo=berlin, fold=fold)
        decoded = round_trip(value)
        assert decoded.tzinfo is berlin
        assert decoded.utcoffset() == value.utcoffset(), "the repeated hour is disambiguated"


@given(st.integers(0, 86_399), st.integers(0, 999_999_999))
def test_nanoseconds_are_kept(seconds: int, nanoseconds: int) -> None:
    value = types.make_local_time(seconds * 1_000_000_000 + nanoseconds)
    assert isinstance(value, dt.time)
    assert types.to_parts(value) == ("local_time", (seconds * 1_000_000_000 + nanoseconds,))


def test_a_datetime_with_nanoseconds_behaves_like_any_other() -> None:
    whole, value, later = (
        types.make_datetime(0, ns, 3600, "Europe/Berlin") for ns in (0, 7, 1_000)
    )
    assert sorted({later, value, whole}) == [whole, value, later]
    assert str(value) == "1970-01-01 01:00:00.000000007+01:00"
    day = dt.timedelta(1)
    assert (
        pickle.loads(pickle.dumps(value)) == value.astimezone(dt.UTC) == day + value - day == value
    )
    assert value.replace(microsecond=0) == whole != value


@pytest.mark.parametrize("days", [-719_163, 2_932_897, 10**9])
def test_years_beyond_datetime_are_kept(days: int) -> None:
    assert types.to_parts(types.make_date(days)) == ("date", (days,))


def test_an_unknown_zone_is_preserved() -> None:
    value = types.make_datetime(0, 0, 3600, "Mars/Olympus")
    assert isinstance(value, types.Temporal)
    assert types.to_parts(value) == ("datetime", (0, 0, 3600, "Mars/Olympus"))


def test_a_frame_keeps_a_zone_that_python_lacks(
    db: samyama.Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(types, "ZoneInfo", lambda _: ZoneInfo("Mars/Olympus"))
    frame = db.execute("RETURN datetime('2020-01-01T00:00[Asia/Tokyo]') AS at").to_df()
    assert types.to_parts(frame["at"][0])[1][2:] == (9 * 3600, "Asia/Tokyo")


@given(st.timedeltas())
def test_a_timedelta_is_a_duration(value: dt.timedelta) -> None:
    tag, (months, days, seconds, nanoseconds) = types.to_parts(value)
    assert tag == "duration"
    assert months == 0
    assert dt.timedelta(days=days, seconds=seconds, microseconds=nanoseconds // 1000) == value


def test_an_entity_is_rejected_as_a_parameter() -> None:
    with pytest.raises(TypeError, match="element_id"):
        types.to_parts(types.Node(1, "4:x:1", ["L"], {}))


def test_failures_map_to_exception_classes() -> None:
    cases = {
        "Neo.TransientError.Transaction.Outdated": TransientError,
        "Neo.ClientError.Schema.ConstraintValidationFailed": ConstraintError,
        "Neo.ClientError.Statement.SyntaxError": QueryError,
        "Neo.DatabaseError.Transaction.TransactionCommitFailed": OutcomeUnknown,
        "Neo.DatabaseError.General.UnknownError": DatabaseError,
    }
    for code, kind in cases.items():
        error = from_failure(
            code, "00000", "text", {"_position": {"offset": 3, "line": 1, "column": 4}}
        )
        assert type(error) is kind
        assert error.retryable == (kind is TransientError), (
            "only errors with no effect are retryable"
        )
        assert error.position is not None
        assert error.position.column == 4
