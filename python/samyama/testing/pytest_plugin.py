"""Fixtures for pytest: an embedded database, and a cluster of real processes.

Pytest does not load them automatically. Name this module in ``conftest.py``::

    pytest_plugins = ["samyama.testing.pytest_plugin"]

- ``samyama_database`` is an empty in-memory database, new for each test.
- ``samyama_cluster`` is a :class:`~samyama.testing.Cluster`. It is started only once; before each
  test all faults are undone, stopped nodes are started, and all data, indexes and constraints are
  deleted.
- ``samyama_driver`` is Neo4j's driver, connected to that cluster.

``pytest.ini`` may set ``samyama_cluster_size`` (1, 3, 5 or 7; default 3) and
``samyama_cluster_links`` (whether links can be cut; default true).
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

from samyama._base.escaping import quoted_name
from samyama._client.client import connect

if TYPE_CHECKING:
    import neo4j

    from samyama import Database
    from samyama.testing import Cluster

__all__ = ["pytest_addoption", "samyama_cluster", "samyama_database", "samyama_driver"]

#: How long a cluster that a test has broken may take to recover.
_RECOVERY_TIMEOUT_S = 60.0


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addini("samyama_cluster_size", "Nodes of samyama_cluster.", default="3")
    parser.addini(
        "samyama_cluster_links", "Whether its links can be cut.", type="bool", default=True
    )


@pytest.fixture
def samyama_database() -> Iterator[Database]:
    """Yield an empty in-memory database."""
    import samyama

    with samyama.open() as database:
        yield database


@pytest.fixture(scope="session")
def _samyama_shared_cluster(request: pytest.FixtureRequest) -> Iterator[Cluster]:
    from samyama.testing import Cluster

    size = int(request.config.getini("samyama_cluster_size"))
    with Cluster(size, links=bool(request.config.getini("samyama_cluster_links"))) as cluster:
        yield cluster


@pytest.fixture
def samyama_cluster(_samyama_shared_cluster: Cluster) -> Cluster:
    """Return an empty multi-process cluster with all nodes running."""
    _recover(_samyama_shared_cluster)
    _clear(_samyama_shared_cluster)
    return _samyama_shared_cluster


@pytest.fixture
def samyama_driver(samyama_cluster: Cluster) -> Iterator[neo4j.Driver]:
    """Yield Neo4j's driver, routed over ``samyama_cluster``."""
    with samyama_cluster.driver() as driver:
        yield driver


def _recover(cluster: Cluster) -> None:
    cluster.heal()
    for node in cluster:
        if node.paused:
            node.resume()
    cluster.start(_RECOVERY_TIMEOUT_S)
    cluster.wait_for_leader(timeout_s=_RECOVERY_TIMEOUT_S)


def _clear(cluster: Cluster) -> None:
    with connect(cluster.uri) as client, client.session() as session:
        session.run("MATCH (n) CALL (n) { DETACH DELETE n } IN TRANSACTIONS").consume()
        for name in session.run("SHOW CONSTRAINTS YIELD name RETURN name").value():
            session.run(f"DROP CONSTRAINT {quoted_name(name)}").consume()
        query = "SHOW INDEXES YIELD name, type WHERE type <> 'LOOKUP' RETURN name"
        for name in session.run(query).value():
            session.run(f"DROP INDEX {quoted_name(name)}").consume()
