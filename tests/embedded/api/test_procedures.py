"""Table and query procedures defined on an open database: behaviour, errors and visibility."""

from pathlib import Path

import pytest

import samyama
from samyama._cypher.procedures import Field
from samyama._engine.config.schema import Procedures, Settings
from samyama._engine.procedures.defined import parse_signature
from samyama.errors import QueryError

CODES = "codes(in :: INTEGER?) :: (out :: STRING?)"


def test_a_table_procedure_filters_by_its_arguments() -> None:
    with samyama.open() as db:
        db.define_procedure(CODES, rows=[[1, "one"], [1, "it's"], [None, "none"], [3, None]])
        assert [row[0] for row in db.execute("CALL codes(1)")] == ["one", "it's"]
        assert db.execute("CALL codes(null)").single(strict=True)[0] == "none"
        assert db.execute("CALL codes($in)", {"in": 3}).single(strict=True)[0] is None
        with pytest.raises(QueryError, match="codes expected INTEGER for `in`, got Float") as error:
            db.execute("CALL codes($in)", {"in": 1.0})
        assert (error.value.error_type, error.value.phase) == ("TypeError", "runtime")


def test_an_integer_is_accepted_as_a_float() -> None:
    with samyama.open() as db:
        db.define_procedure("half(x :: FLOAT) :: (y :: FLOAT)", "RETURN x / 2 AS y")
        for call in ("half(3)", "half($x)"):
            assert db.execute(f"CALL {call}", {"x": 3}).single(strict=True)[0] == 1.5


def test_each_part_of_a_union_sees_the_arguments_and_columns_have_the_declared_order() -> None:
    with samyama.open() as db:
        body = (
            "RETURN 0 AS y, x + 1 AS x UNION RETURN 1 AS y, (x + 2) AS x ORDER BY (x); // the end"
        )
        db.define_procedure("both(x :: INTEGER) :: (x :: INTEGER, y :: INTEGER)", body)
        assert db.execute("CALL both(1)").values() == [[2, 0], [3, 1]]


def test_merged_nodes_may_have_unique_values() -> None:
    with samyama.open() as db:
        db.execute("CREATE CONSTRAINT FOR (n:N) REQUIRE n.id IS UNIQUE").consume()
        merge = "CREATE (a:N {id: 1}), (b:N {id: 2}) WITH * CALL apoc.refactor.mergeNodes([a, b]) YIELD node"
        assert db.execute(f"{merge} RETURN node.id").value() == [2]


def test_a_call_without_rows() -> None:
    with samyama.open() as db:
        db.define_procedure(CODES, rows=[[1, "one"]])
        assert db.execute("CALL codes(9)").fetch_all() == []


def test_a_procedure_without_columns_keeps_the_rows() -> None:
    with samyama.open() as db:
        db.define_procedure("nothing() :: ()", rows=[])
        assert db.execute("CALL nothing()").keys() == []
        assert (
            db.execute("UNWIND [1, 2] AS x CALL nothing() RETURN sum(x)").single(strict=True)[0]
            == 3
        )


def test_redefinition_invalidates_cached_plans() -> None:
    with samyama.open() as db, samyama.open() as other:
        for greeting in ("first", "second"):
            db.define_procedure("greet() :: (text :: STRING)", f"RETURN '{greeting}' AS text")
            assert db.execute("CALL greet()").single(strict=True)[0] == greeting
        with pytest.raises(QueryError, match="no procedure with the name `greet`") as error:
            other.execute("CALL greet()")
        assert error.value.detail == "ProcedureNotFound"


def test_a_body_may_call_an_earlier_procedure_and_write() -> None:
    with samyama.open() as db:
        db.define_procedure(
            "make(name :: STRING) :: VOID", "CREATE (:N {name: name})", mode="WRITE"
        )
        body = "UNWIND names AS name CALL make(name) RETURN count(*) AS made"
        db.define_procedure(
            "make.all(names :: LIST<STRING>) :: (made :: INTEGER)", body, mode="WRITE"
        )
        assert db.execute("CALL make.all(['a', 'b'])").single(strict=True)[0] == 2
        assert db.execute("MATCH (n:N) RETURN count(n)").single(strict=True)[0] == 2


@pytest.mark.parametrize(
    ("signature", "body", "reason"),
    [
        ("no signature", "RETURN 1 AS a", "is not a valid signature"),
        ("p(a) :: (b :: ANY)", "RETURN 1 AS b", "not a list of name :: TYPE"),
        ("p(a :: ANY, a :: ANY) :: (b :: ANY)", "RETURN 1 AS b", "a name twice"),
        ("p() :: (b :: ANY)", "RETURN 1 AS c", "does not return its column `b`"),
        ("p() :: (b :: ANY)", "RETURN c AS b", "Variable `c` not defined"),
        (
            "p() :: (b :: ANY)",
            "CREATE (n) RETURN n AS b",
            "whose mode is READ, cannot contain updating clauses",
        ),
        ("p() :: (b :: ANY)", "CALL p() YIELD b RETURN b", "no procedure with the name `p`"),
        ("db.LABELS() :: (b :: ANY)", "RETURN 1 AS b", "already a procedure"),
        ("p() :: VOID", "DROP USER x", "not a command"),
    ],
)
def test_errors_are_reported_at_definition(signature: str, body: str, reason: str) -> None:
    with samyama.open() as db:
        with pytest.raises(ValueError, match=reason):
            db.define_procedure(signature, body)
        with pytest.raises(QueryError):
            db.execute("CALL p()")


def test_rows_must_match_the_signature() -> None:
    with samyama.open() as db:
        with pytest.raises(ValueError, match="a row of 1 values where the signature has 2"):
            db.define_procedure(CODES, rows=[[1]])
        with pytest.raises(ValueError, match="cannot be used in the table"):
            db.define_procedure(CODES, rows=[[1, object()]])
        with pytest.raises(ValueError, match="either a body or rows"):
            db.define_procedure(CODES)


def test_signature_parsing() -> None:
    name, arguments, columns = parse_signature(
        "a.b (x :: INTEGER? , `y z` = 'd' :: STRING) :: (out :: LIST<ANY>) "
    )
    assert (name, columns) == ("a.b", (Field("out", "LIST<ANY>"),))
    assert [(a.name, a.type, a.default) for a in arguments] == [
        ("x", "INTEGER?", None),
        ("y z", "STRING", "'d'"),
    ]


def test_a_file_defines_procedures_and_its_errors_name_it(tmp_path: Path) -> None:
    path = tmp_path / "mine.toml"
    path.write_text(
        '[[procedure]]\nsignature = "one() :: (n :: INTEGER)"\nbody = "RETURN 1 AS n"\n'
    )
    settings = Settings(procedures=Procedures(file=str(path)))
    with samyama.open(settings=settings) as db:
        assert db.execute("CALL one()").single(strict=True)[0] == 1
    for text, reason in [
        ("[[procedure]]\nsignature = 'x'\nbody = ''", "is not a valid signature"),
        ("[[procedure]]\nsignature = 'x() :: VOID'", "body"),
        ("[procedures]", "only \\[\\[procedure\\]\\]"),
        ("[[procedure]]\nmod = 'WRITE'", "unknown field `mod`"),
        ("oops", "mine.toml"),
    ]:
        path.write_text(text)
        with pytest.raises(ValueError, match=reason) as error:
            samyama.open(settings=settings)
        assert str(path) in str(error.value)
    path.unlink()
    with pytest.raises(ValueError, match="cannot be read"):
        samyama.open(settings=settings)
