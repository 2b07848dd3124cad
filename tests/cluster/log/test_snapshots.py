"""A short snapshot campaign: writes continue during a snapshot. Latency is not checked."""

import pytest
from tests.cluster.log.snapshots import campaign

pytestmark = pytest.mark.cluster


def test_writes_continue_while_snapshots_are_built() -> None:
    report = campaign(20_000, 60_000, seconds=5, every=1_000)
    print(*report.lines(), sep="\n")
    assert (report.nodes, report.relationships) == (20_000, 60_000)
    assert report.snapshots_s, "a snapshot was built"
    assert report.during.writes > 0, "concurrent writes were acknowledged"
