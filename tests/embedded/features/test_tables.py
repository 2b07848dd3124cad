"""SHOW FUNCTIONS and SHOW PROCEDURES match what can be called."""

import pytest
from tests.embedded.against_neo4j.cases import case_files
from tests.embedded.features.scripts import SETTINGS

import samyama
from samyama import _core
from samyama._cypher.semantic.signatures import BY_NAME, Volatility
from samyama._engine.config.schema import Procedures, Settings
from samyama._engine.procedures import built_in
from samyama.errors import QueryError

#: Compiled to something other than an executor function.
REWRITTEN = {"exists", "file", "linenumber"}


#: Arguments that cannot be null.
REQUIRED_ARGUMENTS = {
    "percentile": "0.5",
    "predicate": "false",
    "start": "1",
    "end": "1",
    "step": "1",
    "key": "'k'",
    "props": "{}",
    "coordinateType": "FLOAT32",
    "metric": "EUCLIDEAN",
}
REJECTING_NULL = (
    ".truncate",
    ".fromEpoch",
    ".fromEpochMillis",
    ".fromLists",
    "gds.similarity.cosine",
    ".euclideanDistance",
    ".overlap",
    ".pearson",
)
#: The results of functions that do not propagate null.
NULL_RESULTS = (None, 0, [], [1], "NULL", "null", False, True, -1, {}, {"k": None})
#: Arguments for procedures that need specific values.
SPECIAL_ARGUMENTS = {
    "apoc.load.json": "'file:///shops.json'",
    "apoc.import.json": "'file:///graph.json'",
    "apoc.import.graphml": "'file:///graph.graphml', {}",
    "apoc.import.csv": "[{fileName: 'file:///graph.csv'}], null, {}",
    "apoc.export.cypher.schema": "null, {stream: true}",
    **{
        f"apoc.export.{form}.{variant}": f"{arguments}null, {{stream: true}}"
        for form in ("csv", "cypher", "graphml", "json")
        for variant, arguments in (
            ("all", ""),
            ("data", "null, null, "),
            ("graph", "{nodes: null, relationships: null}, "),
            ("query", "'MATCH (n) RETURN n', "),
        )
    },
    "db.index.vector.createNodeIndex": "'x', 'X', 'x', 3, 'cosine'",
    "apoc.periodic.iterate": "'RETURN 1 AS one', 'CREATE (:One)'",
    "apoc.periodic.commit": "'RETURN 0 LIMIT 1'",
    "apoc.create.nodes": "['A'], [{}]",
    "apoc.nodes.delete": "a, 1",
    "apoc.convert.setJsonProperty": "a, 'json', 1",
    **dict.fromkeys(("apoc.atomic.add", "apoc.atomic.subtract"), "a, 'x', 0"),
    **dict.fromkeys(
        ("apoc.cypher.run", "apoc.cypher.doIt", "apoc.cypher.runWrite"), "'RETURN 1 AS one', {}"
    ),
    **dict.fromkeys(("apoc.case", "apoc.do.case"), "[true, 'RETURN 1 AS one']"),
    **dict.fromkeys(("apoc.when", "apoc.do.when"), "true, 'RETURN 1 AS one', ''"),
}


def test_every_executor_function_is_listed_with_the_same_arity() -> None:
    implemented = dict(_core.functions())
    listed = {
        name: (function.min_arity, function.max_arity)
        for name, function in BY_NAME.items()
        if not (function.is_aggregating or function.body)
    }
    assert {name: listed.get(name) for name in implemented if name not in REWRITTEN} == {
        name: counts for name, counts in implemented.items() if name not in REWRITTEN
    }
    assert set(listed) - set(implemented) - REWRITTEN == set()


def test_every_function_runs() -> None:
    with samyama.open() as db:
        db.execute("CREATE COMPOSITE DATABASE whole WAIT").consume()
        # The functions with a body are compared with APOC, where many fail on null.
        for function in (function for function in BY_NAME.values() if not function.body):
            use = "USE whole " if function.category == "Graph" else ""
            for count in {
                function.min_arity,
                function.min_arity if function.max_arity is None else function.max_arity,
            }:
                names = [argument.name for argument in function.arguments[:count]]
                call_arguments = ", ".join(REQUIRED_ARGUMENTS.get(name, "null") for name in names)
                query = f"{use}RETURN {function.name}({call_arguments}) AS x"
                if function.name.startswith("gds.alpha.") or function.name.endswith(REJECTING_NULL):
                    # As in Neo4j, these reject null.
                    with pytest.raises(
                        samyama.errors.QueryError, match=r"got Null|must not be null"
                    ):
                        db.execute(query).consume()
                else:
                    actual = db.execute(query).single(strict=True)[0]
                    is_node = function.name == "apoc.create.vNode"
                    assert count == 0 or is_node or actual in NULL_RESULTS, function.name


def test_every_apoc_name_is_compared_with_real_apoc() -> None:
    statements = "".join(case.line for file in case_files() for case in file.cases)
    names = [entry.name for entry in (*BY_NAME.values(), *built_in().all())]
    missing = [name for name in names if name.startswith("apoc.") and f"{name}(" not in statements]
    assert missing == ["apoc.load.json"], "only this one needs files that Neo4j is not given"


def test_the_edition_is_a_setting() -> None:
    with samyama.open(settings=Settings(procedures=Procedures(edition="community"))) as db:
        assert db.execute("CALL dbms.components() YIELD edition").values() == [["community"]]


def test_every_procedure_runs() -> None:
    arguments = {
        "STRING": "'x'",
        "INTEGER": "1",
        "MAP": "{}",
        "LIST<STRING>": "[]",
        "LIST<FLOAT>": "[1.0]",
        "LIST<FLOAT> | VECTOR": "[1.0]",
        "LIST<ANY>": "[]",
        "LIST<MAP>": "[]",
        "LIST<NODE>": "[a]",
        "LIST<RELATIONSHIP>": "[r]",
        "BOOLEAN": "false",
        "NODE": "a",
        "RELATIONSHIP": "r",
        "ANY": "a",
    }
    with samyama.open(settings=SETTINGS) as db:
        for kind, target in (("FULLTEXT", "ON EACH [%s.x]"), ("VECTOR", "ON (%s.x)")):
            db.execute(f"CREATE {kind} INDEX {kind}_nodes FOR (n:A) {target % 'n'}").consume()
            db.execute(
                f"CREATE {kind} INDEX {kind}_relationships FOR ()-[r:T]-() {target % 'r'}"
            ).consume()
        # `tests/embedded/algorithms` runs those that need a projection.
        for procedure in (
            procedure for procedure in built_in().all() if not procedure.name.startswith("gds.")
        ):
            db.execute("MATCH (n) DETACH DELETE n").consume()
            db.execute("CREATE (:A {x: 1})-[:T {y: [1.5]}]->(:B:C)").consume()
            call_arguments = ", ".join(
                {"rels": "[r]", "value": "1"}.get(argument.name, arguments[argument.type])
                for argument in procedure.arguments
                if argument.default is None
            )
            if procedure.name.startswith("db.index.") and "query" in procedure.name:
                kind, variant = (
                    procedure.name.split(".")[2].upper(),
                    procedure.name.split("query")[1].lower(),
                )
                call_arguments = call_arguments.replace("'x'", f"'{kind}_{variant}'", 1)
            if procedure.name.startswith("db.cdc."):
                db.execute("ALTER DATABASE neo4j SET OPTION txLogEnrichment 'FULL'")
            call_arguments = SPECIAL_ARGUMENTS.get(procedure.name, call_arguments)
            kinds = {argument.type for argument in procedure.arguments}
            standalone = procedure.commits
            if not standalone and (
                procedure.mode == "WRITE" or kinds & {"ANY", "NODE", "RELATIONSHIP"}
            ):
                call_arguments = call_arguments.replace("[]", "['A']")
                columns = ", ".join(procedure.column_names)
                suffix = f" YIELD {columns} RETURN {columns}" if columns else ""
                result = db.execute(
                    f"MATCH (a:A)-[r:T]->() CALL {procedure.name}({call_arguments}){suffix}"
                )
            else:
                result = db.execute(f"CALL {procedure.name}({call_arguments})")
            assert result.keys() == procedure.column_names, procedure.name
            result.consume()


def test_a_function_sees_what_all_rows_have_written() -> None:
    """The table says which functions read the graph. One that is missing there would see partial changes."""
    with samyama.open() as db:
        db.execute("CREATE (:A {x: 0, y: 0})")
        write = "UNWIND [1, 2] AS i MATCH (a:A) SET a.x = i, a.y = i, a:$('L' + i) CREATE (a)-[:R]->() WITH a"
        for function in BY_NAME.values():
            if (
                function.is_aggregating
                or not function.arguments
                or function.volatility is Volatility.ROW
            ):
                continue
            others = [
                REQUIRED_ARGUMENTS.get(argument.name, "'x'")
                for argument in function.arguments[1 : function.min_arity]
            ]
            call = f"{function.name}({', '.join(['a', *others])})"
            try:
                rows = [row[0] for row in db.execute(f"{write} RETURN {call} AS found")]
            except QueryError:
                continue  # It takes no node.
            assert rows[0] == rows[1], f"{call} gave {rows}"
