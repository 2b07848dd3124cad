"""Whoever goes away in the middle of a result ends the work for it, and whoever does not read makes nobody else wait.

What is asserted on is counted: what the nodes have running, and the processor time and memory of their processes.
"""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator

import pytest
from tests.cluster.sockets.gone import BEGIN, PULL, RUN, WAYS, cpu_s, memory_bytes, reading
from tests.cluster.steady import STEADY

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

#: More paths than anybody lives to see.
PATHS = "MATCH p = (a:B)-[*]-(b:B) RETURN p"
#: As many rows, which are made in no time.
TEXTS = (
    f"UNWIND range(1, 10000) AS a UNWIND range(1, 10000) AS b RETURN a, b, '{'x' * 4000}' AS text"
)
#: As many steps, and no row.
NOTHING = (
    "UNWIND range(1, 100000) AS a UNWIND range(1, 100000) AS b WITH a, b WHERE a + b < 0 RETURN a"
)
WRITE = (
    "UNWIND range(1, 20000) AS i CREATE (n:W) RETURN i, 'a text that makes the row longer' AS text"
)
#: What the nodes may still spend together on a statement whose client has gone.
CPU_S_MAX = 1.0
GROWN_BYTES_MAX = 96 << 20


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3, settings=STEADY) as cluster:
        with cluster.driver() as driver:
            driver.execute_query("UNWIND range(1, 40) AS i CREATE (:B {i: i})")
            driver.execute_query("MATCH (a:B), (b:B) WHERE a.i < b.i CREATE (a)-[:R]->(b)")
        cluster.wait_converged()
        yield cluster
        assert not cluster.panics()


def running(node: Node) -> dict[str, str]:
    """Transactions of a node by their ids, with the statement that each is at; without the one that asks."""
    with BoltConnection(node.bolt) as connection:
        rows = connection.run("SHOW TRANSACTIONS YIELD transactionId, currentQuery").rows
    return {id: query for id, query in rows if not query.startswith("SHOW TRANSACTIONS")}


@contextlib.contextmanager
def all_ends(cluster: Cluster) -> Iterator[None]:
    """What clients leave behind ends by itself, and costs next to nothing until then."""
    nodes = list(cluster)
    spent = sum(map(cpu_s, nodes))
    memory = sum(map(memory_bytes, nodes))
    yield
    wait_until("nothing to run", lambda: not any(map(running, nodes)), 20.0, interval_s=0.1)
    time.sleep(0.3)
    spent = sum(map(cpu_s, nodes)) - spent
    grown = sum(map(memory_bytes, nodes)) - memory
    assert spent < CPU_S_MAX, f"{spent:.1f} s of a processor for clients that have gone"
    assert grown < GROWN_BYTES_MAX, f"{grown >> 20} MB more for clients that have gone"


@pytest.mark.parametrize("way", WAYS)
def test_work_for_a_client_that_goes_ends(cluster: Cluster, way: str) -> None:
    for _ in range(1 if way == "killed" else 3):
        kept = WAYS[way](cluster.leader().bolt, PATHS)
        with all_ends(cluster):
            pass
        if kept is not None:
            kept.close()


@pytest.mark.parametrize("at", ["leader", "follower"])
def test_transactions_writes_and_what_is_pipelined_end_as_well(cluster: Cluster, at: str) -> None:
    node = cluster.leader() if at == "leader" else cluster.followers()[0]
    pull = (PULL, {"n": -1})
    conversations = {
        "a read in a transaction": [(BEGIN, {"mode": "r"}), (RUN, PATHS, {}, {}), pull],
        "a write with many rows": [(RUN, WRITE, {}, {}), pull],
        "a write in a transaction": [(BEGIN, {}), (RUN, WRITE, {}, {}), pull],
        "several": [(RUN, PATHS, {}, {}), pull, (RUN, WRITE, {}, {}), pull],
    }
    for requests in conversations.values():
        connection = reading(node.bolt, *requests)
        with all_ends(cluster):
            connection.close()


@pytest.mark.parametrize("at", ["leader", "follower"])
def test_a_statement_without_rows_ends_with_its_client(cluster: Cluster, at: str) -> None:
    """Nothing is written to this client, so that only reading tells that it has gone."""
    node = cluster.leader() if at == "leader" else cluster.followers()[0]
    for begin in [(), ((BEGIN, {}),)]:
        connection = BoltConnection(node.bolt)
        connection.send(*begin, (RUN, NOTHING, {}, {}), (PULL, {"n": -1}))
        wait_until("the statement to run", lambda: running(node))
        with all_ends(cluster):
            connection.close()


def test_clients_that_do_not_read_hurt_nobody(cluster: Cluster) -> None:
    """More of them than there are threads for long reads, and others still read long results."""
    node, pull = cluster.leader(), (PULL, {"n": -1})
    with contextlib.ExitStack() as stack:
        lazy = [
            stack.enter_context(reading(node.bolt, (RUN, TEXTS, {}, {}), pull, messages=2))
            for _ in range(18)
        ]

        def is_quiet() -> bool:
            spent = cpu_s(node)
            time.sleep(0.5)
            return cpu_s(node) - spent < 0.1

        wait_until("their statements to wait without a processor", is_quiet, 60.0)
        with BoltConnection(node.bolt, timeout_s=30.0) as connection:
            found = connection.run(
                "UNWIND range(1, 30000) AS i RETURN i, [i, i, i, i] AS list", mode="r"
            )
            assert len(found.rows) == 30_000
        # They have lost nothing.
        for _ in range(3_000):
            assert len(lazy[0].receive().fields[0]) == 3
        with all_ends(cluster):
            for connection in lazy:
                connection.close()


def test_a_time_limit_holds_for_who_does_not_read(cluster: Cluster) -> None:
    node = cluster.leader()
    limited = {"tx_timeout": 3_000}
    never_reads = reading(node.bolt, (RUN, PATHS, {}, limited), (PULL, {"n": -1}))
    half_read = BoltConnection(node.bolt)
    half_read.send((RUN, PATHS, {}, limited), (PULL, {"n": 1}))
    idle = BoltConnection(node.bolt)
    idle.begin(**limited)
    idle.run("CREATE (:Never)")
    with all_ends(cluster):
        pass
    half_read.summary()
    half_read.summary([])
    half_read.send((PULL, {"n": 1}))
    for connection, ask in ((half_read, half_read.summary), (idle, idle.commit)):
        with pytest.raises(BoltFailure) as caught:
            ask()
        assert caught.value.code.startswith("Neo.ClientError.Transaction.TransactionTimedOut")
        assert connection.run("MATCH (n:Never) RETURN count(n)").value == 0
        connection.close()
    never_reads.close()


@pytest.mark.parametrize("at", ["leader", "follower"])
def test_an_operator_ends_whatever_is_open(cluster: Cluster, at: str) -> None:
    node = cluster.leader() if at == "leader" else cluster.followers()[0]
    with contextlib.ExitStack() as stack:
        idle, half_read, stuck, busy = (
            stack.enter_context(BoltConnection(node.bolt)) for _ in range(4)
        )
        idle.begin()
        idle.run("CREATE (:Never)")
        half_read.send((RUN, PATHS, {}, {}), (PULL, {"n": 1}))
        half_read.summary()
        half_read.summary([])
        stuck.send((RUN, PATHS, {}, {}), (PULL, {"n": -1}))
        busy.send((RUN, NOTHING, {}, {}), (PULL, {"n": -1}))
        open_ones = wait_until("all four", lambda: len(found := running(node)) == 4 and found)
        with BoltConnection(node.bolt) as operator, all_ends(cluster):
            ended = operator.run("TERMINATE TRANSACTIONS $ids", {"ids": list(open_ones)})
            assert [row[2] for row in ended.rows] == ["Transaction terminated."] * 4
        half_read.send((PULL, {"n": 1}))
        for ask in (idle.commit, half_read.summary, lambda: [busy.summary(), busy.summary([])]):
            with pytest.raises(BoltFailure) as caught:
                ask()
            assert caught.value.code == "Neo.ClientError.Transaction.Terminated"
        assert idle.run("MATCH (n:Never) RETURN count(n)").value == 0


def test_a_commit_right_after_terminate_is_told_why_it_fails(cluster: Cluster) -> None:
    """The commit may arrive while the follower is still rolling the transaction back on the leader."""
    node = cluster.followers()[0]
    find = (
        "SHOW TRANSACTIONS YIELD transactionId, metaData WHERE metaData.doomed RETURN transactionId"
    )
    with BoltConnection(node.bolt, timeout_s=60) as client:
        for _ in range(30):
            client.begin(tx_metadata={"doomed": True})
            client.run("CREATE ()")
            with BoltConnection(node.bolt, timeout_s=60) as operator:
                operator.run("TERMINATE TRANSACTIONS $id", {"id": operator.run(find).value})
            with pytest.raises(BoltFailure, match="Terminated"):
                client.commit()
