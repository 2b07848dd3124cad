"""``samyama.connect`` behaves like ``samyama.open``, and never repeats a write that may have committed."""

import select
import shutil
import socket
import socketserver
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext, suppress
from datetime import date
from typing import Any

import pytest
from tests.cluster.security.tenants import PASSWORD, secure_cluster

import samyama
from samyama._client import connection
from samyama._client.login import Login
from samyama.errors import (
    AuthError,
    ClientError,
    OutcomeUnknown,
    QueryError,
    TransientError,
    Unreachable,
)
from samyama.testing import Cluster, wait_until

pytestmark = pytest.mark.cluster

#: The first two bytes of Bolt requests.
RUN, PULL, COMMIT, RESET = b"\xb3\x10", b"\xb1\x3f", b"\xb0\x12", b"\xb0\x0f"
INCREMENT = "MATCH (c:Counter) SET c.n = c.n + 1 RETURN c.n"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3) as shared:
        yield shared


def program(db: samyama.BaseDatabase, disrupt: Callable[[], None]) -> Iterator[Any]:
    db.execute("CREATE CONSTRAINT FOR (c:Counter) REQUIRE c.id IS UNIQUE")
    yield dict(db.execute_query("CREATE (:Counter {id: 1, n: 0})-[:OF]->()").summary.counters)
    yield db.execute("RETURN $x", x=[1, 2.5, b"\0", date(2020, 2, 29), {"a": None}]).value()
    for invalid in ("CREATE (:Counter {id: 1})", "RETURN 1 +"):
        with pytest.raises(samyama.SamyamaError) as error:
            db.execute(invalid)
        yield error.type, error.value.code, error.value.position
    with suppress(KeyError), db.begin() as transaction:
        transaction.run(INCREMENT)
        raise KeyError
    first, second = (db.execute("UNWIND range(1, 2500) AS i RETURN i") for _ in range(2))
    yield sum(a[0] * b[0] for a, b in zip(first, second, strict=True))
    disruptions = [disrupt]

    def increment_twice(transaction: samyama.Transaction) -> list[int]:
        transaction.run(INCREMENT)
        if disruptions:
            disruptions.pop()()
        return transaction.run(INCREMENT).value()

    with db.session() as session:
        session.run("UNWIND range(1, 2500) AS i RETURN i")
        yield session.execute_write(increment_twice)
        with ThreadPoolExecutor(4) as threads:
            yield sorted(
                threads.map(lambda _: db.execute_query(INCREMENT).records[0][0], range(40))
            )
        yield session.run("MATCH p = (:Counter)-->() RETURN p").data()
    transaction = db.begin()
    db.close()
    for use in (transaction.commit, lambda: db.execute(INCREMENT)):
        with pytest.raises(RuntimeError):
            use()


def test_a_program_gives_the_same_results_embedded_and_across_a_failover(cluster: Cluster) -> None:
    leader = cluster.leader()
    client = samyama.connect(leader.neo4j_uri)
    assert client.server_address() == leader.bolt
    try:
        assert list(program(client, leader.kill)) == list(program(samyama.open(), lambda: None))
    finally:
        cluster.start()


class LossyProxy(socketserver.ThreadingTCPServer):
    """Forwards Bolt, but closes the connection instead of delivering the reply to each request in ``lose``."""

    def __init__(self, target: str) -> None:
        super().__init__(("127.0.0.1", 0), socketserver.BaseRequestHandler)
        host, port = target.split(":")
        self.target = host, int(port)
        self.uri = f"bolt://127.0.0.1:{self.server_address[1]}"
        self.lose: list[bytes] = []

    def finish_request(self, client: Any, _: Any) -> None:
        with socket.create_connection(self.target) as server, suppress(ConnectionError):
            while data := (ready := select.select([client, server], [], [])[0][0]).recv(1 << 16):
                (server if ready is client else client).sendall(data)
                if ready is client and [data[2:4]] == self.lose[:1]:
                    del self.lose[0]
                    server.recv(1)
                    return


@pytest.fixture(params=["leader", "follower"])
def proxy(cluster: Cluster, request: pytest.FixtureRequest) -> Iterator[LossyProxy]:
    node = cluster.leader() if request.param == "leader" else cluster.followers()[0]
    with LossyProxy(node.bolt) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield server
        server.shutdown()


CREATE = "CREATE (:Order {id: $id})"
WRITES: dict[str, Callable[[samyama.Client, str], object]] = {
    "plain": lambda db, id: db.execute_query(CREATE, id=id),
    "batched": lambda db, id: db.execute(f"CALL () {{ {CREATE} }} IN TRANSACTIONS", id=id),
    "keyed": lambda db, id: db.execute_query(
        samyama.Query(CREATE, {"samyama.idempotency_key": id}), id=id
    ),
    "managed": lambda db, id: db.session().execute_write(lambda tx: tx.run(CREATE, id=id)),
}


@pytest.mark.parametrize(
    ("write", "lost", "is_unknown"),
    [
        ("plain", RUN, False),
        ("batched", RUN, False),
        ("plain", PULL, True),
        ("keyed", PULL, False),
        ("managed", PULL, False),
        ("managed", COMMIT, True),
    ],
)
def test_a_write_whose_reply_is_lost_is_applied_once(
    proxy: LossyProxy, write: str, lost: bytes, is_unknown: bool, request: pytest.FixtureRequest
) -> None:
    id = request.node.name
    with samyama.connect(proxy.uri) as db:
        proxy.lose = [lost]
        with pytest.raises(OutcomeUnknown) if is_unknown else nullcontext():
            WRITES[write](db, id)
        # The read loses its first reply too.
        proxy.lose.append(PULL)
        actual = db.execute_query("MATCH (o:Order {id: $id}) RETURN o", id=id, routing_="r")
        assert (len(actual.records), proxy.lose) == (1, [])


def test_an_idle_connection_is_checked_and_replaced(
    proxy: LossyProxy, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("samyama._client.pool._PING_AFTER_IDLE_S", -1)
    with samyama.connect(proxy.uri) as db:
        proxy.lose = [RESET]
        assert (db.execute("RETURN 1").value(), proxy.lose) == ([1], [])


def test_failed_retries_do_not_hide_an_unknown_outcome(proxy: LossyProxy) -> None:
    with samyama.connect(proxy.uri, retry_s=0.1) as db:
        proxy.lose = [PULL] + [RUN] * 100
        with pytest.raises(OutcomeUnknown):
            WRITES["keyed"](db, proxy.uri)
        with pytest.raises(Unreachable):
            WRITES["plain"](db, proxy.uri)


def test_a_rejected_retry_does_not_hide_an_unknown_outcome(proxy: LossyProxy) -> None:
    # The result is too large to be stored with the key.
    query = samyama.Query(
        "CREATE () RETURN $text", {"samyama.idempotency_key": f"large {proxy.uri}"}
    )
    with samyama.connect(proxy.uri) as db:
        proxy.lose = [PULL]
        with pytest.raises(OutcomeUnknown, match="The last retry failed"):
            db.execute_query(query, text="x" * 100_000)


def test_a_key_that_may_have_expired_is_not_resent(
    proxy: LossyProxy, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("samyama._client.base.KEY_RETENTION_S", 1e-6)
    with samyama.connect(proxy.uri) as db:
        proxy.lose = [PULL]
        with pytest.raises(OutcomeUnknown):
            WRITES["keyed"](db, f"expired {proxy.uri}")


@pytest.mark.parametrize(("scheme", "liveness_s"), [("neo4j", float("inf")), ("bolt", 0.5)])
def test_the_client_abandons_a_frozen_server(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch, scheme: str, liveness_s: float
) -> None:
    """With routing, the election of another leader ends the wait, not a timeout."""
    leader = cluster.leader()
    assert connection._responds(leader.bolt, 60)
    monkeypatch.setattr("samyama._client.pool._CONNECT_TIMEOUT_S", 2)
    with samyama.connect(f"{scheme}://{leader.bolt}") as db:
        transaction = db.begin()
        transaction.run("CREATE ()")
        frozen = next(node for node in cluster if node.bolt == db.server_address())
        frozen.pause()
        monkeypatch.setattr(connection, "_LIVENESS_TIMEOUT_S", liveness_s)
        try:
            with pytest.raises(OutcomeUnknown, match="no response"):
                transaction.commit()
            if scheme == "neo4j":
                WRITES["keyed"](db, "frozen")
        finally:
            frozen.resume()


def test_routing_avoids_a_leader_that_has_just_failed(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("samyama._client.pool._DEMOTION_S", 3_600)
    with samyama.connect(cluster.uri) as db:
        db._pool.demote(leader := db.server_address())
        assert db.server_address() != leader
        WRITES["keyed"](db, "forwarded")


def test_a_scan_outlives_an_election(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connection, "_LIVENESS_TIMEOUT_S", 3_600)
    client = samyama.Client(cluster.uri, Login.resolve(None, None, None), fails_over_early=False)
    with client, client.session(default_access_mode="READ") as session:
        transaction = session.begin_transaction()
        transaction.run("RETURN 1").consume()
        frozen = next(node for node in cluster if node.bolt == client.server_address())
        frozen.pause()
        # Other clients leave after about 2 s.
        (resume := threading.Timer(4, frozen.resume)).start()
        try:
            assert transaction.run("RETURN 2").value() == [2]
        finally:
            resume.join()


def test_a_database_without_failover_does_not_delay_the_others(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(connection, "_LIVENESS_TIMEOUT_S", 3_600)
    with Cluster(3) as cluster, samyama.connect(cluster.uri) as db, ThreadPoolExecutor() as pool:
        names = ("one", "two", "three")
        for name in names:
            db.execute_query(f"CREATE DATABASE {name} TOPOLOGY 1 PRIMARY WAIT")
        replicated = db.begin()
        replicated.run("CREATE ()")
        frozen = next(node for node in cluster if node.bolt == db.server_address())
        hosted = next(name for name in names if db.server_address(name) == frozen.bolt)
        single = db.session(database=hosted).begin_transaction()
        single.run("CREATE ()")
        frozen.pause()
        try:
            waiting = pool.submit(single.commit)
            with pytest.raises(OutcomeUnknown, match="no response"):
                replicated.commit()
            assert not waiting.done()
        finally:
            frozen.resume()


def test_use_is_routed_to_a_member_that_hosts_the_database(cluster: Cluster) -> None:
    with samyama.connect(cluster.uri) as db:
        for name in ("one", "two"):
            db.execute_query(f"CREATE DATABASE {name} TOPOLOGY 1 PRIMARY WAIT")
        assert db.server_address("one") != db.server_address("two")
        assert not db._pool.has_other_leader("one", db.server_address("one"))
        session, create = db.session(database="one"), "USE two CREATE ()"
        session.run(create)
        with session.begin_transaction() as transaction:
            transaction.run(create)
            transaction.run(create)
        for first, second in [(create, "CREATE ()"), ("CREATE ()", create)]:
            transaction = session.begin_transaction()
            transaction.run(first)
            with pytest.raises(QueryError, match="more than one database"):
                transaction.run(second)
        with pytest.raises(QueryError, match="Multiple graphs"):
            session.run(f"{create} RETURN 1 AS x UNION CREATE () RETURN 1 AS x")
        counts = [
            session.run(f"{use} MATCH (n) RETURN count(n)").value() for use in ("USE two", "")
        ]
        assert counts == [[3], [0]]


def test_a_lagging_member_never_hides_the_clients_own_writes() -> None:
    read = samyama.Query("MATCH (n) RETURN count(n)", {"samyama.read": "bookmark"})
    with Cluster(3, settings={"reads": {"timeout_ms": 1_000}}) as cluster:
        cluster.wait_converged()
        (lagging := cluster.followers()[0]).stop()
        uri = "neo4j://" + ",".join(node.bolt for node in cluster)
        with samyama.connect(uri) as auto_commit, samyama.connect(uri) as explicit:
            WRITES["keyed"](auto_commit, "first")
            WRITES["managed"](explicit, "second")
            for node in cluster:
                if node is not lagging:
                    node.kill()
            lagging.start()
            for db in (auto_commit, explicit):

                def waits_for_bookmark(db: samyama.Client = db) -> bool:
                    with pytest.raises(TransientError) as error:
                        db.execute(read)
                    return error.value.code.endswith("BookmarkTimeout")

                wait_until("the member to start", waits_for_bookmark)


def test_obsolete_bookmarks_are_reported_once_and_discarded() -> None:
    with Cluster(1, settings={"reads": {"timeout_ms": 1_000}}) as cluster:
        node = cluster.nodes[0]
        with samyama.connect(cluster.uri) as by_index, samyama.connect(cluster.uri) as by_group:
            for _ in range(20):
                by_index.execute_query("CREATE ()")
            by_group.execute_query("CREATE OR REPLACE DATABASE neo4j WAIT")
            by_group.execute_query("CREATE ()")
            node.kill()
            shutil.rmtree(node.directory / "data")
            node.restart()
            for db in (by_index, by_group):
                with pytest.raises(ClientError, match="restored or rebuilt"):
                    db.execute_query("RETURN 1")
                assert db.execute("RETURN COUNT { () }").value() == [0]


def test_an_oversized_request_is_rejected_and_not_retried() -> None:
    settings = {"limits": {"message_bytes_max": 1 << 20}}
    with Cluster(1, settings=settings) as cluster, samyama.connect(cluster.uri) as db:
        # The server reads the first one to its end, but disconnects during the second.
        for size_bytes in (2 << 20, 128 << 20):
            with pytest.raises(ClientError, match="1048576"):
                db.execute_query("RETURN $x IS NULL", x=bytes(size_bytes))
            assert db.execute("RETURN 1").value() == [1]


FORK = """
import contextlib, os, sys, samyama
db = samyama.connect(sys.argv[1])
transaction = db.begin()
for action in (lambda: None, db.close, transaction.rollback, transaction.commit):
    if os.fork() == 0:
        with contextlib.suppress(RuntimeError):
            action()
        sys.exit()
    assert os.wait()[1] == 0
    transaction.run("CREATE (:Forked)")
transaction.rollback()
assert db.execute("MATCH (n:Forked) RETURN n").value() == []
"""


def test_a_forked_child_cannot_disturb_its_parent(cluster: Cluster) -> None:
    subprocess.run([sys.executable, "-c", FORK, cluster.leader().bolt_uri], check=True, timeout=120)


@pytest.mark.parametrize("option", [{"auth": "ab"}, {"ca": "ca.pem"}, {"retry_s": -1}])
def test_invalid_options_are_rejected(option: dict[str, Any]) -> None:
    with pytest.raises(ValueError, match=f"`{next(iter(option))}`"):
        samyama.connect("bolt://127.0.0.1:1", **option)


def test_a_client_with_an_outdated_password_does_not_lock_its_user_out() -> None:
    with secure_cluster(1, None) as cluster:
        with samyama.connect(cluster.uri, auth=("neo4j", PASSWORD)) as db:
            db.execute("ALTER CURRENT USER SET PASSWORD FROM $old TO 'new-password'", old=PASSWORD)
            # The transaction holds the only connection, so each statement needs a login.
            with db.begin():
                for _ in range(5):
                    with pytest.raises(AuthError, match="password is wrong"):
                        db.execute("RETURN 1")
        samyama.connect(cluster.uri, auth=("neo4j", "new-password")).close()
