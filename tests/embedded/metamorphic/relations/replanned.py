"""Disabling rules or distorting statistics never changes a result."""

import re

from tests.embedded.differential.compare import compare
from tests.embedded.metamorphic.check import Inconclusive, Violation
from tests.embedded.metamorphic.harness import Harness
from tests.embedded.metamorphic.other_plans import other_plans
from tests.embedded.metamorphic.relations.indexed import Indexed
from tests.support.generators.choices import Choices
from tests.support.generators.queries import Query, generate_query
from tests.support.generators.schema import KEY_KINDS, KEYS, LABELS, TYPES, VALUES
from tests.support.generators.writes import generate_write

from samyama._cypher.planner.rules import RULES

__all__ = ["Replanned", "shaped_query"]


#: Shapes that trigger rules but are rarely generated. Sort keys have one type, so that ties are identical.
SHAPES = (
    ("MATCH (a:$L)$B[:$T*$N..3]$E(b)", "DISTINCT a.$K AS x, b.$P AS y"),
    ("MATCH p = (a:$L)$B[:$T*1..3]$E(b)$B[:$U]$E(c)", "DISTINCT b.$K AS x, c.$P AS y"),
    ("MATCH (a:$L), (b:$M) WHERE EXISTS { (a)$B[:$T*$N..3]$E(b) }", "a.$K AS x, b.$P AS y"),
    ("MATCH (a:$L), (b:$M) WHERE a.$K = b.$K", "a.$P AS x, b.$P AS y"),
    ("MATCH (a:$L)$B[:$T]$E(c), (b:$M)$E2[:$U]$B2(d) WHERE c.$K = b.$K", "a.$P AS x, d.$P AS y"),
    ("MATCH (a:$L)$B[:$T]$E(c)$B[:$U]-(d)$E2[:$T]$B2(b:$M)", "a.$P AS x, b.$K AS y"),
    ("MATCH (a:$L)$B[:$T]$E(b)", "a.$O AS x, count(b) AS y"),
    ("MATCH (a:$L)$B[r:$T]$E(b)$B[:$U]$E(c)", "b.$K AS x, count(*) AS y, max(a.$O) AS z"),
    ("MATCH (a:$L)$B[r:$T]$E()", "count(r) AS x, count(*) AS y"),
    ("MATCH (a:$L) OPTIONAL MATCH (a)$B[:$T]$E(b:$M)", "a.$O AS x ORDER BY x LIMIT 3"),
    ("MATCH (a) WITH a ORDER BY a.$O SKIP 1", "a.$O AS x LIMIT 2"),
    ("MATCH (a:$L)$B[:$T]$E(b)$B[:$U]$E(a)", "a.$K AS x, b.$K AS y"),
    ("MATCH (a:$L), (b:$M {i: 1}) WHERE a.$K = $V OR a.$P = $W", "a.$K AS x, b.$P AS y"),
    ("UNWIND [1, 2, null, 1] AS i MATCH (a:$L {i: i}), (b:$M {i: i + 1})", "a.$P AS x, b.$P AS y"),
    ("UNWIND [0, 1, 2] AS i MATCH (a:$L) WHERE a.s = toString(i) OR a.i = i", "i AS x, a.$P AS y"),
    ("MATCH (a:$L) WHERE a.$K IN range(-1, 20) + [null, 1.5, $V]", "a.$K AS x, a.$P AS y"),
    (
        "MATCH (b:$M) WITH collect(b.$K) + range(0, 20) AS l MATCH (a:$L) WHERE NOT a.$K IN l",
        "a.$P AS x, size(l) AS y",
    ),
    (
        "MATCH p = (a:$L)((c)$B[r:$T]$E(d) WHERE c.i IS NULL OR d.i <> 2){0,3}(b:$M {$K: $V})",
        "length(p) AS x, [n IN c | n.i] AS y, [o IN r | o.i] AS z, [n IN nodes(p) | n.s] AS w",
    ),
    ("MATCH (a:$L)$B[:$T*$N..4]$E(b:$M) WHERE b.$K = $V", "a.$P AS x, b.$P AS y"),
    # Nodes have the same order by id in all engines.
    ("MATCH (a:$L) WHERE a.$K <= $V", "a.$K AS x, a.$P AS y ORDER BY x DESC, id(a) LIMIT 2"),
    ("MATCH (a:$L)$B[]$E() WHERE a.$K > $V", "a.$P AS y ORDER BY a.$K, id(a) SKIP 1 LIMIT 2"),
    ("MATCH (a:$L)", "a.$K AS x, a.$P AS y, COUNT { (a)--() } AS z ORDER BY id(a) SKIP 1 LIMIT 3"),
    ("MATCH (a:$L) WITH a, a.$K AS k ORDER BY id(a) DESC LIMIT 3", "k AS x, a.$P AS y"),
    ("MATCH (a:$L|$M) WHERE a:$M OR a.i = 1", "a.$K AS x"),
    (
        "MATCH p = (a:$L)$B[*$N..3]$E(b) WHERE all(r IN relationships(p) WHERE r.i <> 1)",
        "[b.i, b.s, b.b] AS x, length(p) AS y",
    ),
    (
        "MATCH p = (a)$B[*$N..3]$E(b:$M) WHERE NOT any(n IN nodes(p) WHERE n.$K = $V)",
        "[a.i, a.s, a.b] AS x, length(p) AS y",
    ),
    (
        "MATCH p = (a)-[:$T]-()$B[*$N..3]$E(b) WHERE none(n IN nodes(p) WHERE n:$L) AND length(p) < 3",
        "[b.i, b.s, b.b] AS x",
    ),
    (
        "MATCH (c:$L) MATCH p = (a)$B[:$T*$N..3]$E(b) WHERE NOT c IN nodes(p)",
        "[c.i, c.s, c.b] AS x, count(*) AS y",
    ),
    (
        "MATCH (a) ((c)$B[r]$E(d)){$N,3} (b:$M) WHERE all(n IN d WHERE n.$K <> $V)",
        "[a.i, a.s, a.b] AS x, size(r) AS y",
    ),
    (
        "MATCH (a:$L) OPTIONAL MATCH p = (a)$B[:$T*$N..4]$E(b)",
        "[b.i, b.s, b.b] AS x, min(length(p)) AS y",
    ),
    (
        "MATCH (a:$L) OPTIONAL MATCH (a)$B[:$T|$U*2..4]$E(b)",
        "DISTINCT [a.i, a.s, a.b] AS x, [b.i, b.s, b.b] AS y",
    ),
    (
        "MATCH (a) ((c)$B[:$T]$E(d) WHERE c.$K <= d.$K){$N,4} (b:$M)",
        "DISTINCT [a.i, a.s, a.b] AS x, [b.i, b.s, b.b] AS y",
    ),
    (
        "MATCH p = SHORTEST 2 (a:$L)$B[:$T]$E{$N,4}(b) WHERE b.$K = $V",
        "[a.i, a.s, a.b] AS x, [b.i, b.s, b.b] AS y, length(p) AS z",
    ),
    ("MATCH (a:$L)$B[:$T]$E()$B[]$E()-[:$U]-()", "[a.i, a.s, a.b] AS x, count(*) AS y"),
    ("MATCH (a)-[]-()$B[:$T]$E(c) MATCH (c)$B[:$U]$E()", "count(*) AS x"),
    ("MATCH (a:$L)$B[]$E(b) WITH b, a.$K AS k WHERE k = $V OR b:$M", "k AS x, b.$P AS y"),
    ("MATCH (a) MATCH (a)$B[:$T]$E(b:$M {$K: $V})", "a.$P AS x, b.$P AS y"),
    ("UNWIND ['$L', ['$M', '$L']] AS l MATCH (a:$(l) {$K: $V})", "l AS x, a.$P AS y"),
    (
        "MATCH (a:$L) WHERE any(v IN [$V, $W, null] WHERE a.$K = v) AND a.$P IS NOT NULL",
        "a.$K AS x, a.$P AS y",
    ),
    ("UNWIND [0, 2, 'b', null] AS t MATCH (a:$L) WHERE a.$O < t", "t AS x, max(a.$O) AS y"),
    ("MATCH (a:$L)$B[:$T]$E()", "min(a.$O) AS x"),
    ("MATCH (b:$M) MATCH ANY (a)$B[]$E(b)", "a.$K AS x, b.$P AS y"),
    ("MATCH (a) WHERE NOT EXISTS { (b:$M) WHERE b.$K > a.$K }", "a.$K AS x"),
    ("MATCH (a:$L) MATCH (b:$M) WITH a, b, a.i + 1 AS i WHERE b.i = i", "a.$K AS x, b.$P AS y"),
    (
        "MATCH ()-[s:$T]->() WITH collect(id(s)) AS l MATCH (a)$B[r]$E(b) WHERE id(r) IN l + l",
        "a.$K AS x, b.$P AS y",
    ),
    (
        "UNWIND [0, 1, null] AS t MATCH (a:$L)$B[]$E(c), (b:$M) WHERE c.i = b.i + t",
        "t AS x, a.$K AS y, b.$P AS z",
    ),
    (
        "MATCH (a:$L) OPTIONAL MATCH (a)$B[:$U]-() ((c)$B[r:$T]$E(d) WHERE r.i <> 1){$N,3} (b)",
        "[a.i, a.s, a.b] AS x, [b.i, b.s, b.b] AS y",
    ),
    (
        "MATCH p = (a) ((c)$B[r]$E(d)){$N,3} (b:$M {$K: $V})",
        "[n IN nodes(p) | n.i] AS x, EXISTS { (a) ((e)$B[:$T]$E(f))+ (b) } AS y",
    ),
    ("MATCH (a:$L) ((c)$B[:$T]$E(d)){$N,2} (b), (e:$M) WHERE e.i = b.i", "a.$K AS x, e.$P AS y"),
    ("MATCH (e:$M), (a:$L) ((c)$B[:$T]$E(d)){$N,2} (b)", "count(*) AS x"),
    ("MATCH (a:$L) ((c)$B[r]$E(d)){$N,3} (b)", "b.$K AS x, [n IN d | n.i] AS y"),
    ("MATCH (a:$L) WHERE a['$K'] = $V OR NOT a.$P <> $W", "a.$K AS x, a.$P AS y"),
    (
        "MATCH (a:$L)",
        "size([(a)$B[:$T]$E(b) | b]) AS x, head([(a)$B[]$E(b:$M) | a.$K]) AS y, [(a)--(b) | 1][$N..2] AS z",
    ),
    (
        "MATCH (a:$L)",
        "COLLECT { MATCH (a)--(b) RETURN b.$O AS v ORDER BY v }[$N] AS x, [(a)$B[]$E() | 1][-1] AS y",
    ),
)
ARROWS = (("-", "->"), ("<-", "-"), ("-", "-"))


def shaped_query(choices: Choices) -> Query:
    match, result = choices.pick(SHAPES)
    before, after = choices.pick(ARROWS)
    key, other = choices.pick(KEYS), choices.pick(KEYS)
    names = {
        "$E2": "-" if before == "-" else "<-",
        "$B2": "-" if after == "-" else "->",
        "$L": choices.pick(LABELS),
        "$M": choices.pick(LABELS),
        "$T": choices.pick(TYPES),
        "$U": choices.pick(TYPES),
        "$K": key,
        "$P": other,
        "$V": choices.pick(VALUES[KEY_KINDS[key]]),
        "$W": choices.pick(VALUES[KEY_KINDS[other]]),
        "$O": choices.pick(("i", "s", "b", "d")),
        "$N": str(choices.below(2)),
        "$B": before,
        "$E": after,
    }
    for name, text in names.items():
        match, result = match.replace(name, text), result.replace(name, text)
    columns = dict.fromkeys(re.findall(r"AS (\w)", result), "any")
    return Query([match, f"RETURN {result}"], columns, "ORDER BY" in result)


class Replanned:
    name, weight = "replanned", 16

    def make(self, choices: Choices) -> Query:
        """Generate writes to exercise Eager, and some reads that can use an index."""
        if choices.chance(40):
            return shaped_query(choices)
        if choices.chance(35):
            return generate_write(choices)
        return Indexed().make(choices) if choices.chance(20) else generate_query(choices)

    def run(self, harness: Harness, query: Query, choices: Choices) -> Violation | None:
        # A third of the cases keep all rules, a third none, and the rest a subset.
        mode = choices.below(3)
        disabled_rules = frozenset(
            rule for rule in RULES if mode == 1 or (mode == 2 and choices.chance(50))
        )
        seed = choices.below(1 << 16)
        plain, other = (
            engine.try_write if query.writes else engine.run_query
            for engine in (harness.engine, harness.replanned)
        )
        results = [plain(query.text)]
        with other_plans(disabled_rules, seed):
            results.append(other(query.text))
        if all(result.error for result in results):
            raise Inconclusive
        difference = compare(query, results[1], results[0])
        if difference is None:
            return None
        executed = [(query.text, result) for result in reversed(results)]
        return Violation(difference.kind, executed)
