"""The official drivers, unchanged, against one node and three: every check of ``ordinary_use``.

Java, Go, the previous Python driver and the single node run in ``make long NAME=drivers``.
"""

import pytest
from tests.cluster.drivers.scripts import DRIVERS, check_output, fetch_or_skip

from samyama.testing import Cluster

pytestmark = pytest.mark.cluster


@pytest.mark.parametrize("nodes", [pytest.param(1, marks=pytest.mark.long), 3])
@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=pytest.mark.long)
        if name.startswith(("java-", "go-", "python-5"))
        else name
        for name in DRIVERS
    ],
)
def test_driver_compatibility(name: str, nodes: int) -> None:
    command = fetch_or_skip(DRIVERS[name], "ordinary_use")
    with Cluster(nodes) as cluster:
        # Use a follower if there is one, to cover routing and forwarding.
        node = cluster.followers()[0] if nodes > 1 else cluster.nodes[0]
        result = command(node.bolt)
        if nodes > 1:
            cluster.wait_converged()
        assert not cluster.panics()
    check_output(name, result)
