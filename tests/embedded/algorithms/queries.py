"""Generated graphs, and statements whose results must match GDS.

A graph has loops, parallel relationships, isolated nodes, gaps in its ids, and two labels and types. Results
identify a node by its property ``k``.
"""

import math
from collections.abc import Callable, Iterator
from random import Random
from typing import Any

from tests.embedded.algorithms import incomplete_data

__all__ = ["RunQuery", "results", "differs", "load"]

#: Runs a statement with parameters, and returns its rows.
RunQuery = Callable[[str, dict[str, Any]], list[list[Any]]]

#: Some results depend on id order, and Neo4j reuses the ids of deleted nodes.
_CREATE = """
    UNWIND $nodes AS row CREATE (gap), (n) DELETE gap WITH n ORDER BY id(n) WITH collect(n) AS nodes
    UNWIND $nodes AS row WITH nodes, row, nodes[row.properties.k] AS n SET n = row.properties, n:$(row.labels)
    WITH DISTINCT nodes UNWIND $relationships AS row
    WITH row, nodes[row[0]] AS a, nodes[row[1]] AS b CREATE (a)-[:$(row[2]) {w: row[3]}]->(b)"""
_NODES = "{A: {properties: $keys}, B: {properties: $keys}}"
_KEYS = ["k", "seed", "x", "y", "vector", "set"]
#: The relationships of each projection.
PROJECTIONS = {
    "natural": "{T: {type: '*', properties: 'w'}}",
    "two": "{R: {properties: 'w'}, S: {orientation: 'REVERSE', properties: 'w'}}",
    "undirected": "{T: {type: '*', orientation: 'UNDIRECTED', properties: 'w'}}",
    "simple": "{T: {type: '*', orientation: 'UNDIRECTED', aggregation: 'MIN', properties: 'w'}}",
    "merged": """{R: {properties: {w: {aggregation: 'SUM'}, most: {property: 'w', aggregation: 'MAX'},
        count: {property: '*', aggregation: 'COUNT'}}}}""",
}
_WEIGHTED = "relationshipWeightProperty: 'w'"
_ENDS = "MATCH (a {k: 0}), (b {k: 1}), (c {k: 2})"


def load(run_query: RunQuery, seed: int, count: int) -> None:
    """Replace the graph and the projections."""
    random = Random(seed)
    nodes = [
        {
            "labels": ["A"] if k < 3 else random.choice([["A"], ["A"], ["B"], ["A", "B"]]),
            "properties": {
                "k": k,
                "seed": random.randrange(count),
                "x": random.random() / 100,
                "y": random.random() / 100,
                "vector": [random.gauss() for _ in range(9)],
                "set": sorted(random.sample(range(8), random.randint(1, 5))),
            },
        }
        for k in range(count)
    ]
    edges = [
        [random.randrange(count - 2) for _ in "ab"] for _ in range(random.choice([1, 2, 4]) * count)
    ]
    edges += [*random.sample(edges, count // 4), [0, 3], [3, 1], [3, 3], [4, 4]]
    relationships = [
        [*pair, "RS"[i % 3 == 0], 1 + 9 * random.random()] for i, pair in enumerate(edges)
    ]
    run_query("MATCH (n) DETACH DELETE n", {})
    run_query(_CREATE, {"nodes": nodes, "relationships": relationships})
    run_query(
        "CALL gds.graph.list() YIELD graphName AS name CALL gds.graph.drop(name) YIELD graphName RETURN count(*)",
        {},
    )
    for name, types in PROJECTIONS.items():
        run_query(f"CALL gds.graph.project('{name}', {_NODES}, {types})", {"keys": _KEYS})
    aggregation = """
        MATCH (a) OPTIONAL MATCH (a)-[r]->(b) RETURN gds.graph.project('rows', a, b, {
          sourceNodeLabels: labels(a), targetNodeLabels: labels(b), sourceNodeProperties: a {.k},
          targetNodeProperties: b {.k}, relationshipType: type(r), relationshipProperties: r {.w}
        }, {undirectedRelationshipTypes: ['S']})"""
    run_query(aggregation, {})
    queries = {
        "nodes": "MATCH (n) RETURN id(n) AS id, labels(n) AS labels, n.k AS k",
        "relationships": "MATCH (a)-[r]->(b) RETURN id(a) AS source, id(b) AS target, type(r) AS type, r.w AS w",
    }
    run_query("CALL gds.graph.project.cypher('queries', $nodes, $relationships)", queries)


def _k(column: str) -> str:
    return f"gds.util.asNode({column}).k"


def _per_node_query(name: str, graph: str, keys: str, column: str, value: str = "") -> str:
    call = f"{_ENDS} CALL gds.{name}.stream('{graph}', {{{keys}}}) YIELD nodeId, {column}"
    return f"{call} WITH {value or column} AS value ORDER BY {_k('nodeId')} RETURN collect(value)"


def _partition(name: str, graph: str, keys: str, column: str) -> str:
    call = f"CALL gds.{name}.stream('{graph}', {{{keys}}}) YIELD nodeId, {column}"
    ordered = f"{call} WITH {column}, {_k('nodeId')} AS k ORDER BY k"
    return f"{ordered} WITH {column}, collect(k) AS group RETURN group ORDER BY group"


def _centralities() -> Iterator[str]:
    for graph in ("natural", "two", "undirected", "merged"):
        for name in ("pageRank", "articleRank", "eigenvector", "degree", "betweenness"):
            for keys in ("", _WEIGHTED):
                yield _per_node_query(name, graph, keys, "score")
        yield _per_node_query("closeness", graph, "", "score")
        if graph != "undirected":
            yield _per_node_query(
                "hits", graph, "hitsIterations: 3", "values", "[values.auth, values.hub]"
            )
    for name in ("pageRank", "articleRank", "eigenvector"):
        for keys in (
            "sourceNodes: [a, b]",
            "nodeLabels: ['A']",
            "maxIterations: 1",
            "tolerance: 0.01",
        ):
            yield _per_node_query(name, "natural", keys, "score")
        call = f"CALL gds.{name}.stats('natural', {{tolerance: 0.01, maxIterations: 99}})"
        yield f"{call} YIELD ranIterations, didConverge"
    for scaler in ("MinMax", "Max", "Mean", "Log", "StdScore", "Center", "L1Norm", "L2Norm"):
        yield _per_node_query(
            "pageRank", "natural", f"scaler: '{scaler}', dampingFactor: 0.5", "score"
        )
    for orientation in ("REVERSE", "UNDIRECTED"):
        yield _per_node_query(
            "degree", "natural", f"orientation: '{orientation}', {_WEIGHTED}", "score"
        )
    yield _per_node_query("closeness", "natural", "useWassermanFaust: true", "score")


def _communities() -> Iterator[str]:
    for graph in ("natural", "two", "merged"):
        yield _partition("scc", graph, "", "componentId")
        yield _partition("wcc", graph, "", "componentId")
    for keys in (f"threshold: 7.0, {_WEIGHTED}", "minComponentSize: 2", "nodeLabels: ['B']"):
        yield _partition("wcc", "merged", keys, "componentId")
    yield _per_node_query("wcc", "merged", "consecutiveIds: true", "componentId")
    yield _per_node_query("wcc", "merged", "seedProperty: 'k'", "componentId")
    yield "CALL gds.wcc.stats('merged') YIELD componentCount, componentDistribution"
    for graph in ("natural", "undirected"):
        for keys in ("", f", {_WEIGHTED}", ", nodeWeightProperty: 'x'"):
            yield _per_node_query(
                "labelPropagation",
                graph,
                f"concurrency: 1, seedProperty: 'seed'{keys}",
                "communityId",
            )
    for graph in ("undirected", "simple"):
        yield _per_node_query("triangleCount", graph, "", "triangleCount")
        yield _per_node_query("triangleCount", graph, "maxDegree: 6", "triangleCount")
        yield _per_node_query("localClusteringCoefficient", graph, "", "localClusteringCoefficient")
        yield _per_node_query("kcore", graph, "", "coreValue")
        yield f"CALL gds.triangleCount.stats('{graph}') YIELD globalTriangleCount, nodeCount"


def _paths() -> Iterator[str]:
    node_keys = f"[id IN nodeIds | {_k('id')}]"
    for graph in ("natural", "two", "undirected"):
        for name, keys in (
            ("shortestPath.dijkstra", ", targetNode: b"),
            ("shortestPath.dijkstra", ", targetNodes: [b, c]"),
            (
                "shortestPath.astar",
                ", targetNode: b, latitudeProperty: 'x', longitudeProperty: 'y'",
            ),
            ("shortestPath.yens", ", targetNode: b, k: 6"),
            ("allShortestPaths.dijkstra", ""),
            ("allShortestPaths.delta", ""),
        ):
            call = (
                f"{_ENDS} CALL gds.{name}.stream('{graph}', {{sourceNode: a, {_WEIGHTED}{keys}}})"
            )
            yield f"{call} YIELD totalCost, nodeIds, costs RETURN {node_keys}, costs[..2], totalCost ORDER BY totalCost"
        call = f"CALL gds.allShortestPaths.stream('{graph}', {{{_WEIGHTED}}})"
        yield f"{call} YIELD distance RETURN count(*), sum(distance)"
    for name in ("bfs", "dfs"):
        for keys in ("", ", maxDepth: 2", ", targetNodes: [b, c]"):
            call = f"{_ENDS} CALL gds.{name}.stream('natural', {{sourceNode: a, concurrency: 1{keys}}})"
            yield f"{call} YIELD nodeIds, path RETURN {node_keys}, [node IN nodes(path) | node.k]"
    call = f"{_ENDS} CALL gds.shortestPath.dijkstra.stream('natural', {{sourceNode: a, targetNode: b, {_WEIGHTED}}})"
    yield f"{call} YIELD index, path RETURN index, [r IN relationships(path) | type(r)]"


def _similarities() -> Iterator[str]:
    # Ties are broken arbitrarily, so only the similarities of each node are compared.
    tail = f"YIELD node1, similarity WITH {_k('node1')} AS k, similarity ORDER BY similarity"
    tail += " RETURN k, collect(similarity) ORDER BY k"
    for graph, keys in [
        *(("natural", keys) for keys in ("", "topK: 2", "degreeCutoff: 2, upperDegreeCutoff: 4")),
        *(("merged", f"topK: 3, similarityCutoff: {cutoff}") for cutoff in (0.0, 0.3)),
        *(
            ("merged", f"topK: 3, similarityMetric: '{metric}'{weight}")
            for metric in ("Jaccard", "Overlap", "Cosine")
            for weight in ("", f", {_WEIGHTED}")
        ),
    ]:
        yield f"CALL gds.nodeSimilarity.stream('{graph}', {{{keys}}}) {tail}"
    yield "CALL gds.nodeSimilarity.stream('merged', {topN: 5}) YIELD similarity"
    yield "CALL gds.nodeSimilarity.stats('merged') YIELD nodesCompared, similarityPairs"
    metrics = [
        ("vector", "COSINE"),
        ("vector", "EUCLIDEAN"),
        ("vector", "PEARSON"),
        ("set", "JACCARD"),
        ("set", "OVERLAP"),
    ]
    for properties in ["['x', 'k']", *(f"{{{key}: '{metric}'}}" for key, metric in metrics)]:
        # With all nodes as neighbors, the search is exact.
        call = f"CALL gds.knn.stream('natural', {{nodeProperties: {properties}, topK: 1000}}) YIELD node1, similarity"
        yield f"{call} RETURN {_k('node1')} AS k, sum(similarity) ORDER BY k LIMIT 5"
    for name in ("cosine", "pearson", "euclidean", "euclideanDistance"):
        yield f"{_ENDS} RETURN gds.similarity.{name}(a.vector, b.vector), gds.similarity.{name}([1, 2], [3, 3])"
    for name in ("jaccard", "overlap"):
        yield f"{_ENDS} RETURN gds.similarity.{name}(a.set, b.set), gds.similarity.{name}([1, 1, 2], [1, 2, 2, 3])"
        yield f"RETURN gds.similarity.{name}([0, 0], [0, 0]), gds.similarity.{name}([1, 2, 2, 3], [2, 2, 4, 1])"


def _catalog() -> Iterator[str]:
    ends = f"{_k('sourceNodeId')} AS a, {_k('targetNodeId')} AS b"
    summed = f"YIELD sourceNodeId, targetNodeId, relationshipType, propertyValue WITH *, {ends}"
    summed += " RETURN relationshipType, count(*), sum(propertyValue * (a + 2 * b)) ORDER BY relationshipType"
    for graph in (*PROJECTIONS, "rows", "queries"):
        # GDS counts a relationship once for each of its properties there.
        degrees = "" if graph == "merged" else ", degreeDistribution"
        yield f"CALL gds.graph.list('{graph}') YIELD nodeCount, relationshipCount, density{degrees}"
        yield f"CALL gds.graph.relationshipProperty.stream('{graph}', 'w') {summed}"
        call = (
            f"CALL gds.graph.nodeProperty.stream('{graph}', 'k', ['B'], {{listNodeLabels: true}})"
        )
        yield f"{call} YIELD propertyValue, nodeLabels RETURN sum(propertyValue * size(nodeLabels))"
    for key in ("most", "count"):
        yield f"CALL gds.graph.relationshipProperty.stream('merged', '{key}') {summed}"
    yield "CALL gds.graph.list('merged') YIELD schemaWithOrientation"
    yield (
        "CALL gds.graph.relationships.toUndirected('two', {relationshipType: 'R', mutateRelationshipType: 'U'})"
        " YIELD inputRelationships, relationshipsWritten"
    )
    yield (
        "CALL gds.nodeSimilarity.mutate('two', {relationshipTypes: ['R'], nodeLabels: ['A'], topK: 1000,"
        " mutateRelationshipType: 'M', mutateProperty: 'w'}) YIELD relationshipsWritten"
    )
    yield f"CALL gds.graph.relationshipProperty.stream('two', 'w') {summed}"
    yield "CALL gds.degree.mutate('natural', {nodeLabels: ['B'], mutateProperty: 'd'}) YIELD nodePropertiesWritten"
    yield "CALL gds.graph.nodeProperties.write('natural', ['d'], ['B']) YIELD propertiesWritten"
    yield "CALL gds.hits.write('natural', {writeProperty: '_h'}) YIELD nodePropertiesWritten"
    # GDS 2.13.9 writes the authority score in place of the hub score.
    yield "MATCH (n) RETURN n.d, n.auth_h ORDER BY n.k"
    yield "CALL gds.graph.relationship.write('two', 'M', 'w') YIELD relationshipsWritten"
    yield "MATCH (a)-[r:M]->(b) RETURN count(*), sum(r.w * (a.k + 2 * b.k))"


def _missing_values() -> Iterator[str]:
    """Each aggregation over each pair of parallel relationships whose weight is a number, NaN or missing."""
    yield """
        CREATE (a:Gaps {k: 0, rare: 1}) WITH a, [2.0, -3.0, 0.0 / 0.0, null] AS weights
        UNWIND range(0, 15) AS k CREATE (b:Gaps {k: k + 1})
        CREATE (a)-[:G {w: weights[k / 4]}]->(b), (a)-[:G {w: weights[k % 4]}]->(b)"""
    tail = f"YIELD targetNodeId, propertyValue WITH {_k('targetNodeId')} AS k, propertyValue AS w"
    tail += " ORDER BY k, w WHERE k > 0 RETURN collect(toString(w))"
    for aggregation in ("NONE", "SUM", "min", "Max", "COUNT"):
        for number, default in enumerate(("", ", defaultValue: 7.0", ", defaultValue: 0.0 / 0.0")):
            graph = f"'{aggregation}{number}'"
            types = f"{{G: {{properties: {{w: {{aggregation: '{aggregation}'{default}}}}}}}}}"
            yield f"CALL gds.graph.project({graph}, {{Gaps: {{properties: 'rare'}}}}, {types}) YIELD relationshipCount"
            yield (
                f"CALL gds.graph.relationships.toUndirected({graph},"
                " {relationshipType: 'G', mutateRelationshipType: 'U'}) YIELD relationshipsWritten"
            )
            for name in "GU":
                yield f"CALL gds.graph.relationshipProperty.stream({graph}, 'w', ['{name}']) {tail}"
    yield "CALL gds.graph.nodeProperty.stream('NONE0', 'rare') YIELD propertyValue RETURN min(propertyValue)"
    yield "CALL gds.graph.nodeProperties.write('NONE0', ['rare']) YIELD propertiesWritten"
    yield "RETURN gds.similarity.jaccard(null, [1]), gds.similarity.cosine([1, null], [1, 2])"


def results(run_query: RunQuery) -> Iterator[tuple[str, Any]]:
    """Yield each statement with its rows. The last ones change the graph and the projections."""
    for statement in (
        *_centralities(),
        *_communities(),
        *_paths(),
        *_similarities(),
        *_catalog(),
        *_missing_values(),
        *incomplete_data.statements(),
    ):
        yield statement, run_query(statement, {})


def differs(ours: Any, theirs: Any) -> bool:
    """Floats may differ in their sixth digit, because GDS computes some in single precision."""
    if isinstance(ours, dict) and isinstance(theirs, dict):
        return ours.keys() != theirs.keys() or any(differs(ours[key], theirs[key]) for key in ours)
    if isinstance(ours, list) and isinstance(theirs, list):
        return len(ours) != len(theirs) or any(map(differs, ours, theirs, strict=True))
    if isinstance(ours, float) and isinstance(theirs, float):
        return repr(ours) != repr(theirs) and not math.isclose(
            ours, theirs, rel_tol=2e-6, abs_tol=1e-9
        )
    return type(ours) is not type(theirs) or bool(ours != theirs)
