"""``samyama export`` writes files that other programs read, and that ``samyama import --from`` reads without loss."""

from __future__ import annotations

import json
import uuid
from pathlib import Path
from typing import Any

import pyarrow as pa
import pyarrow.parquet
import pytest
from click.testing import CliRunner
from tests.cluster.migration import graphs

import samyama
from samyama._base.escaping import quoted_name
from samyama._base.exit_codes import Exit
from samyama._cli import main
from samyama._client.session import Session
from samyama._transfer.backup import export_graph
from samyama.tables import columns, manifest, selection

NAMES = ["", " a", "a ", "a", "A", "x:int", "{b}", "../c", "_d", ":ID", "value:long", "e" * 300]
VALUES = [
    *(f"vector([1, -2], 2, {kind})" for kind in ("INTEGER8", "INTEGER16", "INTEGER32")),
    "vector([9223372036854775807], 1, INTEGER64)",
    "vector([0.1, -0.0], 2, FLOAT32)",
    "vector([0.1, 0.2, 3], 3, FLOAT32)",
    "vector([0.1], 1, FLOAT64)",
    *("$uuid", "[$uuid]", "[$bytes, $no_bytes]", "[]", "[1, 2.5]"),
    "[point({x: 1, y: 2}), point({longitude: 1, latitude: 2, height: 3})]",
]


def fill(session: Session) -> None:
    """Add to the graph of the migration. Each value also gets a key of its own, and so a column of its own."""
    graphs.fill(session)
    values = [one for some in graphs.VALUES for one in some] + VALUES
    parameters = graphs.PARAMETERS | {"uuid": uuid.UUID(int=7)}
    own = ", ".join(f"k{at}: {value}" for at, value in enumerate(values))
    session.run(f"CREATE (n:Own {{id: 2000, {own}}})-[:OWN {{{own}}}]->(n)", parameters)
    mixed = f"UNWIND [{', '.join(VALUES)}] AS value CREATE (:Mixed {{id: 2001, value: value}})"
    session.run(mixed, parameters)
    for name in map(quoted_name, NAMES):
        session.run(f"CREATE (n:{name} {{id: 3000}})-[:{name}]->(n)")
    session.run("CREATE (n {id: 3001}) SET n += $all", all={name: name for name in NAMES})
    session.run("CREATE ()")


def content(session: Session) -> list[str]:
    """Return everything as texts, in which a node stands in the place of its id."""
    with export_graph(session, "test") as export:
        records = list(export.records())
    nodes = {one["n"]: [sorted(one["l"]), one["p"]] for one in records if "n" in one}
    found: list[Any] = [one for one in records if "index" in one or "constraint" in one]
    found += [[nodes[r["s"]], r["t"], r["p"], nodes[r["e"]]] for r in records if "r" in r]
    return sorted(json.dumps(one, sort_keys=True) for one in [*found, *nodes.values()])


def command(*words: object) -> tuple[int, str]:
    done = CliRunner().invoke(main, list(map(str, words)))
    return done.exit_code, done.output


def export(directory: Path, statement: str) -> tuple[int, str]:
    with samyama.open(directory / "data") as db:
        db.execute(statement)
    return command("export", "--path", directory / "data", "--to", directory / "tables")


def test_every_value_and_every_name_comes_back(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with samyama.open(tmp_path / "data") as db:
        fill(db.session())
        before = content(db.session(default_access_mode="READ"))
    monkeypatch.setattr(selection, "RANGE_BYTES_MAX", 8_000)
    code, said = command("export", "--path", tmp_path / "data", "--to", tmp_path / "tables")
    assert code == 0, said
    assert pyarrow.parquet.read_metadata(tmp_path / "tables/nodes/Value.parquet").num_row_groups > 1
    code, said = command("import", "--from", tmp_path / "tables", "--to", tmp_path / "copy")
    assert code == 0, said
    with samyama.open(tmp_path / "copy") as copy:
        assert content(copy.session(default_access_mode="READ")) == before


def test_common_types_are_native_and_the_names_are_a_header(tmp_path: Path) -> None:
    export(
        tmp_path,
        "CREATE (n:P {i: 1, f: 0.5, s: '', d: date('2020-01-02'), l: ['a;b'], t: datetime('2020-01-02T03:04Z'),"
        " z: datetime('2020-01-02T03:04+01:00')})-[:R]->(:P {l: []})",
    )
    nodes, relationships = (
        tmp_path / f"tables/{n}.parquet" for n in ("nodes/P", "relationships/R")
    )
    schema = pyarrow.parquet.read_schema(nodes)
    assert dict(zip(schema.names, schema.types, strict=True)) == {
        ":ID": pa.int64(),
        ":LABEL": pa.list_(pa.string()),
        "d": pa.date32(),
        "f": pa.float64(),
        "i": pa.int64(),
        "l": pa.list_(pa.string()),
        "s": pa.string(),
        "t": pa.timestamp("us", "UTC"),
        "z:datetime": pa.string(),
    }
    files = ["--nodes", nodes, "--relationships", relationships]
    assert command("import", *files, "--to", tmp_path / "copy")[0] == 0
    with samyama.open(tmp_path / "data") as db, samyama.open(tmp_path / "copy") as copy:
        assert content(copy.session()) == content(db.session())


def test_a_value_that_would_change_is_refused_and_nothing_is_left(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Every type of property has a column, so one is taken away.
    monkeypatch.delitem(columns._TYPES, "FLOAT")
    code, said = export(tmp_path, "CREATE (:A), (:B {numbers: [1, 2.5]})")
    assert code == Exit.REFUSED
    assert "nodes :`B`, the property `numbers`" in said
    assert [path.name for path in tmp_path.iterdir()] == ["data"]


def test_a_damaged_or_hostile_export_is_refused(tmp_path: Path) -> None:
    export(tmp_path, "CREATE (:A {x: 1})")
    tables, to = tmp_path / "tables", ["--to", tmp_path / "copy"]
    assert command("export", "--path", tmp_path / "data", "--to", tables)[0] == Exit.WRONG_USE
    assert "does not apply" in command("import", "--from", tables, *to, "--bad-tolerance", 1)[1]
    hostile, short = manifest.read_manifest(tables), manifest.read_manifest(tables)
    hostile.schema.append({"index": "MATCH (n) DELETE n"})
    short.files[0].rows += 1
    whole = (tables / "manifest.json").read_bytes()
    for name, damaged, words in [
        ("manifest.json", whole.replace(b'"x"', b'"y"'), "checksum"),
        ("manifest.json", whole.replace(b'export":1', b'export":2'), "version"),
        ("manifest.json", manifest.encode(hostile), "not the definition"),
        ("manifest.json", manifest.encode(short), "and the manifest 2"),
        ("nodes/A.parquet", b"PAR1", "not as it was exported"),
    ]:
        (tables / name).write_bytes(damaged)
        code, said = command("import", "--from", tables, *to)
        assert code == Exit.NO
        assert words in said
        assert not (tmp_path / "copy").exists()
        (tables / "manifest.json").write_bytes(whole)


def test_a_database_with_only_an_index_comes_back(tmp_path: Path) -> None:
    export(tmp_path, "CREATE INDEX one FOR (a:A) ON a.x")
    assert command("import", "--from", tmp_path / "tables", "--to", tmp_path / "copy")[0] == 0
    with samyama.open(tmp_path / "copy") as copy:
        assert "one" in copy.execute("SHOW INDEXES YIELD name").value()
