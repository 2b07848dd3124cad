"""A write that is sent behind another one, without waiting, is admitted like any other."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import PULL, RUN

pytestmark = pytest.mark.cluster

IN_DEFAULT = {"db": "neo4j"}


@pytest.fixture(scope="module")
def connection() -> Iterator[BoltConnection]:
    with Cluster(1) as cluster, BoltConnection(cluster.nodes[0].bolt, timeout_s=60) as connection:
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


def test_it_runs_in_the_database_behind_use(connection: BoltConnection) -> None:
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


def test_it_is_refused_after_a_command_before_it_has_taken_the_right(
    connection: BoltConnection,
) -> None:
    create, as_tina = "CREATE (:Late)", {"imp_user": "tina", **IN_DEFAULT}
    connection.run("CREATE ROLE stopped")
    connection.run("DENY WRITE ON GRAPH neo4j TO stopped")
    connection.run(create)
    with pytest.raises(BoltFailure, match="Forbidden"):
        pipeline(connection, ("GRANT ROLE stopped TO tina", IN_DEFAULT), (create, as_tina))
    assert counts(connection, "Late") == {"neo4j": 1, "films": 0}
