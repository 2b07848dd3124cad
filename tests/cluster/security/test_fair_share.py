"""No tenant or unauthenticated client can monopolize a node."""

from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path
from uuid import uuid4

import pytest
from tests.cluster.security.abuses import ABUSES, http_status, prepare, under_abuse
from tests.cluster.security.tenants import (
    administer,
    audit,
    connect,
    create_user,
    login_token,
    secure_cluster,
)

from samyama.testing import Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import LOGOFF, LOGON, PULL, RUN

pytestmark = pytest.mark.cluster

CONNECTIONS_MAX = 80
#: It needs a read thread, and more memory than a statement initially reserves.
LONG_READ = "UNWIND range(1, 100000) AS i RETURN size(collect(i))"


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    limits = {
        "connections_max": CONNECTIONS_MAX,
        "transactions_max": 50,
        "memory_bytes_max": 400 << 20,
    }
    with secure_cluster(1, tmp_path_factory.mktemp("shares"), limits=limits) as cluster:
        prepare(cluster.nodes[0])
        yield cluster.nodes[0]


def send_guess(connection: BoltConnection, user: str) -> None:
    connection.send((LOGOFF,), (LOGON, login_token(user, f"guess {uuid4()}")))


def test_a_correct_password_overtakes_the_guesses_of_another_address(node: Node) -> None:
    def checked_count() -> int:
        return sum(line["user"].startswith("queued") for line in audit(node))

    create_user(node, "new")
    with ExitStack() as stack:
        guessers = [stack.enter_context(connect(node, source="127.0.0.3")) for _ in range(60)]
        for number, guesser in enumerate(guessers):
            send_guess(guesser, f"queued{number}")
        wait_until("the first guess", checked_count)
        connect(node, "new").close()
        assert checked_count() < 30


def test_a_guess_counts_if_the_guesser_does_not_wait_for_the_response(node: Node) -> None:
    create_user(node, "target")
    # This password is cached, so the node would respond immediately.
    guessers = [connect(node, "target", source="127.0.0.4") for _ in range(4)]
    for guesser in guessers:
        with guesser, suppress(BoltFailure):
            send_guess(guesser, "target")
            guesser.finish_sending()
            guesser.summary(), guesser.summary()
    with pytest.raises(BoltFailure, match="AuthenticationRateLimit"):
        connect(node, "target", source="127.0.0.4")


def test_unauthenticated_input_is_limited_in_size(node: Node) -> None:
    assert http_status(node, "n" * 40_000) == 401
    assert max(len(line["user"]) for line in audit(node)) == 256
    with pytest.raises(BoltFailure, match="not enough memory to decode"):
        BoltConnection(
            node.bolt, auth={**login_token("neo4j"), "padding": [None] * 30_000}, source="127.0.0.5"
        )


def test_an_administrator_can_log_in_when_users_exhaust_resources(node: Node) -> None:
    users = ["good", "evil", "third", "fourth", "fifth"]
    for user in users[2:]:
        create_user(node, user)
    wait_until("no connections", lambda: node.metrics()["samyama_bolt_connections_open"] == 0)
    with ExitStack() as stack:
        for user in users * (CONNECTIONS_MAX // 5):
            with suppress(BoltFailure):
                stack.enter_context(connect(node, user, source="127.0.0.6")).begin(db="system")
        assert node.metrics()["samyama_transactions_open"] >= 45
        # Together they need more than the users can have left.
        for _ in range(8):
            stack.enter_context(connect(node)).begin()


@pytest.mark.parametrize("name", ABUSES)
def test_others_are_served_and_an_administrator_can_stop_the_abuse(node: Node, name: str) -> None:
    with under_abuse(node, name, 2 * CONNECTIONS_MAX):
        if name in ("sleeping_reads", "endless_reads"):
            wait_until("busy threads", lambda: node.metrics()["samyama_pool_threads_busy"] >= 16)
        assert node.metrics()["samyama_memory_used_bytes"] < 400 << 20
        with connect(node, "good") as good, connect(node) as administrator:
            assert good.run(LONG_READ).value == 100_000
            good.begin()
            good.run("CREATE (:Written)")
            good.commit()
            show = "SHOW TRANSACTIONS YIELD transactionId, username WHERE username = 'evil'"
            if ids := [id for id, _ in administrator.run(show).rows]:
                assert len(
                    administrator.run("TERMINATE TRANSACTIONS $ids", {"ids": ids}).rows
                ) == len(ids)


def test_settings_override_shares_per_user_and_database(tmp_path: Path) -> None:
    shares = {
        "percent_by_user": {"small": 10},
        "percent_by_database": {"neo4j": 30},
        "bytes_by_database": {"*": 50_000},
    }
    limits = {
        "transactions_max": 10,
        "query_memory_bytes_max": 500_000,
        "spill_bytes_max": 20_000_000,
    }
    with secure_cluster(1, tmp_path, shares=shares, limits=limits) as cluster:
        node = cluster.nodes[0]
        with ExitStack() as stack:
            for user, count, share in [
                ("small", 1, "10 % for the user"),
                ("other", 2, "30 % for the database"),
            ]:
                create_user(node, user)
                for _ in range(count):
                    stack.enter_context(connect(node, user)).begin()
                with pytest.raises(BoltFailure, match=share):
                    stack.enter_context(connect(node, user)).begin()
        sort = f"UNWIND range(1, 5000) AS i WITH '{'x' * 1000}' + i AS text ORDER BY text RETURN sum(size(text))"
        administer(node, sort)
        with (
            connect(node, "small") as small,
            pytest.raises(BoltFailure, match=r"spill_bytes_max.*10 %"),
        ):
            small.run(sort)
        create = f"CREATE ({{text: '{'x' * 30_000}'}})"
        administer(node, create)
        node.restart()
        assert node.metrics()["samyama_graph_bytes"] == 64 + (16 + 30_000) + (64 + len("text"))
        with pytest.raises(BoltFailure, match="bytes_by_database"):
            administer(node, create)
        administer(node, "MATCH (n) DELETE n", create)


def test_a_client_that_pipelines_too_much_gets_an_error(tmp_path: Path) -> None:
    with (
        secure_cluster(1, tmp_path, limits={"message_bytes_max": 4_096}) as cluster,
        connect(cluster.nodes[0]) as connection,
    ):
        connection.send(*[(RUN, "CALL apoc.util.sleep(600000)", {}, {}), (PULL, {"n": -1})] * 1_000)
        with pytest.raises(BoltFailure, match="were pipelined"):
            connection.summary(), connection.summary()
