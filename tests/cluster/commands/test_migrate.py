"""The parts of ``samyama migrate`` that need no server."""

import json
from collections.abc import Iterator
from io import BytesIO
from pathlib import Path
from typing import Any

import pytest
from click.testing import CliRunner

import samyama
from samyama._base.exit_codes import Exit
from samyama._cli import main
from samyama._transfer.encoder import SeedEncoder
from samyama._transfer.errors import BadInput
from samyama._transfer.migrate.comparison import Digest, differences, digest_of
from samyama._transfer.migrate.endpoint import Endpoint
from samyama._transfer.migrate.findings import has_problems
from samyama._transfer.migrate.privileges import parse_commands
from samyama._transfer.migrate.roles import RolePlan, Scope, plan_roles
from samyama._transfer.migrate.schema import Definition, read_schema, try_schema

GRAPH = (
    "CREATE (a:A {v: 1, zero: 0.0, at: datetime('2020-01-01T00:00[Europe/Berlin]'), l: ['a', 'b']}),"
    " (b:A {v: 2}), (c:A:B {v: 3}), (a)-[:R {w: 1}]->(b), (b)-[:R {w: 2}]->(c), (a)-[:S]->(c)"
)


@pytest.fixture(scope="module")
def database() -> Iterator[samyama.Database]:
    with samyama.open() as database:
        yield database


def digest(database: samyama.Database, graph: str) -> Digest:
    database.execute("MATCH (n) DETACH DELETE n")
    database.execute(graph)
    return digest_of(Endpoint("a test", database), lambda _: None)


def test_ids_and_order_do_not_matter(database: samyama.Database) -> None:
    reordered = (
        "CREATE (c:B:A {v: 3}), (b:A {v: 2}),"
        " (a:A {l: ['a', 'b'], at: datetime('2020-01-01T00:00[Europe/Berlin]'), zero: 0.0, v: 1}),"
        " (a)-[:S]->(c), (b)-[:R {w: 2}]->(c), (a)-[:R {w: 1}]->(b)"
    )
    assert differences(digest(database, GRAPH), digest(database, reordered)) == []


@pytest.mark.parametrize(
    ("old", "new", "pattern"),
    [
        ("v: 2", "v: 4", "(:`A`)"),
        ("v: 1", "v: 1.0", "(:`A`)"),
        ("v: 1", "v: true", "(:`A`)"),
        ("v: 1", "v: '1'", "(:`A`)"),
        ("v: 1", "u: 1", "(:`A`)"),
        ("0.0", "-0.0", "(:`A`)"),
        ("[Europe/Berlin]", "+01:00", "(:`A`)"),
        ("Berlin", "Paris", "(:`A`)"),
        ("T00:00", "T00:00:00.000000001", "(:`A`)"),
        ("['a', 'b']", "['b', 'a']", "(:`A`)"),
        (":A:B", ":A:C", "(:`A`:`B`)"),
        ("w: 2", "w: 3", "[:`R`]"),
        (":S", ":T", "[:`S`]"),
        ("[:S]->(c)", "[:S]->(b)", "[:`S`]"),
        ("(a)-[:S]", "(b)-[:S]", "[:`S`]"),
        ("(a)-[:S]->(c)", "(c)-[:S]->(a)", "[:`S`]"),
        ("(a)-[:S]->(c)", "(a)-[:S]->(c), (a)-[:S]->(c)", "[:`S`]"),
        # Every node keeps its degrees.
        ("(b), (b)-[:R {w: 2}]->(c)", "(c), (b)-[:R {w: 2}]->(b)", "[:`R`]"),
    ],
)
def test_one_difference_is_found(
    database: samyama.Database, old: str, new: str, pattern: str
) -> None:
    assert GRAPH.count(old) == 1
    mismatches = differences(digest(database, GRAPH), digest(database, GRAPH.replace(old, new)))
    assert any(line.startswith(f"{pattern}: ") for line in mismatches), mismatches


@pytest.mark.parametrize(
    "value",
    # Neo4j sends such a map in place of a value that the negotiated Bolt version lacks.
    [{"originalType": "VECTOR(2, INTEGER64)", "reason": "UNKNOWN_TYPE"}, [1, "a"], [None]],
)
def test_an_invalid_property_is_reported(value: Any) -> None:
    with pytest.raises(BadInput, match="cannot copy node 7: property `x`"):
        SeedEncoder(1, BytesIO()).add_rows([(7, [], {"x": value})], of_nodes=True)


@pytest.mark.parametrize(
    ("statement", "message"),
    [
        ("CREATE (:Intruder)", "unsupported index"),
        ("", "unsupported index"),
        (
            "CREATE FULLTEXT INDEX i FOR (n:A) ON EACH [n.v] OPTIONS {indexConfig: {`fulltext.analyzer`: 'url'}}",
            "url",
        ),
    ],
)
def test_a_definition_that_cannot_be_created_is_a_problem(
    database: samyama.Database, statement: str, message: str
) -> None:
    trial, schema = Endpoint("a test", database), [Definition("index", "i", "", statement)]
    created, (finding,) = try_schema(schema, [], trial)
    assert (created, finding.is_problem) == ([], True)
    assert message in finding.message
    assert not has_problems(try_schema(schema, ["i"], trial)[1])
    assert database.execute("MATCH (n:Intruder) RETURN n").value() == read_schema(trial) == []


def roles_for(
    source: list[str], target: tuple[str, ...] = (), prefix: str = "", *, is_home: bool = False
) -> RolePlan:
    """The database ``old`` becomes ``new``. It is the home of some users, or of all."""
    before, after = (
        parse_commands(["PUBLIC", "reader"], list(commands)) for commands in (source, target)
    )
    return plan_roles(before, after, Scope("old", "new", is_home, True, False), prefix)


@pytest.mark.parametrize(
    ("command", "copied"),
    [
        ("GRANT ACCESS ON DATABASE *", "GRANT ACCESS ON DATABASE `new`"),
        ("DENY IMMUTABLE WRITE ON GRAPH `old`", "DENY WRITE ON GRAPH `new`"),
        ("DENY ACCESS ON HOME DATABASE", "DENY ACCESS ON DATABASE `new`"),
        ("DENY EXECUTE PROCEDURE apoc.* ON DBMS", "DENY EXECUTE PROCEDURE apoc.* ON DBMS"),
        ("DENY LOAD ON ALL DATA", "DENY LOAD ON ALL DATA"),
        ("GRANT ACCESS ON HOME DATABASE", None),
        ("GRANT ACCESS ON DATABASE `new`", None),
        ("GRANT ALL DBMS PRIVILEGES ON DBMS", None),
        ("GRANT LOAD ON ALL DATA", None),
        ("GRANT SHOW TRANSACTION (ada) ON DATABASE *", None),
    ],
)
def test_a_privilege_is_narrowed_or_omitted(command: str, copied: str | None) -> None:
    plan = roles_for([f"{command} TO `r`"])
    assert plan.roles == {"r": [copied] if copied else []}
    assert not has_problems(plan.findings)


def test_privileges_of_public_are_copied_to_every_role() -> None:
    source = ["GRANT ACCESS ON HOME DATABASE TO `PUBLIC`", "DENY WRITE ON GRAPH * TO `PUBLIC`"]
    # The built-in roles of the target lack the DENY.
    assert has_problems(roles_for(source).findings)
    plan = roles_for(source, prefix="p_", is_home=True)
    assert not has_problems(plan.findings)
    assert plan.roles["p_reader"] == ["DENY WRITE ON GRAPH `new`", "GRANT ACCESS ON DATABASE `new`"]


@pytest.mark.parametrize(
    ("change", "home_of_all", "home_of_some", "in_target", "is_problem"),
    [
        ("GRANT", False, False, False, False),
        ("GRANT", True, True, False, False),
        ("GRANT", True, True, True, False),
        ("GRANT", False, True, True, True),
        ("GRANT", False, False, True, True),
        ("DENY", True, True, False, True),
        ("DENY", False, False, True, False),
    ],
)
def test_a_privilege_on_home_can_be_broader_in_the_target(
    change: str, home_of_all: bool, home_of_some: bool, in_target: bool, is_problem: bool
) -> None:
    roles = parse_commands([], [f"{change} TRAVERSE ON HOME GRAPH NODE * TO `PUBLIC`"])
    plan = plan_roles(roles, roles, Scope("old", "new", home_of_all, home_of_some, in_target), "")
    assert has_problems(plan.findings) == is_problem


def test_a_grant_on_home_in_the_target_is_reported() -> None:
    (finding,) = roles_for([], ("GRANT TRAVERSE ON HOME GRAPH NODE * TO `PUBLIC`",)).findings
    assert str(finding).endswith("for each user whose home it becomes: PUBLIC")


MATCH = "GRANT MATCH {*} ON GRAPH * NODE * TO"
BY_PROPERTY = "TRAVERSE ON GRAPH * FOR (n:A) WHERE n.secret = true TO `r`"


@pytest.mark.parametrize(
    ("source", "target", "prefix", "is_problem"),
    [
        ([f"DENY {BY_PROPERTY}"], (), "", True),
        (['DENY LOAD ON CIDR "10.0.0.0/8" TO `r`'], (), "", True),
        (["DROP DATABASE neo4j"], (), "", True),
        ([f"GRANT {BY_PROPERTY}"], (), "", False),
        ([f"{MATCH} `r`"], (f"{MATCH} `r`",), "", True),
        ([f"{MATCH} `r`"], (f"{MATCH} `r`",), "p_", False),
        ([f"{MATCH} `reader`"], (f"{MATCH} `reader`",), "", False),
        ([], (f"{MATCH} `reader`",), "", True),
        (["DENY WRITE ON GRAPH `old` TO `reader`"], (), "", True),
        ([], (f"{MATCH} `PUBLIC`",), "p_", True),
        (
            [f"{MATCH} `PUBLIC`", "DENY READ {a} ON GRAPH * TO `PUBLIC`"],
            (f"{MATCH} `PUBLIC`",),
            "p_",
            True,
        ),
    ],
)
def test_more_access_and_merged_roles_are_problems(
    source: list[str], target: tuple[str, ...], prefix: str, is_problem: bool
) -> None:
    assert has_problems(roles_for(source, target, prefix).findings) == is_problem


def test_files_of_queries_are_checked(tmp_path: Path) -> None:
    script, log = tmp_path / "app.cypher", tmp_path / "query.log"
    script.write_text(
        ":param x => 1\nMATCH (n {id: $x}) RETURN n;\nCALL gds.model.list();\n"
        "PROFILE RETURN apoc.coll.sum([1]);\nUSE other MATCH (n) RETURN n;\n"
        "CREATE INDEX $name FOR (n:A) ON (n.x);\nCREATE INDEX i FOR (n:A) ON (n.x);\n"
        "CREATE USER ada SET PASWORD 'hunter22';\n"
        "CREATE FULLTEXT INDEX i FOR (n:A) ON EACH [n.v] OPTIONS {indexConfig: {`fulltext.analyzer`: 'url'}}"
    )
    log.write_text('{"query": "RETURN 1"}\n{"event": "commit"}\n{"query": "RETURN nothing(1)"}\n')
    result = CliRunner().invoke(main, ["migrate", "check", str(script), str(log), "--json"])
    assert result.exit_code == Exit.FAILED, result.output
    response = json.loads(result.stdout)
    locations = [Path(finding["subject"]).name for finding in response["findings"]]
    assert locations == ["app.cypher:3", "app.cypher:8", "app.cypher:9", "query.log:3"]
    assert response["queries"] == 10
    assert "hunter22" not in result.output


def test_queries_and_patterns_in_strings_are_checked(tmp_path: Path) -> None:
    invalid = [
        "CALL apoc.periodic.iterate('MATCH (n) RETURN n', 'CALL apoc.lock.read.nodes([n])', {})",
        "CALL apoc.do.case([true, 'RETURN apoc.coll.reverse(l)'], '', {l: []})",
        "CALL apoc.cypher.run('RETURN (', {})",
        "CALL apoc.export.json.query('RETURN 1', 'out.json')",
        "RETURN apoc.number.parseInt($text, '0', 'ru')",
        "MATCH (n) WHERE n.name =~ '(?<=a)b' RETURN n",
        "RETURN apoc.text.replace($text, 'a(?=b)', '')",
    ]
    valid = [
        "CALL apoc.periodic.iterate('MATCH (n) RETURN n', 'SET n.k = apoc.coll.sum(n.l)', {})",
        "CALL apoc.when(true, 'RETURN x =~ \"a+\"', '', {x: 'a'})",
        "CALL apoc.export.json.query('RETURN 1', null, {stream: true})",
        "RETURN apoc.text.replace('(', '\\\\(', '(')",
    ]
    (script := tmp_path / "app.cypher").write_text(";\n".join(invalid + valid))
    result = CliRunner().invoke(main, ["migrate", "check", str(script), "--json"])
    locations = [Path(finding["subject"]).name for finding in json.loads(result.stdout)["findings"]]
    assert locations == [f"app.cypher:{line + 1}" for line in range(len(invalid))], result.output


@pytest.mark.parametrize(
    ("arguments", "code", "message"),
    [
        ("neo4j://me:hunter22@host --to data", Exit.USAGE, "must not contain credentials"),
        ("neo4j://host --to neo4j://host", Exit.USAGE, "together with --database"),
        ("neo4j://host --to data --timeout-s 5", Exit.USAGE, "--timeout-s needs a URI"),
        ("neo4j://host --to data --skip-roles --role-prefix p", Exit.USAGE, "no effect"),
        ("neo4j://host --to data --source-user ada", Exit.USAGE, "NEO4J_PASSWORD"),
        ("check empty.cypher --skip-graph", Exit.USAGE, "needs the URI"),
        ("check empty.cypher", Exit.USAGE, "no query"),
        ("check missing.cypher", Exit.USAGE, "missing.cypher"),
        ("compare neo4j://host --to data", Exit.USAGE, "not a data directory"),
        ("bolt://127.0.0.1:1 --to .", Exit.USAGE, "exists"),
        ("bolt://127.0.0.1:1 --to data", Exit.UNREACHABLE, "comes from the source"),
    ],
)
def test_usage_errors_are_explained(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, arguments: str, code: Exit, message: str
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("NEO4J_PASSWORD", raising=False)
    Path("empty.cypher").touch()
    result = CliRunner().invoke(main, ["migrate", *arguments.split()])
    assert (result.exit_code, message in result.output) == (code, True), result.output
    assert "hunter22" not in result.output
    assert not Path("data").exists()
