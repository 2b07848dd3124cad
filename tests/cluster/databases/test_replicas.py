"""The lifecycle of database replicas, and what the tools report about them."""

import json
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner, Result
from neo4j.exceptions import DatabaseError
from tests.cluster.security.tenants import wait_for_logs
from tests.cluster.steady import STEADY

from samyama._cli import main
from samyama._client.admin import Admin
from samyama._ops.inspect import group_of, verify
from samyama._ops.inspect.checksum import crc32c
from samyama.errors import Rejected
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

TIMEOUT_S = 120
#: Two strings with the same CRC32C. No checksum notices if one replaces the other on a disk.
ORIGINAL, CORRUPTED = "qrilgnwziymt", "cjxthztarzdi"


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with Cluster(3, spares=1, settings={"raft": {"snapshot_log_entries": 50}}) as cluster:
        yield cluster


def run(cluster: Cluster, statement: str, database: str = "system") -> list[list[Any]]:
    with cluster.driver(max_transaction_retry_time=TIMEOUT_S) as driver:
        records = driver.execute_query(statement, database_=database).records
    return [list(record) for record in records]


def run_cli(cluster: Cluster, *arguments: str) -> Result:
    """Run ``samyama cluster`` with the addresses of all members."""
    addresses = [node.http for node in cluster]
    return CliRunner().invoke(main, ["cluster", *arguments, *addresses], catch_exceptions=False)


def wait_healthy(cluster: Cluster) -> None:
    result = run_cli(cluster, "wait", "--timeout-s", str(TIMEOUT_S))
    assert result.exit_code == 0, result.output


def replica_directories(node: Node) -> set[str]:
    """Return the groups that have a directory on a node, except ``neo4j``."""
    return {path.name for path in (node.directory / "data/groups").glob("*")} - {"1"}


def replica_statuses(cluster: Cluster, name: str) -> dict[str, str]:
    """Return the status of each replica in SHOW DATABASES, by node id."""
    return dict(run(cluster, f"SHOW DATABASE {name} YIELD serverID, currentStatus"))


def test_databases_keep_their_data_when_they_shrink_grow_and_move_while_stopped(
    cluster: Cluster,
) -> None:
    names = [f"shop{i}" for i in range(4)]

    def alter(tail: str) -> None:
        for name in names:
            run(cluster, f"ALTER DATABASE {name} SET TOPOLOGY {tail}")

    def check(count: int) -> None:
        for name in names:
            run(cluster, "CREATE (:Sale)", name)
            assert run(cluster, "MATCH (n) RETURN count(n)", name) == [[count]], name

    def wait_for_one_replica_each() -> None:
        def is_done() -> bool:
            return sum(len(replica_directories(node)) for node in cluster) == len(names)

        wait_until("the other replicas to be deleted", is_done, TIMEOUT_S)

    for name in names:
        run(cluster, f"CREATE DATABASE {name} TOPOLOGY 3 PRIMARIES WAIT")
        run(cluster, "UNWIND range(1, 100) AS i CREATE (:Sale {i: i})", name)
    alter("1 PRIMARY WAIT")
    wait_for_one_replica_each()
    alter("3 PRIMARIES WAIT")
    check(101)
    cluster.wait_converged()
    assert replica_statuses(cluster, names[0]) == {"1": "online", "2": "online", "3": "online"}

    alter("1 PRIMARY WAIT")
    wait_for_one_replica_each()
    for name in names:
        run(cluster, f"STOP DATABASE {name} WAIT")
    with pytest.raises(Rejected, match="shop0 is stopped"):
        cluster.join(replaces=1)
    assert [(member.id, member.voter) for member in cluster.leader().status().members] == [
        (id, True) for id in (1, 2, 3)
    ]
    cluster.spares[0].stop()
    new = cluster.join()
    run(cluster, f"ALTER DATABASE {names[0]} SET TOPOLOGY 3 PRIMARIES")
    for name in names:
        run(cluster, f"START DATABASE {name} WAIT {TIMEOUT_S} SECONDS")
    check(102)
    assert replica_directories(new), "a database must move to the new node"
    wait_healthy(cluster)
    assert cluster.panics() == []
    cluster.node(1).stop()
    assert verify(cluster.node(1).directory / "data").corruptions == []


def test_a_node_can_be_stopped_only_if_every_database_keeps_its_majority(cluster: Cluster) -> None:
    waiting = cluster.start_spare()
    assert run_cli(cluster, "can-stop", waiting.http).exit_code == 0
    waiting.stop()
    cluster.join()
    run(cluster, "CREATE DATABASE three TOPOLOGY 3 PRIMARIES WAIT")
    run(cluster, "CREATE DATABASE single TOPOLOGY 1 PRIMARY WAIT")
    wait_healthy(cluster)
    [only] = replica_statuses(cluster, "single")
    rejected = run_cli(cluster, "can-stop", only, "--timeout-s", str(TIMEOUT_S))
    assert rejected.exit_code == 1
    assert "database single would be unavailable: it has only 1 primary" in rejected.output
    allowed = run_cli(cluster, "can-stop", only, "--allow-downtime", "--timeout-s", str(TIMEOUT_S))
    assert allowed.exit_code == 0, allowed.output
    assert run_cli(cluster, "can-stop", "9").exit_code == 4

    cluster.node(int(only)).kill()
    actual = json.loads(run_cli(cluster, "status", "--json").output)["findings"]
    assert any("database single has no leader" in entry["text"] for entry in actual)
    assert run_cli(cluster, "wait", "--leader", "--timeout-s", "0").exit_code == 1
    assert replica_statuses(cluster, "single") == {only: "unknown"}
    with pytest.raises(DatabaseError, match=r"has taken effect, but .* it has no leader"):
        run(cluster, "START DATABASE single WAIT 0 SECONDS")
    cluster.node(int(only)).start()
    run(cluster, "STOP DATABASE single WAIT")
    wait_healthy(cluster)
    assert run_cli(cluster, "can-stop", only, "--timeout-s", str(TIMEOUT_S)).exit_code == 0

    down, other, _ = sorted(replica_statuses(cluster, "three"))
    cluster.node(int(down)).kill()
    rejected = run_cli(cluster, "can-stop", other)
    assert rejected.exit_code == 1
    assert "database three would be unavailable" in rejected.output

    # A stop hook knows only its own node, and has to outlast a slow response.
    (slow := cluster.node(int(other))).pause()
    with ThreadPoolExecutor(1) as later:
        later.submit(time.sleep, 3)
        later.submit(slow.resume)
        later.submit(cluster.node(int(down)).start)
        hook = ["cluster", "can-stop", slow.http, "--timeout-s", str(TIMEOUT_S)]
        allowed = CliRunner().invoke(main, hook)
    assert allowed.exit_code == 0, allowed.output


def replace_in_files(directory: Path, pattern: str, old: bytes, new: bytes) -> None:
    files = [file for file in directory.glob(pattern) if old in file.read_bytes()]
    assert files, f"{old!r} not found in any file"
    for file in files:
        file.write_bytes(file.read_bytes().replace(old, new))


def test_divergent_or_corrupt_replicas_are_quarantined_until_rebuilt(
    cluster: Cluster,
) -> None:
    assert crc32c(ORIGINAL.encode()) == crc32c(CORRUPTED.encode())
    for name in ("differs", "damaged", "healthy", "stopped"):
        run(cluster, f"CREATE DATABASE {name} WAIT")
    run(cluster, "STOP DATABASE stopped WAIT")
    run(cluster, f"CREATE (:Note {{text: '{ORIGINAL}'}})", "differs")
    victim = cluster.node(2)
    data = victim.directory / "data"
    with cluster.driver() as driver:
        for _ in range(60):
            driver.execute_query("CREATE (:Note {text: 'in a snapshot'})", database_="damaged")
    wait_until("a snapshot", lambda: any(data.glob("groups/*/snapshots/snap-*[0-9a-f]")), TIMEOUT_S)
    cluster.wait_converged()
    victim.stop()
    replace_in_files(data, "log/*.wal", ORIGINAL.encode(), CORRUPTED.encode())
    snapshots = data / f"groups/{group_of(data, 'damaged')}/snapshots"
    replace_in_files(snapshots, "snap-*", b"in a snapshot", b"in a snapshoT")
    # After three rebuilds, the next one needs an operator.
    for group in (group_of(data, name) for name in ("differs", "damaged")):
        for index in range(3):
            (kept := data / f"quarantine/{group}-{index}").mkdir(parents=True)
            (kept / "entries").touch()

    def quarantined() -> set[str]:
        status = victim.try_status()
        return {entry.name for entry in status.placements if entry.quarantined} if status else set()

    for _ in ("at the first start", "and after a restart"):
        victim.kill()
        victim.start()
        wait_until("the quarantine", lambda: quarantined() == {"differs", "damaged"}, TIMEOUT_S)
    assert victim.metrics()['samyama_database_is_quarantined{database="differs"}'] == 1
    wait_for_logs(victim)
    assert "database=differs" in victim.log_text()
    assert any(snapshots.iterdir()), "the files are kept"
    with (
        BoltConnection(victim.bolt) as connection,
        pytest.raises(BoltFailure, match="quarantined, because its graph differs"),
    ):
        connection.run("MATCH (n) RETURN n", db="differs", tx_metadata={"samyama.read": "stale"})

    def ready(query: str = "") -> tuple[int, str]:
        return Admin(victim.http).get(f"/health/ready{query}", TIMEOUT_S)

    wait_until("its other databases", lambda: ready("?database=healthy")[0] == 200, TIMEOUT_S)
    wait_until(
        "not ready",
        lambda: "database damaged: the local replica is quar" in ready("?database=*")[1],
        TIMEOUT_S,
    )
    wait_until("the node itself", lambda: ready()[0] == 200, TIMEOUT_S)
    assert replica_statuses(cluster, "differs") == {
        "1": "online",
        "2": "quarantined",
        "3": "online",
    }
    for verdict in (run_cli(cluster, "status"), run_cli(cluster, "verify")):
        assert verdict.exit_code == 1
        assert "its graph differs" in " ".join(verdict.output.split())
    assert run_cli(cluster, "can-stop", "1").exit_code == 1
    assert run(cluster, "MATCH (n) RETURN n.text", "differs") == [[ORIGINAL]]

    assert run_cli(cluster, "rebuild", "healthy", "2").exit_code == 4
    for name in ("differs", "damaged"):
        assert run_cli(cluster, "rebuild", name, "2", "--timeout-s", str(TIMEOUT_S)).exit_code == 0
    wait_healthy(cluster)
    verified = run_cli(cluster, "verify", "--timeout-s", str(TIMEOUT_S))
    assert verified.exit_code == 0
    assert "stopped: not compared" in verified.output
    assert "damaged: nodes 1, 2, 3 have the same graph" in verified.output
    victim.wait_ready(TIMEOUT_S)


def test_a_transaction_that_outlives_its_database_reads_no_empty_graph() -> None:
    with Cluster(1) as cluster, BoltConnection(cluster.nodes[0].bolt) as reader:
        for level in ("stale", "linearizable"):
            run(cluster, "CREATE OR REPLACE DATABASE films WAIT")
            run(cluster, "CREATE (:Film)", "films")
            reader.begin(db="films", mode="r", tx_metadata={"samyama.read": level})
            run(cluster, "STOP DATABASE films WAIT")
            with pytest.raises(BoltFailure) as failure:
                reader.run("MATCH (n) RETURN count(n)")
            assert failure.value.code.startswith("Neo.TransientError"), level


def test_a_changed_alias_applies_on_every_node_when_the_command_returns() -> None:
    with Cluster(3, links=True, settings=STEADY) as cluster:
        for name in ("one", "two"):
            run(cluster, f"CREATE DATABASE {name} WAIT")
        run(cluster, "CREATE ALIAS current FOR DATABASE two")
        leader, lagging = cluster.leader(), cluster.followers()[0]
        cluster.links.delay(leader.id, lagging.id, 30)
        with (
            BoltConnection(leader.bolt, timeout_s=TIMEOUT_S) as admin,
            BoltConnection(lagging.bolt, timeout_s=TIMEOUT_S) as writer,
        ):
            admin.run("ALTER ALIAS current SET DATABASE TARGET one")
            writer.run("CREATE (:Meant {for: 'one'})", db="current")
            admin.begin()
            admin.run("ALTER ALIAS current SET DATABASE TARGET two")
            admin.commit()
            writer.run("CREATE (:Meant {for: 'two'})", db="current")
        for name in ("one", "two"):
            assert run(cluster, "MATCH (n:Meant) RETURN n.for", name) == [[name]]


def test_a_node_that_has_missed_a_change_of_an_alias_does_not_write_to_the_old_database() -> None:
    with Cluster(3, links=True, settings={**STEADY, "reads": {"timeout_ms": 1_000}}) as cluster:
        run(cluster, "CREATE DATABASE old TOPOLOGY 1 PRIMARY WAIT")
        run(cluster, "CREATE ALIAS current FOR DATABASE old")
        [lagging] = [cluster.node(int(id)) for id in replica_statuses(cluster, "old")]
        wait_healthy(cluster)
        cluster.isolate(lagging.id)
        with BoltConnection(cluster.wait_for_leader(other_than=lagging.id).bolt) as admin:
            admin.run("ALTER ALIAS current SET DATABASE TARGET neo4j")
        with BoltConnection(lagging.bolt, timeout_s=TIMEOUT_S) as client:
            for query, db in (("CREATE ()", "current"), ("USE current CREATE ()", "old")):
                with pytest.raises(BoltFailure, match="TransientError"):
                    client.run(query, db=db)
            stale = {"mode": "r", "tx_metadata": {"samyama.read": "stale"}}
            assert client.run("MATCH (n) RETURN count(n)", db="current", **stale).value == 0


def test_a_bookmark_of_a_new_database_is_not_served_from_the_one_that_it_has_replaced() -> None:
    with Cluster(3, links=True, settings=STEADY) as cluster:
        run(cluster, "CREATE DATABASE films WAIT")
        isolated = cluster.followers()[0]
        cluster.isolate(isolated.id)
        with BoltConnection(cluster.leader().bolt, timeout_s=TIMEOUT_S) as admin:
            admin.run("CREATE OR REPLACE DATABASE films")
            bookmark = admin.run("CREATE ()", db="films").summary["bookmark"]
        metadata = {"samyama.read": "bookmark"}
        with (
            BoltConnection(isolated.bolt) as reader,
            pytest.raises(BoltFailure, match="a newer incarnation of database"),
        ):
            reader.run("RETURN 1", db="films", mode="r", bookmarks=[bookmark], tx_metadata=metadata)


def test_wait_fails_while_a_partitioned_node_can_still_accept_writes() -> None:
    with Cluster(3, links=True, settings=STEADY) as cluster:
        run(cluster, "CREATE DATABASE everywhere WAIT")
        run(cluster, "CREATE DATABASE solo TOPOLOGY 1 PRIMARY WAIT")
        [isolated] = [cluster.node(int(id)) for id in replica_statuses(cluster, "solo")]
        cluster.isolate(isolated.id)
        leader = cluster.wait_for_leader(other_than=isolated.id)
        with BoltConnection(leader.bolt, timeout_s=TIMEOUT_S) as admin:
            admin.run("DROP DATABASE everywhere WAIT")
            for command in ("STOP", "CREATE OR REPLACE"):
                with pytest.raises(BoltFailure, match=f"node {isolated.id} did not confirm"):
                    admin.run(f"{command} DATABASE solo WAIT 0 SECONDS")
                admin.reset()


def test_a_leader_replaces_its_snapshot_when_a_peer_finds_it_corrupt() -> None:
    snapshots = {"snapshot_log_entries": 10, "snapshot_log_percent": 0}
    with Cluster(1, spares=1, settings={"raft": snapshots}) as cluster:
        [node] = cluster.nodes
        for _ in range(35):
            run(cluster, "CREATE ()", "neo4j")
        applied = node.status().applied_index
        wait_until(
            "the last snapshot", lambda: node.status().snapshot_index > applied - 10, TIMEOUT_S
        )
        for file in (node.directory / "data/groups/1/snapshots").glob("snap-*[0-9a-f]"):
            with file.open("r+b") as corrupted:
                corrupted.seek(-12, 2)
                corrupted.write(b"damage")
        added = run_cli(cluster, "add", cluster.start_spare().http, "--timeout-s", str(TIMEOUT_S))
        assert added.exit_code == 0, added.output
        assert "this node's snapshot is corrupt" in node.log_text()


def test_a_leader_cannot_stop_while_its_followers_do_not_reach_each_other() -> None:
    with Cluster(3, links=True, settings=STEADY) as cluster:
        leader, (first, second) = str(cluster.leader().id), cluster.followers()
        assert run_cli(cluster, "can-stop", leader, "--timeout-s", str(TIMEOUT_S)).exit_code == 0
        cluster.links.cut(first.id, second.id)
        cluster.links.cut(second.id, first.id)
        wait_until(
            "the partition to be reported",
            lambda: "cannot reach each other" in run_cli(cluster, "can-stop", leader).output,
            TIMEOUT_S,
        )
