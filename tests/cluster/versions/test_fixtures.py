"""This build opens the data directory, the backup and the archive of every cluster version."""

import json
import shutil
from contextlib import closing
from pathlib import Path

import msgspec
import pytest
from tests.cluster.history.archives import run
from tests.cluster.security.tenants import PASSWORD, administer, secure_cluster
from tests.cluster.versions.fixtures import FIXTURES, VERSIONS, content
from tests.cluster.versions.next_release import CHANGES, apply

import samyama
from samyama._base.exit_codes import Exit
from samyama._ops.inspect.checksum import crc32c
from samyama._transfer.backup.cluster.directory import dump_checked
from samyama.testing import StartFailed

pytestmark = pytest.mark.cluster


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


def checksums(directory: Path) -> dict[Path, int]:
    return {file: crc32c(file.read_bytes()) for file in directory.rglob("*") if file.is_file()}


def test_a_directory_of_a_later_version_is_rejected_untouched(files: Path) -> None:
    data, stored = files / "data", b"SAMYVERS\1\0\xff"
    (data / "VERSION").write_bytes(stored + crc32c(stored).to_bytes(4, "little"))
    before, advice = checksums(data), "cluster version 255, but .* newer release"
    with (
        closing(secure_cluster(1, files.parent)) as cluster,
        pytest.raises(StartFailed, match=advice),
    ):
        cluster.start()
    with pytest.raises(OSError, match=advice):
        samyama.open(data)
    assert "cluster version 255" in run("log", "verify", data, code=Exit.REJECTED)
    assert "cluster version 255" in run("log", "show", data, code=Exit.REJECTED)
    assert checksums(data) == before


@pytest.mark.parametrize(
    ("name", "field"), [("backup/MANIFEST", "cluster_version"), ("archive/ARCHIVE", "version")]
)
def test_a_later_backup_or_archive_is_not_taken_for_corrupt(
    files: Path, name: str, field: str
) -> None:
    file = files / name
    fields = json.loads(file.read_bytes().rpartition(b"\nsha256")[0]) | {field: 255, "new": 1}
    file.write_bytes(dump_checked(msgspec.defstruct("Later", list(fields))(**fields)))
    before = checksums(source := file.parent)
    with secure_cluster(1, files.parent) as cluster:
        commands = [("backup", "verify", source), ("restore", source, "--to", cluster.uri)]
        if source.name == "archive":
            commands.append(("archive", cluster.uri, "--to", source, "--once"))
        for command in commands:
            assert "needs a newer release" in run(*command, code=Exit.REJECTED)
    assert checksums(source) == before


def test_the_patch_for_the_next_release_still_applies() -> None:
    """The long suite that builds it does not run in CI."""
    assert all(apply(name) for name in CHANGES)
