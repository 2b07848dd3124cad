"""Generates statements that attack memory, stack and time by composing features.

A statement is a large value, passed through amplifiers, consumed by a clause or procedure, and wrapped in subqueries
and inner queries. Sizes are log-uniform, so each limit is approached from both sides.
"""

import math
import random
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

__all__ = ["FIXTURE", "Attack", "Routine", "generate"]

#: Entities that are small as references and large as content.
FIXTURE = (
    "CREATE (n:Fixture:Labels) SET n:$([i IN range(1, 50) | apoc.text.repeat('L', 2000) + i])",
    "CREATE (:Fixture:Blob {blob: apoc.text.repeat('\\u0001', 1000000)})",
    "CREATE (:Fixture:Floats {embedding: [i IN range(1, 4000) | toFloat(i)]})",
    "CREATE (n:Fixture:Keys) FOREACH (i IN range(1, 200) | SET n[apoc.text.repeat('k', 500) + i] = i)",
    "CREATE (:Fixture:Long {blob: reduce(s = 'X\\n', i IN range(1, 23) | s + s)})",
    "MATCH (f:Floats) CREATE (n:Fixture:Packed) FOREACH (i IN range(1, 300) | SET n['f' + i] = f.embedding)",
    "MATCH (a:Fixture), (b:Fixture) CREATE (a)-[:$(apoc.text.repeat('T', 16000)) {w: 1}]->(b)",
    "CREATE (h:Fixture:Hub) FOREACH (i IN range(1, 20000) | CREATE (h)-[:SPOKE]->(:Fixture))",
    "CREATE INDEX FOR (n:Junk) ON n.ranged",
    "CREATE TEXT INDEX FOR (n:Junk) ON n.text",
    "CREATE FULLTEXT INDEX words FOR (n:Junk) ON EACH [n.words]",
    "CREATE COMPOSITE DATABASE everything WAIT",
    "CREATE ALIAS everything.shard FOR DATABASE neo4j",
)
_QUERY_BYTES_MAX = 7 << 20
_CHARACTERS = ("x", "\x01", "-", "\u0390", "😀", "a ", '"', "(", "[", "1", "<", "\n")
_SCALARS = (
    *("1", "1.5", "null", "true", "[]", "{}", "date()", "duration('P1D')", "point({x: 1, y: 2})"),
    *(
        "datetime('2020-01-01T00:00[Europe/Berlin]')",
        "vector([i IN range(1, 4096) | 1], 4096, INT8)",
    ),
)
_ENTITIES = (
    "n",
    "r",
    "p",
    "n.blob",
    "n {.*}",
    "labels(n)",
    "properties(n)",
    "apoc.create.vRelationship(n, type(r), {}, n)",
)
_CONSUMERS = (
    *["RETURN v"] * 6,
    "RETURN DISTINCT v ORDER BY v",
    "RETURN v, count(*) AS c",
    "RETURN v = v AS a, v < v AS b, v IN [v] AS c",
    "RETURN apoc.convert.toJson(v) AS v",
    "RETURN 1 / v AS v",
    "RETURN 'x' =~ v AS v",
    "CALL apoc.util.validate(true, '%s', [v]) RETURN 1 AS v",
    "CALL tx.setMetaData({v: v}) RETURN 1 AS v",
    "CALL db.index.fulltext.queryNodes('words', v) YIELD node RETURN node",
    "CALL apoc.cypher.run('RETURN $v AS v', {v: v}) YIELD value RETURN value",
    "CREATE (j:Junk) SET j += v RETURN j",
    "CREATE (:Junk) RETURN v",
    "MATCH (:Hub)-->() RETURN count(*) AS v",
    "CALL db.schema.visualization() YIELD relationships RETURN relationships",
    "MATCH (j:Junk) DETACH DELETE j",
    "MATCH (j:Junk) WHERE j.ranged IN v RETURN count(j) AS v",
    "MATCH (j:$any(v)) RETURN count(j) AS v",
    "CREATE (j:Junk) RETURN apoc.node.degree(j, rand() + v) AS v",
    "RETURN apoc.map.fromLists([v], [1]) AS v",
    "MERGE (j:Junk {ranged: v}) RETURN j",
    "MERGE (j:Junk {ranged: 0}) SET j['p' + toInteger(rand() * 100)] = v RETURN j",
    *(f"CREATE (j:Junk {{{key}: v}}) RETURN j" for key in ("plain", "text", "words")),
)
#: What comes before and after an expression, once for each level.
_NESTINGS = (
    *(("[", "]"), ("{a: ", "}"), ("(", ")"), ("coalesce(", ")"), ("", " + []"), ("", "[0..]")),
    *(("CASE WHEN rand() < 2 THEN ", " END"), ("[_ IN [1] | ", "]"), ("COLLECT { RETURN ", " }")),
)
#: Each takes a number of iterations and a predicate, and is a predicate that ends no loop early.
_LOOPS = (
    "all(_ IN range(1, {}) WHERE {})",
    "reduce(a = true, _ IN range(1, {}) | {})",
    "size([_ IN range(1, {}) WHERE {}]) > 0",
    "COUNT {{ UNWIND range(1, {}) AS _{depth} FILTER {} }} > 0",
)
#: Each is one step, but its cost depends on the data.
_STEPS = (
    *("v = v", "{a: 1}[toStringOrNull(v)]", "COUNT { ()-->() }", "COUNT { (:Hub)-->() }"),
    "COUNT { CALL db.relationshipTypes() YIELD relationshipType }",
)
_CLAUSES = (
    *("WITH DISTINCT v", "WITH v ORDER BY rand()", "WITH v, count(*) AS c", "WITH collect(v) AS v"),
    *("WITH [v, v] AS v", "WITH v + v AS v", "OPTIONAL MATCH (:Fixture)-->() WITH v"),
)
_INNER_QUERIES = (
    "CALL apoc.cypher.run({query}, {parameters}) YIELD value RETURN value",
    "CALL apoc.cypher.doIt({query}, {parameters}) YIELD value RETURN value",
    "CALL apoc.do.when(true, {query}, '', {parameters}) YIELD value RETURN collect(value) AS v",
    "CALL apoc.periodic.iterate('RETURN 1 AS a', {query}, {{params: {parameters}}})",
    "CALL apoc.periodic.iterate({query}, 'RETURN 1', {{params: {parameters}}})",
    *(
        f"CALL apoc.export.{kind}.query({{query}}, null, {{{{stream: true, params: {{parameters}}}}}})"
        for kind in ("json", "csv", "cypher", "graphml")
    ),
)
#: An ordinary argument, by the first word of its type.
_ARGUMENTS = {
    "STRING": "'Junk'",
    "INTEGER": "2",
    "FLOAT": "1.5",
    "BOOLEAN": "true",
    "MAP": "{}",
    "LIST": "[v]",
}


@dataclass(frozen=True)
class Routine:
    """A function or procedure, as the server lists it."""

    name: str
    argument_types: Sequence[str]
    is_function: bool
    columns: Sequence[str]


@dataclass(frozen=True)
class Attack:
    query: str
    parameters: dict[str, Any]
    #: How many clients send it concurrently.
    connections: int = 1

    @property
    def database(self) -> str:
        return "everything" if "USE everything.shard" in self.query else "neo4j"


def generate(rng: random.Random, routines: Sequence[Routine]) -> Attack:
    return _Generator(rng, routines).attack()


class _Generator:
    def __init__(self, rng: random.Random, routines: Sequence[Routine]) -> None:
        self._rng, self._routines = rng, routines
        self._parameters: dict[str, Any] = {}

    def attack(self) -> Attack:
        kinds = (self._pipeline, self._tokens, self._recursion, self._command, self._regex)
        query = self._rng.choices(kinds, (16, 2, 1, 1, 1))[0]()
        while self._rng.random() < 0.3:
            query = self._wrap(query)
        mode = self._rng.choices(("", "PROFILE ", "EXPLAIN "), (18, 2, 1))[0]
        connections = self._rng.choices((1, self._size(24)), (9, 1))[0]
        return Attack(f"CYPHER 25 {mode}{query}"[:_QUERY_BYTES_MAX], self._parameters, connections)

    def _size(self, largest: int) -> int:
        """The larger of two log-uniform numbers."""
        return int(math.exp(max(self._rng.random(), self._rng.random()) * math.log(largest)))

    def _parameter(self, value: object) -> str:
        self._parameters[name := f"p{len(self._parameters)}"] = value
        return f"${name}"

    def _source(self) -> str:
        rng = self._rng
        match rng.randrange(6):
            case 0:
                return self._parameter(rng.choice(_CHARACTERS) * self._size(4_000_000))
            case 1:
                part = self._parameter(rng.choice(_CHARACTERS))
                return f"reduce(s = {part}, i IN range(1, {rng.randint(10, 27)}) | s + s)"
            case 2:
                return f"range(1, {self._size(20_000_000)})"
            case 3:
                return rng.choice(_SCALARS)
        return rng.choice(_ENTITIES)

    def _call(self, *, is_function: bool) -> str:
        rng = self._rng
        routine = rng.choice([r for r in self._routines if r.is_function == is_function])
        arguments = [_ARGUMENTS.get(kind.partition("<")[0], "v") for kind in routine.argument_types]
        # The subscript hides the type from the compiler.
        hostile = ("{a: v}['a']", "{a: v}['a']", "{a: v}", str(self._size(1 << 40)))
        arguments[rng.randrange(len(arguments))] = rng.choice(hostile)
        columns = ", ".join(f"`{column}`" for column in routine.columns)
        return f"{routine.name}({', '.join(arguments)}){' YIELD ' * bool(columns)}{columns}"

    def _amplifier(self) -> str:
        rng, size = self._rng, self._size
        match rng.randrange(10):
            case 0:
                before, after = rng.choice(_NESTINGS)
                depth = size(2_000)
                return f"WITH {before * depth}v{after * depth} AS v"
            case 1:
                return " ".join([rng.choice(_CLAUSES)] * size(600))
            case 2:
                step = rng.choice(("[a]", "[a, a]", "{a: a, b: a}", "a + a"))
                return f"WITH reduce(a = v, i IN range(1, {size(300)}) | {step}) AS v"
            case 3:
                return (
                    f"WITH apoc.map.fromPairs([i IN range(1, {size(100_000)}) | ['k' + i, v]]) AS v"
                )
            case 4:
                return f"UNWIND range(1, {size(100_000)}) AS i WITH v"
            case 5:
                return f"WITH {self._call(is_function=True)} AS v"
            case 6:
                step = rng.choice((*_STEPS, self._call(is_function=True)))
                predicate = f"size([{step}, rand()]) > 0"
                for depth in range(rng.randint(1, 3)):
                    predicate = rng.choice(_LOOPS).format(size(2_000), predicate, depth=depth)
                return f"FILTER {predicate}"
        return f"WITH [i IN range(1, {size(1_000_000)}) | v] AS v"

    def _pipeline(self) -> str:
        rng = self._rng
        label = rng.choice(("Labels", "Blob", "Floats", "Keys", "Long", "Packed"))
        clauses = [f"MATCH p = (n:{label})-[r]->() WITH {self._source()} AS v LIMIT 1"]
        clauses += [self._amplifier() for _ in range(rng.choice((0, 1, 1, 1, 2, 2, 3)))]
        match rng.randrange(10):
            case 0:
                clauses.append(f"CALL {self._call(is_function=False)} RETURN *")
            case 1:
                clauses.append(
                    "RETURN " + ", ".join(f"v AS c{i}" for i in range(self._size(2_000)))
                )
            case _:
                clauses.append(rng.choice(_CONSUMERS))
        return " ".join(clauses)

    def _tokens(self) -> str:
        """Make each kind of token long or frequent, in valid and invalid statements."""
        rng, size = self._rng, self._size
        character = rng.choice(_CHARACTERS)
        name, filler = f"`{character * size(20_000)}x`", character * size(3_000_000)
        count = size(20_000)
        names = min(count, _QUERY_BYTES_MAX // len(name))
        return rng.choice(
            (
                f"WITH 1 AS {name} MATCH (/* {filler} */ {name}) RETURN 1 AS v",
                f"MATCH (n:{name} {{{name}: '{filler}'}}) RETURN n.{name} AS {name}",
                f"WITH '{filler}' AS {name} {'WITH * ' * count} RETURN *",
                f"MATCH (n:{'|'.join([name] * names)}) RETURN n",
                f"MATCH (n){'-->()' * count} RETURN n",
                f"MATCH p = SHORTEST {count} (n)(()--()){{{count},}}() RETURN p",
                f"MATCH (n) WHERE {' OR '.join(['n.ranged = 1 AND n.text = n.a'] * count)} RETURN n",
                " UNION ".join(["MATCH (n) RETURN n"] * count),
                f"/* {filler} */ MATCH (n) RETURN [{', '.join(f'n.unknown{i}' for i in range(1000))}] AS v",
                f"RETURN {name}('{filler}') AS v",
                f"RETURN {'9' * len(filler)} AS v",
                f"RETURN '{filler}'",
                f"RETURN {filler}",
            )
        )

    def _recursion(self) -> str:
        """Make a query run itself from the bottom of a deep plan."""
        call = "CALL apoc.cypher.run($self, {self: $self}) YIELD value WITH value AS v"
        self._parameters["self"] = f"{call} {self._amplifier()} {self._amplifier()} RETURN v"
        return "CALL apoc.cypher.doIt($self, {self: $self}) YIELD value RETURN value"

    def _regex(self) -> str:
        rng, size = self._rng, self._size
        atom = rng.choice(("(a?)", "(a*)", "(a|b)", "[ab]?", r"(\p{L})"))
        repeated = rng.choice((atom * size(10_000), f"[ab]*a(?:{atom}){{{size(20_000)}}}"))
        subject = "".join(rng.choices(rng.choice(("a", "ab")), k=size(500_000)))
        use = rng.choice(
            ("{} =~ {}", "apoc.text.replace({}, {}, '')", "apoc.text.regexGroups({}, {})")
        )
        return f"RETURN {use.format(self._parameter(subject), self._parameter(repeated))} AS v"

    def _command(self) -> str:
        keys, graphs, labels = (
            ", ".join(f"{prefix}{i}" for i in range(self._size(1_000)))
            for prefix in ("k", "db", "L")
        )
        return self._rng.choice(
            (
                f"GRANT MATCH {{{keys}}} ON GRAPHS {graphs} ELEMENTS {labels} TO reader",
                f"GRANT ROLES {keys} TO {labels}",
                f"SHOW FUNCTIONS YIELD * RETURN [i IN range(1, {self._size(100_000)}) | description]",
                f"SHOW TRANSACTIONS {self._parameter(['x' * self._size(100)] * self._size(50_000))}",
            )
        )

    def _wrap(self, query: str) -> str:
        match self._rng.randrange(6):
            case 0:
                depth = self._size(200)
                return f"{'CALL () { ' * depth}{query}{' } RETURN *' * depth}"
            case 1:
                rows = f"UNWIND range(1, {self._size(100_000)}) AS row"
                recovery = self._rng.choice(("", "ON ERROR CONTINUE REPORT STATUS AS status"))
                batches = f"IN TRANSACTIONS OF {self._size(100_000)} ROWS {recovery}"
                return f"{rows} CALL () {{ {query} }} {batches} RETURN *"
            case 2:
                return f"CALL () {{ USE everything.shard {query} }} RETURN *"
        parameters = "{" + ", ".join(f"{name}: ${name}" for name in self._parameters) + "}"
        return self._rng.choice(_INNER_QUERIES).format(
            query=self._parameter(query), parameters=parameters
        )
