"""Unmodified graph visualization libraries. The driver itself is in ``test_ordinary_use.py``."""

import json

import pytest
from tests.cluster.drivers.installed import neo4j_browser
from tests.cluster.drivers.scripts import fetch_or_skip, in_browser

from samyama.testing import Cluster

pytestmark = pytest.mark.cluster


@pytest.mark.parametrize("nodes", [1, 3])
@pytest.mark.long
def test_neovis_draws_a_graph(nodes: int) -> None:
    command = fetch_or_skip(in_browser, "neovis")
    with Cluster(nodes) as cluster:
        result = command((cluster.followers() or cluster.nodes)[0].bolt)
    assert result.returncode == 0, result.stdout + result.stderr
    # Browser console messages can come before or after the result.
    drawn = json.loads([line for line in result.stdout.splitlines() if line.startswith("{")][-1])
    assert drawn == {"nodes": ["a", "b"], "relationships": 1}


@pytest.mark.long  # needs Maven, and fetches 15 MB
def test_neo4j_browser_connects_and_draws(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("NEO4J_BROWSER", fetch_or_skip(neo4j_browser))
    command = fetch_or_skip(in_browser, "neo4j_browser")
    with Cluster(3) as cluster:
        result = command(cluster.followers()[0].bolt)
    assert result.returncode == 0, result.stdout + result.stderr
