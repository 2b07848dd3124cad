"""Checks the algorithms against the LDBC Graphalytics validation graphs."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

import samyama

FOLDER = Path(__file__).with_name("graphalytics")
#: The distance of an unreachable node is the maximum integer in BFS, and infinity in SSSP.
UNREACHED = 2**62
#: This is the tolerance of Graphalytics.
TOLERANCE = 1e-4
PROJECT = """
    UNWIND $rows AS row RETURN gds.graph.project($graph, row[0], row[1], {relationshipProperties: {w: row[2]}},
      {undirectedRelationshipTypes: $undirected})"""


@pytest.fixture(scope="module")
def db() -> Iterator[samyama.Database]:
    with samyama.open() as db:
        yield db


def lines(name: str) -> list[list[str]]:
    return [
        line.split() for line in (FOLDER / name).read_text("utf-8").splitlines() if line.strip()
    ]


def project(db: samyama.Database, graph: str) -> dict[int, float]:
    """Project the input, and return the expected value of each node."""
    rows: list[list[Any]]
    is_undirected = graph.endswith("undir")
    if graph.startswith("sssp"):
        rows = [[int(node), None, None] for (node,) in lines(f"{graph}-input.v")]
        rows += [[int(a), int(b), float(weight)] for a, b, weight in lines(f"{graph}-input.e")]
    else:
        adjacency = [list(map(int, line)) for line in lines(f"{graph}-input")]
        pairs = [(node, target) for node, *targets in adjacency for target in targets]
        # These files list an undirected relationship at both of its nodes.
        pairs = sorted({(min(pair), max(pair)) for pair in pairs}) if is_undirected else pairs
        rows = [[node, None, None] for node, *_ in adjacency] + [[*pair, 1.0] for pair in pairs]
    db.execute(PROJECT, rows=rows, graph=graph, undirected=["*"] * is_undirected).consume()
    return {int(node): float(value) for node, value in lines(f"{graph}-output")}


def groups(ids: dict[int, Any]) -> set[frozenset[int]]:
    return {frozenset(node for node in ids if ids[node] == id) for id in ids.values()}


@pytest.mark.parametrize("graph", ["wcc-dir", "wcc-undir"])
def test_components(db: samyama.Database, graph: str) -> None:
    expected = project(db, graph)
    actual = db.execute("CALL gds.wcc.stream($graph)", graph=graph).values()
    assert groups(dict(actual)) == groups(expected)


@pytest.mark.parametrize("graph", ["bfs-dir", "bfs-undir", "sssp-dir", "sssp-undir"])
def test_distances(db: samyama.Database, graph: str) -> None:
    expected = {node: cost for node, cost in project(db, graph).items() if cost < UNREACHED}
    (source,) = (node for node, cost in expected.items() if cost == 0)
    paths = """
        CALL gds.allShortestPaths.dijkstra.stream($graph, {sourceNode: $source, relationshipWeightProperty: 'w'})
        YIELD targetNode, totalCost"""
    actual = db.execute(paths, graph=graph, source=source).values()
    assert dict(actual) == pytest.approx(expected, rel=TOLERANCE)
    if graph.startswith("bfs"):
        # `gds.bfs` returns no depths, but the nodes in the order of their depths.
        search = "CALL gds.bfs.stream($graph, {sourceNode: $source}) YIELD nodeIds"
        (order,) = db.execute(search, graph=graph, source=source).value()
        assert sorted(order) == sorted(expected)
        assert [expected[node] for node in order] == sorted(expected.values())


def test_clustering_coefficients(db: samyama.Database) -> None:
    expected = project(db, "lcc-undir")
    actual = db.execute("CALL gds.localClusteringCoefficient.stream('lcc-undir')").values()
    assert dict(actual) == pytest.approx(expected, rel=TOLERANCE)
