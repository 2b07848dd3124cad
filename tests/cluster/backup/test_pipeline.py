"""Every source and sink preserves every value type, and a failed transfer leaves nothing behind."""

import gzip
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pyarrow.parquet
import pytest
from tests.cluster.migration import graphs
from tests.cluster.security.tenants import PASSWORD, administer, create_user, secure_cluster
from tests.support.transfer import command, content, write_backup

import samyama
from samyama._base.escaping import quoted_name
from samyama._base.exit_codes import Exit
from samyama._engine.config.schema import Limits
from samyama._ops.cluster.seeding import Seeder
from samyama._transfer import cypher_sink, selection
from samyama._transfer.backup import logical
from samyama._transfer.graph_source import GraphSource
from samyama._transfer.parquet.table import Table
from samyama._transfer.snapshot_sink import NewDatabase
from samyama._transfer.visibility import PartialView
from samyama.errors import ClientError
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
UNIQUE = {"constraint": "CREATE CONSTRAINT FOR (n:N) REQUIRE n.i IS UNIQUE"}
VIOLATED = {"constraint": "CREATE CONSTRAINT FOR (n:N) REQUIRE n.i IS NOT NULL"}


def fill(session: samyama.Session) -> None:
    """Store each value under a shared key and under its own, which gives it a separate Parquet column."""
    graphs.fill(session)
    values = [value for group in graphs.VALUES for value in group] + VALUES
    parameters = graphs.PARAMETERS | {"uuid": uuid.UUID(int=7)}
    properties = ", ".join(f"k{index}: {value}" for index, value in enumerate(values))
    session.run(f"CREATE (n:Own {{{properties}}})-[:OWN {{{properties}}}]->(n)", parameters)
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
    locations = {"source": sources[source], "target": target_of(server, target)}
    save, load = (line.format(**locations) for line in route)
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


def test_an_existing_database_is_restored_atomically(server: samyama.Client) -> None:
    target = target_of(server, "existing database")
    empty = target_content(server, "existing database")
    code, output = command(
        "restore", write_backup(Path("bad"), [VIOLATED, NODE]), "--to", *target.split()
    )
    assert code == Exit.REJECTED, output

    def check(_: str) -> None:
        assert target_content(server, "existing database") == empty

    source = logical.BackupSource(write_backup(Path("file"), [UNIQUE, INDEX, NODE]))
    cypher_sink.TransactionSink(server.session(database="target")).write(source, check)
    assert len(server.execute("USE target SHOW RANGE INDEXES").value()) == 2


def test_a_bulk_restore_with_a_schema_fits_an_empty_database() -> None:
    nodes = [NODE | {"n": id} for id in range(5_000)]
    source = logical.BackupSource(write_backup(Path("file"), [INDEX, *nodes]))
    with samyama.open() as db:
        cypher_sink.TransactionSink(db.session()).write(source, print)
        assert db.execute("MATCH (n) RETURN count(n)").value() == [5_000]
        assert db.execute("SHOW RANGE INDEXES YIELD state").value() == ["ONLINE"]


def test_a_backup_that_exceeds_one_transaction_is_rejected_with_advice() -> None:
    large = NODE | {"n": 99, "p": {"text": "x" * (4 << 20)}}
    source = logical.BackupSource(write_backup(Path("file"), [NODE, large]))
    with samyama.open(
        settings=samyama.Settings(limits=Limits(query_memory_bytes_max=1 << 20))
    ) as db:
        with pytest.raises(ClientError, match="pass --database"):
            cypher_sink.TransactionSink(db.session()).write(source, print)
        assert db.execute("MATCH (n) RETURN count(n)").value() == [0]


@pytest.mark.parametrize(
    ("interference", "count"),
    [
        ([], 1),
        (["ALTER DATABASE target SET ACCESS READ WRITE WAIT", "USE target CREATE ()"], 2),
        (["CREATE OR REPLACE DATABASE target WAIT", "USE target CREATE (), (), ()"], 3),
    ],
)
@pytest.mark.parametrize("is_interrupted", [False, True])
def test_a_new_database_appears_with_its_schema_and_is_never_dropped(
    server: samyama.Client,
    monkeypatch: pytest.MonkeyPatch,
    interference: list[str],
    count: int,
    is_interrupted: bool,
) -> None:
    wait_for_replicas = Seeder.wait_for_replicas

    def interfere(*arguments: Any) -> None:
        wait_for_replicas(*arguments)
        assert len(server.execute("USE target SHOW RANGE INDEXES").value()) == 2
        assert len(server.execute("USE target SHOW CONSTRAINTS").value()) == 1
        for statement in interference:
            server.execute(statement)
        if is_interrupted:
            raise KeyboardInterrupt

    monkeypatch.setattr(Seeder, "wait_for_replicas", interfere)
    file = write_backup(Path("file"), [UNIQUE, INDEX, NODE])
    code, output = command("restore", file, "--to", *target_of(server, "new database").split())
    is_replaced = any("REPLACE" in statement for statement in interference)
    assert code == (Exit.UNKNOWN if is_interrupted or is_replaced else Exit.OK), output
    assert "DROP" not in output
    assert server.execute("USE target MATCH (n) RETURN count(n)").value() == [count]


def test_a_user_without_access_can_load_a_graph() -> None:
    privileges = ("SERVER MANAGEMENT", "SHOW SERVERS", "CREATE DATABASE", "SET DATABASE ACCESS")
    grants = [f"GRANT {privilege} ON DBMS TO loader" for privilege in privileges]
    indexed = logical.BackupSource(write_backup(Path("indexed"), [INDEX, NODE]))
    with secure_cluster(1, None) as cluster:
        administer(node := cluster.node(1), "CREATE ROLE loader", *grants)
        create_user(node, "ada", "loader")
        with samyama.connect(cluster.uri, auth=("ada", PASSWORD)) as client:
            NewDatabase(client, "indexed", 120).write(indexed, print)
        assert administer(node, "MATCH (n) SET n.x = 1 RETURN count(n)", db="indexed").value == 1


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
