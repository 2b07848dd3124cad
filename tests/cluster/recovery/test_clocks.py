"""A wrong clock never makes point-in-time recovery silently wrong."""

import os
import re
import time
from datetime import datetime, timedelta
from pathlib import Path
from unittest.mock import patch

import pytest
from tests.cluster.recovery.helpers import (
    TIMEOUT_S,
    administer,
    archive_once,
    cli,
    injected,
    local,
    now,
    query,
    restored_nodes,
)

import samyama
from samyama._base.exit_codes import Exit
from samyama._ops.inspect.identity import read_corrections
from samyama._transfer.archive import open_store
from samyama._transfer.archive.layout import (
    ClockStep,
    Database,
    LogFile,
    SnapshotFile,
    Timeline,
    list_timelines,
    read_status,
)
from samyama.errors import Rejected
from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.faults import (
    ClockJump,
    instrument,
)

pytestmark = pytest.mark.cluster

EIGHT_HOURS_S = 8 * 3_600
ORDERS = "UNWIND range(1, $count) AS i CREATE (:Order)"


def test_an_outlier_stamps_the_time_of_its_cluster(tmp_path: Path) -> None:
    with instrument(Cluster(3)) as cluster:
        archive_once(cluster, tmp_path)
        query(cluster, ORDERS, count=8)
        for offset_s, direction in ((EIGHT_HOURS_S, "ahead"), (-EIGHT_HOURS_S, "behind")):
            with injected(cluster, ClockJump(offset_s)) as node:
                [stamp_ms] = query(cluster, "CREATE (n:Order {at: timestamp()}) RETURN n.at")
                assert abs(stamp_ms / 1_000 - time.time()) < 3_600
                wait_until(
                    "the metric", lambda: node.metrics()["samyama_clock_error_ms"], TIMEOUT_S
                )
                assert re.search(
                    rf"clock of node {node.id} is 28,\S+ s {direction}",
                    administer(cluster, "status", code=Exit.FAILED),
                )
        query(cluster, ORDERS, count=100)
        before_the_mistake = now()
        query(cluster, "MATCH (n) DELETE n")
        archive_once(cluster, tmp_path)
        assert restored_nodes(tmp_path, before_the_mistake) == 110

        # After a cold start of two nodes, neither clock has a majority.
        with injected(cluster, ClockJump(EIGHT_HOURS_S, lambda *_: cluster.nodes[:1])) as node:
            for member in cluster:
                member.kill()
            for member in cluster.nodes[:2]:
                member.start()
            node.wait_ready(TIMEOUT_S)
            wait_until("the metric", lambda: node.metrics()["samyama_clock_error_ms"], TIMEOUT_S)
            assert abs(local(node, "RETURN timestamp()") / 1_000 - time.time()) < 3_600


@pytest.mark.parametrize("offset_s", [EIGHT_HOURS_S, -EIGHT_HOURS_S])
def test_a_single_node_refuses_an_ambiguous_time(offset_s: int, tmp_path: Path) -> None:
    with instrument(Cluster(1, settings={"history": {"retention_ms": 3_600_000}})) as cluster:
        archive_once(cluster, tmp_path, "--keep", "1h")
        query(cluster, ORDERS, count=10)
        with injected(cluster, ClockJump(offset_s)) as node:
            query(cluster, ORDERS, count=100)
            archive_once(cluster, tmp_path, "--snapshot-every", "1ms")
        before_the_mistake = now()
        archive_once(cluster, tmp_path)
        with pytest.raises(Rejected, match="is ambiguous"):
            restored_nodes(tmp_path, before_the_mistake)
        query(cluster, "MATCH (n) DELETE n")
        wait_until("the lag", lambda: node.metrics()["samyama_archive_lag_ms"], TIMEOUT_S)
        archive_once(cluster, tmp_path)
        with pytest.raises(Rejected, match=r"candidates are the transactions [12] to [23]"):
            restored_nodes(tmp_path, before_the_mistake)
        assert [restored_nodes(tmp_path, number) for number in (2, 3)] == [10, 110]
        with BoltConnection(node.bolt, timeout_s=TIMEOUT_S) as reader:
            count = "MATCH (n) RETURN count(n)"
            assert reader.run(count, mode="r", tx_metadata={"samyama.as_of": 1}).value == 10
            with pytest.raises(BoltFailure, match="ambiguous"):
                reader.run(count, mode="r", tx_metadata={"samyama.as_of": before_the_mistake})


def test_snapshots_and_expiry_continue_while_commit_times_are_ahead(tmp_path: Path) -> None:
    with instrument(Cluster(1)) as cluster:
        with injected(cluster, ClockJump(EIGHT_HOURS_S)):
            query(cluster, ORDERS, count=1)
        archive_once(cluster, tmp_path)
        [first] = tmp_path.glob("neo4j_*/*.graph")
        query(cluster, ORDERS, count=1)
        archive_once(cluster, tmp_path, "--keep", "1h", "--snapshot-every", "1ms")
        assert len([*tmp_path.glob("neo4j_*/*.graph")]) == 2
        archive_once(cluster, tmp_path, "--keep", "1ms")
        assert not first.exists()
        assert restored_nodes(tmp_path) == 2


def test_databases_are_restored_although_system_is_ahead(tmp_path: Path) -> None:
    with instrument(Cluster(1)) as cluster:
        with injected(cluster, ClockJump(EIGHT_HOURS_S)):
            query(cluster, "CREATE ROLE ahead", "system")
        archive_once(cluster, tmp_path)
        query(cluster, "CREATE DATABASE shop WAIT", "system")
        for name in ("neo4j", "shop"):
            query(cluster, ORDERS, name, count=1)
        until = now()
        archive_once(cluster, tmp_path)
        query(cluster, "DROP DATABASE shop WAIT", "system")
        archive_once(cluster, tmp_path)
    assert restored_nodes(tmp_path, None, "shop") == 1
    for name in ("neo4j", "shop"):
        assert restored_nodes(tmp_path, until, name, trusts_commit_times=True) == 1


def test_an_early_commit_time_neither_hastens_expiry_nor_becomes_trusted() -> None:
    step = ClockStep(10, 11)
    before, after = SnapshotFile(1, 10, 0, False, 0, 20), SnapshotFile(2, 11, 0, False, 0, 1_000)
    timeline = Timeline(Database("neo4j", 1), [before, after], [LogFile(2, 2, 11, 0, step)])
    assert [timeline.base_at(time_us) for time_us in (999, 1_000)] == [before, after]
    assert timeline.superseded_by(after) == [before]


def test_a_tool_does_not_expire_the_history_of_a_stopped_server() -> None:
    with instrument(Cluster(1, settings={"history": {"retention_ms": 10**10}})) as cluster:
        with injected(cluster, ClockJump(-9 * EIGHT_HOURS_S)) as node:
            node.restart(TIMEOUT_S)
            query(cluster, ORDERS, count=1)
            node.stop()
        with samyama.open(node.directory / "data") as db:
            db.execute("CALL apoc.util.sleep(2000)").consume()
            assert db.execute("CALL samyama.history.range() YIELD earliest").value() == [0]


@pytest.mark.parametrize("offset_s", [2, -2])
def test_a_step_between_two_commits_is_noticed(offset_s: int, tmp_path: Path) -> None:
    with instrument(Cluster(1)) as cluster:
        archive_once(cluster, tmp_path)
        # The earlier time must still lie within the archive.
        time.sleep(max(0, -offset_s))
        with injected(cluster, ClockJump(offset_s)):
            [stamp] = query(cluster, "CREATE () RETURN toString(datetime())")
        # An idle database has no later commit, so only the size of the step ends the ambiguity.
        time.sleep(2 * abs(offset_s) + 0.1)
        later = now()
        archive_once(cluster, tmp_path)
        with pytest.raises(Rejected, match="is ambiguous"):
            restored_nodes(
                tmp_path, (datetime.fromisoformat(stamp) + timedelta(seconds=1)).isoformat()
            )
        assert restored_nodes(tmp_path, later) == 1


def test_time_travel_works_between_two_steps() -> None:
    with instrument(Cluster(1)) as cluster:
        targets = []
        for _ in range(2):
            with injected(cluster, ClockJump(2)) as node:
                query(cluster, "CREATE ()")
            time.sleep(4.1)
            targets.append(now())
            query(cluster, "CREATE ()")
            time.sleep(3)
        with BoltConnection(node.bolt) as reader:
            count = "MATCH (n) RETURN count(n)"
            assert reader.run(count, mode="r", tx_metadata={"samyama.as_of": targets[0]}).value == 1


def test_an_archiver_that_starts_in_the_future_expires_and_promises_nothing(tmp_path: Path) -> None:
    with instrument(Cluster(1)) as cluster:
        for _ in range(3):
            query(cluster, ORDERS, count=1)
            archive_once(cluster, tmp_path, "--snapshot-every", "1ms")
        # The archiver shares the node's clock.
        with (
            injected(cluster, ClockJump(30 * 86_400)) as node,
            patch.dict(os.environ, node.environment),
        ):
            archive_once(cluster, tmp_path)
            archive_once(cluster, tmp_path)
        assert restored_nodes(tmp_path, 2) == 1
        with pytest.raises(Rejected, match="only known to be complete until"):
            restored_nodes(tmp_path, now(), trusts_commit_times=True)


@pytest.mark.parametrize("runs_meanwhile", [False, True])
@pytest.mark.long
def test_the_archiver_notices_a_node_that_starts_in_the_past(
    runs_meanwhile: bool, tmp_path: Path
) -> None:
    with instrument(Cluster(1)) as cluster:
        archive_once(cluster, tmp_path)
        before_the_write = now()
        with injected(cluster, ClockJump(-EIGHT_HOURS_S)) as node:
            node.restart(TIMEOUT_S)
            if runs_meanwhile:
                archive_once(cluster, tmp_path)
            query(cluster, ORDERS, count=1)
            archive_once(cluster, tmp_path)
        archive_once(cluster, tmp_path)
        with pytest.raises(Rejected, match="is ambiguous"):
            restored_nodes(tmp_path, before_the_write)


@pytest.mark.parametrize("stops", [False, True])
@pytest.mark.long
def test_the_archiver_notices_a_node_that_starts_in_the_future(stops: bool, tmp_path: Path) -> None:
    with instrument(Cluster(1)) as cluster:
        archive_once(cluster, tmp_path)
        with injected(cluster, ClockJump(30)) as node:
            node.restart(TIMEOUT_S)
            query(cluster, ORDERS, count=1)
            after_the_write = now()
            if stops:
                # The snapshot of the stopped database is archived before its log.
                query(cluster, "STOP DATABASE neo4j WAIT", "system")
                node.restart(TIMEOUT_S)
                archive_once(cluster, tmp_path)
                query(cluster, "START DATABASE neo4j WAIT", "system")
            assert "the cluster and the archiver differ" in archive_once(cluster, tmp_path)
            assert (
                list_timelines(open_store(str(tmp_path)))[Database("neo4j", 1)].logs[0].clock_step
            )
        assert node.metrics("system")["samyama_archive_failures_total"]
        with pytest.raises(Rejected, match="is ambiguous"):
            restored_nodes(tmp_path, after_the_write)


def test_a_step_before_a_node_joins_is_not_one_of_its_cluster(tmp_path: Path) -> None:
    with instrument(Cluster(1, spares=1)) as cluster:
        spare = cluster.start_spare()
        with injected(cluster, ClockJump(EIGHT_HOURS_S, lambda *_: [spare])):
            # Clocks are compared four times a second.
            time.sleep(1)
        administer(cluster, "add", spare.http, "--timeout-s", TIMEOUT_S)
        archive_once(cluster, tmp_path)
        corrections = read_status(open_store(str(tmp_path))).clock.corrections
        assert all(abs(period.offset_us) < 3_600e6 for period in corrections)


def test_a_correction_casts_doubt_on_the_commits_before_it(tmp_path: Path) -> None:
    with instrument(Cluster(1)) as cluster:
        archive_once(cluster, archive := tmp_path / "archive")
        with injected(cluster, ClockJump(2)) as node:
            node.stop()
            # After a boot with this clock, no process has seen the first step.
            (corrections := node.directory / "data/CLOCK").unlink(missing_ok=True)
            node.restart(TIMEOUT_S)
            query(cluster, ORDERS, count=1)
            [stamp] = query(
                cluster,
                "CALL samyama.history.transactions() YIELD commitTime RETURN toString(commitTime)",
            )
            after_the_write = (datetime.fromisoformat(stamp) - timedelta(seconds=1)).isoformat()
        # Nothing is committed after the correction, and the process that has seen it ends.
        wait_until("the record of the step", corrections.exists, TIMEOUT_S)
        assert round(read_corrections(corrections.parent)[0][2] / 1e6) == -2
        node.restart(TIMEOUT_S)
        time.sleep(2)
        later = now()
        archive_once(cluster, archive)
        with pytest.raises(Rejected, match="candidates are the transactions 1 to 1"):
            restored_nodes(archive, after_the_write)
        with BoltConnection(node.bolt) as reader, pytest.raises(BoltFailure, match="ambiguous"):
            reader.run("RETURN 1", mode="r", tx_metadata={"samyama.as_of": after_the_write})
        assert restored_nodes(archive, later) == 1
        restore = ("restore", archive, "--to", tmp_path / "graph", "--database", "neo4j")
        assert "0 nodes" in cli(*restore, "--until", after_the_write, "--trust-commit-times")
