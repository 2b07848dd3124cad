"""Bulk writes have dedicated paths through the writer and the executor. ``python -m benchmarks.bulk`` measures them."""

from pathlib import Path

import pytest
from benchmarks.bulk import main as bulk
from click.testing import CliRunner

import samyama

CREATE = "UNWIND $rows AS row CREATE (:P {id: row.id})"


def test_the_command_reports_every_measurement() -> None:
    result = CliRunner().invoke(bulk, ["--nodes", "2000"], catch_exceptions=False)
    for name in (
        "memory: a number",
        "200 nodes: creating relationships",
        "from a snapshot",
        "deleting",
    ):
        assert name in result.output


def test_a_large_write_is_atomic_and_preserves_reserved_ids(
    tmp_path: Path,
) -> None:
    rows = [{"id": id} for id in range(5_000)]
    with samyama.open(tmp_path) as database:
        database.execute_query("CREATE CONSTRAINT FOR (p:P) REQUIRE p.id IS UNIQUE")
        with pytest.raises(samyama.SamyamaError, match="already exists"):
            database.execute_query(CREATE, rows=[*rows, rows[0]])
        first, second = database.begin(), database.begin()
        first.run(CREATE, rows=rows).consume()
        second.run("CREATE ()").consume()
        # The draft of the first transaction becomes the head, but it does not know the id that the second has used.
        first.commit()
        database.execute_query(CREATE, rows=[{"id": -id} for id in range(1, 5_001)])
        second.commit()
    with samyama.open(tmp_path) as database:
        (actual,) = database.execute("MATCH (n) RETURN count(n), count(n.id), sum(n.id)")
        assert list(actual) == [10_001, 10_000, -5_000]


def test_a_map_literal_is_stored_identically_with_new_and_existing_keys() -> None:
    with samyama.open() as database:
        rows = database.execute(
            "UNWIND [1, 2, null] AS i CREATE (n {b: i, a: 0}), (m {a: 7, a: i}) RETURN properties(n), m.a"
        )
        assert [list(row) for row in rows] == [
            [{"a": 0, "b": 1}, 1],
            [{"a": 0, "b": 2}, 2],
            [{"a": 0}, None],
        ]
        with pytest.raises(samyama.SamyamaError, match="primitive types"):
            database.execute_query("CREATE ({a: $map})", map={"b": 1})
