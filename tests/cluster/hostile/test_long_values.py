"""A timeout stops a statement promptly, even if it has few operations, each on a large nested value."""

import time
from contextlib import nullcontext

import pytest

import samyama
from samyama.errors import SamyamaError

#: The lists are equal, but not the same in memory. Each has 250,000 elements.
DOUBLED = "reduce(l = [1], i IN range(1, 16) | [l, l])"
LISTS = f"WITH [{DOUBLED}, 1] AS a, [{DOUBLED}, 1] AS b"
ROWS = f"{LISTS} UNWIND range(1, 900) AS i WITH a, i, CASE i WHEN 1 THEN a ELSE b END AS v"
#: Each traverses the lists about 900 times.
STATEMENTS = {
    "a quantifier": f"{LISTS} RETURN all(i IN range(1, 900) WHERE a = b)",
    "a comparison": f"{ROWS} RETURN count(v = a)",
    "a sort": f"{LISTS} UNWIND range(1, 250) AS i RETURN i ORDER BY CASE i % 2 WHEN 0 THEN a ELSE b END, i * 97 % 250",
    "DISTINCT": f"{ROWS} WITH DISTINCT v RETURN count(*)",
    "a grouping": f"{ROWS} WITH v, count(*) AS n RETURN sum(n)",
    "a maximum": f"{ROWS} RETURN size(max(v))",
    "IN": f"{LISTS} WITH [a] AS l, b UNWIND range(1, 900) AS i RETURN count(coalesce(b, i) IN l)",
}


@pytest.mark.parametrize("runtime", ["slotted", "pipelined"])
def test_a_timeout_is_checked_between_two_operations(runtime: str) -> None:
    with samyama.open() as database:

        def cpu_s(text: str, timeout_s: float | None = None) -> float:
            database.execute(f"EXPLAIN CYPHER runtime={runtime} {text}").consume()
            started = time.process_time()
            query = samyama.Query(f"CYPHER runtime={runtime} {text}", timeout=timeout_s)
            with pytest.raises(SamyamaError, match="timeout") if timeout_s else nullcontext():
                database.execute(query).fetch_all()
            return time.process_time() - started

        hundred_s = cpu_s(f"{LISTS} RETURN all(i IN range(1, 100) WHERE a = b)")
        for name, text in STATEMENTS.items():
            assert cpu_s(text, hundred_s / 3) < 2 * hundred_s, name
