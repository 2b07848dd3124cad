"""Queries a generated graph over Bolt, and returns results in the format of ``tests.embedded.differential``."""

from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager
from datetime import UTC, datetime
from typing import Any
from zoneinfo import ZoneInfo

from tests.embedded.against_neo4j.runner import error_text
from tests.embedded.differential.canonical import Canonical
from tests.embedded.differential.results import (
    LIMIT_ERRORS,
    QueryResult,
    StepLimitExceeded,
    graph_form,
)

from samyama.testing.bolt import BoltConnection, BoltFailure, Structure

__all__ = ["ComparedServer", "canonical"]

#: Entity id to its number in the generated graph, by "node" and "relationship".
Numbers = Mapping[str, Mapping[int, int]]
#: Beyond this limit, a check is inconclusive.
TIMEOUT_MS, ROWS_MAX = 2_000, 2_000
_LIMITS = (*LIMIT_ERRORS, "OutOfMemoryError")
_ALL_NODES = "MATCH (n) RETURN n"
_ALL_RELATIONSHIPS = "MATCH (a)-[r]->(b) RETURN r, id(a), id(b)"


class ComparedServer:
    """A connection. Each transaction creates its own uncommitted graph, so many can run concurrently.

    ``lock`` serializes them, because Samyama detects conflicts between transactions that read and write everything.
    """

    def __init__(self, address: str, *, lock: AbstractContextManager[Any]) -> None:
        self.connection = BoltConnection(address, timeout_s=120)
        self._lock = lock
        self.numbers: Numbers = {}
        #: Creates the graph and returns the ids.
        self.create = ""

    def run_query(self, text: str, *, writes: bool) -> QueryResult:
        """Run a query. With ``writes``, also capture the resulting graph.

        Raises: StepLimitExceeded: a limit was reached.
        """
        with self._lock:
            return self._run_query(text, writes=writes)

    def _run_query(self, text: str, *, writes: bool) -> QueryResult:
        self.connection.begin(tx_timeout=TIMEOUT_MS)
        try:
            nodes, relationships = self.connection.run(self.create).rows[0]
            self.numbers = {
                "node": {id: i for i, id in enumerate(nodes)},
                "relationship": {id: i for i, id in enumerate(relationships)},
            }
            reply = self.connection.run(text)
            if len(reply.rows) > ROWS_MAX:
                raise StepLimitExceeded
            rows = [tuple(canonical(value, self.numbers) for value in row) for row in reply.rows]
            result = QueryResult(reply.fields, rows, counters=_counters(reply.summary))
            if writes:
                self._capture_graph(result)
            return result
        except BoltFailure as failure:
            if failure.code.endswith(_LIMITS):
                raise StepLimitExceeded from None
            return QueryResult(error=(error_text(failure), "", ""), message=failure.message)
        finally:
            # Unlike ROLLBACK, RESET also works after a failure.
            self.connection.reset()

    def _capture_graph(self, result: QueryResult) -> None:
        """Add the graph's state to the result.

        Neo4j rejects a dangling relationship only at commit. This transaction never commits, so check here.
        """
        nodes = [row[0] for row in self.connection.run(_ALL_NODES).rows]
        forms = {node.fields[0]: canonical(node, self.numbers) for node in nodes}
        relationships = self.connection.run(_ALL_RELATIONSHIPS).rows
        if any(start not in forms or end not in forms for _, start, end in relationships):
            result.error = ("error ConstraintValidationFailed", "", "")
            return
        result.graph = graph_form(
            forms, [(start, end, canonical(r, self.numbers)) for r, start, end in relationships]
        )


def _counters(summary: Mapping[str, Any]) -> dict[str, int]:
    """Return the non-zero counters.

    The number of properties set is omitted. It depends on the order in which rows and clauses are processed, and
    Neo4j counts ``SET n += {s: null}`` though there was no ``s``, but only if some other entity has one.
    """
    stats = summary.get("stats", {})
    return {
        name.replace("-", "_"): count
        for name, count in stats.items()
        if count and not isinstance(count, bool) and name != "properties-set"
    }


def canonical(value: Any, numbers: Numbers) -> Canonical:
    """Convert a Bolt value to the form of ``tests.embedded.differential.canonical``."""

    def convert(item: Any) -> Canonical:
        return canonical(item, numbers)

    match value:
        case None:
            return ("null",)
        case bool():
            return "boolean", value
        case float():
            return "float", ("NaN" if value != value else value + 0.0)
        case int():
            return "integer", value
        case str():
            return "string", value
        case list():
            return ("list", *map(convert, value))
        case dict():
            return "map", _map(value, numbers)
        case Structure():
            return _STRUCTURES[value.tag](value.fields, numbers)
    raise AssertionError(f"not a Bolt value: {value!r}")


def _map(value: Mapping[str, Any], numbers: Numbers) -> Canonical:
    return tuple(sorted((key, canonical(item, numbers)) for key, item in value.items()))


def _node(fields: Sequence[Any], numbers: Numbers) -> Canonical:
    id, labels, properties = fields[:3]
    return "node", numbers["node"].get(id), tuple(sorted(labels)), _map(properties, numbers)


def _relationship(fields: Sequence[Any], numbers: Numbers) -> Canonical:
    id, name, properties = fields[0], *(fields[3:5] if len(fields) > 4 else fields[1:3])
    return "relationship", numbers["relationship"].get(id), name, _map(properties, numbers)


def _path(fields: Sequence[Any], numbers: Numbers) -> Canonical:
    nodes, relationships, steps = fields
    elements = [canonical(nodes[0], numbers)]
    for step, node in zip(steps[::2], steps[1::2], strict=True):
        elements.append(canonical(relationships[abs(step) - 1], numbers))
        elements.append(canonical(nodes[node], numbers))
    return ("path", *elements)


def _zoned_datetime(fields: Sequence[Any], _: Numbers) -> Canonical:
    seconds, nanoseconds, zone = fields
    offset = datetime.fromtimestamp(seconds, UTC).astimezone(ZoneInfo(zone)).utcoffset()
    assert offset is not None, "a zone has an offset"
    return "datetime", seconds, nanoseconds, int(offset.total_seconds()), zone


def _tag_decoder(kind: str) -> Any:
    return lambda fields, _: (kind, *fields)


_STRUCTURES: dict[int, Any] = {
    0x4E: _node,
    0x52: _relationship,
    0x72: _relationship,
    0x50: _path,
    0x44: _tag_decoder("date"),
    0x54: _tag_decoder("time"),
    0x74: _tag_decoder("local_time"),
    0x64: _tag_decoder("local_datetime"),
    0x49: lambda fields, _: ("datetime", *fields, None),
    0x69: _zoned_datetime,
    0x45: _tag_decoder("duration"),
    0x58: lambda fields, _: ("point", *fields, None),
    0x59: _tag_decoder("point"),
}
