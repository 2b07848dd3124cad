"""GROUP BY with a unique key does not change a result. It may only reject a variable that is not a key."""

from collections.abc import Iterator
from itertools import product

import pytest

import samyama
from samyama.errors import SamyamaError

#: In all of them, `n` is the grouped node, and `first` is a constant one.
EXPRESSIONS = [
    "COUNT { (n)-->() }",
    "EXISTS { (n)-->(m) }",
    "size([(n)-->(m) | m])",
    "COUNT { MATCH (n)-->(m) RETURN n }",
    "EXISTS { MATCH (n)-->(m) WITH n, count(m) AS degree WHERE degree > 0 }",
    "COUNT { CALL (*) { MATCH (n)-->(m) RETURN m } RETURN m }",
    "COUNT { MATCH (first)-->(m) WITH first, m WHERE m.v > n.v - first.v RETURN m }",
    "size([(first)-->(m) WHERE m.v > n.v - first.v | m])",
    "COUNT { MATCH (m:N) WHERE EXISTS { (n)-->(m) } }",
    "size([(first)-->(m) WHERE EXISTS { (n)-->(m) } | m])",
    "COUNT { CALL () { MATCH (m:N) RETURN * } FILTER EXISTS { (m:N) WHERE m.v > n.v } }",
    "any(n IN [first] WHERE EXISTS { (n)-->(m) })",
    "[n IN [first] | n.v]",
]
KEYS = [
    "n",
    "n.v",
    "n.v - first.v",
    "n, n.v, EXISTS { (n)-->(m) }",
    "n.v, EXISTS { (n)-->(m) }",
    "n.v, EXISTS { (m:N) WHERE m.v > n.v }",
]
QUERIES = [
    "MATCH (first:N {v: 1}), (n:N) RETURN %s AS value %s",
    "MATCH (first:N {v: 1}) CALL (first) { MATCH (n:N) RETURN %s AS value %s } RETURN value",
]


@pytest.fixture(scope="module")
def database() -> Iterator[samyama.Database]:
    with samyama.open() as database:
        database.execute("CREATE (:N {v: 1})-[:R]->(:N {v: 2})-[:R]->(:N {v: 3})")
        yield database


@pytest.mark.parametrize("expression", EXPRESSIONS)
def test_a_unique_key_does_not_change_the_result(
    database: samyama.Database, expression: str
) -> None:
    for query, key in product(QUERIES, KEYS):
        expected = sorted(database.execute(query % (expression, "")).value())
        grouped = query % (expression, f"GROUP BY first, {key}")
        try:
            actual = sorted(database.execute(grouped).value())
        except SamyamaError as error:
            has_key = "n" in key.split(", ") or key in expression
            if has_key or "must be a key of GROUP BY" not in str(error):
                raise
        else:
            assert actual == expected, grouped


def test_a_sort_key_that_repeats_an_item_means_that_item(database: samyama.Database) -> None:
    query = "UNWIND [1, 12, 23] AS x RETURN x / 10 AS x GROUP BY x / 10 ORDER BY x / 10 DESC"
    assert database.execute(query).value() == [2, 1, 0]


@pytest.mark.parametrize(
    ("clauses", "message"),
    [
        ("RETURN COUNT { MATCH (n)-->(m) RETURN m AS n } GROUP BY n.v", "`n` must be a key"),
        ("RETURN [n IN [1] | count(n)] GROUP BY n.v", "inside a list comprehension"),
        ("RETURN n AS m GROUP BY m ORDER BY sum(COUNT { (m)-->() })", "an aggregate cannot use it"),
    ],
)
def test_a_name_with_another_meaning_is_rejected(
    database: samyama.Database, clauses: str, message: str
) -> None:
    with pytest.raises(SamyamaError, match=message):
        database.execute(f"MATCH (n:N) {clauses}")
