"""A cluster of three processes with the generated graph, queried over Bolt through the official driver."""

import contextlib
from collections.abc import Sequence
from typing import Any

import neo4j
from neo4j import graph, spatial
from neo4j.exceptions import Neo4jError
from tests.embedded.differential.canonical import Canonical, from_engine
from tests.embedded.differential.results import QueryResult, role_statements, user_statement
from tests.embedded.tck.bolt import parts_of
from tests.support.generators.graphs import GraphSpec
from tests.support.reference.temporal.values import SECOND_NS

from samyama.testing import Cluster

__all__ = ["ThreeNodes"]


class ThreeNodes:
    """``load`` does not wait for replication, because every query carries the graph's bookmark."""

    def __init__(self) -> None:
        self._stack = contextlib.ExitStack()
        cluster = self._stack.enter_context(Cluster(3))
        self._cluster = cluster
        self._drivers = {
            # Disable warnings, which would flood the log.
            node.id: self._stack.enter_context(
                cluster.driver(node, notifications_min_severity="OFF")
            )
            for node in cluster
        }
        self._bookmarks: Any = None
        self._numbers: dict[str, int] = {}
        self._users: set[str] = set()

    def close(self) -> None:
        self._stack.close()

    def load(self, spec: GraphSpec) -> None:
        driver = self._drivers[self._cluster.leader().id]
        with driver.session(bookmarks=self._bookmarks) as session:
            session.run("MATCH (n) DETACH DELETE n").consume()
            created = session.run(spec.create(ids=True)).single(strict=True)
            positions = {}
            for kind, ids in zip(("n", "r"), created.values(), strict=True):
                pattern = "(n)" if kind == "n" else "()-[r]->()"
                query = f"MATCH {pattern} RETURN id({kind}) AS i, elementId({kind}) AS e"
                known = {record["i"]: record["e"] for record in session.run(query)}
                positions |= {known[id]: i for i, id in enumerate(ids)}
            self._numbers = positions
            self._bookmarks = session.last_bookmarks()

    def set_role(self, name: str, privileges: Sequence[str]) -> None:
        """Create a role with these GRANT and DENY statements, and a user of the same name with that role."""
        statements = role_statements(name, privileges)
        if name not in self._users:
            statements.insert(0, user_statement(name))
            self._users.add(name)
        driver = self._drivers[self._cluster.leader().id]
        with driver.session(bookmarks=self._bookmarks) as session:
            for statement in statements:
                session.run(statement).consume()
            self._bookmarks = session.last_bookmarks()

    def query_leader(self, text: str) -> QueryResult:
        return self._run_query(self._cluster.leader().id, text)

    def query_follower(self, text: str, *, user: str | None = None) -> QueryResult:
        """Run a query on a follower as ``user``, or unrestricted if None."""
        return self._run_query(self._cluster.followers()[0].id, text, user)

    def _run_query(self, id: int, text: str, user: str | None = None) -> QueryResult:
        with self._drivers[id].session(
            bookmarks=self._bookmarks,
            default_access_mode=neo4j.READ_ACCESS,
            impersonated_user=user,
        ) as session:
            try:
                result = session.run(text)
                columns = list(result.keys())
                rows = [tuple(self._canonical(value) for value in record) for record in result]
            except Neo4jError as error:
                diagnostics = error.diagnostic_record or {}
                classification = tuple(
                    str(diagnostics.get(key, "")) for key in ("_error_type", "_phase", "_detail")
                )
                return QueryResult(error=classification, message=error.message or "")  # type: ignore[arg-type]
        return QueryResult(columns, rows)

    def _canonical(self, value: Any) -> Canonical:
        convert = self._canonical
        match value:
            case list():
                return ("list", *map(convert, value))
            case graph.Node():
                number, labels = self._numbers.get(value.element_id), tuple(sorted(value.labels))
                return "node", number, labels, self._map(value)
            case graph.Relationship():
                number = self._numbers.get(value.element_id)
                return "relationship", number, value.type, self._map(value)
            case graph.Path():
                elements = [convert(value.nodes[0])]
                for relationship, node in zip(value.relationships, value.nodes[1:], strict=True):
                    elements += [convert(relationship), convert(node)]
                return ("path", *elements)
            case dict():
                return "map", self._map(value)
            case spatial.Point():
                x, y, *z = value
                return "point", value.srid, x, y, z[0] if z else None
            case None | bool() | int() | float() | str():
                return from_engine(value, {})
        kind, parts = parts_of(value)
        if kind == "duration":
            # The driver gives seconds and nanoseconds one sign.
            months, days, seconds, nanoseconds = parts
            return kind, months, days, *divmod(seconds * SECOND_NS + nanoseconds, SECOND_NS)
        return kind, *parts

    def _map(self, value: Any) -> Canonical:
        return tuple(sorted((key, self._canonical(item)) for key, item in value.items()))
