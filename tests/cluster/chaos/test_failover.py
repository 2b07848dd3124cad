"""A short failover campaign: three kills and a graceful stop. ``make long NAME=failover`` runs fifty."""

import pytest
from tests.cluster.chaos.failover import campaign

pytestmark = pytest.mark.cluster


@pytest.mark.long
def test_guarantees_hold_when_leaders_die_under_load() -> None:
    report = campaign(nodes=3, kills=3, stops=1, log=lambda _: None)
    assert len(report.gaps("kill", "light")) == 3
    # Only a sanity bound. The full campaign does the measuring.
    assert max(report.gaps("kill", "light")) < 10_000
    assert report.serials is not None
    assert report.serials.acknowledged > 1_000
