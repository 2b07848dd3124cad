"""Procedures and functions in worker processes (``tests/long/campaign/user_code.py``), and results as Arrow streams."""

import time
from dataclasses import replace

from tests.cluster.query_api.client import QueryConnection
from tests.long.campaign.check import check_rows
from tests.long.campaign.model import CONTENT, Write
from tests.long.campaign.registry import operation
from tests.long.campaign.run import LINEARIZABLE, Finding, Run, Skip

from samyama.testing.bolt import BoltConnection
from samyama.testing.bolt.connection import DISCARD, PULL, RUN

INCREMENTS = [
    "CALL campaign.incrementInPython($batch)",
    "MATCH (n:Item {batch: $batch}) WITH n, campaign.next(n) AS version SET n.version = version",
]


def _increment(run: Run, query: str) -> Write:
    database = run.pick(run.model.writable())
    number, batch = run.pick(database.known_batches().items())
    after = replace(batch, version=batch.version + 1)
    return Write(database, number, batch, after, query, {"batch": number}, {"db": database.name})


@operation(2)
def write_in_python(run: Run) -> None:
    write = _increment(run, run.pick(INCREMENTS))
    run.pick([run.write, lambda candidate: run.write_pipelined([candidate])])(write)


@operation()
def crash_a_worker(run: Run) -> None:
    """The statement fails after its procedure has written, so the write must be rolled back."""
    write = _increment(run, f"{INCREMENTS[0]} RETURN campaign.crash()")
    if run.write(write, expected="ProcedureCallFailed").status == "acknowledged":
        raise Finding("no error", "a statement succeeded although its worker exited")


@operation()
def discard_one_of_two_python_results(run: Run) -> None:
    """Both calls share a worker, and compute their last rows ahead when the first result is discarded."""
    database, row_count = run.pick(run.model.started()), 3_000
    query = f"""
        UNWIND range(1, {row_count}) AS i
        RETURN CASE WHEN i = {row_count} THEN campaign.delayed(i, 0.3) ELSE i END"""

    def read_second(connection: BoltConnection) -> list[int]:
        connection.begin(mode="r", db=database.name)
        rows: list[list[int]] = []
        for received in ([], rows):
            connection.send((RUN, query, {}, {}), (PULL, {"n": 1}))
            connection.summary()
            connection.summary(received)
        time.sleep(0.1)
        connection.send((DISCARD, {"n": -1, "qid": 0}), (PULL, {"n": -1, "qid": 1}))
        connection.summary()
        connection.summary(rows)
        connection.commit()
        return [value for (value,) in rows]

    run.trace(f"two open results on {database.name}: {query}")
    outcome = run.send(read_second)
    if outcome.status != "acknowledged":
        raise Skip
    if outcome.value != list(range(1, row_count + 1)):
        raise Finding("wrong rows", f"the second result has {len(outcome.value)} rows")


@operation()
def read_a_projection_in_python(run: Run) -> None:
    database = run.pick(run.model.started())
    number, batch = run.pick(database.known_batches().items())
    query = """
        MATCH (n:Item {batch: $batch})-[:OF]->(m) WITH collect([n, m]) AS all WITH all, randomUUID() AS name
        UNWIND all AS pair WITH gds.graph.project(name, pair[0], pair[1]).graphName AS name
        CALL campaign.loops(name) YIELD count CALL gds.graph.drop(name) YIELD nodeCount RETURN count"""
    # A new leader has no projection.
    action = run.statement(query, {"batch": number}, db=database.name, **LINEARIZABLE)
    outcome = run.send(action, expected="ProcedureCallFailed")
    if outcome.status != "acknowledged":
        raise Skip
    if outcome.value != [[batch.nodes]]:
        raise Finding("wrong algorithm", f"batch {number} has {outcome.value} loops: {batch}")


@operation()
def read_as_arrow(run: Run) -> None:
    database = run.pick(run.model.started())
    before = database.batches.copy()
    outcome = run.send(
        lambda connection: connection.arrow(CONTENT, database.name),
        kind=QueryConnection,
    )
    if outcome.status != "acknowledged":
        raise Skip
    batches = {n: states | before.get(n, {None}) for n, states in database.batches.copy().items()}
    rows = [list(row.values()) for row in outcome.value.to_pylist()]
    check_rows(replace(database, batches=batches), rows, "in an Arrow stream")
