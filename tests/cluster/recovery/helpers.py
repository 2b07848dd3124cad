"""What the recovery tests share."""

import tempfile
from collections import defaultdict
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path
from random import Random
from typing import Any

from tests.support.command import samyama_command

import samyama
from samyama._ops.inspect.identity import read_generations
from samyama._transfer.archive import Archive, Target, open_store
from samyama.testing import Cluster, Node
from samyama.testing.bolt import BoltConnection
from samyama.testing.bolt.connection import ROUTE
from samyama.testing.faults import Fault

TIMEOUT_S = 120
#: Raft settings with which :func:`write_many` causes a snapshot.
SNAPSHOTS = {"snapshot_log_entries": 20, "snapshot_log_percent": 0}


def query(
    cluster: Cluster, statement: str, database: str = "neo4j", **parameters: Any
) -> list[Any]:
    """Return the first column."""
    with samyama.connect(cluster.uri, retry_s=TIMEOUT_S) as client:
        return [
            row[0]
            for row in client.execute_query(statement, parameters, database_=database).records
        ]


def write_many(cluster: Cluster) -> None:
    for _ in range(25):
        query(cluster, "CREATE ()")


def local(node: Node, statement: str, database: str = "neo4j") -> Any:
    """Return one value from the node's own replica."""
    with BoltConnection(node.bolt, timeout_s=TIMEOUT_S) as connection:
        return connection.run(
            statement, db=database, mode="r", tx_metadata={"samyama.read": "stale"}
        ).value


def routing_table(node: Node, database: str) -> dict[str, list[str]]:
    with BoltConnection(node.bolt) as client:
        client.send((ROUTE, {}, [], {"db": database}))
        return defaultdict(
            list, {entry["role"]: entry["addresses"] for entry in client.summary()["rt"]["servers"]}
        )


def cli(*arguments: object, code: int | None = 0) -> str:
    """Run a command, check its exit code, and return its output on one line."""
    result = samyama_command(*map(str, arguments))
    assert code in (None, result.returncode), f"{result.returncode}: {result.stdout}{result.stderr}"
    return " ".join((result.stdout + result.stderr).split())


def administer(cluster: Cluster, *arguments: object, code: int | None = 0) -> str:
    return cli("cluster", *arguments, *(node.http for node in cluster if node.alive), code=code)


def wait_healthy(cluster: Cluster) -> None:
    administer(cluster, "wait", "--timeout-s", TIMEOUT_S)


def archive_once(cluster: Cluster, archive: Path, *options: str, code: int = 0) -> str:
    """Tests share clusters, so the archive replaces any earlier one."""
    once = ("--once", "--interval", "100ms", "--replace-archive")
    return cli("archive", cluster.uri, "--to", archive, *once, *options, code=code)


def now() -> str:
    return datetime.now(UTC).isoformat()


def restored_nodes(
    archive: Path,
    until: object = None,
    database: str = "neo4j",
    *,
    trusts_commit_times: bool = False,
) -> int:
    with tempfile.TemporaryDirectory() as directory:
        target = Target() if until is None else Target.parse(str(until))
        backup = Archive(open_store(str(archive)), lambda _: None).as_backup(
            Path(directory), replace(target, trusts_commit_times=trusts_commit_times), database
        )
        return backup.graphs[database].nodes


def could_detect_rollback(peer: Node, node: Node) -> bool:
    """Return whether a peer has stored a later generation than the copy of ``RolledBackDisk`` has."""
    copied, _ = read_generations(node.directory / "data-copy").get(peer.id, (0, 0))
    return read_generations(peer.directory / "data").get(node.id, (0, 0))[1] > copied


def flip_bit(file: Path, offset: int) -> None:
    with file.open("r+b") as content:
        position = content.seek(offset, 2 if offset < 0 else 0)
        [byte] = content.read(1)
        content.seek(position)
        content.write(bytes([byte ^ 1]))


@contextmanager
def injected(cluster: Cluster, fault: Fault) -> Iterator[Node]:
    """Yield the first affected node."""
    fault.begin(cluster, Random(1))
    try:
        yield fault.nodes[0]
    finally:
        fault.end()
    assert fault.evidence(), f"{fault.name} had no effect"
