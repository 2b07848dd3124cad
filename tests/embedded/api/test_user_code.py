"""User-defined procedures and functions behave the same in-process and in workers."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from tests.embedded.api.procedure_library import user_code

import samyama
from samyama._engine.config.schema import Procedures, Settings
from samyama._engine.procedures.user_code import UserCode
from samyama.errors import SamyamaError

VALUES = """[null, true, 1, 1.5, 'é', [1, [2]], {a: {b: 1}}, date(), localtime('00:00:00.000000001'),
    time('12:00+01:00'), datetime('2026-10-25T02:30+01:00[Europe/Berlin]'), date('+20000-01-01'), duration('P1M2DT3S'),
    point({x: 1, y: 2}), uuid(0, 7), vector([1, 2], 2, INT8), a, r, p, [a, {r: r}]]"""


@pytest.fixture(scope="module", params=["registered", "in workers"])
def mode(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture(scope="module")
def shared_database(mode: str) -> Iterator[samyama.Database]:
    modules = (user_code.__file__,) if mode == "in workers" else ()
    with samyama.open(
        settings=Settings(procedures=Procedures(modules=modules, workers_max=1))
    ) as db:
        for code in [] if modules else vars(user_code).values():
            if isinstance(code, UserCode):
                db.register(code)
        yield db


@pytest.fixture
def db(shared_database: samyama.Database) -> samyama.Database:
    shared_database.execute("MATCH (n) DETACH DELETE n")
    return shared_database


def test_every_value_round_trips(db: samyama.Database) -> None:
    query = f"""CREATE p = (a:A {{x: 1}})<-[r:R]-() WITH * UNWIND {VALUES} AS x
        CALL user.read('RETURN $given', x) YIELD value
        WITH * WHERE x IS NOT NULL AND NOT (x = value AND x = user.same(x)) RETURN x"""
    assert db.execute(query).value() == []


@pytest.mark.parametrize(
    ("query", "values"),
    [
        ("RETURN [user.scaled(2), USER.SCALED(2.5, 4), user.scaled(null), user.scaled(1, null)]",
            [[4.0, 10.0, None, 2.0]]),
        ("UNWIND range(1, 1100) AS i RETURN DISTINCT user.batchSize(i)", [512, 76]),
        ("UNWIND [1, null, 2] AS i RETURN user.batchSize(i)", [2, None, 2]),
        ("UNWIND range(1, 40) AS i UNWIND range(1, 40) AS j WITH i, j, user.same(i * j) AS k RETURN sum(k + i)",
            [705_200]),
        ("UNWIND [1, 0] AS i RETURN user.inverse(i) LIMIT 1", [1.0]),
        ("UNWIND [1, 0] AS i WITH i WHERE i <> 0 AND user.inverse(i) = 1 RETURN i", [1]),
        ("UNWIND [1, 0] AS i RETURN CASE WHEN i <> 0 THEN user.inverse(i) END", [1.0, None]),
        ("UNWIND [2, 1, 2] AS i RETURN user.same(i), count(*) ORDER BY user.same(i)", [1, 2]),
        ("CREATE (n) WITH n UNWIND ['a', 'b'] AS name SET n.name = name RETURN user.name(n)", ["b", "b"]),
        ("CREATE (n {name: 'a'}) WITH n UNWIND [1, 2] AS i WITH n, [x IN [n] | user.name(x)] AS was"
            " SET n.name = 'b' RETURN was", [["a"]] * 2),
        ("CALL user.count() YIELD value CALL user.read('RETURN user.same($given)', value) YIELD value AS x"
            " RETURN x LIMIT 2", [0, 1]),
        ("UNWIND [apoc.text.repeat('xxxxxxxxx', 100000)] AS s UNWIND range(1, 40) AS i"
            " RETURN sum(size(user.same(s)))",
            [36_000_000]),
        ("CALL user.commit('CREATE ({x: user.same(1)})')", [None]),
        ("CALL user.read('UNWIND range(1, 300) AS i RETURN i') YIELD value"
            " CALL (value) { CREATE ({x: user.same(value)}) } IN TRANSACTIONS OF 100 ROWS RETURN count(*)", [300]),
        ("CALL user.write('CREATE (:New)') MATCH (n:New) RETURN count(n)", [1]),
        ("SHOW USER DEFINED FUNCTIONS YIELD name, signature WHERE name = 'user.scaled' RETURN signature",
            ["user.scaled(number :: FLOAT, byFactor = 2 :: INTEGER) :: FLOAT"]),
    ],
)  # fmt: skip
def test_results(db: samyama.Database, query: str, values: list[object]) -> None:
    assert repr(db.execute(query).value()) == repr(values)


@pytest.mark.parametrize(
    ("query", "message"),
    [
        (
            "RETURN user.inverse(0)",
            r"function `user.inverse`.*ZeroDivisionError.*user_code, line \d+",
        ),
        ("RETURN user.misbehave('reject')", "not today$"),
        ("RETURN user.misbehave('object')", "expected a Cypher value, got object"),
        ("RETURN user.misbehave('complex')", "expected a Cypher value, got clongdouble"),
        ("RETURN user.integer('1')", "expected INTEGER, got str"),
        ("RETURN user.misbehave('large')", "more than 32 MiB"),
        ("RETURN user.keyed(1)", "must return a list"),
        ("CALL user.threads()", "only on the thread of that call"),
        ("RETURN user.integer(true)", "expected INTEGER, got bool"),
        ("RETURN user.inverse('1')", "Type mismatch"),
        ("UNWIND [1, 'a'] AS x RETURN user.inverse(x)", "expected INTEGER for `number`"),
        ("RETURN user.inverse()", "takes 1 argument"),
        ("RETURN user.invers(1)", "user.inverse"),
        ("CALL user.same(1)", "no procedure"),
        ("CALL user.read('CREATE (n) RETURN n') YIELD value RETURN 1", "may only read"),
        ("CALL user.arrays('none', []) YIELD value RETURN 1", "does not exist"),
    ],
)
def test_an_error_fails_its_statement_and_changes_nothing(
    db: samyama.Database, query: str, message: str
) -> None:
    with pytest.raises(SamyamaError, match=message):
        db.execute(f"CREATE (:Before) WITH 1 AS one {query}").consume()
    assert db.execute("MATCH (n) RETURN user.same(count(n))").value() == [0]


def test_a_projection_is_read_as_arrays_and_a_result_is_written_back(
    db: samyama.Database, mode: str
) -> None:
    db.execute(
        "CREATE (a:P {n: 1})-[:R {weight: 2}]->(b:P {n: 2}), (a)-[:R {weight: 0.5}]->(b),"
        " (b)-[:R {weight: 4}]->(a), (:P {n: 3})"
    )
    db.execute("CALL gds.graph.project('g', {P: {properties: 'n'}}, {R: {properties: 'weight'}})")
    db.execute("CALL gds.fastRP.mutate('g', {embeddingDimension: 4, mutateProperty: 'e'})")
    (arrays,) = db.execute("CALL user.arrays('g', ['n', 'e'])").value()
    assert arrays == {
        "offsets": [0, 2, 3, 3],
        "targets": [1, 1, 0],
        "n": [1, 2, 3],
        "e": db.execute("CALL gds.graph.nodeProperty.stream('g', 'e')").value("propertyValue"),
        "is_shared": mode == "registered",
        "is_writable": False,
    }
    db.execute("MATCH (p:P {n: 3}) DELETE p")
    assert db.execute("CALL user.strength('g')").value() == [2]
    assert db.execute("MATCH (p:P) RETURN p.strength ORDER BY p.n").value() == [2.5, 4.0]


def test_a_node_of_another_database_can_be_read_and_not_returned(db: samyama.Database) -> None:
    for command in ("COMPOSITE DATABASE all", "ALIAS all.shard FOR DATABASE neo4j"):
        db.execute(f"CREATE {command}")
    db.execute("CREATE (:P {name: 'Ada'})")
    query, session = (
        "CALL () { USE all.shard MATCH (n) RETURN n } RETURN ",
        db.session(database="all"),
    )
    assert session.run(query + "user.name(n)").value() == ["Ada"]
    with pytest.raises(SamyamaError, match="not stored in this database"):
        session.run(query + "user.same([n])")


def test_a_function_cannot_query_the_database_that_calls_it() -> None:
    with samyama.open() as db, samyama.open() as other:

        @samyama.function("test.ask")
        def ask(is_own: bool) -> int:
            return len((db if is_own else other).execute("RETURN 1").value())

        db.register(ask)
        with pytest.raises(SamyamaError, match="could deadlock: make it a procedure"):
            db.execute("RETURN test.ask(true)").consume()
        assert db.execute("RETURN test.ask(false)").value() == [1]


def test_an_invalid_declaration_is_rejected_and_others_are_kept(tmp_path: Path) -> None:
    def one() -> int:
        return 1

    def without_context(number: int) -> None:
        raise AssertionError(number)

    with samyama.open() as db:
        db.register(samyama.function("own.one")(one))
        db.define_procedure("own.two() :: (two :: INTEGER)", "RETURN own.one() + 1 AS two")
        for name in ("one", "apoc.coll.sum", "db.labels"):
            with pytest.raises(ValueError, match=r"namespace|already"):
                db.register(samyama.function(name)(one))
        with pytest.raises(TypeError, match="needs the decorator"):
            db.register(one)
        with pytest.raises(TypeError, match="ProcedureContext first, before `number`"):
            samyama.procedure("own.three")(without_context)
        assert db.execute("CALL own.two()").value() == [2]
    for text, message in [
        ("import nothing_like_it", "ModuleNotFoundError"),
        ("", "has no samyama"),
    ]:
        (tmp_path / "wrong.py").write_text(text)
        with pytest.raises(ValueError, match=f"procedures.modules: .*{message}"):
            samyama.open(
                settings=Settings(procedures=Procedures(modules=(f"{tmp_path}/wrong.py",)))
            )
