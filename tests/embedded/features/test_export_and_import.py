"""Graphs round-trip through `apoc.export.*` and import. `against_neo4j/cases` compares both with APOC."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

import samyama
from samyama._cypher.statements import Splitter
from samyama._engine.config.schema import Limits, Load, Settings
from samyama.errors import ClientError

#: Characters that are special in one of the formats.
NAMES = st.one_of(
    st.sampled_from(["UNIQUE IMPORT ID", "UNIQUE IMPORT LABEL"]),
    st.sampled_from(["label", "labels", "label_", "_id", "properties", "key", "\\u0060", "]]>"]),
    st.text("a`'\"\\<&;,\n\r\t ü", min_size=1, max_size=4),
)
SCALARS = {
    "s": st.text("a`'\"\\<&;,\n\r\t ü[u0", max_size=6),
    "i": st.integers(-(2**63), 2**63 - 1),
    "f": st.floats(allow_nan=False, allow_infinity=False),
    "b": st.booleans(),
}
#: GraphML has one type for each key, so the strings have the odd names, and other keys name their type.
PROPERTIES = st.builds(
    lambda named, typed: named | typed,
    st.dictionaries(NAMES, SCALARS["s"], max_size=2),
    st.fixed_dictionaries(
        {},
        optional=SCALARS
        | {f"{key}s": st.lists(strategy, max_size=2) for key, strategy in SCALARS.items()},
    ),
)
NODES = st.lists(st.tuples(st.lists(NAMES, max_size=2), PROPERTIES), min_size=1, max_size=3)
RELATIONSHIPS = st.lists(
    st.tuples(st.integers(0, 2), NAMES, st.integers(0, 2), PROPERTIES), max_size=3
)
CREATE = """
    UNWIND range(0, size($nodes) - 1) AS i CREATE (n:$($nodes[i][0])) SET n = $nodes[i][1], n.position = i
    WITH collect(n) AS all UNWIND $relationships AS row
    WITH row, all[row[0] % size(all)] AS a, all[row[2] % size(all)] AS b CREATE (a)-[r:$(row[1])]->(b) SET r = row[3]"""
CONTENT = """
    MATCH (n) RETURN apoc.coll.sort(labels(n)) AS names, properties(n) AS properties UNION ALL
    MATCH (a)-[r]->(b) RETURN [a.position, type(r), b.position] AS names, properties(r) AS properties"""
IMPORTS = {
    "json": "CALL apoc.import.json($file, {cleanup: true})",
    "graphml": "CALL apoc.import.graphml($file, {readLabels: true})",
}


@pytest.fixture(scope="module")
def db() -> Iterator[samyama.Database]:
    with samyama.open() as database:
        yield database


def content(db: samyama.Database) -> list[str]:
    return sorted(map(repr, db.execute(CONTENT).values()))


def clear(db: samyama.Database) -> None:
    db.execute("MATCH (n) DETACH DELETE n").consume()


def script(db: samyama.Database, **config: Any) -> list[str]:
    call = "CALL apoc.export.cypher.all(null, $config) YIELD cypherStatements"
    batches = db.execute(call, config={"stream": True, "format": "plain", **config}).value()
    return [statement.text for statement in Splitter().feed("".join(batches))]


@pytest.mark.parametrize("form", ["json", "graphml", "cypher"])
@settings(max_examples=20, deadline=None)
@given(nodes=NODES, relationships=RELATIONSHIPS)
def test_an_export_is_read_back(
    db: samyama.Database, form: str, nodes: Any, relationships: Any
) -> None:
    clear(db)
    db.execute(CREATE, json.loads(json.dumps({"nodes": nodes, "relationships": relationships})))
    before = content(db)
    if form == "cypher":
        statements, file = script(db, batchSize=2), b""
    else:
        call = f"CALL apoc.export.{form}.all(null, {{stream: true, useTypes: true}}) YIELD data"
        statements, file = [IMPORTS[form]], db.execute(call).value()[0].encode()
    clear(db)
    for statement in statements:
        db.execute(statement, file=file).consume()
    assert content(db) == before


def test_a_graph_may_have_the_temporary_names_of_a_script() -> None:
    with samyama.open() as source, samyama.open() as target:
        source.execute("CREATE CONSTRAINT UNIQUE_IMPORT_NAME FOR (n:C) REQUIRE n.x IS UNIQUE")
        source.execute("""
            CREATE (:A {position: 0})-[:R]->(b:`UNIQUE IMPORT LABEL` {position: 1}), (other {position: 2})
            SET other.`UNIQUE IMPORT ID` = id(b), b.`UNIQUE IMPORT ID` = -1""")
        for statement in script(source):
            target.execute(statement).consume()
        assert content(target) == content(source)


def test_load_csv_reads_an_export_with_escaped_backslashes(tmp_path: Path) -> None:
    rows = [['a\\",admin\nmallory,x', "C:\\dir\\"], ["a\\\\b", 'a\\"b']]
    with samyama.open(settings=Settings(load=Load(csv_directory=str(tmp_path)))) as db:
        for quotes in ("always", "ifNeeded"):
            config = {"stream": True, "quotes": quotes, "escapeBackslashes": True}
            call = "CALL apoc.export.csv.query('UNWIND $rows AS r RETURN r[0], r[1]', null, $config) YIELD data"
            (text,) = db.execute(call, config=config | {"params": {"rows": rows}}).value()
            (tmp_path / "out.csv").write_text(text)
            assert db.execute("LOAD CSV FROM 'file:///out.csv' AS r RETURN r").value()[1:] == rows


def test_the_keys_of_a_flattened_map_count_as_memory() -> None:
    properties = {"k" * 16_000: dict.fromkeys(map(str, range(5_000)), 1)}
    file = json.dumps({"type": "node", "id": "1", "properties": properties}).encode()
    with (
        samyama.open(settings=Settings(limits=Limits(query_memory_bytes_max=16 << 20))) as db,
        pytest.raises(samyama.SamyamaError, match="memory"),
    ):
        db.execute("CALL apoc.import.json($file)", file=file).consume()


def test_a_script_keeps_types_and_schema_and_can_be_repeated() -> None:
    schema = "SHOW INDEXES YIELD createStatement"
    with samyama.open() as source, samyama.open() as target:
        source.execute("CREATE CONSTRAINT `a b` FOR (n:A) REQUIRE (n.x, n.properties) IS UNIQUE")
        source.execute("CREATE TEXT INDEX FOR ()-[r:R]-() ON (r.t)")
        source.execute("""
            CREATE (:A:B {x: 1, properties: 2, position: 0, v: vector([0.1], 1, FLOAT32), u: uuid(1, 2)})-[:R {
              f: [0.0 / 0.0, -1.0 / 0.0], d: duration('P-1DT2.5S'), t: datetime('2025-10-26T02:30+01:00[Europe/Berlin]')
            }]->(:A {x: 2, properties: 2, position: 1, p: point({latitude: 1, longitude: 2, height: 3})})""")
        for statement in 2 * script(source, cypherFormat="updateAll", ifNotExists=True):
            target.execute(statement).consume()
        assert content(target) == content(source)
        assert target.execute(schema).value() == source.execute(schema).value()


@pytest.mark.parametrize(
    ("call", "file", "message"),
    [
        ("import.json($file)", '{"type": "node", "id": 1} {"type": "node", "id": 1}', "document 2"),
        ("import.json($file)", '{"type": "node", "id": 1}' + "[" * 100_000, "EOF"),
        (
            "import.json($file)",
            '{"type": "node", "id": 1, "properties": {"neo4jImportId": 2}}',
            "importIdName",
        ),
        (
            "import.json($file)",
            f'{{"type": "node", "id": 1, "properties": {{"n": {2**64}}}}}',
            "out of range",
        ),
        (
            "import.graphml($file, {})",
            '<graphml><key id="n" for="node" attr.name="n" attr.type="long" attr.list="long"/>'
            f'<node id="1"><data key="n">[{2**64}]</data></node></graphml>',
            "out of range",
        ),
        ("import.json($file, {txBatchSize: 1})", "", "one transaction"),
        ("import.csv([{data: $file}], [], {})", ":ID,n:int\n1,1\n2,x", "line 3: n:"),
        ("import.graphml($file, {})", '<graphml><node id="1"/>' + "<a>" * 100_000, "ends before"),
        (
            "import.graphml($file, {})",
            '<!DOCTYPE a [<!ENTITY e SYSTEM "file:///etc/passwd">]><graphml><node id="1"><data key="k">&e;',
            "entities",
        ),
        ("export.json.query('CREATE ()', null, {stream: true})", "", "may only read"),
        ("export.cypher.all(null, {stream: true, cypherFormat: 'updateAll'})", "", "parallel"),
        (
            "export.cypher.query('MATCH ()-[r]->() RETURN r', null, {stream: true})",
            "",
            "not exported",
        ),
    ],
    ids=lambda text: text[:40],
)
def test_a_rejected_call_changes_nothing(
    db: samyama.Database, call: str, file: str, message: str
) -> None:
    clear(db)
    db.execute("CREATE (a)-[:R]->(a), (a)-[:R]->(a)").consume()
    before = content(db)
    with pytest.raises(ClientError, match=message):
        db.execute(f"CALL apoc.{call}", file=file.encode()).consume()
    assert content(db) == before


def test_load_json_rejects_an_integer_that_it_would_round(tmp_path: Path) -> None:
    (tmp_path / "fits.json").write_text(f'{{"n": {2**63 - 1}}} {{"n": {2**64}.0}}')
    (tmp_path / "large.json").write_text(f'{{"n": 1}} {{"n": {2**64}}}')
    query = "CALL apoc.load.json($url) YIELD value RETURN value.n"
    with samyama.open(settings=Settings(load=Load(csv_directory=str(tmp_path)))) as db:
        assert db.execute(query, url="file:///fits.json").value() == [2**63 - 1, 2.0**64]
        with pytest.raises(ClientError, match="out of range"):
            db.execute(query, url="file:///large.json").consume()
