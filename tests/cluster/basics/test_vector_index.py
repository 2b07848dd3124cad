"""Every member builds its own approximate vector index, and searches respect privileges."""

import os
import shutil
from pathlib import Path

import pytest
from tests.cluster.security.test_authentication import PASSWORD, run_query, with_authentication

import samyama
from samyama.errors import SamyamaError
from samyama.testing.node import wait_until

pytestmark = pytest.mark.cluster

SEARCH = "CALL db.index.vector.queryNodes('near', 3, [100.1, 0]) YIELD node RETURN node.i"
READER = ("ann", "the password of ann")
STATEMENTS = [
    "CREATE VECTOR INDEX near FOR (p:P) ON p.v OPTIONS {indexConfig: {`vector.similarity_function`: 'euclidean'}}",
    "UNWIND range(0, 5999) AS i CREATE (:P {i: i, v: [i, 0]})",
    "MATCH (p:P) WHERE p.i % 2 = 0 SET p:Hidden",
    "MATCH (p:P {i: 101}) SET p:Private",
    "MATCH (p:P {i: 99}) DELETE p",
    f"CREATE USER ann SET PASSWORD '{READER[1]}' CHANGE NOT REQUIRED",
    "GRANT ROLE reader TO ann",
    "DENY TRAVERSE ON GRAPH * NODES Hidden TO reader",
    "DENY READ {v} ON GRAPH * NODES Private TO reader",
]


def test_all_members_return_the_same_results_across_a_restart(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SAMYAMA_PASSWORD", PASSWORD)
    with with_authentication(3, tmp_path) as cluster:
        for statement in STATEMENTS:
            run_query(cluster.nodes[0], statement)
        restarted = cluster.nodes[2]
        restarted.restart()
        assert run_query(restarted, SEARCH) == [100, 101, 102]
        for node in cluster:
            run_query(node, "CALL db.awaitIndexes()")
            assert run_query(node, SEARCH) == [100, 101, 102]
            assert run_query(node, SEARCH, READER) == [103, 97, 105]


def test_the_graph_is_saved_and_a_corrupt_file_is_replaced(tmp_path: Path) -> None:
    def saved() -> list[Path]:
        return [*tmp_path.rglob("*.hnsw")]

    def start(*statements: str) -> tuple[int, bytes]:
        """Return the file's mtime and content, once it is complete."""
        with samyama.open(tmp_path) as database:
            for statement in (*statements, "CALL db.awaitIndexes()"):
                database.execute(statement).consume()
            assert database.execute(SEARCH).value() == [100, 101, 99]
            # The number of points, 6,000, follows the header.
            wait_until(
                "the file", lambda: any(file.read_bytes()[10:12] == b"\xf0\x2e" for file in saved())
            )
        return saved()[0].stat().st_mtime_ns, saved()[0].read_bytes()

    first = start(*STATEMENTS[:2])
    assert saved()[0].stat().st_mode & 0o777 == 0o600
    assert start() == first, "a build would have written the file again"
    saved()[0].write_bytes(first[1][:10] + b"damage" + first[1][16:])
    assert start()[1] == first[1]
    [file] = saved()
    with samyama.open(tmp_path) as database:
        database.execute("DROP INDEX near").consume()
        assert saved() == []
    # A file that is ahead of the log, as after a power failure.
    shutil.rmtree(tmp_path)
    with samyama.open(tmp_path) as database:
        database.execute(STATEMENTS[0]).consume()
        database.execute(STATEMENTS[1].replace("0, 5999", "101, 5999")).consume()
    file.parent.mkdir(exist_ok=True)
    file.write_bytes(first[1])
    with samyama.open(tmp_path) as database:
        database.execute("CALL db.awaitIndexes()").consume()
        assert database.execute(SEARCH).value() == [101, 102, 103]


def test_waiting_for_an_index_times_out(tmp_path: Path) -> None:
    with samyama.open(tmp_path) as database:
        database.execute("CREATE ()").consume()
        # The builder reads this file before it begins, which blocks until the test writes it.
        (pipe := tmp_path / "groups/1/vectors/0-2.hnsw").parent.mkdir()
        os.mkfifo(pipe)
        for statement in STATEMENTS[:2]:
            database.execute(statement).consume()
        with pytest.raises(SamyamaError, match="still being built after 1 seconds"):
            database.execute(samyama.Query("CALL db.awaitIndexes(1)", timeout=60)).consume()
        pipe.write_bytes(b"")
