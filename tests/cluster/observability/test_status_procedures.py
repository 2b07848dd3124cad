"""The status procedures that the console's cluster page calls on every member."""

import time
from typing import Any

import pytest

from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection

pytestmark = pytest.mark.cluster

STALE = {"tx_metadata": {"samyama.read": "stale"}, "mode": "r"}


def call(node: Node, procedure: str) -> list[dict[str, Any]]:
    """Return the rows that are not about ``system``, at a level that needs no other member."""
    with BoltConnection(node.bolt) as connection:
        result = connection.run(f"CALL samyama.{procedure}()", **STALE)
    rows = [dict(zip(result.fields, row, strict=True)) for row in result.rows]
    return [row for row in rows if row.get("database") != "system"]


def test_every_member_reports_its_state_and_why_the_leader_changed() -> None:
    settings = {"log": {"slow_query_ms": 50}}
    with Cluster(3, settings=settings) as cluster:
        first = cluster.leader()
        with BoltConnection(first.bolt) as connection:
            connection.run("CREATE (:N {x: 1})")
            connection.run("CALL apoc.util.sleep(80)")
        (node,) = call(first, "node")
        assert (node["id"], node["status"], node["problem"]) == (first.id, "running", None)
        assert 0 < node["memoryUsed"] < node["memoryLimit"]
        assert 0 < node["diskFree"] <= node["diskTotal"]
        assert 0 < node["connections"] <= node["connectionsLimit"]
        assert abs(node["startedMillis"] / 1000 - time.time()) < 600

        followers = {row["serverId"]: row for row in call(first, "replication")}
        assert followers.keys() == {1, 2, 3}
        assert followers[first.id]["lagEntries"] is None
        assert call(cluster.followers()[0], "replication") == []

        # On a slow machine, other statements are slow too.
        listed = call(first, "slowStatements")
        assert all(row["elapsedMillis"] >= 50 for row in listed)
        (slow,) = (row for row in listed if row["query"] == "CALL apoc.util.sleep(80)")
        assert slow["elapsedMillis"] >= 80
        assert (slow["database"], slow["rows"], slow["error"]) == ("neo4j", 0, None)

        flushes = call(first, "flushTimes")
        assert flushes[-1]["upToMicros"] is None
        assert sum(row["count"] for row in flushes) > 0

        assert call(first, "elections")[-1]["leader"] == first.id
        first.kill()
        second = cluster.leader()
        (*_, last) = wait_until("the new leader to record the election", lambda: led_by(second))
        assert last["reason"] in ("leader process exited", "leader timed out")
        second.kill()
        # The last of three cannot be elected, and still reports its state.
        (survivor,) = [node for node in cluster if node not in (first, second)]
        (*_, last) = wait_until(
            "leadership to be lost",
            lambda: (rows := call(survivor, "elections"))[-1]["leader"] is None and rows,
        )
        assert call(survivor, "node")[0]["status"] == "running"


def led_by(node: Node) -> list[dict[str, Any]]:
    rows = call(node, "elections")
    return rows if rows and rows[-1]["leader"] == node.id else []
