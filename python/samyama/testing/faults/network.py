"""Network faults between nodes: one-way and two-way partitions, latency, loss and connection resets.

They need ``Cluster(..., links=True)``. As evidence they use the counters of the proxies, which show
that data were held back, delayed, dropped, or that connections were reset.
"""

import random
import time
from abc import abstractmethod
from collections.abc import Iterable
from typing import Literal

from samyama.testing.cluster import Cluster
from samyama.testing.faults.fault import Fault
from samyama.testing.faults.processes import Choice, pick_follower, pick_leader
from samyama.testing.links import LinkCounts, Links

__all__ = ["Bridge", "CutOneWay", "Halves", "Isolate", "Lossy", "Reset", "Ring", "Slow"]

Link = tuple[int, int]
#: How long to wait for a fault to take effect.
EFFECT_WAIT_S_MAX = 10.0


class _LinkFault(Fault):
    """Base class of link faults. ``counter`` names the counter that must increase on an affected link."""

    counter: Literal["held", "delayed", "dropped", "reset"] = "held"

    def begin(self, cluster: Cluster, random: random.Random) -> None:
        self.affected_links: list[Link] = list(self._choose(cluster, random))
        assert self.affected_links, f"{self.name} touches no link of {len(cluster.nodes)} nodes"
        self._links = cluster.links
        self._before = self._links.counts()
        for link in self.affected_links:
            self._inject(self._links, link)

    def end(self) -> None:
        # On a slow machine, nothing may have been sent yet. The fault lasts until it has had an effect.
        until = time.monotonic() + EFFECT_WAIT_S_MAX
        while self._affected(self._links.counts()) == 0 and time.monotonic() < until:
            time.sleep(0.01)
        for link in self.affected_links:
            self._heal(self._links, link)
        self._after = self._links.counts()

    def evidence(self) -> str:
        affected = self._affected(self._after)
        return f"{affected} {self.counter} on links {self.affected_links}" if affected > 0 else ""

    def _affected(self, counts: dict[Link, LinkCounts]) -> int:
        """Return the counter's increase since the fault began."""

        def total(counts: dict[Link, LinkCounts]) -> int:
            return sum(int(getattr(counts[link], self.counter)) for link in self.affected_links)

        return total(counts) - total(self._before)

    @abstractmethod
    def _choose(self, cluster: Cluster, random: random.Random) -> Iterable[Link]: ...

    def _inject(self, links: Links, link: Link) -> None:
        links.cut(*link)

    def _heal(self, links: Links, link: Link) -> None:
        links.heal(*link)


def _ids(cluster: Cluster) -> list[int]:
    return [node.id for node in cluster]


class _NodeLinkFault(_LinkFault):
    """Base class of faults that affect all links of one node, which ``choice`` selects."""

    def __init__(self, name: str, choice: Choice) -> None:
        self._choice = choice
        self.name = f"{name} {choice.__name__.removeprefix('pick_')}"

    def _choose(self, cluster: Cluster, random: random.Random) -> Iterable[Link]:
        self.node = self._choice(cluster, random)[0]
        return [link for link in cluster.links.by_pair if self.node.id in link]


class Isolate(_NodeLinkFault):
    """Cuts one node off from all others, in both directions.

    Args:
        choice: The function that selects the nodes, such as :func:`pick_leader` or :func:`pick_follower`.

    Examples:
        >>> from random import Random
        >>> fault = Isolate(pick_follower)
        >>> fault.begin(cluster, Random(1))
        >>> fault.end()
    """

    def __init__(self, choice: Choice = pick_leader) -> None:
        super().__init__("isolate", choice)


class CutOneWay(_NodeLinkFault):
    """Cuts one direction of one node: an asymmetric partition.

    Args:
        direction: ``out`` cuts what the node sends, and ``in`` what it receives.
        choice: The function that selects the nodes, such as :func:`pick_leader` or :func:`pick_follower`.

    Examples:
        >>> from random import Random
        >>> fault = CutOneWay("in", pick_follower)
        >>> fault.begin(cluster, Random(1))
        >>> fault.end()
    """

    def __init__(self, direction: Literal["out", "in"], choice: Choice = pick_leader) -> None:
        super().__init__(direction, choice)
        self._end = 0 if direction == "out" else 1

    def _choose(self, cluster: Cluster, random: random.Random) -> Iterable[Link]:
        links = super()._choose(cluster, random)
        return [link for link in links if link[self._end] == self.node.id]


class Halves(_LinkFault):
    """Divides the nodes into a majority and a minority that cannot reach each other. The leader may be in either.

    Examples:
        >>> from random import Random
        >>> fault = Halves()
        >>> fault.begin(cluster, Random(1))
        >>> fault.end()
    """

    name = "halves"

    def _choose(self, cluster: Cluster, random: random.Random) -> Iterable[Link]:
        self.majority = set(random.sample(_ids(cluster), cluster.quorum_size()))
        return [
            (source, target)
            for source, target in cluster.links.by_pair
            if (source in self.majority) != (target in self.majority)
        ]


class Bridge(_LinkFault):
    """Divides the nodes into two halves that cannot reach each other, and one node that reaches both.

    With five nodes, the old leader can be in a half without a majority while the node between the
    halves still hears it. Its heartbeats must not prevent the others from electing a new leader.
    With three nodes the result is a chain.

    Examples:
        >>> from random import Random
        >>> fault = Bridge()
        >>> fault.begin(cluster, Random(1))
        >>> fault.end()
    """

    name = "bridge"

    def _choose(self, cluster: Cluster, random: random.Random) -> Iterable[Link]:
        leader = cluster.leader().id
        others = [id for id in _ids(cluster) if id != leader]
        random.shuffle(others)
        half = len(others) // 2
        self.bridge, with_leader, rest = others[0], {leader, *others[1:half]}, set(others[half:])
        return [
            (source, target)
            for source, target in cluster.links.by_pair
            if (source in with_leader and target in rest)
            or (source in rest and target in with_leader)
        ]


class Ring(_LinkFault):
    """Lets every node reach only two neighbours. With five nodes, each sees a different majority.

    Examples:
        >>> from random import Random
        >>> from samyama.testing import Cluster
        >>> with Cluster(5, links=True) as five:  # In a ring of three nodes, no link would be cut.
        ...     fault = Ring()
        ...     fault.begin(five, Random(1))
        ...     fault.end()
    """

    name = "ring"

    def _choose(self, cluster: Cluster, random: random.Random) -> Iterable[Link]:
        ids = _ids(cluster)
        random.shuffle(ids)
        position = {id: number for number, id in enumerate(ids)}
        size = len(ids)
        return [
            (source, target)
            for source, target in cluster.links.by_pair
            # Spares and removed nodes have links too, but are not in the ring.
            if {source, target} <= position.keys()
            and (position[source] - position[target]) % size not in (1, size - 1)
        ]


class Slow(_NodeLinkFault):
    """Delays everything that one node sends and receives.

    Args:
        delay_ms: The fixed delay in each direction, in milliseconds.
        jitter_ms: The maximum additional delay, in milliseconds.
        choice: The function that selects the nodes, such as :func:`pick_leader` or :func:`pick_follower`.

    Examples:
        >>> from random import Random
        >>> fault = Slow(delay_ms=100.0)
        >>> fault.begin(cluster, Random(1))
        >>> fault.end()
    """

    counter = "delayed"

    def __init__(
        self, delay_ms: float = 40.0, jitter_ms: float = 20.0, choice: Choice = pick_follower
    ) -> None:
        super().__init__("slow links of", choice)
        self._delay_ms, self._jitter_ms = delay_ms, jitter_ms

    def _inject(self, links: Links, link: Link) -> None:
        links.delay(*link, self._delay_ms, self._jitter_ms)

    def _heal(self, links: Links, link: Link) -> None:
        links.delay(*link, 0.0)


class Lossy(_LinkFault):
    """Drops each chunk on any link with the given probability, which also breaks its connection.

    Args:
        probability: The probability for each chunk, from 0 to 1.

    Examples:
        >>> from random import Random
        >>> fault = Lossy(0.05)
        >>> fault.begin(cluster, Random(1))
        >>> fault.end()
    """

    counter = "dropped"

    def __init__(self, probability: float = 0.02) -> None:
        self._probability = probability
        self.name = f"lossy links ({probability:.0%})"

    def _choose(self, cluster: Cluster, _: random.Random) -> Iterable[Link]:
        return list(cluster.links.by_pair)

    def _inject(self, links: Links, link: Link) -> None:
        links.drop(*link, self._probability)

    def _heal(self, links: Links, link: Link) -> None:
        links.drop(*link, 0.0)


class Reset(_NodeLinkFault):
    """Closes all connections of one node, once at the beginning and once at the end.

    Args:
        choice: The function that selects the nodes, such as :func:`pick_leader` or :func:`pick_follower`.

    Examples:
        >>> from random import Random
        >>> fault = Reset(pick_follower)
        >>> fault.begin(cluster, Random(1))
        >>> fault.end()
    """

    counter = "reset"

    def __init__(self, choice: Choice = pick_leader) -> None:
        super().__init__("reset connections of", choice)

    def _inject(self, links: Links, link: Link) -> None:
        links.reset(*link)

    def _heal(self, links: Links, link: Link) -> None:
        links.reset(*link)
