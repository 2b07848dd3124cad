"""A node keeps its formats from commands that are too old. `rolling_upgrade.py` shows that with two real builds."""

import threading
from pathlib import Path

import pytest

import samyama
from samyama._client import admin
from samyama._transfer.archive.archiver import Archiver
from samyama._transfer.archive.follower import Policy
from samyama._transfer.archive.store import open_store
from samyama.errors import Rejected
from samyama.testing import Cluster

pytestmark = pytest.mark.cluster


def test_an_old_archiver_exits(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    with Cluster(1) as cluster, samyama.connect(cluster.uri) as connected:
        archiver = Archiver(connected, open_store(str(tmp_path)), Policy(), 60)
        monkeypatch.setattr(admin, "CLUSTER_VERSION_MAX", 0)
        with pytest.raises(Rejected, match="supports at most 0: upgrade it"):
            archiver.run(threading.Event(), 10)
        client = admin.Admin(cluster.nodes[0].http)
        # There is nothing to finalize, so it is no obstacle.
        assert client.finalize_upgrade(60) == cluster.nodes[0].status().cluster_version_max
