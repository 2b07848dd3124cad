"""Composite databases on real clusters, with Neo4j's own driver."""

import os
import threading
from pathlib import Path

import neo4j
import pytest
from neo4j.exceptions import Neo4jError, TransientError
from tests.embedded.features.scripts import literal
from tests.support import markdown
from tests.support.markdown import Block

from samyama.testing import Cluster, wait_until
from samyama.testing.bolt import BoltConnection, BoltFailure
from samyama.testing.bolt.connection import PULL, RUN

pytestmark = pytest.mark.cluster

SCENARIO = Path(__file__).with_name("composite.md")
#: Adds up a property of all counters in each graph.
SUMS = """
UNWIND graph.names() AS g
CALL (g) { USE graph.byName(g) MATCH (c:Counter) RETURN sum(c.value) AS value }
RETURN g, value ORDER BY g
"""


def format_result(result: neo4j.Result) -> list[str]:
    """Return the rows of a result as a table, and its counters."""
    keys, rows = result.keys(), [list(record) for record in result]
    table = [keys, ["---"] * len(keys), *([literal(value) for value in row] for row in rows)]
    lines = [f"| {' | '.join(cells)} |" for cells in table] if keys else []
    counters = result.consume().counters
    names = ("nodes_created", "properties_set", "system_updates")
    return lines + [
        f"{name}: {getattr(counters, name)}" for name in names if getattr(counters, name)
    ]


def run(driver: neo4j.Driver, block: Block) -> str:
    """Run the statements of a block, and return the result of the last one or the first error."""
    name, *others = block.options.split()
    statements = markdown.statements(block.text)
    lines: list[str] = []
    try:
        with driver.session(database=name) as session:
            if others == ["transaction"]:
                with session.begin_transaction() as transaction:
                    for text in statements:
                        lines = format_result(transaction.run(text))  # type: ignore[arg-type]
            else:
                for text in statements:
                    lines = format_result(session.run(text))  # type: ignore[arg-type]
    except Neo4jError as error:
        lines = [str(error.code), *str(error.message).splitlines()]
    return "".join(f"{line}\n" for line in lines or ["(nothing)"])


def test_four_databases_are_queried_as_one(update: bool) -> None:
    with Cluster(3) as cluster, cluster.driver() as driver:

        def leader_of(name: str) -> int | None:
            leaders = {
                database.name: status.id
                for status in cluster.statuses().values()
                for database in status.databases
                if database.role == "leader"
            }
            return leaders.get(name)

        def attempt(block: Block) -> list[Block]:
            if block.language == "kill":
                name = block.text.split()[-1]
                id = wait_until(f"a leader of {name}", lambda: leader_of(name))
                cluster.node(id).kill()
                return [block]
            return [block, Block("result", run(driver, block))]

        rendered = markdown.with_results(SCENARIO, ["result"], attempt)
        markdown.compare(SCENARIO, rendered, update)
        assert cluster.panics() == []


def test_a_transaction_reads_each_constituent_at_one_index_while_others_write() -> None:
    """Writers add 1 to both counters of a constituent atomically, so that every state has an even sum."""
    with Cluster(3) as cluster, cluster.driver() as driver:
        shards = ["left", "right"]
        driver.execute_query("CREATE COMPOSITE DATABASE both WAIT")
        for name in shards:
            driver.execute_query(f"CREATE DATABASE {name} WAIT")
            driver.execute_query(f"CREATE ALIAS both.{name} FOR DATABASE {name}")
            driver.execute_query("UNWIND [1, 2] AS i CREATE (:Counter {value: 0})", database_=name)
        stop = threading.Event()
        written = dict.fromkeys(shards, 0)

        def write(name: str) -> None:
            while not stop.is_set():
                driver.execute_query("MATCH (c:Counter) SET c.value = c.value + 1", database_=name)
                written[name] += 1

        writers = [threading.Thread(target=write, args=(name,)) for name in shards]
        for writer in writers:
            writer.start()
        try:
            seen = set()
            with driver.session(database="both", default_access_mode=neo4j.READ_ACCESS) as session:
                for _ in range(10):
                    with session.begin_transaction() as transaction:
                        first = transaction.run(SUMS).values()
                        before = dict(written)
                        wait_until(
                            "further writes to both constituents",
                            lambda before=before: all(written[n] > before[n] + 1 for n in shards),  # type: ignore[misc]
                        )
                        assert transaction.run(SUMS).values() == first
                    assert all(value % 2 == 0 for _, value in first), first
                    seen.add(tuple(value for _, value in first))
            assert len(seen) > 1
        finally:
            stop.set()
            for writer in writers:
                writer.join()

        # The session's bookmark covers both constituents, so reads are monotonic on any node.
        bookmarks = session.last_bookmarks()
        text = ",".join(bookmarks.raw_values)
        assert all(f"samyama:{name}/" in text for name in shards), text
        for name in shards:
            with driver.session(database=name, bookmarks=bookmarks) as other:
                value = other.run("MATCH (c:Counter) RETURN sum(c.value)").single(strict=True)[0]
            assert value == 2 * written[name]


def test_a_write_fails_if_what_was_read_in_its_constituent_has_changed() -> None:
    with Cluster(1) as cluster, cluster.driver() as driver:
        driver.execute_query("CREATE DATABASE till WAIT")
        driver.execute_query("CREATE COMPOSITE DATABASE bank WAIT")
        driver.execute_query("CREATE ALIAS bank.till FOR DATABASE till")
        driver.execute_query("CREATE (:Account {money: 100})", database_="till")
        read = "CALL { USE bank.till MATCH (a:Account) RETURN a.money AS money } RETURN money"
        write = "CALL { USE bank.till MATCH (a:Account) SET a.money = $money }"
        with driver.session(database="bank") as session:
            with session.begin_transaction() as transaction:
                money = transaction.run(read).single(strict=True)[0]
                transaction.run(write, money=money - 10).consume()
                assert transaction.run(read).single(strict=True)[0] == 90
                transaction.commit()
            transaction = session.begin_transaction()
            money = transaction.run(read).single(strict=True)[0]
            driver.execute_query("MATCH (a:Account) SET a.money = 0", database_="till")
            with pytest.raises(TransientError, match="has changed"):
                transaction.run(write, money=money - 10).consume()
            transaction.close()
            assert session.run(read).single(strict=True)[0] == 0  # type: ignore[arg-type]


def test_an_open_result_does_not_see_later_writes_and_a_bookmark_covers_every_database() -> None:
    with Cluster(1) as cluster, cluster.driver() as driver:
        for text in (
            "CREATE DATABASE one WAIT",
            "CREATE COMPOSITE DATABASE whole WAIT",
            "CREATE ALIAS whole.one FOR DATABASE one",
            "CREATE ALIAS whole.two FOR DATABASE neo4j",
        ):
            driver.execute_query(text)  # type: ignore[arg-type]
        with driver.session(database="whole") as session:
            with session.begin_transaction() as transaction:
                # The first branch has more rows than the node prefetches, so the second has not begun.
                result = transaction.run(
                    "USE whole.two UNWIND range(1, 30000) AS i RETURN i"
                    " UNION ALL USE whole.one MATCH (n) RETURN n.i AS i"
                )
                result.peek()
                transaction.run("USE whole.one CREATE ({i: 0})").consume()
                assert len(result.value()) == 30_000
            written = session.last_bookmarks()
        [part] = [
            part for text in written.raw_values for part in text.split(",") if ":one/" in part
        ]
        for name, text in (
            ("whole", "USE whole.two RETURN 1"),
            ("whole", "RETURN 1"),
            ("neo4j", "CREATE ()"),
        ):
            with driver.session(database=name, bookmarks=written) as session:
                session.run(text).consume()  # type: ignore[arg-type]
                session.execute_read(lambda transaction: transaction.run("RETURN 1").consume())
                [last] = session.last_bookmarks().raw_values
                assert last.split(",").count(part) == 1, (text, last)


def test_writes_to_a_constituent_fail_cleanly_and_are_seen_by_later_reads() -> None:
    with Cluster(1) as cluster, BoltConnection(cluster.nodes[0].bolt, timeout_s=30) as connection:
        connection.run("CREATE DATABASE shard WAIT")
        connection.run("CREATE COMPOSITE DATABASE whole WAIT")
        connection.run("CREATE ALIAS whole.p FOR DATABASE shard")
        count = "CALL { USE whole.p MATCH (n:P) RETURN count(n) AS c }"
        create = "CALL { USE whole.p CREATE (:P) }"
        assert connection.run(f"{create} {count} RETURN c", db="whole").value == 1
        repeated = (
            f"UNWIND [1, 2] AS i CALL () {{ UNWIND [0] AS x {count} {create} RETURN c }} RETURN c"
        )
        assert connection.run(repeated, db="whole").rows == [[1], [2]]

        # An open result is still readable after a write to its constituent.
        connection.begin(db="whole")
        rows: list[list[object]] = []
        long_read = "USE whole.p UNWIND range(1, 50000) AS x RETURN x"
        connection.send((RUN, long_read, {}, {}), (PULL, {"n": 1}))
        qid = connection.summary()["qid"]
        connection.summary(rows)
        connection.run(create)
        connection.send((PULL, {"n": -1, "qid": qid}))
        connection.summary(rows)
        connection.commit()
        assert len(rows) == 50_000

        # A failed write once kept a thread busy forever, and there is at most one for each core.
        for _ in range(1 + (os.cpu_count() or 1)):
            with pytest.raises(BoltFailure, match="by zero"):
                connection.run("USE whole.p UNWIND [0] AS x CREATE (:P {v: 1 / x})", db="whole")
        assert connection.run(f"{count} RETURN c", db="whole").value == 4
        assert cluster.nodes[0].stop() == 0


def test_constituents_on_different_nodes_are_queried_from_every_node() -> None:
    with Cluster(3) as cluster, cluster.driver() as driver:
        driver.execute_query("CREATE COMPOSITE DATABASE spread WAIT")
        shards = [f"shard{i}" for i in range(4)]
        for name in shards:
            driver.execute_query(f"CREATE DATABASE {name} TOPOLOGY 1 PRIMARY WAIT")
            driver.execute_query(f"CREATE ALIAS spread.{name} FOR DATABASE {name}")
        hosts = driver.execute_query("SHOW DATABASES YIELD name, address").records
        assert len({row["address"] for row in hosts if row["name"] in shards}) > 1
        driver.execute_query("CREATE COMPOSITE DATABASE whole WAIT")
        driver.execute_query("CREATE ALIAS whole.replicated FOR DATABASE neo4j")
        for node in cluster:
            # On a follower, the unread rows are on the leader.
            with BoltConnection(node.bolt) as connection:
                limited = "CALL { USE whole.replicated UNWIND range(1, 5000) AS v RETURN v } RETURN v LIMIT 1"
                connection.begin(db="whole")
                for _ in range(2):
                    assert connection.run(limited).value == 1
                    connection.run("CALL { USE whole.replicated CREATE () }")
                connection.commit()
        assert driver.execute_query("RETURN COUNT { () }").records[0][0] == 6
        for number, node in enumerate(cluster):
            with cluster.driver(node) as direct, direct.session(database="spread") as session:
                for name in shards:
                    write = f"CALL {{ USE spread.{name} CREATE (c:Counter {{value: 1}}) RETURN c }} RETURN c"
                    actual = session.run(write).single(strict=True)["c"]  # type: ignore[arg-type]
                    assert (set(actual.labels), actual["value"]) == ({"Counter"}, 1)
                assert session.run(SUMS).values() == [
                    [f"spread.{name}", number + 1] for name in shards
                ]
                with session.begin_transaction() as transaction:
                    before = transaction.run(SUMS).values()
                    transaction.run("CALL { USE spread.shard0 CREATE (:Other) }").consume()
                    assert transaction.run(SUMS).values() == before
                # The LIMIT leaves rows unread in a constituent, which is then committed, or written to.
                for name in shards:
                    limited = f"CALL {{ USE spread.{name} UNWIND range(1, 5000) AS v RETURN v }} RETURN v LIMIT 2"
                    assert session.run(limited).value() == [1, 2]
                    with session.begin_transaction() as transaction:
                        assert transaction.run(limited).value() == [1, 2]
                        transaction.run(f"CALL {{ USE spread.{name} CREATE (:Other) }}").consume()
        address = next(row["address"] for row in hosts if row["name"] == "shard0")
        other = next(node for node in cluster if node.bolt != address)
        with BoltConnection(other.bolt) as connection:
            # The failure is in rows that were read ahead. It has ended the transaction of that constituent.
            early = "CALL { USE spread.shard0 UNWIND range(1500, 0, -1) AS v RETURN 1 / v AS x } RETURN x LIMIT 2"
            with pytest.raises(BoltFailure, match="/ by zero"):
                connection.run(early, db="spread")
            connection.begin(db="spread")
            connection.run(SUMS)
            # The connections that the other nodes have pooled end with the process, too.
            next(node for node in cluster if node.bolt == address).restart()
            with pytest.raises(BoltFailure, match=r"TransientError.*Nothing was done"):
                connection.commit()
        for node in cluster:
            with BoltConnection(node.bolt) as connection:
                assert connection.run(SUMS, db="spread").rows == before
        assert cluster.panics() == []


def test_users_query_only_the_constituents_that_they_can_access() -> None:
    with Cluster(1) as cluster:
        node = cluster.nodes[0]
        with BoltConnection(node.bolt) as admin:
            for name in ("open", "shut"):
                admin.run(f"CREATE DATABASE {name} WAIT")
            admin.run("CREATE COMPOSITE DATABASE all WAIT")
            for name in ("open", "shut"):
                admin.run(f"CREATE ALIAS all.{name} FOR DATABASE {name}")
            admin.run("CREATE USER ada SET PASSWORD 'password' CHANGE NOT REQUIRED")
            admin.run("CREATE ROLE asker")
            admin.run("GRANT ROLE asker TO ada")
            admin.run("GRANT ACCESS ON DATABASE all TO asker")
            admin.run("GRANT ACCESS ON DATABASE open TO asker")
            admin.run("GRANT MATCH {*} ON GRAPH open TO asker")
            admin.run("CREATE USER root SET PASSWORD 'password'")
            admin.run("GRANT ROLE admin TO root")
        with cluster.driver(auth=("ada", "password")) as driver:
            with driver.session(database="all") as session:
                assert session.run("RETURN graph.names() AS names").single(strict=True)[0] == [
                    "all.open"
                ]
                assert session.run(SUMS).values() == [["all.open", 0]]
                show = "SHOW DATABASE `all` YIELD constituents"
                assert driver.execute_query(show, database_="system").records[0][0] == ["all.open"]
                denied_query = "CALL { USE all.shut MATCH (n) RETURN count(n) AS n } RETURN n"
                with pytest.raises(Neo4jError, match="access"):
                    session.run(denied_query).consume()  # type: ignore[arg-type]
            names = driver.execute_query("SHOW DATABASES YIELD name", database_="all").records
            assert {record["name"] for record in names} == {"all", "neo4j", "open", "system"}


def test_a_disconnect_cancels_a_query_over_several_graphs() -> None:
    with Cluster(1) as cluster, cluster.driver() as driver:
        driver.execute_query("CREATE DATABASE slow WAIT")
        driver.execute_query("CREATE COMPOSITE DATABASE whole WAIT")
        driver.execute_query("CREATE ALIAS whole.slow FOR DATABASE slow")
        driver.execute_query("UNWIND range(1, 2000) AS i CREATE (:N)", database_="slow")
        endless = "CALL { USE whole.slow MATCH (a:N), (b:N), (c:N) RETURN count(*) AS n } RETURN n"
        with (
            BoltConnection(cluster.nodes[0].bolt) as connection,
            pytest.raises(BoltFailure) as failed,
        ):
            connection.run(f"USE whole {endless}", tx_timeout=300)
        assert "TransactionTimedOut" in failed.value.code

        def running() -> int:
            actual = driver.execute_query("SHOW TRANSACTIONS YIELD database").records
            return sum(record["database"] in ("slow", "whole") for record in actual)

        wait_until("the subtransaction to end", lambda: running() == 0)
