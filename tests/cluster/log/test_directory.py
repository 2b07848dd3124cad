"""What other users and programs can do to the files of a data directory."""

import os
import shutil
from collections.abc import Callable
from pathlib import Path

import pytest

import samyama
from samyama._base.exit_codes import Exit
from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import ConnectionLost

pytestmark = pytest.mark.cluster


@pytest.mark.parametrize("exists", [False, True])
def test_a_data_directory_is_accessible_only_to_its_owner(tmp_path: Path, exists: bool) -> None:
    data, before = tmp_path / "data", os.umask(0)
    try:
        if exists:
            data.mkdir()
        with samyama.open(data) as database:
            database.execute_query("CREATE ()")
    finally:
        assert os.umask(before) == 0, "the umask belongs to the embedding program"
    for path in (data, *data.rglob("*")):
        assert path.stat().st_mode & 0o777 == (0o700 if path.is_dir() else 0o600), path
    data.chmod(0o750)
    samyama.open(data).close()
    assert data.stat().st_mode & 0o777 == 0o750, "existing permissions are preserved"


def test_an_embedded_database_acknowledges_nothing_without_its_directory(tmp_path: Path) -> None:
    with samyama.open(tmp_path / "data") as database:
        database.execute_query("CREATE ()")
        shutil.rmtree(tmp_path / "data")
        with pytest.raises(samyama.SamyamaError, match=r"was deleted.*outcome is unknown"):
            database.execute_query("CREATE ()")
        with pytest.raises(samyama.SamyamaError, match="was deleted"):
            database.execute_query("CREATE ()")


@pytest.mark.parametrize(
    ("index", "remove"),
    [(0, Path.unlink), (1, Path.unlink), (1, lambda file: file.rename(file.with_name(".nfs1")))],
    ids=["older", "newest", "renamed"],
)
def test_a_node_stops_when_a_segment_was_deleted(
    index: int, remove: Callable[[Path], object]
) -> None:
    with Cluster(1, settings={"storage": {"segment_bytes": 1 << 20}}) as cluster:
        node = cluster.nodes[0]
        with BoltConnection(node.bolt) as connection:
            while len(segments := sorted(node.directory.glob("data/log/*.wal"))) < 2:
                connection.run("CREATE ({text: $text})", {"text": os.urandom(50_000).hex()})
            remove(segments[index])
            with pytest.raises((BoltFailure, ConnectionLost)):
                connection.run("CREATE ()")
        wait_until("the node to stop", lambda: not node.alive, 60)
        assert node.exit_code == Exit.DISK_FAILED
        assert str(segments[index]) in node.log_text()
        assert "was deleted while the node was running" in node.log_text()


@pytest.mark.parametrize(("name", "is_stopped"), [("data", True), ("data/log", False)])
def test_a_node_does_not_start_on_a_copy_that_replaced_its_directory(
    name: str, is_stopped: bool
) -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        path, copy, original = (node.directory / name for name in (name, "copy", "original"))
        node.pause()
        shutil.copytree(path, copy)
        node.resume()
        with BoltConnection(node.bolt) as connection:
            connection.run("CREATE ()")
        node.pause()
        path.rename(original)
        copy.rename(path)
        if is_stopped:
            node.stop()
        else:
            node.resume()
        wait_until("the node to stop", lambda: not node.alive, 60)
        assert node.exit_code == Exit.DISK_FAILED
        assert f"{path} was deleted, moved or replaced" in node.log_text()
        node.start()
        wait_until("startup to fail", lambda: not node.alive, 60)
        assert "data/REFUSED" in node.log_tail()
        (node.directory / "data/REFUSED").unlink()
        shutil.rmtree(path)
        original.rename(path)
        cluster.start()
        with BoltConnection(node.bolt) as connection:
            assert connection.run("MATCH (n) RETURN count(n)").rows == [[1]]
