"""Memory that outlives a statement is charged to its tenant, or has a limit that fits a small node."""

import re
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest
from benchmarks.bulk import memory_bytes
from tests.cluster.security.tenants import (
    PASSWORD,
    administer,
    connect,
    create_user,
    secure_cluster,
)
from tests.cluster.steady import STEADY

from samyama.testing import Node, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import PULL, RUN

pytestmark = pytest.mark.cluster

LIMIT_BYTES = 400 << 20
QUOTA_EXCEEDED = "MemoryPoolOutOfMemoryError.*3 % for the user"
LARGE = {"text": "x" * 500_000}


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    limits, shares = (
        {"memory_bytes_max": LIMIT_BYTES},
        {
            "percent_by_user": {"small": 3, "writer": 3, "medium": 15},
            "bytes_by_database": {"trial": 500_000},
        },
    )
    # What one test has written must not take memory from the next.
    directory, history = tmp_path_factory.mktemp("retained"), {"bytes_max": 1 << 20}
    with secure_cluster(1, directory, limits=limits, shares=shares, history=history) as cluster:
        create_user(node := cluster.nodes[0], "small", "reader")
        create_user(node, "writer", "editor")
        create_user(node, "rewriter", "editor")
        create_user(node, "medium", "reader")
        administer(
            node,
            "CREATE INDEX FOR (n:Item) ON (n.key)",
            "UNWIND range(1, 30000) AS i CREATE (:Item {key: i})",
            "CREATE COMPOSITE DATABASE whole",
            "CREATE ALIAS whole.shard FOR DATABASE neo4j",
        )
        yield node


def use_keys(connection: BoltConnection, database: str) -> None:
    for number in range(120):
        connection.begin(db=database, tx_metadata={"samyama.idempotency_key": str(number)})
        connection.run("RETURN $text", {"text": "x" * 60_000})
        connection.commit()


def test_keys_take_a_small_part_of_the_memory_and_readers_get_none(node: Node) -> None:
    with connect(node, "small") as reader, connect(node) as writer:
        use_keys(reader, "system")
        use_keys(reader, "neo4j")
        with pytest.raises(BoltFailure, match="idempotency keys"):
            use_keys(writer, "neo4j")


@pytest.mark.parametrize(
    ("database", "query"),
    [
        ("whole", "USE whole.shard RETURN size($text)"),
        ("neo4j", "MATCH (n:Item {key: 1}) RETURN n[$text]"),
        ("neo4j", "UNWIND range(1, 30000) AS i MATCH (n:Item {key: -i}) RETURN n"),
    ],
)
def test_an_idle_transaction_is_charged_for_what_it_has_read(
    node: Node, database: str, query: str
) -> None:
    def hold(count: int) -> None:
        with ExitStack() as stack:
            for _ in range(count):
                (connection := stack.enter_context(connect(node, "small"))).begin(db=database)
                connection.run(query, {"text": "x" * 900_000})

    hold(1)
    with pytest.raises(BoltFailure, match=QUOTA_EXCEEDED):
        hold(25)


def test_an_open_result_is_charged_for_its_plan(node: Node) -> None:
    def hold(connection: BoltConnection) -> None:
        connection.begin(mode="r")
        for _ in range(300):
            connection.send((RUN, f"WITH 1 AS a RETURN size([{'a+a,' * 500}a]) AS n", {}, {}))
            connection.summary()

    with connect(node, "small") as connection, pytest.raises(BoltFailure, match=QUOTA_EXCEEDED):
        hold(connection)


@pytest.mark.parametrize(
    "query",
    [
        "UNWIND range(1, 300000) AS i WITH sum(i) AS n CALL apoc.util.sleep(600000) CREATE ()",
        "UNWIND range(1, 20000000) AS i RETURN null",
    ],
    ids=["a long write", "an unread result"],
)
def test_a_statement_is_charged_for_its_thread(node: Node, query: str) -> None:
    def rejections() -> float:
        return node.metrics()['samyama_memory_rejections_total{consumer="statements"}']

    before = rejections()
    with ExitStack() as stack:
        for _ in range(20):
            connection = stack.enter_context(connect(node, "writer"))
            connection.send((RUN, query, {}, {}), (PULL, {"n": 1}))
        wait_until("a rejection", lambda: rejections() > before)


def test_a_change_is_charged_for_the_pages_that_it_copies(node: Node) -> None:
    create = "UNWIND range(1, 40000) AS i CREATE (n {a: 'a', b: [1], c: date()}) RETURN min(id(n))"
    first = administer(node, create).value
    query = "UNWIND range($id, $id + 39000, 64) AS i MATCH (n) WHERE id(n) = i REMOVE n.a, n.b, n.c"

    def hold(count: int) -> None:
        with ExitStack() as stack:
            for offset in range(count):
                (connection := stack.enter_context(connect(node, "writer"))).begin()
                connection.run(query, {"id": first + offset})

    hold(1)
    with pytest.raises(BoltFailure, match=r"MemoryPoolOutOfMemoryError.*`writer`"):
        hold(6)


def test_pages_that_are_copied_repeatedly_count_once(node: Node) -> None:
    with connect(node, "writer") as connection:
        connection.begin()
        for number in range(1_500):
            connection.run("CREATE (n:Item {key: $key}) RETURN n", {"key": -number})


@pytest.mark.parametrize("graph", ["neo4j", "whole.shard"])
def test_transactions_that_keep_too_many_old_snapshots_are_terminated(
    node: Node, graph: str
) -> None:
    administer(node, "UNWIND range(1, 10) AS i CREATE (:Rewritten {i: i, text: 0})")
    rewrite = "MATCH (n:Rewritten) SET n.text = $text + $number + n.i"
    with ExitStack() as stack:
        writer, *readers = (stack.enter_context(connect(node, "rewriter")) for _ in range(46))
        for number, reader in enumerate(readers):
            writer.run(rewrite, {"text": "x" * 700_000, "number": number})
            reader.begin(mode="r", db=graph.split(".")[0])
            reader.run(f"USE {graph} MATCH (n:Rewritten) RETURN count(n)")
        readers[-1].commit()
        with pytest.raises(BoltFailure, match="Terminated"):
            readers[0].commit()
    administer(node, "MATCH (n:Rewritten) DELETE n")


@pytest.mark.long
def test_one_old_snapshot_of_a_large_graph_does_not_stop_other_tenants() -> None:
    def rewrite_with_open_reader(reader: BoltConnection, version: int) -> None:
        reader.begin(mode="r")
        reader.run("MATCH (n) RETURN count(n)")
        for i in range(320):
            with suppress(BoltFailure):
                writer.run(
                    "MATCH (n:Large {i: $i}) SET n.text = $text + $v",
                    LARGE | {"i": i, "v": version},
                )
        other.run("CREATE (:Small)", db="theirs")

    # A history of large values leaves up to 30 MB in the allocator, differently in each run, so this one is small.
    limit_bytes, history = LIMIT_BYTES, {"bytes_max": 1 << 20}
    with secure_cluster(
        1, None, limits={"memory_bytes_max": limit_bytes}, history=history
    ) as cluster:
        create_user(node := cluster.nodes[0], "rewriter", "publisher")
        create_user(node, "other", "publisher")
        administer(node, "CREATE DATABASE theirs WAIT")
        with connect(node, "rewriter") as writer, connect(node, "other") as other:
            for i in range(320):
                writer.run("CREATE (:Large {i: $i, text: $text + 1})", LARGE | {"i": i})
            # The transaction of an administrator is not terminated, so the writes have to be rejected in time.
            with connect(node) as administrator:
                rewrite_with_open_reader(administrator, 2)
                administrator.commit()
            # With the old snapshot the node was above 90 %. Without it, fragmentation leaves 77 to 84 %.
            wait_until(
                "free memory", lambda: memory_bytes(node.pid, "VmRSS") < limit_bytes * 0.85, 120
            )
            with connect(node, "rewriter") as reader:
                rewrite_with_open_reader(reader, 3)
                wait_until(
                    "the termination", lambda: "terminating transactions" in node.log_text(), 120
                )
                with pytest.raises(BoltFailure, match=r"Terminated.*memory"):
                    reader.commit()


@pytest.mark.long
def test_overwriting_a_string_that_many_nodes_share_does_not_fill_the_node() -> None:
    create = "UNWIND range(1, 20000) AS i CREATE (:Large {text: $text})"
    overwrite = (
        "UNWIND range($first, $first + 199) AS i MATCH (n) WHERE id(n) = i"
        " SET n.text = left(toString(i) + $text, 128)"
    )
    with secure_cluster(1, None, limits={"memory_bytes_max": 160 << 20}) as cluster:
        create_user(node := cluster.nodes[0], "rewriter", "publisher")
        administer(node, "CREATE DATABASE theirs WAIT")
        with connect(node, "rewriter") as writer:
            with pytest.raises(BoltFailure, match="OutOfMemory"):
                [writer.run(create, {"text": "x" * 128}) for _ in range(100)]
            offsets = range(0, writer.run("MATCH (n) RETURN count(n)").value, 200)
            with pytest.raises(BoltFailure, match="graph cannot grow"):
                [writer.run(overwrite, {"first": first, "text": "y" * 128}) for first in offsets]
        administer(node, "UNWIND range(1, 1000) AS i CREATE (:Small)", db="theirs")


def test_the_leader_needs_as_much_for_a_repeated_value_as_a_follower() -> None:
    statement = "UNWIND range(1, 100) AS i CREATE (:Copy {value: $value})"
    with secure_cluster(1, None, limits={"memory_bytes_max": 160 << 20}) as cluster:
        node = cluster.nodes[0]
        for number, value in enumerate(["x" * 20_000, ["x"] * 400]):
            administer(node, f"CREATE DATABASE db{number} WAIT")
            with connect(node) as writer, pytest.raises(BoltFailure, match="OutOfMemory"):
                # A follower would need 160 MB for this.
                [writer.run(statement, {"value": value}, db=f"db{number}") for _ in range(80)]
            administer(node, f"DROP DATABASE db{number} WAIT")
            wait_until("free memory", lambda: memory_bytes(node.pid, "VmRSS") < 140 << 20, 120)


def test_a_small_node_has_no_huge_pages(node: Node) -> None:
    assert "THP_enabled:\t1" not in Path(f"/proc/{node.pid}/status").read_text()


def test_large_values_do_not_overflow_the_history_of_an_open_transaction(node: Node) -> None:
    with connect(node) as idle, connect(node) as busy:
        idle.begin()
        idle.run("CREATE (:Idle)")
        for number in range(30):
            busy.run(
                "MATCH (n:Item {key: 1}) SET n.text = $text + $number", LARGE | {"number": number}
            )
        idle.commit()


def test_the_plan_cache_takes_a_small_part_of_the_memory(node: Node) -> None:
    administer(node, *(f"RETURN size('{number}{'x' * 100_000}') AS n" for number in range(100)))
    assert node.metrics()["samyama_plan_cache_bytes"] < LIMIT_BYTES / 64


def test_a_compilation_gets_only_the_names_that_its_text_can_reference(node: Node) -> None:
    administer(node, f"UNWIND range(1, 200) AS i CREATE (:$('{'x' * 16_000}' + i))")
    with connect(node, "small") as connection:
        reply = connection.run("MATCH (n:Item) WHERE n.key < 3 RETURN count(n)")
        assert (reply.value, "UnknownLabel" in str(reply.summary)) == (2, False)
        # With an escape, a long query can reference any name. The catalog omits those that exceed its budget.
        assert connection.run(f"MATCH (n:`\\u0078{'x' * 15_999}200`) RETURN count(n)").value == 1


def test_the_catalog_is_charged_to_the_statement(node: Node) -> None:
    name = "i" * 16_000
    keys = [f"k{number}" for number in range(120)]
    administer(node, *(f"CREATE INDEX {name}{key} FOR (n:Wide) ON (n.{key})" for key in keys))
    query = f"RETURN [{', '.join(f'n.{key}' for key in keys)}] AS values LIMIT 1"
    with connect(node, "small") as connection:
        connection.run(f"MATCH (n:Item) {query}")
        with pytest.raises(BoltFailure, match=QUOTA_EXCEEDED):
            connection.run(f"MATCH (n:Wide) {query}")


@pytest.mark.parametrize(
    ("database", "query"),
    [
        ("whole", "USE whole.shard UNWIND range(1, 300) AS i RETURN $text + i"),
        (
            "whole",
            "UNWIND range(1, 32) AS i WITH $text AS t"
            " CALL (t) { USE whole.shard CALL apoc.util.sleep(5000) RETURN t AS u } FINISH",
        ),
        (
            "neo4j",
            "UNWIND range(1, 300) AS i WITH $text + i AS t CALL (t) { RETURN size(t) AS n } IN TRANSACTIONS FINISH",
        ),
    ],
)
def test_rows_are_charged_while_they_are_collected(node: Node, database: str, query: str) -> None:
    Path(f"/proc/{node.pid}/clear_refs").write_text("5")  # This resets the peak.
    before = memory_bytes(node.pid, "VmHWM")
    with (
        connect(node, "medium") as connection,
        pytest.raises(BoltFailure, match="MemoryPoolOutOfMemoryError"),
    ):
        connection.run(query, {"text": "x" * 2_000_000}, db=database)
    assert memory_bytes(node.pid, "VmHWM") - before < LIMIT_BYTES / 4


def test_a_shared_value_counts_each_time_that_it_is_written_to_the_log() -> None:
    query = "FOREACH (i IN range(1, $count) | CREATE (n {t: $text}) DELETE n) CREATE (:Logged)"
    # 320 MB must fit once and not twice. So the node is new: after other tests, it uses up to 170 MB more.
    with (
        secure_cluster(1, None, limits={"memory_bytes_max": 600 << 20}) as cluster,
        connect(cluster.nodes[0]) as connection,
    ):
        with pytest.raises(BoltFailure, match="OutOfMemoryError"):
            connection.run(query, LARGE | {"count": 640})
        connection.begin()
        for _ in range(16):
            connection.run(query, LARGE | {"count": 40})
        with pytest.raises(BoltFailure, match="MemoryPoolOutOfMemoryError"):
            connection.commit()
        assert connection.run("MATCH (n:Logged) RETURN count(n)").value == 0


@pytest.mark.parametrize(
    "tail",
    [
        "CREATE (n:$(labels)) FOREACH (i IN range(1, 300) | CREATE (n)-[:$('T' + i)]->(n))",
        "CREATE (n) FOREACH (i IN range(1, 300) | CREATE (n)-[:$('T' + i)]->(n)) SET n:$(labels)",
        "FOREACH (i IN range(1, 600) | CREATE (:$(labels)))",
    ],
)
def test_labels_and_their_pairs_with_types_count_towards_a_quota(node: Node, tail: str) -> None:
    administer(node, "CREATE DATABASE trial IF NOT EXISTS WAIT")
    with pytest.raises(BoltFailure, match="bytes_by_database"):
        administer(node, f"WITH [i IN range(1, 300) | 'L' + i] AS labels {tail}", db="trial")


@pytest.mark.parametrize("order", [1, -1])
def test_labels_and_types_of_two_transactions_do_not_multiply_unchecked(
    node: Node, order: int
) -> None:
    first, second = [
        "MATCH (n) WHERE id(n) = $id SET n:$([i IN range(1, 300) | 'L' + i])",
        "MATCH (n) WHERE id(n) = $id FOREACH (i IN range(1, 300) | CREATE (n)-[:$('T' + i)]->(n))",
    ][::order]
    administer(node, "CREATE DATABASE trial IF NOT EXISTS WAIT")
    with connect(node) as connection, connect(node) as other:
        parameters = {"id": connection.run("CREATE (n) RETURN id(n)", db="trial").value}
        connection.begin(db="trial")
        connection.run(first, parameters)
        other.run(second, parameters, db="trial")
        with pytest.raises(BoltFailure, match="Outdated"):
            connection.commit()


def test_metadata_has_no_nodes(node: Node) -> None:
    with pytest.raises(BoltFailure, match="Metadata cannot contain nodes"):
        administer(node, "MATCH (n:Item {key: 2}) CALL tx.setMetaData({a: [n]}) RETURN 1")


def test_a_follower_is_charged_for_the_rows_that_it_relays(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SAMYAMA_PASSWORD", PASSWORD)
    limits, shares = {"memory_bytes_max": LIMIT_BYTES}, {"percent_by_user": {"small": 50}}
    query = "CREATE (:Written) RETURN [i IN range(1, $copies) | $text]"
    with (
        secure_cluster(3, tmp_path, limits=limits, shares=shares, **STEADY) as cluster,
        ExitStack() as stack,
    ):
        create_user(follower := cluster.followers()[0], "small", "publisher")
        # With the same share on the leader, that node would be the first to run out of memory.
        config = follower.config_file
        config.write_text(re.sub(r'(small"? = )50', r"\g<1>5", config.read_text()))
        follower.restart()
        small = stack.enter_context(connect(follower, "small"))
        with pytest.raises(BoltFailure, match=r"TransactionCommitFailed.*probably committed"):
            small.run(query, LARGE | {"copies": 14})
        assert small.run("MATCH (n:Written) RETURN count(n)").value == 1
        # Each of these transactions keeps a connection to the leader.
        for _ in range(8):
            (connection := stack.enter_context(connect(follower))).begin()
            connection.run(query, LARGE | {"copies": 30})
        wait_until(
            "free buffers",
            lambda: follower.metrics()["samyama_memory_used_bytes"] < LIMIT_BYTES / 2,
        )
