"""Generates ``scenarios/small.zip``, the data directory that the scenarios use.

``python -m tests.cluster.log.scenario_directory`` regenerates it.

The file is checked in because its ids are random, and to prove that data from an earlier version stays readable.
"""

import zipfile
from pathlib import Path

from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection

#: Some writes have a key, which the log and the snapshot keep.
KEY = "samyama.idempotency_key"
#: The scenarios name this file. The index at which a snapshot is taken depends on timing.
SNAPSHOT = "groups/1/snapshots/snap-0000000000000011-0000000000000001"
SETTINGS = {
    "storage": {"segment_bytes": 4096},
    "raft": {"snapshot_log_entries": 16, "snapshot_log_percent": 0},
}
STATEMENTS = (
    "CREATE INDEX FOR (p:Person) ON (p.name)",
    "CREATE (:Person {name: 'Alice', born: 1971})-[:KNOWS {since: date('2020-02-01')}]->(:Person {name: 'Bob'})",
    *["MERGE (p:Person {name: 'Counter'}) SET p.count = coalesce(p.count, 0) + 1"] * 14,
)
LATER_WRITES = (
    "MATCH (p:Person {name: 'Bob'}) SET p:Friend, p.names = ['Bob', 'Robert']",
    "MATCH (p:Person {name: 'Counter'}) DELETE p",
)


def make(file: Path) -> bool:
    """Run and stop a node, and archive its directory. Return whether it matches the scenarios."""
    with Cluster(1, settings=SETTINGS) as cluster:
        node = cluster.nodes[0]
        data = node.directory / "data"
        with BoltConnection(node.bolt) as connection:
            for number, statement in enumerate(STATEMENTS, 1):
                connection.run(
                    statement, tx_metadata={KEY: f"no {number}"} if number % 5 == 0 else {}
                )
            wait_until("a snapshot", lambda: any(data.glob("groups/1/snapshots/snap-*")), 20)
            for number, statement in enumerate(LATER_WRITES, 1):
                connection.run(
                    statement, tx_metadata={KEY: f"later {number}"} if number == 2 else {}
                )
        node.stop()
        with zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED, compresslevel=9) as archive:
            for path in sorted(data.rglob("*")):
                if path.is_file() and path.name != "LOCK":
                    archive.write(path, path.relative_to(data))
        return (data / SNAPSHOT).exists()


if __name__ == "__main__":
    while not make(Path(__file__).with_name("scenarios") / "small.zip"):
        pass
