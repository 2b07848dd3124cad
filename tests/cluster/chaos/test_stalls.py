"""A host that stalls all its nodes repeatedly, as an overloaded one does, causes no election."""

import time

import pytest

from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection

pytestmark = pytest.mark.cluster


def terms(cluster: Cluster) -> dict[str, int]:
    """Return the highest term of each database."""
    highest = {}
    for status in cluster.statuses("system").values():
        for replica in (status.system, *status.databases):
            highest[replica.name] = max(replica.term, highest.get(replica.name, 0))
    return highest


def test_a_host_stall_does_not_count_toward_the_election_timeout() -> None:
    with Cluster(3) as cluster:
        with BoltConnection(cluster.leader().bolt) as connection:
            for number in range(3):
                connection.run(f"CREATE DATABASE unused{number} WAIT")

        def settled() -> dict[str, int] | None:
            """The databases have become idle, and their leaders are where they should be."""
            before = terms(cluster)
            time.sleep(2)
            is_spread = len(set(cluster.database_leaders().values())) == 3
            return before if is_spread and terms(cluster) == before else None

        before = wait_until("the leaders to settle", settled, 120)
        for stall_s in (0.7, 0.35, 0.5, 0.35, 0.7, 0.35):
            for node in cluster:
                node.pause()
            time.sleep(stall_s)
            for node in cluster:
                node.resume()
            time.sleep(0.4)
        assert terms(cluster) == before


def test_a_write_larger_than_the_socket_buffers_fails_over_from_a_frozen_leader() -> None:
    query, size = "CREATE (n {size: size($text)}) RETURN n.size", 12 << 20
    with Cluster(3) as cluster:
        leader = cluster.leader()
        with BoltConnection(cluster.followers()[0].bolt) as connection:
            connection.run(query, {"text": ""})
            leader.pause()
            assert connection.run(query, {"text": "x" * size}).value == size
        leader.resume()
