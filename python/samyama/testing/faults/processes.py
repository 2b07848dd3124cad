"""Process faults: kill, graceful stop and pause."""

from __future__ import annotations

import random
import signal
from collections.abc import Callable

from samyama.testing.cluster import Cluster
from samyama.testing.faults.fault import Fault
from samyama.testing.node import Node

__all__ = ["Choice", "Kill", "Pause", "Stop", "a_follower", "everyone", "the_leader"]

#: A function that selects the nodes for a fault.
Choice = Callable[[Cluster, random.Random], list[Node]]


def the_leader(cluster: Cluster, _: random.Random) -> list[Node]:
    """Select the current leader.

    Args:
        cluster: The running cluster.

    Returns:
        A list of one node.

    Examples:
        >>> from random import Random
        >>> the_leader(cluster, Random(1))
        [<Node ...>]
    """
    return [cluster.leader()]


def a_follower(cluster: Cluster, random: random.Random) -> list[Node]:
    """Select a random running node other than the leader.

    Args:
        cluster: The running cluster.
        random: The source of the choice.

    Returns:
        A list of one node.

    Examples:
        >>> from random import Random
        >>> a_follower(cluster, Random(1))
        [<Node ...>]
    """
    leader = cluster.leader()
    return [random.choice([node for node in cluster if node.alive and node is not leader])]


def everyone(cluster: Cluster, _: random.Random) -> list[Node]:
    """Select all running nodes.

    Args:
        cluster: The running cluster.

    Returns:
        The nodes, in the order of their ids.

    Examples:
        >>> from random import Random
        >>> [node.id for node in everyone(cluster, Random(1))]
        [1, 2, 3]
    """
    return [node for node in cluster if node.alive]


class _OfProcesses(Fault):
    verb: str

    def __init__(self, choice: Choice = the_leader) -> None:
        self._choice = choice
        self.nodes: list[Node] = []
        self.name = f"{self.verb} {choice.__name__.replace('_', ' ')}"
        self.spares_majority = choice is not everyone


class Kill(_OfProcesses):
    """Kills processes with ``kill -9``, and restarts them at the end.

    Args:
        choice: The function that selects the nodes, such as :func:`the_leader` or :func:`a_follower`.

    Examples:
        >>> from random import Random
        >>> fault = Kill(a_follower)
        >>> fault.begin(cluster, Random(1))
        >>> sum(node.alive for node in cluster)
        2
        >>> fault.end()
    """

    verb = "kill"

    def begin(self, cluster: Cluster, random: random.Random) -> None:
        self.nodes = self._choice(cluster, random)
        self._pids = [node.pid for node in self.nodes]
        for node in self.nodes:
            node.kill()
        self._codes = [node.exit_code for node in self.nodes]

    def end(self) -> None:
        for node in self.nodes:
            node.start()

    def evidence(self) -> str:
        fresh = all(
            node.pid not in (None, pid) for node, pid in zip(self.nodes, self._pids, strict=True)
        )
        killed = self.nodes and all(code == -signal.SIGKILL for code in self._codes)
        return f"processes {self._pids} ended by SIGKILL" if killed and fresh else ""


class Stop(_OfProcesses):
    """Stops processes with SIGTERM, as for an upgrade, and restarts them at the end.

    Args:
        choice: The function that selects the nodes, such as :func:`the_leader` or :func:`a_follower`.

    Examples:
        >>> from random import Random
        >>> fault = Stop(a_follower)
        >>> fault.begin(cluster, Random(1))
        >>> sum(node.alive for node in cluster)
        2
        >>> fault.end()
    """

    verb = "stop"

    def begin(self, cluster: Cluster, random: random.Random) -> None:
        self.nodes = self._choice(cluster, random)
        self._codes = [node.stop() for node in self.nodes]

    def end(self) -> None:
        for node in self.nodes:
            node.start()

    def evidence(self) -> str:
        return f"ended in order: {self._codes}" if self.nodes and not any(self._codes) else ""


class Pause(_OfProcesses):
    """Pauses processes with SIGSTOP, so that they hang with open sockets, and resumes them with SIGCONT.

    Args:
        choice: The function that selects the nodes, such as :func:`the_leader` or :func:`a_follower`.

    Examples:
        >>> from random import Random
        >>> fault = Pause(a_follower)
        >>> fault.begin(cluster, Random(1))
        >>> sum(node.paused for node in cluster)
        1
        >>> fault.end()
    """

    verb = "pause"

    def begin(self, cluster: Cluster, random: random.Random) -> None:
        self.nodes = self._choice(cluster, random)
        for node in self.nodes:
            node.pause()  # returns when every thread stands still

    def end(self) -> None:
        self._stood_still = [node.alive and node.stands_still() for node in self.nodes]
        for node in self.nodes:
            node.resume()

    def evidence(self) -> str:
        still = self.nodes and all(self._stood_still)
        return f"nodes {[node.id for node in self.nodes]} stood still" if still else ""
