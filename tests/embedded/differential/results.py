"""A common result format for the engine and the reference: columns, rows or error, graph state and counters."""

import itertools
from collections import Counter
from collections.abc import Hashable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from tests.embedded.differential.canonical import Canonical, from_engine, from_reference
from tests.support.generators.graphs import GraphSpec
from tests.support.reference import graph as reference_graph
from tests.support.reference.context import StepLimitExceeded
from tests.support.reference.errors import CypherFailure
from tests.support.reference.interpreter import run

import samyama
from samyama._engine.config.schema import Log, Settings, Storage
from samyama.errors import SamyamaError

__all__ = [
    "LIMIT_ERRORS",
    "QueryResult",
    "Engine",
    "GraphForm",
    "Oracle",
    "StepLimitExceeded",
    "role_statements",
    "user_statement",
]

#: A graph modulo the ids of new entities: the multiset of each entity's neighbourhood signature.
GraphForm = Counter[Hashable]

#: Row and time limits, beyond which a check is inconclusive.
ROWS_MAX, TIMEOUT_MS = 1_000, 2_000
#: Resource limit errors, which are inconclusive.
LIMIT_ERRORS = (
    "Neo.ClientError.Transaction.TransactionTimedOut",
    "Neo.ClientError.Transaction.TransactionTimedOutClientConfiguration",
    "Neo.ClientError.Transaction.LockClientStopped",
    "Neo.ClientError.General.TransactionOutOfMemoryError",
)

_ALL_NODES = "MATCH (n) RETURN n"
_ALL_RELATIONSHIPS = "MATCH ()-[r]->() RETURN r, id(startNode(r)) AS s, id(endNode(r)) AS e"


@dataclass
class QueryResult:
    """The outcome of a query. ``error`` is (type, phase, detail), or None."""

    columns: list[str] = field(default_factory=list)
    rows: list[tuple[Canonical, ...]] = field(default_factory=list)
    error: tuple[str, str, str] | None = None
    message: str = ""
    counters: dict[str, int] = field(default_factory=dict)
    graph: GraphForm | None = None


def graph_form(
    nodes: Mapping[int, Hashable], relationships: list[tuple[int, int, Hashable]]
) -> GraphForm:
    """Compute entity signatures by three rounds of colour refinement."""
    colours = {id: hash(form) for id, form in nodes.items()}
    for _ in range(3):
        neighbours: dict[int, list[Hashable]] = {id: [] for id in nodes}
        for start, end, form in relationships:
            neighbours[start].append(("out", form, colours[end]))
            neighbours[end].append(("in", form, colours[start]))
        colours = {
            id: hash((colours[id], tuple(sorted(map(hash, neighbours[id]))))) for id in nodes
        }
    signatures: GraphForm = Counter((form, colours[id]) for id, form in nodes.items())
    signatures.update((form, colours[s], colours[e]) for s, e, form in relationships)
    return signatures


class Oracle:
    """The reference interpreter on one graph."""

    def __init__(self, spec: GraphSpec, steps_max: int = 60_000) -> None:
        self.steps_max = steps_max
        empty = reference_graph.Graph()
        outcome = run(empty, spec.create(ids=True))
        self.graph = outcome.graph
        self.numbers = _numbers(outcome.rows[0])

    def number_by_id(self) -> None:
        """Number the entities in creation order."""
        self.numbers = {
            "node": {id: i for i, id in enumerate(sorted(self.graph.nodes))},
            "relationship": {id: i for i, id in enumerate(sorted(self.graph.relationships))},
        }

    def run_query(
        self, text: str, parameters: Mapping[str, Any] | None = None, *, writes: bool = False
    ) -> QueryResult:
        """Raises: StepLimitExceeded: enumerating would take too long, so the check is inconclusive."""
        try:
            outcome = run(self.graph, text, parameters, steps_max=self.steps_max)
        except CypherFailure as failure:
            error = (failure.error_type, failure.phase, failure.detail)
            return QueryResult(error=error, message=str(failure))
        rows = [
            tuple(from_reference(row[name], self.numbers) for name in outcome.names)
            for row in outcome.rows
        ]
        result = QueryResult(outcome.names, rows, counters=outcome.counters.by_name())
        if writes:
            result.graph = self._form(outcome.graph)
        return result

    def _form(self, graph: reference_graph.Graph) -> GraphForm:
        nodes = {id: from_reference(node, self.numbers) for id, node in graph.nodes.items()}
        relationships = [
            (r.start.id, r.end.id, from_reference(r, self.numbers))
            for r in graph.relationships.values()
        ]
        return graph_form(nodes, relationships)


def _numbers(row: Mapping[str, Any]) -> dict[str, dict[int, int]]:
    return {
        "node": {id: i for i, id in enumerate(row["nodes"])},
        "relationship": {id: i for i, id in enumerate(row["relationships"])},
    }


def user_statement(name: str) -> str:
    return f"CREATE USER {name} SET PASSWORD 'not needed here'"


def role_statements(name: str, privileges: Sequence[str]) -> list[str]:
    """Return statements that create a role with these privileges, for the user of the same name."""
    return [
        f"CREATE OR REPLACE ROLE {name}",
        f"GRANT ROLE {name} TO {name}",
        f"GRANT ACCESS ON DATABASE * TO {name}",
        *privileges,
    ]


def with_timeout(text: str) -> samyama.Query:
    """Return a random query with its time limit."""
    return samyama.Query(text, timeout=TIMEOUT_MS / 1_000)


class Engine:
    """The engine in this process, one graph at a time. By default, its ids soon need more than 32 bits."""

    def __init__(self, entity_id_min: int = (1 << 32) - 1_000) -> None:
        self.database = samyama.open(
            settings=Settings(log=Log(level="error"), storage=Storage(entity_id_min=entity_id_min))
        )
        self.numbers: dict[str, dict[int, int]] = {"node": {}, "relationship": {}}
        #: The number of results, and of non-empty ones.
        self.result_count = self.nonempty_count = 0
        self._users: set[str] = set()
        self._prepared: set[str] = set()

    def close(self) -> None:
        self.database.close()

    def _set_up(self, statement: str) -> samyama.Result:
        """Run a statement without the time limit, which is meant for random queries."""
        return self.database.execute(statement)

    def load(self, spec: GraphSpec) -> None:
        self._set_up("MATCH (n) DETACH DELETE n").consume()
        record = self._set_up(spec.create(ids=True)).single()
        self.numbers = _numbers(record.data())

    def number_by_id(self) -> None:
        """Number the entities in creation order."""
        nodes = [record[0].id for record in self._set_up(_ALL_NODES)]
        relationships = [record[0].id for record in self._set_up(_ALL_RELATIONSHIPS)]
        self.numbers = {
            "node": {id: i for i, id in enumerate(sorted(nodes))},
            "relationship": {id: i for i, id in enumerate(sorted(relationships))},
        }

    def run_query(
        self, text: str, parameters: Mapping[str, Any] | None = None, *, user: str | None = None
    ) -> QueryResult:
        """Run a read-only query as ``user``, or unrestricted if None."""
        try:
            session = self.database.session(impersonated_user=user)
            return self._result(session.run(with_timeout(text), parameters))
        except SamyamaError as error:
            return _error_result(error)

    def set_role(self, name: str, privileges: Sequence[str]) -> None:
        """Create a role with these GRANT and DENY statements, and a user of the same name with that role."""
        if name not in self._users:
            # Hashing the password takes longer than everything else here.
            self._set_up(user_statement(name)).consume()
            self._users.add(name)
        for statement in role_statements(name, privileges):
            self._set_up(statement).consume()

    def prepare(self, statements: Sequence[str]) -> None:
        """Run these statements unless this engine has run them before."""
        for statement in statements:
            if statement not in self._prepared:
                self._set_up(statement).consume()
                self._prepared.add(statement)

    def try_write(self, text: str, parameters: Mapping[str, Any] | None = None) -> QueryResult:
        """Run a write, capture the graph, and roll back."""
        with self.database.session().begin_transaction(timeout=TIMEOUT_MS / 1_000) as transaction:
            try:
                result = self._result(transaction.run(text, parameters))
                result.graph = self._form(transaction)
            except SamyamaError as error:
                return _error_result(error)
            finally:
                transaction.rollback()
        return result

    def write(self, text: str, parameters: Mapping[str, Any] | None = None) -> QueryResult:
        """Run and commit a write. The graph must be reloaded afterwards."""
        try:
            result = self._result(self.database.execute(with_timeout(text), parameters))
        except SamyamaError as error:
            result = _error_result(error)
        result.graph = self._form(self.database)
        return result

    def _result(self, result: Any) -> QueryResult:
        columns = result.keys()
        records = list(itertools.islice(result, ROWS_MAX + 1))
        if len(records) > ROWS_MAX:
            raise StepLimitExceeded
        rows = [tuple(from_engine(value, self.numbers) for value in record) for record in records]
        self.result_count += 1
        self.nonempty_count += bool(rows)
        return QueryResult(columns, rows, counters=dict(result.consume().counters))

    def _form(self, source: Any) -> GraphForm:
        run_query = source.run if hasattr(source, "run") else source.execute
        result = [record[0] for record in run_query(_ALL_NODES).fetch_all()]
        nodes = {node.id: from_engine(node, self.numbers) for node in result}
        relationships = [
            (record["s"], record["e"], from_engine(record["r"], self.numbers))
            for record in run_query(_ALL_RELATIONSHIPS).fetch_all()
        ]
        return graph_form(nodes, relationships)


def _error_result(error: SamyamaError) -> QueryResult:
    """Raises: StepLimitExceeded: a limit was reached."""
    if error.code in LIMIT_ERRORS:
        raise StepLimitExceeded from None
    classification = (error.error_type, error.phase, error.detail)
    return QueryResult(
        error=classification if any(classification) else (error.code, "", ""), message=error.message
    )
