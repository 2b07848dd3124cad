"""Writes continue while a snapshot is built or sent. Latency is not checked."""

import random
from collections.abc import Callable

import pytest
from tests.cluster.log.snapshots import campaign
from tests.cluster.steady import STEADY

from samyama._client.status import NodeStatus
from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection

pytestmark = pytest.mark.cluster


@pytest.mark.long
def test_writes_continue_while_snapshots_are_built() -> None:
    report = campaign(20_000, 60_000, seconds=5, every=1_000)
    print(*report.lines(), sep="\n")
    assert (report.nodes, report.relationships) == (20_000, 60_000)
    assert report.snapshots_s, "a snapshot was built"
    assert report.during.writes > 0, "concurrent writes were acknowledged"


def test_the_log_is_kept_for_a_follower_that_installs_a_snapshot() -> None:
    """Otherwise it would need the next snapshot too, and never catch up under load."""
    often = {"snapshot_log_entries": 20, "snapshot_log_percent": 0, "snapshot_log_bytes": 64 << 10}
    with Cluster(3, settings={"raft": STEADY["raft"] | often}) as cluster:
        leader, follower = cluster.leader(), cluster.followers()[0]
        with BoltConnection(leader.bolt) as connection:

            def write_until(what: str, condition: Callable[[NodeStatus], bool]) -> None:
                def write() -> bool:
                    # The snapshot stays small, so the history files make up most of the transfer.
                    connection.run("MERGE (n) SET n.data = $data", {"data": random.randbytes(4096)})
                    return condition(leader.status())

                wait_until(what, write, 120, interval_s=0)

            follower.kill()
            last = leader.status().last_log_index
            write_until("a purge", lambda status: status.purged_index > last + 300)
            follower.environment["SAMYAMA_FAILPOINTS"] = "snapshot_install:600000"
            follower.start()
            write_until(
                "a long log", lambda status: status.snapshot_index > status.purged_index + 200
            )
            follower.kill()
            follower.environment.clear()
            follower.start()
            write_until(
                "a short log", lambda status: status.snapshot_index < status.purged_index + 50
            )
