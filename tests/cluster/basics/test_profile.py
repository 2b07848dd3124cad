"""PROFILE of a replicated write shows when each node persisted it, through both leader and follower."""

import pytest

from samyama.testing import Cluster

pytestmark = pytest.mark.cluster


def test_a_write_profile_shows_when_each_node_persisted_it() -> None:
    with Cluster(3) as cluster:
        leader = cluster.leader()
        followers = [node for node in cluster.nodes if node is not leader]
        for node in (leader, followers[0]):
            with cluster.driver(node) as driver, driver.session() as session:
                profile = session.run("PROFILE CREATE (:N)").consume().profile
            assert profile is not None
            timeline = profile["args"]["Consensus"]
            assert timeline["term"] == leader.status().term
            on_disk = [
                timeline.get("on_local_disk_us"),
                *timeline["on_disk_of_followers_us"].values(),
            ]
            known = sorted(us for us in on_disk if us is not None)
            assert len(known) >= 2, "a quorum persists it before the response"
            assert known[1] <= timeline["applied_us"]
            assert timeline["on_quorum_us"] <= timeline["applied_us"]
            assert set(timeline["on_disk_of_followers_us"]) <= {str(node.id) for node in followers}
