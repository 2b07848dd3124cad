"""``python -m tests.cluster.versions.fixtures``: records what this build writes, once per cluster version.

A fixture is never changed or deleted, because every later release must open it. The engine must include RocksDB.
"""

import json
import os
import shutil
import struct
import tempfile
from pathlib import Path
from typing import Any

from tests.cluster.backup.graphs import canonical_graph, fill
from tests.cluster.history.archives import run
from tests.cluster.security.tenants import PASSWORD, administer, create_user, secure_cluster

import samyama
from samyama._ops.inspect.log import read_log
from samyama._ops.inspect.records import EntryKind
from samyama.testing import Node, wait_until

__all__ = ["FIXTURES", "VERSIONS", "content"]

FIXTURES = Path(__file__).with_name("fixtures")
VERSIONS = sorted(int(file.name.split(".")[0]) for file in FIXTURES.glob("*.tar.xz"))
#: With ``fill``, these produce every kind of effect, value and index.
CHANGES = (
    "CREATE CONSTRAINT FOR ()-[r:RATED]-() REQUIRE r.id IS UNIQUE",
    "CREATE INDEX brief FOR (n:Rare) ON (n.a, n.b)",
    "CREATE CONSTRAINT short FOR (n:Rare) REQUIRE n.a IS NOT NULL",
    "CREATE (:Rare:Gone {a: 1, b: 2})-[:RATED {id: 1}]->(:Gone {a: 2})-[:RATED {id: 2}]->(:Gone {a: 3})",
    "DROP INDEX brief",
    "DROP CONSTRAINT short",
    "MATCH (n:Gone {a: 3}) DETACH DELETE n",
    "MATCH (n:Rare)-[r]->(m) REMOVE n:Gone, n.b SET m:Added, r.stars = 5",
    "MATCH (p:Person) SET p.v = [p.id, 1.5]",
    """MATCH (n:Rare) SET n.bytes = $bytes, n.uuid = uuid('01234567-89ab-cdef-0123-456789abcdef'),
       n.vector = vector([1, 2], 2, INTEGER8), n.floats = vector([0.5], 1, FLOAT32), n.no = false,
       n.offset = datetime('2026-07-01T12:00+05:30'), n.flags = [true], n.xyz = point({x: 1, y: 2, z: 3}),
       n.place = point({latitude: 1, longitude: 2})""",
)
ACCOUNTS = (
    "CREATE ROLE clerk",
    "GRANT ACCESS ON DATABASE logged TO clerk",
    "GRANT MATCH {*} ON GRAPH logged TO clerk",
    "DENY READ {age} ON GRAPH logged NODES Person TO clerk",
    "CREATE ALIAS current FOR DATABASE logged",
)


class _Database:
    def __init__(self, client: samyama.Client, name: str) -> None:
        self._session = client.session(database=name)

    def execute(self, statement: str) -> Any:
        return self._session.run(statement, bytes=b"\0\xff")


def content(node: Node) -> dict[str, Any]:
    """Return the graphs, what their indexes find, the accounts, and what a restricted user sees."""
    found: dict[str, Any] = {}
    with samyama.connect(node.bolt_uri, auth=("neo4j", PASSWORD)) as client:
        for name in ("logged", "snapshotted"):
            database = _Database(client, name)
            searches = (
                "CALL db.index.fulltext.queryNodes('words', '17') YIELD node RETURN node.id",
                "CALL db.index.vector.queryNodes('near', 1, [1, 1.5]) YIELD node RETURN node.id",
                "MATCH (p:Person) USING INDEX p:Person(age) WHERE p.age = 3 RETURN sum(p.id)",
            )
            found[name] = canonical_graph(database) | {
                "searches": [database.execute(query).value() for query in searches]
            }
        users = _Database(client, "system").execute("SHOW USERS YIELD user, roles")
        found["users"] = sorted((user, sorted(roles)) for user, roles in users)
    with samyama.connect(node.bolt_uri, auth=("ada", PASSWORD)) as client:
        visible = "MATCH (p:Person) RETURN [count(p), count(p.age)]"
        found["restricted"] = _Database(client, "current").execute(visible).value()
    return dict(json.loads(json.dumps(found)))


def _fill(node: Node, name: str) -> None:
    administer(node, f"CREATE DATABASE {name} OPTIONS {{txLogEnrichment: 'FULL'}} WAIT")
    with samyama.connect(node.bolt_uri, auth=("neo4j", PASSWORD)) as client:
        fill(database := _Database(client, name))
        for statement in CHANGES:
            database.execute(statement).consume()


def _record(work: Path) -> tuple[int, bytes]:
    """Write the files into ``work``. Returns the cluster version, and the log entries of one database."""
    with secure_cluster(1, None, raft={"snapshot_log_entries": 10}) as cluster:
        [node] = cluster.nodes
        _fill(node, "snapshotted")
        wait_until("a snapshot", lambda: node.status("snapshotted").snapshot_index, 60)
        del cluster.settings["raft"]
        cluster.write_config(node)
        node.restart()
        run("archive", node.bolt_uri, "--to", work / "archive", "--once")
        _fill(node, "logged")
        administer(node, *ACCOUNTS)
        create_user(node, "ada", "clerk")
        run("archive", node.bolt_uri, "--to", work / "archive", "--once")
        administer(node, "CREATE (:Late)", db="logged")
        run("archive", node.bolt_uri, "--to", work / "archive", "--once")
        run("backup", node.bolt_uri, "--to", work / "backup")
        (work / "content.json").write_text(json.dumps(content(node)))
        status = node.status()
        node.stop()
        shutil.copytree(node.directory / "data", work / "data")
    group = next(database.group for database in status.databases if database.name == "logged")
    entries = read_log(work / "data/log").groups[group].entries
    payloads = [entry.payload for entry in entries if entry.kind == EntryKind.proposal]
    return status.cluster_version, b"".join(
        struct.pack("<I", len(payload)) + payload for payload in payloads
    )


def _record_rocksdb(work: Path, version: int) -> None:
    run("log", "move", work / "data", "--to", "rocksdb")
    print(shutil.make_archive(str(FIXTURES / f"rocksdb/{version}"), "xztar", work, "data/log"))


def main() -> None:
    os.environ["SAMYAMA_PASSWORD"] = PASSWORD
    with tempfile.TemporaryDirectory() as work:
        version, entries = _record(Path(work))
        with (FIXTURES / f"{version}.entries").open("xb") as file:
            file.write(entries)
        print(shutil.make_archive(str(FIXTURES / str(version)), "xztar", work))
        _record_rocksdb(Path(work), version)


if __name__ == "__main__":
    main()
