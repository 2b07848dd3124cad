"""Corruption in memory and on disk is found, kept out of backups, and repaired."""

import random
import re
import shutil
import struct
import threading
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from pathlib import Path

import pytest
from tests.cluster.recovery.helpers import (
    SNAPSHOTS,
    TIMEOUT_S,
    administer,
    archive_once,
    cli,
    flip_bit,
    injected,
    local,
    query,
    restored_nodes,
    wait_healthy,
    write_many,
)
from tests.cluster.steady import STEADY

import samyama
from samyama._base.exit_codes import Exit
from samyama._client.admin import Admin, Member
from samyama._ops.inspect import verify
from samyama._transfer.archive import Archiver, Policy, open_store
from samyama._transfer.archive.follower import Follower
from samyama._transfer.archive.layout import (
    SYSTEM,
    Database,
    Progress,
    SnapshotFile,
    Timeline,
    list_timelines,
)
from samyama._transfer.archive.sources import Source
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltFailure
from samyama.testing.faults import (
    CorruptValue,
    pick_leader,
)

pytestmark = pytest.mark.cluster

NOTE = "MATCH (n:Note) RETURN n.text"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    with Cluster(3, settings={"raft": STEADY["raft"] | SNAPSHOTS}) as cluster:
        yield cluster


def write_note(cluster: Cluster, topology: str = "") -> str:
    query(cluster, f"CREATE OR REPLACE DATABASE neo4j {topology} WAIT", "system")
    query(cluster, "CREATE (:Note {text: $text})", text=(text := str(uuid.uuid4())))
    cluster.wait_converged(TIMEOUT_S)
    return text


def directory_of(node: Node) -> Path:
    return node.directory / f"data/groups/{node.status().placements[0].group}"


def newest_snapshot(node: Node) -> Path:
    wait_until("a snapshot", lambda: node.status().snapshot_index, TIMEOUT_S)
    return max(directory_of(node).glob("snapshots/snap-*[0-9a-f]"))


def wait_repaired(node: Node, text: str) -> None:
    def is_repaired() -> bool:
        with suppress(BoltFailure):
            return local(node, "MATCH (n:Note) RETURN collect(n.text)") == [text]
        return False

    wait_until("the repair", is_repaired, TIMEOUT_S)


def test_a_flipped_bit_fails_verify_and_stays_out_of_backups(
    cluster: Cluster, tmp_path: Path
) -> None:
    fault = CorruptValue(text := write_note(cluster))
    with injected(cluster, fault) as node:
        assert local(node, NOTE) == fault.corrupted
    cli("backup", node.bolt_uri, "--to", tmp_path / "backup")
    cli("backup", "verify", tmp_path / "backup")
    assert f"node {node.id}: CORRUPT" in administer(cluster, "verify", code=Exit.FAILED)
    wait_repaired(node, text)
    administer(cluster, "verify", "--timeout-s", TIMEOUT_S)


def promote(cluster: Cluster, scratch: Path) -> None:
    command = ("promote", "neo4j", "--accept-data-loss", "--backup-to", scratch / "saved")
    wait_until(
        "the promotion",
        lambda: "available again" in administer(cluster, *command, code=None),
        TIMEOUT_S,
    )


def test_a_promotion_repairs_the_files_of_the_last_replica(
    cluster: Cluster, tmp_path: Path
) -> None:
    text = write_note(cluster, "TOPOLOGY 1 PRIMARY 1 SECONDARY")
    write_many(cluster)
    cluster.wait_converged(TIMEOUT_S)
    lost = cluster.leader()
    snapshot = newest_snapshot(cluster.node(*lost.status().placements[0].secondaries))
    lost.kill()
    try:
        flip_bit(snapshot, -15)
        promote(cluster, tmp_path)
    finally:
        lost.restart(TIMEOUT_S)
    assert query(cluster, NOTE) == [text]


def test_a_promotion_saves_a_replica_whose_log_is_corrupt(tmp_path: Path) -> None:
    with Cluster(3, settings=STEADY) as cluster:
        text = write_note(cluster, "TOPOLOGY 1 PRIMARY 1 SECONDARY")
        lost = cluster.leader()
        survivor = cluster.node(*lost.status().placements[0].secondaries)
        lost.kill()
        segment = min(survivor.directory.glob("data/log/*.wal"))
        flip_bit(segment, segment.read_bytes().index(text.encode()))
        promote(cluster, tmp_path)
        assert query(cluster, NOTE) == [text]


@pytest.mark.parametrize("is_quarantined", [False, True])
def test_a_promotion_keeps_the_files_of_the_lost_primary(
    cluster: Cluster, tmp_path: Path, is_quarantined: bool
) -> None:
    text = write_note(cluster, "TOPOLOGY 1 PRIMARY 1 SECONDARY")
    write_many(cluster)
    cluster.wait_converged(TIMEOUT_S)
    primary = cluster.leader()
    newest_snapshot(primary)
    directory = directory_of(primary)
    kept = f"quarantine/{directory.name}-0"
    primary.stop()
    if is_quarantined:
        flip_bit(max(directory.glob("snapshots/snap-*[0-9a-f]")), -15)
        primary.start()
        wait_until(
            "the quarantine",
            lambda: (status := primary.try_status()) and status.quarantined,
            TIMEOUT_S,
        )
    promote(cluster, tmp_path)
    assert query(cluster, NOTE) == [text]
    if not is_quarantined:
        # The files outlive the promoted database too.
        query(cluster, "DROP DATABASE neo4j", "system")
        (obstacle := primary.directory / f"data/{kept}/entries.tmp").mkdir(parents=True)
        primary.restart(TIMEOUT_S)
        wait_until("a failed copy", lambda: primary.status().preserve_error, TIMEOUT_S)
        assert "cannot move a discarded replica" in administer(cluster, "status", code=None)
        primary.stop()
        assert any(directory.glob("snapshots/snap-*"))
        obstacle.rmdir()
        primary.restart(TIMEOUT_S)
    wait_until(
        "the kept files",
        lambda: f"{directory.name}-0" in primary.status().preserved_replicas,
        TIMEOUT_S,
    )
    [copy] = (path for node in cluster for path in node.directory.glob(f"data/{kept}"))
    if not is_quarantined:
        primary.stop()
        whole = cli("log", "salvage", copy.parents[1], "--standalone", "--to", tmp_path / "whole")
        assert f"NOT INCLUDED: {copy}" in whole
        cli("log", "salvage", copy, "--standalone", "--to", tmp_path / "salvaged")
        primary.restart(TIMEOUT_S)
        with samyama.open(tmp_path / "salvaged") as salvaged:
            found = salvaged.execute_query(NOTE, database_=f"salvaged{directory.name}").records
        assert [record[0] for record in found] == [text]


def test_a_lost_primary_that_returns_after_its_removal_keeps_its_files(tmp_path: Path) -> None:
    with Cluster(3) as cluster:
        text = write_note(cluster, "TOPOLOGY 1 PRIMARY 1 SECONDARY")
        cluster.wait_converged(TIMEOUT_S)
        (lost := cluster.leader()).kill()
        promote(cluster, tmp_path)
        administer(cluster, "remove", lost.id)
        lost.start()
        wait_until("the refusal", lambda: "was removed" in lost.log_text(), TIMEOUT_S)
        lost.kill()
        cli(
            "log", "salvage", lost.directory / "data", "--standalone", "--to", tmp_path / "salvaged"
        )
    with samyama.open(tmp_path / "salvaged") as salvaged:
        assert [record[0] for record in salvaged.execute_query(NOTE).records] == [text]


def test_a_corrupt_graph_never_becomes_a_snapshot(cluster: Cluster) -> None:
    with injected(cluster, CorruptValue(text := write_note(cluster))) as node:
        write_many(cluster)
    wait_repaired(node, text)
    assert text.encode() in newest_snapshot(node).read_bytes()


@pytest.mark.parametrize("is_flushed", [False, True])
def test_a_corrupt_history_record_never_reaches_a_file(cluster: Cluster, is_flushed: bool) -> None:
    with injected(cluster, CorruptValue(text := write_note(cluster), encoded=True)) as node:
        if not is_flushed:
            assert "history is corrupt in memory" in administer(cluster, "verify", code=Exit.FAILED)
    write_many(cluster)
    files = wait_until(
        "a flush", lambda: [*directory_of(node).glob("history/*.history")], TIMEOUT_S
    )
    assert text.encode() in min(files).read_bytes()


def test_a_corrupt_history_record_is_repaired_for_the_archiver(
    cluster: Cluster, tmp_path: Path
) -> None:
    write_note(cluster, "TOPOLOGY 1 PRIMARY")
    archive_once(cluster, tmp_path)
    query(cluster, "CREATE ({text: $text})", text=(text := str(uuid.uuid4())))
    with injected(cluster, CorruptValue(text, pick_leader, encoded=True)):
        archive_once(cluster, tmp_path)
    assert restored_nodes(tmp_path) == 2


def test_a_corrupt_idempotency_key_is_repaired(cluster: Cluster) -> None:
    text = write_note(cluster)
    payment = samyama.Query(
        "CREATE (:Payment)", {"samyama.idempotency_key": (key := str(uuid.uuid4()))}
    )
    with samyama.connect(cluster.uri, retry_s=TIMEOUT_S) as client:
        client.execute_query(payment)
        with injected(cluster, CorruptValue(key, pick_leader)) as node:
            assert "idempotency keys are corrupt" in administer(cluster, "verify", code=Exit.FAILED)
        wait_repaired(node, text)
        client.execute_query(payment)
    assert query(cluster, "MATCH (n:Payment) RETURN count(n)") == [1]


@pytest.mark.parametrize("damaged", ["cached entry", "log file", "snapshot header"])
def test_a_leader_survives_what_it_cannot_read_for_a_follower(damaged: str) -> None:
    with Cluster(
        3, settings={"raft": STEADY["raft"] | (SNAPSHOTS if damaged == "snapshot header" else {})}
    ) as cluster:
        (lagging := cluster.followers()[0]).stop()
        query(cluster, "CREATE (:Note {text: $text})", text=(text := str(uuid.uuid4())))
        if damaged == "cached entry":
            with injected(cluster, CorruptValue(text, pick_leader, encoded=True)):
                assert query(cluster, NOTE) == [text]
        elif damaged == "log file":
            # Reopening the replica empties its cache.
            for command in ("STOP", "START"):
                query(cluster, f"{command} DATABASE neo4j", "system")
            assert query(cluster, NOTE) == [text]
            segment = min(cluster.leader().directory.glob("data/log/*.wal"))
            flip_bit(segment, segment.read_bytes().index(text.encode()))
        else:
            while (cluster.leader().status().purged_index or 0) < 10:
                write_many(cluster)
            flip_bit(newest_snapshot(cluster.leader()), 30)
        lagging.restart(TIMEOUT_S)
        wait_repaired(lagging, text)
        assert all(node.alive for node in cluster)


def test_a_replica_that_cannot_replay_its_log_is_rebuilt() -> None:
    with Cluster(3) as cluster:
        text, node = write_note(cluster), cluster.node(3)
        query(cluster, "STOP DATABASE neo4j WAIT", "system")
        segment = min(node.directory.glob("data/log/*.wal"))
        flip_bit(segment, segment.read_bytes().index(text.encode()))
        query(cluster, "START DATABASE neo4j", "system")
        wait_repaired(node, text)
        [reason] = node.directory.glob("data/quarantine/*/REASON")
        assert "its log is corrupt" in reason.read_text()
        assert reason.with_name("entries").stat().st_size, "the entries before the corrupt one"
        wait_until(
            "the report",
            lambda: "could not restart" in administer(cluster, "status", code=None),
            TIMEOUT_S,
        )


def test_verify_discards_a_corrupt_plan(cluster: Cluster) -> None:
    write_note(cluster)
    text, node = str(uuid.uuid4()), cluster.node(1)
    # The escape keeps the fault from changing the query text, which is the key of the cache.
    statement = f"RETURN '{text}' AS text".replace("-", r"\u002d")
    assert {local(node, statement) for _ in range(3)} == {text}
    with injected(cluster, fault := CorruptValue(text, lambda *_: [node])):
        assert local(node, statement) == fault.corrupted
    administer(cluster, "verify", "--timeout-s", TIMEOUT_S)
    assert local(node, statement) == text


def test_the_scrub_finds_a_corrupt_vector_index(cluster: Cluster) -> None:
    text, encoded = write_note(cluster), "".join(random.choices("<=>?@ABC", k=32))
    options = "{indexConfig: {`vector.similarity_function`: 'euclidean'}}"
    query(cluster, f"CREATE VECTOR INDEX FOR (n:Note) ON n.vector OPTIONS {options}")
    query(cluster, "CALL db.awaitIndexes()")
    # Only the index has these bytes, because the property needs 64-bit floats.
    vector = [0.1, *struct.unpack("<8f", encoded.encode())]
    query(cluster, "MATCH (n:Note) SET n.vector = $vector", vector=vector)
    with injected(cluster, CorruptValue(encoded, pick_leader)) as node:
        assert "a vector index does not match" in Admin(node.http).scrub("neo4j", TIMEOUT_S)[0]
    wait_repaired(node, text)


def test_the_background_scrub_repairs_a_single_node() -> None:
    with Cluster(1, settings={"storage": {"scrub_interval_ms": 100}}) as cluster:
        with injected(cluster, CorruptValue(text := write_note(cluster), pick_leader)) as node:
            wait_repaired(node, text)
        assert node.metrics()["samyama_scrub_problems_total"] >= 1


@pytest.mark.long
def test_a_diverged_leader_is_rebuilt_and_the_archive_gets_a_new_base(
    cluster: Cluster, tmp_path: Path
) -> None:
    text = write_note(cluster)
    archive_once(cluster, tmp_path)
    with injected(cluster, CorruptValue(text, pick_leader)) as node:
        query(cluster, "MATCH (n:Note) SET n.text = 'new'")
    [reason] = wait_until(
        "the rebuild", lambda: [*node.directory.glob("data/quarantine/*/REASON")], TIMEOUT_S
    )
    assert "its graph differs" in reason.read_text()
    wait_healthy(cluster)
    assert text.encode() in reason.with_name("entries").read_bytes()
    assert "The archive is incomplete until a new snapshot" in archive_once(cluster, tmp_path)
    query(cluster, "CREATE ()")
    archive_once(cluster, tmp_path)
    # Merged, as by an archiver that keeps running, one file spans the new snapshot.
    first, second = sorted(tmp_path.glob("neo4j_*/*.run"))
    second.write_bytes(first.read_bytes() + second.read_bytes())
    second.rename(second.with_name(first.name[:20] + second.name[20:]))
    first.unlink()
    assert "from transaction 2 to transaction 3" in cli(
        "backup", "verify", tmp_path, code=Exit.FAILED
    )
    assert restored_nodes(tmp_path) == 2
    assert "samyama_archive_verified_age_ms" in node.metrics()
    assert "kept its files in quarantine/" in administer(cluster, "status", code=None)

    node.stop()
    cli("log", "salvage", reason.parent, "--standalone", "--to", tmp_path / "saved")
    node.restart(TIMEOUT_S)
    with samyama.open(tmp_path / "saved") as saved:
        assert saved.execute("MATCH (n) RETURN n.text").value() == ["new"]


def test_the_archiver_finds_its_own_corrupt_files(cluster: Cluster, tmp_path: Path) -> None:
    write_note(cluster)
    archive_once(cluster, tmp_path)
    query(cluster, "CREATE ()")
    archive_once(cluster, tmp_path)
    query(cluster, "CREATE ()")
    archive_once(cluster, tmp_path)
    flip_bit(min(tmp_path.glob("neo4j_*/*.run")), -5)
    assert "verification failed" in archive_once(cluster, tmp_path, "--verify-every", "1ms")
    assert [restored_nodes(tmp_path, until) for until in (3, None)] == [2, 3]
    assert cluster.leader().metrics()["samyama_archive_failures_total"] == 1

    min(tmp_path.glob("neo4j_*/*.run")).unlink()
    archive_once(cluster, tmp_path)
    assert restored_nodes(tmp_path, 3) == 2

    older, newer = sorted(tmp_path.glob("neo4j_*/*.graph"))
    flip_bit(newer, -15)
    assert "verification failed" in archive_once(cluster, tmp_path, "--keep", "1ms")
    assert older.exists(), "its successor was corrupt"
    archive_once(cluster, tmp_path)
    assert not older.exists()
    assert restored_nodes(tmp_path) == 3


def test_the_archive_of_a_dropped_database_is_still_read(
    cluster: Cluster, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    query(cluster, "CREATE DATABASE dropped WAIT", "system")
    archive_once(cluster, tmp_path)
    query(cluster, "DROP DATABASE dropped WAIT", "system")
    flip_bit(min(tmp_path.glob("dropped_*/*.graph")), -15)
    with samyama.connect(cluster.uri) as client, ThreadPoolExecutor() as threads:
        policy, stop = Policy(interval_s=0.1, verify_every_s=0.01), threading.Event()
        archiver = Archiver(client, open_store(str(tmp_path)), policy, TIMEOUT_S)
        running = threads.submit(archiver.run, stop)
        try:
            wait_until("the report", lambda: "its archive is corrupt" in caplog.text, TIMEOUT_S)
        finally:
            stop.set()
        running.result()


def test_a_gap_that_no_member_can_fill_raises_the_alert(tmp_path: Path) -> None:
    with Cluster(1, settings={"history": {"retention_ms": 1_000}}) as cluster:
        for _ in range(3):
            query(cluster, "CREATE ()")
            archive_once(cluster, tmp_path)
        retained = "CALL samyama.history.transactions() YIELD txId RETURN txId"
        wait_until("expiry", lambda: 2 not in query(cluster, retained), TIMEOUT_S)
        min(tmp_path.glob("neo4j_*/*.run")).unlink()
        assert "transactions 2 to 2 are missing" in archive_once(
            cluster, tmp_path, code=Exit.FAILED
        )
        assert cluster.node(1).metrics()["samyama_archive_failures_total"] == 1

        store = open_store(str(tmp_path))
        follower = Follower(store, list_timelines(store)[Database("neo4j", 1)], None)
        follower._repair(3, sources=[])
        assert follower.unreported_failures == 1
        assert [follower.confirmed(base) for base in (1, 2)] == [1, 3], "only if it cannot help"


@pytest.mark.parametrize("is_dropped", [False, True])
def test_a_lost_first_snapshot_raises_the_alert(
    cluster: Cluster, tmp_path: Path, is_dropped: bool
) -> None:
    def failures() -> float:
        metrics = cluster.node(1).metrics("system" if is_dropped else "neo4j")
        return metrics["samyama_archive_failures_total"]

    write_note(cluster)
    archive_once(cluster, tmp_path)
    if is_dropped:
        query(cluster, "DROP DATABASE neo4j WAIT", "system")
    before = failures()
    min(tmp_path.glob("neo4j_*/*.graph")).unlink()
    lost = "the snapshot of transaction 1 is missing"
    assert lost in cli("backup", "verify", tmp_path, code=Exit.FAILED)
    assert lost in archive_once(cluster, tmp_path)
    assert failures() > before


def test_the_status_of_an_archive_never_hides_a_lost_tail(tmp_path: Path) -> None:
    timeline, progress = Timeline(SYSTEM, [SnapshotFile(5, 1, 0, False, 0)]), Progress(9, 2)
    follower = Follower(open_store(str(tmp_path)), timeline, progress)
    follower.step([Source(Member(1, True, "", Admin("unused:1")), 9, 9, 0, 3, 0)], 0, 0)
    assert (follower.progress, follower.unreported_failures) == (progress, 1)
    assert follower.needs_snapshot(Policy(), 3)


@pytest.mark.parametrize("damage", ["corrupt snapshot", "deleted snapshot", "corrupt history"])
def test_the_scrub_repairs_snapshots_and_history_files(cluster: Cluster, damage: str) -> None:
    # Each case needs a new database: a scrub during a repair queues another, which could undo the next damage.
    write_note(cluster)
    write_many(cluster)
    node = cluster.followers()[0]
    snapshot = newest_snapshot(node)
    if damage == "corrupt snapshot":
        flip_bit(snapshot, -15)
    elif damage == "deleted snapshot":
        snapshot.unlink()
    else:
        flip_bit(min(directory_of(node).glob("history/*.history")), -5)
    assert Admin(node.http).scrub("neo4j", TIMEOUT_S)
    wait_until("the repair", lambda: not Admin(node.http).scrub("neo4j", TIMEOUT_S), TIMEOUT_S, 0.5)
    node.restart(TIMEOUT_S)
    count = "CALL samyama.history.transactions() YIELD txId RETURN count(*)"
    wait_until("the whole history", lambda: local(node, count) == 26, TIMEOUT_S)


@pytest.mark.parametrize("topology", ["1 PRIMARY 1 SECONDARY", "2 PRIMARIES"])
def test_a_scrub_decides_when_no_majority_can(cluster: Cluster, topology: str) -> None:
    text = write_note(cluster, f"TOPOLOGY {topology}")
    before = {node: node.metrics()["samyama_quarantines_total"] for node in cluster}

    def blamed() -> list[Node]:
        return [
            node for node in cluster if node.metrics()["samyama_quarantines_total"] > before[node]
        ]

    with injected(cluster, CorruptValue(text, pick_leader)) as primary:
        query(cluster, "MATCH (n:Note) SET n.text = 'new'")
    wait_until("a scrub", blamed, TIMEOUT_S)
    wait_healthy(cluster)
    assert blamed() == [primary]


def test_verify_reads_a_stopped_database(cluster: Cluster) -> None:
    write_note(cluster)
    write_many(cluster)
    snapshot = newest_snapshot(cluster.node(2))
    query(cluster, "STOP DATABASE neo4j WAIT", "system")
    flip_bit(snapshot, -15)
    assert re.findall(r"neo4j: node (\d):", administer(cluster, "verify", code=Exit.FAILED)) == [
        "2"
    ]


def test_compaction_survives_and_removes_a_corrupt_segment() -> None:
    with Cluster(1, settings={"raft": SNAPSHOTS, "storage": {"segment_bytes": 1 << 20}}) as cluster:
        query(cluster, "CREATE ROLE flipped", "system")
        segment = min((node := cluster.node(1)).directory.glob("data/log/*.wal"))
        flip_bit(segment, segment.read_bytes().index(b"flipped"))
        write = partial(query, cluster, "MERGE (n) SET n.text = $text + rand()", text="x" * 100_000)
        wait_until("compaction", lambda: write() or not segment.exists(), TIMEOUT_S)
        node.restart(TIMEOUT_S)
        assert "flipped" in query(cluster, "SHOW ROLES", "system")


def test_a_misplaced_snapshot_and_a_corrupt_log_are_reported() -> None:
    with Cluster(1, settings={"raft": SNAPSHOTS}) as cluster:
        [node] = cluster.nodes
        query(cluster, "CREATE DATABASE other WAIT", "system")
        write_many(cluster)
        snapshot, data = newest_snapshot(node), node.directory / "data"
        node.stop()
        shutil.copy(snapshot, data / "groups/2/snapshots")
        assert "belongs to another database" in str(verify(data).corruptions[0])
        node.start()
        reason = wait_until(
            "the quarantine",
            lambda: (status := node.try_status("other")) and status.quarantined,
            TIMEOUT_S,
        )
        assert "belongs to another database" in reason

        query(cluster, "CREATE (:InTheLog)")
        segment = max(data.glob("log/*.wal"))
        flip_bit(segment, segment.read_bytes().index(b"InTheLog"))
        assert "CORRUPT: log segment" in administer(
            cluster, "verify", "--timeout-s", 0, code=Exit.FAILED
        )
        assert "could not restart" in administer(cluster, "status", code=Exit.FAILED)
        flip_bit(data / "IDENTITY", 20)
        assert "IDENTITY: corrupt" in Admin(node.http).scrub("system", TIMEOUT_S)[0]
