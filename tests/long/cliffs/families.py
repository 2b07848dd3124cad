"""Generates families of equivalent queries, which should take about the same work."""

import re
from dataclasses import dataclass
from random import Random

from tests.long.cliffs.graphs import SHAPES, Shape, Statement

__all__ = ["draw_family"]

# In these templates, `@L` is the label, `@T` the type, `@A` the first node and `@.` any node. A number after `#` is
# written as a literal or as a parameter; `#i` and `#j` are drawn.
_ONE_NODE = ("@.id = #i", "#i = @.id", "@.at = #i", "@.k = #i", "@.id = #0")
_FEW_NODES = (
    "@.id IN [#i, #j]",
    "any(v IN [#i, #j] WHERE @.id = v)",
    "(@.id = #i OR @.at = #j)",
    "@.at < #4",
    "#2 < @.id <= #5",
    "@.g IN [#2] AND @.k < #1100",
    "@.name ENDS WITH 'n77'",
    "point.distance(@.place, point({x: #37, y: #91})) < #3",
)
_MANY_NODES = ("@.g = #1", "@.at > #i", "@.at IS NOT NULL", "@.name STARTS WITH 'n1'", "@.k >= #0")
#: Final clauses that return a column `x`. The second list ignores duplicate rows.
_TAILS = (
    "RETURN count(b) AS x",
    "RETURN sum(b.k) AS x",
    "WITH b ORDER BY b.at LIMIT 5 RETURN sum(b.at) AS x",
    "WITH b.g AS g, count(b) AS n RETURN sum(n * g) AS x",
    "WITH collect(b) AS l UNWIND l AS n WITH l, n ORDER BY n.k RETURN sum(size(l)) AS x",
    "WITH collect(b.id) AS l RETURN size(reduce(s = [], v IN l | s + v)) AS x",
    "WITH collect(b.id) AS l MATCH (n:@L) WHERE NOT n.k IN l RETURN count(n) AS x",
    # Neo4j finds a node once for each time that its id is in the list.
    "WITH collect(DISTINCT elementId(b)) AS l MATCH (n) WHERE elementId(n) IN l RETURN count(n) AS x",
    "WITH collect(b) AS l UNWIND range(0, size(l) - 2) AS v RETURN count(l[v].k - l[v + 1].k) AS x",
    "RETURN sum(COUNT { (b)--() }) AS x",
    "WITH b WHERE EXISTS { (b)-[:@T]-(n) WHERE n.k >= #0 } RETURN count(b) AS x",
    "WITH b WHERE NOT (b)<-[:@T]-(:@L) RETURN count(b) AS x",
    "CALL (b) { MATCH (b)-[:@T]-(n) RETURN n LIMIT 2 } RETURN count(n) AS x",
    "CALL (b) { MATCH (n:@L) WHERE n.at < b.at RETURN max(n.at) AS v } RETURN sum(v) AS x",
    "WITH b MATCH (n:@L) WHERE n.k = b.at RETURN count(n) AS x",
    "WITH b WHERE NOT EXISTS { (n:@L) WHERE n.at > b.at + #9 } RETURN count(b) AS x",
    "WITH collect(b) AS l UNWIND l AS n WITH l, n, count(*) AS v RETURN sum(v + size(l)) AS x",
    "WITH b LIMIT 10 RETURN count(b) AS x",
)
_DISTINCT_TAILS = (
    "RETURN count(DISTINCT b) AS x",
    "RETURN max(b.at) AS x",
    "WITH DISTINCT b RETURN sum(b.k) AS x",
)
_WRITES = (
    "SET b.seen = #1",
    "DETACH DELETE b",
    "WITH collect(b) AS l UNWIND l AS n SET n.k = size(l)",
    "WITH collect(DISTINCT b) AS l FOREACH (n IN l | DETACH DELETE n)",
    "MERGE (a)-[:NEW]->(b)",
    "MERGE (a)-[:@T]-(b)",
    "MERGE (n:$('@L') {id: b.at})",
    "WITH DISTINCT b MATCH (h:@L {id: #0}) MERGE (h)<-[:@T]-(:@L {id: -1 - b.id})",
    "WITH DISTINCT b OPTIONAL MATCH (b)-[r]-() DELETE r, b",
    "WITH b WHERE EXISTS { (b)--() } CREATE (b)-[:NEW]->(:New)",
)
_SELECTORS = (("SHORTEST 1", "ANY SHORTEST"), ("SHORTEST 3", "SHORTEST 3 PATHS"), ("ANY", "ANY 1"))
_PATH_CONDITIONS = (
    ("all(r IN relationships(p) WHERE r.open)", "none(r IN relationships(p) WHERE NOT r.open)"),
    ("all(n IN nodes(p) WHERE n.k < #9)", "NOT any(n IN nodes(p) WHERE n.k >= #9)"),
)


@dataclass
class _QuerySpec:
    """The parts of a query. Each tuple has equivalent spellings."""

    patterns: tuple[str, ...]
    start_filter: str
    tail: str
    conditions: tuple[str, ...] = ("",)


def _variable_length(rng: Random, low: int, high: int | str) -> tuple[str, ...]:
    before, after = rng.choice((("-", "->"), ("<-", "-"), ("-", "-")))
    step, count = f"{before}[:@T]{after}", f"{{{low},{high}}}"
    return f"{before}[:@T*{low}..{high}]{after}", step + count, f" ((c){step}(d)){count} "


def _draw_spec(rng: Random, shape: Shape) -> _QuerySpec:
    single, few = rng.choice(_ONE_NODE), rng.choice(_ONE_NODE + _FEW_NODES)
    tail = rng.choice(_TAILS + _DISTINCT_TAILS + _WRITES)
    end_filter = (
        rng.choice(("", "", rng.choice(_ONE_NODE + _MANY_NODES)))
        .replace("@", "b")
        .replace("#i", "#j")
    )

    def paths(middles: tuple[str, ...], selectors: tuple[str, ...] = ("",)) -> tuple[str, ...]:
        return tuple(
            f"p = {selector} @A{middle}(b:@L)" for middle in middles for selector in selectors
        )

    match (
        "join"
        if shape.label == "Table"
        else rng.choice(("step", "steps", "reach", "selector", "condition", "join"))
    ):
        case "step":
            arrow = rng.choice(("-[:@T]->", "<-[:@T]-", "-[:@T {w: #3}]-"))
            return _QuerySpec(
                (f"@A{arrow}(b:@L)", f"@A MATCH (a){arrow}(b:@L)"),
                rng.choice((few, *_MANY_NODES)),
                tail,
                (end_filter,),
            )
        case "steps":
            return _QuerySpec(
                paths(_variable_length(rng, rng.randint(0, 2), shape.depth)),
                few,
                tail,
                (end_filter,),
            )
        case "reach":
            tail = rng.choice((*_DISTINCT_TAILS, "WITH b, min(length(p)) AS v RETURN sum(v) AS x"))
            return _QuerySpec(
                paths(
                    _variable_length(
                        rng, rng.choice((0, 1, 1, 2)), rng.choice(("", 2 * shape.depth))
                    )
                ),
                single,
                tail,
                (end_filter,),
            )
        case "selector":
            middles = _variable_length(
                rng,
                rng.randint(0, 2),
                "" if " = " in end_filter and ".g" not in end_filter else shape.depth,
            )[1:]
            return _QuerySpec(paths(middles, rng.choice(_SELECTORS)), single, tail, (end_filter,))
        case "condition":
            return _QuerySpec(
                paths(_variable_length(rng, 1, "")),
                rng.choice((few, *_MANY_NODES)),
                tail,
                rng.choice(_PATH_CONDITIONS),
            )
    key = rng.choice(("id", "k", "at"))
    return _QuerySpec(
        ("@A, (b:@L)", "(b:@L), @A", "@A MATCH (b:@L)"),
        rng.choice((few, *_MANY_NODES)),
        tail,
        (f"b.{key} = a.at", f"a.at = b.{key}"),
    )


def _render(rng: Random, spec: _QuerySpec) -> str:
    pattern, start_filter = rng.choice(spec.patterns), spec.start_filter.replace("@", "a")
    position, writes = rng.choice(("inline", "match", "with")), spec.tail in _WRITES
    conditions = " AND ".join(
        filter(None, (start_filter * (position != "inline"), rng.choice(spec.conditions)))
    )
    text = "MATCH " + pattern.replace(
        "@A", f"(a:@L WHERE {start_filter})" if position == "inline" else "(a:@L)"
    )
    text += f"{' WITH *' * (position == 'with')} WHERE {conditions} " if conditions else " "
    if writes:
        return rng.choice(("%s", "CALL () { %s }")) % (text + spec.tail)
    forms = ["%s", "CALL () { %s } RETURN x", "%s UNION UNWIND [] AS x RETURN x"]
    if position != "with" and "MATCH" not in pattern:
        forms.append("OPTIONAL %s")
    return rng.choice(forms) % (text + spec.tail)


def _ordered_spellings(rng: Random) -> list[str]:
    """Returns queries for the first rows in index order. A relationship has the `at` of its start node."""
    order, bound = rng.choice(("ASC", "DESC")), rng.choice(("> #i", "IS NOT NULL"))
    node, step = f"MATCH (a:@L) WHERE a.at {bound}", "(a)-[:@T]->(b)"
    first = f"ORDER BY x {order} LIMIT 5"
    others = [
        f"MATCH ()-[r:@T]->() WHERE r.at {bound} RETURN r.at AS x {first}",
        f"MATCH ()-[r:@T]->() WITH r.at AS x WITH x WHERE x {bound} RETURN x {first}",
        f"{node} CALL (a) {{ MATCH {step} RETURN b }} RETURN a.at AS x {first}",
        f"{node} UNWIND [{step} | b] AS n RETURN a.at AS x {first}",
        f"{node} MATCH (a)-[:@T*1..1]->(b) RETURN a.at AS x {first}",
        f"{node} MATCH {step} OPTIONAL MATCH (b)-[:NEW]->() RETURN a.at AS x {first}",
        f"{node} WITH a ORDER BY a.at {order} MATCH {step} RETURN a.at AS x LIMIT 5",
    ]
    return [f"{node} MATCH {step} RETURN a.at AS x {first}", *rng.sample(others, len(others))]


def _join_spellings(rng: Random) -> list[str]:
    """Returns queries whose only selective predicate comes after a clause boundary."""
    start = rng.choice(("(a:@L)", "(:@L)-[:@T]->(a:@L)"))
    end = f"-[:@T]->(b:@L WHERE {rng.choice(_ONE_NODE[:3]).replace('@', 'b')})"
    boundaries = [
        "MATCH (a)",
        "WITH * MATCH (a)",
        "WITH a AS c MATCH (c)",
        "WITH a, a.k AS k WITH a WHERE k >= #0 MATCH (a)",
    ]
    others = [
        f"MATCH {start} {boundary}{end}" for boundary in rng.sample(boundaries, len(boundaries))
    ]
    return [f"{text} RETURN count(b) AS x" for text in (f"MATCH (a){end} MATCH {start}", *others)]


def draw_family(seed: int, size: int = 3) -> list[Statement]:
    """Return up to ``size`` equivalent queries, for graphs of at least 200 nodes."""
    rng = Random(seed)
    shape = rng.choice([*SHAPES.values()])
    spec, sampled = _draw_spec(rng, shape), {"i": rng.randrange(200), "j": rng.randrange(200)}
    family = {}
    spellings = rng.choice((None, None, None, None, _ordered_spellings, _join_spellings))
    if spellings and shape.label == "Table":
        # Without relationships, there are no first rows to stop at.
        shape = SHAPES["Social"]
    for template in (
        spellings(rng)[:size] if spellings else [_render(rng, spec) for _ in range(size)]
    ):
        text = template.replace("@L", shape.label).replace("@T", shape.label.upper())
        text = re.sub(r"#([ij])", lambda match: f"#{sampled[match[1]]}", text)
        sign = rng.choice(("", "$n"))
        family[text.replace("#", sign)] = {
            f"n{number}": int(number) for number in re.findall(r"#(\d+)", text) if sign
        }
    return [*family.items()]
