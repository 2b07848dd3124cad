"""Graph algorithms. Each call goes to a random member, and the leader may change between two of them.

Each node of a batch has one relationship, to itself, so it is its own component.
"""

import math
from dataclasses import replace
from typing import Any

from tests.long.campaign.model import Batch, Database, Write
from tests.long.campaign.registry import operation
from tests.long.campaign.run import LINEARIZABLE, Finding, Run, Skip

from samyama.testing.bolt import BoltConnection, BoltFailure

#: A call whose response was lost may have created its projection, so each attempt uses a new one.
PROJECT = """
    MATCH (n:Item {batch: $batch})-[:OF]->(m) WITH collect([n, m]) AS all WITH all, randomUUID() AS name
    UNWIND all AS pair WITH name, pair[0] AS n, pair[1] AS m, {next: pair[0].version + 1} AS own
    RETURN gds.graph.project(name, n, m, {sourceNodeProperties: own, targetNodeProperties: own}).graphName"""
DROP = "CALL gds.graph.drop($name) YIELD nodeCount"
#: A new leader has no projection, and a call whose response was lost may have added its property.
ALLOWED_FAILURES = ("does not exist on database", "already exists")
#: The `write` mode commits at least this many values per transaction. The model forbids partial batches.
WRITTEN_NODES_MAX = 1_000


def _project(run: Run, database: Database, number: int) -> str:
    [[name]] = run.read(PROJECT, {"batch": number}, db=database.name)
    return str(name)


def _call(run: Run, query: str, name: str, **extra: Any) -> Any:
    """Return the rows of a statement about a projection. Raises: Skip: an allowed failure."""
    statement = run.statement(query, {"name": name}, **extra)
    # A follower sends a read transaction to the leader, unless it already has a snapshot. It then relays each call.
    earlier = run.pick([None, (), ("RETURN 1",)]) if extra.get("mode") == "r" else None
    run.trace(f"earlier statements of its transaction: {earlier}")

    def in_transaction(connection: BoltConnection) -> Any:
        connection.begin(**extra)
        results = [connection.run(text, {"name": name}) for text in (*(earlier or ()), query)]
        connection.commit()
        return results[-1].rows

    def action(connection: BoltConnection) -> Any:
        try:
            return (statement if earlier is None else in_transaction)(connection)
        except BoltFailure as failure:
            if any(message in str(failure) for message in ALLOWED_FAILURES):
                run.trace(str(failure)[:200])
                raise Skip from None
            raise

    outcome = run.send(action)
    if outcome.status != "acknowledged":
        raise Skip
    return outcome.value


def _expect_node_count(
    run: Run, database: Database, name: str, batch: Batch, *queries: str
) -> None:
    for query in queries:
        if (result := _call(run, query, name, db=database.name, **LINEARIZABLE)) != [[batch.nodes]]:
            raise Finding("wrong algorithm", f"{query} gives {result} for {batch}")


@operation()
def run_an_algorithm(run: Run) -> None:
    database = run.pick(run.model.started())
    number, batch = run.pick(database.known_batches().items())
    name, algorithm = _project(run, database, number), run.pick(["wcc", "scc"])
    count = (
        f"CALL gds.{algorithm}.stream($name) YIELD componentId RETURN count(DISTINCT componentId)"
    )
    _expect_node_count(run, database, name, batch, count, DROP)


@operation()
def mutate_a_projection(run: Run) -> None:
    """A later call finds the property that `mutate` has added, and the database does not get it."""
    database = run.pick(run.model.started())
    number, batch = run.pick(database.known_batches().items())
    name, algorithm = _project(run, database, number), run.pick(["wcc", "scc", "labelPropagation"])
    mutate = f"CALL gds.{algorithm}.mutate($name, {{mutateProperty: 'part'}}) YIELD nodePropertiesWritten"
    count = """
        CALL gds.graph.nodeProperty.stream($name, 'part') YIELD nodeId, propertyValue
        WITH gds.util.asNode(nodeId) AS n, propertyValue WHERE n IS NOT NULL AND n.part IS NULL
        RETURN count(DISTINCT propertyValue)"""
    _expect_node_count(run, database, name, batch, mutate, count, DROP)


@operation()
def filter_a_projection(run: Run) -> None:
    database = run.pick(run.model.started())
    number, batch = run.pick(database.known_batches().items())
    walk = """
        CALL gds.graph.filter(randomUUID(), $name, 'n.next > 0', '*') YIELD graphName
        CALL gds.randomWalk.stream(graphName, {walkLength: 2, walksPerNode: 1}) YIELD nodeIds
        WITH graphName, count(DISTINCT nodeIds) AS walks CALL gds.graph.drop(graphName) YIELD nodeCount RETURN walks"""
    _expect_node_count(run, database, _project(run, database, number), batch, walk, DROP)


@operation()
def write_a_result(run: Run) -> None:
    """The id of a component is its seed, and that is the next version. So the model sees an ordinary update."""
    database = run.pick(run.model.writable())
    number, batch = run.pick(
        batch for batch in database.known_batches().items() if batch[1].nodes <= WRITTEN_NODES_MAX
    )
    name, after = _project(run, database, number), replace(batch, version=batch.version + 1)
    query = f"""
        {run.pick(["", "MATCH (n:Item) WITH n LIMIT 1"])}
        CALL gds.wcc.write($name, {{seedProperty: 'next', writeProperty: 'version'}})
        YIELD nodePropertiesWritten RETURN nodePropertiesWritten"""
    # The procedure commits by itself, so after any error the values may have been written.
    write = Write(database, number, batch, after, query, {"name": name}, {"db": database.name})
    if (result := _call(run, query, name, **write.extra)) != [[batch.nodes]]:
        raise Finding("wrong algorithm", f"{query} gives {result} for {batch}")
    write.record("acknowledged")
    _expect_node_count(run, database, name, batch, DROP)


@operation()
def project_write_and_drop_for_each_row(run: Run) -> None:
    """All rows use one name, and each writes the same version."""
    database = run.pick(run.model.writable())
    number, batch = run.pick(
        batch for batch in database.known_batches().items() if batch[1].nodes <= WRITTEN_NODES_MAX
    )
    after, rows = replace(batch, version=batch.version + 1), run.random.randint(1, 3)
    query = f"""
        WITH randomUUID() AS name, {{next: {after.version}}} AS own UNWIND range(1, {rows}) AS row
        CALL (name, own) {{ MATCH (n:Item {{batch: {number}}})-[:OF]->(m)
          RETURN gds.graph.project(name, n, m, {{sourceNodeProperties: own, targetNodeProperties: own}}) AS graph }}
        CALL gds.wcc.write(name, {{seedProperty: 'next', writeProperty: 'version'}}) YIELD nodePropertiesWritten
        CALL gds.graph.drop(name) YIELD nodeCount RETURN nodePropertiesWritten"""
    write = Write(database, number, batch, after, query, {}, {"db": database.name})
    if (result := _call(run, query, "", **write.extra)) != [[batch.nodes]] * rows:
        raise Finding("wrong algorithm", f"{query} gives {result} for {batch}")
    write.record("acknowledged")


@operation()
def project_a_new_node(run: Run) -> None:
    """The projection would outlive a failure of the statement, and another node would get the id."""
    database = run.pick(run.model.writable())
    query = "CREATE (n:Item) WITH n, randomUUID() AS name RETURN gds.graph.project(name, n)"
    run.expect_failure("ProcedureCallFailed", run.statement(query, db=database.name))


@operation()
def rank_without_a_projection(run: Run) -> None:
    """A source passes its score only to itself, so that score is the sum of a geometric series."""
    database = run.pick(run.model.started())
    number, batch = run.pick(database.known_batches().items())
    sources, iterations = run.magnitude(1, batch.nodes), run.random.randint(1, 20)
    query = """
        MATCH (n:Item {batch: $batch}) WITH n LIMIT $sources WITH collect(n) AS sources
        CALL samyama.personalizedPageRank(sources, {maxIterations: $iterations}) YIELD node, score
        RETURN node.batch, count(*), min(score), max(score)"""
    parameters = {"batch": number, "sources": sources, "iterations": iterations}
    result = run.read(query, parameters, db=database.name)
    if [row[:2] for row in result] != [[number, sources]] or not all(
        math.isclose(score, 1 - 0.85**iterations, rel_tol=1e-6) for score in result[0][2:]
    ):
        raise Finding("wrong algorithm", f"the scores for {parameters} are {result}")


@operation()
def project_a_database(run: Run) -> None:
    """A projection has each known batch with all its relationships."""
    database = run.pick(run.model.started())
    number, batch = run.pick(database.known_batches().items())
    query = """
        CALL gds.degree.stream({nodeProjection: 'Item', relationshipProjection: '*'}) YIELD nodeId, score
        WHERE gds.util.asNode(nodeId).batch = $batch RETURN toInteger(sum(score))"""
    if (result := run.read(query, {"batch": number}, db=database.name)) != [[batch.nodes]]:
        raise Finding("wrong algorithm", f"the degrees of batch {number} are {result}: {batch}")
