"""Every hostile query hits a limit, times out or is terminated, and the node stays responsive."""

from __future__ import annotations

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
CANCELLED = [query for query in HOSTILE if query.ends == "time"][::4]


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
    found = [line for line in reports if "name" in line]
    assert [line["name"] for line in found] == [query.name for query in HOSTILE]
    assert [line["wrong"] for line in found if line["wrong"]] == []
    assert [line["name"] for line in found if not line["unchanged"]] == []
    greedy = [line for line in found if line["resident_mib"] > RESIDENT_MIB_MAX]
    assert greedy == []


def _cancel(execute: Callable[[str], object], listed: Callable[[], list[str]], text: str) -> str:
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
    until = time.monotonic() + DEADLINE_S
    while thread.is_alive() and time.monotonic() < until:
        for number in listed():
            execute(f"TERMINATE TRANSACTION '{number}'")
        thread.join(0.05)
    assert codes, "the query kept running after termination"
    return codes[0]


_SHOWN = "SHOW TRANSACTIONS YIELD transactionId AS id, currentQuery AS text WHERE text STARTS WITH $start RETURN id"


@pytest.mark.parametrize("query", CANCELLED, ids=lambda query: query.name)
def test_an_embedded_query_can_be_terminated_from_another_session(query: HostileQuery) -> None:
    text = query.text
    with samyama.open() as database:
        for statement in GRAPH:
            database.execute(statement).consume()

        def listed() -> list[str]:
            return [str(record[0]) for record in database.execute(_SHOWN, start=text[:40])]

        code = _cancel(lambda t: database.execute(t, query.parameters).fetch_all(), listed, text)
        assert code == "Neo.ClientError.Transaction.Terminated"
        assert database.execute("RETURN 1").value() == [1]


def _timed(text: str, timeout_s: float = LONG_TIMEOUT_S) -> neo4j.Query:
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
    counts = _timed("MATCH (n) RETURN count(n) AS n, count(n.i) AS i, count(n.never) AS never")
    wrong: list[str] = []
    with cluster.driver() as driver, driver.session() as session:
        for statement in GRAPH:
            session.run(_timed(statement)).consume()
        before = session.run(counts).data()
        for query in HOSTILE:
            try:
                # Reading every row, because the rest of a result that is discarded is not computed.
                for _ in session.run(_timed(query.text, query.timeout_s), query.parameters):
                    pass
                code = None
            except neo4j.exceptions.Neo4jError as error:
                code = error.code
            found = check_outcome(query, code)
            if found is not None:
                wrong.append(found)
            assert session.run(counts).data() == before, query.name
    assert wrong == []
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
                for _ in session.run(_timed(text), query.parameters):
                    pass

        def listed() -> list[str]:
            with driver.session() as session:
                records = session.run(_timed(_SHOWN), start=query.text[:40])
                return [str(record[0]) for record in records]

        with driver.session() as session:
            if session.run(_timed("MATCH (n:K) RETURN count(n)")).single(strict=True)[0] == 0:
                for statement in GRAPH:
                    session.run(_timed(statement)).consume()
        assert _cancel(execute, listed, query.text).endswith("Terminated")
        execute("RETURN 1")
