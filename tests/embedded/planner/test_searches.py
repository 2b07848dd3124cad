"""Compares path searches with brute force, on random graphs with self-loops and parallel edges."""

import random
from collections.abc import Callable, Iterator

import pytest

import samyama

NODES, RELATIONSHIPS, LENGTH = 6, 9, 4
ARROWS = {"->": ("-", "->"), "<-": ("<-", "-"), "--": ("-", "-")}


@pytest.fixture(scope="module", params=range(12))
def graph(request: pytest.FixtureRequest) -> Iterator[samyama.Database]:
    rng = random.Random(request.param)
    with samyama.open() as db:
        db.execute("UNWIND range(1, $n) AS i CREATE (:N {i: i})", n=NODES).consume()
        # Few nodes get most of the relationships, so that loops, parallels and cycles abound.
        pairs = [
            [rng.randint(1, NODES), rng.randint(1, rng.randint(1, NODES)), rng.choice((1, 2))]
            for _ in range(RELATIONSHIPS)
        ]
        db.execute(
            "UNWIND $pairs AS p MATCH (a:N {i: p[0]}), (b:N {i: p[1]}) CREATE (a)-[:T {w: p[2]}]->(b)",
            pairs=pairs,
        ).consume()
        yield db


def rows(db: samyama.Database, query: str) -> list[tuple[object, ...]]:
    return [tuple(record) for record in db.execute(query)]


@pytest.mark.parametrize("arrow", ARROWS)
@pytest.mark.parametrize("hop", ["", " {w: 1}"])
@pytest.mark.parametrize("low", [0, 1])
@pytest.mark.parametrize("high", [1, 2, 3, LENGTH])
def test_reachability_matches_trail_enumeration(
    graph: samyama.Database, arrow: str, hop: str, low: int, high: int
) -> None:
    before, after = ARROWS[arrow]
    pattern = f"(a:N){before}[r:T*{low}..{high}{hop}]{after}(b)"
    trails = rows(graph, f"MATCH {pattern} RETURN a.i, b.i, size(r)")
    reached = rows(graph, f"MATCH {pattern} RETURN DISTINCT a.i, b.i")
    assert sorted(reached) == sorted({(a, b) for a, b, _ in trails})
    into = rows(
        graph,
        f"MATCH (a:N), (b:N) WHERE EXISTS {{ MATCH {pattern.replace(':N', '')} }} RETURN a.i, b.i",
    )
    assert sorted(into) == sorted(reached)


@pytest.mark.parametrize("arrow", ARROWS)
@pytest.mark.parametrize("hop", ["", " {w: 1}"])
def test_shortest_paths_are_the_shortest_of_all_trails(
    graph: samyama.Database, arrow: str, hop: str
) -> None:
    before, after = ARROWS[arrow]
    pattern = f"(a){before}[r:T*..{LENGTH}{hop}]{after}(b)"
    ends = "MATCH (a:N), (b:N) WHERE a.i <> b.i"
    trails = rows(graph, f"{ends} MATCH {pattern} RETURN a.i, b.i, [x IN r | id(x)]")
    best: dict[tuple[object, object], int] = {}
    for a, b, trail in trails:
        assert isinstance(trail, list)
        best[a, b] = min(best.get((a, b), LENGTH), len(trail))
    shortest = sorted(row for row in trails if len(row[2]) == best[row[0], row[1]])  # type: ignore[arg-type]
    result = "RETURN a.i, b.i, [x IN relationships(p) | id(x)]"
    all_paths = rows(graph, f"{ends} MATCH p = allShortestPaths({pattern}) {result}")
    assert sorted(all_paths) == shortest
    single = rows(graph, f"{ends} MATCH p = shortestPath({pattern}) {result}")
    assert sorted(row[:2] for row in single) == sorted(best)
    assert all(row in shortest for row in single)


#: Path predicates, with Python equivalents over relationship weights and node numbers.
PREDICATES: dict[str, Callable[[list[int], list[int]], bool]] = {
    "all(x IN relationships(p) WHERE x.w = 1)": lambda w, _: all(x == 1 for x in w),
    "none(x IN relationships(p) WHERE x.w = 1)": lambda w, _: 1 not in w,
    "any(x IN relationships(p) WHERE x.w = 2)": lambda w, _: 2 in w,
    "single(x IN relationships(p) WHERE x.w = 2)": lambda w, _: w.count(2) == 1,
    "all(n IN nodes(p) WHERE n.i <> 3)": lambda _, n: 3 not in n,
    "none(n IN nodes(p) WHERE n.i = 3) AND any(x IN r WHERE x.w = 2)": lambda w, n: (
        3 not in n and 2 in w
    ),
    "any(n IN nodes(p) WHERE n.i = 3)": lambda _, n: 3 in n,
    "length(p) > 2": lambda w, _: len(w) > 2,
    "2 <= length(p) < 4 AND any(x IN r WHERE x.w = 1)": lambda w, _: 2 <= len(w) < 4 and 1 in w,
    "size(r) = 3": lambda w, _: len(w) == 3,
    "reduce(s = 0, x IN r | s + x.w) > 4": lambda w, _: sum(w) > 4,
}


@pytest.mark.parametrize("arrow", ARROWS)
@pytest.mark.parametrize("predicate", PREDICATES)
def test_shortest_path_with_a_predicate(
    graph: samyama.Database, arrow: str, predicate: str
) -> None:
    before, after = ARROWS[arrow]
    pattern = f"(a){before}[r:T*..{LENGTH}]{after}(b)"
    ends = "MATCH (a:N), (b:N) WHERE a.i <> b.i"
    result = "RETURN a.i, b.i, [x IN r | id(x)], [x IN r | x.w], [n IN nodes(p) | n.i]"
    holds = PREDICATES[predicate]
    trails = [row for row in rows(graph, f"{ends} MATCH p = {pattern} {result}") if holds(*row[3:])]  # type: ignore[arg-type]
    best: dict[tuple[object, object], int] = {}
    for row in trails:
        best[row[:2]] = min(best.get(row[:2], LENGTH), len(row[2]))  # type: ignore[arg-type, index]
    shortest = sorted(row for row in trails if len(row[2]) == best[row[:2]])  # type: ignore[arg-type, index]
    all_paths = rows(
        graph, f"{ends} MATCH p = allShortestPaths({pattern}) WHERE {predicate} {result}"
    )
    assert sorted(all_paths) == shortest
    single = rows(graph, f"{ends} MATCH p = shortestPath({pattern}) WHERE {predicate} {result}")
    assert sorted(row[:2] for row in single) == sorted(best)
    assert all(row in shortest for row in single)


@pytest.mark.parametrize("arrow", ARROWS)
def test_shortest_cycle(graph: samyama.Database, arrow: str) -> None:
    before, after = ARROWS[arrow]
    trails = rows(graph, f"MATCH (a:N){before}[r:T*1..{LENGTH}]{after}(a) RETURN a.i, size(r)")
    best: dict[object, object] = {}
    for a, size in sorted(trails, key=lambda row: row[1], reverse=True):  # type: ignore[arg-type, return-value]
        best[a] = size
    actual = rows(
        graph,
        f"MATCH p = ANY SHORTEST (a:N){before}[:T*1..{LENGTH}]{after}(a) RETURN a.i, length(p)",
    )
    assert sorted(actual) == sorted(best.items())  # type: ignore[type-var]
