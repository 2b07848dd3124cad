"""Vector indexes that are large enough for the approximate search, and the options of searches."""

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest
from benchmarks.vectors import main as benchmark
from click.testing import CliRunner

import samyama
from samyama._ops.inspect import verify
from samyama.errors import ClientError, TransientError

LINE = "UNWIND range(0, 5999) AS i CREATE (:P {i: i, kind: i % 3, v: [i, 0]})"
INDEX = "CREATE VECTOR INDEX near FOR (p:P) ON p.v OPTIONS {indexConfig: {`vector.similarity_function`: 'euclidean'}}"
SEARCH = "CALL db.index.vector.queryNodes('near', 3, [100.1, 0], $options) YIELD node RETURN node.i"


@pytest.fixture
def line() -> Iterator[samyama.Database]:
    with samyama.open() as db:
        for statement in (LINE, INDEX, "CALL db.awaitIndex('near')"):
            db.execute(statement).consume()
        assert db.execute("SHOW VECTOR INDEXES YIELD populationPercent").value() == [100]
        yield db


def test_a_filter_matches_where(line: samyama.Database) -> None:
    filters: dict[str, dict[str, Any]] = {
        "true": {},
        "p.kind = 0": {"kind": 0.0},
        "p.kind = 2": {"kind": {"eq": 2}},
        "p.kind <> 1 AND p.i < 99": {"kind": {"ne": 1}, "i": {"lt": 99}},
        "5000 < p.i <= 5002": {"i": {"gt": 5000, "lte": 5002}},
        "p.i >= 200": {"i": {"gte": 200}},
        "p.i IN [7, null, 4000]": {"i": {"in": [7, None, 4000]}},
        "p.i > 'a'": {"i": {"gt": "a"}},
        "p.unknown <> 1": {"unknown": {"ne": 1}},
    }
    among = SEARCH.replace("$options", "{among: reverse(some) + some}")
    for where, search_filter in filters.items():
        match = f"MATCH (p:P) WHERE {where}"
        expected = line.execute(f"{match} RETURN p.i ORDER BY abs(p.i - 100.1) LIMIT 3").value()
        for extra in ({}, {"exact": True}, {"candidates": 1}, {"candidates": 2**63 - 1}):
            assert (
                line.execute(SEARCH, options={"filter": search_filter, **extra}).value() == expected
            ), where
        assert line.execute(f"{match} WITH collect(p) AS some {among}").value() == expected, where


def test_invalid_options_are_rejected(line: samyama.Database) -> None:
    for options, message in [
        ({"filters": {}}, "`filters` is unknown"),
        ({"filter": None}, "`filter` is unknown or has an invalid value"),
        ({"candidates": 0}, "a positive Integer"),
        ({"among": [1]}, "a list of nodes, but contains Integer"),
        ({"filter": {"i": {"in": 1}}}, "operator or operand for `in`"),
    ]:
        with pytest.raises(ClientError, match=message):
            line.execute(SEARCH, options=options).consume()


def test_each_transaction_searches_its_own_graph(line: samyama.Database) -> None:
    reader, writer = line.begin(read_only=True), line.begin()
    writer.run("MATCH (p:P {i: 100}) DELETE p CREATE (:P {i: -1, v: [100.2, 0]})").consume()
    assert writer.run(SEARCH, options={}).value() == [-1, 101, 99]
    assert reader.run(SEARCH, options={}).value() == [100, 101, 99]
    writer.rollback()
    line.execute("MATCH (p:P {i: 101}) SET p.v = [0, 9]").consume()
    line.execute("CALL db.awaitIndexes()").consume()
    assert line.execute(SEARCH, options={}).value() == [100, 99, 102]
    assert reader.run(SEARCH, options={}).value() == [100, 101, 99]
    reader.close()


def test_a_change_of_a_filtered_property_is_a_conflict(line: samyama.Database) -> None:
    transaction = line.begin()
    assert transaction.run(SEARCH, options={"filter": {"new": True}}).value() == []
    transaction.run("CREATE (:NothingNew)").consume()
    line.execute("MATCH (p:P {i: 7}) SET p.new = true").consume()
    with pytest.raises(TransientError):
        transaction.commit()


def test_only_the_procedure_rounds_a_vector_to_32_bits() -> None:
    with samyama.open() as db:
        statement = "CREATE (p {a: $v}) WITH p CALL db.create.setNodeVectorProperty(p, 'b', $v) RETURN p.a, p.b"
        assert db.execute(statement, v=[0.1] * 64).values() == [
            [[0.1] * 64, [0.10000000149011612] * 64]
        ]
        with pytest.raises(ClientError, match="finite numbers"):
            db.execute(statement, v=[1e39]).consume()


def test_fulltext_search_skips_frequent_terms_without_losing_hits() -> None:
    with samyama.open() as db:
        db.execute(
            "UNWIND range(1, 100) AS i CREATE (:T {t: 'ab'}), (:T {t: 'abc'}), (:T {t: 'b'})"
        )
        db.execute("CREATE FULLTEXT INDEX words FOR (t:T) ON EACH [t.t]")
        search = "CALL db.index.fulltext.queryNodes('words', $q) YIELD node RETURN node.t"
        for query in ("*C", "abcd~1", "{ab TO b}", '["ABC" TO abc]'):
            assert db.execute(search, q=query).value() == ["abc"] * 100, query


def test_the_benchmark_reports_the_recall() -> None:
    result = CliRunner().invoke(benchmark, "--count 5000 --dimensions 48 --queries 20")
    assert result.exit_code == 0, result.output
    (default,) = (row for row in result.output.splitlines() if row.startswith("default"))
    assert float(default.split()[1]) >= 0.95


def test_vector_index_settings_are_stored_or_rejected(tmp_path: Path) -> None:
    create = "CREATE VECTOR INDEX near FOR (n:N) ON n.v OPTIONS {indexConfig: $config}"
    config = {
        "vector.hnsw.m": 48,
        "vector.hnsw.ef_construction": 300,
        "vector.default_search_expansion_factor": 1.5,
        "vector.quantization.enabled": False,
        "vector.similarity_function": "EUCLIDEAN",
    }
    with samyama.open(tmp_path) as db:
        for name, value in [
            ("hnsw.m", 0),
            ("hnsw.m", 1.5),
            ("hnsw.ef", 1),
            ("quantization.type", "binary"),
            ("quantization.type", "scalar"),
        ]:
            with pytest.raises(samyama.SamyamaError, match=name.partition(".")[0]):
                db.execute(create, config=config | {f"vector.{name}": value})
        db.execute(create, config=config)
    assert not verify(tmp_path).corruptions
    with samyama.open(tmp_path) as db:
        assert db.execute(
            "SHOW VECTOR INDEXES YIELD options RETURN options.indexConfig"
        ).value() == [config]


@pytest.mark.parametrize(
    "statement", ["CREATE (:Text {text: $text})", "MATCH (n:Draft) SET n:Text"]
)
def test_indexing_a_long_string_does_not_block_other_writes(statement: str) -> None:
    """The longest write is compared with the indexing time, so machine speed does not matter."""
    text = " ".join(f"w{number:x}" for number in range(700_000))
    with samyama.open() as db, ThreadPoolExecutor(1) as pool:
        db.execute_query("CREATE FULLTEXT INDEX FOR (n:Text) ON EACH [n.text]")
        db.execute_query("CREATE (:Small), (:Draft {text: $text})", text=text)
        times = [time.monotonic()]
        indexing = pool.submit(db.execute_query, statement, text=text)
        while not wait([indexing], 0.02).done:
            db.execute_query("CREATE (:Small)")
            times.append(time.monotonic())
        indexing.result()
    longest_s = max(later - earlier for earlier, later in pairwise(times))
    assert longest_s < (times[-1] - times[0]) / 4
