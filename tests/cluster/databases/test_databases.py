"""Several databases in one cluster: each has its own leader, log and graph, and tolerates the same failures."""

import time
from collections import Counter
from contextlib import suppress
from pathlib import Path

import neo4j
import pytest
from benchmarks.databases import main as benchmark
from click.testing import CliRunner
from neo4j.exceptions import ClientError
from tests.support.command import samyama_command

from samyama._client.admin import Admin
from samyama._ops.inspect import group_of, replay, verify
from samyama.errors import Rejected, Unavailable
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure

pytestmark = pytest.mark.cluster

NAMES = [f"shop-{i}" for i in range(6)]
#: The Bolt message that asks for a routing table.
ROUTE = 0x66


def wait_until_spread(cluster: Cluster, names: list[str], maximum: int) -> dict[str, int]:
    """Wait until each database has a leader, and no node leads more than ``maximum``."""

    def spread() -> dict[str, int] | None:
        leaders = cluster.database_leaders()
        # The oldest database has no preferred leader.
        leaders.pop("neo4j", None)
        is_spread = (
            set(leaders) == set(names) and max(Counter(leaders.values()).values()) <= maximum
        )
        return leaders if is_spread else None

    return wait_until("the leaders to be spread over the nodes", spread, 120)


def write(driver: neo4j.Driver, name: str, i: int) -> None:
    driver.execute_query(
        "CREATE (:Sale {i: $i, shop: $name})", {"i": i, "name": name}, database_=name
    )


def sales(driver: neo4j.Driver, name: str) -> list[tuple[str, int]]:
    """Return the shop and the number of each sale in a database."""
    records = driver.execute_query(
        "MATCH (s:Sale) RETURN s.shop, s.i ORDER BY s.i", database_=name
    ).records
    return [(record[0], record[1]) for record in records]


def data(node: Node) -> Path:
    return node.directory / "data"


def test_each_database_has_its_own_leader_and_survives_a_node_failure() -> None:
    with Cluster(3) as cluster, cluster.driver() as driver:
        for name in NAMES:
            driver.execute_query(f"CREATE DATABASE `{name}` WAIT")
            write(driver, name, 0)
        leaders = wait_until_spread(cluster, NAMES, maximum=2)
        # Some databases are idle when their leader dies, and some are not.
        victim = cluster.leader()
        assert victim.id in leaders.values()
        for name in NAMES[:3]:
            write(driver, name, 1)
        victim.kill()
        for name in NAMES:
            write(driver, name, 2)
        assert victim.id not in cluster.database_leaders().values()
        victim.start()
        victim.wait_ready()
        for name in NAMES:
            write(driver, name, 3)
            numbers = [0, 1, 2, 3] if name in NAMES[:3] else [0, 2, 3]
            assert sales(driver, name) == [(name, i) for i in numbers]
        assert driver.execute_query("MATCH (n) RETURN count(n)").records[0][0] == 0
        cluster.wait_converged()
        wait_until_spread(cluster, NAMES, maximum=2)
        assert cluster.panics() == []


def test_an_idle_leader_that_hangs_is_replaced_and_rejoins() -> None:
    with Cluster(3) as cluster, cluster.driver() as driver:
        for name in NAMES[:3]:
            driver.execute_query(f"CREATE DATABASE `{name}` WAIT")
            write(driver, name, 0)
        leaders = wait_until_spread(cluster, NAMES[:3], maximum=1)

        def idle() -> float:
            return sum(
                value
                for node in cluster
                for name, value in node.metrics().items()
                if name.startswith("samyama_raft_is_idle")
            )

        wait_until("all databases to be idle on all nodes", lambda: idle() == 12)
        name = next(name for name, id in leaders.items() if id != cluster.leader().id)
        hanging = cluster.node(leaders[name])
        hanging.pause()
        wait_until(
            "another leader", lambda: cluster.database_leaders().get(name) not in (None, hanging.id)
        )
        with cluster.driver(next(n for n in cluster if n is not hanging)) as other:
            write(other, name, 1)
        hanging.resume()
        cluster.wait_converged()
        write(driver, name, 2)
        assert sales(driver, name) == [(name, i) for i in range(3)]
        assert cluster.panics() == []


def test_a_slow_node_sheds_leadership_until_it_has_recovered() -> None:
    # With these timeouts no pause below causes an election, so only the node itself can move a leader.
    raft = {
        "election_timeout_ms_min": 2_000,
        "election_timeout_ms_max": 3_000,
        "heartbeat_interval_ms": 200,
    }
    with Cluster(3, settings={"raft": raft}) as cluster, cluster.driver() as driver:
        for name in NAMES:
            driver.execute_query(f"CREATE DATABASE `{name}` WAIT")
        wait_until_spread(cluster, NAMES, maximum=2)
        slow = cluster.followers()[0]

        def sheds_leadership() -> bool:
            slow.pause()
            time.sleep(0.5)
            slow.resume()
            leaders = cluster.database_leaders()
            return set(leaders) == {*NAMES, "neo4j"} and slow.id not in leaders.values()

        wait_until("the slow node to lead nothing", sheds_leadership, 180)
        wait_until_spread(cluster, NAMES, maximum=2)


def test_a_killed_node_restarts_with_its_databases_and_without_dropped_ones() -> None:
    with Cluster(1) as cluster, cluster.driver() as driver:
        node = cluster.nodes[0]
        for name in ("kept", "read", "stopped", "dropped"):
            driver.execute_query(f"CREATE DATABASE {name} WAIT")
            write(driver, name, 1)
        driver.execute_query("CREATE ALIAS other FOR DATABASE kept")
        driver.execute_query("ALTER DATABASE read SET ACCESS READ ONLY WAIT")
        driver.execute_query("STOP DATABASE stopped WAIT")
        driver.execute_query("DROP DATABASE dropped WAIT")
        node.kill()
        node.start()
        node.wait_ready()
        assert sales(driver, "other") == sales(driver, "kept") == [("kept", 1)]
        assert sales(driver, "read") == [("read", 1)]
        with pytest.raises(ClientError, match="read-only"):
            write(driver, "read", 2)
        with pytest.raises(ClientError, match="dropped"):
            sales(driver, "dropped")
        # Drivers would retry this, because the database may be started soon.
        with (
            BoltConnection(node.bolt) as connection,
            pytest.raises(BoltFailure, match="START DATABASE"),
        ):
            connection.run("USE stopped MATCH (s:Sale) RETURN s")
        driver.execute_query("START DATABASE stopped WAIT")
        assert sales(driver, "stopped") == [("stopped", 1)]
        # A new database that reuses a name starts empty.
        driver.execute_query("CREATE DATABASE dropped WAIT")
        assert sales(driver, "dropped") == []

        status = cluster.wait_converged()[1]
        node.stop()
        assert verify(data(node)).corruptions == []
        for database in status.databases:
            group = group_of(data(node), database.name)
            assert group == database.group
            actual = replay(data(node), at=database.applied_index, group=group).graph
            assert f"{actual.fingerprint:032x}" == database.fingerprint, database.name


def test_databases_follow_the_members_of_the_cluster() -> None:
    """Members are added and removed until one is left. Each is stopped right after its removal."""
    names = [*NAMES[:3], "small"]
    with Cluster(3, spares=1) as cluster, cluster.driver() as driver:
        for name in names:
            topology = "TOPOLOGY 1 PRIMARY" if name == "small" else ""
            driver.execute_query(f"CREATE DATABASE `{name}` {topology} WAIT")
            write(driver, name, 0)
        new = cluster.join()

        def has_all() -> bool:
            return {replica.name for replica in new.status().databases} >= set(NAMES[:3])

        wait_until("the new member to have all databases", has_all)
        for number in range(1, 4):
            leaving = next(node for node in cluster if node is not new)
            cluster.remove(leaving.id)
            leaving.stop()
            for name in names:
                write(driver, name, number)
                assert sales(driver, name) == [(name, i) for i in range(number + 1)]
        cluster.wait_converged()


def test_a_database_on_one_node_is_reachable_from_all() -> None:
    with Cluster(3) as cluster, cluster.driver() as driver:
        driver.execute_query("CREATE DATABASE small TOPOLOGY 1 PRIMARY WAIT")
        write(driver, "small", 0)
        assert sales(driver, "small") == [("small", 0)]
        rows = driver.execute_query("SHOW DATABASE small YIELD address, role, writer").records
        assert [(row["role"], row["writer"]) for row in rows] == [("primary", True)]
        # Our own commands find it, too, whichever node leads the default database.
        other = next(node for node in cluster if node.bolt != rows[0]["address"])
        with suppress(Rejected, Unavailable):
            Admin(cluster.leader().http).transfer_leadership(other.id)
        dumped = samyama_command("dump", other.neo4j_uri, "--database", "small")
        assert "Sale" in dumped.stdout, dumped.stderr
        for topology, count in (("1 PRIMARY 1 SECONDARY", 2), ("3 PRIMARIES", 3), ("1 PRIMARY", 1)):
            driver.execute_query(f"ALTER DATABASE small SET TOPOLOGY {topology} WAIT")
            statuses = cluster.statuses().values()
            assert [db.name for status in statuses for db in status.databases].count(
                "small"
            ) == count
        cluster.wait_converged()


def test_secondaries_serve_reads_and_no_write_waits_for_them() -> None:
    with Cluster(3) as cluster, cluster.driver() as driver:
        driver.execute_query("CREATE DATABASE wide TOPOLOGY 1 PRIMARY 2 SECONDARIES WAIT")
        write(driver, "wide", 0)
        primary = cluster.node(cluster.database_leaders()["wide"])
        secondaries = [node for node in cluster if node is not primary]
        count = "MATCH (s:Sale) RETURN count(s)"
        with BoltConnection(primary.bolt) as connection:

            def routed(role: str) -> set[str]:
                connection.send((ROUTE, {}, [], {"db": "wide"}))
                servers = connection.summary()["rt"]["servers"]
                return {
                    address
                    for server in servers
                    if server["role"] == role
                    for address in server["addresses"]
                }

            wait_until("two readers", lambda: routed("READ") >= {n.bolt for n in secondaries}, 60)
            assert routed("WRITE") == {primary.bolt}
            cluster.wait_converged()
            for node in secondaries:
                with BoltConnection(node.bolt) as reader:
                    assert reader.run(count, db="wide", mode="r").value == 1
            for node in secondaries:
                node.kill()
            connection.run("CREATE (:Sale)", db="wide")
            assert connection.run(count, db="wide").value == 2


def test_a_secondary_that_restarts_learns_the_commit_index_of_an_idle_database() -> None:
    with Cluster(3) as cluster, cluster.driver() as driver:
        driver.execute_query("CREATE DATABASE wide TOPOLOGY 1 PRIMARY 2 SECONDARIES WAIT")
        write(driver, "wide", 0)
        primary = cluster.node(cluster.database_leaders()["wide"])
        secondary = next(node for node in cluster if node is not primary)

        def is_idle() -> bool:
            return primary.metrics()['samyama_raft_is_idle{database="wide"}'] == 1

        # Whether the restart triggers the bug depends on which of two tasks of the secondary runs first.
        for i in range(1, 4):
            write(driver, "wide", i)
            cluster.wait_converged()
            secondary.kill()
            wait_until("the database to be idle", is_idle, 60)
            secondary.start()
            secondary.wait_ready()
            cluster.wait_converged()


@pytest.mark.long
def test_the_databases_benchmark_prints_all_results() -> None:
    options = ["--count", "3", "--seconds", "0.5", "--rounds", "1"]
    result = CliRunner().invoke(benchmark, options, catch_exceptions=False)
    assert result.output.count("ratio") == 4
    assert "kill -9 of the node that leads 1:" in result.output


def test_users_start_in_their_home_database_and_see_only_accessible_ones() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        with BoltConnection(node.bolt) as admin:
            admin.run("CREATE DATABASE films WAIT")
            admin.run("CREATE ALIAS cinema FOR DATABASE films")
            admin.run(
                "CREATE USER ada SET PASSWORD 'password' CHANGE NOT REQUIRED SET HOME DATABASE cinema"
            )
            admin.run("GRANT ROLE publisher TO ada")
            admin.run(
                "CREATE USER eve SET PASSWORD 'password' CHANGE NOT REQUIRED SET HOME DATABASE cinema"
            )
            # From the first administrator on, clients have to log in.
            admin.run("CREATE USER root SET PASSWORD 'password'")
            admin.run("GRANT ROLE admin TO root")
        # Every user may access the home database, even if it was set by an alias, and only that one.
        with cluster.driver(auth=("eve", "password")) as driver:
            assert driver.execute_query("RETURN 1 AS one").records[0]["one"] == 1
            with pytest.raises(ClientError, match="access"):
                driver.execute_query("RETURN 1", database_="neo4j")
        with cluster.driver(auth=("ada", "password")) as driver:
            driver.execute_query("CREATE (:Film)")
            assert driver.execute_query("MATCH (n) RETURN count(n)").records[0][0] == 1
            first = driver.execute_query("MATCH (n) RETURN count(n)", database_="neo4j")
            assert first.records[0][0] == 0
            with driver.session(database="films") as session:
                assert session.run("MATCH (n) RETURN count(n)").single(strict=True)[0] == 1
                assert (
                    session.run("USE neo4j MATCH (n) RETURN count(n)").single(strict=True)[0] == 0
                )
