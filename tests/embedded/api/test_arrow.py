"""Results as Arrow tables and streams, and tables as parameters. pyarrow validates the bytes."""

import datetime as dt
import decimal

import numpy
import pandas
import pyarrow as pa
import pytest

import samyama
from samyama.errors import QueryError, ResultError

UTC_NS = pa.timestamp("ns", "UTC")
#: Two Cypher values, the type of their column, and the values that pyarrow reads.
COLUMNS = [
    ("true, false", pa.bool_(), [True, False]),
    ("-9223372036854775808, 1", pa.int64(), [-(2**63), 1]),
    ("1, 2.5", pa.float64(), [1.0, 2.5]),
    ("'é', uuid(0, 7)", pa.string(), ["é", "00000000-0000-0000-0000-000000000007"]),
    ("$bytes, $bytes", pa.binary(), [b"\0\xff"] * 2),
    ("date('1600-01-02'), date('2026-01-02')", pa.date32(), [dt.date(1600, 1, 2), dt.date(2026, 1, 2)]),
    ("localtime('00:00:00.000000001'), localtime('00:01')", pa.time64("ns"), [1, 60 * 10**9]),
    ("localdatetime('1600-01-01T00:00'), null", pa.timestamp("us"), [dt.datetime(1600, 1, 1), None]),
    ("datetime('1970-01-01T01:00+01:00'), datetime('1969-12-31T23:59:59.999999999Z')", UTC_NS, [0, -1]),
    ("duration('P1M2DT-0.5S'), null", pa.month_day_nano_interval(), [(1, 2, -5 * 10**8), None]),
    ("[], [null, 1]", pa.list_(pa.int64()), [[], [None, 1]]),
    ("vector([1, 2], 2, INT8), [0.5]", pa.list_(pa.float64()), [[1.0, 2.0], [0.5]]),
    ("{b: [1]}, {a: 'x'}", pa.struct({"a": pa.string(), "b": pa.list_(pa.int64())}), [{"b": [1]}, {"a": "x"}]),
    ("{}, {}", pa.struct([]), [{}, {}]),
    ("null, null", pa.null(), [None, None]),
]  # fmt: skip
#: More than one batch.
MANY_ROWS = 150_000


@pytest.mark.parametrize("fetch_size", [1, 1000], ids=["from the engine", "fetched before"])
def test_each_type_round_trips(db: samyama.Database, fetch_size: int) -> None:
    session = db.session(fetch_size=fetch_size)
    for values, type, expected in COLUMNS:
        table = session.run(f"UNWIND [null, {values}] AS x RETURN x", bytes=b"\0\xff").to_arrow()
        table.validate(full=True)
        assert table == pa.table({"x": pa.array([None, *expected], type)}), values
        assert session.run("UNWIND $t AS row RETURN row.x AS x", t=table).to_arrow() == table


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ("1, 'a'", "has no single Arrow type"),
        ("[1], [[1]]", "has no single Arrow type"),
        ("datetime(), localdatetime()", "has no single Arrow type"),
        ("9007199254740993, 0.5", "cannot represent exactly"),
        ("datetime('1500-01-01T00:00:00.000000001Z')", "cannot represent exactly"),
        ("date('+999999999-01-01')", "cannot represent exactly"),
        ("duration('P300Y') + duration({seconds: 10000000000})", "cannot represent exactly"),
        ("time()", "time with an offset"),
        ("{n: n}", "contains a node"),
        ("p", "contains a path"),
        ("reduce(x = 1, i IN range(1, 40) | [x])", "levels deep"),
        ("[i IN range(1, 4000) | apoc.map.fromPairs([[toString(i), 1]])]", "distinct keys"),
    ],
)
def test_a_value_that_does_not_fit_is_rejected(
    db: samyama.Database, values: str, message: str
) -> None:
    with pytest.raises(TypeError, match=f"column `x` .*{message}"):
        db.execute(f"CREATE p = (n)-[:R]->() WITH * UNWIND [{values}] AS x RETURN x").to_arrow()


def test_a_table_takes_its_types_from_all_rows_and_a_stream_from_the_first(
    db: samyama.Database,
) -> None:
    query = f"UNWIND range(1, {MANY_ROWS}) AS i RETURN i, CASE WHEN i = {MANY_ROWS} THEN 'last' END AS late"
    table = db.execute(query).to_arrow()
    assert table["i"].to_pylist() == list(range(1, MANY_ROWS + 1))
    assert table["late"].drop_null().to_pylist() == ["last"]
    assert db.execute(query).to_arrow_reader({"late": "string"}).read_all() == table
    with pytest.raises(TypeError, match=r"column `late` .* declare the type"):
        db.execute(query).to_arrow_reader().read_all()
    for invalid in ({"other": "STRING"}, {"late": "TEXT"}):
        with pytest.raises(ValueError, match=r"not a column|unknown type"):
            db.execute(query).to_arrow(invalid)
    empty = db.execute("UNWIND [] AS x RETURN x, x AS y").to_arrow({"x": "LIST<FLOAT>"})
    assert empty.schema.types == [pa.list_(pa.float64()), pa.null()]


def test_earlier_batches_get_the_types_that_the_last_row_needs(db: samyama.Database) -> None:
    first = "{n: [1], at: localdatetime('1970-01-01T00:00:01'), p: point({x: 1, y: 2})}"
    last = "{n: [0.5], at: localdatetime('1970-01-01T00:00:00.000000001'), new: {a: true}}"
    column = db.execute(
        f"UNWIND [i IN range(1, 9000) | {first}] + [null, {last}] AS x RETURN x"
    ).to_arrow()["x"]
    column.validate(full=True)
    assert column.num_chunks > 1
    few = db.execute(f"UNWIND [{first}, null, {last}] AS x RETURN x").to_arrow()["x"]
    assert column.take([0, 9000, 9001]) == few


def test_a_stream_is_computed_as_it_is_read_and_never_ends_early(db: samyama.Database) -> None:
    endless = db.execute("UNWIND range(1, 4000000000000) AS i RETURN i").to_arrow_reader()
    assert endless.read_next_batch()["i"][0].as_py() == 1
    with pytest.raises(QueryError, match="by zero"):
        db.execute(
            f"UNWIND range({MANY_ROWS}, 0, -1) AS i RETURN 1 / i"
        ).to_arrow_reader().read_all()
    with db.begin() as transaction:
        reader = transaction.run(
            f"UNWIND range(1, {MANY_ROWS}) AS i RETURN i, i AS j"
        ).to_arrow_reader()
    with pytest.raises(ResultError, match="transaction has ended"):
        reader.read_all()
    with pytest.raises(ResultError, match="the reader failed"):
        reader.read_all()
    session = db.session()
    reader = session.run(f"UNWIND range(1, {MANY_ROWS}) AS i RETURN i").to_arrow_reader()
    session.run("RETURN 1").consume()
    assert reader.read_all()["i"].to_pylist() == list(range(1, MANY_ROWS + 1))


def test_float32_is_kept_for_vectors_and_on_request(db: samyama.Database) -> None:
    query = "RETURN vector($x, 1, FLOAT32) AS v, $x AS x"
    table = db.execute(query, x=numpy.float32([0.1])).to_arrow({"x": "LIST<FLOAT32>"})
    assert table.schema.types == [pa.list_(pa.float32())] * 2
    assert numpy.stack(db.execute(query, x=[0.1]).value()).dtype == numpy.float32
    with pytest.raises(TypeError, match="cannot represent exactly"):
        db.execute(query, x=[0.1]).to_arrow({"x": "LIST<FLOAT32>"})


def test_tables_of_other_types_are_parameters(db: samyama.Database) -> None:
    table = pa.table(
        {
            "small": pa.array([1, None, 3], pa.uint8()),
            "word": pa.DictionaryArray.from_arrays(
                [0, 1, 0], pa.array(["a", "b"], pa.string_view())
            ),
            "pair": pa.array([[0, 0], [0.5, 1], None], pa.list_(pa.float32(), 2)),
            "at": pa.array([0, -1, None], pa.timestamp("ms", "Europe/Berlin")),
        }
    )
    before = dt.datetime(1969, 12, 31, 23, 59, 59, 999_000, dt.UTC)
    assert db.execute("RETURN $t", t=table.slice(1)).value() == [
        [
            {"small": None, "word": "b", "pair": [0.5, 1.0], "at": before},
            {"small": 3, "word": "a", "pair": None, "at": None},
        ]
    ]
    db.execute("UNWIND $rows AS row CREATE (p:P) SET p = row", rows=pandas.DataFrame({"x": [1, 2]}))
    assert db.execute("MATCH (p:P) RETURN sum(p.x)").value() == [3]
    for invalid, message in [
        (table.to_reader(), "only once"),
        (pa.table({"d": [decimal.Decimal(1)]}), "column `d`"),
        (pa.table({"u": pa.array([2**63], pa.uint64())}), "cannot be a parameter"),
        (pa.table({"t": pa.array([2**62], pa.timestamp("s"))}), "cannot be a parameter"),
        (pa.table([[1], [2]], names=["x", "x"]), "two columns"),
    ]:
        with pytest.raises(TypeError, match=message):
            db.execute("RETURN $t", t=invalid)


def test_a_named_dataframe_index_becomes_a_column(db: samyama.Database) -> None:
    frame = pandas.DataFrame({"id": [1, 2, 3], "a": [7, 8, 7]})
    for source in (frame[frame.a == 7], frame.set_index("id"), frame.set_index(["id", "a"])):
        assert db.execute("RETURN $t[0]", t=source).value() == [{"id": 1, "a": 7}]


def test_a_table_keeps_its_rows_and_its_names(db: samyama.Database) -> None:
    assert db.execute("RETURN $t", t=pandas.DataFrame(index=range(2))).value() == [[{}, {}]]
    assert db.execute("RETURN $t", t=pa.table({"a\0b": [1]})).value() == [[{"a\0b": 1}]]


def test_a_second_reader_gets_all_rows_or_an_error(db: samyama.Database) -> None:
    result = db.execute("UNWIND range(1, 5) AS i RETURN i")
    assert [len(pa.table(result)) for _ in range(3)] == [5, 5, 5]
    result = db.execute("UNWIND [1, 'a'] AS x RETURN x")
    for error in (TypeError, ResultError):
        with pytest.raises(error):
            pa.table(result)


@pytest.mark.parametrize(
    "values",
    [
        [dt.date(2020, 1, 1), dt.datetime(2020, 1, 1, 5)],
        [dt.datetime(2020, 1, 1), dt.datetime(2020, 1, 1, tzinfo=dt.UTC)],
        [dt.time(1, tzinfo=dt.UTC)],
        [pandas.Timestamp(1)],
        [[1.5], [True]],
        [{"k": "a"}, {"k": b"b"}],
    ],
)
def test_objects_that_pyarrow_would_change_are_kept(
    db: samyama.Database, values: list[object]
) -> None:
    frame = pandas.DataFrame({"x": pandas.Series(values, dtype=object)})
    assert db.execute("RETURN [row IN $t | row.x] = $values", t=frame, values=values).value() == [
        True
    ]


def test_objects_of_one_kind_are_kept(db: samyama.Database) -> None:
    frame = pandas.DataFrame(
        {"x": [numpy.array([0.5]), None, numpy.array([])], "y": [{"a": 1}, {"a": 2.5}, None]}
    )
    assert db.execute("UNWIND $t AS row RETURN [row.x, row.y.a]", t=frame).value() == [
        [[0.5], 1.0],
        [None, 2.5],
        [[], None],
    ]
