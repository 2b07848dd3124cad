"""Attacks three small nodes, and checks that none exits, exceeds its memory limit or stops responding."""

import itertools
import os
import random
import re
import threading
import time
from collections import Counter, deque
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import patch

from tests.cluster.resource_attacks.clients import FORMATS, send_all
from tests.cluster.resource_attacks.floods import ANONYMOUS_FLOODS, FLOODS
from tests.cluster.resource_attacks.statements import FIXTURE, Attack, Routine, generate
from tests.cluster.security.certificates import CertificateFiles
from tests.cluster.security.tenants import PASSWORD, administer, create_user, secure_cluster

from samyama.testing import Cluster, Node
from samyama.testing.bolt import BoltFailure, ConnectionLost

__all__ = [
    "LIMIT_BYTES",
    "PEAK_BYTES_MAX",
    "AttackRun",
    "becomes_idle",
    "take_peak_bytes",
    "target_cluster",
]

LIMIT_BYTES = 512_000_000
PEAK_BYTES_MAX = LIMIT_BYTES * 11 // 10
#: An attacker disconnects after this time without a response. The nodes have no query timeout, which is the default.
CLIENT_TIMEOUT_S = 5.0
#: Data written by attacks is deleted this often, so that the graph is sometimes full and sometimes not.
CLEANUP_INTERVAL_S = 60.0
IDLE_TIMEOUT_S = 120
_PF_FORKNOEXEC = 0x40
#: The second one runs a Python procedure.
PROBES = ("SHOW TRANSACTIONS YIELD transactionId", "SHOW INDEXES YIELD name")


@contextmanager
def target_cluster(directory: Path | None, size: int = 3) -> Iterator[Cluster]:
    """Start the nodes. ``writer`` is a publisher, ``restricted`` one with a denial, and ``nobody`` has no role."""
    with (
        patch.dict(os.environ, SAMYAMA_PASSWORD=PASSWORD),
        TemporaryDirectory() as certificates,
        secure_cluster(
            size,
            directory,
            limits={"memory_bytes_max": LIMIT_BYTES},
            tls=CertificateFiles(Path(certificates)).settings("off", "required")["tls"],
        ) as cluster,
    ):
        node = cluster.leader()
        administer(node, *FIXTURE)
        create_user(node, "writer", "publisher")
        administer(
            node,
            "CREATE (:Fixture:Secret)",
            "CREATE ROLE denied",
            "DENY TRAVERSE ON GRAPH * NODES Secret TO denied",
        )
        create_user(node, "restricted", "publisher", "denied")
        create_user(node, "nobody")
        yield cluster


def _memory_bytes(pid: int | None) -> dict[str, int]:
    status = Path(f"/proc/{pid}/status").read_text()
    return {name: 1024 * int(kib) for name, kib in re.findall(r"(\w+):\s+(\d+) kB", status)}


def _worker_bytes(pid: int) -> int:
    """Between vfork and exec, a child shares the address space of the node and reports all of it."""
    flags = int(Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[6])
    return 0 if flags & _PF_FORKNOEXEC else _memory_bytes(pid)["RssAnon"]


def take_peak_bytes(node: Node) -> int:
    """Return the node's high-water mark since the last call, or its current memory with its workers if that is more.

    Like the limit, both exclude mapped files.
    """
    node_bytes, workers_bytes = _memory_bytes(node.pid), 0
    Path(f"/proc/{node.pid}/clear_refs").write_text("5")
    for thread in Path(f"/proc/{node.pid}/task").iterdir():
        with suppress(OSError, KeyError):
            pids = (thread / "children").read_text().split()
            workers_bytes += sum(_worker_bytes(int(pid)) for pid in pids)
    return max(node_bytes["VmHWM"] - node_bytes["RssFile"], node_bytes["RssAnon"] + workers_bytes)


def becomes_idle(node: Node) -> bool:
    """Return whether all threads of a node sleep in several samples in a row, within ``IDLE_TIMEOUT_S``."""
    deadline, idle_samples = time.monotonic() + IDLE_TIMEOUT_S, 0
    while idle_samples < 5 and time.monotonic() < deadline:
        time.sleep(0.02)
        with suppress(OSError):
            stats = [path.read_text() for path in Path(f"/proc/{node.pid}/task").glob("*/stat")]
            idle_samples = 0 if any(") R " in stat for stat in stats) else idle_samples + 1
    return idle_samples == 5


def _routines(node: Node) -> list[Routine]:
    listing = (
        "SHOW {} YIELD * WHERE size(argumentDescription) > 0"
        " RETURN name, [a IN argumentDescription | a.type], {} ORDER BY name"
    )
    queries = (
        listing.format("FUNCTIONS", "true, []"),
        listing.format("PROCEDURES", "false, [column IN returnDescription | column.name]"),
    )
    return [Routine(*row) for query in queries for row in administer(node, query).rows]


class AttackRun:
    """Each seed determines one attack, with its user, node and output format."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._routines = _routines(cluster.leader())
        self._stop_requested = threading.Event()
        self._lock = threading.Lock()
        self._running: set[int] = set()
        self._finished: deque[int] = deque(maxlen=8)
        self.findings: list[str] = []
        self.outcomes: Counter[str] = Counter()
        self.peak_bytes = 0
        self.probe_times_s: list[float] = []

    def draw(self, seed: int) -> tuple[Node, str, Attack, str]:
        rng = random.Random(seed)
        user = rng.choices(("writer", "restricted", "nobody"), (6, 3, 1))[0]
        node, attack = rng.choice(self._cluster.nodes), generate(rng, self._routines)
        output_format = rng.choice(FORMATS)
        if rng.random() < 0.03:
            return (
                node,
                user,
                replace(attack, connections=rng.randint(2, 16)),
                rng.choice([*FLOODS]),
            )
        if rng.random() < 0.01:
            attack = replace(attack, connections=rng.randint(16, 200))
            output_format = rng.choice([*ANONYMOUS_FLOODS])
        return node, user, attack, output_format

    def run(self, seeds: Iterable[int], clients: int) -> None:
        remaining = iter(seeds)
        with ThreadPoolExecutor(clients + 3) as threads:
            watchers = [threads.submit(task) for task in (self._watch, self._probe, self._clean)]
            try:
                list(threads.map(self._attack, [remaining] * clients))
                self._check_idle()
            finally:
                self._stop_requested.set()
            for watcher in watchers:
                watcher.result()
        self.findings += self._cluster.panics()

    def summary(self) -> str:
        return (
            f"{self.outcomes.total()} attacks, {len(self.findings)} findings,"
            f" peak {self.peak_bytes / LIMIT_BYTES:.0%} of the limit, {len(self.probe_times_s)} administrator"
            f" statements, slowest {max(self.probe_times_s, default=0):.1f} s"
        )

    def _report(self, finding: str) -> None:
        with self._lock:
            self.findings.append(
                f"{finding}; running {sorted(self._running)}, finished {[*self._finished]}"
            )
            print(self.findings[-1])

    def _attack(self, seeds: Iterator[int]) -> None:
        while not self._stop_requested.is_set():
            with self._lock:
                if (seed := next(seeds, None)) is None:
                    return
                self._running.add(seed)
            outcomes = send_all(*self.draw(seed), CLIENT_TIMEOUT_S)
            with self._lock:
                self._running.remove(seed)
                self._finished.append(seed)
                self.outcomes[outcomes[0]] += 1

    def _check_idle(self) -> None:
        """Report statements that keep running after their clients have disconnected."""
        for node in self._cluster:
            if node.alive and not becomes_idle(node):
                self._report(
                    f"node {node.id} is still busy {IDLE_TIMEOUT_S} s after the last attack"
                )

    def _watch(self) -> None:
        was_over_limit: dict[int, bool] = {}
        is_last = False
        while not is_last:
            is_last = self._stop_requested.wait(0.2)
            for node in self._cluster:
                try:
                    peak_bytes = take_peak_bytes(node)
                except OSError, KeyError:
                    self._report(f"node {node.id} exited:\n{node.log_tail(10)}")
                    return self._stop_requested.set()
                self.peak_bytes = max(self.peak_bytes, peak_bytes)
                if peak_bytes > PEAK_BYTES_MAX and not was_over_limit.get(node.id):
                    self._report(f"node {node.id} used {peak_bytes / LIMIT_BYTES:.0%} of its limit")
                was_over_limit[node.id] = peak_bytes > PEAK_BYTES_MAX

    def _probe(self) -> None:
        """Log in as the administrator, and run a statement that is not in the plan cache."""
        for number, node in enumerate(itertools.cycle(self._cluster)):
            started = time.monotonic()
            try:
                administer(node, f"{PROBES[number % len(PROBES)]} AS column{number}")
            except (BoltFailure, ConnectionLost) as error:
                self._report(f"node {node.id} did not serve the administrator: {error}")
            self.probe_times_s.append(time.monotonic() - started)
            if self._stop_requested.wait(0.5):
                return

    def _clean(self) -> None:
        delete = "MATCH (n) WHERE NOT n:Fixture WITH n LIMIT 5000 DETACH DELETE n RETURN count(*)"
        while not self._stop_requested.wait(CLEANUP_INTERVAL_S):
            print(self.summary())
            with suppress(BoltFailure, ConnectionLost):
                while administer(self._cluster.nodes[0], delete).value:
                    pass
