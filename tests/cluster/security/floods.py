"""``python -m tests.cluster.security.floods``: measures throughput during floods.

An attacker opens 5,000 connections to the peer port, sends random bytes to any port, or guesses passwords, while a
client writes. The command prints the fraction of baseline throughput that remains, for one node and for three. The
attacker gets a dedicated CPU, because a real one would not run on the nodes.
"""

import os
import statistics
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from functools import partial

import click
import msgspec
from tests.cluster.security.certificates import CertificateFiles
from tests.cluster.security.client_ports import ATTACKS
from tests.cluster.security.peer_client import Target

from samyama.testing import Cluster, Node
from samyama.testing.bolt import BoltConnection

__all__ = ["KINDS", "WRITE", "BackgroundWriter", "flood", "target_of"]

#: The floods at the peer port.
KINDS = ("connections", "noise", "handshakes")
WRITE = "CREATE (:Written)"
PASSWORD = "known to the client"


def target_of(node: Node) -> Target:
    return Target(node.peer, node.id, node.status().cluster_id)


class BackgroundWriter:
    """A client that writes all the time, and the number of its acknowledged writes."""

    def __init__(self, node: Node, auth: dict[str, str] | None = None) -> None:
        self.count = 0
        self._auth = auth
        self._stop_requested = False
        self._thread = threading.Thread(target=self._write, args=(node,), daemon=True)
        self._thread.start()

    def _write(self, node: Node) -> None:
        with BoltConnection(node.bolt, timeout_s=30, auth=self._auth) as connection:
            while not self._stop_requested:
                connection.run(WRITE)
                self.count += 1

    def stop(self) -> int:
        self._stop_requested = True
        self._thread.join()
        return self.count

    def rate_during(self, work: Callable[[], object]) -> float:
        """Return the writes per second while ``work`` runs."""
        started, before = time.monotonic(), self.count
        work()
        return (self.count - before) / (time.monotonic() - started)


def flood(cluster: Cluster, kind: str, seconds: float, cpu: int | None = None) -> int:
    """Attack all nodes, optionally pinned to one CPU.

    Returns: how many connections were closed, or how many random payloads were sent.
    """
    if kind in KINDS:
        module = "tests.cluster.security.peer_client"
        targets = [msgspec.json.encode([target_of(node) for node in cluster]).decode()]
    else:
        module = "tests.cluster.security.client_ports"
        targets = [node.http if kind == "http" else node.bolt for node in cluster]
    affinity = ["taskset", "--cpu-list", str(cpu)] if cpu is not None else []
    attack = [*affinity, sys.executable, "-m", module, kind, str(seconds), *targets]
    finished = subprocess.run(attack, capture_output=True, text=True, check=False)
    assert finished.returncode == 0, finished.stderr
    return int(finished.stdout)


@click.command()
@click.option("--seconds", default=5.0, help="How long each flood lasts.")
@click.option("--rounds", default=3, help="Floods of each kind.")
def main(seconds: float, rounds: int) -> None:
    """Print the fraction of baseline write throughput during a flood."""
    *others, last = sorted(os.sched_getaffinity(0))
    if not others:
        raise click.ClickException("this needs two CPUs, one of them for the attacker")
    os.sched_setaffinity(0, others)
    os.environ["SAMYAMA_PASSWORD"] = PASSWORD
    for size in (1, 3):
        cluster = Cluster(size, settings={"security": {"authentication": "on"}})
        files = CertificateFiles(cluster.directory)
        cluster.settings |= files.settings("off", "required")
        for node in cluster:
            cluster.write_config(node)
            node.environment["SAMYAMA_INITIAL_PASSWORD"] = PASSWORD
        with cluster:
            login = {"scheme": "basic", "principal": "neo4j", "credentials": PASSWORD}
            writer = BackgroundWriter(cluster.leader(), login)
            for kind in (*KINDS, *ATTACKS):
                shares = []
                for _ in range(rounds):
                    baseline = writer.rate_during(lambda: time.sleep(seconds / 2))
                    attacked_rate = writer.rate_during(partial(flood, cluster, kind, seconds, last))
                    baseline = (baseline + writer.rate_during(lambda: time.sleep(seconds / 2))) / 2
                    shares.append(attacked_rate / baseline)
                click.echo(
                    f"{size} nodes, {kind}: writes keep {statistics.median(shares):.0%} of their rate"
                    f" (worst {min(shares):.0%}, last {baseline:,.0f}/s without the flood)"
                )
            writer.stop()


if __name__ == "__main__":
    main()
