"""Regressions that the reference interpreter cannot check, because it has no plan cache, clock or APOC."""

import pytest

import samyama
from samyama.errors import SamyamaError


def test_a_carriage_return_ends_a_line_comment() -> None:
    with samyama.open() as database:
        assert database.execute("RETURN 1 //a\r+ 1\n AS x").value() == [2]
        assert database.execute("RETURN 1 //a\r- 1\n AS x").value() == [0]


def test_only_the_real_time_clock_advances_within_a_statement() -> None:
    query = """WITH datetime.realtime() AS before, datetime.statement() AS start
        CALL apoc.util.sleep(5)
        RETURN [datetime.realtime() >= before + duration('PT0.005S'), datetime.statement() = start]"""
    with samyama.open() as database:
        assert database.execute(query).value() == [[True, True]]


def test_any_property_is_null_for_a_value_without_properties() -> None:
    with samyama.open() as database:
        assert database.execute("RETURN apoc.any.property(date(), 'x')").value() == [None]


@pytest.mark.parametrize(
    ("query", "message"),
    [
        (r"RETURN '\u005Cn' AS x", "cannot be a Unicode escape"),
        (r"RETURN 'a\u2028b' =~ '(?ms)a$.b'", "U.2028"),
        ("RETURN apoc.map.fromPairs([[[1], 2]])", "scalars as keys"),
        ("CALL apoc.periodic.commit('RETURN 1.0 LIMIT 1')", "must return an integer"),
    ],
)
def test_a_result_that_would_differ_from_neo4j_is_an_error(query: str, message: str) -> None:
    with samyama.open() as database:
        database.execute("RETURN 'a cached plan' AS x")
        with pytest.raises(SamyamaError, match=message):
            database.execute(query).consume()


def test_virtual_relationships_of_different_batches_are_distinct() -> None:
    query = """MATCH (n) UNWIND [1, 2, 3] AS i
        CALL (n) { RETURN apoc.create.vRelationship(n, 'T', {}, n) AS r } IN TRANSACTIONS OF 1 ROW
        RETURN count(DISTINCT r)"""
    with samyama.open() as database:
        database.execute("CREATE ()")
        assert database.execute(query).value() == [3]


def test_a_seek_scans_once_in_a_transaction_that_is_older_than_its_index() -> None:
    with samyama.open() as database, database.session(default_access_mode="READ") as session:
        database.execute("UNWIND range(1, 100000) AS i CREATE (:N {id: i})")
        transaction = session.begin_transaction()
        transaction.run("RETURN 1").consume()
        database.execute("CREATE INDEX FOR (n:N) ON n.id")
        query = "MATCH (n:N) WHERE n.id IN range(-200000, 2) + [7.0, 'a', null] RETURN n.id"
        assert transaction.run(query).value() == [1, 2, 7]


def test_literals_that_name_the_entity_of_a_set_are_part_of_the_plan_key() -> None:
    query = "CREATE (a) WITH [a, a, a] AS l SET (l[1]).x = 7, (l[{}]).y = l[0].x RETURN l[0].y AS y"
    with samyama.open() as database:
        actual = [database.execute(query.format(index)).value() for index in (2, 1, 2)]
    assert actual == [[7], [None], [7]]
