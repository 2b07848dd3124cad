"""Write outcomes across leader loss: each write is either acknowledged and present, or definitely absent.

Three real processes, the official driver, ``kill -9``.
"""

import secrets
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from typing import Any

import neo4j
import pytest
from neo4j.exceptions import ClientError, DriverError, IncompleteCommit, Neo4jError

from samyama._client.admin import Admin
from samyama.errors import Rejected, Unavailable, Unreachable
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import DISCARD, PULL, RUN

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3) as cluster:
        yield cluster


@pytest.fixture(autouse=True)
def healthy_cluster(cluster: Cluster) -> Iterator[None]:
    """Every test begins with three running nodes and an empty graph, and ends with them converged."""
    cluster.start()
    with cluster.driver() as driver:
        driver.execute_query("MATCH (n) DETACH DELETE n")
    yield
    cluster.start()
    cluster.wait_converged()


def kill_leader(cluster: Cluster, spare: Node | None = None) -> Node:
    """Kill the leader. If that is ``spare``, which may have won an election, it transfers leadership first."""

    def another_leader() -> Node | None:
        leader = cluster.leader()
        if leader is not spare:
            return leader
        with suppress(Unreachable, Unavailable, Rejected):
            Admin(leader.http).transfer_leadership(None)

    leader = wait_until("a leader that may be killed", another_leader, 60)
    leader.kill()
    return leader


def with_key(query: str, key: str | None = None) -> neo4j.Query:
    return neo4j.Query(query, metadata={"samyama.idempotency_key": key or secrets.token_hex(8)})


class Clients:
    """Threads that call ``work(number)`` in a loop and record each outcome.

    They stop with the ``with`` block even if the test fails, because the next test reuses the cluster.
    """

    def __init__(self, count: int, work: Callable[[str], None]) -> None:
        self.work = work
        self.stopping = threading.Event()
        self.acknowledged: set[str] = set()
        self.failed: list[str] = []
        self.threads = [
            threading.Thread(target=self._run, args=(number,), daemon=True)
            for number in range(count)
        ]
        for thread in self.threads:
            thread.start()

    def _run(self, client: int) -> None:
        number = 0
        while not self.stopping.is_set():
            number += 1
            id = f"{client}-{number}"
            try:
                self.work(id)
            except (Neo4jError, DriverError) as error:
                self.failed.append(f"{id}: {error!r} {error}")
                return
            self.acknowledged.add(id)

    def wait_for(self, count: int) -> None:
        goal = len(self.acknowledged) + count
        wait_until(
            f"{count} more calls; failed: {self.failed[:1]}",
            lambda: len(self.acknowledged) >= goal or bool(self.failed),
        )
        assert not self.failed, self.failed

    def __enter__(self) -> Clients:
        return self

    def __exit__(self, *_: object) -> None:
        self.stopping.set()
        for thread in self.threads:
            thread.join(60)
            assert not thread.is_alive(), "a client hangs"


def ids(driver: neo4j.Driver) -> list[str]:
    return [
        record["id"] for record in driver.execute_query("MATCH (t:T) RETURN t.id AS id").records
    ]


@pytest.mark.parametrize("explicit", [False, True], ids=["auto-commit", "transaction"])
def test_clients_of_followers_do_not_notice_the_loss_of_the_leader(
    cluster: Cluster, explicit: bool
) -> None:
    """No retries in these clients: one failure ends the test."""
    with ExitStack() as stack:
        followers = [stack.enter_context(cluster.driver(node)) for node in cluster.followers()]

        def work(id: str) -> None:
            driver = followers[int(id.partition("-")[0]) % 2]
            with driver.session() as session:
                if not explicit:
                    session.run("CREATE (t:T {id: $id}) RETURN t.id AS id", id=id).consume()
                    return
                with session.begin_transaction() as transaction:
                    query = "CREATE (t:T {id: $id}) RETURN t.id AS id"
                    row = transaction.run(query, id=id).single()
                    assert row is not None
                    assert row["id"] == id
                    # Clients touch disjoint data, so they never block or conflict.
                    transaction.run("CREATE (:Seen {id: $id})", id=id).consume()
                    transaction.commit()

        with Clients(6, work) as clients:
            clients.wait_for(50)
            kill_leader(cluster)
            clients.wait_for(100)
        actual = ids(followers[0])
    assert not clients.failed, clients.failed
    assert clients.acknowledged <= set(actual), (
        f"lost acknowledged writes: {clients.acknowledged - set(actual)}"
    )
    assert len(actual) == len(set(actual)), "a write was applied twice"


#: The statements of one transaction and their rows, by how much the client has read at the failover.
ALL, SOME, NONE, LATER = "ALL", "SOME", "NONE", "LATER"


@pytest.mark.parametrize("order", ["SOME NONE LATER", "LATER NONE SOME", "NONE LATER SOME"])
@pytest.mark.parametrize("target", ["the same", "the other", "here", "a survivor"])
def test_every_result_of_a_transaction_survives_failover(
    cluster: Cluster, target: str, order: str
) -> None:
    """Results that are fully read, partly read, unread or started after the failover, consumed in any order."""
    leader, (node, other) = cluster.leader(), cluster.followers()
    query = "UNWIND range(1, 5) AS i CREATE (t:T {id: $name + i}) RETURN t.id AS id"
    rows = {name: [[f"{name}{i}"] for i in range(1, 6)] for name in (ALL, SOME, NONE, LATER)}
    qids: dict[str, int] = {}
    with BoltConnection(node.bolt) as connection:

        def begin(name: str) -> None:
            connection.send((RUN, query, {"name": name}, {}))
            qids[name] = connection.summary()["qid"]

        def pull(name: str, n: int = -1) -> list[list[Any]]:
            got: list[list[Any]] = []
            connection.send((PULL, {"n": n, "qid": qids[name]}))
            connection.summary(got)
            return got

        connection.begin()
        begin(ALL)
        assert pull(ALL) == rows[ALL]
        begin(SOME)
        assert pull(SOME, 2) == rows[SOME][:2]
        begin(NONE)
        match target:
            case "the other":
                Admin(leader.http).transfer_leadership(other.id)
            case "here":
                Admin(leader.http).transfer_leadership(node.id)
            case "a survivor":
                leader.kill()
        begin(LATER)
        for name in order.split():
            assert pull(name) == rows[name][2 if name == SOME else 0 :], name
        connection.commit()
    with cluster.driver(node) as driver:
        assert sorted(ids(driver)) == sorted(row[0] for result in rows.values() for row in result)


def test_a_transaction_that_cannot_be_replayed_gets_a_retryable_error(cluster: Cluster) -> None:
    """It returned a random number, which a replay would not reproduce."""
    node = cluster.followers()[0]
    with cluster.driver(node) as driver, driver.session() as session:
        transaction = session.begin_transaction()
        transaction.run("CREATE (t:T {id: 'r', at: rand()}) RETURN t.at AS at").single()
        kill_leader(cluster, spare=node)
        with pytest.raises(Neo4jError) as caught:
            transaction.run("RETURN 1 AS one").consume()
        assert caught.value.is_retryable(), caught.value
        assert ids(driver) == []


def test_partly_read_results_survive_failover(cluster: Cluster) -> None:
    """Covers both an auto-commit write and a statement in a transaction."""
    node = cluster.followers()[0]
    query = "UNWIND range(1, 3000) AS i MERGE (t:T {id: i % 100}) RETURN i"
    with cluster.driver(node) as driver, driver.session(fetch_size=100) as session:
        rows = iter(session.run(query))
        got = [next(rows)["i"] for _ in range(150)]
        killed = kill_leader(cluster, spare=node)
        got += [row["i"] for row in rows]
        assert got == list(range(1, 3001)), "each once, in order"
        killed.start()
        killed.wait_ready()
        with session.begin_transaction() as transaction:
            rows = iter(transaction.run(query.replace("100", "200")))
            got = [next(rows)["i"] for _ in range(150)]
            kill_leader(cluster, spare=node)
            got += [row["i"] for row in rows]
            transaction.commit()
        assert got == list(range(1, 3001))
        assert len(ids(driver)) == 200


def test_a_key_returns_the_first_result_on_any_node_after_failover_and_restart(
    cluster: Cluster,
) -> None:
    query = with_key("CREATE (t:T {id: $id, at: rand()}) RETURN t, t.at AS at")

    def send(node: Node) -> tuple[Any, dict[str, Any], bool]:
        with cluster.driver(node) as driver:
            records, summary, _ = driver.execute_query(query, id=7)
            record = records[0]
            status = summary.gql_status_objects[0].diagnostic_record
            received = (
                record["at"],
                dict(record["t"]),
                record["t"].element_id,
                set(record["t"].labels),
            )
            counters = {
                "nodes": summary.counters.nodes_created,
                "set": summary.counters.properties_set,
            }
            return received, counters, bool(status.get("_samyama_repeated"))

    first, counters, repeated = send(cluster.leader())
    assert counters == {"nodes": 1, "set": 2}
    assert not repeated
    with cluster.driver() as driver:
        driver.execute_query("MATCH (t:T) SET t.id = 8, t:Changed")
    for node in cluster:
        assert send(node) == (first, counters, True)
    killed = kill_leader(cluster)
    for node in cluster.followers():
        assert send(node) == (first, counters, True)
    killed.start()
    killed.wait_ready()
    for node in cluster:
        node.restart()
    assert send(cluster.node(1)) == (first, counters, True)
    with cluster.driver() as driver:
        assert ids(driver) == [8], "nothing was executed twice"


def test_an_interrupted_commit_can_be_retried_with_its_key(cluster: Cluster) -> None:
    """Clients connect to the leader and lose their connections with it. Repeated, to hit every phase."""
    with cluster.driver() as driver:
        driver.execute_query("CREATE (:Counter {n: 0})")

        def work(id: str) -> None:
            query = with_key("MATCH (c:Counter) SET c.n = c.n + 1 CREATE (:T {id: $id})", f"k{id}")
            while True:
                try:
                    driver.execute_query(query, id=id)
                except IncompleteCommit:
                    continue
                return

        with Clients(6, work) as clients:
            for _ in range(3):
                clients.wait_for(30)
                killed = kill_leader(cluster)
                clients.wait_for(30)
                killed.start()
                killed.wait_ready()
        actual = ids(driver)
        assert set(actual) == clients.acknowledged
        assert len(actual) == len(set(actual)), "a write was applied twice"
        count = driver.execute_query("MATCH (c:Counter) RETURN c.n AS n").records[0]["n"]
        assert count == len(actual)


def test_transactions_with_a_key_are_replayed_statement_by_statement(cluster: Cluster) -> None:
    key = {"samyama.idempotency_key": secrets.token_hex(8)}

    def run(node: Node, statements: list[tuple[str, int]]) -> list[Any]:
        with (
            cluster.driver(node) as driver,
            driver.session() as session,
            session.begin_transaction(metadata=key) as transaction,
        ):
            rows = [transaction.run(query, x=x).values() for query, x in statements]
            transaction.commit()
            return rows

    statements = [
        ("CREATE (t:T {id: $x}) RETURN t.id AS id", 1),
        ("MATCH (t:T) RETURN count(t) + $x AS n", 10),
        ("CREATE (t:T {id: $x}) RETURN rand() AS r", 2),
    ]
    first = run(cluster.node(1), statements)
    assert first[:2] == [[[1]], [[11]]]
    for node in cluster:
        assert run(node, statements) == first
    others = [
        statements[:2],
        [*statements, ("RETURN $x AS x", 3)],
        [statements[1]],
        statements[::-1],
    ]
    for other in others:
        with pytest.raises(ClientError, match="was used before") as caught:
            run(cluster.node(2), other)
        assert not caught.value.is_retryable()
    with cluster.driver() as driver:
        assert sorted(ids(driver)) == [1, 2]


def test_a_key_names_one_statement_with_its_parameters(cluster: Cluster) -> None:
    with cluster.driver() as driver:
        query = with_key("CREATE (:T {id: $id})", "order 1")
        driver.execute_query(query, id=1)
        for text, id in [("CREATE (:T {id: $id})", 2), ("CREATE (:T {id: $id, x: 1})", 1)]:
            with pytest.raises(ClientError, match="`order 1` was used before"):
                driver.execute_query(with_key(text, "order 1"), id=id)
        assert ids(driver) == [1]


@pytest.mark.parametrize("key", ["", "x" * 129, 7, None])
def test_a_bad_key_is_rejected(cluster: Cluster, key: object) -> None:
    with cluster.driver() as driver:
        query = neo4j.Query("CREATE (:T)", metadata={"samyama.idempotency_key": key})
        with pytest.raises(ClientError, match=r"samyama\.idempotency_key"):
            driver.execute_query(query)
        assert ids(driver) == []


def test_a_key_on_many_transactions_is_rejected(cluster: Cluster) -> None:
    query = with_key("UNWIND [1, 2] AS x CALL (x) { CREATE (:T {id: x}) } IN TRANSACTIONS")
    for node in cluster:
        with cluster.driver(node) as driver, driver.session() as session:
            with pytest.raises(ClientError, match="identifies one transaction"):
                session.run(query).consume()
            assert ids(driver) == []


def test_pulling_rows_that_were_not_retained_gives_a_specific_error(cluster: Cluster) -> None:
    """Uses the raw client, because drivers pull rows before the application can discard them."""
    key = {"samyama.idempotency_key": secrets.token_hex(8)}
    query = "UNWIND range(1, 2000) AS i CREATE (t:T {id: i}) RETURN i, $filler AS x"
    parameters = {"filler": "x" * 40}
    for node in [cluster.leader(), cluster.followers()[0]]:
        with BoltConnection(node.bolt) as connection:
            if node.id == cluster.leader().id:
                assert len(connection.run(query, parameters, tx_metadata=key).rows) == 2000
            connection.send((RUN, query, parameters, {"tx_metadata": key}), (DISCARD, {"n": -1}))
            connection.summary()
            counters = connection.summary()["stats"]
            assert counters["nodes-created"] == 2000, "its counters are kept"
            with pytest.raises(BoltFailure, match="Its rows were not retained") as caught:
                connection.run(query, parameters, tx_metadata=key)
            assert caught.value.code.startswith("Neo.DatabaseError"), "drivers do not retry it"
    with cluster.driver() as driver:
        assert len(ids(driver)) == 2000


LARGE = 300_000


def test_a_large_transaction_is_all_or_nothing(cluster: Cluster) -> None:
    """300,000 nodes in one statement, whose leader is killed while it is being replicated."""
    query = "UNWIND range(1, $n) AS i CREATE (:Big {id: i, name: 'number ' + toString(i), even: i % 2 = 0})"
    count = "MATCH (b:Big) RETURN count(b) AS n"
    cases, unrelated_elections = [None, 0.7], 0
    while cases:
        killed_after_s = cases.pop(0)
        node = cluster.followers()[0]

        def write(node: Node = node) -> None:
            with cluster.driver(node) as driver, driver.session() as session:
                session.run(query, n=LARGE).consume()

        elections = sum(member.metrics()["samyama_raft_elections_won_total"] for member in cluster)
        killed = None
        with ThreadPoolExecutor(1) as pool:
            write_future = pool.submit(write)
            if killed_after_s is not None:
                time.sleep(killed_after_s)
                killed = kill_leader(cluster, spare=node)
            write_future.result(60)
        with cluster.driver(node) as driver:
            actual = driver.execute_query(count).records[0]["n"]
            assert actual == LARGE, f"{actual} nodes, killed after {killed_after_s} s"
        if killed is None:
            elections_won = sum(
                member.metrics()["samyama_raft_elections_won_total"] for member in cluster
            )
            if elections_won != elections:
                # A busy machine can cause an unrelated election, but not three times in a row.
                unrelated_elections += 1
                assert unrelated_elections < 3, "a large entry made a leader lose its followers"
                cases.insert(0, None)
        else:
            killed.start()
            killed.wait_ready()
        cluster.wait_converged()
        with cluster.driver(node) as driver, driver.session() as session:
            # Unlike IN TRANSACTIONS, these statements survive an election.
            for _ in range(0, LARGE, 50_000):
                session.run("MATCH (b:Big) WITH b LIMIT 50000 DELETE b").consume()
