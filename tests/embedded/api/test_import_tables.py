"""``import_tables`` creates the same graph as Cypher would, or nothing."""

import datetime as dt
import uuid
from pathlib import Path
from typing import Any

import neo4j.spatial
import neo4j.time
import numpy
import pandas
import pyarrow as pa
import pytest

import samyama
from samyama.errors import CheckFailed
from samyama.tables import import_tables

PEOPLE = pandas.DataFrame({"id:ID": [1, 2]})
NOON = dt.datetime(2020, 1, 1, 12, tzinfo=dt.UTC)
#: As polars exports it.
CATEGORICAL = pa.DictionaryArray.from_arrays([0], pa.array(["a"], pa.string_view()))


def knows(*ends: int) -> Any:
    return pa.table({":START_ID": ends[::2], ":END_ID": ends[1::2]})


def test_columns_mean_the_same_as_in_a_parameter(db: samyama.Database, tmp_path: Path) -> None:
    frame = pandas.DataFrame(
        {
            "name": ["Ada", None],
            "kind": pandas.Categorical(["a", "b"]),
            "count": pandas.array([None, 2**62 + 1], "Int64"),
            "flag": pandas.array([True, None], "boolean"),
            "height": numpy.array([1.5, numpy.nan], numpy.float32),
            "born": [dt.date(1815, 12, 10), None],
            "local": pandas.to_datetime(["2026-01-02 03:04:05.123456789", None]),
            "zoned": pandas.to_datetime(["2026-07-01 12:00", None]).tz_localize("Europe/Berlin"),
            "elapsed": pandas.to_timedelta(["-36h", None]),
            "tags": [["x", "y"], []],
            "embedding": [numpy.array([0.1, 2], numpy.float32), None],
            "bytes": [b"\0\xff", None],
        },
        index=pandas.Index([7, 8], name="number"),
    )
    import_tables(tmp_path / "graph", {"Person:Author": frame})
    db.execute("UNWIND $rows AS row CREATE (n:Person:Author) SET n = row", rows=frame)
    query = "MATCH (n:Person:Author) UNWIND keys(n) AS key RETURN n.number, key, n[key] ORDER BY n.number, key"
    with samyama.open(tmp_path / "graph") as imported:
        assert repr(imported.execute(query).values()) == repr(db.execute(query).values())


def test_relationships_find_their_nodes_across_batches(tmp_path: Path) -> None:
    ids = numpy.arange(70_000)
    pairs = pandas.DataFrame({":START_ID": ids, ":END_ID": ids[::-1], "weight": ids})
    import_tables(tmp_path / "graph", {"P": pandas.DataFrame({"id:ID": ids})}, {"K": pairs})
    query = "MATCH (a:P)-[k:K]->(b:P) WHERE a.id = k.weight AND a.id + b.id = 69999 RETURN count(*)"
    with samyama.open(tmp_path / "graph") as imported:
        assert imported.execute(query).value() == [70_000]


@pytest.mark.parametrize(
    ("people", "pairs", "message"),
    [
        (PEOPLE, knows(1, 2, 2, 3), r"relationships\['KNOWS'\], row 2: .*no node has the key 3"),
        (pandas.concat([PEOPLE] * 2), knows(), r"nodes\['Person'\], row 3: "),
        (PEOPLE, PEOPLE, r"relationships\['KNOWS'\]: .*cannot have :ID"),
        (PEOPLE.assign(mixed=[1, "a"]), knows(), r"nodes\['Person'\]: column `mixed`"),
        ({"id:ID": [1, 2], "at": [NOON, 5]}, knows(), "column `at`: it mixes the types"),
        ({"id:ID": [1], "age:long": [dt.timedelta(1)]}, knows(), "a duration has no unit"),
        (object(), knows(), r"nodes\['Person'\]: "),
    ],
)
def test_bad_input_creates_nothing(
    tmp_path: Path, people: object, pairs: object, message: str
) -> None:
    with pytest.raises(CheckFailed, match=message):
        import_tables(tmp_path / "graph", {"Person": people}, {"KNOWS": pairs})
    assert not any(tmp_path.iterdir())


@pytest.mark.parametrize(
    ("column", "message"),
    [
        (pandas.period_range("2020-01", periods=2, freq="M"), "pandas.period"),
        (pandas.Series([2.5, True], dtype=object), "mixes the types"),
        (pandas.Series(["a", b"b"], dtype=object), "mixes the types"),
        (pandas.Series([NOON.date(), NOON], dtype=object), "mixes the types"),
        (pandas.Series([NOON, NOON.replace(tzinfo=None)], dtype=object), "time zones"),
        (pandas.Series([NOON.timetz(), None], dtype=object), "time zones"),
        (pandas.Series([pandas.Timestamp(1), None], dtype=object), "nanoseconds"),
        (pandas.Series([pandas.Timedelta(1), None], dtype=object), "nanoseconds"),
        (pandas.Series([[2.5, True], None]), "mixes the types"),
        (pandas.Series([[NOON, NOON.replace(tzinfo=None)], None]), "time zones"),
        (pandas.Series([neo4j.spatial.CartesianPoint((1, 2)), None]), "a CartesianPoint"),
        (pandas.Series([neo4j.time.Duration(months=1), None]), "a Duration"),
    ],
)
def test_a_column_whose_values_would_change_is_rejected(
    tmp_path: Path, column: Any, message: str
) -> None:
    with pytest.raises(CheckFailed, match=message):
        import_tables(tmp_path / "graph", {"Person": PEOPLE.assign(value=column)})


def test_uuid_keys_and_nan_in_a_list_are_kept(tmp_path: Path) -> None:
    key = uuid.UUID(int=5)
    frame = pandas.DataFrame({"id:ID": [key], "scores": [numpy.array([numpy.nan], "f4")]})
    import_tables(tmp_path / "graph", {"Person": frame})
    with samyama.open(tmp_path / "graph") as db:
        assert db.execute("MATCH (n) RETURN n.id, isNaN(n.scores[0])").values() == [
            [str(key), True]
        ]


def test_a_column_is_converted_to_its_declared_type(tmp_path: Path) -> None:
    noon = pandas.to_datetime(["2020-01-01 12:00"])
    frame = pandas.DataFrame(
        {"count:long": [1e15], "day:date": noon.floor("D"), "at:datetime": noon}
    )
    import_tables(tmp_path / "graph", {"Person": frame})
    with samyama.open(tmp_path / "graph") as db:
        result = db.execute("MATCH (n) RETURN n.count, toString(n.day), toString(n.at)")
        assert result.values() == [[10**15, "2020-01-01", "2020-01-01T12:00:00Z"]]
    for name, column in {"count:long": [0.5], "day:date": noon}.items():
        with pytest.raises(CheckFailed, match=name.split(":")[0]):
            import_tables(tmp_path / "other", {"Person": pandas.DataFrame({name: column})})


@pytest.mark.parametrize(
    ("table", "expected"),
    [
        (pa.table({"x": CATEGORICAL}), "a"),
        (pa.table({"x": pa.LargeListArray.from_arrays([0, 1], CATEGORICAL)}), ["a"]),
        (pandas.DataFrame({"x": [pandas.array(["a", "b"], "string")]}), ["a", "b"]),
        (pandas.DataFrame({"x": [{1}], "notes:IGNORE": [{"a": 1}]}), [1]),
        ({"x:string": [4915112345678.0], ":LABEL": [["Person", None]]}, "4915112345678"),
    ],
)
def test_usual_columns_are_accepted(tmp_path: Path, table: Any, expected: object) -> None:
    import_tables(tmp_path / "graph", {"" if isinstance(table, dict) else "Person": table})
    with samyama.open(tmp_path / "graph") as db:
        assert db.execute("MATCH (n:Person) RETURN n.x").value() == [expected]


def test_the_text_of_a_float_does_not_depend_on_the_other_rows(tmp_path: Path) -> None:
    column = [4915112345678.0, 0.5, 1e300, None]
    import_tables(tmp_path / "graph", {"Person": {"x:string": column, "row": [0, 1, 2, 3]}})
    with samyama.open(tmp_path / "graph") as db:
        found = db.execute("MATCH (n:Person) RETURN n.x ORDER BY n.row").value()
    assert found == ["4915112345678", "0.5", "1e+300", None]
