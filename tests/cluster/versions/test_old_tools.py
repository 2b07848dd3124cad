"""A node keeps its formats from commands that are too old. `rolling_upgrade.py` shows that with two real builds."""

from __future__ import annotations

import pytest

from samyama._client import admin
from samyama.errors import Rejected
from samyama.testing import Cluster

pytestmark = pytest.mark.cluster

REPORT: dict[str, object] = {"archive": None, "register": None, "databases": {}}


def test_an_old_archiver_is_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    with Cluster(1) as cluster:
        client = admin.Admin(cluster.nodes[0].http)
        client.report_archived(REPORT, 60)
        monkeypatch.setattr(admin, "CLUSTER_VERSION_MAX", 0)
        with pytest.raises(Rejected, match="supports at most 0: upgrade it"):
            client.report_archived(REPORT, 60)
        # There is nothing to finalize, so it is no obstacle.
        assert client.finalize_upgrade(60) == cluster.nodes[0].status().cluster_version_max
