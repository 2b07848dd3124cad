"""Tracks the numbers that tests write to a cluster, and checks that none is lost."""

import itertools
from collections.abc import Iterable

from samyama.testing import Cluster, Node
from samyama.testing.bolt import BoltConnection

__all__ = ["Numbers"]


class Numbers:
    """Clients create a node ``(:N {i: number})`` with the next of `numbers` and record the outcome."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.numbers = itertools.count(1)
        self.acknowledged: set[int] = set()
        #: Numbers whose writes have an unknown outcome.
        self.unknown: set[int] = set()

    def check(self, nodes: Iterable[Node]) -> None:
        """Checks with a linearizable read on each node that acknowledged numbers exist once, and rejected ones
        never.
        """
        for node in nodes:
            with BoltConnection(node.bolt) as connection:
                rows = connection.run("MATCH (n:N) RETURN n.i", mode="r").rows
            stored = [row[0] for row in rows]
            assert len(stored) == len(set(stored)), f"node {node.id} duplicated a write"
            assert self.acknowledged <= set(stored), (
                f"node {node.id} lost {self.acknowledged - set(stored)}"
            )
            assert set(stored) <= self.acknowledged | self.unknown, (
                f"node {node.id} has a phantom write"
            )
