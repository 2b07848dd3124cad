"""Archiving and restoring databases that were stopped or dropped."""

import shutil
import threading
import time
from typing import Any
from unittest.mock import patch

import pytest
from msgspec.structs import replace
from tests.cluster.history.archive.source import Source
from tests.cluster.history.archives import run
from tests.cluster.security.tenants import (
    PASSWORD,
    administer,
)

from samyama._transfer.archive import Target
from samyama._transfer.archive.layout import (
    Database,
    Progress,
    format_time,
    list_timelines,
    read_status,
    write_status,
)
from samyama.errors import Rejected
from samyama.testing import wait_until

pytestmark = pytest.mark.cluster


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
    assert not source.files("graph")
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


@pytest.mark.parametrize("sees_it_stopped", [True, False])
def test_a_stopped_database_can_be_restored_up_to_its_drop(
    source: Source, sees_it_stopped: bool
) -> None:
    source.archive()
    number = source.write()
    administer(source.node, "STOP DATABASE films WAIT")
    if sees_it_stopped:
        source.archive()
    before_us = time.time_ns() // 1_000
    administer(source.node, "DROP DATABASE films WAIT")
    source.archive()
    assert bool(source.files("stopped")) == sees_it_stopped
    assert source.fingerprint(Target(time_us=before_us)) == source.fingerprints[number]


def test_an_earlier_stop_does_not_vouch_for_a_later_one(source: Source) -> None:
    source.write()
    source.archive()
    administer(source.node, "STOP DATABASE films WAIT")
    with patch("samyama._transfer.archive.archiver.take_snapshot", side_effect=OSError):
        source.archiver().run(threading.Event(), 0)
    assert any(progress.is_closed for progress in read_status(source.store).databases.values())
    administer(source.node, "START DATABASE films WAIT")
    source.write()
    administer(source.node, "STOP DATABASE films WAIT")
    before_us = time.time_ns() // 1_000
    administer(source.node, "DROP DATABASE films WAIT")
    # The last write is lost with the closed history.
    source.node.kill()
    source.node.restart()
    source.archive()
    with pytest.raises(Rejected, match="only known to be complete until"):
        source.fingerprint(Target(time_us=before_us))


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


def test_a_missing_log_file_of_a_dropped_database_is_reported(source: Source) -> None:
    source.archive()
    number = source.write()
    source.archive()
    administer(source.node, "DROP DATABASE films WAIT")
    source.archive()
    source.files("run")[0].unlink()
    # Otherwise the node still has the history of the dropped database.
    source.node.kill()
    source.node.restart()
    once = ("archive", source.cluster.uri, "--to", source.store, "--once")
    assert f"films: transactions {number} to {number} are missing" in run(*once, code=1)
    assert source.node.metrics("system")["samyama_archive_failures_total"] == 1


def test_a_folder_selects_a_replaced_database_and_system_outlives_it(source: Source) -> None:
    number = source.write()
    source.archive()
    [folder] = source.directory.glob("archive/films_*")
    administer(source.node, "CREATE OR REPLACE DATABASE films WAIT")
    source.archive(snapshot_every_s=0.001)
    # The snapshots of `system` are past their retention, but the drop is not.
    status, clock = read_status(source.store)
    replaced = min(entry for entry in status if entry.name == "films")
    dropped = replace(status[replaced], dropped_us=2**52)
    write_status(source.store, status | {replaced: dropped}, clock)
    source.archive(keep_s=0.001)
    restore = ("restore", source.store, "--to", source.cluster.uri, "--database", folder.name)
    run(*restore, "--as", "earlier")
    assert source.node.status(database="earlier").fingerprint == source.fingerprints[number]
    administer(source.node, "DROP DATABASE earlier WAIT")


def test_a_dropped_database_expires_although_its_status_was_lost(
    source: Source, caplog: pytest.LogCaptureFixture
) -> None:
    source.write()
    source.archive()
    administer(source.node, "DROP DATABASE films WAIT")
    source.node.kill()
    source.node.restart()
    source.store.write("STATUS", b"corrupt")
    source.archive()
    assert "It is rebuilt" in caplog.text
    wait_until("expiry", lambda: source.archive(keep_s=0.001) or not source.files("graph"), 60)


def test_a_dropped_database_that_another_archiver_has_expired_is_forgotten(
    source: Source, caplog: pytest.LogCaptureFixture
) -> None:
    source.write()
    source.archive()
    administer(source.node, "DROP DATABASE films WAIT")
    source.archive(keep_s=3_600)
    status, clock = read_status(source.store)
    films = max(entry for entry in status if entry.name == "films")
    # This archiver saw the drop a minute later than the other one.
    dropped = replace(status[films], dropped_us=status[films].dropped_us - 3_540_000_000)
    write_status(source.store, status | {films: dropped}, clock)
    shutil.rmtree(source.directory / "archive" / films.folder)
    source.archive()
    assert films not in read_status(source.store).databases
    assert "is missing" not in caplog.text


def test_an_expired_database_is_not_archived_again_from_its_closed_history(source: Source) -> None:
    source.archive()
    administer(source.node, "CREATE OR REPLACE DATABASE films WAIT")
    source.write()
    administer(source.node, "DROP DATABASE films WAIT")
    archiver = source.archiver(keep_s=0.001)
    wait_until("expiry", lambda: archiver.run(threading.Event(), 60) and not source.files("*"), 60)
    with patch.object(source.store, "write", wraps=source.store.write) as write:
        assert archiver.run(threading.Event(), 60)
    assert not [call for call in write.call_args_list if call.args[0].startswith("films")]


def test_a_copy_that_is_stopped_without_a_write_has_no_gap(source: Source) -> None:
    number = [source.write() for _ in range(3)][-1]
    source.archive()
    run("restore", source.store, "--to", source.cluster.uri, "--database", "films", "--as", "idle")
    administer(source.node, "STOP DATABASE idle WAIT")
    source.archive()
    assert source.problems() == ""
    source.name = "idle"
    assert source.fingerprint(Target()) == source.fingerprints[number]
    administer(source.node, "DROP DATABASE idle WAIT")


def test_a_longer_retention_does_not_miss_what_has_expired(source: Source) -> None:
    source.archive()
    source.write()
    wait_until(
        "a second snapshot",
        lambda: source.archive(snapshot_every_s=0.001) or len(source.files("graph")) == 2,
        60,
    )
    administer(source.node, "DROP DATABASE films WAIT")
    source.archive()
    # The first snapshot is past its retention, but the drop is not.
    status, clock = read_status(source.store)
    films = max(entry for entry in status if entry.name == "films")
    write_status(source.store, status | {films: replace(status[films], dropped_us=2**52)}, clock)
    wait_until(
        "expiry", lambda: source.archive(keep_s=0.001) or len(source.files("graph")) == 1, 60
    )
    source.archive(keep_s=3_600)
    assert source.problems() == ""


def test_a_copy_that_is_dropped_before_its_first_snapshot_is_reported(source: Source) -> None:
    source.write()
    source.archive()
    run("restore", source.store, "--to", source.cluster.uri, "--database", "films", "--as", "brief")
    administer(source.node, "CREATE ()", db="brief")
    administer(source.node, "DROP DATABASE brief WAIT")
    once = ("archive", source.cluster.uri, "--to", source.store, "--once")
    assert "has gaps. brief" in run(*once, code=1)
    assert "has no usable snapshot" in source.problems()
    # Later tests must not find its history.
    source.node.kill()
    source.node.restart()


def test_an_archiver_that_was_paused_keeps_the_progress_of_another(
    source: Source, monkeypatch: pytest.MonkeyPatch
) -> None:
    paused = source.archiver()
    assert paused.run(threading.Event(), 60)
    number = source.write()
    source.archive()
    administer(source.node, "DROP DATABASE films WAIT")
    source.node.kill()
    source.node.restart()
    monkeypatch.setattr("samyama._transfer.archive.followers.PAUSE_S_MAX", -1)
    monkeypatch.setattr("samyama._transfer.archive.archiver.STATUS_EVERY_S", 0)
    paused.run(threading.Event(), 0)
    status = read_status(source.store).databases
    assert status[max(entry for entry in status if entry.name == "films")].last == number


def test_an_empty_database_that_is_dropped_between_two_runs_can_be_restored(source: Source) -> None:
    source.archive()
    administer(source.node, "CREATE DATABASE scratch WAIT")
    empty, existed_us = source.node.status(database="scratch").fingerprint, time.time_ns() // 1_000
    administer(source.node, "DROP DATABASE scratch WAIT")
    source.archive()
    source.name = "scratch"
    assert source.fingerprint(Target(time_us=existed_us)) == empty
