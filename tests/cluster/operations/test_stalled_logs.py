"""A node keeps serving, and can stop, while nobody reads its logs."""

import os
from contextlib import ExitStack, closing, suppress
from pathlib import Path

import pytest
from tests.cluster.security.tenants import connect, create_user, secure_cluster

from samyama.testing import wait_until
from samyama.testing.bolt import BoltFailure

pytestmark = pytest.mark.cluster


def open_fifo(path: Path, stack: ExitStack) -> int:
    os.mkfifo(path)
    pipe = os.open(path, os.O_RDWR | os.O_NONBLOCK)
    stack.callback(os.close, pipe)
    return pipe


def fill(pipe: int) -> None:
    with suppress(BlockingIOError):
        while True:
            os.write(pipe, b"\n")


def test_full_pipes_block_neither_statements_nor_shutdown() -> None:
    log = {"slow_query_ms": 1}
    with closing(secure_cluster(1, None, log=log)) as cluster, ExitStack() as stack:
        node = cluster.nodes[0]
        stderr, audit = (
            open_fifo(path, stack) for path in (node.log_file, node.directory / "audit.jsonl")
        )
        node.start()
        # The checks after a test read this path.
        node.log_file.unlink()
        node.wait_ready()
        create_user(node, "ada")
        fill(stderr)
        fill(audit)
        with connect(node, "ada") as ada, pytest.raises(BoltFailure, match="Forbidden"):
            ada.run("CREATE ()")
        with connect(node) as connection:
            # The log escapes each control character, so a line has about 10 kB.
            slow = "CALL apoc.util.sleep(2) //" + "\x01" * 2_000

            def has_dropped_lines() -> bool:
                for _ in range(100):
                    connection.run(slow)
                return node.metrics()['samyama_log_lines_dropped_total{log="server"}'] > 0

            wait_until("dropped lines", has_dropped_lines, 120)
            assert connection.run("CREATE (n) RETURN count(n)").value == 1

        # What fits into the queue is written when the reader returns.
        lines = os.read(audit, 1 << 12)
        wait_until(
            "the audit log", lambda: node.metrics()['samyama_log_queued_bytes{log="audit"}'] == 0
        )
        assert b'"forbidden"' in lines + os.read(audit, 1 << 20)
        assert node.stop(60) == 0
