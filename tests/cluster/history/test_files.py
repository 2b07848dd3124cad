"""The history on disk: outages of the archiver, new members, corruption and large transactions."""

import shutil
import threading
import time
from pathlib import Path
from typing import Any

import pytest
from tests.cluster.history.archives import run
from tests.cluster.history.outage import archiver_outage
from tests.cluster.recovery.helpers import archive_once, cli, local, query, restored_nodes

import samyama
from samyama._client.admin import Admin, Member, list_members
from samyama._core import now_us
from samyama._transfer.archive import (
    Archive,
    Archiver,
    Policy,
    follower,
    open_store,
)
from samyama._transfer.archive.layout import (
    Database,
    Progress,
    SnapshotFile,
    Timeline,
    format_time,
    read_status,
)
from samyama._transfer.archive.snapshots import take_snapshot
from samyama._transfer.archive.sources import Source, fetch_log, request_report
from samyama._transfer.errors import CorruptBackup
from samyama.errors import ClientError, Rejected
from samyama.testing import Cluster, wait_until

pytestmark = pytest.mark.cluster

CAPTURE = "ALTER DATABASE neo4j SET OPTION txLogEnrichment 'FULL'"
FREQUENT_SNAPSHOTS = {"raft": {"snapshot_log_entries": 8, "snapshot_log_percent": 0}}


def test_an_archiver_outage_leaves_no_gap(tmp_path: Path) -> None:
    archiver_outage(tmp_path, members=1, changes_bytes=80 << 20, nodes=10_000)


def test_stopping_a_database_does_not_release_its_unarchived_history(tmp_path: Path) -> None:
    with Cluster(1) as cluster:
        archive_once(cluster, tmp_path)
        query(cluster, "CREATE ()")
        query(cluster, "STOP DATABASE neo4j WAIT", "system")
        cluster.node(1).restart()
        with samyama.connect(cluster.uri) as client:
            archiver = Archiver(client, open_store(str(tmp_path)), Policy(), 60)
            assert archiver.run(threading.Event(), 60)
        database = Database("neo4j", 1)
        assert (
            archiver.status[database].last,
            archiver._confirm(archiver._members[0], archiver._positions())[database].last,
        ) == (1, 0)


def test_a_backlog_that_cannot_be_fetched_is_neither_confirmed_nor_complete(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    database = Database("neo4j", 1)

    def fetch_others(requested: Database, *arguments: Any) -> Any:
        if requested == database:
            raise ConnectionResetError
        return fetch_log(requested, *arguments)

    with Cluster(1) as cluster, samyama.connect(cluster.uri) as client:
        archive_once(cluster, archive := tmp_path / "archive")
        query(cluster, "CREATE ()")
        monkeypatch.setattr(follower, "fetch_log", fetch_others)
        archiver = Archiver(client, store := open_store(str(archive)), Policy(), 60)
        following = archiver._followers[database]
        snapshot = take_snapshot(store, archiver._members, 60, database, None, None, now_us)
        following.add_snapshot(snapshot, 0)
        archiver._written[database] = 1
        assert (
            following.timeline.restorable(),
            archiver._confirm(archiver._members[0], archiver._positions())[database].last,
        ) == (1, 0)
        following._delete(snapshot)

        query(cluster, "DROP DATABASE neo4j WAIT", "system")
        (stop := threading.Event()).set()

        def has_recorded_the_loss() -> bool:
            assert not archiver.run(stop)
            return read_status(store).databases[database].lost == 1

        wait_until("STATUS", has_recorded_the_loss, 120)
        with pytest.raises(CorruptBackup, match="The last recoverable point is transaction 0"):
            restored_nodes(archive)
        assert Archive(store, lambda _: None).verify().problems
        assert restored_nodes(archive, format_time(following.progress.complete_us)) == 0

        monkeypatch.undo()
        assert archiver.run(threading.Event(), 60)
        assert restored_nodes(archive) == 1
        assert read_status(store).databases[database].lost == 0


def test_a_restore_warns_if_the_archiver_has_missed_a_drop(tmp_path: Path) -> None:
    with Cluster(1) as cluster:
        archive_once(cluster, archive := tmp_path / "archive")
        query(cluster, "CREATE ()")
        query(cluster, "DROP DATABASE neo4j WAIT", "system")
        cluster.node(1).restart()
        archive_once(cluster, archive)
    output = cli("restore", archive, "--database", "neo4j", "--to", tmp_path / "graph")
    assert "Any later database with that name is not in the archive" in output
    assert "only known to be complete until" in output


def test_a_lagging_member_does_not_lower_the_status_of_a_stopped_database(tmp_path: Path) -> None:
    snapshots = [SnapshotFile(0, 0, 0, False, 0), SnapshotFile(20, 5, 0, True, 0)]
    timeline, progress = Timeline(Database("neo4j", 1), snapshots), Progress(20, 9)
    following = follower.Follower(open_store(str(tmp_path)), timeline, progress)
    following.step([Source(Member(1, True, "", Admin("unused:1")), 0, 0, 0, None, 0)], 0, 0)
    assert following.progress == progress


def test_a_late_response_vouches_only_for_the_time_of_its_request() -> None:
    received_us = []

    class Delayed(Admin):
        def report_archived(self, archived: Any, timeout_s: float) -> str:
            received_us.append(now_us())
            time.sleep(0.1)
            return super().report_archived(archived, max(timeout_s, 120))

    with Cluster(1) as cluster:
        member = Member(1, True, "", Delayed(cluster.node(1).http))
        complete_us = wait_until(
            "a leader",
            lambda: request_report(member, {}).sources[Database("neo4j", 1)].complete_us,
            120,
        )
    assert complete_us <= received_us[-1]


def test_cursors_are_valid_on_members_that_caught_up_from_a_snapshot_or_lost_their_files() -> None:
    with (
        Cluster(3, spares=1, settings=FREQUENT_SNAPSHOTS) as cluster,
        samyama.connect(cluster.uri) as db,
    ):
        db.execute_query(CAPTURE)
        cursor, lagging = samyama.ChangeFeed(db).position, cluster.followers()[0]
        for number in range(60):
            if number == 20:
                lagging.kill()
            write = samyama.Query(
                "CREATE ({number: $number})", {"samyama.idempotency_key": str(number)}
            )
            db.execute_query(write, number=number)
        wait_until(
            "a purge",
            lambda: all(node.status().purged_index > 35 for node in cluster if node.alive),
            60,
        )
        lagging.restart()
        (new := cluster.join()).kill()
        new.restart()
        for node in (lagging, new):
            with samyama.connect(node.bolt_uri) as member:
                states = [
                    change.event["state"]["after"]
                    for change in samyama.ChangeFeed(member, after=cursor, follow=False)
                ]
                assert [state["properties"]["number"] for state in states] == [*range(60)]

        new.stop()
        shutil.rmtree(new.directory / "data/groups/1/history")
        new.restart()
        earliest = "CALL samyama.history.range() YIELD earliest"
        wait_until("the repair", lambda: local(new, earliest) == 0, 120)


def test_a_corrupt_file_is_reported_and_the_archive_continues_after_it(tmp_path: Path) -> None:
    with Cluster(1, settings=FREQUENT_SNAPSHOTS) as cluster, samyama.connect(cluster.uri) as db:
        node, archive = cluster.node(1), ("archive", cluster.uri, "--to", tmp_path, "--once")
        run(*archive)
        # A file can reach beyond its snapshot. After the second one, the log no longer replaces any of the first file.
        for index in (0, 11):
            for _ in range(10):
                db.execute_query("CREATE ()")
            wait_until(
                "a snapshot", lambda index=index: (node.status().snapshot_index or 0) > index, 60
            )
        node.stop()
        run("log", "verify", data := node.directory / "data")
        file = min(data.glob("groups/1/history/*.history"))
        file.write_bytes(file.read_bytes()[:-4] + b"flip")
        assert f"{file.name}, offset" in run("log", "verify", data, code=1)
        node.restart()
        assert "neo4j: transaction 20, complete" in run(*archive, code=1)
        assert f"{file.name} is corrupt" in node.log_text()


def test_the_backlog_of_an_archive_survives_another_archiver_and_a_new_member(
    tmp_path: Path,
) -> None:
    with Cluster(1, spares=1, settings={"history": {"retention_ms": 500}}) as cluster:
        archive_once(cluster, previous := tmp_path / "previous")
        with samyama.connect(cluster.uri) as client:
            replaced = Archiver(client, open_store(str(previous)), Policy(interval_s=0.02), 60)
            archive_once(cluster, archive := tmp_path / "archive")
            for _ in range(3):
                query(cluster, "CREATE ()")
            with pytest.raises(Rejected, match="it was replaced"):
                replaced.run(threading.Event(), 60)
        for other in (previous, tmp_path / "unmounted"):
            assert "--replace-archive" in run("archive", cluster.uri, "--to", other, code=4)
        assert not [*tmp_path.glob("unmounted/*")]
        files = sorted(previous.rglob("*"))
        assert "an empty location" in archive_once(cluster, previous, code=4)
        assert sorted(previous.rglob("*")) == files

        old, new = cluster.node(1), cluster.start_spare()
        cli("cluster", "replace", old.id, new.http, old.http, "--timeout-s", 120)
        wait_until(
            "the alert of the new member",
            lambda: new.metrics("neo4j").get("samyama_archive_lag_ms", 0) > 2_000,
            120,
        )
        run("archive", new.neo4j_uri, "--to", archive, "--once")
        assert restored_nodes(archive, 2) == 1


def test_the_archiver_of_a_lost_cluster_does_not_vouch_for_its_successor(tmp_path: Path) -> None:
    with Cluster(1) as cluster, samyama.connect(cluster.uri) as client:
        archiver = Archiver(client, open_store(str(tmp_path / "lost")), Policy(), 60)
        assert archiver.run(threading.Event(), 60)
        (node := cluster.node(1)).stop()
        shutil.rmtree(node.directory / "data")
        node.restart()
        with pytest.raises(Rejected, match="the cluster was restored"):
            archiver.run(threading.Event(), 60)
        run("archive", cluster.uri, "--to", tmp_path / "lost", "--once", code=4)
        assert "samyama_archive_lag_ms" not in node.metrics()
        run("archive", cluster.uri, "--to", tmp_path / "new", "--once")


def test_opening_the_directory_of_a_server_evicts_no_history() -> None:
    with Cluster(1, settings=FREQUENT_SNAPSHOTS) as cluster:
        query(cluster, "CREATE ()")
        for number in range(24):
            query(cluster, "MATCH (n) SET n.text = $text", text=chr(65 + number) * (1 << 20))
        (node := cluster.node(1)).kill()
        for _ in range(2):
            with samyama.open(node.directory / "data") as db:
                db.execute("MATCH (n) SET n.text = $text", text="z" * (8 << 20))
                assert db.execute("CALL samyama.history.range() YIELD earliest").value() == [0]


def test_a_transaction_that_would_break_the_feed_is_rejected() -> None:
    settings = {"limits": {"memory_bytes_max": 512 << 20}}
    with Cluster(1, settings=settings) as cluster, samyama.connect(cluster.uri) as db:
        for _ in range(8):
            db.execute("UNWIND range(1, 100) AS i CREATE ({text: $text + i})", text="x" * 100_000)
        db.execute(CAPTURE)
        feed = samyama.ChangeFeed(db, follow=False)
        with pytest.raises(ClientError, match="change data capture needs more memory"):
            db.execute("MATCH (n) SET n.flag = true")
        db.execute("MATCH (n) WITH n LIMIT 130 DELETE n")
        assert [change.event["operation"] for change in feed] == ["d"] * 130


def test_a_surviving_node_does_not_keep_an_archiver_on_the_successor(tmp_path: Path) -> None:
    with (
        Cluster(3) as old,
        Cluster(1) as successor,
        samyama.connect(old.uri) as client,
        samyama.connect(successor.uri) as other,
    ):
        archiver = Archiver(client, open_store(str(tmp_path)), Policy(interval_s=0.02), 60)
        assert archiver.run(threading.Event(), 60)
        old.wait_converged()
        for node in (old.followers("system")[0], old.leader(database="system")):
            node.kill()
        archiver._lookup, archiver._members = None, archiver._members + list_members(other)
        with pytest.raises(Rejected, match="the cluster was restored"):
            archiver.run(threading.Event(), 60)
