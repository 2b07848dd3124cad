"""Checks that a node is quiescent: idle, holding no client resources, and with no panic or crash so far.

Many bugs leave results correct and show only here, such as a spinning thread or a memory leak. No check depends on
machine speed: a slow node just takes longer to become idle.
"""

import time
from contextlib import suppress
from pathlib import Path

from samyama._client.admin import Admin
from samyama._client.login import Login
from samyama.errors import Unreachable
from samyama.testing.node import Node

__all__ = ["wait_until_idle"]

#: These gauges are 0 on a node without clients. Locks need no gauge: each belongs to an open transaction.
GAUGES = (
    "samyama_transactions_open",
    "samyama_statements_running",
    "samyama_results_waiting",
    "samyama_results_unsent_bytes",
    "samyama_memory_reserved_bytes",
    "samyama_pool_threads_busy",
    "samyama_planner_queue_length",
)
#: Thread state samples to take before reading the gauges again.
SAMPLE_COUNT = 50
POLL_INTERVAL_S = 0.003


def wait_until_idle(
    node: Node, timeout_s: float = 60.0, *, allow_panics: bool = False
) -> list[str]:
    """Wait until the node is idle. For a paused or stopped node, only :meth:`Node.panics` is checked.

    Args:
        node: The node, whose clients have disconnected.
        timeout_s: The timeout, in seconds.
        allow_panics: True accepts panics and crashes.

    Returns:
        An empty list, or one message per problem that remained after ``timeout_s``.

    Examples:
        >>> wait_until_idle(cluster.node(1))
        []
    """
    deadline = time.monotonic() + timeout_s
    while True:
        is_running = node.alive and not node.paused
        found = (_busy_threads(node) or _held_resources(node)) if is_running else []
        panics = [] if allow_panics else node.panics()
        if panics or not found or time.monotonic() > deadline:
            return [f"node {node.id}: {problem}" for problem in panics or found]
        time.sleep(0.02)


def _held_resources(node: Node) -> list[str]:
    # The certificate is not verified, because a test may have installed an untrusted one.
    admin = Admin("https+ssc://" * node.requires_tls + node.http, Login())
    try:
        status, page = admin.get("/metrics", timeout_s=10)
    except Unreachable as error:
        return [f"no response: {error}"]
    if status != 200:
        return [f"no response: /metrics returned status {status}"]
    lines = page.splitlines()
    values = dict(line.split() for line in lines if line.partition(" ")[0] in GAUGES)
    return [f"{name} is {value}" for name, value in values.items() if float(value)]


def _busy_threads(node: Node) -> list[str]:
    """Return an empty list as soon as all threads are asleep in two consecutive samples.

    A thread that spins is runnable in every sample, however little CPU time it gets. A single sample could miss a
    task that moves from one thread to another.
    """
    before: set[str] | None = None
    seen: set[str] = set()
    for _ in range(SAMPLE_COUNT):
        now = _runnable_threads(node)
        if not now and before == set():
            return []
        before = now
        seen |= now
        time.sleep(POLL_INTERVAL_S)
    return [f"a thread is busy: {', '.join(sorted(seen))}"]


def _runnable_threads(node: Node) -> set[str]:
    """Return the names of the threads that run or wait for a processor. Without ``/proc`` there are none."""
    names = set()
    with suppress(OSError):
        for task in Path(f"/proc/{node.pid}/task").iterdir():
            with suppress(OSError):
                name, _, rest = (task / "stat").read_text().partition("(")[2].rpartition(") ")
                if rest.startswith("R"):
                    names.add(name)
    return names
