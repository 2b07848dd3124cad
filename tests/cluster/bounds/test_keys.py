"""Idempotency keys use bounded memory and are still retained for the guaranteed period."""

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from tests.cluster.steady import STEADY

from samyama.testing import Cluster
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import PULL, RUN

pytestmark = pytest.mark.cluster

#: Its result takes 60 kB, so that about 140 of them fill the table.
ORDER = "CREATE (:Order {id: $id}) RETURN left(reduce(s = 'x', i IN range(1, 16) | s + s), 60000)"
RETENTION_S = 60


def order(connection: BoltConnection, id: int) -> BoltFailure | None:
    try:
        connection.run(ORDER, {"id": id}, tx_metadata={"samyama.idempotency_key": f"order {id}"})
    except BoltFailure as failure:
        return failure
    return None


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(
        3,
        settings={**STEADY, "storage": {"fsync": False}, "limits": {"memory_bytes_max": 512 << 20}},
    ) as cluster:
        yield cluster


def test_new_keys_are_rejected_before_a_recent_one_is_evicted(cluster: Cluster) -> None:
    with (
        BoltConnection(cluster.leader().bolt) as connection,
        BoltConnection(cluster.followers()[0].bolt) as follower,
    ):
        started = time.monotonic()
        rejections = [failure for id in range(160) if (failure := order(connection, id))]
        repeated = order(follower, 0)
        if time.monotonic() - started >= RETENTION_S:
            pytest.skip("this machine cannot fill the table in the time for which keys are kept")
        assert repeated is None
        assert connection.run("MATCH (o:Order {id: 0}) RETURN count(o)").value == 1
        assert {failure.code for failure in rejections} == {
            "Neo.TransientError.Request.NoThreadsAvailable"
        }
        assert "idempotency keys" in rejections[0].message
        follower.run(ORDER, {"id": -1})
        orders = connection.run("MATCH (o:Order) RETURN count(o)").value
        assert orders == 160 - len(rejections) + 1, "a forwarded write without a key still succeeds"


def test_a_slow_forwarded_write_survives_being_overtaken_by_many_others(cluster: Cluster) -> None:
    """About 70 of these results fill the follower's key table."""
    address = cluster.followers()[0].bolt
    with (
        BoltConnection(address) as slow,
        BoltConnection(address) as quick,
    ):
        slow.send((RUN, "CALL apoc.util.sleep(2500) CREATE (:Slow)", {}, {}), (PULL, {"n": -1}))
        with ThreadPoolExecutor(1) as threads:
            future = threads.submit(lambda: [slow.summary(), slow.summary([])])
            while not future.done():
                quick.run(ORDER.replace(":Order", ":Quick"), {"id": 0})
            future.result()
        assert quick.run("MATCH (n:Slow) RETURN count(n)").value == 1
