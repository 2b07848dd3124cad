"""A failure in user-defined Python code affects only its own statement."""

import re
import shutil
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import psutil
import pytest
from tests.cluster.security.tenants import (
    PASSWORD,
    administer,
    connect,
    create_user,
    secure_cluster,
)
from tests.cluster.steady import STEADY
from tests.embedded.api.procedure_library import user_code
from tests.support.command import samyama_command

import samyama
from samyama._engine.config.schema import Procedures, Settings
from samyama._engine.procedures.workers.pool import CLOSING_CALLS_MAX
from samyama.errors import SamyamaError
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import DISCARD, PULL, RESET, RUN

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def module(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return Path(shutil.copy(user_code.__file__, tmp_path_factory.mktemp("module")))


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory, module: Path) -> Iterator[Cluster]:
    procedures = {
        "modules": [str(module)],
        "workers_max": 2,
        "worker_memory_bytes_max": 512 << 20,
        "timeout_ms": 3_600_000,
    }
    directory = tmp_path_factory.mktemp("workers")
    with (
        pytest.MonkeyPatch.context() as patch,
        secure_cluster(3, directory, procedures=procedures, **STEADY) as cluster,
    ):
        patch.setenv("SAMYAMA_PASSWORD", PASSWORD)
        create_user(cluster.leader(), "ada", "publisher")
        yield cluster


def run_query(node: Node, query: str, **parameters: Any) -> list[list[Any]]:
    with connect(node, "ada") as connection:
        return connection.run(query, parameters).rows


def wait_for_worker(marker: Path) -> psutil.Process:
    """Waits until `user.misbehave` has started."""
    return psutil.Process(
        int(wait_until("the call", lambda: marker.exists() and marker.read_text(), 120))
    )


def has_exited(process: psutil.Process) -> bool:
    try:
        return process.status() == psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return True


def test_a_worker_failure_affects_no_other_statement(cluster: Cluster, tmp_path: Path) -> None:
    leader, marker = cluster.leader(), tmp_path / "waiting"
    with ThreadPoolExecutor(1) as threads:
        waiting = threads.submit(
            run_query, leader, "RETURN user.misbehave('wait', $m)", m=str(marker)
        )
        try:
            wait_for_worker(marker)
            for mode, message in [
                ("crash", "signal 11"),
                ("exit", "exit code 3"),
                ("allocate", "procedures.worker_memory_bytes_max"),
                ("large", "more than 32 MiB in one row"),
            ]:
                with pytest.raises(BoltFailure, match=f"user.misbehave.*{message}"):
                    run_query(leader, "CREATE (:Lost) RETURN user.misbehave($how)", how=mode)
        finally:
            marker.unlink()
        assert waiting.result() == [[None]]
    assert run_query(leader, "MATCH (n:Lost) RETURN user.same(count(n))") == [[0]]


def test_a_crash_in_the_cleanup_of_a_call_does_not_fail_the_next_one(cluster: Cluster) -> None:
    with connect(cluster.leader(), "ada") as connection:
        assert connection.run("CALL user.badCleanup() YIELD value RETURN value LIMIT 1").value == 0
        assert connection.run("RETURN user.same(1)").value == 1


@pytest.mark.parametrize(("mode", "items"), [("large stacks", 200_000), ("leak", 2_000_000)])
def test_a_worker_without_memory_for_a_call_names_the_limit_and_is_replaced(
    cluster: Cluster, mode: str, items: int
) -> None:
    with connect(cluster.leader(), "ada") as connection:
        connection.run("RETURN user.misbehave($how)", {"how": mode})
        with pytest.raises(BoltFailure, match="worker_memory_bytes_max"):
            connection.run("RETURN user.same(range(1, $items))", {"items": items})
        assert connection.run("RETURN user.same(1)").value == 1


def test_a_call_leaves_no_garbage_timer_or_child_for_the_next_one(cluster: Cluster) -> None:
    """Two cycles do not fit into a worker. `alarm` returns the time left on the previous timer."""
    with connect(cluster.leader(), "ada") as connection:
        for mode, value in [("cycle", None), ("alarm", 0), ("fork", "parent")]:
            for _ in range(3):
                assert connection.run("RETURN user.misbehave($how)", {"how": mode}).value == value


def test_a_projection_is_the_same_on_every_member(cluster: Cluster) -> None:
    leader = cluster.leader()
    run_query(
        leader, "CREATE (h:Hub) WITH h UNWIND range(1, 5000) AS i CREATE (h)-[:R {w: 1.5}]->(:Hub)"
    )
    run_query(leader, "CALL gds.graph.project('hub', 'Hub', {R: {properties: 'w'}})")
    run_query(
        leader, "CALL gds.fastRP.mutate('hub', {embeddingDimension: 3, mutateProperty: 'ids'})"
    )
    arrays = "CALL user.arrays('hub', ['ids']) YIELD value RETURN value {.offsets, .targets, .ids}"
    query = """
        MATCH (h:Hub) WHERE (h)-->() CALL user.neighbors('hub', h) YIELD value
        WITH h, collect(value) AS found MATCH (h)-->(n) WHERE n IN found RETURN count(n)"""
    for node in cluster:
        assert run_query(node, query) == [[5000]]
        assert run_query(node, arrays) == run_query(leader, arrays)
    administer(leader, "DENY EXECUTE PROCEDURE gds.graph.arrays.stream ON DBMS TO publisher")
    for node in cluster:
        with pytest.raises(BoltFailure, match="Forbidden"):
            run_query(node, arrays)
    administer(leader, "REVOKE EXECUTE PROCEDURE gds.graph.arrays.stream ON DBMS FROM publisher")


@pytest.fixture(scope="module")
def composite(cluster: Cluster) -> str:
    """A composite database with the constituents ``neo4j`` and ``second``. Only one member hosts ``second``."""
    leader = cluster.leader()
    administer(leader, "CREATE COMPOSITE DATABASE both WAIT")
    administer(leader, "CREATE DATABASE second TOPOLOGY 1 PRIMARY WAIT")
    for name in ("neo4j", "second"):
        administer(leader, f"CREATE ALIAS both.{name} FOR DATABASE {name}")
    return "both"


_WAIT = "user.misbehave('wait', $m)"
_WAIT_IN_LAST_ROW = f"UNWIND range(1, 3000) AS i RETURN CASE WHEN i = 3000 THEN {_WAIT} END"


@pytest.mark.parametrize(
    ("query", "database", "stop_request"),
    [
        (f"CALL {{ USE both.neo4j RETURN {_WAIT} AS x }} RETURN x", "both", (RESET,)),
        (_WAIT_IN_LAST_ROW, "neo4j", (DISCARD, {"n": -1})),
    ],
    ids=["reset", "discard"],
)
@pytest.mark.usefixtures("composite")
def test_the_next_statement_does_not_get_the_worker_that_is_being_killed(
    cluster: Cluster, tmp_path: Path, query: str, database: str, stop_request: tuple[object, ...]
) -> None:
    first, second, pull = tmp_path / "1", tmp_path / "2", (PULL, {"n": 1})
    with connect(cluster.leader()) as connection:
        connection.send((RUN, query, {"m": str(first)}, {"db": database}), pull)
        killed = wait_for_worker(first)
        connection.send(stop_request, (RUN, f"RETURN {_WAIT}", {"m": str(second)}, {}), pull)
        assert wait_for_worker(second).pid != killed.pid
        second.unlink()


def test_a_discarded_call_keeps_the_worker_until_the_other_calls_have_ended(
    cluster: Cluster, tmp_path: Path
) -> None:
    discarded, needed = tmp_path / "1", tmp_path / "2"
    with connect(cluster.leader()) as connection:
        connection.begin(mode="r")
        for marker in (discarded, needed):
            connection.send((RUN, _WAIT_IN_LAST_ROW, {"m": str(marker)}, {}), (PULL, {"n": 1}))
            connection.summary()
            connection.summary([])
            worker = wait_for_worker(marker)
        connection.send((DISCARD, {"n": -1, "qid": 0}))
        connection.summary()
        assert connection.run("RETURN user.process()").value == worker.pid
        needed.unlink()
        connection.send((PULL, {"n": -1, "qid": 1}))
        rows: list[list[Any]] = []
        connection.summary(rows)
        assert len(rows) == 2999
        # Nothing else ends the first call before `procedures.timeout_ms`, which is an hour here.
        wait_until("the worker to exit", lambda: has_exited(worker), 60)


def test_a_session_starts_no_call_while_too_many_discarded_ones_compute(
    cluster: Cluster, tmp_path: Path
) -> None:
    needed, *discarded, last = (tmp_path / str(number) for number in range(CLOSING_CALLS_MAX + 2))
    with connect(cluster.leader()) as connection:
        connection.begin(mode="r")
        for marker in (needed, *discarded):
            connection.send((RUN, _WAIT_IN_LAST_ROW, {"m": str(marker)}, {}), (PULL, {"n": 1}))
            connection.summary()
            connection.summary([])
            worker = wait_for_worker(marker)
            if marker != needed:
                connection.send((DISCARD, {"n": -1}))
                connection.summary()
        connection.send((RUN, f"RETURN {_WAIT}", {"m": str(last)}, {}), (PULL, {"n": -1}))
        time.sleep(0.5)
        assert not last.exists()
        discarded[0].unlink()
        assert wait_for_worker(last).pid == worker.pid


def test_composite_subqueries_share_one_worker(cluster: Cluster, composite: str) -> None:
    """A member has two workers. Each CALL is sent ahead for many rows, and the LIMIT abandons these calls."""
    query = """
        CALL { USE both.neo4j CALL user.count() YIELD value RETURN value AS a }
        CALL { USE both.second CALL user.count() YIELD value RETURN value AS b }
        RETURN user.same(a + b) LIMIT 2"""
    subquery = "CALL {{ USE both.second CALL user.count() YIELD value RETURN value AS {} }}"
    on_one_member = " ".join(map(subquery.format, "abc")) + " RETURN a + b + c LIMIT 2"
    for node in cluster:
        with connect(node, timeout_s=300) as connection:
            assert connection.run(query, db=composite).rows == [[0], [1]]
            assert connection.run(on_one_member, db=composite).rows == [[0], [1]]


def test_a_native_loop_delays_no_write_and_ends_with_its_statement(
    cluster: Cluster, tmp_path: Path
) -> None:
    leader, marker = cluster.leader(), tmp_path / "looping"
    with ThreadPoolExecutor(1) as threads:
        looping = threads.submit(
            run_query, leader, "RETURN user.misbehave('native loop', $m)", m=str(marker)
        )
        worker = wait_for_worker(marker)
        assert run_query(cluster.followers()[0], "CREATE (n {x: user.scaled(2)}) RETURN n.x") == [
            [4.0]
        ]
        [[id]] = run_query(
            leader,
            "SHOW TRANSACTIONS YIELD transactionId AS id, currentQuery AS q WHERE q STARTS WITH 'RETURN' RETURN id",
        )
        run_query(leader, "TERMINATE TRANSACTIONS $id", id=id)
        with pytest.raises(BoltFailure, match="Terminated"):
            looping.result()
    wait_until("the worker to exit", lambda: has_exited(worker), 60)


def test_large_results_do_not_exhaust_node_memory() -> None:
    limit_bytes = 250 << 20
    settings = {
        "procedures": {"modules": [user_code.__file__]},
        "limits": {"memory_bytes_max": limit_bytes},
    }
    with Cluster(1, settings=settings) as cluster, ThreadPoolExecutor(4) as threads:
        node = cluster.leader()

        def call(_: int) -> object:
            with BoltConnection(node.bolt) as connection:
                try:
                    return connection.run("RETURN size(user.misbehave('string'))").value
                except BoltFailure as failure:
                    return "OutOfMemory" in str(failure) or failure

        assert set(threads.map(call, range(12))) <= {30_000_000, True}
        peak = re.search(r"VmHWM:\s*(\d+) kB", Path(f"/proc/{node.pid}/status").read_text())
        assert int(peak[1]) << 10 < 1.5 * limit_bytes
        wait_until("free memory", lambda: not node.status().memory_is_full, 60)
        wait_until("one call alone to succeed", lambda: call(0) == 30_000_000, 60)


def test_a_call_times_out() -> None:
    procedures = Procedures(modules=(user_code.__file__,), timeout_ms=200)
    with (
        samyama.open(settings=Settings(procedures=procedures)) as db,
        pytest.raises(SamyamaError, match=r"procedures\.timeout_ms"),
    ):
        db.execute("RETURN user.misbehave('native loop')")


def test_the_code_has_the_privileges_of_its_caller_on_every_member(cluster: Cluster) -> None:
    leader = cluster.leader()
    run_query(leader, "CREATE (:Person {name: 'Ada', n: 1})-[:R]->(:Secret {name: 'hidden'})")
    administer(leader, "DENY TRAVERSE ON GRAPH * NODES Secret TO publisher")
    administer(leader, "DENY READ {name} ON GRAPH * TO publisher")
    administer(leader, "DENY EXECUTE FUNCTION user.inverse ON DBMS TO publisher")
    run_query(leader, "CALL gds.graph.project('g', 'Person', '*')")
    for node in cluster:
        assert run_query(node, "MATCH (p:Person) RETURN user.name(p)") == [[None]]
        assert run_query(node, "CALL user.read('MATCH (n:Secret) RETURN count(n)')") == [[0]]
        assert run_query(node, "CALL user.arrays('g', []) YIELD value RETURN value.offsets") == [
            [[0, 0]]
        ]
        for query in ("RETURN user.inverse(1)", "CALL user.read('RETURN user.inverse(1)')"):
            with pytest.raises(BoltFailure, match="Forbidden"):
                run_query(node, query)


def test_changed_code_is_detected_and_workers_exit_with_their_node(
    cluster: Cluster, module: Path, tmp_path: Path
) -> None:
    changed, other = cluster.followers()
    module.write_text(module.read_text() + "# changed\n")
    with pytest.raises(BoltFailure, match="exit code 3"):
        run_query(other, "RETURN user.misbehave('exit')")
    with pytest.raises(BoltFailure, match="have changed since the node started"):
        run_query(other, "RETURN user.same(1)")
    with ThreadPoolExecutor(1) as threads:
        threads.submit(
            run_query, changed, "RETURN user.misbehave('native loop', $m)", m=str(tmp_path / "m")
        )
        worker = wait_for_worker(tmp_path / "m")
        changed.kill()
    wait_until("the worker to exit", lambda: has_exited(worker), 60)
    changed.restart()
    assert (
        "different procedures"
        in samyama_command(
            "cluster", "status", cluster.leader().http, SAMYAMA_PASSWORD=PASSWORD
        ).stdout
    )
