"""This build opens the data directory, the backup and the archive of every cluster version."""

import json
import shutil
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from tests.cluster.history.archives import run
from tests.cluster.security.tenants import PASSWORD, administer, secure_cluster
from tests.cluster.versions.fixtures import FIXTURES, content
from tests.cluster.versions.next_release import CHANGES, apply

import samyama
from samyama._ops.inspect.checksum import crc32c
from samyama.testing import StartFailed

pytestmark = pytest.mark.cluster

VERSIONS = sorted(int(file.name.split(".")[0]) for file in FIXTURES.glob("*.tar.xz"))


@pytest.fixture(params=VERSIONS)
def files(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("SAMYAMA_PASSWORD", PASSWORD)
    shutil.unpack_archive(FIXTURES / f"{request.param}.tar.xz", tmp_path / "node-1")
    return tmp_path / "node-1"


def test_a_node_starts_on_the_directory(files: Path) -> None:
    with secure_cluster(1, files.parent) as cluster:
        [node] = cluster.nodes
        assert content(node) == json.loads((files / "content.json").read_text())
        changes = run("changes", node.bolt_uri, "--database=logged", "--from=earliest", "--once")
        assert "Malm" in changes
        assert "Late" in changes
        run("cluster", "finalize", node.http)
        assert list(range(1, node.status().cluster_version + 1)) == VERSIONS, "record a fixture"
        assert f"cluster version {VERSIONS[-1]}\n" in run("cluster", "status", node.http)
        administer(node, "CREATE (:Later)", db="logged")
        run("archive", node.bolt_uri, "--to", files / "archive", "--once")
        run("backup", "verify", files / "archive")
        run("cluster", "verify", node.http)


@pytest.mark.parametrize("source", ["backup", "archive"])
def test_a_cluster_is_restored(files: Path, source: str) -> None:
    with secure_cluster(1, None) as cluster:
        run("restore", files / source, "--to", cluster.nodes[0].bolt_uri)
        assert content(cluster.nodes[0]) == json.loads((files / "content.json").read_text())


def test_a_directory_of_a_later_version_is_rejected_untouched(files: Path) -> None:
    def checksums() -> Iterator[tuple[Path, int]]:
        return ((file, crc32c(file.read_bytes())) for file in data.rglob("*") if file.is_file())

    data, stored = files / "data", b"SAMYVERS\1\0\xff"
    (data / "VERSION").write_bytes(stored + crc32c(stored).to_bytes(4, "little"))
    before, advice = dict(checksums()), "cluster version 255, but .* newer release"
    with (
        closing(secure_cluster(1, files.parent)) as cluster,
        pytest.raises(StartFailed, match=advice),
    ):
        cluster.start()
    with pytest.raises(OSError, match=advice):
        samyama.open(data)
    assert "cluster version 255" in run("log", "verify", data, code=1)
    assert dict(checksums()) == before


def test_the_patch_for_the_next_release_still_applies() -> None:
    """The long suite that builds it does not run in CI."""
    assert all(apply(name) for name in CHANGES)
