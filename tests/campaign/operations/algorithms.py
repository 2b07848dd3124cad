"""Graph algorithms. Each call goes to another member, and the leader may change between two of them."""

from __future__ import annotations

from tests.campaign.registry import operation
from tests.campaign.run import LINEARIZABLE, Finding, Run, Skip


@operation()
def run_an_algorithm(run: Run) -> None:
    """Each node of a batch has one relationship, to itself, so it is a component of its own."""
    database = run.pick(run.model.started())
    number, batch = run.pick(database.certain().items())
    # A call whose answer was lost may have made its projection, so each attempt makes its own.
    rows = "MATCH (n:Item {batch: $batch})-[:OF]->(m) WITH collect([n, m]) AS all WITH all, randomUUID() AS name"
    project = f"{rows} UNWIND all AS one RETURN gds.graph.project(name, one[0], one[1]).graphName"
    [[name]] = run.read(project, {"batch": number}, db=database.name)
    algorithm = run.pick(["wcc", "scc"])
    count = (
        f"CALL gds.{algorithm}.stream($name) YIELD componentId RETURN count(DISTINCT componentId)"
    )
    for query in (count, "CALL gds.graph.drop($name) YIELD nodeCount"):
        action = run.statement(query, {"name": name}, db=database.name, **LINEARIZABLE)
        # A new leader has no projection.
        outcome = run.send(action, expected="ProcedureCallFailed")
        if outcome.told != "acknowledged":
            raise Skip
        if outcome.value != [[batch.nodes]]:
            raise Finding(
                "wrong algorithm", f"{query} gives {outcome.value} for batch {number}: {batch}"
            )


@operation()
def project_a_database(run: Run) -> None:
    """A projection has each certain batch with all its relationships."""
    database = run.pick(run.model.started())
    number, batch = run.pick(database.certain().items())
    query = """
        CALL gds.degree.stream({nodeProjection: 'Item', relationshipProjection: '*'}) YIELD nodeId, score
        WHERE gds.util.asNode(nodeId).batch = $batch RETURN toInteger(sum(score))"""
    if (found := run.read(query, {"batch": number}, db=database.name)) != [[batch.nodes]]:
        raise Finding("wrong algorithm", f"the degrees of batch {number} are {found}: {batch}")
