"""Opening, sharing, serving and closing an embedded database, and what that leaves on disk."""

import fcntl
import gc
import json
import os
import subprocess
import sys
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit
from urllib.request import urlopen

import neo4j
import pytest

import samyama
from samyama._ops.inspect import verify
from samyama.errors import ClientError
from samyama.testing import wait_until

COUNT = "MATCH (n) RETURN count(n)"
MIB = 1 << 20


def disk_bytes(directory: Path) -> int:
    return sum(path.stat().st_blocks * 512 for path in directory.rglob("*"))


def contents(directory: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in directory.rglob("*") if path.is_file()}


@contextmanager
def killed_afterwards(code: str, *arguments: object, **environment: str) -> Iterator[str]:
    """Run a program, and yield its first line."""
    command = [sys.executable, "-uc", f"import samyama, sys\n{code}\ninput()", *map(str, arguments)]
    pipe = subprocess.PIPE
    with subprocess.Popen(
        command, stdin=pipe, stdout=pipe, text=True, env=os.environ | environment
    ) as process:
        try:
            yield process.stdout.readline().strip()
        finally:
            process.kill()


def test_disk_use_follows_the_content(tmp_path: Path) -> None:
    with samyama.open(tmp_path) as db:
        db.execute(COUNT)
        assert disk_bytes(tmp_path) < MIB
    settings, previous = {"history.bytes_max": 0}, []
    for _ in range(3):
        with samyama.open(tmp_path, settings=settings) as db:
            assert db.execute("MATCH (n) RETURN n.blob ORDER BY n.i").value() == previous
            previous = [os.urandom(MIB) for _ in range(4)]
            db.execute(
                "UNWIND range(0, 3) AS i MERGE (n {i: i}) SET n.blob = $blobs[i]", blobs=previous
            )
        assert 4 * MIB < disk_bytes(tmp_path) < 5 * MIB
    with samyama.open(tmp_path, settings=settings) as db:
        db.execute("MATCH (n) DELETE n")
    assert disk_bytes(tmp_path) < MIB
    assert not verify(tmp_path).corruptions


def test_opening_a_directory_again_shares_the_database(tmp_path: Path) -> None:
    first = samyama.open(tmp_path)
    with samyama.open(tmp_path / ".") as second:
        second.execute("CREATE ()")
    with pytest.raises(RuntimeError, match="closed"):
        second.execute(COUNT)
    with pytest.raises(ValueError, match="already open with other settings"):
        samyama.open(tmp_path, settings={"limits.query_timeout_ms": 1})
    with pytest.raises(ValueError, match="already open with other settings"):
        samyama.open(tmp_path, log_level="debug")
    # A notebook keeps results after their handle is gone.
    session = first.session()
    del first
    gc.collect()
    with samyama.open(tmp_path) as third:
        assert third.execute(COUNT).value() == session.run(COUNT).value() == [1]
    samyama.open(tmp_path, read_only=True).close()


@pytest.mark.parametrize("pattern", ["graph", "graph/*"])
def test_an_emptied_directory_is_a_new_database(tmp_path: Path, pattern: str) -> None:
    with samyama.open(tmp_path / "graph") as old:
        old.execute("CREATE ()")
        subprocess.run(["rm", "-r", *tmp_path.glob(pattern)], check=True)
        with samyama.open(tmp_path / "graph") as new:
            assert new.execute(COUNT).value() == [0]


def test_deleting_the_lock_file_does_not_admit_another_process(tmp_path: Path) -> None:
    with killed_afterwards("db = samyama.open(sys.argv[1]); print()", tmp_path):
        (tmp_path / "LOCK").unlink()
        with pytest.raises(OSError, match="open for writing"):
            samyama.open(tmp_path, read_only=True)
        with pytest.raises(OSError, match="is locked"):
            samyama.open(tmp_path)


def test_a_directory_opens_while_another_thread_collects_its_last_handle(tmp_path: Path) -> None:
    def write(_: int) -> None:
        cycle: list[object] = [db := samyama.open(tmp_path)]
        cycle.append(cycle)
        db.execute("CREATE ()")
        del db, cycle
        gc.collect()

    with ThreadPoolExecutor(2) as threads:
        list(threads.map(write, range(8)))
    with samyama.open(tmp_path) as db:
        assert db.execute(COUNT).value() == [8]


def test_a_writer_waits_for_a_reader_without_delaying_other_directories(tmp_path: Path) -> None:
    samyama.open(tmp_path / "a").close()
    with ThreadPoolExecutor() as threads, (tmp_path / "a/LOCK").open() as reader:
        fcntl.flock(reader, fcntl.LOCK_SH)
        writer = threads.submit(samyama.open, tmp_path / "a")
        wait([writer], 0.2)
        samyama.open(tmp_path / "b").close()
        assert not writer.done()
    writer.result().close()


def test_serving_creates_the_initial_user(tmp_path: Path) -> None:
    (file := tmp_path / "password").write_text("initial password")
    security = {"authentication": "on", "initial_password_file": file}
    with samyama.open(settings={"security": security}) as db:
        uri = db.serve().uri
        wait_until("the initial user", lambda: db.execute("SHOW USERS").value(), 60)
        with neo4j.GraphDatabase.driver(uri, auth=("neo4j", "initial password")) as driver:
            records = driver.execute_query("SHOW DATABASES YIELD address").records
        assert {f"bolt://{address}" for [address] in records} == {uri}


def test_memory_is_not_a_path(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    samyama.open(":memory:").close()
    with pytest.raises(ValueError, match="needs the path"):
        samyama.open(":memory:", read_only=True)
    with pytest.raises(FileNotFoundError, match="not a database"):
        samyama.open("missing", read_only=True)
    assert not any(tmp_path.iterdir())


def test_readers_see_what_a_killed_server_has_acknowledged(tmp_path: Path) -> None:
    graph = tmp_path / "graph"
    with killed_afterwards("db = samyama.open(sys.argv[1]); print(db.serve().uri)", graph) as uri:
        with neo4j.GraphDatabase.driver(uri.replace("bolt", "neo4j")) as driver:
            driver.execute_query("CREATE (), ()")
        with pytest.raises(OSError, match="open for writing"):
            samyama.open(graph, read_only=True)
    before = contents(graph)
    read = f"db = samyama.open(sys.argv[1], read_only=True); print(db.execute('{COUNT}').value())"
    with (
        killed_afterwards(read, graph, TMPDIR=str(tmp_path)) as count,
        samyama.open(graph, read_only=True) as reader,
    ):
        assert count == "[2]"
        for write in (
            "CREATE ()",
            "CREATE DATABASE other",
            "CALL apoc.cypher.doIt('CREATE ()', {})",
        ):
            with pytest.raises(ClientError, match="read_only=True"):
                reader.execute(write)
        assert contents(graph) == before
        with samyama.open(graph) as writer:
            writer.execute("CREATE ()")
        assert reader.execute(COUNT).value() == [2]
    with killed_afterwards(read, graph, TMPDIR=str(tmp_path)) as count:
        assert count == "[3]"
        assert len([*tmp_path.glob("samyama-staging-*")]) == 1, "the killed reader's copy is gone"


def test_serving_announces_its_ports_and_rejects_others(db: samyama.Database) -> None:
    uri, console_url = db.serve()
    port = urlsplit(uri).port
    assert db.serve(bolt_port=port) == (uri, console_url)
    with urlopen(console_url.removesuffix("console/")) as response:
        assert json.load(response)["bolt_direct"] == uri
    with pytest.raises(ValueError, match="already served"):
        db.serve(http_port=port)
    with samyama.open() as other:
        with pytest.raises(OSError, match=f":{port}: cannot listen"):
            other.serve(http_port=port)
        assert other.serve().uri != uri


def test_settings_can_be_a_dictionary(tmp_path: Path) -> None:
    (tmp_path / "rows.csv").write_text("a,b\n")
    with samyama.open(
        settings={"load.csv_directory": tmp_path, "limits": {"memory_bytes_max": 1 << 40}}
    ) as db:
        assert db.execute("LOAD CSV FROM 'rows.csv' AS row RETURN row").value() == [["a", "b"]]
        assert db.execute("SHOW SETTINGS 'limits.query_memory_bytes_max' YIELD value").value() == [
            str(1 << 39)
        ]
    for invalid, message in [
        ({"limits.query_timeout": 1}, "did you mean `limits.query_timeout_ms`"),
        ({"limits": {"query_timeout_ms": "1"}}, "Expected `int`"),
        ({"query_timeout_ms": 1}, "needs its section"),
        ({"listen.bolt": "127.0.0.1:1"}, r"use Database\.serve"),
    ]:
        with pytest.raises(ValueError, match=message):
            samyama.open(tmp_path / "graph", settings=invalid)
    assert not (tmp_path / "graph").exists()


def test_a_traceback_does_not_mention_java(db: samyama.Database) -> None:
    with pytest.raises(ClientError, match=r"`apoc\.util\.validate`: wrong"):
        db.execute("CALL apoc.util.validate(true, 'wrong', [])")
