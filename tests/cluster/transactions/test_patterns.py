"""The patterns of the live-traffic benchmark: none fails, and only those with a true conflict are ever retried."""

import time
from collections.abc import Iterator
from contextlib import ExitStack

import neo4j
import pytest
from benchmarks.live_traffic.load import LiveLoad, reset
from benchmarks.live_traffic.patterns import PATTERNS, Pattern
from tests.cluster.steady import STEADY

from samyama.testing import Cluster

pytestmark = pytest.mark.cluster


@pytest.fixture(scope="module")
def drivers() -> Iterator[list[neo4j.Driver]]:
    with Cluster(1, settings=STEADY) as cluster, ExitStack() as stack:
        yield [stack.enter_context(cluster.driver(initial_retry_delay=0.01)) for _ in range(8)]


@pytest.mark.parametrize("pattern", PATTERNS, ids=lambda pattern: pattern.name)
def test_pattern(drivers: list[neo4j.Driver], pattern: Pattern) -> None:
    reset(drivers[0])
    load = LiveLoad(drivers, pattern)
    # All arrivals of an open loop are served, however slow the machine is.
    samples = load.run_during(lambda: time.sleep(0.1), len(drivers), 20 * pattern.rate_per_s)
    assert len(samples.times_s) > 4
    assert not samples.failures
    assert pattern.has_conflict or samples.retries == 0
    assert load.is_serializable()
