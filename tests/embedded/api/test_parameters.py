"""The embedded API rejects options and values that it would otherwise misread."""

import asyncio
import datetime as dt
from collections import namedtuple
from zoneinfo import ZoneInfo

import neo4j
import pandas
import pytest

import samyama
from samyama.errors import ClientError


def test_other_tuples_are_lists(db: samyama.Database) -> None:
    point = namedtuple("Point", "x y")(1, 2)
    assert db.execute("RETURN $x", x=(point, point)).value() == [[[1, 2], [1, 2]]]


def test_a_list_that_contains_itself_is_rejected(db: samyama.Database) -> None:
    cyclic: list[object] = []
    cyclic.append(cyclic)
    with pytest.raises(ValueError, match="nests deeper"):
        db.execute("RETURN $x", x=cyclic)


def test_an_option_is_not_mistaken_for_a_parameter(db: samyama.Database) -> None:
    with db.session() as session, db.begin() as transaction:
        for run in (db.execute, session.run, transaction.run):
            with pytest.raises(TypeError, match="no option `database_`"):
                run("CREATE ()", database_="films")
    assert db.execute("RETURN COUNT { () }, $from_", {"from_": 1}).values() == [[0, 1]]


def test_the_routing_option_is_obeyed_or_rejected(db: samyama.Database) -> None:
    with pytest.raises(ClientError):
        db.execute_query("CREATE ()", routing_=neo4j.RoutingControl.READ)
    with pytest.raises(ValueError, match="routing_"):
        db.execute_query("CREATE ()", routing_="READ")


def test_the_asynchronous_api_rejects_the_same_options() -> None:
    async def main() -> None:
        async with samyama.AsyncDatabase() as db:
            with pytest.raises(TypeError, match="no option `database_`"):
                await db.execute("CREATE ()", database_="films")
            with pytest.raises(ValueError, match="routing_"):
                await db.execute_query("CREATE ()", routing_="READ")

    asyncio.run(main())


def test_an_out_of_range_parameter_is_rejected(db: samyama.Database) -> None:
    extremes = "[date('-999999999-01-01'), localdatetime('+999999999-12-31T23:59:59'), time('00:00+18:00')]"
    assert db.execute(
        f"RETURN $x = {extremes}", x=db.execute(f"RETURN {extremes}").value()[0]
    ).value() == [True]
    for invalid in (
        samyama.Temporal("local_datetime", seconds=10**18),
        samyama.Temporal("date", days=10**12),
        samyama.Point(999, 1, 2),
        samyama.Point(4326, 1, 2000),
        samyama.Point(7203, 1, 2, 3),
        samyama.Duration(months=2**62),
        dt.time(tzinfo=dt.timezone(dt.timedelta(hours=23))),
        samyama.Temporal("local_datetime", nanoseconds=10**9),
        samyama.Temporal("datetime", offset_seconds=10**5),
    ):
        with pytest.raises(
            ValueError, match=r"out of range|srid|latitude|dimensions|too long|18 hours"
        ):
            db.execute("RETURN $x", x=invalid)


def test_a_time_keeps_its_instant_and_its_nanoseconds(db: samyama.Database) -> None:
    skipped = dt.datetime(2020, 3, 29, 2, 30, tzinfo=ZoneInfo("Europe/Berlin"))
    values = [skipped, pandas.Timestamp(1), pandas.Timedelta(1)]
    assert db.execute("UNWIND $all AS x RETURN toString(x)", all=values).value() == [
        "2020-03-29T03:30:00+02:00[Europe/Berlin]",
        "1970-01-01T00:00:00.000000001",
        "PT0.000000001S",
    ]
