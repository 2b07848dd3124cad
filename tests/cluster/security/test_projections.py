"""Projections of graph algorithms on three members: any member reaches them, and only their user (decision 0810)."""

import re
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any

import pytest
from tests.cluster.security.tenants import (
    PASSWORD,
    administer,
    connect,
    create_user,
    secure_cluster,
)

from samyama._client.admin import Admin
from samyama.testing import Cluster, Node, wait_until
from samyama.testing.bolt import BoltFailure, Structure

pytestmark = pytest.mark.cluster

DEGREES = "CALL gds.degree.stream($name) YIELD nodeId, score RETURN gds.util.asNode(nodeId).k AS k, score ORDER BY k"
PROJECT = "CALL gds.graph.project($name, '*', '*') YIELD nodeCount"


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SAMYAMA_PASSWORD", PASSWORD)
        directory = tmp_path_factory.mktemp("projections")
        with secure_cluster(
            3, directory, links=True, limits={"message_bytes_max": 2 << 20}
        ) as cluster:
            administer(
                cluster.nodes[0],
                "CREATE (a:A {k: 0})-[:R]->(:A {k: 1})-[:R]->(a)-[:R]->(:Secret {k: 2})",
            )
            yield cluster


def read_first(
    node: Node, query: str, name: str, user: str = "neo4j", *earlier: str, **extra: Any
) -> list[list[Any]]:
    """Run a statement in a read transaction. If it comes first, a follower sends that to the leader."""
    with connect(node, user) as connection:
        connection.begin(mode="r", **extra)
        results = [connection.run(text, {"name": name}) for text in (*earlier, query)]
        connection.commit()
    return results[-1].rows


def read(node: Node, query: str, name: str, user: str = "neo4j", **extra: Any) -> list[list[Any]]:
    """Run it after the transaction has taken a snapshot, so that a follower relays each call."""
    return read_first(node, query, name, user, "RETURN 1", **extra)


both_routes = pytest.mark.parametrize("read", [read, read_first])
Read = Callable[..., list[list[Any]]]


def test_a_follower_sends_a_whole_read_to_the_leader(cluster: Cluster) -> None:
    # Its rows exceed limits.message_bytes_max.
    large = """
        UNWIND range(1, 600000) AS i WITH gds.graph.project($name, i % 1000, i % 777) AS graph
        RETURN graph.relationshipCount"""
    follower, drop = cluster.followers()[0], "CALL gds.graph.drop($name) YIELD relationshipCount"
    with pytest.raises(BoltFailure, match="first statement of its transaction"):
        read(follower, large, "large")
    with connect(follower) as connection:
        for mode in ("w", "r"):
            for query in (large, drop):
                assert connection.run(query, {"name": "large"}, mode=mode).value == 600_000
        connection.begin(mode="r")
        assert connection.run(large, {"name": "large"}).value == 600_000
        # The later statements read the same snapshot.
        administer(follower, "CREATE (:Later)")
        assert connection.run("MATCH (n) RETURN count(n)").value == 3
        assert connection.run(drop, {"name": "large"}).value == 600_000
        connection.commit()
    administer(follower, "MATCH (n:Later) DELETE n")


def test_a_forwarded_transaction_projects_writes_and_drops(cluster: Cluster) -> None:
    write = "CALL gds.degree.write($name, {writeProperty: 'degree'}) YIELD nodePropertiesWritten"
    total = "MATCH (n) RETURN sum(n.degree)"
    drop = "CALL gds.graph.drop($name) YIELD nodeCount"
    with connect(cluster.followers()[0], "neo4j") as connection:
        connection.begin()
        values = [
            connection.run(query, {"name": "brief"}).value
            for query in (PROJECT, total, write, total, drop)
        ]
        connection.commit()
    assert values == [3, 0, 3, 3, 3]
    administer(cluster.nodes[0], "MATCH (n) REMOVE n.degree")


@both_routes
def test_on_a_follower_a_row_never_reads_the_projection_of_a_later_row(
    cluster: Cluster, read: Read
) -> None:
    replace = """
        UNWIND [0, 1] AS k OPTIONAL CALL gds.graph.drop($name, false) YIELD graphName
        CALL (k) { MATCH (a {k: k})-->(b) RETURN gds.graph.project($name, a, b) AS graph }"""
    count = "CALL gds.graph.list($name) YIELD nodeCount RETURN nodeCount"
    follower = cluster.followers()[0]
    assert read(follower, f"{replace} {count}", "each") == [[3], [2]]
    with pytest.raises(BoltFailure, match="Use a different name for each row"):
        read(follower, f"{replace} WITH k ORDER BY k {count}", "each")
    read(follower, "CALL gds.graph.drop($name, false)", "each")


@both_routes
def test_every_member_reaches_a_projection(cluster: Cluster, read: Read) -> None:
    first, other = cluster.followers()
    assert read(
        first, "MATCH (a)-->(b) RETURN gds.graph.project($name, a, b).nodeCount", "shared"
    ) == [[3]]
    read(other, "CALL gds.wcc.mutate($name, {mutateProperty: 'c'})", "shared")
    path = """
        MATCH (a {k: 1}), (b {k: 2}) CALL gds.shortestPath.dijkstra.stream($name, {sourceNode: a, targetNode: b})
        YIELD path RETURN [node IN nodes(path) | node.k]"""
    for node in cluster:
        assert read(node, DEGREES, "shared") == [[0, 2.0], [1, 1.0], [2, 0.0]]
        assert read(node, path, "shared") == [[[1, 0, 2]]]
    assert administer(
        first, "CALL gds.graph.nodeProperties.write('shared', 'c') YIELD propertiesWritten"
    ).rows == [[3]]
    with connect(first) as writer:
        writer.begin()
        assert (
            writer.run(
                "CALL gds.degree.write('shared', {writeProperty: 'd'}) YIELD nodePropertiesWritten"
            ).value
            == 3
        )
        bookmark = writer.commit()
    assert read(
        other,
        "MATCH (n) RETURN sum(n.d)",
        "",
        bookmarks=[bookmark],
        tx_metadata={"samyama.read": "bookmark"},
    ) == [[3.0]]
    read(other, "CALL gds.graph.drop($name)", "shared")
    assert read(first, "RETURN gds.graph.exists($name)", "shared") == [[False]]


def test_a_path_has_the_nodes_that_its_transaction_sees(cluster: Cluster) -> None:
    administer(cluster.leader(), "CREATE (:Step {v: 'old'})")
    query = """
        MATCH (s:Step) CALL gds.bfs.stream('steps', {sourceNode: s}) YIELD path
        RETURN [node IN nodes(path) | node.v], path"""
    with ExitStack() as stack:
        readers = [stack.enter_context(connect(node)) for node in cluster]
        for reader in readers:
            reader.begin(mode="r")
            assert reader.run("MATCH (s:Step) RETURN s.v").value == "old"
        administer(
            cluster.leader(),
            "MATCH (s:Step) SET s.v = 'new' CREATE (s)-[:R]->(:Step {v: 'new'})",
            "CALL gds.graph.project('steps', 'Step', 'R')",
        )
        first, *others = [reader.run(query).rows for reader in readers]
    administer(cluster.leader(), "MATCH (s:Step) DETACH DELETE s", "CALL gds.graph.drop('steps')")
    assert first[0][0] == ["old", None]
    assert others == [first, first]


def test_a_follower_projects_the_graph_that_its_transaction_reads(cluster: Cluster) -> None:
    follower = cluster.followers()[0]
    ((number,),) = administer(follower, "CALL samyama.history.range() YIELD latest").rows
    with connect(follower) as reader:
        reader.begin(mode="r")
        assert reader.run("MATCH (n) RETURN count(n)").value == 3
        administer(follower, "CREATE (:Later)")
        for call in (
            "gds.graph.project('older', '*', '*') YIELD nodeCount RETURN nodeCount",
            "gds.degree.stream({nodeProjection: '*', relationshipProjection: '*'}) YIELD nodeId RETURN count(*)",
        ):
            assert reader.run(f"CALL {call}").value == 3
        reader.commit()
    for name, run in (("relayed", read), ("whole", read_first)):
        assert run(follower, PROJECT, name, tx_metadata={"samyama.as_of": number}) == [[3]]
    drops = (f"CALL gds.graph.drop('{name}')" for name in ("older", "relayed", "whole"))
    administer(follower, "MATCH (n:Later) DELETE n", *drops)


@both_routes
def test_a_projection_contains_only_visible_data(cluster: Cluster, read: Read) -> None:
    follower = cluster.followers()[0]
    administer(
        follower,
        "CREATE OR REPLACE ROLE limited",
        "DENY TRAVERSE ON GRAPH * NODES Secret TO limited",
    )
    create_user(follower, "ada", "reader")
    create_user(follower, "bob", "reader", "limited")
    assert read(follower, PROJECT, "g", "ada") == [[3]]
    with pytest.raises(BoltFailure, match="does not exist"):
        read(follower, DEGREES, "g", "bob")
    assert read(follower, "CALL gds.graph.drop($name, false, '', 'ada')", "g", "bob") == []
    assert read(follower, PROJECT, "g", imp_user="bob") == [[2]]
    assert read(follower, DEGREES, "g", "bob") == [[0, 1.0], [1, 1.0]]

    administer(follower, "GRANT ROLE limited TO ada")
    for node in cluster:
        # A member of a busy machine may need longer than a command waits for it.
        administer(node, "SHOW USERS")
    with pytest.raises(BoltFailure, match="privileges have changed"):
        read(follower, DEGREES, "g", "ada")
    create_user(follower, "bob", "reader")
    assert read(follower, "RETURN gds.graph.exists($name)", "g", "bob") == [[False]]
    for user in ("ada", "bob"):
        assert read(
            follower, f"CALL gds.graph.drop($name, true, '', '{user}') YIELD graphName", "g"
        ) == [["g"]]


@both_routes
def test_a_relayed_call_shows_its_progress_and_ends_with_its_statement(
    cluster: Cluster, read: Read
) -> None:
    follower, jobs = cluster.followers()[0], "CALL gds.listProgress() YIELD jobId"
    endless = "CALL gds.hits.stats({}, {hitsIterations: 2000000000, jobId: $name})"
    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(read, follower, endless, "long")
        wait_until("the job", lambda: administer(follower, jobs).rows == [["long"]])
        administer(follower, "CREATE (n) DELETE n")
        show = "SHOW TRANSACTIONS YIELD transactionId, currentQuery WHERE currentQuery STARTS WITH 'CALL gds.hits'"
        ((transaction, _),) = administer(follower, show).rows
        administer(follower, f"TERMINATE TRANSACTIONS '{transaction}'")
        with pytest.raises(BoltFailure, match="Terminated"):
            running.result()
    wait_until("the end of the job", lambda: not administer(follower, jobs).rows)


@pytest.mark.parametrize("mode", ["r", "w"])
def test_a_lost_connection_undoes_a_projection_and_a_rollback_does_not(
    cluster: Cluster, mode: str
) -> None:
    leader, follower = cluster.leader(), cluster.followers()[0]

    def exists() -> bool:
        return bool(administer(leader, "RETURN gds.graph.exists('lost')").value)

    for node, loses_link in ((leader, False), (follower, False), (follower, True)):
        with connect(node) as connection:
            connection.begin(mode=mode)
            connection.run(PROJECT, {"name": "lost"})
            assert exists()
            if loses_link:
                cluster.links.reset(leader.id, follower.id)
            else:
                connection.close()
            wait_until("the undo", lambda: not exists())
    with connect(follower) as connection:
        connection.begin(mode=mode)
        connection.run(PROJECT, {"name": "lost"})
        connection.rollback()
    # A relayed call is dropped once it has returned enough rows.
    read(follower, f"{PROJECT} RETURN nodeCount LIMIT 1", "limited")
    administer(follower, "CALL gds.graph.drop('lost')", "CALL gds.graph.drop('limited')")


def test_the_timeout_of_a_forwarded_read_counts_from_its_begin(cluster: Cluster) -> None:
    with connect(cluster.followers()[0]) as connection:
        connection.begin(mode="r", tx_timeout=1_000)
        time.sleep(0.6)
        with pytest.raises(BoltFailure, match="timed out"):
            connection.run("CALL apoc.util.sleep(600) RETURN gds.graph.exists('g')")


@pytest.mark.parametrize("is_on_leader", [True, False])
def test_a_transaction_is_not_retryable_after_a_procedure_has_committed(
    cluster: Cluster, is_on_leader: bool
) -> None:
    leader, (follower, successor) = cluster.leader(), cluster.followers()
    with connect(leader if is_on_leader else follower) as connection:
        connection.begin()
        connection.run("CALL apoc.periodic.iterate('RETURN 1', 'CREATE (:Batch)', {})")
        # A replay on the next leader would return another value.
        connection.run("RETURN randomUUID()")
        Admin(leader.http).transfer_leadership(successor.id)
        wait_until("the leadership transfer", lambda: cluster.leader() is successor)
        with pytest.raises(BoltFailure, match=r"ExecutionFailed.*not rolled back") as raised:
            connection.run("RETURN 1")
    assert not re.search("again|nothing was", str(raised.value), re.IGNORECASE)
    assert administer(follower, "MATCH (n:Batch) DELETE n RETURN count(*)").rows == [[1]]


def test_a_rejected_message_also_reports_what_a_procedure_has_committed(cluster: Cluster) -> None:
    with connect(cluster.leader()) as connection:
        for is_after_commits in (True, False):
            connection.begin()
            if is_after_commits:
                connection.run("CALL apoc.periodic.iterate('RETURN 1', 'CREATE (n) DELETE n', {})")
            with pytest.raises(BoltFailure) as raised:
                connection.run("RETURN $p", {"p": Structure(ord("Z"), [])})
            assert ("not rolled back" in str(raised.value)) == is_after_commits
            connection.reset()


def test_a_proxied_transaction_is_not_retryable_after_a_procedure_has_committed(
    cluster: Cluster,
) -> None:
    administer(cluster.nodes[0], "CREATE DATABASE solo TOPOLOGY 1 PRIMARY WAIT")
    host = cluster.leader(database="solo")
    other = next(node for node in cluster if node is not host)
    with connect(other) as connection:
        connection.begin()
        connection.run("USE solo CALL apoc.periodic.iterate('RETURN 1', 'CREATE ()', {})")
        cluster.links.reset(host.id, other.id)
        with pytest.raises(BoltFailure, match="not rolled back") as raised:
            connection.run("USE solo RETURN 1")
    assert "Transient" not in raised.value.code
    administer(host, "DROP DATABASE solo")


@both_routes
def test_a_reelected_leader_has_no_stale_projection(cluster: Cluster, read: Read) -> None:
    first, second = cluster.leader(), cluster.followers()[0]
    read(first, PROJECT, "old")
    for node in (second, first):
        Admin(cluster.leader().http).transfer_leadership(node.id)
        wait_until("the leadership transfer", lambda node=node: cluster.leader() is node)
        assert read(second, "RETURN gds.graph.exists($name)", "old") == [[False]]


def test_a_projection_waits_for_the_election_after_the_leader_is_killed(cluster: Cluster) -> None:
    leader, follower = cluster.leader(), cluster.followers()[0]
    leader.kill()
    assert administer(follower, "CALL gds.graph.project('new', '*', '*') YIELD nodeCount").rows == [
        [3]
    ]
    leader.restart()
