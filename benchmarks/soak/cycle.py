"""The graph, the traffic, and one cycle of maintenance and faults. A cycle leaves the graph as large as it was."""

import tempfile
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from random import Random

import neo4j
from neo4j.exceptions import DriverError, Neo4jError

from benchmarks.live_traffic.jobs import back_up
from benchmarks.live_traffic.load import execute
from benchmarks.live_traffic.patterns import KEYS, Pattern
from samyama.testing import Cluster, Node, wait_until

__all__ = ["TIMEOUT_S", "run_cycle", "setup", "traffic"]

TIMEOUT_S = 900
_BATCHES = "IN TRANSACTIONS OF 5000 ROWS"
#: Each cycle replaces one generation of people.
_GENERATIONS = 5
_OUTAGE_S = 3
_QUIET_S = 10
_OUTCOME_UNKNOWN = "Neo.DatabaseError.Transaction.TransactionCommitFailed"


def _add_people(nodes: int, first: int, step: int) -> str:
    return f"""UNWIND range({first}, {nodes - 1}, {step}) AS id CALL (id) {{
        MERGE (p:Person {{id: id}}) ON CREATE SET p.name = 'person ' + id, p.score = id % 72
        WITH p, id MATCH (q:Person {{id: id / 2}}) MERGE (p)-[:KNOWS]->(q)
    }} {_BATCHES}"""


def setup(nodes: int) -> tuple[str, ...]:
    return (
        "CREATE CONSTRAINT FOR (c:Customer) REQUIRE c.id IS UNIQUE",
        "CREATE CONSTRAINT FOR (p:Person) REQUIRE p.id IS UNIQUE",
        f"UNWIND range(0, {KEYS - 1}) AS id CREATE (:Customer {{id: id, orders: 0}})",
        _add_people(nodes, 0, 1),
    )


def traffic(nodes: int) -> Pattern:
    return Pattern(
        "orders",
        setup=(),
        steps=(
            f"OPTIONAL MATCH (:Person {{id: $number * 7919 % {nodes}}})--(f) RETURN count(f) AS friends",
            """MATCH (c:Customer {id: $a}) SET c.orders = c.orders + 1
            CREATE (c)-[:PLACED]->(:Order {friends: $friends, at: timestamp()})""",
        ),
        applied="MATCH (c:Customer) RETURN sum(c.orders)",
        rate_per_s=50,
    )


def _jobs(nodes: int, cycle: int) -> Iterator[str]:
    generation = cycle % _GENERATIONS
    yield "CREATE INDEX names IF NOT EXISTS FOR (p:Person) ON p.name"
    yield f"MATCH (p:Person) CALL (p) {{ SET p.version = {cycle} }} {_BATCHES}"
    yield f"MATCH (p:Person) WHERE p.id % {_GENERATIONS} = {generation} CALL (p) {{ DETACH DELETE p }} {_BATCHES}"
    yield _add_people(nodes, generation, _GENERATIONS)
    yield "DROP INDEX names IF EXISTS"
    yield f"MATCH (o:Order) WHERE o.at < timestamp() - 60000 CALL (o) {{ DETACH DELETE o }} {_BATCHES}"


def _crash(node: Node) -> None:
    node.kill()
    time.sleep(_OUTAGE_S)
    node.start()
    node.wait_ready(TIMEOUT_S)


def _pause(node: Node) -> None:
    node.pause()
    time.sleep(_OUTAGE_S)
    node.resume()


def _restart(node: Node) -> None:
    node.restart(TIMEOUT_S)


_FAULTS: tuple[Callable[[Node], None], ...] = (_crash, _pause, _restart)


def _complete(driver: neo4j.Driver, statement: str) -> bool:
    """Return False if a fault has interrupted the statement."""
    try:
        execute(driver, statement, f"CALL db.awaitIndexes({TIMEOUT_S})")
    except DriverError:
        return False
    except Neo4jError as error:
        if error.is_retryable() or error.code == _OUTCOME_UNKNOWN:
            return False
        raise
    return True


def run_cycle(cluster: Cluster, driver: neo4j.Driver, nodes: int, cycle: int) -> None:
    """Run every job, one of them during a fault. The first node never restarts, so that it would reveal a leak."""
    jobs, fault = list(_jobs(nodes, cycle)), _FAULTS[cycle % len(_FAULTS)]
    random = Random(cycle)
    victim = cluster.leader() if fault is _pause else random.choice(cluster.nodes[1:])
    disturbed = random.choice(jobs)
    with ThreadPoolExecutor(1) as faults:
        for job in jobs:
            injected = [faults.submit(fault, victim)] if job == disturbed else []
            wait_until(job, partial(_complete, driver, job), TIMEOUT_S)
            for future in injected:
                future.result()
    with tempfile.TemporaryDirectory() as directory:
        back_up(cluster, directory)
    time.sleep(_QUIET_S)
