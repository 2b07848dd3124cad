"""Times one query for each operator of the column runtime, row by row and in chunks, in the embedded engine.

Usage: ``python benchmarks/operators.py [NODES]``. Each node has three relationships. The table has the
shortest of several runs, in nanoseconds for each node of the graph. All runtimes must give the same rows.
"""

import sys
import time

import samyama
from samyama._engine.config.schema import Limits, Settings

RUNTIMES = ("slotted", "pipelined", "parallel")
BATCH_NODES = 50_000
QUERIES = {
    "scan and average": "MATCH (n:N) RETURN avg(n.x)",
    "filter": "MATCH (n:N) WHERE n.x > 500 AND n.city ENDS WITH '7' RETURN count(*)",
    "projection": "MATCH (n:N) WITH n.x * 2 + n.i AS y RETURN max(y)",
    "grouping by a string": "MATCH (n:N) RETURN n.city, count(*)",
    "distinct": "MATCH (n:N) WITH DISTINCT n.x AS x RETURN count(*)",
    "the ten largest": "MATCH (n:N) RETURN n.i ORDER BY n.x DESC LIMIT 10",
    "sort": "MATCH (n:N) WITH n ORDER BY n.x SKIP 1 RETURN count(*)",
    "expansion": "MATCH (:N)-[:R]->(b) RETURN sum(b.x)",
    "two steps, counted": "MATCH (:N)-[:R]->(:N)-[:R]->(:N) RETURN count(*)",
    "cycles": "MATCH (a:N)-[:R]->(b)-[:R]->(a) RETURN count(*)",
    "optional match": "MATCH (a:N) OPTIONAL MATCH (a)-[:R]->(b) WHERE b.x < 900 RETURN count(b)",
    "unwind": "MATCH (n:N) UNWIND [n.x, n.i] AS y RETURN sum(y)",
    "hash join": "MATCH (a:N), (b:N) WHERE a.x = b.x AND b.i < 1000 RETURN count(*)",
}
STATEMENTS = (
    "CREATE (:N {i: i, x: i * 7919 % 100003, city: 'city ' + (i * 31 % 100)})",
    "UNWIND [7, 101, 7919] AS k MATCH (a:N {i: i}), (b:N {i: i * k % $nodes}) CREATE (a)-[:R]->(b)",
)


def fill(database: samyama.Database, nodes: int) -> None:
    database.execute("CREATE INDEX FOR (n:N) ON (n.i)").consume()
    for statement in STATEMENTS:
        for first in range(0, nodes, BATCH_NODES):
            last = min(first + BATCH_NODES, nodes) - 1
            text = f"UNWIND range($first, $last) AS i {statement}"
            database.execute(text, first=first, last=last, nodes=nodes).consume()


def measure(database: samyama.Database, text: str) -> tuple[float, str]:
    """Returns the shortest time of a query in seconds, and its rows."""
    times_s: list[float] = []
    while len(times_s) < 2 or sum(times_s) < 0.3:
        started = time.perf_counter()
        rows = database.execute(text).fetch_all()
        times_s.append(time.perf_counter() - started)
    return min(times_s), repr(rows)


def main(nodes: int) -> None:
    with samyama.open(settings=Settings(limits=Limits(query_memory_bytes_max=4 << 30))) as database:
        fill(database, nodes)
        print(f"| ns per node | {' | '.join(RUNTIMES)} |\n| --- | --- | --- | --- |")
        for name, query in QUERIES.items():
            runs = [measure(database, f"CYPHER runtime={runtime} {query}") for runtime in RUNTIMES]
            assert len({rows for _, rows in runs}) == 1, f"the runtimes disagree about {query}"
            cells = " | ".join(f"{time_s / nodes * 1e9:.1f}" for time_s, _ in runs)
            print(f"| {name} | {cells} |", flush=True)


if __name__ == "__main__":
    main(int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000)
