"""Validates, warms up and measures one query."""

import math
import statistics
import time
from dataclasses import dataclass, field
from itertools import cycle, islice
from typing import Any

from benchmarks.against_neo4j.client import encode
from benchmarks.against_neo4j.network import Sizes
from benchmarks.against_neo4j.queries import Query
from benchmarks.against_neo4j.servers import Server
from benchmarks.cpu import cpu_seconds
from samyama.testing.bolt import BoltFailure

ROUNDS = 3
COMPARISONS = 5
REQUESTS_MAX = 512
TIMEOUT_MS = 120_000
#: A read that takes longer than this is its own warm-up, and is measured in one round only.
SLOW_S = 2.0


@dataclass
class Measurements:
    """The result of one query. Times are per request, by server name."""

    name: str
    rows_compared: int = 0
    requests: int = 0
    elapsed_ms: dict[str, float] = field(default_factory=dict)
    cpu_ms: dict[str, float] = field(default_factory=dict)
    #: The share of Neo4j's CPU time that Java's compilers took. It is not counted in ``cpu_ms``.
    compiling: float = 0.0
    #: Neo4j's elapsed time divided by Samyama's.
    ratio: float | None = None
    problem: str | None = None


class Trial:
    """One query on all servers. Every server executes the same updates, so that the graphs stay equal."""

    def __init__(self, query: Query, sizes: Sizes, servers: list[Server]) -> None:
        self.query, self.sizes, self.servers = query, sizes, servers
        self.measurements = Measurements(query.name)
        self._parameters = query.parameters(sizes)
        #: Recent request latency, by server name.
        self._recent_s: dict[str, float] = {}

    def compare(self) -> None:
        """Record a problem if a server fails, or if the results differ."""
        for parameters in islice(self._parameters, COMPARISONS if "$" in self.query.text else 1):
            results = []
            for server in self.servers:
                try:
                    # EXPLAIN compiles the query, so that only execution is timed below.
                    server.connection.run(f"EXPLAIN {self.query.text}", parameters)
                    started = time.perf_counter()
                    rows = server.connection.run(
                        self.query.text, parameters, tx_timeout=TIMEOUT_MS
                    ).rows
                except BoltFailure as failure:
                    self.measurements.problem = f"{server.name} fails: {failure}"
                    return
                self._recent_s[server.name] = time.perf_counter() - started
                results.append(rows if self.query.ordered else sorted(rows, key=repr))
            self.measurements.rows_compared += len(results[0])
            if not values_equal(results[0], results[-1]):
                output = " vs ".join(f"{result!r:.300}" for result in results)
                self.measurements.problem = f"the results differ for {parameters}: {output}"
                return
            if self.measurements.rows_compared and max(self._recent_s.values()) > 0.2:
                return

    def warm_up(self, seconds: float) -> None:
        """Repeat the query. Samyama has no JIT, so a tenth of the time is enough for its reads."""
        if self.query.writes:
            deadline = time.monotonic() + seconds
            while time.monotonic() < deadline:
                requests = self._requests(8)
                for server in self.servers:
                    self._recent_s[server.name] = statistics.mean(
                        map(server.connection.seconds, requests)
                    )
            return
        requests = self._requests(REQUESTS_MAX)
        for server in self.servers:
            if self._recent_s[server.name] > SLOW_S:
                continue
            deadline = time.monotonic() + (seconds if server.name == "neo4j" else seconds / 10)
            times = []
            for request in cycle(requests):
                times.append(server.connection.seconds(request))
                if time.monotonic() > deadline:
                    break
            self._recent_s[server.name] = statistics.mean(times[len(times) // 2 :])

    def measure(self, seconds: float, count: int | None) -> None:
        """Alternate the same requests between the servers. The result is the mean of the per-request medians.

        A round has ``count`` requests, or as many as let the slower server finish all rounds in ``seconds``.
        """
        slowest_s = max(self._recent_s.values())
        count = count or max(1, min(REQUESTS_MAX, int(seconds / ROUNDS / slowest_s)))
        rounds = 1 if slowest_s > SLOW_S else ROUNDS
        elapsed: dict[str, list[list[float]]] = {server.name: [] for server in self.servers}
        cpu_times: dict[str, list[float]] = {server.name: [] for server in self.servers}
        for number in range(rounds):
            requests = self._requests(count)
            for server in self.servers[:: -1 if number % 2 else 1]:
                compiled, before = _compilers_s(server), _cpu_s(server.pid)
                elapsed[server.name].append(list(map(server.connection.seconds, requests)))
                compiled, used = _compilers_s(server) - compiled, _cpu_s(server.pid) - before
                cpu_times[server.name].append(max(0, used - compiled) / count)
                self.measurements.compiling += compiled and compiled / max(used, compiled) / rounds
        measurements = self.measurements
        measurements.requests = count * rounds
        for name, times in elapsed.items():
            medians = map(statistics.median, zip(*times, strict=True))
            measurements.elapsed_ms[name] = 1000 * statistics.mean(medians)
            measurements.cpu_ms[name] = 1000 * statistics.median(cpu_times[name])
        if "neo4j" in elapsed:
            measurements.ratio = (
                measurements.elapsed_ms["neo4j"] / measurements.elapsed_ms["samyama"]
            )

    def _requests(self, count: int) -> list[bytes]:
        """Return the same requests each time for a read, and new ones for an update."""
        source = self._parameters if self.query.writes else self.query.parameters(self.sizes)
        return [encode(self.query.text, parameters) for parameters in islice(source, count)]


def query_cpu_s(server: Server) -> float:
    """Return a server's CPU time, excluding JIT compilation."""
    return _cpu_s(server.pid) - _compilers_s(server)


def _compilers_s(server: Server) -> float:
    if server.name != "neo4j":
        return 0.0
    return sum(seconds for name, seconds in cpu_seconds(server.pid).items() if "Compiler" in name)


def _cpu_s(pid: int) -> float:
    """Return the CPU time of a process, including threads that have ended."""
    # This is the clock that clock_getcpuclockid returns on Linux. Python does not offer that function.
    return time.clock_gettime(~pid << 3 | 2)


def values_equal(left: Any, right: Any) -> bool:
    """Compare two results. Floats may differ in their last digits, because sums depend on row order."""
    if type(left) is not type(right):
        return False
    if isinstance(left, list):
        return len(left) == len(right) and all(map(values_equal, left, right, strict=True))
    return math.isclose(left, right) if isinstance(left, float) else bool(left == right)
