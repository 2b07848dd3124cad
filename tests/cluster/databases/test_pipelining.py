"""A pipelined write goes through the same admission checks as any other."""

from collections.abc import Iterator
from typing import Any

import pytest

from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import IGNORED, PULL, RESET, RUN, SUCCESS

pytestmark = pytest.mark.cluster

IN_DEFAULT = {"db": "neo4j"}


@pytest.fixture(scope="module")
def connection() -> Iterator[BoltConnection]:
    with Cluster(1) as cluster, BoltConnection(cluster.nodes[0].bolt) as connection:
        connection.run("CREATE DATABASE films WAIT")
        connection.run("CREATE USER tina SET PASSWORD 'likes films' SET HOME DATABASE films")
        connection.run("GRANT ROLE publisher TO tina")
        yield connection


def pipeline(connection: BoltConnection, *requests: tuple[str, dict[str, str]]) -> None:
    messages = [[(RUN, text, {}, options), (PULL, {"n": -1})] for text, options in requests]
    connection.send(*(message for pair in messages for message in pair))
    for _ in range(2 * len(requests)):
        connection.summary([])


def counts(connection: BoltConnection, label: str) -> dict[str, int]:
    query = f"MATCH (n:{label}) RETURN count(n)"
    return {name: connection.run(query, db=name).value for name in ("neo4j", "films")}


def test_it_runs_in_the_database_named_by_use(connection: BoltConnection) -> None:
    delete = "USE films MATCH (n:Keep) DETACH DELETE n"
    connection.run("CREATE (:Keep), (:First)")
    connection.run(delete)
    connection.run("CREATE (:Keep)", db="films")
    pipeline(connection, ("CREATE (:First)", IN_DEFAULT), (delete, IN_DEFAULT))
    assert counts(connection, "Keep") == {"neo4j": 1, "films": 0}


def test_it_runs_in_the_home_database_of_its_user(connection: BoltConnection) -> None:
    create = "CREATE (:Home)"
    connection.run(create)
    pipeline(connection, (create, IN_DEFAULT), (create, {"imp_user": "tina"}))
    assert counts(connection, "Home") == {"neo4j": 2, "films": 1}


def test_it_is_rejected_if_a_preceding_command_revoked_the_privilege(
    connection: BoltConnection,
) -> None:
    create, as_tina = "CREATE (:Late)", {"imp_user": "tina", **IN_DEFAULT}
    connection.run("CREATE ROLE stopped")
    connection.run("DENY WRITE ON GRAPH neo4j TO stopped")
    connection.run(create)
    with pytest.raises(BoltFailure, match="Forbidden"):
        pipeline(connection, ("GRANT ROLE stopped TO tina", IN_DEFAULT), (create, as_tina))
    assert counts(connection, "Late") == {"neo4j": 1, "films": 0}


def test_after_reset_exactly_the_writes_that_were_acknowledged_are_committed(
    connection: BoltConnection,
) -> None:
    write = "CREATE (:Reset {i: $i})"
    connection.run(write, {"i": -1})
    with BoltConnection(connection.address) as client:
        for first in range(0, 400, 4):
            numbers = range(first, first + 4)
            pairs = [((RUN, write, {"i": i}, IN_DEFAULT), (PULL, {"n": -1})) for i in numbers]
            client.send(*(message for pair in pairs for message in pair))
            # The first RUN returns just before the writes begin, so RESET usually arrives during their flush.
            tags = [client.receive().tag]
            client.send((RESET,))
            tags += [client.receive().tag for _ in range(8)]
            assert set(tags) <= {SUCCESS, IGNORED}
            completed = [i for i, tag in zip(numbers, tags[1::2], strict=True) if tag == SUCCESS]
            find = "MATCH (n:Reset) WHERE n.i >= $first RETURN n.i ORDER BY n.i"
            assert connection.run(find, {"first": first}).rows == [[i] for i in completed]


def test_it_does_not_run_after_a_write_whose_key_is_misused(connection: BoltConnection) -> None:
    keyed: dict[str, Any] = {"db": "neo4j", "tx_metadata": {"samyama.idempotency_key": "once"}}
    connection.run("CREATE (:Keyed)", **keyed)
    connection.run("CREATE (:Behind)")
    with pytest.raises(BoltFailure, match="once"):
        pipeline(connection, ("CREATE (:Other)", keyed), ("CREATE (:Behind)", IN_DEFAULT))
    assert counts(connection, "Behind") == {"neo4j": 1, "films": 0}
