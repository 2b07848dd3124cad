"""Every hostile query hits a limit, times out or is terminated, and the node stays responsive."""

import json
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator

import neo4j
import pytest
from tests.cluster.hostile.queries import (
    GRAPH,
    HOSTILE,
    LONG_TIMEOUT_S,
    QUERY_MEMORY_BYTES,
    HostileQuery,
    check_outcome,
)

import samyama
from samyama.errors import SamyamaError
from samyama.testing import Cluster

#: The allowed peak memory: several times the per-query limit, plus the process baseline.
RESIDENT_MIB_MAX = 1_024
DEADLINE_S = 30.0
#: Queries to cancel, chosen from those that only a timeout would stop.
CANCELLED = [query for query in HOSTILE if query.outcome == "time"][::4]


def test_embedded_database_survives_every_hostile_query() -> None:
    child = subprocess.run(
        [sys.executable, "-m", "tests.cluster.hostile.victim"],
        capture_output=True,
        text=True,
        check=False,
    )
    reports = [json.loads(line) for line in child.stdout.splitlines()]
    assert child.returncode == 0, (
        f"died of {reports[-1] if reports else '?'}: {child.stderr[-2000:]}"
    )
    results = [line for line in reports if "name" in line]
    assert [line["name"] for line in results] == [query.name for query in HOSTILE]
    assert [line["problem"] for line in results if line["problem"]] == []
    assert [line["name"] for line in results if not line["unchanged"]] == []
    greedy = [line for line in results if line["resident_mib"] > RESIDENT_MIB_MAX]
    assert greedy == []


def _cancel(
    execute: Callable[[str], object], list_running: Callable[[], list[str]], text: str
) -> str:
    """Run a query on a thread, terminate it, and return its outcome."""
    codes: list[str] = []

    def run() -> None:
        try:
            execute(text)
            codes.append("completed")
        except (SamyamaError, neo4j.exceptions.Neo4jError) as error:
            codes.append(str(error.code))

    thread = threading.Thread(target=run)
    thread.start()
    deadline = time.monotonic() + DEADLINE_S
    while thread.is_alive() and time.monotonic() < deadline:
        for number in list_running():
            execute(f"TERMINATE TRANSACTION '{number}'")
        thread.join(0.05)
    assert codes, "the query kept running after termination"
    return codes[0]


_SHOW = "SHOW TRANSACTIONS YIELD transactionId AS id, currentQuery AS text WHERE text STARTS WITH $start RETURN id"


@pytest.mark.parametrize("query", CANCELLED, ids=lambda query: query.name)
def test_an_embedded_query_can_be_terminated_from_another_session(query: HostileQuery) -> None:
    text = query.text
    with samyama.open() as database:
        for statement in GRAPH:
            database.execute(statement).consume()

        def list_running() -> list[str]:
            return [str(record[0]) for record in database.execute(_SHOW, start=text[:40])]

        code = _cancel(
            lambda t: database.execute(t, query.parameters).fetch_all(), list_running, text
        )
        assert code == "Neo.ClientError.Transaction.Terminated"
        assert database.execute("RETURN 1").value() == [1]


def _with_timeout(text: str, timeout_s: float = LONG_TIMEOUT_S) -> neo4j.Query:
    return neo4j.Query(text, timeout=timeout_s)  # type: ignore[arg-type]


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    limits = {
        "query_memory_bytes_max": QUERY_MEMORY_BYTES,
    }
    with Cluster(1, settings={"limits": limits}) as cluster:
        yield cluster


@pytest.mark.cluster
def test_a_node_survives_every_hostile_query_over_bolt(cluster: Cluster) -> None:
    counts = _with_timeout(
        "MATCH (n) RETURN count(n) AS n, count(n.i) AS i, count(n.never) AS never"
    )
    problems: list[str] = []
    with cluster.driver() as driver, driver.session() as session:
        for statement in GRAPH:
            session.run(_with_timeout(statement)).consume()
        before = session.run(counts).data()
        for query in HOSTILE:
            try:
                # Read every row, because discarded rows are not computed.
                for _ in session.run(_with_timeout(query.text, query.timeout_s), query.parameters):
                    pass
                code = None
            except neo4j.exceptions.Neo4jError as error:
                code = error.code
            problem = check_outcome(query, code)
            if problem is not None:
                problems.append(problem)
            assert session.run(counts).data() == before, query.name
    assert problems == []
    assert cluster.panics() == []


@pytest.mark.cluster
@pytest.mark.parametrize("query", CANCELLED, ids=lambda query: query.name)
def test_a_bolt_query_can_be_terminated_from_another_connection(
    cluster: Cluster, query: HostileQuery
) -> None:
    """It sets a long timeout, so that only TERMINATE can stop it."""
    with cluster.driver() as driver:

        def execute(text: str) -> None:
            with driver.session() as session:
                for _ in session.run(_with_timeout(text), query.parameters):
                    pass

        def list_running() -> list[str]:
            with driver.session() as session:
                records = session.run(_with_timeout(_SHOW), start=query.text[:40])
                return [str(record[0]) for record in records]

        with driver.session() as session:
            if (
                session.run(_with_timeout("MATCH (n:K) RETURN count(n)")).single(strict=True)[0]
                == 0
            ):
                for statement in GRAPH:
                    session.run(_with_timeout(statement)).consume()
        assert _cancel(execute, list_running, query.text).endswith("Terminated")
        execute("RETURN 1")
