"""Typical notebook use of ``graphdatascience`` 1 or 2. The argument is the URI of an empty database.

NetworkX gives the expected values where it defines them as GDS does. The others come from the procedure, called
without the client; ``make long NAME=against-gds`` checks these.
"""

import re
import sys
from collections.abc import Callable
from functools import partial, reduce
from importlib.metadata import version
from typing import Any

import networkx as nx
import numpy as np
import pandas as pd
import pytest
from checks import expect_error, run
from graphdatascience import GraphDataScience

VERSION = version("graphdatascience")
IS_VERSION_1 = VERSION.startswith("1.")
#: Zachary's karate club, and a second component.
CLUB = nx.karate_club_graph()
CLUB.add_edge(34, 35, weight=2)
#: Names that version 2 changed beyond converting them to snake case.
RENAMED = {
    "eigenvector": "eigenvector_centrality",
    "degree": "degree_centrality",
    "betweenness": "betweenness_centrality",
    "closeness": "closeness_centrality",
    "kcore": "k_core_decomposition",
    "fastRP": "fast_rp",
}
COMPONENTS = {node: min(nodes) for nodes in nx.connected_components(CLUB) for node in nodes}
#: NetworkX's own PageRank needs SciPy. GDS's scores solve this system of linear equations.
_TRANSITIONS = nx.google_matrix(CLUB, alpha=1).T
PAGE_RANKS = dict(
    enumerate(np.linalg.solve(np.eye(len(CLUB)) - 0.85 * _TRANSITIONS, np.full(len(CLUB), 0.15)))
)
#: The algorithms that give each node a value: the column, the keys, and NetworkX's values.
PER_NODE: dict[str, tuple[str, dict[str, Any], dict[int, Any] | None]] = {
    "pageRank": (
        "score",
        {"maxIterations": 200, "tolerance": 1e-9, "relationshipWeightProperty": "w"},
        PAGE_RANKS,
    ),
    "articleRank": ("score", {}, None),
    "eigenvector": ("score", {}, None),
    "degree": ("score", {}, dict(CLUB.degree)),
    "betweenness": ("score", {}, nx.betweenness_centrality(CLUB, normalized=False)),
    "closeness": ("score", {}, nx.closeness_centrality(CLUB, wf_improved=False)),
    "wcc": ("componentId", {}, COMPONENTS),
    "scc": ("componentId", {}, COMPONENTS),
    "louvain": ("communityId", {}, None),
    "leiden": ("communityId", {"randomSeed": 1}, None),
    "labelPropagation": ("communityId", {}, None),
    "triangleCount": ("triangleCount", {}, nx.triangles(CLUB)),
    "localClusteringCoefficient": ("localClusteringCoefficient", {}, nx.clustering(CLUB)),
    "kcore": ("coreValue", {}, nx.core_number(CLUB)),
    "fastRP": ("embedding", {"embeddingDimension": 4, "randomSeed": 1}, None),
}


def snake_case(name: str) -> str:
    return re.sub("[A-Z]", lambda letter: f"_{letter[0].lower()}", name)


def field(result: Any, name: str) -> Any:
    """Version 1 returns a series, and version 2 an object."""
    return result[name] if IS_VERSION_1 else getattr(result, snake_case(name))


class Session:
    """The client, the club in the database, and its projection ``club``."""

    def __init__(self, uri: str) -> None:
        self.gds = GraphDataScience(uri, auth=None, database="neo4j")
        create = "UNWIND range(0, $last) AS k CREATE (n:N {k: k, square: 1.0 * k * k}) RETURN id(n) AS id"
        self.ids = self.gds.run_cypher(create, {"last": len(CLUB) - 1})["id"].tolist()
        self.gds.run_cypher(
            "UNWIND $all AS edge MATCH (a {k: edge[0]}), (b {k: edge[1]}) CREATE (a)-[:R {w: 1.0 * edge[2]}]->(b)",
            {"all": list(CLUB.edges(data="weight"))},
        )
        project = self.gds.graph.project if IS_VERSION_1 else self.gds.graph.project.native
        self.graph, self.projected = project(
            "club",
            {"N": {"properties": ["k", "square"]}},
            {"R": {"orientation": "UNDIRECTED", "properties": "w"}},
        )

    def call(self, path: str, *arguments: Any, **keys: Any) -> Any:
        """Call a method on the projection. ``path`` and ``keys`` are spelled as in version 1."""
        names = path.split(".")
        if not IS_VERSION_1:
            names = [RENAMED.get(name, snake_case(name)) for name in names]
            keys = {snake_case(key): value for key, value in keys.items()}
        return reduce(getattr, names, self.gds)(self.graph, *arguments, **keys)

    def keys(self, ids: Any) -> list[int]:
        return [self.ids.index(id) for id in ids]

    def by_key(self, frame: pd.DataFrame, column: str) -> dict[int, Any]:
        assert len(frame) == len(CLUB), frame
        return dict(zip(self.keys(frame["nodeId"]), frame[column], strict=True))

    def stored(self, key: str) -> dict[int, Any]:
        query = "MATCH (n:N) RETURN id(n) AS nodeId, n[$key] AS value"
        return self.by_key(self.gds.run_cypher(query, {"key": key}), "value")


def assert_close(actual: dict[Any, Any], expected: dict[Any, Any]) -> None:
    assert actual.keys() == expected.keys(), (actual, expected)
    for key, value in expected.items():
        assert actual[key] == pytest.approx(value, rel=1e-5, abs=1e-9), (key, actual[key], value)


def describes_a_projection(session: Session) -> None:
    graph, doubled = session.graph, 2 * CLUB.number_of_edges()
    assert field(session.projected, "relationshipCount") == doubled
    assert (graph.node_count(), graph.relationship_count()) == (len(CLUB), doubled)
    assert (graph.node_labels(), graph.relationship_types()) == (["N"], ["R"])
    assert sorted(graph.node_properties()["N"]) == ["k", "square"]
    assert graph.relationship_properties()["R"] == ["w"]
    assert graph.degree_distribution()["max"] == max(degree for _, degree in CLUB.degree)
    assert graph.density() == pytest.approx(nx.density(CLUB))
    assert graph.size_in_bytes() > doubled
    assert graph.creation_time() <= graph.modification_time()
    listed = session.gds.graph.list()
    assert (
        list(listed["graphName"]) if IS_VERSION_1 else [entry.graph_name for entry in listed]
    ) == ["club"]


def runs_all_modes(name: str, session: Session) -> None:
    column, keys, expected = PER_NODE[name]
    actual = session.by_key(session.call(f"{name}.stream", **keys), column)
    if expected is None:
        direct = session.gds.run_cypher(f"CALL gds.{name}.stream('club', $keys)", {"keys": keys})
        assert_close(actual, session.by_key(direct, column))
    elif column == "componentId":
        assert {
            k: min(j for j in actual if actual[j] == id) for k, id in actual.items()
        } == expected
    else:
        assert_close(actual, expected)
    check_summary(session.call(f"{name}.stats", **keys), column, list(actual.values()))
    mutated = session.call(f"{name}.mutate", mutateProperty=name, **keys)
    assert field(mutated, "nodePropertiesWritten") == len(CLUB)
    streamed = session.call("graph.nodeProperties.stream", [name])
    assert_close(session.by_key(streamed, "propertyValue" if IS_VERSION_1 else name), actual)
    written = session.call(f"{name}.write", writeProperty=name, **keys)
    assert field(written, "nodePropertiesWritten") == len(CLUB)
    assert_close(session.stored(name), actual)
    estimate = session.call(
        f"{name}.stream.estimate" if IS_VERSION_1 else f"{name}.estimate", **keys
    )
    assert field(estimate, "nodeCount") == len(CLUB)
    assert field(estimate, "bytesMax") >= field(estimate, "bytesMin") > 0


def check_summary(summary: Any, column: str, values: list[Any]) -> None:
    match column:
        case "score":
            actual, expected = field(summary, "centralityDistribution")["max"], max(values)
        case "componentId" | "communityId":
            actual, expected = field(summary, column.replace("Id", "Count")), len(set(values))
        case "triangleCount":
            actual, expected = field(summary, "globalTriangleCount"), sum(values) // 3
        case "localClusteringCoefficient":
            actual = field(summary, "averageClusteringCoefficient")
            expected = sum(values) / len(values)
        case "coreValue":
            actual, expected = field(summary, "degeneracy"), max(values)
        case _:
            actual, expected = field(summary, "nodeCount"), len(values)
    assert actual == pytest.approx(expected), (actual, expected)


def writes_similarities(session: Session) -> None:
    keys = {"writeProperty": "s", "writeRelationshipType": "S", "topK": len(CLUB)}
    written = session.call("nodeSimilarity.write", **keys)
    pairs = [(a, b) for a in CLUB for b in CLUB if a != b]
    expected = {
        (a, b): similarity for a, b, similarity in nx.jaccard_coefficient(CLUB, pairs) if similarity
    }
    rows = session.gds.run_cypher("MATCH (a)-[s:S]->(b) RETURN a.k, b.k, s.s")
    assert_close(
        {(a, b): similarity for a, b, similarity in rows.itertuples(index=False)}, expected
    )
    assert field(written, "relationshipsWritten") == len(expected)


def finds_nearest_neighbors(session: Session) -> None:
    """The search is approximate, but the similarity of each pair is exact."""
    result = session.call("knn.stream", nodeProperties=["square"], topK=3)
    assert sorted(session.keys(result["node1"])) == sorted([*CLUB] * 3)
    pairs = zip(session.keys(result["node1"]), session.keys(result["node2"]), strict=True)
    assert list(result["similarity"]) == pytest.approx(
        [1 / (1 + abs(a * a - b * b)) for a, b in pairs]
    )


def finds_paths(session: Session) -> None:
    source, target = session.ids[16], session.ids[26]
    keys = {"sourceNode": source, "relationshipWeightProperty": "w"}
    paths = nx.shortest_simple_paths(CLUB, 16, 26, "weight")
    costs = [nx.path_weight(CLUB, next(paths), "weight") for _ in range(3)]
    (best,) = session.call(
        "shortestPath.dijkstra.stream", targetNodes=[target], **keys
    ).itertuples()
    assert best.totalCost == nx.path_weight(CLUB, session.keys(best.nodeIds), "weight") == costs[0]
    k_shortest = session.call("shortestPath.yens.stream", targetNode=target, k=3, **keys)
    assert list(k_shortest["totalCost"]) == costs
    (order,) = session.call("bfs.stream", sourceNode=source)["nodeIds"]
    depths = nx.shortest_path_length(CLUB, 16)
    assert [depths[k] for k in session.keys(order)] == sorted(depths.values())


def reads_and_writes_properties(session: Session) -> None:
    result = session.call("graph.relationships.stream")
    pairs = zip(
        session.keys(result["sourceNodeId"]), session.keys(result["targetNodeId"]), strict=True
    )
    assert sorted(pairs) == sorted(CLUB.to_directed().edges)
    session.call("degree.mutate", mutateProperty="strength", relationshipWeightProperty="w")
    session.call("graph.nodeProperties.write", ["strength"])
    assert_close(session.stored("strength"), dict(CLUB.degree(weight="weight")))
    as_node = session.gds.util.asNode if IS_VERSION_1 else session.gds.util.as_node
    assert as_node(session.ids[5])["k"] == 5
    assert session.call("util.nodeProperty", session.ids[5], "square") == 25


def constructs_a_graph_from_tables(session: Session) -> None:
    nodes = pd.DataFrame({"nodeId": [7, 8, 9], "labels": ["A", "A", "B"], "x": [1.0, 2.0, 3.0]})
    relationships = pd.DataFrame(
        {"sourceNodeId": [7, 7], "targetNodeId": [8, 9], "relationshipType": "T", "w": [1.5, 2.0]}
    )
    with session.gds.graph.construct("tables", nodes, relationships) as graph:
        assert sorted(graph.node_labels()) == ["A", "B"]
        degrees = "CALL gds.degree.stream('tables', {relationshipWeightProperty: 'w'})"
        assert dict(session.gds.run_cypher(degrees).values) == {7: 3.5, 8: 0, 9: 0}
        values = "CALL gds.graph.nodeProperty.stream('tables', 'x') YIELD nodeId, propertyValue"
        assert dict(session.gds.run_cypher(values).values) == {7: 1, 8: 2, 9: 3}
    assert not graph.exists()


def projects_a_query(session: Session) -> None:
    project = session.gds.graph.cypher.project if IS_VERSION_1 else session.gds.graph.project.cypher
    graph, _ = project("MATCH (a {k: 0})-[:R]-(b) RETURN gds.graph.project('star', a, b)")
    assert (graph.node_count(), graph.relationship_count()) == (CLUB.degree[0] + 1, CLUB.degree[0])
    graph.drop()


def drops_a_projection(session: Session) -> None:
    assert session.graph.exists()
    session.graph.drop()
    assert not session.graph.exists()
    assert "does not exist" in str(expect_error(Exception, lambda: session.call("wcc.stream")))


CHECKS: dict[str, Callable[[Session], None]] = {
    "describes_a_projection": describes_a_projection,
    **{name: partial(runs_all_modes, name) for name in PER_NODE},
    **{
        check.__name__: check
        for check in (
            writes_similarities,
            finds_nearest_neighbors,
            finds_paths,
            reads_and_writes_properties,
            constructs_a_graph_from_tables,
            projects_a_query,
            drops_a_projection,
        )
    },
}

if __name__ == "__main__":
    opened = Session(sys.argv[1])
    failed = run(f"graphdatascience {VERSION}", CHECKS, opened)
    opened.gds.close()
    sys.exit(failed)
