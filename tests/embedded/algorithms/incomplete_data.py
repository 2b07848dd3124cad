"""Statements for the comparison with GDS, on projections in which some properties are missing."""

from collections.abc import Iterator
from itertools import product

__all__ = ["statements"]

_ENDS = "MATCH (a:A {k: 0}), (b:A {k: 1}), (c:A {k: 2})"


def _k(column: str) -> str:
    return f"gds.util.asNode({column}).k"


def _setup() -> Iterator[str]:
    yield """
        MATCH (n:A|B) WHERE n.k % 4 <> 1 SET n.i = n.seed, n.f = 100 * n.x - 0.5, n.l = n.vector[..2],
          n.single = [n.k / 4.0, 0.5 - n.seed]"""
    yield "MATCH (a)-[r:R|S]->(b) WHERE (a.k + b.k) % 3 > 0 SET r.p = r.w"
    yield """
        CALL gds.graph.project('gaps', ['A', 'B'], {R: {}, S: {orientation: 'UNDIRECTED'}},
          {nodeProperties: ['i', 'f', 'l', 'single'], relationshipProperties: 'p'}) YIELD nodeCount"""
    call = "CALL gds.graph.nodeProperty.stream('gaps', 'single') YIELD nodeId, propertyValue"
    yield f"{call} RETURN propertyValue ORDER BY {_k('nodeId')}"


def _scalers() -> Iterator[str]:
    for scaler in (
        *map(repr, ("MinMax", "Max", "Mean", "StdScore", "Center", "Log")),
        "{type: 'log', offset: 3}",
    ):
        arguments = f"'gaps', {{nodeProperties: ['i', 'f', 'l', 'single'], scaler: {scaler}}}"
        call = f"CALL gds.scaleProperties.stream({arguments}) YIELD nodeId, scaledProperty"
        yield f"{call} RETURN scaledProperty ORDER BY {_k('nodeId')} LIMIT 4"
        yield f"CALL gds.scaleProperties.stats({arguments}) YIELD scalerStatistics"
    keys = "nodeProperties: ['f', 'l'], scaler: 'Max', writeProperty: 'scaled'"
    yield f"CALL gds.scaleProperties.write('gaps', {{{keys}}}) YIELD nodePropertiesWritten"
    yield "MATCH (n:A|B) RETURN n.scaled ORDER BY n.k LIMIT 4"


def _filters() -> Iterator[str]:
    nodes = ("*", "n.i < 7", "n.f <> 0.0 AND NOT n:A:B", "n:B XOR n.f >= $x", "degree('R') > 0")
    for number, pair in enumerate(product(nodes, ("*", "NOT r.p > 4.0", "r:S OR r.p <= 7.0"))):
        arguments = (
            f"'filtered{number}', 'gaps', {pair[0]!r}, {pair[1]!r}, {{parameters: {{x: -0.1}}}}"
        )
        yield f"""
            CALL gds.graph.filter({arguments}) YIELD graphName, nodeCount, relationshipCount
            CALL gds.graph.relationships.stream(graphName) YIELD sourceNodeId, targetNodeId
            RETURN nodeCount, relationshipCount, sum({_k("sourceNodeId")} + 99 * {_k("targetNodeId")})"""
    yield "CALL gds.graph.filter('either', 'gaps', '*', 'r:R:S') YIELD relationshipCount"
    yield (
        "CALL gds.betweenness.stream('filtered3', {nodeLabels: ['A'], relationshipTypes: ['S']})"
        " YIELD score RETURN sum(score)"
    )


def _filtered_similarities() -> Iterator[str]:
    calls = (
        "knn.filtered.stream('gaps', {nodeProperties: ['i', 'f'], topK: 1000",
        "nodeSimilarity.filtered.stream('merged', {topK: 2",
    )
    for call, sources, targets in product(calls, ("'A'", "a"), ("'B'", "[b, c]", "[]")):
        # GDS treats two missing integers as equal.
        yield f"""
            {_ENDS} CALL gds.{call}, sourceNodeFilter: {sources}, targetNodeFilter: {targets}}})
            YIELD node1, similarity WHERE {_k("node1")} % 4 <> 1
            RETURN count(*), sum(similarity * (1 + {_k("node1")}))"""


def _link_prediction() -> Iterator[str]:
    pairs = "MATCH (a:A|B), (b:A|B) WHERE a.k < 5 AND b.k < 5 WITH * ORDER BY a.k, b.k"
    names = (
        "adamicAdar",
        "commonNeighbors",
        "preferentialAttachment",
        "resourceAllocation",
        "totalNeighbors",
    )
    for name, keys in product(
        names,
        (
            "",
            "direction: 'OUTGOING'",
            "direction: 'incoming', relationshipQuery: 'R'",
            "relationshipQuery: 'ABSENT'",
        ),
    ):
        yield f"{pairs} RETURN collect(gds.alpha.linkprediction.{name}(a, b, {{{keys}}}))"
    yield f"{pairs} RETURN collect(gds.alpha.linkprediction.sameCommunity(a, b, 'i'))"


def _trees_and_walks() -> Iterator[str]:
    for objective in ("minimum", "maximum"):
        keys = f"sourceNode: a, objective: '{objective}', relationshipWeightProperty: 'w'"
        yield f"""
            {_ENDS} CALL gds.spanningTree.stream('undirected', {{{keys}}}) YIELD nodeId, parentId, weight
            RETURN {_k("nodeId")} AS k, {_k("parentId")}, weight ORDER BY k"""
        yield f"""
            {_ENDS} CALL gds.spanningTree.write('undirected', {{{keys},
              writeProperty: 'w', writeRelationshipType: '{objective}'}})
            YIELD effectiveNodeCount, totalWeight RETURN c.k, effectiveNodeCount, totalWeight"""
        yield f"MATCH (a)-[r:{objective}]->(b) RETURN count(*), sum(r.w * (a.k + 2 * b.k))"
    yield "MATCH (a:A|B) OPTIONAL MATCH (a)-[:R|S]->(b WHERE a.k < b.k) RETURN gds.graph.project('dag', a, b).nodeCount"
    yield f"""
        CALL gds.dag.topologicalSort.stream('dag', {{computeMaxDistanceFromSource: true}})
        YIELD nodeId, maxDistanceFromSource RETURN maxDistanceFromSource ORDER BY {_k("nodeId")}"""
    # Each node has one parent, so these walks are deterministic.
    yield "CALL gds.graph.project('tree', ['A', 'B'], {minimum: {orientation: 'REVERSE'}}) YIELD relationshipCount"
    keys = "walkLength: 3, walksPerNode: 2, walkBufferSize: 5"
    call = f"CALL gds.randomWalk.stream('tree', {{{keys}}}) YIELD path"
    yield f"{call} RETURN [n IN nodes(path) | n.k] AS walk, count(*) ORDER BY walk"
    yield f"CALL gds.randomWalk.mutate('tree', {{{keys}, mutateProperty: 'visits'}}) YIELD nodePropertiesWritten"
    yield "MATCH (n:A|B) RETURN gds.util.nodeProperty('tree', n, 'visits') ORDER BY n.k"


def statements() -> Iterator[str]:
    for part in (
        _setup,
        _scalers,
        _filters,
        _filtered_similarities,
        _link_prediction,
        _trees_and_walks,
    ):
        yield from part()
