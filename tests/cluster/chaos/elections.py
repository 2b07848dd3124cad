"""Measures how long it takes to replace an unresponsive leader, as when its machine hangs.

    python -m tests.cluster.chaos.elections --count 20

The leader is paused, so its connections stay open and only the election timeout can detect the failure. With
``--idle`` the database is first left unused until its timers have stopped.
"""

import statistics
import sys
import time
from collections.abc import Sequence
from typing import NamedTuple

import click

from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection

NEWEST_LEADER = (
    "CALL samyama.elections() YIELD atMillis, leader WHERE leader IS NOT NULL RETURN max(atMillis)"
)


class FailoverTimes(NamedTuple):
    """Times since the leader was paused."""

    #: Until another node had won the election.
    elected_ms: float
    #: Until a write that a follower had forwarded to the paused leader was acknowledged.
    written_ms: float


def pause_leader(cluster: Cluster, stable_s: float, *, is_idle: bool = False) -> FailoverTimes:
    """Pause the leader until a write through a follower is acknowledged.

    Elections that follow each other closely back off, so the leader first writes for ``stable_s``.
    """
    leader, follower = cluster.leader(), cluster.followers()[0]
    with BoltConnection(follower.bolt, timeout_s=30) as connection:
        stable_at = time.monotonic() + stable_s
        while time.monotonic() < stable_at:
            connection.run("CREATE ()")
            time.sleep(0.05)
        if is_idle:
            wait_until(
                "the database to be idle",
                lambda: all(node.metrics()["samyama_raft_is_idle"] for node in cluster),
            )
        start_ms = time.time() * 1000
        leader.pause()
        connection.run("CREATE ()")
        written_ms = time.time() * 1000
        elected_ms = connection.run(NEWEST_LEADER).value
    leader.resume()
    cluster.wait_converged()
    return FailoverTimes(elected_ms - start_ms, written_ms - start_ms)


def _spread(times_ms: Sequence[float]) -> str:
    return (
        f"{min(times_ms):.0f} to {max(times_ms):.0f} ms, median {statistics.median(times_ms):.0f}"
    )


@click.command()
@click.option("--nodes", default=3, show_default=True)
@click.option("--count", default=20, show_default=True)
@click.option(
    "--timeout-ms",
    default=150,
    show_default=True,
    help="Minimum election timeout; the maximum is twice that.",
)
@click.option("--idle", "is_idle", is_flag=True, help="Wait until the database is idle.")
def main(nodes: int, count: int, timeout_ms: int, is_idle: bool) -> None:
    """Exits with 1 if a write had to wait for a second."""
    raft = {
        "election_timeout_ms_min": timeout_ms,
        "election_timeout_ms_max": 2 * timeout_ms,
        "heartbeat_interval_ms": timeout_ms // 3,
    }
    stable_s = 10 * timeout_ms / 1000
    with Cluster(nodes, settings={"raft": raft}) as cluster:
        replacements = [pause_leader(cluster, stable_s, is_idle=is_idle) for _ in range(count)]
    elected_ms, written_ms = zip(*replacements, strict=True)
    click.echo(
        f"{count} paused leaders: another one leads after {_spread(elected_ms)}; "
        f"the next write after {_spread(written_ms)}"
    )
    sys.exit(max(written_ms) >= 1000)


if __name__ == "__main__":
    main()
