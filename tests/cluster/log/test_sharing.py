"""All databases of a node share its log and heartbeat thread. None may block the others."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from itertools import pairwise

import pytest

from samyama._ops.inspect import verify
from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection
from samyama.testing.bolt.connection import Reply

pytestmark = pytest.mark.cluster

SEGMENT_BYTES = 256 << 10


def test_a_stopped_database_does_not_keep_the_log_from_being_reclaimed() -> None:
    settings = {
        "storage": {"segment_bytes": SEGMENT_BYTES},
        "raft": {"snapshot_log_entries": 20, "snapshot_log_percent": 0},
    }
    with Cluster(1, settings=settings) as cluster:
        node = cluster.nodes[0]
        log = node.directory / "data/log"
        with BoltConnection(node.bolt) as connection:
            connection.run("CREATE DATABASE archive WAIT")
            for _ in range(10):
                connection.run("CREATE (:Old {text: $text})", {"text": "x" * 30_000}, db="archive")
            connection.run("STOP DATABASE archive WAIT")
            for i in range(300):
                connection.run(
                    "MERGE (n:N) SET n.text = $text + $i", {"text": "x" * 30_000, "i": i}
                )
        # The writes have filled 75 segments. The stopped database keeps three. The other one keeps the entries since
        # its second-newest snapshot, which fill 5 to 15, depending on when the snapshots were made.
        wait_until("the log to be reclaimed", lambda: len(list(log.glob("*.wal"))) < 24, 20)
        assert SEGMENT_BYTES < node.metrics()["samyama_log_disk_bytes"] < 26 * SEGMENT_BYTES
        node.kill()
        assert not verify(log.parent).corruptions
        cluster.start()
        with BoltConnection(node.bolt) as connection:
            connection.run("START DATABASE archive WAIT")
            assert connection.run("MATCH (n:Old) RETURN count(n)", db="archive").value == 10


def test_indexing_a_long_string_does_not_block_other_databases_on_followers() -> None:
    """The longest write is compared with the indexing time, so machine speed does not matter."""
    text = " ".join(f"w{i * 7919 % 1_000_003:x}" for i in range(250_000))
    # The readers wait for the indexing, which takes a slow machine longer than a read usually waits.
    settings = {"reads": {"timeout_ms": 100_000}}
    with (
        Cluster(3, settings=settings) as cluster,
        ExitStack() as stack,
        ThreadPoolExecutor(1) as pool,
    ):
        small, large, *readers = (
            stack.enter_context(BoltConnection(node.bolt))
            for node in (cluster.leader(), cluster.leader(), *cluster)
        )

        def wait_until_applied(reply: Reply) -> None:
            for reader in readers:
                reader.run("RETURN 1", db="texts", mode="r", bookmarks=[reply.summary["bookmark"]])

        small.run("CREATE (:Small)")
        large.run("CREATE DATABASE texts WAIT")
        large.run("CREATE FULLTEXT INDEX words FOR (n:Text) ON EACH [n.text]", db="texts")
        wait_until_applied(large.run("CREATE (:Draft {text: $text})", {"text": text}, db="texts"))
        # The entry has a few bytes. The followers begin to index the text when the leader has responded.
        reply = large.run("MATCH (n:Draft) SET n:Text", db="texts")
        indexing, times = pool.submit(wait_until_applied, reply), [time.monotonic()]
        while not indexing.done():
            small.run("CREATE (:Small)")
            times.append(time.monotonic())
        indexing.result()
    longest_s = max(later - earlier for earlier, later in pairwise(times))
    print(f"the longest write took {longest_s:.2f} of {times[-1] - times[0]:.2f} s")
    assert longest_s < (times[-1] - times[0]) / 2
