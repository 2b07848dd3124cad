"""Checks short histories under faults. ``make long NAME=chaos`` runs more."""

import pytest
from tests.cluster.chaos.histories import run_history, settings_for

from samyama.testing import Cluster

pytestmark = pytest.mark.cluster

#: Which class of faults, on how many nodes, with how many snapshots (see ``settings_for``), in how many databases.
PLAN = [
    ("kills", 3, 2, 4),
    pytest.param("pauses", 3, 2, 4, marks=pytest.mark.long),
    ("partitions", 3, 2, 4),
    pytest.param("partitions", 5, 1, 1, marks=pytest.mark.long),
    pytest.param("links", 3, 0, 4, marks=pytest.mark.long),
]
#: On a slow machine, clients write too little during one history to trigger a snapshot.
HISTORIES_MAX = 5


@pytest.mark.parametrize(("classes", "nodes", "snapshots", "databases"), PLAN)
def test_a_history_has_no_violations(
    classes: str, nodes: int, snapshots: int, databases: int
) -> None:
    with Cluster(nodes, links=True, settings=settings_for(snapshots)) as cluster:
        for number in range(HISTORIES_MAX):
            report = run_history(cluster, number, [classes], seed=number, databases=databases)
            print(report)
            assert report.violations == []
            assert len(report.faults) == 2, "a history without its faults proves nothing"
            snapshot_index = max(status.snapshot_index for status in cluster.statuses().values())
            if snapshot_index > 0 or snapshots == 0:
                break
        assert (snapshot_index > 0) == (snapshots > 0), f"snapshot at index {snapshot_index}"
