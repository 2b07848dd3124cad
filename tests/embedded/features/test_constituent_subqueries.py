"""A subquery on a constituent is rewritten and sent as text. Its result equals that on the database itself."""

from collections.abc import Iterator

import pytest

import samyama
from samyama._cypher.semantic.signatures import FUNCTIONS
from samyama._engine.config.schema import Load, Settings
from samyama.errors import SamyamaError

LOAD = "LOAD CSV FROM 'file:///a.csv' AS row"
OUTER = "UNWIND [1, 2] AS t WITH t, {a: t} AS m, 'x' AS `a b`"
#: BODY stands for a query, which may begin with USE.
SUBQUERIES = [
    "CALL (t, m, `a b`) { BODY } RETURN *",
    "CALL (*) { BODY } RETURN *",
    "OPTIONAL CALL (t, m) { BODY } RETURN *",
    "CALL (t, m) { BODY UNION BODY } RETURN *",
    "CALL { WITH t, m BODY } RETURN *",
    "CALL { WITH t, m BODY UNION WITH * BODY } RETURN *",
    "CALL (t, m) { WITH t BODY } RETURN *",
    "RETURN COLLECT { WITH t BODY } AS result",
    "RETURN COUNT { WITH t, m BODY UNION WITH t, m BODY } AS result",
    "RETURN COUNT { BODY } AS result GROUP BY t, m.a, t + 1",
    "RETURN COUNT { BODY UNION BODY } AS result GROUP BY t, m.a, t + 1",
    "RETURN COUNT { BODY } AS result",
    "RETURN COUNT { BODY UNION BODY } AS result",
    "RETURN COUNT { BODY UNION ALL BODY } AS result",
    "RETURN EXISTS { BODY } AS result",
    "RETURN EXISTS { BODY UNION BODY } AS result",
    "RETURN COLLECT { BODY } AS result",
    "RETURN COLLECT { BODY UNION BODY } AS result",
]
BODIES = [
    "RETURN t",
    "RETURN t AS u",
    "RETURN t AS t",
    "RETURN (t)",
    "RETURN (t) AS u",
    "RETURN (t) AS t",
    "RETURN t + 1",
    "RETURN t + 1 AS u",
    "RETURN t AS u, t AS v",
    "RETURN t, m, t AS u",
    "RETURN `a b`",
    "RETURN `a b` AS `c``d`",
    "RETURN m {.a}",
    "RETURN m {.a} AS u",
    "RETURN m.a",
    "MATCH (n:N) RETURN m.a AS u ORDER BY m.a",
    "RETURN t // a comment\n",
    "RETURN t /* a comment */ AS u",
    "MATCH (n:N) RETURN DISTINCT t",
    "MATCH (n:N) RETURN DISTINCT t AS u ORDER BY u",
    "MATCH (n:N) RETURN t ORDER BY t LIMIT 1",
    "MATCH (n:N) RETURN t, count(*) ORDER BY count(*)",
    "MATCH (n:N) RETURN t AS u, count(*) AS c",
    "MATCH (n:N {v: t}) RETURN n.v",
    "MATCH (n:N {v: t}) WITH n.v AS u RETURN *",
    "MATCH (n:N {v: t}) WITH n.v AS u RETURN *, t AS w",
    "RETURN *",
    "WITH t RETURN *",
    "WITH t, 1 AS u RETURN *",
    "WITH t AS u RETURN u",
    "LET u = t RETURN u",
    "LET u = t RETURN *",
    "RETURN ALL t",
    "return(t), 'a', 'a' + t",
    "MATCH (n:N) RETURN n.v, t GROUP BY n.v, t",
    "MATCH (n:N) RETURN DISTINCT n.v ORDER BY n.v DESC SKIP 1",
    "CALL (t) { RETURN t AS u } RETURN u",
    "CALL (t) { RETURN 1 AS u } RETURN u",
    "CALL { WITH t RETURN t AS u } RETURN u",
    "RETURN s'{t}' AS u",
    "RETURN {t: 1} {.t, m} AS u",
    "RETURN [t IN [5] | t] AS u",
    "RETURN COUNT { RETURN t UNION RETURN t } AS u",
    "{ WHEN t = 1 THEN RETURN t AS u ELSE RETURN 0 AS u }",
    "{ RETURN t }",
    "{ RETURN t + 1 }",
    "{ RETURN t UNION RETURN t }",
    "{ RETURN t AS u UNION RETURN 1 AS u }",
    "{ RETURN 1 AS u NEXT RETURN t }",
    "{ RETURN t AS u NEXT RETURN u + 1 AS v }",
    "MATCH (n:N {v: t})",
    "MATCH (n:N {v: t}) FINISH",
]


@pytest.fixture(scope="module")
def database(tmp_path_factory: pytest.TempPathFactory) -> Iterator[samyama.Database]:
    (files := tmp_path_factory.mktemp("csv")).joinpath("a.csv").write_text("a\nb\n")
    settings = Settings(load=Load(csv_directory=str(files)))
    with samyama.open(tmp_path_factory.mktemp("constituent"), settings=settings) as database:
        database.execute_query("CREATE (:N {v: 1}), (:N {v: 1}), (:N {v: 3})")
        database.execute_query("CREATE COMPOSITE DATABASE whole WAIT")
        database.execute_query("CREATE ALIAS whole.part FOR DATABASE neo4j")
        yield database


def outcome(database: samyama.Database, name: str, query: str) -> object:
    try:
        return [record.data() for record in database.execute_query(query, database_=name).records]
    except SamyamaError as error:
        return error.code


@pytest.mark.parametrize("subquery", SUBQUERIES)
def test_use_does_not_change_the_result(database: samyama.Database, subquery: str) -> None:
    def outcomes(name: str, use: str) -> dict[str, object]:
        prefix = f"CYPHER 25 {OUTER} {subquery}"
        return {
            body: outcome(database, name, prefix.replace("BODY", use + body)) for body in BODIES
        }

    expected = outcomes("neo4j", "")
    assert sum(isinstance(rows, list) for rows in expected.values()) > len(BODIES) / 4
    assert outcomes("whole", "USE whole.part ") == expected


@pytest.mark.parametrize(
    "clause",
    [
        "CALL (y) { BODY RETURN y AS z }",
        "CALL (y) { BODY MATCH (n:N) WHERE n.v > y % 4 RETURN n.v AS z }",
        "CALL (y) { BODY RETURN y AS u } CALL (t) { BODY RETURN t AS z }",
        "CALL (y) { BODY RETURN y AS u } UNWIND [t, u] AS v CALL (v) { BODY RETURN v AS z }",
        "CALL (y) { BODY FINISH } WITH *, y AS z",
    ],
)
def test_pipelined_subqueries_keep_their_outer_rows(
    database: samyama.Database, clause: str
) -> None:
    query = f"{OUTER} UNWIND range(1, 70) AS y {clause} RETURN t, y, z ORDER BY t, y, z"
    expected = outcome(database, "neo4j", query.replace("BODY", ""))
    assert isinstance(expected, list)
    assert outcome(database, "whole", query.replace("BODY", "USE whole.part")) == expected


@pytest.mark.parametrize("body", ["{ WITH t RETURN t AS u }", "{ { WITH t RETURN t AS u } }"])
def test_an_importing_with_can_be_in_braces(database: samyama.Database, body: str) -> None:
    query = f"CYPHER 25 {OUTER} CALL {{ USE whole.part {body} }} RETURN u"
    assert outcome(database, "whole", query) == [{"u": 1}, {"u": 2}]


@pytest.mark.parametrize(
    "clause",
    [
        "WITH t WHERE t > 1",
        "WITH t LIMIT 0",
        "WITH t SKIP 1",
        "WITH t AS u",
        "FILTER t > 1",
        "LET u = t",
        "LIMIT 0",
    ],
)
@pytest.mark.parametrize("subquery", ["CALL (t) { BODY } RETURN u", "RETURN EXISTS { BODY }"])
def test_a_clause_that_changes_the_row_cannot_precede_use(
    database: samyama.Database, subquery: str, clause: str
) -> None:
    query = subquery.replace("BODY", f"{clause} USE whole.part RETURN 1 AS u")
    with pytest.raises(SamyamaError, match="USE can only appear"):
        database.execute_query(f"CYPHER 25 {OUTER} {query}", database_="whole")


@pytest.mark.parametrize(
    "body", ["MATCH (v:N {n: 1})", "MATCH (v:n)", "MATCH (v:N) WHERE v.n = 'n'"]
)
def test_a_key_label_or_string_does_not_import_a_node_of_its_name(
    database: samyama.Database, body: str
) -> None:
    outer = "CALL () { USE whole.part MATCH (n:N {v: 3}) RETURN n }"
    query = f"{outer} RETURN COUNT {{ USE whole.part {body} }} AS count"
    assert outcome(database, "whole", query) == [{"count": 0}]


def test_a_shadowed_column_is_imported_once(database: samyama.Database) -> None:
    query = (
        "UNWIND [{v: 1}, {v: 3}] AS a WITH DISTINCT a.v AS b"
        " WHERE any(b IN [1] WHERE b = a.v) AND EXISTS { USE whole.part MATCH ({v: b}) } RETURN b"
    )
    assert outcome(database, "whole", query) == [{"b": 1}]


@pytest.mark.parametrize(
    "query",
    [
        "LOAD CALL (row) { USE whole.part CREATE ({line: linenumber()}) }",
        "LOAD RETURN COLLECT { USE whole.part RETURN file() } AS files",
        "CALL () { USE whole.part LOAD RETURN row } RETURN linenumber()",
    ],
)
def test_the_position_in_a_file_does_not_cross_use(database: samyama.Database, query: str) -> None:
    with pytest.raises(SamyamaError, match="pass its value in a variable"):
        database.execute_query(query.replace("LOAD", LOAD), database_="whole")


@pytest.mark.parametrize(
    "query",
    [
        "USE whole.part LOAD RETURN linenumber() AS line",
        "CALL () { USE whole.part LOAD RETURN linenumber() AS line } RETURN line",
        "LOAD CALL () { USE whole.part RETURN 1 AS one } RETURN linenumber() AS line",
        "LOAD LET at = linenumber() CALL (at) { USE whole.part RETURN at AS line } RETURN line",
    ],
)
def test_the_position_in_a_file_is_known_on_its_side_of_use(
    database: samyama.Database, query: str
) -> None:
    assert outcome(database, "whole", query.replace("LOAD", LOAD)) == [{"line": 1}, {"line": 2}]


def test_a_function_that_calls_a_lookup_by_id_needs_a_graph_too() -> None:
    lookups = [f"{function.name}(" for function in FUNCTIONS if function.is_by_id]
    callers = [f for f in FUNCTIONS if any(lookup in f.body for lookup in lookups)]
    assert callers
    assert [function.name for function in callers if not function.is_by_id] == []
