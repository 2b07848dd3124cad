"""A short rebuild campaign: a wiped follower is replaced under write load. Latency is not checked."""

import pytest
from tests.cluster.members.rebuild import rebuild

pytestmark = pytest.mark.cluster


@pytest.mark.long
def test_a_wiped_follower_is_rebuilt_by_streaming_under_a_new_id() -> None:
    report = rebuild(20_000, 60_000, before_s=1, every=1_000)
    print(*report.lines(), sep="\n")
    assert report.relationships == 60_000
    assert report.during.writes > 0, "concurrent writes were acknowledged"
    assert report.unknown == 0, "the leader did not change"
