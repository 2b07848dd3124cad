"""Archiving to a directory: restore points, retention and corruption."""

from __future__ import annotations

import json
import shutil
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
from tests.cluster.history.archives import run
from tests.cluster.security.tenants import (
    PASSWORD,
    administer,
    connect,
    create_user,
    secure_cluster,
)

import samyama
from samyama._client.login import PASSWORD_VARIABLE
from samyama._transfer.archive import Archive, Archiver, Policy, Target, follower, open_store
from samyama._transfer.archive.layout import (
    ClockRecord,
    Database,
    Progress,
    format_time,
    list_timelines,
    read_status,
    write_status,
)
from samyama._transfer.errors import CorruptBackup
from samyama.errors import Rejected
from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltFailure

pytestmark = pytest.mark.cluster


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


class Source:
    """A new database with its archive. ``fingerprints`` has what the node reported after each write."""

    def __init__(self, cluster: Cluster, directory: Path) -> None:
        self.cluster, self.node, self.name = cluster, cluster.node(1), "films"
        self.directory, self.store = directory, open_store(str(directory / "archive"))
        self.fingerprints: dict[int, str] = {}
        administer(
            self.node, "CREATE OR REPLACE DATABASE films OPTIONS {txLogEnrichment: 'FULL'} WAIT"
        )

    def write(self, query: str = "CREATE (n:Film {at: timestamp()})-[:R]->(n)") -> int:
        [[number]] = administer(
            self.node, query, "CALL samyama.history.range() YIELD latest", db=self.name
        ).rows
        self.fingerprints[number] = self.node.status(database=self.name).fingerprint
        return int(number)

    def archiver(self, **policy: float) -> Archiver:
        return Archiver(
            samyama.connect(self.cluster.uri),
            self.store,
            Policy(interval_s=0.02, replaces_archive=True, **policy),
            60,
        )

    def archive(self, **policy: float) -> None:
        assert self.archiver(**policy).run(threading.Event(), 60)

    def fingerprint(self, until: Target) -> str:
        shutil.rmtree(directory := self.directory / "restored", ignore_errors=True)
        directory.mkdir()
        return (
            Archive(self.store, lambda _: None)
            .as_backup(directory, until, self.name)
            .graphs[self.name]
            .fingerprint
        )

    def files(self, pattern: str) -> list[Path]:
        return sorted(self.directory.glob(f"archive/films_*/*.{pattern}"))

    def problems(self) -> str:
        return "\n".join(Archive(self.store, lambda _: None).verify().problems)


@pytest.fixture
def source(cluster: Cluster, tmp_path: Path) -> Source:
    return Source(cluster, tmp_path)


def test_every_transaction_can_be_restored_and_corruption_is_reported(source: Source) -> None:
    for _ in range(4):
        source.archive()
        last = [source.write(), source.write()][-1]
    source.archive()
    listed = [
        json.loads(line)
        for line in run("history", source.store, "--database", "films", "--json").splitlines()
    ]
    assert listed == [
        json.loads(line)
        for line in run("history", source.cluster.uri, "--database", "films", "--json").splitlines()
    ]
    times = {row["txId"]: Target.parse(row["commitTime"]).time_us or 0 for row in listed}
    for number, fingerprint in source.fingerprints.items():
        assert (
            source.fingerprint(Target(number + 1))
            == source.fingerprint(Target(time_us=times[number] + 1))
            == fingerprint
        )
    assert source.fingerprint(Target(time_us=times[last])) == source.fingerprints[last - 1]
    for until in (
        Target(last + 2),
        Target.parse("2999-01-01T00:00Z"),
        Target.parse("2001-01-01T00:00Z"),
    ):
        with pytest.raises(Rejected):
            source.fingerprint(until)
    assert "intact" in run("backup", "verify", source.store)

    for file in (source.files("run")[1], source.files("run")[-1]):
        original, reached = file.read_bytes(), int(file.name.partition("-")[0]) - 1
        for content in (
            original[:-1],
            original[:-9] + b"x" + original[-8:],
            source.files("run")[0].read_bytes(),
            None,
        ):
            file.unlink() if content is None else file.write_bytes(content)
            message = (
                f"has no log file with the transactions {reached + 1} to"
                if content is None
                else file.name
            )
            with pytest.raises(
                CorruptBackup, match=f"(?s){message}.*recoverable point is transaction {reached} "
            ):
                source.fingerprint(Target())
            assert message in source.problems()
            assert source.fingerprint(Target(reached + 1)) == source.fingerprints[reached]
        file.write_bytes(original)
    source.files("graph")[0].write_bytes(b"")
    assert source.files("graph")[0].name in run("backup", "verify", source.store, code=1)


def test_a_transaction_of_any_size_fits_and_a_gap_leads_to_a_new_snapshot(source: Source) -> None:
    source.archive()
    before = source.write()
    large = source.write("UNWIND range(1, 20000) AS i CREATE ()")
    source.archive()
    assert len(source.files("graph")) == 1
    lost: list[int] = []
    earliest = "CALL samyama.history.range() YIELD earliest"
    while administer(source.node, earliest, db=source.name).rows[0][0] < large + 2:
        lost.append(source.write("UNWIND range(1, 2000) AS i CREATE ({i: i})"))
    source.archive()
    for number in (before, large, lost[-1]):
        assert source.fingerprint(Target(number + 1)) == source.fingerprints[number]
    with pytest.raises(CorruptBackup, match=f"recoverable point is transaction {large} "):
        source.fingerprint(Target(lost[1]))
    assert f"has no log file with the transactions {large + 1} to {lost[-1]}" in source.problems()


def test_the_archiver_survives_an_outage_merges_runs_and_expires_old_ones(
    source: Source, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(follower, "MERGED_FILES_MAX", 3)
    stop, archiver, path = threading.Event(), source.archiver(), source.directory / "archive"
    thread = threading.Thread(target=archiver.run, args=(stop,))

    def lag() -> Any:
        return administer(
            source.node,
            "CALL samyama.archive() YIELD database, archivedTxId, lagMillis"
            " WHERE database = 'films' RETURN archivedTxId, lagMillis",
        ).rows

    def wait_for(number: int) -> None:
        wait_until(f"transaction {number} in the archive", lambda: lag() == [[number, 0]], 60)

    thread.start()
    try:
        for _ in range(8):
            wait_for(source.write())
        path.rename(path.with_name("away"))
        number = source.write()
        wait_until(
            "the outage to be noticed", lambda: "films" in archiver.problems and lag()[0][1] > 0, 60
        )
        assert lag()[0][0] == number - 1
        assert not path.exists()
        path.with_name("away").rename(path)
        wait_for(number)
    finally:
        stop.set()
        thread.join()
    assert len(source.files("run")) <= 4
    assert source.fingerprint(Target(number)) == source.fingerprints[number - 1]
    wait_until(
        "a second snapshot",
        lambda: source.archive(snapshot_every_s=0.001) or len(source.files("graph")) == 2,
        60,
    )
    source.archive(keep_s=0.001)
    assert (len(source.files("graph")), source.files("run"), source.problems()) == (1, [], "")
    assert source.fingerprint(Target()) == source.fingerprints[number]


def test_a_running_archiver_reports_and_repairs_its_marker(source: Source) -> None:
    running, before = (
        source.archiver(),
        source.node.metrics("system")["samyama_archive_failures_total"],
    )
    source.store.write("ARCHIVE", b"corrupt")
    assert running.run(threading.Event(), 60)
    assert not source.problems()
    assert source.node.metrics("system")["samyama_archive_failures_total"] == before + 1

    running, marker = source.archiver(), source.directory / "archive/ARCHIVE"
    marker.write_bytes(b"corrupt")
    assert "a restore does not need it" in source.problems()
    marker.unlink()
    marker.mkdir()
    assert not running.run(threading.Event(), 2)
    running.run(threading.Event(), 0)
    assert source.node.metrics("system")["samyama_archive_failures_total"] == before + 2


def test_a_run_without_keep_uses_the_retention_of_the_archive(source: Source) -> None:
    once = ("archive", source.cluster.uri, "--to", source.store, "--once")
    source.archive(keep_s=30 * 86_400)
    source.write()
    wait_until(
        "a second snapshot",
        lambda: source.archive(snapshot_every_s=0.001) or len(source.files("graph")) == 2,
        60,
    )
    ten_days_us = 10 * 86_400 * 10**6
    for file in source.files("graph"):
        number, time_us, rest = file.name.split("-")
        file.rename(file.with_name(f"{number}-{max(0, int(time_us) - ten_days_us)}-{rest}"))
    oldest = source.files("graph")[0]
    run(*once)
    assert oldest.exists()

    running = source.archiver(keep_s=86_400)
    source.archive(keep_s=30 * 86_400)
    assert running.run(threading.Event(), 60)
    source.store.delete("RETENTION")
    with pytest.raises(CorruptBackup, match=r"RETENTION is missing.*--keep"):
        source.archive()
    assert "RETENTION is missing" in source.problems()
    assert oldest.exists()

    run(*once, "--keep", "7d")
    assert not oldest.exists()


def test_stopped_and_dropped_databases_can_be_restored(source: Source) -> None:
    source.archive()
    number = source.write()
    administer(source.node, "STOP DATABASE films WAIT")
    source.archive()
    assert source.fingerprint(Target()) == source.fingerprints[number]
    administer(source.node, "START DATABASE films WAIT")
    number = source.write()
    source.archive()
    administer(source.node, "DROP DATABASE films WAIT")
    source.archive()
    assert "films: 2 nodes" in run(
        "restore", source.store, "--to", source.cluster.uri, "--database", "films"
    )
    assert source.node.status(database="films").fingerprint == source.fingerprints[number]
    assert administer(source.node, "SHOW DATABASE films YIELD options").rows == [
        [{"txLogEnrichment": "FULL"}]
    ]
    source.archive(keep_s=0.001)
    wait_until(
        "the dropped one to expire",
        lambda: source.archive(keep_s=0.001) or len(source.files("graph")) == 1,
        60,
    )
    assert set(read_status(source.store).databases) == set(list_timelines(source.store))
    assert Database("system", 0) in read_status(source.store).databases


def test_a_database_that_was_down_before_its_drop_can_be_restored(source: Source) -> None:
    number = source.write()
    source.archive()
    status, _ = read_status(source.store)
    films = max(entry for entry in status if entry.name == "films")
    administer(source.node, "CREATE ROLE oncall", "DROP ROLE oncall")
    source.archive(snapshot_every_s=0.001)
    administer(source.node, "DROP DATABASE films WAIT")
    source.archive()
    # As if it had had no leader since the first run, and `system` had expired up to then.
    later, clock = read_status(source.store)
    write_status(source.store, later | {films: status[films]}, clock)
    min(source.directory.glob("archive/system_0/*.graph")).unlink()
    assert source.fingerprint(Target()) == source.fingerprints[number]


def test_a_database_that_is_newer_than_the_listing_does_not_expire(source: Source) -> None:
    """An archiver in a partition shares the archive with one that sees new databases."""
    source.archive()
    status, clock = read_status(source.store)
    films, newer = max(entry for entry in status if entry.name == "films"), Database("newer", 9_999)
    shutil.copytree(*(source.directory / "archive" / entry.folder for entry in (films, newer)))
    write_status(source.store, status | {newer: status[films]}, clock)
    for _ in range(3):
        source.archive(keep_s=0.001)
    assert list_timelines(source.store)[newer].snapshots


def test_the_retention_of_a_dropped_database_begins_at_the_drop(source: Source) -> None:
    source.write()
    source.archive()
    administer(source.node, "DROP DATABASE films WAIT")
    # As if it had been without a leader for longer than the retention period.
    status, clock = read_status(source.store)
    films = max(entry for entry in status if entry.name == "films")
    write_status(source.store, status | {films: Progress(status[films].last, 1)}, clock)
    # The archiver's clock is a day behind when it first sees the drop.
    with patch("samyama._core.now_us", lambda: time.time_ns() // 1_000 - 86_400_000_000):
        source.archiver(keep_s=3_600).run(threading.Event(), 2)
    assert read_status(source.store).databases[films].dropped_us
    for _ in range(2):
        source.archive(keep_s=3_600)
    assert list_timelines(source.store)[films].snapshots


@pytest.mark.parametrize("is_dropped", [False, True])
def test_an_archive_that_begins_with_a_stopped_database_continues_after_its_start(
    source: Source, is_dropped: bool
) -> None:
    numbers = [source.write()]
    administer(source.node, "STOP DATABASE films WAIT")
    source.archive()
    stopped_us = time.time_ns() // 1_000
    administer(source.node, "START DATABASE films WAIT")
    numbers += [source.write(), source.write()]
    if is_dropped:
        administer(source.node, "DROP DATABASE films WAIT")
    source.archive()
    assert source.fingerprint(Target(time_us=stopped_us)) == source.fingerprints[numbers[0]]
    assert source.fingerprint(Target(numbers[2])) == source.fingerprints[numbers[1]]
    assert source.problems() == ""


@pytest.mark.parametrize("command", ["DROP", "STOP"])
def test_the_last_writes_before_a_database_closes_are_archived(
    source: Source, command: str
) -> None:
    source.archive()
    administer(source.node, "STOP DATABASE films WAIT", "START DATABASE films WAIT")
    numbers = [source.write(), source.write()]
    before_us = time.time_ns() // 1_000
    administer(source.node, f"{command} DATABASE films WAIT")
    source.archive()
    assert source.fingerprint(Target(numbers[1])) == source.fingerprints[numbers[0]]
    assert source.fingerprint(Target(time_us=before_us)) == source.fingerprints[numbers[1]]


def test_a_stopped_database_can_be_restored_up_to_its_drop(source: Source) -> None:
    number = source.write()
    administer(source.node, "STOP DATABASE films WAIT")
    source.archive()
    before_us = time.time_ns() // 1_000
    administer(source.node, "DROP DATABASE films WAIT")
    source.archive()
    assert source.fingerprint(Target(time_us=before_us)) == source.fingerprints[number]


@pytest.mark.parametrize("by_time", [False, True])
def test_a_dropped_database_is_restored_with_its_earlier_and_later_denials(
    source: Source, by_time: bool
) -> None:
    source.archive()
    administer(source.node, "DENY READ {early} ON GRAPH films NODES * TO reader")
    number = source.write()
    until = format_time(time.time_ns() // 1_000) if by_time else number + 1
    source.write()
    administer(
        source.node,
        "REVOKE DENY READ {early} ON GRAPH films NODES * FROM reader",
        "DENY READ {late} ON GRAPH films NODES * TO reader",
        "DROP DATABASE films WAIT",
    )
    source.archive()
    run(
        "restore",
        source.store,
        "--to",
        source.cluster.uri,
        "--database",
        "films",
        "--until",
        until,
    )
    denied = "SHOW PRIVILEGES YIELD access, graph, resource WHERE access = 'DENIED' AND graph = 'films' RETURN resource"
    assert sorted(administer(source.node, denied).rows) == [["property(early)"], ["property(late)"]]


def test_a_database_that_is_no_longer_a_home_is_restored_with_the_denials_on_home(
    source: Source,
) -> None:
    administer(
        source.node,
        "CREATE ROLE moved",
        "DENY READ {hidden} ON HOME GRAPH NODES * TO moved",
        f"CREATE USER mover SET PASSWORD '{PASSWORD}' SET HOME DATABASE films",
    )
    source.write()
    source.archive()
    administer(source.node, "DROP DATABASE films WAIT", "ALTER USER mover REMOVE HOME DATABASE")
    run("restore", source.store, "--to", source.cluster.uri, "--database", "films")
    denied = "SHOW ROLE moved PRIVILEGES YIELD graph WHERE graph = 'films'"
    assert administer(source.node, denied).rows == [["films"]]
    administer(source.node, "DROP USER mover", "DROP ROLE moved")


def test_a_copy_of_a_home_database_gets_the_denials_on_home(source: Source) -> None:
    def denied_on_copy() -> list[list[Any]]:
        source.archive()
        run(
            "restore",
            source.store,
            "--to",
            source.cluster.uri,
            "--database",
            "films",
            "--as",
            "copy",
        )
        rows = administer(
            source.node, "SHOW PRIVILEGES YIELD graph, resource WHERE graph = 'copy'"
        ).rows
        administer(source.node, "DROP DATABASE copy WAIT")
        return rows

    administer(
        source.node,
        "CREATE ROLE homebound",
        "DENY READ {secret} ON HOME GRAPH NODES * TO homebound",
    )
    assert denied_on_copy() == []
    administer(
        source.node,
        "CREATE ALIAS movies FOR DATABASE films",
        f"CREATE USER fan SET PASSWORD '{PASSWORD}' SET HOME DATABASE movies",
    )
    assert denied_on_copy() == [["copy", "property(secret)"]]
    administer(
        source.node, "DROP USER fan", "DROP ALIAS movies FOR DATABASE", "DROP ROLE homebound"
    )


@pytest.mark.parametrize("damage", [Path.touch, Path.mkdir], ids=["corrupt", "unreadable"])
def test_archiving_continues_while_expiry_fails(
    source: Source, damage: Callable[[Path], None]
) -> None:
    source.archive()
    archiver, number = source.archiver(), source.write()
    (retention := source.directory / "archive/RETENTION").unlink()
    damage(retention)
    assert archiver.run(threading.Event(), 60)
    assert "expiry" in archiver.problems
    assert source.fingerprint(Target()) == source.fingerprints[number]


def test_a_database_that_the_archive_lacks_is_reported(source: Source) -> None:
    source.archive()
    status = read_status(source.store).databases
    films = max(entry for entry in status if entry.name == "films")
    write_status(source.store, status | {films: Progress(status[films].last, 1)}, ClockRecord())
    assert "`films` is only known to be complete until 1970" in source.problems()
    write_status(
        source.store,
        {entry: watermark for entry, watermark in status.items() if entry != films},
        ClockRecord(),
    )
    shutil.rmtree(source.directory / "archive" / films.folder)
    assert "`films` is listed in `system`, and was never archived" in source.problems()


@pytest.mark.parametrize(("has_run", "stops"), [(False, False), (True, False), (True, True)])
def test_a_rewound_cluster_does_not_continue_its_archive(
    tmp_path: Path, has_run: bool, stops: bool
) -> None:
    with Cluster(1) as cluster:
        node, store = cluster.node(1), open_store(str(tmp_path / "archive"))

        def archive() -> Archiver:
            archiver = Archiver(samyama.connect(cluster.uri), store, Policy(interval_s=0.02), 60)
            archiver.run(threading.Event(), 1)
            return archiver

        # This only registers the archive.
        Archiver(samyama.connect(cluster.uri), store, Policy(), 60)
        node.kill()
        shutil.copytree(node.directory / "data", tmp_path / "old")
        for value in (1, 2):
            node.kill()
            shutil.rmtree(node.directory / "data")
            shutil.copytree(tmp_path / "old", node.directory / "data")
            node.restart()
            if has_run and value == 1:
                wait_until("the first snapshot", lambda: len(archive().status) == 2, 60)
            with cluster.driver() as driver:
                driver.execute_query("CREATE ()" if value == 1 else "CREATE (), ()")
            if value == 1:
                wait_until(
                    "the write",
                    lambda: archive().status.get(Database("neo4j", 1), Progress(0, 0)).last,
                    60,
                )
        if stops:
            with cluster.driver() as driver:
                driver.execute_query("CREATE ()")
                driver.execute_query("STOP DATABASE neo4j WAIT", database_="system")
        problem = wait_until(
            "a rejection", lambda: archive().problems.get("the snapshot of " * stops + "neo4j"), 60
        )
        assert "differs from the archived one" in problem[0]
        assert not list(tmp_path.glob("archive/*/*.stopped"))
        # A stopped database has no metrics, so `system` raises its alert.
        name = "system" if stops else "neo4j"
        wait_until("a lag", lambda: archive() and node.metrics(name)["samyama_archive_lag_ms"], 60)


def test_an_archive_rejects_a_foreign_directory_or_cluster(source: Source) -> None:
    (source.directory / "notes.txt").write_text("mine")
    assert "use an empty location" in run(
        "archive", source.cluster.uri, "--to", source.directory, "--once", code=4
    )
    source.archive()
    with Cluster(1) as other, pytest.raises(Rejected, match="archive of another cluster"):
        Archiver(samyama.connect(other.uri), source.store, Policy(), 60)


def test_time_travel_and_the_feed_use_current_privileges(source: Source) -> None:
    number = source.write("CREATE (:Secret {code: 7}), (:Film)")
    source.write("MATCH (n) DELETE n")
    create_user(source.node, "ada", "admin")
    administer(
        source.node,
        "CREATE OR REPLACE ROLE blind",
        "DENY TRAVERSE ON GRAPH films NODES Secret TO blind",
        "GRANT ROLE blind TO ada",
    )
    with connect(source.node, "ada") as connection:
        time_travel = {"db": "films", "mode": "r", "tx_metadata": {"samyama.as_of": number}}
        assert connection.run("MATCH (n) RETURN labels(n)", **time_travel).rows == [[["Film"]]]
        connection.run("CREATE (:Film)", db="films", imp_user="neo4j")
    for call in (
        "db.cdc.query()",
        "samyama.history.transactions()",
        f"samyama.history.changes({number})",
    ):
        with (
            connect(source.node, "ada") as connection,
            pytest.raises(BoltFailure, match="whole graph"),
        ):
            connection.run(f"CALL {call}", db="films")
    administer(
        source.node,
        "CREATE OR REPLACE ROLE blind",
        "DENY EXECUTE BOOSTED PROCEDURE db.cdc.* ON DBMS TO blind",
        "GRANT ROLE blind TO ada",
    )
    with (
        connect(source.node, "ada") as connection,
        pytest.raises(BoltFailure, match="execute_boosted"),
    ):
        connection.run("CALL db.cdc.query()", db="films")
    position = source.directory / "position"
    arguments = (
        "changes",
        source.cluster.uri,
        "--database",
        "films",
        "--from",
        "earliest",
        "--once",
        "--position-file",
        position,
    )
    last = json.loads(run(*arguments).splitlines()[-1])["metadata"]
    assert (last["executingUser"], last["authenticatedUser"], last["connectionType"]) == (
        "neo4j",
        "ada",
        "bolt",
    )
    source.write()
    assert [json.loads(line)["event"]["eventType"] for line in run(*arguments).splitlines()] == [
        "n",
        "r",
    ]
