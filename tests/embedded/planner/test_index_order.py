"""A seek reads only as much of an index as is needed, and gives the rows of a scan or of a full sort."""

from itertools import product

import pytest

import samyama

NODES = (
    "UNWIND range(0, 5999) AS i"
    " CREATE (:A:B {i: i, x: [i / 20, i / 20.0, 's' + i / 20, duration({days: i}), [i], 0.0 / 0.0][i % 6]})"
)
RANGES = ("n.x < 200", "n.x >= 10.5", "5 < n.x <= 290", "n.x > 's1'", "n.x <= [4000]", "n.x < null")


def test_rows_match_the_unindexed_query() -> None:
    with samyama.open() as database:
        database.execute(NODES).consume()
        database.execute("CREATE INDEX FOR (n:A) ON (n.x)").consume()
        for bounds, order, limit in product(RANGES, ("ASC", "DESC"), (3, 700)):
            tail = f"WHERE {bounds} AND n.i % 5 > 0 RETURN n.i ORDER BY n.x {order}, -n.i LIMIT {limit}"
            result = database.execute(f"PROFILE MATCH (n:A) {tail}")
            assert result.fetch_all() == database.execute(f"MATCH (n:B) {tail}").fetch_all(), tail
            operator = result.consume().profile
            assert operator is not None
            while operator["operatorType"] != "NodeIndexSeek":
                operator = operator["children"][0]
            assert operator["rows"] < 2 * limit + 20, tail


def test_a_seek_sees_the_index_as_of_its_start() -> None:
    """These seeks read the index three times while the statement changes its entries."""
    with samyama.open() as database:
        database.execute("UNWIND range(0, 2999) AS i CREATE (:A {x: i})-[:R {x: i}]->()").consume()
        database.execute("CREATE INDEX FOR (n:A) ON (n.x)").consume()
        database.execute("CREATE INDEX FOR ()-[n:R]-() ON (n.x)").consume()
        for pattern, (condition, change) in product(
            ("(n:A)", "()-[n:R]->()"),
            (("n.x >= 0", "+ 3000"), ("n.x >= 3000", "- 3000"), ("n.x IN range(0, 2999)", "+ 1")),
        ):
            query = f"MATCH {pattern} WHERE {condition} SET n.x = n.x {change} RETURN count(DISTINCT n), count(*)"
            assert [*database.execute(query).fetch_all()[0]] == [3_000, 3_000], query


@pytest.mark.parametrize("pattern", ["(n:%s)", "()-[n:%s]->()"])
@pytest.mark.parametrize("keys", ["n.x", "n.g, n.x", "n.g, n.x, n.i"])
def test_the_order_survives_equalities_and_later_clauses(pattern: str, keys: str) -> None:
    tails = (
        "RETURN n.x ORDER BY n.x %s LIMIT 70",
        f"RETURN n.x ORDER BY {'n.g DESC,' * ('g' in keys)} n.x %s LIMIT 5",
        "WITH n {.*, .i} AS m RETURN m.x ORDER BY m.x %s LIMIT 5",
        "RETURN n {.x} AS m ORDER BY m.x %s LIMIT 5",
        "RETURN DISTINCT n.x ORDER BY n.x %s LIMIT 3",
        "WITH n ORDER BY n.x %s WHERE n.i <> 7 UNWIND [1, 2] AS y RETURN n.x LIMIT 9",
        "CALL (n) { RETURN n.g AS g } RETURN n.x, g ORDER BY n.x %s SKIP 1 LIMIT 3",
    )
    with samyama.open() as database:
        for name in "AB":
            database.execute(f"""
                UNWIND range(0, 1499) AS i CREATE {pattern % name}
                SET n = {{i: i, g: [0, 1, [1]][i % 3], x: [i / 9, 's' + i / 9][i % 2]}}""")
        database.execute(f"CREATE INDEX FOR {pattern % 'A'} ON ({keys})").consume()
        for group, bounds, tail, order in product(
            (1, [1]), ("> 5", "<= 90", "STARTS WITH 's1'"), tails, ("ASC", "DESC")
        ):
            query = f"PROFILE MATCH {pattern} WHERE n.g = $g AND n.x {bounds} AND n.i >= 0 {tail % order}"
            indexed, plain = (database.execute(query % name, g=group) for name in "AB")
            assert indexed.fetch_all() == plain.fetch_all(), query
            assert ("scending" in str(indexed.consume().profile)) != (
                "STARTS" in bounds and order == "DESC"
            ), query
