"""The part of ``make long NAME=slow-queries`` that needs neither Neo4j nor a clock."""

from collections.abc import Iterator

import pytest
from tests.long.cliffs.families import draw_family
from tests.long.cliffs.graphs import SHAPES
from tests.long.cliffs.known import KNOWN, PARAMETERS, statements
from tests.long.cliffs.work import differences, run

from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection

pytestmark = pytest.mark.cluster

SIZES = dict.fromkeys(SHAPES, 3_000) | {"Grid": 900}
TIMEOUT_S = 60


@pytest.fixture(scope="module")
def connection() -> Iterator[BoltConnection]:
    settings = {"limits": {"query_memory_bytes_max": 32 << 20}}
    with (
        Cluster(1, settings=settings) as cluster,
        BoltConnection(cluster.nodes[0].bolt, timeout_s=2 * TIMEOUT_S) as opened,
    ):
        opened.run("CREATE DATABASE small WAIT", db="system")
        for database, divisor in (("neo4j", 1), ("small", 4)):
            for statement in statements({label: size // divisor for label, size in SIZES.items()}):
                opened.run(*statement, db=database)
        yield opened


@pytest.mark.parametrize("name", KNOWN)
def test_a_known_query_takes_little_work(connection: BoltConnection, name: str) -> None:
    outcome = run(connection, f"PROFILE {KNOWN[name].text}", PARAMETERS, TIMEOUT_S)
    assert outcome.work <= KNOWN[name].work_max, outcome


def test_equivalent_queries_take_similar_work(connection: BoltConnection) -> None:
    for family in map(draw_family, range(40)):
        small, large = (
            [
                run(connection, f"PROFILE {text}", parameters, TIMEOUT_S, db=database)
                for text, parameters in family
            ]
            for database in ("small", "neo4j")
        )
        assert [*differences(family, small, large)] == []
