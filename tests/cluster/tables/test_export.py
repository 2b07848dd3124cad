"""``samyama export`` writes files that other programs read, and that ``samyama import --from`` reads without loss."""

from pathlib import Path

import pyarrow as pa
import pyarrow.parquet
import pytest
from tests.support.transfer import command, content

import samyama
from samyama._base.exit_codes import Exit
from samyama._transfer.parquet import columns, manifest


def export(directory: Path, statement: str) -> tuple[int, str]:
    with samyama.open(directory / "data") as db:
        db.execute(statement)
    return command("export", "--path", directory / "data", "--to", directory / "tables")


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


def test_a_value_that_would_change_is_rejected_and_nothing_is_left(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    # Every property type has a column type, so the test removes one.
    monkeypatch.delitem(columns._TYPES, "FLOAT")
    code, output = export(tmp_path, "CREATE (:A), (:B {numbers: [1, 2.5]})")
    assert code == Exit.REJECTED
    assert "nodes :`B`: property `numbers`" in output
    assert [path.name for path in tmp_path.iterdir()] == ["data"]


def test_a_corrupt_or_hostile_export_is_rejected(tmp_path: Path) -> None:
    export(tmp_path, "CREATE (:A {x: 1})")
    tables, target = tmp_path / "tables", ["--to", tmp_path / "copy"]
    assert command("export", "--path", tmp_path / "data", "--to", tables)[0] == Exit.USAGE
    assert "does not apply" in command("import", "--from", tables, *target, "--bad-tolerance", 1)[1]
    hostile, short = manifest.read_manifest(tables), manifest.read_manifest(tables)
    hostile.schema.append({"index": "MATCH (n) DELETE n"})
    short.files[0].rows += 1
    original = (tables / "manifest.json").read_bytes()
    for name, corrupted, message in [
        ("manifest.json", original.replace(b'"x"', b'"y"'), "checksum"),
        ("manifest.json", original.replace(b'export":1', b'export":2'), "version"),
        ("manifest.json", manifest.encode(hostile), "not the definition"),
        ("manifest.json", manifest.encode(short), "the manifest lists 2"),
        ("nodes/A.parquet", b"PAR1", "missing or corrupt"),
    ]:
        (tables / name).write_bytes(corrupted)
        code, output = command("import", "--from", tables, *target)
        assert code == Exit.FAILED
        assert message in output
        assert not (tmp_path / "copy").exists()
        (tables / "manifest.json").write_bytes(original)


def test_a_database_with_only_an_index_round_trips(tmp_path: Path) -> None:
    export(tmp_path, "CREATE INDEX one FOR (a:A) ON a.x")
    assert command("import", "--from", tmp_path / "tables", "--to", tmp_path / "copy")[0] == 0
    with samyama.open(tmp_path / "copy") as copy:
        assert "one" in copy.execute("SHOW INDEXES YIELD name").value()
