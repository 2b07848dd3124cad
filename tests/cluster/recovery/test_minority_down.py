"""Losing one node affects only the databases that needed it, and the tools keep working."""

from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from functools import partial
from pathlib import Path
from uuid import uuid4

import pytest
from tests.cluster.recovery.helpers import (
    TIMEOUT_S,
    administer,
    archive_once,
    cli,
    now,
    query,
    restored_nodes,
    routing_table,
    wait_healthy,
)
from tests.cluster.steady import STEADY

import samyama
from samyama._base.exit_codes import Exit
from samyama._client.admin import Admin
from samyama._client.login import Login
from samyama._ops.cluster.change import Members
from samyama._ops.cluster.databases import DatabaseState, by_database
from samyama._ops.cluster.state import ClusterState
from samyama._transfer.backup.cluster import promotion
from samyama._transfer.backup.cluster.directory import BackupDirectory
from samyama.errors import Rejected, SamyamaError, Unavailable
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

COUNT = "MATCH (n) RETURN count(n)"


def create_solo(cluster: Cluster, secondaries: int = 0) -> Node:
    """Return the only primary of a new database with one node."""
    query(
        cluster,
        f"CREATE OR REPLACE DATABASE solo TOPOLOGY 1 PRIMARY {secondaries} SECONDARIES WAIT",
        "system",
    )
    query(cluster, "CREATE ()", "solo")
    cluster.wait_converged(TIMEOUT_S)
    return cluster.leader(database="solo")


@pytest.mark.long
def test_backup_restore_import_and_promotion_after_losing_an_only_primary(tmp_path: Path) -> None:
    # Behind a proxy, a dead node does not refuse connections.
    with Cluster(3, spares=1, links=True) as cluster:
        lost = create_solo(cluster, 1)
        query(cluster, "CREATE (), ()")
        for command in (
            "CREATE ALIAS current FOR DATABASE solo",
            "DENY WRITE ON GRAPH solo TO editor",
        ):
            query(cluster, command, "system")
        privileges = query(cluster, "SHOW PRIVILEGES AS COMMANDS", "system")
        assert "recovers without losing data" in administer(
            cluster, "promote", "solo", code=Exit.REJECTED
        )
        lost.kill()
        for node in (node for node in cluster if node.alive):
            wait_until(
                "the metric",
                lambda node=node: node.metrics("solo")["samyama_database_has_leader"] == 0,
                TIMEOUT_S,
            )
            wait_until(
                "readiness",
                lambda node=node: Admin(node.http).get("/health/ready", TIMEOUT_S)[0] == 200,
                TIMEOUT_S,
            )
            assert Admin(node.http).get("/health/ready?database=solo", TIMEOUT_S)[0] == 503

        query(cluster, "CREATE DATABASE clone OPTIONS {copyOf: 'neo4j'}", "system")
        query(cluster, "ALTER DATABASE clone SET ACCESS READ WRITE WAIT", "system")
        with pytest.raises(SamyamaError, match=f"node {lost.id} is not a primary yet"):
            query(cluster, "ALTER DATABASE clone SET TOPOLOGY 3 PRIMARIES WAIT 1", "system")
        query(cluster, "DROP DATABASE clone", "system")
        with pytest.raises(SamyamaError, match="its initial data was lost"):
            query(
                cluster, "CREATE DATABASE clone OPTIONS {seed: $id} WAIT", "system", id=str(uuid4())
            )
        assert "accepted no writes" in administer(cluster, "promote", "clone", code=Exit.REJECTED)
        query(cluster, "DROP DATABASE clone", "system")

        backup, uri = tmp_path / "backup", cluster.uri
        assert "no member can send `solo`" in cli(
            "backup", uri, "--to", backup, "--timeout-s", 5, code=Exit.UNKNOWN
        )
        cli(
            "backup",
            uri,
            "--to",
            tmp_path / "nothing",
            "--database",
            "solo",
            "--timeout-s",
            1,
            code=Exit.REJECTED,
        )
        assert list(tmp_path.iterdir()) == [backup], "a failed backup leaves no files"
        assert "Not in this backup: solo" in cli("backup", "verify", backup)
        assert f"Node {lost.id} is down" in cli(
            "restore",
            backup,
            "--to",
            uri,
            "--database",
            "neo4j",
            "--as",
            "copy",
            "--timeout-s",
            TIMEOUT_S,
        )
        (people := tmp_path / "people.csv").write_text(":ID\n1\n2\n")
        assert f"node {lost.id} is down" in cli(
            "import", "--nodes", people, "--to", uri, "--database", "people"
        )
        for name in ("copy", "people"):
            assert query(cluster, f"CREATE () WITH 1 AS one {COUNT}", name) == [3]

        replace = ("replace", lost.id, cluster.start_spare().http, "--timeout-s")
        wait_until(
            "the reason",
            lambda: (
                "waiting: solo has lost its quorum"
                in administer(cluster, *replace, 4, code=Exit.FAILED)
            ),
            TIMEOUT_S,
        )
        assert "up to transaction 1. Any later" in administer(
            cluster, "promote", "solo", code=Exit.REJECTED
        )
        too_new = ("promote", "solo", "--accept-data-loss", "--keep-transaction", 2)
        assert "no reachable replica has" in administer(cluster, *too_new, code=Exit.REJECTED)
        administer(
            cluster, "promote", "solo", "--accept-data-loss", "--backup-to", tmp_path / "solo"
        )
        assert query(cluster, f"CREATE () WITH 1 AS one {COUNT}", "current") == [2]
        assert query(cluster, "SHOW PRIVILEGES AS COMMANDS", "system") == privileges
        administer(cluster, *replace, TIMEOUT_S)
        wait_healthy(cluster)


@pytest.mark.long
def test_a_restore_ignores_a_member_that_responds_but_is_cut_off(
    cluster: Cluster, tmp_path: Path
) -> None:
    query(cluster, "CREATE OR REPLACE DATABASE source WAIT", "system")
    query(cluster, "CREATE ()", "source")
    cli("backup", cluster.uri, "--to", backup := tmp_path / "backup", "--database", "source")
    holder, other, outdated = cluster.nodes
    restore = ("restore", backup, "--to", other.neo4j_uri, "--database", "source", "--as")
    seed = BackupDirectory(backup).seed("source")
    seed_id = Admin(holder.http).send_seed(seed.chunks(), seed.size_bytes, TIMEOUT_S)

    cluster.isolate(holder.id)
    wait_until("the lease to expire", lambda: holder.status().is_cut_off, TIMEOUT_S)
    assert f"Node {holder.id} is down" in cli(*restore, "restored", "--timeout-s", TIMEOUT_S)

    with samyama.connect(other.neo4j_uri, retry_s=TIMEOUT_S) as client:
        administer_system = partial(client.execute_query, database_="system")
        administer_system("CREATE DATABASE late OPTIONS {seed: $id}", id=seed_id)
        wait_until(
            "a report that the seed is lost",
            lambda: any(database.lost_seed for database in outdated.status().placements),
            TIMEOUT_S,
        )
        cluster.isolate(outdated.id)
        cluster.links.heal(holder.id, other.id)
        cluster.links.heal(other.id, holder.id)
        wait_until("replication", lambda: "late" not in other.status().unreplicated, TIMEOUT_S)
        assert "late is read-only: its restore" in administer(cluster, "status", code=None)
        administer_system("ALTER DATABASE late SET ACCESS READ WRITE")
        client.execute_query("CREATE ()", database_="late")
    assert "exists" in cli(*restore, "late", code=Exit.REJECTED)
    cluster.heal()
    assert query(cluster, COUNT, "late") == [2]
    for name in ("source", "restored", "late"):
        query(cluster, f"DROP DATABASE {name}", "system")
    wait_healthy(cluster)


def test_promoting_the_second_primary_loses_nothing(cluster: Cluster, tmp_path: Path) -> None:
    query(cluster, "CREATE DATABASE duo TOPOLOGY 2 PRIMARIES WAIT", "system")
    archive_once(cluster, archive := tmp_path / "archive")
    with BoltConnection(
        (lost := cluster.leader(database="duo")).bolt, timeout_s=TIMEOUT_S
    ) as client:
        client.run("CREATE ()", db="duo")
        # The survivor has not been told of the commit yet.
        lost.kill()
    during_the_outage = now()
    administer(cluster, "promote", "duo", "--accept-data-loss", "--backup-to", tmp_path / "duo")
    lost.restart(TIMEOUT_S)
    assert query(cluster, COUNT, "duo") == [1]

    archive_once(cluster, archive)
    # A number never selects an earlier database with the same name, which may be unrelated.
    with pytest.raises(Rejected, match="its archive begins after transaction 1"):
        restored_nodes(archive, 1, "duo")
    earlier = min(archive.glob("duo_*"), key=lambda folder: int(folder.name[4:])).name
    assert "nodes" in cli("restore", archive, "--database", earlier, "--to", tmp_path / "earlier")
    with Cluster(1) as new:
        restore = ("restore", archive, "--to", new.uri, "--until", during_the_outage)
        assert "--exclude-database" in (output := cli(*restore, code=Exit.REJECTED))
        assert f"(--until {during_the_outage[:5]}" in output, (
            "a number would select the new database"
        )
        assert "no graph of `duo`" in cli(*restore, "--exclude-database", "duo")


def test_a_promotion_includes_a_replica_that_is_still_opening(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    lost = create_solo(cluster, 2)
    stale, opening = (node for node in cluster if node is not lost)
    stale.kill()
    query(cluster, "CREATE ()", "solo")
    wait_until("replication", lambda: opening.status().for_database("solo").nodes == 2, TIMEOUT_S)
    lost.kill()
    stale.start()
    members = Members([opening.http], Login(), TIMEOUT_S)

    def is_serving(state: ClusterState, _: object) -> bool:
        return any(db.name == "solo" and stale.id in db.replicas for db in by_database(state))

    wait_until("the stale replica", lambda: members.wait_for(is_serving), TIMEOUT_S)

    def while_opening(state: ClusterState) -> list[DatabaseState]:
        for database in (databases := by_database(state)):
            database.replicas.pop(opening.id, None)
        return databases

    monkeypatch.setattr(promotion, "by_database", while_opening)
    command = promotion.Promotion(members, "solo")
    assert command.node == stale.id
    with samyama.connect(cluster.uri) as client:
        command.run(client, tmp_path / "solo", print, TIMEOUT_S)
    lost.restart(TIMEOUT_S)
    assert query(cluster, COUNT, "solo") == [2]


@pytest.mark.parametrize("is_stopped", [False, True])
def test_a_promotion_is_abandoned_if_a_lost_host_returns(
    cluster: Cluster, tmp_path: Path, is_stopped: bool
) -> None:
    (lost := create_solo(cluster, 1)).kill()
    command = promotion.Promotion(Members([node.http for node in cluster], Login()), "solo")

    def restart(step: str) -> None:
        if not lost.alive and (step != "verifying the replica") == is_stopped:
            lost.restart(TIMEOUT_S)

    reason = f"node {lost.id} is back" if is_stopped else "recovers without losing data"
    with samyama.connect(cluster.uri) as client, pytest.raises(Rejected, match=reason):
        command.run(client, tmp_path / "solo", restart, TIMEOUT_S)
    wait_healthy(cluster)
    assert query(cluster, COUNT, "solo") == [1]


def test_a_restore_names_a_database_that_the_archiver_never_saw(tmp_path: Path) -> None:
    with Cluster(1) as cluster:
        archive_once(cluster, archive := tmp_path / "archive")
        query(cluster, "CREATE DATABASE brief WAIT", "system")
        restore = ("restore", archive, "--to", cluster.uri, "--until", now())
        query(cluster, "DROP DATABASE brief WAIT", "system")
        # Otherwise the node still has its history.
        cluster.node(1).kill()
        cluster.node(1).restart()
        archive_once(cluster, archive)
        assert "`brief`" in cli(*restore, code=Exit.REJECTED)
        cli(*restore, "--exclude-database", "brief")


def test_a_database_reserves_its_memory_until_it_is_loaded(cluster: Cluster) -> None:
    needed_bytes = min(node.status().seed_bytes_max for node in cluster) * 2 // 3

    def create(name: str) -> None:
        command = f"CREATE DATABASE {name} OPTIONS {{seed: $id, seedMemoryBytes: $bytes}}"
        query(cluster, command, "system", id=str(uuid4()), bytes=needed_bytes)

    create("first")
    with pytest.raises(SamyamaError, match="still loading"):
        create("second")
    query(cluster, "DROP DATABASE first", "system")
    create("second")
    query(cluster, "DROP DATABASE second", "system")


@pytest.mark.long
def test_a_restore_is_rejected_if_any_member_lacks_the_memory(tmp_path: Path) -> None:
    with closing(Cluster(3)) as cluster:
        small = cluster.node(3)
        small.environment["SAMYAMA_LIMITS__MEMORY_BYTES_MAX"] = str(256 << 20)
        cluster.start()
        while small.status().seed_bytes_max > small.metrics()["samyama_graph_bytes"] / 2:
            query(
                cluster,
                "UNWIND range(1, 500) AS i CREATE ({text: $text + rand()})",
                text="x" * 8_000,
            )
        cli("backup", cluster.uri, "--to", tmp_path / "backup")
        output = cli(
            "restore",
            tmp_path / "backup",
            "--to",
            cluster.uri,
            "--database",
            "neo4j",
            "--as",
            "copy",
            code=Exit.REJECTED,
        )
        assert "of memory, but node 3 can spare" in output
        administer(cluster, "transfer-leader", 1, "--database", "system")
        with pytest.raises(SamyamaError, match="of memory, but node 3 can spare"):
            query(cluster, "CREATE DATABASE copy OPTIONS {copyOf: 'neo4j'}", "system")
        assert query(cluster, "SHOW DATABASE copy", "system") == []


@pytest.fixture(scope="module")
def cluster() -> Iterator[Cluster]:
    # A node that stalls on a busy machine resigns, even during a batched statement.
    settings = {"raft": STEADY["raft"] | {"stall_timeout_ms": 6_000}}
    with Cluster(3, links=True, settings=settings) as cluster:
        yield cluster


@pytest.mark.parametrize("command", ["STOP", "DROP", "CREATE OR REPLACE"])
def test_an_isolated_primary_rejects_writes_once_a_command_has_returned(
    cluster: Cluster, command: str
) -> None:
    isolated = create_solo(cluster)
    with (
        BoltConnection(isolated.bolt, timeout_s=TIMEOUT_S) as late,
        BoltConnection(isolated.bolt, timeout_s=TIMEOUT_S) as early,
        BoltConnection(isolated.bolt, timeout_s=TIMEOUT_S) as blocked,
        ThreadPoolExecutor() as threads,
    ):
        early.run("CREATE (:Locked)", db="solo")
        early.begin(db="solo")
        early.run(update := "MATCH (n:Locked) SET n.count = coalesce(n.count, 0) + 1")
        writes = [threads.submit(blocked.run, update, db="solo")]
        cluster.isolate(isolated.id)
        with BoltConnection(
            cluster.wait_for_leader(isolated.id, database="system").bolt, timeout_s=TIMEOUT_S
        ) as admin:
            admin.run(f"{command} DATABASE solo", db="system")
        writes += [threads.submit(late.run, "CREATE ()", db="solo"), threads.submit(early.commit)]
    cluster.heal()
    assert all("Nothing was done" in str(write.exception()) for write in writes)


def test_an_outdated_access_mode_is_a_retryable_error(cluster: Cluster) -> None:
    isolated = create_solo(cluster)
    with BoltConnection(isolated.bolt, timeout_s=TIMEOUT_S) as client:
        client.run("ALTER DATABASE solo SET ACCESS READ ONLY WAIT", db="system")
        cluster.isolate(isolated.id)
        leader = cluster.wait_for_leader(isolated.id, database="system")
        with BoltConnection(leader.bolt, timeout_s=TIMEOUT_S) as admin:
            admin.run("ALTER DATABASE solo SET ACCESS READ WRITE", db="system")
        with pytest.raises(BoltFailure) as caught:
            client.run("CREATE ()", db="solo")
    cluster.heal()
    assert "TransientError" in caught.value.code


def test_use_reaches_a_database_on_another_node(cluster: Cluster) -> None:
    host = create_solo(cluster)
    other = next(node for node in cluster if node is not host)
    with BoltConnection(other.bolt, timeout_s=TIMEOUT_S) as client:
        client.run("USE solo CREATE ()")
        client.run("USE solo UNWIND [1, 2] AS i CALL (i) { CREATE () } IN TRANSACTIONS OF 1 ROW")
        for finish in (client.rollback, client.commit):
            client.begin()
            client.run("USE solo CREATE ()")
            assert client.run(f"USE solo {COUNT}").value == 5
            finish()
        with pytest.raises(BoltFailure, match="AccessMode"):
            client.run("USE solo CREATE ()", mode="r")
        client.reset()
        assert client.run(f"USE solo {COUNT}", mode="r").value == 5
        client.begin()
        client.run("USE solo CREATE ()")
        with pytest.raises(BoltFailure, match="solo"):
            client.run("CREATE ()")
    assert (query(cluster, COUNT, "solo"), query(cluster, COUNT)) == ([5], [0])


@pytest.mark.long
def test_leadership_returns_only_after_a_batched_statement(cluster: Cluster) -> None:
    query(cluster, "CREATE DATABASE batches WAIT", "system")
    [id] = [
        entry.preferred_leader
        for entry in cluster.node(1).status().placements
        if entry.name == "batches"
    ]
    (preferred := cluster.node(id)).stop()
    leader = cluster.wait_for_leader(id, database="batches")
    statement = """UNWIND range(1, 5000) AS i CALL (i) {
        WITH i WHERE NOT EXISTS { (:Stop) } CALL apoc.util.sleep(50) CREATE () } IN TRANSACTIONS OF 1 ROW"""
    with BoltConnection(leader.bolt, timeout_s=600) as client, ThreadPoolExecutor() as threads:
        running = threads.submit(client.run, statement, db="batches")
        try:
            wait_until("a batch", lambda: leader.status("batches").nodes, TIMEOUT_S)
            # Until the statement started, a slow leader was free to hand over.
            leader = cluster.leader(database="batches")
            preferred.restart(TIMEOUT_S)
            with pytest.raises(Unavailable, match="would abort a batched statement"):
                Admin(leader.http).transfer_leadership(id, TIMEOUT_S, "batches")
        finally:
            query(cluster, "CREATE (:Stop)", "batches")
        running.result()
    wait_until("the transfer", lambda: cluster.leader(database="batches") is preferred, TIMEOUT_S)


def test_a_router_lists_an_only_primary_that_it_cannot_reach(cluster: Cluster) -> None:
    primary = create_solo(cluster, 2)
    if cluster.leader(database="system") is primary:
        Admin(primary.http).transfer_leadership(None, TIMEOUT_S, "system")
    router = cluster.wait_for_leader(primary.id, TIMEOUT_S, database="system")
    cluster.links.cut(primary.id, router.id)
    cluster.links.cut(router.id, primary.id)
    wait_until(
        "the router to notice",
        lambda: primary.bolt not in routing_table(router, "system")["READ"],
        TIMEOUT_S,
    )
    writers = routing_table(router, "solo")["WRITE"]
    cluster.heal()
    wait_healthy(cluster)
    assert writers == [primary.bolt]


@pytest.mark.long
def test_a_leader_that_cannot_reach_the_leader_of_system_resigns(cluster: Cluster) -> None:
    system = cluster.leader(database="system")
    cut_off, third = cluster.followers("system")
    if cluster.leader() is not cut_off:
        Admin(cluster.leader().http).transfer_leadership(cut_off.id, TIMEOUT_S)
    cluster.links.cut(system.id, cut_off.id)
    cluster.links.cut(cut_off.id, system.id)
    cluster.wait_for_leader(cut_off.id, TIMEOUT_S)
    # Rebalancing may have moved the leadership before the node has noticed.
    problem = f"node {cut_off.id} cannot reach the leader of system"
    wait_until("the report", lambda: problem in administer(cluster, "status", code=None), TIMEOUT_S)
    administer(cluster, "status", code=Exit.FAILED)
    assert Admin(cut_off.http).get("/health/ready?database=neo4j", TIMEOUT_S)[0] == 503
    with BoltConnection(third.bolt, timeout_s=TIMEOUT_S) as client:
        client.run("CREATE (n) DELETE n")

    def routes_to_it(node: Node) -> bool:
        table = routing_table(node, "neo4j")
        return cut_off.bolt in table["READ"] + table["WRITE"]

    wait_until("new routing tables", lambda: not any(map(routes_to_it, cluster)), TIMEOUT_S)
    cluster.heal()
