"""Parameters mean what they mean in Neo4j's driver, and values survive DataFrames. The driver is the oracle."""

import datetime as dt
import io
from collections.abc import Iterator
from typing import Any

import neo4j
import numpy as np
import pandas as pd
import pyarrow as pa
import pytest
import pytz
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st
from hypothesis.extra import numpy as npst
from neo4j import spatial, time
from neo4j.vector import Vector

import samyama
from samyama._client.convert.literals import display

ZONES = ("Europe/Berlin", "Asia/Kathmandu", "America/St_Johns")
OFFSETS = st.integers(-1_080, 1_080).map(lambda minutes: dt.timezone(dt.timedelta(minutes=minutes)))
#: The driver computes wrong offsets for a ``ZoneInfo``.
TZINFOS = OFFSETS | st.sampled_from(ZONES).map(pytz.timezone)
#: Noon in UTC is never near a clock change in these zones. The driver ignores ``fold``.
INSTANTS_NS = st.builds(
    lambda day, ns: (day * 24 + 12) * 3_600 * 10**9 + ns,
    st.integers(0, 20_000),
    st.integers(0, 10**12),
)
TIMESTAMPS = st.builds(pd.Timestamp, INSTANTS_NS, tz=st.none() | TZINFOS)
SMALL = st.integers(-(10**9), 10**9)
DTYPES = st.sampled_from(
    [np.dtype(name) for name in ("?", "i1", "i8", "u4", "f2", "f4", "f8", "U3")]
)
#: Each strategy draws values of one kind, so that a column can get its native dtype.
KINDS = [
    st.booleans(),
    st.integers(-(2**63), 2**63 - 1),
    st.floats(allow_nan=False),
    st.text(),
    st.binary() | st.binary().map(bytearray),
    st.dates() | st.dates().map(time.Date.from_native),
    # The driver cannot send a time with a `datetime.timezone`.
    st.times(timezones=st.none() | st.integers(-1_080, 1_080).map(pytz.FixedOffset)),
    st.builds(time.Time.from_ticks, st.integers(0, 86_400 * 10**9 - 1)),
    st.datetimes(),
    # The driver computes wrong nanoseconds outside the range of datetime64[ns].
    st.builds(
        np.datetime64,
        st.datetimes(dt.datetime(1680, 1, 1), dt.datetime(2261, 1, 1)),
        st.sampled_from(["Y", "M", "D", "s", "us"]),
    ),
    TIMESTAMPS,
    TIMESTAMPS.map(lambda value: value.to_pydatetime(warn=False)),
    st.builds(
        time.DateTime,
        st.integers(1, 9_999),
        st.just(2),
        st.just(28),
        nanosecond=st.integers(0, 10**9 - 1),
    ),
    st.timedeltas(),
    st.integers(-(2**62), 2**62).map(pd.Timedelta),
    st.builds(time.Duration, months=SMALL, days=SMALL, seconds=SMALL, nanoseconds=SMALL),
    st.tuples(SMALL, SMALL).map(spatial.CartesianPoint) | st.just(spatial.WGS84Point((1, 2, 3))),
    st.builds(Vector, st.lists(st.integers(-128, 127), min_size=1), st.sampled_from(["i8", "i64"])),
    st.builds(Vector, st.lists(st.floats(-1, 1), min_size=1), st.sampled_from(["f32", "f64"])),
    npst.arrays(DTYPES, st.integers(0, 4), elements={"alphabet": "aé"}),
]
MISSING = st.sampled_from([None, pd.NA, pd.NaT, np.datetime64("NaT", "s")])
VALUES = st.recursive(
    st.one_of(
        *KINDS,
        MISSING,
        DTYPES.flatmap(lambda dtype: npst.from_dtype(dtype, alphabet="aé")),
        npst.arrays("f4", (2, 2)),
        st.lists(INSTANTS_NS).map(lambda ticks: np.array(ticks, "M8[ns]")),
        st.builds(
            lambda make, items: make(items),
            st.sampled_from([pd.Series, pd.Categorical, pd.array]),
            st.lists(st.none() | SMALL, min_size=1),
        ),
    ),
    lambda inner: st.lists(inner) | st.tuples(inner, inner) | st.dictionaries(st.text(), inner),
    max_leaves=5,
)
REPEATABLE = settings(derandomize=True, deadline=None, suppress_health_check=[HealthCheck.too_slow])
LOAD = "UNWIND $rows AS row CREATE (n) SET n = row"


@pytest.fixture(scope="module")
def db() -> Iterator[samyama.Database]:
    with samyama.open() as database:
        yield database


@pytest.fixture(scope="module")
def through_driver(db: samyama.Database) -> Iterator[Any]:
    """Yield a function that returns what the engine has received from the driver."""
    received = []

    @samyama.procedure("test.receive")
    def receive(_context: samyama.ProcedureContext, values: list[Any]) -> None:
        received.extend(values)

    def send(value: object) -> Any:
        session.run("CALL test.receive([$x])", x=value).consume()
        return received.pop()

    db.register(receive)
    with neo4j.GraphDatabase.driver(db.serve().uri) as driver, driver.session() as session:
        yield send


@REPEATABLE
@given(VALUES)
def test_a_parameter_means_the_same_as_in_the_driver(
    db: samyama.Database, through_driver: Any, value: Any
) -> None:
    [embedded] = db.execute("RETURN $x", parameters={"x": value}).value()
    assert display(embedded) == display(through_driver(value))


@REPEATABLE
@given(
    st.lists(st.sampled_from(KINDS), min_size=1, max_size=2).flatmap(
        lambda kinds: st.lists(st.one_of(*kinds, MISSING), min_size=1, max_size=6)
    )
)
def test_values_survive_dataframes(db: samyama.Database, values: list[Any]) -> None:
    frame = pd.DataFrame({"x": pd.Series(values, dtype=object)}).rename_axis("i")
    with db.session(fetch_size=2) as session:
        session.run("MATCH (n) DELETE n")
        session.run(LOAD, rows=frame)
        frame = session.run("MATCH (n) RETURN n.x AS x ORDER BY n.i").to_df()
    [(actual, expected)] = db.execute(
        "RETURN [row IN $rows | row.x], $values", rows=frame, values=values
    )
    if frame.x.dtype == float:
        assert actual == expected, "integers among floats become equal floats"
    else:
        assert display(actual) == display(expected)


@pytest.mark.parametrize("is_remote", [False, True])
def test_dtypes_survive_the_graph(db: samyama.Database, is_remote: bool) -> None:
    instants = pd.to_datetime(pd.Series([1, 1_720_000_000 * 10**9, pd.NaT]), utc=True)
    frame = pd.DataFrame(
        {
            "i": [1, 2, 3],
            "large": pd.array([2**53 + 1, None, 0], "Int64"),
            "flag": pd.array([True, None, False], "boolean"),
            "score": [0.5, np.nan, 1.0],
            "name": ["é", None, ""],
            "day": pd.array([dt.date(1600, 1, 1), None, dt.date.max], "date32[pyarrow]"),
            "utc": instants,
            "named": instants.dt.tz_convert("Europe/Berlin"),
            "offset": instants.dt.tz_convert("-03:30"),
            "local": instants.dt.tz_localize(None).astype("M8[us]"),
            "valid": np.array(["0001-01-01", "NaT", "9999-12-31T23:59"], "M8[us]"),
            "elapsed": instants - instants[1],
            "embedding": [np.float32([0.1, 2]), None, np.float32([3])],
        }
    )
    with (
        samyama.connect(db.serve().uri) as client,
        (client if is_remote else db).session(fetch_size=1) as session,
    ):
        session.run("MATCH (n) DELETE n")
        session.run(LOAD, rows=frame)
        columns = ", ".join(f"n.{name} AS {name}" for name in frame)
        result = session.run(f"MATCH (n) RETURN {columns}, n ORDER BY i").to_df()
    assert [node["i"] for node in result.pop("n")] == [1, 2, 3]
    pd.testing.assert_frame_equal(result, frame, check_exact=True)
    assert result.embedding[0].dtype == np.float32
    result.loc[0, "i"] = result.embedding[0][0] = 9
    result.sort_values("named").to_parquet(io.BytesIO())


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (np.timedelta64(14, "M"), "P1Y2M"),
        (np.timedelta64(-3, "25ms"), "PT-0.075S"),
        (np.datetime64("12345-03"), "+12345-03-01T00:00:00"),
        (
            np.array([(1, 2)], [("id", "i4"), ("at", "M8[ns]")]),
            "[{at: 1970-01-01T00:00:00.000000002, id: 1}]",
        ),
        (
            pa.array([[1, None], None], pa.list_(pa.time64("ns"))),
            "[[00:00:00.000000001, NULL], NULL]",
        ),
        (np.longdouble(0.5), "0.5"),
        (np.ma.array([1, 2], mask=[0, 1]), "[1, NULL]"),
    ],
)
def test_other_numpy_and_arrow_values(db: samyama.Database, value: Any, expected: str) -> None:
    assert display(db.execute("RETURN $x", x=value).value()[0]) == expected
