"""Archiving to a directory: restore points, retention and corruption."""

import errno
import json
import re
import shutil
import threading
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from tests.cluster.history.archive.source import Source
from tests.cluster.history.archives import run
from tests.cluster.security.tenants import (
    administer,
    connect,
    create_user,
)

import samyama
from samyama._transfer.archive import (
    Archive,
    Archiver,
    Policy,
    Target,
    follower,
    open_store,
    replay,
)
from samyama._transfer.archive.layout import (
    ClockRecord,
    Database,
    Progress,
    list_timelines,
    read_status,
    write_status,
)
from samyama._transfer.archive.sources import fetch_log
from samyama._transfer.errors import CorruptBackup
from samyama.errors import Rejected, Unavailable
from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltFailure

pytestmark = pytest.mark.cluster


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
    seen = administer(source.node, earliest, db=source.name).rows[0][0]
    output = run("archive", source.cluster.uri, "--to", source.store, "--once", code=1)
    # Eviction runs in the background, and may have continued since.
    [kept] = map(int, re.findall(rf"has gaps. films: transactions {large + 1} to (\d+)", output))
    assert kept >= seen
    for number in (before, large, kept, lost[-2], lost[-1]):
        assert source.fingerprint(Target(number + 1)) == source.fingerprints[number]
    with pytest.raises(CorruptBackup, match=f"recoverable point is transaction {large} "):
        source.fingerprint(Target(lost[1]))
    assert f"and before transaction {kept} can be reached" in source.problems()


def test_the_beginning_of_a_later_database_is_fetched_again_or_reported(source: Source) -> None:
    source.write()
    source.archive()
    administer(
        source.node,
        "CREATE DATABASE later OPTIONS {copyOf: 'films'} WAIT",
        "ALTER DATABASE later SET ACCESS READ WRITE",
    )
    source.name, source.fingerprints = "later", {}
    loaded, _ = source.write(), source.write("MATCH (n) DETACH DELETE n")
    administer(source.node, "STOP DATABASE later WAIT")
    # Otherwise the node serves the history of the stopped database for another minute.
    source.node.kill()
    source.node.restart()
    once = ("archive", source.cluster.uri, "--to", source.store, "--once")
    assert "later was stopped before transactions" in run(*once, code=1)
    assert "later was stopped before transactions" in source.problems()
    wait_until("the alert", lambda: source.node.metrics("system")["samyama_archive_lag_ms"], 60)
    with pytest.raises(Rejected, match="after START DATABASE"):
        source.fingerprint(Target(loaded + 1))
    administer(source.node, "START DATABASE later WAIT")
    for _ in range(2):
        source.archive()
        assert (source.fingerprint(Target(loaded + 1)), source.problems()) == (
            source.fingerprints[loaded],
            "",
        )
        min(source.directory.glob("archive/later_*/*.run")).unlink()
        assert "has no log file with the transactions 1 to" in source.problems()
    administer(source.node, "DROP DATABASE later WAIT")


@pytest.mark.parametrize("is_copy", [False, True])
def test_a_database_that_is_created_during_an_outage_is_archived_from_its_start(
    source: Source, is_copy: bool
) -> None:
    source.write()
    source.archive()
    options = "OPTIONS {copyOf: 'films'}" * is_copy
    administer(
        source.node,
        f"CREATE DATABASE later {options} WAIT",
        "ALTER DATABASE later SET ACCESS READ WRITE",
    )
    source.name, source.fingerprints = "later", {}
    loaded, before_us = source.write(), time.time_ns() // 1_000
    source.write("MATCH (n) DETACH DELETE n")
    if not is_copy:
        administer(source.node, "DROP DATABASE later WAIT")
    source.archive()
    for until in (Target(loaded + 1), Target(time_us=before_us)):
        assert source.fingerprint(until) == source.fingerprints[loaded]
    verification = Archive(source.store, lambda _: None).verify()
    assert verification.problems == []
    assert f"from transaction {loaded - 1} to" in next(
        text for text in verification.ranges if "later" in text
    )
    administer(source.node, "DROP DATABASE later IF EXISTS WAIT")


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
        rest, _, taken_us = file.stem.rpartition("-")
        file.rename(file.with_stem(f"{rest}-{max(0, int(taken_us) - ten_days_us)}"))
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


def test_a_shorter_retention_makes_room_in_a_full_store(
    source: Source, monkeypatch: pytest.MonkeyPatch
) -> None:
    source.archive()
    number = source.write()
    wait_until(
        "a second snapshot",
        lambda: source.archive(snapshot_every_s=0.001) or len(source.files("graph")) == 2,
        60,
    )
    write = source.store.write

    def write_unless_full(name: str, content: bytes | Path) -> None:
        if len(source.files("graph")) > 1:
            raise OSError(errno.ENOSPC, "No space left on device")
        write(name, content)

    monkeypatch.setattr(source.store, "write", write_unless_full)
    source.archive(keep_s=0.001)
    assert len(source.files("graph")) == 1
    assert source.fingerprint(Target()) == source.fingerprints[number]


def test_snapshots_back_off_while_the_store_is_full(
    source: Source, monkeypatch: pytest.MonkeyPatch
) -> None:
    source.archive()
    source.write()
    write, attempts_s, stop = source.store.write, [], threading.Event()

    def reject_snapshots(name: str, content: bytes | Path) -> None:
        if not name.endswith(".graph"):
            return write(name, content)
        attempts_s.append(time.monotonic())
        if len(attempts_s) == 6:
            stop.set()
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(source.store, "write", reject_snapshots)
    source.archiver(snapshot_every_s=0.001).run(stop)
    # Two rounds of 20 ms, doubled five times.
    assert attempts_s[5] - attempts_s[4] >= 1.28


def test_expired_transactions_are_not_missed_after_the_status_is_lost(
    source: Source, caplog: pytest.LogCaptureFixture
) -> None:
    source.archive()
    administer(source.node, "CREATE OR REPLACE DATABASE films WAIT")
    source.write()
    # This evicts the first transactions, so that they cannot be fetched again.
    for _ in range(3):
        source.write(
            "CREATE (:Film {text: reduce(s = '', i IN range(1, 4000) | s + randomUUID())})"
        )
        source.archive()
    wait_until(
        "expiry",
        lambda: source.archive(keep_s=0.001, snapshot_every_s=0.001) or not source.files("run"),
        60,
    )
    source.store.delete("STATUS")
    source.archive()
    assert "are missing" not in caplog.text


def test_a_verification_that_cannot_run_is_a_failure(
    source: Source, monkeypatch: pytest.MonkeyPatch
) -> None:
    source.archive()
    full = OSError(errno.ENOSPC, "No space left on device")
    monkeypatch.setattr(replay, "scratch_directory", Mock(side_effect=full))
    archiver = source.archiver(verify_every_s=0.001)
    assert archiver.run(threading.Event(), 60)
    assert archiver.verification_error is full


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


def test_an_unreadable_snapshot_counts_as_corrupt(source: Source) -> None:
    source.archive()
    number = source.write()
    source.archive(snapshot_every_s=0.001)
    (newest := source.files("graph")[-1]).unlink()
    # Reading this fails with EIO.
    newest.symlink_to("/proc/self/mem")
    assert newest.name in source.problems()
    assert source.fingerprint(Target()) == source.fingerprints[number]


def test_a_transaction_that_cannot_be_fetched_does_not_block_the_later_ones(
    source: Source, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fetch_others(database: Database, after: int, sources: list[Any]) -> Any:
        if database.name == "films" and after < blocked:
            raise Unavailable("too little free memory")
        return fetch_log(database, after, sources)

    def is_protected(number: int) -> bool:
        archiver.run(threading.Event(), 0)
        timelines = list_timelines(source.store)
        return (
            timelines[max(entry for entry in timelines if entry.name == "films")].restorable()
            == number
        )

    source.archive()
    blocked, archiver = source.write(), source.archiver()
    with monkeypatch.context() as patched:
        patched.setattr(follower, "fetch_log", fetch_others)
        patched.setattr(follower, "STALL_S_MAX", 0)
        for _ in range(2):
            wait_until("the write", partial(is_protected, number := source.write()), 60)
        archiver.run(threading.Event(), 0)
        assert [entry.last for key, entry in archiver.status.items() if key.name == "films"] == [
            number
        ]
        assert archiver.gaps
    source.archive()
    assert source.problems() == ""
    assert source.fingerprint(Target(blocked + 1)) == source.fingerprints[blocked]
