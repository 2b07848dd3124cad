"""Bounded-staleness reads and leader lease reads."""

import time
from typing import Any

import pytest
from tests.cluster.steady import STEADY

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

COUNT = "MATCH (n) RETURN count(n)"


def bounded_read(node: Node, ms: int) -> tuple[Any, int]:
    """Return the result and its maximum staleness in milliseconds."""
    metadata = {"samyama.read": "bounded", "samyama.max_staleness_ms": ms}
    with BoltConnection(node.bolt) as connection:
        reply = connection.run(COUNT, mode="r", tx_metadata=metadata)
        assert reply.record["_samyama_level"] == "bounded"
        return reply.value, reply.record["_samyama_staleness_ms"]


def test_a_bounded_read_respects_its_bound_and_works_that_long_without_a_quorum() -> None:
    with Cluster(3, links=True, settings={"reads": {"timeout_ms": 3_000}}) as cluster:
        with BoltConnection(cluster.leader().bolt) as connection:
            for i in range(1, 50):
                connection.run("CREATE ()")
                acknowledged = time.monotonic()
                for node in cluster:
                    since_ms = (time.monotonic() - acknowledged) * 1e3
                    seen, staleness_ms = bounded_read(node, 60_000)
                    assert seen == i or staleness_ms >= int(since_ms), "a write is missing"
                    assert bounded_read(node, 0)[0] == i
        isolated = cluster.followers()[0]
        assert bounded_read(isolated, 0)[0] == 49
        cluster.isolate(isolated.id)
        seen, staleness_ms = bounded_read(isolated, 600_000)
        assert seen == 49
        assert staleness_ms < 600_000
        with pytest.raises(BoltFailure, match="linearizable"):
            bounded_read(isolated, 0)
        cluster.heal()
        assert bounded_read(isolated, 0)[0] == 49


def test_reads_that_arrive_together_see_the_writes_before_them() -> None:
    """They share a read index only if it was requested after the preceding writes completed."""
    pull = (0x3F, {"n": -1})
    write, read = (0x10, "CREATE ()", {}, {}), (0x10, COUNT, {}, {"mode": "r"})
    with (
        Cluster(3) as cluster,
        BoltConnection(cluster.leader().bolt) as other,
        BoltConnection(cluster.followers()[0].bolt) as connection,
    ):
        for round in range(50):
            other.run("CREATE ()")
            connection.send(read, pull, read, pull, write, pull, read, pull, read, pull)
            rows: list[list[int]] = []
            for _ in range(10):
                connection.summary(rows)
            before = 2 * round + 1
            assert [count for (count,) in rows] == [before, before, before + 1, before + 1]


def lease_read(node: Node) -> tuple[Any, str]:
    """Return the result and the actual level, which is ``linearizable`` if a quorum was contacted."""
    with BoltConnection(node.bolt) as connection:
        reply = connection.run(COUNT, mode="r", tx_metadata={"samyama.read": "lease"})
        return reply.value, reply.record["_samyama_level"]


def test_lease_reads_contact_only_the_leader() -> None:
    with Cluster(3, settings=STEADY) as cluster:
        old = cluster.leader()
        assert lease_read(old) == (0, "linearizable"), "no lease was requested before"
        wait_until("a lease", lambda: lease_read(old) == (0, "lease"))
        with BoltConnection(old.bolt) as connection:
            for i in range(1, 30):
                connection.run("CREATE ()")
                assert lease_read(old)[0] == i
                assert all(lease_read(node) == (i, "linearizable") for node in cluster.followers())
        old.kill()
        new = cluster.wait_for_leader(other_than=old.id)
        wait_until("the next leader's lease", lambda: lease_read(new) == (29, "lease"))


def test_without_leases_a_read_contacts_a_quorum() -> None:
    with (
        Cluster(3, settings={"reads": {"leases_allowed": False, "level": "lease"}}) as cluster,
        BoltConnection(cluster.leader().bolt) as connection,
    ):
        for _ in range(20):
            reply = connection.run(COUNT, mode="r")
            assert reply.record["_samyama_level"] == "linearizable"
