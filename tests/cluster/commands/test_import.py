"""``samyama import`` into a directory: file formats and error handling."""

import csv
import gzip
import io
import json
from decimal import Decimal
from pathlib import Path
from typing import Any
from uuid import UUID

import pyarrow as pa
import pyarrow.parquet
import pytest
from click.testing import CliRunner
from hypothesis import given
from hypothesis import strategies as st

import samyama
from samyama._cli import main
from samyama._ops.inspect import open_snapshot
from samyama._transfer.errors import BadInput
from samyama._transfer.importer import files, quotes


@pytest.fixture(autouse=True)
def _in_empty_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def run(arguments: str, code: int = 0, **contents: str) -> str:
    for name, text in contents.items():
        Path(f"{name}.csv").write_bytes(text.encode("utf-8", "surrogateescape"))
    result = CliRunner().invoke(main, ["import", "--to", "db", *arguments.split()])
    assert result.exit_code == code, result.output
    assert [path.name for path in Path().glob("db*")] == (["db"] if code == 0 else [])
    return result.output


def run_query(query: str) -> list[list[Any]]:
    with samyama.open("db") as database:
        return database.execute(query).values()


def rejects() -> list[tuple[str, int, str]]:
    rows = map(json.loads, Path("import-rejects.jsonl").read_text().splitlines())
    return sorted((row["file"], row["row"], row["reason"]) for row in rows)


def assert_properties(node: int, literals: list[str]) -> None:
    pairs = ", ".join(f"[n.p{i}, {literal}]" for i, literal in enumerate(literals))
    [row] = run_query(f"MATCH (n) WHERE id(n) = {node} RETURN {pairs}")
    assert [repr(actual) for actual, _ in row] == [repr(expected) for _, expected in row]


def test_every_header_type_imports_the_same_value_as_cypher() -> None:
    cases = [
        ("", '"ä, ""b""\nc"', "'ä, \"b\"\\nc'"),
        ("", '""', "''"),
        ("", "", "null"),
        ("", "NULL", "'NULL'"),
        (":IGNORE", "x", "null"),
        (":long", "-9223372036854775808", "-9223372036854775808"),
        (":int", " 07 ", "7"),
        (":double", "1e3", "1000.0"),
        (":boolean", "TRUE", "true"),
        (":string[]", "a;;b", "['a', '', 'b']"),
        (":float[]", "1;2.5", "[1.0, 2.5]"),
        (":int[]", '""', "null"),
        (":date[]", "2024-02-29", "[date('2024-02-29')]"),
        (":localtime", "12:30", "localtime('12:30')"),
        (":time{timezone:+02:00}", "12:30", "time('12:30+02:00')"),
        (":localdatetime", "2024-01-02T03:04", "localdatetime('2024-01-02T03:04')"),
        (
            ":datetime{timezone:Asia/Tokyo}",
            "2024-01-02T03:04",
            "datetime('2024-01-02T03:04[Asia/Tokyo]')",
        ),
        (":datetime{timezone:Asia/Tokyo}", "2024-01-02T03:04Z", "datetime('2024-01-02T03:04Z')"),
        (":duration", "P1M2DT3S", "duration('P1M2DT3S')"),
        (":point{crs:WGS-84}", '"{x:1, y:2.5}"', "point({longitude: 1, latitude: 2.5})"),
    ]
    header = ",".join(f"p{i}{case[0]}" for i, case in enumerate(cases))
    row = ",".join(case[1] for case in cases)
    run("--nodes n.csv --multiline-fields", n=f"\ufeff{header},b:byte[]\r\n{row},1;-1\r\n")
    assert_properties(0, [case[2] for case in cases])
    assert run_query("MATCH (n) RETURN n.b") == [[b"\x01\xff"]]


@pytest.mark.parametrize("suffix", ["parquet", "arrow", "arrows"])
def test_columns_keep_their_types(suffix: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(files, "BATCH_ROWS", 3)
    cases = [
        (pa.int8(), -3, "-3"),
        (pa.float32(), 0.5, "0.5"),
        (pa.bool_(), True, "true"),
        (pa.large_string(), "ä", "'ä'"),
        (pa.dictionary(pa.int32(), pa.string()), "x", "'x'"),
        (pa.null(), None, "null"),
        (pa.date32(), -1, "date('1969-12-31')"),
        (pa.time32("ms"), 1500, "localtime('00:00:01.5')"),
        (pa.timestamp("us"), -1, "localdatetime('1969-12-31T23:59:59.999999')"),
        (pa.timestamp("ms", "Asia/Tokyo"), 1, "datetime('1970-01-01T09:00:00.001[Asia/Tokyo]')"),
        (pa.duration("ms"), -1500, "duration('PT-1.5S')"),
        (pa.large_list(pa.string()), ["a;b", "c"], "['a;b', 'c']"),
        (pa.list_(pa.int64()), [], "[]"),
    ]
    columns = {
        f"p{i}": pa.array([value, None, value, None, value], type)
        for i, (type, value, _) in enumerate(cases)
    }
    columns["v"] = pa.array([[row, 1] for row in range(5)], pa.list_(pa.float32(), 2))
    columns["d:string"] = pa.array([Decimal("1.50")] * 5)
    table = pa.table(columns | {":LABEL": [None, [], ["A"], ["A"], ["A", "B"]]})
    writers = {
        "parquet": pyarrow.parquet.ParquetWriter,
        "arrow": pa.ipc.new_file,
        "arrows": pa.ipc.new_stream,
    }
    with writers[suffix](f"n.{suffix}", table.schema) as writer:
        writer.write_table(table)
    run(f"--nodes n.{suffix}")
    assert_properties(3, ["null"] * len(cases))
    assert_properties(4, [case[2] for case in cases])
    assert run_query("MATCH (n:A:B) RETURN n.v, n.d") == [[[4.0, 1.0], "1.50"]]


def test_relationships_find_nodes_by_any_key_across_formats() -> None:
    pyarrow.parquet.write_table(pa.table({"who": ["b@x"], "what": [7]}), "bought.parquet")
    Path("more-1.csv.gz").write_bytes(gzip.compress(b"07|b@x|Admin;Person\n"))
    run(
        "--delimiter | --nodes Person=people.csv,more-*.gz --nodes things.csv"
        " --relationships BOUGHT=header.csv,bought.parquet --relationships KNOWS=knows.csv",
        people="id:ID(P)|email|:LABEL\n7|a@x|\n",
        things="id:ID(T){label:Thing, id-type:long}\n7\n",
        header=":START_ID(Person.email)|:END_ID(T)",
        knows=":END_ID(P)|:TYPE|since:int|:START_ID(P)\n07||2020|7\n7|LIKES||7\n",
    )
    assert run_query(
        "MATCH (a)-[r]->(b) RETURN a.id, type(r), r.since, b.id, labels(b) ORDER BY id(r)"
    ) == [
        ["07", "BOUGHT", None, 7, ["Thing"]],
        ["7", "KNOWS", 2020, "07", ["Person", "Admin"]],
        ["7", "LIKES", None, "7", ["Person"]],
    ]
    assert run_query("CREATE (n:Thing)-[r:NEW]->(n) RETURN id(n), id(r)") == [[3, 3]]
    assert run_query("MATCH (n:Thing) RETURN count(n)") == [[2]]
    with open_snapshot(next(Path("db/groups/1/snapshots").iterdir())) as snapshot:
        assert snapshot.scan(lambda *_: None).fingerprint == snapshot.header.fingerprint


def test_the_second_line_of_a_header_names_the_columns() -> None:
    table = pa.table({"film": ["Metropolis"], "unused": [0], "key": ["m"]})
    pyarrow.parquet.write_table(table, "1.parquet")
    pyarrow.parquet.write_table(pa.table({"key": ["n"], "film": ["Nosferatu"]}), "2.parquet")
    run("--nodes h.csv,1.parquet,2.parquet", h="id:ID,title\nkey,film\n")
    assert run_query("MATCH (n) RETURN properties(n) ORDER BY n.id") == [
        [{"id": "m", "title": "Metropolis"}],
        [{"id": "n", "title": "Nosferatu"}],
    ]


@given(st.text('a,"\r\n', max_size=30), st.integers(1, 9))
def test_quotes_are_rejected_where_a_strict_reader_rejects_them(
    text: str, chunk_bytes: int
) -> None:
    class ChunkedReader(io.BytesIO):
        def read(self, _: int | None = None) -> bytes:
            return super().read(chunk_bytes)

    def check() -> None:
        quotes.check_quotes(ChunkedReader(text.encode()), ",", '"', multiline=True, block_bytes=99)

    try:
        list(csv.reader(io.StringIO(text, newline=""), strict=True))
    except csv.Error:
        with pytest.raises(BadInput):
            check()
    else:
        check()


def test_bad_rows_are_listed_and_only_skipped_if_that_is_allowed(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(files, "BLOCK_BYTES", 48)
    arguments = "--nodes N=n.csv --relationships r.csv --bad-tolerance"
    nodes = "id:ID,age:int,name\na,1,x\nshort\na,2,y\nb,old,y\n,3,y\nc,4,\udcff\nd,5,x\ne,6,y\n"
    links = ":START_ID,:END_ID(N.name),:TYPE\na,y,R\nb,y,R\na,x,R\na,y,\n"
    assert "Rejected rows: 8" in run(f"{arguments} 7", 1, n=nodes, r=links)
    run(f"{arguments} 8")
    assert rejects() == [
        ("n.csv", 3, "expected 3 fields, got 1; --short-rows allows that"),
        ("n.csv", 4, "id:ID: duplicate node id 'a'"),
        ("n.csv", 5, "age:int: 'old' is not a 64-bit integer"),
        ("n.csv", 6, "id:ID: the id is missing"),
        ("n.csv", 7, "name: '\ufffd' is not UTF-8"),
        ("r.csv", 3, ":START_ID: no node has the key 'b'"),
        ("r.csv", 4, ":END_ID(N.name): several nodes have the key 'x'"),
        ("r.csv", 5, "the type is missing"),
    ]
    assert run_query("MATCH (n) RETURN n.age, [(n)-->(m) | m.id] ORDER BY n.age") == [
        [1, ["e"]],
        [5, []],
        [6, []],
    ]


def test_duplicate_nodes_and_bad_relationships_have_separate_skip_options() -> None:
    arguments = "--nodes n.csv --relationships R=r.csv"
    contents = {"n": "id:ID,n:int\na,1\na,2\nb,3\n", "r": ":START_ID,:END_ID\na,c\na,b\n"}
    assert "no node has the key 'c'" in run(f"--skip-duplicate-nodes {arguments}", 1, **contents)
    only_relationships = "--skip-duplicate-nodes=false --skip-bad-relationships=true"
    assert "duplicate node id 'a'" in run(f"{arguments} {only_relationships}", 1)
    both = f"{arguments} --skip-duplicate-nodes --skip-bad-relationships"
    assert "'x' is not a 64-bit integer" in run(f"{both} --nodes m.csv", 1, m="n:int\nx\n")
    assert "Rejected rows: 2" in run(both)
    assert run_query("MATCH (a)-->(b) RETURN a.n, b.n, COUNT { () }") == [[1, 3, 2]]


def test_spaces_are_trimmed_from_fields_keys_labels_and_items() -> None:
    nodes = 'id:ID,s,l:string[],:LABEL\n a ,"\tx y ", p ; q, A ; B\nb,  ,,\nc,"",,\n'
    links = ":START_ID,:END_ID,:TYPE\na, b , R\n"
    run("--nodes n.csv --relationships r.csv --trim-strings", n=nodes, r=links)
    assert run_query(
        "MATCH (n) RETURN n.id, n.s, n.l, labels(n), [(n)-[:R]->(m) | m.id] ORDER BY n.id"
    ) == [
        ["a", "x y", ["p", "q"], ["A", "B"], ["b"]],
        ["b", None, None, [], []],
        ["c", "", None, [], []],
    ]


@pytest.mark.parametrize(
    "shapes", ["sss", "fsfsl", "slssfffffflfsfsdffffssssssssssssssssssssffd", "fffffffffffffs"]
)
def test_short_rows_keep_their_position(shapes: str, monkeypatch: pytest.MonkeyPatch) -> None:
    """Each letter is a row: full, short, long, or short with the id of the first row."""
    monkeypatch.setattr(files, "BLOCK_BYTES", 48)
    forms = {"f": "{0},x,y", "s": '{0},"a,b"', "l": "{0},x,y,z", "d": "0"}
    text = "".join(forms[shape].format(i) + "\n" for i, shape in enumerate(shapes))
    run("--nodes n.csv --short-rows --bad-tolerance 9", n="id:ID,a,b\n" + text)
    stored = {"f": ["x", "y"], "s": ["a,b", None]}
    assert run_query("MATCH (n) RETURN n.id, n.a, n.b ORDER BY id(n)") == [
        [str(i), *stored[shape]] for i, shape in enumerate(shapes) if shape in stored
    ]
    bad = [i + 2 for i, shape in enumerate(shapes) if shape not in stored]
    assert not bad or [row for _, row, _ in rejects()] == bad


def test_an_empty_field_at_the_end_of_a_file_without_a_line_break_sets_no_property() -> None:
    run("--nodes n.csv", n='a,b\n"x",')
    assert run_query("MATCH (n) RETURN properties(n)") == [[{"a": "x"}]]


def test_several_columns_form_one_id_and_give_labels() -> None:
    nodes = "a:ID,b:ID{id-type:int},:LABEL,:LABEL\nx,11,A;B,C\nx1,1,,A\ny,2,,\ny,2,,\ny,,,\n"
    by_parts = ":START_ID,:START_ID,:END_ID,:END_ID\nx,11,x1,1\n"
    concatenated = ":START_ID,:END_ID\ny2,y2\ny2,x11\n"
    arguments = "--nodes n.csv --relationships P=p.csv --relationships C=c.csv --bad-tolerance 3"
    run(arguments, n=nodes, p=by_parts, c=concatenated)
    assert rejects() == [
        ("c.csv", 3, ":END_ID: several nodes have the key 'x11'"),
        ("n.csv", 5, "a:ID,b:ID{id-type:int}: duplicate node id 'y\x1f2'"),
        ("n.csv", 6, "a:ID,b:ID{id-type:int}: the id is missing"),
    ]
    assert run_query(
        "MATCH (n)-[r]->(m) RETURN n.a, n.b, labels(n), type(r), m.a, labels(m) ORDER BY n.a"
    ) == [
        ["x", 11, ["A", "B", "C"], "P", "x1", ["A"]],
        ["y", 2, [], "C", "y", []],
    ]


def test_a_vector_must_have_its_dimensions_and_its_type() -> None:
    header = '"v:vector{coordinateType:float,dimensions:2}"'
    run("--nodes n.csv --bad-tolerance 2", n=f"{header},k\n1;2.5,a\n1;2;3,b\n,c\n1;1e39,d\n")
    assert [reason.split(": ")[-1] for _, _, reason in rejects()] == [
        "the vector has 3 dimensions, expected 2",
        "the coordinates of a vector must be finite",
    ]
    stored = run_query("MATCH (n) RETURN n.v ORDER BY n.k")
    assert stored == [[samyama.Vector("FLOAT32", (1.0, 2.5))], [None]]


def test_arrow_uuids_keep_their_type() -> None:
    ids = pa.array([UUID(int=7).bytes, None], pa.uuid())
    lists = pa.ListArray.from_arrays([0, 1, 1], ids[:1])
    table = pa.table({"a": ids, "b:uuid": ids, "c:string": ids, "d": lists})
    with pa.ipc.new_file("n.arrow", table.schema) as writer:
        writer.write_table(table)
    run("--nodes n.arrow")
    assert run_query("MATCH (n) RETURN n.a, n.b, n.c, n.d ORDER BY n.a") == [
        [UUID(int=7), UUID(int=7), str(UUID(int=7)), [UUID(int=7)]],
        [None, None, None, []],
    ]


def test_unstorable_values_are_rejected() -> None:
    table = pa.table({"at": pa.array([2**62, 0], pa.timestamp("s")), "list": [[1], [None]]})
    with pa.ipc.new_file("n.arrow", table.schema) as writer:
        writer.write_table(table)
    run("--nodes n.arrow", 1)
    assert [reason for _, _, reason in rejects()] == [
        f"at: {2**62} is out of range for localdatetime",
        "list: a list in a property cannot contain null",
    ]


@pytest.mark.parametrize(
    ("arguments", "text", "message"),
    [
        ("--nodes absent.csv", "", "no such regular file"),
        ("--nodes f.csv", "", "expected a header"),
        ("--nodes f.csv", "a:number\n", "unknown type `number`"),
        ("--nodes f.csv", "a,a:int\n", "more than once"),
        ("--nodes f.csv", "a:ID(A),b:ID(B)\n", "must name one ID space"),
        ("--relationships R=f.csv", ":START_ID,:START_ID,:END_ID\n", "has 2 columns"),
        ("--nodes f.csv", "a:vector{coordinateType:float,dimensions:2}\n", "in quotes"),
        ("--nodes f.csv", "a:vector{dimensions:2}\n", "coordinateType is one of"),
        ("--nodes f.csv --trim-strings", 'a,b\n1, "x"\n', "spaces before its quote"),
        ("--nodes f.csv", "a:ID;b:int\n", "--delimiter"),
        ("--nodes f.csv", 'a,b\n1,"open\n2,x\n', "line break"),
        ("--nodes f.csv --bad-tolerance 1", 'a,b\n"open,1\n2,x\n', "line break"),
        ("--nodes f.csv", 'a,b\n1,"open', "f.csv: line 2: a field has a line break"),
        ("--nodes f.csv", 'a,b\r1,"x\ry"\r', "f.csv: line 2: a field has a line break"),
        ("--nodes f.csv --multiline-fields", 'a,b\n1,"open\n2,x\n', "f.csv: line 2: unterm"),
        (
            "--nodes f.csv --multiline-fields",
            'a\n"x\ny"\n"open\n"z"\n',
            "f.csv: line 4: a field continues after its closing quote",
        ),
        (
            "--nodes f.csv --bad-tolerance 9",
            'a,b\r\n1,2\r\n"a"b,3\r\n',
            "f.csv: line 3: a field continues after its closing quote",
        ),
        ("--nodes f.csv", 'a\n"a\\"b"\n', "f.csv: line 2: a field continues"),
        ("--nodes f.csv", '"a"b,c\n1,2\n', "f.csv: line 1: invalid quoting"),
        ("--nodes f.csv,f.csv", "a,b\n1,2\n", "f.csv: line 1 repeats the header"),
        (
            "--nodes f.csv,pair.parquet",
            "x,y\na,c\n",
            "line 2 of f.csv requires exactly one column `c`",
        ),
        ("--nodes f.csv,pair.parquet", "x,y\na\n", "f.csv: line 2 names 1 columns"),
        ("--nodes f.csv,pair.parquet", "x,y\na,b\n1,2\n", "f.csv: line 3: "),
        ("--nodes f.csv,pair.parquet", "b:int,a:int\n", "column `a` would become `b:int`"),
        pytest.param("--nodes f.csv", "a:int\n" + "x\n" * 2000, "1,000 or more", id="all bad"),
        ("--nodes f.csv,map.parquet", "a,b\n", "expected 2 columns, got 1"),
        ("--nodes map.parquet", "", "cannot be a struct"),
        ("--nodes map.parquet,other.parquet", "", "expected the columns"),
        ("--nodes cut.parquet", "", "cut.parquet: "),
        ("--relationships f.csv", ":START_ID,:END_ID\n", "have no type"),
        ("--relationships R=f.csv", ":START_ID\n", "one :END_ID"),
        ("--relationships R=f.csv", ":START_ID,:END_ID(X)\n", "names neither"),
    ],
)
def test_a_bad_file_is_reported_and_nothing_is_created(
    arguments: str, text: str, message: str
) -> None:
    pyarrow.parquet.write_table(pa.table({"a": [{"b": 1}]}), "map.parquet")
    pyarrow.parquet.write_table(pa.table({"b": [1]}), "other.parquet")
    pyarrow.parquet.write_table(pa.table({"a": [1], "b": [2]}), "pair.parquet")
    Path("cut.parquet").write_bytes(Path("map.parquet").read_bytes()[:-9])
    assert message in run(f"--nodes good.csv {arguments}", 1, good=":ID\n1\n", f=text)


def test_an_existing_directory_is_not_touched() -> None:
    run("--nodes n.csv", n="a\n1\n")
    repeated = CliRunner().invoke(main, ["import", "--to", "db", "--nodes", "n.csv,n.csv"])
    assert (repeated.exit_code, run_query("MATCH (n) RETURN n.a")) == (2, [["1"]])
