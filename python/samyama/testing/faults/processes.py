"""Process faults: kill, graceful stop and pause."""

import random
import signal
from collections.abc import Callable

from samyama.testing.cluster import Cluster
from samyama.testing.faults.fault import Fault
from samyama.testing.node import Node

__all__ = ["Choice", "Kill", "Pause", "Stop", "pick_follower", "pick_all", "pick_leader"]

#: A function that selects the nodes for a fault.
Choice = Callable[[Cluster, random.Random], list[Node]]


def pick_leader(cluster: Cluster, _: random.Random) -> list[Node]:
    """Select the current leader.

    Args:
        cluster: The running cluster.

    Returns:
        A list of one node.

    Examples:
        >>> from random import Random
        >>> pick_leader(cluster, Random(1))
        [<Node ...>]
    """
    return [cluster.leader()]


def pick_follower(cluster: Cluster, random: random.Random) -> list[Node]:
    """Select a random running node other than the leader.

    Args:
        cluster: The running cluster.
        random: The source of the choice.

    Returns:
        A list of one node.

    Examples:
        >>> from random import Random
        >>> pick_follower(cluster, Random(1))
        [<Node ...>]
    """
    leader = cluster.leader()
    return [random.choice([node for node in cluster if node.alive and node is not leader])]


def pick_all(cluster: Cluster, _: random.Random) -> list[Node]:
    """Select all running nodes.

    Args:
        cluster: The running cluster.

    Returns:
        The nodes, in the order of their ids.

    Examples:
        >>> from random import Random
        >>> [node.id for node in pick_all(cluster, Random(1))]
        [1, 2, 3]
    """
    return [node for node in cluster if node.alive]


class _ProcessFault(Fault):
    verb: str

    def __init__(self, choice: Choice = pick_leader) -> None:
        self._choice = choice
        self.nodes: list[Node] = []
        self.name = f"{self.verb} {choice.__name__.removeprefix('pick_')}"
        self.preserves_quorum = choice is not pick_all

    def end(self) -> None:
        for node in self.nodes:
            node.start()


class Kill(_ProcessFault):
    """Kills processes with ``kill -9``, and restarts them at the end.

    Args:
        choice: The function that selects the nodes, such as :func:`pick_leader` or :func:`pick_follower`.

    Examples:
        >>> from random import Random
        >>> fault = Kill(pick_follower)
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

    def evidence(self) -> str:
        fresh = all(
            node.pid not in (None, pid) for node, pid in zip(self.nodes, self._pids, strict=True)
        )
        killed = self.nodes and all(code == -signal.SIGKILL for code in self._codes)
        return f"processes {self._pids} ended by SIGKILL" if killed and fresh else ""


class Stop(_ProcessFault):
    """Stops processes with SIGTERM, as for an upgrade, and restarts them at the end.

    Args:
        choice: The function that selects the nodes, such as :func:`pick_leader` or :func:`pick_follower`.

    Examples:
        >>> from random import Random
        >>> fault = Stop(pick_follower)
        >>> fault.begin(cluster, Random(1))
        >>> sum(node.alive for node in cluster)
        2
        >>> fault.end()
    """

    verb = "stop"

    def begin(self, cluster: Cluster, random: random.Random) -> None:
        self.nodes = self._choice(cluster, random)
        self._codes = [node.stop() for node in self.nodes]

    def evidence(self) -> str:
        return f"stopped gracefully: {self._codes}" if self.nodes and not any(self._codes) else ""


class Pause(_ProcessFault):
    """Pauses processes with SIGSTOP, so that they hang with open sockets, and resumes them with SIGCONT.

    Args:
        choice: The function that selects the nodes, such as :func:`pick_leader` or :func:`pick_follower`.

    Examples:
        >>> from random import Random
        >>> fault = Pause(pick_follower)
        >>> fault.begin(cluster, Random(1))
        >>> sum(node.paused for node in cluster)
        1
        >>> fault.end()
    """

    verb = "pause"

    def begin(self, cluster: Cluster, random: random.Random) -> None:
        self.nodes = self._choice(cluster, random)
        for node in self.nodes:
            node.pause()  # returns once every thread is suspended

    def end(self) -> None:
        self._suspended = [node.alive and node.is_suspended() for node in self.nodes]
        for node in self.nodes:
            node.resume()

    def evidence(self) -> str:
        suspended = self.nodes and all(self._suspended)
        return f"nodes {[node.id for node in self.nodes]} were suspended" if suspended else ""
