"""Results as streams: rows come before the error behind them, and long texts and large rows get through everywhere."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

import pytest
from tests.cluster.sockets.gone import BEGIN, PULL, RUN
from tests.cluster.steady import STEADY

from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

RECORD, SUCCESS, FAILURE, DISCARD = 0x71, 0x70, 0x7F, 0x2F
DIVISIONS = "UNWIND [1, 2, 0, 4] AS x RETURN 1 / x"
#: The error is behind more rows than one batch of the engine has.
LATE = "UNWIND range(1, 100000) AS x RETURN 1 / (x - 70000)"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3, settings=STEADY) as cluster:
        yield cluster


@pytest.fixture(params=["leader", "follower"])
def connection(cluster: Cluster, request: pytest.FixtureRequest) -> Iterator[BoltConnection]:
    node = cluster.leader() if request.param == "leader" else cluster.followers()[0]
    with BoltConnection(node.bolt, timeout_s=60.0) as connection:
        yield connection


def answers(connection: BoltConnection, *requests: tuple[Any, ...]) -> list[Any]:
    """Rows, ``True`` for a SUCCESS that promises more, ``None`` for one that does not, a failure's code; without RUN's
    own answer."""
    connection.send(*requests)
    found: list[Any] = []
    due = len(requests)
    while due:
        answer = connection.receive()
        due -= answer.tag != RECORD
        if answer.tag == FAILURE:
            found.append(answer.fields[0]["neo4j_code"])
        elif answer.tag == RECORD:
            found.append(answer.fields[0])
        elif "fields" not in answer.fields[0]:
            found.append(answer.fields[0].get("has_more"))
    connection.reset()
    return found


ZERO = "Neo.ClientError.Statement.ArithmeticError"


@pytest.mark.parametrize(
    ("requests", "due"),
    [
        ([(PULL, {"n": -1})], [[1], [0], ZERO]),
        ([(PULL, {"n": 1000})], [[1], [0], ZERO]),
        ([(PULL, {"n": 1})] * 3, [[1], True, [0], True, ZERO]),
        ([(PULL, {"n": 2}), (PULL, {"n": 2})], [[1], [0], True, ZERO]),
        # Whoever wants no more rows is not told what would have come.
        ([(PULL, {"n": 1}), (DISCARD, {"n": -1})], [[1], True, None]),
        ([(DISCARD, {"n": -1})], [None]),
    ],
)
def test_rows_come_before_the_error_behind_them(
    connection: BoltConnection, requests: list[tuple[Any, ...]], due: list[Any]
) -> None:
    """As a real Neo4j 5.26 answers, request by request."""
    assert answers(connection, (RUN, DIVISIONS, {}, {}), *requests) == due
    begun = (BEGIN, {"mode": "r"})
    assert answers(connection, begun, (RUN, DIVISIONS, {}, {}), *requests) == [None, *due]


def test_an_error_behind_many_rows_comes_behind_all_of_them(connection: BoltConnection) -> None:
    found = answers(connection, (RUN, LATE, {}, {}), (PULL, {"n": -1}))
    assert (len(found), found[-1]) == (70_000, ZERO)


def test_a_write_that_fails_behind_its_first_rows_changes_nothing(
    connection: BoltConnection,
) -> None:
    query = "UNWIND [1, 2, 0] AS x CREATE (:Half) RETURN 1 / x"
    assert answers(connection, (RUN, query, {}, {}), (PULL, {"n": -1}))[-1] == ZERO
    assert connection.run("MATCH (n:Half) RETURN count(n)").value == 0


def test_a_result_that_is_given_up_is_not_run_to_its_end(connection: BoltConnection) -> None:
    """Ten thousand million rows: this ends because nobody makes them."""
    query = "UNWIND range(1, 100000) AS a UNWIND range(1, 100000) AS b RETURN a"
    found = answers(connection, (RUN, query, {}, {}), (PULL, {"n": 2}), (DISCARD, {"n": -1}))
    assert found == [[1], [1], True, None]


def test_long_texts_and_large_rows_pass(connection: BoltConnection) -> None:
    """Written through a follower, both go from member to member."""
    text = "x" * 3_000_000
    query = f"CREATE (n:Long) /* {text} */ WITH n DELETE n RETURN $text + $text + $text + $text + $text + $text"
    assert len(connection.run(query, {"text": text}).value) == 18_000_000


def test_a_text_that_is_too_long_is_told_so(connection: BoltConnection) -> None:
    with pytest.raises(
        BoltFailure, match=r"the query text has 9000\d+ bytes; at most 8388608"
    ) as caught:
        connection.run(f"RETURN size('{'x' * 9_000_000}')")
    assert caught.value.code == "Neo.ClientError.Request.Invalid"
    assert connection.run("RETURN 1").value == 1


def test_writes_behind_a_long_one_keep_their_order_and_still_share_entries(
    cluster: Cluster,
) -> None:
    """The writer refuses the writes behind one that runs on the pool. They once came back one by one."""
    count, leader = 200, cluster.leader()
    append = "MATCH (l:List) SET l.items = l.items + $item + [row IN $rows WHERE row = []]"
    # So many rows in a parameter send a write to the pool at once.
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
