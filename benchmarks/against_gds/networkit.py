"""The NetworKit baseline: it fetches the relationships from the database and builds its own graph."""

import importlib
import sys
from typing import Any

import numpy as np
from tests.cluster.drivers.installed import NETWORKIT, python_packages
from tests.cluster.query_api.client import QUERY, request

__all__ = ["NetworKit"]

#: One adjacency row per node is cheaper to send and decode than one row per relationship.
_ADJACENCY = "MATCH (a:N) RETURN id(a), [(a)-[:R]->(b:N) | id(b)]"
#: GDS and Samyama stop after 20 iterations, of which the first one only sets the initial scores.
_PAGE_RANK_STEPS = 19


class NetworKit:
    """After ``read``, each of ``algorithms`` builds a graph from the arrays, and returns a summary of its result."""

    def __init__(self, http_address: str) -> None:
        sys.path.append(str(python_packages(f"networkit-{NETWORKIT}", f"networkit=={NETWORKIT}")))
        self._library = importlib.import_module("networkit")
        self._http_address = http_address
        self.algorithms = {"pageRank": self._page_rank, "wcc": self._wcc, "louvain": self._louvain}

    def read(self) -> int:
        """Return the number of relationships. JSON is used because Python decodes it much faster than Bolt."""
        rows = request(self._http_address, QUERY, {"statement": _ADJACENCY}).values
        ids = np.array([source for source, _ in rows])
        numbers = np.zeros(ids.max() + 1, np.uintp)
        numbers[ids] = np.arange(len(ids))
        sources = np.repeat(numbers[ids], [len(targets) for _, targets in rows])
        self._ends = sources, numbers[[target for _, targets in rows for target in targets]]
        self._node_count = len(ids)
        return len(sources)

    def _graph(self, *, is_directed: bool) -> Any:
        return self._library.GraphFromCoo(self._ends, n=self._node_count, directed=is_directed)

    def _page_rank(self) -> object:
        graph = self._graph(is_directed=True)
        algorithm = self._library.centrality.PageRank(graph, damp=0.85, tol=1e-7 / self._node_count)
        algorithm.maxIterations = _PAGE_RANK_STEPS
        return algorithm.run().numberOfIterations()

    def _wcc(self) -> object:
        graph = self._graph(is_directed=False)
        return self._library.components.ConnectedComponents(graph).run().numberOfComponents()

    def _louvain(self) -> object:
        """The modularity is computed because ``gds.louvain.stats`` does that, too."""
        graph = self._graph(is_directed=False)
        partition = self._library.community.PLM(graph).run().getPartition()
        return self._library.community.Modularity().getQuality(partition, graph)
