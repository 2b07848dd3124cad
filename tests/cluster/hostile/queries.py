"""Queries that would exhaust a node. Each must hit a limit, time out or be cancelled, and the node must survive.

``outcome`` is the expected outcome: ``memory`` (the per-query limit), ``time`` (the transaction timeout), ``either``
of those, ``succeeds`` (it only looks hostile), ``rejected`` (a statement error), ``any`` of these, or
``bad argument`` (an ArgumentError).
"""

from dataclasses import dataclass, field
from typing import Any

__all__ = [
    "GRAPH",
    "HOSTILE",
    "LONG_TIMEOUT_S",
    "QUERY_MEMORY_BYTES",
    "HostileQuery",
    "check_outcome",
]

#: The limits under which they run here.
QUERY_MEMORY_BYTES, SHORT_TIMEOUT_S = 64 * 1024 * 1024, 0.2
#: On a busy machine, any statement can exceed that time. A statement that must not time out uses this one.
LONG_TIMEOUT_S = 60.0
_CODES = {
    "failed call": ("Neo.ClientError.Procedure.ProcedureCallFailed",),
    "memory": ("Neo.ClientError.General.TransactionOutOfMemoryError",),
    "bad argument": ("Neo.ClientError.Statement.ArgumentError",),
    "time": (
        "Neo.ClientError.Transaction.TransactionTimedOut",
        "Neo.ClientError.Transaction.TransactionTimedOutClientConfiguration",
    ),
}
_CODES["either"] = (*_CODES["memory"], *_CODES["time"])

#: A complete graph of 14 nodes (practically endless trails), and 300 nodes for products.
GRAPH = (
    "UNWIND range(1, 14) AS i CREATE (:K {i: i})",
    "MATCH (a:K), (b:K) WHERE a.i < b.i CREATE (a)-[:R {w: a.i}]->(b)",
    "UNWIND range(1, 300) AS i CREATE (:N {i: i})",
    "CREATE FULLTEXT INDEX words IF NOT EXISTS FOR (n:K) ON EACH [n.t]",
)


@dataclass(frozen=True)
class HostileQuery:
    name: str
    text: str
    outcome: str
    parameters: dict[str, Any] = field(default_factory=dict)

    @property
    def timeout_s(self) -> float:
        """The timeout that the client sends with the query."""
        must_finish = self.outcome in ("succeeds", "memory", "bad argument", "failed call")
        return LONG_TIMEOUT_S if must_finish else SHORT_TIMEOUT_S


#: Each puts the value `v` into a new list or map.
_WRAPPERS = {
    "apoc.map.setKey": "apoc.map.setKey({}, 'k', v)",
    "apoc.coll.pairs": "apoc.coll.pairs(v)[-1..]",
    "a COLLECT subquery": "COLLECT { RETURN v }",
    "a pattern comprehension": "[(n)-[:R]->(:K {i: 2}) | v]",
    "a map projection": "n {k: v}",
    "collect()": "COLLECT { UNWIND [1] AS one RETURN collect(v) }[0]",
}


_MANY_VARIABLES = "WITH " + ", ".join(f"1 AS a{number}" for number in range(2_000))

HOSTILE = (
    HostileQuery(
        "many variables, often passed on",
        f"{_MANY_VARIABLES}{' WITH *' * 900} RETURN 1",
        "rejected",
    ),
    HostileQuery(
        "many variables in many scopes",
        f"{_MANY_VARIABLES} RETURN {'any(x IN [1] WHERE ' * 600}true{')' * 600}",
        "rejected",
    ),
    HostileQuery(
        "nested label tests",
        f"MATCH (n:K) RETURN {'CASE WHEN (' * 40}n{'):$($l)&$($l) THEN n END' * 40}",
        "succeeds",
        {"l": "K"},
    ),
    HostileQuery("a type of 3,000 levels", f"RETURN 1 IS :: INTEGER{' LIST' * 3_000}", "rejected"),
    HostileQuery(
        "a type of many alternatives", f"RETURN 1 IS :: {'DATE | ' * 3_000}INTEGER", "rejected"
    ),
    HostileQuery("a list of ten billion", "RETURN size(range(1, 10000000000)) AS s", "memory"),
    HostileQuery(
        "JSON of many small lists",
        "RETURN size(apoc.convert.fromJsonList($s)) AS s",
        "memory",
        {"s": f"[{'[[[[1]]]],' * 200_000}1]"},
    ),
    HostileQuery(
        "a long date pattern",
        "RETURN apoc.date.format(0, 'ms', $s) AS s",
        "bad argument",
        {"s": "d " * 5_000},
    ),
    HostileQuery(
        "a long index name",
        "CREATE INDEX $s FOR (n:N) ON (n.i)",
        "bad argument",
        {"s": "d" * 20_000},
    ),
    HostileQuery("a list without bounds", f"RETURN range({-(2**63)}, {2**63 - 1}) AS l", "memory"),
    HostileQuery(
        "unbounded rows", "UNWIND range(1, 1000000000000) AS x RETURN count(x) AS c", "either"
    ),
    HostileQuery(
        "a product of four lists",
        "UNWIND range(1, 9999) AS a UNWIND range(1, 9999) AS b UNWIND range(1, 9999) AS c "
        "UNWIND range(1, 9999) AS d RETURN count(*) AS c",
        "time",
    ),
    HostileQuery(
        "a product of nodes", "MATCH (a:N), (b:N), (c:N), (d:N) RETURN count(*) AS c", "time"
    ),
    HostileQuery(
        "a sorted product",
        "MATCH (a:N), (b:N), (c:N) RETURN a.i * b.i + c.i AS x ORDER BY x",
        "either",
    ),
    HostileQuery(
        "unbounded distinct values",
        "UNWIND range(1, 100000) AS a UNWIND range(1, 100000) AS b RETURN DISTINCT a * 100000 + b AS x",
        "either",
    ),
    HostileQuery(
        "unbounded groups",
        "UNWIND range(1, 100000) AS a UNWIND range(1, 100000) AS b RETURN a * 100000 + b AS x, count(*) AS c",
        "either",
    ),
    HostileQuery(
        "unbounded collect",
        "UNWIND range(1, 100000) AS a UNWIND range(1, 100000) AS b RETURN size(collect([a, b])) AS s",
        "either",
    ),
    HostileQuery(
        "a list that doubles",
        "RETURN size(reduce(l = [1], i IN range(1, 60) | l + l)) AS s",
        "either",
    ),
    HostileQuery(
        "a string that doubles",
        "RETURN size(reduce(s = 'ab', i IN range(1, 60) | s + s)) AS s",
        "either",
    ),
    HostileQuery(
        "a list of long lists",
        "RETURN size([x IN range(1, 100000) | range(1, 100000)]) AS s",
        "either",
    ),
    HostileQuery(
        "replace with long strings",
        "WITH reduce(s = 'a', i IN range(1, 17) | s + s) AS s RETURN size(replace(s, 'a', s)) AS n",
        "memory",
    ),
    HostileQuery(
        "repeated string splitting",
        "WITH reduce(s = 'a,', i IN range(1, 20) | s + s) AS s "
        "RETURN size([x IN range(1, 1000) | split(s, ',')]) AS n",
        "either",
    ),
    HostileQuery(
        "a deeply nested list",
        "RETURN size(reduce(l = [], i IN range(1, 2000000) | [l])) AS s",
        "rejected",
    ),
    *(
        HostileQuery(
            f"a value that {name} nests deeply",
            f"MATCH (n:K {{i: 1}}) RETURN reduce(v = [1], i IN range(1, 300000) | {wrapped}) IS NULL AS x",
            "bad argument",
        )
        for name, wrapped in _WRAPPERS.items()
    ),
    HostileQuery(
        "a map that contains another one twice, recursively",
        "RETURN reduce(m = {l: range(1, 9999)}, i IN range(1, 100) | {a: m, b: m}) IS NULL AS x",
        "memory",
    ),
    HostileQuery(
        "a search query with very many fields",
        "CALL db.index.fulltext.queryNodes('words', $text) YIELD node RETURN node",
        "failed call",
        {"text": "t:" * 20_000 + "a"},
    ),
    HostileQuery(
        "a search query with deep parentheses",
        "CALL db.index.fulltext.queryNodes('words', $text) YIELD node RETURN node",
        "failed call",
        {"text": "t:(" * 20_000},
    ),
    HostileQuery(
        "a date pattern with a very wide number",
        "RETURN apoc.date.format(0, 'ms', $pattern) AS x",
        "bad argument",
        {"pattern": "d" * 70_000},
    ),
    HostileQuery(
        "deep lists compared",
        "WITH reduce(l = [], i IN range(1, 100000) | [l]) AS a, reduce(l = [], i IN range(1, 100000) | [l]) AS b "
        "RETURN a = b AS e, a < b AS l",
        "rejected",
    ),
    HostileQuery(
        "deep lists as a result",
        "RETURN reduce(l = [], i IN range(1, 100000) | [l]) AS l",
        "rejected",
    ),
    HostileQuery(
        "deep maps as a group",
        "UNWIND [1, 2] AS x WITH reduce(m = {a: 1}, i IN range(1, 100000) | {a: m}) AS m, x "
        "RETURN DISTINCT m, count(*) AS c ORDER BY m",
        "rejected",
    ),
    HostileQuery("unbounded trails", "MATCH p = (:K)-[*]-(:K) RETURN count(p) AS c", "time"),
    HostileQuery("trails in a list", "MATCH p = (:K)-[*]-(:K) RETURN collect(p) AS c", "either"),
    HostileQuery("quantified trails", "MATCH ((a:K)-[r]-(b)){1,} RETURN count(*) AS c", "time"),
    HostileQuery(
        "a shortest path that no path satisfies",
        "MATCH p = shortestPath((a:K {i: 1})-[*]-(b:K {i: 14})) "
        "WHERE reduce(s = 0, r IN relationships(p) | s + r.w) < 0 RETURN p",
        "time",
    ),
    HostileQuery(
        "many shortest paths of all",
        "MATCH p = SHORTEST 1000000 (a:K {i: 1})-[:R]-+(b:K {i: 14}) RETURN count(p) AS c",
        "either",
    ),
    HostileQuery(
        "a subquery for every row of a subquery",
        "MATCH (a:N) RETURN sum(COUNT { MATCH (b:N) "
        "WHERE COUNT { MATCH (c:N), (d:N) WHERE c.i + d.i = b.i } > a.i }) AS s",
        "time",
    ),
    HostileQuery(
        "a predicate that never ends",
        "MATCH (n:N) WHERE EXISTS { UNWIND range(1, 1000000) AS x UNWIND range(1, 1000000) AS y "
        "WITH x WHERE x < 0 RETURN x } RETURN n",
        "time",
    ),
    HostileQuery(
        "a quantifier over a product",
        "WITH range(1, 100000) AS l RETURN all(x IN l WHERE all(y IN l WHERE x + y > 0)) AS a",
        "time",
    ),
    HostileQuery(
        "a fold over a product",
        "WITH range(1, 100000) AS l RETURN reduce(s = 0, x IN l | s + reduce(t = 0, y IN l | t + 1)) AS s",
        "time",
    ),
    HostileQuery(
        "a pattern that backtracks, in other engines",
        "RETURN 'aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa!' =~ '(a+)+' AS m",
        "succeeds",
    ),
    HostileQuery(
        "a pattern with a large automaton",
        "RETURN 'a' =~ '((((a{1,100}){1,100}){1,100}){1,100}){1,100}' AS m",
        "rejected",
    ),
    HostileQuery(
        "consecutive patterns",
        "UNWIND range(1, 10000000) AS x WITH 'a{' + (x % 900) + '}b*c?' AS p WHERE 'x' =~ p RETURN count(*) AS c",
        "either",
    ),
    HostileQuery(
        "unbounded nodes",
        "UNWIND range(1, 100000000) AS x CREATE (:Never {x: x, t: 'some text that is not so short'})",
        "either",
    ),
    HostileQuery(
        "an unbounded property",
        "MATCH (n:N {i: 1}) SET n.never = reduce(s = 'ab', i IN range(1, 40) | s + s)",
        "either",
    ),
    HostileQuery(
        "relationships between all",
        "MATCH (a:N), (b:N), (c:N) CREATE (a)-[:NEVER {x: c.i}]->(b)",
        "either",
    ),
    HostileQuery(
        "writes in nested loops",
        "FOREACH (a IN range(1, 100000) | FOREACH (b IN range(1, 100000) | MERGE (:Never {x: a * b})))",
        "either",
    ),
    HostileQuery(
        "a product that is deleted",
        "MATCH (a:N), (b:N), (c:N) SET a.never = b.i + c.i",
        "either",
    ),
    HostileQuery(
        "a duration overflow", "RETURN duration({years: 9223372036854775807}) AS d", "rejected"
    ),
    HostileQuery(
        "beyond the last day",
        "RETURN date('2020-01-01') + duration({years: 2000000000}) AS d",
        "rejected",
    ),
    HostileQuery(
        "a long list as parameter, times itself",
        "UNWIND $l AS x UNWIND $l AS y UNWIND $l AS z RETURN count(x + y + z) AS c",
        "time",
        {"l": list(range(3_000))},
    ),
    HostileQuery("ten thousand unions", " UNION ALL ".join(["RETURN 1 AS x"] * 10_000), "any"),
    HostileQuery(
        "a one-megabyte query", "RETURN " + " + ".join(["1"] * 250_000) + " AS x", "rejected"
    ),
    HostileQuery(
        "nested CASE expressions",
        "RETURN " + "CASE 1 WHEN " * 40 + "1" + ", 2 THEN 3 END" * 40 + " AS x",
        "any",
    ),
    HostileQuery("deeply nested brackets", "RETURN " + "[" * 100_000, "rejected"),
)


def check_outcome(query: HostileQuery, code: str | None) -> str | None:
    """Describe an unexpected outcome, or return None. ``code`` is the error code, or None on success."""
    if query.outcome == "any":
        return (
            None if code is None or code.startswith("Neo.ClientError.") else f"{query.name}: {code}"
        )
    if query.outcome == "succeeds":
        return None if code is None else f"{query.name}: {code}, expected success"
    if code is None:
        return f"{query.name}: succeeded unexpectedly"
    if query.outcome == "rejected":
        # A slow compilation may be aborted before it finds the error.
        is_expected = code.startswith("Neo.ClientError.Statement.") or code in _CODES["time"]
        return None if is_expected else f"{query.name}: {code} is not a statement error"
    return None if code in _CODES[query.outcome] else f"{query.name}: {code}"
