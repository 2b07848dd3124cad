"""The diagnosis of each cluster state that operators encounter."""

import subprocess
import sys
from typing import Any

import msgspec
import pytest

from samyama._client.status import DatabasePlacement, Fingerprints, MemberStatus, NodeStatus
from samyama._ops.cluster.diagnosis import diagnose, is_healthy
from samyama._ops.cluster.state import ClusterState, NodeResponse
from samyama._ops.cluster.verification import VerifyResult, compare


def member(id: int, **other: Any) -> MemberStatus:
    return MemberStatus(id=id, http=f"h{id}:7474", **other)


def node(id: int, size: int = 3, **other: Any) -> NodeStatus:
    fields: dict[str, Any] = {
        "role": "leader" if id == 1 else "follower",
        "term": 4,
        "leader": 1,
        "last_log_index": 10,
        "committed_index": 10,
        "applied_index": 10,
        "fingerprint": "f",
        "version": "1",
        "cluster_id": "c",
        "members": [member(i) for i in range(1, size + 1)],
        **other,
    }
    return NodeStatus(id=id, **fields)


def state(*statuses: NodeStatus, unreachable: tuple[int, ...] = ()) -> ClusterState:
    responses = [NodeResponse(http=f"h{s.id}:7474", id=s.id, status=s) for s in statuses]
    responses += [
        NodeResponse(http=f"h{i}:7474", id=i, status=None, error="refused") for i in unreachable
    ]
    return ClusterState(responses=responses)


def messages(cluster: ClusterState) -> list[str]:
    return [f"{finding.severity}: {finding.text}" for finding in diagnose(cluster)]


def test_a_node_that_is_too_old_is_not_blamed_on_the_network_or_rolled_back_to() -> None:
    upgraded = {"version": "2", "cluster_version": 2, "cluster_version_max": 2}
    actual = state(node(1, **upgraded), node(2, **upgraded), node(3, is_cut_off=True))
    assert messages(actual) == [
        "warning: node 3 is locked out: the cluster has version 2, and its release supports at most 1"
    ]


def test_a_healthy_cluster_has_no_findings() -> None:
    assert diagnose(state(node(1), node(2), node(3))) == []
    assert diagnose(state(node(1, size=1))) == []


def test_a_full_disk_is_reported() -> None:
    reason = "data/log/: no space for the log"
    assert messages(state(node(1, disk_full_reason=reason), node(2), node(3))) == [
        f"critical: node 1, a leader, rejects writes: {reason}"
    ]
    assert messages(state(node(1), node(2, disk_full_reason=reason), node(3))) == [
        f"warning: node 2 is out of space: {reason}"
    ]


def test_a_partitioned_follower_is_reported_without_writes() -> None:
    def with_last_contact(ms: int) -> ClusterState:
        members = [member(1), *(member(i, lag_entries=0, last_contact_ms=ms * i) for i in (2, 3))]
        return state(node(1, members=members), node(2), node(3))

    assert messages(with_last_contact(50)) == []
    assert messages(with_last_contact(2_000)) == [
        "warning: database system: node 3 is not responding to its leader, node 1"
    ]


def test_the_severity_of_unreachable_nodes_depends_on_quorum() -> None:
    assert messages(state(node(1), node(2), unreachable=(3,))) == [
        "warning: node 3 (h3:7474) is unreachable: 2 of 3 voters are up, and can tolerate no more failures"
    ]
    assert messages(state(*(node(i, size=5) for i in (1, 2, 3, 4)), unreachable=(5,))) == [
        "warning: node 5 (h5:7474) is unreachable: 4 of 5 voters are up, and can tolerate 1 more failure"
    ]
    no_quorum = state(node(3, role="follower", leader=None), unreachable=(1, 2))
    assert messages(no_quorum) == [
        "critical: nodes 1 (h1:7474) and 2 (h2:7474) are unreachable: 1 of 3 voters are up, and a quorum needs 2",
        "critical: database system has no leader with a quorum, so writes fail;"
        " 1 of its 3 primaries serve it",
    ]
    assert "restart at least 1 of them" in diagnose(no_quorum)[0].advice


def test_a_majority_without_a_leader_is_an_election_or_a_failure() -> None:
    actual = state(*(node(i, role="candidate", leader=None) for i in (1, 2, 3)))
    assert messages(actual) == [
        "critical: database system has no leader with a quorum, so writes fail;"
        " 3 of its 3 primaries serve it"
    ]


def test_nodes_that_disagree_about_the_leader() -> None:
    old = node(2, role="leader", term=3, leader=2)
    assert messages(state(node(1), old, node(3))) == [
        "warning: database system has two leaders: node 2 in term 3, and node 1"
    ]
    assert messages(state(node(1), node(2), node(3, leader=2))) == [
        "warning: database system: node 3 does not follow its leader, node 1"
    ]
    assert messages(state(node(1), node(2), node(3, leader=None))) == [
        "warning: database system: node 3 does not follow its leader, node 1"
    ]


def test_a_leader_without_acknowledgements_is_in_a_minority() -> None:
    actual = state(node(1, quorum_acked_ms_ago=3000), node(2), node(3))
    assert messages(actual) == [
        "critical: database system has no leader with a quorum, so writes fail;"
        " 3 of its 3 primaries serve it"
    ]
    assert diagnose(state(node(1, size=1, quorum_acked_ms_ago=9000))) == [], (
        "a single node needs no acknowledgements"
    )


def test_lag_is_reported_in_entries_and_time_unless_the_node_is_unreachable() -> None:
    lagging = [member(1), member(2, lag_entries=5000, lag_ms=7000), member(3, lag_entries=9)]
    leader = node(1, members=lagging)
    assert messages(state(leader, node(2), node(3))) == [
        "warning: database system: node 2 is 5000 entries and 7.0 s behind"
    ]
    assert len(messages(state(leader, node(3), unreachable=(2,)))) == 1, (
        "an unreachable node is reported only once"
    )


def test_failed_and_stopping_nodes() -> None:
    failed = node(3, fatal="the log's disk is full")
    assert messages(state(node(1), node(2), failed)) == [
        "warning: node 3 has failed: the log's disk is full"
    ]
    stopping = state(node(1), node(2), node(3, draining=True))
    assert messages(stopping) == ["note: node 3 is stopping"]
    assert is_healthy(diagnose(stopping))


def test_different_graphs_at_one_index_come_first() -> None:
    actual = state(
        node(1), node(2, fingerprint="g"), node(3, applied_index=9, fingerprint="h", version="2")
    )
    assert messages(actual) == [
        "critical: nodes 1, 2 have different graphs of system at log index 10",
        "note: the nodes run different versions: 1 on 2, 2 on 1",
    ]
    assert not is_healthy(diagnose(actual))


def test_a_healthy_system_database_does_not_hide_the_state_of_the_data() -> None:
    placement = DatabasePlacement(
        name="neo4j", group=1, is_stopped=False, primaries=[1, 2, 3], secondaries=[], state="online"
    )

    def with_data(id: int, **other: Any) -> NodeStatus:
        replica = msgspec.structs.replace(node(id, **other).system, name="neo4j", group=1)
        return node(id, placements=[placement], databases=[replica])

    assert messages(state(with_data(1), with_data(2, fingerprint="g"), node(3))) == [
        "critical: nodes 1, 2 have different graphs of neo4j at log index 10",
        "warning: database neo4j: node 3 does not serve it yet",
    ]
    assert not is_healthy(diagnose(state(node(1, size=1, is_placement_pending=True))))


def test_nodes_of_two_clusters_are_not_diagnosed_together() -> None:
    assert messages(state(node(1), node(2, cluster_id="other"))) == [
        "critical: the nodes belong to 2 clusters: h1:7474; h2:7474"
    ]


def test_a_member_without_an_http_address_cannot_be_queried() -> None:
    members = [member(1), member(2), MemberStatus(id=3)]
    actual = state(node(1, members=members), node(2, members=members))
    assert messages(actual) == ["note: node 3 advertises no HTTP address, so it cannot be queried"]


def with_fingerprints(id: int, **entries: str) -> Fingerprints:
    return Fingerprints(id=id, entries=[(int(i[1:]), f) for i, f in entries.items()])


@pytest.mark.parametrize(
    ("nodes", "expected"),
    [
        (
            [with_fingerprints(1, i1="a", i2="b"), with_fingerprints(2, i2="b", i3="c")],
            (2, {1: "b", 2: "b"}),
        ),
        ([with_fingerprints(1, i1="a"), with_fingerprints(2, i3="c")], None),
        ([with_fingerprints(1), with_fingerprints(2, i3="c")], None),
        (
            [
                with_fingerprints(1, i5="x"),
                with_fingerprints(2, i5="y"),
                with_fingerprints(3, i5="x"),
            ],
            (5, {1: "x", 2: "y", 3: "x"}),
        ),
        ([], None),
    ],
)
def test_graphs_are_compared_at_the_newest_common_entry(
    nodes: list[Fingerprints], expected: object
) -> None:
    assert compare(nodes) == expected


def test_equal_means_all_were_compared() -> None:
    same = {1: "x", 2: "x"}
    assert VerifyResult(index=5, fingerprints=same, unreachable={}).equal
    assert not VerifyResult(index=5, fingerprints=same, unreachable={"h3": "refused"}).equal
    assert not VerifyResult(index=5, fingerprints={1: "x", 2: "y"}, unreachable={}).equal
    assert not VerifyResult(index=None, fingerprints={}, unreachable={}).equal


def test_the_first_responses_of_a_process_are_decoded_by_many_threads_concurrently() -> None:
    program = """if True:
        import sys
        from concurrent.futures import ThreadPoolExecutor
        from samyama._client.admin import Admin
        Admin.get = lambda *_: (200, sys.argv[1])
        sys.setswitchinterval(1e-6)
        list(ThreadPoolExecutor(8).map(Admin.status, [Admin("h:7474")] * 8))
    """
    for _ in range(3):
        status = msgspec.json.encode(node(1)).decode()
        subprocess.run([sys.executable, "-c", program, status], check=True)
