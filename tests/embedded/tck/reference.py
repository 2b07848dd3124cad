"""The reference interpreter as a third way to run the openCypher TCK, beside the embedded engine and Bolt.

If the reference disagrees with the TCK, the reference is wrong.
"""

import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from tests.embedded.tck import steps, temporal
from tests.embedded.tck import values as suite_values
from tests.embedded.tck.adapter import QueryFailure, State, Table
from tests.embedded.tck.suite import Scenario
from tests.support.reference.context import Procedure
from tests.support.reference.errors import CypherFailure
from tests.support.reference.graph import Graph, Node, Path, Relationship
from tests.support.reference.interpreter import run
from tests.support.reference.temporal.format import format_temporal
from tests.support.reference.temporal.values import (
    SECOND_NS,
    Date,
    DateTime,
    LocalDateTime,
    LocalTime,
    Time,
)

__all__ = ["Reference"]

_SIGNATURE = re.compile(r"(?P<name>[\w.]+)\((?P<inputs>.*?)\)\s*::\s*\((?P<outputs>.*?)\)")


class Reference:
    name = "reference"

    @contextmanager
    def open(
        self,
        scenario: Scenario,  # noqa: ARG002 - no scenario is special-cased
        procedures: Sequence[steps.TableProcedure],
    ) -> Iterator[ReferenceGraph]:
        yield ReferenceGraph([_procedure(procedure) for procedure in procedures])

    def close(self) -> None:
        pass


class ReferenceGraph:
    def __init__(self, procedures: list[Procedure]) -> None:
        self.graph = Graph()
        self.procedures = {procedure.name: procedure for procedure in procedures}

    def execute(self, query: str, parameters: dict[str, Any]) -> Table | QueryFailure:
        try:
            outcome = run(self.graph, query, parameters, self.procedures)
        except CypherFailure as failure:
            return QueryFailure(failure.error_type, failure.phase, failure.detail, str(failure))
        rows = tuple(tuple(_value(row[name]) for name in outcome.names) for row in outcome.rows)
        self.graph = outcome.graph
        return Table(tuple(outcome.names), rows)

    def state(self) -> State:
        nodes, relationships = self.graph.nodes, self.graph.relationships
        entities = [*nodes.items(), *relationships.items()]
        return State(
            nodes=frozenset(nodes),
            relationships=frozenset(relationships),
            labels=frozenset(label for node in nodes.values() for label in node.labels),
            properties=frozenset(
                (id, name, suite_values.key(_value(value)))
                for id, entity in entities
                for name, value in entity.properties.items()
            ),
        )


def _fields(text: str) -> list[tuple[str, str]]:
    pairs = [field.split("::") for field in text.split(",") if field.strip()]
    return [(name.strip(), kind.strip()) for name, kind in pairs]


def _procedure(definition: steps.TableProcedure) -> Procedure:
    match = _SIGNATURE.match(definition.signature)
    assert match is not None, f"not a signature: {definition.signature}"
    rows = [list(row) for row in definition.rows]
    return Procedure(match["name"], _fields(match["inputs"]), _fields(match["outputs"]), rows)


def _value(value: Any) -> Any:
    return suite_values.convert(value, _special)


def _special(value: Any) -> Any:
    match value:
        case Node():
            return suite_values.Node(frozenset(value.labels), _value(value.properties))
        case Relationship():
            return suite_values.Relationship(value.type, _value(value.properties))
        case Path():
            return _path(value)
    return _temporal(value)


def _temporal(value: Any) -> str:
    """Format as the TCK does, which is shorter than toString()."""
    match value:
        case Date():
            return temporal.text("date", (value.days,))
        case LocalTime():
            return temporal.text("local_time", (value.ns,))
        case Time():
            return temporal.text("time", (value.ns, value.offset))
        case LocalDateTime():
            return temporal.text("local_datetime", divmod(value.ns, SECOND_NS))
        case DateTime():
            parts = (*divmod(value.instant, SECOND_NS), value.offset, value.zone)
            return temporal.text("datetime", parts)
    return format_temporal(value)


def _path(path: Path) -> suite_values.Path:
    walk = zip(path.nodes, path.relationships, path.nodes[1:], strict=False)
    hops = tuple((_value(r), r.start is before, _value(after)) for before, r, after in walk)
    return suite_values.Path(_value(path.nodes[0]), hops)
