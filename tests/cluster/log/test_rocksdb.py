"""The log in RocksDB. These tests need an engine that was built with it: ``make test-rocksdb``."""

import json
import os
import random
import shutil
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from itertools import count
from pathlib import Path
from threading import Event

import pytest
from click.testing import CliRunner
from tests.cluster.history.archives import run
from tests.cluster.security.tenants import secure_cluster
from tests.cluster.versions.fixtures import FIXTURES, VERSIONS, content

import samyama
from samyama import _core
from samyama._base.exit_codes import Exit
from samyama._cli.log import command
from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import ConnectionLost
from samyama.testing.faults.disk import SmallDisk, can_mount

pytestmark = [
    pytest.mark.cluster,
    pytest.mark.skipif("rocksdb" not in _core.log_stores(), reason="built without RocksDB"),
]

ROCKSDB = {"storage": {"log": "rocksdb"}}


def numbers(cluster: Cluster) -> list[int]:
    with BoltConnection(cluster.leader().bolt) as connection:
        result = connection.run("MATCH (n:N) RETURN collect(n.i)").value
    return sorted(result)


@pytest.mark.parametrize("kills", [9, pytest.param(200, marks=pytest.mark.long)])
def test_killed_leaders_keep_every_acknowledged_write(kills: int) -> None:
    """Leaders are killed while there are writes, and snapshots and purges."""
    settings = ROCKSDB | {"raft": {"snapshot_log_entries": 60, "snapshot_log_percent": 0}}
    with Cluster(3, settings=settings) as cluster:
        acknowledged: list[int] = []

        def write(i: int) -> None:
            try:
                with BoltConnection(random.choice(cluster.nodes).bolt, timeout_s=10) as connection:
                    connection.run("CREATE (:N {i: $i})", {"i": i})
                acknowledged.append(i)
            except BoltFailure, ConnectionLost, OSError:
                pass

        stop = Event()

        def keep_writing() -> None:
            for i in count():
                if stop.is_set():
                    return
                write(i)

        with ThreadPoolExecutor(1) as threads:
            write_future = threads.submit(keep_writing)
            try:
                for _ in range(kills):
                    (node := cluster.leader()).kill()
                    before = len(acknowledged)
                    wait_until("writes to resume", lambda n=before: len(acknowledged) > n + 20, 60)
                    node.start()
                    node.wait_ready()
            finally:
                stop.set()
            write_future.result()
        cluster.wait_converged()
        assert set(acknowledged) <= set(numbers(cluster))


@pytest.mark.skipif(not can_mount(), reason="not run: needs root, to mount a small file system")
def test_a_full_disk_rejects_writes_until_space_is_freed_and_loses_nothing() -> None:
    with closing(Cluster(1, settings=ROCKSDB)) as cluster, SmallDisk(cluster.nodes[0], 160) as disk:
        node, acknowledged = cluster.nodes[0], []
        cluster.start()

        def write(i: int) -> BoltFailure | None:
            try:
                with BoltConnection(node.bolt) as connection:
                    connection.run("CREATE (:N {i: $i, s: $s})", {"i": i, "s": f"{i:100000}"})
            except BoltFailure as failure:
                return failure
            acknowledged.append(i)
            return None

        # The log itself fills the disk.
        disk.fill(leave_bytes=70 << 20)
        rejected = next(filter(None, map(write, range(1_000))))
        assert "no space for the log" in rejected.message
        assert numbers(cluster) == acknowledged
        disk.free()
        wait_until("writes to resume", lambda: write(1_000) is None, 60)
        # Another program takes all space at once.
        disk.fill()
        wait_until("the idle node to notice", lambda: node.status().disk_full_reason, 60)
        assert write(1_001) is not None
        assert node.stop() == 0
        node.start()
        wait_until("startup to fail", lambda: not node.alive, 60)
        assert "then restart" in node.log_tail()
        disk.free()
        cluster.start()
        assert numbers(cluster) == acknowledged


@pytest.mark.skipif(not can_mount(), reason="not run: needs root, to mount a small file system")
@pytest.mark.long
def test_flushes_of_several_databases_fit_into_memory_and_on_the_disk() -> None:
    settings = ROCKSDB | {
        "limits": {"memory_bytes_max": 300 << 20},
        "history": {"bytes_max": 4 << 20},
    }
    with closing(Cluster(1, settings=settings)) as cluster, SmallDisk(cluster.nodes[0], 350):
        cluster.start()
        node, names = cluster.nodes[0], [f"tenant{number}" for number in range(8)]
        with BoltConnection(node.bolt) as connection:
            for name in names:
                connection.run(f"CREATE DATABASE {name} WAIT")

            def write(name: str) -> bool:
                try:
                    connection.run("MERGE (n:N) SET n.v = $v", {"v": os.urandom(500_000)}, db=name)
                except BoltFailure as failure:
                    if "no space for the log" not in failure.message:
                        raise
                    return False
                return True

            # This is more than the disk holds, so the node must free space by itself.
            for name in names * 100:
                wait_until("a write", partial(write, name), 60)
        assert "no space for the log" in node.log_text()
        node.restart()


def test_the_tools_read_the_files_of_the_log(tmp_path: Path) -> None:
    with Cluster(1, settings=ROCKSDB) as cluster:
        node = cluster.nodes[0]
        data = node.directory / "data"
        with BoltConnection(node.bolt) as connection:
            connection.run("UNWIND range(1, 100) AS i CREATE (:N {i: i})")
        assert node.metrics()["samyama_log_fsync_seconds_count"] > 0
        run("cluster", "verify", node.http)
        node.kill()
        assert "no problems found" in run("log", "verify", data)
        assert "group 1" in run("log", "show", data)
        assert json.loads(run("log", "graph", data, "--json"))["nodes"] == 100
        with samyama.open(data, read_only=True) as db:
            assert db.execute("MATCH (n) RETURN count(n)").value() == [100]
        with pytest.raises(ValueError, match="does not apply to an embedded"):
            samyama.open(data, settings=ROCKSDB)
        (data / "REPLICAS").unlink()
        assert "MAY BE LOST" not in run("log", "salvage", data, "--to", tmp_path / "salvaged")
        with samyama.open(tmp_path / "salvaged") as db:
            assert db.execute("MATCH (n) RETURN count(n)").value() == [100]


def test_a_corrupt_write_ahead_log_is_found_before_a_restart_and_salvaged(tmp_path: Path) -> None:
    with Cluster(1, settings=ROCKSDB) as cluster:
        node = cluster.nodes[0]
        with BoltConnection(node.bolt) as connection:
            for text in ("first", "middle", "third"):
                connection.run("CREATE (:N {text: $text})", {"text": text})
        with max(node.directory.glob("data/log/*.log")).open("r+b") as file:
            file.seek(file.read().index(b"middle"))
            file.write(b"broken")
        before = Path(shutil.copytree(node.directory / "data", tmp_path / "before"))
        assert "MAY BE LOST" in run("log", "salvage", before, "--to", tmp_path / "salvaged")
        with samyama.open(tmp_path / "salvaged") as db:
            assert db.execute("MATCH (n) RETURN n.text").value() == ["first"]
        assert "RocksDB" in run("cluster", "verify", node.http, code=Exit.FAILED)
        node.kill()
        assert "RocksDB" in run("log", "verify", node.directory / "data", code=Exit.FAILED)


def test_a_log_moves_into_rocksdb_and_back() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        with BoltConnection(node.bolt) as connection:
            connection.run("CREATE DATABASE other WAIT")
            for i in range(20):
                connection.run("CREATE (:N {i: $i})", {"i": i})
                connection.run("USE other CREATE (:N {i: $i})", {"i": i})
        before = cluster.wait_converged()[1]
        node.stop()
        data, log = str(node.directory / "data"), node.directory / "data/log"
        log.symlink_to(volume := log.rename(node.directory / "volume"))
        (volume / "lost+found").mkdir()
        node.restart()
        node.stop()
        assert "is a link" in run("log", "move", data, "--to", "rocksdb", code=Exit.REJECTED)
        log.unlink()
        volume.rename(log)
        for store in ("rocksdb", "files"):
            moved = CliRunner().invoke(command, ["move", data, "--to", store])
            assert moved.exit_code == 0, moved.output
            assert "entries are in" in moved.output
            # The setting still names the other store.
            node.start()
            wait_until("startup to fail", lambda node=node: not node.alive)
            assert "samyama log move" in node.log_tail()
            cluster.settings["storage"] = {"log": store}
            cluster.write_config(node)
            node.start()
            node.wait_ready()
            after = cluster.wait_converged()[1]
            assert after.fingerprint == before.fingerprint
            assert after.databases[0].fingerprint == before.databases[0].fingerprint
            node.stop()
        assert "already" in CliRunner().invoke(command, ["move", data, "--to", "files"]).output


@pytest.mark.parametrize("version", VERSIONS)
def test_a_node_starts_on_the_log_of_every_cluster_version(version: int, tmp_path: Path) -> None:
    shutil.unpack_archive(FIXTURES / f"{version}.tar.xz", files := tmp_path / "node-1")
    shutil.rmtree(files / "data/log")
    shutil.unpack_archive(FIXTURES / f"rocksdb/{version}.tar.xz", files)
    with secure_cluster(1, tmp_path, **ROCKSDB) as cluster:
        assert content(cluster.nodes[0]) == json.loads((files / "content.json").read_text())
