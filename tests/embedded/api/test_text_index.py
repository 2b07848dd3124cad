"""Substring search with a text index, checked against Python's string operations."""

import random
from pathlib import Path

import pytest

import samyama


def random_string(rng: random.Random, *lengths: int) -> str:
    return "".join(rng.choices("abcé😀", weights=(9, 5, 2, 1, 1), k=rng.choice(lengths)))


@pytest.mark.parametrize("pattern", ["(e:T)", "()-[e:T]->()"])
def test_substrings_are_found_after_changes_and_a_restart(pattern: str, tmp_path: Path) -> None:
    rng = random.Random(1)
    values: dict[int, object] = {}

    def change(db: samyama.Database, count: int) -> None:
        new = {i: random_string(rng, *range(30), 1_100) for i in rng.sample(range(1_500), count)}
        values.update(new | {0: 7, 1: ["aaa"], 2: None})
        db.execute(f"MATCH {pattern} SET e.s = $all[e.i]", all=[values[i] for i in range(1_500)])

    def check(db: samyama.Database) -> None:
        for operator, matches in (("CONTAINS", str.__contains__), ("ENDS WITH", str.endswith)):
            query = f"MATCH {pattern} WHERE e.s {operator} $part RETURN e.i"
            assert "may contain" in str(db.execute(f"EXPLAIN {query}", part="").consume().plan)
            for part in [random_string(rng, length) for length in [*range(14)] * 3]:
                expected = [i for i, s in values.items() if isinstance(s, str) and matches(s, part)]
                assert sorted(db.execute(query, part=part).value()) == sorted(expected), part
            assert db.execute(query, part=None).value() == []

    with samyama.open(tmp_path / "data") as db:
        db.execute(f"UNWIND range(0, 1499) AS i CREATE {pattern} SET e.i = i")
        change(db, 1_500)
        db.execute(f"CREATE TEXT INDEX FOR {pattern} ON (e.s)")
        check(db)
        change(db, 500)
        db.execute(f"MATCH {pattern} WHERE e.i % 7 = 0 DELETE e")
        values.update(dict.fromkeys(range(0, 1_500, 7)))
        check(db)
    with samyama.open(tmp_path / "data") as db:
        check(db)


def test_a_search_reads_few_entities_even_beside_a_range_index() -> None:
    with samyama.open() as db:
        db.execute("CREATE INDEX FOR (e:T) ON (e.s)")
        db.execute("CREATE TEXT INDEX FOR (e:T) ON (e.s)")
        db.execute("UNWIND range(1000, 5000) AS i CREATE (:T {s: 'number ' + i})")
        step = (
            db.execute("PROFILE MATCH (e:T) WHERE e.s CONTAINS '4711' RETURN e").consume().profile
        )
        while step and "IndexSeek" not in step["operatorType"]:
            step = step["children"][0]
        assert step
        assert step["rows"] == 1
