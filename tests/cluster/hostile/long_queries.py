"""Measures how queries that are slow to compile delay short, uncached ones.

    python -m tests.cluster.hostile.long_queries

One client repeatedly sends three huge queries, while 64 others each send a new short query every 250 ms. Their
latency is printed with and without the huge queries. The clients share a process, so both results include its
scheduling delay.
"""

import threading
import time
from collections.abc import Iterator
from itertools import count
from multiprocessing import get_context
from multiprocessing.queues import Queue

import click
from rich.console import Console

from samyama.testing import Cluster, Node
from samyama.testing.bolt import BoltConnection, BoltFailure

__all__ = ["huge_queries", "short_query"]


def huge_queries(number: int) -> list[str]:
    """Return a long chain, a long OR and a long script. Each ``number`` gives distinct plan cache keys."""
    chain = "--".join(f"(a{i}_{number}:Z)" for i in range(100))
    terms = " OR ".join(f"n.x{number} = {i}" for i in range(40_000))
    script = " ".join(f"CREATE (a{i}_{number}:Y)" for i in range(1_500))
    return [f"MATCH {chain} RETURN 1", f"MATCH (n:Z) WHERE {terms} RETURN n", script]


def short_query(client: int, number: int) -> str:
    """Return a typical query that is not cached."""
    name = f"n{client}_{number}"
    return f"MATCH ({name}:Z)-[:R]->(m) WHERE m.x > 3 RETURN {name}.name AS name, count(m) AS c ORDER BY c"


def _count_until(deadline: float) -> Iterator[int]:
    for number in count():
        if time.monotonic() >= deadline:
            return
        yield number


def _send_short(node: Node, client: int, deadline: float, latencies_ms: list[float]) -> None:
    with BoltConnection(node.bolt) as connection:
        for number in _count_until(deadline):
            begin = time.monotonic()
            connection.run(short_query(client, number))
            latencies_ms.append((time.monotonic() - begin) * 1e3)
            time.sleep(0.25)


def _send_huge(address: str, seconds: float, outcomes: Queue[str | None]) -> None:
    """Runs in a separate process, so that building these queries does not delay the short ones."""
    deadline = time.monotonic() + seconds
    with BoltConnection(address) as connection:
        for number in _count_until(deadline):
            for text in huge_queries(number):
                begin = time.monotonic()
                try:
                    connection.run(text)
                    outcome = "completed"
                except BoltFailure as error:
                    outcome = str(error)[:80]
                    connection.reset()
                outcomes.put(f"{outcome} after {time.monotonic() - begin:.1f} s")
    outcomes.put(None)


def measure(
    node: Node, seconds: float, clients: int, *, under_load: bool
) -> tuple[list[float], list[str]]:
    """Return the sorted latencies of the short queries in milliseconds, and the outcomes of the huge ones."""
    first = time.monotonic_ns() % 10**12
    deadline = time.monotonic() + seconds
    latencies_ms: list[float] = []
    outcomes: Queue[str | None] = get_context("spawn").Queue()
    threads = [
        threading.Thread(target=_send_short, args=(node, first + client, deadline, latencies_ms))
        for client in range(clients)
    ]
    if under_load:
        sender = get_context("spawn").Process(
            target=_send_huge, args=(node.bolt, seconds, outcomes)
        )
        sender.start()
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    return sorted(latencies_ms), list(iter(outcomes.get, None)) if under_load else []


@click.command()
@click.option("--seconds", default=20.0, show_default=True)
@click.option("--clients", default=64, show_default=True)
def main(seconds: float, clients: int) -> None:
    """Print the latency of short queries with and without concurrent slow compilations."""
    console = Console()
    with Cluster(1) as cluster:
        (node,) = cluster
        for under_load in (False, True):
            latencies_ms, outcomes = measure(node, seconds, clients, under_load=under_load)
            p50, p99 = (latencies_ms[int(part * len(latencies_ms))] for part in (0.5, 0.99))
            console.print(
                f"{'with' if under_load else 'without'} huge queries: {len(latencies_ms)} short queries, "
                f"p50 {p50:.1f} ms, p99 {p99:.1f} ms, worst {latencies_ms[-1]:.0f} ms",
                highlight=False,
            )
            for outcome in outcomes:
                console.print(f"  huge query: {outcome}", highlight=False)


if __name__ == "__main__":
    main()
