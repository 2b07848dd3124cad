"""The test harness: a generated graph, loaded on demand into the engines and the reference."""

from tests.embedded.differential.results import Engine, Oracle
from tests.embedded.metamorphic.three_nodes import ThreeNodes
from tests.support.generators.graphs import GraphSpec
from tests.support.generators.schema import KEYS, LABELS, TYPES

__all__ = ["Harness"]

#: The reference interpreter's step budget for a random check.
STEPS_MAX = 10_000
INDEXES = [
    *(f"CREATE INDEX FOR (n:{label}) ON (n.{key})" for label in LABELS for key in KEYS),
    *(f"CREATE INDEX FOR ()-[r:{name}]-() ON (r.{key})" for name in TYPES for key in KEYS[:4]),
    "CREATE INDEX FOR (n:A) ON (n.i, n.s)",
    "CREATE TEXT INDEX FOR (n:B) ON (n.s)",
    "CREATE TEXT INDEX FOR ()-[r:S]-() ON (r.s)",
]


class Harness:
    """``load`` sets the graph, and each engine loads it lazily."""

    def __init__(self) -> None:
        self.spec = GraphSpec()
        self._engines: dict[str, Engine] = {}
        self._loaded: set[str] = set()
        self._oracle: Oracle | None = None
        self._nodes: ThreeNodes | None = None

    def load(self, spec: GraphSpec) -> None:
        self.spec = spec
        self._loaded.clear()
        self._oracle = None

    def invalidate(self) -> None:
        """Mark the graph for reloading after a committed write."""
        self._loaded.clear()

    @property
    def oracle(self) -> Oracle:
        if self._oracle is None:
            self._oracle = Oracle(self.spec, STEPS_MAX)
        return self._oracle

    @property
    def engine(self) -> Engine:
        return self._engine("plain", self.spec)

    @property
    def indexed(self) -> Engine:
        """The same graph with an index on everything."""
        return self._engine("indexed", self.spec)

    @property
    def replanned(self) -> Engine:
        """Like ``indexed``, with a separate plan cache for altered plans."""
        return self._engine("replanned", self.spec)

    @property
    def nodes(self) -> ThreeNodes:
        """The same graph on a three-node cluster, which starts on first use."""
        if self._nodes is None:
            self._nodes = ThreeNodes()
        if "nodes" not in self._loaded:
            self._nodes.load(self.spec)
            self._loaded.add("nodes")
        return self._nodes

    def other(self, spec: GraphSpec) -> Engine:
        """An engine with another graph, loaded at each call."""
        self._loaded.discard("other")
        return self._engine("other", spec)

    def _engine(self, name: str, spec: GraphSpec) -> Engine:
        if name not in self._engines:
            self._engines[name] = Engine()
            if name in ("indexed", "replanned"):
                for statement in INDEXES:
                    self._engines[name].database.execute(statement).consume()
        if name not in self._loaded:
            self._engines[name].load(spec)
            self._loaded.add(name)
        return self._engines[name]

    def take_counts(self) -> tuple[int, int]:
        """Return the number of results since the last call, and of non-empty ones."""
        engines = self._engines.values()
        result = sum(e.result_count for e in engines), sum(e.nonempty_count for e in engines)
        for engine in engines:
            engine.result_count = engine.nonempty_count = 0
        return result

    def close(self) -> None:
        for engine in self._engines.values():
            engine.close()
        if self._nodes is not None:
            self._nodes.close()
