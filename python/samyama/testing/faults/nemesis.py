"""Draws faults from a random seed, applies them to a cluster one after another, and records them."""

import random
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from samyama.testing.cluster import Cluster
from samyama.testing.faults.fault import Fault
from samyama.testing.faults.network import (
    Bridge,
    CutOneWay,
    Halves,
    Isolate,
    Lossy,
    Reset,
    Ring,
    Slow,
)
from samyama.testing.faults.processes import Kill, Pause, Stop, pick_all, pick_follower, pick_leader

__all__ = ["FAULT_FACTORIES", "FaultRecord", "Nemesis", "IneffectiveFault"]

#: Fault factories by category.
FAULT_FACTORIES: dict[str, Sequence[Callable[[], Fault]]] = {
    "kills": (
        lambda: Kill(pick_leader),
        lambda: Kill(pick_follower),
        lambda: Kill(pick_all),
        lambda: Stop(pick_leader),
    ),
    "pauses": (
        lambda: Pause(pick_leader),
        lambda: Pause(pick_follower),
        lambda: Pause(pick_all),
    ),
    "partitions": (
        lambda: Isolate(pick_leader),
        lambda: Isolate(pick_follower),
        lambda: CutOneWay("out", pick_leader),
        lambda: CutOneWay("in", pick_leader),
        lambda: CutOneWay("out", pick_follower),
        lambda: CutOneWay("in", pick_follower),
        lambda: Halves(),
        lambda: Bridge(),
        lambda: Ring(),
    ),
    "links": (
        lambda: Slow(),
        lambda: Slow(choice=pick_leader),
        lambda: Lossy(),
        lambda: Reset(pick_leader),
        lambda: Reset(pick_follower),
    ),
}


class IneffectiveFault(AssertionError):
    """A fault had no effect, so the test proves nothing."""


@dataclass(frozen=True, slots=True)
class FaultRecord:
    """One fault that was applied: its times on the monotonic clock, and the evidence of its effect.

    Attributes:
        name: The name of the fault.
        began: Its start, in seconds.
        ended: Its end, in seconds.
        evidence: What shows that it had an effect.

    Examples:
        >>> done = Nemesis(cluster, seed=1).inject(Pause(pick_follower), duration_s=0.1)
        >>> done.ended - done.began >= 0.1
        True
    """

    name: str
    began: float
    ended: float
    evidence: str


class Nemesis:
    """Injects a seeded sequence of faults into a cluster.

    Runs with successive seeds go through all kinds of faults, so that none is omitted by chance.

    Args:
        cluster: The running cluster.
        seed: The seed of all choices.

    Examples:
        >>> nemesis = Nemesis(cluster, seed=7)
        >>> nemesis.run(["pauses"], count=1)
        >>> nemesis.settle()
        >>> len(nemesis.history)
        1
    """

    def __init__(self, cluster: Cluster, seed: int) -> None:
        self._cluster = cluster
        self._random, self._seed = random.Random(seed), seed
        self.history: list[FaultRecord] = []

    def run(
        self,
        classes: Sequence[str],
        count: int = 1,
        *,
        pause_s: tuple[float, float] = (0.2, 0.8),
        duration_s: tuple[float, float] = (0.4, 1.6),
    ) -> None:
        """Draw ``count`` faults of these classes and apply them one after another, with pauses between them.

        Args:
            classes: Any of ``kills``, ``pauses``, ``partitions`` and ``links``.
            count: The number of faults.
            pause_s: The minimum and maximum pause before a fault, in seconds.
            duration_s: The minimum and maximum duration of a fault, in seconds.

        Raises:
            KeyError: A class is unknown.
            IneffectiveFault: A fault had no effect.
        """
        for fault in self.draw(classes, count):
            time.sleep(self._random.uniform(*pause_s))
            self.inject(fault, self._random.uniform(*duration_s))

    def draw(self, classes: Sequence[str], count: int) -> list[Fault]:
        """Return the next ``count`` faults. Their order is the same for every seed; the seed decides where to begin.

        :class:`Ring` is omitted with three nodes, because it would change nothing.

        Args:
            classes: Any of ``kills``, ``pauses``, ``partitions`` and ``links``.
            count: The number of faults.

        Raises:
            KeyError: A class is unknown.

        Examples:
            >>> len(Nemesis(cluster, seed=7).draw(["kills", "partitions"], 3))
            3
        """
        factories = [
            factory
            for name in classes
            for factory in FAULT_FACTORIES[name]
            if len(self._cluster.nodes) >= 5 or not isinstance(factory(), Ring)
        ]
        random.Random(0).shuffle(factories)
        first = self._seed * count
        return [factories[(first + offset) % len(factories)]() for offset in range(count)]

    def inject(self, fault: Fault, duration_s: float) -> FaultRecord:
        """Apply one fault, wait, and undo it.

        Args:
            fault: A fault that has not been used.
            duration_s: How long it lasts, in seconds.

        Returns:
            The times of the fault, and the evidence of its effect.

        Raises:
            IneffectiveFault: A fault had no effect.

        Examples:
            >>> done = Nemesis(cluster, seed=1).inject(Pause(pick_follower), duration_s=0.1)
            >>> done.ended - done.began >= 0.1
            True
        """
        self._cluster.wait_for_leader(timeout_s=30.0)
        began = time.monotonic()
        fault.begin(self._cluster, self._random)
        try:
            time.sleep(duration_s)
        finally:
            fault.end()
        done = FaultRecord(fault.name, began, time.monotonic(), fault.evidence())
        if not done.evidence:
            raise IneffectiveFault(f"{fault.name} had no observable effect in {duration_s:.1f} s")
        self.history.append(done)
        return done

    def settle(self, timeout_s: float = 60.0) -> None:
        """Undo all faults, and wait until every node is ready and all graphs are equal.

        Args:
            timeout_s: The timeout for each step, in seconds.

        Raises:
            Timeout: The cluster did not recover.
            AssertionError: Graphs differ, or a node panicked.
        """
        self._cluster.heal()
        for node in self._cluster:
            if node.paused:
                node.resume()
        self._cluster.start(timeout_s)
        self._cluster.wait_converged(timeout_s)
        panics = self._cluster.panics()
        assert not panics, f"a node panicked: {panics}"
