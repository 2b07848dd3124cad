"""The adapter that opens a fresh database in this process for every scenario."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from tests.embedded.tck import temporal
from tests.embedded.tck.adapter import ALL_ENTITIES, QueryFailure, State, Table
from tests.embedded.tck.steps import TableProcedure
from tests.embedded.tck.suite import Scenario
from tests.embedded.tck.values import Node, Path, Relationship, convert

import samyama
from samyama import types
from samyama._engine.config.schema import Log, Settings
from samyama.errors import SamyamaError

__all__ = ["Embedded"]


class Embedded:
    name = "embedded"

    @contextmanager
    def open(
        self,
        scenario: Scenario,  # noqa: ARG002 - other adapters special-case some scenarios
        procedures: Sequence[TableProcedure],
    ) -> Iterator[EmbeddedGraph]:
        with samyama.open(settings=Settings(log=Log(level="error"))) as database:
            for procedure in procedures:
                database.define_procedure(procedure.signature, rows=procedure.rows)
            yield EmbeddedGraph(database)

    def close(self) -> None:
        pass


class EmbeddedGraph:
    def __init__(self, database: samyama.Database) -> None:
        self._database = database

    def execute(self, query: str, parameters: dict[str, Any]) -> Table | QueryFailure:
        try:
            result = self._database.execute(query, parameters)
            rows = tuple(tuple(map(_value, record)) for record in result.fetch_all())
            return Table(tuple(result.keys()), rows)
        except SamyamaError as error:
            return QueryFailure(error.error_type, error.phase, error.detail, error.message)

    def state(self) -> State:
        return State.of([record[0] for record in self._database.execute(ALL_ENTITIES)], _value)


def _value(value: Any) -> Any:
    """Convert an engine value to a TCK value."""
    return convert(value, _special)


def _special(value: Any) -> Any:
    match value:
        case types.Node():
            return Node(value.labels, _value(dict(value)))
        case types.Relationship():
            return Relationship(value.type, _value(dict(value)))
        case types.Path():
            return Path.of(value, _value)
        case _:
            return temporal.text(*types.to_parts(value))
