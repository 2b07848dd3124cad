"""Selectors choose the shortest of the paths that the same pattern has without a selector."""

import os
from collections import Counter, defaultdict
from random import Random
from typing import Any

import pytest

import samyama

#: `SAMYAMA_SELECTOR_SEEDS=1000` runs a longer version.
SEEDS = int(os.environ.get("SAMYAMA_SELECTOR_SEEDS", "6"))
#: A `@` becomes a number, and a `~` a direction. Each segment comes with a value that shows its variables.
SEGMENTS = (
    ("~[r@]~", "id(r@)"),
    ("~[r@:T {w: 1}]~", "id(r@)"),
    ("~[r@]~%", "[r IN r@ | id(r)]"),
    ("~[r@ WHERE r@.w <> a.i]~%", "size(r@)"),
    (" ((x@)~[:T]~(y@) WHERE x@.i <= y@.i + 1)% ", "[n IN x@ + y@ | n.i]"),
    (" ((x@)~[r@]~()~[s@]~(y@ WHERE y@.i <> 2))% ", "[n IN r@ + s@ + y@ | id(n)]"),
    (" ((x@)~[r@]~()~[s@]~() WHERE r@.w <= s@.w)% ", "[n IN x@ | n.i]"),
    (" ((x@)~[]~()~[]~(x@))% ", "size(x@)"),
)
QUANTIFIERS = ("+", "*", "{2,}", "{1,2}", "{0,3}", "{2}")
CONDITIONS = (
    *["true"] * 4,
    "length(p) % 2 = 1",
    "length(p) < 4",
    "a.i < b.i",
    "none(n IN nodes(p) WHERE n.i = 3)",
)


def _pattern(rng: Random) -> tuple[str, str]:
    text, columns = "", []
    for number in range(rng.choice((1, 1, 2, 3))):
        segment, value = (part.replace("@", str(number)) for part in rng.choice(SEGMENTS))
        while "~" in segment:
            before, after = rng.choice((("-", "->"), ("<-", "-"), ("-", "-")))
            segment = segment.replace("~", before, 1).replace("~", after, 1)
        text += (
            rng.choice(("()", "()", "(m)", "(m WHERE m.i > 1)", "(a)", "(b)")) if number else "(a)"
        )
        text += segment.replace("%", rng.choice(QUANTIFIERS))
        columns.append(value)
    return f"(p = {text}(b) WHERE {rng.choice(CONDITIONS)})", ", ".join(columns)


def _paths_by_endpoints(database: samyama.Database, text: str) -> dict[Any, list[tuple[int, str]]]:
    paths = defaultdict(list)
    for a, b, length, *rest in database.execute(text):
        paths[a, b].append((length, repr(rest)))
    return {ends: sorted(result) for ends, result in paths.items()}


@pytest.mark.parametrize("seed", range(SEEDS))
def test_a_selector_takes_the_shortest_of_all_paths(seed: int) -> None:
    rng = Random(seed)
    with samyama.open() as database:
        # With many nodes, an end that is not bound is left to the search.
        database.execute(
            "UNWIND range(1, $count) AS i CREATE (:N {i: i})", count=rng.choice((5, 24, 24))
        ).consume()
        pairs = [[rng.randint(1, 5), rng.randint(1, 5), rng.randint(1, 2)] for _ in range(6)]
        database.execute(
            "UNWIND $pairs AS p MATCH (a {i: p[0]}), (b {i: p[1]}) CREATE (a)-[:T {w: p[2]}]->(b)",
            pairs=pairs,
        ).consume()
        for _ in range(25):
            (pattern, columns), count, groups = (
                _pattern(rng),
                rng.randint(1, 4),
                rng.choice(("", "GROUPS")),
            )
            bound = rng.choice(
                ("", "MATCH (a)", "MATCH (b)", "MATCH (a WHERE a.i < 6), (b WHERE b.i < 6)")
            )
            tail = (
                f"{pattern} RETURN a.i, b.i, length(p), [r IN relationships(p) | id(r)], {columns}"
            )
            runtime = rng.choice(("slotted", "pipelined"))
            text = f"CYPHER runtime={runtime} {bound} MATCH SHORTEST {count} {groups} {tail}"
            all_paths, selected = (
                _paths_by_endpoints(database, f"{bound} MATCH {tail}"),
                _paths_by_endpoints(database, text),
            )
            assert selected.keys() == all_paths.keys(), text
            for ends, paths in all_paths.items():
                lengths = [length for length, _ in paths]
                expected = (
                    [hops for hops in lengths if hops <= sorted({*lengths})[:count][-1]]
                    if groups
                    else lengths[:count]
                )
                assert [length for length, _ in selected[ends]] == expected, text
                assert Counter(selected[ends]) <= Counter(paths), text
