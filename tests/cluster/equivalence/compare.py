"""Runs a script in the embedded database and along paths into a cluster, and reports where they differ."""

import re
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack
from dataclasses import dataclass, replace

from tests.cluster.equivalence.access import SET_UP, SUBJECT, TEAR_DOWN, AccessPath, send
from tests.cluster.equivalence.outcomes import Outcome, failed, from_bolt, succeeded
from tests.cluster.equivalence.scripts import Script, Statement
from tests.cluster.query_api.client import QueryConnection
from tests.cluster.steady import STEADY
from tests.embedded.features.scripts import SETTINGS

import samyama
from samyama.errors import SamyamaError
from samyama.testing import Cluster, Node
from samyama.testing.bolt import BoltConnection, ConnectionLost

__all__ = ["Comparison", "Difference"]

_CLUSTER_SETTINGS = {
    **STEADY,
    "load": {"csv_directory": SETTINGS.load.csv_directory},
    "procedures": {"file": SETTINGS.procedures.file},
    "security": {"authentication": "off"},
}

#: The rows of these statements describe the server, the connection or the user, which differ between paths.
_SERVER_SPECIFIC = re.compile(
    r"\bSHOW (\w+ )?(DATABASES?|TRANSACTIONS?|SERVERS?|SETTINGS?)\b|\bSHOW CURRENT USER\b|\bdbms\.",
    re.IGNORECASE,
)

_DATABASES = """
SHOW DATABASES YIELD name, type, requestedStatus
WHERE type = 'standard' AND requestedStatus = 'online' RETURN DISTINCT name
"""
_CONTENT = [
    "MATCH (n) RETURN n",
    "MATCH (a)-[r]->(b) RETURN a, r, b",
    "SHOW INDEXES YIELD name, type, labelsOrTypes, properties",
    "SHOW CONSTRAINTS YIELD name, type, labelsOrTypes, properties",
]

#: Runs a query in a database, and returns the rows.
_RunQuery = Callable[[str, str], list[list[object]]]


@dataclass(frozen=True)
class Difference:
    script: str
    path: AccessPath
    #: The statement, or the part of the content, that differs.
    subject: str
    embedded: object
    actual: object

    def __str__(self) -> str:
        return (
            f"{self.script} by {self.path}:\n  {self.subject}\n"
            f"  embedded: {str(self.embedded)[:600]}\n  found:    {str(self.actual)[:600]}"
        )


def _content(run_query: _RunQuery) -> dict[str, tuple[str, ...]]:
    """Return everything in all databases."""
    return {
        f"the content of {name}: {query}": succeeded([], run_query(query, str(name)), {}).rows
        for (name,) in run_query(_DATABASES, "system")
        for query in _CONTENT
    }


def _run_embedded(script: Script) -> tuple[list[Outcome], dict[str, tuple[str, ...]]]:
    with samyama.open(settings=SETTINGS) as db:

        def run_query(text: str, database: str) -> list[list[object]]:
            with db.session(database=database) as session:
                return [list(row) for row in session.run(text)]

        def run(statement: Statement) -> Outcome:
            values = {
                k: run_query(f"RETURN {text}", "neo4j")[0][0]
                for k, text in statement.parameters.items()
            }
            with db.session(
                database=SUBJECT if statement.uses_test_database else "neo4j"
            ) as session:
                try:
                    result = session.run(statement.full_text(), values)
                    rows = [list(row) for row in result]
                    return succeeded(result.keys(), rows, dict(result.consume().counters.items()))
                except SamyamaError as error:
                    return failed(error.code, error.message)

        for text in SET_UP:
            run_query(text, "neo4j")
        return [run(statement) for statement in script.statements], _content(run_query)


class Comparison(ExitStack):
    """Keeps a cluster of three nodes for as long as the scripts leave it in a known state.

    Args:
        timeout_s: A node that is unresponsive for this long counts as a difference.
    """

    def __init__(self, timeout_s: float = 60.0) -> None:
        super().__init__()
        self._timeout_s = timeout_s
        self._cluster: Cluster | None = None

    def differences(self, script: Script, paths: Iterable[AccessPath]) -> Iterator[Difference]:
        """Run the script along each path, and yield the first difference of each."""
        outcomes, content = _run_embedded(script)
        for path in paths:
            if self._cluster is None:
                self._cluster = self.enter_context(Cluster(3, settings=_CLUSTER_SETTINGS))
            difference = self._first_difference(self._cluster, script, path, outcomes, content)
            if difference or script.administers:
                self.close()
                self._cluster = None
            if difference:
                yield Difference(script.name, path, *difference)

    def _connect(self, node: Node, path: AccessPath) -> BoltConnection | QueryConnection:
        if path.is_http:
            return QueryConnection(node.http, timeout_s=self._timeout_s)
        return BoltConnection(node.bolt, timeout_s=self._timeout_s, version=(6, 1))

    def _first_difference(
        self,
        cluster: Cluster,
        script: Script,
        path: AccessPath,
        outcomes: list[Outcome],
        content: dict[str, tuple[str, ...]],
    ) -> tuple[str, object, object] | None:
        with BoltConnection(cluster.leader(60).bolt) as admin:
            for text in SET_UP:
                admin.run(text)
            # Every node has to know the user's home database.
            cluster.wait_converged()
            with self._connect(_node(cluster, path), path) as connection:
                responses = send(connection, path, script.statements)
                for statement, expected in zip(script.statements, outcomes, strict=True):
                    text = path.request(statement)[0]
                    try:
                        actual = next(responses)
                    except ConnectionLost as lost:
                        return text, expected, lost
                    if _SERVER_SPECIFIC.search(text):
                        actual = replace(actual, rows=expected.rows)
                    if actual != expected:
                        return text, expected, actual
                stored = _content(lambda text, name: from_bolt(connection.run(text, db=name).rows))
            for key in sorted(content.keys() | stored.keys()):
                if content.get(key) != stored.get(key):
                    return key, content.get(key), stored.get(key)
            cluster.wait_converged()
            if not script.administers:
                for text in TEAR_DOWN:
                    admin.run(text)
        return ("panics", [], cluster.panics()) if cluster.panics() else None


def _node(cluster: Cluster, path: AccessPath) -> Node:
    leaders = {
        "leader": cluster.leader(database=SUBJECT),
        "system-leader": cluster.leader(database="system"),
    }
    return leaders.get(path.node) or next(n for n in cluster if n not in leaders.values())
