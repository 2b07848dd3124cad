"""The data source ``samyama`` for Spark 4. ``docs/howto/spark.md`` lists its options."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from typing import Any

from pyspark import TaskContext
from pyspark.sql import datasource
from pyspark.sql.pandas.types import from_arrow_schema, to_arrow_schema

from samyama.tables.filters import Filter
from samyama.tables.reader import TableReader
from samyama.tables.server import Server
from samyama.tables.writer import TableWriter

__all__ = ["SamyamaDataSource", "register"]

_OF_SERVER = ("uri", "database", "user", "password", "ca", "retry_s")
_OF_READS = (
    "label",
    "type",
    "query",
    "parameters",
    "as_of",
    "partitions",
    "columns",
    "push_filters",
)
_OF_WRITES = ("statement", "batch_rows", "idempotent")
_OPERATORS = {
    datasource.EqualTo: "=",
    datasource.LessThan: "<",
    datasource.LessThanOrEqual: "<=",
    datasource.GreaterThan: ">",
    datasource.GreaterThanOrEqual: ">=",
    datasource.In: "IN",
    datasource.StringStartsWith: "STARTS WITH",
    datasource.StringEndsWith: "ENDS WITH",
    datasource.StringContains: "CONTAINS",
    datasource.IsNull: "IS NULL",
    datasource.IsNotNull: "IS NULL",
}
#: The options that are written as JSON, with their types and what an error calls these.
_JSON: dict[str, tuple[tuple[type, ...], str]] = {
    **dict.fromkeys(("as_of", "partitions", "batch_rows"), ((int,), "an integer")),
    "retry_s": ((int, float), "a number"),
    **dict.fromkeys(("idempotent", "push_filters"), ((bool,), "true or false")),
    "parameters": ((dict,), "a JSON object"),
    "columns": ((list,), "a JSON list of names"),
}


def register(spark: Any) -> None:
    """Make ``format("samyama")`` known to a session, and allow the option ``push_filters`` in it.

    Args:
        spark: The ``SparkSession``.
    """
    spark.conf.set("spark.sql.python.filterPushdown.enabled", "true")
    spark.dataSource.register(SamyamaDataSource)


class SamyamaDataSource(datasource.DataSource):  # type: ignore[misc]
    """Spark makes one for each ``load()`` and ``save()``. All actions on a data frame see the same transaction."""

    def __init__(self, options: Mapping[str, str]) -> None:
        super().__init__(options)
        is_write = "statement" in options
        given = _parsed(options, _OF_WRITES if is_write else _OF_READS)
        self._server = Server(**{name: given.pop(name) for name in _OF_SERVER if name in given})
        self._given = given
        self._table: TableReader | None = None
        if not is_write:
            self._partitions = given.pop("partitions", 1)
            self._kind = _FilteringReader if given.pop("push_filters", False) else _Reader
            columns = given.pop("columns", None)
            table = TableReader(self._server, **given)
            self._table = table if columns is None else table.select(columns)

    @classmethod
    def name(cls) -> str:
        return "samyama"

    def schema(self) -> Any:
        return from_arrow_schema(self._reader().schema, prefer_timestamp_ntz=True)

    def reader(self, schema: Any) -> _Reader:
        """A schema that the user gives selects columns. It cannot change their types."""
        found = self.schema()
        table = self._reader().select(schema.names)
        for one in schema:
            if (own := found[one.name].dataType.simpleString()) != one.dataType.simpleString():
                raise ValueError(f"the column `{one.name}` is a {own}: read it so, and cast it")
        return self._kind(table, self._partitions, to_arrow_schema(schema, timezone="UTC"))

    def writer(self, schema: Any, overwrite: bool) -> _Writer:  # noqa: ARG002
        if overwrite or self._table is not None:
            raise ValueError('a write needs mode("append") and the option `statement`')
        return _Writer(TableWriter(self._server, **self._given))

    def _reader(self) -> TableReader:
        if self._table is None:
            raise ValueError("`statement` is for writes; a read has `label`, `type` or `query`")
        return self._table


def _parsed(options: Mapping[str, str], own: tuple[str, ...]) -> dict[str, Any]:
    given: dict[str, Any] = dict(options)
    if unknown := given.keys() - {*_OF_SERVER, *own}:
        raise ValueError(
            f"there is no option `{min(unknown)}` here. All have {', '.join(_OF_SERVER)};"
            f" reads have {', '.join(_OF_READS)}; writes have {', '.join(_OF_WRITES)}"
        )
    if "uri" not in given:
        raise ValueError("the option `uri` is missing, for example neo4j://127.0.0.1:7687")
    for name in given.keys() & _JSON.keys():
        types, words = _JSON[name]
        with suppress(ValueError):
            given[name] = json.loads(given[name])
        if type(given[name]) not in types:
            raise ValueError(f"the option `{name}` is {words}, not `{options[name]}`")
    return given


class _Reader(datasource.DataSourceReader):  # type: ignore[misc]
    def __init__(self, table: TableReader, partitions: int, schema: Any) -> None:
        self._table, self._partitions, self._schema = table, partitions, schema

    def partitions(self) -> list[Any]:
        return [datasource.InputPartition(one) for one in self._table.partitions(self._partitions)]

    def read(self, partition: Any) -> Iterator[Any]:
        return (batch.cast(self._schema) for batch in self._table.batches(partition.value))


class _FilteringReader(_Reader):
    """Spark 4.3 keeps one reader for all uses of a loaded frame, with the filters that were pushed last.

    A later use without these filters then lacks rows, and no source can notice that. So users must ask for this reader.
    """

    def pushFilters(self, filters: list[Any]) -> Iterable[Any]:
        """Return the filters that are left to Spark."""
        for one in filters:
            is_negated = isinstance(one, datasource.Not)
            inner = one.child if is_negated else one
            if type(inner) in _OPERATORS and len(inner.attribute) == 1:
                value: Any = getattr(inner, "value", None)
                value = list(value) if isinstance(inner, datasource.In) else value
                is_negated ^= isinstance(inner, datasource.IsNotNull)
                filter = Filter(inner.attribute[0], _OPERATORS[type(inner)], value, is_negated)
                with suppress(ValueError):
                    self._table = self._table.where(filter)
                    continue
            yield one


class _Writer(datasource.DataSourceArrowWriter):  # type: ignore[misc]
    def __init__(self, writer: TableWriter) -> None:
        self._writer = writer

    def write(self, iterator: Iterator[Any]) -> Any:
        self._writer.write(TaskContext.get().partitionId(), iterator)
        return datasource.WriterCommitMessage()
