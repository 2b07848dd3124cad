"""``samyama log salvage`` on corrupt multi-database directories written by a real node."""

import json
import os
import shutil
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner, Result

import samyama
from samyama._base.exit_codes import Exit
from samyama._cli.root import main
from samyama._ops.inspect import (
    Entry,
    crc32c,
    group_of,
    read_identity,
    read_log,
    replay,
    snapshot_files,
    snapshots_of,
    verify,
)
from samyama._ops.salvage import salvage
from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection

pytestmark = pytest.mark.cluster

SETTINGS = {
    "storage": {"segment_bytes": 16 << 10},
    "raft": {"snapshot_log_entries": 45, "snapshot_log_percent": 0},
}
#: The number of writes to each database. `busy` has two snapshots, and `archive` is stopped after its writes.
WRITES = {"archive": 10, "busy": 100, "films": 36, "neo4j": 20}
#: The same if nothing is left of `system`.
RENAMED = {"neo4j": 20, "salvaged2": 10, "salvaged3": 100, "salvaged4": 36}


def fill(cluster: Cluster) -> Path:
    """Write the databases, stop the nodes, and return the data directory of one."""
    with BoltConnection(cluster.leader().bolt) as connection:
        for name, count in WRITES.items():
            connection.run(f"CREATE DATABASE {name} IF NOT EXISTS WAIT")
            for i in range(count):
                parameters = {"i": i, "text": f"<{name} {i}>" + "x" * 1_000}
                connection.run("CREATE (:N {i: $i, text: $text})", parameters, db=name)
                if i in (49, 99):
                    # A snapshot is triggered every 45 entries, and is written in the background.
                    wait_until(
                        "a snapshot",
                        lambda i=i: (
                            cluster.nodes[-1].status(database="busy").snapshot_index > i - 45
                        ),
                    )
            with BoltConnection(cluster.nodes[-1].bolt) as reader:
                assert reader.run("MATCH (n:N) RETURN count(n)", db=name, mode="r").value == count
            if name == "archive":
                connection.run("STOP DATABASE archive WAIT")
    for node in cluster:
        node.kill()
    return cluster.nodes[-1].directory / "data"


@pytest.fixture(scope="module")
def populated_directory() -> Iterator[Path]:
    with Cluster(1, settings=SETTINGS) as cluster:
        yield fill(cluster)


@pytest.fixture
def source(populated_directory: Path, tmp_path: Path) -> Path:
    return Path(shutil.copytree(populated_directory, tmp_path / "source"))


def locate(source: Path, text: str) -> tuple[Path, int]:
    """Return the segment and the offset of the first entry that contains a string."""
    return next(
        (segment.file, record.offset)
        for segment in read_log(source / "log").segments
        for record in segment.records
        if isinstance(record.value, Entry) and text.encode() in record.value.payload
    )


def flip(file: Path, offset: int) -> None:
    data = bytearray(file.read_bytes())
    data[offset] ^= 1
    file.write_bytes(data)


def run(source: Path, *options: str) -> Result:
    before = {file: file.read_bytes() for file in source.rglob("*") if file.is_file()}
    target = source.with_name("salvaged")
    result = CliRunner().invoke(
        main, ["log", "salvage", str(source), "--to", str(target), *options]
    )
    assert before == {file: file.read_bytes() for file in source.rglob("*") if file.is_file()}
    assert target.exists() == (result.exit_code == 0), result.output
    assert not [path for path in target.parent.glob("salvaged/**/*") if path.stat().st_mode & 0o077]
    assert not target.exists() or target.stat().st_mode & 0o077 == 0
    return result


def run_salvage(source: Path, *options: str) -> tuple[dict[str, Any], dict[str, int]]:
    """Return the report about each database, and how many of its writes a node finds in the new directory."""
    result, target = run(source, "--json", *options), source.with_name("salvaged")
    assert result.exit_code == 0, result.output
    assert not verify(target).corruptions
    report, actual = {entry["name"]: entry for entry in json.loads(result.stdout)["databases"]}, {}
    with samyama.open(target) as database:
        for name in sorted(report.keys() - {"system"}):
            if report[name]["recovered_index"] is None:
                database.execute_query(f"DROP DATABASE {name}", database_="system")
                continue
            if report[name]["is_stopped"]:
                database.execute_query(f"START DATABASE {name} WAIT", database_="system")
            records = database.execute_query(
                "MATCH (n:N) RETURN n.i ORDER BY n.i", database_=name
            ).records
            assert [record[0] for record in records] == list(range(len(records)))
            actual[name] = len(records)
            database.execute_query("CREATE (:Later)", database_=name)
        database.execute_query("CREATE DATABASE later WAIT", database_="system")
        assert not database.execute_query("MATCH (n) RETURN n", database_="later").records
        database.execute_query("GRANT ACCESS ON DATABASE later TO reader", database_="system")
    return report, actual


@pytest.mark.parametrize(("name", "offset"), [("films", 100), ("archive", 3)])
def test_a_corrupt_record_loses_only_later_writes_of_its_database(
    source: Path, name: str, offset: int
) -> None:
    file, record = locate(source, f"<{name} 6>")
    flip(file, record + offset)
    with pytest.raises(OSError, match="samyama log salvage"):
        samyama.open(source)
    report, actual = run_salvage(source)
    assert actual == WRITES | {name: 6}
    lost = {name: entry["lost_entries"] for name, entry in report.items()}
    assert lost == dict.fromkeys([*WRITES, "system"], 0) | {name: WRITES[name] - 6}
    assert report["archive"]["is_stopped"]
    assert not any(entry["may_lose_more"] for entry in report.values())


@pytest.mark.parametrize(
    "destroy", [Path.unlink, lambda file: file.write_bytes(bytes(file.stat().st_size))]
)
def test_a_lost_segment_is_reported_exactly(
    source: Path, destroy: Callable[[Path], object]
) -> None:
    destroy(locate(source, "<films 20>")[0])
    report, actual = run_salvage(source)
    assert 0 < actual["films"] <= 20
    for name, count in WRITES.items():
        assert report[name]["lost_entries"] == count - actual[name], name


def test_an_overwritten_newest_segment_may_have_had_writes_of_every_database(source: Path) -> None:
    newest = max((source / "log").glob("*.wal"))
    newest.write_bytes(bytes(newest.stat().st_size))
    output = run(source).output
    assert output.count("later entries MAY BE LOST") == len(WRITES) + 1, output
    assert "archive (stopped): saved up to" in output
    assert "users, privileges" in output


def test_a_log_that_has_lost_its_synced_end_is_corrupt(source: Path) -> None:
    records = [
        (segment, record)
        for segment in read_log(source / "log").segments
        for record in segment.records
    ]
    segment, last = next(found for found in reversed(records) if isinstance(found[1].value, Entry))
    for later in (source / "log").glob("*.wal"):
        if later > segment.file:
            later.unlink()
    os.truncate(segment.file, last.offset)
    with pytest.raises(OSError, match="records were synced"):
        samyama.open(source)
    assert "records were synced" in str(verify(source).corruptions)
    assert "later entries MAY BE LOST" in run(source).output


def test_a_corrupt_snapshot_is_replaced_by_the_previous_one_and_the_log(source: Path) -> None:
    newest, older, *_ = snapshot_files(snapshots_of(source, group_of(source, "busy")))
    flip(newest, 2_000)
    report, actual = run_salvage(source)
    # The log may have been purged beyond the older snapshot.
    assert report["busy"]["recovered_index"] >= int(older.name.split("-")[1], 16)
    assert actual == {name: count - report[name]["lost_entries"] for name, count in WRITES.items()}
    assert actual | {"busy": WRITES["busy"]} == WRITES


def corrupt_system(source: Path, text: str) -> None:
    """Corrupt the first entry of `system` that contains a string, its repetitions, and all snapshots of `system`."""
    for snapshot in snapshot_files(source / "snapshots"):
        flip(snapshot, 20)
    records = [
        (segment.file, record.offset, record.value)
        for segment in read_log(source / "log").segments
        for record in segment.records
        if record.group == 0
        and isinstance(record.value, Entry)
        and text.encode() in record.value.payload
    ]
    for file, offset, entry in records:
        if entry == records[0][2]:
            flip(file, offset + 100)


def test_losing_system_loses_names_but_no_data(source: Path) -> None:
    corrupt_system(source, "lastGroup")
    report, actual = run_salvage(source)
    assert actual == RENAMED
    assert [name for name, entry in report.items() if entry["lost_entries"]] == ["system"]


def test_a_replaced_neo4j_is_saved_although_system_lists_the_previous_one(tmp_path: Path) -> None:
    source = tmp_path / "source"
    with samyama.open(source) as database:
        database.execute_query("CREATE ROLE clerk")
        database.execute_query("CREATE OR REPLACE DATABASE neo4j WAIT")
        database.execute_query("CREATE (:N {i: 0})")
    assert (group_of(source), len(replay(source).graph.nodes)) == (2, 1)
    corrupt_system(source, "clerk")
    assert run_salvage(source)[1] == {"salvaged2": 1}


def test_a_corrupt_log_that_ends_with_a_seal_may_have_lost_more(
    source: Path, tmp_path: Path
) -> None:
    file, record = locate(source, "<films 6>")
    flip(file, record + 100)
    max(source.glob("log/*.wal")).unlink()
    assert all(entry.may_lose_more for entry in salvage(source, tmp_path / "new").databases)


def test_a_corrupt_list_of_replicas_loses_nothing(source: Path) -> None:
    flip(source / "REPLICAS", 12)
    assert run_salvage(source)[1] == WRITES


@pytest.mark.parametrize(
    "lose", [Path.unlink, partial(flip, offset=20)], ids=["missing", "corrupt"]
)
def test_a_lost_identity_loses_nothing(source: Path, lose: Callable[[Path], None]) -> None:
    cluster = read_identity(source).cluster
    lose(source / "IDENTITY")
    with pytest.raises(OSError, match=r"IDENTITY.*salvage"):
        samyama.open(source)
    assert run_salvage(source)[1] == WRITES
    assert read_identity(source.with_name("salvaged")).cluster == cluster


def test_snapshots_are_saved_without_a_log(source: Path) -> None:
    shutil.rmtree(source / "log")
    report, actual = run_salvage(source)
    [busy] = [name for name, database in report.items() if database["group"] == 3]
    assert 0 < actual[busy] <= WRITES["busy"]
    assert report[busy]["may_lose_more"]


@pytest.mark.parametrize("name", ["IDENTITY", "PEERS", "REPLICAS"])
def test_trailing_bytes_are_corruption_for_the_node_and_for_verify(source: Path, name: str) -> None:
    no_peers = b"SAMYKNWN\x08\x00" + bytes(4)
    content = (no_peers if name == "PEERS" else (source / name).read_bytes()[:-4]) + b"\0"
    (source / name).write_bytes(content + crc32c(content).to_bytes(4, "little"))
    with pytest.raises(OSError, match=name):
        samyama.open(source)
    (corruption,) = verify(source).corruptions
    assert name in str(corruption)
    assert "1 bytes are left" in str(corruption)


def test_a_lost_list_of_replicas_is_rejected_and_can_be_salvaged(source: Path) -> None:
    (source / "REPLICAS").unlink()
    with pytest.raises(OSError, match=r"REPLICAS: missing.*salvage"):
        samyama.open(source)
    assert run_salvage(source)[1] == WRITES


def test_a_directory_that_is_intact_or_in_use_is_rejected(source: Path) -> None:
    assert "no required file is corrupt" in run(source).output
    with samyama.open(source):
        result = CliRunner().invoke(main, ["log", "salvage", str(source), "--to", f"{source}-new"])
    assert (result.exit_code, "in use by another process" in result.output) == (Exit.REJECTED, True)


def test_a_member_of_a_cluster_is_only_salvaged_as_a_new_cluster(tmp_path: Path) -> None:
    with Cluster(3, settings=SETTINGS) as cluster:
        source = Path(shutil.copytree(fill(cluster), tmp_path / "source"))
    # If the others are lost, this is also how the newest writes and stopped databases are read from an intact
    # directory.
    assert run_salvage(source, "--standalone")[1] == WRITES
    shutil.rmtree(tmp_path / "salvaged")
    without_system = Path(shutil.copytree(source, tmp_path / "other/source"))
    corrupt_system(without_system, "lastGroup")
    assert run_salvage(without_system, "--standalone")[1] == RENAMED
    file, record = locate(source, "<films 6>")
    flip(file, record + 100)
    rejected = run(source)
    assert rejected.exit_code == Exit.REJECTED
    assert "samyama cluster replace" in rejected.output
    assert run_salvage(source, "--standalone")[1] == WRITES | {"films": 6}
    assert read_identity(tmp_path / "salvaged").cluster != read_identity(source).cluster


def test_a_member_is_recognised_without_its_peers_file(tmp_path: Path) -> None:
    """A member that joined later may not have that file, and the first one may lose it."""
    with Cluster(1, spares=1) as cluster:
        cluster.join()
        with BoltConnection(cluster.leader().bolt) as connection:
            connection.run("CREATE (:N {i: 0})")
        cluster.wait_converged()
        for node in cluster:
            node.kill()
            shutil.copytree(node.directory / "data", tmp_path / f"{node.id}/source")
    for source in (tmp_path / "1/source", tmp_path / "2/source"):
        (source / "PEERS").unlink(missing_ok=True)
        flip(source / "REPLICAS", 12)
        rejected = run(source)
        assert (rejected.exit_code, "belongs to a cluster member" in rejected.output) == (
            Exit.REJECTED,
            True,
        )
        assert run_salvage(source, "--standalone")[1] == {"neo4j": 1}


@pytest.mark.parametrize("also_lost", ["REPLICAS", "groups"])
def test_a_node_without_peers_and_snapshots_detects_a_missing_log(
    tmp_path: Path, also_lost: str
) -> None:
    data = tmp_path / "data"
    with samyama.open(data) as database:
        database.execute_query("CREATE ()")
    (segment,) = data.glob("log/*.wal")
    segment.rename(segment.with_suffix(".other"))
    assert "had a log" in str(verify(data).corruptions[0])
    (data / also_lost).rename(tmp_path / also_lost)
    with pytest.raises(OSError, match="no longer contains a log"):
        samyama.open(data).close()


def test_peers_treat_a_directory_with_only_an_identity_as_a_new_disk(
    source: Path, tmp_path: Path
) -> None:
    (blank := tmp_path / "blank").mkdir()
    shutil.copy(source / "IDENTITY", blank)
    samyama.open(blank).close()
    assert read_identity(blank).incarnation != read_identity(source).incarnation


def test_a_database_that_begins_with_a_snapshot_survives_earlier_corruption(tmp_path: Path) -> None:
    (nodes := tmp_path / "nodes.csv").write_text(":ID\n1\n")
    with Cluster(1) as cluster, BoltConnection(cluster.leader().bolt) as connection:
        (node,) = cluster.nodes
        connection.run("CREATE (:N {i: 0, text: '<neo4j 0>'})")
        arguments = ["--nodes", str(nodes), "--to", f"bolt://{node.bolt}", "--database", "films"]
        imported = CliRunner().invoke(main, ["import", *arguments])
        assert imported.exit_code == 0, imported.output
        connection.run("UNWIND range(0, 4) AS i CREATE (:N {i: i})", db="films")
        node.kill()
        source = Path(shutil.copytree(node.directory / "data", tmp_path / "source"))
    file, record = locate(source, "<neo4j 0>")
    flip(file, record + 100)
    assert run_salvage(source)[1] == {"films": 5, "neo4j": 0}
