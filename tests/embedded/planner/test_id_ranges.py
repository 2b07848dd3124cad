"""An id range scan matches a filtered full scan, and reads only its range."""

import itertools
import math
from collections.abc import Iterator
from typing import Any

import pytest

import samyama
from samyama._engine.config.schema import Settings, Storage

FIRST_ID = (1 << 40) - 700
PATTERNS = ["(x)", "(x:A)", "()-[x]->()", "()-[x:R|S]-()", "(:A)<-[x:S]-()"]
BOUNDS = [-5, 0, FIRST_ID + 3, FIRST_ID + 699.5, FIRST_ID + 1400, 2**63 - 1, math.nan, None, "a"]


@pytest.fixture(scope="module")
def db() -> Iterator[samyama.Database]:
    with samyama.open(settings=Settings(storage=Storage(entity_id_min=FIRST_ID))) as db:
        db.execute("UNWIND range(1, 800) AS i CREATE (a:A {i: i})-[:R]->(:B)-[:S]->(a)")
        db.execute("MATCH (a:A) WHERE a.i % 7 = 0 DETACH DELETE a")
        yield db


@pytest.mark.parametrize("runtime", ["slotted", "pipelined", "parallel"])
def test_a_range_scan_matches_a_filter(db: samyama.Database, runtime: str) -> None:
    for pattern, first, end in itertools.product(PATTERNS, BOUNDS, BOUNDS):
        query = f"CYPHER runtime={runtime} MATCH {pattern} WHERE $first < ID AND $end >= ID RETURN count(*), sum(id(x))"
        seek_rows, filtered = (
            db.execute(query.replace("ID", id), first=first, end=end).values()
            for id in ("id(x)", "id(x) + 0")
        )
        assert seek_rows == filtered, (pattern, first, end)


@pytest.mark.parametrize("runtime", ["slotted", "pipelined"])
@pytest.mark.parametrize("pattern", PATTERNS[:3])
def test_only_the_range_is_read(db: samyama.Database, runtime: str, pattern: str) -> None:
    query = f"CYPHER runtime={runtime} PROFILE MATCH {pattern} WHERE $first <= id(x) < $first_after RETURN x"
    scan: Any = (
        db.execute(query, first=FIRST_ID + 500, first_after=FIRST_ID + 520).consume().profile
    )
    while "Scan" not in scan["operatorType"]:
        (scan,) = scan["children"]
    assert 0 < scan["rows"] <= 21
