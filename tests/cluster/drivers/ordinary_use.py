"""Typical application use of the Neo4j Python driver. Run as a script: ``ordinary_use.py HOST:PORT``.

Needs only the server's address, and imports only the driver and ``checks.py``: the same script runs against a
single node and against a cluster, with whichever version of the driver is on the path. Each check prints one line of
JSON.
"""

import asyncio
import math
import sys
import time
import uuid
import warnings
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import date, datetime, timedelta
from typing import Any

import neo4j
import pytz  # type: ignore[import-untyped]  # the driver's own; its Time takes no other offsets
from checks import expect_error, run
from neo4j import (
    READ_ACCESS,
    WRITE_ACCESS,
    Driver,
    GraphDatabase,
    Query,
    RoutingControl,
    unit_of_work,
)
from neo4j.exceptions import (
    ClientError,
    ConstraintError,
    CypherSyntaxError,
    Neo4jError,
    TransactionError,
    TransientError,
)
from neo4j.graph import Node, Path, Relationship
from neo4j.spatial import CartesianPoint, Point, WGS84Point
from neo4j.time import Date, DateTime, Duration, Time

CHECKS: dict[str, Callable[[Driver, str], None]] = {}
#: Runs for minutes, so it can always be interrupted.
SLOW = "UNWIND range(1, 100000) AS a UNWIND range(1, 100000) AS b WITH a * b AS c WHERE c < 0 RETURN count(c) AS n"


def check(function: Callable[[Driver, str], None]) -> Callable[[Driver, str], None]:
    CHECKS[function.__name__] = function
    return function


HAS_BOLT_6 = not neo4j.__version__.startswith("5.")


def label() -> str:
    """Return a unique label."""
    return "L" + uuid.uuid4().hex


# ---------------------------------------------------------------------------------------------- connecting


@check
def connectivity_and_server_info(driver: Driver, address: str) -> None:
    driver.verify_connectivity()
    info = driver.get_server_info()
    assert info.agent.startswith("Neo4j/5."), info.agent
    assert tuple(info.protocol_version) == ((6, 1) if HAS_BOLT_6 else (5, 8)), info.protocol_version
    with GraphDatabase.driver(f"bolt://{address}") as direct:
        direct.verify_connectivity()
        assert direct.execute_query("RETURN 1 AS one").records[0]["one"] == 1


@check
def vectors_and_uuids(driver: Driver, _: str) -> None:
    """An older driver gets placeholders, even from a member that forwards the write."""
    create = (
        f"CREATE (n:{label()} {{v: vector([1, -2], 2, INT16), id: uuid(0, 7)}}) RETURN n.v, n.id"
    )
    vector, id = driver.execute_query(create).records[0]
    if not HAS_BOLT_6:
        assert vector == {"originalType": "VECTOR(2, INTEGER16)", "reason": "UNKNOWN_TYPE"}, vector
        return
    assert (vector.to_native(), vector.dtype.value, id) == ([1, -2], "i16", uuid.UUID(int=7))
    echoed = driver.execute_query("RETURN [$v, $id]", v=vector, id=id).records[0][0]
    # The driver's vectors are only equal to themselves.
    assert repr(echoed) == repr([vector, id]), echoed


@check
def credentials_are_ignored_without_authentication(_: Driver, address: str) -> None:
    with GraphDatabase.driver(f"neo4j://{address}", auth=("neo4j", "secret")) as driver:
        assert driver.verify_authentication()
        assert driver.execute_query("RETURN 1 AS one").records[0]["one"] == 1


@check
def databases_by_name(driver: Driver, _: str) -> None:
    result = driver.execute_query("RETURN 1 AS one", database_="neo4j")
    assert result.summary.database == "neo4j"
    error = expect_error(ClientError, lambda: driver.execute_query("RETURN 1", database_="nowhere"))
    assert error.code == "Neo.ClientError.Database.DatabaseNotFound", error.code
    with driver.session(database="system") as session:
        assert any(record["name"] == "neo4j" for record in session.run("SHOW DATABASES"))


@check
def many_threads_share_a_driver(driver: Driver, _: str) -> None:
    name = label()
    with ThreadPoolExecutor(32) as pool:
        results = pool.map(
            lambda i: driver.execute_query(f"CREATE (n:{name} {{i: $i}}) RETURN n.i AS i", i=i),
            range(200),
        )
        assert sorted(result.records[0]["i"] for result in results) == list(range(200))
    assert driver.execute_query(f"MATCH (n:{name}) RETURN count(n) AS n").records[0]["n"] == 200


@check
def the_asynchronous_driver(_: Driver, address: str) -> None:
    async def work() -> list[int]:
        async with neo4j.AsyncGraphDatabase.driver(f"neo4j://{address}") as driver:
            results = await asyncio.gather(
                *(driver.execute_query("RETURN $i AS i", i=i) for i in range(20))
            )
            async with driver.session() as session:
                streamed = await session.run("UNWIND range(1, 3) AS i RETURN i")
                values = [record["i"] async for record in streamed]
            assert values == [1, 2, 3]
            return [result.records[0]["i"] for result in results]

    assert asyncio.run(work()) == list(range(20))


# -------------------------------------------------------------------------------------------- transactions


@check
def managed_transactions(driver: Driver, _: str) -> None:
    name = label()

    def create(transaction: neo4j.ManagedTransaction, count: int) -> int:
        for number in range(count):
            transaction.run(f"CREATE (:{name} {{i: $i}})", i=number)
        return count

    def total(transaction: neo4j.ManagedTransaction) -> int:
        return int(
            transaction.run(f"MATCH (n:{name}) RETURN sum(n.i) AS s").single(strict=True)["s"]
        )

    with driver.session() as session:
        assert session.execute_write(create, 5) == 5
        assert session.execute_read(total) == 10


@check
def an_exception_rolls_the_transaction_back(driver: Driver, _: str) -> None:
    name = label()

    def fail(transaction: neo4j.ManagedTransaction) -> None:
        transaction.run(f"CREATE (:{name})").consume()
        raise ZeroDivisionError

    with driver.session() as session:
        expect_error(ZeroDivisionError, lambda: session.execute_write(fail))
        assert session.run(f"MATCH (n:{name}) RETURN count(n) AS n").single(strict=True)["n"] == 0


@check
def a_transient_failure_retries_the_function(driver: Driver, _: str) -> None:
    attempts = []

    def work(transaction: neo4j.ManagedTransaction) -> int:
        attempts.append(1)
        transaction.run("RETURN 1").consume()
        if len(attempts) == 1:
            raise TransientError("injected")
        return len(attempts)

    with driver.session() as session:
        assert session.execute_write(work) == 2


@check
def execute_query_with_all_its_options(driver: Driver, _: str) -> None:
    name = label()
    written = driver.execute_query(
        f"UNWIND $rows AS row CREATE (n:{name}) SET n = row", {"rows": [{"i": 1}, {"i": 2}]}
    )
    assert written.summary.counters.nodes_created == 2
    read = driver.execute_query(
        f"MATCH (n:{name}) RETURN n.i AS i ORDER BY i", routing_=RoutingControl.READ
    )
    assert (read.keys, [record["i"] for record in read.records]) == (["i"], [1, 2])
    value = driver.execute_query(
        f"MATCH (n:{name}) RETURN max(n.i) AS m",
        result_transformer_=lambda r: r.single(strict=True)["m"],
    )
    assert value == 2


@check
def explicit_transactions(driver: Driver, _: str) -> None:
    name = label()
    with driver.session() as session:
        with session.begin_transaction() as transaction:
            transaction.run(f"CREATE (:{name} {{i: 1}})")
            transaction.commit()
        with session.begin_transaction() as transaction:
            transaction.run(f"CREATE (:{name} {{i: 2}})")
            transaction.rollback()
        with session.begin_transaction() as transaction:
            transaction.run(f"CREATE (:{name} {{i: 3}})")  # a normal exit commits
        with session.begin_transaction() as transaction:
            transaction.run(f"CREATE (:{name} {{i: 4}})")
            expect_error(CypherSyntaxError, lambda: transaction.run("NONSENSE").consume())
            expect_error(TransactionError, lambda: transaction.run("RETURN 1"))  # already closed
            transaction.close()

        def exit_with_error() -> None:
            with session.begin_transaction() as transaction:
                transaction.run(f"CREATE (:{name} {{i: 5}})").consume()
                raise ZeroDivisionError

        expect_error(ZeroDivisionError, exit_with_error)
        result = session.run(f"MATCH (n:{name}) RETURN collect(n.i) AS i").single(strict=True)["i"]
    assert sorted(result) == [1, 3], result


@check
def two_open_results_in_one_transaction(driver: Driver, _: str) -> None:
    with driver.session(fetch_size=7) as session, session.begin_transaction() as transaction:
        first = transaction.run("UNWIND range(1, 100) AS i RETURN i")
        second = transaction.run("UNWIND range(101, 200) AS i RETURN i")
        pairs = [(a["i"], b["i"]) for a, b in zip(first, second, strict=True)]
    assert pairs == [(i, i + 100) for i in range(1, 101)]


@check
def a_transaction_sees_its_own_writes_and_others_do_not(driver: Driver, _: str) -> None:
    name = label()
    with (
        driver.session() as session,
        driver.session() as other,
        session.begin_transaction() as transaction,
    ):
        transaction.run(f"CREATE (:{name})")
        assert (
            transaction.run(f"MATCH (n:{name}) RETURN count(n) AS n").single(strict=True)["n"] == 1
        )
        assert other.run(f"MATCH (n:{name}) RETURN count(n) AS n").single(strict=True)["n"] == 0


@check
def transaction_metadata(driver: Driver, _: str) -> None:
    marker = uuid.uuid4().hex

    @unit_of_work(metadata={"application": marker})
    def work(transaction: neo4j.ManagedTransaction) -> list[Any]:
        rows = transaction.run("SHOW TRANSACTIONS YIELD metaData RETURN metaData")
        return [row["metaData"] for row in rows]

    with driver.session(default_access_mode=READ_ACCESS) as session:
        assert {"application": marker} in session.execute_read(work)


@check
def a_write_in_read_mode_is_rejected(driver: Driver, _: str) -> None:
    with driver.session(default_access_mode=READ_ACCESS) as session:
        error = expect_error(ClientError, lambda: session.run("CREATE (:Never)").consume())
    assert error.code == "Neo.ClientError.Statement.AccessMode", error.code


# ----------------------------------------------------------------------------------------------- bookmarks


@check
def bookmarks_carry_writes_to_other_sessions(driver: Driver, _: str) -> None:
    name = label()
    bookmarks = None
    for number in range(10):
        with driver.session(bookmarks=bookmarks, default_access_mode=WRITE_ACCESS) as session:
            session.run(f"CREATE (:{name})").consume()
            bookmarks = session.last_bookmarks()
        assert bookmarks.raw_values, "a write returns a bookmark"
        with driver.session(bookmarks=bookmarks, default_access_mode=READ_ACCESS) as session:
            seen = session.run(f"MATCH (n:{name}) RETURN count(n) AS n").single(strict=True)["n"]
            assert seen == number + 1, f"{seen} of {number + 1} writes were seen"
            assert session.last_bookmarks().raw_values, "a read returns a bookmark"


@check
def a_bookmark_manager_chains_queries(driver: Driver, _: str) -> None:
    name = label()
    for number in range(10):
        driver.execute_query(f"CREATE (:{name})")
        seen = driver.execute_query(
            f"MATCH (n:{name}) RETURN count(n) AS n", routing_=RoutingControl.READ
        )
        assert seen.records[0]["n"] == number + 1


@check
def a_foreign_bookmark_is_rejected(driver: Driver, _: str) -> None:
    foreign = neo4j.Bookmarks.from_raw_values(["FB:kcwQmGq"])
    with driver.session(bookmarks=foreign) as session:
        error = expect_error(ClientError, lambda: session.run("RETURN 1").consume())
    assert error.code == "Neo.ClientError.Transaction.InvalidBookmark", error.code


# ------------------------------------------------------------------------------------------------- results


@check
def many_rows_with_a_small_fetch_size(driver: Driver, _: str) -> None:
    for size, rows in ((1, 500), (10, 10_000), (1000, 30_000), (-1, 30_000)):
        with driver.session(fetch_size=size) as session:
            values = [r["i"] for r in session.run("UNWIND range(1, $n) AS i RETURN i", n=rows)]
        assert values == list(range(1, rows + 1)), f"fetch size {size}"


@check
def a_large_value(driver: Driver, _: str) -> None:
    for size in (65_534, 65_535, 65_536, 3_000_000):
        text = "ä" + "x" * size
        assert driver.execute_query("RETURN $t AS t", t=text).records[0]["t"] == text


@check
def partially_consumed_results(driver: Driver, _: str) -> None:
    with driver.session(fetch_size=5) as session:
        result = session.run("UNWIND range(1, 1000000) AS i RETURN i")
        assert next(iter(result))["i"] == 1
        result.consume()
        assert session.run("RETURN 'next' AS x").single(strict=True)["x"] == "next"
        session.run("UNWIND range(1, 2000) AS i RETURN i")  # never read, so the driver buffers it
        assert session.run("RETURN 'after' AS x").single(strict=True)["x"] == "after"
    with driver.session(fetch_size=5) as session:
        session.run("UNWIND range(1, 1000000) AS i RETURN i").peek()
    assert driver.execute_query("RETURN 1 AS one").records[0]["one"] == 1


@check
def result_accessors(driver: Driver, _: str) -> None:
    with driver.session() as session:

        def run() -> neo4j.Result:
            return session.run("UNWIND range(1, 3) AS i RETURN i, i * i AS square")

        assert list(run().keys()) == ["i", "square"]
        assert run().values() == [[1, 1], [2, 4], [3, 9]]
        assert run().value("square") == [1, 4, 9]
        assert run().data() == [{"i": 1, "square": 1}, {"i": 2, "square": 4}, {"i": 3, "square": 9}]
        result = run()
        assert result.peek()["i"] == 1  # type: ignore[index]
        assert [record["i"] for record in result.fetch(2)] == [1, 2]
        assert result.single(strict=True)["i"] == 3
        expect_error(neo4j.exceptions.ResultNotSingleError, lambda: run().single(strict=True))
        assert len(run().to_eager_result().records) == 3


@check
def a_result_as_a_graph(driver: Driver, _: str) -> None:
    name = label()
    with driver.session() as session:
        session.run(
            f"CREATE (a:{name} {{i: 1}})-[:R {{w: 2}}]->(b:{name} {{i: 2}})-[:R]->(a)"
        ).consume()
        graph = session.run(f"MATCH (a:{name})-[r]->(b) RETURN a, r, b").graph()
    assert (len(graph.nodes), len(graph.relationships)) == (2, 2)


# ----------------------------------------------------------------------------------------------- summaries


@check
def counters_report_changes(driver: Driver, _: str) -> None:
    name = label()
    counters = driver.execute_query(
        f"CREATE (a:{name}:Extra {{x: 1, y: 2}})-[:R {{z: 3}}]->(b:{name})"
    ).summary.counters
    assert counters.contains_updates
    assert (counters.nodes_created, counters.relationships_created) == (2, 1)
    assert (counters.properties_set, counters.labels_added) == (3, 3)
    counters = driver.execute_query(f"MATCH (n:{name}) REMOVE n:Extra SET n.x = 5").summary.counters
    assert counters.labels_removed == 1
    counters = driver.execute_query(f"MATCH (n:{name}) DETACH DELETE n").summary.counters
    assert (counters.nodes_deleted, counters.relationships_deleted) == (2, 1)
    assert not driver.execute_query("RETURN 1").summary.counters.contains_updates
    counters = driver.execute_query(
        f"CREATE CONSTRAINT FOR (n:{name}) REQUIRE n.x IS UNIQUE"
    ).summary.counters
    assert counters.constraints_added == 1


@check
def summaries_name_type_server_database_and_times(driver: Driver, _: str) -> None:
    name = label()
    kinds = {
        "RETURN 1 AS x": "r",
        f"CREATE (:{name})": "w",
        f"CREATE (n:{name}) RETURN n": "rw",
        f"CREATE INDEX FOR (n:{name}) ON (n.x)": "s",
    }
    for query, kind in kinds.items():
        summary = driver.execute_query(query).summary
        assert summary.query_type == kind, f"{query}: {summary.query_type}"
        assert summary.query == query
        assert summary.database == "neo4j"
        assert summary.result_available_after is not None
        assert summary.result_available_after >= 0
        assert summary.result_consumed_after is not None
        assert summary.server.agent.startswith("Neo4j/5.")


@check
def statuses_report_success_no_data_and_no_result(driver: Driver, _: str) -> None:
    expected = {
        "RETURN 1 AS x": "00000",
        "UNWIND [] AS x RETURN x": "02000",
        f"CREATE (:{label()})": "00001",
    }
    for query, status in expected.items():
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # a preview feature of 5.28
            objects = driver.execute_query(query).summary.gql_status_objects
            statuses = [item.gql_status for item in objects]
        assert status in statuses, f"{query}: {statuses}"


@check
def plans_and_profiles(driver: Driver, _: str) -> None:
    plan = driver.execute_query("EXPLAIN MATCH (n) RETURN n").summary.plan
    assert plan is not None
    assert plan["operatorType"].startswith("ProduceResults")
    assert plan["children"]
    profile = driver.execute_query("PROFILE UNWIND [1, 2] AS x RETURN x").summary.profile
    assert profile is not None
    assert profile["rows"] == 2


# -------------------------------------------------------------------------------------------------- errors


@check
def errors_have_class_code_status_and_position(driver: Driver, _: str) -> None:
    error = expect_error(CypherSyntaxError, lambda: driver.execute_query("RETRUN 1"))
    assert error.code == "Neo.ClientError.Statement.SyntaxError"
    assert error.message.startswith("Invalid input")
    if neo4j.__version__ >= "5.26":
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # a preview feature of 5.28
            assert error.gql_status.startswith("42"), error.gql_status
            assert error.gql_status_description
            assert error.diagnostic_record["_position"] == {"offset": 0, "line": 1, "column": 1}
            assert error.gql_classification.value == "CLIENT_ERROR"
    for query, code in {
        "RETURN 1 / 0": "Neo.ClientError.Statement.ArithmeticError",
        "RETURN $missing": "Neo.ClientError.Statement.ParameterMissing",
        "RETURN 1 + true": "Neo.ClientError.Statement.",
        "RETURN undefined": "Neo.ClientError.Statement.SyntaxError",
        "CALL no.such.procedure()": "Neo.ClientError.Procedure.ProcedureNotFound",
    }.items():
        error = expect_error(Neo4jError, lambda: driver.execute_query(query))  # noqa: B023
        assert error.code.startswith(code), f"{query}: {error.code}"
        assert not error.is_retryable(), f"{query} would be retried needlessly"


@check
def a_constraint_violation(driver: Driver, _: str) -> None:
    name = label()
    driver.execute_query(f"CREATE CONSTRAINT FOR (n:{name}) REQUIRE n.k IS UNIQUE")
    driver.execute_query(f"CREATE (:{name} {{k: 1}})")
    error = expect_error(
        ConstraintError, lambda: driver.execute_query(f"CREATE (:{name} {{k: 1}})")
    )
    assert error.code == "Neo.ClientError.Schema.ConstraintValidationFailed", error.code
    assert driver.execute_query(f"MATCH (n:{name}) RETURN count(n) AS n").records[0]["n"] == 1


@check
def a_session_is_usable_after_an_error(driver: Driver, _: str) -> None:
    with driver.session() as session:
        for _attempt in range(3):
            expect_error(ClientError, lambda: session.run("RETURN 1 / 0").consume())
            assert session.run("RETURN 1 AS one").single(strict=True)["one"] == 1


@check
def timeouts_stop_a_query(driver: Driver, _: str) -> None:
    codes = {
        "Neo.ClientError.Transaction.TransactionTimedOutClientConfiguration",
        "Neo.ClientError.Transaction.TransactionTimedOut",
    }
    started = time.monotonic()
    with driver.session() as session:
        error = expect_error(ClientError, lambda: session.run(Query(SLOW, timeout=0.3)).consume())
        assert error.code in codes, error.code

        @unit_of_work(timeout=0.3)
        def work(transaction: neo4j.ManagedTransaction) -> None:
            transaction.run(SLOW).consume()

        error = expect_error(ClientError, lambda: session.execute_read(work))
        assert error.code in codes, error.code
        assert session.run("RETURN 1 AS one").single(strict=True)["one"] == 1
    assert time.monotonic() - started < 20, "both should have stopped promptly"


@check
def timeouts_stop_a_transaction_that_waits(driver: Driver, _: str) -> None:
    name = label()
    driver.execute_query(f"CREATE (:{name})")
    change = f"MATCH (n:{name}) SET n.x = $x"
    with (
        driver.session() as first,
        driver.session() as second,
        first.begin_transaction() as transaction,
    ):
        transaction.run(change, x=1).consume()
        late = Query(change, timeout=0.3)  # type: ignore[arg-type]
        error = expect_error(ClientError, lambda: second.run(late, x=2).consume())
        assert error.code == "Neo.ClientError.Transaction.LockClientStopped", error.code
        transaction.commit()
    assert driver.execute_query(f"MATCH (n:{name}) RETURN n.x AS x").records[0]["x"] == 1


@check
def impersonation_is_rejected_explicitly(driver: Driver, _: str) -> None:
    error = expect_error(
        Neo4jError, lambda: driver.execute_query("RETURN 1", impersonated_user_="somebody")
    )
    assert error.code == "Neo.ClientError.Security.Forbidden", error.code


# --------------------------------------------------------------------------------------------------- types


def round_trip(driver: Driver, value: Any) -> Any:
    """Send a value as a parameter and return it."""
    return driver.execute_query("RETURN $value AS value", value=value).records[0]["value"]


def store_and_read(driver: Driver, value: Any) -> Any:
    name = label()
    driver.execute_query(f"CREATE (:{name} {{v: $value}})", value=value)
    return driver.execute_query(f"MATCH (n:{name}) RETURN n.v AS value").records[0]["value"]


# Use only pytz zones: with zoneinfo, the driver passes an unchecked object to CPython's C code.
ZONED = pytz.timezone("Europe/Stockholm").localize(datetime(2024, 7, 1, 12, 30, 15, 123456))
OFFSET = datetime(1969, 12, 31, 23, 59, 59, 999999, tzinfo=pytz.FixedOffset(-330))
SCALARS: list[Any] = [
    True, False, 0, -1, -16, -17, 127, 128, -128, -129, 2**15, -(2**15) - 1, 2**31, -(2**31) - 1, 2**63 - 1, -(2**63),
    0.0, -0.0, 1.5, -1e300, 5e-324, math.inf, -math.inf, "", "a", "x" * 15, "y" * 16, "z" * 300, "naïve \0 \u2028 𝒳🜚",
    b"", b"\x00\xff", bytes(70_000), date(1, 1, 1), date(9999, 12, 31), Date(1970, 1, 1),
    DateTime(2024, 2, 29, 23, 59, 59, 999_999_999), DateTime(1900, 1, 1, 0, 0, 0, 1),
    Time(23, 59, 59, 999_999_999), Time(12, 0, 0, 1, tzinfo=pytz.FixedOffset(120)), OFFSET, ZONED,
    Duration(months=14, days=-3, seconds=70, nanoseconds=5), Duration(seconds=-1, nanoseconds=-5),
    CartesianPoint((1.0, -2.5)), CartesianPoint((1.0, 2.0, 3.0)), WGS84Point((12.5, 55.7)), WGS84Point((12.5, 55.7,
    9.0)),
]  # fmt: skip


def values_equal(sent: Any, received: Any) -> bool:
    if isinstance(sent, float):
        return (
            isinstance(received, float)
            and math.copysign(1, sent) == math.copysign(1, received)
            and sent == received
        )
    if isinstance(sent, datetime):
        received = received.to_native()
        return bool(sent == received and sent.utcoffset() == received.utcoffset())
    if isinstance(sent, date) and not isinstance(received, date):
        return bool(sent == received.to_native())
    if isinstance(sent, Point):
        return (
            type(sent) is type(received)
            and sent.srid == received.srid
            and tuple(sent) == tuple(received)
        )
    if isinstance(sent, list | tuple):
        return len(sent) == len(received) and all(
            values_equal(a, b) for a, b in zip(sent, received, strict=True)
        )
    return type(sent) is type(received) and bool(sent == received)


@check
def scalars_round_trip(driver: Driver, _: str) -> None:
    for value in SCALARS:
        received = round_trip(driver, value)
        assert values_equal(value, received), f"sent {value!r}, got {received!r}"
        persisted = store_and_read(driver, value)
        assert values_equal(value, persisted), f"stored {value!r}, got {persisted!r}"
    assert math.isnan(round_trip(driver, math.nan))
    assert round_trip(driver, None) is None


@check
def lists_and_maps_round_trip(driver: Driver, _: str) -> None:
    for value in (
        [],
        list(range(300)),
        [1, None, "x", [2.5, [True]]],
        {},
        {"a": {"b": [1, {"c": None}]}},
    ):
        assert round_trip(driver, value) == value
    for values in ([1, 2, 3], ["a", "b"], [1.5, 2.5], [True, False], [SCALARS[30], SCALARS[31]]):
        assert store_and_read(driver, values) == values
    many = {f"key{i}": i for i in range(300)}
    assert round_trip(driver, many) == many


@check
def zones_keep_their_names(driver: Driver, _: str) -> None:
    received = round_trip(driver, ZONED)
    assert str(received.tzinfo) == "Europe/Stockholm"
    record = driver.execute_query(
        "RETURN datetime('2024-07-01T12:00[America/New_York]') AS d"
    ).records[0]
    assert record["d"].iso_format().startswith("2024-07-01T12:00:00")
    assert record["d"].utcoffset() == timedelta(hours=-4)


@check
def nodes_relationships_and_paths(driver: Driver, _: str) -> None:
    name = label()
    record = driver.execute_query(
        f"CREATE p = (a:{name}:Second {{i: 1}})-[r:KNOWS {{since: 2020}}]->(b:{name} {{i: 2}})<-[:LIKES]-(c:{name}) "
        "RETURN a, r, b, p"
    ).records[0]
    a, r, b, p = record["a"], record["r"], record["b"], record["p"]
    assert isinstance(a, Node)
    assert (set(a.labels), dict(a)) == ({name, "Second"}, {"i": 1})
    assert isinstance(r, Relationship)
    assert (r.type, dict(r)) == ("KNOWS", {"since": 2020})
    assert r.start_node is not None
    assert r.end_node is not None
    assert (r.start_node.element_id, r.end_node.element_id) == (a.element_id, b.element_id)
    assert isinstance(p, Path)
    assert [node.element_id for node in p.nodes][:2] == [a.element_id, b.element_id]
    assert [rel.type for rel in p.relationships] == ["KNOWS", "LIKES"]
    end = p.relationships[1].end_node
    assert end is not None
    assert end.element_id == b.element_id, "it was traversed backwards"
    echoed = driver.execute_query(
        "MATCH (n) WHERE elementId(n) = $id RETURN n.i AS i", id=a.element_id
    )
    assert echoed.records[0]["i"] == 1


@check
def a_cyclic_path(driver: Driver, _: str) -> None:
    name = label()
    driver.execute_query(f"CREATE (a:{name} {{i: 0}})-[:R]->(b:{name} {{i: 1}})-[:R]->(a)")
    path = driver.execute_query(f"MATCH p = (a:{name} {{i: 0}})-[:R*2]->(c) RETURN p").records[0][
        "p"
    ]
    assert [node["i"] for node in path.nodes] == [0, 1, 0]


# ---------------------------------------------------------------------------------------------------- main


def main(address: str) -> int:
    with GraphDatabase.driver(f"neo4j://{address}") as driver:
        return run(f"neo4j {neo4j.__version__}", CHECKS, driver, address)


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
