"""A client that disconnects mid-result cancels its query, and one that stops reading blocks no other client.

The assertions use counters: running transactions, and the CPU time and memory of the nodes.
"""

import contextlib
import time
from collections.abc import Iterator

import pytest
from tests.cluster.sockets.disconnects import (
    BEGIN,
    DISCONNECTS,
    PULL,
    RUN,
    cpu_s,
    memory_bytes,
    start_reading,
)
from tests.cluster.steady import STEADY

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

#: A practically endless number of paths.
PATHS = "MATCH p = (a:B)-[*]-(b:B) RETURN p"
#: Practically endless rows that are cheap to produce.
STRINGS = (
    f"UNWIND range(1, 10000) AS a UNWIND range(1, 10000) AS b RETURN a, b, '{'x' * 4000}' AS text"
)
#: Practically endless work that produces no rows.
NO_ROWS = (
    "UNWIND range(1, 100000) AS a UNWIND range(1, 100000) AS b WITH a, b WHERE a + b < 0 RETURN a"
)
WRITE = (
    "UNWIND range(1, 20000) AS i CREATE (n:W) RETURN i, 'a text that makes the row longer' AS text"
)
#: The total CPU time that nodes may spend on a statement after its client disconnects.
CPU_S_MAX = 1.0
GROWTH_BYTES_MAX = 96 << 20


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3, settings=STEADY) as cluster:
        with cluster.driver() as driver:
            driver.execute_query("UNWIND range(1, 40) AS i CREATE (:B {i: i})")
            driver.execute_query("MATCH (a:B), (b:B) WHERE a.i < b.i CREATE (a)-[:R]->(b)")
        cluster.wait_converged()
        yield cluster
        assert not cluster.panics()


def running_transactions(node: Node) -> dict[str, str]:
    """Return the current statement of each transaction by id, excluding the caller's."""
    with BoltConnection(node.bolt) as connection:
        rows = connection.run("SHOW TRANSACTIONS YIELD transactionId, currentQuery").rows
    return {id: query for id, query in rows if not query.startswith("SHOW TRANSACTIONS")}


@contextlib.contextmanager
def expect_cleanup(cluster: Cluster) -> Iterator[None]:
    """Check that abandoned work stops by itself, using little CPU and memory."""
    nodes = list(cluster)
    cpu_used_s = sum(map(cpu_s, nodes))
    memory = sum(map(memory_bytes, nodes))
    yield
    wait_until(
        "all statements to end",
        lambda: not any(map(running_transactions, nodes)),
        20.0,
        interval_s=0.1,
    )
    time.sleep(0.3)
    cpu_used_s = sum(map(cpu_s, nodes)) - cpu_used_s
    growth = sum(map(memory_bytes, nodes)) - memory
    assert cpu_used_s < CPU_S_MAX, f"{cpu_used_s:.1f} s of CPU time for disconnected clients"
    assert growth < GROWTH_BYTES_MAX, f"{growth >> 20} MB more for disconnected clients"


@pytest.mark.parametrize("method", DISCONNECTS)
def test_a_disconnect_cancels_the_query(cluster: Cluster, method: str) -> None:
    for _ in range(1 if method == "killed" else 3):
        open_connection = DISCONNECTS[method](cluster.leader().bolt, PATHS)
        with expect_cleanup(cluster):
            pass
        if open_connection is not None:
            open_connection.close()


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_disconnect_cancels_transactions_writes_and_pipelined_requests(
    cluster: Cluster, role: str
) -> None:
    node = cluster.leader() if role == "leader" else cluster.followers()[0]
    pull = (PULL, {"n": -1})
    conversations = {
        "a read in a transaction": [(BEGIN, {"mode": "r"}), (RUN, PATHS, {}, {}), pull],
        "a write with many rows": [(RUN, WRITE, {}, {}), pull],
        "a write in a transaction": [(BEGIN, {}), (RUN, WRITE, {}, {}), pull],
        "several": [(RUN, PATHS, {}, {}), pull, (RUN, WRITE, {}, {}), pull],
    }
    for requests in conversations.values():
        connection = start_reading(node.bolt, *requests)
        with expect_cleanup(cluster):
            connection.close()


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_a_disconnect_cancels_a_statement_without_rows(cluster: Cluster, role: str) -> None:
    """Nothing is sent to this client, so only a socket read can detect the disconnect."""
    node = cluster.leader() if role == "leader" else cluster.followers()[0]
    for begin in [(), ((BEGIN, {}),)]:
        connection = BoltConnection(node.bolt)
        connection.send(*begin, (RUN, NO_ROWS, {}, {}), (PULL, {"n": -1}))
        wait_until("the statement to run", lambda: running_transactions(node))
        with expect_cleanup(cluster):
            connection.close()


def test_stalled_clients_do_not_affect_others(cluster: Cluster) -> None:
    """Stalled clients outnumber the long-read threads, and other clients can still read long results."""
    node, pull = cluster.leader(), (PULL, {"n": -1})
    with contextlib.ExitStack() as stack:
        stalled = [
            stack.enter_context(start_reading(node.bolt, (RUN, STRINGS, {}, {}), pull, messages=2))
            for _ in range(18)
        ]

        def is_quiet() -> bool:
            cpu_used_s = cpu_s(node)
            time.sleep(0.5)
            return cpu_s(node) - cpu_used_s < 0.1

        wait_until("their statements to wait without using CPU", is_quiet, 60.0)
        with BoltConnection(node.bolt, timeout_s=30.0) as connection:
            actual = connection.run(
                "UNWIND range(1, 30000) AS i RETURN i, [i, i, i, i] AS list", mode="r"
            )
            assert len(actual.rows) == 30_000
        # No rows were lost.
        for _ in range(3_000):
            assert len(stalled[0].receive().fields[0]) == 3
        with expect_cleanup(cluster):
            for connection in stalled:
                connection.close()


def test_the_timeout_applies_to_a_stalled_client(cluster: Cluster) -> None:
    node = cluster.leader()
    limited = {"tx_timeout": 3_000}
    never_reads = start_reading(node.bolt, (RUN, PATHS, {}, limited), (PULL, {"n": -1}))
    half_read = BoltConnection(node.bolt)
    half_read.send((RUN, PATHS, {}, limited), (PULL, {"n": 1}))
    idle = BoltConnection(node.bolt)
    idle.begin(**limited)
    idle.run("CREATE (:Never)")
    with expect_cleanup(cluster):
        pass
    half_read.summary()
    half_read.summary([])
    half_read.send((PULL, {"n": 1}))
    for connection, request in ((half_read, half_read.summary), (idle, idle.commit)):
        with pytest.raises(BoltFailure) as caught:
            request()
        assert caught.value.code.startswith("Neo.ClientError.Transaction.TransactionTimedOut")
        assert connection.run("MATCH (n:Never) RETURN count(n)").value == 0
        connection.close()
    never_reads.close()


@pytest.mark.parametrize("role", ["leader", "follower"])
def test_an_operator_can_terminate_transactions_in_any_state(cluster: Cluster, role: str) -> None:
    node = cluster.leader() if role == "leader" else cluster.followers()[0]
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
        busy.send((RUN, NO_ROWS, {}, {}), (PULL, {"n": -1}))
        transactions = wait_until(
            "all four", lambda: len(actual := running_transactions(node)) == 4 and actual
        )
        with BoltConnection(node.bolt) as operator, expect_cleanup(cluster):
            ended = operator.run("TERMINATE TRANSACTIONS $ids", {"ids": list(transactions)})
            assert [row[2] for row in ended.rows] == ["Transaction terminated."] * 4
        half_read.send((PULL, {"n": 1}))
        for request in (idle.commit, half_read.summary, lambda: [busy.summary(), busy.summary([])]):
            with pytest.raises(BoltFailure) as caught:
                request()
            assert caught.value.code == "Neo.ClientError.Transaction.Terminated"
        assert idle.run("MATCH (n:Never) RETURN count(n)").value == 0


def test_a_commit_right_after_terminate_fails_with_the_reason(cluster: Cluster) -> None:
    """The commit may arrive while the follower is still rolling the transaction back on the leader."""
    node = cluster.followers()[0]
    find = (
        "SHOW TRANSACTIONS YIELD transactionId, metaData WHERE metaData.doomed RETURN transactionId"
    )
    with BoltConnection(node.bolt) as client:
        for _ in range(30):
            client.begin(tx_metadata={"doomed": True})
            client.run("CREATE ()")
            with BoltConnection(node.bolt) as operator:
                operator.run("TERMINATE TRANSACTIONS $id", {"id": operator.run(find).value})
            with pytest.raises(BoltFailure, match="Terminated"):
                client.commit()
