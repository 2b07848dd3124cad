"""Partitions are read from one snapshot and written exactly once. ``make long NAME=spark`` adds a real Spark."""

import math
import pickle
from collections.abc import Iterator
from contextlib import chdir, closing
from dataclasses import replace
from pathlib import Path
from typing import Any

import pyarrow as pa
import pytest
from click.testing import CliRunner
from tests.cluster.security.certificates import CertificateFiles

from samyama import connect
from samyama._base.exit_codes import Exit
from samyama._cli import main
from samyama._transfer import selection
from samyama.tables import Filter, Partition, Server, TableReader, TableWriter
from samyama.testing import Cluster, wait_until

pytestmark = pytest.mark.cluster

PASSWORD = "password of the test"
PEOPLE = (
    "UNWIND range(0, 299) AS i CREATE (p:Person {i: i, name: 'p' + i, f: [0.0 / 0, null, -0.0, 1.5][i % 4],"
    " mixed: [1, 'a'][i % 2]})-[:KNOWS {i: i}]->(p)"
)


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    settings = {"storage": {"entity_id_min": 1 << 50}, "security": {"authentication": "on"}}
    with closing(Cluster(3, settings=settings)) as shared, pytest.MonkeyPatch.context() as patch:
        patch.setenv("SAMYAMA_PASSWORD", PASSWORD)
        for node in shared:
            node.environment["SAMYAMA_INITIAL_PASSWORD"] = PASSWORD
        shared.start()
        run(shared, PEOPLE)
        yield shared


@pytest.fixture
def server(cluster: Cluster) -> Server:
    return Server(cluster.uri, password=PASSWORD)


def run(cluster: Cluster, query: str, database: str = "neo4j") -> list[Any]:
    with connect(cluster.uri) as remote:
        return remote.session(database=database).execute_write(lambda tx: tx.run(query).value())


def column(reader: TableReader, name: str, partitions: int = 1) -> list[Any]:
    tables = map(reader.read, reader.partitions(partitions))
    return sorted(pa.concat_tables(tables)[name].to_pylist())


def numbers(*values: int) -> list[Any]:
    return [pa.record_batch({"i": [value]}) for value in values]


def test_a_type_and_a_query_are_read_in_partitions(server: Server) -> None:
    assert column(TableReader(server, type="KNOWS"), "i", 3) == list(range(300))
    query = "MATCH (p:Person) WHERE $first_id <= id(p) < $end_id RETURN p.i + $more AS j, null AS e"
    reader = TableReader(server, label="Person", query=query, parameters={"more": 1})
    assert reader.schema == pa.schema({"j": pa.int64(), "e": pa.string()})
    assert column(reader, "j", 3) == list(range(1, 301))
    assert column(TableReader(server, label="Nobody"), ":ID", 3) == []
    unpartitioned = TableReader(
        server, query="CYPHER 25 LET a = 1 RETURN a ORDER BY a DESC; // one row"
    )
    assert column(unpartitioned, "a", 1) == [1]
    with pytest.raises(ValueError, match="USE is not supported"):
        TableReader(server, query="USE neo4j RETURN 1 AS one")
    with pytest.raises(ValueError, match="first_id"):
        TableReader(server, label="Person", query="RETURN 1 AS one")
    with pytest.raises(ValueError, match="partitioned query needs"):
        TableReader(server, query="RETURN 1 AS one").partitions(2)
    with pytest.raises(ValueError, match="return its parts"):
        TableReader(server, query="MATCH (p:Person) RETURN p")


def test_a_non_repeatable_read_is_rejected(server: Server) -> None:
    with pytest.raises(ValueError, match="remove its RETURN"):
        TableWriter(server, "UNWIND $rows AS row CREATE (n) RETURN n")
    create = "UNWIND $rows AS row CREATE ()"
    for statement in ("USE other @", "USE graph.byName('other') @", "CALL () { USE other @ }"):
        with pytest.raises(ValueError, match="USE is not supported"):
            TableWriter(server, statement.replace("@", create))
    # The bounds span all ids only during column inference.
    query = "RETURN CASE WHEN $first_id = 0 AND $end_id > 2 ^ 60 THEN 'a' ELSE 1 END AS x"
    reader = TableReader(server, query=query, label="Nothing")
    batches = reader.batches(Partition(0, [selection.IdRange(1, 2)]))
    with pytest.raises(ValueError, match="expected string, got int64"):
        next(batches)
    with pytest.raises(ValueError, match="the reader failed"):
        next(batches)


def test_filters_have_spark_semantics(server: Server) -> None:
    reader = TableReader(server, label="Person").where(Filter("i", "<", 4))
    for filter, expected in [
        (Filter("f", ">", 0.0), [0, 3]),
        (Filter("f", ">", 0.0, is_negated=True), [2]),
        (Filter("f", "IN", [0.0], is_negated=True), [0, 3]),
        (Filter("mixed:long", "IS NULL"), [1, 3]),
        (Filter("mixed:long", "=", 2, is_negated=True), [0, 2]),
        (Filter("name", "ENDS WITH", "2"), [2]),
    ]:
        assert column(reader.where(filter).select(["i"]), "i") == expected, filter
    for invalid in (
        Filter("f", "=", math.nan),
        Filter("i", "=", "1"),
        Filter("i", "> 0 OR 1 =", 1),
    ):
        with pytest.raises(ValueError, match="is not valid"):
            reader.where(invalid)


def test_a_retried_partition_is_written_once_or_rejected(cluster: Cluster, server: Server) -> None:
    writer = TableWriter(server, "UNWIND $rows AS row CREATE (:Once {i: row.i})", batch_rows=3)

    for count in (0, 0, 1, 1, 3, 3, 4):
        assert writer.write(0, numbers(*range(count))) == count
    unpickled = pickle.loads(pickle.dumps(writer))
    assert unpickled.write(0, [pa.record_batch({"i": range(9)})]) == 9
    for other in (numbers(*range(8, -1, -1)), *(numbers(*range(count)) for count in range(9))):
        with pytest.raises(ValueError, match="differs from an earlier attempt"):
            writer.write(0, other)
    assert run(cluster, "MATCH (n:Once) RETURN n.i ORDER BY n.i") == list(range(9))


def test_a_copy_has_the_schema_and_jobs_notice_that_it_is_another_database(
    cluster: Cluster, server: Server, tmp_path: Path
) -> None:
    def command(*arguments: str, **variables: str) -> Any:
        with chdir(tmp_path):
            return CliRunner().invoke(main, arguments, env=variables)

    run(cluster, "CREATE INDEX names FOR (p:Person) ON p.name")
    assert command("export", cluster.uri, "--to", "tables").exit_code == 0
    result = command("import", "--from", "tables", "--to", cluster.uri, "--database", "copy")
    assert result.exit_code == 0, result.stderr
    assert "names" in run(cluster, "SHOW INDEXES YIELD name", "copy")
    copy = replace(server, database="copy")
    reader = TableReader(copy, type="KNOWS")
    writer = TableWriter(copy, "UNWIND $rows AS row CREATE ()", batch_rows=1)
    run(cluster, "ALTER DATABASE copy SET TOPOLOGY 1 PRIMARY WAIT", "system")
    wait_until(
        "two members to drop their replicas",
        lambda: sum(node.status("copy").role == "none" for node in cluster) == 2,
        120,
    )
    assert column(reader, "i", partitions=3) == list(range(300))

    def replaced_between_batches() -> Iterator[Any]:
        yield from numbers(1)
        run(cluster, "CREATE OR REPLACE DATABASE copy WAIT", "system")
        yield from numbers(2)

    with pytest.raises(ValueError, match="no longer has the idempotency keys"):
        writer.write(0, replaced_between_batches())
    assert run(cluster, "MATCH (n) RETURN count(n)", "copy") == [0]
    for _ in range(reader.as_of):
        run(cluster, "CREATE ()", "copy")
    with pytest.raises(ValueError, match="another database"):
        reader.partitions(1)

    for statement in (
        f"CREATE USER half SET PASSWORD '{PASSWORD}' CHANGE NOT REQUIRED",
        "CREATE ROLE half",
        "GRANT ACCESS ON DATABASE neo4j TO half",
        "GRANT MATCH {name} ON GRAPH neo4j TO half",
        "GRANT ROLE half TO half",
    ):
        run(cluster, statement, "system")
    result = command("export", cluster.uri, "--to", "half", SAMYAMA_USER="half")
    assert result.exit_code == Exit.REJECTED
    assert "hide part" in result.stderr
    assert [path.name for path in tmp_path.iterdir()] == ["tables"]


def test_a_reader_trusts_the_given_ca(tmp_path: Path) -> None:
    files = CertificateFiles(tmp_path)
    with pytest.MonkeyPatch.context() as patch:
        patch.delenv("SAMYAMA_PASSWORD", raising=False)
        patch.setenv("SSL_CERT_FILE", str(files.ca))
        with Cluster(1, settings=files.settings()) as single:
            patch.delenv("SSL_CERT_FILE")
            server = Server(f"neo4j+s://{single.node(1).bolt}", retry_s=0)
            with_ca = replace(server, ca=str(files.ca))
            assert column(TableReader(with_ca, query="RETURN 7 AS n"), "n") == [7]
            with pytest.raises(ConnectionError, match="certificate"):
                TableReader(server, label="Person")
            patch.setenv("SSL_CERT_FILE", str(files.ca))


def test_partitions_show_one_transaction_although_their_member_is_killed(
    cluster: Cluster, server: Server, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(selection, "RANGE_BYTES_MAX", 2_000)
    reader = pickle.loads(pickle.dumps(TableReader(server, label="Person")))
    run(cluster, "MATCH (p:Person) WHERE p.i % 3 = 0 DETACH DELETE p CREATE (:Person {i: -1})")
    streams = list(map(reader.batches, reader.partitions(3)))
    first_batches = [next(stream) for stream in streams]
    cluster.leader().kill()
    rest = [batch for stream in streams for batch in stream]
    assert len(first_batches) == 3 < len(rest)
    assert sorted(pa.Table.from_batches(first_batches + rest)["i"].to_pylist()) == list(range(300))


def test_an_idempotent_job_stays_in_its_database_when_an_alias_is_retargeted(
    server: Server,
) -> None:
    with server._client() as client:
        for command in (
            "DATABASE blue WAIT",
            "DATABASE green WAIT",
            "ALIAS live FOR DATABASE blue",
        ):
            client.execute_query(f"CREATE {command}", database_="system")
        merge = "UNWIND $rows AS row MERGE (:Row {n: row.n})"
        writer = TableWriter(replace(server, database="live"), merge, idempotent=True)
        client.execute_query("ALTER ALIAS live SET DATABASE TARGET green", database_="system")
        writer.write(0, [pa.record_batch({"n": [1, 2]})])
        count = "MATCH (n) RETURN count(n)"
        assert client.execute_query(count, database_="blue").records[0][0] == 2
