"""Sends managed transactions with the official driver. In an open loop, latency counts from the scheduled time."""

import itertools
import math
import random
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

import neo4j
from neo4j.exceptions import DriverError, Neo4jError

from benchmarks.live_traffic.patterns import Pattern

__all__ = ["LiveLoad", "Samples", "execute", "reset"]


@dataclass
class Samples:
    duration_s: float = 0.0
    #: The scheduled time and the latency of each transaction.
    times_s: list[tuple[float, float]] = field(default_factory=list)
    retries: int = 0
    failures: list[str] = field(default_factory=list)

    def throughput_per_s(self) -> float:
        """Excludes the transactions that finished after the last arrival."""
        finished = sum(
            timestamp + latency <= self.duration_s for timestamp, latency in self.times_s
        )
        return max(0, finished - len(self.failures)) / self.duration_s

    def latency_ms(self, quantile: float) -> float:
        ordered = sorted(latency for _, latency in self.times_s) or [math.nan]
        return 1_000 * ordered[math.ceil(quantile * len(ordered)) - 1]


def execute(driver: neo4j.Driver, *statements: str) -> None:
    with driver.session(database="neo4j") as session:
        for statement in statements:
            session.run(statement).consume()


def reset(driver: neo4j.Driver) -> None:
    for (name,) in driver.execute_query("SHOW CONSTRAINTS YIELD name").records:
        execute(driver, f"DROP CONSTRAINT `{name}`")
    for name, _ in driver.execute_query(
        "SHOW INDEXES YIELD name, type WHERE type <> 'LOOKUP'"
    ).records:
        execute(driver, f"DROP INDEX `{name}`")
    execute(driver, "MATCH (n) CALL (n) { DETACH DELETE n } IN TRANSACTIONS OF 20000 ROWS")


class LiveLoad:
    """Sets up a pattern, and runs it in any number of phases. Each worker has a driver, like an application process."""

    def __init__(
        self, drivers: list[neo4j.Driver], pattern: Pattern, isolation: str = "serializable"
    ) -> None:
        self._drivers, self._pattern, self._isolation = drivers, pattern, isolation
        self._numbers, self._lock = itertools.count(), threading.Lock()
        self.phases: list[Samples] = []
        execute(drivers[0], *pattern.setup, "CALL db.awaitIndexes(3600)")

    def run_during(
        self, action: Callable[[], object], workers: int, rate_per_s: float | None = None
    ) -> Samples:
        """Run until ``action`` returns. Arrivals are a Poisson process; without a rate, the loop is closed."""
        samples, started, stop = Samples(math.inf), time.monotonic(), threading.Event()
        rng = random.Random(0)
        arrivals_s = itertools.accumulate(
            rng.expovariate(rate_per_s or 1) for _ in itertools.count()
        )

        def work(worker: int) -> None:
            with self._drivers[worker].session(database="neo4j") as session:
                while True:
                    with self._lock:
                        scheduled_s = next(arrivals_s) if rate_per_s else time.monotonic() - started
                    stop.wait(started + scheduled_s - time.monotonic())
                    if scheduled_s > samples.duration_s:
                        return
                    self._send(session, worker, samples)
                    samples.times_s.append((scheduled_s, time.monotonic() - started - scheduled_s))

        with ThreadPoolExecutor(workers) as threads:
            running = threads.map(work, range(workers))
            try:
                action()
            finally:
                samples.duration_s = time.monotonic() - started
                stop.set()
            list(running)
        self.phases.append(samples)
        return samples

    def _send(self, session: neo4j.Session, worker: int, samples: Samples) -> None:
        number, attempts = next(self._numbers), itertools.count()

        @neo4j.unit_of_work(metadata={"samyama.isolation": self._isolation})
        def attempt(transaction: neo4j.ManagedTransaction) -> None:
            with self._lock:
                samples.retries += next(attempts) > 0
            self._pattern.run(transaction, worker, number)

        try:
            session.execute_write(attempt)
        except (DriverError, Neo4jError) as error:
            samples.failures.append(str(error))

    def is_serializable(self) -> bool:
        commits = sum(len(phase.times_s) - len(phase.failures) for phase in self.phases)
        return bool(self._drivers[0].execute_query(self._pattern.applied).records[0][0] == commits)
