"""Runs the scripts in ``tests/embedded/features`` against both databases."""

from collections.abc import Iterator
from typing import Any

from tests.embedded.against_neo4j.known import Difference, KnownDifferences
from tests.embedded.against_neo4j.matrix import results_match
from tests.embedded.against_neo4j.runner import error_text
from tests.embedded.against_neo4j.wire import text_of
from tests.embedded.features.scripts import Script, parameters_of
from tests.support.markdown import blocks, statements

from samyama.testing.bolt import BoltConnection, BoltFailure

__all__ = ["compare", "clear_database"]

#: Some statements would take Neo4j hours.
TIMEOUT_MS = 5_000
#: Neo4j Community has neither roles nor several databases. An administrator would also switch our authentication on.
NOT_COMPARED = ("composite_databases", "databases", "privileges", "roles", "users")


def compare(
    script: Script, samyama: BoltConnection, neo4j: BoltConnection, known: KnownDifferences
) -> Iterator[Difference | None]:
    """Yield the difference for each statement, or None."""
    if script.path.stem in NOT_COMPARED:
        return
    for connection in (samyama, neo4j):
        clear_database(connection)
    number = 0
    for source in blocks(script.path, "cypher"):
        queries, parameters = parameters_of(source)
        for statement in statements(queries):
            number += 1
            ours, theirs = (_result(conn, statement, parameters) for conn in (samyama, neo4j))
            if _results_match(ours, theirs):
                yield None
                continue
            location = f"{script.path.name} {number}"
            exemption = known.exemption(
                (" ".join([script.path.name, *statement.split()]),), ours, theirs
            )
            yield Difference(f"{location}\n{statement}", location, ours, theirs, exemption)
            if _state(samyama) != _state(neo4j):
                # One side rejected a write, so later results are not comparable.
                return


def _state(conn: BoltConnection) -> list[Any]:
    """Return the entity counts, and the names of constraints and indexes."""
    counts = conn.run(
        "MATCH (n) OPTIONAL MATCH (n)-[r]->() RETURN count(DISTINCT n), count(r)"
    ).rows
    names = [
        conn.run(
            f"SHOW {kinds} YIELD name, type WHERE type <> 'LOOKUP' RETURN name ORDER BY name"
        ).rows
        for kinds in ("CONSTRAINTS", "INDEXES")
    ]
    return [counts, *names]


def _results_match(ours: str, theirs: str) -> bool:
    if ours.startswith("error ") and theirs.startswith("error "):
        return ours.split(":")[0] == theirs.split(":")[0]
    return results_match(ours, theirs)


def _result(conn: BoltConnection, statement: str, expressions: dict[str, str]) -> str:
    """Return the columns and the unordered rows."""
    try:
        parameters: dict[str, Any] = {
            name: conn.run(f"RETURN {text}").value for name, text in expressions.items()
        }
        reply = conn.run(statement, parameters, tx_timeout=TIMEOUT_MS)
    except BoltFailure as failure:
        return f"{error_text(failure)}: {failure.message}"
    rows = sorted(" | ".join(map(text_of, row)) for row in reply.rows)
    return "\n".join([" | ".join(reply.fields), *rows])


def clear_database(conn: BoltConnection) -> None:
    conn.run("MATCH (n) DETACH DELETE n")
    for kind, kinds in (("CONSTRAINT", "CONSTRAINTS"), ("INDEX", "INDEXES")):
        names = conn.run(f"SHOW {kinds} YIELD name, type WHERE type <> 'LOOKUP' RETURN name").rows
        for (name,) in names:
            conn.run(f"DROP {kind} `{name}`")
    # One script drops this index in Neo4j.
    conn.run("CREATE LOOKUP INDEX IF NOT EXISTS FOR (n) ON EACH labels(n)")
