"""The tests of a module share one node, and each gets a new database."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.cluster.history.archive.source import Source
from tests.cluster.security.tenants import (
    PASSWORD,
    secure_cluster,
)

from samyama._client.login import PASSWORD_VARIABLE
from samyama.testing import Cluster


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with (
        pytest.MonkeyPatch.context() as patch,
        secure_cluster(
            1, None, history={"bytes_max": 200_000, "unarchived_bytes_max": 400_000}
        ) as started,
    ):
        patch.setenv(PASSWORD_VARIABLE, PASSWORD)
        yield started


@pytest.fixture
def source(cluster: Cluster, tmp_path: Path) -> Source:
    return Source(cluster, tmp_path)
