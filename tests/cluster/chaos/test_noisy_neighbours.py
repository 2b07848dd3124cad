"""A slow query on every node, and twenty clients that never read: no election, and small writes continue."""

import pytest
from tests.cluster.chaos.neighbours import (
    CPU_SECONDS,
    Impact,
    measure,
    slow_queries,
    stalled_clients,
)

from samyama.testing import Cluster

pytestmark = pytest.mark.cluster


def assert_no_election(impact: Impact) -> None:
    print(impact)
    assert impact.term_after == impact.term_before
    assert impact.elections == 0
    assert impact.writes > 100, "small writes made almost no progress"


@pytest.mark.long
def test_ten_seconds_of_cpu_load_on_every_node_cause_no_election() -> None:
    with Cluster(3) as cluster:
        assert_no_election(measure(cluster, "slow queries", slow_queries(cluster, CPU_SECONDS)))


@pytest.mark.long
def test_twenty_clients_that_never_read_cause_no_election() -> None:
    with Cluster(3) as cluster:
        assert_no_election(measure(cluster, "unread results", stalled_clients(cluster, count=20)))
