"""``samyama import`` with real nodes: every member gets the graph, and none ever starts without it."""

import io
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pyarrow as pa
import pytest
from benchmarks.against_neo4j import network
from click.testing import CliRunner
from tests.support.command import samyama_command

import samyama
from samyama import connect
from samyama._cli import main
from samyama._client.admin import Admin
from samyama._ops.cluster.seeding import Seeder, Unfinished
from samyama._transfer.encoder import EncodedSeed
from samyama._transfer.importer.files import Dialect
from samyama._transfer.importer.groups import parse_group
from samyama._transfer.importer.rejects import Rejects
from samyama._transfer.importer.source import FileSource
from samyama._transfer.snapshot_sink import NewDatabase, NewDirectory
from samyama.errors import Rejected
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

CREATE = "CREATE DATABASE $name OPTIONS {seed: $id}"


@pytest.fixture(scope="module")
def three_nodes() -> Iterator[Cluster]:
    with Cluster(3) as cluster:
        yield cluster
        assert not cluster.panics()


@pytest.fixture
def seed(tmp_path: Path) -> EncodedSeed:
    (tmp_path / "n.csv").write_text("n:int\n1\n2\n")
    group = parse_group(f"N={tmp_path}/n.csv", Dialect(), of_nodes=True)
    return FileSource([group], Dialect(), Rejects()).encode(io.BytesIO(), print)


def run_query(node: Node, database: str, query: str, **parameters: Any) -> list[list[Any]]:
    """Run a statement. Retry while the database opens or has no leader."""

    def attempt() -> Any:
        try:
            with BoltConnection(node.bolt) as connection:
                return connection.run(query, parameters, db=database)
        except BoltFailure as failure:
            if "Transient" not in failure.code and "NotALeader" not in failure.code:
                raise

    return wait_until(f"a response to {query}", attempt, 120).rows


def test_the_graph_is_on_all_members_and_outlives_the_one_that_received_it(
    three_nodes: Cluster, tmp_path: Path
) -> None:
    network.generate(tmp_path, 20_000, seed=1)
    arguments = ["import", *network.import_arguments(tmp_path), "--json", "--database", "Social"]
    arguments += ["--to", three_nodes.followers()[0].bolt_uri]
    result = samyama_command(*arguments)
    assert result.returncode == 0, result.stderr
    for node in three_nodes:
        [imported] = [replica for replica in node.status().databases if replica.name == "social"]
        assert (imported.relationships, imported.fingerprint) == (
            20_000,
            json.loads(result.stdout)["fingerprint"],
        )
    three_nodes.node(1).kill()
    run_query(three_nodes.node(2), "social", "MATCH (p:Person {id: 1}) MERGE (p)-[:NEW]->(p)")
    for node in three_nodes:
        node.kill()
    three_nodes.start()
    for node in three_nodes:
        assert run_query(node, "social", "MATCH ()-[r]->() RETURN count(r)") == [[20_001]]
    repeated = samyama_command(*arguments)
    assert (repeated.returncode, "exists" in repeated.stderr) == (4, True)


def test_no_write_is_accepted_while_a_member_lacks_the_graph(
    three_nodes: Cluster, seed: EncodedSeed
) -> None:
    first = three_nodes.node(1)
    id = Admin(first.http).send_seed(seed.chunks(), seed.size_bytes, 60)
    three_nodes.node(2).kill()
    run_query(first, "system", CREATE, name="late", id=id)
    assert run_query(first, "late", "MATCH (n:N) RETURN sum(n.n)") == [[3]]
    with pytest.raises(BoltFailure, match="ReadOnly"):
        run_query(first, "late", "CREATE ()")
    first.kill()
    three_nodes.start()
    for node in three_nodes:
        assert run_query(node, "late", "MATCH (n:N) RETURN sum(n.n)") == [[3]]
    with pytest.raises(BoltFailure, match="Another database has this seed"):
        run_query(first, "system", CREATE, name="twin", id=id)


def test_a_lost_seed_is_reported_and_no_empty_database_takes_its_place(
    three_nodes: Cluster, seed: EncodedSeed, monkeypatch: pytest.MonkeyPatch
) -> None:
    send_seed = Admin.send_seed

    def send_and_restart(*arguments: Any) -> str:
        id = send_seed(*arguments)
        three_nodes.node(2).restart(120)
        return id

    target = NewDatabase(connect(three_nodes.node(2).bolt_uri), "lost", 120)
    with monkeypatch.context() as patch:
        patch.setattr(Admin, "send_seed", send_and_restart)
        with pytest.raises(Unfinished, match=r"`lost` cannot start.*was lost.*drop it"):
            target.load(seed, (), print)
    statuses = [node.status() for node in three_nodes]
    states = {db.state for status in statuses for db in status.placements if db.name == "lost"}
    assert states <= {"starting", None}
    assert all(db.name != "lost" for status in statuses for db in status.databases)
    wait_until(
        "ready nodes",
        lambda: all(Admin(n.http).get("/health/ready")[0] == 200 for n in three_nodes),
    )
    with pytest.raises(Rejected, match="interrupted run"):
        NewDatabase(target.client, "lost", 120)
    target.client.execute_query("DROP DATABASE lost")
    NewDatabase(target.client, "lost", 120).load(seed, (), print)
    assert run_query(three_nodes.node(3), "lost", "MATCH (n:N) RETURN sum(n.n)") == [[3]]


def test_corrupt_seeds_and_other_uses_of_the_option_are_rejected(
    three_nodes: Cluster, seed: EncodedSeed
) -> None:
    original = b"".join(seed.chunks())
    for bad in (original[:-1], original[:-10] + b"\x7f" + original[-9:], bytes(20 << 20)):
        with pytest.raises(Rejected, match="the seed was rejected"):
            Admin(three_nodes.node(1).http).send_seed([bad], len(bad), 60)
    for statement, message in (
        ("CREATE DATABASE bad OPTIONS {seed: 'x'}", "must be a UUID"),
        ("CREATE OR REPLACE DATABASE bad OPTIONS {seed: 'x'}", "Only a plain"),
        ("CREATE DATABASE bad OPTIONS {seedURI: 'x'}", "not supported"),
    ):
        with pytest.raises(BoltFailure, match=message):
            run_query(three_nodes.node(1), "system", statement)


def test_a_graph_that_does_not_fit_is_rejected_and_the_node_continues(tmp_path: Path) -> None:
    # A boolean in a list has one byte in the seed, and 24 in memory.
    table = pa.table({"flags": pa.FixedSizeListArray.from_arrays(pa.repeat(True, 10**7), 1000)})
    with pa.ipc.new_file(tmp_path / "n.arrow", table.schema) as writer:
        writer.write_table(table)
    with Cluster(1, settings={"limits": {"memory_bytes_max": 200 << 20}}) as cluster:
        node = cluster.node(1)
        result = samyama_command(
            "import",
            "--nodes",
            "n.arrow",
            "--to",
            node.bolt_uri,
            "--database",
            "large",
            cwd=tmp_path,
        )
        assert (result.returncode, "needs about 28" in result.stderr) == (4, True), result.stderr
        # The node does not rely on the estimate.
        with patch.object(Seeder, "check_memory"):
            arguments = [
                "import",
                "--nodes",
                str(tmp_path / "n.arrow"),
                "--to",
                node.bolt_uri,
                "--database",
                "large",
            ]
            assert "does not fit" in CliRunner().invoke(main, arguments).output
        assert node.metrics()['samyama_memory_rejections_total{consumer="graph"}'] == 1
        assert [replica.name for replica in node.status().databases] == ["neo4j"]


def test_an_imported_directory_grows_into_a_cluster(seed: EncodedSeed) -> None:
    cluster = Cluster(1, spares=2)
    NewDirectory(cluster.node(1).directory / "data").load(seed, (), print)
    with cluster:
        for node in (cluster.join(), cluster.join()):
            assert run_query(node, "neo4j", "MATCH (n:N) RETURN sum(n.n)") == [[3]]


def test_a_seed_never_replaces_a_database(seed: EncodedSeed, tmp_path: Path) -> None:
    with samyama.open(tmp_path / "db") as database:
        database.execute("CREATE ()")
    (tmp_path / "db" / "SEED").write_bytes(b"".join(seed.chunks()))
    with pytest.raises(OSError, match="only a new standalone node"):
        samyama.open(tmp_path / "db")
