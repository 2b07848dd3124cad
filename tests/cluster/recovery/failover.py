"""Measures how long writes stop for each kind of half-failed leader: ``make long NAME=stalled-leader``."""

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial

import neo4j
from tests.cluster.recovery.helpers import TIMEOUT_S, injected, wait_healthy

from samyama._client.admin import Admin
from samyama._client.retry import RetryPolicy
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.faults import BlockedLog, Pause, StuckThreads, instrument
from samyama.testing.faults.disk import FailingDisk
from samyama.testing.outcomes import COMMIT_FAILED


def faulty_cluster(size: int, **raft: int) -> Cluster:
    cluster = instrument(Cluster(size, settings={"raft": raft, "log": {"slow_query_ms": 1}}))
    for node in cluster:
        node.environment["SAMYAMA_FAILPOINTS"] = ""
    return cluster


@contextmanager
def _blocked_at(failpoint: str, cluster: Cluster) -> Iterator[Node]:
    Admin((leader := cluster.leader()).http)._post(f"/failpoints/{failpoint}:3600000", TIMEOUT_S)
    yield leader
    leader.kill()
    leader.start()


@contextmanager
def _hung_file_system(cluster: Cluster) -> Iterator[Node]:
    """The log is preallocated and uses ``fdatasync``, so it keeps working."""
    disk = FailingDisk(node := cluster.followers()[0])
    node.restart(TIMEOUT_S)
    wait_healthy(cluster)
    RetryPolicy(TIMEOUT_S).call(
        lambda: Admin(cluster.leader().http).transfer_leadership(node.id, TIMEOUT_S)
    )
    disk.delay("fsync", 3_600_000)
    yield node
    disk.remove()


@contextmanager
def _blocked_log(cluster: Cluster) -> Iterator[Node]:
    with injected(cluster, fault := BlockedLog()) as node:
        yield node
        # A background thread writes the log, possibly after the client has its response.
        wait_until("a blocked write to the log", fault.evidence, TIMEOUT_S)


STALLS: dict[str, Callable[[Cluster], AbstractContextManager[Node]]] = {
    "serving threads": lambda cluster: injected(cluster, StuckThreads("serve")),
    "planner": lambda cluster: injected(cluster, StuckThreads("planner")),
    "log disk": lambda cluster: injected(cluster, StuckThreads("log")),
    "file system": _hung_file_system,
    "consensus thread": lambda cluster: injected(cluster, StuckThreads("raft")),
    "apply": partial(_blocked_at, "apply"),
    "writer": partial(_blocked_at, "writer"),
}


def time_write(cluster: Cluster, faulty: Node) -> float:
    """Return the seconds until a write through another node is acknowledged."""
    started, other = time.monotonic(), next(node for node in cluster if node is not faulty)
    # The statement is not in the plan cache, and slow enough to be logged.
    statement = f"CALL apoc.util.sleep(2) CREATE (n{time.time_ns()})"
    # A leader that stalls during the commit leaves the outcome unknown, so the retry needs a key.
    write = neo4j.Query(statement, {"samyama.idempotency_key": statement})

    def attempt() -> bool:
        try:
            with driver.session() as session:
                session.run(write).consume()
        except neo4j.exceptions.Neo4jError as error:
            if not error.is_retryable() and error.code != COMMIT_FAILED:
                raise
            return False
        return True

    with neo4j.GraphDatabase.driver(other.bolt_uri) as driver:
        wait_until("the write", attempt, TIMEOUT_S)
    return time.monotonic() - started


def main(rounds: int) -> None:
    kinds = STALLS | {
        "log reader": _blocked_log,
        "whole process": lambda cluster: injected(cluster, Pause()),
    }
    with faulty_cluster(3) as cluster:
        for name, fault in kinds.items():
            times_s = []
            for _ in range(rounds):
                wait_healthy(cluster)
                with fault(cluster) as node:
                    times_s.append(time_write(cluster, node))
            print(f"{name:18}", *(f"{time_s:6.2f} s" for time_s in sorted(times_s)))


if __name__ == "__main__":
    main(int(sys.argv[1]))
