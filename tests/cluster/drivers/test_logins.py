"""Users, passwords and TLS with the official drivers, unchanged: every check of ``logins``."""

from pathlib import Path

import pytest
from tests.cluster.drivers.scripts import DRIVERS, check_output, fetch_or_skip
from tests.cluster.drivers.secured import PASSWORD, secured_cluster

pytestmark = pytest.mark.cluster


@pytest.mark.parametrize("nodes", [1, pytest.param(3, marks=pytest.mark.long)])
@pytest.mark.parametrize(
    "name", [name for name in DRIVERS if name.startswith(("python-", "javascript-"))]
)
def test_driver_authentication(
    name: str, nodes: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    command = fetch_or_skip(DRIVERS[name], "logins")
    monkeypatch.setenv("SAMYAMA_PASSWORD", PASSWORD)
    with secured_cluster(nodes, tmp_path) as cluster:
        node = cluster.followers()[0] if nodes > 1 else cluster.nodes[0]
        result = command(node.bolt, PASSWORD, str(tmp_path))
        assert not cluster.panics()
    check_output(name, result)
