"""Restart after ``kill -9``: no acknowledged write is lost or duplicated, and the graph matches the disk."""

import pytest
from tests.cluster.log.kills import campaign

pytestmark = pytest.mark.cluster


@pytest.mark.long
def test_a_node_that_is_killed_repeatedly_loses_nothing() -> None:
    report = campaign(kills=15, seed=7)
    print(*report.lines(), sep="\n")
    assert len(report.kills) == 15
    assert report.fingerprints == 2
    assert report.serials is not None
    assert report.serials.acknowledged > 200
    assert report.snapshots > 100, "the log was snapshotted and purged during the run"


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_two_hundred_kills_interrupt_writes_rotations_snapshots_and_purges() -> None:
    report = campaign(kills=200, seed=1)
    print(*report.lines(), sep="\n")
    assert set(report.interrupted) >= {"writes", "a rotation", "a snapshot", "a purge"}, (
        report.interrupted
    )
    assert report.fingerprints == 20
