"""Measures failover during and right after a job."""

import subprocess
import time
from concurrent.futures import ThreadPoolExecutor, wait

import neo4j
from neo4j.exceptions import DriverError, Neo4jError
from tests.cluster.retries import run_with_retries

from benchmarks.live_traffic.jobs import Job
from samyama.testing import Cluster, Node
from samyama.testing.bolt import BoltConnection

__all__ = ["failovers_s"]

_FIRST_FAILURE_AT_S = 0.5
#: A member that was paused twice within 10 s considers its host overloaded, and backs off.
_SETTLE_S = 11


def failovers_s(job: Job, driver: neo4j.Driver, cluster: Cluster) -> tuple[float, float]:
    """Return the time until the next acknowledged write for both failovers. The job is repeated if it fails."""
    cluster.wait_converged(600)
    time.sleep(_SETTLE_S)
    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(job.run, driver, cluster)
        wait([running], _FIRST_FAILURE_AT_S)
        during_s = _fail_over(cluster, cluster.leader())
        try:
            running.result()
        except DriverError, Neo4jError, subprocess.CalledProcessError:
            job.run(driver, cluster)
    return during_s, _fail_over(cluster, cluster.leader())


def _fail_over(cluster: Cluster, leader: Node) -> float:
    """The leader is paused, which takes longer to detect than a crash, and needs no restart."""
    survivor = next(node for node in cluster if node is not leader)
    with BoltConnection(survivor.bolt, timeout_s=600) as connection:
        leader.pause()
        started = time.monotonic()
        try:
            run_with_retries(connection, "CREATE (:Probe)", {})
            return time.monotonic() - started
        finally:
            leader.resume()
