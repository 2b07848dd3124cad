"""Compares rows, counters and final state of random queries on random graphs."""

import dataclasses
from collections import Counter

from tests.embedded.against_neo4j.dialect import rewrite_query
from tests.embedded.against_neo4j.harness import ComparedServer
from tests.embedded.against_neo4j.known import Difference, KnownDifferences
from tests.embedded.differential.compare import compare
from tests.embedded.differential.render import table
from tests.embedded.differential.results import QueryResult, StepLimitExceeded
from tests.support.generators.choices import Choices, Seeded
from tests.support.generators.cypher25 import generate_cypher25
from tests.support.generators.graphs import generate_graph
from tests.support.generators.queries import Query, generate_query
from tests.support.generators.writes import generate_write

__all__ = ["QUERIES_PER_GRAPH", "compare_on_graph"]

QUERIES_PER_GRAPH = 50
#: Larger graphs take Neo4j seconds per query, and reveal no further differences.
NODES_MAX = 6
#: Expressions on which Neo4j is wrong, and their safe replacements. The allow-list has a minimal case of each;
#: accepting every query that contains one would hide other differences.
_BUG_TRIGGERS = {
    "(0.0 / 0.0)": "0.25",
    "rtrim(": "rtrim('x' + ",
    **{f"range({start}, {start - 1}, 2)": f"range({start}, {start - 2}, 2)" for start in range(4)},
    "round(1e300)": "round(1e10)",
}


def compare_on_graph(
    seed: int,
    graph: int,
    samyama: ComparedServer,
    neo4j: ComparedServer,
    known: KnownDifferences,
    cypher: int,
) -> tuple[int, list[Difference]]:
    """Run queries on one graph. Return the number of conclusive ones, and the differences."""
    first = seed * 1_000_003 + graph * (QUERIES_PER_GRAPH + 1)
    spec = generate_graph(Choices(Seeded(first)), NODES_MAX)
    samyama.create = neo4j.create = _avoid_neo4j_bugs(spec.create(ids=True))
    compared, differences = 0, []
    for number in range(1, QUERIES_PER_GRAPH + 1):
        query = _query(Choices(Seeded(first + number)), cypher)
        try:
            result = _difference(query, samyama, neo4j)
        except StepLimitExceeded:
            continue
        compared += 1
        if result is not None:
            kind, ours, theirs = result
            exemption = known.exemption((" ".join(query.text.split()),), ours, theirs)
            statement = f"{spec.create()}\n{query.text}"
            # Row mismatches are reported individually; errors are grouped by message.
            kind = theirs[:60] if kind == "error" else f"{kind} of query {first + number}"
            differences.append(Difference(statement, kind, ours, theirs, exemption))
    return compared, differences


def _query(choices: Choices, cypher: int) -> Query:
    if cypher == 25:
        query = generate_cypher25(choices)
        query.clauses.insert(0, "CYPHER 25")
    elif choices.chance(35):
        query = generate_write(choices)
    else:
        query = generate_query(choices, risky=choices.chance(10))
    return dataclasses.replace(query, clauses=[_avoid_neo4j_bugs(query.text)])


def _avoid_neo4j_bugs(text: str) -> str:
    for trigger, replacement in _BUG_TRIGGERS.items():
        text = text.replace(trigger, replacement)
    return text


def _difference(
    query: Query, samyama: ComparedServer, neo4j: ComparedServer
) -> tuple[str, str, str] | None:
    """Return the kind of difference and both results.

    Raises: StepLimitExceeded: a limit was reached, so the check is inconclusive.
    """
    theirs = neo4j.run_query(query.text, writes=query.writes)
    while (text := rewrite_query(query.text, theirs.message)) is not None:
        query = dataclasses.replace(query, clauses=[text])
        theirs = neo4j.run_query(text, writes=query.writes)
    ours = samyama.run_query(query.text, writes=query.writes)
    if ours.error is not None or theirs.error is not None:
        # Which error occurs may depend on the unspecified row order.
        kind = None if query.risky or ours.error == theirs.error else "error"
    else:
        result = compare(query, ours, theirs)
        kind = None if result is None else result.kind
    return (
        None if kind is None else (kind, _format_result(ours, theirs), _format_result(theirs, ours))
    )


def _format_result(result: QueryResult, other: QueryResult) -> str:
    """The error, or the counters and the rows that differ from the other result."""
    if result.error is not None:
        return f"{result.error[0]}: {result.message}"
    extra = list((Counter(result.rows) - Counter(other.rows)).elements())
    # If the rows differ only in their order, all of them are shown.
    if extra or result.counters != other.counters:
        result = dataclasses.replace(result, rows=extra)
    counters = (f"{name}: {count}" for name, count in sorted(result.counters.items()))
    return table(result) + " ".join(counters)
