"""ORDER BY with LIMIT reads only the beginning of an index, and gives the rows that a full sort gives."""

from __future__ import annotations

from itertools import product

import samyama

NODES = (
    "UNWIND range(0, 5999) AS i"
    " CREATE (:A:B {i: i, x: [i / 20, i / 20.0, 's' + i / 20, duration({days: i}), [i], 0.0 / 0.0][i % 6]})"
)
RANGES = ("n.x < 200", "n.x >= 10.5", "5 < n.x <= 290", "n.x > 's1'", "n.x <= [4000]", "n.x < null")


def test_the_rows_are_those_without_an_index() -> None:
    with samyama.open() as database:
        database.execute(NODES).consume()
        database.execute("CREATE INDEX FOR (n:A) ON (n.x)").consume()
        for bounds, order, limit in product(RANGES, ("ASC", "DESC"), (3, 700)):
            rest = f"WHERE {bounds} AND n.i % 5 > 0 RETURN n.i ORDER BY n.x {order}, -n.i LIMIT {limit}"
            result = database.execute(f"PROFILE MATCH (n:A) {rest}")
            assert result.fetch_all() == database.execute(f"MATCH (n:B) {rest}").fetch_all(), rest
            operator = result.consume().profile
            assert operator is not None
            while operator["operatorType"] != "NodeIndexSeek":
                operator = operator["children"][0]
            assert operator["rows"] < 2 * limit + 20, rest
