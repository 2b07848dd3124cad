"""Neo4j's client ``graphdatascience``, unchanged, against one node and three: ``make long NAME=drivers``."""

import os
import sys

import pytest
from tests.cluster.drivers.installed import GDS_CLIENTS, python_packages
from tests.cluster.drivers.scripts import HERE, check_output, fetch_or_skip, run

from samyama.testing import Cluster

#: Each version brings its own pandas and pyarrow.
pytestmark = [pytest.mark.cluster, pytest.mark.long]


@pytest.mark.parametrize("nodes", [1, 3])
@pytest.mark.parametrize("version", GDS_CLIENTS)
def test_the_client_gets_the_right_values(version: str, nodes: int) -> None:
    name = f"graphdatascience-{version}"
    directory = fetch_or_skip(python_packages, name, f"graphdatascience=={version}")
    with Cluster(nodes) as cluster:
        uri = (cluster.followers() or cluster.nodes)[0].neo4j_uri
        command = [sys.executable, str(HERE / "gds_client.py"), uri]
        result = run(command, env={**os.environ, "PYTHONPATH": str(directory)})
        assert not cluster.panics()
    check_output(name, result)
