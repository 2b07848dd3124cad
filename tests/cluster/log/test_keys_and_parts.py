"""``samyama._ops.inspect`` reads the idempotency keys and multi-part entries that real nodes write."""

from pathlib import Path
from threading import Thread

import pytest

from samyama._client.status import NodeStatus
from samyama._ops.inspect import Log, open_snapshot, read_log, replay, snapshot_files, verify
from samyama._ops.inspect.directory import Replay
from samyama._ops.inspect.graph import Graph
from samyama._ops.inspect.records import Entry
from samyama._ops.inspect.render import Selection, log_lines
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure, ConnectionLost

pytestmark = pytest.mark.cluster

#: 3 MB in one transaction, which is at least four parts.
LARGE = "UNWIND range(1, $count) AS i CREATE (:Large {i: i, text: $text})"
TEXT = "x" * 10_000
KEY = "samyama.idempotency_key"


def replay_log(log: Log, last_index: int) -> Replay:
    """Replay a log that was purged but still has all its segments."""
    result = Replay(Graph(), None)
    # The last entry at an index overwrites earlier ones.
    entries = {
        record.value.id.index: record.value
        for record in log.records
        if record.group == 1 and isinstance(record.value, Entry)
    }
    for index in sorted(index for index in entries if index <= last_index):
        result.apply(entries[index], log.directory)
    return result


@pytest.mark.long
def test_retained_keys_match_a_log_replay() -> None:
    with Cluster(
        3, settings={"raft": {"snapshot_log_entries": 50, "snapshot_log_percent": 0}}
    ) as cluster:
        leader, follower = cluster.leader(), cluster.followers()[0]
        with BoltConnection(follower.bolt) as forwarded, BoltConnection(leader.bolt) as direct:
            for number in range(40):
                extra = {"tx_metadata": {KEY: f"order {number}"}} if number % 3 == 0 else {}
                for connection in (forwarded, direct)[number % 2 :]:
                    connection.run("MERGE (n:N {i: $i}) RETURN n", {"i": number}, **extra)
            forwarded.run(LARGE, {"count": 300, "text": TEXT}, tx_metadata={KEY: "a large one"})
            for number in range(60):
                forwarded.run("CREATE (:N {i: $i})", {"i": number})
        cluster.wait_converged()
        wait_until(
            "snapshots",
            lambda: all(snapshot_files(data(node) / "groups/1/snapshots") for node in cluster),
            20,
        )
        statuses = cluster.statuses()
        for node in cluster:
            node.stop()
        for node in cluster:
            assert not verify(data(node)).corruptions
            status, actual = statuses[node.id], replay(data(node))
            assert f"{actual.graph.fingerprint:032x}" == status.fingerprint
            assert "a large one" in actual.keys.clients
            log = read_log(data(node) / "log")
            lines = list(log_lines(log, Selection(), effects=False))
            assert any("part 2 of 4 of transaction" in line for line in lines)
            with open_snapshot(snapshot_files(data(node) / "groups/1/snapshots")[0]) as snapshot:
                assert snapshot.file_header.last is not None
                replayed = replay_log(log, snapshot.file_header.last.index)
                assert snapshot.state.keys == replayed.keys, "the engine retains different keys"
                assert replayed.keys.clients, "keys of clients"
                assert replayed.keys.forwarding, "keys of forwarded writes"
                assert snapshot.load().fingerprint == replayed.graph.fingerprint


def data(node: Node) -> Path:
    return node.directory / "data"


def write_large(node: Node) -> None:
    try:
        with BoltConnection(node.bolt) as connection:
            connection.run(LARGE, {"count": 2_000, "text": TEXT})
    except BoltFailure, ConnectionLost, OSError:
        pass  # it is killed


def newest_parts(node: Node) -> int:
    """Return the number of pending parts in the newest snapshot."""
    files = snapshot_files(data(node) / "groups/1/snapshots")
    if not files:
        return 0
    with open_snapshot(files[0]) as snapshot:
        parts = snapshot.state.parts
        return len(parts.bodies) if parts is not None else 0


def all_applied(node: Node) -> NodeStatus | None:
    status = node.status()
    return status if status.applied_index == status.last_log_index else None


def test_a_snapshot_in_the_middle_of_a_large_transaction() -> None:
    with Cluster(
        1, settings={"raft": {"snapshot_log_entries": 3, "snapshot_log_percent": 0}}
    ) as cluster:
        node = cluster.nodes[0]
        seen = 0
        for _ in range(20):
            writer = Thread(target=write_large, args=(node,))
            before = node.status().applied_index
            writer.start()
            # The first snapshot after the transaction starts usually precedes its last part.
            wait_until(
                "a snapshot",
                lambda before=before: node.status().snapshot_index > before,
                30,
                0.001,
            )
            node.kill()
            writer.join()
            assert not verify(data(node)).corruptions
            seen = newest_parts(node)
            node.start()
            node.wait_ready()
            # A ready node may still be applying its log.
            status = wait_until("all of the log to be applied", lambda: all_applied(node), 30)
            actual = replay(data(node), status.applied_index)
            assert f"{actual.graph.fingerprint:032x}" == status.fingerprint
            if seen:
                break
        assert seen, "no kill hit a snapshot between two parts"
