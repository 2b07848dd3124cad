"""Result streaming: rows precede a later error, and long queries and large rows work on every node."""

from collections.abc import Iterator
from typing import Any

import pytest
from tests.cluster.sockets.disconnects import BEGIN, PULL, RUN
from tests.cluster.steady import STEADY

from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost
from samyama.testing.bolt.connection import HELLO, LOGON

pytestmark = pytest.mark.cluster

RECORD, SUCCESS, FAILURE, DISCARD = 0x71, 0x70, 0x7F, 0x2F
DIVISIONS = "UNWIND [1, 2, 0, 4] AS x RETURN 1 / x"
#: The error occurs after more than one engine batch of rows.
LATE_ERROR = "UNWIND range(1, 100000) AS x RETURN 1 / (x - 70000)"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3, settings=STEADY) as cluster:
        yield cluster


@pytest.fixture(params=["leader", "follower"])
def connection(cluster: Cluster, request: pytest.FixtureRequest) -> Iterator[BoltConnection]:
    node = cluster.leader() if request.param == "leader" else cluster.followers()[0]
    with BoltConnection(node.bolt) as connection:
        yield connection


def exchange(connection: BoltConnection, *requests: tuple[Any, ...]) -> list[Any]:
    """Return the responses after RUN's: rows, ``True`` for SUCCESS with more to come, ``None`` for the final
    SUCCESS, or an error code.
    """
    connection.send(*requests)
    result: list[Any] = []
    pending = len(requests)
    while pending:
        response = connection.receive()
        pending -= response.tag != RECORD
        if response.tag == FAILURE:
            result.append(response.fields[0]["neo4j_code"])
        elif response.tag == RECORD:
            result.append(response.fields[0])
        elif "fields" not in response.fields[0]:
            result.append(response.fields[0].get("has_more"))
    connection.reset()
    return result


ZERO = "Neo.ClientError.Statement.ArithmeticError"


@pytest.mark.parametrize(
    ("requests", "expected"),
    [
        ([(PULL, {"n": -1})], [[1], [0], ZERO]),
        ([(PULL, {"n": 1000})], [[1], [0], ZERO]),
        ([(PULL, {"n": 1})] * 3, [[1], True, [0], True, ZERO]),
        ([(PULL, {"n": 2}), (PULL, {"n": 2})], [[1], [0], True, ZERO]),
        # A client that discards the rest does not see its error.
        ([(PULL, {"n": 1}), (DISCARD, {"n": -1})], [[1], True, None]),
        ([(DISCARD, {"n": -1})], [None]),
    ],
)
def test_rows_arrive_before_a_later_error(
    connection: BoltConnection, requests: list[tuple[Any, ...]], expected: list[Any]
) -> None:
    """Matches Neo4j 5.26, request by request."""
    assert exchange(connection, (RUN, DIVISIONS, {}, {}), *requests) == expected
    begin = (BEGIN, {"mode": "r"})
    assert exchange(connection, begin, (RUN, DIVISIONS, {}, {}), *requests) == [None, *expected]


def test_a_late_error_arrives_after_all_preceding_rows(connection: BoltConnection) -> None:
    actual = exchange(connection, (RUN, LATE_ERROR, {}, {}), (PULL, {"n": -1}))
    assert (len(actual), actual[-1]) == (70_000, ZERO)


def test_a_write_that_fails_after_its_first_rows_changes_nothing(
    connection: BoltConnection,
) -> None:
    query = "UNWIND [1, 2, 0] AS x CREATE (:Half) RETURN 1 / x"
    assert exchange(connection, (RUN, query, {}, {}), (PULL, {"n": -1}))[-1] == ZERO
    assert connection.run("MATCH (n:Half) RETURN count(n)").value == 0


def test_a_discarded_result_is_not_computed(connection: BoltConnection) -> None:
    """Ten billion rows, so the test finishes only if they are never produced."""
    query = "UNWIND range(1, 100000) AS a UNWIND range(1, 100000) AS b RETURN a"
    actual = exchange(connection, (RUN, query, {}, {}), (PULL, {"n": 2}), (DISCARD, {"n": -1}))
    assert actual == [[1], [1], True, None]


def test_long_queries_and_large_rows_are_supported(connection: BoltConnection) -> None:
    """Written through a follower, both go from member to member."""
    text = "x" * 3_000_000
    query = f"CREATE (n:Long) /* {text} */ WITH n DELETE n RETURN $text + $text + $text + $text + $text + $text"
    assert len(connection.run(query, {"text": text}).value) == 18_000_000


def test_an_oversized_query_is_rejected(connection: BoltConnection) -> None:
    with pytest.raises(
        BoltFailure, match=r"the query text has 9000\d+ bytes; at most 8388608"
    ) as caught:
        connection.run(f"RETURN size('{'x' * 9_000_000}')")
    assert caught.value.code == "Neo.ClientError.Request.Invalid"
    assert connection.run("RETURN 1").value == 1


def test_writes_queued_after_a_long_write_keep_their_order_and_still_share_entries(
    cluster: Cluster,
) -> None:
    """The writer rejects the writes behind one that runs on the pool. They once were resubmitted one by one."""
    count, leader = 200, cluster.leader()
    append = "MATCH (l:List) SET l.items = l.items + $item + [row IN $rows WHERE row = []]"
    # With this many parameter rows, a write goes directly to the pool.
    rows = {1: [[0]] * 5_000}
    with BoltConnection(leader.bolt, timeout_s=30) as connection:
        connection.run("CREATE (:List {items: []})")
        for _ in range(2):
            connection.run(append, {"item": 0, "rows": []})
        before = leader.status().applied_index
        runs = [(RUN, append, {"item": i, "rows": rows.get(i, [])}, {}) for i in range(count)]
        connection.send(*(message for run in runs for message in (run, (PULL, {"n": -1}))))
        for _ in range(2 * count):
            connection.summary([])
        assert connection.run("MATCH (l:List) RETURN l.items").value == [0, 0, *range(count)]
    assert leader.status().applied_index - before < count / 4


def test_a_driver_can_tell_a_long_query_from_a_hung_server(cluster: Cluster) -> None:
    with BoltConnection(cluster.leader().bolt, login=False) as connection:
        connection._handshake((5, 8))
        connection.send((HELLO, {"user_agent": "test", "bolt_agent": {"product": "test"}}))
        assert connection.summary()["hints"]["connection.recv_timeout_seconds"] == 30
        connection.send((LOGON, {"scheme": "none"}))
        connection.summary()
        connection.send((RUN, "CALL apoc.util.sleep(600000)", {}, {}), (PULL, {"n": -1}))
        # The end of a message looks like one NOOP, so wait for more.
        received = b""
        while not received.endswith(bytes(6)):
            received += connection.receive_raw(1)


def test_keep_alives_do_not_extend_the_timeout_of_a_test(cluster: Cluster) -> None:
    with BoltConnection(cluster.leader().bolt) as connection:
        connection._socket.settimeout(2)
        with pytest.raises(ConnectionLost, match="timed out"):
            connection.run("CALL apoc.util.sleep(600000)")
