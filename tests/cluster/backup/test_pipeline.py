"""Every source and sink preserves every value type, and a failed transfer leaves nothing behind."""

from __future__ import annotations

import gzip
import io
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pyarrow.parquet
import pytest
from tests.cluster.migration import graphs
from tests.cluster.security.tenants import PASSWORD, administer, create_user, secured
from tests.support.transfer import command, content, write_backup

import samyama
from samyama._base.escaping import quoted_name
from samyama._base.exit_codes import Exit
from samyama._ops.cluster.seeding import Unfinished
from samyama._transfer import cypher_sink, selection
from samyama._transfer.backup import logical
from samyama._transfer.graph_source import GraphSource
from samyama._transfer.parquet.table import Table
from samyama._transfer.snapshot_sink import NewDatabase
from samyama._transfer.visibility import PartialView
from samyama.errors import Rejected
from samyama.testing import Cluster

pytestmark = pytest.mark.cluster

NAMES = ["", " a", "a ", "a", "A", "x:int", "{b}", "../c", "_d", ":ID", "value:long", "e" * 300]
#: In addition to those that Neo4j Community can store.
VALUES = [
    *(f"vector([1, -128], 2, {kind})" for kind in ("INTEGER8", "INTEGER16", "INTEGER32")),
    "vector([9223372036854775807], 1, INTEGER64)",
    "vector([0.1, -0.0], 2, FLOAT32)",
    "vector([0.1, 0.2, 3], 3, FLOAT32)",
    "vector([0.1, 5e-324], 2, FLOAT64)",
    *("$uuid", "[$uuid]", "[$bytes, $no_bytes]", "[]", "[1, 2.5]"),
    "[point({x: 1, y: 2}), point({longitude: 1, latitude: 2, height: 3})]",
]

#: The commands that write a file from the source, and that load it into the target.
BACKUP = "backup {source} --logical --to file", "restore file --to {target}"
JSON_LINES = "dump {source} --format jsonl --to file", "restore file --to {target}"
EXPORT = "export {source} --to file", "import --from file --to {target}"
SCRIPT = "dump {source} --to file", "shell {target} --file file"
MIGRATE = "", "migrate {source} --skip-roles --to {target}"
ROUTES = [
    ("directory", BACKUP, "directory"),
    ("server", BACKUP, "new database"),
    ("server", BACKUP, "existing database"),
    ("server", JSON_LINES, "directory"),
    ("directory", EXPORT, "directory"),
    ("server", EXPORT, "new database"),
    ("server without bytes", SCRIPT, "existing database"),
    ("server", MIGRATE, "directory"),
    ("server", MIGRATE, "new database"),
]

NODE = {"n": 1, "l": ["N"], "p": {}}
INDEX = {"index": "CREATE INDEX FOR (n:N) ON n.x"}
VIOLATED = {"constraint": "CREATE CONSTRAINT FOR (n:N) REQUIRE n.i IS NOT NULL"}


def fill(session: samyama.Session) -> None:
    """Store each value under a shared key and under its own, which gives it a Parquet column of its own."""
    graphs.fill(session)
    values = [value for group in graphs.VALUES for value in group] + VALUES
    parameters = graphs.PARAMETERS | {"uuid": uuid.UUID(int=7)}
    own = ", ".join(f"k{index}: {value}" for index, value in enumerate(values))
    session.run(f"CREATE (n:Own {{{own}}})-[:OWN {{{own}}}]->(n)", parameters)
    session.run(
        f"UNWIND [{', '.join(VALUES)}] AS value CREATE (:Mixed {{value: value}})", parameters
    )
    for name in map(quoted_name, NAMES):
        session.run(f"CREATE (n:{name})-[:{name}]->(n)")
    session.run("CREATE (n), () SET n += $all", all={name: name for name in NAMES})


@pytest.fixture(scope="module")
def server() -> Iterator[samyama.Client]:
    with Cluster(1) as cluster, samyama.connect(cluster.uri) as client:
        fill(client.session())
        client.execute("CREATE DATABASE literals OPTIONS {copyOf: 'neo4j'} WAIT")
        client.execute("ALTER DATABASE literals SET ACCESS READ WRITE WAIT")
        for pattern in ("(e)", "()-[e]->()"):
            client.execute(
                f"USE literals MATCH {pattern} UNWIND keys(e) AS key"
                " WITH * WHERE valueType(e[key]) CONTAINS 'BYTES' REMOVE e[key]"
            )
        yield client


@pytest.fixture(scope="module")
def directory(tmp_path_factory: pytest.TempPathFactory) -> Path:
    with samyama.open(path := tmp_path_factory.mktemp("source")) as db:
        fill(db.session())
    return path


@pytest.fixture(autouse=True)
def clean_target(server: samyama.Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    server.execute("DROP DATABASE target IF EXISTS WAIT")
    monkeypatch.chdir(tmp_path)


def run(line: str) -> None:
    code, output = command(*line.split())
    assert code == 0, output


def target_of(server: samyama.Client, kind: str) -> str:
    if kind == "existing database":
        server.execute("CREATE DATABASE target WAIT")
    return "target" if kind == "directory" else f"{server.uri} --database target"


def target_content(server: samyama.Client, kind: str) -> list[str]:
    if kind != "directory":
        return content(server.session(database="target"))
    with samyama.open("target") as db:
        return content(db.session())


@pytest.mark.parametrize(("source", "route", "target"), ROUTES)
def test_every_value_and_name_is_preserved(
    server: samyama.Client,
    directory: Path,
    monkeypatch: pytest.MonkeyPatch,
    source: str,
    route: tuple[str, str],
    target: str,
) -> None:
    monkeypatch.setattr(selection, "RANGE_BYTES_MAX", 80_000)
    monkeypatch.setattr(logical, "BATCH_ROWS_MAX", 50)
    monkeypatch.setattr(cypher_sink, "SCRIPT_ROWS_MAX", 50)
    sources = {
        "directory": f"--path {directory}",
        "server": server.uri,
        "server without bytes": f"{server.uri} --database literals",
    }
    places = {"source": sources[source], "target": target_of(server, target)}
    save, load = (line.format(**places) for line in route)
    if save:
        run(save)
    if route == JSON_LINES:
        Path("file").write_bytes(gzip.compress(Path("file").read_bytes()))
    if route == EXPORT:
        assert pyarrow.parquet.read_metadata("file/nodes/Value.parquet").num_row_groups > 1
    run(load)
    expected = content(server.session(database="literals" if route == SCRIPT else "neo4j"))
    assert target_content(server, target) == expected


def test_the_initial_snapshot_preserves_every_value(server: samyama.Client) -> None:
    server.execute("ALTER DATABASE neo4j SET OPTION txLogEnrichment 'FULL' WAIT")
    events = [change.event for change in samyama.ChangeFeed(server, after="snapshot", follow=False)]
    actual = [[event["elementId"], event["state"]["after"]["properties"]] for event in events]
    expected = [
        list(row)
        for pattern in ("(e)", "()-[e]->()")
        for row in server.execute(
            f"MATCH {pattern} RETURN elementId(e), properties(e) ORDER BY id(e)"
        )
    ]
    assert repr(actual) == repr(expected)


@pytest.mark.parametrize("target", ["directory", "new database", "existing database"])
def test_values_of_older_versions_are_normalized(server: samyama.Client, target: str) -> None:
    """Older versions stored mixed lists, and time zone rules change. The instant is what must be kept."""
    properties = {"mixed": [1, 2.5], "zoned": {"$datetime": [0, 0, 7200, "Europe/Berlin"]}}
    write_backup(Path("file"), [NODE | {"p": properties}])
    run(f"restore file --to {target_of(server, target)}")
    with samyama.open() as db:
        db.execute(
            "CREATE (:N {mixed: [1.0, 2.5], zoned: datetime('1970-01-01T01:00[Europe/Berlin]')})"
        )
        assert target_content(server, target) == content(db.session())


@pytest.mark.parametrize("target", ["directory", "new database"])
@pytest.mark.parametrize(
    ("records", "code", "message"),
    [
        ([INDEX, VIOLATED, NODE], Exit.REJECTED, "onstraint"),
        ([NODE, NODE], Exit.FAILED, "cannot copy node 1"),
        (
            [NODE, {"r": 7, "t": "R", "s": 1, "e": 2, "p": {}}],
            Exit.FAILED,
            "cannot copy relationship 7",
        ),
        ([NODE | {"p": {"x": [1, "a"]}}], Exit.FAILED, "cannot copy node 1: property `x`"),
        ([NODE | {"p": {"x": 1 << 63}}], Exit.FAILED, "64 bits"),
    ],
)
def test_a_failed_restore_leaves_nothing(
    server: samyama.Client, target: str, records: list[dict[str, Any]], code: Exit, message: str
) -> None:
    file = write_backup(Path("file"), records)
    actual, output = command("restore", file, "--to", *target_of(server, target).split())
    assert (actual, message in output) == (code, True), output
    assert list(Path().iterdir()) == [file]
    assert "target" not in server.execute("SHOW DATABASES").value()


def test_a_partial_restore_into_an_existing_database_says_so(server: samyama.Client) -> None:
    file, target = (
        write_backup(Path("file"), [VIOLATED, NODE]),
        target_of(server, "existing database"),
    )
    code, output = command("restore", file, "--to", *target.split())
    assert (code, "The restore is incomplete" in output) == (Exit.UNKNOWN, True)


@pytest.mark.parametrize("is_replaced", [False, True])
def test_a_rollback_never_drops_the_writes_of_others(
    server: samyama.Client, is_replaced: bool
) -> None:
    def interfere(status: str) -> None:
        if status == INDEX["index"]:
            if is_replaced:
                server.execute("CREATE OR REPLACE DATABASE target WAIT")
            server.execute("USE target CREATE (:Acknowledged)")

    source = logical.BackupSource(write_backup(Path("file"), [INDEX, VIOLATED, NODE]))
    with pytest.raises(Rejected if is_replaced else Unfinished, match=r"replaced|another client"):
        NewDatabase(server, "target", 120).write(source, interfere)
    assert server.execute("USE target MATCH (n:Acknowledged) RETURN count(n)").value() == [1]


@pytest.mark.parametrize("steps", [1, 2, 3])
def test_a_rollback_spares_a_database_that_an_operator_has_opened(
    server: samyama.Client, steps: int
) -> None:
    statements = [
        "ALTER DATABASE target SET ACCESS READ WRITE WAIT",
        "USE target CREATE ()",
        "ALTER DATABASE target SET ACCESS READ ONLY WAIT",
    ]
    seed = logical.BackupSource(write_backup(Path("file"), [NODE])).encode(io.BytesIO(), print)

    def interrupted_transfer() -> None:
        with NewDatabase(server, "target", 120).staged(seed, print):
            for statement in statements[:steps]:
                server.execute(statement)
            raise TimeoutError

    with pytest.raises(Unfinished, match="another client"):
        interrupted_transfer()
    assert server.execute("USE target MATCH (n) RETURN count(n)").value() == [min(steps, 2)]


def test_a_user_without_access_can_load_a_graph_and_is_told_what_remains() -> None:
    privileges = ("SERVER MANAGEMENT", "SHOW SERVERS", "CREATE DATABASE", "SET DATABASE ACCESS")
    grants = [f"GRANT {privilege} ON DBMS TO loader" for privilege in privileges]
    plain = logical.BackupSource(write_backup(Path("plain"), [NODE]))
    indexed = logical.BackupSource(write_backup(Path("indexed"), [INDEX, NODE]))
    with secured(1, None) as cluster:
        administer(node := cluster.node(1), "CREATE ROLE loader", *grants)
        create_user(node, "ada", "loader")
        with samyama.connect(cluster.uri, auth=("ada", PASSWORD)) as client:
            NewDatabase(client, "plain", 120).write(plain, print)
            with pytest.raises(Unfinished, match="was not dropped"):
                NewDatabase(client, "indexed", 120).write(indexed, print)
        assert administer(node, "MATCH (n) SET n.x = 1 RETURN count(n)", db="plain").value == 1


@pytest.mark.parametrize("scan", ["nodes", "relationships", "groups", "arrow_batches"])
def test_a_scan_fails_even_if_a_denial_leaves_it_nothing_to_yield(scan: str) -> None:
    with samyama.open() as db:
        db.execute("CREATE ()-[:R]->()")
        db.execute("CREATE USER ada SET PASSWORD 'a long password' CHANGE NOT REQUIRED")
        db.execute("GRANT ROLE reader TO ada")
        session = db.session(impersonated_user="ada", default_access_mode="READ")
        source = GraphSource(session.begin_transaction())
        table = Table.infer(source.transaction, selection.Selection.of_nodes())
        db.execute("DENY TRAVERSE ON GRAPH * TO reader")
        batches = (
            source.arrow_batches(table) if scan == "arrow_batches" else getattr(source, scan)()
        )
        db.execute("REVOKE DENY TRAVERSE ON GRAPH * FROM reader")
        with pytest.raises(PartialView):
            next(batches, None)
