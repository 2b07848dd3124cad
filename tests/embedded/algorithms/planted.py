"""Graphs with planted communities, for algorithms without a unique result."""

from collections import Counter
from collections.abc import Mapping, Sequence

import numpy as np
from tests.embedded.algorithms.queries import RunQuery

__all__ = ["communities", "link_accuracy", "load_planted", "modularity", "planted_graph"]

_BATCH_ROWS = 20_000
_GROUP_NODES = 50


def planted_graph(
    nodes: int, relationships: int, seed: int, mixing: float = 0.3
) -> list[list[int]]:
    """Return edges with skewed degrees. About a fraction ``mixing`` of them cross communities."""
    random = np.random.default_rng(seed)
    sources = (nodes * random.random(relationships) ** 1.5).astype(np.int64)
    inside = sources - sources % _GROUP_NODES + random.integers(_GROUP_NODES, size=relationships)
    is_external = random.random(relationships) < mixing
    targets = np.where(is_external, random.integers(nodes, size=relationships), inside % nodes)
    edges: list[list[int]] = random.permutation(nodes)[
        np.stack([sources, targets], axis=1)
    ].tolist()
    return edges


def load_planted(run_query: RunQuery, nodes: int, edges: Sequence[Sequence[int]]) -> list[int]:
    """Add the graph, with the label N and the type R. Return the id of each node."""
    ids: list[int] = []
    for first in range(0, nodes, _BATCH_ROWS):
        create = "UNWIND range($first, $last) AS k CREATE (n:N {k: k}) RETURN id(n)"
        ids += [
            node_id
            for [node_id] in run_query(
                create, {"first": first, "last": min(first + _BATCH_ROWS, nodes) - 1}
            )
        ]
    connect = """
        UNWIND $edges AS pair MATCH (a) WHERE id(a) = pair[0] MATCH (b) WHERE id(b) = pair[1]
        CREATE (a)-[:R {w: 1.0 + (a.k + b.k) % 10}]->(b)"""
    for first in range(0, len(edges), _BATCH_ROWS):
        run_query(
            connect, {"edges": [[ids[a], ids[b]] for a, b in edges[first : first + _BATCH_ROWS]]}
        )
    return ids


def communities(
    run_query: RunQuery, name: str, graph: str, configuration: Mapping[str, object]
) -> dict[int, int]:
    call = f"CALL gds.{name}.stream($graph, $configuration) YIELD nodeId, communityId"
    rows = run_query(
        f"{call} RETURN gds.util.asNode(nodeId).k, communityId",
        {"graph": graph, "configuration": configuration},
    )
    return {row[0]: row[1] for row in rows}


def modularity(edges: Sequence[Sequence[int]], membership: Mapping[int, int]) -> float:
    """Newman's modularity of the undirected graph."""
    volumes = Counter(membership[node] for pair in edges for node in pair)
    inside = sum(membership[a] == membership[b] for a, b in edges)
    return inside / len(edges) - sum(
        (volume / (2 * len(edges))) ** 2 for volume in volumes.values()
    )


def link_accuracy(run_query: RunQuery, edges: list[list[int]], graph: str) -> float:
    """Return how often node2vec places a node closer to a neighbor than to a random node."""
    query = """
        CALL gds.node2vec.stream($graph, {embeddingDimension: 32, walkLength: 20, randomSeed: 1})
        YIELD nodeId, embedding RETURN embedding ORDER BY gds.util.asNode(nodeId).k"""
    vectors = np.array(run_query(query, {"graph": graph}))[:, 0]
    vectors /= np.linalg.norm(vectors, axis=1, keepdims=True)
    nodes, neighbors = vectors[np.transpose(edges)]
    others = np.random.default_rng(1).choice(vectors, len(edges))
    return float(np.mean((nodes * (neighbors - others)).sum(1) > 0))
