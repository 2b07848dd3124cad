"""A graph with the values and names that a copy most easily gets wrong. Neo4j and Samyama both accept it."""

from samyama._base.escaping import quoted_name
from samyama._client.session import Session

#: Each list has values of one type. They are stored singly, and as a list.
VALUES = [
    ["0", "-1", "9223372036854775807", "-9223372036854775807 - 1"],
    ["0.0", "-0.0", "1.0", "0.1", "5e-324", "1.7976931348623157e308", "0.0 / 0", "-1.0 / 0"],
    ["true", "false"],
    ["''", "' '", "'7'", r"'a;b,\"c\n\u0000'", "'grüße 🙂'"],
    ["date('1815-12-10')", "date('-999999999-01-01')", "date('+999999999-12-31')"],
    ["localtime('00:00')", "localtime('12:00:00.5')", "localtime('23:59:59.999999999')"],
    ["time('00:00Z')", "time('01:02:03.000000004-18:00')", "time('12:00:00.25+05:45')"],
    [
        "localdatetime('1969-12-31T23:59:59.999999999')",
        "localdatetime('2024-02-29T12:00')",
        "localdatetime('0000-02-29T00:00')",
        "localdatetime('-0001-12-31T00:00')",
        "localdatetime('-999999999-01-01T00:00')",
        "localdatetime('+999999999-12-31T23:59:59.999999999')",
    ],
    [
        "datetime('2020-01-01T00:00Z')",
        "datetime('2020-01-01T00:00[UTC]')",
        "datetime('2020-01-01T00:00:00.000000001-03:30')",
        # An ambiguous local time.
        "datetime('2020-10-25T02:30+02:00[Europe/Berlin]')",
        "datetime('2020-10-25T02:30+01:00[Europe/Berlin]')",
        "datetime('2020-10-25T02:30:00.000000001+01:00[Europe/Berlin]')",
        # The offsets of these have seconds.
        "datetime('1800-01-01T00:00[Europe/Berlin]')",
        "datetime('1800-01-01T00:00:00.000000001[America/New_York]')",
        "datetime('+12345-06-01T00:00[Europe/Berlin]')",
        "datetime('+999999999-01-01T00:00+18:00')",
        "datetime('-999999999-06-01T00:00-18:00')",
    ],
    [
        "duration('PT0S')",
        "duration('PT24H')",
        "duration('P1D')",
        "duration({months: -14, days: 3, nanoseconds: -1})",
        "duration({seconds: -5, nanoseconds: 7})",
        "duration({seconds: 9223372036854775807})",
        "duration({seconds: -9223372036854775807, nanoseconds: 1})",
        "duration({months: 1000000000000})",
    ],
    ["point({x: -0.0, y: 1e300})", "point({x: 0.1, y: 5e-324})"],
    ["point({x: 1, y: 2, z: 0})"],
    ["point({longitude: -180, latitude: 90})", "point({longitude: 180, latitude: -0.1})"],
    ["point({longitude: 13.4, latitude: 52.5, height: -3})"],
]
PARAMETERS = {"bytes": bytes(range(256)), "no_bytes": b""}
NAMES = ["with space", "back`tick", "a:b;c,d", "Ünï 🙂", "1", "line\nbreak", r"back\slash", "*"]

SCHEMA = {
    "unique id": "CONSTRAINT {} FOR (n:Value) REQUIRE n.id IS UNIQUE",
    "unique_pair": "CONSTRAINT {} FOR ()-[r:HAS]-() REQUIRE (r.id, r.other) IS UNIQUE",
    "by`value": "INDEX {} FOR (n:`back``tick`) ON (n.`with space`)",
    "of_relationships": "INDEX {} FOR ()-[r:HAS]-() ON (r.id)",
    "texts": "TEXT INDEX {} FOR (n:Value) ON (n.value)",
    "points": "POINT INDEX {} FOR (n:Value) ON (n.value)",
    "words": "FULLTEXT INDEX {} FOR (n:Value|Other) ON EACH [n.value, n.title]"
    " OPTIONS {{indexConfig: {{`fulltext.analyzer`: 'english'}}}}",
    "vectors": "VECTOR INDEX {} FOR (n:Other) ON (n.embedding)"
    " OPTIONS {{indexConfig: {{`vector.dimensions`: 2, `vector.similarity_function`: 'euclidean'}}}}",
}


def fill(session: Session) -> None:
    """Create the graph and its schema. Every node and relationship has a different ``id``."""
    values = [value for group in VALUES for value in group] + [
        f"[{', '.join(group)}]" for group in VALUES
    ]
    values += ["[]", "$bytes", "$no_bytes", "[x IN range(1, 16) | x / 4.0]"]
    # The deleted nodes leave a gap in the ids.
    session.run("UNWIND range(1, 5) AS i CREATE (:Gone)")
    session.run("CREATE (:Other {id: -1, embedding: [0.5, 1.0]}), ({id: -2})")
    for id, value in enumerate(values):
        session.run(
            f"MATCH (other:Other) CREATE (:Value {{id: $id, value: {value}}})"
            f"-[:HAS {{id: $id, value: {value}}}]->(other)",
            PARAMETERS,
            id=id,
        )
    for id, name in enumerate(map(quoted_name, NAMES), 1000):
        node = f"(n:{name}:Named {{id: $id, {name}: 1}})"
        session.run(f"CREATE {node}-[:{name} {{id: $id, {name}: ''}}]->(n)", id=id)
    session.run("MATCH (n:Gone) DELETE n")
    for name, definition in SCHEMA.items():
        session.run(f"CREATE {definition.format(quoted_name(name))}")


def contents(session: Session) -> list[str]:
    """Return the whole graph as the server prints it, so that no conversion of the client is involved."""
    queries = [
        "MATCH (e) WITH e, labels(e) AS names, null AS ends",
        "MATCH (a)-[e]->(b) WITH e, [type(e)] AS names, [a.id, b.id] AS ends",
    ]
    printed = """
        UNWIND keys(e) AS key WITH *, e[key] AS value
        RETURN names, e.id, ends, key, value IS :: LIST<ANY>,
          CASE WHEN value IS :: LIST<ANY> THEN [item IN value | [valueType(item), toString(item)]]
          ELSE [valueType(value), coalesce(toStringOrNull(value), value)] END"""
    rows = [row for query in queries for row in session.run(query + printed).values()]
    return sorted(repr([sorted(names), *rest]) for names, *rest in rows)
