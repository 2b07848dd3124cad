"""The data source in a real Spark against three members. Only ``make long NAME=spark`` runs this file."""

import datetime as dt
import os
import signal
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any

import pytest
from pyspark import TaskContext
from pyspark.sql import SparkSession
from tests.cluster.docs.documents import Page
from tests.cluster.docs.test_documents import PageRunner
from tests.cluster.drivers.installed import jars
from tests.support.paths import ROOT

from samyama import Query, SamyamaError, connect
from samyama.tables import Filter, Server, TableReader
from samyama.tables.spark import register
from samyama.testing import Cluster
from samyama.testing.node import wait_until

pytestmark = [pytest.mark.cluster, pytest.mark.long, pytest.mark.timeout(1800)]

NODES = 200_000
WRITTEN_ROWS = 40_000
GRAPHFRAMES = ("io.graphframes", "graphframes-spark4_2.13", "0.12.3")
#: Conditions in Spark SQL, and their filters.
CONDITIONS = {
    "f > 0": Filter("f", ">", 0.0),
    "NOT (f <= 0)": Filter("f", "<=", 0.0, is_negated=True),
    "f = 0": Filter("f", "=", 0.0),
    "f NOT IN (0, 1.5)": Filter("f", "IN", [0.0, 1.5], is_negated=True),
    "i IS NOT NULL": Filter("i", "IS NULL", is_negated=True),
    "i IN (1, 9007199254740993)": Filter("i", "IN", [1, 9007199254740993]),
    "i <> 1": Filter("i", "=", 1, is_negated=True),
    "i > 9007199254740992": Filter("i", ">", 9007199254740992),
    "s > '\uffff'": Filter("s", ">", "\uffff"),
    "s LIKE 'a%'": Filter("s", "STARTS WITH", "a"),
    "s NOT LIKE '%b'": Filter("s", "ENDS WITH", "b", is_negated=True),
    "b": Filter("b", "=", True),
    "`mixed:long` IS NULL": Filter("mixed:long", "IS NULL"),
    "`mixed:string` <> '1'": Filter("mixed:string", "=", "1", is_negated=True),
    "d < DATE '1600-01-01'": Filter("d", "<", dt.date(1600, 1, 1)),
    "t >= TIMESTAMP '2020-01-01 00:00:00Z'": Filter(
        "t", ">=", dt.datetime(2020, 1, 1, tzinfo=dt.UTC)
    ),
    "t = TIMESTAMP '1500-01-01 00:00:00Z'": Filter(
        "t", "=", dt.datetime(1500, 1, 1, tzinfo=dt.UTC)
    ),
    "local = TIMESTAMP_NTZ '2020-01-01 00:00:00'": Filter("local", "=", dt.datetime(2020, 1, 1)),
}
EDGE_CASES = """
UNWIND range(0, 419) AS n CREATE (:Odd {
    n: n, f: [0.0 / 0, null, -0.0, 0.0, 1.5, -1.0 / 0, 1.0 / 0][n % 7], i: [1, null, 2, 9007199254740993][n % 4],
    s: ['ab', 'a', null, '\U0001f642', ''][n % 5], b: [true, false, null][n % 3], mixed: [1, '1', 'x', 1.0][n % 4],
    d: [date('1500-01-01'), date('2020-01-01'), null][n % 3], list: [[], ['a'], null][n % 3],
    t: [datetime('1500-01-01T00:00Z'), datetime('2020-01-01T00:00Z'), null][n % 3],
    local: [localdatetime('2020-01-01T00:00'), localdatetime('2020-01-01T01:00')][n % 2],
    vector: vector([n], 1, FLOAT32), duration: duration({days: n})})"""


@pytest.fixture(scope="module")
def spark(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Any]:
    directory = tmp_path_factory.mktemp("spark")
    # Two tasks run at a time, and each has four attempts. Paths are relative to the JVM's working directory.
    builder = SparkSession.builder.master("local[2,4]").config(
        map={
            "spark.driver.extraClassPath": jars("graphframes", *GRAPHFRAMES),
            "spark.sql.shuffle.partitions": 2,
            "spark.sql.session.timeZone": "Asia/Kolkata",
            "spark.ui.enabled": False,
            "spark.ui.showConsoleProgress": False,
            "spark.log.level": "OFF",
        }
    )
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(directory)
        with builder.getOrCreate() as session:
            register(session)
            yield session


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    with Cluster(3, settings={"storage": {"entity_id_min": 1 << 50}}) as started:
        yield started


def run(cluster: Cluster, query: str | Query, mode: Any = "WRITE") -> list[list[Any]]:
    with connect(cluster.uri) as remote:
        return remote.session(default_access_mode=mode).run(query).values()


def load(spark: Any, cluster: Cluster, **options: Any) -> Any:
    return spark.read.format("samyama").options(uri=cluster.uri, **options).load()


def save(frame: Any, cluster: Cluster, label: str) -> None:
    statement = f"UNWIND $rows AS row CREATE (n:{label}) SET n = row"
    options = {"uri": cluster.uri, "statement": statement, "batch_rows": 500}
    frame.write.format("samyama").options(**options).mode("append").save()


@contextmanager
def concurrent_writers(cluster: Cluster) -> Iterator[list[int]]:
    """Change, delete and create items until the block ends. The list gets an entry for each commit."""
    stop, commits = threading.Event(), []

    def write() -> None:
        while not stop.wait(0.05):
            i = len(commits) * 7919 % (NODES - 1)
            with suppress(SamyamaError, OSError):
                change = f"MATCH (a:Item {{i: {i}}}), (b:Item {{i: {i + 1}}}) SET a.text = 'new' DELETE b"
                run(cluster, f"{change} CREATE (:Item {{i: -1}})")
                commits.append(i)

    with ThreadPoolExecutor(1) as thread:
        writing = thread.submit(write)
        try:
            yield commits
        finally:
            stop.set()
        writing.result()


def test_16_partitions_equal_one_read_while_others_write_and_the_leader_is_killed(
    spark: Any, cluster: Cluster
) -> None:
    run(cluster, "CREATE INDEX FOR (n:Item) ON n.i")
    run(cluster, f"UNWIND range(0, {NODES - 1}) AS i CREATE (:Item {{i: i, text: 'item ' + i}})")
    reading = "SHOW TRANSACTIONS YIELD metaData WHERE metaData.`samyama.as_of` IS NOT NULL RETURN 1"
    served: set[int] = set()

    def kill_leader_during_read() -> None:
        remotes = {node.id: connect(node.bolt_uri) for node in cluster}

        def is_ready_to_kill() -> bool:
            busy = {id for id, remote in remotes.items() if remote.session().run(reading).values()}
            served.update(busy)
            return len(served) == 3 and leader.id in busy

        wait_until("all members to serve partitions", is_ready_to_kill, 600)
        leader.kill()
        for remote in remotes.values():
            remote.close()

    with concurrent_writers(cluster) as commits, ThreadPoolExecutor(1) as thread:
        wait_until("a concurrent write", lambda: commits, 600)
        [[as_of]] = run(cluster, "CALL samyama.history.range() YIELD latest", "READ")
        frame = load(spark, cluster, label="Item", partitions=16, as_of=as_of)
        leader, before, started = cluster.leader(), len(commits), time.monotonic()
        kill_future = thread.submit(kill_leader_during_read)
        table = frame.selectExpr("`:ID`", "i", "text", "spark_partition_id() AS part").toArrow()
        elapsed_s, concurrent_commits = time.monotonic() - started, len(commits) - before
        assert not leader.alive
        kill_future.result()
    query = Query("MATCH (n:Item) RETURN id(n), n.i, n.text", {"samyama.as_of": as_of})
    actual = [list(row.values()) for row in table.drop_columns("part").to_pylist()]
    assert sorted(actual) == sorted(run(cluster, query, "READ"))
    sizes = table["part"].value_counts().field("counts").to_pylist()
    assert len(sizes) == 16
    assert concurrent_commits > 0
    print(
        f"\n{len(actual):,} rows in 16 partitions of {min(sizes):,} to {max(sizes):,}, in {elapsed_s:.1f} s;"
        f" {concurrent_commits} concurrent commits; node {leader.id} was killed"
    )


def test_a_write_with_killed_tasks_and_a_killed_leader_duplicates_no_row(
    spark: Any, cluster: Cluster, tmp_path: Path
) -> None:
    uri, leader_pid = cluster.uri, cluster.leader().pid

    def written_count(part: int) -> int:
        with connect(uri) as remote, suppress(SamyamaError, OSError):
            query = "MATCH (n:Row {part: $part}) RETURN count(n)"
            return int(remote.session(default_access_mode="READ").run(query, part=part).value()[0])
        return 0

    def die_midway(batches: Iterator[Any]) -> Iterator[Any]:
        """The first attempt of each task loses its process, once some of its rows are in the database."""
        context = TaskContext.get()
        for number, batch in enumerate(batches):
            if number == 8 and context.attemptNumber() == 0:
                count = wait_until("rows", lambda: written_count(context.partitionId()), 300)
                (tmp_path / str(context.partitionId())).write_text(str(count))
                if context.partitionId() == 2:
                    os.kill(leader_pid, signal.SIGKILL)
                os.kill(os.getpid(), signal.SIGKILL)
            yield batch

    columns = ["id", "spark_partition_id() AS part", "repeat('x', 500) AS text"]
    frame = spark.range(WRITTEN_ROWS, numPartitions=4).selectExpr(*columns)
    spark.conf.set("spark.sql.execution.arrow.maxRecordsPerBatch", 1_100)
    started = time.monotonic()
    save(frame.mapInArrow(die_midway, frame.schema), cluster, "Row")
    elapsed_s = time.monotonic() - started
    spark.conf.unset("spark.sql.execution.arrow.maxRecordsPerBatch")
    before = sorted(int(path.read_text()) for path in tmp_path.iterdir())
    assert len(before) == 4
    counts = run(cluster, "MATCH (n:Row) RETURN count(n), count(DISTINCT n.id)")
    assert counts == [[WRITTEN_ROWS, WRITTEN_ROWS]]
    print(f"\n{WRITTEN_ROWS:,} rows in {elapsed_s:.1f} s; 4 tasks were killed after {before} rows")


def test_filters_match_spark(spark: Any, cluster: Cluster) -> None:
    run(cluster, EDGE_CASES)
    frame, table = load(spark, cluster, label="Odd"), TableReader(Server(cluster.uri), label="Odd")
    for condition, filter in CONDITIONS.items():
        reader = table.where(filter)
        found = [n for part in reader.partitions(1) for n in reader.read(part)["n"].to_pylist()]
        expected = [row.n for row in frame.filter(condition).select("n").collect()]
        assert sorted(found) == sorted(expected) != [], condition
    assert frame.filter("i = 1").union(frame).count() == 105 + 420


def test_values_round_trip(spark: Any, cluster: Cluster) -> None:
    timestamp = dt.datetime(2020, 1, 2, 3, 4, 5, 6)
    row = (
        b"\xff",
        timestamp.date(),
        0.5,
        1 << 60,
        ["a"],
        timestamp,
        "ü",
        timestamp.replace(tzinfo=dt.UTC),
    )
    schema = "b binary, d date, f double, i long, l array<string>, n timestamp_ntz, s string, t timestamp"
    frame = spark.createDataFrame([row], schema).coalesce(1)
    save(frame, cluster, "Value")
    reading = spark.read.format("samyama").options(uri=cluster.uri, label="Value")
    assert reading.schema(schema).load().collect() == frame.collect()
    assert load(spark, cluster, label="Value", columns='["s"]').collect() == [("ü",)]


def test_invalid_options_are_rejected(spark: Any, cluster: Cluster) -> None:
    for options, message in [
        ({"labels": "A"}, "unsupported option `labels`"),
        ({"label": "A", "partitions": "many"}, "expected an integer"),
        ({"label": "A", "ca": "ca.pem"}, "neo4j\\+s"),
    ]:
        with pytest.raises(Exception, match=message):
            load(spark, cluster, **options)
    writing = spark.range(1).write.format("samyama").mode("overwrite")
    with pytest.raises(Exception, match="append"):
        writing.options(uri=cluster.uri, statement="UNWIND $rows AS row CREATE ()").save()


@pytest.mark.usefixtures("spark")
def test_page_examples_work(cluster: Cluster) -> None:
    page = Page.read(ROOT / "docs/howto/spark.md")
    with closing(PageRunner(page, Path.cwd(), {"127.0.0.1:7687": cluster.node(1).bolt})) as runner:
        for block in page.blocks:
            runner.run_block(block)
