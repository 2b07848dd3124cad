"""Multi-key explicit transactions are strictly serializable under kills and partitions."""

import pytest
from tests.cluster.transactions.cycles import run_history

from samyama.testing import Cluster

pytestmark = pytest.mark.cluster


@pytest.mark.parametrize(
    ("classes", "shapes"),
    [("kills", ["property", "chain"]), ("partitions", ["property"]), ("pauses", ["chain"])],
)
def test_three_nodes_under_faults_are_strictly_serializable(
    classes: str, shapes: list[str]
) -> None:
    with Cluster(3, links=True) as cluster:
        for number, shape in enumerate(shapes):
            report = run_history(cluster, number, shape, [classes], seed=number)
            print(report)
            assert report.anomalies == []
            assert report.faults
            assert report.outcomes["committed"] >= 300


@pytest.mark.parametrize("shape", ["property", "chain"])
def test_one_node_that_dies_and_hangs_is_strictly_serializable(shape: str) -> None:
    limits = {"read_set_entries_max": 2, "validation_log_bytes_max": 200}
    with Cluster(1, settings={"limits": limits}) as cluster:
        report = run_history(cluster, 0, shape, [], seed=0)
        print(report)
        assert report.anomalies == []
        assert [fault.name for fault in report.faults] == ["kill all", "pause all"]
        assert report.outcomes["committed"] >= 300
