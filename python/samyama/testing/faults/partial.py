"""Faults that leave a process running: a wrong clock, stuck threads, and a log that nobody reads."""

import ctypes
import random
import signal
import struct
from contextlib import suppress
from pathlib import Path
from typing import Literal

from samyama.testing.cluster import Cluster
from samyama.testing.faults.fault import Fault
from samyama.testing.faults.preload import preload
from samyama.testing.faults.processes import Choice, pick_leader
from samyama.testing.node import Node

__all__ = ["BlockedLog", "ClockJump", "StuckThreads", "instrument"]

_VARIABLE = "PARTIAL_FAULTS_CONTROL"
#: The layout of ``struct control`` in ``partial.c``.
_KNOB, _KNOBS = struct.Struct("qq"), ("clock_offset_s", "threads_blocked", "stderr_blocked")


def instrument(cluster: Cluster) -> Cluster:
    """Prepare the nodes for :class:`ClockJump`, :class:`StuckThreads` and :class:`BlockedLog`. Needs a C compiler.

    These faults call it themselves, which restarts each node once. Call it before the cluster starts to avoid that.

    Args:
        cluster: The cluster.

    Returns:
        The same cluster.

    Examples:
        >>> instrument(cluster) is cluster
        True
    """
    for node in cluster.all_nodes:
        if _VARIABLE not in node.environment:
            (control := node.directory / "partial.control").write_bytes(
                bytes(_KNOB.size * len(_KNOBS))
            )
            node.environment[_VARIABLE] = str(control)
            preload(node, "partial")
            if node.alive and node in cluster.nodes:
                node.restart(120)
    return cluster


class _PartialFault(Fault):
    def __init__(self, name: str, choice: Choice, knob: str, value: int = 1) -> None:
        self.name = f"{name} {choice.__name__.removeprefix('pick_')}"
        self._choice, self._offset, self._value = choice, _KNOB.size * _KNOBS.index(knob), value
        self.nodes: list[Node] = []
        self._final_hits: list[int] = []

    def _set(self, value: int) -> None:
        for node in self.nodes:
            with Path(node.environment[_VARIABLE]).open("r+b") as file:
                file.seek(self._offset)
                file.write(_KNOB.pack(value, 0))

    def _read_hits(self) -> list[int]:
        """Return how many calls the current value has affected on each node."""
        controls = (Path(node.environment[_VARIABLE]).read_bytes() for node in self.nodes)
        return [_KNOB.unpack_from(control, self._offset)[1] for control in controls]

    def begin(self, cluster: Cluster, random: random.Random) -> None:
        self.nodes, self._final_hits = self._choice(instrument(cluster), random), []
        self._set(self._value)

    def end(self) -> None:
        self._final_hits = self._read_hits()
        self._set(0)

    def evidence(self) -> str:
        hits = self._final_hits or self._read_hits()
        return f"calls affected: {hits}" if any(hits) else ""


class ClockJump(_PartialFault):
    """Steps the wall clock of nodes, and steps it back at the end.

    Args:
        offset_s: How far the clock is ahead, in seconds. It is behind if this is negative.
        choice: The function that selects the nodes, such as :func:`pick_leader` or :func:`pick_follower`.

    Examples:
        >>> from random import Random
        >>> fault = ClockJump(8 * 3_600)
        >>> fault.begin(cluster, Random(1))
        >>> fault.end()
    """

    def __init__(self, offset_s: int, choice: Choice = pick_leader) -> None:
        super().__init__(f"shift by {offset_s} s the clock of", choice, "clock_offset_s", offset_s)


class BlockedLog(_PartialFault):
    """Blocks writes to standard error, as a log reader does that has stopped. It has an effect once a node logs.

    Args:
        choice: The function that selects the nodes, such as :func:`pick_leader` or :func:`pick_follower`.

    Examples:
        >>> from random import Random
        >>> fault = BlockedLog()
        >>> fault.begin(cluster, Random(1))
        >>> fault.end()
    """

    def __init__(self, choice: Choice = pick_leader) -> None:
        super().__init__("block the log of", choice, "stderr_blocked")


class StuckThreads(_PartialFault):
    """Blocks some threads wherever they are, while the others keep running.

    Args:
        threads: Those that ``serve`` clients, run the ``planner``, write the Raft ``log``, or run ``raft``.
        choice: The function that selects the nodes, such as :func:`pick_leader` or :func:`pick_follower`.

    Examples:
        >>> from random import Random
        >>> fault = StuckThreads("serve", pick_follower)
        >>> fault.begin(cluster, Random(1))
        >>> fault.end()
    """

    def __init__(
        self,
        threads: Literal["serve", "planner", "log", "raft"] = "serve",
        choice: Choice = pick_leader,
    ) -> None:
        super().__init__(f"block the {threads} threads of", choice, "threads_blocked")
        self._thread_name = f"samyama-{threads}\n"

    def begin(self, cluster: Cluster, random: random.Random) -> None:
        super().begin(cluster, random)
        for node in self.nodes:
            for task in Path(f"/proc/{node.pid}/task").iterdir():
                # A thread may have ended.
                with suppress(FileNotFoundError, ProcessLookupError):
                    if (task / "comm").read_text() == self._thread_name:
                        ctypes.CDLL(None).tgkill(node.pid, int(task.name), signal.SIGUSR2)
