"""Logical backups and ``samyama dump``, from and to directories and servers."""

import json
import subprocess
import threading
from pathlib import Path

import neo4j
import pytest
from tests.cluster.backup.graphs import canonical_graph, canonical_graph_of, fill
from tests.support.command import samyama_command

import samyama
from samyama import _core, connect
from samyama._transfer.backup.logical import BackupSink, BackupSource, Header
from samyama._transfer.cypher_sink import TransactionSink
from samyama._transfer.graph_source import GraphSource
from samyama._transfer.visibility import PartialView
from samyama.testing import Cluster


def run(*arguments: str, stdin: str | None = None) -> subprocess.CompletedProcess[str]:
    return samyama_command(*arguments, stdin=stdin, timeout_s=120)


def run_ok(*arguments: str) -> str:
    result = run(*arguments)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout


@pytest.fixture
def source(tmp_path: Path) -> Path:
    with samyama.open(tmp_path / "source") as db:
        fill(db)
        db.execute("CREATE (:Bytes {raw: $raw})", raw=bytes(range(256))).consume()
    return tmp_path / "source"


def test_a_directory_round_trips_through_a_backup_file(source: Path, tmp_path: Path) -> None:
    file, copy = str(tmp_path / "graph.backup"), tmp_path / "copy"
    output = run_ok("backup", "--path", str(source), "--to", file)
    assert "55 nodes, 52 relationships, 9 indexes and constraints" in output
    assert "intact; 55 nodes" in run_ok("backup", "verify", file)
    run_ok("restore", file, "--to", str(copy))
    assert canonical_graph_of(copy) == canonical_graph_of(source)
    with samyama.open(copy) as db, pytest.raises(samyama.SamyamaError):
        db.execute("CREATE (:Person {id: 1})")
    assert [path.name for path in tmp_path.iterdir() if path.name.endswith(".part")] == []


def test_a_backup_of_an_earlier_directory_format_restores(source: Path, tmp_path: Path) -> None:
    """Commit 678a650 wrote the file, from the same graph as ``source``."""
    run_ok(
        "restore", str(Path(__file__).with_name("678a650.backup")), "--to", str(tmp_path / "copy")
    )
    assert canonical_graph_of(tmp_path / "copy") == canonical_graph_of(source)


@pytest.mark.cluster
def test_a_cluster_is_backed_up_while_it_is_written_and_restored_into_another(
    tmp_path: Path,
) -> None:
    file = str(tmp_path / "graph.backup")
    with Cluster(3) as cluster, cluster.driver() as driver:
        driver.execute_query("UNWIND range(1, 5000) AS i CREATE (:N {i: i})")
        driver.execute_query("MATCH (a:N), (b:N {i: a.i + 1}) CREATE (a)-[:NEXT]->(b)")
        stop = threading.Event()

        def write() -> None:
            # Nodes are written in pairs, so a consistent snapshot has both or neither.
            while not stop.is_set():
                driver.execute_query("CREATE (:Pair {side: 'left'}) CREATE (:Pair {side: 'right'})")

        writer = threading.Thread(target=write)
        writer.start()
        try:
            run_ok("backup", cluster.followers()[0].bolt_uri, "--logical", "--to", file)
        finally:
            stop.set()
            writer.join()
    with Cluster(1) as cluster, cluster.driver() as driver:
        run_ok("restore", file, "--to", cluster.uri)
        count = "MATCH (n:N) RETURN count(n) AS n"
        assert driver.execute_query(count).records[0]["n"] == 5000
        chain = "MATCH (a:N)-[:NEXT]->(b) WHERE a.i + 1 = b.i RETURN count(*) AS n"
        assert driver.execute_query(chain).records[0]["n"] == 4999
        sides = {
            record["side"]: record["n"]
            for record in driver.execute_query(
                "MATCH (p:Pair) RETURN p.side AS side, count(*) AS n"
            ).records
        }
        assert sides.get("left") == sides.get("right"), "the backup contains a partial transaction"
        repeated = run("restore", file, "--to", cluster.uri)
        assert (repeated.returncode, "is not empty: it has" in repeated.stderr) == (4, True)


@pytest.mark.cluster
def test_the_directory_of_the_last_surviving_member_can_be_backed_up(
    tmp_path: Path,
) -> None:
    file = str(tmp_path / "rescued")
    with Cluster(3) as cluster:
        with cluster.driver() as driver:
            driver.execute_query("UNWIND range(1, 100) AS i CREATE (:N {i: i})")
            cluster.wait_converged()
            # The commit index is persisted with the next entry.
            driver.execute_query("CREATE (:Last)")
        survivor = cluster.followers()[0]
        for node in cluster:
            node.kill()
        directory = str(survivor.directory / "data")
        for command in (("backup", "--to", file), ("shell", "-c", "RETURN 1")):
            rejected = run(command[0], "--path", directory, *command[1:])
            assert rejected.returncode == 4
            assert f"belongs to node {survivor.id} of a cluster of 3" in rejected.stderr
        run_ok("backup", "--path", directory, "--rescue", "--to", file)
    run_ok("restore", file, "--to", str(tmp_path / "copy"))
    with samyama.open(tmp_path / "copy") as db:
        assert db.execute("MATCH (n:N) RETURN count(n), sum(n.i)").single(strict=True).values() == [
            100,
            5050,
        ]


def test_invalid_requests_fail_with_an_exit_code(source: Path, tmp_path: Path) -> None:
    file = tmp_path / "graph.backup"
    run_ok("backup", "--path", str(source), "--to", str(file))
    duplicate = run("backup", "--path", str(source), "--to", str(file))
    assert (duplicate.returncode, "already exists" in duplicate.stderr) == (2, True)
    assert run("restore", str(file), "--to", str(source)).returncode == 2
    assert run("restore", str(file)).returncode == 2
    unreachable = ("bolt://127.0.0.1:1", "--timeout-s", "1")
    assert run("backup", *unreachable, "--to", str(tmp_path / "x")).returncode == 3
    corrupted = tmp_path / "corrupt"
    corrupted.write_bytes(file.read_bytes()[:-30])
    failed_restore = run("restore", str(corrupted), "--to", str(tmp_path / "target"))
    assert (failed_restore.returncode, "truncated" in failed_restore.stderr) == (1, True)
    assert not (tmp_path / "target").exists()
    with samyama.open(source):
        busy = run("backup", "--path", str(source), "--to", str(tmp_path / "y"))
    assert (busy.returncode, str(source) in busy.stderr) == (4, True)


def _assert_brief_deny_detected(
    uri: str, user: tuple[str, str], admin: neo4j.Driver, hidden: str
) -> None:
    """The DENY holds for one statement of the transaction, and for none of the export's checks."""
    with (
        connect(uri, auth=user) as remote,
        remote.session(default_access_mode="READ") as session,
        session.begin_transaction() as transaction,
    ):
        source = GraphSource(transaction)
        admin.execute_query(f"DENY {hidden} TO admin")
        transaction.run("MATCH (n) RETURN properties(n)").consume()
        admin.execute_query(f"REVOKE DENY {hidden} FROM admin")
        with pytest.raises(PartialView):
            next(source.nodes())


@pytest.mark.cluster
def test_an_incomplete_backup_is_rejected(tmp_path: Path) -> None:
    file, password = tmp_path / "graph.backup", "a password"
    with Cluster(1) as cluster:
        uri = cluster.uri

        def as_ada(*arguments: str) -> subprocess.CompletedProcess[str]:
            return samyama_command(*arguments, "--user", "ada", SAMYAMA_PASSWORD=password)

        with cluster.driver() as driver:
            driver.execute_query("CREATE (:Open {a: 1})-[:R]->(:Secret)")
            driver.execute_query(f"CREATE USER ada SET PASSWORD '{password}' CHANGE NOT REQUIRED")
            driver.execute_query("GRANT ROLE admin TO ada")
        rejected = as_ada("backup", uri, "--logical", "--database", "System", "--to", str(file))
        assert (rejected.returncode, "in the database `system`" in rejected.stderr) == (4, True)
        with cluster.driver(auth=("ada", password)) as driver:
            for hidden in ("TRAVERSE ON GRAPH * NODES Secret", "READ {a} ON GRAPH *"):
                driver.execute_query(f"DENY {hidden} TO admin")
                rejected = as_ada("backup", uri, "--logical", "--to", str(file))
                assert (rejected.returncode, "hide part" in rejected.stderr) == (4, True)
                driver.execute_query(f"REVOKE DENY {hidden} FROM admin")
                _assert_brief_deny_detected(uri, ("ada", password), driver, hidden)
            assert list(tmp_path.iterdir()) == []
            driver.execute_query("DENY CREATE ON GRAPH * NODES Other TO admin")
            result = as_ada("backup", uri, "--logical", "--to", str(file))
            assert ("2 nodes" in result.stdout, "Users" in result.stderr) == (True, True)
            driver.execute_query("DENY TRAVERSE ON GRAPH * TO admin")
            rejected = as_ada("restore", str(file), "--to", uri)
            assert (rejected.returncode, "may not be empty" in rejected.stderr) == (4, True)
        rejected = as_ada("restore", str(file), "--to", uri, "--database", "system")
        assert (rejected.returncode, "in the database `system`" in rejected.stderr) == (4, True)


def test_a_dump_script_recreates_the_graph(tmp_path: Path) -> None:
    with samyama.open(tmp_path / "source") as db:
        fill(db)
        before = canonical_graph(db)
    script, copy = tmp_path / "graph.cypher", tmp_path / "copy"
    run_ok("dump", "--path", str(tmp_path / "source"), "--to", str(script))
    run_ok("shell", "--path", str(copy), "-f", str(script))
    assert canonical_graph_of(copy) == before


@pytest.mark.long
def test_every_statement_of_a_dump_is_small_enough_to_run(tmp_path: Path) -> None:
    source, script, limit = tmp_path / "source", tmp_path / "graph.cypher", _core.QUERY_BYTES_MAX
    with samyama.open(source) as db:
        # A backslash takes two bytes in a literal.
        db.execute_query("UNWIND [1, 2] AS i CREATE ({text: $text})", text="\\" * (limit // 3))
    run_ok("dump", "--path", str(source), "--to", str(script))
    assert sum(limit // 2 < len(part) <= limit for part in script.read_bytes().split(b";\n")) == 2
    with samyama.open(source) as db:
        db.execute_query("CREATE ({text: $text})", text="x" * limit)
    rejected = run("dump", "--path", str(source), "--to", str(tmp_path / "part"))
    assert (rejected.returncode, "use --format jsonl" in rejected.stderr) == (4, True)


def test_bytes_have_no_literal_and_json_lines_are_readable(source: Path, tmp_path: Path) -> None:
    rejected = run("dump", "--path", str(source), "--to", str(tmp_path / "part"))
    assert not (tmp_path / "part").exists()
    assert (rejected.returncode, "no literal in Cypher" in rejected.stderr) == (4, True)
    text = run_ok("dump", "--path", str(source), "--format", "jsonl")
    # Not splitlines: a property holds U+2028.
    lines = [json.loads(line) for line in text.rstrip("\n").split("\n")]
    assert lines[0]["samyama_backup"] == 1
    assert lines[-1]["end"] == {"schema": 9, "nodes": 55, "relationships": 52}
    assert sum("n" in line for line in lines) == 55


def test_a_large_graph_fits_in_batches(tmp_path: Path) -> None:
    with samyama.open(tmp_path / "source") as db:
        db.execute("CREATE INDEX FOR (n:N) ON (n.i)").consume()
        db.execute("UNWIND range(1, 12000) AS i CREATE (:N {i: i, text: 'x' + i})").consume()
        db.execute(
            "MATCH (n:N) WITH n ORDER BY n.i MATCH (m:N) WHERE m.i = n.i % 100 CREATE (n)-[:R]->(m)"
        ).consume()
        db.execute("CREATE (:Big {text: $text})", text="y" * 5_000_000).consume()
    file = str(tmp_path / "f")
    run_ok("backup", "--path", str(tmp_path / "source"), "--to", file)
    run_ok("restore", file, "--to", str(tmp_path / "copy"))
    assert canonical_graph_of(tmp_path / "copy") == canonical_graph_of(tmp_path / "source")


def test_a_backup_that_exceeds_one_transaction_is_rejected_before_loading(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with samyama.open() as db, samyama.open() as target:
        db.execute("CREATE (n {a: 1})-[:R {b: 2}]->(n)")
        graph = GraphSource(db.begin())
        BackupSink(tmp_path / "backup", Header.of(graph)).write(graph, print)
        backup, sink = BackupSource(tmp_path / "backup"), TransactionSink(target.session())
        monkeypatch.setattr("samyama._core.TRANSACTION_EFFECTS_MAX", 3)
        with pytest.raises(samyama.errors.Rejected, match="over 3 entities and properties"):
            sink.write(backup, print)
        monkeypatch.setattr("samyama._core.TRANSACTION_EFFECTS_MAX", 4)
        sink.write(backup, print)
