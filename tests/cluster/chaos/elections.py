"""Measures how long it takes to replace a leader that falls silent, as when its machine hangs.

    python -m tests.cluster.chaos.elections --count 20

The leader is paused, so its connections stay open and only the election timeout can tell that it is gone.
"""

from __future__ import annotations

import statistics
import sys
import time

import click

from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection


def silence_ms(cluster: Cluster) -> float:
    """Pause the leader, and return the time until a write through a follower is acknowledged."""
    leader, follower = cluster.leader(), cluster.followers()[0]
    with BoltConnection(follower.bolt, timeout_s=30) as connection:
        connection.run("CREATE ()")
        began_s = time.monotonic()
        leader.pause()
        connection.run("CREATE ()")
        took_s = time.monotonic() - began_s
    leader.resume()
    cluster.wait_equal()
    return took_s * 1000


@click.command()
@click.option("--nodes", default=3, show_default=True)
@click.option("--count", default=20, show_default=True)
@click.option(
    "--timeout-ms", default=150, show_default=True, help="The shortest; the longest is twice that."
)
def main(nodes: int, count: int, timeout_ms: int) -> None:
    """Ends with 1 if a write had to wait for a second."""
    raft = {
        "election_timeout_ms_min": timeout_ms,
        "election_timeout_ms_max": 2 * timeout_ms,
        "heartbeat_interval_ms": timeout_ms // 3,
    }
    with Cluster(nodes, settings={"raft": raft}) as cluster:
        times_ms = [silence_ms(cluster) for _ in range(count)]
    click.echo(
        f"{count} silent leaders: the next write after {min(times_ms):.0f} to {max(times_ms):.0f} ms, "
        f"median {statistics.median(times_ms):.0f}"
    )
    sys.exit(max(times_ms) >= 1000)


if __name__ == "__main__":
    main()
